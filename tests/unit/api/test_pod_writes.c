/* Tests writes to the pods of workloads, the allowed updates of a Pod, and deferred scheduling. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "service/policy.h"
#include "tests/unit/api/client.h"

#define APPS  "/apis/apps/v1/namespaces/default"
#define CORE  "/api/v1/namespaces/default"
#define MERGE "application/merge-patch+json"
#define CONTAINERS                                                                                 \
    "'containers':[{'name':'main','image':'web:1','resources':{'limits':{'cpu':'100m'}}}]"
#define WORKLOAD(fields, pod)                                                                      \
    "{'metadata':{'name':'w'},'spec':{" fields "'template':{'metadata':{'labels':{'app':'w'}},"    \
    "'spec':{" pod CONTAINERS "}}}}"
#define SELECTOR    "'selector':{'matchLabels':{'app':'w'}},"
#define POD(fields) "{'metadata':{'name':'p'},'spec':{" fields CONTAINERS "}}"

static struct rig rig;
static struct response response;
static char pod_url[256], pod_uid[64];
static unsigned effects_count; /* Pods started or stopped. */
static bool runs_new_image;    /* The last pod that started has the image web:2. */

static void count_effect(const struct effect *effect)
{
    effects_count++;
    if (effect->kind == EFFECT_POD_START)
        runs_new_image = memmem(effect->body.data, effect->body.size_bytes, "web:2", 5) != NULL;
}

