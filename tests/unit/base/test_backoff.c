#include "base/backoff.h"

#include <check.h>

#include "base/array.h"

START_TEST(pauses_double_up_to_the_limit)
{
    static const uint64_t pauses_ms[] = {0, 40, 80, 160, 320, 500, 500};
    for (size_t i = 0; i + 1 < ARRAY_LENGTH(pauses_ms); i++) {
        ck_assert_uint_eq(backoff_ms(i, 40, 500), pauses_ms[i]);
        ck_assert_uint_eq(backoff_next_ms(pauses_ms[i], 40, 500), pauses_ms[i + 1]);
    }
    ck_assert_uint_eq(backoff_next_ms(250, 40, 501), 500);
    ck_assert_uint_eq(backoff_ms(1, 600, 500), 500);
}
END_TEST

START_TEST(large_values_do_not_overflow)
{
    ck_assert_uint_eq(backoff_next_ms(UINT64_C(1) << 63, 1, 500), 500);
    ck_assert_uint_eq(backoff_ms(UINT64_MAX, 1, UINT64_MAX), UINT64_MAX);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/backoff");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, pauses_double_up_to_the_limit);
    tcase_add_test(tcase, large_values_do_not_overflow);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
