/* A batch is one buffer that holds a header, key and value for each change. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/node/disk/disk_internal.h"

struct header {
    uint32_t value_bytes;
    uint16_t key_bytes;
    uint8_t table;
    uint8_t is_delete;
};

struct disk_batch {
    struct buf changes;
    size_t count;
    const char *rejection; /* The error for the first change that exceeded a limit, or NULL. */
};

struct disk_batch *disk_batch_new(void)
{
    struct disk_batch *batch = MEM_NEW(struct disk_batch);
    buf_init(&batch->changes, DISK_BATCH_BYTES_MAX);
    return batch;
}

void disk_batch_free(struct disk_batch *batch)
{
    if (batch == NULL)
        return;
    buf_fini(&batch->changes);
    mem_free(batch);
}

/* Buffer capacity that a cleared batch keeps for reuse. */
#define KEEP_BYTES ((size_t)64 << 10)

void disk_batch_clear(struct disk_batch *batch)
{
    if (batch->changes.capacity_bytes > KEEP_BYTES)
        buf_fini(&batch->changes);
    buf_clear(&batch->changes);
    batch->count = 0;
    batch->rejection = NULL;
}

size_t disk_batch_count(const struct disk_batch *batch)
{
    return batch->count;
}

size_t disk_batch_bytes(const struct disk_batch *batch)
{
    return batch->changes.size_bytes;
}

static const char *exceeded_limit(const struct disk_batch *batch, struct bytes key,
                                  struct bytes value)
{
    if (key.size_bytes == 0 || key.size_bytes > DISK_KEY_BYTES_MAX)
        return "a key is empty or too long";
    if (value.size_bytes > DISK_VALUE_BYTES_MAX)
        return "a value is too large";
    size_t free_bytes = DISK_BATCH_BYTES_MAX - batch->changes.size_bytes;
    if (free_bytes < sizeof(struct header) + key.size_bytes + value.size_bytes)
        return "the batch is too large";
    return NULL;
}

static void append(struct disk_batch *batch, enum disk_table table, bool is_delete,
                   struct bytes key, struct bytes value)
{
    ASSERT(table < DISK_TABLES_COUNT);
    if (batch->rejection == NULL)
        batch->rejection = exceeded_limit(batch, key, value);
    if (batch->rejection != NULL)
        return;
    struct header header = {.value_bytes = (uint32_t)value.size_bytes,
                            .key_bytes = (uint16_t)key.size_bytes,
                            .table = (uint8_t)table,
                            .is_delete = is_delete};
    buf_append(&batch->changes, &header, sizeof(header));
    buf_append_bytes(&batch->changes, key);
    buf_append_bytes(&batch->changes, value);
    ASSERT(!batch->changes.overflowed);
    batch->count++;
}

void disk_batch_put(struct disk_batch *batch, enum disk_table table, struct bytes key,
                    struct bytes value)
{
    append(batch, table, false, key, value);
}

void disk_batch_delete(struct disk_batch *batch, enum disk_table table, struct bytes key)
{
    append(batch, table, true, key, (struct bytes){NULL, 0});
}

bool batch_next(const struct disk_batch *batch, size_t *offset, struct change *ret_change)
{
    if (*offset == batch->changes.size_bytes)
        return false;
    const uint8_t *at = batch->changes.data + *offset;
    struct header header;
    memcpy(&header, at, sizeof(header));
    at += sizeof(header);
    *ret_change = (struct change){.table = (enum disk_table)header.table,
                                  .is_delete = header.is_delete != 0,
                                  .key = {at, header.key_bytes},
                                  .value = {at + header.key_bytes, header.value_bytes}};
    *offset += sizeof(header) + header.key_bytes + header.value_bytes;
    ASSERT(*offset <= batch->changes.size_bytes);
    return true;
}

const char *batch_error(const struct disk_batch *batch)
{
    return batch->rejection;
}

static void append_change(struct disk_batch *batch, const struct change *change)
{
    append(batch, change->table, change->is_delete, change->key, change->value);
}

void disk_batch_absorb(struct disk_batch *batch, struct disk_batch *later)
{
    struct change change;
    for (size_t offset = 0; batch_next(later, &offset, &change);)
        append_change(batch, &change);
    if (batch->rejection == NULL)
        batch->rejection = later->rejection;
    disk_batch_clear(later);
}

static int compare_keys(const struct change *a, const struct change *b)
{
    if (a->table != b->table)
        return a->table < b->table ? -1 : 1;
    if (a->key.size_bytes != b->key.size_bytes)
        return a->key.size_bytes < b->key.size_bytes ? -1 : 1;
    return memcmp(a->key.data, b->key.data, a->key.size_bytes);
}

/* Sorts by key. Equal keys are sorted by memory address, which is their order in the batch. */
static int compare_changes(const void *left, const void *right)
{
    const struct change *a = left, *b = right;
    int order = compare_keys(a, b);
    return order != 0 ? order : (a->key.data > b->key.data) - (a->key.data < b->key.data);
}

static bool deletes_nothing(struct disk *disk, const struct change *change)
{
    buf_auto_t value = BUF_INIT;
    struct error error = ERROR_INIT;
    return change->is_delete && disk_get(disk, change->table, change->key, &value, &error) < 0 &&
           error.code == ERROR_NOT_FOUND;
}

void disk_batch_compact(struct disk_batch *batch, struct disk *disk)
{
    struct disk_batch old = *batch;
    if (old.count == 0 || old.rejection != NULL)
        return;
    MEM_AUTO struct change *changes = MEM_NEW_ARRAY(struct change, old.count);
    for (size_t i = 0, offset = 0; i < old.count; i++)
        (void)batch_next(&old, &offset, &changes[i]);
    ARRAY_SORT(changes, old.count, compare_changes);
    *batch = (struct disk_batch){.count = 0};
    buf_init(&batch->changes, DISK_BATCH_BYTES_MAX);
    for (size_t i = 0; i < old.count; i++) {
        bool is_last = i + 1 == old.count || compare_keys(&changes[i], &changes[i + 1]) != 0;
        if (is_last && !deletes_nothing(disk, &changes[i]))
            append_change(batch, &changes[i]);
    }
    buf_fini(&old.changes);
}
