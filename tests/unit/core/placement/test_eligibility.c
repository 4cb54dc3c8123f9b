/* Tests which nodes are eligible for a workload (proto/placement.md 1). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "placement/eligibility.h"

#define BYTES(text) {(const uint8_t *)(text), sizeof(text) - 1}

static struct wire_label labels[] = {
    {.name = BYTES("disk"), .value = BYTES("ssd")},
    {.name = BYTES("zone"), .value = BYTES("a")},
    {.name = BYTES("empty"), .value = BYTES("")},
    {.name = BYTES("cores"), .value = BYTES("8")},
};
static struct wire_taint hard[] = {
    {.name = BYTES("dedicated"), .value = BYTES("db"), .effect = BYTES("NoSchedule")}};
static struct wire_taint executing[] = {
    {.name = BYTES("dedicated"), .value = BYTES("db"), .effect = BYTES("NoExecute")}};
static struct wire_taint leaving[] = {
    {.name = BYTES(PLACE_TAINT_LEAVING), .value = BYTES(""), .effect = BYTES("NoExecute")}};
static struct wire_taint low_memory[] = {{.name = BYTES("node.kubernetes.io/memory-pressure"),
                                          .value = BYTES(""),
                                          .effect = BYTES("NoSchedule")}};
static struct wire_taint soft[] = {
    {.name = BYTES("dedicated"), .value = BYTES("db"), .effect = BYTES("PreferNoSchedule")}};
static struct wire_taint strange[] = {
    {.name = BYTES("dedicated"), .value = BYTES("db"), .effect = BYTES("NoBreakfast")}};
static struct wire_taint two[] = {
    {.name = BYTES("dedicated"), .value = BYTES("db"), .effect = BYTES("NoSchedule")},
    {.name = BYTES("gpu"), .value = BYTES(""), .effect = BYTES("NoSchedule")}};
static struct wire_device_count devices[] = {{.name = BYTES("example.com/fpga"), .count = 1},
                                             {.name = BYTES("nvidia.com/gpu"), .count = 2}};

#define PAIRS(...)                                                                                 \
    {.items = (const struct model_pair[]){__VA_ARGS__},                                            \
     .count = sizeof((const struct model_pair[]){__VA_ARGS__}) / sizeof(struct model_pair)}
#define TOLERATIONS(...)                                                                           \
    .tolerations = {(const struct kube_toleration *const[]){__VA_ARGS__},                          \
                    sizeof((const void *[]){__VA_ARGS__}) / sizeof(void *)}
#define EXTENDED(...)                                                                              \
    .requests = {.extended = (const struct model_resource[]){__VA_ARGS__},                         \
                 .extended_count = sizeof((const struct model_resource[]){__VA_ARGS__}) /          \
                                   sizeof(struct model_resource)}
#define EXISTS(k)                                                                                  \
    &(const struct kube_toleration){                                                               \
        .key = (k), .value = "", .operator = KUBE_TOLERATION_OPERATOR_EXISTS}
#define EQUAL(k, v) &(const struct kube_toleration){.key = (k), .value = (v)}

struct node {
    const char *name;
    bool cordoned;
    struct wire_taint *taints;
    size_t taints_count;
};

/* The node has 4 CPUs, 1,000 bytes of memory, 2,000 bytes of disk, 10 pods, one FPGA and two
 * GPUs. */
