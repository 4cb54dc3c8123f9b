/* Tests which process failures are attributed to the object that was being processed. */
#include <check.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "src/agent/state/crashes.h"

#define OUTER "deployments.apps/default/outer"
#define INNER "configmaps/default/inner"

static const struct crashes_limits limits = {
    .check_every_ms = 10, .busy_checks = 5, .iteration_busy_checks = 20, .blocked_checks = 5};
static char directory[64];
static struct trail trail;

static void setup(void)
{
    TEXT_FORMAT(directory, "/tmp/shoal-crashes-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(directory));
}

static const char *file(void)
{
    static char path[96];
    TEXT_FORMAT(path, "%s/crashes", directory);
    return path;
}

static void teardown(void)
{
    (void)unlink(file());
    ck_assert_int_eq(rmdir(directory), 0);
}

/* Runs a fake agent that fails while it processes version `hlc` of INNER, nested in OUTER. */
static void run_agent(void (*failure)(void), uint64_t hlc)
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        struct error error = ERROR_INIT;
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        signal(SIGSEGV, SIG_DFL); /* A sanitizer report would take seconds. */
        (void)!freopen("/dev/null", "w", stderr);
        ASSERT(crashes_open(directory, &trail, limits, &error) == 0);
        trail_enter(&trail, OUTER, 1, 1);
        trail_enter(&trail, INNER, hlc, 1);
        failure();
        _exit(0);
    }
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert_msg(WIFSIGNALED(status), "the agent exited with %d", WEXITSTATUS(status));
}

static void append_key(void *context, const struct trail_subject *culprit)
{
    (void)strcat(context, culprit->key);
}

static void expect_culprit(const char *key, bool forget)
{
    char found[4 * TRAIL_KEY_BYTES] = "";
    struct error error = ERROR_INIT;
    ck_assert_int_eq(crashes_open(directory, &trail, limits, &error), 0);
    crashes_each_culprit(append_key, found);
    if (forget)
        crashes_forget_culprits();
    crashes_close();
    ck_assert_str_eq(found, key);
}

static void asserts(void)
{
    UNREACHABLE();
}

static unsigned descend(volatile unsigned depth)
{
    volatile char frame[1024] = {0};
    return depth == UINT32_MAX ? 0 : descend(depth + 1) + (unsigned)frame[depth % sizeof(frame)];
}

static void overflows_the_stack(void)
{
    (void)descend(0);
}

static void spins(void)
{
    for (;;) { /* The inner object keeps changing. */
        trail_leave(&trail);
        trail_enter(&trail, INNER, 2, 1);
    }
}

static void blocks(void)
{
    for (;;)
        (void)pause();
}

static void is_killed(void)
{
    (void)raise(SIGKILL);
}

static void is_aborted_by_another_process(void)
{
    pid_t agent = getpid();
    if (fork() == 0)
        _exit(kill(agent, SIGABRT));
    (void)wait(NULL);
}

static void crashes_between_objects(void)
{
    trail_leave(&trail);
    trail_leave(&trail);
    UNREACHABLE();
}

static void overflow_in(void *unused)
{
    overflows_the_stack();
}

static void *work(void *subject)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    crashes_run(subject, overflow_in, NULL);
    return NULL;
}

static void crashes_in_a_worker(void)
{
    struct trail_subject subject;
    pthread_t thread;
    crashes_capture(&subject);
    trail_leave(&trail);
    trail_leave(&trail);
    ASSERT(pthread_create(&thread, NULL, work, &subject) == 0);
    pthread_join(thread, NULL);
}

static const struct {
    void (*failure)(void);
    const char *culprit;
} failures[] = {
    {asserts, INNER},
    {overflows_the_stack, INNER},
    {crashes_in_a_worker, INNER},
    {spins, OUTER},
    {blocks, OUTER},
    {is_killed, ""},
    {is_aborted_by_another_process, ""},
    {crashes_between_objects, ""},
};

START_TEST(the_second_crash_identifies_the_object)
{
    run_agent(failures[_i].failure, 2);
    expect_culprit("", false);
    run_agent(failures[_i].failure, 2);
    expect_culprit(failures[_i].culprit, true);
    expect_culprit("", false);
}
END_TEST

#define REQUEST "pods/shop/(new)"

static void crashes_in_a_request(void)
{
    trail = (struct trail){.depth = 0};
    trail_enter(&trail, REQUEST, 9, TRAIL_REQUEST);
    UNREACHABLE();
}

static void crashes_in_another_namespace_during_a_request(void)
{
    trail_enter(&trail, REQUEST, 9, TRAIL_REQUEST);
    UNREACHABLE();
}

START_TEST(a_crash_in_a_request_is_limited_to_its_namespace)
{
    run_agent(crashes_in_another_namespace_during_a_request, 2);
    expect_culprit("", false);
    run_agent(crashes_in_a_request, 2);
    expect_culprit(REQUEST, false);
}
END_TEST

START_TEST(a_crash_of_an_earlier_version_counts)
{
    run_agent(asserts, 2);
    run_agent(asserts, 3);
    expect_culprit(INNER, true);
    expect_culprit("", false);
}
END_TEST