static void setup(void)
{
    static const struct core_pod running = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                            .ready = true,
                                            .ip = {[10] = 0xff, 0xff, 10, 128, 0, 2}};
    rig_init(&rig);
    rig.pods_become = &running;
    rig.on_pod_effect = count_effect;
    effects_count = 0;
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* Sends a request. In `body`, single quotes stand for double quotes. */
static void send_as(const char *method, const char *url, const char *type, const char *body,
                    int status)
{
    char *text = body != NULL ? strdup(body) : NULL;
    for (char *quote = text; quote != NULL && (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    response_free(&response);
    ask(&rig, method, url, type, text, &response);
    ck_assert_msg(response.status == status, "%s %s: %d\n%s", method, url, response.status,
                  response.text);
    free(text);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    send_as(method, url, string_equal(method, "PATCH") ? MERGE : NULL, body, status);
}

static void settle(void)
{
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 500);
}

static size_t count_pods(const char *query)
{
    char url[128];
    TEXT_FORMAT(url, PODS "%s", query);
    again("GET", url, NULL, 200);
    return json_array_size(json_object_get(response.json, "items"));
}

static const struct {
    const char *url, *body;
} workloads[] = {
    {APPS "/deployments", WORKLOAD(SELECTOR, "")},
    {APPS "/replicasets", WORKLOAD(SELECTOR, "")},
    {CORE "/replicationcontrollers", WORKLOAD("", "")},
    {APPS "/daemonsets", WORKLOAD(SELECTOR, "")},
    {"/apis/batch/v1/namespaces/default/jobs",
     WORKLOAD("'completions':1,'completionMode':'Indexed',", "'restartPolicy':'Never',")},
    {APPS "/statefulsets", WORKLOAD(SELECTOR "'serviceName':'w',", "")},
};
#define WORKLOADS   6
#define DAEMONSET   3
#define JOB         4
#define STATEFULSET 5

static void create(int workload)
{
    again("POST", workloads[workload].url, workloads[workload].body, 201);
    settle();
    ck_assert_uint_eq(count_pods(""), 1);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    TEXT_FORMAT(pod_url, PODS "/%s", field_text(pod, "metadata.name"));
    TEXT_COPY(pod_uid, field_text(pod, "metadata.uid"));
}

static const char *controller_uid(void)
{
    return field_text(json_array_get(field_at(response.json, "metadata.ownerReferences"), 0),
                      "uid");
}

START_TEST(every_verb_changes_the_metadata_of_a_running_pod)
{
    char apply_url[300];
    create(_i % WORKLOADS);
    TEXT_FORMAT(apply_url, "%s?fieldManager=test", pod_url);
    again("GET", pod_url, NULL, 200);
    json_t *before = json_deep_copy(response.json);
    json_object_set_new(field_at(response.json, "metadata.labels"), "x", json_string("y"));
    char *text = json_dumps(response.json, 0);
    const char *patch = "{'metadata':{'labels':{'x':'y'}}}";
    if (_i / WORKLOADS == 0)
        again("PUT", pod_url, text, 200);
    else if (_i / WORKLOADS == 1)
        again("PATCH", pod_url, patch, 200);
    else
        send_as("PATCH", apply_url, "application/apply-patch+yaml", patch, 200);
    settle();
    ck_assert_uint_eq(count_pods(""), 1);
    ck_assert_ptr_nonnull(strstr(response.text, "\"x\":\"y\""));
    ck_assert_uint_eq(count_pods("?labelSelector=x=y,app=w"), 1);
    again("PUT", pod_url, text, 409); /* Its resourceVersion is outdated. */
    again("GET", pod_url, NULL, 200);
    static const char *const same[] = {"metadata.uid", "metadata.ownerReferences",
                                       "metadata.annotations", "metadata.creationTimestamp",
                                       "spec"};
    for (size_t i = 0; i < ARRAY_LENGTH(same); i++)
        ck_assert_msg(json_equal(field_at(before, same[i]), field_at(response.json, same[i])), "%s",
                      same[i]);
    free(text);
    text = json_dumps(response.json, 0);
    again("PUT", pod_url, text, 200);
    again("PATCH", pod_url, "{'spec':{'hostPID':true}}", 422);
    ck_assert_uint_eq(effects_count, 1);
    json_decref(before);
    free(text);
}
END_TEST

START_TEST(a_pod_is_released_only_if_it_no_longer_matches)
{
    create(_i);
    again("PATCH", pod_url, "{'metadata':{'ownerReferences':null}}", 200);
    ck_assert_str_ne(controller_uid(), "");
    again("PATCH", pod_url, "{'metadata':{'labels':null}}", _i == STATEFULSET ? 422 : 200);
    settle();
    ck_assert_uint_eq(count_pods(""), _i == STATEFULSET ? 1 : 2);
    ck_assert_uint_eq(effects_count, _i == STATEFULSET ? 1 : 2);
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.uid"), pod_uid);
    ck_assert_int_eq(controller_uid()[0] != '\0', _i == STATEFULSET);
    again("PATCH", pod_url, "{'metadata':{'annotations':{'a':'b'}}}", 200);
    settle();
    ck_assert_uint_eq(effects_count, _i == STATEFULSET ? 1 : 2);
}
END_TEST

START_TEST(a_release_must_fit_the_quota)
{
    create(0);
    again("POST", CORE "/resourcequotas", "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'1'}}}",
          201);
    again("PATCH", pod_url, "{'metadata':{'labels':{'x':'y'}}}", 200);
    again("GET", CORE "/resourcequotas/q", NULL, 200);
    ck_assert_str_eq(at(&response, "status.used.pods"), "1");
    again("PATCH", pod_url, "{'metadata':{'labels':{'app':'other'}}}", 403);
}
END_TEST

START_TEST(an_orphaned_replica_set_cannot_hide_from_the_quota)
{
    char url[256];
    create(0);
    again("POST", CORE "/resourcequotas", "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'5'}}}",
          201);
    again("DELETE", APPS "/deployments/w", "{'propagationPolicy':'Orphan'}", 200);
    settle();
    again("GET", pod_url, NULL, 200);
    TEXT_FORMAT(
        url, APPS "/replicasets/%s",
        field_text(json_array_get(field_at(response.json, "metadata.ownerReferences"), 0), "name"));
    again(
        "PATCH", url,
        "{'metadata':{'ownerReferences':[{'apiVersion':'apps/v1','kind':'Deployment','name':'x',"
        "'controller':true,'uid':'0cf874e4-7466-4db1-b9bd-b797e7f112e5'}]},'spec':{'replicas':9}}",
        403);
}
END_TEST

START_TEST(a_template_must_satisfy_the_quota_once_it_has_replicas)
{
    again("POST", CORE "/resourcequotas",
          "{'metadata':{'name':'q'},'spec':{'hard':{'memory':'1Gi'}}}", 201);
    again("POST", APPS "/replicasets", WORKLOAD(SELECTOR "'replicas':0,", ""), 201);
    again("PATCH", APPS "/replicasets/w/scale", "{'spec':{'replicas':1}}", 403);
}
END_TEST

/* The mark decides a new Pod's UID, so a client could otherwise take over another tenant's pod. */
START_TEST(a_client_cannot_write_the_mark_of_a_mirror)
{
    char body[512];
    create(0);
    TEXT_FORMAT(body,
                "{'metadata':{'name':'p','uid':'%s'},'shoal':{'pod':'%s'},'spec':{" CONTAINERS "}}",
                pod_uid, pod_uid);
    again("POST", PODS, body, 201);
    ck_assert_str_ne(at(&response, "metadata.uid"), pod_uid);
    TEXT_FORMAT(body, "{'metadata':{'name':'%s'},'spec':{" CONTAINERS "}}",
                strrchr(pod_url, '/') + 1);
    again("POST", PODS, body, 409);
}
END_TEST

static bool has_endpoint(void)
{
    settle();
    again("GET", CORE "/endpoints/s", NULL, 200);
    return strstr(response.text, "10.128.0.2") != NULL;
}

START_TEST(a_service_follows_the_labels_of_a_pod)
{
    create(_i);
    again("POST", CORE "/services",
          "{'metadata':{'name':'s'},'spec':{'selector':{'role':'primary'},'ports':[{'port':80}]}}",
          201);
    ck_assert(!has_endpoint());
    again("PATCH", pod_url, "{'metadata':{'labels':{'role':'primary'}}}", 200);
    ck_assert(has_endpoint());
    again("PATCH", pod_url, "{'metadata':{'labels':{'role':'standby'}}}", 200);
    ck_assert(!has_endpoint());
}
END_TEST

static bool is_restricted(void)
{
    struct arena arena;
    settle();
    arena_init(&arena, SIZE_MAX);
    const struct policy_result result = core_network_policies(rig.core, &arena);
    bool restricted = result.namespaces_count > 0 && result.namespaces[0].rules_count > 0;
    arena_fini(&arena);
    return restricted;
}

START_TEST(a_network_policy_follows_the_labels_of_a_pod)
{
    create(0);
    again("POST", "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies",
          "{'metadata':{'name':'n'},'spec':{'podSelector':{'matchLabels':{'isolate':'yes'}}}}",
          201);
    ck_assert(!is_restricted());
    again("PATCH", pod_url, "{'metadata':{'labels':{'isolate':'yes'}}}", 200);
    ck_assert(is_restricted());
    again("PATCH", pod_url, "{'metadata':{'labels':{'app':null}}}", 200); /* Releases the pod. */
    ck_assert(is_restricted());
    again("PATCH", pod_url, "{'metadata':{'labels':{'isolate':null}}}", 200);
    ck_assert(!is_restricted());
}
END_TEST

START_TEST(a_finalizer_keeps_a_deleted_pod)
{
    create(_i == 0 ? 0 : STATEFULSET);
    again("PATCH", pod_url, "{'metadata':{'finalizers':['example.com/keep']}}", 200);
    again("DELETE", pod_url, NULL, 200);
    settle();
    ck_assert_uint_eq(count_pods(""), _i == 0 ? 2 : 1); /* A stable name stays in use. */
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.uid"), pod_uid);
    ck_assert_str_ne(at(&response, "metadata.deletionTimestamp"), "");
    again("PATCH", pod_url, "{'metadata':{'finalizers':null}}", 200);
    settle();
    ck_assert_uint_eq(count_pods(""), 1);
    ck_assert_ptr_null(strstr(response.text, pod_uid));
}
END_TEST

static size_t count_text(const char *text, const char *part)
{
    size_t count = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        count++;
    return count;
}

/* Storing, releasing and deleting the object must look like the life of one ordinary pod. */
START_TEST(a_watch_sees_one_pod)
{
    static const char *const patches[] = {"{'metadata':{'labels':{'x':'y'}}}",
                                          "{'metadata':{'labels':{'app':'other'}}}",
                                          "{'metadata':{'finalizers':['example.com/keep']}}"};
    struct rig_connection watch;
    char url[300];
    create(0);
    TEXT_FORMAT(url, PODS "?watch=true&fieldSelector=metadata.name=%s", strrchr(pod_url, '/') + 1);
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", url, "", "");
    settle();
    again("PATCH", pod_url, patches[_i], 200);
    settle();
    ck_assert_uint_ge(count_text(buf_text(&watch.output), "\"MODIFIED\""), 1);
    again("DELETE", pod_url, NULL, 200);
    settle();
    if (_i == 2)
        again("PATCH", pod_url, "{'metadata':{'finalizers':null}}", 200);
    settle();
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"ADDED\""), 1);
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"DELETED\""), 1);
    rig_hang_up(&watch);
}
END_TEST

