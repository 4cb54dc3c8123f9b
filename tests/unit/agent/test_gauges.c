/* Tests reading gauges from the Prometheus text that a pod sends. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "src/agent/scrapes/gauges.h"

#define UNKNOWN UINT64_MAX
#define MODEL_A "{\"matchLabels\":{\"model\":\"a\"}}"

static const struct {
    const char *text, *selector;
    uint64_t milli;
} cases[] = {
    {"v:q 3\n", NULL, 3000},
    {"# HELP v:q 9\n# TYPE v:q gauge\n\n  v:q\t1.5e-1 1700000000\r\n", NULL, 150},
    {"v:q_max 7\nv:q2{a=\"b\"} 7\nv: 7\n", NULL, UNKNOWN},
    {"v:q{model=\"a\"} 1\nv:q{ model = \"b\" , } 2\nv:q{} 4\n", NULL, 7000},
    {"v:q{x=\"}\\\",model=\\\"b\",model=\"a\"} 1\nv:q{model=\"b\"} NaN\nv:q 4\n", MODEL_A, 1000},
    {"v:q{model=\"b\"} 2\n", MODEL_A, UNKNOWN},
    {"v:q -5\n", NULL, 0},
    {"v:q +Inf\nv:q 1e300\n", NULL, UINT64_C(1) << 60},
    {"# TYPE v:q counter\nv:q 3\n", NULL, UNKNOWN},
    {"# TYPE v:q2 counter\nv:q 3\n", NULL, 3000},
    {"v:q 1\nv:q NaN\n", NULL, UNKNOWN},
    {"v:q 1x\n", NULL, UNKNOWN},
    {"v:q\n", NULL, UNKNOWN},
    {"v:q{a=\"\\\n", NULL, UNKNOWN},
    {"v:q{a} 1\n", NULL, UNKNOWN},
    {"v:q{\xff=\"\xfe\"} 1\n", MODEL_A, UNKNOWN},
};

/* Feeds the text in pieces of `piece_bytes`. */
static uint64_t read_gauge(const char *text, size_t size_bytes, const char *selector,
                           size_t piece_bytes)
{
    struct gauges gauges = {.count = 0};
    json_t *identifier = json_pack("{s:s, s:o*}", "name", "v:q", "selector",
                                   selector != NULL ? json_loads(selector, 0, NULL) : NULL);
    KUBE_LOCAL_TREE(metric_identifier, typed, identifier);
    gauges_add(&gauges, typed, 1);
    gauges_add(&gauges, typed, 1);
    ck_assert_uint_eq(gauges.count, 1);
    for (size_t at = 0; at < size_bytes; at += piece_bytes)
        gauges_feed(&gauges,
                    (struct bytes){(const uint8_t *)text + at,
                                   size_bytes - at < piece_bytes ? size_bytes - at : piece_bytes});
    const struct gauge gauge = gauges.items[0];
    gauges_fini(&gauges);
    json_decref(identifier);
    return gauge.is_found && !gauge.is_invalid ? gauge.sum_milli : UNKNOWN;
}

START_TEST(reads_the_text_format)
{
    const size_t size_bytes = strlen(cases[_i].text);
    ck_assert_uint_eq(read_gauge(cases[_i].text, size_bytes, cases[_i].selector, 1),
                      cases[_i].milli);
    ck_assert_uint_eq(read_gauge(cases[_i].text, size_bytes, cases[_i].selector, 999),
                      cases[_i].milli);
}
END_TEST

START_TEST(a_long_line_affects_only_its_own_gauge)
{
    char text[2 * GAUGES_LINE_BYTES_MAX];
    memset(text, '0', sizeof(text));
    memcpy(text + sizeof(text) - 7, "\nv:q 2\n", 7);
    ck_assert_uint_eq(read_gauge(text, sizeof(text), NULL, 100), 2000);
    memcpy(text, "v:q ", 4);
    ck_assert_uint_eq(read_gauge(text, sizeof(text), NULL, 100), UNKNOWN);
}
END_TEST

START_TEST(a_large_selector_allows_fewer_series)
{
    struct buf text = BUF_INIT, selector = BUF_INIT;
    buf_append_text(&selector, "{\"matchExpressions\":[");
    for (int i = 0; i < 100; i++)
        buf_printf(&selector, "{\"key\":\"k%d\",\"operator\":\"DoesNotExist\"}%s", i,
                   i < 99 ? "," : "]}");
    for (int i = 0; i < 10000; i++)
        buf_append_text(&text, "v:q 1\n");
    ck_assert_uint_eq(read_gauge(buf_text(&text), 60, buf_text(&selector), 999), 10000);
    ck_assert_uint_eq(read_gauge(buf_text(&text), 6000, buf_text(&selector), 999), UNKNOWN);
    ck_assert_uint_eq(read_gauge(buf_text(&text), 6000, NULL, 999), 1000000);
    ck_assert_uint_eq(read_gauge(buf_text(&text), 60000, NULL, 999), UNKNOWN);
    buf_fini(&text);
    buf_fini(&selector);
}
END_TEST

START_TEST(survives_a_special_byte_at_any_position)
{
    static const char line[] = "v:q{model=\"a\",x=\"\\\"\"} 1 2\n", special[] = "\"\\{}=, \n\xff";
    for (size_t at = 0; at < sizeof(line); at++)
        for (size_t i = 0; i < sizeof(special); i++) {
            char text[sizeof(line)];
            memcpy(text, line, sizeof(line));
            text[at] = special[i];
            const uint64_t milli = read_gauge(text, sizeof(text), MODEL_A, sizeof(text));
            ck_assert(milli == UNKNOWN || milli <= 2000);
        }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/gauges");
    TCase *tcase = tcase_create("gauges");
    tcase_add_loop_test(tcase, reads_the_text_format, 0, (int)ARRAY_LENGTH(cases));
    tcase_add_test(tcase, a_long_line_affects_only_its_own_gauge);
    tcase_add_test(tcase, a_large_selector_allows_fewer_series);
    tcase_add_test(tcase, survives_a_special_byte_at_any_position);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
