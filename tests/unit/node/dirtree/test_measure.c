/* Tests disk usage measurement, including trees that a container builds to hide its usage. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/checksum.h"
#include "dirtree/dirtree.h"

#define MIB ((uint64_t)1 << 20)

static char place[] = "/dev/shm/shoal-dirtree-XXXXXX";
static int place_fd;

static void setup(void)
{
    ck_assert_ptr_nonnull(mkdtemp(place));
    place_fd = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(place_fd, 0);
}

static void teardown(void)
{
    ck_assert_int_eq(dirtree_remove_contents(place_fd, 0), 0);
    ck_assert_int_eq(close(place_fd), 0);
    ck_assert_int_eq(rmdir(place), 0);
}

static void make_file(int dir_fd, const char *name, uint64_t size_bytes)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    if (size_bytes > 0)
        ck_assert_int_eq(posix_fallocate(fd, 0, (off_t)size_bytes), 0);
    ck_assert_int_eq(close(fd), 0);
}

static int make_directory(int dir_fd, const char *name)
{
    ck_assert_int_eq(mkdirat(dir_fd, name, 0700), 0);
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static struct dirtree_size measure(const char *name, uint32_t time_ms_max)
{
    struct dirtree_size size = {.bytes = 0};
    dirtree_measure(place_fd, name, time_ms_max, &size);
    return size;
}

START_TEST(blocks_count_and_holes_do_not)
{
    int fd = make_directory(place_fd, "tree");
    int below = make_directory(fd, "below");
    make_file(fd, "a", MIB);
    make_file(below, "b", 2 * MIB);
    make_file(below, "hole", 0);
    ck_assert_int_eq(linkat(below, "b", fd, "b too", 0), 0);
    int hole = openat(below, "hole", O_WRONLY | O_CLOEXEC);
    ck_assert_int_eq(ftruncate(hole, (off_t)(100 * MIB)), 0);
    close(hole);
    ck_assert_int_eq(symlinkat("/", below, "link"), 0);
    struct dirtree_size size = measure("tree", 10000);
    ck_assert(!size.is_incomplete);
    ck_assert_uint_ge(size.bytes, 3 * MIB);
    ck_assert_uint_lt(size.bytes, 4 * MIB);
    ck_assert_uint_eq(size.files_count, 7);
    ck_assert_uint_eq(measure("missing", 10000).files_count, 0);
    close(fd);
    close(below);
}
END_TEST

/* Each level has a sibling entry, so that the walk must resume correctly on the way up. */
START_TEST(at_the_bottom_of_a_deep_tree)
{
    enum { DEPTH = 5000 };
    int fd = make_directory(place_fd, "tree");
    for (int i = 0; i < DEPTH; i++) {
        make_file(fd, "a", 0);
        int below = make_directory(fd, "d");
        make_file(fd, "z", 0);
        close(fd);
        fd = below;
    }
    make_file(fd, "hidden", 3 * MIB);
    close(fd);
    struct rlimit old;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &old), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){16, old.rlim_max}), 0);
    struct dirtree_size size = measure("tree", 30000);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &old), 0);
    ck_assert(!size.is_incomplete);
    ck_assert_uint_eq(size.files_count, 3 * DEPTH + 2);
    ck_assert_uint_ge(size.bytes, 3 * MIB);
}
END_TEST

START_TEST(respects_the_time_limit)
{
    char name[16];
    int fd = make_directory(place_fd, "tree");
    for (int i = 0; i < 5000; i++) {
        TEXT_FORMAT(name, "%d", i);
        make_file(fd, name, 0);
    }
    close(fd);
    struct dirtree_size size = measure("tree", 0);
    ck_assert(size.is_incomplete);
    ck_assert_uint_lt(size.files_count, 5000);
}
END_TEST

static uint64_t bytes_read(void)
{
    char text[64] = "";
    const int fd = open("/proc/self/io", O_RDONLY | O_CLOEXEC);
    ck_assert(read(fd, text, sizeof(text) - 1) > 0 && close(fd) == 0);
    return strtoull(text + strlen("rchar:"), NULL, 10);
}

START_TEST(a_checksum_reads_a_linked_file_once)
{
    struct dirtree_sums linked, copied;
    const int fd = make_directory(place_fd, "tree");
    make_file(fd, "a", MIB);
    for (char name[] = "b"; name[0] <= 'z'; name[0]++)
        ck_assert_int_eq(linkat(fd, "a", fd, name, 0), 0);
    const struct timespec times[2] = {{.tv_sec = 1}, {.tv_sec = 1}};
    ck_assert_int_eq(utimensat(fd, "a", times, 0), 0);
    const uint64_t before_bytes = bytes_read();
    ck_assert_int_eq(dirtree_checksum(place_fd, "tree", true, NULL, &linked), 0);
    ck_assert_uint_lt(bytes_read() - before_bytes, 2 * MIB);

    ck_assert_int_eq(unlinkat(fd, "z", 0), 0);
    make_file(fd, "z", MIB);
    ck_assert_int_eq(utimensat(fd, "z", times, 0), 0);
    ck_assert_int_eq(dirtree_checksum(place_fd, "tree", true, NULL, &copied), 0);
    ck_assert_uint_eq(copied.contents, linked.contents);
    ck_assert_int_eq(close(fd), 0);
}
END_TEST

/* The image store tells damage from other failures by errno. */
START_TEST(a_checksum_reports_why_a_directory_is_unreadable)
{
    struct dirtree_sums sums;
    const uid_t user = geteuid();
    const int fd = make_directory(place_fd, "tree");
    ck_assert(mkdirat(fd, "a", 0700) == 0 && fchmod(fd, 0444) == 0 && fchmod(place_fd, 0755) == 0);
    ck_assert(user != 0 || seteuid(65534) == 0);
    const int errnum = dirtree_checksum(place_fd, "tree", true, NULL, &sums) < 0 ? errno : 0;
    ck_assert(seteuid(user) == 0 && fchmod(fd, 0700) == 0 && close(fd) == 0);
    ck_assert_int_eq(errnum, EACCES);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/dirtree/measure");
    TCase *cases = tcase_create("measure");
    tcase_set_timeout(cases, 60);
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_test(cases, blocks_count_and_holes_do_not);
    tcase_add_test(cases, at_the_bottom_of_a_deep_tree);
    tcase_add_test(cases, respects_the_time_limit);
    tcase_add_test(cases, a_checksum_reads_a_linked_file_once);
    tcase_add_test(cases, a_checksum_reports_why_a_directory_is_unreadable);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
