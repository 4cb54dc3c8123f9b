/* Tests webhooks and policies on what controllers create. `shoal-sim --admission` covers failures
 * of nodes. */
#include <check.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define ADMISSION "/apis/admissionregistration.k8s.io/v1/"
#define MUTATING  ADMISSION "mutatingwebhookconfigurations"
#define APPS      "/apis/apps/v1/namespaces/default"
#define BATCH     "/apis/batch/v1/namespaces/default"
#define CORE      "/api/v1/namespaces/default"
#define SHOAL     "/apis/shoal.dev/v1/namespaces/default"
#define RECORDS   "/apis/shoal.dev/v1/namespaces/default/podadmissions"
/* In all bodies, ' stands for ". */
#define TEMPLATE_OF(image, pod)                                                                    \
    "'template':{'metadata':{'labels':{'app':'w'}},'spec':{" pod                                   \
    "'containers':[{'name':'main','image':'" image "'}]}}"
#define WORKLOAD(fields, pod)                                                                      \
    "{'metadata':{'name':'w'},'spec':{" fields TEMPLATE_OF("web:1", pod) "}}"
#define SELECTOR      "'selector':{'matchLabels':{'app':'w'}},"
#define NEVER         "'restartPolicy':'Never',"
#define ADD(at, new)  "{'op':'add','path':'" at "','value':" new "}"
#define SIDECAR(more) ADD("/spec/containers/-", "{'name':'proxy','image':'proxy:1'" more "}")
#define PRIVILEGED    ",'securityContext':{'privileged':true}"
#define GATES         "[{'name':'example.com/queue'}]"
#define CLAIMS                                                                                     \
    "'volumeClaimTemplates':[{'metadata':{'name':'data'},'spec':{'accessModes':['ReadWriteOnce']," \
    "'resources':{'requests':{'storage':'1Mi'}}}}],"

static struct rig rig;
static struct response response;
static json_t *reviews;
static const char *patch; /* The operations in the webhook's response. */
static json_t *started;   /* The specs of the pods that the runtime has started. */
static char token[128];

/* The linker routes hash64() here, so that all templates with this image collide. */
uint64_t __real_hash64(const void *data, size_t size_bytes, uint64_t seed);
uint64_t __wrap_hash64(const void *data, size_t size_bytes, uint64_t seed);
uint64_t __wrap_hash64(const void *data, size_t size_bytes, uint64_t seed)
{
    const bool collides = size_bytes > 0 && *(const char *)data == '{' &&
                          memmem(data, size_bytes, "collision", strlen("collision")) != NULL;
    return collides ? 42 : __real_hash64(data, size_bytes, seed);
}

static void requote(struct buf *text)
{
    for (size_t i = 0; i < text->size_bytes; i++)
        text->data[i] = text->data[i] == '\'' ? '"' : text->data[i];
}

static void serve(const struct fake_request *request, struct fake_response *reply)
{
    json_t *review = json_object_get(request->json, "request");
    struct buf text = BUF_INIT, encoded = BUF_INIT;
    json_array_append(reviews, review);
    buf_printf(&text, "[%s]", patch);
    requote(&text);
    base64_encode(bytes_of_buf(&text), &encoded);
    reply->json =
        json_pack("{s:s, s:s, s:{s:O, s:b, s:s, s:s}}", "apiVersion", "admission.k8s.io/v1", "kind",
                  "AdmissionReview", "response", "uid", json_object_get(review, "uid"), "allowed",
                  1, "patchType", "JSONPatch", "patch", buf_text(&encoded));
    buf_fini(&encoded);
    buf_fini(&text);
}

static void note_start(const struct effect *effect)
{
    json_t *workload = effect->kind == EFFECT_POD_START ? model_body_parse(effect->body) : NULL;
    json_array_append(started, field_at(workload, "spec.template.spec"));
    json_decref(workload);
}

static void setup(void)
{
    rig_init(&rig);
    rig.https.serve = serve;
    rig.on_pod_effect = note_start;
    reviews = json_array();
    started = json_array();
    patch = SIDECAR("");
    token[0] = '\0';
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
    json_decref(reviews);
    json_decref(started);
}

/* Sends a request as the owner, or with `token` if that is set. */
__attribute__((format(printf, 4, 5))) static void call(const char *method, const char *url,
                                                       int status, const char *format, ...)
{
    const bool patches = string_equal(method, "PATCH");
    struct buf body = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&body, format, arguments);
    va_end(arguments);
    requote(&body);
    response_free(&response);
    if (token[0] != '\0')
        (void)ask_as(&rig, token, patches ? "Content-Type: application/merge-patch+json\r\n" : "",
                     method, url, buf_text(&body), &response);
    else
        ask(&rig, method, url, patches ? "application/merge-patch+json" : NULL, buf_text(&body),
            &response);
    ck_assert_msg(response.status == status, "%s %s: %d\n%.900s", method, url, response.status,
                  response.text);
    buf_fini(&body);
    if (!string_equal(method, "GET"))
        rig_turn(&rig, 1500);
}
#define GET(url)        call("GET", url, 200, "%s", "")
#define POST(url, body) call("POST", url, 201, "%s", body)
#define ASSERT_SHOWS(url, part)                                                                    \
    do {                                                                                           \
        GET(url);                                                                                  \
        ck_assert_msg(strstr(response.text, part) != NULL, "%.2000s", response.text);              \
    } while (0)

