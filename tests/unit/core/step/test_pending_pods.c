/* Tests that the UID of a Pending pod is used up once the pod has run, even if its node loses power
 * right after it ended (docs/adr/0181). Node 0 runs the pods. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/pod/mirror.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS   3
#define BLOCKER "pods/other/blocker"
/* A node has room for one such pod. */
#define SPEC(fields)                                                                               \
    "'spec':{" fields "'containers':[{'name':'c','image':'i',"                                     \
    "'resources':{'requests':{'cpu':'600m'}}}]}"
#define WORKLOAD(kind, fields)                                                                     \
    "{'apiVersion':'apps/v1','kind':'" kind "','metadata':{'name':'w'},'spec':{'selector':"        \
    "{'matchLabels':{'app':'w'}},'template':{'metadata':{'labels':{'app':'w'}}," SPEC(             \
        fields) "}}}"

static struct cluster c;
/* The last request of node 0 to admit a pod. */
static uint64_t ticket;
static struct buf requested_pod;

static void take_effects(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++) {
        const struct effect *effect = &effects->items[i];
        if (effect->kind == EFFECT_ADMIT) {
            ticket = effect->request;
            buf_fini(&requested_pod);
            buf_append_bytes(&requested_pod, effect->body);
        }
    }
}

/* Runs the cluster, and admits pods as they are. */
static void run(uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += 10) {
        const struct admit_response response = {.ticket = ticket,
                                                .object = bytes_of_buf(&requested_pod)};
        ticket = 0;
        if (response.ticket != 0)
            cluster_step(&c, 0,
                         &(struct event){.kind = EVENT_ADMIT_RESPONSE, .admitted = &response});
        cluster_run(&c, 10);
    }
}

static void start(size_t peers_count)
{
    cluster_init(&c, peers_count, 1000);
    c.pods_run = true;
    c.step_ended = take_effects;
    c.keeps_disks = true;
    for (size_t i = 0; i < peers_count; i++) {
        c.peers[i].cordoned = i > 0;
        c.peers[i].has_gpu = true;
        cluster_start(&c, i);
    }
    cluster_agree(&c, 10000);
    cluster_run(&c, 3000);
}

static void setup(void)
{
    start(PEERS);
}

static void teardown(void)
{
    cluster_fini(&c);
    buf_fini(&requested_pod);
}

static void write_body(const char *key, const char *body)
{
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    run(15000);
}

/* Writes a manifest, in which single quotes stand for double quotes. */
static void put(const char *key, const char *manifest)
{
    struct error error = ERROR_INIT;
    MEM_AUTO char *text = mem_strdup(manifest);
    MEM_AUTO char *body = NULL;
    size_t size_bytes = 0;
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json_auto_t *json = json_loads(text, 0, NULL);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    write_body(key, body);
}

/* Returns the workload's only stored pod, which is valid until the next step. */
static struct store_object stored_pod(void)
{
    struct store_object object = {.key = NULL};
    CORE_OBJECTS_FOREACH (each, c.peers[0].core, "pods/default/") {
        object = *each;
        break;
    }
    ck_assert_ptr_nonnull(object.key);
    return object;
}

static bool runs(const uint8_t uid[static 16])
{
    return c.peers[0].pods_count == 1 && memcmp(c.peers[0].pods[0].uid, uid, 16) == 0;
}

/* Node 0 gives the pod up after its second reboot, because the pod may be the cause. The third
 * erases the released assignment, which no peer has seen. */
static void expect_gone_after_reboots(const uint8_t uid[static 16])
{
    ck_assert(runs(uid));
    for (size_t i = 1; i < PEERS; i++)
        cluster_kill(&c, i);
    for (int reboots = 1; reboots <= 3; reboots++) {
        cluster_kill(&c, 0);
        cluster_start(&c, 0);
        ck_assert((core_assignment_of_pod(c.peers[0].core, uid) != NULL) == (reboots == 1));
    }
    for (size_t i = 1; i < PEERS; i++)
        cluster_start(&c, i);
    const uint64_t started_count = c.peers[0].pods_started;
    run(40000);
    ck_assert_msg(!runs(uid), "the pod runs again");
    ck_assert_uint_eq(c.peers[0].pods_started - started_count, c.peers[0].pods_count);
}

