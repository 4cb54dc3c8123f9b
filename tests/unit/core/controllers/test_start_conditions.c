/* Tests that an assigned pod waits for its conditions, and that `shoal why` names the first one
 * that does not hold (proto/placement.md 2.1). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/core/controllers/pods/start_conditions.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/workloads/workload.h"
#include "tests/unit/core/controllers/world.h"

#define HIGH "\"priorityClassName\":\"system-cluster-critical\","

static struct world world;

static void setup(void)
{
    world_init(&world, 2);
}
static void teardown(void)
{
    world_fini(&world);
}

/* Returns the node of the pod in slot 0, after running until there is one. */
static size_t await_assignment(void)
{
    size_t holder = 0;
    for (int ms = 0; world_assignment_of_slot(&world, 0, 0, &holder) == NULL; ms++) {
        ck_assert_int_lt(ms, 5000);
        world_run(&world, 1);
    }
    return holder;
}

/* Returns what `shoal why` on the node says will happen next to the pod of slot 0. */
static const char *next_step(size_t at)
{
    static char text[256];
    size_t holder = 0;
    const struct control_view view = world_view(&world, at);
    json_t *slots = control_explain(world.nodes[at].control, &view, world.workload_uid,
                                    world_assignment_of_slot(&world, at, 0, &holder));
    TEXT_COPY(text, field_text(json_array_get(slots, 0), "next"));
    json_decref(slots);
    return text;
}

/* ---- Situations in which a pod of image 2 has a node, but cannot start. Each returns that node.
 */

static size_t stall_the_disks(void)
{
    world.disk_stuck[0] = world.disk_stuck[1] = true;
    world_apply(&world, 0, &(struct world_spec){.replicas = 1, .image = 2});
    world_run(&world, 200);
    return await_assignment();
}

static size_t silence_the_voters(void)
{
    world.no_majority = true;
    world_apply_statefulset(&world, 0, 2, 1, "");
    world_run(&world, 500);
    return await_assignment();
}

static size_t begin_to_preempt(void)
{
    world.grace_ms = 2000;
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 2, .image = 1, .cpu = "3"});
    world_run(&world, 500);
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 1, .image = 2, .cpu = "3", .pod = HIGH});
    return await_assignment();
}

static size_t stop_slow_victims(void)
{
    const size_t holder = begin_to_preempt();
    world_run(&world, 500);
    return holder;
}

static size_t place_a_job_under_a_quota(void)
{
    world_apply_quota(&world, 0, 10);
    world_run(&world, 10);
    world_apply_gang(&world, 0, 2, 1, "");
    world_run(&world, 50);
    return await_assignment();
}

/* The other node has the second rank, but cannot write it to its disk. */
static size_t hold_back_one_rank(void)
{
    world_apply_gang(&world, 0, 2, 2, "");
    const size_t holder = await_assignment();
    world.disk_stuck[1 - holder] = true;
    world_run(&world, 500);
    return holder;
}

static const struct {
    size_t (*arrange)(void);
    const char *awaited;
} waits[] = {
    {begin_to_preempt, "other nodes have had time to report a duplicate"},
    {stall_the_disks, "its assignment is on the node's disk"},
    {place_a_job_under_a_quota, "its ResourceQuota has been checked again"},
    {stop_slow_victims, "the pods that it preempts have terminated"},
    {silence_the_voters, "a majority of the voters has granted its lease"},
    {hold_back_one_rank, "all pods of the Job can start"},
};

START_TEST(a_pod_waits_for_the_condition_that_why_names)
{
    char expected[256];
    const size_t holder = waits[_i].arrange();
    TEXT_FORMAT(expected, "the pod starts when %s", waits[_i].awaited);
    ck_assert_str_eq(next_step(holder), expected);
    ck_assert_uint_eq(world_count(&world, 2, SIZE_MAX).pods, 0);
    world.disk_stuck[0] = world.disk_stuck[1] = world.no_majority = false;
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 2, holder).ready, 1);
    ck_assert(string_has_prefix(next_step(holder), "the pod stays"));
}
END_TEST

/* The context has no output, so a condition that published or sent anything would crash. */
START_TEST(reading_the_conditions_changes_nothing)
{
    const size_t holder = waits[_i].arrange();
    const struct control_view view = world_view(&world, holder);
    const struct reconcile_context ctx = {.control = world.nodes[holder].control, .view = &view};
    struct control_workload *workload = workload_find(ctx.control, world.workload_uid);
    const struct control_pod *pod = workload_pods_first(workload);
    struct workload_view pods;
    workload_view_init(ctx.control, &view, workload, workload->spec, &pods);
    workload_unschedule(ctx.control, workload); /* So that any timer shows. */
    MEM_AUTO void *control_before = mem_dup(ctx.control, sizeof(*ctx.control));
    MEM_AUTO void *workload_before = mem_dup(workload, sizeof(*workload));
    MEM_AUTO void *pod_before = mem_dup(pod, sizeof(*pod));
    ck_assert_pstr_eq(start_awaited(&ctx, workload, &pods, &pods.slots[0].own), waits[_i].awaited);
    ck_assert(memcmp(control_before, ctx.control, sizeof(*ctx.control)) == 0);
    ck_assert(memcmp(workload_before, workload, sizeof(*workload)) == 0);
    ck_assert(memcmp(pod_before, pod, sizeof(*pod)) == 0);
    workload_view_fini(&pods);
}
END_TEST

/* The pod may still be released, so its victims must not pay for it yet. */
START_TEST(a_condition_is_prepared_only_when_the_earlier_ones_hold)
{
    const size_t holder = begin_to_preempt();
    world.disk_stuck[holder] = true;
    world_run(&world, 500);
    ck_assert_str_eq(next_step(holder), "the pod starts when its assignment is on the node's disk");
    ck_assert_uint_eq(world_count(&world, 1, holder).ready, 1);
    world.disk_stuck[holder] = false;
    world_run(&world, 100);
    ck_assert_uint_eq(world_count(&world, 1, holder).ready, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/start_conditions");
    TCase *tcase = tcase_create("start_conditions");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_pod_waits_for_the_condition_that_why_names, 0,
                        ARRAY_LENGTH(waits));
    tcase_add_loop_test(tcase, reading_the_conditions_changes_nothing, 0, ARRAY_LENGTH(waits));
    tcase_add_test(tcase, a_condition_is_prepared_only_when_the_earlier_ones_hold);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
