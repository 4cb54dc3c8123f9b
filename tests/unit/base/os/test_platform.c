/* Runs against each implementation of os/platform.h. */
#include <check.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include <sys/socket.h>
#include <sys/stat.h>

#include "base/array.h"
#include "os/file.h"
#include "os/platform.h"

static char directory[] = "/tmp/shoal-test-platform-XXXXXX";

static void set_up(void)
{
    ck_assert(mkdtemp(directory) != NULL && chdir(directory) == 0);
}

/* Fails if a test has left a file behind. */
static void tear_down(void)
{
    ck_assert_int_eq(rmdir(directory), 0);
}

static bool closes_on_exec(int fd)
{
    return fcntl(fd, F_GETFD) == FD_CLOEXEC;
}

START_TEST(sockets_and_pipes_are_not_inherited)
{
    int fds[2];
    const fd_auto_t blocking = socket_open(AF_INET, SOCK_STREAM);
    const fd_auto_t nonblocking = socket_open(AF_INET, SOCK_STREAM | SOCKET_NONBLOCK);
    ck_assert(closes_on_exec(blocking) && (fcntl(blocking, F_GETFL) & O_NONBLOCK) == 0);
    ck_assert(closes_on_exec(nonblocking) && (fcntl(nonblocking, F_GETFL) & O_NONBLOCK) != 0);
    ck_assert(pipe_open(fds) == 0 && closes_on_exec(fds[0]) && closes_on_exec(fds[1]));
}
END_TEST

START_TEST(temporary_files_have_no_name)
{
    char byte = 0;
    ck_assert_int_eq(setenv("TMPDIR", directory, 1), 0);
    const fd_auto_t fd = _i == 0 ? file_open_temporary(".") : file_open_anonymous();
    ck_assert(closes_on_exec(fd) && write(fd, "x", 1) == 1 && pread(fd, &byte, 1, 0) == 1);
    ck_assert(file_open_temporary("missing") == -1 && errno == ENOENT);
}
END_TEST

START_TEST(a_rename_replaces_nothing)
{
    ck_assert(close(creat("a", 0600)) == 0 && close(creat("b", 0600)) == 0);
    ck_assert(file_rename_new("a", "b") == -1 && errno == EEXIST);
    ck_assert_int_eq(file_rename_new("a", "c"), 0);
    ck_assert(unlink("b") == 0 && unlink("c") == 0);
}
END_TEST

START_TEST(paths_stay_below_their_directory)
{
    static const char *const inside[] = {"", ".", "a", "a/", "a//b", "./a/b"};
    static const char *const rejected[] = {"..", "a/../..", "/", "link", "link/b", "a/up", "none"};
    ck_assert(mkdir("a", 0700) == 0 && mkdir("a/b", 0700) == 0);
    ck_assert(symlink("a", "link") == 0 && symlink("../..", "a/up") == 0);
    const fd_auto_t root_fd = directory_open_path(".");
    for (size_t i = 0; i < ARRAY_LENGTH(inside); i++) {
        const fd_auto_t fd = directory_open_below(root_fd, inside[i], _i == 1);
        ck_assert_msg(closes_on_exec(fd), "%s", inside[i]);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(rejected); i++)
        ck_assert_msg(directory_open_below(root_fd, rejected[i], _i == 1) == -1, "%s", rejected[i]);
    const fd_auto_t a_fd = directory_open_below(root_fd, "a", _i == 1);
    ck_assert(unlinkat(a_fd, "up", 0) == 0 && unlinkat(a_fd, "b", AT_REMOVEDIR) == 0);
    ck_assert(unlink("link") == 0 && rmdir("a") == 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/os/platform");
    TCase *cases = tcase_create("platform");
    tcase_add_checked_fixture(cases, set_up, tear_down);
    tcase_add_test(cases, sockets_and_pipes_are_not_inherited);
    tcase_add_loop_test(cases, temporary_files_have_no_name, 0, 2);
    tcase_add_test(cases, a_rename_replaces_nothing);
    tcase_add_loop_test(cases, paths_stay_below_their_directory, 0, 2);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
