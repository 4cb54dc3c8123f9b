/* Tests who yields when the proxy runs out of slots or memory. */
#include <check.h>
#include <stdlib.h>

#include "base/array.h"
#include "routing/connection_and_memory_budget.h"

#define SLOTS_MAX     16
#define ROUTED_MAX    14
#define CHARGES_COUNT 64
#define NOW_MS        10000

static struct budget *budget;
static struct charge charges[CHARGES_COUNT];
static size_t charges_count;

static void setup(void)
{
    budget = budget_new(&(struct budget_limits){.slots_max = SLOTS_MAX, .bytes_max = {800, 80}});
    charges_count = 0;
}

static void teardown(void)
{
    while (charges_count > 0)
        charge_close(&charges[--charges_count]);
}

static struct charge_address ipv4(uint8_t last)
{
    return (struct charge_address){{[10] = 0xff, [11] = 0xff, [15] = last}};
}

/* `name` is NULL for the listener. */
static struct account *account_of(const char *name)
{
    return name != NULL ? budget_hold_account(budget, name) : budget_listener(budget);
}

static struct charge *add(const char *name, struct charge_address address, struct charge *carrier)
{
    struct charge *charge = &charges[charges_count++];
    *charge = (struct charge){.evict = charge_close, .address = address, .carrier = carrier};
    charge_open(charge, budget_listener(budget));
    charge_move(charge, account_of(name), address);
    return charge;
}

/* Returns the first of the new charges. */
static struct charge *add_many(const char *name, uint8_t address, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)add(name, ipv4(address), NULL);
    return &charges[charges_count - count];
}

START_TEST(one_namespace_can_use_all_but_the_reserve)
{
    (void)add_many("a", 1, ROUTED_MAX - 1);
    ck_assert(account_admits(account_of("a"), ipv4(1)));
    (void)add_many("a", 1, 1);
    ck_assert(!budget_has_room(budget) && !account_admits(account_of("a"), ipv4(1)));
    const struct charge *unrouted = add_many(NULL, 1, SLOTS_MAX - ROUTED_MAX);
    ck_assert_ptr_null(budget_surplus(budget));
    (void)add_many(NULL, 1, 1);
    ck_assert_ptr_eq(budget_surplus(budget), unrouted);
}
END_TEST

START_TEST(namespaces_converge_on_equal_shares)
{
    const struct charge *first = add_many("a", 1, ROUTED_MAX);
    size_t count = 0;
    for (; account_admits(account_of("b"), ipv4(1)); count++) {
        (void)add_many("b", 1, 1);
        ck_assert_ptr_eq(budget_surplus(budget), &first[ROUTED_MAX - 1 - count]);
        charge_close(budget_surplus(budget));
    }
    ck_assert_uint_eq(count, ROUTED_MAX / 2);
}
END_TEST

START_TEST(the_address_with_the_most_yields)
{
    const char *name = _i == 0 ? "a" : NULL;
    (void)add_many(name, 1, 2);
    const struct charge *most = add_many(name, 2, (_i == 0 ? ROUTED_MAX : SLOTS_MAX) - 2);
    ck_assert(account_admits(account_of("a"), ipv4(1)));
    (void)add_many(name, 1, 1);
    ck_assert_ptr_eq(budget_surplus(budget), _i == 0 ? &most[ROUTED_MAX - 3] : most);
}
END_TEST

START_TEST(an_ipv6_prefix_is_one_address)
{
    (void)add_many(NULL, 1, 2);
    for (uint8_t i = 0; i < SLOTS_MAX - 1; i++)
        (void)add(NULL, (struct charge_address){{0x20, [15] = i}}, NULL);
    ck_assert_ptr_eq(budget_surplus(budget), &charges[2]);
}
END_TEST

START_TEST(a_connection_follows_its_oldest_routed_stream)
{
    struct charge *connection = add(NULL, ipv4(1), NULL);
    (void)add(NULL, ipv4(1), connection);
    ck_assert(!charge_is_routed(connection));
    struct charge *a = add("a", ipv4(1), connection), *b = add("b", ipv4(1), connection);
    ck_assert_ptr_eq(connection->account, a->account);
    charge_close(a);
    ck_assert_ptr_eq(connection->account, b->account);
    charge_close(b);
    ck_assert(!charge_is_routed(connection));
}
END_TEST