START_TEST(replicas_that_fit_nowhere_are_listed_as_pending)
{
    struct rig_connection watch;
    char url[400];
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", PODS "?watch=true&labelSelector=app=w", "", "");
    const char *workload = _i == 0 ? APPS "/deployments" : APPS "/statefulsets";
    again("POST", workload,
          _i == 0 ? WORKLOAD(SELECTOR "'replicas':2,", "'nodeSelector':{'a':'b'},")
                  : WORKLOAD(SELECTOR "'replicas':2,'podManagementPolicy':'Parallel',",
                             "'nodeSelector':{'a':'b'},"),
          201);
    settle();
    ck_assert_uint_eq(count_pods("?fieldSelector=status.phase=Pending,spec.nodeName="), 2);
    ck_assert_uint_eq(count_pods("?limit=1"), 1);
    ck_assert_ptr_nonnull(strstr(response.text, "Unschedulable"));
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    TEXT_FORMAT(pod_url, PODS "/%s", field_text(pod, "metadata.name"));
    TEXT_COPY(pod_uid, field_text(pod, "metadata.uid"));
    TEXT_FORMAT(url, PODS "?continue=%s", at(&response, "metadata.continue"));
    again("GET", url, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    ck_assert_ptr_null(strstr(response.text, pod_uid));
    again("GET", pod_url, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "Unschedulable"));
    again("DELETE", pod_url, NULL, 200);
    settle();
    ck_assert_uint_eq(count_pods(""), 2);
    ck_assert_ptr_null(strstr(response.text, pod_uid));
    TEXT_FORMAT(url, "%s/w", workload);
    again("PATCH", url, "{'spec':{'template':{'spec':{'nodeSelector':null}}}}", 200);
    settle();
    ck_assert_uint_eq(count_pods("?fieldSelector=status.phase=Running"), 2);
    ck_assert_uint_eq(count_pods(""), 2);
    ck_assert_uint_eq(effects_count, 2);
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"ADDED\""), 5);
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"DELETED\""), 3);
    rig_hang_up(&watch);
}
END_TEST

