/* Tests the order in which a worker runs its jobs. */
#include <check.h>

#include "src/node/runtime/common/worker.h"

#define JOBS_COUNT 300

struct counted_job {
    struct worker_job job;
    bool is_written;
};

static struct counted_job jobs[JOBS_COUNT];
static size_t run_count, done_count, faults_count;
static uv_sem_t all_written;

static void write_job(struct worker_job *job)
{
    WORKER_JOB_OWNER(job, struct counted_job)->is_written = true;
    if (job == &jobs[JOBS_COUNT - 1].job)
        uv_sem_post(&all_written);
}

static void run_job(struct worker_job *job)
{
    const struct counted_job *expected = &jobs[run_count++];
    faults_count += job != &expected->job || expected->is_written != (job->write != NULL);
}

static void run_when_all_are_written(struct worker_job *job)
{
    uv_sem_wait(&all_written);
    run_job(job);
}

static void job_done(struct worker_job *job, bool closing)
{
    ck_assert(closing && job == &jobs[done_count++].job);
}

/* In the second round, the writes must proceed while the first job blocks the worker. */
START_TEST(jobs_run_in_order_after_their_writes)
{
    uv_loop_t loop;
    struct worker worker = {.loop = &loop, .queue = POOL_PODS};
    run_count = done_count = 0;
    ck_assert(uv_loop_init(&loop) == 0 && uv_sem_init(&all_written, 0) == 0);
    for (size_t i = 0; i < JOBS_COUNT; i++) {
        jobs[i] = (struct counted_job){
            .job = {.write = i % 3 == 2 ? write_job : NULL,
                    .run = i == 0 && _i == 1 ? run_when_all_are_written : run_job,
                    .done = job_done}};
        worker_post(&worker, &jobs[i].job);
    }
    worker_close(&worker);
    ck_assert_uint_eq(done_count, JOBS_COUNT);
    ck_assert_uint_eq(faults_count, 0);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    uv_sem_destroy(&all_written);
}
END_TEST

static void run_slowly(struct worker_job *job)
{
    uv_sleep(50);
    run_job(job);
}

START_TEST(a_job_waits_for_the_worker_that_it_follows)
{
    uv_loop_t loop;
    struct worker first = {.loop = &loop, .queue = POOL_EXECS};
    struct worker second = {.loop = &loop, .queue = POOL_PODS, .follows = &first};
    run_count = done_count = 0;
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    jobs[0] = (struct counted_job){.job = {.run = run_slowly, .done = job_done}};
    jobs[1] = (struct counted_job){.job = {.run = run_job, .done = job_done}};
    worker_post(&first, &jobs[0].job);
    worker_post(&second, &jobs[1].job);
    first.is_closing = second.is_closing = true; /* `job_done` expects that. */
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(done_count, 2);
    ck_assert_uint_eq(faults_count, 0);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("runtime: worker");
    TCase *tcase = tcase_create("worker");
    tcase_set_timeout(tcase, 30);
    tcase_add_loop_test(tcase, jobs_run_in_order_after_their_writes, 0, 2);
    tcase_add_test(tcase, a_job_waits_for_the_worker_that_it_follows);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
