#include <check.h>
#include <signal.h>
#include <stdlib.h>

#include "base/state_table.h"

enum valve { VALVE_OPEN, VALVE_CLOSED, VALVE_LOCKED };

static const struct state_row valve_states[] = {
    [VALVE_OPEN] = {"open", STATE_BIT(VALVE_CLOSED)},
    [VALVE_CLOSED] = {"closed", STATE_BIT(VALVE_OPEN) | STATE_BIT(VALVE_LOCKED)},
    [VALVE_LOCKED] = {"locked", STATE_BIT(VALVE_CLOSED)},
};

START_TEST(a_state_may_stay_or_change_as_listed)
{
    enum valve valve = VALVE_OPEN;
    STATE_SET(valve_states, valve, VALVE_OPEN);
    STATE_SET(valve_states, valve, VALVE_CLOSED);
    STATE_SET(valve_states, valve, VALVE_LOCKED);
    ck_assert_int_eq(valve, VALVE_LOCKED);
}
END_TEST

START_TEST(any_other_transition_panics)
{
    enum valve valve = VALVE_OPEN;
    STATE_SET(valve_states, valve, VALVE_LOCKED);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/state_table");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, a_state_may_stay_or_change_as_listed);
    tcase_add_test_raise_signal(tcase, any_other_transition_panics, SIGABRT);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
