/* Tests where logs are kept, and for how long. */
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>

#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "runtime/exec.h"
#include "src/node/runtime/common/fs.h"
#include "tests/unit/node/runtime/rig.h"

#define KIB UINT64_C(1024)

static struct rig rig;
static char log_dir[200];

static void set_up(void)
{
    rig_init(&rig);
    TEXT_FORMAT(log_dir, "%s/log", rig.dir);
    rig.config.log_dir = log_dir;
    rig.config.log_retention_ms = 3600000;
    rig.config.log_budget_bytes = 1024 * KIB;
    rig.config.eviction_interval_ms = 20;
    /* On a file system of their own, archives do not depend on how full the host's disk is. */
    ck_assert_int_eq(fs_create_dirs(log_dir, 0755), 0);
    ck_assert_int_eq(mount("logs", log_dir, "tmpfs", 0, "size=2m"), 0);
}

static void tear_down(void)
{
    rig_close(&rig);
    ck_assert_int_eq(umount(log_dir), 0);
    rig_fini(&rig);
}

static size_t count_files(const char *pattern)
{
    char path[400];
    glob_t found;
    TEXT_FORMAT(path, "%s/%s", log_dir, pattern);
    size_t count = glob(path, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    globfree(&found);
    return count;
}

static void start(struct rig_spec *spec, const char *namespace_name)
{
    spec->pod.namespace_name = namespace_name;
    spec->pod.uid = spec->pod.id;
    spec->pod.log_origin = "origin";
    rig_start(&rig, spec);
}

static void run_and_remove(unsigned number, const char *namespace_name, const char *script)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, number, script);
    start(&spec, namespace_name);
    rig_wait_terminated(&rig, number);
    rig_stop(&rig, number, 0);
    rig_wait_gone(&rig, number);
}

struct reading {
    const char *namespace_name;
    struct buf text; /* The beginning of each archive, newest first. */
};

static bool read_archive(void *context, const struct log_source *source)
{
    const struct runtime_log_options options = {
        .tail_lines = -1, .all_attempts = true, .limit_bytes = 4};
    struct reading *reading = context;
    struct runtime_log *log = NULL;
    struct error error = ERROR_INIT;
    enum runtime_log_state state = RUNTIME_LOG_MORE;
    ck_assert_int_eq(runtime_log_open_archive(rig.runtime, source->namespace_name, source->archive,
                                              &options, &log, &error),
                     0);
    while (state == RUNTIME_LOG_MORE)
        ck_assert_int_eq(runtime_log_read(log, &reading->text, 100, &state, &error), 0);
    runtime_log_close(log);
    return true;
}

static bool has_read(struct rig *unused, void *user)
{
    struct reading *reading = user;
    return runtime_each_log(rig.runtime, reading->namespace_name, NULL, read_archive, reading);
}

static void expect_archives(const char *namespace_name, const char *expected)
{
    struct reading reading = {.namespace_name = namespace_name, .text = BUF_INIT};
    rig_wait(&rig, has_read, &reading, "the archives");
    ck_assert_str_eq(buf_text(&reading.text), expected);
    buf_fini(&reading.text);
}

static bool has_no_archives(struct rig *unused, void *user)
{
    return count_files("shoal/*") == 0;
}

START_TEST(all_runs_are_kept_across_agents)
{
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/d"}};
    struct rig_spec spec;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "n=$(ls /d | wc -l); touch /d/$n; printf $n; test $n -ge 3");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = mounts;
    spec.containers[0].mounts_count = 1;
    spec.pod.restart_policy = RUNTIME_RESTART_ON_FAILURE;
    start(&spec, "a");
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
    ck_assert_uint_eq(count_files("pods/a_pod_*/main/[23].log"), 2);
    ck_assert_uint_eq(count_files("pods/*/*/*"), 2);
    ck_assert_uint_eq(count_files("containers/pod_a_main-*.log"), 2);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert_uint_eq(count_files("pods/*") + count_files("containers/*"), 0);
    expect_archives("a", "2\n310");
    rig_close(&rig);
    rig_open(&rig);
    expect_archives("a", "2\n310");
    expect_archives("b", "");
}
END_TEST

