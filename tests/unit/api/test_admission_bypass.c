/* Tests that a namespace's users cannot start pods that admission would reject by writing other
 * objects: the pods and revisions of a workload, an autoscaler, a binding, or a status. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define SETS   "/apis/apps/v1/namespaces/default/replicasets"
#define JOBS   "/apis/batch/v1/namespaces/default/jobs"
#define QUOTAS "/api/v1/namespaces/default/resourcequotas"
#define RBAC   "/apis/rbac.authorization.k8s.io/v1"
#define SPEC(fields, cpu)                                                                          \
    "'spec':{" fields "'containers':[{'name':'main','image':'web:1',"                              \
    "'resources':{'requests':{'cpu':'" cpu "'}}}]}"
#define SELECTED(spec)                                                                             \
    "'selector':{'matchLabels':{'app':'w'}},'template':{'metadata':{'labels':{'app':'w'}}," spec "}"
#define WORKLOAD(fields, spec) "{'metadata':{'name':'w'},'spec':{" fields SELECTED(spec) "}}"
#define OWNER                                                                                      \
    "'ownerReferences':[{'apiVersion':'apps/v1','kind':'%s','name':'%s','uid':'%s',"               \
    "'controller':true}]"
/* A tenant may not ask for it, but can still write beside a workload that has it. */
#define PUBLISHED                                                                                  \
    "'spec':{'containers':[{'name':'main','image':'web:1','ports':[{'containerPort':80,'hostPort'" \
    ":22}],'resources':{'requests':{'cpu':'10m'}}}]}"
#define SMALL SPEC("", "10m")

static struct rig rig;
static struct response response;
static char tenant[65]; /* Token of an administrator of the default namespace. */

/* Sends a request with `token`, or as a cluster administrator if it is NULL. In `body`, single
 * quotes stand for double quotes. */
static void send_as(const char *token, const char *method, const char *url, const char *body,
                    int status)
{
    bool patches = string_equal(method, "PATCH");
    char *text = body != NULL ? strdup(body) : NULL;
    for (char *quote = text; quote != NULL && (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    response_free(&response);
    if (token == NULL)
        ask(&rig, method, url, patches ? "application/merge-patch+json" : NULL, text, &response);
    else
        (void)ask_as(&rig, token, patches ? "Content-Type: application/merge-patch+json\r\n" : "",
                     method, url, text, &response);
    ck_assert_msg(response.status == status, "%s %s: %d\n%s", method, url, response.status,
                  response.text);
    free(text);
}

/* Writes as an administrator. What a confined namespace rejects is written as if that had been
 * trusted once. */
static void plant(bool is_privileged, const char *method, const char *url, const char *body)
{
#define LEVEL(value) "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':" value "}}}"
    if (is_privileged) {
        send_as(NULL, method, url, body, 403);
        send_as(NULL, "PATCH", "/api/v1/namespaces/default", LEVEL("'privileged'"), 200);
    }
    send_as(NULL, method, url, body, string_equal(method, "POST") ? 201 : 200);
    if (is_privileged)
        send_as(NULL, "PATCH", "/api/v1/namespaces/default", LEVEL("null"), 200);
}

static void settle(void)
{
    for (int i = 0; i < 10; i++)
        rig_turn(&rig, 500);
}

static void setup(void)
{
    rig_init(&rig);
    send_as(NULL, "POST", "/shoal/v1/access",
            "{'name':'tenant','role':'admin','namespace':'default'}", 200);
    TEXT_COPY(tenant, at(&response, "token"));
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

struct identity {
    char name[128], uid[64], hash[32], url[256];
};

static struct identity first_of(const char *collection)
{
    struct identity found;
    settle();
    send_as(NULL, "GET", collection, NULL, 200);
    const json_t *item = json_array_get(json_object_get(response.json, "items"), 0);
    ck_assert_ptr_nonnull(item);
    TEXT_COPY(found.name, field_text(item, "metadata.name"));
    TEXT_COPY(found.uid, field_text(item, "metadata.uid"));
    TEXT_COPY(found.hash, field_text(item, "metadata.labels.pod-template-hash"));
    TEXT_FORMAT(found.url, "%s/%s", collection, field_text(item, "metadata.name"));
    return found;
}

static void assert_no_pod_has(const char *text)
{
    settle();
    send_as(NULL, "GET", PODS, NULL, 200);
    ck_assert_msg(strstr(response.text, text) == NULL, "a pod has %s", text);
}

/* ---- Releasing a pod adds one, because its workload replaces it */

static const struct {
    const char *workload, *method, *url, *body;
} restrictions[] = {
    {WORKLOAD("", SPEC("'hostPID':true,", "10m")), "GET", "/api", NULL},
    {WORKLOAD("", SMALL), "PATCH", "/api/v1/namespaces/default",
     "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'restricted'}}}"},
    {WORKLOAD("", SMALL), "PATCH", RBAC "/clusterrolebindings/b",
     "{'subjects':[{'kind':'ServiceAccount','name':'default','namespace':'default'}]}"},
};

START_TEST(a_release_is_admitted_like_scaling_up)
{
    send_as(NULL, "POST", RBAC "/clusterrolebindings",
            "{'metadata':{'name':'b'},'roleRef':{'kind':'ClusterRole','name':'view'}}", 201);
    plant(_i == 0, "POST", DEPLOYMENTS, restrictions[_i].workload);
    plant(_i == 2, restrictions[_i].method, restrictions[_i].url, restrictions[_i].body);
    const struct identity pod = first_of(PODS);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':2}}", 403);
    send_as(tenant, "PATCH", pod.url, "{'metadata':{'labels':{'x':'y'}}}", _i == 1 ? 200 : 403);
    send_as(tenant, "PATCH", pod.url, "{'metadata':{'labels':{'app':'other'}}}", 403);
}
END_TEST

/* ---- Replicas that were admitted for one template must not run another */

static const struct {
    bool by_tenant;
    const char *workload, *text;
} forbidden[] = {
    {false, WORKLOAD("'replicas':0,'paused':true,", PUBLISHED), "hostPort"},
    {true, WORKLOAD("'replicas':0,'paused':true,", SPEC("", "300m")), "300m"},
};

static void create_forbidden(int index)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'cpu':'100m'}}}", 201);
    plant(!forbidden[index].by_tenant, "POST", DEPLOYMENTS, forbidden[index].workload);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':1}}", 403);
}

START_TEST(a_replica_set_does_not_lend_its_replicas_to_a_revision)
{
    char body[1024];
    create_forbidden(_i);
    const struct identity owner = first_of(DEPLOYMENTS), set = first_of(SETS);
    TEXT_FORMAT(body,
                "{'metadata':{'name':'%s','labels':{'app':'w','pod-template-hash':'%s'}," OWNER
                "},'spec':{'replicas':2," SELECTED(SMALL) "}}",
                set.name, set.hash, "Deployment", owner.name, owner.uid);
    /* A deleted revision is written again at once, so replace it while it has another name. */
    plant(_i == 0, "PATCH", DEPLOYMENTS "/w",
          "{'spec':{'template':{'metadata':{'labels':{'x':'y'}}}}}");
    settle();
    send_as(tenant, "DELETE", set.url, NULL, 200);
    send_as(tenant, "POST", SETS, body, 201);
    plant(_i == 0, "PATCH", DEPLOYMENTS "/w",
          "{'spec':{'template':{'metadata':{'labels':{'x':null}}}}}");
    settle();
    send_as(tenant, "DELETE", PODS, NULL, 200);
    assert_no_pod_has(forbidden[_i].text);
}
END_TEST

START_TEST(other_pods_do_not_become_the_replicas_of_an_orphaned_revision)
{
    char body[1024];
    create_forbidden(_i);
    const struct identity set = first_of(SETS);
    TEXT_FORMAT(body, "{'metadata':{'name':'p'," OWNER "}," SMALL "}", "ReplicaSet", set.name,
                set.uid);
    send_as(tenant, "POST", PODS, body, 201);
    settle();
    send_as(tenant, "DELETE", DEPLOYMENTS "/w", "{'propagationPolicy':'Orphan'}", 200);
    settle();
    send_as(tenant, "DELETE", PODS, NULL, 200);
    assert_no_pod_has(forbidden[_i].text);
}
END_TEST

