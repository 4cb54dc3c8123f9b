/* Tests what a workload does with the Pods and ReplicaSets that it adopts (docs/adr/0183). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/object/adoption.h"
#include "model/object/finalizers.h"
#include "model/object/revision.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS       3
#define STATEFULSET "statefulsets.apps/default/w"
#define DAEMONSET   "daemonsets.apps/default/w"
#define DEPLOYMENT  "deployments.apps/default/w"
#define REPLICASET  "replicasets.apps/default/r"
#define REVISIONS   "controllerrevisions.apps/default/"
#define THREE       "'replicas':3,"
#define SPEC(image) "'spec':{" NO_WAIT ",'containers':[{'name':'c','image':'" image "'}]}"
#define POD(name, a)                                                                               \
    "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'" name "'," a "}," SPEC("a:1") "}"
#define LABELS "'labels':{'app':'w'}"
#define NAMED(kind, name, fields, image)                                                           \
    "{'apiVersion':'apps/v1','kind':'" kind "','metadata':{'name':'" name "'," LABELS "},"         \
    "'spec':{" fields "'selector':{'matchLabels':{'app':'w'}},'template':{'metadata':{" LABELS     \
    "}," SPEC(image) "}}}"
#define APPS(kind, fields, image) NAMED(kind, "w", fields, image)

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 15000);
}

static void teardown(void)
{
    for (size_t i = 0; i < PEERS; i++)
        if (c.peers[i].core != NULL)
            core_validate(c.peers[i].core);
    cluster_fini(&c);
}

/* In a manifest, single quotes stand for double quotes. The caller frees the result. */
static char *canonical(const char *manifest)
{
    struct error error = ERROR_INIT;
    char *text = mem_strdup(manifest), *body = NULL;
    size_t size_bytes = 0;
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    json_decref(json);
    mem_free(text);
    return body;
}

static void submit(const char *key, const char *manifest)
{
    char *body = canonical(manifest);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    mem_free(body);
}

static void put(const char *key, const char *manifest)
{
    submit(key, manifest);
    cluster_run(&c, 10000);
}

static void delete_as(const char *key, bool orphans)
{
    const struct core_request request = {
        .id = ++c.requests, .verb = CORE_DELETE, .key = key, .orphans = orphans};
    cluster_step(&c, 0, &(struct event){.kind = EVENT_REQUEST, .request = request});
    cluster_run(&c, 10000);
    ck_assert(!cluster_has(&c, 0, key));
}

static struct store_object get(const char *key)
{
    return existing_object(c.peers[0].core, key);
}

static size_t objects_count(const char *prefix)
{
    size_t count = 0;
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, prefix)
        ++count;
    return count;
}

static int64_t status_of(const char *key, const char *field)
{
    json_t *status = core_workload_status(c.peers[0].core, get(key).uid);
    int64_t number = field_number(status, field, 0);
    json_decref(status);
    return number;
}

static uint64_t started_count(void)
{
    return c.peers[0].pods_started + c.peers[1].pods_started + c.peers[2].pods_started;
}

static size_t running_count(void)
{
    return c.peers[0].pods_count + c.peers[1].pods_count + c.peers[2].pods_count;
}

#define EXPECT_PODS(started, running)                                                              \
    ck_assert_msg(started_count() == (started) && running_count() == (running),                    \
                  "%llu started, %zu running", (unsigned long long)started_count(),                \
                  running_count())

static void orphan_statefulset(void)
{
    put(STATEFULSET, APPS("StatefulSet", THREE, "a:1"));
    delete_as(STATEFULSET, true);
    EXPECT_PODS(3, 3);
}

/* ---- StatefulSets and DaemonSets */

static const struct {
    const char *key, *manifest, *changed, *ready, *updated;
} sets[] = {
    {STATEFULSET, APPS("StatefulSet", THREE, "a:1"), APPS("StatefulSet", THREE, "a:2"),
     "readyReplicas", "updatedReplicas"},
    {DAEMONSET, APPS("DaemonSet", "", "a:1"), APPS("DaemonSet", "", "a:2"), "numberReady",
     "updatedNumberScheduled"},
};

