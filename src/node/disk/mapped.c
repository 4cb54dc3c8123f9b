/* LMDB stores a large value in consecutive pages of its own, and leaves them alone until its key
 * changes. A copy has the same layout, so mremap(2) can exchange one for the other. */
#include "disk/mapped.h"

#include <sys/mman.h>
#include <sys/queue.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/tree.h"
#include "os/clock.h"
#include "src/node/disk/disk_internal.h"
#include "src/node/disk/pages.h"

#define VALUE_OFFSET (sizeof(struct lmdb_page) + RECORD_CHECKSUM_BYTES)
/* Each copy takes one mapping. This is half of the default vm.max_map_count. */
#define COPIES_MAX 32768
/* The work of one call. The system calls for a copy count as COPY_COST_BYTES. */
#define WORK_BYTES_MAX  ((size_t)8 << 20)
#define COPY_COST_BYTES ((size_t)64 << 10)

enum copy_state {
    COPY_UNSTORED, /* No key has this value. */
    COPY_PENDING,  /* It waits for its commit. */
    COPY_KEPT,     /* It could not be mapped. */
    COPY_OPEN,     /* Mapped, and in the resident set because it was verified. */
    COPY_CLOSED,   /* Mapped, and left to the page cache. */
    COPY_STATES_COUNT,
};

struct copy {
    RB_ENTRY(copy) by_address, by_key;
    TAILQ_ENTRY(copy) link;
    enum copy_state state;
    uint8_t *pages;
    size_t size_bytes; /* Includes VALUE_OFFSET. */
    uint64_t hash;
    uint64_t verified_until_ms; /* On the monotonic clock. */
    /* Valid unless the state is COPY_UNSTORED. */
    enum disk_table table;
    struct bytes key;
    uint64_t sequence;
};

/* Ranges that overlap are equal. */
static int compare_addresses(const struct copy *a, const struct copy *b)
{
    const uintptr_t left = (uintptr_t)a->pages, right = (uintptr_t)b->pages;
    return left < right ? -(right - left >= a->size_bytes) : left - right >= b->size_bytes;
}

static int compare_locations(const struct copy *a, const struct copy *b)
{
    const int order = a->table != b->table ? compare_u64(a->table, b->table)
                                           : compare_u64(a->key.size_bytes, b->key.size_bytes);
    return order != 0 ? order : memcmp(a->key.data, b->key.data, a->key.size_bytes);
}

RB_HEAD(copy_addresses, copy);
RB_HEAD(copy_keys, copy);
TREE_GENERATE(copy_addresses, copy, by_address, compare_addresses)
TREE_GENERATE(copy_keys, copy, by_key, compare_locations)

static struct {
    struct copy_addresses by_address;
    struct copy_keys by_key;
    TAILQ_HEAD(, copy) in[COPY_STATES_COUNT]; /* Oldest first. */
    size_t count, page_bytes;
    struct sigaction previous_bus;
    void (*restart)(void);
} copies;

static struct bytes value_of(const struct copy *copy)
{
    return (struct bytes){copy->pages + VALUE_OFFSET, copy->size_bytes - VALUE_OFFSET};
}

static uint64_t hash_of(const struct copy *copy)
{
    return hash64(value_of(copy).data, value_of(copy).size_bytes, 0);
}

static struct copy *copy_at(const void *address)
{
    const uintptr_t page = (uintptr_t)address & ~(copies.page_bytes - 1);
    struct copy probe = {.pages = (uint8_t *)page, .size_bytes = 1};
    return RB_FIND(copy_addresses, &copies.by_address, &probe);
}

static void set_state(struct copy *copy, enum copy_state state)
{
    TAILQ_REMOVE(&copies.in[copy->state], copy, link);
    TAILQ_INSERT_TAIL(&copies.in[state], copy, link);
    copy->state = state;
}

/* ---- Reading */

/* The reader cannot be told, and must not continue with other bytes. This is not a crash, which
 * would quarantine the object on all nodes. It can run in the handler of SIGBUS. */
[[noreturn]] static void exit_unreadable(const struct copy *copy)
{
    static const char what[] = "shoal: restarting, because state.mdb is unreadable or damaged at ";
    const char *key = (const char *)copy->key.data;
    (void)!write(STDERR_FILENO, what, sizeof(what) - 1);
    (void)!write(STDERR_FILENO, key, strnlen(key, copy->key.size_bytes));
    (void)!write(STDERR_FILENO, "\n", 1);
    copies.restart();
    _exit(1);
}

