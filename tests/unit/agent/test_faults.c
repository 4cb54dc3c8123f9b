/* Tests which errors and delays make a node NotReady. */
#include <check.h>
#include <errno.h>
#include <stdlib.h>

#include "model/node_health.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/fault_probes.h"

static struct agent_options options = {.data_dir = "/proc"};
static struct agent agent = {.options = &options, .runtime = (struct runtime *)&options};
static struct faults faults;
static struct error commit_error;
static int disk_errnum;
static uint64_t progress[POOL_QUEUES_COUNT + 1]; /* The last is the shim's. */
static unsigned reported_mask, recoveries_count, cuts_count;

#define WRAP(type, name, ...)                                                                      \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

WRAP(void, agent_problem, struct agent *self, const char *reason, int level, const char *message)
{
    const unsigned bit = 1u << node_fault_of(bytes_of_string(reason));
    recoveries_count += message == NULL && reported_mask == bit;
    reported_mask = message != NULL ? reported_mask | bit : reported_mask & ~bit;
}

WRAP(void, pods_cut_off, struct agent *self)
{
    cuts_count += self == &agent;
}

WRAP(const struct error *, state_error, const struct agent *self)
{
    return &commit_error;
}

WRAP(uint64_t, runtime_shim_progress, struct runtime *runtime)
{
    return progress[POOL_QUEUES_COUNT];
}

WRAP(uint64_t, pool_progress, enum pool_queue queue)
{
    return progress[queue];
}

WRAP(void, pool_submit, uv_loop_t *loop, enum pool_queue queue, pool_function run,
     pool_function done, void *context)
{
    run(context);
    done(context);
}

WRAP(int, unlinkat, int dir_fd, const char *name, int flags)
{
    errno = disk_errnum != 0 ? disk_errnum : ENOENT;
    return -1;
}

static void expect_after(uint32_t duration_ms, enum node_fault fault)
{
    for (uint32_t at_ms = 0; at_ms < duration_ms; at_ms += FAULTS_CHECK_MS)
        faults_check(&agent, &faults);
    ck_assert_uint_eq(reported_mask, fault == NODE_HEALTHY ? 0 : 1u << fault);
}

START_TEST(only_a_lack_of_progress_is_a_fault)
{
    static const size_t workers[] = {POOL_PODS, POOL_QUEUES_COUNT, POOL_STORE, POOL_HEALTH};
    static const enum node_fault expected[] = {NODE_RUNTIME_STUCK, NODE_RUNTIME_STUCK,
                                               NODE_STATE_DISK_FAILED, NODE_DISK_STUCK};
    for (int i = 0; i < 5; i++) {
        progress[workers[_i]]++;
        expect_after(NODE_STUCK_MS, NODE_HEALTHY);
    }
    ck_assert_uint_eq(cuts_count, 0);
    expect_after(FAULTS_CHECK_MS, expected[_i]);
    ck_assert_uint_eq(cuts_count, 1);
    progress[workers[_i]]++;
    expect_after(FAULTS_CHECK_MS, NODE_HEALTHY);
}
END_TEST

START_TEST(a_shortage_is_no_fault)
{
    static const int errnums[] = {ENOSPC, EDQUOT, ENOMEM, EMFILE};
    disk_errnum = errnums[_i];
    error_set_errno(&commit_error, errnums[_i], "commit");
    expect_after(2 * NODE_STUCK_MS, NODE_HEALTHY);
}
END_TEST

START_TEST(errors_must_last_and_the_worst_fault_is_reported)
{
    error_set_errno(&commit_error, EIO, "commit");
    expect_after(NODE_FAILING_MS, NODE_HEALTHY);
    disk_errnum = _i == 0 ? EIO : EROFS;
    expect_after(NODE_FAILING_MS + FAULTS_CHECK_MS, NODE_STATE_DISK_FAILED);
    expect_after(FAULTS_CHECK_MS, NODE_DISK_FAILED);
    disk_errnum = 0;
    expect_after(2 * FAULTS_CHECK_MS, NODE_STATE_DISK_FAILED);
    ck_assert_uint_eq(recoveries_count, 0);
    commit_error = ERROR_INIT;
    expect_after(FAULTS_CHECK_MS, NODE_HEALTHY);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/faults");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, only_a_lack_of_progress_is_a_fault, 0, 4);
    tcase_add_loop_test(tcase, a_shortage_is_no_fault, 0, 4);
    tcase_add_loop_test(tcase, errors_must_last_and_the_worst_fault_is_reported, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
