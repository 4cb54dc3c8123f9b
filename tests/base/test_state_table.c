#include <check.h>
#include <signal.h>
#include <stdlib.h>

#include "base/state_table.h"

enum door { DOOR_OPEN, DOOR_CLOSED, DOOR_LOCKED };

static const struct state_row door_states[] = {
    [DOOR_OPEN] = {"open", STATE_BIT(DOOR_CLOSED)},
    [DOOR_CLOSED] = {"closed", STATE_BIT(DOOR_OPEN) | STATE_BIT(DOOR_LOCKED)},
    [DOOR_LOCKED] = {"locked", STATE_BIT(DOOR_CLOSED)},
};

START_TEST(a_state_may_stay_or_change_as_listed)
{
    enum door door = DOOR_OPEN;
    STATE_SET(door_states, door, DOOR_OPEN);
    STATE_SET(door_states, door, DOOR_CLOSED);
    STATE_SET(door_states, door, DOOR_LOCKED);
    ck_assert_int_eq(door, DOOR_LOCKED);
}
END_TEST

START_TEST(any_other_transition_panics)
{
    enum door door = DOOR_OPEN;
    STATE_SET(door_states, door, DOOR_LOCKED);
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
