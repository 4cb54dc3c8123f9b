/* Tests that a watch ends up equal to a list when a computed field changes without a write. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/watcher.h"
#include "tests/unit/cli/cluster.h"

#define WATCHING_NODE             2
#define IN_DEFAULT(group, plural) group "/namespaces/default/" plural
#define JOBS                      IN_DEFAULT("/apis/batch/v1", "jobs")
#define REPLICA_SETS              IN_DEFAULT("/apis/apps/v1", "replicasets")

static struct rig_connection watch;
static const char *watched_url;
static json_t *known; /* What the watch has shown, by name. */

/* Returns the objects by name. */
static json_t *list_objects(struct buf *ret_version)
{
    struct rig_connection connection;
    struct response response;
    json_t *objects = json_object();
    rig_connect(&nodes[WATCHING_NODE].rig, &connection);
    put_request(&connection, "GET", watched_url, "", "");
    cluster_run(50);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    watcher_add_items(objects, response.json);
    ck_assert_msg(json_object_size(objects) == json_array_size(field_at(response.json, "items")),
                  "a name is listed twice");
    buf_printf(ret_version, "&resourceVersion=%s", at(&response, "metadata.resourceVersion"));
    response_free(&response);
    return objects;
}

static void begin_watch(const char *url)
{
    buf_auto_t query = BUF_INIT;
    watched_url = url;
    known = list_objects(&query);
    watcher_open(&nodes[WATCHING_NODE].rig, &watch, url, buf_text(&query), "");
}

static void expect_event_fits(const json_t *event)
{
    const char *type = field_text(event, "type"), *name = field_text(event, "object.metadata.name");
    const json_t *before = json_object_get(known, name);
    ck_assert_str_ne(type, "ERROR");
    ck_assert_msg(string_equal(type, "ADDED") == (before == NULL), "unexpected %s %s", type, name);
    if (before == NULL)
        return;
    ck_assert_str_eq(field_text(event, "object.metadata.uid"), field_text(before, "metadata.uid"));
    ck_assert_str_ne(field_text(event, "object.metadata.resourceVersion"),
                     field_text(before, "metadata.resourceVersion"));
}

/* Returns the number of events. */
static size_t run_watch(uint64_t duration_ms)
{
    cluster_run(duration_ms);
    api_services_changed(nodes[WATCHING_NODE].rig.api); /* The agent calls this. */
    json_auto_t *events = watcher_take(&watch, NULL);
    JSON_ARRAY_FOREACH (event, events) {
        expect_event_fits(event);
        watcher_apply(known, event);
    }
    return json_array_size(events);
}

static void expect_watch_equals_list(void)
{
    buf_auto_t version = BUF_INIT;
    json_auto_t *listed = list_objects(&version);
    ck_assert_uint_eq(json_object_size(listed), json_object_size(known));
    JSON_OBJECT_FOREACH (name, object, listed) {
        json_t *copy = json_object_get(known, name);
        json_object_del(json_object_get(object, "metadata"), "resourceVersion");
        json_object_del(json_object_get(copy, "metadata"), "resourceVersion");
        const char *part =
            json_equal(field_at(object, "status"), field_at(copy, "status")) ? "spec" : "status";
        ck_assert_msg(json_equal(object, copy),
                      "%s is listed with\n%.1500s\nbut watched with\n%.1500s", name,
                      json_dumps(field_at(object, part), 0), json_dumps(field_at(copy, part), 0));
    }
    rig_hang_up(&watch);
    json_decref(known);
}

/* ---- Jobs */

/* More than the controllers keep decoded. A Job whose spec has left that cache shows its recorded
 * result only after the next reconciliation. */
#define JOBS_COUNT 400

static struct {
    int node;
    struct event end;
} started[JOBS_COUNT];
static size_t started_count;

static void note_start(const struct effect *effect)
{
    if (effect->kind != EFFECT_POD_START)
        return;
    ck_assert_uint_lt(started_count, JOBS_COUNT);
    started[started_count].node = cluster_running_node();
    struct event *end = &started[started_count++].end;
    *end =
        (struct event){.kind = EVENT_POD_STATUS, .pod = {.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED}};
    memcpy(end->pod.pod_uid, effect->pod_uid, sizeof(end->pod.pod_uid));
}

