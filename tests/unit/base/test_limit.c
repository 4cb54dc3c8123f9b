/* Tests the table of limits. The argument is the path of docs/reference/limits.md. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/limit.h"
#include "base/text.h"

static char documentation[32768];

START_TEST(every_limit_is_complete_and_documented)
{
    const struct limit_info *info = limit_info((enum limit)_i);
    struct buf text = BUF_INIT;
    ck_assert(info->name != NULL && info->reason != NULL && info->what != NULL);
    ck_assert_uint_le(strlen(info->reason), 40); /* See struct problem in proto/gossip.toml. */
    buf_printf(&text, "\n| `%s` |", info->name);
    ck_assert_msg(strstr(documentation, buf_text(&text)) != NULL,
                  "%s is not in docs/reference/limits.md", info->name);
    buf_clear(&text);
    limit_describe((enum limit)_i, (struct limit_usage){9, 10}, &text);
    ck_assert_uint_le(text.size_bytes, 240);
    for (int other = 0; other < _i; other++)
        ck_assert_str_ne(limit_info((enum limit)other)->reason, info->reason);
    buf_fini(&text);
}
END_TEST

static const struct {
    struct limit_usage usage;
    const char *start;
} warnings[] = {
    {{5, 0}, ""},
    {{799, 1000}, ""},
    {{800, 1000}, "over 80% of the limit on objects is in use; "},
    {{899, 1000}, "over 80% "},
    {{999, 1000}, "over 90% "},
    {{1000, 1000}, "the limit on objects is reached; "},
    {{UINT64_MAX, 1}, "the limit on objects is reached; "},
};

START_TEST(the_warning_begins_at_80_percent)
{
    struct buf text = BUF_INIT;
    const char *start = warnings[_i].start;
    limit_describe(LIMIT_OBJECTS, warnings[_i].usage, &text);
    ck_assert_int_eq(text.size_bytes > 0, start[0] != '\0');
    ck_assert_msg(string_has_prefix(buf_text(&text), start), "%s", buf_text(&text));
    buf_fini(&text);
}
END_TEST

START_TEST(a_share_shrinks_as_others_use_more)
{
    ck_assert_uint_eq(limit_share(10, 10, 1000).max, 800);
    ck_assert_uint_eq(limit_share(10, 510, 1000).max, 400);
    ck_assert_uint_ge(limit_percent(limit_share(10, 1200, 1000)), 100);
}
END_TEST

int main(int argc, char **argv)
{
    FILE *file = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (file == NULL || fread(documentation, 1, sizeof(documentation) - 1, file) == 0)
        return 2;
    (void)fclose(file);
    Suite *suite = suite_create("base/limit");
    TCase *tcase = tcase_create("limit");
    tcase_add_loop_test(tcase, every_limit_is_complete_and_documented, 0, LIMITS_COUNT);
    tcase_add_loop_test(tcase, the_warning_begins_at_80_percent, 0, ARRAY_LENGTH(warnings));
    tcase_add_test(tcase, a_share_shrinks_as_others_use_more);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
