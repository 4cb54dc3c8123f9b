/* Tests the helpers for strings. */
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

int main(void)
{
    Suite *suite = suite_create("text");
    TCase *tcase = tcase_create("text");
    tcase_add_test(tcase, text_is_truncated_to_its_array);
    tcase_add_test(tcase, a_prefix_is_not_equal);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