START_TEST(an_orphaned_revision_keeps_its_own_pods_when_it_is_adopted)
{
    static const char workload[] =
        WORKLOAD("'replicas':2,", "'spec':{'containers':[{'name':'main','image':'web',"
                                  "'resources':{'limits':{'cpu':'10m'}}}]}");
    send_as(tenant, "POST", DEPLOYMENTS, workload, 201);
    const struct identity set = first_of(SETS);
    /* The revision is no longer the current one, so only its pods give it replicas. */
    send_as(tenant, "PATCH", DEPLOYMENTS "/w",
            "{'spec':{'paused':true,'template':{'metadata':{'labels':{'x':'y'}}}}}", 200);
    send_as(tenant, "DELETE", DEPLOYMENTS "/w", "{'propagationPolicy':'Orphan'}", 200);
    settle();
    send_as(tenant, "GET", set.url, NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 2);
    const struct identity pod = first_of(PODS);
    send_as(tenant, "POST", DEPLOYMENTS, workload, 201);
    settle();
    send_as(tenant, "GET", pod.url, NULL, 200);
    send_as(tenant, "GET", PODS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 2);
}
END_TEST

START_TEST(a_rollback_does_not_take_the_template_of_a_replica_set)
{
    static const struct core_pod unready = {.state = WIRE_ASSIGNMENT_STATE_RUNNING};
    rig.pods_become = &unready;
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'cpu':'100m'}}}", 201);
    plant(_i == 0, "POST", SETS,
          _i == 0 ? WORKLOAD("'replicas':0,", PUBLISHED)
                  : WORKLOAD("'replicas':0,", SPEC("", "300m")));
    send_as(tenant, "PATCH", SETS "/w",
            "{'metadata':{'labels':{'app':'w'},'annotations':{'shoal.dev/rollout':'complete',"
            "'deployment.kubernetes.io/revision':'1'}}}",
            200);
    send_as(tenant, "POST", DEPLOYMENTS,
            "{'metadata':{'name':'d','annotations':{'shoal.dev/undo-on-failure':'true'}},"
            "'spec':{'progressDeadlineSeconds':3," SELECTED(SMALL) "}}",
            201);
    settle();
    assert_no_pod_has(forbidden[_i].text);
}
END_TEST

#define AUTOSCALERS "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers"

START_TEST(an_autoscaler_is_admitted_like_scaling_up)
{
    static const char autoscaler[] =
        "{'metadata':{'name':'h'},'spec':{'maxReplicas':3,'scaleTargetRef':"
        "{'apiVersion':'apps/v1','kind':'Deployment','name':'w'}}}";
    plant(true, "POST", DEPLOYMENTS, WORKLOAD("", PUBLISHED));
    send_as(tenant, "POST", AUTOSCALERS, autoscaler, 403);
    plant(true, "POST", AUTOSCALERS, autoscaler);
    send_as(tenant, "PATCH", AUTOSCALERS "/h", "{'spec':{'maxReplicas':4}}", 403);
    send_as(tenant, "PATCH", AUTOSCALERS "/h", "{'spec':{'maxReplicas':2}}", 200);
}
END_TEST

#define AUTOSCALER(name, most)                                                                     \
    "{'metadata':{'name':'" name "'},'spec':{'minReplicas':" most ",'maxReplicas':" most           \
    ",'scaleTargetRef':{'apiVersion':'apps/v1','kind':'Deployment','name':'w'}}}"

START_TEST(an_autoscaler_cannot_wait_for_a_privileged_target)
{
    send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("h", "3"), 201);
    send_as(NULL, "POST", DEPLOYMENTS, restrictions[0].workload, 403);
    send_as(NULL, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    send_as(NULL, "PUT", DEPLOYMENTS "/w", restrictions[0].workload, 403);
}
END_TEST

START_TEST(an_autoscaler_cannot_wait_in_a_namespace_without_credentials)
{
    char editor[65];
    send_as(NULL, "DELETE", "/shoal/v1/access/tenant", NULL, 200);
    send_as(NULL, "POST", "/shoal/v1/access", "{'name':'editor','role':'edit'}", 200);
    TEXT_COPY(editor, at(&response, "token"));
    send_as(editor, "POST", AUTOSCALERS, AUTOSCALER("h", "3"), 201);
    send_as(editor, "PATCH", AUTOSCALERS "/h", "{'metadata':{'annotations':null}}", 200);
    send_as(NULL, "DELETE", "/shoal/v1/access/editor", NULL, 200);
    send_as(NULL, "POST", DEPLOYMENTS, restrictions[0].workload, 403);
}
END_TEST

START_TEST(a_restore_does_not_give_an_autoscaler_a_privileged_target)
{
    send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("h", "3"), 201);
    json_object_del(json_object_get(response.json, "metadata"), "resourceVersion");
    json_object_del(json_object_get(response.json, "metadata"), "uid");
    char *saved = json_dumps(response.json, 0);
    send_as(tenant, "DELETE", AUTOSCALERS "/h", NULL, 200);
    settle();
    plant(true, "POST", DEPLOYMENTS, restrictions[0].workload);
    send_as(NULL, "POST", AUTOSCALERS, saved, 403);
    free(saved);
}
END_TEST

START_TEST(a_quota_counts_the_largest_autoscaler_of_a_target)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'2'}}}", 201);
    send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("a", "9"), 201);
    send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("b", "1"), 201);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 403);
}
END_TEST

START_TEST(a_tenant_cannot_override_the_decision_for_privileged_pods)
{
    plant(true, "POST", DEPLOYMENTS, WORKLOAD("'replicas':4,", PUBLISHED));
    plant(true, "POST", AUTOSCALERS, AUTOSCALER("h", "1"));
    for (int i = 0; i < 4; i++)
        settle();
    send_as(tenant, "GET", DEPLOYMENTS "/w", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 1);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w/scale", "{'spec':{'replicas':3}}", 403);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':4}}", 403);
}
END_TEST

START_TEST(an_abandoned_decision_does_not_escape_the_quota)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'3'}}}", 201);
    send_as(NULL, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("h", "3"), 201);
    for (int i = 0; i < 4; i++)
        settle();
    send_as(tenant, "GET", DEPLOYMENTS "/w", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 3);
    send_as(tenant, "PATCH", AUTOSCALERS "/h", "{'spec':{'scaleTargetRef':{'name':'x'}}}", 200);
    settle();
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 403);
    send_as(tenant, "DELETE", AUTOSCALERS "/h", "{'propagationPolicy':'Orphan'}", 200);
    settle();
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 403);
    response_free(&response);
    ask(&rig, "PATCH", DEPLOYMENTS "/w?fieldManager=m&force=true", "application/apply-patch+yaml",
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: w}, spec: {template: {spec: "
        "{hostPID: true}}}}",
        &response);
    ck_assert_int_eq(response.status, 403);
    /* The administrator's count overrides the tenant's decision, and frees the quota. */
    send_as(NULL, "PUT", DEPLOYMENTS "/w", WORKLOAD("", SMALL), 200);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 201);
    send_as(tenant, "GET", DEPLOYMENTS "/w", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 1);
}
END_TEST

/* An autoscaler whose target has an unknown API version never lowers the decision. */
START_TEST(an_idle_autoscaler_does_not_hide_a_decision_from_the_quota)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'3'}}}", 201);
    send_as(NULL, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("h", "3"), 201);
    for (int i = 0; i < 4; i++)
        settle();
    send_as(tenant, "PATCH", AUTOSCALERS "/h",
            "{'spec':{'minReplicas':1,'maxReplicas':1,'scaleTargetRef':{'apiVersion':'x/v1'}}}",
            200);
    settle();
    send_as(tenant, "GET", DEPLOYMENTS "/w", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "spec.replicas", 0), 3);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 403);
}
END_TEST

