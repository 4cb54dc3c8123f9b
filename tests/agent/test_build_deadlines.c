#include <check.h>
#include <stdlib.h>

#include "builds/build_deadlines.h"

#define MINUTE_MS ((uint64_t)60000)

START_TEST(only_the_builds_of_namespaces_have_a_time_limit)
{
    ck_assert(!build_is_overdue("shop", 119 * MINUTE_MS));
    ck_assert(build_is_overdue("shop", 121 * MINUTE_MS));
    ck_assert(!build_is_overdue(NULL, UINT64_MAX));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("build_deadlines");
    TCase *tcase = tcase_create("deadlines");
    tcase_add_test(tcase, only_the_builds_of_namespaces_have_a_time_limit);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