START_TEST(a_watch_shows_the_end_of_every_job)
{
    started_count = 0;
    for (int n = 1; n <= NODES; n++)
        nodes[n].rig.on_pod_effect = note_start;
    for (int i = 0; i < JOBS_COUNT; i++) {
        char manifest[256];
        TEXT_FORMAT(manifest,
                    "{apiVersion: batch/v1, kind: Job, metadata: {name: j%d}, spec: {template: "
                    "{spec: {restartPolicy: Never, containers: [{name: main, image: i}]}}}}",
                    i);
        APPLY(1, manifest);
    }
    cluster_run(5000);
    begin_watch(JOBS);
    for (size_t i = 0; i < started_count; i++)
        cluster_event(started[i].node, &started[i].end);
    run_watch(10000);
    JSON_OBJECT_FOREACH (name, job, known)
        ck_assert_msg(field_at(job, "status.completionTime") != NULL, "%s has not ended", name);
    expect_watch_equals_list();
}
END_TEST

/* ---- The finished pods of a dead node */

#define ON_LAST_NODE                                                                               \
    "spec: {restartPolicy: Never, nodeSelector: {kubernetes.io/hostname: n5}, containers: "        \
    "[{name: main, image: i}]}"
#define ONE_JOB(spec)                                                                              \
    "{apiVersion: batch/v1, kind: Job, metadata: {name: j}, spec: {" spec                          \
    " template: {" ON_LAST_NODE "}}}"

static const struct finished_pod {
    const char *manifest;
    bool fails, is_stored;
    bool is_noticed_late; /* The node has failed, but is not known to be dead yet. */
    const char *job_counts;
} finished[] = {
    {ONE_JOB(""), .job_counts = "^1/"},
    {ONE_JOB("backoffLimit: 0,"), .fails = true, .job_counts = "^/1"},
    {ONE_JOB(""), .is_stored = true, .job_counts = "^1/"},
    {ONE_JOB(""), .is_noticed_late = true, .job_counts = "^1/"},
    {ONE_JOB(""), .is_stored = true, .is_noticed_late = true, .job_counts = "^1/"},
    {.manifest = "{apiVersion: v1, kind: Pod, metadata: {name: p}, " ON_LAST_NODE "}"},
};

static void expect_finished_pod_is_gone(int last_node, const char *job_counts)
{
    for (int node = 1; node <= last_node; node++) {
        EXPECT_MATCH(GET(node, PODS, ""), "\"items\":\\[\\]");
        if (job_counts != NULL)
            EXPECT_MATCH(SHOAL(node, "get job j -o jsonpath={.status.succeeded}/{.status.failed}"),
                         job_counts);
    }
    ck_assert_uint_eq(json_object_size(known), 0);
}

/* The watching node either takes the deletion, or gets only its record. */
START_TEST(a_finished_pod_is_deleted_without_its_node)
{
    const struct finished_pod *test = &finished[_i / 2];
    char name[64];
    started_count = 0;
    nodes[NODES].rig.on_pod_effect = note_start;
    APPLY(1, test->manifest);
    cluster_run(3000);
    ck_assert_uint_eq(started_count, 1);
    if (test->fails)
        started[0].end.pod.state = WIRE_ASSIGNMENT_STATE_FAILED;
    cluster_event(NODES, &started[0].end);
    cluster_run(3000);
    ck_assert_int_eq(sscanf(SHOAL(1, "get pods -o name"), "pod/%63s", name), 1);
    if (test->is_stored)
        SHOAL(1, "label pod %s a=b", name);
    nodes[NODES].is_suspended = true;
    cluster_run(test->is_noticed_late ? 0 : 30000);
    begin_watch(PODS);
    ck_assert_uint_eq(json_object_size(known), 1);
    SHOAL(_i % 2 == 0 ? WATCHING_NODE : 1, "delete pod %s --timeout 10s", name);
    run_watch(3000);
    expect_finished_pod_is_gone(NODES - 1, test->job_counts);
    EXPECT_MATCH(shoal_exits(1, 3, NULL, "delete pod %s", name), "not found");
    nodes[NODES].is_suspended = false;
    run_watch(30000);
    expect_finished_pod_is_gone(NODES, test->job_counts);
    ck_assert_uint_eq(started_count, 1);
    expect_watch_equals_list();
}
END_TEST

/* ---- Other computed fields */

#define TEMPLATE(spec, pod)                                                                        \
    "metadata: {name: web}, spec: {" spec " selector: {matchLabels: {app: web}}, template: "       \
    "{metadata: {labels: {app: web}}, spec: {" pod " containers: [{name: main, image: i}]}}}}\n"
#define WEB(spec, pod) "---\n{apiVersion: apps/v1, kind: Deployment, " TEMPLATE(spec, pod)
#define DAEMONS        "---\n{apiVersion: apps/v1, kind: DaemonSet, " TEMPLATE("", "")
#define AUTOSCALER                                                                                 \
    "---\n{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: a}, spec: " \
    "{maxReplicas: 9, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}\n"
