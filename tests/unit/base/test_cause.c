/* Tests the codes that accompany messages. */
#include <check.h>
#include <errno.h>

#include "base/error.h"
#include "base/status/cause.h"
#include "base/status/subjects.h"

START_TEST(a_name_identifies_its_cause)
{
    for (uint32_t number = 0; number <= UINT16_MAX; number++) {
        const char *name = cause_name((enum cause)number);
        if (name != NULL)
            ck_assert_uint_eq(cause_parse(name), number);
    }
    ck_assert_ptr_null(cause_name(CAUSE_NONE));
    ck_assert_uint_eq(cause_parse("FromANewerVersion"), CAUSE_NONE);
    ck_assert_uint_eq(cause_parse(NULL), CAUSE_NONE);
}
END_TEST

START_TEST(a_cause_survives_a_prefix_but_not_another_error)
{
    struct error error = ERROR_INIT;
    error_set_cause(&error, ERROR_DENIED, CAUSE_QUOTA_EXCEEDED, "a");
    error_prefix(&error, "b");
    ck_assert_uint_eq(error.cause, CAUSE_QUOTA_EXCEEDED);
    error_set(&error, ERROR_DENIED, "c");
    ck_assert_uint_eq(error.cause, CAUSE_NONE);
    error.cause = CAUSE_QUOTA_EXCEEDED;
    error_set_errno(&error, EIO, "d");
    ck_assert_uint_eq(error.cause, CAUSE_NONE);
}
END_TEST

START_TEST(only_a_whole_subject_matches)
{
    ck_assert(subjects_have("a/b:8080,a/c:80,", "a/c:80"));
    ck_assert(!subjects_have("a/b:8080,a/c:80,", "a/b:80"));
    ck_assert(!subjects_have("aa/b:80,", "a/b:80"));
    ck_assert(!subjects_have("a/b:80", "a/b:80")); /* The list was truncated. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cause");
    TCase *tcase = tcase_create("cause");
    tcase_add_test(tcase, a_name_identifies_its_cause);
    tcase_add_test(tcase, a_cause_survives_a_prefix_but_not_another_error);
    tcase_add_test(tcase, only_a_whole_subject_matches);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
