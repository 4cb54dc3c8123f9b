/* Tests that finished Jobs cost nothing, and do not prevent healing (docs/adr/0264). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/load.h"
#include "shoal/quotas.h"
#include "store/count.h"
#include "tests/unit/core/step/cluster.h"

#define POD_SPEC "containers: [{name: c, image: i}]"

static struct cluster c;

static void start(size_t objects_max, size_t assignments_max)
{
    cluster_init(&c, 4, 1000); /* The last peer joins later, if at all. */
    c.pods_run = true;
    for (size_t i = 0; i < 3; i++) {
        c.peers[i].objects_max = objects_max;
        c.peers[i].assignments_max = assignments_max;
        cluster_start(&c, i);
    }
    cluster_agree(&c, 10000);
    cluster_run(&c, 20000);
}

static void end(void)
{
    cluster_fini(&c);
}

static bool apply(const char *key, const char *text)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, 0, CORE_APPLY, key, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    cluster_run(&c, 100);
    return cluster_has(&c, 0, key);
}

static bool apply_job(unsigned number, const char *fields)
{
    char key[64], text[512];
    TEXT_FORMAT(key, "jobs.batch/default/j%u", number);
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: Job, metadata: {name: j%u}, spec: {%s template: "
                "{spec: {restartPolicy: Never, " POD_SPEC "}}}}",
                number, fields);
    return apply(key, text);
}

static void apply_deployment(void)
{
    ck_assert(apply(
        "deployments.apps/default/d",
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}, spec: {replicas: 3, "
        "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {" POD_SPEC
        "}}}}"));
}

static void finish_job_pods(enum wire_assignment_state state)
{
    for (size_t i = 0; i < 3; i++) {
        struct peer *peer = &c.peers[i];
        for (size_t j = peer->pods_count; j-- > 0;) {
            struct event event = {.kind = EVENT_POD_STATUS, .pod.state = state};
            memcpy(event.pod.pod_uid, peer->pods[j].uid, 16);
            if (!bytes_have_prefix(
                    core_assignment_of_pod(peer->core, event.pod.pod_uid)->workload_key, "jobs"))
                continue;
            peer->pods[j] = peer->pods[--peer->pods_count];
            cluster_step(&c, i, &event);
        }
    }
    cluster_run(&c, 100);
}

static void run_jobs(unsigned count)
{
    for (unsigned i = 0; i < count && apply_job(i, ""); i++)
        finish_job_pods(WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    cluster_run(&c, 5000);
}

static unsigned pods_in(size_t peer, enum wire_assignment_state state)
{
    unsigned counts[16] = {0};
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[peer].core))
        counts[assignment->state]++;
    return counts[state];
}

static uint64_t reconciles(size_t peer)
{
    struct core_stats stats;
    core_stats(c.peers[peer].core, &stats);
    return stats.workload_reconciles;
}

START_TEST(finished_jobs_are_not_reconciled_for_other_changes)
{
    start(0, 0);
    for (unsigned i = 0; i < 60; i++) {
        ck_assert(apply_job(i, "activeDeadlineSeconds: 2,"));
        finish_job_pods(_i == 0 ? WIRE_ASSIGNMENT_STATE_SUCCEEDED : WIRE_ASSIGNMENT_STATE_FAILED);
    }
    cluster_run(&c, 30000);
    const uint64_t before = reconciles(0);
    cluster_kill(&c, 2);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(reconciles(0), before);
}
END_TEST

