/* Tests that a damaged file is either rejected with a reason or has every record intact. */
#include <fcntl.h>
#include <lmdb.h>

#include "base/array.h"
#include "base/prng.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "tests/unit/node/disk/disk_fixture.h"

#define RECORDS_COUNT 300
#define PAGE_BYTES    4096

static void record_of(int i, char key[static 32], char value[static 600])
{
    snprintf(key, 32, "record-%04d", i);
    snprintf(value, 600, "%0*d", i % 500 + 1, i);
}

/* Creates a state with several commits, a free list and a value on overflow pages. */
static void make_state(void)
{
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    static uint8_t large[20000];
    for (int round = 0; round < 3; round++) {
        disk_batch_clear(batch);
        for (int i = 0; i < RECORDS_COUNT; i++) {
            char key[32];
            char value[600];
            record_of(i, key, value);
            put_text(batch, DISK_OBJECTS, key, value);
        }
        put_text(batch, DISK_META, "last", round == 2 ? "1" : "0");
        disk_batch_put(batch, DISK_HISTORY, text_bytes("large"),
                       (struct bytes){large, sizeof(large)});
        ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    }
    disk_batch_free(batch);
    disk_close(disk);
}

static bool is_as_it_was(struct disk *disk)
{
    bool same = disk_count(disk, DISK_OBJECTS) == RECORDS_COUNT;
    for (int i = 0; i < RECORDS_COUNT && same; i++) {
        char key[32];
        char value[600];
        record_of(i, key, value);
        same = has(disk, DISK_OBJECTS, key, value);
    }
    return same;
}

static size_t state_bytes(void)
{
    struct stat info;
    ck_assert_int_eq(stat(fixture_path("state.mdb"), &info), 0);
    return (size_t)info.st_size;
}

static void must_be_corrupt(const char *what)
{
    struct disk *disk = fixture_try_open(0);
    ck_assert_msg(disk == NULL, "%s opened", what);
    ck_assert_msg(fixture_error.code == ERROR_CORRUPT, "%s: %s", what, fixture_error.message);
    ck_assert_ptr_nonnull(strstr(fixture_error.message, "state.mdb is damaged ("));
    ck_assert_ptr_nonnull(strstr(fixture_error.message, "recovers the intact records"));
}

START_TEST(a_truncated_file)
{
    make_state();
    size_t size_bytes = state_bytes();
    static const size_t kept_percent[] = {90, 50, 10, 3, 0};
    for (size_t i = 0; i < ARRAY_LENGTH(kept_percent); i++) {
        ck_assert_int_eq(
            truncate(fixture_path("state.mdb"), (off_t)(size_bytes * kept_percent[i] / 100)), 0);
        must_be_corrupt("a cut file");
        /* A rejected file is left unchanged. */
        ck_assert_uint_eq(state_bytes(), size_bytes * kept_percent[i] / 100);
    }
}
END_TEST

START_TEST(a_file_of_another_format)
{
    disk_close(fixture_open());
    static const size_t sizes[] = {1, 100, 4096, 100000};
    for (size_t i = 0; i < ARRAY_LENGTH(sizes); i++) {
        FILE *file = fopen(fixture_path("state.mdb"), "we");
        for (size_t j = 0; j < sizes[i]; j++)
            fputc((int)(j * 7 + i), file);
        ck_assert_int_eq(fclose(file), 0);
        must_be_corrupt("a foreign file");
    }
}
END_TEST

/* What was rejected must be recovered in full, or with a list of losses. */
static void must_be_salvaged(size_t offset)
{
    struct disk *disk = NULL;
    buf_auto_t lines = BUF_INIT;
    ck_assert_msg(disk_salvage(fixture_path("state.mdb"), NULL, &disk, &fixture_error) == 0,
                  "offset %zu: %s", offset, fixture_error.message);
    ck_assert_msg((disk_losses(disk, &lines) & 1U << DISK_OBJECTS) != 0 ||
                      (is_as_it_was(disk) && has(disk, DISK_META, "last", "1")) ||
                      (is_as_it_was(disk) && strstr(buf_text(&lines), "meta: ") != NULL),
                  "offset %zu", offset);
    disk_close(disk);
}

