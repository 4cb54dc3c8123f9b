/* Tests the control flow of store/loops.h. */
#include "base/trail.h"
#include "store/loops.h"
#include "store/quarantine.h"
#include "tests/unit/core/store/lib.h"

static struct store *store;

/* Adds an object and an assignment. */
static void add(const char *key, uint8_t number)
{
    const struct wire_object object = make_object(key, number, 1, 0, number, "{}");
    const struct wire_assignment assignment = make_assignment(2, 1, number, number, 1, number);
    ck_assert_int_eq(put_object(store, &object), STORE_NEW);
    ck_assert_int_eq(put_assignment(store, 0, &assignment), STORE_NEW);
}

static void setup(void)
{
    store = make_store(1);
    add("a/1", 1);
    add("a/2", 3);
    add("b/1", 4);
}

static void teardown(void)
{
    ck_assert_uint_eq(store_trail(store)->depth, 0);
    store_free(store);
}

START_TEST(break_and_continue_affect_only_their_loop)
{
    size_t count = 0;
    STORE_OBJECTS_FOREACH (outer, store, "a/") {
        STORE_OBJECTS_FOREACH (inner, store, "b/")
            break;
        ck_assert_str_eq(trail_innermost(store_trail(store))->key, outer->key);
        STORE_BRIEFS_FOREACH (brief, store) {
            if (brief->pod_uid[0] == 1)
                continue;
            count++;
            break;
        }
    }
    ck_assert_uint_eq(count, 2);
}
END_TEST

static const char *first_key(const char *prefix, const char *after)
{
    STORE_OBJECTS_FOREACH (object, store, prefix, .after = after)
        return object->key;
    return "";
}

START_TEST(a_return_leaves_the_trail)
{
    ck_assert_str_eq(first_key("a/", NULL), "a/1");
    ck_assert_str_eq(first_key("a/", "a/1"), "a/2");
    ck_assert_str_eq(first_key("a/", "a/2"), "");
    ck_assert_str_eq(first_key("b/", "a/1"), "b/1");
}
END_TEST

/* Adds one item before the second, which shifts it, and one at the end. */
static unsigned note(unsigned digits, uint8_t number)
{
    if (digits == 1) {
        add("a/11", 2);
        add("c/1", 5);
    }
    return digits * 10 + number;
}

START_TEST(a_loop_continues_behind_its_item_after_a_change)
{
    unsigned digits = 0;
    if (_i == 0) {
        STORE_OBJECTS_FOREACH (object, store, "")
            digits = note(digits, object->uid[0]);
    } else if (_i == 1) {
        STORE_ASSIGNMENTS_FOREACH (assignment, store)
            digits = note(digits, assignment->pod_uid[0]);
    } else {
        STORE_NODE_ASSIGNMENTS_FOREACH (assignment, store, 2)
            digits = note(digits, assignment->pod_uid[0]);
    }
    ck_assert_uint_eq(digits, 1345);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/store/loops");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, break_and_continue_affect_only_their_loop);
    tcase_add_test(tcase, a_return_leaves_the_trail);
    tcase_add_loop_test(tcase, a_loop_continues_behind_its_item_after_a_change, 0, 3);
    tcase_add_checked_fixture(tcase, setup, teardown);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
