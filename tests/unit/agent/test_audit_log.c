/* The files of the audit log. The agent has no core, and the linker replaces the API and the report
 * of problems (--wrap, see meson.build). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/audit.h"
#include "base/array.h"
#include "base/bytes.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/listeners/audit_log.h"
#include "src/agent/listeners/listeners_internal.h"
#include "src/agent/state/problems.h"

#define FILE_BYTES 1000
#define LINE_BYTES 100

static char directory[] = "/tmp/shoal-audit-XXXXXX";
static struct agent_options options = {.log_dir = directory, .audit_budget_bytes = 10 * FILE_BYTES};
static uv_loop_t loop;
static struct listeners listeners;
static struct agent agent = {.options = &options, .loop = &loop, .listeners = &listeners};
static struct api_audit sink;
static bool has_problem;

typeof(api_start_audit) __wrap_api_start_audit;
typeof(agent_failure) __wrap_agent_failure;

void __wrap_api_start_audit(struct api *api, const struct api_audit *audit)
{
    sink = *audit;
}

void __wrap_agent_failure(struct agent *reporter, const char *reason, const char *what,
                          const struct error *error)
{
    has_problem = error->code != ERROR_NONE;
}

static void set_up(void)
{
    ck_assert(mkdtemp(directory) != NULL && chdir(directory) == 0 && uv_loop_init(&loop) == 0);
    ck_assert_int_eq(audit_log_open(&agent, &ERROR_INIT), 0);
    audit_log_attach(&agent);
}

static void tear_down(void)
{
    buf_auto_t command = BUF_INIT;
    buf_printf(&command, "rm -r %s", directory);
    ck_assert_int_eq(system(buf_text(&command)), 0);
}

static void add(bool is_rejected, int number)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "%0*d\n", LINE_BYTES - 1, number);
    sink.write(sink.context, is_rejected, bytes_of_buf(&line));
}

/* Checks that a file holds exactly these records. */
static void expect_file(const char *path, int first, int count)
{
    buf_auto_t text = BUF_INIT, expected = BUF_INIT;
    struct stat status;
    for (int i = 0; i < count; i++)
        buf_printf(&expected, "%0*d\n", LINE_BYTES - 1, first + i);
    ck_assert_int_eq(file_read(AT_FDCWD, path, 0, 4 * FILE_BYTES, &text, &ERROR_INIT), 0);
    ck_assert_str_eq(buf_text(&text), buf_text(&expected));
    ck_assert(stat(path, &status) == 0 && (status.st_mode & 0777) == 0600);
}

START_TEST(files_stay_within_the_budget_and_each_log_has_its_share)
{
    for (int i = 0; i < 300; i++) {
        add(i >= 100, i);
        uv_run(&loop, UV_RUN_DEFAULT);
    }
    audit_log_free(&agent);
    expect_file("shoal-audit/audit.log", 90, 10);
    expect_file("shoal-audit/audit.log.4", 20, 40);
    expect_file("shoal-audit/rejected.log.1", 280, 10);
    ck_assert_int_ne(access("shoal-audit/audit.log.5", F_OK), 0);
    ck_assert_int_ne(access("shoal-audit/rejected.log.2", F_OK), 0);
}
END_TEST

/* Opening a FIFO blocks until it has a reader. */
START_TEST(a_stalled_disk_does_not_block_the_loop)
{
    ck_assert(mkdir("shoal-audit", 0700) == 0 && mkfifo("shoal-audit/audit.log", 0600) == 0);
    for (int i = 0; i < 1000; i++) {
        add(false, i);
        uv_run(&loop, UV_RUN_NOWAIT);
    }
    fd_auto_t fd = open("shoal-audit/audit.log", O_RDONLY | O_NONBLOCK);
    uv_run(&loop, UV_RUN_DEFAULT);
    audit_log_free(&agent);
    char text[2 * FILE_BYTES];
    /* The first record and the latest ones. The rest were dropped. */
    ck_assert_int_eq(read(fd, text, sizeof(text)), 8 * LINE_BYTES);
}
END_TEST

START_TEST(records_wait_while_writes_fail)
{
    ck_assert_int_eq(symlink("/nonexistent", "shoal-audit"), 0);
    for (int i = 0; i < 5; i++) {
        add(false, i);
        uv_run(&loop, UV_RUN_DEFAULT);
    }
    ck_assert_int_eq(unlink("shoal-audit"), 0);
    audit_log_check(&agent);
    ck_assert(has_problem);
    uv_run(&loop, UV_RUN_DEFAULT);
    audit_log_check(&agent);
    ck_assert(!has_problem);
    agent.shut_down = true;
    add(false, 5); /* Of a request that the shutdown ends. */
    audit_log_free(&agent);
    expect_file("shoal-audit/audit.log", 0, 6);
}
END_TEST

#define USER    "\"username\":\""
#define ACCOUNT USER "system:serviceaccount:"
#define ADDRESS "},\"sourceIPs\":[\""

/* The records of an attacker and of a victim, before and after a number that differs in each. */
static const struct {
    const char *before[2], *after[2];
} floods[] = {
    {{ACCOUNT "a:x", ACCOUNT "b:x"}, {"\"}", "\"}"}},
    {{ACCOUNT "a:x", USER "shoal:namespace:a:x"}, {"\"}", "\"}"}},
    {{USER "shoal:namespace:a:x", USER "root"}, {"\"}", "\"}"}},
    {{USER "eve\"},\"n\":", USER "ann"}, {"", "\"}"}},
    {{USER "\\\"},", USER "root"}, {"\",\"groups\":[\"shoal:oidc\"]}", "\"}"}},
    {{ADDRESS "::", USER "root"}, {"\"]", "\"}"}},
    {{ADDRESS "::1\"],\"n\":", ADDRESS "::"}, {"", "\"]"}},
};

START_TEST(a_flood_displaces_only_its_own_records)
{
    const bool is_rejected = _i % 2, is_disk_slow = _i / 2 % 2;
    for (int i = 0; i < 300; i++) {
        buf_auto_t line = BUF_INIT;
        buf_printf(&line, "{\"user\":{%s%d%s,\"name\":\"%s\"}\n", floods[_i / 4].before[i == 20], i,
                   floods[_i / 4].after[i == 20], i == 20 ? "evidence" : "flood");
        sink.write(sink.context, is_rejected, bytes_of_buf(&line));
        if (!is_disk_slow)
            uv_run(&loop, UV_RUN_DEFAULT);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    audit_log_free(&agent);
    ck_assert_int_eq(system("test $(cat shoal-audit/* | grep -c evidence) = 1"), 0);
    ck_assert_int_eq(system("test $(cat shoal-audit/* | wc -c) -le 8000"), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/audit_log");
    TCase *tcase = tcase_create("audit_log");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, files_stay_within_the_budget_and_each_log_has_its_share);
    tcase_add_test(tcase, a_stalled_disk_does_not_block_the_loop);
    tcase_add_test(tcase, records_wait_while_writes_fail);
    tcase_add_loop_test(tcase, a_flood_displaces_only_its_own_records, 0, 4 * ARRAY_LENGTH(floods));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
