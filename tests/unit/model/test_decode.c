/* Tests the decoding of canonical bytes into typed structs. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "model/decode/pod.h"
#include "model/decode/workload.h"
#include "model/object/generation.h"
#include "tests/unit/model/support.h"

static struct model_workload workload_of(const char *text)
{
    struct model_object object = load_one(text);
    struct model_workload workload;
    struct error error = ERROR_INIT;
    int decoded = model_workload_decode(canonical_bytes(&object), &workload, &error);
    ck_assert_msg(decoded == 0, "%s", error.message);
    model_object_fini(&object);
    return workload;
}

static struct model_pod pod_of(const char *text)
{
    struct model_object object = load_one(text);
    struct model_pod pod;
    struct error error = ERROR_INIT;
    int decoded = model_pod_decode(canonical_bytes(&object), &pod, &error);
    ck_assert_msg(decoded == 0, "%s", error.message);
    model_object_fini(&object);
    return pod;
}

#define POD(spec) "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {" spec "}}"
#define DEPLOYMENT(meta, more, template_meta, spec)                                                \
    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web" meta "}, spec: {" more          \
    "selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web" template_meta   \
    "}}, spec: {" spec "}}}}"
#define ONE "containers: [{name: a, image: \"a:1\"}]"

/* ---- workloads */

START_TEST(a_deployment_decodes_with_its_defaults)
{
    struct model_workload workload = workload_of(DEPLOYMENT(", labels: {b: c}", "", ", x: z", ONE));
    ck_assert_int_eq(workload.kind, MODEL_KIND_DEPLOYMENT);
    ck_assert_str_eq(workload.namespace_name, "default");
    ck_assert_str_eq(workload.name, "web");
    ck_assert_str_eq(model_pairs_get(&workload.labels, "b"), "c");
    ck_assert_uint_eq(workload.replicas, 1);
    ck_assert(!workload.paused && !workload.strategy.recreate && !workload.host_network);
    ck_assert_uint_eq(workload.min_ready_seconds, 0);
    ck_assert_uint_eq(workload.progress_deadline_seconds, 600);
    ck_assert_uint_eq(workload.revision_history_limit, 10);
    ck_assert_uint_eq(workload.template_labels.count, 2);
    ck_assert(model_selector_matches(workload.selector, &workload.template_labels));
    ck_assert_uint_eq(workload.requests.cpu_milli, 0);
    ck_assert_uint_eq(workload.grace_seconds, 30);
    ck_assert_int_eq(workload.restart_policy, MODEL_RESTART_ALWAYS);
    ck_assert_str_eq(workload.node_name, "");
    model_workload_fini(&workload);
    model_workload_fini(&workload); /* Finalizing twice is safe. */
}
END_TEST

START_TEST(a_pod_decodes_as_one_replica)
{
    struct model_workload workload = workload_of(
        POD(ONE ", nodeName: n1, restartPolicy: Never, terminationGracePeriodSeconds: 0, "
                "nodeSelector: {disk: ssd, arch: x}, tolerations: [{key: a, operator: Exists, "
                "effect: NoExecute, tolerationSeconds: 5}, {key: b, value: c}]"));
    ck_assert_int_eq(workload.kind, MODEL_KIND_POD);
    ck_assert_uint_eq(workload.replicas, 1);
    ck_assert_str_eq(workload.node_name, "n1");
    ck_assert_int_eq(workload.restart_policy, MODEL_RESTART_NEVER);
    ck_assert_uint_eq(workload.grace_seconds, 0);
    ck_assert_uint_eq(workload.node_selector.count, 2);
    ck_assert_str_eq(workload.node_selector.items[0].key, "arch");
    ck_assert_uint_eq(workload.tolerations.count, 2);
    ck_assert(workload.tolerations.items[0]->operator == KUBE_TOLERATION_OPERATOR_EXISTS);
    ck_assert_int_eq(workload.tolerations.items[0]->effect, KUBE_TAINT_EFFECT_NO_EXECUTE);
    ck_assert_int_eq(workload.tolerations.items[0]->toleration_seconds, 5);
    ck_assert(workload.tolerations.items[1]->operator != KUBE_TOLERATION_OPERATOR_EXISTS);
    ck_assert_str_eq(workload.tolerations.items[1]->value, "c");
    ck_assert_int_eq(workload.tolerations.items[1]->effect, KUBE_TAINT_EFFECT_UNSET);
    ck_assert(!workload.tolerations.items[1]->has_toleration_seconds);
    model_workload_fini(&workload);
}
END_TEST

#define C(name, resources) "{name: " name ", image: a, resources: {" resources "}}"