/* ---- When and how often an administrator's pods run */

#define CRONJOBS     "/apis/batch/v1/namespaces/default/cronjobs"
#define STATEFULSETS "/apis/apps/v1/namespaces/default/statefulsets"
#define DAEMONSETS   "/apis/apps/v1/namespaces/default/daemonsets"
#define RUNS_ONCE    "'template':{" SPEC("%s'restartPolicy':'Never',", "10m") "}"
#define JOB(fields)  "{'metadata':{'name':'w'},'spec':{" fields RUNS_ONCE "}}"
#define CRONJOB(fields)                                                                            \
    "{'metadata':{'name':'w'},'spec':{" fields                                                     \
    "'schedule':'0 0 1 1 *','jobTemplate':{'spec':{" RUNS_ONCE "}}}}"
#define RUNS_ALWAYS(fields) WORKLOAD(fields, SPEC("%s", "10m"))

/* In `object`, %s stands for the privilege. */
static const struct {
    const char *collection, *object, *change;
} timings[] = {
    {JOBS, JOB("'suspend':true,"), "'suspend':false"},
    {JOBS, JOB("'suspend':true,"), "'suspend':null"},
    {JOBS, JOB(""), "'backoffLimit':99"},
    {JOBS, JOB("'activeDeadlineSeconds':60,"), "'activeDeadlineSeconds':null"},
    {JOBS, JOB(""), "'suspend':true"},
    {JOBS, JOB(""), "'parallelism':0"},
    {CRONJOBS, CRONJOB(""), "'schedule':'* * * * *'"},
    {CRONJOBS, CRONJOB("'suspend':true,"), "'schedule':'* * * * *'"},
    {CRONJOBS, CRONJOB("'suspend':true,"), "'suspend':false"},
    {CRONJOBS, CRONJOB("'concurrencyPolicy':'Forbid',"), "'concurrencyPolicy':'Allow'"},
    {CRONJOBS, CRONJOB(""), "'jobTemplate':{'spec':{'completions':50}}"},
    {CRONJOBS, CRONJOB(""), "'suspend':true"},
    {DEPLOYMENTS, RUNS_ALWAYS("'paused':true,"), "'paused':false"},
    {DEPLOYMENTS, RUNS_ALWAYS(""), "'strategy':{'rollingUpdate':{'maxSurge':9}}"},
    {DEPLOYMENTS, RUNS_ALWAYS(""), "'paused':true,'replicas':0"},
    {SETS, RUNS_ALWAYS(""), "'replicas':0"},
    {STATEFULSETS, RUNS_ALWAYS("'updateStrategy':{'type':'OnDelete'},"),
     "'updateStrategy':{'type':'RollingUpdate'}"},
    {STATEFULSETS, RUNS_ALWAYS(""), "'replicas':0"},
    {DAEMONSETS, RUNS_ALWAYS("'updateStrategy':{'type':'OnDelete'},"),
     "'updateStrategy':{'type':'RollingUpdate'}"},
};
#define TIMINGS_COUNT ((int)ARRAY_LENGTH(timings))

START_TEST(a_tenant_cannot_change_a_privileged_workload)
{
    const bool is_privileged = _i % 2 == 0;
    const char *object = timings[_i / 2].object, *gap = strstr(object, "%s");
    char body[1024], url[256];
    TEXT_FORMAT(body, "%.*s%s%s", (int)(gap - object), object,
                is_privileged ? "'hostPID':true," : "", gap + 2);
    plant(is_privileged, "POST", timings[_i / 2].collection, body);
    TEXT_FORMAT(url, "%s/w", timings[_i / 2].collection);
    TEXT_FORMAT(body, "{'spec':{%s}}", timings[_i / 2].change);
    send_as(tenant, "PATCH", url, body, is_privileged ? 403 : 200);
}
END_TEST

START_TEST(a_pipeline_cannot_repeat_a_privileged_job_of_the_same_name)
{
#define STEPS "'steps':[{'name':'s','template':{" SPEC("'hostPID':true,", "10m") "}}]"
    plant(true, "POST", "/apis/shoal.dev/v1/namespaces/default/pipelineruns",
          "{'metadata':{'name':'r'},'spec':{" STEPS "}}");
    (void)first_of(JOBS);
    send_as(tenant, "POST", "/apis/shoal.dev/v1/namespaces/default/pipelines",
            "{'metadata':{'name':'r'},'spec':{'schedule':'* * * * *'," STEPS "}}", 403);
}
END_TEST

/* ---- Automatic rollbacks */

#define UNDO "{'metadata':{'annotations':{'shoal.dev/undo-on-failure':'true'}}}"

START_TEST(a_rollback_is_admitted_in_advance)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'cpu':'100m'}}}", 201);
    plant(_i == 0, "POST", DEPLOYMENTS,
          _i == 0 ? WORKLOAD("", PUBLISHED) : WORKLOAD("", SPEC("", "90m")));
    settle();
    const struct identity old = first_of(SETS);
    static const struct core_pod unready = {.state = WIRE_ASSIGNMENT_STATE_RUNNING};
    rig.pods_become = &unready;
    send_as(tenant, "PUT", DEPLOYMENTS "/w", WORKLOAD("'replicas':3,", SMALL), 200);
    settle();
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", UNDO, 403);
    ck_assert_ptr_nonnull(strstr(response.text, _i == 0 ? "hostPort" : "exceeded quota"));
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':1}}", 200);
    plant(_i == 0, "PATCH", DEPLOYMENTS "/w", UNDO);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':3}}", 403);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'metadata':{'labels':{'x':'y'}}}", 200);
    if (_i == 0)
        send_as(tenant, "POST", AUTOSCALERS, AUTOSCALER("h", "3"), 403);
    send_as(tenant, "DELETE", old.url, NULL, 200);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':3}}", 200);
}
END_TEST

/* ---- The downward API */

#define READS_LABELS                                                                               \
    "'volumes':[{'name':'v','downwardAPI':{'items':[{'path':'l',"                                  \
    "'fieldRef':{'fieldPath':'metadata.labels'}}]}}],"

START_TEST(only_its_author_changes_the_metadata_that_a_privileged_pod_reads)
{
    static const struct {
        const char *collection, *body;
        int status;
    } cases[] = {
        {DEPLOYMENTS, WORKLOAD("", SPEC("'hostPID':true," READS_LABELS, "10m")), 403},
        {PODS, "{'metadata':{'name':'p'}," SPEC("'hostPID':true," READS_LABELS, "10m") "}", 403},
        {DEPLOYMENTS, WORKLOAD("", SPEC(READS_LABELS, "10m")), 200},
    };
    plant(_i < 2, "POST", cases[_i].collection, cases[_i].body);
    const struct identity pod = first_of(PODS);
    send_as(tenant, "PATCH", pod.url, "{'metadata':{'labels':{'x':'y'}}}", cases[_i].status);
    send_as(tenant, "PATCH", pod.url,
            "{'metadata':{'annotations':{'shoal.dev/pre-snapshot-command':'id'}}}",
            cases[_i].status);
    send_as(NULL, "PATCH", pod.url, "{'metadata':{'labels':{'x':'z'}}}", 200);
}
END_TEST

/* A node reads these from the Pod object when it starts the pod, or takes a snapshot. */
static const char *const node_annotations[] = {
    "'shoal.dev/user':'main=root'",   "'shoal.dev/files':'{\\'to\\':\\'out\\'}'",
    "'shoal.dev/seed-volumes':'v'",   "'shoal.dev/image-health-check':'true'",
    "'shoal.dev/await-ports':'80'",   "'shoal.dev/snapshot-hook-timeout':'9m'",
    "'shoal.dev/ulimits':'core=1:1'", "'shoal.dev/copy-files':'{}'",
};
#define NODE_ANNOTATIONS_COUNT ((int)ARRAY_LENGTH(node_annotations))