static void verify_copy(struct copy *copy)
{
    if (copy->state == COPY_CLOSED)
        (void)madvise(copy->pages, copy->size_bytes, MADV_WILLNEED);
    if (hash_of(copy) != copy->hash)
        exit_unreadable(copy);
    copy->verified_until_ms = monotonic_ms() + MAPPED_VERIFIED_MS;
    set_state(copy, COPY_OPEN);
}

void mapped_verify(const uint8_t *data)
{
    struct copy *copy = copy_at(data);
    if (copy == NULL || copy->state < COPY_OPEN)
        return;
    /* The pages of a closed copy may come from the disk again. */
    if (copy->state == COPY_CLOSED || monotonic_ms() >= copy->verified_until_ms)
        verify_copy(copy);
}

void mapped_verify_oldest(void)
{
    if (!TAILQ_EMPTY(&copies.in[COPY_CLOSED]))
        verify_copy(TAILQ_FIRST(&copies.in[COPY_CLOSED]));
}

void mapped_exit_if_unreadable(const siginfo_t *info)
{
    const bool is_io_error = info->si_signo == SIGBUS && info->si_code > 0;
    const struct copy *copy = is_io_error ? copy_at(info->si_addr) : NULL;
    if (copy != NULL && copy->state >= COPY_OPEN)
        exit_unreadable(copy);
}

static void on_bus_error(int number, siginfo_t *info, void *context)
{
    mapped_exit_if_unreadable(info);
    sigaction(number, &copies.previous_bus, NULL);
    if (info->si_code <= 0) /* A fault recurs by itself. */
        (void)raise(number);
}

/* ---- Copies in memory */

void mapped_init(void (*restart)(void))
{
    const struct sigaction action = {.sa_sigaction = on_bus_error,
                                     .sa_flags = SA_SIGINFO | SA_ONSTACK};
    copies.restart = restart;
    if (copies.page_bytes != 0)
        return;
    copies.page_bytes = (size_t)sysconf(_SC_PAGESIZE);
    for (size_t i = 0; i < COPY_STATES_COUNT; i++)
        TAILQ_INIT(&copies.in[i]);
    ASSERT(sigaction(SIGBUS, &action, &copies.previous_bus) == 0);
}