/* Creates a workload whose one pod fits on no node, until `let_fit`. */
static void create_pending(int workload)
{
    again("POST", PODS,
          "{'metadata':{'name':'big'},'spec':{'containers':[{'name':'main','image':'big','"
          "resources':{'requests':{'cpu':'7950m'}}}]}}",
          201);
    settle();
    again("POST", workloads[workload].url, workloads[workload].body, 201);
    settle();
    ck_assert_uint_eq(count_pods("?fieldSelector=status.phase=Pending,spec.nodeName="), 1);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    TEXT_FORMAT(pod_url, PODS "/%s", field_text(pod, "metadata.name"));
    TEXT_COPY(pod_uid, field_text(pod, "metadata.uid"));
}

static void let_fit(void)
{
    again("DELETE", PODS "/big", NULL, 200);
}

/* Writes the pod back as it is shown, with another annotation. */
static void put_annotation(const char *name)
{
    again("GET", pod_url, NULL, 200);
    json_t *metadata = json_object_get(response.json, "metadata");
    if (json_object_get(metadata, "annotations") == NULL)
        json_object_set_new(metadata, "annotations", json_object());
    json_object_set_new(json_object_get(metadata, "annotations"), name, json_string("1"));
    char *text = json_dumps(response.json, 0);
    response_free(&response);
    ask(&rig, "PUT", pod_url, NULL, text, &response);
    ck_assert_msg(response.status == 200, "%s", response.text);
    free(text);
}

