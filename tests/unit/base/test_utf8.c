/* Tests truncation and repair of UTF-8 output from containers. */
#include <check.h>
#include <stdio.h>

#include "base/array.h"
#include "base/text.h"
#include "base/utf8.h"

static const struct {
    const char *text;
    size_t size_bytes_max, prefix_bytes;
    const char *repaired;
} rows[] = {
    {"", 4, 0, ""},
    {"abcdef", 4, 4, "abcdef"},
    {"a\xe2\x82\xac", 4, 4, "a\xe2\x82\xac"},
    {"a\xe2\x82\xac", 3, 1, "a\xe2\x82\xac"}, /* Never truncates inside a character. */
    {"\x80\x80\x80", 2, 0, "???"},
    {"caf\xe9 \xc3\xa9", 9, 3, "caf? \xc3\xa9"}, /* Latin-1 */
    {"a\xe2\x82", 9, 1, "a??"},
    {"\xc0\xafx\xed\xa0\x80", 9, 0, "??x???"}, /* An overlong encoding and a surrogate. */
};

START_TEST(strings_are_truncated_or_repaired)
{
    char text[16];
    ck_assert_uint_eq(utf8_prefix(rows[_i].text, rows[_i].size_bytes_max).size_bytes,
                      rows[_i].prefix_bytes);
    TEXT_COPY(text, rows[_i].text);
    utf8_repair(text);
    ck_assert_str_eq(text, rows[_i].repaired);
}
END_TEST

START_TEST(code_points_get_their_shortest_form)
{
    static const uint32_t edges[] = {0x7f, 0x80, 0x7ff, 0x800, 0xffff, 0x10000, 0x10ffff};
    struct buf out = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(edges); i++)
        utf8_append(&out, edges[i]);
    ck_assert_str_eq(buf_text(&out), "\x7f\xc2\x80\xdf\xbf\xe0\xa0\x80\xef\xbf\xbf"
                                     "\xf0\x90\x80\x80\xf4\x8f\xbf\xbf");
    buf_fini(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/utf8");
    TCase *tcase = tcase_create("utf8");
    tcase_add_loop_test(tcase, strings_are_truncated_or_repaired, 0, ARRAY_LENGTH(rows));
    tcase_add_test(tcase, code_points_get_their_shortest_form);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
