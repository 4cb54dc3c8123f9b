/* Tests copies of values that the state file backs. */
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>

#include "base/hash.h"
#include "base/prng.h"
#include "disk/mapped.h"
#include "tests/unit/node/disk/disk_fixture.h"

#define VALUE_BYTES 100000

static struct disk *disk;
static struct disk_batch *batch;
static uint64_t sequence;

/* The result is valid until the next call. */
static struct bytes value_of(uint64_t number)
{
    static uint64_t words[VALUE_BYTES / 8];
    for (size_t i = 0; i < VALUE_BYTES / 8; i++)
        words[i] = number << 32 | i;
    return (struct bytes){(const uint8_t *)words, VALUE_BYTES};
}

static bool holds(const uint8_t *copy, uint64_t number)
{
    return memcmp(copy, value_of(number).data, VALUE_BYTES) == 0;
}

/* Returns the offset of `copy` in the state file, or 0 if it is in anonymous memory. */
static off_t offset_of(const uint8_t *copy)
{
    char line[512], *at = NULL;
    off_t offset = 0;
    FILE *maps = fopen("/proc/self/maps", "re");
    while (fgets(line, sizeof(line), maps) != NULL) {
        const uintptr_t begin = strtoull(line, &at, 16), end = strtoull(at + 1, &at, 16);
        if (begin <= (uintptr_t)copy && (uintptr_t)copy < end && strstr(at, "state.mdb") != NULL)
            offset = (off_t)(strtoull(at + strlen(" r--s "), NULL, 16) + (uintptr_t)copy - begin);
    }
    fclose(maps);
    return offset;
}

/* The number 0 deletes the key. */
static void change(enum disk_table table, const char *key, uint64_t number)
{
    const struct bytes value = number != 0 ? value_of(number) : text_bytes("");
    if (number != 0)
        disk_batch_put(batch, table, text_bytes(key), value);
    else
        disk_batch_delete(batch, table, text_bytes(key));
    mapped_note_change(table, text_bytes(key), value, ++sequence);
}

static void commit(void)
{
    ck_assert_int_eq(disk_commit(disk, batch, &fixture_error), 0);
    disk_batch_clear(batch);
    while (mapped_map_some(disk, sequence) || mapped_close_some())
        continue;
}

static void skip_restart(void)
{
}

/* Returns a mapped copy of value 1, under the key "a". */
static const uint8_t *begin(void)
{
    mapped_init(skip_restart);
    disk = fixture_open();
    batch = disk_batch_new();
    const uint8_t *copy = mapped_copy(value_of(1));
    change(DISK_OBJECTS, "a", 1);
    commit();
    ck_assert(offset_of(copy) != 0);
    return copy;
}

START_TEST(a_copy_is_mapped_only_while_its_key_has_no_pending_change)
{
    const uint8_t *copy = begin();
    change(DISK_HISTORY, "a", 0);
    ck_assert(offset_of(copy) != 0 && holds(copy, 1));
    change(DISK_OBJECTS, "a", 1); /* The same bytes, but LMDB moves them. */
    ck_assert(!mapped_map_some(disk, sequence - 1) && offset_of(copy) == 0 && holds(copy, 1));
    commit();
    ck_assert(offset_of(copy) != 0);
    change(DISK_OBJECTS, "a", 2);
    change(DISK_HISTORY, "a", 1);
    commit();
    disk_close(disk);
    ck_assert(offset_of(copy) != 0 && holds(copy, 1));
    mapped_release(copy);
    ck_assert(offset_of(copy) == 0 && !mapped_is_used());
}
END_TEST

START_TEST(a_copy_stays_in_memory_if_the_file_has_other_bytes)
{
    (void)begin();
    const uint8_t *copy = mapped_copy(value_of(2));
    mapped_note_change(DISK_OBJECTS, text_bytes("a"), value_of(2), sequence);
    commit();
    ck_assert(offset_of(copy) == 0 && holds(copy, 2));
}
END_TEST