START_TEST(only_its_author_changes_how_a_node_runs_a_privileged_pod)
{
    char patch[200];
    if (_i % 3 == 0)
        plant(true, "POST", PODS, "{'metadata':{'name':'p'}," SPEC("'hostPID':true,", "10m") "}");
    else
        plant(_i % 3 == 1, "POST", DEPLOYMENTS,
              _i % 3 == 1 ? restrictions[0].workload : WORKLOAD("", SMALL));
    const struct identity pod = first_of(PODS);
    TEXT_FORMAT(patch, "{'metadata':{'annotations':{%s}}}", node_annotations[_i / 3]);
    send_as(tenant, "PATCH", pod.url, patch, _i % 3 == 2 ? 200 : 403);
    send_as(NULL, "PATCH", pod.url, patch, 200);
}
END_TEST

/* ---- The settings of Compose services */

static void grant(const char *rule)
{
    char body[256];
    TEXT_FORMAT(body, "{'metadata':{'name':'r'},'rules':[%s]}", rule);
    send_as(NULL, "POST", RBAC "/clusterroles", body, 201);
    send_as(NULL, "POST", RBAC "/clusterrolebindings",
            "{'metadata':{'name':'r'},'roleRef':{'kind':'ClusterRole','name':'r'},"
            "'subjects':[{'kind':'Group','name':'system:authenticated'}]}",
            201);
}

#define ANNOTATED(annotations, spec)                                                               \
    "{'metadata':{'name':'w'},'spec':{'selector':{'matchLabels':{'app':'w'}},'template':{"         \
    "'metadata':{'annotations':{" annotations "},'labels':{'app':'w'}}," spec "}}}"
#define DEVICE SPEC("'volumes':[{'name':'shoal-device-v','hostPath':{'path':'/dev/sda'}}],", "10m")
#define DISK   SPEC("'volumes':[{'name':'v','hostPath':{'path':'/dev/sda'}}],", "10m")
#define SYSCTL(id) SPEC("'securityContext':{'sysctls':[{'name':'" id "','value':'1'}]},", "10m")

static const struct {
    const char *workload;
    bool is_privilege;
} settings[] = {
    {ANNOTATED("", DEVICE), true},
    {ANNOTATED("", SYSCTL("net.core.somaxconn")), true},
    {ANNOTATED("", SYSCTL("net.ipv4.tcp_syncookies")), false},
    {ANNOTATED("'shoal.dev/expand-templates':'true'", SMALL), false},
};
#define SETTINGS_COUNT ((int)ARRAY_LENGTH(settings))

static void grant_the_disk(void)
{
    grant("{'verbs':['use'],'apiGroups':['security.shoal.dev'],'resources':['hostpaths'],"
          "'resourceNames':['/dev/sda']}");
}

START_TEST(a_setting_is_admitted_like_its_equivalent)
{
    const bool is_privilege = settings[_i].is_privilege;
    grant_the_disk();
    send_as(tenant, "POST", DEPLOYMENTS "?dryRun=All", settings[_i].workload,
            is_privilege ? 403 : 201);
    send_as(NULL, "POST", "/apis/apps/v1/namespaces/kube-system/deployments", settings[_i].workload,
            201);
    send_as(NULL, "PATCH", "/api/v1/namespaces/default",
            "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'baseline'}}}", 200);
    send_as(NULL, "POST", DEPLOYMENTS, settings[_i].workload, is_privilege ? 403 : 201);
}
END_TEST

START_TEST(the_grant_of_a_host_path_does_not_open_its_devices)
{
    grant_the_disk();
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," DISK "}", 201);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'q'}," DEVICE "}", 403);
}
END_TEST

START_TEST(the_grant_of_a_host_path_does_not_open_a_pod_with_devices)
{
    char url[300];
    grant_the_disk();
    plant(true, "POST", DEPLOYMENTS, ANNOTATED("", DEVICE));
    const struct identity pod = first_of(PODS);
    TEXT_FORMAT(url, "%s/exec?command=sh", pod.url);
    send_as(tenant, "POST", url, NULL, 403);
    send_as(NULL, "POST", "/shoal/v1/access", "{'name':'editor','role':'edit'}", 200);
    TEXT_COPY(tenant, at(&response, "token"));
    send_as(tenant, "POST", url, NULL, 403);
    ck_assert_ptr_nonnull(strstr(response.text, "a host device"));
}
END_TEST

/* ---- Subresources for controllers */

START_TEST(only_a_scheduler_chooses_the_node_of_a_privileged_pod)
{
    static const char binding[] = "{'target':{'name':'n1'}}";
    plant(true, "POST", PODS,
          "{'metadata':{'name':'p'}," SPEC("'hostPID':true,'schedulerName':'s',", "10m") "}");
    send_as(tenant, "POST", PODS "/p/binding", binding, 403);
    grant("{'verbs':['create'],'apiGroups':[''],'resources':['pods/binding']}");
    send_as(tenant, "POST", PODS "/p/binding", binding, 201);
}
END_TEST

START_TEST(a_written_condition_does_not_free_the_quota_of_a_job)
{
    grant("{'verbs':['patch'],'apiGroups':['batch'],'resources':['jobs/status']}");
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'1'}}}", 201);
    send_as(tenant, "POST", JOBS,
            "{'metadata':{'name':'j'},'spec':{'template':{" SPEC("'restartPolicy':'Never',",
                                                                 "10m") "}}}",
            201);
    settle();
    send_as(tenant, "PATCH", JOBS "/j/status",
            _i == 0 ? "{'status':{'conditions':[{'type':'Complete','status':'True'}]}}"
                    : "{'status':{'conditions':[{'type':'Failed','status':'True'}]}}",
            200);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 403);
}
END_TEST

START_TEST(a_job_of_a_cron_job_cannot_grow_beyond_the_quota)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'2'}}}", 201);
    send_as(tenant, "POST", "/apis/batch/v1/namespaces/default/cronjobs",
            "{'metadata':{'name':'c'},'spec':{'schedule':'* * * * *','jobTemplate':{'spec':{"
            "'completions':50,'template':{" SPEC("'restartPolicy':'Never',", "10m") "}}}}}",
            201);
    for (int i = 0; i < 14; i++)
        settle();
    send_as(tenant, "GET", QUOTAS "/q", NULL, 200);
    ck_assert_str_eq(at(&response, "status.used.pods"), "1");
    send_as(tenant, "PATCH", first_of(JOBS).url, "{'spec':{'parallelism':50}}", 200);
    settle();
    send_as(tenant, "GET", QUOTAS "/q", NULL, 200);
    ck_assert_str_eq(at(&response, "status.used.pods"), "2");
}
END_TEST

/* ---- The writes of controllers */

#define RUNNING_PODS PODS "?fieldSelector=status.phase%3DRunning"
#define NEVER        SPEC("'restartPolicy':'Never',", "10m")

static size_t count_of(const char *collection)
{
    send_as(NULL, "GET", collection, NULL, 200);
    return json_array_size(json_object_get(response.json, "items"));
}

static void wait_minutes(int minutes)
{
    for (int i = 0; i < minutes * 60; i++)
        rig_turn(&rig, 1000);
}

START_TEST(overlapping_runs_of_a_cron_job_stay_within_the_quota)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'2'}}}", 201);
    send_as(tenant, "POST", "/apis/batch/v1/namespaces/default/cronjobs",
            "{'metadata':{'name':'c'},'spec':{'schedule':'* * * * *','jobTemplate':{'spec':{"
            "'template':{" NEVER "}}}}}",
            201);
    wait_minutes(4);
    ck_assert_uint_eq(count_of(RUNNING_PODS), 2);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 403);
    /* Disowning a Job does not make room either. */
    send_as(tenant, "PATCH", first_of(JOBS).url, "{'metadata':{'ownerReferences':null}}", 200);
    wait_minutes(1);
    ck_assert_uint_eq(count_of(RUNNING_PODS), 2);
    send_as(tenant, "DELETE", first_of(JOBS).url, "{'propagationPolicy':'Background'}", 200);
    settle();
    settle();
    ck_assert_uint_eq(count_of(RUNNING_PODS), 2);
}
END_TEST