START_TEST(a_recreated_set_adopts_its_pods_and_its_history)
{
    put(sets[_i].key, sets[_i].changed);
    put(sets[_i].key, sets[_i].manifest);
    for (int round = 0; round < 2; round++) {
        delete_as(sets[_i].key, true);
        cluster_run(&c, 40000); /* Longer than a lease. */
        ck_assert_uint_eq(objects_count("pods/"), 3);
        put(sets[_i].key, sets[_i].manifest);
        EXPECT_PODS(6, 3);
        ck_assert_int_eq(status_of(sets[_i].key, sets[_i].ready), 3);
        ck_assert_int_eq(status_of(sets[_i].key, sets[_i].updated), 3);
        ck_assert_uint_eq(objects_count(REVISIONS), 2);
    }
    delete_as(sets[_i].key, false);
    EXPECT_PODS(6, 0);
    ck_assert_uint_eq(objects_count(REVISIONS), 0);
}
END_TEST

START_TEST(a_set_replaces_outdated_adopted_pods_one_at_a_time)
{
    put(sets[_i].key, sets[_i].manifest);
    delete_as(sets[_i].key, true);
    submit(sets[_i].key, sets[_i].changed);
    for (int ms = 0; ms < 15000; ms++) {
        cluster_run(&c, 1);
        ck_assert_msg(running_count() == 2 || running_count() == 3, "%zu run", running_count());
    }
    EXPECT_PODS(6, 3);
    ck_assert_int_eq(status_of(sets[_i].key, sets[_i].updated), 3);
    ck_assert_uint_eq(objects_count("pods/"), 0);
}
END_TEST

START_TEST(a_daemon_set_surges_beside_an_adopted_pod)
{
    put(DAEMONSET, APPS("DaemonSet", "", "a:1"));
    delete_as(DAEMONSET, true);
    submit(DAEMONSET,
           APPS("DaemonSet",
                "'updateStrategy':{'rollingUpdate':{'maxSurge':1,'maxUnavailable':0}},", "a:2"));
    for (int ms = 0; ms < 15000; ms++) {
        cluster_run(&c, 1);
        ck_assert_uint_ge(running_count(), 3);
    }
    EXPECT_PODS(6, 3);
}
END_TEST

START_TEST(the_update_strategy_applies_to_adopted_pods)
{
    orphan_statefulset();
    put(STATEFULSET, APPS("StatefulSet", THREE "'updateStrategy':{'type':'OnDelete'},", "a:2"));
    EXPECT_PODS(3, 3);
    ck_assert_int_eq(status_of(STATEFULSET, "updatedReplicas"), 0);
    put(STATEFULSET,
        APPS("StatefulSet", THREE "'updateStrategy':{'rollingUpdate':{'partition':2}},", "a:2"));
    EXPECT_PODS(4, 3);
    ck_assert(cluster_has(&c, 0, "pods/default/w-1") && !cluster_has(&c, 0, "pods/default/w-2"));
    delete_as("pods/default/w-0", false);
    EXPECT_PODS(5, 3);
}
END_TEST

START_TEST(a_scale_down_waits_for_each_adopted_pod_to_exit)
{
    orphan_statefulset();
    c.pods_linger = true;
    put(STATEFULSET, APPS("StatefulSet", "'replicas':1,", "a:1"));
    ck_assert(cluster_has(&c, 0, "pods/default/w-1") && !cluster_has(&c, 0, "pods/default/w-2"));
    put(STATEFULSET, APPS("StatefulSet", THREE, "a:1"));
    EXPECT_PODS(3, 3); /* The name w-2 is still in use. */
}
END_TEST

