/* Tests that a copy preserves everything in a tree, and stops at what it cannot copy. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "dirtree/dirtree.h"
#include "walk.h"

#define MIB ((off_t)1 << 20)

/* Not on tmpfs, which lacks user attributes before Linux 6.6. */
static char place[] = "/var/tmp/shoal-copy-XXXXXX";
static int place_fd, from_fd, to_fd, links_fd;

static int make_directory(int dir_fd, const char *name)
{
    ck_assert_int_eq(mkdirat(dir_fd, name, 0700), 0);
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static void setup(void)
{
    ck_assert_ptr_nonnull(mkdtemp(place));
    place_fd = open(place, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    from_fd = make_directory(place_fd, "from");
    to_fd = make_directory(place_fd, "to");
    links_fd = make_directory(place_fd, "links");
}

static void teardown(void)
{
    const int fds[] = {from_fd, to_fd, links_fd};
    for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
        ck_assert_int_eq(close(fds[i]), 0);
    ck_assert_int_eq(dirtree_remove_contents(place_fd, 0), 0);
    ck_assert_int_eq(close(place_fd), 0);
    ck_assert_int_eq(rmdir(place), 0);
}

static int copy(uint32_t free_percent_min, const atomic_bool *cancelled)
{
    return dirtree_copy(&(struct dirtree_copy_options){.from_fd = from_fd,
                                                       .to_fd = to_fd,
                                                       .links_fd = links_fd,
                                                       .free_percent_min = free_percent_min,
                                                       .cancelled = cancelled});
}

static void write_at(int dir_fd, const char *name, off_t at, const char *text)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(pwrite(fd, text, strlen(text), at), (ssize_t)strlen(text));
    ck_assert_int_eq(close(fd), 0);
}

static struct stat look(int dir_fd, const char *name)
{
    struct stat status;
    ck_assert_msg(fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0, "%s: %s", name,
                  strerror(errno));
    return status;
}

static void check_same(const char *name)
{
    struct stat a = look(from_fd, name), b = look(to_fd, name);
    ck_assert_uint_eq(a.st_mode, b.st_mode);
    ck_assert_uint_eq(a.st_uid, b.st_uid);
    ck_assert_uint_eq(a.st_gid, b.st_gid);
    ck_assert_int_eq(a.st_mtim.tv_sec, b.st_mtim.tv_sec);
    ck_assert_int_eq(a.st_mtim.tv_nsec, b.st_mtim.tv_nsec);
    if (!S_ISDIR(a.st_mode)) {
        ck_assert_int_eq(a.st_size, b.st_size);
        ck_assert_uint_eq(a.st_nlink, b.st_nlink);
        ck_assert_uint_ne(a.st_ino, b.st_ino);
    }
}

static void check_text(const char *name, off_t at, const char *expected)
{
    char text[64] = "";
    int fd = openat(to_fd, name, O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(pread(fd, text, strlen(expected), at), (ssize_t)strlen(expected));
    ck_assert_str_eq(text, expected);
    ck_assert_int_eq(close(fd), 0);
}

START_TEST(everything_is_preserved)
{
    static const char *const names[] = {"dir",  "dir/deep",   "dir/deep/file", "dir/link",
                                        "pipe", "dir/again",  "program",       "sparse",
                                        "two",  "dir/closed", "dir/closed/in"};
    const struct timespec times[2] = {{1000000, 5}, {2000000, 123456789}};
    int dir_fd = make_directory(from_fd, "dir");
    int deep_fd = make_directory(dir_fd, "deep");
    int closed_fd = make_directory(dir_fd, "closed");
    write_at(deep_fd, "file", 0, "text");
    write_at(closed_fd, "in", 0, "text");
    write_at(from_fd, "program", 0, "run");
    write_at(from_fd, "sparse", 100 * MIB, "end");
    write_at(from_fd, "two", 0, "names");
    ck_assert_int_eq(linkat(from_fd, "two", dir_fd, "again", 0), 0);
    ck_assert_int_eq(symlinkat("../nowhere", dir_fd, "link"), 0);
    ck_assert_int_eq(mkfifoat(from_fd, "pipe", 0620), 0);
    ck_assert_int_eq(fchmodat(dir_fd, "closed", 0500, 0), 0);
    ck_assert_int_eq(fchmodat(from_fd, "dir", 02775, 0), 0);
    if (geteuid() == 0)
        ck_assert_int_eq(fchownat(from_fd, "program", 1000, 2000, 0), 0);
    ck_assert_int_eq(fchmodat(from_fd, "program", 04755, 0), 0);
    ck_assert_int_eq(fsetxattr(deep_fd, "user.note", "a", 1, 0), 0);
    ck_assert_int_eq(utimensat(from_fd, "dir", times, 0), 0);
    ck_assert_int_eq(utimensat(from_fd, "program", times, 0), 0);

    ck_assert_msg(copy(0, NULL) == 0, "%s", strerror(errno));
    ck_assert_int_eq(dirtree_remove_contents(links_fd, 0), 0);
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        check_same(names[i]);
    check_text("dir/deep/file", 0, "text");
    check_text("dir/again", 0, "names");
    check_text("sparse", 100 * MIB, "end");
    ck_assert_int_lt(look(to_fd, "sparse").st_blocks * 512, MIB);
    ck_assert_uint_eq(look(to_fd, "two").st_ino, look(to_fd, "dir/again").st_ino);
    int copied_fd = openat(to_fd, "dir/deep", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char note = 0;
    ck_assert_int_eq(fgetxattr(copied_fd, "user.note", &note, 1), 1);
    ck_assert_int_eq(note, 'a');
    const int fds[] = {dir_fd, deep_fd, closed_fd, copied_fd};
    for (size_t i = 0; i < sizeof(fds) / sizeof(fds[0]); i++)
        ck_assert_int_eq(close(fds[i]), 0);
}
END_TEST

START_TEST(the_disk_keeps_a_free_space_reserve)
{
    write_at(from_fd, "file", 0, "text");
    ck_assert_int_eq(copy(101, NULL), -1);
    ck_assert_int_eq(errno, ENOSPC);
}
END_TEST

START_TEST(a_copy_can_be_canceled)
{
    const atomic_bool cancelled = true;
    write_at(from_fd, "file", 0, "text");
    ck_assert_int_eq(copy(0, &cancelled), -1);
    ck_assert_int_eq(errno, ECANCELED);
}
END_TEST

/* Counts the open descriptors among the first few, where a leaked one would be. */
static int open_count(void)
{
    int count = 0;
    for (int fd = 0; fd < 256; fd++)
        count += fcntl(fd, F_GETFD) >= 0;
    return count;
}

START_TEST(a_bad_descriptor_leaks_no_other)
{
    const struct dirtree_copy_options options = {
        .from_fd = _i == 0 ? -1 : from_fd, .to_fd = _i == 1 ? -1 : to_fd, .links_fd = links_fd};
    int before_count = open_count();
    ck_assert_int_eq(dirtree_copy(&options), -1);
    ck_assert_int_eq(errno, EBADF);
    ck_assert_int_eq(open_count(), before_count);
}
END_TEST

static bool move_parent(void *context, int dir_fd, const char *name, const struct stat *status)
{
    (void)context, (void)dir_fd, (void)status;
    if (strcmp(name, "file") == 0)
        ck_assert_int_eq(renameat(from_fd, "sub", to_fd, "sub"), 0);
    return true;
}

START_TEST(a_directory_moved_during_the_walk_leaks_no_descriptor)
{
    ck_assert_int_eq(mkdirat(from_fd, "sub", 0700), 0);
    write_at(from_fd, "sub/file", 0, "text");
    int before_count = open_count();
    ck_assert(!tree_walk(dup(from_fd), UINT64_MAX, &(struct tree_visitor){.visit = move_parent}));
    ck_assert_int_eq(open_count(), before_count);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/dirtree/copy");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, everything_is_preserved);
    tcase_add_test(tcase, the_disk_keeps_a_free_space_reserve);
    tcase_add_test(tcase, a_copy_can_be_canceled);
    tcase_add_loop_test(tcase, a_bad_descriptor_leaks_no_other, 0, 2);
    tcase_add_test(tcase, a_directory_moved_during_the_walk_leaks_no_descriptor);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