START_TEST(the_largest_namespace_loses_its_oldest_logs)
{
    rig.config.log_budget_bytes = 280 * KIB;
    rig_open(&rig);
    run_and_remove(1, "quiet", "echo old");
    run_and_remove(2, "noisy", "echo one; head -c 100000 /dev/zero");
    run_and_remove(3, "noisy", "echo two; head -c 100000 /dev/zero");
    run_and_remove(4, "noisy", "echo six; head -c 100000 /dev/zero");
    expect_archives("quiet", "old\n");
    expect_archives("noisy", "six\ntwo\n");
    const struct log_usage usage = runtime_log_usage(rig.runtime);
    ck_assert_uint_eq(usage.archives_count, 3);
    ck_assert(usage.size_bytes > 200000 && usage.size_bytes <= usage.budget_bytes);
}
END_TEST

/* Reading a directory stands in for an I/O error. */
START_TEST(a_read_error_does_not_delete_an_archive)
{
    char path[300];
    TEXT_FORMAT(path, "%s/shoal/%064d/pod.json", log_dir, 1);
    ck_assert_int_eq(fs_create_dirs(path, 0700), 0);
    TEXT_FORMAT(path, "%s/shoal/%064d/main", log_dir, 2);
    ck_assert_int_eq(fs_create_dirs(path, 0700), 0);
    rig_open(&rig);
    run_and_remove(1, "a", "echo new");
    expect_archives("a", "new\n");
    ck_assert_uint_eq(count_files("shoal/0*1/pod.json"), 1);
    ck_assert_uint_eq(count_files("shoal/0*2/main"), 0);
}
END_TEST

START_TEST(logs_expire)
{
    rig.config.log_retention_ms = 200;
    rig_open(&rig);
    run_and_remove(1, "a", "echo old");
    rig_wait(&rig, has_no_archives, NULL, "the deletion");
    expect_archives("a", "");
}
END_TEST

static bool has_one_archive(struct rig *unused, void *user)
{
    return count_files("shoal/*") <= 1;
}

static void write_ballast(size_t size_bytes)
{
    char path[300];
    TEXT_FORMAT(path, "%s/ballast", log_dir);
    char *ballast = memset(mem_alloc(1, size_bytes + 1), 'x', size_bytes);
    ck_assert_int_eq(fs_write_text(path, ballast, 0600), 0);
    mem_free(ballast);
}

START_TEST(logs_yield_to_a_full_disk)
{
    rig_open(&rig);
    run_and_remove(1, "quiet", "echo old");
    run_and_remove(2, "noisy", "echo one; head -c 50000 /dev/zero");
    expect_archives("noisy", "one\n");
    write_ballast(1900 * KIB);
    rig_wait(&rig, has_one_archive, NULL, "the deletion");
    expect_archives("noisy", "");
    expect_archives("quiet", "old\n");
}
END_TEST

static bool is_disk_low(struct rig *unused, void *user)
{
    return runtime_log_disk_is_low(rig.runtime);
}

START_TEST(a_full_log_disk_does_not_affect_archives_elsewhere)
{
    write_ballast(2048 * KIB);
    rig_open(&rig);
    run_and_remove(1, "a", "echo old; head -c 50000 /dev/zero");
    write_ballast(0);
    rig_close(&rig);
    rig_open(&rig);
    run_and_remove(2, "a", "echo new; head -c 50000 /dev/zero");
    expect_archives("a", "new\nold\n");
    write_ballast(1900 * KIB);
    rig_wait(&rig, has_no_archives, NULL, "the deletion");
    expect_archives("a", "old\n");
}
END_TEST

START_TEST(new_pods_avoid_a_full_log_disk)
{
    struct rig_spec spec;
    write_ballast(2048 * KIB);
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "echo kept");
    start(&spec, "a");
    rig_wait(&rig, is_disk_low, NULL, "the warning");
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, "main");
    ck_assert_str_eq(text, "kept\n");
    mem_free(text);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
}
END_TEST

START_TEST(the_longest_names_fit)
{
    char name[RUNTIME_NAME_CHARS_MAX + 1] = "";
    struct rig_spec spec;
    memset(name, 'n', RUNTIME_NAME_CHARS_MAX);
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "true");
    spec.pod.name = name;
    start(&spec, spec.containers[0].name = name + RUNTIME_NAME_CHARS_MAX - 63);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
    ck_assert_uint_eq(count_files("pods/*/*/0.log") + count_files("containers/*.log"), 2);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
}
END_TEST

/* ---- Retired pods */

static bool is_at_rest(struct rig *unused, void *number)
{
    return rig_pod(&rig, *(unsigned *)number)->status.is_at_rest;
}

static bool has_no_pods(struct rig *unused, void *user)
{
    return runtime_pods_count(rig.runtime) == 0;
}

