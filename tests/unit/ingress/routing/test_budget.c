/* Tests which connections the proxy closes when it exceeds its budget. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "routing/budget.h"

#define CONNECTIONS_COUNT 4

static const struct budget budget = {.connection_bytes_max = 600, .total_bytes_max = {800, 80}};

static const struct {
    struct {
        size_t buffers, state;
        uint64_t stalled_ms, address;
    } connections[CONNECTIONS_COUNT]; /* Named a to d. */
    const char *closed;
} cases[] = {
    {{{600, 80, 9000, 1}, {200, 0, 0, 1}}, ""},              /* Exactly at the limits. */
    {{{100, 0, 9000, 1}, {601, 0, 0, 1}}, "b"},              /* One connection is too large. */
    {{{300, 0, 0, 1}, {400, 0, 0, 1}, {200, 0, 0, 1}}, "b"}, /* The largest is closed. */
    {{{500, 0, 0, 1}, {200, 0, 5000, 1}, {200, 0, 1000, 1}}, "b"}, /* The stalled one is closed. */
    /* One from the heaviest address is closed. */
    {{{300, 0, 0, 1}, {210, 0, 0, 2}, {200, 0, 0, 2}, {200, 0, 0, 2}}, "b"},
    /* The idle ones are closed. */
    {{{0, 9, 0, 1}, {0, 10, 9000, 1}, {0, 10, 8000, 1}, {0, 60, 0, 1}}, "bc"},
};

START_TEST(chooses_connections_to_close)
{
    static char names[] = "abcd";
    struct budget_usage usages[CONNECTIONS_COUNT];
    char closed[CONNECTIONS_COUNT + 1] = "";
    for (size_t i = 0; i < CONNECTIONS_COUNT; i++)
        usages[i] = (struct budget_usage){
            .bytes = {cases[_i].connections[i].buffers, cases[_i].connections[i].state},
            .stalled_ms = cases[_i].connections[i].stalled_ms,
            .address_hash = cases[_i].connections[i].address,
            .connection = &names[i]};
    size_t count = budget_choose(&budget, usages, CONNECTIONS_COUNT);
    for (size_t i = 0; i < count; i++)
        closed[i] = *(char *)usages[i].connection;
    ck_assert_str_eq(closed, cases[_i].closed);
}

START_TEST(authenticated_connections_are_closed_last)
{
    struct budget_usage usages[] = {{.bytes = {500}, .stalled_ms = 9000, .is_preferred = true},
                                    {.bytes = {400}}};
    ck_assert_uint_eq(budget_choose(&budget, usages, 2), 1);
    ck_assert(!usages[0].is_preferred);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/budget");
    TCase *tcase = tcase_create("budget");
    tcase_add_loop_test(tcase, chooses_connections_to_close, 0, ARRAY_LENGTH(cases));
    tcase_add_test(tcase, authenticated_connections_are_closed_last);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
