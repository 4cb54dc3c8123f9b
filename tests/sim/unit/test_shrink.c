/* Tests which violations the shrinker treats as the same failure. */
#include <check.h>

#include "base/array.h"
#include "tests/sim/src/sim.h"

static const struct {
    const char *a, *b;
    bool same;
} pairs[] = {
    {"invariant 7: a on m1", "invariant 7: b on m2", true},
    {"invariant 7: a on m1", "invariant 11: a on m1", false},
    {"invariant 1: a", "invariant 11: a", false},
    {"invariants 10 and 18: a", "invariant 10: a", false},
    {"node 1 reports a fatal error", "node 23 reports a fatal error", true},
    {"node 1 reports a fatal error", "invariant 1: a", false},
};

START_TEST(test_violations_are_compared_by_invariant)
{
    ck_assert(sim_same_kind(pairs[_i].a, pairs[_i].b) == pairs[_i].same);
    ck_assert(sim_same_kind(pairs[_i].b, pairs[_i].a) == pairs[_i].same);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("shrink");
    TCase *tcase = tcase_create("shrink");
    tcase_add_loop_test(tcase, test_violations_are_compared_by_invariant, 0,
                        (int)ARRAY_LENGTH(pairs));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count != 0;
}
