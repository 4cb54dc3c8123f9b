/* Tests workload pods that have a Pod object: mirrors, release, adoption, orphaning and owners. The
 * recurring check is that no pod is restarted. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/adoption.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "model/validation/canonical.h"
#include "shoal/pod_objects.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS             3
#define SET               "replicasets.apps/default/w"
#define DEPLOYMENT        "deployments.apps/default/w"
#define CONTAINERS(image) NO_WAIT ",'containers':[{'name':'c','image':'" image "'}]"
#define TEMPLATE(image, fields)                                                                    \
    "'template':{'metadata':{'labels':{'app':'w'}},'spec':{" fields CONTAINERS(image) "}}"
#define APPS(kind, replicas, image)                                                                \
    "{'apiVersion':'apps/v1','kind':'" kind                                                        \
    "','metadata':{'name':'w','labels':{'app':'w'}},'spec':{'replicas':" #replicas                 \
    ",'selector':{'matchLabels':{'app':'w'}}," TEMPLATE(image, "") "}}"
#define POD(name, app, fields)                                                                     \
    "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'" name "','labels':{'app':'" app          \
    "'}},'spec':{" fields CONTAINERS("a:1") "}}"

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 3000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void settle(void)
{
    cluster_run(&c, 8000);
    for (size_t i = 0; i < PEERS; i++)
        if (c.peers[i].core != NULL)
            core_validate(c.peers[i].core);
}

static void write_body(const char *key, struct buf *body)
{
    cluster_write(&c, 0, CORE_APPLY, key, buf_text(body), CORE_ACK_LOCAL, 0);
    buf_fini(body);
}

/* Writes a manifest, in which single quotes stand for double quotes. */
static void put(const char *key, const char *manifest)
{
    struct error error = ERROR_INIT;
    char *text = mem_strdup(manifest), *body = NULL;
    size_t size_bytes = 0;
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    json_decref(json);
    mem_free(body);
    mem_free(text);
    settle();
}

static void delete_as(const char *key, bool orphans, bool foreground)
{
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_DELETE,
                                             .key = key,
                                             .orphans = orphans,
                                             .foreground = foreground}});
}

static struct store_object get(const char *key)
{
    struct store_object object = existing_object(c.peers[0].core, key);
    return object;
}

/* Asserts how many pods have ever started, and how many of them still run. */
static void expect_pods_at(int line, uint64_t started, size_t running)
{
    uint64_t starts = 0;
    size_t count = 0;
    for (size_t i = 0; i < PEERS; i++) {
        starts += c.peers[i].pods_started;
        count += c.peers[i].core != NULL ? c.peers[i].pods_count : 0;
    }
    ck_assert_msg(starts == started && count == running, "line %d: %llu started, %zu running", line,
                  (unsigned long long)starts, count);
}
#define EXPECT_PODS(started, running) expect_pods_at(__LINE__, started, running)

static void expect_ready(const char *key, int count)
{
    for (size_t i = 0; i < PEERS; i++) {
        json_t *status = core_workload_status(c.peers[i].core, get(key).uid);
        ck_assert_int_eq(field_number(status, "readyReplicas", 0), count);
        ck_assert_int_eq(field_number(status, "replicas", 0), count);
        json_decref(status);
    }
}

/* A pod on another node than the one that the tests write to. */
static struct {
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_owner as_owner;
    size_t peer;
    struct buf mirror;
} chosen;

static void choose_pod(void)
{
    memset(&chosen, 0, sizeof(chosen));
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core)) {
        if (assignment->node == c.peers[0].node)
            continue;
        TEXT_FORMAT(chosen.key, "pods/default/%.*s", (int)assignment->pod_name.size_bytes,
                    (const char *)assignment->pod_name.data);
        memcpy(chosen.as_owner.uid, assignment->pod_uid, 16);
        chosen.peer = assignment->node - c.peers[0].node;
        ck_assert(core_pod_mirror(c.peers[0].core, assignment, &chosen.mirror));
        break;
    }
    ck_assert_uint_ne(chosen.peer, 0);
}

