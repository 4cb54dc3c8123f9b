#include "src/api/history/history_store.h"

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

#define HISTORY_MAGIC "shoal history 1\n"
/* The allocator's overhead for the three blocks of an entry, or the two of a partition. */
#define HISTORY_OVERHEAD_BYTES 48

RB_HEAD(history_entries, history_entry);

struct history_partition {
    RB_ENTRY(history_partition) by_name;
    char *name;
    struct history_entries entries; /* Never empty. */
    TAILQ_HEAD(, history_entry) by_age;
    size_t size_bytes;
};

TREE_GENERATE_BY_STRING(history_entries, history_entry, by_key, key)
TREE_GENERATE_BY_STRING(history_partitions, history_partition, by_name, name)

static size_t history_entry_bytes(const struct history_entry *entry)
{
    return sizeof(*entry) + HISTORY_OVERHEAD_BYTES + strlen(entry->key) + strlen(entry->subjects) +
           entry->size_bytes;
}

static size_t partition_overhead_bytes(const struct history_partition *partition)
{
    return sizeof(*partition) + HISTORY_OVERHEAD_BYTES + strlen(partition->name);
}

static struct history_partition *partition_named(struct history_store *store, const char *name)
{
    return RB_FIND(history_partitions, &store->partitions,
                   &(struct history_partition){.name = (char *)(uintptr_t)name});
}

static struct history_entry *partition_entry(struct history_partition *partition, const char *key)
{
    return partition != NULL ? RB_FIND(history_entries, &partition->entries,
                                       &(struct history_entry){.key = (char *)(uintptr_t)key})
                             : NULL;
}

/* Returns false if that has freed the partition too. */
static bool partition_drop(struct history_store *store, struct history_partition *partition,
                           struct history_entry *entry)
{
    partition->size_bytes -= history_entry_bytes(entry);
    store->size_bytes -= history_entry_bytes(entry);
    RB_REMOVE(history_entries, &partition->entries, entry);
    TAILQ_REMOVE(&partition->by_age, entry, by_age);
    mem_free(entry->key);
    mem_free(entry->subjects);
    mem_free(entry);
    if (!RB_EMPTY(&partition->entries))
        return true;
    store->size_bytes -= partition_overhead_bytes(partition);
    RB_REMOVE(history_partitions, &store->partitions, partition);
    mem_free(partition->name);
    mem_free(partition);
    return false;
}

static void shrink_largest_partition(struct history_store *store)
{
    struct history_partition *largest = RB_ROOT(&store->partitions), *partition = NULL;
    RB_FOREACH (partition, history_partitions, &store->partitions)
        if (partition->size_bytes > largest->size_bytes)
            largest = partition;
    (void)partition_drop(store, largest, TAILQ_FIRST(&largest->by_age));
}

void history_store_fini(struct history_store *store)
{
    struct history_partition *partition = NULL;
    while ((partition = RB_ROOT(&store->partitions)) != NULL)
        (void)partition_drop(store, partition, TAILQ_FIRST(&partition->by_age));
}

const struct history_entry *history_store_find(struct history_store *store, const char *partition,
                                               const char *key)
{
    return partition_entry(partition_named(store, partition), key);
}

void history_store_put(struct history_store *store, const struct history_write *write)
{
    struct history_entry *entry = mem_alloc(1, sizeof(*entry) + write->data.size_bytes);
    entry->key = mem_strdup(write->key);
    entry->subjects = mem_strdup(write->subjects);
    entry->written_wall_ms = write->written_wall_ms;
    entry->size_bytes = write->data.size_bytes;
    if (entry->size_bytes > 0)
        memcpy(entry->data, write->data.data, entry->size_bytes);
    struct history_partition *partition = partition_named(store, write->partition);
    struct history_entry *before = partition_entry(partition, entry->key);
    if (partition == NULL || (before != NULL && !partition_drop(store, partition, before))) {
        partition = MEM_NEW(struct history_partition);
        partition->name = mem_strdup(write->partition);
        TAILQ_INIT(&partition->by_age);
        RB_INSERT(history_partitions, &store->partitions, partition);
        store->size_bytes += partition_overhead_bytes(partition);
    }
    RB_INSERT(history_entries, &partition->entries, entry);
    TAILQ_INSERT_TAIL(&partition->by_age, entry, by_age);
    partition->size_bytes += history_entry_bytes(entry);
    store->size_bytes += history_entry_bytes(entry);
    while (store->size_bytes > API_HISTORY_BYTES_MAX)
        shrink_largest_partition(store);
}

