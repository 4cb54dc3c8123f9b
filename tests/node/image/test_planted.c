/* Replaces each of the store's workers with a hostile one, which must not get files of its choice
 * into the store or change anything outside its layer. tests/node/worker tests the sandbox. */
#include <fcntl.h>
#include <unistd.h>

#include "image_fixture.h"
#include "load/bundle_internal.h"
#include "worker/worker.h"

/* Message types of decompress.c and layer_worker.c. */
enum { CHUNK = 1, SET_OPAQUE = 2, TOTALS = 5 };

static int send_other_tar(struct worker_task *task, struct error *error)
{
    static const char empty[1024];
    return worker_send(&task->channel, CHUNK, empty, sizeof(empty), error);
}

static int send_other_blob(struct worker_task *task, struct error *error)
{
    char name[96];
    blob_name("sha256:1111111111111111111111111111111111111111111111111111111111111111", name);
    (void)worker_send(&task->channel, BUNDLE_FILE, name, strlen(name), error);
    (void)worker_send(&task->channel, BUNDLE_DATA, "planted", 7, error);
    return worker_send(&task->channel, BUNDLE_DATA, NULL, 0, error);
}

static int mark_parent(struct worker_task *task, struct error *error)
{
    return worker_send(&task->channel, SET_OPAQUE, "..", 2, error);
}

static int mark_through_link(struct worker_task *task, struct error *error)
{
    (void)!symlinkat("../..", task->directory_fd, "link");
    return worker_send(&task->channel, SET_OPAQUE, "link/.", 6, error);
}

static int exceed_budget(struct worker_task *task, struct error *error)
{
    char data[4096];
    const uint64_t totals[] = {UINT64_MAX, 1, 0};
    while (read(task->input_fd, data, sizeof(data)) > 0)
        continue;
    return worker_send(&task->channel, TOTALS, totals, sizeof(totals), error);
}

static int crash(struct worker_task *task, struct error *error)
{
    (void)error;
    (void)mkdirat(task->directory_fd, "half", 0755);
    _exit(0);
}

#define PLANT(function, access)                                                                    \
    static const struct worker_kind function##_kind = {#function, access, NULL, function};         \
    WORKER_REGISTER(function##_kind)
PLANT(send_other_tar, WORKER_ACCESS_NONE)
PLANT(send_other_blob, WORKER_ACCESS_NONE)
PLANT(mark_parent, WORKER_ACCESS_DIRECTORY)
PLANT(mark_through_link, WORKER_ACCESS_DIRECTORY)
PLANT(exceed_budget, WORKER_ACCESS_DIRECTORY)
PLANT(crash, WORKER_ACCESS_DIRECTORY)

static const struct plant {
    const char *replaced;
    const struct worker_kind *kind;
    enum error_code code;
    const char *message;
} plants[] = {
    {"decompress", &send_other_tar_kind, ERROR_CORRUPT, "digest mismatch"},
    {"archive", &send_other_blob_kind, ERROR_CORRUPT, "digest mismatch"},
    {"unpack", &mark_parent_kind, ERROR_IO, "cannot mark a layer directory"},
    {"unpack", &mark_through_link_kind, ERROR_IO, "cannot mark a layer directory"},
    {"unpack", &exceed_budget_kind, ERROR_INTERNAL, "invalid message"},
    {"unpack", &crash_kind, ERROR_INTERNAL, "exited unexpectedly"},
};
static const struct plant *plant;

int __real_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error);
int __wrap_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error);
int __wrap_worker_start(const struct worker_options *options, struct worker_process *ret_process,
                        struct error *error)
{
    struct worker_options changed = *options;
    if (strcmp(options->kind->name, plant->replaced) == 0) {
        ck_assert_int_eq(options->kind->access, plant->kind->access);
        changed.kind = plant->kind;
    }
    return __real_worker_start(&changed, ret_process, error);
}

START_TEST(a_hostile_worker_fails_the_load_and_leaves_nothing)
{
    struct parcel parcel = {.count = 0};
    struct image_load_result result;
    buf_auto_t layer = MAKE_TAR(FILE_OF("file", "genuine"));
    (void)oci_layout(
        &parcel, &(struct recipe){
                     .layers = &layer, .layers_count = 1, .pack = PACK_GZIP, .ref_name = "web:1"});
    buf_auto_t archive = parcel_tar(&parcel);
    struct image_store *store = fixture_store();
    plant = &plants[_i];
    expect_error(load_bytes(store, &archive, NULL, &result), plant->code, plant->message);
    expect_objects(0, 0);
    image_store_close(store);
    parcel_fini(&parcel);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("planted");
    tcase_add_loop_test(cases, a_hostile_worker_fails_the_load_and_leaves_nothing, 0,
                        COUNT(plants));
    return fixture_run(cases, "node/image/planted");
}