START_TEST(a_pending_pod_keeps_its_identity_and_metadata)
{
    struct rig_connection watch;
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", PODS "?watch=true&labelSelector=app=w", "", "");
    create_pending(_i % WORKLOADS);
    ck_assert_ptr_nonnull(strstr(response.text, "cpu"));
    again("PATCH", pod_url, "{'metadata':{'labels':{'x':'y'}}}", 200);
    put_annotation("pending");
    again("PATCH", pod_url, "{'spec':{'nodeName':'n1'}}", 422);
    let_fit();
    for (int i = 0; i < 400 && effects_count < 3; i++)
        rig_turn(&rig, 50);
    if (_i >= WORKLOADS) { /* The node has not bound the mirror yet. */
        again("PATCH", pod_url, "{'metadata':{'labels':{'z':'y'}}}", 200);
        put_annotation("starting");
    }
    settle();
    put_annotation("running");
    ck_assert_uint_eq(count_pods("?labelSelector=app=w"), 1);
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Running");
    ck_assert_str_eq(at(&response, "metadata.uid"), pod_uid);
    ck_assert_str_eq(at(&response, "metadata.labels.x"), "y");
    ck_assert_str_eq(at(&response, "metadata.annotations.pending"), "1");
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"ADDED\""), 1);
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"DELETED\""), 0);
    again("DELETE", pod_url, NULL, 200);
    for (int i = 0; i < 4; i++)
        settle();
    ck_assert_uint_eq(count_pods("?labelSelector=app=w&fieldSelector=status.phase=Running"), 1);
    ck_assert_ptr_null(strstr(response.text, pod_uid));
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_deleted_pending_pod_is_replaced_by_another)
{
    create_pending(_i);
    again("DELETE", pod_url, NULL, 200);
    settle();
    ck_assert_uint_eq(count_pods("?labelSelector=app=w"), 1);
    ck_assert_ptr_null(strstr(response.text, pod_uid));
    again("GET", pod_url, NULL, _i == STATEFULSET ? 200 : 404);
}
END_TEST

START_TEST(a_pending_pod_goes_with_its_slot)
{
    char url[128];
    create_pending(_i % WORKLOADS);
    TEXT_FORMAT(url, "%s/w%s", workloads[_i % WORKLOADS].url,
                _i < WORKLOADS ? "?propagationPolicy=Background" : "");
    if (_i < WORKLOADS)
        again("DELETE", url, NULL, 200);
    else
        again("PATCH", url,
              _i % WORKLOADS == JOB ? "{'spec':{'suspend':true}}"
              : _i % WORKLOADS == DAEMONSET
                  ? "{'spec':{'template':{'spec':{'nodeSelector':{'a':'b'}}}}}"
                  : "{'spec':{'replicas':0}}",
              200);
    settle();
    ck_assert_uint_eq(count_pods("?labelSelector=app=w"), 0);
}
END_TEST

