/* Tests that removal deletes anything a container can leave behind, and nothing else. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "dirtree/dirtree.h"
#include "tests/lib/privileges.h"

/* On tmpfs, because a disk with online discard takes milliseconds per directory. */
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
    (void)dirtree_remove_contents(place_fd, 0);
    ck_assert_int_eq(close(place_fd), 0);
    ck_assert_int_eq(rmdir(place), 0);
}

static void make_file(int dir_fd, const char *name)
{
    int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(close(fd), 0);
}

static int make_directory(int dir_fd, const char *name)
{
    ck_assert_int_eq(mkdirat(dir_fd, name, 0700), 0);
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

/* Creates `name` with `depth` nested directories, and a file next to each. */
static void make_deep(const char *name, int depth)
{
    int fd = make_directory(place_fd, name);
    for (int i = 0; i < depth; i++) {
        make_file(fd, "beside");
        int below = make_directory(fd, "d");
        ck_assert_int_eq(close(fd), 0);
        fd = below;
    }
    ck_assert_int_eq(close(fd), 0);
}

/* Creates `depth` levels, with `width` subdirectories and one file per directory. */
static void make_bushy(int dir_fd, int width, int depth)
{
    char name[16];
    make_file(dir_fd, "file");
    for (int i = 0; depth > 0 && i < width; i++) {
        /* These collide with the temporary names that removal uses. */
        TEXT_FORMAT(name, "%d", i);
        int below = make_directory(dir_fd, name);
        make_bushy(below, width, depth - 1);
        ck_assert_int_eq(close(below), 0);
    }
}

static bool exists(const char *name)
{
    struct stat status;
    return fstatat(place_fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0;
}

START_TEST(deeper_than_any_path_with_few_descriptors)
{
    make_deep("tree", 5000);
    struct rlimit old;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &old), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){16, old.rlim_max}), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "tree"), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &old), 0);
    ck_assert(!exists("tree"));
}
END_TEST

START_TEST(wide_and_branching_trees)
{
    char name[16];
    int fd = make_directory(place_fd, "tree");
    for (int i = 0; i < 5000; i++) {
        TEXT_FORMAT(name, "f%d", i);
        make_file(fd, name);
    }
    make_bushy(fd, 5, 4);
    ck_assert_int_eq(close(fd), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "tree"), 0);
    ck_assert(!exists("tree"));
}
END_TEST

START_TEST(removes_any_file_type)
{
    make_file(place_fd, "file");
    ck_assert_int_eq(symlinkat("/", place_fd, "link"), 0);
    ck_assert_int_eq(mkfifoat(place_fd, "fifo", 0600), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "file"), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "link"), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "fifo"), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "missing"), 0);
    ck_assert(!exists("file") && !exists("link") && !exists("fifo"));
}
END_TEST

START_TEST(never_through_a_link)
{
    int outside = make_directory(place_fd, "outside");
    make_file(outside, "kept");
    int fd = make_directory(place_fd, "tree");
    int below = make_directory(fd, "below");
    ck_assert_int_eq(symlinkat("../../outside", below, "link"), 0);
    ck_assert_int_eq(symlinkat("../outside", fd, "link"), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "tree"), 0);
    ck_assert(!exists("tree"));
    ck_assert_int_eq(faccessat(outside, "kept", F_OK, 0), 0);
    close(outside);
    close(fd);
    close(below);
}
END_TEST

START_TEST(resumes_after_an_interruption)
{
    int fd = make_directory(place_fd, "tree");
    make_bushy(fd, 8, 4);
    int result = 1;
    int calls_count = 0;
    while (result == 1 && calls_count < 10000) {
        result = dirtree_remove_contents(fd, 1);
        calls_count++;
    }
    ck_assert_int_eq(result, 0);
    ck_assert_int_gt(calls_count, 1);
    ck_assert_int_eq(close(fd), 0);
    ck_assert_int_eq(unlinkat(place_fd, "tree", AT_REMOVEDIR), 0);
}
END_TEST

static bool set_flags(int dir_fd, const char *name, unsigned flags)
{
    int fd = openat(dir_fd, name, O_RDONLY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    int result = ioctl(fd, FS_IOC_SETFLAGS, &flags);
    close(fd);
    return result == 0;
}

START_TEST(immutable_and_append_only)
{
    int fd = make_directory(place_fd, "tree");
    int below = make_directory(fd, "below");
    int deep = make_directory(below, "deep");
    make_file(deep, "immutable");
    make_file(deep, "append");
    if (!set_flags(deep, "immutable", FS_IMMUTABLE_FL)) {
        fprintf(stderr, "no such flags here: needs root and a file system with them\n");
    } else {
        ck_assert(set_flags(deep, "append", FS_APPEND_FL));
        ck_assert(set_flags(below, "deep", FS_IMMUTABLE_FL));
        ck_assert(set_flags(fd, "below", FS_APPEND_FL));
        ck_assert(set_flags(place_fd, "tree", FS_IMMUTABLE_FL));
    }
    close(fd);
    close(below);
    close(deep);
    ck_assert_int_eq(dirtree_remove(place_fd, "tree"), 0);
    ck_assert(!exists("tree"));
}
END_TEST

/* Everything is removed except a mount point and its contents. */
START_TEST(never_across_a_mount)
{
    char path[128];
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    int outside = make_directory(place_fd, "outside");
    make_file(outside, "kept");
    int fd = make_directory(place_fd, "tree");
    make_bushy(fd, 3, 3);
    close(fd);
    TEXT_FORMAT(path, "%s/tree/1/2/0", place);
    char source[128];
    TEXT_FORMAT(source, "%s/outside", place);
    ck_assert_int_eq(mount(source, path, NULL, MS_BIND, NULL), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "tree"), -1);
    ck_assert_int_eq(faccessat(outside, "kept", F_OK, 0), 0);
    ck_assert(exists("tree"));

    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    char line[1024] = "";
    char moved[512] = "";
    ck_assert_ptr_nonnull(mounts);
    while (fgets(line, sizeof(line), mounts) != NULL)
        if (strstr(line, "/tree/") != NULL)
            ck_assert_int_eq(sscanf(line, "%*s %*s %*s %*s %511s", moved), 1);
    (void)fclose(mounts);
    ck_assert_int_eq(umount2(moved, MNT_DETACH), 0);
    ck_assert_int_eq(dirtree_remove(place_fd, "tree"), 0);
    ck_assert_int_eq(faccessat(outside, "kept", F_OK, 0), 0);
    close(outside);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/dirtree/remove");
    TCase *cases = tcase_create("remove");
    tcase_set_timeout(cases, 60);
    tcase_add_checked_fixture(cases, setup, teardown);
    tcase_add_test(cases, deeper_than_any_path_with_few_descriptors);
    tcase_add_test(cases, wide_and_branching_trees);
    tcase_add_test(cases, removes_any_file_type);
    tcase_add_test(cases, never_through_a_link);
    tcase_add_test(cases, resumes_after_an_interruption);
    tcase_add_test(cases, immutable_and_append_only);
    ADD_PRIVILEGED_TEST(cases, never_across_a_mount);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