#define INGRESS                                                                                    \
    "---\n{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: a}, spec: "           \
    "{ingressClassName: nginx, defaultBackend: {service: {name: s, port: {number: 80}}}}}\n"
#define OTHER_CLASS                                                                                \
    "{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: nginx}, spec: "       \
    "{controller: example.com/other}}"
#define POD(name, cpu)                                                                             \
    "---\n{apiVersion: v1, kind: Pod, metadata: {name: " name "}, spec: {nodeSelector: "           \
    "{kubernetes.io/hostname: n1}, containers: [{name: main, image: i, resources: {requests: "     \
    "{cpu: " cpu "}}}]}}\n"
#define HELD(name)                                                                                 \
    "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: " name ", namespace: old, "           \
    "finalizers: [example.com/hold]}}\n"
#define ENDPOINTS "---\n{apiVersion: v1, kind: Endpoints, metadata: {name: web}}\n"
#define SERVICE                                                                                    \
    "---\n{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, "    \
    "ports: [{port: 80}]}}\n"
#define VOLUME                                                                                     \
    "---\n{apiVersion: v1, kind: PersistentVolume, metadata: {name: v}, spec: {capacity: "         \
    "{storage: 1Gi}, accessModes: [ReadWriteOnce], storageClassName: manual, hostPath: {path: "    \
    "/data}}}\n"
#define PVC                                                                                        \
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c}, spec: {accessModes: "      \
    "[ReadWriteOnce], storageClassName: manual, volumeName: v, resources: {requests: {storage: "   \
    "1Gi}}}}"

/* The watch begins after `before` and `prepare`. Then comes one of the remaining changes. */
static const struct {
    const char *url, *before, *prepare;
    const char *manifest, *command;
    bool loses_node;
} changes[] = {
    {DEPLOYMENTS, WEB("minReadySeconds: 3,", ""), .command = "delete pods --all"},
    {REPLICA_SETS, WEB("minReadySeconds: 3,", ""), .command = "delete pods --all"},
    {IN_DEFAULT("/apis/apps/v1", "daemonsets"), DAEMONS, .loses_node = true},
    {IN_DEFAULT("/apis/autoscaling/v2", "horizontalpodautoscalers"), WEB("", "") AUTOSCALER,
     .command = "delete deployment web"},
    {IN_DEFAULT("/apis/networking.k8s.io/v1", "ingresses"), INGRESS, .manifest = OTHER_CLASS},
    {IN_DEFAULT("/apis/networking.k8s.io/v1", "ingresses"), INGRESS, .loses_node = true},
    {"/api/v1/persistentvolumes", VOLUME, .manifest = PVC},
    {"/api/v1/namespaces",
     "{apiVersion: v1, kind: Namespace, metadata: {name: old}}\n" HELD("a") HELD("b"),
     "delete namespace old --wait=false",
     .command = "patch -n old configmap a --type merge -p {\"metadata\":{\"finalizers\":null}}"},
    {PODS, POD("large", "6") POD("waiting", "4"), .manifest = POD("small", "1")},
    {DEPLOYMENTS, WEB("", "nodeSelector: {a: b},"), .loses_node = true},
    {PODS, WEB("", ""),
     .manifest = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}, "
                 "automountServiceAccountToken: false}"},
    {PODS, WEB("", ""),
     .manifest = "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: usual}, "
                 "value: 5, globalDefault: true}"},
    {PODS, WEB("", ""), .command = "delete replicasets --all"},
    {PODS, POD("alone", "1"), .command = "delete pod alone --wait=false"},
    {IN_DEFAULT("/api/v1", "endpoints"), ENDPOINTS, .manifest = SERVICE},
    {IN_DEFAULT("/api/v1", "endpoints"), ENDPOINTS SERVICE, .command = "delete service web"},
};

START_TEST(a_watch_shows_a_change_of_a_computed_field)
{
    if (changes[_i].before != NULL)
        APPLY(1, changes[_i].before);
    if (changes[_i].prepare != NULL)
        SHOAL(1, "%s", changes[_i].prepare);
    cluster_run(5000);
    begin_watch(changes[_i].url);
    if (changes[_i].manifest != NULL)
        APPLY(1, changes[_i].manifest);
    if (changes[_i].command != NULL)
        SHOAL(1, "%s", changes[_i].command);
    nodes[NODES].is_suspended = changes[_i].loses_node;
    const size_t events_count = run_watch(changes[_i].loses_node ? 30000 : 10000);
    expect_watch_equals_list();
    ck_assert_uint_gt(events_count, 0);
}
END_TEST

