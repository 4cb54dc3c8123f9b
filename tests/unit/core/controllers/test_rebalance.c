/* Tests rebalancing onto returning nodes, and bin packing (proto/placement.md 12). */
#include <stdlib.h>

#include "tests/unit/core/controllers/world.h"

#define NEVER "\"shoal.dev/rebalance\":\"never\""
#define PACK  "\"shoal.dev/placement\":\"pack\""

static struct world world;

static void setup(void)
{
    world_init(&world, 5);
}
static void teardown(void)
{
    world_fini(&world);
}

static void apply_twenty(const char *annotation, const char *pod)
{
    for (uint32_t i = 1; i <= 10; i++)
        world_apply_other(&world, 0, i,
                          &(struct world_spec){.replicas = 2,
                                               .image = (int)i,
                                               .cpu = "300m",
                                               .annotation = annotation,
                                               .pod = pod});
}

/* Places twenty pods on four nodes, then brings back a fifth, empty node. */
static void given_an_empty_node(const char *annotation, const char *pod, uint32_t away_ms)
{
    world_run(&world, 10000);
    world_kill(&world, 4);
    apply_twenty(annotation, pod);
    world_run(&world, away_ms);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).ready, 20);
    world_restart(&world, 4, false, NULL);
    world_watch(&world);
}

START_TEST(a_returning_node_gets_its_share_without_downtime)
{
    given_an_empty_node(NULL, NULL, _i == 0 ? 5000 : 1500);
    world_run(&world, 10000);
    ck_assert_uint_ge(world_count(&world, -1, 4).ready, 3);
    world_run(&world, 70000);
    ck_assert_uint_eq(world_count(&world, -1, 4).ready, 4);
    ck_assert_uint_eq(world_count(&world, -1, SIZE_MAX).pods, 20);
    ck_assert_uint_eq(world.ready_min, 20);
    ck_assert_uint_le(world.pods_started, 25); /* At most 1.3 times the four moves needed. */
    for (int image = 1; image <= 10; image++)
        for (size_t i = 0; i < 5; i++)
            ck_assert_uint_le(world_count(&world, image, i).pods, 1);
}
END_TEST

START_TEST(a_drained_node_gets_its_share_again)
{
    world_run(&world, 10000);
    world_cordon(&world, 4, true);
    apply_twenty(NULL, NULL);
    world_run(&world, 60000);
    ck_assert_uint_eq(world_count(&world, -1, 4).pods, 0);
    world_watch(&world);
    world_cordon(&world, 4, false);
    world_run(&world, 10000);
    ck_assert_uint_ge(world_count(&world, -1, 4).ready, 3);
    world_run(&world, 70000);
    ck_assert_uint_eq(world_count(&world, -1, 4).ready, 4);
    ck_assert_uint_eq(world.ready_min, 20);
    ck_assert_uint_le(world.pods_started, 25);
}
END_TEST

START_TEST(pinned_and_stateful_pods_do_not_move)
{
    given_an_empty_node(_i == 0 ? NEVER : NULL,
                        _i == 1 ? "\"volumes\":[{\"name\":\"v\",\"emptyDir\":{}}]," : NULL, 5000);
    world_run(&world, 70000);
    ck_assert_uint_eq(world_count(&world, -1, 4).pods, 0);
    ck_assert_uint_eq(world.pods_started, 20);
}
END_TEST

/* Drops all offers, and counts those that a node sends to move one of its pods. */
static bool offers_are_lost(const struct world *seen, size_t to, const struct wire_message *message)
{
    if (message->type != WIRE_MESSAGE_OFFER)
        return false;
    world.judged += !message->as.offer.rebalance;
    return true;
}

START_TEST(pods_stay_if_the_new_node_declines)
{
    given_an_empty_node(NULL, NULL, 5000);
    world.is_lost = offers_are_lost;
    world_run(&world, 70000);
    ck_assert_uint_eq(world_count(&world, -1, 4).pods, 0);
    ck_assert_uint_eq(world.judged, 0);
}
END_TEST

/* Pins six replicas to one node, and then releases them by an update. No node is new. */
static void given_replicas_on_one_node(const char *annotation)
{
    struct world_spec spec = {.replicas = 6, .image = 1, .annotation = annotation};
    world_label(&world, 0);
    world_run(&world, 40000);
    spec.pod = "\"nodeSelector\":{\"kubernetes.io/hostname\":\"n0\"},";
    world_apply(&world, 0, &spec);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 6);
    spec.pod = NULL;
    world_apply(&world, 0, &spec);
    world_run(&world, 3000);
    ck_assert_uint_eq(world.pods_started, 12);
    world_watch(&world);
}