static const struct {
    const char *name;
    struct model_workload workload;
    struct node node;
    enum place_verdict verdict;
    bool avoided;
} cases[] = {
    {"nothing asked", {.node_name = ""}, {.name = "n1"}, PLACE_ELIGIBLE, false},

    {"its own name", {.node_name = "n1"}, {.name = "n1"}, PLACE_ELIGIBLE, false},
    {"another's name", {.node_name = "n2"}, {.name = "n1"}, PLACE_OTHER_NODE_NAMED, false},
    {"a beginning of its name", {.node_name = "n"}, {.name = "n1"}, PLACE_OTHER_NODE_NAMED, false},
    {"a longer name", {.node_name = "n12"}, {.name = "n1"}, PLACE_OTHER_NODE_NAMED, false},

    {"cordoned", {.node_name = ""}, {.name = "n1", .cordoned = true}, PLACE_CORDONED, false},
    {"cordoned and named", {.node_name = "n1"}, {"n1", true, NULL, 0}, PLACE_CORDONED, false},

    {"cordoned, tolerated",
     {.node_name = "", TOLERATIONS(EXISTS("node.kubernetes.io/unschedulable"))},
     {.name = "n1", .cordoned = true},
     PLACE_ELIGIBLE,
     false},
    {"leaving, every key tolerated",
     {.node_name = "", TOLERATIONS(EXISTS(""))},
     {"n1", true, leaving, 1},
     PLACE_TAINT,
     false},

    {"selector of one",
     {.node_name = "", .node_selector = PAIRS({"disk", "ssd"})},
     {.name = "n1"},
     PLACE_ELIGIBLE,
     false},
    {"selector of two",
     {.node_name = "", .node_selector = PAIRS({"disk", "ssd"}, {"zone", "a"})},
     {.name = "n1"},
     PLACE_ELIGIBLE,
     false},
    {"an empty value",
     {.node_name = "", .node_selector = PAIRS({"empty", ""})},
     {.name = "n1"},
     PLACE_ELIGIBLE,
     false},
    {"another value",
     {.node_name = "", .node_selector = PAIRS({"disk", "hdd"})},
     {.name = "n1"},
     PLACE_SELECTOR,
     false},
    {"a beginning of the value",
     {.node_name = "", .node_selector = PAIRS({"disk", "ss"})},
     {.name = "n1"},
     PLACE_SELECTOR,
     false},
    {"one of two",
     {.node_name = "", .node_selector = PAIRS({"disk", "ssd"}, {"zone", "b"})},
     {.name = "n1"},
     PLACE_SELECTOR,
     false},
    {"no such label",
     {.node_name = "", .node_selector = PAIRS({"rack", "1"})},
     {.name = "n1"},
     PLACE_SELECTOR,
     false},
    {"no such label, empty value",
     {.node_name = "", .node_selector = PAIRS({"rack", ""})},
     {.name = "n1"},
     PLACE_SELECTOR,
     false},

    {"NoSchedule", {.node_name = ""}, {"n1", false, hard, 1}, PLACE_TAINT, false},
    {"NoExecute", {.node_name = ""}, {"n1", false, executing, 1}, PLACE_TAINT, false},
    {"PreferNoSchedule", {.node_name = ""}, {"n1", false, soft, 1}, PLACE_ELIGIBLE, true},
    {"an effect of the future", {.node_name = ""}, {"n1", false, strange, 1}, PLACE_TAINT, false},
    {"memory pressure", {.node_name = ""}, {"n1", false, low_memory, 1}, PLACE_ELIGIBLE, false},
    {"memory pressure, BestEffort",
     {.node_name = "", .best_effort = true},
     {"n1", false, low_memory, 1},
     PLACE_TAINT,
     false},
    {"NoSchedule, tolerated by value",
     {.node_name = "", TOLERATIONS(EQUAL("dedicated", "db"))},
     {"n1", false, hard, 1},
     PLACE_ELIGIBLE,
     false},
    {"NoSchedule, another value tolerated",
     {.node_name = "", TOLERATIONS(EQUAL("dedicated", "web"))},
     {"n1", false, hard, 1},
     PLACE_TAINT,
     false},
    {"NoSchedule, tolerated by key",
     {.node_name = "", TOLERATIONS(EXISTS("dedicated"))},
     {"n1", false, hard, 1},
     PLACE_ELIGIBLE,
     false},
    {"NoSchedule, every key tolerated",
     {.node_name = "", TOLERATIONS(EXISTS(""))},
     {"n1", false, hard, 1},
     PLACE_ELIGIBLE,
     false},
    {"NoSchedule, another effect tolerated",
     {.node_name = "",
      TOLERATIONS(&(const struct kube_toleration){.key = "dedicated",
                                                  .value = "",
                                                  .operator = KUBE_TOLERATION_OPERATOR_EXISTS,
                                                  .effect = KUBE_TAINT_EFFECT_NO_EXECUTE})},
     {"n1", false, hard, 1},
     PLACE_TAINT,
     false},
    {"NoExecute, that effect tolerated",
     {.node_name = "",
      TOLERATIONS(&(const struct kube_toleration){.key = "dedicated",
                                                  .value = "",
                                                  .operator = KUBE_TOLERATION_OPERATOR_EXISTS,
                                                  .effect = KUBE_TAINT_EFFECT_NO_EXECUTE})},
     {"n1", false, executing, 1},
     PLACE_ELIGIBLE,
     false},
    {"PreferNoSchedule, tolerated",
     {.node_name = "", TOLERATIONS(EXISTS("dedicated"))},
     {"n1", false, soft, 1},
     PLACE_ELIGIBLE,
     false},
    {"two taints, one tolerated",
     {.node_name = "", TOLERATIONS(EXISTS("dedicated"))},
     {"n1", false, two, 2},
     PLACE_TAINT,
     false},
    {"two taints, both tolerated",
     {.node_name = "", TOLERATIONS(EXISTS("gpu"), EQUAL("dedicated", "db"))},
     {"n1", false, two, 2},
     PLACE_ELIGIBLE,
     false},

    {"all of it",
     {.node_name = "",
      .requests = {.cpu_milli = 4000, .memory_bytes = 1000, .ephemeral_bytes = 2000}},
     {.name = "n1"},
     PLACE_ELIGIBLE,
     false},
    {"a milli more cpu",
     {.node_name = "", .requests = {.cpu_milli = 4001}},
     {.name = "n1"},
     PLACE_TOO_SMALL,
     false},
    {"a byte more memory",
     {.node_name = "", .requests = {.memory_bytes = 1001}},
     {.name = "n1"},
     PLACE_TOO_SMALL,
     false},
    {"a byte more disk",
     {.node_name = "", .requests = {.ephemeral_bytes = 2001}},
     {.name = "n1"},
     PLACE_TOO_SMALL,
     false},
    {"all its devices",
     {.node_name = "", EXTENDED({"example.com/fpga", 1}, {"nvidia.com/gpu", 2})},
     {.name = "n1"},
     PLACE_ELIGIBLE,
     false},
    {"a device more",
     {.node_name = "", EXTENDED({"nvidia.com/gpu", 3})},
     {.name = "n1"},
     PLACE_TOO_SMALL,
     false},
    {"a device it has not",
     {.node_name = "", EXTENDED({"amd.com/gpu", 1})},
     {.name = "n1"},
     PLACE_TOO_SMALL,
     false},
};

