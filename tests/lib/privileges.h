/* The one way in which a C test may depend on being root, so that nothing is left out silently. */
#pragma once

#define TEST_EXIT_SKIPPED 77 /* Meson reports a program with this exit status as skipped. */

/* Returns true if the process is root with CAP_SYS_ADMIN, which root in a container usually lacks.
 * Otherwise prints "left out: `what`", which scripts/test repeats and counts. */
bool test_is_privileged(const char *what);

/* Makes root without those privileges an ordinary user. A worker process of root refuses to run
 * unless it can create its own mount namespace. */
void test_leave_limited_root(void);

/* Like Check's functions, for tests that need those privileges. */
#define ADD_PRIVILEGED_LOOP_TEST(tcase, test, first, end)                                          \
    (test_is_privileged(#test) ? tcase_add_loop_test(tcase, test, first, end) : (void)0)
#define ADD_PRIVILEGED_TEST(tcase, test) ADD_PRIVILEGED_LOOP_TEST(tcase, test, 0, 1)
