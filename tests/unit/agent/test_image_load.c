/* Tests that a slow image load leaves the thread pool free for commits. The linker replaces the
 * image store. */
#include <check.h>
#include <stdlib.h>
#include <unistd.h>

#include "image/store.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/image_load_upload.h"
#include "src/agent/jobs.h"

static thread_local bool is_needed_for_commits;
static const atomic_bool *cancelled;
static int calls_count, blocking_calls_count;

typeof(image_load_begin) __wrap_image_load_begin;
typeof(image_load_finish) __wrap_image_load_finish;
typeof(image_load_abort) __wrap_image_load_abort;

int __wrap_image_load_begin(struct image_store *store, const struct image_load_options *options,
                            struct image_load **ret_load, int *ret_fd, struct error *error)
{
    cancelled = options->cancelled;
    int fds[2];
    ck_assert_int_eq(pipe(fds), 0);
    *ret_fd = fds[1];
    return close(fds[0]);
}

void __wrap_image_load_abort(struct image_load *load)
{
    calls_count++;
    blocking_calls_count += is_needed_for_commits;
}

int __wrap_image_load_finish(struct image_load *load, struct image_load_result *ret_result,
                             struct error *error)
{
    __wrap_image_load_abort(load);
    return error_set(error, ERROR_INVALID, "empty archive");
}

static void mark_thread(void *context)
{
    is_needed_for_commits = true;
}

static void on_done(void *user, const char *references, const struct error *error)
{
    ck_assert_int_eq(error->code, ERROR_INVALID);
}

START_TEST(a_load_blocks_neither_the_loop_nor_the_pool)
{
    static struct agent agent;
    void *load = NULL;
    agent.loop = uv_default_loop();
    agent.jobs = jobs_new(agent.loop, &agent);
    mark_thread(NULL);
    pool_wait(pool_start(POOL_STORE, mark_thread, NULL));

    ck_assert_int_eq(host_images.load_begin(&agent, NULL, &load, &ERROR_INIT), 0);
    if (_i != 1)
        host_images.load_finish(&agent, load, on_done, NULL);
    else
        host_images.load_abort(&agent, load);
    if (_i == 2)
        image_api_close(&agent);
    ck_assert_int_eq(atomic_load(cancelled), _i != 0);
    while (!LIST_EMPTY(&agent.uploads))
        uv_run(agent.loop, UV_RUN_ONCE);
    ck_assert_int_eq(calls_count, 1);
    ck_assert_int_eq(blocking_calls_count, 0);

    jobs_close(agent.jobs);
    uv_run(agent.loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(agent.loop), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/image_load");
    TCase *tcase = tcase_create("image_load");
    tcase_add_loop_test(tcase, a_load_blocks_neither_the_loop_nor_the_pool, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
