/* Tests where replicas run, and how the commands explain it. */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "tests/unit/cli/cluster.h"

static const char *const apps[] = {"a", "b", "c", "d", "e"};

/* Returns the largest number of the app's Ready pods on one node. */
static int most_together(const char *app)
{
    int most = 0;
    for (int n = 1; n <= NODES; n++) {
        const int count = ready_pods(1, app, n);
        most = count > most ? count : most;
    }
    return most;
}

START_TEST(replicas_go_up_and_down)
{
    static const int counts[] = {3, 12, 1, 0};
    for (size_t i = 0; i < ARRAY_LENGTH(counts); i++) {
        APPLY(2, WORKLOAD(.replicas = counts[i]));
        cluster_run(3000);
        ck_assert_int_eq(ready_pods(4, NULL, 0), counts[i]);
    }
    EXPECT_MATCH(SHOAL(4, "get pods"), "^No ");
}
END_TEST

START_TEST(replicas_are_on_different_nodes_also_after_a_failure)
{
    for (int i = 0; i < 3; i++)
        APPLY(i + 1, WORKLOAD(.name = apps[i], .replicas = 4));
    cluster_run(100); /* Too short for rebalancing to correct the placement. */
    ck_assert_int_eq(ready_pods(1, NULL, 0), 12);
    for (int i = 0; i < 3; i++)
        ck_assert_int_eq(most_together(apps[i]), 1);
    ck_assert_int_gt(ready_pods(1, NULL, 5), 0);
    nodes[5].is_suspended = true;
    cluster_run(5000);
    for (int i = 0; i < 3; i++)
        for (int n = 1; n < 5; n++)
            ck_assert_int_eq(ready_pods(1, apps[i], n), 1);
}
END_TEST

START_TEST(a_node_that_comes_back_gets_work)
{
    nodes[5].is_suspended = true;
    for (int i = 0; i < 5; i++)
        APPLY(1, WORKLOAD(.name = apps[i], .replicas = 4));
    cluster_run(10000);
    ck_assert_int_eq(ready_pods(1, NULL, 0), 20);
    nodes[5].is_suspended = false;
    cluster_run(20000);
    ck_assert_int_eq(ready_pods(1, NULL, 0), 20);
    ck_assert_int_ge(ready_pods(1, NULL, 5), 3);
    ck_assert_int_le(ready_pods(1, NULL, 5), 5);
}
END_TEST

START_TEST(pods_that_must_be_apart_wait_with_the_reason)
{
    APPLY(
        2,
        WORKLOAD(.replicas = 6,
                 .pod =
                     "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
                     "[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: "
                     "web}}}]}},"));
    cluster_run(20000);
    ck_assert_int_eq(ready_pods(1, NULL, 0), 5);
    ck_assert_int_eq(most_together("web"), 1);
    EXPECT_MATCH(SHOAL(4, "describe deployment web"),
                 "podAntiAffinity: a conflicting pod has the same kubernetes.io/hostname");
    MEM_AUTO char *why = mem_strdup(SHOAL(4, "why web"));
    EXPECT_MATCH(
        why, "Replica .*\nNODE +VERDICT.*\nn3 +podAntiAffinity.*Next: the pod starts as soon as");
    ck_assert_str_eq(SHOAL(1, "why deployment/web"), why);
    EXPECT_MATCH(SHOAL(5, "events"), "podAntiAffinity");
    EXPECT_MATCH(SHOAL(3, "get pods --field-selector status.phase=Pending -o name"),
                 "^pod/[^\n]*\n$");
    const char *running = SHOAL(1, "get pods --field-selector status.phase=Running -o name");
    EXPECT_MATCH(SHOAL(1, "why %.*s", (int)strcspn(running, "\n"), running),
                 "runs the pod.*Next: the pod stays; if it had to leave n[1-5]");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "why nobody"),
                 "namespace default has no pod or workload named nobody");
}
END_TEST

START_TEST(a_pod_that_fits_nowhere_says_why)
{
    APPLY(1, "{apiVersion: v1, kind: Pod, metadata: {name: huge}, spec: {containers: [{name: main, "
             "image: 'web:1', resources: {requests: {cpu: 900}}}]}}");
    cluster_run(3000);
    EXPECT_MATCH(SHOAL(3, "describe pod huge"), "not enough cpu");
    EXPECT_MATCH(SHOAL(1, "get pod huge -o jsonpath={.status.phase}"), "^Pending");
    SHOAL(1, "delete pod huge");
    APPLY(1, WORKLOAD(.replicas = 10, .cpu = "900"));
    cluster_run(10000);
    /* This is the request of `kubectl get pods`. */
    EXPECT_MATCH(GET(2, "/api/v1/namespaces/default/pods?limit=500",
                     "Accept: application/json;as=Table;v=v1;g=meta.k8s.io\r\n"),
                 "Warning: 299 [^\n]*deployment default/web has unscheduled pods: [^\n]*cpu");
}
END_TEST

