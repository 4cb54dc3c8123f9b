/* Tests that requests get the verdicts and causes of kube-apiserver. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "model/decode/endpoints.h"
#include "model/decode/pod.h"
#include "model/decode/workload.h"
#include "model/pod/config_refs.h"
#include "model/pod/identity.h"
#include "tests/unit/model/support.h"

#define OBJECT(version, kind, rest)                                                                \
    "{apiVersion: " version ", kind: " kind ", metadata: {name: a}, " rest "}"
#define POD(spec)         OBJECT("v1", "Pod", "spec: {" spec "}")
#define CONTAINER(fields) POD("containers: [{name: a, image: a, " fields "}]")
#define MAIN              "containers: [{name: a, image: a}]"
#define WITH(fields)      POD(MAIN ", " fields)
#define VOLUME(source)    WITH("volumes: [{name: a, " source "}]")
#define JOB(fields)                                                                                \
    OBJECT("batch/v1", "Job",                                                                      \
           "spec: {template: {metadata: {labels: {a: b}}, spec: {restartPolicy: Never, " MAIN      \
           "}}, " fields "}")
#define POLICY(fields)                                                                             \
    OBJECT("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", "spec: {" fields "}")

/* Loads the text as a request, and describes its errors as "path:Reason ...". */
static bool load_request(const char *text, struct buf *causes, struct model_object *ret_object,
                         size_t *ret_dubious_count)
{
    struct model_documents documents;
    struct model_issues issues;
    ck_assert_int_eq(
        model_documents_parse(text, strlen(text), &MODEL_LIMITS_DEFAULT, &documents, &ERROR_INIT),
        0);
    bool is_valid = model_load_json(documents.items[0].json, NULL, ret_object, &issues) == 0;
    for (size_t i = 0; i < issues.count; i++)
        if (!issues.items[i].warning)
            buf_printf(causes, "%s%s:%s", causes->size_bytes > 0 ? " " : "", issues.items[i].path,
                       model_reason_name(issues.items[i].reason) + strlen("FieldValue"));
    *ret_dubious_count = issues.dubious_count;
    model_issues_fini(&issues);
    model_documents_fini(&documents);
    return is_valid;
}

static const struct {
    const char *text, *causes;
} rejected[] = {
    {OBJECT("v1", "Pod", "status: {}"), "spec.containers:Required"},
    {OBJECT("v1", "Pod", "spec: null"), "spec.containers:Required"},
    {OBJECT("v1", "PodTemplate", "template: null"), "template.spec.containers:Required"},
    {CONTAINER("startupProbe: {grpc: {}}"), "spec.containers[0].startupProbe.grpc.port:Invalid"},
    {CONTAINER("ports: [{containerPort: 0}]"),
     "spec.containers[0].ports[0].containerPort:Required"},
    {CONTAINER("livenessProbe: {httpGet: {port: 1, httpHeaders: [{name: 'a b'}]}}"),
     "spec.containers[0].livenessProbe.httpGet.httpHeaders:Invalid"},
    {VOLUME("downwardAPI: {items: [{path: a}]}"), "spec.volumes[0].downwardAPI:Required"},
    {POD("containers: [{name: a, image: a, volumeMounts: [{name: a, mountPath: /a}]}], volumes: "
         "[{name: A}]"),
     "spec.volumes[0].name:Invalid spec.containers[0].volumeMounts[0].name:NotFound"},
    {OBJECT("apps/v1", "Deployment", "status: {}"),
     "spec.selector:Required spec.template.metadata.labels:Invalid "
     "spec.template.spec.containers:Required"},
    {OBJECT("v1", "ReplicationController", "spec: {selector: {a: b}}"), "spec.template:Required"},
    {JOB("selector: {matchLabels: {a: b}}"), "spec.selector:Invalid"},
    {JOB("manualSelector: true"), "spec.selector:Required"},
    {JOB("manualSelector: true, selector: {matchLabels: {a: c}}"),
     "spec.template.metadata.labels:Invalid"},
    {OBJECT("v1", "Service", "status: {}"), "spec.ports:Required"},
    {POLICY(""),
     "spec.matchConstraints:Required spec.validations:Required spec.auditAnnotations:Required"},
    {POLICY("variables: [{name: a}, {name: in, expression: '1'}, {expression: '1'}], "
            "validations: [{expression: variables.a}]"),
     "spec.variables[0].expression:Required spec.variables[2].name:Required "
     "spec.matchConstraints:Required spec.variables[1].name:Invalid "
     "spec.validations[0].expression:Invalid"},
    /* Tolerance ends where a value could do harm. */
    {VOLUME("hostPath: {path: a/../b}"), "spec.volumes[0].hostPath.path:Invalid"},
    {WITH("dnsConfig: {options: [{name: \"a\\nb\"}]}"), "spec.dnsConfig.options[0].name:Invalid"},
    {VOLUME("secret: {secretName: \"\\u00e4\"}"), "spec.volumes[0].secret.secretName:Invalid"},
    {POD("containers: [{name: a, image: 'a '}]"), "spec.containers[0].image:Invalid"},
};