#define STEP(name) "{'name':'" name "','template':{" SMALL "}}"

START_TEST(parallel_steps_of_a_pipeline_take_turns)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'1'}}}", 201);
    send_as(tenant, "POST", "/apis/shoal.dev/v1/namespaces/default/pipelines",
            "{'metadata':{'name':'p'},'spec':{'steps':[" STEP("a") "," STEP("b") "]}}", 201);
    send_as(tenant, "POST", "/apis/shoal.dev/v1/namespaces/default/pipelineruns",
            "{'metadata':{'name':'r'},'spec':{'pipeline':'p'}}", 201);
    settle();
    ck_assert_uint_eq(count_of(RUNNING_PODS), 1);
    rig_report(&rig, &(struct core_pod){
                         .state = WIRE_ASSIGNMENT_STATE_SUCCEEDED, .reason = "", .message = ""});
    settle();
    settle();
    ck_assert_uint_eq(count_of(PODS), 2);
    ck_assert_uint_eq(count_of(RUNNING_PODS), 1);
}
END_TEST

static const char *const job_quotas[] = {"'hard':{'pods':'2'}",
                                         "'hard':{'count/pods':'2'}",
                                         "'hard':{'cpu':'20m'}",
                                         "'hard':{'limits.cpu':'40m'}",
                                         "'hard':{'limits.memory':'2Mi'}",
                                         "'hard':{'pods':'2'},'scopes':['NotTerminating']"};

START_TEST(jobs_beyond_a_quota_wait)
{
    char body[512];
    TEXT_FORMAT(body, "{'metadata':{'name':'q'},'spec':{%s}}", job_quotas[_i]);
    send_as(NULL, "POST", QUOTAS, body, 201);
    for (int i = 0; i < 4; i++) {
        TEXT_FORMAT(body,
                    "{'metadata':{'name':'j%d'},'spec':{'backoffLimit':%d,'template':{'spec':{"
                    "'restartPolicy':'Never','containers':[{'name':'c','image':'i','resources':{"
                    "'requests':{'cpu':'10m'},'limits':{'cpu':'20m','memory':'1Mi'}}}]}}}}",
                    i, i % 2);
        send_as(tenant, "POST", JOBS, body, 201);
    }
    settle();
    ck_assert_uint_eq(count_of(RUNNING_PODS), 2);
    send_as(tenant, "DELETE", JOBS "/j0", "{'propagationPolicy':'Background'}", 200);
    settle();
    ck_assert_uint_eq(count_of(RUNNING_PODS), 2);
    ck_assert_ptr_nonnull(strstr(response.text, "j2-"));
}
END_TEST

#define BATCH(plural) "/apis/batch/v1/namespaces/default/" plural
#define SHOAL(plural) "/apis/shoal.dev/v1/namespaces/default/" plural
#define LARGE         "'template':{" SPEC("'restartPolicy':'Never',", "200m") "}"
#define GANG          "'annotations':{'shoal.dev/gang':'true'}"
#define RANKS "'completionMode':'Indexed','completions':11,'parallelism':11,'template':{" NEVER "}"
#define CRON  "'schedule':'0 0 1 1 *','jobTemplate':"
#define LARGE_STEP "'steps':[{'name':'a','template':{" SPEC("", "200m") "}}]"

/* None of these fits a quota of 100m. The spec has a place for one more field. */
static const struct {
    const char *url, *format, *reason;
} unfit[] = {
    {JOBS, "{'metadata':{'name':'%s'},'spec':{%s" LARGE "}}", "one pod needs cpu=200m"},
    {JOBS, "{'metadata':{'name':'%s'," GANG "},'spec':{%s" RANKS "}}", "11 pods must start"},
    {BATCH("cronjobs"), "{'metadata':{'name':'%s'},'spec':{%s" CRON "{'spec':{" LARGE "}}}}",
     "one pod"},
    {BATCH("cronjobs"),
     "{'metadata':{'name':'%s'},'spec':{%s" CRON "{'metadata':{" GANG "},'spec':{" RANKS "}}}}",
     "cpu=110m, but the limit is 100m"},
    {SHOAL("pipelines"),
     "{'metadata':{'name':'%s'},'spec':{%s'schedule':'0 0 1 1 *'," LARGE_STEP "}}", "one pod"},
};

static void create_unfit(int index, const char *name, const char *field, int status)
{
    buf_auto_t body = BUF_INIT;
    const char *format = unfit[index].format, *first = strstr(format, "%s"),
               *second = strstr(first + 2, "%s");
    buf_printf(&body, "%.*s%s%.*s%s%s", (int)(first - format), format, name,
               (int)(second - first - 2), first + 2, field, second + 2);
    send_as(tenant, "POST", unfit[index].url, buf_text(&body), status);
}

START_TEST(a_job_that_can_never_fit_is_rejected)
{
    char url[128];
    TEXT_FORMAT(url, "%s/old", unfit[_i].url);
    create_unfit(_i, "old", "", 201);
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'cpu':'100m'}}}", 201);
    create_unfit(_i, "new", "", 403);
    ck_assert_msg(strstr(response.text, unfit[_i].reason) != NULL, "%s", response.text);
    create_unfit(_i, "new", "'suspend':true,", 201);
    /* An object that is older than the quota can be edited, but not resumed. */
    send_as(tenant, "PATCH", url, "{'metadata':{'labels':{'a':'b'}}}", 200);
    if (_i == 0)
        send_as(tenant, "PATCH", url, "{'spec':{'parallelism':2}}", 200);
    send_as(tenant, "PATCH", url, "{'spec':{'suspend':true}}", 200);
    send_as(tenant, "PATCH", url, "{'spec':{'suspend':false}}", 403);
    if (strstr(url, "pipelines") != NULL)
        send_as(tenant, "POST", SHOAL("pipelineruns"),
                "{'metadata':{'name':'r'},'spec':{'pipeline':'old'}}", 403);
    send_as(tenant, "DELETE", url, NULL, 200);
}
END_TEST

START_TEST(a_quota_rejects_only_the_jobs_in_its_scope)
{
    send_as(NULL, "POST", QUOTAS,
            "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'0'},'scopeSelector':{"
            "'matchExpressions':[{'scopeName':'PriorityClass','operator':'Exists'}]}}}",
            201);
    send_as(tenant, "POST", JOBS, "{'metadata':{'name':'a'},'spec':{" RANKS "}}", 201);
    send_as(tenant, "POST", JOBS,
            "{'metadata':{'name':'b'},'spec':{'parallelism':0,'template':{" SPEC(
                "'restartPolicy':'Never','priorityClassName':'shoal-preemptible',", "1m") "}}}",
            201);
    send_as(tenant, "PATCH", JOBS "/b", "{'spec':{'parallelism':1}}", 403);
    ck_assert_ptr_nonnull(strstr(response.text, "priorityClassName"));
}
END_TEST

#define JOB_OF_CLASS(name, class)                                                                  \
    "{'metadata':{'name':'" name                                                                   \
    "'},'spec':{'template':{" SPEC("'restartPolicy':'Never'," class, "1m") "}}}"

/* A pod that names no class, or one that does not exist, has the priority of the default class. */
START_TEST(a_quota_applies_to_the_class_that_a_pod_gets)
{
    send_as(NULL, "POST", "/apis/scheduling.k8s.io/v1/priorityclasses",
            "{'metadata':{'name':'normal'},'value':9,'globalDefault':true}", 201);
    send_as(NULL, "POST", QUOTAS,
            "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'0'},'scopeSelector':{"
            "'matchExpressions':[{'scopeName':'PriorityClass','operator':'In','values':['normal']}]"
            "}}}",
            201);
    send_as(tenant, "POST", JOBS, JOB_OF_CLASS("a", ""), 403);
    send_as(tenant, "POST", JOBS, JOB_OF_CLASS("a", "'priorityClassName':'none',"), 403);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 403);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", 403);
    send_as(tenant, "POST", JOBS, JOB_OF_CLASS("a", "'priorityClassName':'shoal-preemptible',"),
            201);
}
END_TEST

