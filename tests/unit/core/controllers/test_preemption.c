/* Tests that high-priority pods preempt lower-priority pods (proto/placement.md 10). */
#include <stdlib.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/core/controllers/control_internal.h"
#include "tests/unit/core/controllers/world.h"

#define HIGH "\"priorityClassName\":\"system-cluster-critical\","

static struct world world;

static void setup(void)
{
    world_init(&world, 4);
}
static void teardown(void)
{
    world_fini(&world);
}

/* Each node has capacity for one pod. */
START_TEST(preemption_evicts_only_as_needed_and_victims_return)
{
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 4, .image = 1, .cpu = "3"});
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    world_apply(&world, 2,
                &(struct world_spec){.replicas = 2, .image = 2, .cpu = "3", .pod = HIGH});
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 2);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    ck_assert_uint_eq(world.pods_started, 6); /* No pod was preempted needlessly. */
    world_delete(&world, 3);
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
}
END_TEST

/* A node of 0.4.0 sends no cause. It holds a decline for longer if it has failed to start the pod.
 */
static const struct {
    enum cause cause;
    const char *reason;
    uint32_t hold_ms;
    bool preempts;
} declines[] = {
    {CAUSE_SHORTAGE, "voll", 15000, true},         {CAUSE_HOST_PORT, "belegt", 15000, true},
    {CAUSE_OTHER, "not enough cpu", 15000, false}, {CAUSE_NONE, "voll", 15000, true},
    {CAUSE_NONE, "not enough cpu", 600000, false},
};

START_TEST(the_cause_of_a_decline_decides_and_its_words_do_not)
{
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 4, .image = 1, .cpu = "3"});
    world_run(&world, 1000);
    world_apply(&world, 2,
                &(struct world_spec){.replicas = 1, .image = 2, .cpu = "3", .pod = HIGH});
    world_run(&world, 100);
    world_all_decline(&world, declines[_i].cause, declines[_i].reason, declines[_i].hold_ms);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, declines[_i].preempts);
}
END_TEST

/* All nodes but one would reject the pod, for a reason that only they know: they lack user
 * namespaces in the first four runs, and their disks are stuck in the others. */
START_TEST(a_node_that_cannot_run_the_pod_leaves_the_preemption_to_the_next)
{
    const size_t able = (size_t)_i % 4;
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 4, .image = 1, .cpu = "3"});
    world_run(&world, 1000);
    for (size_t i = 0; i < 4; i++) {
        world.disk_stuck[i] = _i >= 4 && i != able;
        if (_i < 4 && i != able)
            TEXT_COPY(world.nodes[i].control->allocator.userns_problem, "they are disabled");
    }
    world_apply_other(&world, able, 2, &(struct world_spec){.replicas = 4, .image = 3});
    world_run(&world, 10000);
    world_apply(&world, able,
                &(struct world_spec){
                    .replicas = 1, .image = 2, .cpu = "3", .pod = HIGH "\"hostUsers\":false,"});
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 2, able).ready, 1);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 3);
}
END_TEST

START_TEST(no_preemption_at_equal_priority_or_with_free_capacity)
{
    const char *pod = _i == 0 ? NULL : HIGH;
    world_apply_other(&world, 0, 1,
                      &(struct world_spec){.replicas = 4, .image = 1, .cpu = "3", .pod = pod});
    world_run(&world, 1000);
    world_apply(
        &world, 2,
        &(struct world_spec){.replicas = 2, .image = 2, .cpu = _i == 0 ? "1" : "3", .pod = HIGH});
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, _i == 0 ? 2 : 0);
}
END_TEST

/* The protected pods are the youngest. They share each node with another pod, or fill three. */
START_TEST(a_budget_is_violated_only_if_nothing_else_helps)
{
    const char *cpu = _i == 0 ? "2" : "3";
    const uint32_t protected_count = _i == 0 ? 4 : 3;
    struct world_spec spec = {.replicas = _i == 0 ? 4 : 1, .image = 1, .cpu = cpu};
    world_apply_other(&world, 0, 1, &spec);
    world_run(&world, 1000);
    world_apply_other(&world, 0, 2,
                      &(struct world_spec){.replicas = protected_count, .image = 2, .cpu = cpu});
    world_apply_text(&world, "poddisruptionbudgets.policy/default/b", 3,
                     "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: b}, "
                     "spec: {maxUnavailable: 0, selector: {matchLabels: {own: w-2}}}}");
    world_run(&world, 1000);
    spec.image = 3;
    spec.pod = HIGH;
    for (uint32_t extra = 0; extra < 2; extra++, spec.replicas++) {
        world_apply(&world, 0, &spec);
        world_run(&world, 5000);
        ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, spec.replicas);
        ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, protected_count - extra);
    }
}
END_TEST