START_TEST(a_damaged_file_counts_as_empty)
{
    run_agent(asserts, 2);
    run_agent(asserts, 2);
    ck_assert_int_eq(truncate(file(), 100), 0);
    expect_culprit("", false);
}
END_TEST

/* ---- Iterations of the event loop */

/* Several times the limits. */
#define LONG_MS 600

static void spins_outside_objects(void)
{
    for (volatile bool spinning = true; spinning;)
        continue;
}

static void spins_over_many_objects(void)
{
    for (uint64_t hlc = 1; hlc != 0; hlc++) {
        trail_enter(&trail, INNER, hlc, 1);
        trail_leave(&trail);
    }
}

static void use_cpu(clock_t duration_ms)
{
    for (clock_t end = clock() + duration_ms * (CLOCKS_PER_SEC / 1000); clock() < end;)
        continue;
}

static void is_idle(void)
{
}

static void is_busy(void)
{
    use_cpu(2);
}

/* Stops in the middle of an iteration. The test resumes it. */
static void is_paused(void)
{
    (void)raise(SIGSTOP);
}

static int sleep_in_child(void *unused)
{
    return usleep(LONG_MS * 1000);
}

/* The parent of a vfork is in the same state as a thread that waits for a disk. */
static void *wait_uninterruptibly(void *unused)
{
    static alignas(16) char stack[256 << 10];
    (void)clone(sleep_in_child, stack + sizeof(stack), CLONE_VFORK | SIGCHLD, NULL);
    return unused;
}

static void waits_for_a_disk(void)
{
    (void)wait_uninterruptibly(NULL);
}

static void waits_for_a_thread_that_waits_for_a_disk(void)
{
    pthread_t thread;
    ASSERT(pthread_create(&thread, NULL, wait_uninterruptibly, NULL) == 0);
    pthread_join(thread, NULL);
}

static const struct {
    void (*run)(void);
    uint64_t delay_ms;
    int iterations_count;
    bool stalls;
} iterations[] = {
    {spins_outside_objects, 0, 1, true},
    {spins_over_many_objects, 0, 1, true},
    {blocks, 0, 1, true},
    {is_idle, LONG_MS, 1, false},
    {is_busy, 0, LONG_MS / 2, false},
    {is_paused, 0, 1, false},
    {waits_for_a_disk, 0, 1, false},
    {waits_for_a_thread_that_waits_for_a_disk, 0, 1, false},
};
static int iteration_index, iterations_left;

static void on_timer(uv_timer_t *timer)
{
    iterations[iteration_index].run();
    if (--iterations_left > 0)
        uv_timer_start(timer, on_timer, 1, 0);
}

/* Returns the wait status of a fake agent that runs a row of `iterations`. */
static int run_loop(int index)
{
    int status = 0;
    pid_t pid = fork();
    if (pid == 0) {
        struct crashes_limits patient = limits;
        uv_loop_t loop;
        uv_timer_t timer;
        patient.blocked_checks = 20; /* Creating a process or a thread also sleeps. */
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        (void)!freopen("/dev/null", "w", stderr);
        iteration_index = index;
        iterations_left = iterations[index].iterations_count;
        ASSERT(uv_loop_init(&loop) == 0 && uv_timer_init(&loop, &timer) == 0);
        ASSERT(uv_timer_start(&timer, on_timer, iterations[index].delay_ms, 0) == 0);
        ASSERT(crashes_open(directory, &trail, patient, &ERROR_INIT) == 0);
        crashes_run_loop(&loop);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(pid, &status, WUNTRACED), pid);
    if (WIFSTOPPED(status)) {
        usleep(LONG_MS * 1000);
        ck_assert_int_eq(kill(pid, SIGCONT), 0);
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    }
    return status;
}

START_TEST(only_a_stalled_iteration_aborts_the_agent)
{
    const bool stalls = iterations[_i].stalls;
    for (int round = 0; round < (stalls ? CRASHES_PER_CULPRIT : 1); round++) {
        const int status = run_loop(_i);
        ck_assert_int_eq(WIFSIGNALED(status) ? WTERMSIG(status) : status, stalls ? SIGABRT : 0);
    }
    expect_culprit("", false);
    ck_assert_int_eq(crashes_open(directory, &trail, limits, &ERROR_INIT), 0);
    ck_assert_int_eq(crashes_last_stall_wall_s() != 0, stalls);
    crashes_close();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/crashes");
    TCase *tcase = tcase_create("attribution");
    tcase_set_timeout(tcase, 30);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_second_crash_identifies_the_object, 0, ARRAY_LENGTH(failures));
    tcase_add_test(tcase, a_crash_in_a_request_is_limited_to_its_namespace);
    tcase_add_test(tcase, a_crash_of_an_earlier_version_counts);
    tcase_add_test(tcase, a_damaged_file_counts_as_empty);
    tcase_add_loop_test(tcase, only_a_stalled_iteration_aborts_the_agent, 0,
                        ARRAY_LENGTH(iterations));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