static void hook(const char *resource, const char *more)
{
    call("POST", MUTATING, 201,
         "{metadata: {name: a}, webhooks: [{name: a.example.com, clientConfig: {url: "
         "'https://example.com'}, sideEffects: None, admissionReviewVersions: [v1], rules: "
         "[{operations: [CREATE], apiGroups: ['*'], apiVersions: [v1], resources: [%s]}], %s}]}",
         resource, more);
}

static void require(const char *expression)
{
    call("POST", ADMISSION "validatingadmissionpolicies", 201,
         "{metadata: {name: p}, spec: {matchConstraints: {resourceRules: [{operations: [CREATE], "
         "apiGroups: [''], apiVersions: [v1], resources: [pods]}]}, validations: [{expression: "
         "'%s', message: not so}]}}",
         expression);
    POST(ADMISSION "validatingadmissionpolicybindings",
         "{metadata: {name: b}, spec: {policyName: p, validationActions: [Deny]}}");
}

static size_t count_items(const char *url)
{
    GET(url);
    return json_array_size(json_object_get(response.json, "items"));
}

/* Returns the URL of the first item, which is then in `response`. */
static const char *first_of(const char *collection)
{
    static char url[400];
    ck_assert_uint_gt(count_items(collection), 0);
    TEXT_FORMAT(
        url, "%s/%s", collection,
        field_text(json_array_get(json_object_get(response.json, "items"), 0), "metadata.name"));
    GET(url);
    return url;
}

static void assert_started(size_t pods_count, size_t containers_count)
{
    ck_assert_uint_eq(json_array_size(started), pods_count);
    if (pods_count > 0)
        ck_assert_uint_eq(
            json_array_size(json_object_get(json_array_get(started, pods_count - 1), "containers")),
            containers_count);
}

static const struct {
    const char *url, *body, *user;
} workloads[] = {
    {APPS "/deployments", WORKLOAD(SELECTOR, ""), "replicaset"},
    {APPS "/replicasets", WORKLOAD(SELECTOR, ""), "replicaset"},
    {CORE "/replicationcontrollers", WORKLOAD("", ""), "replication"},
    {APPS "/daemonsets", WORKLOAD(SELECTOR, ""), "daemon-set"},
    {APPS "/statefulsets", WORKLOAD(SELECTOR, ""), "statefulset"},
    {BATCH "/jobs", WORKLOAD("", NEVER), "job"},
};
#define WORKLOADS_COUNT ((int)ARRAY_LENGTH(workloads))

START_TEST(a_sidecar_is_injected)
{
    char user[100];
    patch = SIDECAR("") "," ADD("/metadata/labels/mesh", "'on'");
    hook("pods", "");
    POST(workloads[_i].url, workloads[_i].body);
    assert_started(1, 2);
    ck_assert_uint_eq(json_array_size(reviews), 1);
    TEXT_FORMAT(user, "system:serviceaccount:kube-system:%s-controller", workloads[_i].user);
    ck_assert_str_eq(field_text(json_array_get(reviews, 0), "userInfo.username"), user);
    ASSERT_SHOWS(PODS "?labelSelector=mesh%3Don,app%3Dw", "proxy:1");
    call("PATCH", first_of(PODS), 200, "{'metadata':{'labels':{'more':'x'}}}");
    assert_started(1, 2);
}
END_TEST

START_TEST(a_pod_keeps_its_mutation_while_it_outlives_its_workload)
{
    char url[200];
    patch = SIDECAR("") "," ADD("/metadata/labels/mesh", "'on'");
    hook("pods", "");
    POST(workloads[_i].url, workloads[_i].body);
    rig.pods_linger = true;
    TEXT_FORMAT(url, "%s/w?propagationPolicy=Background", workloads[_i].url);
    call("DELETE", url, 200, "%s", "");
    for (int i = 0; i < 3; i++) {
        ASSERT_SHOWS(PODS "?labelSelector=mesh%3Don", "proxy:1");
        rig_turn(&rig, 5000);
    }
}
END_TEST

START_TEST(a_policy_denies_the_pods_of_a_workload)
{
    require("size(object.spec.containers) > 1");
    POST(workloads[_i].url, workloads[_i].body);
    assert_started(0, 0);
    ck_assert_uint_eq(count_items(PODS), 0);
    ASSERT_SHOWS(workloads[_i].url, "ReplicaFailure");
    ASSERT_SHOWS(CORE "/events?fieldSelector=reason%3DFailedCreate", "denied request: not so");
    ASSERT_SHOWS("/shoal/v1/problems", "denied request: not so");
    hook("pods", ""); /* The policy sees the mutated pod. */
    assert_started(1, 2);
    GET(workloads[_i].url);
    ck_assert_ptr_null(strstr(response.text, "ReplicaFailure"));
}
END_TEST

START_TEST(a_workload_that_nothing_matches_needs_no_admission)
{
    hook("pods", "objectSelector: {matchLabels: {app: other}}");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    assert_started(1, 1);
    ck_assert_uint_eq(count_items(RECORDS), 0);
}
END_TEST