static void store_mirror(void)
{
    choose_pod();
    write_body(chosen.key, &chosen.mirror);
}

static void add_owner(const char *key, const char *owner_key, const uint8_t uid[static 16])
{
    struct model_key owner;
    struct buf body = BUF_INIT;
    ck_assert(model_key_parse(owner_key, &owner));
    model_add_owner(get(key).body, &owner, uid, &body);
    write_body(key, &body);
}

static const struct {
    const char *key, *manifest;
} workloads[] = {
    {SET, APPS("ReplicaSet", 3, "a:1")},
    {DEPLOYMENT, APPS("Deployment", 3, "a:1")},
    {"replicationcontrollers/default/w",
     "{'apiVersion':'v1','kind':'ReplicationController','metadata':{'name':'w'},'spec':{"
     "'replicas':3," TEMPLATE("a:1", "") "}}"},
    {"jobs.batch/default/w",
     "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'w'},"
     "'spec':{'parallelism':3," TEMPLATE("a:1", "'restartPolicy':'Never',") "}}"},
    {"statefulsets.apps/default/w", APPS("StatefulSet", 3, "a:1")},
};
#define ADOPTERS  3
#define ORPHANERS 4
#define WORKLOADS 5

/* ---- Mirrors */

START_TEST(a_mirror_starts_nothing_and_its_deletion_replaces_the_pod)
{
    put(workloads[_i].key, workloads[_i].manifest);
    settle();
    store_mirror();
    settle();
    ck_assert(memcmp(get(chosen.key).uid, chosen.as_owner.uid, 16) == 0);
    EXPECT_PODS(3, 3);
    delete_as(chosen.key, false, false);
    settle();
    settle();
    EXPECT_PODS(4, 3);
}
END_TEST

START_TEST(what_a_pod_owns_is_deleted_with_it)
{
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    put("configmaps/default/lock",
        "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'lock'}}");
    choose_pod();
    buf_fini(&chosen.mirror);
    add_owner("configmaps/default/lock", chosen.key, chosen.as_owner.uid);
    settle();
    ck_assert(cluster_has(&c, 0, "configmaps/default/lock"));
    put(SET, APPS("ReplicaSet", 0, "a:1"));
    ck_assert(!cluster_has(&c, 0, chosen.key));
    ck_assert(!cluster_has(&c, 0, "configmaps/default/lock"));
}
END_TEST

/* The node may be alive behind a partition, and its pod may own volumes. */
START_TEST(a_mirror_outlives_an_unreachable_node)
{
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    store_mirror();
    settle();
    cluster_kill(&c, chosen.peer);
    cluster_run(&c, 60000);
    EXPECT_PODS(4, 3);
    ck_assert(cluster_has(&c, 0, chosen.key));
}
END_TEST

static void set_finalizers(json_t *finalizers)
{
    json_auto_t *pod = model_body_parse(get(chosen.key).body);
    json_object_set_new(json_object_get(pod, "metadata"), "finalizers", finalizers);
    char *text = json_dumps(pod, JSON_COMPACT | JSON_SORT_KEYS);
    cluster_write(&c, 0, CORE_APPLY, chosen.key, text, CORE_ACK_LOCAL, 0);
    free(text);
    settle();
}

START_TEST(a_lost_pod_with_a_finalizer_terminates)
{
    put(workloads[_i].key, workloads[_i].manifest);
    settle();
    store_mirror();
    set_finalizers(json_pack("[s]", "example.com/f"));
    cluster_kill(&c, chosen.peer);
    cluster_run(&c, 20000);
    ck_assert(model_deletion_of(get(chosen.key).body).marked);
    set_finalizers(json_array());
    EXPECT_PODS(4, 3);
}
END_TEST

