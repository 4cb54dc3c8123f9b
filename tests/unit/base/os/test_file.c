#include "os/file.h"

#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"

#define LIMIT_BYTES 32768 /* A multiple of the size of one read. */

static char path[64];

static void create_file(off_t size_bytes)
{
    int fd = memfd_create("test", 0);
    ck_assert_int_eq(ftruncate(fd, size_bytes), 0);
    TEXT_FORMAT(path, "/proc/self/fd/%d", fd);
}

START_TEST(a_file_is_read_up_to_the_limit)
{
    static const off_t sizes[] = {0, LIMIT_BYTES - 1, LIMIT_BYTES, LIMIT_BYTES + 1};
    struct buf out = BUF_INIT;
    struct error error = ERROR_INIT;
    create_file(sizes[_i]);
    int result = file_read(AT_FDCWD, path, 0, LIMIT_BYTES, &out, &error);
    ck_assert_int_eq(result, sizes[_i] > LIMIT_BYTES ? -1 : 0);
    ck_assert_int_eq(error.code, result < 0 ? ERROR_LIMIT : ERROR_NONE);
    ck_assert_uint_eq(out.size_bytes, (size_t)sizes[_i]);
    buf_fini(&out);
}
END_TEST

START_TEST(an_endless_file_stops_at_the_limit_of_the_buffer)
{
    struct buf out;
    struct error error = ERROR_INIT;
    buf_init(&out, LIMIT_BYTES);
    ck_assert_int_eq(file_read(AT_FDCWD, "/dev/zero", 0, LIMIT_BYTES, &out, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    buf_fini(&out);
}
END_TEST

START_TEST(only_a_missing_file_is_optional)
{
    struct buf out = BUF_INIT;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(file_read_optional("/proc/self/missing", LIMIT_BYTES, &out, &error), 0);
    ck_assert_int_eq(file_read_optional("/proc/self", LIMIT_BYTES, &out, &error), -1);
    ck_assert_int_eq(file_read(AT_FDCWD, "/proc/self/missing", 0, LIMIT_BYTES, &out, &error), -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
}
END_TEST

START_TEST(a_string_is_always_terminated)
{
    char string[4] = "old";
    ck_assert_int_eq(file_read_string(AT_FDCWD, "/proc/self/missing", string, sizeof(string)), -1);
    ck_assert_int_eq(errno, ENOENT);
    ck_assert_str_eq(string, "");
    create_file(0);
    ck_assert_int_eq(file_write_setting(path, "12345"), 0);
    ck_assert_int_eq(file_read_string(AT_FDCWD, path, string, sizeof(string)), 3);
    ck_assert_str_eq(string, "123");
}
END_TEST

START_TEST(a_write_error_survives_the_close)
{
    int fd = open("/dev/full", O_WRONLY);
    ck_assert_int_eq(fd_write_all(fd, "x", 1), -1);
    fd_close(fd);
    fd_close(fd);
    ck_assert_int_eq(errno, ENOSPC);
}
END_TEST

START_TEST(a_read_leaves_the_access_time_alone)
{
    char text[8];
    struct stat status;
    buf_auto_t out = BUF_INIT;
    create_file(1);
    ck_assert_int_eq(
        utimensat(AT_FDCWD, path, (struct timespec[]){{.tv_sec = 1}, {.tv_sec = 2}}, 0), 0);
    ck_assert_int_eq(file_read(AT_FDCWD, path, 0, LIMIT_BYTES, &out, &ERROR_INIT), 0);
    ck_assert_int_eq(file_read_string(AT_FDCWD, path, text, sizeof(text)), 1);
    ck_assert_int_eq(stat(path, &status), 0);
    ck_assert_int_eq(status.st_atim.tv_sec, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/os/file");
    TCase *tests = tcase_create("file");
    tcase_add_loop_test(tests, a_file_is_read_up_to_the_limit, 0, 4);
    tcase_add_test(tests, an_endless_file_stops_at_the_limit_of_the_buffer);
    tcase_add_test(tests, only_a_missing_file_is_optional);
    tcase_add_test(tests, a_string_is_always_terminated);
    tcase_add_test(tests, a_write_error_survives_the_close);
    tcase_add_test(tests, a_read_leaves_the_access_time_alone);
    suite_add_tcase(suite, tests);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
