/* Tests what invariant 263 allows: for a gang whose ranks a node admits in one step, and for a pod
 * that a ticket covers. Also tests when the checks count a rank that has succeeded as done. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "tests/sim/src/queue/queue.h"

/* Two ranks of one unit have filled the only node, while an older workload waits. */
static const struct {
    struct queued older;
    bool is_violation;
} cases[] = {
    /* The first rank left room for it, and the second precedes it. */
    {{.units = 1, .slots_count = 1, .is_job = true}, false},
    /* The first rank left too little: for two pods, and for a larger one. */
    {{.units = 1, .slots_count = 2, .is_job = true}, true},
    {{.units = 2, .slots_count = 1, .is_job = true}, true},
    /* A higher priority and a lost replica precede both ranks. */
    {{.units = 1, .slots_count = 1, .is_job = true, .priority = 1}, true},
    {{.units = 1, .slots_count = 1, .is_calm = true, .assigned_slots = 1, .seen_slots = {1}}, true},
    /* Another node has just given the replica its first pod. */
    {{.units = 1, .slots_count = 1, .is_calm = true, .assigned_slots = 1}, false},
};

START_TEST(only_later_ranks_overtake_and_only_new_pods_of_their_priority)
{
    static struct queue_view view = {.count = 1};
    const struct queued *older = &cases[_i].older;
    const struct queued gang = {
        .units = 1, .slots_count = 2, .created_wall_ms = 1, .is_job = true, .is_gang = true};
    view.nodes[0] = (struct view_node){.zone = 'a', .eventual = 2};
    view.entries[0] =
        (struct view_entry){older, .missing_count = older->slots_count, .waits = true};
    ck_assert_ptr_eq(queue_find_displaced(&view, view.nodes, &gang, 1),
                     cases[_i].is_violation ? older : NULL);
}
END_TEST

/* A pod of one unit has filled the only node, while a namespace with a smaller share waits. */
static const struct {
    struct queued holder;
    bool has_ticket, is_violation;
} tickets[] = {
    {{.namespace_name = "a", .units = 2, .created_wall_ms = 3}, true, false},
    {{.namespace_name = "a", .units = 1, .created_wall_ms = 3, .is_gang = true}, true, false},
    /* The workload has no ticket, or needs none. */
    {{.namespace_name = "a", .units = 2, .created_wall_ms = 3}, false, true},
    {{.namespace_name = "a", .units = 1, .created_wall_ms = 3}, true, true},
    /* Its ticket covers no later pod, no other priority, and no other namespace. */
    {{.namespace_name = "a", .units = 2, .created_wall_ms = 1}, true, true},
    {{.namespace_name = "a", .units = 2, .created_wall_ms = 3, .priority = -1}, true, true},
    {{.namespace_name = "c", .units = 2, .created_wall_ms = 3}, true, true},
};

START_TEST(a_ticket_covers_only_earlier_pods_of_its_namespace_and_priority)
{
    static struct queue_view view = {.count = 3};
    const struct queued running = {.namespace_name = "a", .units = 1, .is_job = true};
    const struct queued taker = {
        .namespace_name = "a", .units = 1, .created_wall_ms = 2, .is_job = true};
    const struct queued waiting = {.namespace_name = "b", .units = 1, .is_job = true};
    view.nodes[0] = (struct view_node){.zone = 'a', .eventual = 2};
    view.entries[0] = (struct view_entry){&running, .active_count = 1};
    view.entries[1] = (struct view_entry){&waiting, .missing_count = 1, .waits = true};
    view.entries[2] = (struct view_entry){&tickets[_i].holder, .missing_count = 1,
                                          .has_ticket = tickets[_i].has_ticket};
    ck_assert_ptr_eq(queue_find_displaced(&view, view.nodes, &taker, 0),
                     tickets[_i].is_violation ? &waiting : NULL);
}
END_TEST

/* A gang has two slots. Rank 0 has succeeded in attempt 2, and slot 1 has this pod. */
static const struct {
    enum wire_assignment_state state;
    uint32_t attempt;
    bool is_whole;
} peers[] = {
    {WIRE_ASSIGNMENT_STATE_RUNNING, 2, true},
    {WIRE_ASSIGNMENT_STATE_SUCCEEDED, 2, true},
    /* The attempt has lost that rank. */
    {WIRE_ASSIGNMENT_STATE_STOPPING, 2, false},
    {WIRE_ASSIGNMENT_STATE_FAILED, 2, false},
    /* The pod waits for the next attempt, or belongs to another one. */
    {WIRE_ASSIGNMENT_STATE_INTENT, 0, false},
    {WIRE_ASSIGNMENT_STATE_RUNNING, 3, false},
    {WIRE_ASSIGNMENT_STATE_SUCCEEDED, 1, false},
};

START_TEST(a_rank_is_done_only_while_its_attempt_has_all_ranks)
{
    const struct wire_assignment pods[] = {
        {.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED, .attempt = 2},
        {.slot.ordinal = 1, .state = peers[_i].state, .attempt = peers[_i].attempt}};
    for (size_t first = 0; first < 2; first++) {
        struct view_attempt attempt = {0};
        view_attempt_add(&attempt, &pods[first]);
        view_attempt_add(&attempt, &pods[1 - first]);
        ck_assert(view_attempt_is_whole(&attempt, 2) == peers[_i].is_whole);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("sim/queue_order");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, only_later_ranks_overtake_and_only_new_pods_of_their_priority, 0,
                        ARRAY_LENGTH(cases));
    tcase_add_loop_test(tcase, a_ticket_covers_only_earlier_pods_of_its_namespace_and_priority, 0,
                        ARRAY_LENGTH(tickets));
    tcase_add_loop_test(tcase, a_rank_is_done_only_while_its_attempt_has_all_ranks, 0,
                        ARRAY_LENGTH(peers));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
