/* Tests the pod store, cgroup limit values and log files. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/prng.h"
#include "base/text.h"
#include "src/node/runtime/cgroup/limits.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/logs/log_files.h"
#include "src/node/runtime/pod/pod_store.h"
#include "src/node/runtime/shim/shim_internal.h"
#include "tests/unit/node/runtime/remove_dir.h"

static char dir[64];

static void make_dir(void)
{
    TEXT_FORMAT(dir, "/tmp/shoal-test-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void remove_own_dir(void)
{
    ck_assert_int_eq(remove_dir(dir), 0);
}

/* ---- pod store */

#define ID "0123456789abcdef0123456789abcdef"

static void pod_store_file(const char *name, char path[static 512])
{
    snprintf(path, 512, "%s/pods/%s/%s", dir, ID, name);
}

static int open_pod_store(void)
{
    char path[512];
    struct error error = ERROR_INIT;
    int lock = pod_store_open(dir, &error);
    ck_assert_msg(lock >= 0, "%s", error.message);
    pod_store_file("", path);
    ck_assert_int_eq(fs_create_dirs(path, 0700), 0);
    return lock;
}

START_TEST(a_file_is_read_as_written)
{
    struct buf contents = BUF_INIT;
    struct buf read = BUF_INIT;
    struct error error;
    close(open_pod_store());
    for (size_t size_bytes = 0; size_bytes < 70000; size_bytes = size_bytes * 3 + 1) {
        buf_clear(&contents);
        buf_clear(&read);
        for (size_t i = 0; i < size_bytes; i++)
            buf_append_byte(&contents, (uint8_t)i);
        ck_assert_int_eq(pod_store_write(dir, ID, "pod", &contents, &error), 0);
        ck_assert_int_eq(pod_store_read(dir, ID, "pod", &read, &error), 0);
        ck_assert_uint_eq(read.size_bytes, size_bytes);
        ck_assert(size_bytes == 0 || memcmp(read.data, contents.data, size_bytes) == 0);
    }
    ck_assert_int_eq(pod_store_read(dir, ID, "record", &read, &error), -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
    buf_fini(&contents);
    buf_fini(&read);
}
END_TEST

START_TEST(every_torn_or_flipped_file_is_noticed)
{
    struct buf contents = BUF_INIT;
    struct error error;
    char path[512];
    uint8_t whole[64];
    close(open_pod_store());
    buf_append_text(&contents, "some forty bytes of a description, about");
    ck_assert_int_eq(pod_store_write(dir, ID, "pod", &contents, &error), 0);
    pod_store_file("pod", path);
    int fd = open(path, O_RDWR);
    ssize_t size_bytes = read(fd, whole, sizeof(whole));
    ck_assert_int_eq(size_bytes, 64);
    for (ssize_t i = 0; i < 2 * size_bytes; i++) {
        struct buf got = BUF_INIT;
        uint8_t spoiled[64];
        memcpy(spoiled, whole, sizeof(spoiled));
        if (i >= size_bytes)
            spoiled[i - size_bytes] ^= 0x10;
        ck_assert_int_eq(ftruncate(fd, 0), 0);
        ck_assert_int_ge(pwrite(fd, spoiled, i < size_bytes ? (size_t)i : 64, 0), 0);
        ck_assert_int_eq(pod_store_read(dir, ID, "pod", &got, &error), -1);
        ck_assert(error.code == ERROR_CORRUPT || error.code == ERROR_UNSUPPORTED);
        ck_assert_uint_eq(got.size_bytes, 0);
        buf_fini(&got);
    }
    close(fd);
    buf_fini(&contents);
}
END_TEST

static void expect_record(const char *text)
{
    struct buf read = BUF_INIT;
    struct error error;
    ck_assert_int_eq(pod_store_read(dir, ID, "record", &read, &error), 0);
    ck_assert(string_equal(buf_text(&read), text));
    buf_fini(&read);
}

static void save_record(const char *text, struct pod_store_tail *tail)
{
    struct buf contents = BUF_INIT;
    struct error error;
    buf_append_text(&contents, text);
    ck_assert_int_eq(pod_store_save_record(dir, ID, &contents, tail, &error), 0);
    buf_fini(&contents);
    expect_record(text);
}

START_TEST(the_last_record_is_read_and_the_file_stays_small)
{
    struct pod_store_tail tail = {.offset = 0};
    struct stat status;
    char path[512], text[4096];
    close(open_pod_store());
    pod_store_file("record", path);
    for (int chars = 4062; chars < 4082; chars++) { /* With the header, about one block. */
        TEXT_FORMAT(text, "%*d", chars, chars);
        save_record(text, &tail);
        ck_assert(stat(path, &status) == 0 && status.st_size <= 32768);
    }
    ck_assert_int_eq(unlink(path), 0);
    save_record("after a failed append", &tail);
}
END_TEST

START_TEST(a_torn_or_stale_append_keeps_the_previous_record)
{
    struct pod_store_tail tail = {.offset = 0}, restarted = tail;
    char path[512];
    uint8_t version[27];
    close(open_pod_store());
    pod_store_file("record", path);
    save_record("old", &tail);
    save_record("new", &tail);
    int fd = open(path, O_RDWR);
    ck_assert_int_eq(pread(fd, version, sizeof(version), 4096), sizeof(version));
    for (off_t kept = sizeof(version) - 1; kept > 0; kept--) {
        ck_assert_int_eq(ftruncate(fd, 4096 + kept), 0);
        expect_record("old");
        ck_assert_int_eq(ftruncate(fd, 8192), 0);
        expect_record("old");
    }
    close(fd);
    save_record("next", &restarted);
    fd = open(path, O_RDWR);
    ck_assert_int_eq(pwrite(fd, version, sizeof(version), 4096), sizeof(version));
    close(fd);
    expect_record("next");
}
END_TEST

START_TEST(a_failed_write_keeps_the_old_file)
{
    struct buf contents = BUF_INIT;
    struct buf read = BUF_INIT;
    struct error error;
    char path[512];
    close(open_pod_store());
    buf_append_text(&contents, "old");
    ck_assert_int_eq(pod_store_write(dir, ID, "pod", &contents, &error), 0);
    pod_store_file("pod.new", path);
    ck_assert_int_eq(mkdir(path, 0700), 0); /* Blocks the temporary file. */
    buf_append_text(&contents, " and new");
    ck_assert_int_eq(pod_store_write(dir, ID, "pod", &contents, &error), -1);
    ck_assert_int_eq(pod_store_read(dir, ID, "pod", &read, &error), 0);
    ck_assert_str_eq(buf_text(&read), "old");
    buf_fini(&contents);
    buf_fini(&read);
}
END_TEST

static void count(void *user, const char *pod_id)
{
    ck_assert_str_eq(pod_id, ID);
    ++*(unsigned *)user;
}

START_TEST(discarded_pods_are_gone_at_once)
{
    unsigned found = 0;
    struct error error;
    char path[512];
    close(open_pod_store());
    ck_assert_int_eq(pod_store_each(dir, count, &found, &error), 0);
    ck_assert_uint_eq(found, 1);
    ck_assert_int_eq(pod_store_discard(dir, ID, &error), 0);
    ck_assert_int_eq(pod_store_each(dir, count, &found, &error), 0);
    ck_assert_uint_eq(found, 1);
    ck_assert_int_eq(pod_store_discard(dir, ID, &error), 0);
    pod_store_file("", path);
    ck_assert_int_eq(fs_create_dirs(path, 0700), 0);
    ck_assert_int_eq(pod_store_discard(dir, ID, &error), 0);
    ck_assert_int_eq(pod_store_empty_trash(dir, 0, &error), 0);
    TEXT_FORMAT(path, "%s/trash", dir);
    ck_assert_int_eq(rmdir(path), 0);
}
END_TEST

START_TEST(one_agent_at_a_time)
{
    struct error error;
    int lock = open_pod_store();
    ck_assert_int_eq(pod_store_open(dir, &error), -1);
    ck_assert_int_eq(error.code, ERROR_UNAVAILABLE);
    close(lock);
    lock = pod_store_open(dir, &error);
    ck_assert_int_ge(lock, 0);
    close(lock);
}
END_TEST

/* ---- cgroup values */

static const struct {
    struct runtime_resources resources;
    bool privileged;
    const char *v1;
    const char *v2;
} limits[] = {
    {{0}, true, "cpu.shares=2 pids.max=4096 ", "cpu.weight=1 pids.max=4096 "},
    {{.cpu_request_milli = 1000},
     true,
     "cpu.shares=1024 pids.max=4096 ",
     "cpu.weight=39 pids.max=4096 "},
    {{.cpu_request_milli = 4000000},
     true,
     "cpu.shares=262144 pids.max=4096 ",
     "cpu.weight=10000 pids.max=4096 "},
    {{.cpu_limit_milli = 500},
     true,
     "cpu.shares=2 cpu.cfs_quota_us=50000! pids.max=4096 ",
     "cpu.weight=1 cpu.max=50000 100000! pids.max=4096 "},
    {{.cpu_limit_milli = 1},
     true,
     "cpu.shares=2 cpu.cfs_quota_us=1000! pids.max=4096 ",
     "cpu.weight=1 cpu.max=1000 100000! pids.max=4096 "},
    {{.memory_limit_bytes = 1048576, .pids_max = 7},
     true,
     "cpu.shares=2 memory.limit_in_bytes=1048576! memory.memsw.limit_in_bytes=1048576? pids.max=7 ",
     "cpu.weight=1 memory.max=1048576! memory.swap.max=0? memory.oom.group=1? pids.max=7 "},
    {{0},
     false,
     "cpu.shares=2 pids.max=4096 devices.deny=a devices.allow=",
     "cpu.weight=1 pids.max=4096 "},
};

static void list_values(size_t (*make)(const struct runtime_container *, struct limit_value *),
                        const struct runtime_container *container, char text[static 1024])
{
    struct limit_value values[LIMIT_VALUES_MAX];
    size_t values_count = make(container, values);
    text[0] = 0;
    for (size_t i = 0; i < values_count; i++) {
        bool list = strchr(values[i].text, '\n') != NULL;
        snprintf(text + strlen(text), 1024 - strlen(text), "%s=%s%s%s", values[i].file,
                 list ? "" : values[i].text,
                 values[i].is_limit      ? "!"
                 : values[i].is_optional ? "?"
                                         : "",
                 list ? "" : " ");
    }
}

START_TEST(limits_become_cgroup_values)
{
    struct runtime_container container = {.resources = limits[_i].resources,
                                          .privileged = limits[_i].privileged};
    char text[1024];
    list_values(limits_v1, &container, text);
    ck_assert_str_eq(text, limits[_i].v1);
    list_values(limits_v2, &container, text);
    ck_assert_str_eq(text, limits[_i].v2);
}
END_TEST

/* ---- log files */

static off_t size_of(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 ? status.st_size : -1;
}

/* Reads all records of the log at `path`, oldest first, as the log reader does. */
static void read_whole(const char *path, struct buf *out)
{
    int fd = log_files_open_oldest(path);
    while (fd >= 0) {
        char chunk[4096];
        ssize_t got;
        while ((got = read(fd, chunk, sizeof(chunk))) > 0)
            buf_append(out, chunk, (size_t)got);
        int next = log_files_open_next(path, fd);
        close(fd);
        fd = next;
    }
}

START_TEST(a_short_write_is_logged_before_its_line_ends)
{
    char path[512], block[4096];
    struct logger logger;
    TEXT_FORMAT(path, "%s/0.log", dir);
    memset(block, 'x', sizeof(block));
    ck_assert_int_eq(logger_open(&logger, path, 32768, 3), 0);
    logger_feed(&logger, LOG_STDOUT, block, sizeof(block));
    ck_assert_int_eq(size_of(path), 0);
    logger_feed(&logger, LOG_STDERR, "\r1%", 3);
    ck_assert_int_gt(size_of(path), 0);
    logger_close(&logger);
}
END_TEST

START_TEST(rotation_is_exact_to_the_byte)
{
    char path[512];
    char name[600];
    struct logger logger;
    struct buf whole = BUF_INIT;
    TEXT_FORMAT(path, "%s/0.log", dir);
    ck_assert_int_eq(logger_open(&logger, path, 32768, 3), 0);
    for (unsigned line = 0; line < 4000; line++) {
        char text[64];
        int chars = snprintf(text, sizeof(text), "line number %u\n", line);
        logger_feed(&logger, line % 2 ? LOG_STDERR : LOG_STDOUT, text, (size_t)chars);
    }
    logger_feed(&logger, LOG_STDOUT, "tail", 4);
    logger_close(&logger);
    off_t total = 0;
    for (int i = 0; i < 3; i++) {
        TEXT_FORMAT(name, i ? "%s.%d" : "%s", path, i);
        off_t size = size_of(name);
        ck_assert_int_gt(size, 0);
        ck_assert_int_le(size, 32768);
        /* One more record would not have fit. */
        if (i > 0)
            ck_assert_int_gt(size, 32768 - 60);
        total += size;
    }
    TEXT_FORMAT(name, "%s.3", path);
    ck_assert_int_eq(size_of(name), -1);
    read_whole(path, &whole);
    ck_assert_int_eq((off_t)whole.size_bytes, total);
    /* The records are complete, ordered and contiguous up to the last one. */
    unsigned expected = 0;
    bool first = true;
    for (char *line = strtok((char *)whole.data, "\n"); line != NULL; line = strtok(NULL, "\n")) {
        struct log_record record;
        unsigned number;
        ck_assert(log_record_parse(line, strlen(line), &record));
        if (sscanf(record.text, "line number %u", &number) != 1) {
            ck_assert_str_eq(record.text, "tail");
            ck_assert(!record.full);
            continue;
        }
        ck_assert(first || number == expected);
        expected = number + 1;
        first = false;
    }
    ck_assert_uint_eq(expected, 4000);
    buf_fini(&whole);
}
END_TEST

START_TEST(a_single_file_is_emptied)
{
    char path[512];
    struct logger logger;
    TEXT_FORMAT(path, "%s/0.log", dir);
    ck_assert_int_eq(logger_open(&logger, path, 32768, 1), 0);
    for (unsigned line = 0; line < 2000; line++)
        logger_feed(&logger, LOG_STDOUT, "some line\n", 10);
    logger_close(&logger);
    ck_assert_int_le(size_of(path), 32768);
    ck_assert_int_gt(size_of(path), 0);
}
END_TEST

/* Output that cannot be written is counted, and a note marks the gap. */
START_TEST(lost_output_is_reported)
{
    char path[512];
    char away[512];
    struct logger logger;
    struct buf whole = BUF_INIT;
    TEXT_FORMAT(path, "%s/sub/0.log", dir);
    TEXT_FORMAT(away, "%s/sub", dir);
    ck_assert_int_eq(mkdir(away, 0700), 0);
    ck_assert_int_eq(logger_open(&logger, path, 32768, 2), 0);
    close(logger.fd);
    logger.fd = open("/dev/full", O_WRONLY | O_CLOEXEC);
    logger_feed(&logger, LOG_STDOUT, "lost\n", 5);
    ck_assert_uint_gt(logger.lost_bytes, 0);
    close(logger.fd);
    logger.fd = -1;
    logger_feed(&logger, LOG_STDOUT, "kept\n", 5);
    logger_close(&logger);
    read_whole(path, &whole);
    ck_assert_ptr_nonnull(strstr(buf_text(&whole), "bytes of output were lost here"));
    ck_assert_ptr_nonnull(strstr(buf_text(&whole), "stdout F kept\n"));
    ck_assert_ptr_null(strstr(buf_text(&whole), "F lost\n"));
    buf_fini(&whole);
}
END_TEST

static const struct {
    unsigned files;
    unsigned lines_each;
    uint64_t tail;
    unsigned first; /* Number of the first line read. */
} tails[] = {{1, 10, 3, 7},         {1, 10, 10, 0},  {1, 10, 99, 0}, {3, 10, 5, 25},
             {3, 10, 10, 20},       {3, 10, 11, 19}, {3, 10, 30, 0}, {3, 10, 1, 29},
             {3, 3000, 3500, 5500}, {2, 10, 0, 20}};

START_TEST(tails_reach_across_files)
{
    char path[512];
    char name[600];
    unsigned number = 0;
    TEXT_FORMAT(path, "%s/0.log", dir);
    for (unsigned file = tails[_i].files; file > 0; file--) {
        TEXT_FORMAT(name, file > 1 ? "%s.%u" : "%s", path, file - 1);
        FILE *out = fopen(name, "we");
        for (unsigned i = 0; i < tails[_i].lines_each; i++)
            fprintf(out, "a line that is rather long, number %u\n", number++);
        fclose(out);
    }
    struct log_tail tail;
    int fd = log_files_open_tail(path, tails[_i].tail, &tail);
    ck_assert_int_ge(fd, 0);
    while (tail.lines > 0)
        log_files_seek_tail(path, &fd, &tail);
    unsigned expected = tails[_i].first;
    while (fd >= 0) {
        FILE *in = fdopen(dup(fd), "r");
        char line[128];
        unsigned got;
        while (fgets(line, sizeof(line), in) != NULL) {
            ck_assert_int_eq(sscanf(line, "a line that is rather long, number %u", &got), 1);
            ck_assert_uint_eq(got, expected++);
        }
        fclose(in);
        int next = log_files_open_next(path, fd);
        close(fd);
        fd = next;
    }
    ck_assert_uint_eq(expected, number);
}
END_TEST

/* A container that floods its log is throttled, but a single burst is not. */
START_TEST(a_flood_is_throttled)
{
    const uint64_t mib = 1 << 20;
    struct shim shim = {.epoll_fd = -1, .connection.fd = -1};
    struct pod pod = {.id = ""};
    struct instance instance = {.pod = &pod, .output = {{.fd = -1}, {.fd = -1}}};
    uint64_t now_ms = shim_boot_ms();
    LIST_INIT(&shim.throttled);
    throttle_charge(&shim, &instance, 15 * mib);
    ck_assert(!instance.is_throttled);
    throttle_charge(&shim, &instance, 20 * mib);
    ck_assert(instance.is_throttled);
    uint64_t due_ms = throttle_resume(&shim, now_ms);
    ck_assert_uint_ge(due_ms, now_ms + 1000);
    ck_assert_uint_le(due_ms, now_ms + 10000);
    ck_assert_uint_eq(throttle_resume(&shim, due_ms - 1), due_ms);
    ck_assert(instance.is_throttled);
    ck_assert_uint_eq(throttle_resume(&shim, due_ms), UINT64_MAX);
    ck_assert(!instance.is_throttled);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/disk");
    TCase *tcase = tcase_create("disk");
    tcase_add_checked_fixture(tcase, make_dir, remove_own_dir);
    tcase_add_test(tcase, a_file_is_read_as_written);
    tcase_add_test(tcase, every_torn_or_flipped_file_is_noticed);
    tcase_add_test(tcase, the_last_record_is_read_and_the_file_stays_small);
    tcase_add_test(tcase, a_torn_or_stale_append_keeps_the_previous_record);
    tcase_add_test(tcase, a_failed_write_keeps_the_old_file);
    tcase_add_test(tcase, discarded_pods_are_gone_at_once);
    tcase_add_test(tcase, a_flood_is_throttled);
    tcase_add_test(tcase, one_agent_at_a_time);
    tcase_add_loop_test(tcase, limits_become_cgroup_values, 0, ARRAY_LENGTH(limits));
    tcase_add_test(tcase, a_short_write_is_logged_before_its_line_ends);
    tcase_add_test(tcase, rotation_is_exact_to_the_byte);
    tcase_add_test(tcase, a_single_file_is_emptied);
    tcase_add_test(tcase, lost_output_is_reported);
    tcase_add_loop_test(tcase, tails_reach_across_files, 0, ARRAY_LENGTH(tails));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
