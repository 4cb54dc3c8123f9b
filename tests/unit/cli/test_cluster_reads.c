/* Tests what a client reads on one node right after a write was acknowledged on another. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "shoal/coordinator.h"
#include "tests/unit/cli/cluster.h"

#define DEPLOYMENTS "/apis/apps/v1/namespaces/default/deployments"
#define BY_NAME     DEPLOYMENTS "?fieldSelector=metadata.name%3Dweb"
/* Longer than a write waits for all nodes and a get for a missing object, but too short to be
 * declared dead. */
#define DEAF_MS 450

static const char *const kinds[] = {"Deployment", "StatefulSet", "DaemonSet"};

/* The server adds defaults to these fields, and the template must still match its revision. */
static const char with_defaults[] =
    "serviceAccountName: default, volumes: [{name: a, configMap: {name: a, optional: true}}, "
    "{name: b}], "
    "initContainers: [{name: side, image: side, restartPolicy: Always, readinessProbe: {httpGet: "
    "{port: 80}}, resources: {limits: {cpu: 0.5}}, env: [{name: A, valueFrom: {fieldRef: "
    "{fieldPath: metadata.name}}}]}],";

/* Scales the workload from 1 to 2 replicas, and changes its image from web:2 to web:3. Returns a
 * node that has missed that write, and that remains deaf for a moment. */
static int update_unseen(const char *kind)
{
    APPLY(1, WORKLOAD(.kind = kind, .replicas = 1));
    /* The write waits for two of the nodes. */
    for (int node = 2; node <= NODES; node++) {
        cluster_run(3000);
        APPLY(1, WORKLOAD(.kind = kind, .replicas = 1, .image = "web:2"));
        SHOAL(node, "rollout status %s/web", kind);
        cluster_run(3000);
        nodes[node].deaf_until_boot_ms = cluster_boot_ms + DEAF_MS;
        APPLY(1, WORKLOAD(.kind = kind, .replicas = 2, .image = "web:3",
                          .spec = "minReadySeconds: 60,", .pod = with_defaults));
        if (strstr(SHOAL(node, "get %s -o json", kind), "web:3") == NULL)
            return node;
    }
    ck_abort_msg("no node has missed the write");
    return 0;
}

START_TEST(rollout_status_does_not_report_the_previous_version)
{
    const int node = update_unseen(kinds[_i]);
    EXPECT_MATCH(SHOAL(node, "rollout status %s/web --watch=false", kinds[_i]), "^Waiting for");
}
END_TEST

START_TEST(wait_does_not_accept_the_previous_version)
{
    const int node = update_unseen("Deployment");
    shoal_exits(1, node, NULL, "wait deployment/web --for condition=Available --timeout 1s");
}
END_TEST

START_TEST(undo_returns_to_the_version_before_the_write)
{
    const int node = update_unseen(kinds[_i]);
    SHOAL(node, "rollout undo %s/web", kinds[_i]);
    EXPECT_MATCH(
        SHOAL(1, "get %s/web -o jsonpath={.spec.template.spec.containers[0].image}", kinds[_i]),
        "^web:2");
}
END_TEST

#define REVISIONS(plural) "/apis/apps/v1/namespaces/default/" plural "?labelSelector=app%3Dweb"

/* Makes the requests of `kubectl rollout undo`, which restores the second newest revision. */
static const char *revisions_for_kubectl(int node, size_t kind)
{
    SHOAL(node, "get %s/web", kinds[kind]);
    return GET(node, kind == 0 ? REVISIONS("replicasets") : REVISIONS("controllerrevisions"), "");
}

START_TEST(kubectl_finds_the_revision_of_the_write)
{
    const int node = update_unseen(kinds[_i]);
    EXPECT_MATCH(revisions_for_kubectl(node, (size_t)_i), "web:3");
}
END_TEST

/* The revision of the restored template exists, but has yet to get the highest number. */
START_TEST(kubectl_finds_the_new_number_after_a_rollback)
{
    APPLY(1, WORKLOAD(.replicas = 1, .image = "web:1"));
    cluster_run(3000);
    for (int node = 2; node <= NODES; node++) {
        char number[64];
        APPLY(1, WORKLOAD(.replicas = 1, .image = "web:2"));
        cluster_run(3000);
        nodes[node].deaf_until_boot_ms = cluster_boot_ms + DEAF_MS;
        APPLY(1, WORKLOAD(.replicas = 1, .image = "web:1"));
        TEXT_FORMAT(number, "revision\":\"%d\"", 2 * node - 1);
        EXPECT_MATCH(revisions_for_kubectl(node, 0), number);
        cluster_run(3000);
    }
}
END_TEST