/* The isolated node must stop its pods before their replacements start. */
START_TEST(an_orphaned_pod_keeps_its_lease)
{
    orphan_statefulset();
    const size_t isolated_count = c.peers[2].pods_count;
    ck_assert_uint_gt(isolated_count, 0);
    cluster_cut(&c, 2, 0, true);
    cluster_cut(&c, 2, 1, true);
    submit(STATEFULSET, APPS("StatefulSet", THREE "'podManagementPolicy':'Parallel',", "a:1"));
    for (int ms = 0; ms < 80000; ms += 10) {
        if (ms == 40000) {
            EXPECT_PODS(3 + isolated_count, 3);
            cluster_cut(&c, 2, 0, false);
            cluster_cut(&c, 2, 1, false);
        }
        cluster_run(&c, 10);
        ck_assert_uint_le(running_count(), 3);
    }
    EXPECT_PODS(3 + isolated_count, 3);
    ck_assert_uint_eq(objects_count("pods/"), 3 - isolated_count);
}
END_TEST

START_TEST(a_stateful_set_waits_for_a_name_and_adopts_only_its_own_names)
{
    put("pods/default/w-0", POD("w-0", "'labels':{'app':'other'}"));
    put("pods/default/w-x", POD("w-x", LABELS));
    put(STATEFULSET, APPS("StatefulSet", "", "a:1"));
    EXPECT_PODS(2, 2);
    ck_assert(!model_is_owned_by(get("pods/default/w-x").body, get(STATEFULSET).uid));
    delete_as("pods/default/w-0", false);
    EXPECT_PODS(3, 2);
    ck_assert_int_eq(status_of(STATEFULSET, "readyReplicas"), 1);
}
END_TEST

#define CLAIMS(size)                                                                               \
    "'persistentVolumeClaimRetentionPolicy':{'whenDeleted':'Delete','whenScaled':'Delete'},"       \
    "'volumeClaimTemplates':[{"                                                                    \
    "'metadata':{'name':'d'},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{"    \
    "'storage':'" size "'}}}}],"

START_TEST(orphaned_pods_keep_their_claims_under_other_templates)
{
    static const char claim[] = "persistentvolumeclaims/default/d-w-1";
    uint8_t uid[16];
    put(STATEFULSET, APPS("StatefulSet", THREE CLAIMS("1Mi"), "a:1"));
    EXPECT_PODS(3, 3);
    memcpy(uid, get(claim).uid, sizeof(uid));
    delete_as(STATEFULSET, true);
    put(STATEFULSET, APPS("StatefulSet", THREE CLAIMS("2Mi"), "a:1"));
    EXPECT_PODS(3, 3);
    ck_assert(memcmp(get(claim).uid, uid, sizeof(uid)) == 0);
    ck_assert(model_is_owned_by(get(claim).body, get(STATEFULSET).uid));
    ck_assert_int_eq(status_of(STATEFULSET, "updatedReplicas"), 3);
}
END_TEST

/* ---- Deployments and CronJobs */

START_TEST(a_deployment_takes_a_replica_set_of_its_template_as_its_revision)
{
    if (_i == 0) {
        put(REPLICASET, NAMED("ReplicaSet", "r", THREE, "a:1"));
    } else {
        put("deployments.apps/default/old", NAMED("Deployment", "old", THREE, "a:1"));
        delete_as("deployments.apps/default/old", true);
    }
    put(DEPLOYMENT, APPS("Deployment", THREE, "a:1"));
    EXPECT_PODS(3, 3);
    ck_assert_uint_eq(objects_count("replicasets.apps/"), 1);
    ck_assert_int_eq(status_of(DEPLOYMENT, "updatedReplicas"), 3);
    ck_assert_int_eq(status_of(DEPLOYMENT, "revision"), 1);
    put(DEPLOYMENT, APPS("Deployment", "'replicas':4,", "a:1"));
    EXPECT_PODS(4, 4);
    ck_assert_uint_eq(objects_count("replicasets.apps/"), 2); /* The owner of the fourth pod. */
    put(DEPLOYMENT, APPS("Deployment", "'replicas':4,", "a:2"));
    EXPECT_PODS(8, 4);
}
END_TEST

