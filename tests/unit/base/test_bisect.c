/* Tests the binary search against a linear one. */
#include <check.h>

#include "base/array.h"
#include "base/bisect.h"

/* Every prefix of an array with gaps and duplicates, and every key in and around it. */
START_TEST(finds_the_first_item_that_is_not_before)
{
    static const int items[] = {1, 1, 3, 4, 4, 4, 7, 9, 9};
    for (size_t count = 0; count <= ARRAY_LENGTH(items); count++)
        for (int key = 0; key <= 10; key++) {
            size_t at, expected = 0;
            while (expected < count && items[expected] < key)
                expected++;
            BISECT(at, count, at < count ? items[at] < key : (ck_abort_msg("out of bounds"), 0));
            ck_assert_uint_eq(at, expected);
        }
}
END_TEST

START_TEST(the_midpoint_does_not_overflow)
{
    size_t at;
    BISECT(at, SIZE_MAX, at < SIZE_MAX - 2);
    ck_assert_uint_eq(at, SIZE_MAX - 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/bisect");
    TCase *tcase = tcase_create("bisect");
    tcase_add_test(tcase, finds_the_first_item_that_is_not_before);
    tcase_add_test(tcase, the_midpoint_does_not_overflow);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
