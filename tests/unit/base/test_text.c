/* Tests the helpers for strings. */
#define _POSIX_C_SOURCE 200809L /* strtok_r */
#include <check.h>

#include "base/array.h"
#include "base/text.h"

START_TEST(text_is_truncated_to_its_array)
{
    char rows[3][4] = {"", "", "end"};
    size_t count = 0;
    TEXT_COPY(rows[count++], "%d too long");
    TEXT_FORMAT(rows[count++], "%s-%d", "a", 123);
    ck_assert_uint_eq(count, 2);
    ck_assert_uint_eq(ARRAY_LENGTH(rows), 3);
    ck_assert_str_eq(rows[0], "%d ");
    ck_assert_str_eq(rows[1], "a-1");
    ck_assert_str_eq(rows[2], "end");
}
END_TEST

START_TEST(a_prefix_is_not_equal)
{
    ck_assert(string_equal("pod", "pod") && string_equal("", ""));
    ck_assert(!string_equal("pods", "pod") && !string_equal("pod", "pods"));
    ck_assert(string_has_prefix("pods", "pod") && !string_has_prefix("pod", "pods"));
}
END_TEST

START_TEST(a_string_is_one_of_several)
{
    ck_assert(STRING_IS_ONE_OF("a", "a", "b") && STRING_IS_ONE_OF("b", "a", "b"));
    ck_assert(!STRING_IS_ONE_OF("ab", "a", "b") && !STRING_IS_ONE_OF(string_or_empty(NULL), "a"));
}
END_TEST

START_TEST(empty_tokens_are_skipped)
{
    char list[] = ",a, bc,", tokens[3][4] = {""};
    size_t count = 0;
    TOKENS_FOREACH (token, list, ", ")
        TEXT_COPY(tokens[count++], token);
    ck_assert(count == 2 && string_equal(tokens[0], "a") && string_equal(tokens[1], "bc"));
}
END_TEST

START_TEST(arrays_are_copied_and_compared_whole)
{
    const int from[3] = {1, 2, 3};
    int to[3] = {1, 2, 4};
    ck_assert(!ARRAY_EQUAL(from, to));
    ARRAY_COPY(to, from);
    ck_assert(ARRAY_EQUAL(to, from) && to[2] == 3);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("text");
    TCase *tcase = tcase_create("text");
    tcase_add_test(tcase, text_is_truncated_to_its_array);
    tcase_add_test(tcase, a_prefix_is_not_equal);
    tcase_add_test(tcase, a_string_is_one_of_several);
    tcase_add_test(tcase, empty_tokens_are_skipped);
    tcase_add_test(tcase, arrays_are_copied_and_compared_whole);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