#define AVOID(name, key)                                                                           \
    "\"affinity\":{\"podAntiAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":[{"     \
    "\"labelSelector\":{\"matchLabels\":{\"own\":\"" name "\"}},\"topologyKey\":\"" key "\"}]}},"

static const struct {
    bool has_host_port;
    const char *victim, *preemptor;
    uint32_t preempted_count;
} conflicts[] = {
    {true, "", HIGH, 1},
    {true, HIGH, HIGH, 0},
    {false, "", HIGH AVOID("w-1", "kubernetes.io/hostname"), 1},
    {false, AVOID("w", "kubernetes.io/hostname"), HIGH, 1},
    {false, "", HIGH AVOID("w-1", "topology.kubernetes.io/zone"), 0},
};

START_TEST(a_conflicting_pod_is_preempted_and_awaited)
{
    struct world_spec spec = {.replicas = 4,
                              .image = 1,
                              .has_host_port = conflicts[_i].has_host_port,
                              .pod = conflicts[_i].victim};
    world_label(&world, 2);
    world.grace_ms = 1000;
    world_apply_other(&world, 0, 1, &spec);
    world_apply_other(&world, 0, 2, &(struct world_spec){.replicas = 4, .image = 3});
    world_run(&world, 1000);
    spec.replicas = 1;
    spec.image = 2;
    spec.pod = conflicts[_i].preemptor;
    world_apply(&world, 0, &spec);
    for (size_t i = 0; i < 100; i++) {
        world_run(&world, 50);
        ck_assert(world_count(&world, 1, i % 4).pods == 0 ||
                  world_count(&world, 2, i % 4).pods == 0);
        ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, 4);
        ck_assert_uint_ge(world_count(&world, 1, SIZE_MAX).ready,
                          4 - conflicts[_i].preempted_count);
    }
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, conflicts[_i].preempted_count);
}
END_TEST

/* That pod is the youngest. The preemptor fits beside it only in the first case. */
START_TEST(a_pod_that_the_preemptor_must_run_beside_is_no_victim)
{
    static const char beside[] =
        HIGH "\"affinity\":{\"podAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":[{"
             "\"labelSelector\":{\"matchLabels\":{\"own\":\"w-2\"}},"
             "\"topologyKey\":\"kubernetes.io/hostname\"}]}},";
    world_label(&world, 2);
    for (int i = 1; i <= 2; i++) {
        world_apply_other(&world, 0, (uint32_t)i,
                          &(struct world_spec){.replicas = 4, .image = i, .cpu = "2"});
        world_run(&world, 1000);
    }
    world_apply(
        &world, 0,
        &(struct world_spec){.replicas = 1, .image = 3, .cpu = _i == 0 ? "2" : "3", .pod = beside});
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(world_count(&world, 3, SIZE_MAX).ready, _i == 0 ? 1 : 0);
}
END_TEST

START_TEST(a_daemonset_preempts_although_another_node_has_its_pod)
{
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 3, .image = 1, .cpu = "3"});
    world_run(&world, 1000);
    world_apply_daemonset(&world, 0, 2, HIGH "\"resources\":{\"requests\":{\"cpu\":\"2\"}},", NULL);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, 4);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).pods, 0);
}
END_TEST

START_TEST(old_pods_keep_their_own_priority)
{
    struct world_spec spec = {.replicas = 4, .image = 1, .cpu = "3", .pod = _i == 0 ? HIGH : NULL};
    world_apply_other(&world, 0, 1, &spec);
    world_run(&world, 1000);
    spec.paused = true;
    spec.pod = _i == 0 ? NULL : HIGH;
    world_apply_other(&world, 0, 1, &spec);
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 1, .image = 2, .cpu = "3", .pod = HIGH});
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, _i == 0 ? 0 : 1);
    ck_assert_uint_eq(world.pods_started, _i == 0 ? 4 : 5);
}
END_TEST

/* With three replicas, one new pod has a free node, and never becomes Ready. With four, the rollout
 * has no other way than to preempt. */
START_TEST(a_rollout_preempts_its_own_pods_only_if_no_new_pod_is_coming)
{
    struct world_spec spec = {.replicas = (uint32_t)_i,
                              .image = 1,
                              .cpu = "3",
                              .strategy =
                                  "{\"rollingUpdate\":{\"maxSurge\":2,\"maxUnavailable\":0}}"};
    world_apply(&world, 0, &spec);
    world_run(&world, 1000);
    world_watch(&world);
    world.broken[2] = _i == 3;
    spec.image = 2;
    spec.pod = HIGH;
    world_apply(&world, 0, &spec);
    world_run(&world, 30000);
    ck_assert_uint_eq(world.ready_min, 3);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).ready, _i == 3 ? 0 : 4);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/preemption");
    TCase *tcase = tcase_create("priorities");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, preemption_evicts_only_as_needed_and_victims_return);
    tcase_add_loop_test(tcase, the_cause_of_a_decline_decides_and_its_words_do_not, 0,
                        ARRAY_LENGTH(declines));
    tcase_add_loop_test(tcase, a_node_that_cannot_run_the_pod_leaves_the_preemption_to_the_next, 0,
                        8);
    tcase_add_loop_test(tcase, no_preemption_at_equal_priority_or_with_free_capacity, 0, 2);
    tcase_add_loop_test(tcase, a_budget_is_violated_only_if_nothing_else_helps, 0, 2);
    tcase_add_loop_test(tcase, a_conflicting_pod_is_preempted_and_awaited, 0,
                        ARRAY_LENGTH(conflicts));
    tcase_add_loop_test(tcase, a_pod_that_the_preemptor_must_run_beside_is_no_victim, 0, 2);
    tcase_add_test(tcase, a_daemonset_preempts_although_another_node_has_its_pod);
    tcase_add_loop_test(tcase, old_pods_keep_their_own_priority, 0, 2);
    tcase_add_loop_test(tcase, a_rollout_preempts_its_own_pods_only_if_no_new_pod_is_coming, 3, 5);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