START_TEST(the_mirrors_of_finished_pods_are_not_reconciled_either)
{
    start(0, 0);
    ck_assert(apply_job(0, "parallelism: 40, completions: 40,")); /* Ten pods have to wait. */
    for (int i = 0; i < 3; i++) {
        cluster_run(&c, 20000);
        finish_job_pods(WIRE_ASSIGNMENT_STATE_SUCCEEDED);
    }
    ck_assert_uint_eq(pods_in(0, WIRE_ASSIGNMENT_STATE_SUCCEEDED), 40);
    const uint64_t before = reconciles(0);
    cluster_start(&c, 3);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(reconciles(0), before);
    const struct store *store = core_store(c.peers[3].core);
    const uint64_t settled = reconciles(3);
    uint64_t holder = 0;
    STORE_OBJECTS_FOREACH (mirror, store, "pods/")
        holder = store_assignment_of_pod(store, mirror->uid)->node;
    cluster_kill(&c, holder - c.peers[0].node);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(reconciles(3), settled);
    ck_assert_uint_eq(store_count_objects(store, "pods/", 99), 10);
    /* They are deleted once their node is gone for good. */
    char key[CORE_REMOVAL_KEY_BYTES];
    cluster_write(&c, 3, CORE_APPLY, core_removal_key(holder, key), "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 20000);
    ck_assert_uint_lt(store_count_objects(store, "pods/", 99), 10);
}
END_TEST

START_TEST(replicas_heal_at_the_limits)
{
    start(_i == 0 ? 40 : 0, _i == 1 ? 24 : 0);
    apply_deployment();
    run_jobs(40);
    ck_assert_uint_le(pods_in(0, WIRE_ASSIGNMENT_STATE_SUCCEEDED), 21);
    ck_assert_uint_gt(c.peers[2].pods_count, 0);
    cluster_kill(&c, 2);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(c.peers[0].pods_count + c.peers[1].pods_count, 3);
    for (size_t i = 0; i < 2; i++)
        ck_assert_uint_eq(pods_in(i, WIRE_ASSIGNMENT_STATE_RUNNING), 3);
}
END_TEST

static uint64_t usage_of(enum limit limit)
{
    struct limits limits = {.of = {{0}}};
    core_measure_workload_limits(c.peers[0].core, &limits);
    return limits.of[limit].used;
}

START_TEST(the_limit_on_replicas_ignores_jobs)
{
    start(0, 0);
    apply_deployment();
    ck_assert(apply_job(1, "completions: 9,"));
    ck_assert_uint_eq(usage_of(LIMIT_REPLICAS), 3);
}
END_TEST

START_TEST(a_quota_counts_finished_jobs_without_reading_them)
{
    start(0, 0);
    ck_assert(apply(
        "resourcequotas/default/q",
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {pods: '9'}}}"));
    const uint64_t empty_bytes = usage_of(LIMIT_NAMESPACE_QUOTA_BYTES);
    run_jobs(5);
    ck_assert_uint_eq(usage_of(LIMIT_NAMESPACE_QUOTA_BYTES), empty_bytes);
    ck_assert(apply_job(5, ""));
    cluster_run(&c, 1000); /* Its pod counts once it has started. */
    ck_assert_uint_gt(usage_of(LIMIT_NAMESPACE_QUOTA_BYTES), empty_bytes);
    json_auto_t *quota = json_pack("{s:{s:s}, s:{s:{s:s, s:s}}}", "metadata", "namespace",
                                   "default", "spec", "hard", "pods", "9", "count/jobs.batch", "9");
    json_auto_t *used = core_quota_usage(c.peers[0].core, NULL, quota);
    ck_assert_int_eq(json_integer_value(json_object_get(used, "pods")), 1000);
    ck_assert_int_eq(json_integer_value(json_object_get(used, "count/jobs.batch")), 6000);
}
END_TEST

static void restore_assignments(struct core *core)
{
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core)) {
        buf_auto_t encoded = BUF_INIT;
        wire_assignment_encode(assignment, &encoded);
        if (!(assignment->node != c.peers[2].node ||
              core_restore(core, EFFECT_TABLE_ASSIGNMENT, (struct bytes){assignment->pod_uid, 16},
                           bytes_of_buf(&encoded), &ERROR_INIT) == 0))
            break;
    }
}

START_TEST(peers_keep_the_finished_pods_of_a_restarted_node)
{
    start(0, 0);
    run_jobs(300);
    cluster_kill(&c, 2);
    c.watched = 2;
    c.restores = restore_assignments;
    cluster_start(&c, 2);
    for (int i = 0; i < 400; i++) {
        cluster_run(&c, 100);
        ck_assert_uint_eq(pods_in(0, WIRE_ASSIGNMENT_STATE_SUCCEEDED), 300);
    }
    ck_assert_uint_eq(pods_in(2, WIRE_ASSIGNMENT_STATE_SUCCEEDED), 300);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/finished");
    TCase *tcase = tcase_create("finished");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_loop_test(tcase, finished_jobs_are_not_reconciled_for_other_changes, 0, 2);
    tcase_add_test(tcase, the_mirrors_of_finished_pods_are_not_reconciled_either);
    tcase_add_loop_test(tcase, replicas_heal_at_the_limits, 0, 2);
    tcase_add_test(tcase, the_limit_on_replicas_ignores_jobs);
    tcase_add_test(tcase, a_quota_counts_finished_jobs_without_reading_them);
    tcase_add_test(tcase, peers_keep_the_finished_pods_of_a_restarted_node);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