void history_store_expire(struct history_store *store, wall_ms_t now_wall_ms)
{
    struct history_partition *partition = NULL, *next = NULL;
    RB_FOREACH_SAFE (partition, history_partitions, &store->partitions, next) {
        while (TAILQ_FIRST(&partition->by_age)->written_wall_ms + HISTORY_KEEP_MS < now_wall_ms &&
               partition_drop(store, partition, TAILQ_FIRST(&partition->by_age)))
            continue;
    }
}

void history_store_each(struct history_store *store, const char *prefix,
                        void (*visit)(void *context, const struct history_entry *entry),
                        void *context)
{
    const struct history_entry *entry = NULL;
    for (struct history_partition *partition =
             RB_NFIND(history_partitions, &store->partitions,
                      &(struct history_partition){.name = (char *)(uintptr_t)prefix});
         partition != NULL && string_has_prefix(partition->name, prefix);
         partition = RB_NEXT(history_partitions, NULL, partition))
        TAILQ_FOREACH (entry, &partition->by_age, by_age)
            visit(context, entry);
}

/* ---- The file: HISTORY_MAGIC, and for each entry this header followed by its fields. It never
 * leaves the node, so numbers are in the host's byte order. */

enum { FIELD_PARTITION, FIELD_KEY, FIELD_SUBJECTS, FIELD_DATA, HISTORY_FIELDS_COUNT };

struct history_header {
    wall_ms_t written_wall_ms;
    uint32_t sizes_bytes[HISTORY_FIELDS_COUNT];
};

void history_store_export(struct history_store *store, struct buf *file)
{
    struct history_partition *partition = NULL;
    const struct history_entry *entry = NULL;
    buf_append_text(file, HISTORY_MAGIC);
    RB_FOREACH (partition, history_partitions, &store->partitions)
        TAILQ_FOREACH (entry, &partition->by_age, by_age) {
            const struct bytes fields[] = {bytes_of_string(partition->name),
                                           bytes_of_string(entry->key),
                                           bytes_of_string(entry->subjects),
                                           {entry->data, entry->size_bytes}};
            struct history_header header = {.written_wall_ms = entry->written_wall_ms};
            for (size_t i = 0; i < HISTORY_FIELDS_COUNT; i++)
                header.sizes_bytes[i] = (uint32_t)fields[i].size_bytes;
            buf_append(file, &header, sizeof(header));
            for (size_t i = 0; i < HISTORY_FIELDS_COUNT; i++)
                buf_append_bytes(file, fields[i]);
        }
}

static bool history_take(struct bytes *file, size_t size_bytes, struct bytes *ret_field)
{
    if (size_bytes > file->size_bytes)
        return false;
    *ret_field = (struct bytes){file->data, size_bytes};
    *file = (struct bytes){file->data + size_bytes, file->size_bytes - size_bytes};
    return true;
}

static char *history_text(struct bytes field)
{
    return mem_strndup((const char *)field.data, field.size_bytes);
}

bool history_store_import(struct history_store *store, struct bytes file)
{
    struct bytes taken, fields[HISTORY_FIELDS_COUNT];
    struct history_header header;
    if (!history_take(&file, strlen(HISTORY_MAGIC), &taken) ||
        !bytes_equal_string(taken, HISTORY_MAGIC))
        return false;
    while (history_take(&file, sizeof(header), &taken)) {
        memcpy(&header, taken.data, sizeof(header));
        for (size_t i = 0; i < HISTORY_FIELDS_COUNT; i++)
            if (!history_take(&file, header.sizes_bytes[i], &fields[i]))
                return false;
        MEM_AUTO char *partition = history_text(fields[FIELD_PARTITION]);
        MEM_AUTO char *key = history_text(fields[FIELD_KEY]);
        MEM_AUTO char *subjects = history_text(fields[FIELD_SUBJECTS]);
        history_store_put(store,
                          &(struct history_write){partition, key, subjects, header.written_wall_ms,
                                                  fields[FIELD_DATA]});
    }
    return file.size_bytes == 0;
}