START_TEST(a_pending_pod_can_leave_its_workload)
{
    create_pending(1);
    if (_i == 0)
        again("PATCH", pod_url, "{'metadata':{'labels':{'app':null}}}", 200);
    else
        again("DELETE", APPS "/replicasets/w?propagationPolicy=Orphan", NULL, 200);
    settle();
    ck_assert_uint_eq(count_pods(""), _i == 0 ? 3 : 2);
    let_fit();
    for (int i = 0; i < 4; i++)
        settle();
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Running");
    ck_assert_str_eq(at(&response, "metadata.uid"), pod_uid);
    ck_assert_str_eq(controller_uid(), "");
}
END_TEST

START_TEST(a_new_image_restarts_the_same_pod)
{
    static const char image[] =
        "[{'op':'replace','path':'/spec/containers/0/image','value':'web:2'}]";
    const int workload = _i % WORKLOADS;
    const bool is_pending = _i >= WORKLOADS;
    struct rig_connection watch;
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", PODS "?watch=true&labelSelector=app=w", "", "");
    (is_pending ? create_pending : create)(workload);
    send_as("PATCH", pod_url, "application/json-patch+json", image, workload == JOB ? 422 : 200);
    if (is_pending)
        let_fit();
    settle();
    again("PATCH", pod_url, "{'metadata':{'labels':{'x':'y'}}}", 200);
    settle();
    ck_assert_uint_eq(effects_count, workload == JOB && !is_pending ? 1 : 3);
    ck_assert(runs_new_image == (workload != JOB));
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.uid"), pod_uid);
    ck_assert_str_eq(at(&response, "status.phase"), "Running");
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "\"ADDED\""), 1);
    ck_assert_uint_eq(count_text(buf_text(&watch.output), "deletionTimestamp"), 0);
    again("DELETE", pod_url, NULL, 200);
    settle();
    ck_assert(!runs_new_image);
    rig_hang_up(&watch);
}
END_TEST

/* kopf, on which the Dask operator is built, gives a template the owners of its workload. */
START_TEST(the_owners_of_a_template_are_ignored)
{
    again("POST", APPS "/deployments",
          "{'metadata':{'name':'web'},'spec':{'selector':{'matchLabels':{'app':'web'}},"
          "'template':{'metadata':{'labels':{'app':'web'},'ownerReferences':[{'apiVersion':'v1',"
          "'kind':'ConfigMap','name':'boss','uid':'1'}]},"
          "'spec':{'containers':[{'name':'main','image':'web'}]}}}}",
          201);
    ck_assert_ptr_nonnull(strstr(response.head, "ownerReferences: ignored"));
}
END_TEST

START_TEST(gates_and_bindings_decide_when_a_pod_starts)
{
    static const char binding[] = "{'kind':'Binding','target':{'kind':'Node','name':'n1'}}";
    again("POST", APPS "/deployments?dryRun=All", WORKLOAD(SELECTOR, "'schedulerName':'other',"),
          201);
    ck_assert_str_eq(field_text(response.json, "spec.template.spec.schedulerName"), "other");
    again("POST", PODS,
          POD("'schedulerName':'other','schedulingGates':[{'name':'a'},{'name':'b'}],"), 201);
    settle();
    again("GET", PODS "/p", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "SchedulingGated"));
    again("POST", PODS "/p/binding", binding, 409);
    again("PATCH", PODS "/p", "{'spec':{'schedulingGates':[{'name':'c'}]}}", 422);
    again("PATCH", PODS "/p", "{'spec':{'schedulingGates':null}}", 200);
    again("PATCH", PODS "/p", "{'spec':{'nodeName':'n1'}}", 422);
    settle();
    ck_assert_uint_eq(effects_count, 0);
    again("POST", PODS "/p/binding", "{'target':{'kind':'Pod','name':'n1'}}", 422);
    again("POST", PODS "/p/binding", binding, 201);
    settle();
    ck_assert_uint_eq(effects_count, 1);
    again("POST", PODS "/p/binding", binding, 409);
}
END_TEST