/* Each side of a partition creates `web`, or a Pod with the name of its pod. */
#define STATEFUL(pod) "{apiVersion: apps/v1, kind: StatefulSet, " TEMPLATE("", pod)
static const char *const duplicates[][2] = {
    {WEB("", ""), WEB("", "")},
    {WEB("", ""), WEB("", "hostname: other,")},
    {STATEFUL(""), STATEFUL("nodeSelector: {a: b},")},
    {STATEFUL(""), POD("web-0", "999")},
};

START_TEST(a_watch_follows_two_creations_of_one_name)
{
    const int first = _i % 2 == 0 ? WATCHING_NODE : 1;
    begin_watch(PODS);
    nodes[WATCHING_NODE].side = 1;
    for (int i = 0; i < 2; i++) {
        APPLY(i == 0 ? first : WATCHING_NODE + 1 - first, duplicates[_i / 4][i ^ (_i / 2 % 2)]);
        run_watch(15000);
    }
    nodes[WATCHING_NODE].side = 0;
    run_watch(30000);
    expect_watch_equals_list();
}
END_TEST

/* The first manifest runs on the node that is cut off, and the second on the other side. */
#define IMPATIENT                                                                                  \
    "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, "    \
    "tolerationSeconds: 0}],"
static const struct {
    const char *before, *after;
} namesakes[] = {
    {STATEFUL(IMPATIENT), NULL},
    {"{apiVersion: v1, kind: Pod, metadata: {name: web-0}, spec: {containers: [{name: main, image: "
     "i}]}}",
     STATEFUL("")},
};

/* After the partition, both pods are assigned until one of them has stopped. */
START_TEST(two_pods_of_one_name_are_shown_as_one)
{
    buf_auto_t version = BUF_INIT;
    const bool is_watched = _i % 2 == 0;
    const char *before = namesakes[_i / 2].before, *after = namesakes[_i / 2].after;
    SHOAL(1, "cordon n1 n2 n3 n4");
    cluster_run(1000);
    nodes[NODES].rig.pods_linger = nodes[1].rig.pods_linger = true;
    nodes[NODES].side = after != NULL;
    APPLY(NODES, before);
    cluster_run(5000);
    nodes[NODES].side = 1;
    SHOAL(1, "uncordon n1");
    if (after != NULL)
        APPLY(1, after);
    cluster_run(30000);
    watched_url = PODS;
    if (is_watched)
        begin_watch(PODS);
    nodes[NODES].side = 0;
    if (is_watched) {
        run_watch(10000);
        expect_watch_equals_list();
    }
    for (int i = 0; !is_watched && i < 200; i++)
        json_decref(list_objects(&version));
}
END_TEST

/* The reason why a pod waits is compared only while pods are watched. Until then, it can change
 * and change back. */
START_TEST(a_watch_corrects_a_list_that_was_ahead_of_the_log)
{
    buf_auto_t query = BUF_INIT;
    begin_watch(PODS);
    APPLY(1, POD("large", "6") POD("waiting", "4"));
    run_watch(5000);
    expect_watch_equals_list();
    APPLY(1, POD("small", "1"));
    cluster_run(1000);
    known = list_objects(&query);
    SHOAL(1, "delete pod small");
    cluster_run(1000);
    watcher_open(&nodes[WATCHING_NODE].rig, &watch, PODS, buf_text(&query), "");
    run_watch(5000);
    expect_watch_equals_list();
}
END_TEST

static const char *const quiet_urls[] = {IN_DEFAULT("/apis/apps/v1", "daemonsets"), DEPLOYMENTS,
                                         REPLICA_SETS, "/api/v1/persistentvolumes"};

START_TEST(a_change_that_concerns_no_object_causes_no_event)
{
    APPLY(1, DAEMONS WEB("", "nodeSelector: {a: b},") VOLUME);
    cluster_run(5000);
    begin_watch(quiet_urls[_i]);
    SHOAL(1, "label node n1 c=d");
    APPLY(1, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: other}, spec: "
             "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}");
    ck_assert_uint_eq(run_watch(5000), 0);
    expect_watch_equals_list();
}
END_TEST

/* ---- The ReplicaSets of a Deployment */

static json_int_t sum_of(const char *path)
{
    buf_auto_t version = BUF_INIT;
    json_int_t sum = 0;
    watched_url = REPLICA_SETS;
    json_auto_t *listed = list_objects(&version);
    JSON_OBJECT_FOREACH (name, object, listed)
        sum += field_number(object, path, 0);
    return sum;
}