START_TEST(a_dead_webhook_does_not_stop_a_replacement)
{
    hook("pods", _i == 0 ? "failurePolicy: Fail" : "failurePolicy: Ignore");
    require("size(object.spec.containers) > 1");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    rig.https.serve = NULL;
    for (size_t pods_count = 2; pods_count < 4; pods_count++) {
        call("DELETE", first_of(PODS), 200, "%s", "");
        assert_started(pods_count, 2);
    }
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':2," TEMPLATE_OF("web:2", "") "}}");
    assert_started(3, 2);
    ck_assert_uint_eq(count_items(PODS), 1);
    call("DELETE", MUTATING "/a", 200, "%s", "");
    call("DELETE", ADMISSION "validatingadmissionpolicies/p", 200, "%s", "");
    assert_started(6, 1); /* As in Kubernetes, the old template is scaled up too. */
}
END_TEST

START_TEST(a_pod_from_before_the_webhook_is_replaced_while_that_is_down)
{
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    rig.https.serve = NULL;
    hook("pods", "");
    call("DELETE", first_of(PODS), 200, "%s", "");
    assert_started(2, 1);
    rig.https.serve = serve;
    call("DELETE", first_of(PODS), 200, "%s", "");
    assert_started(3, 2);
}
END_TEST

static const struct {
    const char *patch, *level, *problem;
} mutations[] = {
    {SIDECAR(PRIVILEGED), "baseline", "violates PodSecurity"},
    {SIDECAR(PRIVILEGED), NULL, "label the namespace"},
    {SIDECAR(PRIVILEGED), "privileged", NULL},
    {SIDECAR(",'ports':[{'containerPort':1,'hostPort':30000}]"), NULL, "reserved for node ports"},
    {SIDECAR(",'ports':[{'containerPort':1,'hostPort':9000}]"), NULL, NULL},
    {SIDECAR(",'ports':[{'containerPort':1,'hostPort':9001}]"), NULL, "hostPort; to let"},
    {SIDECAR("") "," SIDECAR(""), NULL, "spec.containers[2].name"},
    {ADD("/metadata/namespace", "'kube-system'"), NULL, "metadata.namespace"},
    {ADD("/metadata/ownerReferences", "[]"), NULL, "metadata.ownerReferences"},
    {SIDECAR(",'resources':{'limits':{'example.com/x':'2'}}"), NULL, "exceeded quota"},
};

#define USER_NAMESPACES "{'metadata':{'labels':{'shoal.dev/user-namespaces':'%s'}}}"

START_TEST(a_namespace_can_require_user_namespaces)
{
    call("PATCH", CORE, 422, USER_NAMESPACES, "false");
    call("PATCH", CORE, 200, USER_NAMESPACES, "required");
    call("POST", APPS "/deployments", 403, "%s", WORKLOAD(SELECTOR, ""));
    ck_assert_ptr_nonnull(strstr(response.text, "spec.template.spec.hostUsers"));
    call("POST", BATCH "/jobs", 403, "%s", WORKLOAD("", NEVER "'hostUsers':true,"));
    call("POST", CORE "/pods", 403, "%s",
         "{metadata: {name: p}, spec: {containers: [{name: main, image: web}]}}");
    POST(APPS "/deployments", WORKLOAD(SELECTOR, "'hostUsers':false,"));
    call("PATCH", APPS "/deployments/w", 403, "%s",
         "{'spec':{'template':{'spec':{'hostUsers':null}}}}");
}
END_TEST

#define COPYING_POD(name)                                                                          \
    "{metadata: {name: " name ", annotations: {shoal.dev/copy-files: \"%s\"}}, spec: "             \
    "{containers: [{name: main, image: web}]}}"

START_TEST(the_files_to_copy_are_validated)
{
    call("POST", CORE "/pods", 422, COPYING_POD("p"), "[]");
    call("POST", CORE "/pods", 201, COPYING_POD("p"), "{}");
}
END_TEST

START_TEST(the_mutated_pod_is_checked)
{
    POST("/apis/rbac.authorization.k8s.io/v1/clusterroles",
         "{metadata: {name: r}, rules: [{apiGroups: [security.shoal.dev], resources: [hostports], "
         "verbs: [use], resourceNames: ['9000', '30000']}]}");
    POST("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
         "{metadata: {name: r}, roleRef: {kind: ClusterRole, name: r}, subjects: "
         "[{kind: Group, name: 'system:serviceaccounts:default'}]}");
    POST(CORE "/resourcequotas",
         "{metadata: {name: q}, spec: {hard: {requests.example.com/x: 1}}}");
    if (mutations[_i].level != NULL)
        call("PATCH", CORE, 200,
             "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'%s'}}}",
             mutations[_i].level);
    patch = mutations[_i].patch;
    hook("pods", "");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    assert_started(mutations[_i].problem == NULL, 2);
    if (mutations[_i].problem != NULL)
        ASSERT_SHOWS(DEPLOYMENTS "/w", mutations[_i].problem);
}
END_TEST

static void become_editor(void)
{
    call("POST", "/shoal/v1/access", 200, "{'name':'ann','role':'edit','namespace':'default'}");
    TEXT_COPY(token, at(&response, "token"));
}