static const struct {
    struct {
        const char *name;
        size_t bytes;
        uint64_t stalled_ms;
        uint8_t address;
    } charges[4]; /* Named a to d. */
    const char *chosen;
} cases[] = {
    {{{"x", 600, 9000, 1}, {"x", 200, 0, 1}}, ""},                    /* Exactly at the limit. */
    {{{"x", 300, 0, 1}, {"x", 400, 0, 1}, {"x", 200, 0, 1}}, "b"},    /* The largest. */
    {{{"x", 500, 0, 1}, {"x", 200, 5000, 1}, {"x", 200, 9, 1}}, "b"}, /* The stalled one. */
    /* One from the heaviest address. */
    {{{"x", 300, 0, 1}, {"x", 210, 0, 2}, {"x", 200, 0, 2}, {"x", 200, 0, 2}}, "b"},
    /* Also if the other address has a larger one that has waited for long. */
    {{{"x", 300, 9000, 1}, {"x", 210, 0, 2}, {"x", 200, 0, 2}, {"x", 190, 0, 2}}, "b"},
    /* An address yields only while it holds the most. */
    {{{"x", 300, 9000, 1}, {"x", 290, 9000, 1}, {"x", 400, 0, 2}, {"x", 100, 0, 2}}, "ac"},
    /* One from the heaviest namespace, although another is larger and stalled. */
    {{{"x", 300, 9000, 1}, {"y", 210, 0, 1}, {"y", 200, 0, 1}, {"y", 190, 0, 1}}, "b"},
    /* The listener yields before any namespace, but keeps its reserve. */
    {{{"x", 600, 9000, 1}, {NULL, 210, 0, 1}, {NULL, 90, 0, 1}}, "b"},
    {{{"x", 500, 0, 1}, {"x", 300, 0, 1}, {NULL, 100, 9000, 1}}, "a"},
};

START_TEST(chooses_the_memory_to_free)
{
    char chosen[ARRAY_LENGTH(cases[0].charges) + 1] = "";
    const struct charge *charge;
    for (size_t i = 0; i < ARRAY_LENGTH(cases[0].charges); i++) {
        (void)add(cases[_i].charges[i].name, ipv4(cases[_i].charges[i].address), NULL);
        charges[i].bytes[BUDGET_BUFFERS] = cases[_i].charges[i].bytes;
        charges[i].progress_ms = NOW_MS - cases[_i].charges[i].stalled_ms;
    }
    ck_assert_uint_eq(budget_choose(budget, BUDGET_STATE, NOW_MS), 0);
    (void)budget_choose(budget, BUDGET_BUFFERS, NOW_MS);
    for (size_t i = 0; (charge = budget_take_chosen(budget)) != NULL; i++)
        chosen[i] = (char)('a' + (charge - charges));
    ck_assert_str_eq(chosen, cases[_i].chosen);
}
END_TEST

START_TEST(authenticated_connections_are_chosen_last)
{
    struct charge *first = add_many(NULL, 1, 2);
    first[0].bytes[BUDGET_BUFFERS] = 500;
    first[0].is_preferred = true;
    first[1].bytes[BUDGET_BUFFERS] = 400;
    (void)budget_choose(budget, BUDGET_BUFFERS, NOW_MS);
    ck_assert_ptr_eq(budget_take_chosen(budget), &first[1]);
    ck_assert_ptr_null(budget_take_chosen(budget));
}
END_TEST

START_TEST(a_chosen_charge_may_close_before_its_turn)
{
    struct charge *first = add_many("a", 1, 2);
    first[0].bytes[BUDGET_STATE] = 200;
    first[1].bytes[BUDGET_STATE] = 100;
    ck_assert_uint_eq(budget_choose(budget, BUDGET_STATE, NOW_MS), 300);
    ck_assert_ptr_eq(budget_take_chosen(budget), &first[0]);
    charge_close(&first[1]);
    ck_assert_ptr_null(budget_take_chosen(budget));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/connection_and_memory_budget");
    TCase *tcase = tcase_create("budget");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, one_namespace_can_use_all_but_the_reserve);
    tcase_add_test(tcase, namespaces_converge_on_equal_shares);
    tcase_add_loop_test(tcase, the_address_with_the_most_yields, 0, 2);
    tcase_add_test(tcase, an_ipv6_prefix_is_one_address);
    tcase_add_test(tcase, a_connection_follows_its_oldest_routed_stream);
    tcase_add_loop_test(tcase, chooses_the_memory_to_free, 0, ARRAY_LENGTH(cases));
    tcase_add_test(tcase, authenticated_connections_are_chosen_last);
    tcase_add_test(tcase, a_chosen_charge_may_close_before_its_turn);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
