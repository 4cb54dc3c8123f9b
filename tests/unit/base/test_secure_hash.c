/* Tests the hash that tells tenants apart, and the collisions that other tests rely on. */
#include <check.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/share.h"
#include "tests/lib/collisions.h"

/* The value is from Python's hashlib. */
START_TEST(the_hash_is_a_truncated_sha256)
{
    ck_assert_uint_eq(secure_hash64(bytes_of_string("shop"), 7), UINT64_C(0xb63a8a592884def3));
}
END_TEST

START_TEST(the_crafted_names_collide)
{
    ck_assert_uint_eq(hash64_string(COLLIDING_SHOP, 0), hash64_string("shop", 0));
    ck_assert_uint_eq(hash64_string("files.shoal.dev/default:" COLLIDING_FILES_DIGEST, 0),
                      hash64_string(COLLIDING_FILES_IMAGE, 0));
}
END_TEST

START_TEST(a_crafted_name_does_not_get_the_share_of_another_tenant)
{
    ck_assert_uint_ne(share_tenant(bytes_of_string(COLLIDING_SHOP)),
                      share_tenant(bytes_of_string("shop")));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("secure_hash");
    TCase *tcase = tcase_create("secure_hash");
    tcase_add_test(tcase, the_hash_is_a_truncated_sha256);
    tcase_add_test(tcase, the_crafted_names_collide);
    tcase_add_test(tcase, a_crafted_name_does_not_get_the_share_of_another_tenant);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