START_TEST(a_gated_pod_waits_and_changes_only_as_a_pod_may)
{
    patch = ADD("/spec/schedulingGates", GATES);
    if (_i == 0)
        hook("pods", "");
    POST(DEPLOYMENTS,
         _i == 0 ? WORKLOAD(SELECTOR, "") : WORKLOAD(SELECTOR, "'schedulingGates':" GATES ","));
    const char *url = first_of(PODS);
    ASSERT_SHOWS(url, "SchedulingGated");
    become_editor();
    call("PATCH", url, 422, "{'spec':{'schedulingGates':null,'hostPID':true}}");
    call("PATCH", url, 422, "{'spec':{'automountServiceAccountToken':false}}");
    call("PATCH", url, 422, "{'spec':{'schedulingGates':null,'nodeName':'n1'}}");
    call("PATCH", url, 422, "{'metadata':{'labels':null},'spec':{'hostNetwork':true}}");
    assert_started(0, 0);
    call("PATCH", url, 200,
         "{'spec':{'schedulingGates':null,'tolerations':[{'operator':'Exists'}]}}");
    assert_started(1, 1);
    ck_assert_ptr_nonnull(json_object_get(json_array_get(started, 0), "tolerations"));
    ASSERT_SHOWS(url, "\"Running\"");
    call("PATCH", url, 422, "{'spec':{'activeDeadlineSeconds':9}}");
    call("PATCH", url, 200, "{'metadata':{'labels':{'more':'x'}}}");
    call("DELETE", url, 200, "%s", "");
    ASSERT_SHOWS(PODS, "SchedulingGated");
    call("DELETE", first_of(PODS), 200, "%s", "");
    ASSERT_SHOWS(PODS, "SchedulingGated");
    assert_started(1, 1);
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':0}}");
    ck_assert_uint_eq(count_items(PODS), 0);
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':1}}");
    ck_assert_uint_eq(count_items(PODS), 1);
    call("DELETE", DEPLOYMENTS "/w", 200, "%s", "");
    ck_assert_uint_eq(count_items(PODS) + count_items(RECORDS), 0);
}
END_TEST

START_TEST(an_editor_cannot_choose_the_image_of_a_privileged_gated_pod)
{
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, "'hostPID':true,'schedulingGates':" GATES ","));
    const char *url = first_of(PODS);
    call("PATCH", CORE, 200,
         "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'privileged'}}}");
    become_editor();
    response_free(&response);
    EXPECT(&rig, "PUT", CORE, "{}", 200, &response); /* Withdraws the trust. */
    json_t *body = NULL;
    GET(url);
    body = json_deep_copy(response.json);
    json_object_set_new(json_array_get(field_at(body, "spec.containers"), 0), "image",
                        json_string("evil:1"));
    char *text = json_dumps(body, 0);
    response_free(&response);
    ck_assert_int_eq(ask_as(&rig, token, "", "PUT", url, text, &response), 403);
    call("PATCH", url, 403, "{'metadata':{'annotations':{'a':'b'}}}");
    free(text);
    json_decref(body);
}
END_TEST

static void bind_first_pod(const char *node, int status)
{
    char url[512];
    TEXT_FORMAT(url, "%s/binding", first_of(PODS));
    call("POST", url, status, "{'target':{'kind':'Node','name':'%s'}}", node);
}

/* A webhook names the scheduler for each kind, and then a template does. */
START_TEST(a_pod_waits_for_its_scheduler)
{
    patch = ADD("/spec/schedulerName", "'other'");
    if (_i < WORKLOADS_COUNT) {
        hook("pods", "");
        POST(workloads[_i].url, workloads[_i].body);
    } else {
        POST(DEPLOYMENTS, WORKLOAD(SELECTOR, "'schedulerName':'other',"));
    }
    for (size_t i = 0; i < 2; i++) {
        ASSERT_SHOWS(PODS "?fieldSelector=spec.schedulerName%3Dother", "waiting for the scheduler");
        const char *url = first_of(PODS);
        json_auto_t *uid = json_incref(field_at(response.json, "metadata.uid"));
        call("PATCH", url, 422, "{'spec':{'nodeName':'n1'}}");
        assert_started(i, 1);
        bind_first_pod("n1", 201);
        assert_started(i + 1, 1);
        ASSERT_SHOWS(url, "\"Running\"");
        ck_assert(json_equal(uid, field_at(response.json, "metadata.uid")));
        bind_first_pod("n1", 409);
        call("DELETE", url, 200, "%s", "");
    }
}
END_TEST

START_TEST(a_pod_that_is_bound_to_a_missing_node_is_replaced)
{
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, "'schedulerName':'other','schedulingGates':" GATES ","));
    bind_first_pod("gone", 409);
    call("PATCH", first_of(PODS), 200, "{'spec':{'schedulingGates':null}}");
    ASSERT_SHOWS(PODS, "waiting for the scheduler");
    bind_first_pod("gone", 201);
    ASSERT_SHOWS(PODS, "\"gone\"");
    rig_turn(&rig, 12000);
    ck_assert_uint_eq(count_items(PODS), 1);
    ASSERT_SHOWS(PODS, "SchedulingGated");
    assert_started(0, 0);
}
END_TEST