START_TEST(requests_are_counted_as_kubernetes_counts_them)
{
    static const struct {
        const char *spec;
        uint64_t cpu_milli, memory_bytes, ephemeral_bytes, devices_count;
    } cases[] = {
        {"containers: [" C("a", "") "]", 0, 0, 0, 0},
        {"containers: [" C("a", "requests: {cpu: 100m, memory: 1Mi}") "]", 100, 1 << 20, 0, 0},
        {"containers: [" C("a", "limits: {cpu: 100m, memory: 1Mi}") "]", 100, 1 << 20, 0, 0},
        {"containers: [" C("a", "limits: {cpu: 2}, requests: {cpu: 1, memory: 5}") "]", 1000, 5, 0,
         0},
        {"containers: [" C("a", "limits: {cpu: 2}, requests: {cpu: 0}") "]", 0, 0, 0, 0},
        {"containers: [" C("a", "requests: {cpu: 1}") "," C("b", "requests: {cpu: 2, "
                                                                 "ephemeral-storage: 3}") "]",
         3000, 0, 3, 0},
        {"initContainers: [" C("i", "requests: {cpu: 5, memory: 1}") "," C(
             "j", "requests: {cpu: 4, "
                  "memory: 9}") "], "
                                "containers: [" C("a", "requests: {cpu: 1, memory: 3}") "," C(
                                    "b", "requests: {cpu: 2, "
                                         "memory: 5}") "]",
         5000, 9, 0, 0},
        {"initContainers: [" C(
             "i", "limits: {x.io/gpu: 1}") "], "
                                           "containers: [" C("a", "limits: {x.io/gpu: 1}") "," C(
                                               "b", "limits: {x.io/gpu: 2}") "]",
         0, 0, 0, 3},
        {"initContainers: [" C(
             "i", "limits: {x.io/gpu: 4}") "], "
                                           "containers: [" C("a", "limits: {x.io/gpu: 1}") "," C(
                                               "b", "") "]",
         0, 0, 0, 4},
        /* The sidecar keeps running alongside the second init container and the main container. */
        {"initContainers: [{name: s, image: a, restartPolicy: Always, resources: {requests: "
         "{cpu: 1, memory: 7}}}," C("i", "requests: {cpu: 3}") "], "
                                                               "containers: [" C(
                                                                   "a", "requests: {cpu: 1, "
                                                                        "memory: 2}") "]",
         4000, 9, 0, 0},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        /* A Pod has its default requests filled in and a template does not. Both give the same
         * totals. */
        for (int template = 0; template < 2; template++) {
            struct buf text = BUF_INIT;
            buf_printf(&text, template ? DEPLOYMENT("", "", "", "%s") : POD("%s"), cases[i].spec);
            struct model_workload workload = workload_of(buf_text(&text));
            ck_assert_uint_eq(workload.requests.cpu_milli, cases[i].cpu_milli);
            ck_assert_uint_eq(workload.requests.memory_bytes, cases[i].memory_bytes);
            ck_assert_uint_eq(workload.requests.ephemeral_bytes, cases[i].ephemeral_bytes);
            ck_assert_uint_eq(workload.requests.extended_count, cases[i].devices_count > 0);
            if (cases[i].devices_count > 0)
                ck_assert_uint_eq(workload.requests.extended[0].count, cases[i].devices_count);
            model_workload_fini(&workload);
            buf_fini(&text);
        }
    }
}
END_TEST

START_TEST(devices_of_many_kinds_stay_sorted)
{
    struct model_workload workload =
        workload_of(POD("containers: [" C("a", "limits: {z.io/a: 1, b.io/x: 2}") "," C(
            "b", "limits: {m.io/b: 3, b.io/x: 4, none.io/x: 0}") "]"));
    static const struct {
        const char *name;
        uint64_t count;
    } expected[] = {{"b.io/x", 6}, {"m.io/b", 3}, {"z.io/a", 1}};
    ck_assert_uint_eq(workload.requests.extended_count, 3);
    for (size_t i = 0; i < 3; i++) {
        ck_assert_str_eq(workload.requests.extended[i].name, expected[i].name);
        ck_assert_uint_eq(workload.requests.extended[i].count, expected[i].count);
    }
    model_workload_fini(&workload);
}
END_TEST

