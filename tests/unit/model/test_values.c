/* Tests kinds and keys, quantities, label selectors and variable expansion. */
#include <check.h>
#include <inttypes.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/prng.h"
#include "base/text.h"
#include "model/decode/service_range.h"
#include "model/kind.h"
#include "model/pod/expand.h"
#include "model/types.h"
#include "model/units/quantity.h"

/* ---- kinds */

START_TEST(kinds_are_found_by_any_alias)
{
    static const struct {
        const char *typed;
        int kind; /* -1 if the kind is unknown. */
        const char *suggestion;
    } cases[] = {
        {"po", MODEL_KIND_POD, NULL},
        {"pod", MODEL_KIND_POD, NULL},
        {"Pods", MODEL_KIND_POD, NULL},
        {"pods.v1", MODEL_KIND_POD, NULL},
        {"deploy", MODEL_KIND_DEPLOYMENT, NULL},
        {"Deployment", MODEL_KIND_DEPLOYMENT, NULL},
        {"deployments.apps", MODEL_KIND_DEPLOYMENT, NULL},
        {"deployment.v1.apps", MODEL_KIND_DEPLOYMENT, NULL},
        {"ns", MODEL_KIND_NAMESPACE, NULL},
        {"no", MODEL_KIND_NODE, NULL},
        {"deployments.batch", -1, NULL},
        {"pods.v2", -1, NULL},
        {"pod.v1.apps", -1, NULL},
        {"deployemnt", -1, "deployment"},
        {"pds", -1, "pods"},
        {"namespcae", -1, "namespace"},
        {"volume", -1, NULL},
        {"svc", MODEL_KIND_SERVICE, NULL},
        {"ep", MODEL_KIND_ENDPOINTS, NULL},
        {"endpointslices", MODEL_KIND_ENDPOINTSLICE, NULL},
        {"event", MODEL_KIND_EVENT, NULL},
        {"", -1, NULL},
        {"x", -1, NULL},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct model_kind_info *info = model_kind_find(cases[i].typed);
        ck_assert_msg((info == NULL ? -1 : (int)info->kind) == cases[i].kind, "%s", cases[i].typed);
        if (cases[i].suggestion != NULL)
            ck_assert_str_eq(model_kind_suggest(cases[i].typed), cases[i].suggestion);
    }
    ck_assert_ptr_null(model_kind_suggest("volume"));
    ck_assert_ptr_nonnull(model_kind_find_api("apps/v1", "Deployment"));
    ck_assert_ptr_null(model_kind_find_api("v1", "Deployment"));
    ck_assert_ptr_nonnull(model_kind_find_resource("", "v1", "pods"));
    ck_assert_ptr_null(model_kind_find_resource("apps", "v1", "pods"));
}
END_TEST

START_TEST(keys_have_one_canonical_form)
{
    static const struct {
        enum model_kind kind;
        const char *namespace_name, *name, *text; /* `text` is NULL if the key is invalid. */
    } cases[] = {
        {MODEL_KIND_DEPLOYMENT, "default", "web", "deployments.apps/default/web"},
        {MODEL_KIND_POD, "default", "x", "pods/default/x"},
        {MODEL_KIND_NAMESPACE, "", "prod", "namespaces//prod"},
        {MODEL_KIND_NAMESPACE, NULL, "prod", "namespaces//prod"},
        {MODEL_KIND_NAMESPACE, "a", "prod", NULL},
        {MODEL_KIND_POD, "", "x", NULL},
        {MODEL_KIND_POD, "a", "", NULL},
        {MODEL_KIND_POD, "a/b", "x", NULL},
        {MODEL_KIND_POD, "a", "x/y", NULL},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct model_key key, again;
        bool set = model_key_set(&key, cases[i].kind, cases[i].namespace_name, cases[i].name);
        ck_assert_int_eq(set, cases[i].text != NULL);
        if (!set)
            continue;
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        ck_assert_str_eq(model_key_format(&key, text), cases[i].text);
        ck_assert(model_key_parse(text, &again));
        ck_assert_mem_eq(&key, &again, sizeof(key));
    }
    static const char *const wrong[] = {
        "",           "pods",           "pods/a",          "pods//a",       "pods/a/", "pod/a/b",
        "pods/a/b/c", "namespaces/a/b", "deployments/a/b", "pods.apps/a/b", "Pods/a/b"};
    for (size_t i = 0; i < ARRAY_LENGTH(wrong); i++)
        ck_assert_msg(!model_key_parse(wrong[i], &(struct model_key){0}), "%s", wrong[i]);
    struct model_key key;
    char name[300];
    memset(name, 'a', sizeof(name));
    name[MODEL_NAME_CHARS_MAX] = '\0';
    ck_assert(model_key_set(&key, MODEL_KIND_POD, "a", name));
    name[MODEL_NAME_CHARS_MAX] = 'a';
    name[MODEL_NAME_CHARS_MAX + 1] = '\0';
    ck_assert(!model_key_set(&key, MODEL_KIND_POD, "a", name));
}
END_TEST

