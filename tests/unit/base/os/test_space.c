/* Tests the measurement of disk space. The linker wraps statvfs(). */
#include <check.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "os/space.h"

static struct statvfs reported;

int __wrap_statvfs(const char *path, struct statvfs *ret_info);
/* The name of the function with 64-bit file offsets. */
typeof(__wrap_statvfs) __wrap_statvfs64 __attribute__((alias("__wrap_statvfs")));

int __wrap_statvfs(const char *path, struct statvfs *ret_info)
{
    *ret_info = reported;
    return 0;
}

static struct space measure(struct statvfs info)
{
    struct space space;
    reported = info;
    ck_assert_int_eq(space_of_path("/", &space), 0);
    return space;
}

/* df shows 40% in use, although only 15% of the blocks are available. */
START_TEST(reserved_blocks_are_neither_used_nor_free)
{
    struct space space = measure(
        (struct statvfs){.f_frsize = 100, .f_blocks = 1000, .f_bfree = 900, .f_bavail = 150});
    ck_assert_uint_eq(space.total_bytes, 25000);
    ck_assert_uint_eq(space.free_bytes, 15000);
    ck_assert(space_keeps_bytes(&space, SPACE_AMPLE, 10000));
    ck_assert(!space_keeps_bytes(&space, SPACE_AMPLE, 10001));
    ck_assert(!space_keeps_bytes(&space, 0, UINT64_MAX));
}
END_TEST

START_TEST(a_file_system_without_limits_is_never_full)
{
    struct space space = measure((struct statvfs){.f_frsize = 0});
    ck_assert_uint_gt(space.block_bytes, 0);
    ck_assert(space_keeps_bytes(&space, SPACE_AMPLE, UINT64_MAX));
    ck_assert(space_keeps_files(&space, SPACE_AMPLE));
}
END_TEST

START_TEST(inodes_are_counted_separately)
{
    struct space space = measure((struct statvfs){.f_files = 1000, .f_favail = 50});
    ck_assert(space_keeps_files(&space, 5));
    ck_assert(!space_keeps_files(&space, 6));
}
END_TEST

START_TEST(the_reserve_is_capped_and_can_be_set)
{
    const uint64_t gib = (uint64_t)1 << 30;
    const struct space large = {.total_bytes = 1024 * gib, .free_bytes = 80 * gib};
    ck_assert_uint_eq(space_level_bytes(1000, SPACE_PODS), 100);
    ck_assert_uint_eq(space_available_bytes(&large, SPACE_PODS), 70 * gib);
    ck_assert_uint_eq(space_available_bytes(&large, SPACE_AMPLE), 60 * gib);
    space_set_reserve(200 * gib);
    ck_assert_uint_eq(space_level_bytes(large.total_bytes, SPACE_PODS), 200 * gib);
    ck_assert_uint_eq(space_available_bytes(&large, SPACE_PODS), 0);
    ck_assert_uint_eq(space_level_bytes(3000, SPACE_PODS), 1000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/os/space");
    TCase *cases = tcase_create("space");
    tcase_add_test(cases, reserved_blocks_are_neither_used_nor_free);
    tcase_add_test(cases, a_file_system_without_limits_is_never_full);
    tcase_add_test(cases, inodes_are_counted_separately);
    tcase_add_test(cases, the_reserve_is_capped_and_can_be_set);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