/* The pod owns a ConfigMap. A PVC belongs to the pod, to the ConfigMap, or to neither. */
START_TEST(a_partition_deletes_no_pvc_of_a_pod_with_a_finalizer)
{
    const char *pvc = "persistentvolumeclaims/default/data", *lock = "configmaps/default/lock";
    const char *owner = (const char *[]){chosen.key, lock, NULL}[_i % 3];
    const size_t kind = _i < 3 ? 0 : WORKLOADS - 1;
    put(workloads[kind].key, workloads[kind].manifest);
    put(lock, "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'lock'}}");
    put(pvc, "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'data'},'spec':"
             "{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Mi'}}}}");
    store_mirror();
    set_finalizers(json_pack("[s]", "example.com/f"));
    ck_assert(model_deletion_of(get(chosen.key).body).has_finalizers);
    add_owner(lock, chosen.key, chosen.as_owner.uid);
    if (owner != NULL)
        add_owner(pvc, owner, get(owner).uid);
    settle();
    for (size_t i = 0; i < PEERS; i++)
        cluster_cut(&c, chosen.peer, i, true);
    cluster_run(&c, 40000);
    if (model_deletion_of(get(chosen.key).body).marked)
        set_finalizers(json_array());
    ck_assert(!model_deletion_of(get(pvc).body).marked);
    ck_assert_int_eq(cluster_has(&c, 0, lock), owner != NULL);
    for (size_t i = 0; i < PEERS; i++)
        cluster_cut(&c, chosen.peer, i, false);
    cluster_run(&c, 40000);
    /* The pod of a StatefulSet has lost its lease, and its own node knows that it has ended. */
    ck_assert(owner == NULL || model_deletion_of(get(chosen.key).body).marked == (kind != 0));
}
END_TEST

/* The pod is fenced, fenced with a finalizer, deleted by a client, or scaled away. */
START_TEST(a_pvc_outlives_a_pod_that_is_only_replaced)
{
    const char *pvc = "persistentvolumeclaims/default/data", *lock = "configmaps/default/lock";
    const char *set = workloads[WORKLOADS - 1].key;
    const int ending = _i / 2;
    const bool is_direct = _i % 2 == 0;
    put(set, workloads[WORKLOADS - 1].manifest);
    put(lock, "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'lock'}}");
    put(pvc, "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'data'},'spec':"
             "{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Mi'}}}}");
    store_mirror();
    add_owner(lock, chosen.key, chosen.as_owner.uid);
    add_owner(pvc, is_direct ? chosen.key : lock, get(is_direct ? chosen.key : lock).uid);
    settle();
    if (ending == 1)
        set_finalizers(json_pack("[s]", "example.com/f"));
    else if (ending == 2)
        delete_as(chosen.key, false, false);
    else if (ending == 3)
        put(set, APPS("StatefulSet", 0, "a:1"));
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < PEERS; i++)
            cluster_cut(&c, chosen.peer, i, ending < 2 && round == 0);
        cluster_run(&c, 40000);
    }
    if (ending == 1)
        set_finalizers(json_array());
    ck_assert(core_is_deleted(c.peers[0].core, chosen.key, chosen.as_owner.uid));
    ck_assert_int_eq(cluster_has(&c, 0, pvc), ending < 2);
    ck_assert_int_eq(cluster_has(&c, 0, lock), ending < 2 && !is_direct);
    ck_assert(ending >= 2 || !model_is_owned_by(get(pvc).body, chosen.as_owner.uid));
}
END_TEST

/* ---- Release and adoption */