#define AVOIDS_GROUP                                                                               \
    "{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{'topologyKey':"        \
    "'kubernetes.io/hostname','labelSelector':{'matchLabels':{'group':'a'}}}]}}"

static void use_node_with_hostname_label(void)
{
    rig_fini(&rig);
    rig_init_member(&rig, 0, NULL);
    rig.https.serve = serve;
    rig.on_pod_effect = note_start;
}

/* One pod gets the label, and the other gets the rule. */
START_TEST(affinity_uses_what_each_pod_was_admitted_with)
{
    use_node_with_hostname_label();
    const char *const patches[] = {ADD("/metadata/labels/group", "'a'"),
                                   ADD("/spec/affinity", AVOIDS_GROUP)};
    hook("pods", "");
    patch = patches[_i];
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    patch = patches[1 - _i];
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':2}}");
    assert_started(1, 1);
    ASSERT_SHOWS(PODS, "a conflicting pod");
    patch = SIDECAR("");
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':3}}");
    assert_started(2, 2);
}
END_TEST

START_TEST(a_new_label_affects_only_pods_that_have_no_node_yet)
{
    use_node_with_hostname_label();
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    const char *url = first_of(PODS);
    call("PATCH", url, 200, "{'metadata':{'labels':{'group':'a'}}}");
    POST(PODS, "{'metadata':{'name':'p'},'spec':{'affinity':" AVOIDS_GROUP
               ",'containers':[{'name':'c','image':'i'}]}}");
    ASSERT_SHOWS(PODS "/p", "a conflicting pod");
    call("PATCH", url, 200, "{'metadata':{'labels':{'group':null}}}");
    ASSERT_SHOWS(PODS "/p", "\"ready\":true");
    call("PATCH", url, 200, "{'metadata':{'labels':{'group':'a'}}}");
    rig_turn(&rig, 5000);
    ASSERT_SHOWS(PODS "/p", "\"ready\":true");
    ASSERT_SHOWS(url, "\"ready\":true");
}
END_TEST

START_TEST(a_pending_pod_is_explained_with_its_own_template)
{
    char url[500];
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, "'nodeSelector':{'no':'where'},"));
    call("PATCH", DEPLOYMENTS "/w", 200,
         "{'spec':{'paused':true,'template':{'spec':{'nodeSelector':null}}}}");
    TEXT_FORMAT(url, "%s/why", first_of(PODS));
    ASSERT_SHOWS(url, "\"fits\":false");
    ASSERT_SHOWS(DEPLOYMENTS "/w/why", "\"fits\":false");
}
END_TEST

START_TEST(preemption_uses_what_each_pod_was_admitted_with)
{
    use_node_with_hostname_label();
    patch = ADD("/metadata/labels/group", "'a'");
    POST("/apis/scheduling.k8s.io/v1/priorityclasses", "{'metadata':{'name':'high'},'value':9}");
    hook("pods", "");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    patch = ADD("/spec/affinity", AVOIDS_GROUP) "," ADD("/spec/priorityClassName",
                                                        "'high'") "," ADD("/spec/priority", "9");
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':2}}");
    rig_turn(&rig, 3000);
    ck_assert_uint_eq(count_items(PODS "?labelSelector=group"), 0);
    assert_started(3, 1);
}
END_TEST

#define CLASSES "/apis/scheduling.k8s.io/v1/priorityclasses"
#define COMPETITOR(fields)                                                                         \
    "{'metadata':{'name':'rival','labels':{'group':'a'}},'spec':{" fields                          \
    "'containers':[{'name':'c','image':'i'}]}}"
#define PREEMPTOR WORKLOAD(SELECTOR, "'priorityClassName':'high','affinity':" AVOIDS_GROUP ",")

START_TEST(a_pod_without_victims_does_not_keep_its_sibling_from_preempting)
{
    use_node_with_hostname_label();
    POST(CLASSES, "{'metadata':{'name':'high'},'value':9}");
    POST(PODS, COMPETITOR(""));
    patch = ADD("/spec/nodeSelector", "{'no':'where'}");
    hook("pods", "");
    POST(DEPLOYMENTS, PREEMPTOR);
    patch = SIDECAR("");
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'replicas':2}}");
    rig_turn(&rig, 3000);
    assert_started(1, 2);
}
END_TEST

START_TEST(a_pod_keeps_the_priority_of_a_deleted_class)
{
    use_node_with_hostname_label();
    POST(CLASSES, "{'metadata':{'name':'high'},'value':9}");
    POST(CLASSES, "{'metadata':{'name':'higher'},'value':10}");
    POST(PODS, COMPETITOR("'priorityClassName':'higher',"));
    POST(DEPLOYMENTS, PREEMPTOR);
    call("DELETE", CLASSES "/higher", 200, "%s", "");
    rig_turn(&rig, 3000);
    assert_started(0, 0);
    POST(CLASSES, "{'metadata':{'name':'higher'},'value':1}");
    rig_turn(&rig, 3000);
    assert_started(1, 1);
}
END_TEST

