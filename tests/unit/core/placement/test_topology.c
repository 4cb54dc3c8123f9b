/* Tests pod affinity and topology spread rules against the Kubernetes documentation. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "placement/topology.h"

/* Nodes 0 and 1 are in zone a, node 2 in b and node 3 in c. Node 4 has no zone. */
static struct wire_label zones[] = {
    {.name = {(const uint8_t *)"zone", 4}, .value = {(const uint8_t *)"a", 1}},
    {.name = {(const uint8_t *)"zone", 4}, .value = {(const uint8_t *)"a", 1}},
    {.name = {(const uint8_t *)"zone", 4}, .value = {(const uint8_t *)"b", 1}},
    {.name = {(const uint8_t *)"zone", 4}, .value = {(const uint8_t *)"c", 1}}};
#define NODES_COUNT 5
#define ALL         "aabc-"

static struct place_topology topology;

/* `pods` has a pod count digit per node. `counted` has '-' for each node that does not form a
 * domain. */
static void given(const char *pods, const char *counted)
{
    place_topology_init(&topology, NODES_COUNT);
    for (size_t i = 0; i < NODES_COUNT; i++) {
        const struct wire_member member = {.labels = i < 4 ? &zones[i] : NULL,
                                           .labels_count = i < 4};
        place_topology_add_node(&topology, &member, "zone", counted[i] != '-');
    }
    for (size_t i = 0; i < NODES_COUNT; i++)
        for (char pod = '0'; pod < pods[i]; pod++)
            place_topology_add_pod(&topology, i);
}

/* Returns one character per node, which is '1' if the next pod may run there. */
static const char *allowed(const struct model_pod_rule *rule, bool counts_itself)
{
    static char text[NODES_COUNT + 1];
    for (size_t i = 0; i < NODES_COUNT; i++)
        text[i] = place_rule_allows(rule, &topology, counts_itself, i) ? '1' : '0';
    place_topology_fini(&topology);
    return text;
}

static const struct model_pod_rule apart = {
    .kind = MODEL_RULE_ANTI_AFFINITY, .required = true, .topology_key = "zone"};
static const struct model_pod_rule near = {
    .kind = MODEL_RULE_AFFINITY, .required = true, .topology_key = "zone"};
static const struct model_pod_rule spread = {.kind = MODEL_RULE_SPREAD,
                                             .required = true,
                                             .topology_key = "zone",
                                             .skew_max = 1,
                                             .domains_min = 1};

/* Counting per node instead of per domain would allow node 1. */
START_TEST(anti_affinity_applies_per_domain)
{
    given("10000", ALL);
    ck_assert_str_eq(allowed(&apart, true), "00111");
}
END_TEST

START_TEST(affinity_requires_a_domain_with_a_match)
{
    given("00100", ALL);
    ck_assert_str_eq(allowed(&near, true), "00100");
    /* The first pod of a group may go anywhere, or the group could never start. */
    given("00000", ALL);
    ck_assert_str_eq(allowed(&near, true), "11110");
    given("00000", ALL);
    ck_assert_str_eq(allowed(&near, false), "00000");
    given("00001", ALL); /* A pod on a node without the label satisfies no affinity. */
    ck_assert_str_eq(allowed(&near, true), "00000");
}
END_TEST

START_TEST(spread_respects_max_skew)
{
    struct model_pod_rule rule = spread;
    given("10000", ALL);
    ck_assert_str_eq(allowed(&rule, true), "00110");
    given("11110", ALL);
    ck_assert_str_eq(allowed(&rule, true), "00110");
    given("10000", ALL); /* A pod that the rule does not select adds no skew. */
    ck_assert_str_eq(allowed(&rule, false), "11110");
    given("10100", "aab--"); /* Zone c is not a domain. */
    ck_assert_str_eq(allowed(&rule, true), "11110");
    rule.domains_min = 4; /* With too few domains, the minimum counts as 0. */
    given("10110", ALL);
    ck_assert_str_eq(allowed(&rule, true), "00000");
    rule = spread;
    rule.skew_max = 2;
    given("11000", ALL);
    ck_assert_str_eq(allowed(&rule, true), "00110");
}
END_TEST

START_TEST(preferences_add_weight_and_forbid_nothing)
{
    static const struct {
        enum model_pod_rule_kind kind;
        int64_t points[NODES_COUNT];
    } cases[] = {{MODEL_RULE_AFFINITY, {30, 30, 10, 0, 0}},
                 {MODEL_RULE_ANTI_AFFINITY, {-30, -30, -10, 0, 0}},
                 {MODEL_RULE_SPREAD, {-30, -30, -10, 0, -50}}};
    const struct model_pod_rule rule = {
        .kind = cases[_i].kind, .weight = 10, .topology_key = "zone", .skew_max = 1};
    given("21100", ALL);
    for (size_t i = 0; i < NODES_COUNT; i++) {
        ck_assert(place_rule_allows(&rule, &topology, true, i));
        ck_assert_int_eq(place_rule_points(&rule, &topology, i), cases[_i].points[i]);
    }
    place_topology_fini(&topology);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/placement/topology");
    TCase *cases = tcase_create("rules");
    tcase_add_test(cases, anti_affinity_applies_per_domain);
    tcase_add_test(cases, affinity_requires_a_domain_with_a_match);
    tcase_add_test(cases, spread_respects_max_skew);
    tcase_add_loop_test(cases, preferences_add_weight_and_forbid_nothing, 0, 3);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