#define UNLABELED(kind, name)                                                                      \
    "{'apiVersion':'apps/v1','kind':'" kind "','metadata':{'name':'" name "'},'spec':{" THREE      \
    "'selector':{'matchExpressions':[{'key':'x','operator':'DoesNotExist'}]},"                     \
    "'template':{" SPEC("a:1") "}}}"

START_TEST(a_template_without_metadata_is_current_too)
{
    put(REPLICASET, UNLABELED("ReplicaSet", "r"));
    put(DEPLOYMENT, UNLABELED("Deployment", "w"));
    EXPECT_PODS(3, 3);
    ck_assert_int_eq(status_of(DEPLOYMENT, "updatedReplicas"), 3);
}
END_TEST

/* Each has 90 KB, but takes as long to parse as a typical object of several times that size. */
static void put_dense_replica_sets(size_t count)
{
    buf_auto_t args = BUF_INIT;
    for (int i = 1; i < 30000; i++)
        buf_append_text(&args, ",''");
    for (size_t i = 0; i < count; i++) {
        buf_auto_t key = BUF_INIT, manifest = BUF_INIT;
        buf_printf(&key, "replicasets.apps/default/r%zu", i);
        buf_printf(
            &manifest,
            NAMED("ReplicaSet", "r%zu", "'replicas':1,", "a:1','args':[''%s],'workingDir':'/"), i,
            buf_text(&args));
        put(buf_text(&key), buf_text(&manifest));
    }
}

START_TEST(large_replica_sets_are_adopted_and_scaled_down_over_several_steps)
{
    size_t adopted_count = 0;
    put_dense_replica_sets(4);
    submit(DEPLOYMENT, APPS("Deployment", "'replicas':1,", "a:2"));
    for (int ms = 0; ms < 1000 && adopted_count == 0; ms++) {
        CORE_OBJECTS_FOREACH (object, c.peers[0].core, "replicasets.apps/default/r") {
            struct model_owner owner;
            adopted_count += model_controller_of(object->body, &owner);
        }
        cluster_run(&c, 1);
    }
    ck_assert_uint_eq(adopted_count, 1);
    cluster_run(&c, 20000);
    EXPECT_PODS(5, 1);
}
END_TEST

static size_t failed_writes_count;

static void count_failed_writes(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++)
        failed_writes_count += effects->items[i].kind == EFFECT_TRACE &&
                               bytes_have_prefix(effects->items[i].text, "a controller's write");
}

/* The ReplicaSet has no room for an owner, and each attempt uses up the budget of a run. */
START_TEST(a_failed_write_of_a_large_object_is_retried_slowly)
{
    char *set = canonical(NAMED("ReplicaSet", "r", "'replicas':0,", "a:1','workingDir':'/@"));
    const char *mark = strchr(set, '@');
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "%.*s%0*d%s", (int)(mark - set), set,
               (int)(WIRE_OBJECT_BODY_BYTES_MAX - strlen(set)), 0, mark + 1);
    mem_free(set);
    cluster_write(&c, 0, CORE_APPLY, REPLICASET, buf_text(&body), CORE_ACK_LOCAL, 0);
    put(DEPLOYMENT, APPS("Deployment", "'replicas':0,", "a:2"));
    failed_writes_count = 0;
    c.step_ended = count_failed_writes;
    for (c.watched = 0; c.watched < PEERS; c.watched++)
        cluster_run(&c, 6000);
    ck_assert_uint_ge(failed_writes_count, 1);
    ck_assert_uint_le(failed_writes_count, 2 * PEERS);
}
END_TEST

