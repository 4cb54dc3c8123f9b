/* Tests that the queues of the thread pool are independent and ordered. */
#include <check.h>
#include <linux/ioprio.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "pool/pool.h"

#define BLOCKERS_COUNT 8 /* More than any queue has threads. */
#define TASKS_COUNT    500

static uv_loop_t loop;
static uv_sem_t gate;
static atomic_size_t run_count;
static size_t done_count;

static void set_up(void)
{
    run_count = done_count = 0;
    ck_assert(uv_loop_init(&loop) == 0 && uv_sem_init(&gate, 0) == 0);
}

/* The loop ends by itself, and the pool leaves no handle on it. */
static void tear_down(void)
{
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

static void wait_at_gate(void *context)
{
    uv_sem_wait(&gate);
}

static void open_gate(void *context)
{
    uv_sem_post(&gate);
}

static void count_done(void *context)
{
    done_count++;
}

static void note_run_order(void *context)
{
    *(size_t *)context = run_count++;
}

static void check_done_order(void *context)
{
    ck_assert_uint_eq(*(size_t *)context, done_count++);
}

START_TEST(a_queue_runs_while_all_others_are_blocked)
{
    size_t blocked_count = 0, order = 0;
    for (int i = 0; i < BLOCKERS_COUNT; i++) {
        for (int queue = 0; queue < POOL_QUEUES_COUNT; queue++)
            if (queue != _i)
                pool_submit(&loop, (enum pool_queue)queue, wait_at_gate, count_done, NULL);
        ck_assert(pool_spawn(&loop, wait_at_gate, count_done, NULL));
        blocked_count += POOL_QUEUES_COUNT;
    }
    pool_submit(&loop, (enum pool_queue)_i, note_run_order, count_done, &order);
    while (done_count == 0)
        uv_run(&loop, UV_RUN_ONCE);
    ck_assert_uint_eq(run_count, 1);
    for (size_t i = 0; i < blocked_count; i++)
        open_gate(NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(done_count, blocked_count + 1);
}
END_TEST

START_TEST(a_queue_with_one_thread_keeps_the_order)
{
    static size_t orders[TASKS_COUNT];
    for (size_t i = 0; i < TASKS_COUNT; i++) {
        pool_submit(&loop, POOL_PODS, note_run_order, check_done_order, &orders[i]);
        if (i % 50 == 0)
            uv_run(&loop, UV_RUN_NOWAIT);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(done_count, TASKS_COUNT);
    for (size_t i = 0; i < TASKS_COUNT; i++)
        ck_assert_uint_eq(orders[i], i);
}
END_TEST

START_TEST(progress_counts_finished_tasks_and_not_waiting_ones)
{
    ck_assert_uint_eq(pool_progress(POOL_PODS), 0);
    struct pool_task *first = pool_start(POOL_PODS, wait_at_gate, NULL);
    const uint64_t blocked = pool_progress(POOL_PODS);
    struct pool_task *second = pool_start(POOL_PODS, wait_at_gate, NULL);
    ck_assert(blocked != 0 && pool_progress(POOL_PODS) == blocked);
    open_gate(NULL);
    pool_wait(first);
    ck_assert_uint_gt(pool_progress(POOL_PODS), blocked);
    open_gate(NULL);
    pool_wait(second);
    ck_assert_uint_eq(pool_progress(POOL_PODS), 0);
}
END_TEST

START_TEST(a_busy_queue_adds_threads)
{
    pool_submit(&loop, POOL_DISK, wait_at_gate, count_done, NULL);
    pool_submit(&loop, POOL_DISK, open_gate, count_done, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_uint_eq(done_count, 2);
}
END_TEST

START_TEST(a_flush_completes_only_its_queue)
{
    pool_submit(&loop, POOL_STORE, open_gate, count_done, NULL);
    pool_wait(pool_start(POOL_STORE, wait_at_gate, NULL));
    pool_submit(&loop, POOL_PODS, wait_at_gate, count_done, NULL);
    pool_submit(&loop, POOL_DISK, open_gate, count_done, NULL);
    pool_flush(&loop, POOL_PODS);
    ck_assert_uint_eq(done_count, 1);
}
END_TEST

struct traits {
    int niceness, policy;
    long disk_priority;
    sigset_t blocked;
};

static void read_traits(void *context)
{
    struct traits *traits = context;
    traits->niceness = getpriority(PRIO_PROCESS, 0);
    traits->policy = sched_getscheduler(0);
    traits->disk_priority = syscall(SYS_ioprio_get, IOPRIO_WHO_PROCESS, 0);
    pthread_sigmask(SIG_BLOCK, NULL, &traits->blocked);
}

START_TEST(threads_have_their_priority_and_receive_only_faults)
{
    struct traits own, store, background, spawned;
    pool_submit(&loop, POOL_STORE, read_traits, count_done, &store);
    pool_submit(&loop, POOL_BACKGROUND, read_traits, count_done, &background);
    ck_assert(pool_spawn(&loop, read_traits, count_done, &spawned));
    uv_run(&loop, UV_RUN_DEFAULT);
    read_traits(&own);
    ck_assert_int_eq(store.niceness, own.niceness);
    ck_assert_int_eq(store.policy, own.policy);
    /* A thread with a lower weight could keep the event loop waiting for a lock. */
    ck_assert(background.niceness == own.niceness && spawned.niceness == own.niceness);
    ck_assert(background.policy == SCHED_BATCH && spawned.policy == SCHED_BATCH);
    ck_assert_int_eq(spawned.disk_priority, IOPRIO_PRIO_VALUE(IOPRIO_CLASS_BE, 6));
    ck_assert_int_eq(background.disk_priority, spawned.disk_priority);
    ck_assert(sigismember(&store.blocked, SIGTERM) && !sigismember(&store.blocked, SIGSEGV));
    ck_assert(!sigismember(&own.blocked, SIGTERM));
}
END_TEST

START_TEST(a_child_process_gets_its_own_threads)
{
    size_t order = 0;
    int status = -1;
    /* Let every thread finish starting. One that is still starting can hold a lock of ASan's
     * allocator, which ASan does not release in the child. */
    for (enum pool_queue queue = 0; queue < POOL_QUEUES_COUNT; queue++)
        pool_wait(pool_start(queue, note_run_order, &order));
    const pid_t child = fork();
    if (child == 0) {
        alarm(10);
        pool_wait(pool_start(POOL_STORE, note_run_order, &order));
        _exit(order == POOL_QUEUES_COUNT ? 0 : 1);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/pool");
    TCase *tcase = tcase_create("pool");
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, a_queue_runs_while_all_others_are_blocked, 0, POOL_QUEUES_COUNT);
    tcase_add_test(tcase, a_queue_with_one_thread_keeps_the_order);
    tcase_add_test(tcase, progress_counts_finished_tasks_and_not_waiting_ones);
    tcase_add_test(tcase, a_busy_queue_adds_threads);
    tcase_add_test(tcase, a_flush_completes_only_its_queue);
    tcase_add_test(tcase, threads_have_their_priority_and_receive_only_faults);
    tcase_add_test(tcase, a_child_process_gets_its_own_threads);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
