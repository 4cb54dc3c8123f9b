/* Tests what invariant 263 allows a gang whose ranks a node admits in one step. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "src/sim/queue/queue.h"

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
    {{.units = 1, .slots_count = 1, .is_calm = true, .assigned_slots = 1}, true},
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

int main(void)
{
    Suite *suite = suite_create("sim/queue_order");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, only_later_ranks_overtake_and_only_new_pods_of_their_priority, 0,
                        ARRAY_LENGTH(cases));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
