/* Tests the queue of the nodes that need a source (proto/volumes.md 5). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "base/text.h"
#include "placement/source_queue.h"

#define NODES_MAX 12

static struct model_source_copy copy_of(uint64_t node, enum model_copy_state state,
                                        uint64_t position, const char *listing)
{
    struct model_source_copy copy = {.node = node, .state = state, .position = position};
    TEXT_COPY(copy.listing, listing);
    return copy;
}

static size_t random_copies(struct prng *prng, struct model_source_copy copies[NODES_MAX])
{
    const size_t count = 1 + prng_below(prng, NODES_MAX);
    const uint64_t complete_percent = prng_below(prng, 2) * 30;
    for (size_t i = 0; i < count; i++)
        copies[i] = copy_of(i + 1,
                            prng_below(prng, 100) < complete_percent ? MODEL_COPY_COMPLETE
                                                                     : MODEL_COPY_RECEIVING,
                            1 + prng_below(prng, 4), prng_below(prng, 2) ? "a" : "b");
    return count;
}

/* With the same records, the receivers form one chain, which starts at the source only if no node
 * has the data. */
START_TEST(receivers_form_one_chain)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (int round = 0; round < 2000; round++) {
        struct model_source_copy copies[NODES_MAX];
        struct model_source_plan plans[NODES_MAX] = {0};
        size_t readers[NODES_MAX + 1] = {0}, heads_count = 0, receivers_count = 0;
        const size_t count = random_copies(&prng, copies);
        for (size_t i = 0; i < count; i++)
            if (copies[i].state == MODEL_COPY_RECEIVING)
                place_source_plan(copies, count, &copies[i], &plans[i]);
        for (size_t i = 0; i < count; i++) {
            if (copies[i].state != MODEL_COPY_RECEIVING)
                continue;
            size_t head = i;
            receivers_count++;
            ck_assert_uint_eq(++readers[plans[i].upstream.node], 1);
            for (size_t hops = 0; plans[head].step == MODEL_SOURCE_FOLLOW &&
                                  plans[head].upstream.state == MODEL_COPY_RECEIVING;
                 hops++) {
                ck_assert_uint_lt(hops, count);
                head = plans[head].upstream.node - 1;
            }
            heads_count += head == i;
            ck_assert_int_eq(plans[head].step, plans[i].complete.node != 0 ? MODEL_SOURCE_FOLLOW
                                                                           : MODEL_SOURCE_DOWNLOAD);
            ck_assert_str_eq(plans[head].upstream.listing, plans[i].complete.listing);
        }
        ck_assert_uint_eq(heads_count, receivers_count > 0);
    }
}
END_TEST

START_TEST(a_failure_concerns_only_the_nodes_that_were_waiting)
{
    struct model_source_plan plan;
    struct model_source_copy copies[] = {copy_of(1, MODEL_COPY_FAILED, 2, ""),
                                         copy_of(2, MODEL_COPY_RECEIVING, 2, ""),
                                         copy_of(3, MODEL_COPY_COMPLETE, 9, "a")};
    place_source_plan(copies, 2, &copies[1], &plan);
    ck_assert(plan.step == MODEL_SOURCE_FAIL && plan.upstream.node == 1 && !plan.has_failed);
    place_source_plan(copies, 3, &copies[1], &plan);
    ck_assert(plan.step == MODEL_SOURCE_FOLLOW && plan.upstream.node == 3);

    const struct model_source_copy later = copy_of(2, MODEL_COPY_RECEIVING, 3, "");
    place_source_plan(copies, 2, &later, &plan);
    ck_assert_int_eq(plan.step, MODEL_SOURCE_DOWNLOAD);
    const struct model_source_copy again = copy_of(1, MODEL_COPY_RECEIVING, 0, "");
    place_source_plan(copies, 3, &again, &plan);
    ck_assert(plan.has_failed && plan.position_max == 9);
}
END_TEST

START_TEST(a_node_that_received_damaged_data_reads_the_source)
{
    struct model_source_plan plan;
    struct model_source_copy copies[] = {copy_of(1, MODEL_COPY_COMPLETE, 1, "a"),
                                         copy_of(2, MODEL_COPY_RECEIVING, 2, ""),
                                         copy_of(3, MODEL_COPY_RECEIVING, 3, "")};
    copies[2].avoids_peers = true;
    place_source_plan(copies, 3, &copies[2], &plan);
    ck_assert(plan.step == MODEL_SOURCE_DOWNLOAD && plan.complete.node == 0);
}
END_TEST

START_TEST(a_copy_without_a_listing_serves_nobody)
{
    struct model_source_plan plan;
    const struct model_source_copy copies[] = {copy_of(1, MODEL_COPY_COMPLETE, 1, ""),
                                               copy_of(2, MODEL_COPY_RECEIVING, 3, ""),
                                               copy_of(3, MODEL_COPY_COMPLETE, 2, "a")};
    place_source_plan(copies, 2, &copies[1], &plan);
    ck_assert_int_eq(plan.step, MODEL_SOURCE_DOWNLOAD);
    place_source_plan(copies, 3, &copies[1], &plan);
    ck_assert(plan.step == MODEL_SOURCE_FOLLOW && plan.upstream.node == 3);
}
END_TEST

START_TEST(holders_are_distinct_peers_by_last_use)
{
    struct model_source_copy copies[8];
    uint64_t nodes[4];
    for (size_t i = 0; i < 8; i++) {
        copies[i] = copy_of(1 + i / 2, MODEL_COPY_COMPLETE, 1, i < 2 ? "" : "a");
        copies[i].used_wall_ms = i;
    }
    ck_assert_uint_eq(place_source_holders(copies, 8, 3, nodes, 4), 2);
    ck_assert(nodes[0] == 4 && nodes[1] == 2);
    ck_assert_uint_eq(place_source_holders(copies, 8, 3, nodes, 1), 1);
}
END_TEST

START_TEST(the_least_recently_used_copies_expire)
{
    enum { COUNT = PLACE_COPIES_MAX + 2 };
    struct model_source_copy copies[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        copies[i] = (struct model_source_copy){.state = MODEL_COPY_COMPLETE, .used_wall_ms = i};
        TEXT_FORMAT(copies[i].name, "%s.%zu", i == 0 ? "shop" : "shop2", i);
    }
    for (size_t i = 0; i < COUNT; i++)
        ck_assert(place_source_is_expired(copies, COUNT, i, PLACE_COPY_UNUSED_MS) == (i == 1));
    ck_assert(place_source_is_expired(copies, COUNT, 0, PLACE_COPY_UNUSED_MS + 1));
    copies[0].state = MODEL_COPY_FAILED;
    ck_assert(!place_source_is_expired(copies, COUNT, 0, PLACE_COPY_FAILED_MS));
    ck_assert(place_source_is_expired(copies, COUNT, 0, PLACE_COPY_FAILED_MS + 1));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("source_queue");
    TCase *tests = tcase_create("source_queue");
    tcase_add_test(tests, receivers_form_one_chain);
    tcase_add_test(tests, a_failure_concerns_only_the_nodes_that_were_waiting);
    tcase_add_test(tests, a_node_that_received_damaged_data_reads_the_source);
    tcase_add_test(tests, a_copy_without_a_listing_serves_nobody);
    tcase_add_test(tests, holders_are_distinct_peers_by_last_use);
    tcase_add_test(tests, the_least_recently_used_copies_expire);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