START_TEST(a_pod_that_ends_before_it_is_bound_does_not_run_again)
{
    uint8_t uid[16];
    struct model_mirror mirror;
    put(BLOCKER, "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'blocker','namespace':"
                 "'other'}," SPEC("") "}");
    put("replicasets.apps/default/w", WORKLOAD("ReplicaSet", ""));
    memcpy(uid, stored_pod().uid, sizeof(uid));
    cluster_write(&c, 0, CORE_DELETE, BLOCKER, "", CORE_ACK_LOCAL, 0);
    for (int i = 0; i < 3000 && !runs(uid); i++)
        cluster_run(&c, 10);
    cluster_run(&c, 10);
    ck_assert(model_pod_mirror_read(stored_pod().body, &mirror) && mirror.node == 0);
    expect_gone_after_reboots(uid);
    ck_assert_uint_eq(c.peers[0].pods_count, 1);
}
END_TEST

/* Such a pod gets its UID from the slot's admission record, which outlasts the pod. */
START_TEST(a_pod_that_had_gates_does_not_run_again)
{
    struct model_mirror mirror;
    buf_auto_t body = BUF_INIT;
    put("replicasets.apps/default/w", WORKLOAD("ReplicaSet", "'schedulingGates':[{'name':'g'}],"));
    const struct store_object pod = stored_pod();
    MEM_AUTO char *key = mem_strdup(pod.key);
    json_auto_t *json = model_stored_parse(pod.body.data, pod.body.size_bytes);
    ck_assert_int_eq(json_object_del(json_object_get(json, "spec"), "schedulingGates"), 0);
    model_json_write(json, &body);
    write_body(key, buf_text(&body));
    ck_assert(model_pod_mirror_read(stored_pod().body, &mirror) && mirror.node != 0);
    expect_gone_after_reboots(mirror.pod_uid);
    /* It has gates. */
    ck_assert(memcmp(stored_pod().uid, mirror.pod_uid, sizeof(mirror.pod_uid)) != 0);
}
END_TEST

/* The old pod's node would delete an object of that name, and then wait for another admission. */
START_TEST(a_gated_pod_waits_for_its_name)
{
    put("statefulsets.apps/default/w", WORKLOAD("StatefulSet", ""));
    run(15000);
    ck_assert_uint_eq(c.peers[0].pods_count, 1);
    c.pods_linger = true;
    put("statefulsets.apps/default/w",
        WORKLOAD("StatefulSet", "'schedulingGates':[{'name':'g'}],"));
    ck_assert(c.peers[0].pods[0].stopped);
    ck_assert(!cluster_has(&c, 0, "pods/default/w-0"));
    c.pods_linger = false;
    run(2000);
    ck_assert(cluster_has(&c, 0, "pods/default/w-0"));
}
END_TEST

/* ---- Pending pods in a stuck rollout */

#define BESIDE_B                                                                                   \
    "'affinity':{'podAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':[{"               \
    "'topologyKey':'h','labelSelector':{'matchLabels':{'app':'b'}}}]}},"

static void put_workload(const char *key, const char *kind, const char *fields, const char *pod)
{
    char text[1024];
    TEXT_FORMAT(text,
                "{'apiVersion':'apps/v1','kind':'%s','metadata':{'name':'w'},'spec':{%s"
                "'selector':{'matchLabels':{'app':'w'}},'template':{'metadata':{'labels':"
                "{'app':'w'}}," SPEC("%s") "}}}",
                kind, fields, pod);
    put(key, text);
}

/* Uncordons the node, labels it "h", and sets whether it has a NoSchedule taint. */
static void open_node(size_t peer, bool is_tainted)
{
    struct wire_taint taint = {.name = bytes_of_string("t"),
                               .effect = bytes_of_string("NoSchedule")};
    struct wire_label label = {.name = bytes_of_string("h"), .value = bytes_of_string("1")};
    struct core_member self;
    buf_auto_t encoded = BUF_INIT;
    ck_assert(core_member(c.peers[peer].core, c.peers[peer].node, &self));
    struct wire_member record = *self.record;
    record.unschedulable = false;
    record.labels = &label;
    record.labels_count = 1;
    record.taints = &taint;
    record.taints_count = is_tainted;
    wire_member_encode(&record, &encoded);
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_NODE_METADATA, .payload = bytes_of_buf(&encoded)});
    run(15000);
}

/* Node 1 suits only the undone template, or both. */
START_TEST(an_undone_pending_pod_takes_only_room_that_is_left)
{
    const char *key = "deployments.apps/default/w",
               *fields = "'replicas':2,'revisionHistoryLimit':0,";
    put_workload(key, "Deployment", fields, "");
    put_workload(key, "Deployment", fields, "'tolerations':[{'key':'t'}],");
    put_workload(key, "Deployment", fields, "");
    open_node(1, _i != 1);
    ck_assert_uint_eq(c.peers[1].pods_started, 1);
    const struct store_object object = existing_object(c.peers[0].core, key);
    json_auto_t *status = core_workload_status(c.peers[0].core, object.uid);
    ck_assert_int_eq(json_integer_value(json_object_get(status, "replicas")), _i == 0 ? 3 : 2);
}
END_TEST

