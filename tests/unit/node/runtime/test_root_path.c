/* Tests path resolution inside a container root while the host changes concurrently. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/array.h"
#include "base/text.h"
#include "runtime/root.h"

static char dir[] = "/tmp/shoal-root-XXXXXX";
static int root_fd;

static void make_root(void)
{
    ck_assert_ptr_nonnull(mkdtemp(dir));
    root_fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(root_fd, 0);
}

static void remove_root(void)
{
    char command[PATH_MAX];
    ck_assert_int_eq(close(root_fd), 0);
    TEXT_FORMAT(command, "rm -rf %s", dir);
    ck_assert_int_eq(system(command), 0);
}

/* Forks a child that renames a directory back and forth until it is killed. */
static pid_t begin_renaming(void)
{
    char from[PATH_MAX], to[PATH_MAX];
    TEXT_FORMAT(from, "%s/from", dir);
    TEXT_FORMAT(to, "%s/to", dir);
    ck_assert_int_eq(mkdir(from, 0755), 0);
    pid_t pid = fork();
    if (pid == 0)
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    while (pid == 0)
        if (rename(from, to) < 0 || rename(to, from) < 0)
            _exit(1);
    return pid;
}

/* openat2(2) fails on ".." with EAGAIN if any rename or mount happens concurrently, which is common
 * on a busy host. Usually fails if sys_openat2() does not retry. */
START_TEST(concurrent_renames_are_tolerated)
{
    enum { UPS = 128, OPENS = 20000 };
    char path[4 * UPS + 2] = "/";
    for (int i = 0; i < UPS; i++)
        strcat(path, "../");
    pid_t pid = begin_renaming();
    ck_assert_int_gt(pid, 0);
    for (int i = 0; i < OPENS; i++) {
        int fd = root_open(root_fd, path, false);
        ck_assert_msg(fd >= 0, "attempt %d: %s", i, strerror(errno));
        close(fd);
    }
    kill(pid, SIGKILL);
    ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
}
END_TEST

/* Each case has the image's links, the requested path, and the path that is created below the
 * root. */
static const struct {
    const char *links[2][2]; /* Name and target. */
    const char *path;
    const char *made; /* NULL if the call fails. */
    bool is_file;
    int errnum;
} ways[] = {
    {{{0}}, "/a/b/c", "a/b/c", false, 0},
    {{{"data", "/var/lib/app"}}, "/data", "var/lib/app", false, 0},
    {{{"data", "/var/lib/app"}}, "/data/below", "var/lib/app/below", false, 0},
    {{{"data", "var/app"}}, "//data/", "var/app", false, 0},
    {{{"one", "two"}, {"two", "/three/four"}}, "/one", "three/four", false, 0},
    {{{"up", "../../../../outside"}}, "/up/x", "outside/x", false, 0},
    {{{"one", "two"}, {"two", "one"}}, "/one", NULL, false, ELOOP},
    {{{0}}, "/etc/hosts", "etc/hosts", true, 0},
    {{{"resolv.conf", "../run/resolve/stub"}}, "/resolv.conf", "run/resolve/stub", true, 0},
    {{{"etc", "/usr/etc"}}, "/etc/hosts", "usr/etc/hosts", true, 0},
    {{{"one", "/x/two"}, {"x", "y"}}, "/one", "y/two", true, 0},
    {{{"one", "two"}, {"two", "one"}}, "/one", NULL, true, ELOOP},
    {{{"one", "/"}}, "/one/", "", false, 0},
};

START_TEST(dangling_links_are_followed)
{
    struct stat opened;
    struct stat made;
    for (int i = 0; i < 2 && ways[_i].links[i][0] != NULL; i++)
        ck_assert_int_eq(symlinkat(ways[_i].links[i][1], root_fd, ways[_i].links[i][0]), 0);
    int fd = ways[_i].is_file ? root_open_file(root_fd, ways[_i].path)
                              : root_open_dir(root_fd, ways[_i].path, false);
    if (ways[_i].made == NULL) {
        ck_assert_int_eq(fd, -1);
        ck_assert_int_eq(errno, ways[_i].errnum);
        return;
    }
    ck_assert_msg(fd >= 0, "%s: %s", ways[_i].path, strerror(errno));
    ck_assert_int_eq(fstat(fd, &opened), 0);
    /* Do not follow the last component, which must not be a link. */
    ck_assert_int_eq(fstatat(root_fd, ways[_i].made, &made, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH),
                     0);
    ck_assert_uint_eq(opened.st_ino, made.st_ino);
    ck_assert_int_eq(ways[_i].is_file, S_ISREG(made.st_mode));
    close(fd);
    if (!ways[_i].is_file) /* A second call finds the directory. */
        ck_assert_int_ge(root_open_dir(root_fd, ways[_i].path, false), 0);
}
END_TEST

START_TEST(forbidden_links_are_not_followed)
{
    ck_assert_int_eq(symlinkat("/elsewhere", root_fd, "proc"), 0);
    ck_assert_int_eq(root_open_dir(root_fd, "/proc", true), -1);
    ck_assert_int_eq(errno, ELOOP);
    ck_assert_int_lt(faccessat(root_fd, "elsewhere", F_OK, 0), 0);
}
END_TEST

static const char *swap_for; /* If NULL, new directories are left alone. */

/* Overrides the C library's mkdirat(), to act as a container that swaps a new directory for a
 * link. */
int mkdirat(int dir_fd, const char *name, mode_t mode)
{
    int result = (int)syscall(SYS_mkdirat, dir_fd, name, mode);
    if (result == 0 && swap_for != NULL)
        ck_assert(unlinkat(dir_fd, name, AT_REMOVEDIR) == 0 &&
                  symlinkat(swap_for, dir_fd, name) == 0);
    return result;
}

START_TEST(the_mode_of_a_new_directory_never_goes_through_a_link)
{
    struct stat status;
    swap_for = dir; /* A host path with mode 0700. */
    ck_assert_int_lt(root_create_dir(root_fd, "sub", 0777), 0);
    ck_assert_int_eq(stat(dir, &status), 0);
    ck_assert_int_eq(status.st_mode & 07777, 0700);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/root_path");
    TCase *tcase = tcase_create("root_path");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, make_root, remove_root);
    tcase_add_test(tcase, concurrent_renames_are_tolerated);
    tcase_add_loop_test(tcase, dangling_links_are_followed, 0, ARRAY_LENGTH(ways));
    tcase_add_test(tcase, forbidden_links_are_not_followed);
    tcase_add_test(tcase, the_mode_of_a_new_directory_never_goes_through_a_link);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
