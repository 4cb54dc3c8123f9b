/* Tests the modes of --chmod. The expected values are those of chmod(1). */
#include <check.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/array.h"
#include "dockerfile/mode.h"

static const struct {
    const char *text;
    unsigned int before;
    long after;
} modes[] = {
    {"755", 0600, 0755},
    {"04711", 0, 04711},
    {"+x", 0644, 0755},
    {"go-r,u+x", 0644, 0700},
    {"u=rwX,go=rX", 0600, 0644},
    {"u=rwX,go=rX", 0700, 0755},
    {"u=rwX,go=rX", S_IFDIR | 0600, 0755},
    {"g=u-w", 0700, 0750},
    {"g+s,+t", 0755, 03755},
    {"o=", 0777, 0770},
    {"", 0, -1},
    {"888", 0, -1},
    {"17777", 0, -1},
    {"u", 0, -1},
    {"u+q", 0, -1},
    {"u+x,", 0, -1},
};

START_TEST(mode)
{
    ck_assert_int_eq(dockerfile_chmod(modes[_i].text, modes[_i].before), modes[_i].after);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/dockerfile/mode");
    TCase *test_case = tcase_create("mode");
    tcase_add_loop_test(test_case, mode, 0, (int)ARRAY_LENGTH(modes));
    suite_add_tcase(suite, test_case);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