#define ANNOTATED(profile)                                                                         \
    "{'apiVersion':'apps/v1','kind':'ReplicaSet','metadata':{'name':'w'},'spec':{'selector':"      \
    "{'matchLabels':{'a':'w'}},'template':{'metadata':{'labels':{'a':'w'},'annotations':"          \
    "{'container.apparmor.security.beta.kubernetes.io/c':'" profile                                \
    "'}}," SPEC("'nodeSelector':{'a':'b'},") "}}}"

START_TEST(a_pending_pod_does_not_keep_a_privilege_that_an_edit_removes)
{
    const char *key = "replicasets.apps/default/w";
    size_t count = 0;
    put(key, ANNOTATED("unconfined"));
    put("namespaces//default", "{'apiVersion':'v1','kind':'Namespace','metadata':{'name':'default',"
                               "'labels':{'pod-security.kubernetes.io/enforce':'baseline'}}}");
    put(key, ANNOTATED("runtime/default"));
    CORE_OBJECTS_FOREACH (pod, c.peers[0].core, "pods/") {
        buf_auto_t text = BUF_INIT;
        buf_append_bytes(&text, pod->body);
        count += strstr(buf_text(&text), "runtime/default") != NULL;
    }
    ck_assert_uint_eq(count, 1);
}
END_TEST

START_TEST(a_taint_keeps_a_daemon_whose_replacement_is_pending)
{
    const char *key = "daemonsets.apps/default/w";
    const char *surge = "'updateStrategy':{'rollingUpdate':{'maxSurge':1,'maxUnavailable':0}},";
    uint8_t uid[16];
    open_node(0, false);
    put_workload(key, "DaemonSet", surge, "'nodeSelector':{'h':'1'},");
    memcpy(uid, c.peers[0].pods[0].uid, sizeof(uid));
    put_workload(key, "DaemonSet", surge, "'nodeSelector':{'h':'1'},'hostname':'new',");
    open_node(0, true);
    ck_assert(runs(uid));
}
END_TEST

static const struct {
    const char *fields, *pod;
} terminations[] = {
    {"", ""},
    {"'strategy':{'type':'Recreate'},", ""},
    {"", "'volumes':[{'name':'d','hostPath':{'path':'/d'}}],'initContainers':[{'name':'i',"
         "'image':'i','volumeMounts':[{'name':'d','mountPath':'/d'}]}],"},
    {"", "'hostNetwork':true,"},
    {"", "'volumes':[{'name':'m','csi':{'driver':'source.shoal.dev','volumeAttributes':{'url':"
         "'hf://a/b'}}}],'initContainers':[{'name':'i','image':'i','resources':{'limits':"
         "{'example.com/gpu':'1'}}}],"},
};

START_TEST(a_pod_that_terminates_slowly_is_replaced_unless_both_must_not_run)
{
    const char *key = "deployments.apps/default/w";
    char pod_key[256];
    put(BLOCKER, "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'blocker',"
                 "'namespace':'other'}," SPEC("") "}");
    put_workload(key, "Deployment", terminations[_i].fields, terminations[_i].pod);
    TEXT_FORMAT(pod_key, "%s", stored_pod().key);
    open_node(1, false);
    open_node(2, false);
    ck_assert_uint_eq(c.peers[1].pods_count, 1);
    c.pods_linger = true;
    cluster_write(&c, 1, CORE_DELETE, pod_key, "", CORE_ACK_LOCAL, 0);
    run(2500);
    ck_assert_uint_eq(c.peers[2].pods_started, 0);
    run(2500);
    ck_assert(c.peers[1].pods[0].stopped);
    ck_assert_uint_eq(c.peers[2].pods_started, _i == 0);
    c.pods_linger = false;
    run(15000);
    ck_assert_uint_eq(c.peers[1].pods_started + c.peers[2].pods_started, 2);
}
END_TEST

START_TEST(a_replacement_with_a_node_name_does_not_fail_beside_the_terminating_pod)
{
    char pod_key[256];
    put_workload("deployments.apps/default/w", "Deployment", "", "'nodeName':'p0',");
    const struct bytes name =
        core_assignment_of_pod(c.peers[0].core, c.peers[0].pods[0].uid)->pod_name;
    TEXT_FORMAT(pod_key, "pods/default/%.*s", (int)name.size_bytes, name.data);
    c.pods_linger = true;
    cluster_write(&c, 0, CORE_DELETE, pod_key, "", CORE_ACK_LOCAL, 0);
    run(10000);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core))
        ck_assert_int_eq(assignment->state, WIRE_ASSIGNMENT_STATE_STOPPING);
}
END_TEST