START_TEST(a_released_pod_keeps_running_and_is_replaced)
{
    struct buf body = BUF_INIT;
    struct model_owner controller;
    put(workloads[_i].key, workloads[_i].manifest);
    choose_pod();
    json_t *pod = model_body_parse((struct bytes){chosen.mirror.data, chosen.mirror.size_bytes});
    json_object_del(json_object_get(pod, "metadata"), "labels");
    struct bytes after = {.data = NULL};
    char *text = model_dump_generated(pod, &after.size_bytes);
    after.data = (const uint8_t *)text;
    ck_assert_int_eq(model_pod_mirror_update(
                         (struct bytes){chosen.mirror.data, chosen.mirror.size_bytes}, after,
                         model_key_kind(workloads[_i].key), get(workloads[_i].key).body, &body),
                     MODEL_MIRROR_RELEASED);
    write_body(chosen.key, &body);
    settle();
    EXPECT_PODS(4, 4);
    ck_assert(!model_controller_of(get(chosen.key).body, &controller));
    delete_as(workloads[_i].key, false, false);
    settle();
    EXPECT_PODS(4, 1);
    delete_as(chosen.key, false, false);
    settle();
    EXPECT_PODS(4, 0);
    buf_fini(&chosen.mirror);
    json_decref(pod);
    mem_free(text);
}
END_TEST

START_TEST(a_replica_set_adopts_and_releases_a_pod)
{
    struct buf body = BUF_INIT;
    put("pods/default/p", POD("p", "w", ""));
    put(SET, APPS("ReplicaSet", 2, "a:1"));
    ck_assert(model_is_owned_by(get("pods/default/p").body, get(SET).uid));
    EXPECT_PODS(2, 2);
    expect_ready(SET, 2);
    json_t *pod = model_body_parse(get("pods/default/p").body);
    json_object_set_new(field_at(pod, "metadata.labels"), "app", json_string("other"));
    char *text = json_dumps(pod, JSON_COMPACT | JSON_SORT_KEYS);
    buf_append_text(&body, text);
    write_body("pods/default/p", &body);
    settle();
    ck_assert(!model_is_owned_by(get("pods/default/p").body, get(SET).uid));
    EXPECT_PODS(3, 3);
    expect_ready(SET, 2);
    put("pods/default/q", POD("q", "w", ""));
    put(SET, APPS("ReplicaSet", 0, "a:1"));
    ck_assert(!cluster_has(&c, 0, "pods/default/q"));
    EXPECT_PODS(4, 1);
    json_decref(pod);
    free(text);
}
END_TEST

START_TEST(a_deployment_replaces_the_pods_of_an_adopted_replica_set)
{
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    put(DEPLOYMENT,
        "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'w'},'spec':{"
        "'replicas':3,'minReadySeconds':20,'selector':{'matchLabels':{'app':'w'}}," TEMPLATE(
            "a:2", "") "}}");
    ck_assert(model_is_owned_by(get(SET).body, get(DEPLOYMENT).uid));
    EXPECT_PODS(4, 4); /* One pod of surge, which is not available yet. */
    cluster_run(&c, 80000);
    EXPECT_PODS(6, 3);
    ck_assert_int_eq(model_replicas_of(get(SET).body), 0);
    expect_ready(DEPLOYMENT, 3);
}
END_TEST

/* ---- Orphaning */

START_TEST(orphaned_pods_keep_running_and_are_adopted_again)
{
    put(workloads[_i].key, workloads[_i].manifest);
    store_mirror();
    delete_as(workloads[_i].key, true, false);
    settle();
    ck_assert(!cluster_has(&c, 0, workloads[_i].key));
    EXPECT_PODS(3, 3);
    if (_i >= ADOPTERS)
        return;
    put(workloads[_i].key, workloads[_i].manifest);
    EXPECT_PODS(3, 3);
    expect_ready(workloads[_i].key, 3);
    delete_as(workloads[_i].key, false, false);
    settle();
    settle();
    EXPECT_PODS(3, 0);
}
END_TEST

START_TEST(a_partitioned_node_orphans_its_pods_before_the_workload_is_gone)
{
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    cluster_cut(&c, 2, 0, true);
    cluster_cut(&c, 2, 1, true);
    delete_as(SET, true, false);
    cluster_run(&c, 700);
    cluster_cut(&c, 2, 0, false);
    cluster_cut(&c, 2, 1, false);
    cluster_run(&c, 20000);
    ck_assert(!cluster_has(&c, 0, SET));
    EXPECT_PODS(3, 3);
}
END_TEST

