/* Tests the states of a pod, and which of its statuses the agent publishes (docs/adr/0137). */
#include <check.h>
#include <signal.h>

#include "src/agent/podspec/pod_status.h"
#include "src/agent/podspec/pod_table.h"

START_TEST(only_a_transient_status_that_nothing_needs_is_skipped)
{
    const struct runtime_status transient = {.is_transient = true},
                                lasting = {.is_transient = false};
    const struct agent_pod pod = {.reason = ""}, waiting = {.reason = "ErrImagePull"};
    ck_assert(pod_status_can_skip(&transient, &pod, false));
    ck_assert(!pod_status_can_skip(&lasting, &pod, false));
    ck_assert(!pod_status_can_skip(&transient, &waiting, false));
    ck_assert(!pod_status_can_skip(&transient, NULL, false));
    ck_assert(!pod_status_can_skip(&transient, &pod, true));
}
END_TEST

START_TEST(a_pod_in_the_runtime_is_not_started_again)
{
    const enum agent_pod_state held[] = {AGENT_POD_STOPPING, AGENT_POD_LEFTOVER,
                                         AGENT_POD_RESTARTING};
    struct agent_pod pod = {.state = held[_i]};
    agent_pod_set_state(&pod, AGENT_POD_STARTED);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/pod_status");
    TCase *tcase = tcase_create("pod_status");
    tcase_add_test(tcase, only_a_transient_status_that_nothing_needs_is_skipped);
    tcase_add_loop_test_raise_signal(tcase, a_pod_in_the_runtime_is_not_started_again, SIGABRT, 0,
                                     3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
