/* Tests QoS classes and OOM score adjustments. */
#include <check.h>

#include "model/decode/pod.h"

#define GI ((uint64_t)1 << 30)

static const struct {
    struct model_container_resources resources[2];
    enum model_qos qos;
    int32_t score; /* Score of the first container on a node with 10 GiB. */
} rows[] = {
    {{{0}, {0}}, MODEL_QOS_BEST_EFFORT, 1000},
    {{{.cpu_request_milli = 100}, {0}}, MODEL_QOS_BURSTABLE, 999},
    {{{.memory_request_bytes = 5 * GI}, {0}}, MODEL_QOS_BURSTABLE, 501},
    {{{.memory_request_bytes = 10 * GI}, {0}}, MODEL_QOS_BURSTABLE, 3},
    {{{.memory_request_bytes = GI, .memory_limit_bytes = GI}, {0}}, MODEL_QOS_BURSTABLE, 901},
    {{{.cpu_request_milli = 1,
       .cpu_limit_milli = 1,
       .memory_request_bytes = GI,
       .memory_limit_bytes = GI},
      {.cpu_request_milli = 1,
       .cpu_limit_milli = 1,
       .memory_request_bytes = GI,
       .memory_limit_bytes = GI}},
     MODEL_QOS_GUARANTEED,
     -997},
    {{{.cpu_request_milli = 1,
       .cpu_limit_milli = 1,
       .memory_request_bytes = GI,
       .memory_limit_bytes = GI},
      {0}},
     MODEL_QOS_BURSTABLE,
     901},
};

START_TEST(follows_requests_and_limits)
{
    const struct model_container init = {.resources = rows[_i].resources[1]};
    const struct model_container main_container = {.resources = rows[_i].resources[0]};
    const struct model_pod pod = {.init_containers = &init,
                                  .init_containers_count = 1,
                                  .containers = &main_container,
                                  .containers_count = 1};
    ck_assert_int_eq(model_pod_qos(&pod), rows[_i].qos);
    ck_assert_int_eq(model_oom_score_adj(&pod, &main_container, 10 * GI), rows[_i].score);
}
END_TEST

START_TEST(a_pod_requests_its_largest_phase)
{
    struct model_container init[] = {{.resources.memory_request_bytes = 1, .sidecar = true},
                                     {.resources.memory_request_bytes = 20},
                                     {.resources.memory_request_bytes = 2, .sidecar = true}};
    struct model_container containers[] = {{.resources.memory_request_bytes = 4},
                                           {.resources.memory_request_bytes = 8}};
    const struct model_pod pod = {.init_containers = init,
                                  .init_containers_count = 3,
                                  .containers = containers,
                                  .containers_count = 2};
    ck_assert_uint_eq(model_pod_memory_request_bytes(&pod), 21);
    init[1].resources.memory_request_bytes = 10;
    ck_assert_uint_eq(model_pod_memory_request_bytes(&pod), 15);
    containers[0].resources.memory_request_bytes = UINT64_MAX;
    ck_assert_uint_eq(model_pod_memory_request_bytes(&pod), UINT64_MAX);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/qos");
    TCase *cases = tcase_create("qos");
    tcase_add_loop_test(cases, follows_requests_and_limits, 0, sizeof(rows) / sizeof(rows[0]));
    tcase_add_test(cases, a_pod_requests_its_largest_phase);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