/* Flips bits in the headers, and at both ends of the other pages, where their structure is. */
START_TEST(a_flipped_bit_in_the_structure)
{
    make_state();
    const size_t size_bytes = state_bytes();
    int fd = open(fixture_path("state.mdb"), O_RDWR | O_CLOEXEC);
    for (size_t at = 0; at < size_bytes; at++) {
        uint8_t saved = 0;
        if (at < 2 * PAGE_BYTES ? at % PAGE_BYTES >= 152
                                : (at + 40) % PAGE_BYTES >= 64 || at % 5 != 0)
            continue;
        ck_assert_int_eq(pread(fd, &saved, 1, (off_t)at), 1);
        ck_assert_int_eq(pwrite(fd, &(uint8_t){(uint8_t)(saved ^ 1 << at % 7)}, 1, (off_t)at), 1);
        struct disk *disk = fixture_try_open(0);
        if (disk != NULL)
            ck_assert_msg(is_as_it_was(disk) && has(disk, DISK_META, "last", "1"), "offset %zu",
                          at);
        else if (fixture_error.code != ERROR_UNSUPPORTED) /* The bit was in the format's number. */
            must_be_salvaged(at);
        disk_close(disk);
        ck_assert_int_eq(pwrite(fd, &saved, 1, (off_t)at), 1);
    }
    close(fd);
}
END_TEST

/* Splits, merges, reused overflow pages and long free lists must not look like damage. */
START_TEST(whatever_lmdb_writes_is_accepted)
{
    static uint8_t value[100000];
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i);
    for (int round = 0; round < 60; round++) {
        struct disk *disk = fixture_open();
        struct disk_batch *batch = disk_batch_new();
        for (uint64_t left = prng_next(&prng) % (round % 3 == 0 ? 3000 : 30); left > 0; left--) {
            char key[DISK_KEY_BYTES_MAX + 1];
            const int id = (int)(prng_next(&prng) % 1000);
            const size_t size_bytes = prng_next(&prng) % (id % 20 == 0 ? sizeof(value) : 2500);
            TEXT_FORMAT(key, "%-*d", id % DISK_KEY_BYTES_MAX + 1, id);
            if (prng_next(&prng) % 10 < (round % 4 == 3 ? 10U : 3U))
                disk_batch_delete(batch, DISK_OBJECTS, text_bytes(key));
            else
                disk_batch_put(batch, DISK_OBJECTS, text_bytes(key),
                               (struct bytes){value, size_bytes});
        }
        ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
        disk_batch_free(batch);
        disk_close(disk);
    }
}
END_TEST

/* Overwrites each page in turn with noise or zeros, as a torn write or a bad sector would. */
START_TEST(a_page_of_noise_anywhere)
{
    make_state();
    size_t pages_count = state_bytes() / PAGE_BYTES;
    size_t rejected_count = 0;
    struct prng prng;
    prng_seed(&prng, 1);
    int fd = open(fixture_path("state.mdb"), O_RDWR | O_CLOEXEC);
    for (size_t page = 0; page < pages_count; page++) {
        uint8_t saved[PAGE_BYTES];
        uint8_t noise[PAGE_BYTES] = {0};
        for (size_t i = 0; i < PAGE_BYTES && page % 2 == 0; i++)
            noise[i] = (uint8_t)prng_next(&prng);
        ck_assert_int_eq(pread(fd, saved, PAGE_BYTES, (off_t)(page * PAGE_BYTES)), PAGE_BYTES);
        ck_assert_int_eq(pwrite(fd, noise, PAGE_BYTES, (off_t)(page * PAGE_BYTES)), PAGE_BYTES);
        struct disk *disk = fixture_try_open(0);
        if (disk == NULL) {
            ck_assert_msg(fixture_error.code == ERROR_CORRUPT, "page %zu: %s", page,
                          fixture_error.message);
            must_be_salvaged(page * PAGE_BYTES);
            rejected_count++;
        } else {
            ck_assert_msg(is_as_it_was(disk), "page %zu", page); /* The page was free. */
            disk_close(disk);
        }
        ck_assert_int_eq(pwrite(fd, saved, PAGE_BYTES, (off_t)(page * PAGE_BYTES)), PAGE_BYTES);
    }
    close(fd);
    ck_assert_uint_gt(rejected_count, 20);
    struct disk *disk = fixture_open();
    ck_assert(is_as_it_was(disk));
    disk_close(disk);
}
END_TEST

/* Any other error would leave the agent waiting for the disk, instead of repairing the file. */
START_TEST(a_commit_reports_a_header_that_was_damaged_while_open)
{
    uint8_t noise[2 * PAGE_BYTES];
    struct disk *disk = fixture_open();
    struct disk_batch *batch = disk_batch_new();
    const int fd = open(fixture_path("state.mdb"), O_WRONLY | O_CLOEXEC);
    memset(noise, 0x55, sizeof(noise));
    ck_assert_int_eq(pwrite(fd, noise, sizeof(noise), 0), sizeof(noise));
    put_text(batch, DISK_META, "a", "1");
    ck_assert_int_lt(disk_commit(disk, batch, &fixture_error), 0);
    ck_assert_msg(fixture_error.code == ERROR_CORRUPT, "%s", fixture_error.message);
    close(fd);
    disk_batch_free(batch);
    disk_close(disk);
}
END_TEST

