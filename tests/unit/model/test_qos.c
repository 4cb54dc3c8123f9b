/* Tests QoS classes and OOM score adjustments. */
#include <check.h>

#include "base/array.h"
#include "base/bytes.h"
#include "model/decode/pod.h"

#define GI ((uint64_t)1 << 30)

#define CONTAINER(resources, more) "{'name':'a','image':'a','resources':{" resources "}" more "}"
#define MEMORY(amount)             CONTAINER("'requests':{'memory':'" amount "'}", "")
#define SIDECAR(amount) CONTAINER("'requests':{'memory':'" amount "'}", ",'restartPolicy':'Always'")
#define EMPTY           CONTAINER("", "")
#define FIXED           CONTAINER("'limits':{'cpu':'1m','memory':'1Gi'}", "")

static struct model_pod pod_of(const char *containers, const char *init)
{
    struct model_pod pod;
    buf_auto_t text = BUF_INIT;
    buf_printf(&text,
               "{'apiVersion':'v1','kind':'Pod','spec':{'containers':[%s],'initContainers':[%s]}}",
               containers, init);
    for (size_t i = 0; i < text.size_bytes; i++)
        text.data[i] = text.data[i] == '\'' ? '"' : text.data[i];
    ck_assert_int_eq(model_pod_decode(bytes_of_buf(&text), &pod, &ERROR_INIT), 0);
    return pod;
}

static const struct {
    const char *container, *init;
    enum model_qos qos;
    int32_t score; /* Score of the container on a node with 10 GiB. */
} rows[] = {
    {EMPTY, EMPTY, MODEL_QOS_BEST_EFFORT, 1000},
    {CONTAINER("'requests':{'cpu':'100m'}", ""), EMPTY, MODEL_QOS_BURSTABLE, 999},
    {MEMORY("5Gi"), EMPTY, MODEL_QOS_BURSTABLE, 501},
    {MEMORY("10Gi"), EMPTY, MODEL_QOS_BURSTABLE, 3},
    {CONTAINER("'limits':{'memory':'1Gi'}", ""), EMPTY, MODEL_QOS_BURSTABLE, 901},
    {FIXED, FIXED, MODEL_QOS_GUARANTEED, -997},
    {FIXED, EMPTY, MODEL_QOS_BURSTABLE, 901},
};

START_TEST(follows_requests_and_limits)
{
    struct model_pod pod = pod_of(rows[_i].container, rows[_i].init);
    ck_assert_int_eq(model_pod_qos(&pod), rows[_i].qos);
    ck_assert_int_eq(model_oom_score_adj(&pod, pod.fields.containers.items[0], 10 * GI),
                     rows[_i].score);
    model_pod_fini(&pod);
}
END_TEST

static void check_request(const char *containers, const char *init, uint64_t expected_bytes)
{
    struct model_pod pod = pod_of(containers, init);
    ck_assert_uint_eq(model_pod_memory_request_bytes(&pod), expected_bytes);
    model_pod_fini(&pod);
}

START_TEST(a_pod_requests_its_largest_phase)
{
    check_request(MEMORY("4") "," MEMORY("8"), SIDECAR("1") "," MEMORY("20") "," SIDECAR("2"), 21);
    check_request(MEMORY("4") "," MEMORY("8"), SIDECAR("1") "," MEMORY("10") "," SIDECAR("2"), 15);
    check_request(MEMORY("7Ei") "," MEMORY("7Ei"), SIDECAR("7Ei"), UINT64_MAX);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/qos");
    TCase *cases = tcase_create("qos");
    tcase_add_loop_test(cases, follows_requests_and_limits, 0, ARRAY_LENGTH(rows));
    tcase_add_test(cases, a_pod_requests_its_largest_phase);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