/* Clients read spec.replicas once, and wait until status.replicas has reached it. */
START_TEST(a_replica_set_asks_for_pods_that_do_not_exist_yet)
{
    begin_watch(REPLICA_SETS);
    APPLY(WATCHING_NODE, WEB("replicas: 20,", ""));
    cluster_run(5000);
    json_auto_t *events = watcher_take(&watch, NULL);
    ck_assert_int_lt(field_number(json_array_get(events, 0), "object.status.replicas", 0), 20);
    JSON_ARRAY_FOREACH (event, events)
        ck_assert_int_eq(field_number(event, "object.spec.replicas", 0), 20);
    rig_hang_up(&watch);
    json_decref(known);
    APPLY(1, WEB("replicas: 20,", "hostname: other,"));
    cluster_run(20000);
    ck_assert_int_eq(sum_of("spec.replicas"), 20);
    SHOAL(1, "scale deployment web --replicas 0");
    cluster_run(5000);
    ck_assert_int_eq(sum_of("spec.replicas"), 0);
}
END_TEST

/* ---- The order of a rollout's changes */

static size_t count_endpoints(int node, bool are_terminating)
{
    const struct service *service =
        services_find(core_services(nodes[node].rig.core), "default", "web");
    size_t count = 0;
    for (size_t i = 0; i < service->endpoints_count; i++)
        count += are_terminating ? service->endpoints[i].terminating : service->endpoints[i].ready;
    return count;
}

/* The node misses the broadcast that the new pod is Ready. It is then told that the old one stops.
 */
START_TEST(a_node_that_misses_a_broadcast_keeps_an_endpoint)
{
    static const struct core_pod ready = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                          .ready = true,
                                          .ip = {[10] = 0xff, 0xff, 10, 244, 0, 2}};
    nodes[1].rig.pods_become = &ready;
    APPLY(1, WEB("", "nodeSelector: {kubernetes.io/hostname: n1},") "---\n{apiVersion: v1, kind: "
                                                                    "Service, metadata: {name: "
                                                                    "web}, spec: {selector: {app: "
                                                                    "web}, ports: [{port: 80}]}}");
    cluster_run(5000);
    nodes[1].rig.pods_become = &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING};
    APPLY(1,
          WEB("minReadySeconds: 1,", "nodeSelector: {kubernetes.io/hostname: n1}, hostname: new,"));
    cluster_run(3000);
    nodes[WATCHING_NODE].deaf_until_boot_ms = BOOT_MS_NEVER;
    struct event event = {.kind = EVENT_POD_STATUS, .pod = ready};
    memcpy(event.pod.pod_uid, nodes[1].rig.pod_uid, sizeof(event.pod.pod_uid));
    cluster_event(1, &event);
    for (int ms = 0; ms < 5000 && count_endpoints(1, true) == 0; ms++)
        cluster_run(1);
    ck_assert_uint_eq(count_endpoints(1, true), 1);
    nodes[WATCHING_NODE].deaf_until_boot_ms = 0;
    for (int ms = 0; ms < 3000; ms++) {
        ck_assert_msg(count_endpoints(WATCHING_NODE, false) > 0, "no endpoint after %d ms", ms);
        cluster_run(1);
    }
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("watches");
    tcase_add_test(tcase, a_watch_shows_the_end_of_every_job);
    tcase_add_loop_test(tcase, a_finished_pod_is_deleted_without_its_node, 0,
                        2 * ARRAY_LENGTH(finished));
    tcase_add_loop_test(tcase, a_watch_shows_a_change_of_a_computed_field, 0,
                        ARRAY_LENGTH(changes));
    tcase_add_loop_test(tcase, a_watch_follows_two_creations_of_one_name, 0,
                        4 * ARRAY_LENGTH(duplicates));
    tcase_add_loop_test(tcase, two_pods_of_one_name_are_shown_as_one, 0,
                        2 * ARRAY_LENGTH(namesakes));
    tcase_add_test(tcase, a_watch_corrects_a_list_that_was_ahead_of_the_log);
    tcase_add_loop_test(tcase, a_change_that_concerns_no_object_causes_no_event, 0,
                        ARRAY_LENGTH(quiet_urls));
    tcase_add_test(tcase, a_replica_set_asks_for_pods_that_do_not_exist_yet);
    tcase_add_test(tcase, a_node_that_misses_a_broadcast_keeps_an_endpoint);
    return cluster_main("cli/cluster_watches", tcase);
}