START_TEST(a_deadline_can_only_be_set_or_lowered)
{
    again("POST", PODS, POD(""), 201);
    settle();
    again("PATCH", PODS "/p", "{'spec':{'activeDeadlineSeconds':600}}", 200);
    again("PATCH", PODS "/p", "{'spec':{'activeDeadlineSeconds':500}}", 200);
    again("PATCH", PODS "/p", "{'spec':{'activeDeadlineSeconds':501}}", 422);
    again("PATCH", PODS "/p", "{'spec':{'activeDeadlineSeconds':null}}", 422);
    again("PATCH", PODS "/p", "{'spec':{'nodeSelector':{'a':'b'}}}", 422);
    settle();
    again("GET", PODS "/p", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.activeDeadlineSeconds", 0), 500);
    ck_assert_uint_eq(effects_count, 1);
}
END_TEST

START_TEST(a_pod_leaves_a_job_without_retries_only_after_it_has_started)
{
    create_pending(JOB);
    again("PATCH", "/apis/batch/v1/namespaces/default/jobs/w", "{'spec':{'backoffLimit':0}}", 200);
    again("PATCH", pod_url, "{'metadata':{'labels':null}}", 422);
    let_fit();
    settle();
    again("PATCH", pod_url, "{'metadata':{'labels':null}}", 200);
}
END_TEST

START_TEST(an_orphaned_pod_keeps_its_lease_whatever_its_owners_say)
{
    char patch[256];
    create(STATEFULSET);
    again("GET", pod_url, NULL, 200);
    TEXT_FORMAT(patch,
                "{'metadata':{'ownerReferences':[{'apiVersion':'apps/v1','kind':'ReplicaSet',"
                "'name':'w','controller':true,'uid':'%s'}]}}",
                controller_uid());
    again("PATCH", pod_url, patch, 200);
    again("PATCH", pod_url, "{'metadata':{'annotations':null}}", 200);
    again("DELETE", APPS "/statefulsets/w?propagationPolicy=Orphan", NULL, 200);
    settle();
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(controller_uid(), "");
    ck_assert_ptr_nonnull(strstr(response.text, "\"shoal.dev/leased-name\":\"true\""));
}
END_TEST

START_TEST(a_full_node_fails_a_bounded_number_of_pods)
{
    char body[512];
    create_pending(1); /* Fills the node. */
    for (int i = 0; i < (_i == 0 ? 1 : 9); i++) {
        TEXT_FORMAT(
            body,
            "{'metadata':{'name':'w%d'},'spec':{'replicas':20," SELECTOR
            "'template':{'metadata':{'labels':{'app':'w'}},'spec':{'nodeName':'n1'," CONTAINERS
            "}}}}",
            i);
        again("POST", APPS "/deployments", body, 201);
    }
    settle();
    ck_assert_uint_eq(count_pods("?fieldSelector=status.phase=Failed"), _i == 0 ? 16 : 128);
}
END_TEST

START_TEST(a_pod_without_an_assignment_gets_no_new_image)
{
    create(JOB);
    again("PATCH", pod_url, "{'metadata':{'finalizers':['a.b/c']}}", 200);
    again("DELETE", pod_url, NULL, 200);
    settle();
    send_as("PATCH", pod_url, "application/json-patch+json",
            "[{'op':'replace','path':'/spec/containers/0/image','value':'web:2'}]", 422);
}
END_TEST

START_TEST(other_workloads_cannot_hide_the_first_pending_pod)
{
    for (int i = 0; i < 15; i++) { /* Each gets 1.2 MB of Pending pods, until there are 16 MiB. */
        buf_auto_t body = BUF_INIT;
        buf_printf(&body,
                   "{'metadata':{'name':'big%d'},'spec':{'replicas':6,'selector':{'matchLabels':{"
                   "'a':'b'}},'template':{'metadata':{'labels':{'a':'b'},'annotations':{'a':"
                   "'%0200000d'}},'spec':{'nodeSelector':{'a':'b'}," CONTAINERS "}}}}",
                   i, 0);
        again("POST", APPS "/replicasets", buf_text(&body), 201);
    }
    settle();
    settle();
    again("POST", APPS "/replicasets",
          WORKLOAD(SELECTOR "'replicas':2,", "'nodeSelector':{'a':'b'},"), 201);
    settle();
    ck_assert_uint_eq(count_pods("?labelSelector=app=w"), 1);
}
END_TEST

START_TEST(admission_sees_a_new_image_as_an_update)
{
    create(0);
    again(
        "POST", "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies",
        "{'metadata':{'name':'p'},'spec':{'matchConstraints':{'resourceRules':[{'operations':["
        "'UPDATE'],'apiGroups':[''],'apiVersions':['v1'],'resources':['pods']}]},'validations':[{"
        "'expression':'object.spec.containers[0].image == oldObject.spec.containers[0].image'}]}}",
        201);
    again("POST", "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings",
          "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Deny']}}", 201);
    for (int i = 0; i < 2; i++) { /* Before and after the mirror is stored. */
        send_as("PATCH", pod_url, "application/json-patch+json",
                "[{'op':'replace','path':'/spec/containers/0/image','value':'web:2'}]", 422);
        ck_assert_ptr_nonnull(strstr(response.text, "ValidatingAdmissionPolicy"));
        again("PATCH", pod_url, "{'metadata':{'labels':{'x':'y'}}}", 200);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pod writes");
    TCase *tcase = tcase_create("pod writes");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, every_verb_changes_the_metadata_of_a_running_pod, 0, 3 * WORKLOADS);
    tcase_add_loop_test(tcase, a_pod_is_released_only_if_it_no_longer_matches, 0, WORKLOADS);
    tcase_add_test(tcase, a_release_must_fit_the_quota);
    tcase_add_test(tcase, an_orphaned_replica_set_cannot_hide_from_the_quota);
    tcase_add_test(tcase, a_template_must_satisfy_the_quota_once_it_has_replicas);
    tcase_add_test(tcase, a_network_policy_follows_the_labels_of_a_pod);
    tcase_add_test(tcase, a_client_cannot_write_the_mark_of_a_mirror);
    tcase_add_loop_test(tcase, a_service_follows_the_labels_of_a_pod, 0, WORKLOADS);
    tcase_add_loop_test(tcase, a_finalizer_keeps_a_deleted_pod, 0, 2);
    tcase_add_loop_test(tcase, a_watch_sees_one_pod, 0, 3);
    tcase_add_loop_test(tcase, replicas_that_fit_nowhere_are_listed_as_pending, 0, 2);
    tcase_add_loop_test(tcase, a_pending_pod_keeps_its_identity_and_metadata, 0, 2 * WORKLOADS);
    tcase_add_loop_test(tcase, a_deleted_pending_pod_is_replaced_by_another, 0, WORKLOADS);
    tcase_add_loop_test(tcase, a_pending_pod_goes_with_its_slot, 0, 2 * WORKLOADS);
    tcase_add_loop_test(tcase, a_pending_pod_can_leave_its_workload, 0, 2);
    tcase_add_loop_test(tcase, a_new_image_restarts_the_same_pod, 0, 2 * WORKLOADS);
    tcase_add_test(tcase, the_owners_of_a_template_are_ignored);
    tcase_add_test(tcase, gates_and_bindings_decide_when_a_pod_starts);
    tcase_add_test(tcase, a_deadline_can_only_be_set_or_lowered);
    tcase_add_test(tcase, a_pod_leaves_a_job_without_retries_only_after_it_has_started);
    tcase_add_test(tcase, an_orphaned_pod_keeps_its_lease_whatever_its_owners_say);
    tcase_add_loop_test(tcase, a_full_node_fails_a_bounded_number_of_pods, 0, 2);
    tcase_add_test(tcase, a_pod_without_an_assignment_gets_no_new_image);
    tcase_add_test(tcase, other_workloads_cannot_hide_the_first_pending_pod);
    tcase_add_test(tcase, admission_sees_a_new_image_as_an_update);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