START_TEST(a_cron_job_orphans_its_running_job)
{
    put("cronjobs.batch/default/w",
        "{'apiVersion':'batch/v1','kind':'CronJob','metadata':{'name':'w'},'spec':{'schedule':'* * "
        "* * *','concurrencyPolicy':'Forbid','jobTemplate':{'spec':{'template':{'spec':{"
        "'restartPolicy':'Never','containers':[{'name':'c','image':'a:1'}]}}}}}}");
    cluster_run(&c, 60000);
    EXPECT_PODS(1, 1);
    delete_as("cronjobs.batch/default/w", true);
    cluster_run(&c, 60000);
    EXPECT_PODS(1, 1);
    ck_assert_uint_eq(objects_count("jobs.batch/"), 1);
}
END_TEST

START_TEST(gaps_between_slots_leave_no_room_beside_old_replicas)
{
    c.pods_stay_unready = true;
    put(DEPLOYMENT, APPS("Deployment", "'replicas':2,", "a:2"));
    c.pods_stay_unready = false;
    put(DEPLOYMENT, APPS("Deployment", THREE, "a:2"));
    put(DEPLOYMENT, APPS("Deployment", "'paused':true,'replicas':1,", "a:2")); /* Keeps slot 2. */
    put(REPLICASET, NAMED("ReplicaSet", "r", "'replicas':2,", "a:1"));
    put(DEPLOYMENT, APPS("Deployment", "'paused':true," THREE, "a:2"));
    EXPECT_PODS(5, 3);
}
END_TEST

START_TEST(a_smaller_set_keeps_the_claim_of_a_pod_that_it_has_not_adopted)
{
    struct model_key owner;
    buf_auto_t body = BUF_INIT;
    put(STATEFULSET, APPS("StatefulSet", THREE CLAIMS("1Mi"), "a:1"));
    delete_as(STATEFULSET, true);
    put("configmaps/default/o", "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'o'}}");
    ck_assert(model_key_parse("configmaps/default/o", &owner));
    model_add_owner(get("pods/default/w-2").body, &owner, get("configmaps/default/o").uid, &body);
    cluster_write(&c, 0, CORE_APPLY, "pods/default/w-2", buf_text(&body), CORE_ACK_LOCAL, 0);
    put(STATEFULSET, APPS("StatefulSet", "'replicas':1," CLAIMS("1Mi"), "a:1"));
    EXPECT_PODS(3, 2);
    ck_assert(!cluster_has(&c, 0, "persistentvolumeclaims/default/d-w-1"));
    ck_assert(!model_deletion_of(get("persistentvolumeclaims/default/d-w-2").body).marked);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("adoption");
    TCase *tcase = tcase_create("adoption");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_recreated_set_adopts_its_pods_and_its_history, 0, 2);
    tcase_add_loop_test(tcase, a_set_replaces_outdated_adopted_pods_one_at_a_time, 0, 2);
    tcase_add_test(tcase, a_daemon_set_surges_beside_an_adopted_pod);
    tcase_add_test(tcase, the_update_strategy_applies_to_adopted_pods);
    tcase_add_test(tcase, a_scale_down_waits_for_each_adopted_pod_to_exit);
    tcase_add_test(tcase, an_orphaned_pod_keeps_its_lease);
    tcase_add_test(tcase, a_stateful_set_waits_for_a_name_and_adopts_only_its_own_names);
    tcase_add_test(tcase, orphaned_pods_keep_their_claims_under_other_templates);
    tcase_add_loop_test(tcase, a_deployment_takes_a_replica_set_of_its_template_as_its_revision, 0,
                        2);
    tcase_add_test(tcase, a_template_without_metadata_is_current_too);
    tcase_add_test(tcase, large_replica_sets_are_adopted_and_scaled_down_over_several_steps);
    tcase_add_test(tcase, a_failed_write_of_a_large_object_is_retried_slowly);
    tcase_add_test(tcase, a_cron_job_orphans_its_running_job);
    tcase_add_test(tcase, gaps_between_slots_leave_no_room_beside_old_replicas);
    tcase_add_test(tcase, a_smaller_set_keeps_the_claim_of_a_pod_that_it_has_not_adopted);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