START_TEST(a_list_does_not_wait_long_for_a_deleted_revision)
{
    char name[64];
    APPLY(1, WORKLOAD(.replicas = 1, .image = "web:1"));
    cluster_run(3000);
    ck_assert_int_eq(sscanf(SHOAL(1, "get replicasets -o name"), "%63s", name), 1);
    APPLY(1, WORKLOAD(.replicas = 1, .image = "web:2"));
    cluster_run(3000);
    SHOAL(1, "delete %s", name);
    EXPECT_MATCH(revisions_for_kubectl(1, 0), "^HTTP/1.1 200.*may be missing.*web:2");
    const boot_ms_t other_boot_ms = cluster_boot_ms;
    EXPECT_MATCH(GET(1, REVISIONS("replicasets") "2", ""), "^HTTP/1.1 200");
    ck_assert_uint_le(cluster_boot_ms - other_boot_ms, 10);
    cluster_run(30000);
    const boot_ms_t later_boot_ms = cluster_boot_ms;
    EXPECT_MATCH(GET(1, REVISIONS("replicasets"), ""), "^HTTP/1.1 200");
    ck_assert_uint_le(cluster_boot_ms - later_boot_ms, 10);
}
END_TEST

START_TEST(the_history_ends_with_the_write)
{
    const int node = update_unseen("Deployment");
    EXPECT_MATCH(SHOAL(node, "rollout history deployment/web"), "web:3[^\n]*\n$");
}
END_TEST

/* kubectl uses the lists and watches for `rollout status` and `wait`. */
static const char *const urls[] = {
    DEPLOYMENTS "/web",
    DEPLOYMENTS "/web/status",
    DEPLOYMENTS "/web/scale",
    BY_NAME "&limit=500&resourceVersion=0",
    BY_NAME "&watch=true",
    BY_NAME "&watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan",
};

START_TEST(every_read_by_name_includes_the_write)
{
    const int node = update_unseen("Deployment");
    EXPECT_MATCH(GET(node, urls[_i], ""), "\"spec\":\\{[^{}]*\"replicas\":2");
}
END_TEST

static int coordinator(void)
{
    return (int)(core_coordinator(nodes[1].rig.core, "deployments/default/web") - RIG_NODE) + 1;
}

START_TEST(the_read_includes_the_write_after_its_coordinator_has_failed)
{
    const int node = update_unseen("Deployment");
    nodes[coordinator()].is_suspended = true;
    EXPECT_MATCH(GET(node, urls[0], ""), "web:3");
}
END_TEST

START_TEST(a_minority_serves_its_own_copy)
{
    const int node = update_unseen("Deployment");
    boot_ms_t began_boot_ms = cluster_boot_ms;
    nodes[node].side = 1;
    EXPECT_MATCH(GET(node, urls[0], ""), "^HTTP/1.1 200.*web:2");
    ck_assert_uint_le(cluster_boot_ms - began_boot_ms, 5010);
    began_boot_ms = cluster_boot_ms;
    EXPECT_MATCH(GET(node, urls[0], ""), "^HTTP/1.1 200.*web:2");
    ck_assert_uint_le(cluster_boot_ms - began_boot_ms, 210);
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("reads");
    tcase_add_loop_test(tcase, rollout_status_does_not_report_the_previous_version, 0, 3);
    tcase_add_test(tcase, wait_does_not_accept_the_previous_version);
    tcase_add_loop_test(tcase, undo_returns_to_the_version_before_the_write, 0, 3);
    tcase_add_loop_test(tcase, kubectl_finds_the_revision_of_the_write, 0, 3);
    tcase_add_test(tcase, kubectl_finds_the_new_number_after_a_rollback);
    tcase_add_test(tcase, a_list_does_not_wait_long_for_a_deleted_revision);
    tcase_add_test(tcase, the_history_ends_with_the_write);
    tcase_add_loop_test(tcase, every_read_by_name_includes_the_write, 0, ARRAY_LENGTH(urls));
    tcase_add_test(tcase, the_read_includes_the_write_after_its_coordinator_has_failed);
    tcase_add_test(tcase, a_minority_serves_its_own_copy);
    return cluster_main("cli/cluster_reads", tcase);
}