/* The isolated node completes the deletion only after the workload has been created again. */
START_TEST(a_node_that_orphans_late_spares_the_recreated_workload)
{
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    delete_as(SET, true, false);
    cluster_run(&c, 200);
    cluster_cut(&c, (size_t)_i + 1, 0, true);
    cluster_cut(&c, 2, 1, true);
    while (cluster_has(&c, 0, SET))
        cluster_run(&c, 10);
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    cluster_run(&c, 60000);
    cluster_cut(&c, (size_t)_i + 1, 0, false);
    cluster_cut(&c, 2, 1, false);
    cluster_run(&c, 60000);
    ck_assert(cluster_has(&c, 0, SET));
}
END_TEST

/* The peer misses the updates of the dependents, and then receives the tombstone. */
START_TEST(a_node_that_missed_the_orphaning_spares_the_workloads_dependents)
{
    char key[64], manifest[128];
    put(DEPLOYMENT, APPS("Deployment", 0, "a:1"));
    for (int i = 0; i < 9; i++) {
        TEXT_FORMAT(key, "configmaps/default/c%d", i);
        TEXT_FORMAT(manifest, "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'c%d'}}",
                    i);
        put(key, manifest);
        add_owner(key, DEPLOYMENT, get(DEPLOYMENT).uid);
    }
    settle();
    cluster_cut(&c, (size_t)_i + 1, 0, true);
    cluster_cut(&c, 2, 1, true);
    delete_as(DEPLOYMENT, true, false);
    while (cluster_has(&c, 0, DEPLOYMENT))
        cluster_run(&c, 1);
    cluster_cut(&c, (size_t)_i + 1, 0, false);
    cluster_cut(&c, 2, 1, false);
    settle();
    for (int i = 0; i < 9; i++) {
        TEXT_FORMAT(key, "configmaps/default/c%d", i);
        ck_assert(cluster_has(&c, 0, key));
    }
}
END_TEST

START_TEST(a_readopted_deployment_rolls_out_a_new_template)
{
    put(DEPLOYMENT, APPS("Deployment", 3, "a:1"));
    delete_as(DEPLOYMENT, true, false);
    settle();
    put(DEPLOYMENT, APPS("Deployment", 3, "a:1"));
    put(DEPLOYMENT, APPS("Deployment", 3, "a:2"));
    cluster_run(&c, 20000);
    EXPECT_PODS(6, 3);
    expect_ready(DEPLOYMENT, 3);
}
END_TEST

#define JOB(policy)                                                                                \
    "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'w'},"                               \
    "'spec':{" TEMPLATE("a:1", "'restartPolicy':'" policy "',") "}}"

START_TEST(the_orphaned_pod_of_a_finished_job_does_not_run_again)
{
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED}};
    put("jobs.batch/default/w", _i % 2 == 0 ? JOB("Never") : JOB("OnFailure"));
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core)) {
        memcpy(event.pod.pod_uid, assignment->pod_uid, 16);
        chosen.peer = assignment->node - c.peers[0].node;
        break;
    }
    cluster_step(&c, chosen.peer, &event);
    settle();
    delete_as("jobs.batch/default/w", true, false);
    settle();
    ck_assert(!cluster_has(&c, 0, "jobs.batch/default/w"));
    if (_i >= 2) { /* The node loses its disk. */
        cluster_kill(&c, chosen.peer);
        cluster_start(&c, chosen.peer);
    }
    cluster_run(&c, 30000);
    EXPECT_PODS(1, _i >= 2 ? 0 : 1);
}
END_TEST

