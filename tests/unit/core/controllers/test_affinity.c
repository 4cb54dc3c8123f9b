/* Tests pod affinity, anti-affinity and topology spread (proto/placement.md 9). */
#include <stdlib.h>
#include <string.h>

#include "src/core/controllers/control_internal.h"
#include "tests/unit/core/controllers/world.h"

#define HOST "\"topologyKey\":\"kubernetes.io/hostname\""
#define ZONE "\"topologyKey\":\"topology.kubernetes.io/zone\""
/* Matches every workload here. */
#define ALL "\"labelSelector\":{\"matchLabels\":{\"app\":\"w\"}}"
#define REQUIRE(kind, term)                                                                        \
    "\"affinity\":{\"" kind "\":{\"requiredDuringSchedulingIgnoredDuringExecution\":[{" term "}]}" \
    "},"
#define PREFER(kind, term)                                                                         \
    "\"affinity\":{\"" kind "\":{\"preferredDuringSchedulingIgnoredDuringExecution\":[{"           \
    "\"weight\":10,\"podAffinityTerm\":{" term "}}]}},"
#define SPREAD(term) "\"topologySpreadConstraints\":[{\"maxSkew\":1," term "}],"

static struct world world;

/* Six nodes in three zones. */
static void setup(void)
{
    world_init(&world, 6);
    world_label(&world, 2);
}
static void teardown(void)
{
    world_fini(&world);
}

static uint32_t ready_in_zone(int image, size_t zone)
{
    return world_count(&world, image, 2 * zone).ready +
           world_count(&world, image, 2 * zone + 1).ready;
}

static uint32_t most_in_a_zone(int image)
{
    uint32_t most = 0;
    for (size_t zone = 0; zone < 3; zone++)
        most = ready_in_zone(image, zone) > most ? ready_in_zone(image, zone) : most;
    return most;
}

/* An unschedulable pod waits with a reason, and is placed when another pod goes away. */
START_TEST(required_anti_affinity_separates_pods)
{
    char why[512];
    struct world_spec spec = {
        .replicas = 5, .image = 1, .pod = REQUIRE("podAntiAffinity", ALL "," ZONE)};
    world_apply(&world, 0, &spec);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 3);
    ck_assert_uint_eq(most_in_a_zone(1), 1);
    ck_assert_uint_eq(world.pods_started, 3); /* No pod was started and then stopped. */
    struct control_view view = {.now = {.boot_ms = 1000 + world.now_ms},
                                .store = world.nodes[5].store,
                                .members = world.nodes[5].members,
                                .members_count = world.nodes[5].members_count,
                                .disk_late_boot_ms = BOOT_MS_NEVER,
                                .may_heal = true};
    uint32_t waiting = 0;
    for (uint32_t i = 0; i < 5; i++)
        waiting += strstr(control_why(world.nodes[5].control, &view, world.workload_uid, i, why,
                                      sizeof(why)),
                          "podAntiAffinity") != NULL;
    ck_assert_uint_eq(waiting, 2);
    /* Each zone still has a node, so the failed node's pod is rescheduled in its zone. */
    for (size_t i = 0; i < 6; i++)
        if (world_count(&world, 1, i).ready > 0) {
            world_kill(&world, i);
            break;
        }
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 3);
    ck_assert_uint_eq(most_in_a_zone(1), 1);
}
END_TEST

/* Anti-affinity is symmetric, regardless of which workload is created first. */
START_TEST(anti_affinity_is_symmetric)
{
    const struct world_spec with = {
        .replicas = 2, .image = 1, .pod = REQUIRE("podAntiAffinity", ALL "," ZONE)};
    const struct world_spec without = {.replicas = 6, .image = 2};
    world_apply_other(&world, 0, 1, _i == 0 ? &with : &without);
    world_run(&world, 1000);
    world_apply_other(&world, 3, 2, _i == 0 ? &without : &with);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, _i == 0 ? 2 : 0);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 6);
    for (size_t zone = 0; zone < 3; zone++)
        ck_assert(ready_in_zone(1, zone) == 0 || ready_in_zone(2, zone) == 0);
}
END_TEST

START_TEST(required_affinity_colocates_pods)
{
    world_apply_other(
        &world, 0, 2,
        &(struct world_spec){.replicas = 3,
                             .image = 2,
                             .pod = REQUIRE("podAffinity", "\"labelSelector\":{\"matchLabels\":{"
                                                           "\"own\":\"w-1\"}}," ZONE)});
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
    world_apply_other(&world, 1, 1, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 3);
    for (size_t zone = 0; zone < 3; zone++)
        ck_assert_uint_eq(ready_in_zone(2, zone), ready_in_zone(1, zone) * 3);
}
END_TEST

