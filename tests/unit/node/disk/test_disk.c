/* Tests commits, reads, locking and backups of the state database. */
#include <fcntl.h>
#include <pthread.h>

#include "base/text.h"
#include "tests/unit/node/disk/disk_fixture.h"

START_TEST(commits_survive_reopening)
{
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    put_text(batch, DISK_OBJECTS, "b", "first");
    put_text(batch, DISK_OBJECTS, "a", "alpha");
    put_text(batch, DISK_META, "b", "another table");
    put_text(batch, DISK_OBJECTS, "b", "second");
    put_text(batch, DISK_OBJECTS, "gone", "x");
    disk_batch_delete(batch, DISK_OBJECTS, text_bytes("gone"));
    disk_batch_delete(batch, DISK_OBJECTS, text_bytes("never there"));
    put_text(batch, DISK_OBJECTS, "empty", "");
    ck_assert_uint_eq(disk_batch_count(batch), 8);
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_free(batch);
    for (int round = 0; round < 2; round++) {
        ck_assert(has(disk, DISK_OBJECTS, "a", "alpha"));
        ck_assert(has(disk, DISK_OBJECTS, "b", "second"));
        ck_assert(has(disk, DISK_META, "b", "another table"));
        ck_assert(has(disk, DISK_OBJECTS, "gone", NULL));
        ck_assert(has(disk, DISK_OBJECTS, "empty", ""));
        ck_assert(has(disk, DISK_COPIES, "a", NULL));
        ck_assert(has(disk, DISK_OBJECTS, "", NULL));
        ck_assert_uint_eq(disk_count(disk, DISK_OBJECTS), 3);
        disk_close(disk);
        disk = fixture_open();
    }
    disk_close(disk);
    disk_close(NULL);
}
END_TEST

static bool join_keys(void *context, struct bytes key, struct bytes value)
{
    struct buf *text = context;
    buf_append(text, key.data, key.size_bytes);
    buf_append_text(text, "=");
    buf_append(text, value.data, value.size_bytes);
    buf_append_text(text, " ");
    return text->size_bytes < 12;
}

START_TEST(records_are_visited_in_key_order_until_stopped)
{
    struct disk *disk = fixture_open();
    struct buf text = BUF_INIT;
    commit_one(disk, DISK_ASSIGNMENTS, "c", "3");
    commit_one(disk, DISK_ASSIGNMENTS, "a", "1");
    commit_one(disk, DISK_ASSIGNMENTS, "b", "2");
    commit_one(disk, DISK_ASSIGNMENTS, "d", "4");
    ck_assert_int_eq(disk_each(disk, DISK_ASSIGNMENTS, join_keys, &text, &fixture_error), 0);
    ck_assert_str_eq(buf_text(&text), "a=1 b=2 c=3 ");
    buf_clear(&text);
    ck_assert_int_eq(disk_each(disk, DISK_HISTORY, join_keys, &text, &fixture_error), 0);
    ck_assert_str_eq(buf_text(&text), "");
    buf_fini(&text);
    disk_close(disk);
}
END_TEST

START_TEST(a_batch_beyond_its_limits_is_rejected_whole)
{
    struct disk *disk = fixture_open();
    uint8_t key[DISK_KEY_BYTES_MAX + 1];
    memset(key, 'k', sizeof(key));
    static const size_t bad_sizes[] = {0, DISK_KEY_BYTES_MAX + 1};
    struct disk_batch *batch = disk_batch_new();
    for (size_t i = 0; i < 2; i++) {
        disk_batch_clear(batch);
        put_text(batch, DISK_META, "good", "x");
        disk_batch_put(batch, DISK_META, (struct bytes){key, bad_sizes[i]}, text_bytes("x"));
        put_text(batch, DISK_META, "good too", "x");
        ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), -1);
        ck_assert_int_eq(fixture_error.code, ERROR_LIMIT);
        ck_assert(has(disk, DISK_META, "good", NULL));
    }
    disk_batch_clear(batch);
    uint8_t *large = calloc(1, DISK_VALUE_BYTES_MAX + 1);
    disk_batch_put(batch, DISK_META, (struct bytes){key, DISK_KEY_BYTES_MAX},
                   (struct bytes){large, DISK_VALUE_BYTES_MAX});
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_put(batch, DISK_META, text_bytes("k"),
                   (struct bytes){large, DISK_VALUE_BYTES_MAX + 1});
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), -1);
    ck_assert_int_eq(fixture_error.code, ERROR_LIMIT);
    free(large);
    disk_batch_free(batch);
    disk_close(disk);
}
END_TEST