START_TEST(no_client_writes_a_record)
{
    hook("pods", "");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    const char *url = first_of(RECORDS);
    call("POST", RECORDS, 405, "{'metadata':{'name':'a'}}");
    call("PUT", url, 405, "{}");
    call("PATCH", url, 405, "{}");
    call("DELETE", url, 405, "%s", "");
    call("DELETE", RECORDS, 405, "%s", "");
    call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", 422,
         "{metadata: {name: podadmissions.shoal.dev}, spec: {group: shoal.dev, scope: Namespaced, "
         "names: {plural: podadmissions, kind: Other}, versions: [{name: v2, served: true, "
         "storage: true, schema: {openAPIV3Schema: {type: object}}}]}}");
    ck_assert_ptr_nonnull(strstr(response.text, "has built-in resources"));
}
END_TEST

#define COLLIDING(image, pod)                                                                      \
    "{'metadata':{'name':'w'},'spec':{" SELECTOR TEMPLATE_OF(image, pod) "}}"

START_TEST(a_record_admits_no_other_template_with_its_hash)
{
    require("has(object.spec.nodeSelector)");
    POST(DEPLOYMENTS, COLLIDING("collision", "'nodeSelector':{'no':'node'},"));
    call("PUT", DEPLOYMENTS "/w", 200, COLLIDING("collision", ""));
    assert_started(0, 0);
}
END_TEST

START_TEST(a_pod_from_before_the_webhook_admits_no_other_template_with_its_hash)
{
    POST(DEPLOYMENTS, COLLIDING("collision", ""));
    hook("pods", "");
    rig.https.serve = NULL;
    rig_taint(&rig, true);
    call("DELETE", first_of(PODS), 200, "%s", "");
    call("PUT", DEPLOYMENTS "/w", 200,
         COLLIDING("collision", "'tolerations':[{'operator':'Exists'}],"));
    rig_turn(&rig, 5000);
    assert_started(1, 1);
}
END_TEST

/* The node never sees the old pod while a hook matches it, as after a restart. */
START_TEST(a_vacant_slot_from_before_the_webhook_admits_only_its_own_template)
{
    const bool collides = _i == 1;
    POST(DEPLOYMENTS, COLLIDING("collision", ""));
    rig_taint(&rig, true);
    call("DELETE", first_of(PODS), 200, "%s", "");
    rig_turn(&rig, 5000);
    rig.https.serve = NULL;
    hook("pods", "");
    if (collides)
        call("PUT", DEPLOYMENTS "/w", 200,
             COLLIDING("collision", "'tolerations':[{'operator':'Exists'}],"));
    else
        rig_taint(&rig, false);
    rig_turn(&rig, 5000);
    assert_started(collides ? 1 : 2, 1);
}
END_TEST

START_TEST(an_admitted_pod_that_fits_nowhere_does_not_block_the_next_template)
{
    hook("pods", "");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    patch = ADD("/spec/nodeSelector", "{'no':'node'}");
    call("DELETE", first_of(PODS), 200, "%s", "");
    assert_started(1, 2);
    patch = SIDECAR("");
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{" TEMPLATE_OF("web:2", "") "}}");
    assert_started(2, 2);
}
END_TEST

START_TEST(a_running_pod_gets_no_labels_from_a_template_with_its_hash)
{
    require("size(object.metadata.labels) == 2");
    POST(DEPLOYMENTS, COLLIDING("collision", ""));
    assert_started(1, 1);
    call("PATCH", DEPLOYMENTS "/w", 409, "{'spec':{'template':{'metadata':{'labels':{'a':'b'}}}}}");
}
END_TEST

START_TEST(a_paused_rollout_does_not_take_old_pods_out_of_a_selector)
{
    hook("pods", "objectSelector: {matchExpressions: [{key: 'off', operator: DoesNotExist}]}");
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    call("PATCH", DEPLOYMENTS "/w", 200,
         "{'spec':{'paused':true,'template':{'metadata':{'labels':{'off':'x'}}}}}");
    for (size_t pods_count = 2; pods_count < 4; pods_count++) {
        call("DELETE", first_of(PODS), 200, "%s", "");
        assert_started(pods_count, 2);
        ck_assert_uint_eq(json_array_size(reviews), pods_count);
    }
    call("PATCH", DEPLOYMENTS "/w", 200, "{'spec':{'paused':false}}");
    assert_started(4, 1);
    rig_turn(&rig, 100000);
    ck_assert_uint_eq(count_items(RECORDS), 0);
}
END_TEST

START_TEST(a_workload_that_arrives_before_its_namespace_waits_for_the_labels)
{
    hook("pods", "namespaceSelector: {matchLabels: {mesh: a}}");
    POST(APPS "/daemonsets?dryRun=All", WORKLOAD(SELECTOR, ""));
    json_t *workload = json_pack("{s:s, s:s, s:{s:s, s:s}, s:O}", "apiVersion", "apps/v1", "kind",
                                 "DaemonSet", "metadata", "name", "w", "namespace", "late", "spec",
                                 json_object_get(response.json, "spec"));
    char *text = json_dumps(workload, JSON_COMPACT | JSON_SORT_KEYS);
    rig_store(&rig, "daemonsets.apps/late/w", text);
    rig_turn(&rig, 1500);
    assert_started(0, 0);
    POST("/api/v1/namespaces", "{'metadata':{'name':'late','labels':{'mesh':'a'}}}");
    assert_started(1, 2);
    free(text);
    json_decref(workload);
}
END_TEST