static struct wire_member member_of(const struct node *node)
{
    return (struct wire_member){
        .name = {(const uint8_t *)node->name, strlen(node->name)},
        .unschedulable = node->cordoned,
        .labels = labels,
        .labels_count = ARRAY_LENGTH(labels),
        .taints = node->taints,
        .taints_count = node->taints_count,
        .capacity = {.cpu_milli = 4000,
                     .memory_bytes = 1000,
                     .ephemeral_bytes = 2000,
                     .pods = 10,
                     .devices = devices,
                     .devices_count = ARRAY_LENGTH(devices)},
    };
}

START_TEST(verdicts)
{
    struct wire_member member = member_of(&cases[_i].node);
    struct place_reason reason;
    ck_assert_msg(place_explain(&cases[_i].workload, &member, &reason) == cases[_i].verdict,
                  "%s: %s", cases[_i].name, reason.text);
    ck_assert_msg(place_avoided(&cases[_i].workload, &member) == cases[_i].avoided, "%s",
                  cases[_i].name);
}
END_TEST

/* Each case has one nodeAffinity requirement. */
static const struct {
    struct kube_node_selector_requirement requirement;
    bool holds;
} requirements[] = {
#define VALUES(...)                                                                                \
    (const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *)
    {{.key = "disk", .operator = KUBE_OPERATOR_IN, .values = {VALUES("hdd", "ssd")}}, true},
    {{.key = "disk", .operator = KUBE_OPERATOR_IN, .values = {VALUES("hdd")}}, false},
    {{.key = "none", .operator = KUBE_OPERATOR_IN, .values = {VALUES("")}}, false},
    {{.key = "disk", .operator = KUBE_OPERATOR_NOT_IN, .values = {VALUES("ssd")}}, false},
    {{.key = "none", .operator = KUBE_OPERATOR_NOT_IN, .values = {VALUES("ssd")}}, true},
    {{.key = "empty", .operator = KUBE_OPERATOR_EXISTS, .values = {NULL, 0}}, true},
    {{.key = "none", .operator = KUBE_OPERATOR_EXISTS, .values = {NULL, 0}}, false},
    {{.key = "none", .operator = KUBE_OPERATOR_DOES_NOT_EXIST, .values = {NULL, 0}}, true},
    {{.key = "cores", .operator = KUBE_OPERATOR_GT, .values = {VALUES("7")}}, true},
    {{.key = "cores", .operator = KUBE_OPERATOR_GT, .values = {VALUES("8")}}, false},
    {{.key = "cores", .operator = KUBE_OPERATOR_LT, .values = {VALUES("10")}}, true},
    {{.key = "disk", .operator = KUBE_OPERATOR_LT, .values = {VALUES("10")}}, false},
    {{.key = "none", .operator = KUBE_OPERATOR_LT, .values = {VALUES("10")}}, false},
};