START_TEST(host_ports_are_gathered)
{
    struct model_workload workload = workload_of(
        POD("containers: [{name: a, image: a, ports: [{containerPort: 1}, {containerPort: 2, "
            "hostPort: 80, hostIP: 192.0.2.1}]}, {name: b, image: a, ports: [{containerPort: 3, "
            "hostPort: 53, protocol: UDP}]}]"));
    ck_assert_uint_eq(workload.host_ports_count, 2);
    ck_assert_uint_eq(workload.host_ports[0].port, 80);
    ck_assert_str_eq(workload.host_ports[0].host_ip, "192.0.2.1");
    ck_assert_uint_eq(workload.host_ports[1].port, 53);
    ck_assert_int_eq(workload.host_ports[1].protocol, MODEL_PROTOCOL_UDP);
    model_workload_fini(&workload);
    workload = workload_of(DEPLOYMENT(
        "", "", "",
        "hostNetwork: true, containers: [{name: a, image: a, ports: [{containerPort: 7}]}]"));
    ck_assert(workload.host_network);
    ck_assert_uint_eq(workload.host_ports_count, 1);
    ck_assert_uint_eq(workload.host_ports[0].port, 7);
    model_workload_fini(&workload);
}
END_TEST

START_TEST(the_template_hash_covers_the_pod_spec)
{
    static const struct {
        const char *before, *after;
        bool same;
    } cases[] = {
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "replicas: 5, ", "", ONE), true},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT(", labels: {x: z}", "", "", ONE), true},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "", "", ONE ", restartPolicy: Always"), true},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "", ", x: z", ONE), false},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "", "", ONE ", hostNetwork: true"), false},
        {POD(ONE),
         "{apiVersion: v1, kind: Pod, metadata: {name: b, labels: {x: z}, annotations: "
         "{x: z}}, spec: {" ONE "}}",
         true},
        {POD(ONE), POD("containers: [{name: a, image: \"a:2\"}]"), false},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct model_workload before = workload_of(cases[i].before);
        struct model_workload after = workload_of(cases[i].after);
        ck_assert_msg((before.template_hash == after.template_hash) == cases[i].same, "case %zu",
                      i);
        model_workload_fini(&before);
        model_workload_fini(&after);
    }
    /* All versions must agree on this hash. Changing it changes the protocol. */
    struct model_workload workload = workload_of(POD(ONE));
    ck_assert_uint_eq(workload.template_hash, UINT64_C(4579883201263099496));
    model_workload_fini(&workload);
}
END_TEST

START_TEST(omitted_lists_change_only_the_template_hash)
{
#define WITH(word)                                                                                 \
    POD("containers: [{name: a, image: a, args: ['\"env\":[', " word                               \
        "], securityContext: {privileged: true}}]")
    struct model_workload a = workload_of(WITH("a")), b = workload_of(WITH("b"));
    ck_assert(a.template_hash != b.template_hash && a.privileges != 0);
    model_workload_fini(&a);
    model_workload_fini(&b);
}
END_TEST

START_TEST(a_stored_workload_is_decoded_once)
{
    struct model_object object = load_one(POD(ONE));
    memo_auto_t memo = {.pool = NULL}, corrupt = memo;
    const struct model_workload *workload = model_workload_shared(canonical_bytes(&object), &memo);
    ck_assert_str_eq(workload->name, "a");
    ck_assert_ptr_eq(model_workload_shared(canonical_bytes(&object), &memo), workload);
    ck_assert_ptr_null(model_workload_shared((struct bytes){(const uint8_t *)"{}", 2}, &corrupt));
    model_object_fini(&object);
}
END_TEST

START_TEST(strategies_resolve_as_kubernetes_rounds)
{
    static const struct {
        const char *strategy;
        uint32_t replicas, surge, unavailable;
    } cases[] = {
        {"{}", 10, 3, 2},
        {"{}", 1, 1, 0},
        {"{}", 3, 1, 0},
        {"{}", 4, 1, 1},
        {"{}", 0, 0, 0},
        {"{rollingUpdate: {maxSurge: 0, maxUnavailable: 25%}}", 3, 0, 1},
        {"{rollingUpdate: {maxSurge: 0, maxUnavailable: 100%}}", 3, 0, 3},
        {"{rollingUpdate: {maxSurge: 2, maxUnavailable: 0}}", 3, 2, 0},
        {"{rollingUpdate: {maxSurge: 0%, maxUnavailable: 5}}", 3, 0, 3},
        {"{rollingUpdate: {maxSurge: 1%, maxUnavailable: 1%}}", 1000, 10, 10},
        {"{rollingUpdate: {maxSurge: 9999%, maxUnavailable: 1}}", 100000, 100000, 1},
        {"{type: Recreate}", 5, 0, 5},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct buf text = BUF_INIT;
        buf_printf(&text, DEPLOYMENT("", "strategy: %s, ", "", ONE), cases[i].strategy);
        struct model_workload workload = workload_of(buf_text(&text));
        uint32_t surge, unavailable;
        model_strategy_resolve(&workload.strategy, cases[i].replicas, &surge, &unavailable);
        ck_assert_msg(surge == cases[i].surge && unavailable == cases[i].unavailable,
                      "%s of %u: %u, %u", cases[i].strategy, cases[i].replicas, surge, unavailable);
        model_workload_fini(&workload);
        buf_fini(&text);
    }
}
END_TEST