/* The pod has no class now, and has the one that it names once that is created. */
START_TEST(a_class_that_does_not_exist_escapes_no_quota)
{
    char quota[300];
    TEXT_FORMAT(quota,
                "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'0'},'scopeSelector':{"
                "'matchExpressions':[{'scopeName':'PriorityClass','operator':'%s'}]}}}",
                _i == 0 ? "DoesNotExist" : "Exists");
    send_as(NULL, "POST", QUOTAS, quota, 201);
    send_as(tenant, "POST", JOBS, JOB_OF_CLASS("a", "'priorityClassName':'none',"), 403);
}
END_TEST

START_TEST(a_rollback_needs_room_when_it_happens)
{
    static const struct core_pod unready = {.state = WIRE_ASSIGNMENT_STATE_RUNNING};
    bool is_taken = _i == 1;
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'cpu':'100m'}}}", 201);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SPEC("", "90m")), 201);
    settle();
    rig.pods_become = &unready;
    send_as(tenant, "PUT", DEPLOYMENTS "/w", WORKLOAD("'progressDeadlineSeconds':3,", SMALL), 200);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", UNDO, 200);
    if (is_taken)
        send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SPEC("", "80m") "}", 201);
    settle();
    settle();
    send_as(tenant, "GET", DEPLOYMENTS "/w", NULL, 200);
    ck_assert((strstr(response.text, "90m") == NULL) == is_taken);
}
END_TEST

/* ---- Finalizers */

#define HOLD "{'metadata':{'finalizers':['example.com/hold']}}"

START_TEST(finalizers_keep_no_more_pod_objects_than_the_quota_allows)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'count/pods':'2'}}}",
            201);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    const struct identity held = first_of(PODS);
    send_as(tenant, "PATCH", held.url, HOLD, 200);
    send_as(tenant, "DELETE", held.url, NULL, 200);
    settle();
    ck_assert_uint_eq(count_of(PODS), 2);
    char next[256] = "";
    for (size_t i = 0; i < 2; i++) {
        const char *name =
            field_text(json_array_get(json_object_get(response.json, "items"), i), "metadata.name");
        if (!string_equal(name, held.name))
            TEXT_FORMAT(next, PODS "/%s", name);
    }
    send_as(tenant, "PATCH", next, HOLD, 403);
    send_as(tenant, "PATCH", held.url, "{'metadata':{'finalizers':null}}", 200);
    send_as(tenant, "PATCH", next, HOLD, 200);
}
END_TEST

START_TEST(a_held_pod_uses_quota_until_it_exits)
{
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'2'}}}", 201);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    const struct identity held = first_of(PODS);
    rig.pods_linger = _i == 1;
    send_as(tenant, "PATCH", held.url, HOLD, 200);
    send_as(tenant, "DELETE", held.url, NULL, 200);
    settle();
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'p'}," SMALL "}", _i == 1 ? 403 : 201);
}
END_TEST

/* ---- Terminating pods */

#define SLOW(cpu)                                                                                  \
    "'spec':{'terminationGracePeriodSeconds':86400,'containers':[{'name':'main','image':'web:1',"  \
    "'resources':{'requests':{'cpu':'1m'},'limits':{'cpu':'" cpu "'}}}]}"

static uint8_t terminating[64][16];
static size_t terminating_count, running_count; /* A terminating pod still runs. */

static void note_pod_effect(const struct effect *effect)
{
    running_count += effect->kind == EFFECT_POD_START;
    ck_assert_uint_lt(terminating_count, 64);
    if (effect->kind == EFFECT_POD_STOP)
        memcpy(terminating[terminating_count++], effect->pod_uid, 16);
}

static void limit_slow_pods(const char *quota_spec)
{
    char body[256];
    TEXT_FORMAT(body, "{'metadata':{'name':'q'},'spec':{%s}}", quota_spec);
    send_as(NULL, "POST", QUOTAS, body, 201);
    terminating_count = running_count = 0;
    rig.on_pod_effect = note_pod_effect;
    rig.pods_linger = true;
}

static void end_grace_periods(void)
{
    while (terminating_count > 0) {
        struct event event = {.kind = EVENT_POD_STATUS,
                              .pod = {.state = WIRE_ASSIGNMENT_STATE_RELEASED}};
        memcpy(event.pod.pod_uid, terminating[--terminating_count], 16);
        running_count--;
        rig_event(&rig, &event);
    }
    settle();
}

static void roll(int round)
{
    char body[128];
    TEXT_FORMAT(body, "{'spec':{'template':{'metadata':{'labels':{'r':'%d'}}}}}", round);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", body, 200);
}

static void recreate(int round)
{
    send_as(tenant, "DELETE", DEPLOYMENTS "/w", NULL, 200);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SLOW("50m")), 201);
}

static void delete_pods(int round)
{
    send_as(tenant, "DELETE", PODS "?gracePeriodSeconds=86400", NULL, 200);
}

static void evict(int round)
{
    char url[300], body[256];
    send_as(tenant, "GET", PODS, NULL, 200);
    json_auto_t *pods = json_incref(json_object_get(response.json, "items"));
    for (size_t i = 0; i < json_array_size(pods); i++) {
        const char *name = field_text(json_array_get(pods, i), "metadata.name");
        TEXT_FORMAT(url, PODS "/%s/eviction", name);
        TEXT_FORMAT(body, "{'apiVersion':'policy/v1','kind':'Eviction','metadata':{'name':'%s'}}",
                    name);
        send_as(tenant, "POST", url, body, 201);
    }
}

static void scale_down_and_up(int round)
{
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':0}}", 200);
    rig_turn(&rig, 100);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':1}}", 200);
}

static void scale_down_for_a_pod(int round)
{
    char body[512];
    TEXT_FORMAT(body, "{'metadata':{'name':'p%d'}," SLOW("50m") "}", round);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w", "{'spec':{'replicas':0}}", 200);
    delete_pods(round);
    send_as(tenant, "POST", PODS, body, 201);
}

static const struct {
    void (*replace)(int round);
    const char *quota_spec; /* Has room for two pods. */
    size_t running_count;
} replacements[] = {
    {roll, "'hard':{'pods':'2'}", 2},
    {roll, "'hard':{'limits.cpu':'100m'}", 2},
    {recreate, "'hard':{'count/pods':'2'}", 2},
    {recreate, "'hard':{'cpu':'2m'}", 2},
    {recreate, "'hard':{'limits.cpu':'100m'},'scopes':['NotBestEffort']", 2},
    {scale_down_for_a_pod, "'hard':{'pods':'2'}", 2},
    {delete_pods, "'hard':{'pods':'2'}", 2},
    {evict, "'hard':{'pods':'2'}", 2},
    {scale_down_and_up, "'hard':{'pods':'2'}", 2},
    /* These quotas do not limit the pods. */
    {delete_pods, "'hard':{'count/deployments.apps':'1'}", 4},
    {roll, "'hard':{'pods':'2'},'scopes':['BestEffort']", 4},
    {recreate, "'hard':{'count/deployments.apps':'1'}", 4},
};

START_TEST(a_new_pod_waits_for_the_quota_that_terminating_pods_use)
{
    limit_slow_pods(replacements[_i].quota_spec);
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SLOW("50m")), 201);
    for (int round = 0; round < 3; round++) {
        rig_turn(&rig, 5000); /* A terminating pod keeps its slot for 3 s. */
        replacements[_i].replace(round);
    }
    rig_turn(&rig, 5000);
    ck_assert_uint_eq(running_count, replacements[_i].running_count);
    send_as(tenant, "GET", PODS, NULL, 200);
    ck_assert((strstr(response.text, "ResourceQuota q") != NULL) == (running_count == 2));
    rig.on_pod_effect = NULL;
    rig.pods_linger = false;
    end_grace_periods();
    ck_assert_uint_eq(count_of(PODS), 1);
    ck_assert_ptr_nonnull(strstr(response.text, "\"Running\""));
    ck_assert_ptr_null(strstr(response.text, "ResourceQuota"));
}
END_TEST

