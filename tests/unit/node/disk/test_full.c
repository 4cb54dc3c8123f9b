/* Tests that a full disk is reported, applies no partial batch, and recovers when space is freed.
 * Needs root, because the disk is a small tmpfs in a private mount namespace. */
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>

#include "base/text.h"
#include "tests/lib/privileges.h"
#include "tests/unit/node/disk/disk_fixture.h"

static void fill_with_file(const char *name)
{
    static const char block[4096];
    int fd = open(fixture_path(name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    while (write(fd, block, sizeof(block)) == (ssize_t)sizeof(block))
        continue;
    close(fd);
}

START_TEST(a_full_disk_loses_nothing)
{
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("tmpfs", fixture_directory, "tmpfs", 0, "size=2m"), 0);
    struct disk *disk = fixture_open();
    commit_one(disk, DISK_OBJECTS, "before", "kept");
    fill_with_file("ballast");

    static uint8_t value[100000];
    struct disk_batch *batch = disk_batch_new();
    put_text(batch, DISK_OBJECTS, "before", "changed");
    for (uint8_t i = 0; i < 10; i++)
        disk_batch_put(batch, DISK_OBJECTS, (struct bytes){&i, 1},
                       (struct bytes){value, sizeof(value)});
    for (int attempt = 0; attempt < 3; attempt++) {
        struct stat info;
        /* With space for part of the batch, the kernel does a short write instead of failing. */
        ck_assert_int_eq(stat(fixture_path("ballast"), &info), 0);
        ck_assert_int_eq(truncate(fixture_path("ballast"), info.st_size - attempt * 16384), 0);
        ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), -1);
        ck_assert_msg(fixture_error.code == ERROR_NO_SPACE, "%s", fixture_error.message);
        ck_assert(has(disk, DISK_OBJECTS, "before", "kept"));
        ck_assert_uint_eq(disk_count(disk, DISK_OBJECTS), 1);
    }
    ck_assert_int_eq(disk_backup(disk, fixture_path("backup"), NULL, &fixture_error), -1);
    ck_assert_msg(fixture_error.code == ERROR_NO_SPACE, "%s", fixture_error.message);
    disk_close(disk);
    disk = fixture_open(); /* A full disk can still be opened for reading. */
    ck_assert(has(disk, DISK_OBJECTS, "before", "kept"));
    ck_assert_uint_eq(disk_count(disk, DISK_OBJECTS), 1);

    ck_assert_int_eq(unlink(fixture_path("ballast")), 0);
    ck_assert_msg(disk_commit(disk, batch, &fixture_error) == 0, "%s", fixture_error.message);
    ck_assert(has(disk, DISK_OBJECTS, "before", "changed"));
    disk_batch_free(batch);
    disk_close(disk);
    ck_assert_int_eq(umount2(fixture_directory, MNT_DETACH), 0);
}
END_TEST

/* The reserve lets small changes commit on a full disk, even after a restart. It is refilled when
 * space is available. */
START_TEST(small_changes_fit_a_full_disk)
{
    char key[16];
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("tmpfs", fixture_directory, "tmpfs", 0, "size=32m"), 0);
    struct disk *disk = fixture_open();
    for (int i = 0; i < 500; i++) {
        TEXT_FORMAT(key, "object-%d", i);
        commit_one(disk, DISK_OBJECTS, key, "there");
    }
    ck_assert(!disk_is_low(disk));
    fill_with_file("ballast");
    for (int i = 0; i < 500; i++) {
        if (i == 250) {
            disk_close(disk);
            disk = fixture_open();
        }
        TEXT_FORMAT(key, "object-%d", i);
        commit_one(disk, DISK_OBJECTS, key, "a tombstone that is longer than what was there");
    }

    static uint8_t value[1500000];
    struct disk_batch *batch = disk_batch_new();
    disk_batch_put(batch, DISK_OBJECTS, text_bytes("large"), (struct bytes){value, sizeof(value)});
    ck_assert_msg(disk_commit(disk, batch, &fixture_error) == 0, "%s", fixture_error.message);
    ck_assert(disk_is_low(disk));
    ck_assert_int_eq(unlink(fixture_path("ballast")), 0);
    commit_one(disk, DISK_OBJECTS, "after", "room");
    ck_assert(!disk_is_low(disk));
    disk_batch_free(batch);
    disk_close(disk);
    ck_assert_int_eq(umount2(fixture_directory, MNT_DETACH), 0);
}
END_TEST

int main(void)
{
    if (!test_is_privileged("all tests"))
        return TEST_EXIT_SKIPPED;
    TCase *cases = tcase_create("full");
    tcase_add_test(cases, a_full_disk_loses_nothing);
    tcase_add_test(cases, small_changes_fit_a_full_disk);
    return fixture_run(cases, "node/disk/full");
}