START_TEST(metadata_changes_keep_the_generation)
{
    static const struct {
        const char *before, *after;
        bool changed;
    } cases[] = {
        {POD(ONE), POD(ONE), false},
        {POD(ONE),
         "{apiVersion: v1, kind: Pod, metadata: {name: a, labels: {x: z}}, spec: {" ONE "}}",
         false},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "replicas: 2, ", "", ONE), true},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "replicas: 1, ", "", ONE), false},
        {DEPLOYMENT("", "", "", ONE), DEPLOYMENT("", "", ", x: z", ONE), true},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct model_object before = load_one(cases[i].before), after = load_one(cases[i].after);
        ck_assert_msg(model_changed(canonical_bytes(&before), canonical_bytes(&after)) ==
                          cases[i].changed,
                      "case %zu", i);
        model_object_fini(&before);
        model_object_fini(&after);
    }
}
END_TEST

/* ---- pods */

START_TEST(a_deployment_decodes_to_its_pod_template)
{
    struct model_pod pod = pod_of(DEPLOYMENT(", labels: {own: x}", "", ", x: z", ONE));
    ck_assert_str_eq(pod.namespace_name, "default");
    ck_assert_ptr_null(model_pairs_get(&pod.labels, "own"));
    ck_assert_str_eq(model_pairs_get(&pod.labels, "x"), "z");
    ck_assert_uint_eq(pod.fields.containers.count, 1);
    model_pod_fini(&pod);
}
END_TEST

/* ---- non-canonical input */

START_TEST(bytes_that_are_not_canonical_are_rejected)
{
    static const char *const cases[] = {
        "",
        "{",
        "[]",
        "{}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\"}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":[]}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"spec\":{}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Deployment\",\"spec\":{}}",
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"spec\":{}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":{}}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":[1]}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":[{\"name\":\"a\","
        "\"image\":"
        "\"a\",\"resources\":{\"limits\":{\"cpu\":\"2 cores\"}}}]}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":[{\"name\":\"a\","
        "\"image\":"
        "\"a\",\"ports\":[{\"containerPort\":1,\"hostPort\":70000}]}]}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":[{\"name\":\"a\","
        "\"image\":"
        "\"a\",\"resources\":{\"limits\":{\"c=pu\":\"100m\"}}}]}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"nodeSelector\":{\"key\":1},"
        "\"containers\":[]}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"nodeSelector\":{\"\":1},"
        "\"containers\":[]}}",
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":[{\"name\":\"a\","
        "\"image\":"
        "\"a\"}],\"restartPolicy\":\"Sometimes\"}}",
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct bytes bytes = {.data = (const uint8_t *)cases[i], .size_bytes = strlen(cases[i])};
        struct model_workload workload;
        struct model_pod pod;
        struct error error = ERROR_INIT;
        int workload_decoded = model_workload_decode(bytes, &workload, &error);
        int pod_decoded = model_pod_decode(bytes, &pod, &error);
        ck_assert_msg(pod_decoded == -1, "%s", cases[i]);
        ck_assert_int_eq(error.code, ERROR_CORRUPT);
        if (workload_decoded == 0) /* An empty container list does not affect placement. */
            model_workload_fini(&workload);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/decode");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, a_deployment_decodes_with_its_defaults);
    tcase_add_test(tcase, a_pod_decodes_as_one_replica);
    tcase_add_test(tcase, requests_are_counted_as_kubernetes_counts_them);
    tcase_add_test(tcase, devices_of_many_kinds_stay_sorted);
    tcase_add_test(tcase, host_ports_are_gathered);
    tcase_add_test(tcase, the_template_hash_covers_the_pod_spec);
    tcase_add_test(tcase, metadata_changes_keep_the_generation);
    tcase_add_test(tcase, omitted_lists_change_only_the_template_hash);
    tcase_add_test(tcase, a_stored_workload_is_decoded_once);
    tcase_add_test(tcase, strategies_resolve_as_kubernetes_rounds);
    tcase_add_test(tcase, a_deployment_decodes_to_its_pod_template);
    tcase_add_test(tcase, bytes_that_are_not_canonical_are_rejected);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