static uint8_t *pages_with(struct bytes value)
{
    uint8_t *pages = mmap(NULL, VALUE_OFFSET + value.size_bytes, PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
    if (pages != MAP_FAILED)
        memcpy(pages + VALUE_OFFSET, value.data, value.size_bytes);
    return pages;
}

static void replace_pages(const struct copy *copy, uint8_t *pages)
{
    if (pages == MAP_FAILED || mremap(pages, copy->size_bytes, copy->size_bytes,
                                      MREMAP_MAYMOVE | MREMAP_FIXED, copy->pages) == MAP_FAILED)
        panic(__FILE__, __LINE__, "out of memory");
}

const uint8_t *mapped_copy(struct bytes value)
{
    if (copies.count == COPIES_MAX || copies.page_bytes > LMDB_PAGE_BYTES_MAX ||
        value.size_bytes < copies.page_bytes)
        return NULL;
    uint8_t *pages = pages_with(value);
    if (pages == MAP_FAILED)
        return NULL;
    struct copy *copy = MEM_NEW(struct copy);
    *copy = (struct copy){.pages = pages, .size_bytes = VALUE_OFFSET + value.size_bytes};
    copy->hash = hash_of(copy);
    RB_INSERT(copy_addresses, &copies.by_address, copy);
    TAILQ_INSERT_TAIL(&copies.in[COPY_UNSTORED], copy, link);
    copies.count++;
    return value_of(copy).data;
}

static void forget_key(struct copy *copy)
{
    RB_REMOVE(copy_keys, &copies.by_key, copy);
    mem_free((void *)(uintptr_t)copy->key.data);
    set_state(copy, COPY_UNSTORED);
}

void mapped_release(const uint8_t *data)
{
    struct copy *copy = copy_at(data);
    if (copy->state != COPY_UNSTORED)
        forget_key(copy);
    TAILQ_REMOVE(&copies.in[COPY_UNSTORED], copy, link);
    RB_REMOVE(copy_addresses, &copies.by_address, copy);
    munmap(copy->pages, copy->size_bytes);
    mem_free(copy);
    copies.count--;
}

bool mapped_is_used(void)
{
    return copies.count > 0;
}

/* ---- Copies in the file */

static void return_to_memory(struct copy *copy)
{
    if (copy->state >= COPY_OPEN) {
        verify_copy(copy);
        replace_pages(copy, pages_with(value_of(copy)));
    }
    forget_key(copy);
}

void mapped_note_change(enum disk_table table, struct bytes key, struct bytes value,
                        uint64_t sequence)
{
    struct copy probe = {.table = table, .key = key};
    struct copy *copy = RB_FIND(copy_keys, &copies.by_key, &probe);
    if (copy != NULL)
        return_to_memory(copy);
    if (value.size_bytes < copies.page_bytes)
        return;
    TAILQ_FOREACH (copy, &copies.in[COPY_UNSTORED], link) {
        if (!bytes_equal(value_of(copy), value))
            continue;
        copy->table = table;
        copy->key = (struct bytes){mem_dup(key.data, key.size_bytes), key.size_bytes};
        copy->sequence = sequence;
        RB_INSERT(copy_keys, &copies.by_key, copy);
        set_state(copy, COPY_PENDING);
        return;
    }
}

/* Returns the offset of the copy's pages in the file, or -1. */
static off_t find_pages(struct disk *disk, const struct copy *copy)
{
    MDB_txn *txn = NULL;
    MDB_val key = lmdb_key(copy->key.data, copy->key.size_bytes), record;
    MDB_stat stat;
    off_t offset = -1;
    if (mdb_env_stat(disk->env, &stat) != 0 ||
        mdb_txn_begin(disk->env, NULL, MDB_RDONLY, &txn) != 0)
        return -1;
    if (mdb_get(txn, disk->tables[copy->table], &key, &record) == 0 &&
        record.mv_size >= stat.ms_psize &&
        sizeof(struct lmdb_page) + record.mv_size == copy->size_bytes) {
        struct lmdb_page *first = (struct lmdb_page *)record.mv_data - 1;
        offset = (off_t)(first->number * stat.ms_psize);
        /* LMDB's own mapping would keep the pages in the resident set. */
        (void)madvise(first, copy->size_bytes, MADV_DONTNEED);
    }
    mdb_txn_abort(txn);
    return offset;
}

static bool map_copy(struct disk *disk, const struct copy *copy)
{
    const struct bytes value = value_of(copy);
    const off_t offset = find_pages(disk, copy);
    int fd = -1;
    if (offset < 0 || mdb_env_get_fd(disk->env, &fd) != 0)
        return false;
    uint8_t *pages = mmap(NULL, copy->size_bytes, PROT_READ, MAP_SHARED, fd, offset);
    if (pages == MAP_FAILED)
        return false;
    if (memcmp(pages + VALUE_OFFSET, value.data, value.size_bytes) != 0) {
        munmap(pages, copy->size_bytes);
        return false;
    }
    (void)madvise(pages, copy->size_bytes, MADV_DONTFORK);
    replace_pages(copy, pages);
    return true;
}

bool mapped_map_some(struct disk *disk, uint64_t committed_sequence)
{
    for (size_t work_bytes = 0; work_bytes < WORK_BYTES_MAX;) {
        struct copy *copy = TAILQ_FIRST(&copies.in[COPY_PENDING]);
        if (copy == NULL || copy->sequence > committed_sequence)
            return false;
        set_state(copy, map_copy(disk, copy) ? COPY_OPEN : COPY_KEPT);
        work_bytes += COPY_COST_BYTES + copy->size_bytes;
    }
    return true;
}

bool mapped_close_some(void)
{
    for (size_t work_bytes = 0; work_bytes < WORK_BYTES_MAX;) {
        struct copy *copy = TAILQ_FIRST(&copies.in[COPY_OPEN]);
        if (copy == NULL)
            return false;
        set_state(copy, COPY_CLOSED);
        (void)madvise(copy->pages, copy->size_bytes, MADV_DONTNEED);
        work_bytes += COPY_COST_BYTES + copy->size_bytes;
    }
    return true;
}