START_TEST(a_rolling_update_completes_in_a_full_quota)
{
    limit_slow_pods("'hard':{'pods':'3'}");
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("'replicas':3,", SLOW("50m")), 201);
    settle();
    roll(0);
    settle();
    for (int i = 0; i < 3; i++) {
        ck_assert_uint_eq(running_count, 4); /* Includes the surge. */
        end_grace_periods();
    }
    ck_assert_uint_eq(running_count, 3);
    send_as(tenant, "GET", DEPLOYMENTS "/w", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "status.updatedReplicas", 0), 3);
}
END_TEST

START_TEST(a_terminating_pod_counts_with_its_own_template)
{
    limit_slow_pods("'hard':{'limits.cpu':'100m'}");
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SLOW("90m")), 201);
    settle();
    send_as(tenant, "PUT", DEPLOYMENTS "/w", WORKLOAD("", SLOW("1m")), 200);
    settle();
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'large'}," SLOW("10m") "}", 201);
    settle();
    ck_assert_uint_eq(running_count, 2);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'small'}," SLOW("9m") "}", 201);
    settle();
    ck_assert_uint_eq(running_count, 3);
}
END_TEST

START_TEST(the_old_pod_of_a_stalled_rollout_counts_with_its_own_template)
{
    static const struct core_pod unready = {.state = WIRE_ASSIGNMENT_STATE_RUNNING};
    limit_slow_pods("'hard':{'limits.cpu':'100m'}");
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SLOW("90m")), 201);
    settle();
    rig.pods_become = &unready;
    send_as(tenant, "PUT", DEPLOYMENTS "/w", WORKLOAD("", SLOW("1m")), 200);
    settle();
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'large'}," SLOW("90m") "}", 201);
    settle();
    ck_assert_uint_eq(running_count, 2);
    send_as(tenant, "POST", PODS, "{'metadata':{'name':'small'}," SLOW("9m") "}", 201);
    settle();
    ck_assert_uint_eq(running_count, 3);
}
END_TEST

/* ---- Credentials and roles */

START_TEST(a_certificate_request_names_the_namespace_of_a_credential)
{
    grant("{'verbs':['create'],'apiGroups':['certificates.k8s.io'],"
          "'resources':['certificatesigningrequests']}");
    send_as(tenant, "POST", "/apis/certificates.k8s.io/v1/certificatesigningrequests",
            "{'metadata':{'name':'c'},'spec':{'signerName':'example.com/s','uid':'1',"
            "'extra':{'a':['b']},'usages':['client auth'],'request':"
            "'LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KQUFBQQot"
            "LS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K'}}",
            201);
    ck_assert_str_eq(at(&response, "spec.username"), "shoal:namespace:default:tenant");
    ck_assert_ptr_null(field_at(response.json, "spec.uid"));
    ck_assert_ptr_null(field_at(response.json, "spec.extra"));
}
END_TEST

/* Reviews `token`, and returns whether the reported user may list the pods of `namespace_name`. */
static bool reviewed_user_may_list(const char *token, const char *name, const char *namespace_name)
{
    char body[4200];
    TEXT_FORMAT(body, "{'spec':{'token':'%s'}}", token);
    send_as(NULL, "POST", "/apis/authentication.k8s.io/v1/tokenreviews", body, 201);
    ck_assert_str_eq(at(&response, "status.user.username"), name);
    char *extra = json_dumps(field_at(response.json, "status.user.extra"), 0);
    TEXT_FORMAT(body,
                "{'spec':{'user':'%s','extra':%s,'resourceAttributes':{'verb':'list',"
                "'resource':'pods','namespace':'%s'}}}",
                name, extra != NULL ? extra : "{}", namespace_name);
    free(extra);
    send_as(NULL, "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", body, 201);
    return field_true(response.json, "status.allowed");
}

START_TEST(a_token_review_names_the_namespace_of_a_credential)
{
    ck_assert(reviewed_user_may_list(tenant, "shoal:namespace:default:tenant", "default"));
    ck_assert(!reviewed_user_may_list(tenant, "shoal:namespace:default:tenant", "kube-system"));
}
END_TEST

START_TEST(a_token_review_keeps_a_token_confined)
{
    static const char name[] = "system:serviceaccount:default:default";
    char token[4096];
    send_as(tenant, "POST", "/api/v1/namespaces/default/serviceaccounts/default/token", "{}", 201);
    TEXT_COPY(token, at(&response, "status.token"));
    plant(true, "POST", RBAC "/clusterrolebindings",
          "{'metadata':{'name':'b'},'roleRef':{'kind':'ClusterRole','name':'view'},"
          "'subjects':[{'kind':'ServiceAccount','name':'default','namespace':'default'}]}");
    ck_assert(reviewed_user_may_list(token, name, "default"));
    ck_assert(!reviewed_user_may_list(token, name, "kube-system"));
}
END_TEST

#define ROLES    RBAC "/namespaces/default/roles"
#define BINDINGS RBAC "/namespaces/default/rolebindings"
#define ROLE(name, resources)                                                                      \
    "{'metadata':{'name':'" name "'},'rules':[{'verbs':['*'],'apiGroups':['*'],"                   \
    "'resources':[" resources "]}]}"
#define BINDING(name, kind, role, user)                                                            \
    "{'metadata':{'name':'" name "'},'roleRef':{'kind':'" kind "','name':'" role "'},"             \
    "'subjects':[{'kind':'User','name':'" user "'}]}"
#define CONDITION "{'status':{'conditions':[{'type':'Seen','status':'True'}]}}"