/* A node must match all requirements of at least one term. */
START_TEST(affinity_matches_labels)
{
    struct wire_member member = member_of(&(const struct node){.name = "n1"});
    const struct kube_node_selector_requirement zone = {
        .key = "zone", .operator = KUBE_OPERATOR_IN, .values = {VALUES("a")}};
    const struct kube_node_selector_requirement *both[] = {&zone, &requirements[_i].requirement};
    const struct kube_node_selector_term term = {.match_expressions = {both, 2}};
    const struct kube_node_selector_term *terms[] = {&kube_node_selector_term_unset, &term};
    const struct model_workload workload = {.node_name = "", .node_terms = {terms, 2}};
    ck_assert_int_eq(place_eligible(&workload, &member),
                     requirements[_i].holds ? PLACE_ELIGIBLE : PLACE_AFFINITY);
}
END_TEST

START_TEST(a_node_with_no_pod_capacity_is_ineligible)
{
    struct wire_member member = member_of(&(const struct node){.name = "n1"});
    struct model_workload workload = {.node_name = ""};
    member.capacity.pods = 0;
    ck_assert_int_eq(place_eligible(&workload, &member), PLACE_TOO_SMALL);
}
END_TEST

static const struct {
    struct model_requests requests;
    const char *reason;
} shortages[] = {
    {{.cpu_milli = 900000}, "not enough cpu: the pod requests 900, the node has 4"},
    {{.memory_bytes = (uint64_t)100 << 40},
     "not enough memory: the pod requests 100Ti, the node has 1000"},
    {{.ephemeral_bytes = 2001},
     "not enough ephemeral-storage: the pod requests 2001, the node has 2000"},
};

START_TEST(a_shortage_names_the_resource_and_amounts)
{
    struct place_reason reason;
    struct wire_member member = member_of(&(const struct node){.name = "n1"});
    struct model_workload workload = {.node_name = "", .requests = shortages[_i].requests};
    ck_assert_int_eq(place_explain(&workload, &member, &reason), PLACE_TOO_SMALL);
    ck_assert_str_eq(reason.text, shortages[_i].reason);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/placement/eligibility");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, verdicts, 0, (int)ARRAY_LENGTH(cases));
    tcase_add_loop_test(tcase, affinity_matches_labels, 0, (int)ARRAY_LENGTH(requirements));
    tcase_add_test(tcase, a_node_with_no_pod_capacity_is_ineligible);
    tcase_add_loop_test(tcase, a_shortage_names_the_resource_and_amounts, 0,
                        (int)ARRAY_LENGTH(shortages));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