START_TEST(a_rejected_request_has_the_causes_of_kubernetes)
{
    struct buf causes = BUF_INIT;
    struct model_object object;
    ck_assert(!load_request(rejected[_i].text, &causes, &object, &(size_t){0}));
    ck_assert_str_eq(buf_text(&causes), rejected[_i].causes);
    buf_fini(&causes);
}
END_TEST

static const char *const dubious[] = {
    POD("containers: [{name: a, image: 'No image'}]"),
    CONTAINER("workingDir: a"),
    CONTAINER("securityContext: {capabilities: {add: [NET_ADMN]}}"),
    CONTAINER("securityContext: {runAsUser: 0, runAsNonRoot: true}"),
    CONTAINER("readinessProbe: {tcpSocket: {port: http}}"),
    WITH("imagePullSecrets: [{}]"),
    WITH("terminationGracePeriodSeconds: -1"),
    VOLUME("emptyDir: {medium: Tape}"),
    VOLUME("hostPath: {path: a}"),
    VOLUME("persistentVolumeClaim: {claimName: ../a}"),
    VOLUME("projected: {sources: [{}]}"),
};

START_TEST(only_a_request_may_have_a_value_that_cannot_work)
{
    struct buf causes = BUF_INIT;
    struct model_object object;
    struct model_objects objects;
    struct model_issues issues;
    struct model_workload workload;
    size_t dubious_count = 0;
    ck_assert(load_request(dubious[_i], &causes, &object, &dubious_count));
    ck_assert_uint_eq(dubious_count, 1);
    ck_assert_int_eq(model_workload_decode(canonical_bytes(&object), &workload, &ERROR_INIT), 0);
    ck_assert_int_eq(model_load(dubious[_i], strlen(dubious[_i]), NULL, NULL, &objects, &issues),
                     -1);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    model_workload_fini(&workload);
    model_object_fini(&object);
}
END_TEST

START_TEST(a_node_reads_dubious_values_safely)
{
    static const char text[] = POD(
        "initContainers: [{name: b, image: a, restartPolicy: Never}], "
        "containers: [{name: a, image: a, volumeMounts: [{name: a, mountPath: data}], "
        "livenessProbe: {tcpSocket: {port: http}}, readinessProbe: {tcpSocket: {port: http}}}], "
        "dnsConfig: {options: [{name: 'a b'}, {name: ndots, value: '1'}]}, "
        "volumes: [{name: a, emptyDir: {medium: Tape}}]");
    struct buf causes = BUF_INIT;
    struct model_object object;
    struct model_pod pod;
    ck_assert(load_request(text, &causes, &object, &(size_t){0}));
    ck_assert_int_eq(model_pod_decode(canonical_bytes(&object), &pod, &ERROR_INIT), 0);
    ck_assert(pod.volumes[0].has_unknown_medium);
    ck_assert(!model_config_object(&pod, "secrets/a b", &(struct model_key){.name = ""}));
    model_pod_fini(&pod);
    model_object_fini(&object);
}
END_TEST