/* The garbage collector's deletion changes nothing, so it must not wake the Job again. */
START_TEST(a_finished_job_that_waits_for_a_finalizer_leaves_the_nodes_idle)
{
    static const char job[] = "jobs.batch/default/w", owner[] = "configmaps/default/owner";
    put(owner, "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'owner'}}");
    put(job,
        "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'w','finalizers':['a.b/c']},"
        "'spec':{'activeDeadlineSeconds':20," TEMPLATE("a:1", "'restartPolicy':'Never',") "}}");
    add_owner(job, owner, get(owner).uid);
    delete_as(owner, false, false);
    cluster_run(&c, 30000); /* The Job passes its deadline while it is terminating. */
    for (size_t i = 0; i < PEERS; i++)
        c.peers[i].wakes = 0;
    settle();
    ck_assert(cluster_has(&c, 0, job));
    for (size_t i = 0; i < PEERS; i++)
        ck_assert_uint_lt(c.peers[i].wakes, 500);
}
END_TEST

/* ---- Several owners */

START_TEST(a_pod_with_another_owner_survives_its_workload)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    put("configmaps/default/keep",
        "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'keep'}}");
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    store_mirror();
    add_owner(chosen.key, "configmaps/default/keep", get("configmaps/default/keep").uid);
    delete_as(SET, false, _i == 1);
    settle();
    ck_assert(!cluster_has(&c, 0, SET));
    ck_assert_uint_eq(model_owners_of(get(chosen.key).body, owners), 1);
    EXPECT_PODS(3, 1);
}
END_TEST

START_TEST(an_owner_cycle_does_not_block_foreground_deletion)
{
    static const char *const keys[] = {"pods/default/a", "pods/default/b", "pods/default/c"};
    put(keys[0], POD("a", "x", ""));
    put(keys[1], POD("b", "x", ""));
    put(keys[2], POD("c", "x", ""));
    for (size_t i = 0; i < 3; i++)
        add_owner(keys[i], keys[(i + 2) % 3], get(keys[(i + 2) % 3]).uid);
    for (int i = 0; i <= _i; i++)
        delete_as(keys[i], false, true);
    settle();
    for (size_t i = 0; i < 3; i++)
        ck_assert(!cluster_has(&c, 0, keys[i]));
    EXPECT_PODS(3, 0);
}
END_TEST

/* ---- Standalone Pods */

/* A client repeats a deletion, or the garbage collector is faster. With `_i`, the UID is wrong. */
START_TEST(a_terminating_pod_can_be_deleted_by_its_uid)
{
    uint8_t uid[16];
    put("pods/default/p", POD("p", "p", ""));
    settle();
    memcpy(uid, get("pods/default/p").uid, sizeof(uid));
    uid[0] ^= (uint8_t)_i;
    c.pods_linger = true;
    delete_as("pods/default/p", false, false);
    settle();
    const struct event event = {.kind = EVENT_REQUEST,
                                .request = {.id = ++c.requests,
                                            .verb = CORE_DELETE,
                                            .key = "pods/default/p",
                                            .precondition_uid = uid}};
    cluster_step(&c, 0, &event);
    settle();
    ck_assert_int_eq(cluster_response(&c, c.requests)->code, _i ? ERROR_CONFLICT : ERROR_NONE);
}
END_TEST

START_TEST(a_pod_waits_for_its_gates_and_takes_updates_in_place)
{
    put("pods/default/p", POD("p", "x", "'schedulingGates':[{'name':'g'}],"));
    put("pods/default/q", POD("q", "x", "'schedulerName':'other',"));
    EXPECT_PODS(0, 0);
    put("pods/default/p", POD("p", "x", ""));
    EXPECT_PODS(1, 1);
    put("pods/default/p",
        POD("p", "x", "'activeDeadlineSeconds':900,'tolerations':[{'operator':'Exists'}],"));
    EXPECT_PODS(1, 1);
}
END_TEST

