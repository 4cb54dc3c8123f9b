/* Tests that the ranking of nodes is independent of the order in which they were added, and that it
 * changes only for the nodes that join or leave. */
#include "src/agent/images/digest_ranking.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"

#define NODES_COUNT 50
#define TURNS_COUNT 3

static struct ranking rank(const char *digest, size_t first, size_t without)
{
    struct ranking ranking = {.digest = digest, .count_max = TURNS_COUNT};
    for (size_t i = 0; i < NODES_COUNT; i++) {
        uint64_t node = 1 + (first + i) % NODES_COUNT;
        if (node != without)
            ranking_add(&ranking, node);
        /* Duplicates must be ignored. */
        ranking_add(&ranking, node == without ? 1 + node % NODES_COUNT : node);
    }
    return ranking;
}

START_TEST(ranking_is_stable)
{
    size_t turns_of[NODES_COUNT + 1] = {0};
    for (int i = 0; i < 500; i++) {
        char digest[32];
        TEXT_FORMAT(digest, "sha256:%d", i);
        struct ranking all = rank(digest, 0, 0);
        struct ranking turned = rank(digest, 17, 0);
        ck_assert_uint_eq(all.count, TURNS_COUNT);
        ck_assert_mem_eq(all.nodes, turned.nodes, sizeof(all.nodes));
        for (size_t j = 0; j < all.count; j++)
            turns_of[all.nodes[j]]++;
        /* When the second node fails, the first keeps its rank and the third moves up. */
        struct ranking less = rank(digest, 5, all.nodes[1]);
        ck_assert_uint_eq(less.nodes[0], all.nodes[0]);
        ck_assert_uint_eq(less.nodes[1], all.nodes[2]);
        ck_assert(!ranking_has(&less, all.nodes[1]));
    }
    for (size_t node = 1; node <= NODES_COUNT; node++) /* The average is 30. */
        ck_assert_msg(turns_of[node] > 8 && turns_of[node] < 70, "%zu", turns_of[node]);
}
END_TEST

START_TEST(only_compatible_nodes_are_ranked)
{
    static const struct {
        const char *wanted, *label;
        bool fits;
    } cases[] = {
        {NULL, "arm64", true},     {"", "arm64", true},     {"amd64", "amd64", true},
        {"amd64", "arm64", false}, {"amd64", "amd", false}, {"amd64", NULL, true},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct ranking ranking = {.architecture = cases[i].wanted};
        const char *label = cases[i].label != NULL ? cases[i].label : "linux";
        struct wire_label labels[] = {
            {.name = {(const uint8_t *)"disk", 4}, .value = {(const uint8_t *)"ssd", 3}},
            {.name = {(const uint8_t *)"kubernetes.io/arch", 18},
             .value = {(const uint8_t *)label, strlen(label)}},
        };
        const struct wire_member record = {.labels = labels,
                                           .labels_count = cases[i].label != NULL ? 2 : 1};
        ck_assert_msg(ranking_fits(&ranking, &record) == cases[i].fits, "case %zu", i);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/ranking");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, ranking_is_stable);
    tcase_add_test(tcase, only_compatible_nodes_are_ranked);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
