/* Tests the installation of cluster keys. */
#include "tests/unit/format/seal/seal_fixture.h"

START_TEST(keys_are_installed)
{
    struct seal_cluster cluster = fixture_cluster(1);
    struct seal_key second = fixture_key(2, 0x22);
    struct error error = ERROR_INIT;

    ck_assert_int_eq(seal_cluster_install_key(&cluster, &second, &error), 0);
    ck_assert_int_eq(seal_cluster_install_key(&cluster, &second, &error), 0);
    ck_assert_uint_eq(cluster.keys_count, 2);
    ck_assert_uint_eq(seal_cluster_primary(&cluster)->id, 1);
    ck_assert_ptr_nonnull(seal_cluster_find_key(&cluster, 2));
    seal_cluster_validate(&cluster);
}
END_TEST

START_TEST(impossible_changes_are_rejected)
{
    struct seal_cluster cluster = fixture_cluster(1);
    struct seal_key clash = fixture_key(1, 0x77);
    struct error error = ERROR_INIT;

    ck_assert_int_eq(seal_cluster_install_key(&cluster, &clash, &error), -1);
    ck_assert_int_eq(error.code, ERROR_CONFLICT);
    for (uint8_t id = 2; id <= SEAL_KEYS_MAX; id++) {
        struct seal_key key = fixture_key(id, id);
        ck_assert_int_eq(seal_cluster_install_key(&cluster, &key, &error), 0);
    }
    struct seal_key ninth = fixture_key(9, 9);
    ck_assert_int_eq(seal_cluster_install_key(&cluster, &ninth, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    ck_assert_uint_eq(cluster.keys_count, SEAL_KEYS_MAX);
    seal_cluster_validate(&cluster);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("cluster");
    tcase_add_test(cases, keys_are_installed);
    tcase_add_test(cases, impossible_changes_are_rejected);
    return fixture_run(cases, "format/seal/cluster");
}