START_TEST(a_denied_replacement_keeps_no_pod_on_a_tainted_node)
{
    POST(APPS "/statefulsets", WORKLOAD(SELECTOR, ""));
    require("false");
    rig_taint(&rig, true);
    rig_turn(&rig, 5000);
    ck_assert_uint_eq(count_items(PODS), 0);
}
END_TEST

START_TEST(a_client_cannot_mark_a_workload_as_mutated)
{
    POST(DEPLOYMENTS, WORKLOAD(SELECTOR, ""));
    call("PATCH", DEPLOYMENTS "/w?fieldValidation=Ignore", 200, "{'shoal':{'template':'2a'}}");
    struct store_object object = existing_object(rig.core, "deployments.apps/default/w");
    ck_assert_ptr_null(memmem(object.body.data, object.body.size_bytes, "\"2a\"", 4));
}
END_TEST

START_TEST(jobs_and_claims_of_controllers_are_admitted)
{
    patch = ADD("/metadata/labels", "{'seen':'yes'}");
    hook("jobs, persistentvolumeclaims", "");
    POST(APPS "/statefulsets", WORKLOAD(SELECTOR CLAIMS, ""));
    ck_assert_uint_eq(count_items(CORE "/persistentvolumeclaims?labelSelector=seen"), 1);
    POST(BATCH "/cronjobs", "{'metadata':{'name':'c'},'spec':{'schedule':'* * * * *',"
                            "'jobTemplate':{'spec':{" TEMPLATE_OF("web:1", NEVER) "}}}}");
    rig.https.serve = NULL;
    rig_turn(&rig, 60000);
    ck_assert_uint_eq(count_items(BATCH "/jobs"), 0);
    ASSERT_SHOWS(CORE "/events?fieldSelector=reason%3DFailedCreate", "failed calling webhook");
    rig.https.serve = serve;
    rig_turn(&rig, 10000);
    ck_assert_uint_eq(count_items(BATCH "/jobs?labelSelector=seen"), 1);
}
END_TEST

static void deny(const char *resource, const char *condition)
{
    call("POST", ADMISSION "validatingadmissionpolicies", 201,
         "{metadata: {name: p}, spec: {matchConstraints: {resourceRules: [{operations: [CREATE], "
         "apiGroups: ['*'], apiVersions: [v1], resources: [%s]}]}, validations: [{expression: "
         "'!(%s)'}]}}",
         resource, condition);
    POST(ADMISSION "validatingadmissionpolicybindings",
         "{metadata: {name: b}, spec: {policyName: p, validationActions: [Deny]}}");
}

#define HAS_SELECTOR  "has(object.spec.template.spec.nodeSelector)"
#define NODE_SELECTOR "'nodeSelector':{'denied':'yes'},"

static void assert_no_job_is_denied(void)
{
    GET(BATCH "/jobs");
    ck_assert_ptr_null(strstr(response.text, "nodeSelector"));
}

START_TEST(a_placeholder_does_not_admit_the_job_of_a_step)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct event event = {.kind = EVENT_POD_STATUS, .pod.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED};
    deny("jobs", HAS_SELECTOR);
    POST(SHOAL "/pipelines",
         "{'metadata':{'name':'p'},'spec':{'steps':[{'name':'a'," TEMPLATE_OF(
             "web:1", "") "},"
                          "{'name':'b','after':['a']," TEMPLATE_OF("web:1", NODE_SELECTOR) "}]}}");
    POST(SHOAL "/pipelineruns", "{'metadata':{'name':'r'},'spec':{'pipeline':'p'}}");
    TEXT_COPY(uid, at(&response, "metadata.uid"));
    (void)first_of(PODS);
    ck_assert(model_uid_parse(at(&response, "metadata.uid"), event.pod.pod_uid));
    call("POST", BATCH "/jobs", 201,
         "{'metadata':{'name':'r-b','ownerReferences':[{'apiVersion':'shoal.dev/v1','kind':"
         "'PipelineRun','name':'r','uid':'%s'}]},'spec':{" TEMPLATE_OF("web:1", NEVER) "}}",
         uid);
    rig_event(&rig, &event);
    rig_turn(&rig, 11000);
    ASSERT_SHOWS(SHOAL "/pipelineruns/r", "\"job\":\"r-b\"");
    assert_no_job_is_denied();
}
END_TEST

#define CRON_JOB(pod)                                                                              \
    "{'metadata':{'name':'c'},'spec':{'schedule':'* * * * *','jobTemplate':{'spec':{" TEMPLATE_OF( \
        "collision", NEVER pod) "}}}}"

/* The quota holds the admitted Job back while its template is replaced. */
START_TEST(a_review_admits_no_other_job_with_its_hash)
{
    deny("jobs", HAS_SELECTOR);
    POST(BATCH "/cronjobs", CRON_JOB(""));
    POST(CORE "/resourcequotas", "{metadata: {name: q}, spec: {hard: {count/jobs.batch: 0}}}");
    rig_turn(&rig, 61000 - rig.now.wall_ms % 60000);
    response_free(&response);
    EXPECT(&rig, "DELETE", CORE "/resourcequotas/q", NULL, 200, &response);
    call("PUT", BATCH "/cronjobs/c", 200, CRON_JOB(NODE_SELECTOR));
    rig_turn(&rig, 11000);
    assert_no_job_is_denied();
}
END_TEST