START_TEST(replicas_that_share_a_node_are_spread_with_the_fewest_moves)
{
    given_replicas_on_one_node(NULL);
    world_run(&world, 70000);
    for (size_t i = 0; i < 5; i++)
        ck_assert_uint_eq(world_count(&world, 1, i).ready, i == 0 ? 2 : 1);
    ck_assert_uint_eq(world.ready_min, 6);
    ck_assert_uint_eq(world.pods_started, 16);
}
END_TEST

/* The other empty nodes are as good as n0, but a new pod would not go there. */
START_TEST(a_pod_moves_only_to_a_node_that_it_likes_best)
{
    static const char prefers_n1[] =
        "\"affinity\":{\"nodeAffinity\":{\"preferredDuringSchedulingIgnoredDuringExecution\":[{"
        "\"weight\":1,\"preference\":{\"matchExpressions\":[{\"key\":\"kubernetes.io/hostname\","
        "\"operator\":\"In\",\"values\":[\"n1\"]}]}}]}},";
    world_label(&world, 0);
    for (size_t i = 1; i < 5; i++)
        world_cordon(&world, i, true);
    world_apply(&world, 0, &(struct world_spec){.replicas = 6, .image = 1, .pod = prefers_n1});
    world_run(&world, 5000);
    for (size_t i = 1; i < 5; i++)
        world_cordon(&world, i, false);
    world_run(&world, 60000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 3);
    ck_assert_uint_eq(world_count(&world, 1, 1).ready, 3);
}
END_TEST

START_TEST(replicas_stay_together_on_request)
{
    given_replicas_on_one_node(_i == 0 ? NEVER : PACK);
    world_run(&world, 40000);
    ck_assert_uint_eq(world.pods_started, 12);
}
END_TEST

START_TEST(replicas_are_spread_once_other_nodes_have_capacity)
{
    world_run(&world, 40000);
    struct world_spec filler = {.replicas = 4, .image = 2, .cpu = "4"};
    world_apply_other(&world, 0, 1, &filler);
    world_run(&world, 5000);
    world_apply(&world, 0, &(struct world_spec){.replicas = 3, .image = 1});
    world_run(&world, 10000);
    ck_assert_uint_eq(world.pods_started, 7);
    filler.replicas = 0;
    world_apply_other(&world, 0, 1, &filler);
    world_run(&world, 45000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 3);
    for (size_t i = 0; i < 5; i++)
        ck_assert_uint_le(world_count(&world, 1, i).pods, 1);
}
END_TEST

START_TEST(moves_that_fail_become_rare)
{
    given_replicas_on_one_node(NULL);
    world.rejected_at[1] = ~1U;
    world_run(&world, 400000);
    ck_assert_uint_eq(world.ready_min, 6);
    ck_assert_uint_le(world.pods_started, 12 + 7);
}
END_TEST

/* Four pods fit on a node. */
START_TEST(packing_fills_one_node_after_another)
{
    uint32_t used = 0, full = 0;
    world_apply(&world, 0,
                &(struct world_spec){.replicas = 9, .image = 1, .cpu = "1", .annotation = PACK});
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 9);
    for (size_t i = 0; i < 5; i++) {
        used += world_count(&world, 1, i).pods > 0;
        full += world_count(&world, 1, i).pods == 4;
    }
    ck_assert_uint_eq(used, 3);
    ck_assert_uint_eq(full, 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/rebalance");
    TCase *tcase = tcase_create("rebalance");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_returning_node_gets_its_share_without_downtime, 0, 2);
    tcase_add_test(tcase, a_drained_node_gets_its_share_again);
    tcase_add_loop_test(tcase, pinned_and_stateful_pods_do_not_move, 0, 2);
    tcase_add_test(tcase, pods_stay_if_the_new_node_declines);
    tcase_add_test(tcase, replicas_that_share_a_node_are_spread_with_the_fewest_moves);
    tcase_add_test(tcase, a_pod_moves_only_to_a_node_that_it_likes_best);
    tcase_add_loop_test(tcase, replicas_stay_together_on_request, 0, 2);
    tcase_add_test(tcase, replicas_are_spread_once_other_nodes_have_capacity);
    tcase_add_test(tcase, moves_that_fail_become_rare);
    tcase_add_test(tcase, packing_fills_one_node_after_another);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