START_TEST(preferred_rules_are_honored_but_reject_nothing)
{
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 1, .image = 1});
    world_run(&world, 500);
    world_apply_other(
        &world, 2, 2,
        &(struct world_spec){.replicas = 2,
                             .image = 2,
                             .pod = _i == 0 ? PREFER("podAffinity", ALL "," HOST)
                                            : PREFER("podAffinity",
                                                     "\"labelSelector\":{\"matchLabels\":{"
                                                     "\"own\":\"nobody\"}}," HOST)});
    world_run(&world, 500);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 2);
    uint32_t together = 0;
    for (size_t i = 0; i < 6; i++)
        if (world_count(&world, 1, i).ready > 0)
            together = world_count(&world, 2, i).ready;
    ck_assert_uint_eq(together, _i == 0 ? 2 : 0);
}
END_TEST

/* When a zone returns empty, pods move there one at a time, and each replacement starts first. */
START_TEST(a_violated_spread_is_repaired)
{
    world_kill(&world, 4);
    world_kill(&world, 5);
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = 6,
                    .image = 1,
                    .pod = SPREAD("\"whenUnsatisfiable\":\"DoNotSchedule\"," ALL "," ZONE)});
    world_run(&world, 1000);
    ck_assert_uint_eq(ready_in_zone(1, 0), 3);
    ck_assert_uint_eq(ready_in_zone(1, 1), 3);
    world_restart(&world, 4, false, NULL);
    world_label(&world, 2);
    world_watch(&world);
    world_run(&world, 60000);
    for (size_t zone = 0; zone < 3; zone++)
        ck_assert_uint_eq(ready_in_zone(1, zone), 2);
    ck_assert_uint_eq(world.ready_min, 6);
    ck_assert_uint_eq(world.pods_started,
                      9); /* Two pods change zones, and one spreads within its zone. */
}
END_TEST

/* One zone has one node, and the other has three. */
START_TEST(spreading_over_nodes_keeps_a_preferred_spread_over_zones)
{
    world_label(&world, 3);
    world_kill(&world, 1);
    world_kill(&world, 2);
    world_run(&world, 40000);
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = 4,
                    .image = 1,
                    .pod = SPREAD("\"whenUnsatisfiable\":\"ScheduleAnyway\"," ALL "," ZONE)});
    world_run(&world, 2000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 2);
    world_run(&world, 40000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 2);
    ck_assert_uint_eq(world.pods_started, 4);
}
END_TEST

/* Two peers concurrently place pods that conflict. Both start, and the newer one then moves. */
START_TEST(concurrently_placed_conflicting_pods_separate)
{
    static const char pod[] = REQUIRE("podAntiAffinity", ALL "," ZONE);
    for (size_t i = 2; i < 6; i++)
        world_kill(&world, i);
    if (_i == 1)
        world_label(&world, 1);
    for (size_t i = 0; i < 2; i++)
        world.hold_updates[i] = true;
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 1, .image = 1, .pod = pod});
    world_run(&world, 1500);
    world_apply_other(&world, 1, 2, &(struct world_spec){.replicas = 1, .image = 2, .pod = pod});
    world_run(&world, 1500);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 2);
    world.hold_updates[0] = world.hold_updates[1] = false;
    if (_i == 1) { /* Labels added later do not affect running pods. */
        world_label(&world, 2);
        world_run(&world, 10000);
        ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 2);
        return;
    }
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
}
END_TEST

static bool offers_are_lost(const struct world *seen, size_t to, const struct wire_message *message)
{
    return message->type == WIRE_MESSAGE_OFFER;
}

/* The only possible target node fails, and then the template changes. The pod must be replaced in
 * place instead of waiting forever for another node. */
START_TEST(a_rollout_replaces_a_pod_that_was_to_move)
{
    static const char pod[] = REQUIRE("podAntiAffinity", ALL "," ZONE);
    static const char may_stop[] = "{\"rollingUpdate\":{\"maxUnavailable\":1}}";
    for (size_t i = 2; i < 6; i++)
        world_kill(&world, i);
    world.hold_updates[0] = world.hold_updates[1] = true;
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 1, .image = 1, .pod = pod});
    world_run(&world, 1500);
    world_apply_other(&world, 1, 2, &(struct world_spec){.replicas = 1, .image = 2, .pod = pod});
    world_run(&world, 1500);
    world.hold_updates[0] = world.hold_updates[1] = false;
    world.is_lost = offers_are_lost;
    world_restart(&world, 2, false, NULL);
    world_label(&world, 2);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, 1).ready, 1);
    world_kill(&world, 2);
    world_apply_other(
        &world, 1, 2,
        &(struct world_spec){.replicas = 1, .image = 3, .pod = pod, .strategy = may_stop});
    world_run(&world, 1000);
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 0, .image = 1, .pod = pod});
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 1);
}
END_TEST

