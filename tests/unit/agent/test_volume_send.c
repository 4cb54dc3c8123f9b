/* Tests when the source of a move sends a volume. The linker replaces the core, the runtime and the
 * search for the volume's directory (--wrap, see meson.build). */
#include <check.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/object/volume.h"
#include "model/validation/canonical.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/volumes.h"
#include "volume/volume.h"

#define PVC         "persistentvolumeclaims/default/data"
#define SOURCE      0x11
#define DESTINATION 0x22

static const struct agent_options options = {.data_dir = "/dev/null"};
static uv_loop_t loop;
static struct agent agent;
static char *binding_text;
static struct memo memo;

typeof(core_get) __wrap_core_get;
typeof(runtime_uses_path) __wrap_runtime_uses_path;
typeof(volume_find) __wrap_volume_find;

/* Stands for both the PVC, whose body is not read, and its VolumeBinding. */
const struct store_object *__wrap_core_get(const struct core *core, const char *key)
{
    static struct store_object object;
    memo_clear(&memo);
    memo.source = NULL;
    object = (struct store_object){
        .key = key, .body = {(const uint8_t *)binding_text, strlen(binding_text)}, .memo = &memo};
    return &object;
}

bool __wrap_runtime_uses_path(struct runtime *runtime, const char *path)
{
    return false;
}

bool __wrap_volume_find(const char *data_dir, const char *name, struct buf *path)
{
    buf_append(path, data_dir, strlen(data_dir));
    return true;
}

static void set_up(void)
{
    signal(SIGPIPE, SIG_IGN);
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    agent = (struct agent){.options = &options, .loop = &loop, .identity.id = SOURCE};
    agent.jobs = jobs_new(&loop, &agent);
    volumes_init(&agent);
}

static void tear_down(void)
{
    jobs_close(agent.jobs);
    uv_run(&loop, UV_RUN_NOWAIT);
    memo_clear(&memo);
    mem_free(binding_text);
}

static void learn(uint32_t revision, uint64_t moving_to)
{
    const struct model_binding binding = {
        .node = SOURCE, .volume = "pvc-1", .moving_to = moving_to, .revision = revision};
    json_t *json = json_pack("{s:o}", "spec", model_binding_encode(&binding));
    size_t size_bytes = 0;
    mem_free(binding_text);
    binding_text = model_dump_generated(json, &size_bytes);
    json_decref(json);
}

static enum error_code request_delta(enum api_volume_source source, uint32_t revision)
{
    const struct api_volume_delta wanted = {
        .pvc = PVC, .to = DESTINATION, .source = source, .revision = revision};
    struct error error = ERROR_INIT;
    void *stream = NULL;
    if (host_volumes.open_delta(&agent, &wanted, NULL, NULL, &stream, &error) == 0)
        host_volumes.close(&agent, stream);
    return error.code;
}

static enum error_code request_last_copy(bool is_delta, uint32_t revision)
{
    struct error error = ERROR_INIT;
    void *stream = NULL;
    if (is_delta)
        return request_delta(API_VOLUME_STOPPED, revision);
    if (host_volumes.open(&agent, PVC, DESTINATION, revision, NULL, NULL, &stream, &error) == 0)
        host_volumes.close(&agent, stream);
    return error.code;
}

/* The move begins at revision 1, is canceled at 2, and begins again at 3. A copy that was made at 1
 * would lack what the pod writes once the source has learned of 2. */
START_TEST(the_last_copy_waits_for_the_revision_of_its_move)
{
    learn(1, DESTINATION);
    ck_assert_int_eq(request_last_copy(_i, 3), ERROR_UNAVAILABLE);
    learn(2, 0);
    ck_assert_int_eq(request_last_copy(_i, 3), ERROR_UNAVAILABLE);
    learn(3, DESTINATION);
    ck_assert_int_eq(request_last_copy(_i, 3), ERROR_NONE);
}
END_TEST

START_TEST(an_early_copy_does_not_wait_for_a_revision)
{
    learn(1, 0);
    ck_assert_int_eq(request_delta(API_VOLUME_LIVE, 3), ERROR_NONE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/volume_send");
    TCase *cases = tcase_create("volume_send");
    tcase_add_checked_fixture(cases, set_up, tear_down);
    tcase_add_loop_test(cases, the_last_copy_waits_for_the_revision_of_its_move, 0, 2);
    tcase_add_test(cases, an_early_copy_does_not_wait_for_a_revision);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