static void run_and_retire(unsigned number)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, number, "echo done");
    start(&spec, "a");
    rig_wait(&rig, is_at_rest, &number, "the end");
    runtime_retire_pod(rig.runtime, rig_id(number));
}

static bool take_cursor(void *cursor, const struct log_source *source)
{
    ck_assert_ptr_nonnull(source->cursor);
    strcpy(cursor, source->cursor);
    return false;
}

static bool has_first_cursor(struct rig *unused, void *cursor)
{
    return runtime_each_log(rig.runtime, "a", NULL, take_cursor, cursor);
}

START_TEST(retired_pods_keep_only_their_logs)
{
    char cursor[RUNTIME_POD_ID_CHARS + 1] = "";
    rig.has_final_statuses = true;
    rig_open(&rig);
    for (unsigned i = 1; i <= 6; i++)
        run_and_retire(i);
    rig_wait(&rig, has_no_pods, NULL, "the retirement");
    rig_close(&rig);
    rig_open(&rig);
    rig_wait_log(&rig, 1, "done");
    rig_wait(&rig, has_first_cursor, cursor, "the list");
    ck_assert(runtime_each_log(rig.runtime, "a", cursor, take_cursor, cursor));
    ck_assert(runtime_each_log(rig.runtime, "b", NULL, take_cursor, cursor));
    ck_assert_str_eq(cursor, rig_id(2));
    ck_assert_uint_eq(runtime_pods_count(rig.runtime), 0);
    run_and_retire(7); /* This one is stopped before it has left memory. */
    for (unsigned i = 1; i <= 7; i++)
        rig_stop(&rig, i, 0);
    for (unsigned i = 1; i <= 7; i++)
        rig_wait_gone(&rig, i);
    run_and_remove(8, "a", "true"); /* Waits for the worker. */
    ck_assert_uint_eq(
        count_files("pods/*") + count_files("containers/*") + count_files("../data/retired/*"), 0);
    ck_assert_uint_eq(runtime_log_usage(rig.runtime).archives_count, 8);
}
END_TEST

/* `shoal run -i` then shows the log of a command that has ended before it could attach. */
START_TEST(a_retired_pod_is_not_running_for_a_session)
{
    struct runtime_exec *exec = NULL;
    struct error error = ERROR_INIT;
    rig_open(&rig);
    run_and_retire(1);
    rig_wait(&rig, has_no_pods, NULL, "the retirement");
    ck_assert_int_eq(runtime_exec_attach(rig.runtime, rig_id(1), NULL, true,
                                         &(struct runtime_exec_callbacks){}, &exec, &error),
                     -1);
    ck_assert_uint_eq(error.cause, CAUSE_NOT_RUNNING);
}
END_TEST

START_TEST(a_retired_pod_is_adopted_if_its_status_was_lost)
{
    rig_open(&rig);
    run_and_retire(1);
    rig_wait(&rig, has_no_pods, NULL, "the retirement");
    rig_close(&rig);
    rig_open(&rig);
    ck_assert(rig_pod(&rig, 1)->adopted && !rig_pod(&rig, 1)->lost);
    ck_assert_int_eq(rig_pod(&rig, 1)->status.phase, RUNTIME_PHASE_SUCCEEDED);
}
END_TEST

START_TEST(a_damaged_retired_pod_can_be_removed)
{
    char path[400];
    rig_open(&rig);
    run_and_retire(1);
    rig_wait(&rig, has_no_pods, NULL, "the retirement");
    TEXT_FORMAT(path, "%s/pods/%s/pod", rig.data_dir, rig_id(1));
    ck_assert_int_eq(unlink(path), 0);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert(!runtime_is_retired(rig.runtime, rig_id(1)));
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/log_history");
    TCase *c = tcase_create("history");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_test(c, all_runs_are_kept_across_agents);
    tcase_add_test(c, the_largest_namespace_loses_its_oldest_logs);
    tcase_add_test(c, logs_expire);
    tcase_add_test(c, logs_yield_to_a_full_disk);
    tcase_add_test(c, a_full_log_disk_does_not_affect_archives_elsewhere);
    tcase_add_test(c, new_pods_avoid_a_full_log_disk);
    tcase_add_test(c, the_longest_names_fit);
    tcase_add_test(c, a_read_error_does_not_delete_an_archive);
    tcase_add_test(c, retired_pods_keep_only_their_logs);
    tcase_add_test(c, a_retired_pod_is_not_running_for_a_session);
    tcase_add_test(c, a_retired_pod_is_adopted_if_its_status_was_lost);
    tcase_add_test(c, a_damaged_retired_pod_can_be_removed);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
