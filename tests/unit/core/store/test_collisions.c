/* Tests that names with equal hashes stay apart in the store. */
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "store/pods.h"
#include "tests/lib/collisions.h"
#include "tests/unit/core/store/pair.h"

static int create(struct store *store, const char *namespace_name, uint8_t number)
{
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "configmaps/%s/c%u", namespace_name, number);
    const struct store_request request = {.verb = STORE_CREATE,
                                          .key = buf_text(&key),
                                          .body = bytes_of_string("{}"),
                                          .new_uid = {1, number}};
    struct store_change change;
    return store_write(store, at_ms(number), &request, &change, &ERROR_INIT);
}

START_TEST(a_full_namespace_does_not_use_the_share_of_another)
{
    struct store *store = make_store_with((struct store_config){.objects_max = 100});
    uint8_t count = 0;
    ck_assert_int_eq(create(store, "shop", count++), 0);
    while (create(store, COLLIDING_SHOP, count) == 0)
        count++;
    ck_assert_uint_gt(count, 50);
    ck_assert_int_eq(create(store, "shop", count), 0);
    store_validate(store);
    store_free(store);
}
END_TEST

START_TEST(the_pods_of_a_namespace_exclude_those_of_another)
{
    static const char *const keys[] = {"jobs.batch/" COLLIDING_SHOP "/j", "jobs.batch/shop/j"};
    size_t count = 0;
    for (uint8_t i = 0; i < 2; i++) {
        struct wire_assignment assignment = make_assignment(2, 5, 1, i + 1, i + 1, 0);
        assignment.workload_key = bytes_of_string(keys[i]);
        put_assignment(a, 0, &assignment);
    }
    STORE_PODS_FOREACH (pod, a, "shop", NULL, false) {
        ck_assert(bytes_equal_string(pod->workload_key, keys[1]));
        count++;
    }
    ck_assert_uint_eq(count, 1);
}
END_TEST

/* One store has both objects. The other has only the newer one, which is the attacker's. */
START_TEST(a_newer_object_with_the_same_key_hash_hides_nothing)
{
    static const uint8_t victim_uid[16] = {1},
                         crafted_uid[16] = {0x3e, 0xc2, 0xba, 0xfe, 0xa8, 0x49, 0x46, 0x1e,
                                            0x61, 0x40, 0xa4, 0xa4, 0xb7, 0xb3, 0x67, 0x1f};
    struct wire_object victim = make_object("secrets/shop/db", 10, 3, 0, 1, "{}"),
                       crafted = make_object("secrets/evil/db", 20, 3, 0, 2, "{}");
    struct exchange count;
    memcpy(victim.uid, victim_uid, sizeof(victim.uid));
    memcpy(crafted.uid, crafted_uid, sizeof(crafted.uid));
    put_object(a, &victim);
    put_object(a, &crafted);
    put_object(b, &crafted);
    ck_assert_uint_eq(store_key_hash(store_object(a, "secrets/shop/db")),
                      store_key_hash(store_object(a, "secrets/evil/db")));
    ck_assert(exchange(_i == 0 ? a : b, _i == 0 ? b : a, at_ms(30), &count));
    ck_assert_ptr_nonnull(store_object(b, "secrets/shop/db"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("collisions");
    TCase *tcase = tcase_create("collisions");
    tcase_add_checked_fixture(tcase, pair_setup, pair_teardown);
    tcase_add_test(tcase, a_full_namespace_does_not_use_the_share_of_another);
    tcase_add_test(tcase, the_pods_of_a_namespace_exclude_those_of_another);
    tcase_add_loop_test(tcase, a_newer_object_with_the_same_key_hash_hides_nothing, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
