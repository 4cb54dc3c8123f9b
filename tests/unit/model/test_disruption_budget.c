/* Tests that PodDisruptionBudgets are computed as in the Kubernetes disruption controller. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "model/decode/disruption_budget.h"

static const struct {
    const char *spec;
    struct model_budget_pods pods; /* Existing, desired and healthy pods. */
    uint32_t expected, desired_healthy, allowed;
} rows[] = {
    {"{\"minAvailable\":2}", {3, 5, 3}, 3, 2, 1},
    {"{\"minAvailable\":2}", {3, 3, 2}, 3, 2, 0},
    {"{\"minAvailable\":2}", {3, 3, 1}, 3, 2, 0},
    {"{\"minAvailable\":0}", {3, 3, 3}, 3, 0, 3},
    {"{\"minAvailable\":0}", {0, 3, 0}, 0, 0, 0},
    /* Percentages refer to the desired count and are rounded up. */
    {"{\"minAvailable\":\"50%\"}", {5, 7, 7}, 7, 4, 3},
    {"{\"minAvailable\":\"100%\"}", {7, 7, 7}, 7, 7, 0},
    {"{\"maxUnavailable\":1}", {3, 3, 3}, 3, 2, 1},
    {"{\"maxUnavailable\":1}", {2, 3, 2}, 3, 2, 0},
    {"{\"maxUnavailable\":0}", {3, 3, 3}, 3, 3, 0},
    {"{\"maxUnavailable\":5}", {3, 3, 3}, 3, 0, 3},
    {"{\"maxUnavailable\":\"30%\"}", {7, 7, 7}, 7, 4, 3},
    /* More pods than desired, as in a rollout. */
    {"{\"maxUnavailable\":1}", {4, 3, 4}, 3, 2, 2},
};

START_TEST(counts_as_kubernetes_does)
{
    KUBE_LOCAL(pod_disruption_budget_spec, spec, bytes_of_string(rows[_i].spec));
    struct model_budget budget = model_budget_of(spec);
    struct model_budget_state state = model_budget_count(&budget, &rows[_i].pods);
    ck_assert_uint_eq(state.expected, rows[_i].expected);
    ck_assert_uint_eq(state.desired_healthy, rows[_i].desired_healthy);
    ck_assert_uint_eq(state.healthy, rows[_i].pods.healthy_count);
    ck_assert_uint_eq(state.allowed, rows[_i].allowed);
}
END_TEST

/* An unready pod may be evicted if enough others are healthy, or always if the policy allows it. */
START_TEST(allows_evicting_unhealthy_pods)
{
    static const struct {
        const char *spec;
        uint32_t healthy_count;
        bool allows_healthy, allows_unhealthy;
    } cases[] = {
        {"{}", 3, false, false},
        {"{\"minAvailable\":2}", 3, true, true},
        {"{\"minAvailable\":2}", 2, false, true},
        {"{\"minAvailable\":2}", 1, false, false},
        {"{\"minAvailable\":2,\"unhealthyPodEvictionPolicy\":\"IfHealthyBudget\"}", 1, false,
         false},
        {"{\"minAvailable\":2,\"unhealthyPodEvictionPolicy\":\"AlwaysAllow\"}", 1, false, true},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct model_budget_pods pods = {3, 3, cases[i].healthy_count};
        KUBE_LOCAL(pod_disruption_budget_spec, spec, bytes_of_string(cases[i].spec));
        struct model_budget budget = model_budget_of(spec);
        struct model_budget_state state = model_budget_count(&budget, &pods);
        ck_assert_int_eq(model_budget_allows(&budget, &state, true), cases[i].allows_healthy);
        ck_assert_int_eq(model_budget_allows(&budget, &state, false), cases[i].allows_unhealthy);
    }
}
END_TEST

START_TEST(selects_by_labels)
{
    static const struct {
        const char *spec;
        bool selects;
    } cases[] = {
        /* In policy/v1, a missing selector matches no pods and {} matches all. */
        {"{\"minAvailable\":1}", false},
        {"{\"minAvailable\":1,\"selector\":{}}", true},
        {"{\"minAvailable\":1,\"selector\":{\"matchLabels\":{\"app\":\"web\"}}}", true},
        {"{\"minAvailable\":1,\"selector\":{\"matchLabels\":{\"app\":\"db\"}}}", false},
    };
    json_t *pod = json_pack("{s:{s:{s:s}}}", "metadata", "labels", "app", "web");
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        KUBE_LOCAL(pod_disruption_budget_spec, spec, bytes_of_string(cases[i].spec));
        struct model_budget budget = model_budget_of(spec);
        ck_assert_int_eq(model_budget_selects(&budget, pod), cases[i].selects);
    }
    json_decref(pod);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/disruption_budget");
    TCase *tcase = tcase_create("disruption_budget");
    tcase_add_loop_test(tcase, counts_as_kubernetes_does, 0, ARRAY_LENGTH(rows));
    tcase_add_test(tcase, allows_evicting_unhealthy_pods);
    tcase_add_test(tcase, selects_by_labels);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
