/* Tests that only the options determine a run. The trace hash covers every effect of the cores and
 * every byte on the API's connections. Both runs share a process, so the second one finds other
 * heap addresses, and whatever the first left in global variables. */
#include <check.h>

#include "tests/sim/src/sim.h"

static struct sim_result run(uint64_t seed)
{
    struct sim_result result;
    sim_run(&(struct sim_options){.nodes = 2,
                                  .seed = seed,
                                  .duration_ms = 15000,
                                  .loss_ppm = 10000,
                                  .faults = SIM_FAULTS_ALL,
                                  .writes_max = UINT32_MAX},
            &result);
    ck_assert_msg(!result.broken, "%s", result.invariant);
    return result;
}

START_TEST(test_a_seed_gives_the_same_run_twice)
{
    const struct sim_result first = run((uint64_t)_i), second = run((uint64_t)_i);
    ck_assert_uint_gt(first.requests, 100);
    ck_assert_uint_eq(first.steps, second.steps);
    ck_assert_uint_eq(first.trace_hash, second.trace_hash);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("determinism");
    TCase *tcase = tcase_create("determinism");
    tcase_set_timeout(tcase, 300);
    tcase_add_loop_test(tcase, test_a_seed_gives_the_same_run_twice, 1, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count != 0;
}