START_TEST(services_skip_dubious_endpoints)
{
    static const char text[] = OBJECT("discovery.k8s.io/v1", "EndpointSlice",
                                      "addressType: IPv4, ports: [{port: 65616}], endpoints: ["
                                      "{addresses: [192.0.2.1, 192.0.2.2]}]");
    struct buf causes = BUF_INIT;
    struct model_object object;
    struct model_endpoints endpoints;
    ck_assert(load_request(text, &causes, &object, &(size_t){0}));
    ck_assert_int_eq(model_endpoints_decode(canonical_bytes(&object), &endpoints, &ERROR_INIT), 0);
    ck_assert_uint_eq(endpoints.groups[0].ports[0].port, 0);
    ck_assert_uint_eq(endpoints.groups[0].endpoints_count, 1);
    ck_assert_uint_eq(endpoints.groups[0].endpoints[0].ip, 0xc0000201);
    model_endpoints_fini(&endpoints);
    model_object_fini(&object);
}
END_TEST

START_TEST(a_manual_selector_replaces_the_generated_labels)
{
    static const uint8_t uid[16] = {1};
    struct model_object job =
        load_one(JOB("manualSelector: true, selector: {matchLabels: {a: b}}"));
    struct buf pod = BUF_INIT;
    ck_assert(model_pod_individualize(canonical_bytes(&job),
                                      &(struct model_pod_origin){.workload_uid = uid},
                                      &(struct model_pod_identity){.name = "a-0"}, &pod));
    ck_assert_ptr_nonnull(strstr(buf_text(&pod), "\"selector\":{\"matchLabels\":{\"a\":\"b\"}}"));
    ck_assert_ptr_nonnull(strstr(buf_text(&pod), "\"labels\":{\"a\":\"b\"}"));
    buf_fini(&pod);
    model_object_fini(&job);
}
END_TEST

static const struct {
    const char *text, *path;
} ratcheted[] = {
    {JOB("maxFailedIndexes: 1"), "spec.backoffLimitPerIndex"},
    {JOB("podFailurePolicy: {rules: [{action: Count, onExitCodes: {operator: In, values: [2, "
         "1]}}]}"),
     "spec.podFailurePolicy.rules[0].onExitCodes.values"},
    {JOB("podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: In, values: "
         "[1]}}]}"),
     "spec.podFailurePolicy.rules[0].action"},
    {WITH("affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
          "{nodeSelectorTerms: [{matchExpressions: [{key: a, operator: NotIn, values: ['a "
          "b']}]}]}}}"),
     "values[0]"},
};

START_TEST(a_workload_from_an_earlier_release_still_loads)
{
    const char *text = ratcheted[_i].text;
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    ck_assert(model_issues_have_ratcheted(&issues));
    ck_assert_ptr_nonnull(strstr(issues.items[0].path, ratcheted[_i].path));
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/causes");
    TCase *cases = tcase_create("causes");
    tcase_add_loop_test(cases, a_rejected_request_has_the_causes_of_kubernetes, 0,
                        ARRAY_LENGTH(rejected));
    tcase_add_loop_test(cases, only_a_request_may_have_a_value_that_cannot_work, 0,
                        ARRAY_LENGTH(dubious));
    tcase_add_test(cases, a_node_reads_dubious_values_safely);
    tcase_add_test(cases, services_skip_dubious_endpoints);
    tcase_add_test(cases, a_manual_selector_replaces_the_generated_labels);
    tcase_add_loop_test(cases, a_workload_from_an_earlier_release_still_loads, 0,
                        ARRAY_LENGTH(ratcheted));
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
