/* Tests the parsing of canary steps. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/object/canary.h"

START_TEST(steps_have_weights_and_pauses)
{
    static const uint32_t weights[][2] = {{0, 0}, {5, 0}, {24, 0}, {25, 1}, {99, 1}, {100, 2}};
    struct model_canary_steps steps;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(model_canary_steps_parse(" 5:90s,25:1h30m , 100 ", 100, &steps, &error), 0);
    ck_assert_uint_eq(steps.count, 3);
    ck_assert_uint_eq(steps.items[0].pause_ms, 90000);
    ck_assert_uint_eq(steps.items[1].pause_ms, 5400000);
    for (size_t i = 0; i < ARRAY_LENGTH(weights); i++)
        ck_assert_uint_eq(model_canary_step_at(&steps, weights[i][0]), weights[i][1]);
}
END_TEST

START_TEST(wrong_steps_are_rejected)
{
    static const char *const rows[][2] = {
        {"", "such as"},
        {"5, 10", "such as"},
        {"5:1m", "such as"},
        {"5:1m,", "such as"},
        {"5:10, 20", "such as"},
        {"5%:1m, 20%", "such as"},
        {"4294967297", "such as"},
        {"5:1s1s1s1s1s1s1s1s1s1s1s1s1s1s1s1s1s, 9", "such as"},
        {"5:1m, 5", "increasing"},
        {"5:1m, 101", "at most 100"},
        {"1:1s,2:1s,3:1s,4:1s,5:1s,6:1s,7:1s,8:1s,9:1s,10:1s,11:1s,12:1s,13:1s,14:1s,15:1s,"
         "16:1s,17:1s,18:1s,19:1s,20:1s,21",
         "at most 20 steps"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        struct model_canary_steps steps;
        struct error error = ERROR_INIT;
        ck_assert_msg(model_canary_steps_parse(rows[i][0], 100, &steps, &error) < 0 &&
                          strstr(error.message, rows[i][1]) != NULL,
                      "'%s': %s", rows[i][0], error.message);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/canary");
    TCase *tcase = tcase_create("canary");
    tcase_add_test(tcase, steps_have_weights_and_pauses);
    tcase_add_test(tcase, wrong_steps_are_rejected);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