/* Each node has capacity for one of these pods. */
START_TEST(an_important_pod_takes_the_place_of_another)
{
    APPLY(1, "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: important}, "
             "value: 1000}");
    APPLY(1, WORKLOAD(.replicas = 5, .cpu = "5"));
    SHOAL(1, "rollout status deployment/web");
    APPLY(3, WORKLOAD(.name = "urgent", .replicas = 2, .cpu = "5",
                      .pod = "priorityClassName: important,"));
    cluster_run(15000);
    ck_assert_int_eq(ready_pods(2, "urgent", 0), 2);
    ck_assert_int_eq(ready_pods(2, "web", 0), 3);
    EXPECT_MATCH(SHOAL(4, "why web"), "not enough cpu");
    SHOAL(1, "delete deployment urgent");
    cluster_run(15000);
    ck_assert_int_eq(ready_pods(1, "web", 0), 5);
    shoal_exits(1, 1, NULL, "delete priorityclass system-node-critical");
    SHOAL(1, "delete priorityclass important");
}
END_TEST

START_TEST(any_pod_takes_the_place_of_a_preemptible_one)
{
    APPLY(1, WORKLOAD(.replicas = 5, .cpu = "5", .pod = "priorityClassName: shoal-preemptible,"));
    SHOAL(1, "rollout status deployment/web");
    APPLY(3, WORKLOAD(.name = "plain", .replicas = 2, .cpu = "5"));
    cluster_run(15000);
    ck_assert_int_eq(ready_pods(2, "plain", 0), 2);
}
END_TEST

static const char *dry_run(int node, const char *manifest)
{
    return shoal_exits(0, node, manifest, "apply --dry-run -f -");
}

START_TEST(a_plan_says_what_apply_then_does)
{
    EXPECT_MATCH(dry_run(2, WORKLOAD(.replicas = 5)),
                 "deployment.apps/web created .dry run..*5 pods start on( n[1-5]){5}");
    shoal_exits(1, 1, NULL, "get deployment web");
    APPLY(1, WORKLOAD(.replicas = 5));
    cluster_run(1000);
    EXPECT_MATCH(dry_run(3, WORKLOAD(.replicas = 5)), "unchanged .dry run..*5 pods stay");
    EXPECT_MATCH(dry_run(3, WORKLOAD(.replicas = 4, .image = "web:2")),
                 "configured .dry run..*4 pods are replaced.*1 pod stops");
    APPLY(4, WORKLOAD(.name = "packed", .replicas = 4,
                      .metadata = "annotations: {shoal.dev/placement: pack},"));
    cluster_run(1000);
    ck_assert_int_eq(ready_pods(1, "web", 0), 5);
    ck_assert_int_eq(most_together("packed"), 4);
}
END_TEST

static void apply_on_host(int node, const char *image, const struct core_pod *pods_become)
{
    for (int n = 1; n <= NODES; n++)
        nodes[n].rig.pods_become = pods_become;
    APPLY(node, WORKLOAD(.replicas = 4, .image = image, .pod = "hostNetwork: true,"));
    if (pods_become == NULL)
        SHOAL(node, "rollout status deployment/web --timeout 5s");
    cluster_run(3000);
    EXPECT_MATCH(SHOAL(1, "get pods -o jsonpath={.items[*].spec.containers[0].image}"), image);
}

/* Each step needs the port that the previous step released. */
START_TEST(a_rollout_with_host_ports_and_its_repair_wait_for_nothing)
{
    static const struct core_pod unready = {.state = WIRE_ASSIGNMENT_STATE_RUNNING};
    apply_on_host(1, "web:1", NULL);
    apply_on_host(2, "web:2", NULL);
    apply_on_host(3, "none:1", &unready);
    apply_on_host(3, "none:2", &unready);
    apply_on_host(4, "web:1", NULL);
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("placement");
    tcase_add_test(tcase, replicas_go_up_and_down);
    tcase_add_test(tcase, replicas_are_on_different_nodes_also_after_a_failure);
    tcase_add_test(tcase, a_node_that_comes_back_gets_work);
    tcase_add_test(tcase, pods_that_must_be_apart_wait_with_the_reason);
    tcase_add_test(tcase, a_pod_that_fits_nowhere_says_why);
    tcase_add_test(tcase, an_important_pod_takes_the_place_of_another);
    tcase_add_test(tcase, any_pod_takes_the_place_of_a_preemptible_one);
    tcase_add_test(tcase, a_plan_says_what_apply_then_does);
    tcase_add_test(tcase, a_rollout_with_host_ports_and_its_repair_wait_for_nothing);
    return cluster_main("cli/cluster_placement", tcase);
}