START_TEST(a_role_binding_grants_the_status_that_its_role_names)
{
    char controller[65];
    send_as(NULL, "POST", "/shoal/v1/access",
            _i == 0 ? "{'name':'op','role':'none'}"
                    : "{'name':'op','role':'none','namespace':'default'}",
            200);
    TEXT_COPY(controller, at(&response, "token"));
    send_as(NULL, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    send_as(NULL, "POST", QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':{'pods':'2'}}}", 201);
    send_as(NULL, "POST", ROLES,
            ROLE("r", "'deployments/status','resourcequotas/status','namespaces/status'"), 201);
    send_as(NULL, "POST", BINDINGS, BINDING("b", "Role", "r", "op"), 201);
    send_as(controller, "PATCH", DEPLOYMENTS "/w/status", CONDITION, 200);
    send_as(controller, "PATCH", QUOTAS "/q/status", "{}", 403);
    send_as(controller, "PATCH", "/api/v1/namespaces/default/status", CONDITION, 403);
    send_as(controller, "PATCH", "/apis/apps/v1/namespaces/kube-system/deployments/w/status",
            CONDITION, 403);
}
END_TEST

START_TEST(a_namespace_administrator_cannot_grant_itself_a_status)
{
    send_as(NULL, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    send_as(NULL, "POST", ROLES, ROLE("r", "'deployments/status'"), 201);
    send_as(NULL, "POST", RBAC "/clusterroles", ROLE("r", "'*/status'"), 201);
    send_as(NULL, "POST", RBAC "/clusterrolebindings", BINDING("b", "ClusterRole", "r", "tenant"),
            201);
    send_as(tenant, "POST", ROLES, ROLE("all", "'*'"), 201);
    send_as(tenant, "POST", BINDINGS, BINDING("a", "Role", "all", "tenant"), 201);
    send_as(tenant, "POST", BINDINGS, BINDING("b", "ClusterRole", "cluster-admin", "tenant"), 201);
    send_as(tenant, "POST", ROLES, ROLE("own", "'deployments/status'"), 403);
    send_as(tenant, "PUT", ROLES "/all", ROLE("all", "'*/status'"), 403);
    send_as(tenant, "POST", BINDINGS, BINDING("c", "Role", "r", "tenant"), 403);
    send_as(tenant, "POST", BINDINGS, BINDING("c", "ClusterRole", "r", "tenant"), 403);
    send_as(tenant, "POST", BINDINGS, BINDING("c", "ClusterRole", "later", "tenant"), 404);
    send_as(tenant, "PATCH", DEPLOYMENTS "/w/status", CONDITION, 403);
    send_as(tenant, "POST", ROLES,
            "{'metadata':{'name':'read'},'rules':[{'verbs':['get'],'apiGroups':['apps'],"
            "'resources':['deployments/status']}]}",
            201);
}
END_TEST

#define REVISIONS "/apis/apps/v1/namespaces/default/controllerrevisions"
#define PINNED    "'annotations':{'shoal.dev/images':'main=sha256:0'}"

START_TEST(a_controller_revision_cannot_pin_an_image)
{
    char controller[65];
    send_as(NULL, "POST", "/shoal/v1/access", "{'name':'op','role':'none'}", 200);
    TEXT_COPY(controller, at(&response, "token"));
    send_as(NULL, "POST", RBAC "/clusterroles", ROLE("r", "'controllerrevisions'"), 201);
    send_as(NULL, "POST", RBAC "/clusterrolebindings", BINDING("b", "ClusterRole", "r", "op"), 201);
    send_as(controller, "POST", REVISIONS, "{'metadata':{'name':'a'," PINNED "},'data':{}}", 403);
    send_as(controller, "POST", REVISIONS, "{'metadata':{'name':'a'},'data':{}}", 201);
    send_as(controller, "PATCH", REVISIONS "/a", "{'metadata':{" PINNED "}}", 403);
}
END_TEST

/* The API accepts an owner whose UID no object can have. */
START_TEST(a_foreign_owner_does_not_hide_the_controller_of_a_pod)
{
    char body[1024];
    send_as(tenant, "POST", DEPLOYMENTS, WORKLOAD("", SMALL), 201);
    const struct identity set = first_of(SETS), pod = first_of(PODS);
    TEXT_FORMAT(body,
                "{'metadata':{'ownerReferences':[{'apiVersion':'x/v1','kind':'X','name':'x',"
                "'uid':'x'},{'apiVersion':'apps/v1','kind':'ReplicaSet','name':'%s','uid':'%s',"
                "'controller':true},{'apiVersion':'x/v1','kind':'X','name':'y',"
                "'uid':'01234567-89ab-cdef-0123-456789abcdef'}]}}",
                set.name, set.uid);
    send_as(tenant, "PATCH", pod.url, body, 200);
    settle();
    send_as(tenant, "GET", PODS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
}
END_TEST

START_TEST(nobody_changes_the_service_of_the_api)
{
    static const char *const urls[] = {"/api/v1/namespaces/default/services/kubernetes",
                                       "/api/v1/namespaces/default/services/kubernetes/status",
                                       "/api/v1/namespaces/default/endpoints/kubernetes"};
    send_as(NULL, "PATCH", urls[_i], "{'metadata':{'labels':{'x':'y'}}}", _i == 1 ? 403 : 405);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/admission bypass");
    TCase *tcase = tcase_create("admission bypass");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_release_is_admitted_like_scaling_up, 0, 3);
    tcase_add_loop_test(tcase, a_replica_set_does_not_lend_its_replicas_to_a_revision, 0, 2);
    tcase_add_loop_test(tcase, other_pods_do_not_become_the_replicas_of_an_orphaned_revision, 0, 2);
    tcase_add_test(tcase, an_orphaned_revision_keeps_its_own_pods_when_it_is_adopted);
    tcase_add_loop_test(tcase, a_rollback_does_not_take_the_template_of_a_replica_set, 0, 2);
    tcase_add_test(tcase, an_autoscaler_is_admitted_like_scaling_up);
    tcase_add_test(tcase, only_a_scheduler_chooses_the_node_of_a_privileged_pod);
    tcase_add_loop_test(tcase, a_written_condition_does_not_free_the_quota_of_a_job, 0, 2);
    tcase_add_test(tcase, a_job_of_a_cron_job_cannot_grow_beyond_the_quota);
    tcase_add_test(tcase, an_autoscaler_cannot_wait_for_a_privileged_target);
    tcase_add_test(tcase, an_autoscaler_cannot_wait_in_a_namespace_without_credentials);
    tcase_add_test(tcase, a_token_review_names_the_namespace_of_a_credential);
    tcase_add_test(tcase, a_token_review_keeps_a_token_confined);
    tcase_add_loop_test(tcase, only_its_author_changes_how_a_node_runs_a_privileged_pod, 0,
                        3 * NODE_ANNOTATIONS_COUNT);
    tcase_add_test(tcase, a_restore_does_not_give_an_autoscaler_a_privileged_target);
    tcase_add_loop_test(tcase, a_tenant_cannot_change_a_privileged_workload, 0, 2 * TIMINGS_COUNT);
    tcase_add_test(tcase, a_pipeline_cannot_repeat_a_privileged_job_of_the_same_name);
    tcase_add_test(tcase, a_quota_counts_the_largest_autoscaler_of_a_target);
    tcase_add_test(tcase, a_tenant_cannot_override_the_decision_for_privileged_pods);
    tcase_add_test(tcase, an_abandoned_decision_does_not_escape_the_quota);
    tcase_add_test(tcase, an_idle_autoscaler_does_not_hide_a_decision_from_the_quota);
    tcase_add_loop_test(tcase, a_rollback_is_admitted_in_advance, 0, 2);
    tcase_add_loop_test(tcase, only_its_author_changes_the_metadata_that_a_privileged_pod_reads, 0,
                        3);
    tcase_add_loop_test(tcase, a_job_that_can_never_fit_is_rejected, 0, ARRAY_LENGTH(unfit));
    tcase_add_test(tcase, a_quota_rejects_only_the_jobs_in_its_scope);
    tcase_add_test(tcase, a_quota_applies_to_the_class_that_a_pod_gets);
    tcase_add_loop_test(tcase, a_class_that_does_not_exist_escapes_no_quota, 0, 2);
    tcase_add_loop_test(tcase, jobs_beyond_a_quota_wait, 0, ARRAY_LENGTH(job_quotas));
    tcase_add_test(tcase, overlapping_runs_of_a_cron_job_stay_within_the_quota);
    tcase_add_test(tcase, parallel_steps_of_a_pipeline_take_turns);
    tcase_add_loop_test(tcase, a_rollback_needs_room_when_it_happens, 0, 2);
    tcase_add_test(tcase, finalizers_keep_no_more_pod_objects_than_the_quota_allows);
    tcase_add_loop_test(tcase, a_held_pod_uses_quota_until_it_exits, 0, 2);
    tcase_add_loop_test(tcase, a_new_pod_waits_for_the_quota_that_terminating_pods_use, 0,
                        ARRAY_LENGTH(replacements));
    tcase_add_test(tcase, a_rolling_update_completes_in_a_full_quota);
    tcase_add_test(tcase, a_terminating_pod_counts_with_its_own_template);
    tcase_add_test(tcase, the_old_pod_of_a_stalled_rollout_counts_with_its_own_template);
    tcase_add_test(tcase, a_certificate_request_names_the_namespace_of_a_credential);
    tcase_add_loop_test(tcase, a_role_binding_grants_the_status_that_its_role_names, 0, 2);
    tcase_add_test(tcase, a_namespace_administrator_cannot_grant_itself_a_status);
    tcase_add_test(tcase, a_controller_revision_cannot_pin_an_image);
    tcase_add_test(tcase, a_foreign_owner_does_not_hide_the_controller_of_a_pod);
    tcase_add_loop_test(tcase, nobody_changes_the_service_of_the_api, 0, 3);
    tcase_add_loop_test(tcase, a_setting_is_admitted_like_its_equivalent, 0, SETTINGS_COUNT);
    tcase_add_test(tcase, the_grant_of_a_host_path_does_not_open_its_devices);
    tcase_add_test(tcase, the_grant_of_a_host_path_does_not_open_a_pod_with_devices);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
