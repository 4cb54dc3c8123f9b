/* The Events that this node holds, in memory, by namespace (proto/events.md). Versions are merged
 * by last writer wins, and a deletion is a tombstone that expires like an Event. */
#ifndef SHOAL_API_EVENTS_EVENT_STORE_H
#define SHOAL_API_EVENTS_EVENT_STORE_H

#include "model/kind.h"
#include "src/api/lookup/text_table.h"

/* An Event expires this long after its last write, as in Kubernetes. */
#define EVENT_KEEP_MS 3600000
/* A namespace that exceeds a limit loses its oldest Events. If the node does, its largest namespace
 * loses them. */
#define EVENTS_NAMESPACE_COUNT_MAX 1000
#define EVENTS_NAMESPACE_BYTES_MAX ((size_t)1 << 20)
#define EVENTS_NODE_BYTES_MAX      ((size_t)8 << 20)
#define EVENT_BYTES_MAX            ((size_t)32 << 10)

struct event_namespace {
    TAILQ_ENTRY(event_namespace) link;
    char name[MODEL_NAMESPACE_CHARS_MAX + 1];
    struct text_table events;       /* An entry's mark is its delivery state (replication.c). */
    bool undelivered;               /* Some Events may not have reached their holders. */
    uint64_t common_mark;           /* A mark that all entries are known to have, or 0. */
    bool is_in_transit;             /* The current delivery has some of them. */
    boot_ms_t paused_until_boot_ms; /* No delivery begins earlier; 0 before the first one. */
};

struct event_store {
    TAILQ_HEAD(, event_namespace) namespaces;
    struct event_namespace
        *recent; /* The last one found, or NULL. Batches are grouped by namespace. */
    size_t size_bytes;
};

void event_store_init(struct event_store *store);
void event_store_fini(struct event_store *store);
struct event_namespace *event_store_namespace(struct event_store *store, const char *name);
/* Returns the Event or its tombstone, or NULL. It may have expired. */
struct text_entry *event_store_find(struct event_store *store, const char *key);
/* Stores an Event with the given mark. Returns false if it is malformed, too large, expired, or no
 * newer than the stored one. Invalidates all pointers into the store. O(namespaces). */
bool event_store_merge(struct event_store *store, const struct text_object *event, uint64_t mark,
                       boot_ms_t now_boot_ms);
/* Removes the namespace's Events for which `drops` returns true, and the namespace if none are
 * left. */
void event_store_drop(struct event_store *store, struct event_namespace *namespace,
                      bool (*drops)(void *context, const struct event_namespace *namespace,
                                    const struct text_entry *entry),
                      void *context);

#endif
