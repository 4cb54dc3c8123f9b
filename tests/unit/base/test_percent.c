/* Tests percent-encoding. */
#include <check.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/percent.h"

START_TEST(only_unreserved_and_kept_characters_stay)
{
    struct buf out = BUF_INIT;
    percent_escape(&out, "azAZ09-._~ /@[`{%+\xc3\xa9");
    ck_assert_str_eq(buf_text(&out), "azAZ09-._~%20%2F%40%5B%60%7B%25%2B%C3%A9");
    buf_clear(&out);
    percent_escape_except(&out, (struct bytes){(const uint8_t *)"a/b\0:?", 6}, "/:");
    ck_assert_str_eq(buf_text(&out), "a/b%00:%3F");
    buf_fini(&out);
}
END_TEST

START_TEST(a_prefix_is_not_escaped_and_needs_a_text)
{
    buf_auto_t out = BUF_INIT;
    percent_append(&out, "/a/", "b/c");
    percent_append(&out, "?d=", NULL);
    percent_append(&out, "?e=", "");
    ck_assert_str_eq(buf_text(&out), "/a/b%2Fc?e=");
}
END_TEST

START_TEST(every_byte_survives_a_round_trip)
{
    uint8_t all[256];
    struct buf escaped = BUF_INIT, plain = BUF_INIT;
    for (size_t i = 0; i < sizeof(all); i++)
        all[i] = (uint8_t)i;
    percent_escape_except(&escaped, (struct bytes){all, sizeof(all)}, "");
    ck_assert_uint_eq(percent_unescape(&plain, bytes_of_buf(&escaped), true).size_bytes, 0);
    ck_assert(bytes_equal(bytes_of_buf(&plain), (struct bytes){all, sizeof(all)}));
    buf_fini(&escaped);
    buf_fini(&plain);
}
END_TEST

static const struct {
    const char *text;
    bool is_query;
    const char *plain, *invalid;
} rows[] = {
    {"", false, "", ""},
    {"a+b%2fc%2F", false, "a+b/c/", ""},
    {"a+b%2B", true, "a b+", ""},
    {"%2541", false, "%41", ""},
    {"100%", false, "100%", "%"},
    {"%4", false, "%4", "%4"},
    {"%4g%41%zz", false, "%4gA%zz", "%4g"},
    {"%%41", false, "%A", "%%4"},
};

START_TEST(invalid_escapes_are_copied_and_reported)
{
    struct buf out = BUF_INIT;
    const struct bytes invalid =
        percent_unescape(&out, bytes_of_string(rows[_i].text), rows[_i].is_query);
    ck_assert_str_eq(buf_text(&out), rows[_i].plain);
    ck_assert(bytes_equal_string(invalid, rows[_i].invalid));
    buf_fini(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/percent");
    TCase *tcase = tcase_create("percent");
    tcase_add_test(tcase, only_unreserved_and_kept_characters_stay);
    tcase_add_test(tcase, a_prefix_is_not_escaped_and_needs_a_text);
    tcase_add_test(tcase, every_byte_survives_a_round_trip);
    tcase_add_loop_test(tcase, invalid_escapes_are_copied_and_reported, 0, ARRAY_LENGTH(rows));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
