#include "src/node/dirtree/scratch.h"

#include <errno.h>
#include <sys/mman.h>

#include "base/hash.h"
#include "base/memory.h"
#include "os/clock.h"
#include "os/file.h"

#define HEAP_BYTES_MAX ((size_t)256 << 10) /* Enough for a few thousand files. */

struct scratch_slot {
    uint64_t key;
    uint32_t value; /* 0 if the slot is empty. */
};

void *scratch_new(int scratch_fd, size_t size_bytes, struct error *error)
{
    if (size_bytes <= HEAP_BYTES_MAX)
        return mem_alloc(1, size_bytes);
    fd_auto_t fd = openat(scratch_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    /* Allocate the blocks now, because a store to a mapped hole raises SIGBUS on a full disk. */
    errno = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)size_bytes);
    void *memory =
        errno != 0 ? MAP_FAILED : mmap(NULL, size_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory != MAP_FAILED)
        return memory;
    error_set_errno(error, errno, "cannot create a temporary file");
    return NULL;
}

void scratch_free(void *memory, size_t size_bytes)
{
    if (size_bytes <= HEAP_BYTES_MAX)
        mem_free(memory);
    else if (memory != NULL)
        munmap(memory, size_bytes);
}

int scratch_table_init(struct scratch_table *table, int scratch_fd, size_t keys_max,
                       struct error *error)
{
    /* Pods choose the keys, but cannot predict the seed. */
    *table = (struct scratch_table){.capacity = keys_max + keys_max / 2 + 1,
                                    .seed = clock_ns(CLOCK_MONOTONIC)};
    table->slots = scratch_new(scratch_fd, table->capacity * sizeof(table->slots[0]), error);
    return table->slots != NULL ? 0 : -1;
}

void scratch_table_fini(struct scratch_table *table)
{
    scratch_free(table->slots, table->capacity * sizeof(table->slots[0]));
    table->slots = NULL;
}

/* Returns the key's slot, or the free slot where it belongs. */
static struct scratch_slot *find(const struct scratch_table *table, uint64_t key)
{
    size_t at = hash64_pair(key, table->seed) % table->capacity;
    while (table->slots[at].value != 0 && table->slots[at].key != key)
        at = (at + 1) % table->capacity;
    return &table->slots[at];
}

void scratch_table_set(struct scratch_table *table, uint64_t key, uint32_t value)
{
    *find(table, key) = (struct scratch_slot){key, value};
}

uint32_t scratch_table_get(const struct scratch_table *table, uint64_t key)
{
    return find(table, key)->value;
}