START_TEST(a_pending_batch_drops_superseded_changes)
{
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new(), *later = disk_batch_new();
    commit_one(disk, DISK_OBJECTS, "stored", "old");
    put_text(batch, DISK_OBJECTS, "edited", "1");
    put_text(batch, DISK_OBJECTS, "stored", "new");
    put_text(batch, DISK_META, "edited", "another table");
    put_text(batch, DISK_OBJECTS, "short-lived", "x");
    disk_batch_delete(batch, DISK_OBJECTS, text_bytes("recreated"));
    put_text(later, DISK_OBJECTS, "edited", "2");
    put_text(later, DISK_OBJECTS, "recreated", "y");
    disk_batch_delete(later, DISK_OBJECTS, text_bytes("short-lived"));
    disk_batch_delete(later, DISK_OBJECTS, text_bytes("stored"));
    disk_batch_absorb(batch, later);
    ck_assert_uint_eq(disk_batch_count(later), 0);
    disk_batch_compact(batch, disk);
    ck_assert_uint_eq(disk_batch_count(batch), 4);
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    ck_assert(has(disk, DISK_OBJECTS, "edited", "2") && has(disk, DISK_OBJECTS, "recreated", "y"));
    ck_assert(has(disk, DISK_META, "edited", "another table"));
    ck_assert_uint_eq(disk_count(disk, DISK_OBJECTS), 2);
    disk_batch_free(batch);
    disk_batch_free(later);
    disk_close(disk);
}
END_TEST

START_TEST(a_directory_has_one_owner)
{
    struct disk *disk = fixture_open();
    ck_assert_ptr_null(fixture_try_open(0));
    ck_assert_int_eq(fixture_error.code, ERROR_EXISTS);
    char pid[32];
    TEXT_FORMAT(pid, "process %ld", (long)getpid());
    ck_assert_msg(strstr(fixture_error.message, pid) != NULL, "%s", fixture_error.message);
    ck_assert(has(disk, DISK_META, "a", NULL));
    disk_close(disk);
    disk_close(fixture_open());
}
END_TEST

START_TEST(unusable_directories_are_explained)
{
    struct disk *disk = NULL;
    struct disk_config config = {.path = "/proc/nope/here"};
    ck_assert_int_eq(disk_open(&config, &disk, &fixture_error), -1);
    ck_assert(strstr(fixture_error.message, "/proc/nope/here") != NULL);
    config.path = "/proc/self/status";
    ck_assert_int_eq(disk_open(&config, &disk, &fixture_error), -1);
    ck_assert_msg(strstr(fixture_error.message, "not a directory") != NULL, "%s",
                  fixture_error.message);
    /* A missing directory is created, accessible only to its owner. */
    char path[128];
    TEXT_COPY(path, fixture_path("new"));
    config.path = path;
    ck_assert_int_eq(disk_open(&config, &disk, &fixture_error), 0);
    disk_close(disk);
    struct stat info;
    ck_assert_int_eq(stat(path, &info), 0);
    ck_assert_uint_eq(info.st_mode & 0777, 0700);
    ck_assert_int_eq(stat(fixture_path("new/state.mdb"), &info), 0);
    ck_assert_uint_eq(info.st_mode & 0777, 0600);
}
END_TEST

START_TEST(a_full_file_is_reported_and_recovers)
{
    struct disk *disk = fixture_try_open((uint64_t)1 << 20);
    ck_assert_ptr_nonnull(disk);
    commit_one(disk, DISK_META, "before", "kept");
    uint8_t value[64 << 10] = {0};
    struct disk_batch *batch = disk_batch_new();
    for (uint8_t i = 0; i < 32; i++)
        disk_batch_put(batch, DISK_OBJECTS, (struct bytes){&i, 1},
                       (struct bytes){value, sizeof(value)});
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), -1);
    ck_assert_int_eq(fixture_error.code, ERROR_NO_SPACE);
    ck_assert_msg(strstr(fixture_error.message, "limit of 1 MiB") != NULL, "%s",
                  fixture_error.message);
    ck_assert_uint_eq(disk_count(disk, DISK_OBJECTS), 0);
    ck_assert(has(disk, DISK_META, "before", "kept"));
    commit_one(disk, DISK_META, "after", "works");
    disk_batch_free(batch);
    disk_close(disk);
}
END_TEST

START_TEST(a_backup_restores_the_state)
{
    struct disk *disk = fixture_open();
    char backup[128];
    char restored[128];
    TEXT_COPY(backup, fixture_path("backup"));
    TEXT_COPY(restored, fixture_path("restored"));
    commit_one(disk, DISK_OBJECTS, "a", "1");
    ck_assert_int_eq(disk_backup(disk, backup, NULL, &fixture_error), 0);
    ck_assert_int_eq(disk_backup(disk, backup, NULL, &fixture_error), -1);
    ck_assert_int_eq(fixture_error.code, ERROR_EXISTS);
    commit_one(disk, DISK_OBJECTS, "b", "later");
    disk_close(disk);
    ck_assert_int_ne(access(fixture_path("backup.part"), F_OK), 0);

    ck_assert_int_eq(mkdir(restored, 0700), 0);
    ck_assert_int_eq(rename(backup, fixture_path("restored/state.mdb")), 0);
    struct disk_config config = {.path = restored};
    ck_assert_msg(disk_open(&config, &disk, &fixture_error) == 0, "%s", fixture_error.message);
    ck_assert(has(disk, DISK_OBJECTS, "a", "1"));
    ck_assert(has(disk, DISK_OBJECTS, "b", NULL));
    commit_one(disk, DISK_OBJECTS, "c", "resumed");
    disk_close(disk);
}
END_TEST