START_TEST(one_changed_byte_of_a_value)
{
    struct disk *disk = fixture_open();
    commit_one(disk, DISK_OBJECTS, "key", "a value one can find");
    disk_close(disk);
    size_t size_bytes = state_bytes();
    uint8_t *data = malloc(size_bytes);
    int fd = open(fixture_path("state.mdb"), O_RDWR | O_CLOEXEC);
    ck_assert_int_eq(pread(fd, data, size_bytes, 0), (ssize_t)size_bytes);
    const uint8_t *found = memmem(data, size_bytes, "one can find", 12);
    ck_assert_ptr_nonnull(found);
    ck_assert_int_eq(pwrite(fd, "O", 1, found - data), 1);
    close(fd);
    free(data);
    must_be_corrupt("a changed value");
    ck_assert_ptr_nonnull(strstr(fixture_error.message, "failed verification"));
}
END_TEST

/* Writes the format record as another version of Shoal would. */
static void set_format(const uint8_t *format, size_t size_bytes)
{
    MDB_env *env = NULL;
    MDB_txn *txn = NULL;
    MDB_dbi dbi = 0;
    char name[] = "shoal.format";
    MDB_val key = {strlen(name), name};
    MDB_val value = {size_bytes, (void *)(uintptr_t)format};
    ck_assert_int_eq(mdb_env_create(&env), 0);
    ck_assert_int_eq(mdb_env_open(env, fixture_path("state.mdb"), MDB_NOSUBDIR, 0600), 0);
    ck_assert_int_eq(mdb_txn_begin(env, NULL, 0, &txn), 0);
    ck_assert_int_eq(mdb_dbi_open(txn, NULL, 0, &dbi), 0);
    ck_assert_int_eq(
        format == NULL ? mdb_del(txn, dbi, &key, NULL) : mdb_put(txn, dbi, &key, &value, 0), 0);
    ck_assert_int_eq(mdb_txn_commit(txn), 0);
    mdb_env_close(env);
}

START_TEST(a_newer_or_missing_format)
{
    disk_close(fixture_open());
    set_format((const uint8_t[]){0, 0, 0, DISK_FORMAT + 1}, 4);
    ck_assert_ptr_null(fixture_try_open(0));
    ck_assert_int_eq(fixture_error.code, ERROR_UNSUPPORTED);
    ck_assert_msg(
        strstr(fixture_error.message, "newer Shoal (format 7, this version supports 6)") != NULL,
        "%s", fixture_error.message);
    set_format((const uint8_t[]){0, 0, 0, 0}, 4);
    must_be_corrupt("format 0");
    set_format((const uint8_t[]){1}, 1);
    must_be_corrupt("a short format record");
    set_format(NULL, 0);
    must_be_corrupt("no format record");
    set_format((const uint8_t[]){0, 0, 0, DISK_FORMAT}, 4);
    disk_close(fixture_open());
}
END_TEST

/* An interrupted first start leaves a temporary file, which the next start replaces. */
START_TEST(an_interrupted_first_start)
{
    FILE *file = fopen(fixture_path("state.mdb.new"), "we");
    fputs("half", file);
    ck_assert_int_eq(fclose(file), 0);
    file = fopen(fixture_path("state.mdb-lock"), "we");
    fputs("garbage", file);
    ck_assert_int_eq(fclose(file), 0);
    struct disk *disk = fixture_open();
    commit_one(disk, DISK_META, "a", "1");
    disk_close(disk);
    ck_assert_int_ne(access(fixture_path("state.mdb.new"), F_OK), 0);
}
END_TEST

/* A write to a page of a file that is mapped waits for the journal of its file system. */
START_TEST(no_file_of_the_directory_is_mapped_for_writing)
{
    char line[1024];
    struct disk *disk = fixture_open();
    commit_one(disk, DISK_META, "a", "1");
    FILE *maps = fopen("/proc/self/maps", "re");
    while (fgets(line, sizeof(line), maps) != NULL)
        ck_assert_msg(!strstr(line, " rw-s ") || !strstr(line, fixture_path("")), "%s", line);
    ck_assert_int_eq(fclose(maps), 0);
    disk_close(disk);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("damage");
    tcase_add_test(cases, a_truncated_file);
    tcase_add_test(cases, no_file_of_the_directory_is_mapped_for_writing);
    tcase_add_test(cases, a_file_of_another_format);
    tcase_add_test(cases, a_page_of_noise_anywhere);
    tcase_add_test(cases, a_flipped_bit_in_the_structure);
    tcase_add_loop_test(cases, whatever_lmdb_writes_is_accepted, 0, 3);
    tcase_add_test(cases, a_commit_reports_a_header_that_was_damaged_while_open);
    tcase_add_test(cases, one_changed_byte_of_a_value);
    tcase_add_test(cases, a_newer_or_missing_format);
    tcase_add_test(cases, an_interrupted_first_start);
    return fixture_run(cases, "node/disk/damage");
}