START_TEST(an_updated_pod_that_terminates_slowly_does_not_return_to_the_old_template)
{
    const char *key = "deployments.apps/default/w";
    char pod_key[256];
    put_workload(key, "Deployment", "'replicas':2,", "'tolerations':[{'key':'t'}],");
    open_node(0, true);
    open_node(1, true);
    put_workload(key, "Deployment", "'replicas':2,", "'hostname':'new',");
    CORE_OBJECTS_FOREACH (pod, c.peers[0].core, "pods/")
        if (core_assignment_of_pod(c.peers[0].core, pod->uid) == NULL)
            TEXT_FORMAT(pod_key, "%s", pod->key);
    open_node(2, false);
    c.pods_linger = true;
    cluster_write(&c, 2, CORE_DELETE, pod_key, "", CORE_ACK_LOCAL, 0);
    run(30000);
    c.pods_linger = false;
    run(15000);
    ck_assert_uint_eq(c.peers[0].pods_started + c.peers[1].pods_started, 2);
    ck_assert_uint_eq(c.peers[2].pods_started, 2);
}
END_TEST

/* The coordinator still waits for the pod of a dead node, so the slot seems to need no Pending pod.
 * It is too busy to act on that before it is paused again. */
START_TEST(a_coordinator_that_resumes_keeps_a_pending_pod_that_has_started)
{
    size_t first = 0;
    teardown();
    start(5);
    put("jobs.batch/default/w",
        "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'w'},'spec':{'template':{" SPEC(
            "'restartPolicy':'OnFailure','nodeSelector':{'h':'1'},") "}}}");
    while (c.peers[first].node != stored_pod().version.node)
        first++;
    struct peer *coordinator = &c.peers[first];
    const size_t dead = (first + 1) % 5, other = (first + 2) % 5;
    open_node(dead, false);
    cluster_kill(&c, dead);
    run(10000);
    coordinator->is_paused = true;
    run(90000);
    coordinator->is_paused = false;
    coordinator->is_busy = true;
    run(3000);
    coordinator->is_paused = true;
    open_node(other, false);
    ck_assert_uint_eq(c.peers[other].pods_count, 1);
    coordinator->distance_ms = 100;
    coordinator->is_paused = coordinator->is_busy = false;
    run(30000);
    ck_assert_uint_eq(c.peers[other].pods_stopped, 0);
}
END_TEST

#define JOB(suspend)                                                                               \
    "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'w'},'spec':{'suspend':" suspend     \
    ",'template':{" SPEC(                                                                          \
        "'restartPolicy':'Never','affinity':{'nodeAffinity':{"                                     \
        "'preferredDuringSchedulingIgnoredDuringExecution':[{'weight':1,"                          \
        "'preference':{'matchExpressions':[{'key':'h','operator':'Exists'}]}}]}},") "}}}"

START_TEST(a_resumed_job_prefers_a_node_that_never_saw_its_pods)
{
    cluster_kill(&c, 1);
    put("jobs.batch/default/w", JOB("false"));
    put("jobs.batch/default/w", JOB("true"));
    cluster_start(&c, 1);
    run(15000);
    open_node(1, false);
    put("jobs.batch/default/w", JOB("false"));
    ck_assert_uint_eq(c.peers[1].pods_count, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pending pods");
    TCase *tcase = tcase_create("pending pods");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_pod_that_ends_before_it_is_bound_does_not_run_again);
    tcase_add_test(tcase, a_pod_that_had_gates_does_not_run_again);
    tcase_add_test(tcase, a_gated_pod_waits_for_its_name);
    tcase_add_loop_test(tcase, an_undone_pending_pod_takes_only_room_that_is_left, 0, 2);
    tcase_add_test(tcase, a_taint_keeps_a_daemon_whose_replacement_is_pending);
    tcase_add_test(tcase, a_resumed_job_prefers_a_node_that_never_saw_its_pods);
    tcase_add_test(tcase, a_pending_pod_does_not_keep_a_privilege_that_an_edit_removes);
    tcase_add_loop_test(tcase, a_pod_that_terminates_slowly_is_replaced_unless_both_must_not_run, 0,
                        ARRAY_LENGTH(terminations));
    tcase_add_test(tcase,
                   an_updated_pod_that_terminates_slowly_does_not_return_to_the_old_template);
    tcase_add_test(tcase, a_replacement_with_a_node_name_does_not_fail_beside_the_terminating_pod);
    tcase_add_test(tcase, a_coordinator_that_resumes_keeps_a_pending_pod_that_has_started);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