static void *write_pairs(void *context)
{
    struct disk *disk = context;
    for (int i = 1; i <= 100; i++) {
        char value[16];
        struct error error = ERROR_INIT;
        struct disk_batch *batch = disk_batch_new();
        TEXT_FORMAT(value, "%d", i);
        put_text(batch, DISK_COPIES, "left", value);
        put_text(batch, DISK_COPIES, "right", value);
        int result = disk_commit(disk, batch, &error);
        disk_batch_free(batch);
        if (result != 0)
            return disk;
    }
    return NULL;
}

struct pair {
    int count;
    int values[2];
};

static bool take_value(void *context, struct bytes key, struct bytes value)
{
    struct pair *pair = context;
    char text[16] = "";
    memcpy(text, value.data, value.size_bytes);
    pair->values[pair->count++] = atoi(text);
    return true;
}

START_TEST(concurrent_reads_see_whole_batches)
{
    struct disk *disk = fixture_open();
    pthread_t thread;
    ck_assert_int_eq(pthread_create(&thread, NULL, write_pairs, disk), 0);
    struct pair pair = {.count = 0};
    while (pair.values[0] < 100) {
        pair.count = 0;
        ck_assert_int_eq(disk_each(disk, DISK_COPIES, take_value, &pair, &fixture_error), 0);
        ck_assert(pair.count == 0 || pair.count == 2);
        ck_assert_int_eq(pair.values[0], pair.values[1]);
    }
    void *failed = NULL;
    ck_assert_int_eq(pthread_join(thread, &failed), 0);
    ck_assert_ptr_null(failed);
    struct disk_usage usage;
    disk_usage(disk, &usage);
    ck_assert_uint_ge(usage.commits, 100);
    ck_assert_uint_le(usage.used_bytes, usage.file_bytes);
    disk_close(disk);
}
END_TEST

static bool file_has(const char *path, const char *text)
{
    static char data[1 << 22];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size_bytes = read(fd, data, sizeof(data));
    close(fd);
    ck_assert_int_gt(size_bytes, 0);
    return memmem(data, (size_t)size_bytes, text, strlen(text)) != NULL;
}

START_TEST(an_edited_backup_contains_no_removed_data)
{
    /* One secret on overflow pages, and a small one among other records. */
    char secret[3000], file[128];
    struct disk *disk = fixture_open();
    struct disk_batch *changes = disk_batch_new();
    memset(secret, 's', sizeof(secret) - 1);
    secret[sizeof(secret) - 1] = '\0';
    commit_one(disk, DISK_META, "large", secret);
    commit_one(disk, DISK_META, "small", "ssssssssssssssss");
    commit_one(disk, DISK_META, "other", "kept");
    commit_one(disk, DISK_COPIES, "pod", "ssssssssssssssss");
    disk_batch_delete(changes, DISK_META, text_bytes("large"));
    disk_batch_delete(changes, DISK_META, text_bytes("small"));
    const struct disk_edit edit = {.tables_emptied = 1U << DISK_COPIES, .changes = changes};
    TEXT_COPY(file, fixture_path("edited"));
    ck_assert_msg(disk_backup(disk, file, &edit, &fixture_error) == 0, "%s", fixture_error.message);
    disk_close(disk);
    disk_batch_free(changes);
    ck_assert(file_has(fixture_path("state.mdb"), "ssssssss"));
    ck_assert(file_has(file, "kept"));
    ck_assert(!file_has(file, "ssssssss"));
    ck_assert_int_ne(access(fixture_path("edited.part.draft"), F_OK), 0);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("disk");
    tcase_add_test(cases, commits_survive_reopening);
    tcase_add_test(cases, records_are_visited_in_key_order_until_stopped);
    tcase_add_test(cases, a_pending_batch_drops_superseded_changes);
    tcase_add_test(cases, a_batch_beyond_its_limits_is_rejected_whole);
    tcase_add_test(cases, a_directory_has_one_owner);
    tcase_add_test(cases, unusable_directories_are_explained);
    tcase_add_test(cases, a_full_file_is_reported_and_recovers);
    tcase_add_test(cases, a_backup_restores_the_state);
    tcase_add_test(cases, an_edited_backup_contains_no_removed_data);
    tcase_add_test(cases, concurrent_reads_see_whole_batches);
    return fixture_run(cases, "node/disk");
}