static void hang(const struct fake_request *request, struct fake_response *reply)
{
}

#define IN_DEFAULT "namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: default}}"

/* The first namespace wants more reviews than a node has. They are denied, or never answered. */
START_TEST(one_namespace_cannot_hold_all_reviews)
{
    const char *spec = _i == 0 ? "'replicas':8,'podManagementPolicy':'Parallel'," CLAIMS : "";
    struct buf body = BUF_INIT;
    POST("/api/v1/namespaces", "{'metadata':{'name':'other'}}");
    deny("pods, persistentvolumeclaims", "size(request.namespace) == 7"); /* "default" */
    rig.https.serve = hang;
    if (_i == 1)
        hook("pods", "timeoutSeconds: 30, " IN_DEFAULT);
    for (int i = 0; i < (_i == 0 ? 17 : 260); i++) {
        buf_clear(&body);
        buf_printf(&body,
                   "{'metadata':{'name':'w%d'},'spec':{%s" SELECTOR TEMPLATE_OF("web:1", "") "}}",
                   i, spec);
        requote(&body);
        response_free(&response);
        EXPECT(&rig, "POST", APPS "/statefulsets", buf_text(&body), 201, &response);
    }
    rig_turn(&rig, 1500);
    POST("/apis/apps/v1/namespaces/other/statefulsets", WORKLOAD(SELECTOR CLAIMS, ""));
    ck_assert_uint_eq(count_items("/api/v1/namespaces/other/persistentvolumeclaims"), 1);
    ck_assert_uint_eq(count_items("/apis/shoal.dev/v1/namespaces/other/podadmissions"), 1);
    buf_fini(&body);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pod_admission");
    TCase *tcase = tcase_create("pod_admission");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_sidecar_is_injected, 0, WORKLOADS_COUNT);
    tcase_add_loop_test(tcase, a_pod_keeps_its_mutation_while_it_outlives_its_workload, 0,
                        WORKLOADS_COUNT);
    tcase_add_loop_test(tcase, a_policy_denies_the_pods_of_a_workload, 0, WORKLOADS_COUNT);
    tcase_add_test(tcase, a_workload_that_nothing_matches_needs_no_admission);
    tcase_add_loop_test(tcase, a_dead_webhook_does_not_stop_a_replacement, 0, 2);
    tcase_add_test(tcase, a_pod_from_before_the_webhook_is_replaced_while_that_is_down);
    tcase_add_loop_test(tcase, the_mutated_pod_is_checked, 0, (int)ARRAY_LENGTH(mutations));
    tcase_add_loop_test(tcase, a_gated_pod_waits_and_changes_only_as_a_pod_may, 0, 2);
    tcase_add_test(tcase, an_editor_cannot_choose_the_image_of_a_privileged_gated_pod);
    tcase_add_test(tcase, a_namespace_can_require_user_namespaces);
    tcase_add_test(tcase, the_files_to_copy_are_validated);
    tcase_add_loop_test(tcase, a_pod_waits_for_its_scheduler, 0, WORKLOADS_COUNT + 1);
    tcase_add_test(tcase, a_pod_that_is_bound_to_a_missing_node_is_replaced);
    tcase_add_loop_test(tcase, affinity_uses_what_each_pod_was_admitted_with, 0, 2);
    tcase_add_test(tcase, a_new_label_affects_only_pods_that_have_no_node_yet);
    tcase_add_test(tcase, a_pending_pod_is_explained_with_its_own_template);
    tcase_add_test(tcase, preemption_uses_what_each_pod_was_admitted_with);
    tcase_add_test(tcase, a_pod_without_victims_does_not_keep_its_sibling_from_preempting);
    tcase_add_test(tcase, a_pod_keeps_the_priority_of_a_deleted_class);
    tcase_add_test(tcase, no_client_writes_a_record);
    tcase_add_test(tcase, a_record_admits_no_other_template_with_its_hash);
    tcase_add_test(tcase, a_pod_from_before_the_webhook_admits_no_other_template_with_its_hash);
    tcase_add_loop_test(tcase, a_vacant_slot_from_before_the_webhook_admits_only_its_own_template,
                        0, 2);
    tcase_add_test(tcase, an_admitted_pod_that_fits_nowhere_does_not_block_the_next_template);
    tcase_add_test(tcase, a_running_pod_gets_no_labels_from_a_template_with_its_hash);
    tcase_add_test(tcase, a_paused_rollout_does_not_take_old_pods_out_of_a_selector);
    tcase_add_test(tcase, a_workload_that_arrives_before_its_namespace_waits_for_the_labels);
    tcase_add_test(tcase, a_denied_replacement_keeps_no_pod_on_a_tainted_node);
    tcase_add_test(tcase, a_client_cannot_mark_a_workload_as_mutated);
    tcase_add_test(tcase, jobs_and_claims_of_controllers_are_admitted);
    tcase_add_test(tcase, a_placeholder_does_not_admit_the_job_of_a_step);
    tcase_add_test(tcase, a_review_admits_no_other_job_with_its_hash);
    tcase_add_loop_test(tcase, one_namespace_cannot_hold_all_reviews, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