/* Chooses a pod, and appends its mirror with a new image, as if it belonged to SET. */
static void change_image(struct buf *ret_body)
{
    buf_auto_t after = BUF_INIT;
    choose_pod();
    buf_append_bytes(&after, bytes_of_buf(&chosen.mirror));
    strstr(buf_text(&after), "\"a:1\"")[3] = '2';
    ck_assert_int_eq(model_pod_mirror_update(bytes_of_buf(&chosen.mirror), bytes_of_buf(&after),
                                             &model_kind_replicaset, get(SET).body, ret_body),
                     MODEL_MIRROR_KEPT);
    buf_fini(&chosen.mirror);
}

START_TEST(the_pod_of_a_job_ignores_a_new_image)
{
    struct buf body = BUF_INIT;
    put(SET, APPS("ReplicaSet", 0, "a:1"));
    put("jobs.batch/default/w", workloads[3].manifest);
    change_image(&body);
    write_body(chosen.key, &body);
    settle();
    EXPECT_PODS(3, 3);
}
END_TEST

START_TEST(a_released_pod_takes_an_image_that_its_node_has_missed)
{
    struct buf mirror = BUF_INIT, body = BUF_INIT;
    put(SET, APPS("ReplicaSet", 3, "a:1"));
    change_image(&mirror);
    model_pod_mirror_release(bytes_of_buf(&mirror), get(SET).uid, &body);
    if (_i == 1) { /* The node has applied the image, and does not restart the pod again. */
        write_body(chosen.key, &mirror);
        settle();
    }
    write_body(chosen.key, &body);
    settle();
    EXPECT_PODS(4, 3); /* The ReplicaSet has adopted the Pod. */
    buf_fini(&mirror);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pod objects");
    TCase *tcase = tcase_create("pod objects");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_mirror_starts_nothing_and_its_deletion_replaces_the_pod, 0,
                        WORKLOADS);
    tcase_add_test(tcase, what_a_pod_owns_is_deleted_with_it);
    tcase_add_test(tcase, a_mirror_outlives_an_unreachable_node);
    tcase_add_loop_test(tcase, a_lost_pod_with_a_finalizer_terminates, 0, WORKLOADS);
    tcase_add_loop_test(tcase, a_pvc_outlives_a_pod_that_is_only_replaced, 0, 8);
    tcase_add_loop_test(tcase, a_partition_deletes_no_pvc_of_a_pod_with_a_finalizer, 0, 6);
    tcase_add_loop_test(tcase, a_released_pod_keeps_running_and_is_replaced, 0, ORPHANERS);
    tcase_add_test(tcase, a_replica_set_adopts_and_releases_a_pod);
    tcase_add_test(tcase, a_deployment_replaces_the_pods_of_an_adopted_replica_set);
    tcase_add_loop_test(tcase, orphaned_pods_keep_running_and_are_adopted_again, 0, ORPHANERS);
    tcase_add_test(tcase, a_partitioned_node_orphans_its_pods_before_the_workload_is_gone);
    tcase_add_test(tcase, a_readopted_deployment_rolls_out_a_new_template);
    tcase_add_loop_test(tcase, a_pod_with_another_owner_survives_its_workload, 0, 2);
    tcase_add_loop_test(tcase, an_owner_cycle_does_not_block_foreground_deletion, 0, 3);
    tcase_add_loop_test(tcase, a_terminating_pod_can_be_deleted_by_its_uid, 0, 2);
    tcase_add_test(tcase, a_pod_waits_for_its_gates_and_takes_updates_in_place);
    tcase_add_loop_test(tcase, the_orphaned_pod_of_a_finished_job_does_not_run_again, 0, 3);
    tcase_add_loop_test(tcase, a_node_that_orphans_late_spares_the_recreated_workload, 0, 2);
    tcase_add_loop_test(tcase, a_node_that_missed_the_orphaning_spares_the_workloads_dependents, 0,
                        2);
    tcase_add_test(tcase, a_finished_job_that_waits_for_a_finalizer_leaves_the_nodes_idle);
    tcase_add_test(tcase, the_pod_of_a_job_ignores_a_new_image);
    tcase_add_loop_test(tcase, a_released_pod_takes_an_image_that_its_node_has_missed, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