START_TEST(copies_survive_the_reuse_of_pages)
{
    const uint8_t *copies[16] = {begin()};
    uint64_t numbers[16] = {1};
    struct prng prng;
    prng_seed(&prng, 1);
    for (uint64_t number = 2; number < 400; number++) {
        const size_t at = prng_next(&prng) % 16;
        const char key[] = {(char)('a' + prng_next(&prng) % 8), '\0'};
        if (copies[at] != NULL) {
            ck_assert(holds(copies[at], numbers[at]));
            mapped_release(copies[at]);
        }
        numbers[at] = number;
        copies[at] = mapped_copy(value_of(number));
        change(DISK_OBJECTS, key, number % 5 == 0 ? 0 : numbers[prng_next(&prng) % 16]);
        if (number % 3 == 0)
            commit();
    }
}
END_TEST

static void read_first_byte(const uint8_t *copy)
{
    _exit(*(const volatile uint8_t *)copy);
}

static void verify_oldest(const uint8_t *copy)
{
    mapped_verify_oldest();
}

/* Check also exits with 1 when an assertion fails, so these tests look at a child. */
static int status_after(void (*action)(const uint8_t *copy), const uint8_t *copy)
{
    int status = 0;
    (void)madvise((void *)((uintptr_t)copy & ~(uintptr_t)(getpagesize() - 1)), VALUE_BYTES,
                  MADV_DOFORK);
    if (fork() == 0) {
        action(copy);
        _exit(0);
    }
    ck_assert_int_gt(wait(&status), 0);
    return status;
}

START_TEST(damaged_and_unreadable_copies_fail_verification)
{
    const uint8_t *copy = begin();
    const int fd = open(fixture_path("state.mdb"), O_WRONLY | O_CLOEXEC);
    const off_t last = offset_of(copy) + VALUE_BYTES - 1;
    ck_assert(status_after(mapped_verify, copy) == 0 && status_after(verify_oldest, copy) == 0);
    ck_assert(_i == 0 ? pwrite(fd, "x", 1, last) == 1 : ftruncate(fd, 0) == 0);
    ck_assert_int_eq(status_after(mapped_verify, copy), W_EXITCODE(1, 0));
    ck_assert_int_eq(status_after(verify_oldest, copy), W_EXITCODE(1, 0));
    ck_assert_int_eq(status_after(read_first_byte, copy), W_EXITCODE(_i, 0));
}
END_TEST

START_TEST(a_verification_expires)
{
    const uint8_t *copy = begin();
    const int fd = open(fixture_path("state.mdb"), O_WRONLY | O_CLOEXEC);
    mapped_verify(copy);
    ck_assert_int_eq(pwrite(fd, "x", 1, offset_of(copy)), 1);
    usleep(2 * MAPPED_VERIFIED_MS * 1000);
    ck_assert_int_eq(status_after(mapped_verify, copy), W_EXITCODE(1, 0));
}
END_TEST

/* A controller looks up its workload for each of 100,000 replicas. */
START_TEST(a_burst_of_lookups_costs_little_more_than_one)
{
    const uint8_t *copy = begin();
    const clock_t start = clock();
    for (uint64_t seed = 0; seed < 1000; seed++)
        ck_assert_uint_ne(hash64(copy, VALUE_BYTES, seed), 0);
    const clock_t hashed = clock();
    for (int i = 0; i < 10000; i++)
        mapped_verify(copy);
    ck_assert_int_lt(clock() - hashed, hashed - start);
}
END_TEST

static void raise_bus_error(const uint8_t *copy)
{
    (void)raise(SIGBUS);
}

START_TEST(other_faults_still_crash)
{
    signal(SIGBUS, SIG_DFL); /* Removes a sanitizer's handler. */
    ck_assert_int_eq(WTERMSIG(status_after(raise_bus_error, begin())), SIGBUS);
}
END_TEST

int main(void)
{
    TCase *cases = tcase_create("mapped");
    tcase_add_test(cases, a_copy_is_mapped_only_while_its_key_has_no_pending_change);
    tcase_add_test(cases, a_copy_stays_in_memory_if_the_file_has_other_bytes);
    tcase_add_test(cases, copies_survive_the_reuse_of_pages);
    tcase_add_loop_test(cases, damaged_and_unreadable_copies_fail_verification, 0, 2);
    tcase_add_test(cases, a_verification_expires);
    tcase_add_test(cases, a_burst_of_lookups_costs_little_more_than_one);
    tcase_add_test(cases, other_faults_still_crash);
    return fixture_run(cases, "node/disk/mapped");
}