/* ---- quantities */

#define WRONG(verdict) MODEL_QUANTITY_##verdict, 0

START_TEST(quantities_are_read_exactly)
{
    static const struct {
        const char *text;
        enum model_quantity_result milli_verdict;
        uint64_t milli;
        enum model_quantity_result whole_verdict;
        uint64_t whole;
    } cases[] = {
        {"0", MODEL_QUANTITY_OK, 0, MODEL_QUANTITY_OK, 0},
        {"-0", MODEL_QUANTITY_OK, 0, MODEL_QUANTITY_OK, 0},
        {"2", MODEL_QUANTITY_OK, 2000, MODEL_QUANTITY_OK, 2},
        {"+2", MODEL_QUANTITY_OK, 2000, MODEL_QUANTITY_OK, 2},
        {"2.", MODEL_QUANTITY_OK, 2000, MODEL_QUANTITY_OK, 2},
        {"0.5", MODEL_QUANTITY_OK, 500, WRONG(FRACTION)},
        {".5", MODEL_QUANTITY_OK, 500, WRONG(FRACTION)},
        {"500m", MODEL_QUANTITY_OK, 500, WRONG(FRACTION)},
        {"1000m", MODEL_QUANTITY_OK, 1000, MODEL_QUANTITY_OK, 1},
        {"1500m", MODEL_QUANTITY_OK, 1500, WRONG(FRACTION)},
        {"1n", MODEL_QUANTITY_OK, 1, WRONG(FRACTION)},
        {"1u", MODEL_QUANTITY_OK, 1, WRONG(FRACTION)},
        {"1001u", MODEL_QUANTITY_OK, 2, WRONG(FRACTION)},
        {"1k", MODEL_QUANTITY_OK, 1000000, MODEL_QUANTITY_OK, 1000},
        {"1Ki", MODEL_QUANTITY_OK, 1024000, MODEL_QUANTITY_OK, 1024},
        {"1.5Gi", MODEL_QUANTITY_OK, 1610612736000, MODEL_QUANTITY_OK, 1610612736},
        {"1.1Gi", MODEL_QUANTITY_OK, 1181116006400, MODEL_QUANTITY_OK, 1181116007},
        {"128M", MODEL_QUANTITY_OK, 128000000000, MODEL_QUANTITY_OK, 128000000},
        {"1e3", MODEL_QUANTITY_OK, 1000000, MODEL_QUANTITY_OK, 1000},
        {"1E3", MODEL_QUANTITY_OK, 1000000, MODEL_QUANTITY_OK, 1000},
        {"1e+3", MODEL_QUANTITY_OK, 1000000, MODEL_QUANTITY_OK, 1000},
        {"1500e-3", MODEL_QUANTITY_OK, 1500, MODEL_QUANTITY_OK, 2},
        {"123456789012345678901234e-21", MODEL_QUANTITY_OK, 123457, MODEL_QUANTITY_OK, 124},
        {"0.000000000000000000000000001", MODEL_QUANTITY_OK, 1, WRONG(FRACTION)},
        {"0e999999999999", MODEL_QUANTITY_OK, 0, MODEL_QUANTITY_OK, 0},
        {"1e-999999999999", MODEL_QUANTITY_OK, 1, WRONG(FRACTION)},
        {"1E", WRONG(TOO_LARGE), MODEL_QUANTITY_OK, 1000000000000000000},
        {"7Ei", WRONG(TOO_LARGE), MODEL_QUANTITY_OK, 8070450532247928832},
        {"8Ei", WRONG(TOO_LARGE), WRONG(TOO_LARGE)},
        {"9223372036854775807", WRONG(TOO_LARGE), MODEL_QUANTITY_OK, INT64_MAX},
        {"9223372036854775808", WRONG(TOO_LARGE), WRONG(TOO_LARGE)},
        {"1e999999999999", WRONG(TOO_LARGE), WRONG(TOO_LARGE)},
        {"-1", WRONG(NEGATIVE), WRONG(NEGATIVE)},
        {"-0.1m", WRONG(NEGATIVE), WRONG(NEGATIVE)},
        {"", WRONG(SYNTAX), WRONG(SYNTAX)},
        {".", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"m", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1 ", WRONG(SYNTAX), WRONG(SYNTAX)},
        {" 1", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"2 cores", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1K", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1ki", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1MB", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1mi", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1.2.3", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1e", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1e+", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1e3Mi", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1e3.5", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"--1", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"0x10", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"1,5", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"nan", WRONG(SYNTAX), WRONG(SYNTAX)},
        {"11111111111111111111111111111111111111111111111111111111111111111", WRONG(SYNTAX),
         WRONG(SYNTAX)},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        uint64_t milli = 0, whole = 0;
        int milli_verdict = (int)model_quantity_parse_milli(cases[i].text, &milli);
        int whole_verdict = (int)model_quantity_parse_whole(cases[i].text, &whole);
        ck_assert_msg(milli_verdict == (int)cases[i].milli_verdict && milli == cases[i].milli,
                      "'%s' in thousandths: %d, %" PRIu64, cases[i].text, milli_verdict, milli);
        ck_assert_msg(whole_verdict == (int)cases[i].whole_verdict && whole == cases[i].whole,
                      "'%s' whole: %d, %" PRIu64, cases[i].text, whole_verdict, whole);
    }
}
END_TEST

START_TEST(device_quantities_are_integers)
{
    uint64_t count = 7;
    ck_assert_int_eq(model_quantity_parse_count("2", &count), MODEL_QUANTITY_OK);
    ck_assert_uint_eq(count, 2);
    ck_assert_int_eq(model_quantity_parse_count("2000m", &count), MODEL_QUANTITY_OK);
    ck_assert_int_eq(model_quantity_parse_count("1.5", &count), MODEL_QUANTITY_FRACTION);
    ck_assert_int_eq(model_quantity_parse_count("1500m", &count), MODEL_QUANTITY_FRACTION);
    ck_assert_uint_eq(count, 2);
}
END_TEST

START_TEST(quantities_have_one_canonical_form)
{
    static const struct {
        uint64_t value;
        const char *milli, *whole;
    } cases[] = {
        {0, "0", "0"},
        {1, "1m", "1"},
        {500, "500m", "500"},
        {1000, "1", "1k"},
        {1024, "1024m", "1Ki"},
        {1500, "1500m", "1500"},
        {1000000, "1k", "1M"},
        {1048576, "1048576m", "1Mi"},
        {1610612736, "1610612736m", "1536Mi"},
        {128000000, "128k", "128M"},
        {1000000000000000000, "1P", "1E"},
        {INT64_MAX, "9223372036854775807m", "9223372036854775807"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
        ck_assert_str_eq(model_quantity_format_milli(cases[i].value, text), cases[i].milli);
        ck_assert_str_eq(model_quantity_format_whole(cases[i].value, text), cases[i].whole);
    }
}
END_TEST

START_TEST(quantities_round_trip)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        uint64_t value = prng_next(&prng) >> (1 + prng_below(&prng, 63));
        uint64_t factor = prng_chance_ppm(&prng, 500000) ? 1024 : 1000;
        while (value < INT64_MAX / factor && prng_chance_ppm(&prng, 400000))
            value *= factor;
        char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
        uint64_t again = value + 1;
        ck_assert_int_eq(
            model_quantity_parse_milli(model_quantity_format_milli(value, text), &again),
            MODEL_QUANTITY_OK);
        ck_assert_uint_eq(again, value);
        ck_assert_int_eq(
            model_quantity_parse_whole(model_quantity_format_whole(value, text), &again),
            MODEL_QUANTITY_OK);
        ck_assert_uint_eq(again, value);
    }
}
END_TEST

/* ---- selectors, tolerations and ports */

static const struct model_pair label_items[] = {{"app", "web"}, {"tier", "front"}, {"zone", ""}};
static const struct model_pairs labels = {label_items, 3};

START_TEST(selectors_match_as_in_kubernetes)
{
    static const char *const front_back[] = {"front", "back"};
    static const char *const back[] = {"back"};
    static const struct {
        const char *key;
        enum kube_operator operator;
        const char *const *values;
        size_t values_count;
        bool matches;
    } cases[] = {
        {"tier", KUBE_OPERATOR_IN, front_back, 2, true},
        {"tier", KUBE_OPERATOR_IN, back, 1, false},
        {"none", KUBE_OPERATOR_IN, back, 1, false},
        {"tier", KUBE_OPERATOR_NOT_IN, front_back, 2, false},
        {"tier", KUBE_OPERATOR_NOT_IN, back, 1, true},
        {"none", KUBE_OPERATOR_NOT_IN, back, 1, true},
        {"zone", KUBE_OPERATOR_EXISTS, NULL, 0, true},
        {"none", KUBE_OPERATOR_EXISTS, NULL, 0, false},
        {"zone", KUBE_OPERATOR_DOES_NOT_EXIST, NULL, 0, false},
        {"none", KUBE_OPERATOR_DOES_NOT_EXIST, NULL, 0, true},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct kube_label_selector_requirement
            requirement = {.key = cases[i].key,
                           .operator = cases[i].operator,
                           .values = {cases[i].values, cases[i].values_count}},
            *item = &requirement;
        struct kube_label_selector selector = {.match_expressions = {&item, 1}};
        ck_assert_msg(model_selector_matches(&selector, &labels) == cases[i].matches, "case %zu",
                      i);
    }
    struct kube_label_selector none = kube_label_selector_unset;
    ck_assert(model_selector_matches(&none, &labels));
    struct model_pair wanted[] = {{"app", "web"}, {"tier", "back"}};
    struct kube_label_selector both = {.match_labels = {wanted, 2}};
    ck_assert(!model_selector_matches(&both, &labels));
    both.match_labels.count = 1;
    ck_assert(model_selector_matches(&both, &labels));
    ck_assert_ptr_null(model_pairs_get(&labels, "b"));
    ck_assert_str_eq(model_pairs_get(&labels, "zone"), "");
}
END_TEST

START_TEST(tolerations_match_as_in_kubernetes)
{
    static const struct {
        struct kube_toleration toleration;
        bool matches; /* Whether it tolerates a=b:NoSchedule. */
    } cases[] = {
        {{.key = "a", .value = "b", .effect = KUBE_TAINT_EFFECT_NO_SCHEDULE}, true},
        {{.key = "a", .value = "b"}, true},
        {{.key = "a", .value = "c"}, false},
        {{.key = "a", .value = "b", .effect = KUBE_TAINT_EFFECT_NO_EXECUTE}, false},
        {{.key = "a", .value = "", .operator = KUBE_TOLERATION_OPERATOR_EXISTS}, true},
        {{.key = "", .value = "", .operator = KUBE_TOLERATION_OPERATOR_EXISTS}, true},
        {{.key = "",
          .value = "",
          .operator = KUBE_TOLERATION_OPERATOR_EXISTS,
          .effect = KUBE_TAINT_EFFECT_NO_EXECUTE},
         false},
        {{.key = "b", .value = "", .operator = KUBE_TOLERATION_OPERATOR_EXISTS}, false},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        ck_assert_msg(model_toleration_matches(&cases[i].toleration, "a", "b",
                                               KUBE_TAINT_EFFECT_NO_SCHEDULE) == cases[i].matches,
                      "case %zu", i);
}
END_TEST

START_TEST(host_ports_conflict_on_one_address)
{
    struct model_host_port any = {80, MODEL_PROTOCOL_TCP, ""};
    struct model_host_port zero = {80, MODEL_PROTOCOL_TCP, "0.0.0.0"};
    struct model_host_port one = {80, MODEL_PROTOCOL_TCP, "192.0.2.1"};
    struct model_host_port two = {80, MODEL_PROTOCOL_TCP, "192.0.2.2"};
    struct model_host_port udp = {80, MODEL_PROTOCOL_UDP, ""};
    struct model_host_port other = {81, MODEL_PROTOCOL_TCP, ""};
    ck_assert(model_host_port_conflicts(&any, &one));
    ck_assert(model_host_port_conflicts(&one, &zero));
    ck_assert(model_host_port_conflicts(&one, &one));
    ck_assert(!model_host_port_conflicts(&one, &two));
    ck_assert(!model_host_port_conflicts(&any, &udp));
    ck_assert(!model_host_port_conflicts(&any, &other));
}
END_TEST

/* ---- expansion */

static const char *lookup(const char *name, void *context)
{
    return string_equal(name, "A") ? "value" : string_equal(name, "B") ? "$(A)" : NULL;
}

START_TEST(variables_are_expanded_once)
{
    static const struct {
        const char *text, *expanded;
    } cases[] = {
        {"", ""},         {"plain", "plain"},     {"$(A)", "value"}, {"-$(A)-$(A)", "-value-value"},
        {"$(B)", "$(A)"}, {"$(C)", "$(C)"},       {"$$(A)", "$(A)"}, {"$$$(A)", "$value"},
        {"$", "$"},       {"$A", "$A"},           {"$(A", "$(A"},    {"$()", "$()"},
        {"a$$b", "a$b"},  {"$($(A))", "$($(A))"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct buf expanded = BUF_INIT;
        model_expand(cases[i].text, lookup, NULL, &expanded);
        ck_assert_str_eq(buf_text(&expanded), cases[i].expanded);
        buf_fini(&expanded);
    }
}
END_TEST

/* ---- The Service range */

START_TEST(service_ranges_are_private_subnets)
{
    static const char *const valid[] = {"10.96.0.0/12", "172.16.0.0/12", "192.168.255.0/24",
                                        "100.127.0.0/16"};
    static const char *const invalid[] = {"",
                                          "10.96.0.0",
                                          "10.96.0.0/11",
                                          "10.96.0.0/25",
                                          "10.96.0.1/16",
                                          "10.97.0.0/12",
                                          "192.160.0.0/12",
                                          "172.32.0.0/16",
                                          "100.128.0.0/16",
                                          "8.8.0.0/16",
                                          "fd00::/108",
                                          "::/0",
                                          "::ffff:10.96.0.0/16"};
    char text[MODEL_SERVICE_RANGE_TEXT_BYTES];
    uint8_t encoded[MODEL_SERVICE_RANGE_ENCODED_BYTES];
    struct number_range range;
    for (size_t i = 0; i < ARRAY_LENGTH(valid); i++) {
        ck_assert_int_eq(model_service_range_parse(valid[i], &range, &ERROR_INIT), 0);
        model_service_range_encode(range, encoded);
        ck_assert_str_eq(model_service_range_format(model_service_range_decode(encoded), text),
                         valid[i]);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(invalid); i++)
        ck_assert_msg(model_service_range_parse(invalid[i], &range, &ERROR_INIT) < 0, "%s",
                      invalid[i]);
    range = model_service_range_decode((const uint8_t[]){10, 1, 0, 255});
    ck_assert_str_eq(model_service_range_format(range, text), "10.96.0.0/12");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/values");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, kinds_are_found_by_any_alias);
    tcase_add_test(tcase, keys_have_one_canonical_form);
    tcase_add_test(tcase, quantities_are_read_exactly);
    tcase_add_test(tcase, device_quantities_are_integers);
    tcase_add_test(tcase, quantities_have_one_canonical_form);
    tcase_add_test(tcase, quantities_round_trip);
    tcase_add_test(tcase, selectors_match_as_in_kubernetes);
    tcase_add_test(tcase, tolerations_match_as_in_kubernetes);
    tcase_add_test(tcase, host_ports_conflict_on_one_address);
    tcase_add_test(tcase, variables_are_expanded_once);
    tcase_add_test(tcase, service_ranges_are_private_subnets);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
