/* The entries of this node's history, in memory (docs/adr/0228). Each belongs to a partition, such
 * as the warnings of one namespace. When the store is full, the largest partition loses the entry
 * that was written longest ago, so a tenant can displace only its own history. */
#ifndef SHOAL_API_HISTORY_HISTORY_STORE_H
#define SHOAL_API_HISTORY_HISTORY_STORE_H

#include <sys/queue.h>

#include "api/history.h"
#include "base/time.h"
#include "base/tree.h"

#define HISTORY_KEEP_MS (UINT64_C(7) * 24 * 3600000)

/* It owns its strings and data. */
struct history_entry {
    RB_ENTRY(history_entry) by_key;
    TAILQ_ENTRY(history_entry) by_age;
    char *key;
    char *subjects; /* The objects that it is about, as in " Pod/web-0 StatefulSet/web ". */
    wall_ms_t written_wall_ms;
    size_t size_bytes;
    uint8_t data[];
};

struct history_store {
    RB_HEAD(history_partitions, history_partition) partitions;
    size_t size_bytes; /* At most API_HISTORY_BYTES_MAX, including the overhead of entries. */
    enum history_change change;
};

struct history_write {
    const char *partition, *key, *subjects;
    wall_ms_t written_wall_ms;
    struct bytes data;
};

/* A zeroed store is empty. */
void history_store_fini(struct history_store *store);
/* Returns the entry, which is valid until the store changes, or NULL. */
const struct history_entry *history_store_find(struct history_store *store, const char *partition,
                                               const char *key);
/* Copies the entry, and replaces any with its key. O(partitions) if the store is full. */
void history_store_put(struct history_store *store, const struct history_write *write);
/* Drops the entries that were last written HISTORY_KEEP_MS ago. O(partitions). */
void history_store_expire(struct history_store *store, wall_ms_t now_wall_ms);
/* Visits the entries of the partitions whose names start with `prefix`. */
void history_store_each(struct history_store *store, const char *prefix,
                        void (*visit)(void *context, const struct history_entry *entry),
                        void *context);
void history_store_export(struct history_store *store, struct buf *file);
/* Returns false if the file is damaged, after taking the entries that precede the damage. */
bool history_store_import(struct history_store *store, struct bytes file);

#endif