/* Returns the cost of offering the one slot that no zone can take, beside other workloads. */
static size_t cost_of_offer(uint32_t others_count)
{
    size_t cost_bytes = 0;
    world_crowd(&world, 0, others_count, 1);
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = 4, .image = 1, .pod = REQUIRE("podAntiAffinity", ALL "," ZONE)});
    world_run(&world, 1000);
    for (uint32_t ordinal = 0; ordinal < 4; ordinal++)
        cost_bytes += world_offer(&world, 0, ordinal);
    return cost_bytes;
}

/* One message may hold hundreds of offers. Without a charge, they could block the node. */
START_TEST(offers_are_charged_for_the_rules_that_they_check)
{
    const size_t few_bytes = cost_of_offer(1);
    ck_assert_uint_ge(cost_of_offer(101), few_bytes + 100);
}
END_TEST

/* The edit is paused, so the pods keep the rule that it removes, or lack the one that it adds. */
START_TEST(old_pods_keep_their_own_rules)
{
    static const char rule[] = REQUIRE("podAntiAffinity", ALL "," HOST);
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 6, .image = 1, .pod = _i == 0 ? rule : NULL});
    world_run(&world, 1000);
    world_apply(&world, 0,
                &(struct world_spec){
                    .replicas = 6, .image = 2, .paused = true, .pod = _i == 0 ? NULL : rule});
    world_run(&world, 100);
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 1, .image = 3});
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 6);
    ck_assert_uint_eq(world.pods_started, _i == 0 ? 6 : 7);
    world_delete(&world, 0);
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 1);
}
END_TEST

START_TEST(label_keys_tell_templates_apart)
{
    struct world_spec spec = {
        .replicas = 6,
        .image = 1,
        .strategy = "{\"rollingUpdate\":{\"maxUnavailable\":0}}",
        .pod =
            REQUIRE("podAntiAffinity", ALL "," HOST ",\"matchLabelKeys\":[\"pod-template-hash\"]")};
    world_apply(&world, 0, &spec);
    world_run(&world, 1000);
    spec.image = 2;
    world_apply(&world, 0, &spec);
    world_run(&world, 5000);
    for (size_t i = 0; i < 6; i++)
        ck_assert_uint_eq(world_count(&world, 2, i).ready, 1);
}
END_TEST

/* Each pod of "t" joins the pod of "s" that has its index, and there is none for the last. */
START_TEST(rules_see_the_index_of_each_pod)
{
    world_apply_statefulset(&world, 0, 1, 3, "");
    world_run(&world, 3000);
    world_apply_text(
        &world, "statefulsets.apps/default/t", 1,
        "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: t}, spec: {replicas: 4, "
        "podManagementPolicy: Parallel, selector: {matchLabels: {app: t}}, template: {metadata: "
        "{labels: {app: t}}, spec: {containers: [{name: c, image: 'i:2'}], affinity: {podAffinity: "
        "{requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, "
        "labelSelector: {matchLabels: {app: s}}, "
        "matchLabelKeys: [apps.kubernetes.io/pod-index]}]}}}}}}");
    world_run(&world, 3000);
    ck_assert_uint_eq(world.pods_started, 6);
    for (size_t i = 0; i < 6; i++)
        ck_assert_uint_eq(world_count(&world, 2, i).ready, world_count(&world, 1, i).ready);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/affinity");
    TCase *tcase = tcase_create("rules about other pods");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, required_anti_affinity_separates_pods);
    tcase_add_loop_test(tcase, anti_affinity_is_symmetric, 0, 2);
    tcase_add_test(tcase, offers_are_charged_for_the_rules_that_they_check);
    tcase_add_test(tcase, required_affinity_colocates_pods);
    tcase_add_loop_test(tcase, preferred_rules_are_honored_but_reject_nothing, 0, 2);
    tcase_add_test(tcase, a_violated_spread_is_repaired);
    tcase_add_loop_test(tcase, concurrently_placed_conflicting_pods_separate, 0, 2);
    tcase_add_test(tcase, a_rollout_replaces_a_pod_that_was_to_move);
    tcase_add_test(tcase, spreading_over_nodes_keeps_a_preferred_spread_over_zones);
    tcase_add_loop_test(tcase, old_pods_keep_their_own_rules, 0, 2);
    tcase_add_test(tcase, label_keys_tell_templates_apart);
    tcase_add_test(tcase, rules_see_the_index_of_each_pod);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
