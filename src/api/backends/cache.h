/* This node's view of the objects of one kind that has a backend. It holds what recent requests
 * have read or written, and reports every change that it learns of to the watches.
 *
 * Invariant: while a namespace has a complete scope, every change of its cached objects is passed
 * to `change_note`. */
#ifndef SHOAL_API_BACKENDS_CACHE_H
#define SHOAL_API_BACKENDS_CACHE_H

#include "src/api/backends/backend.h"

/* How long objects and scopes stay after their last use. A client has this long between a list and
 * its watch. */
#define CACHE_KEEP_MS 60000

/* A namespace ("" for all) that was recently listed or watched. */
struct scope {
    TAILQ_ENTRY(scope) link;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    /* The revision since which the cache has held all of its objects; 0 before the first fetch. */
    uint64_t complete_since;
    /* The next fetch reports versions above this one as changes; 0 for none. */
    uint64_t report_after;
    bool wanted;  /* A request waits for the next fetch. */
    bool watched; /* A watch may be open, so the scope is polled. */
    boot_ms_t used_boot_ms, poll_boot_ms;
    /* When the last successful fetch began, and the last one that was complete. */
    boot_ms_t fetched_boot_ms, completed_boot_ms;
};

struct cache {
    struct api *api;
    const struct model_kind_info *kind;
    const struct backend *backend;
    /* An entry's mark is the value of `clock` when it was last observed. */
    struct text_table objects;
    uint64_t clock;
    json_t *fields; /* From the last listing; may be NULL. */
    TAILQ_HEAD(, scope) scopes;
    size_t scopes_count;
    TAILQ_HEAD(, waiter) waiters;
    /* One fetch runs at a time, so that listings are applied in the order of their reads. */
    struct scope *fetching;
    uint64_t fetch_clock;
    boot_ms_t fetch_boot_ms, swept_boot_ms;
};

struct backend_caches {
    struct cache *caches;
    size_t count;
    uint64_t last_version;
};

/* ---- cache.c */
struct cache *cache_of(struct api *api, const struct model_kind_info *kind);
/* Returns the cached object, or NULL if there is none or it is deleted. */
const struct text_entry *cache_entry(struct cache *cache, const char *key);
/* Returns a new reference to the object as clients read it. */
json_t *cache_present(const struct cache *cache, const struct text_object *object);
/* Returns the value to pass to `cache_observe` for a read that begins now. */
uint64_t cache_begin_read(struct cache *cache);
/* Records what a read found, unless the cache has since learned something newer. `object` is NULL
 * if it found nothing. `reports` makes even a first version a change for the watches. */
void cache_observe(struct cache *cache, const char *key, const struct text_object *object,
                   uint64_t began, bool reports);

/* ---- scopes.c */
/* Returns the scope, adding it if necessary, or NULL if there are too many. */
struct scope *scope_use(struct cache *cache, const char *namespace_name);
/* Returns the revision since which all changes in the namespace were reported, or 0. */
uint64_t scopes_complete_since(const struct cache *cache, const char *namespace_name);
/* Starts the next fetch if one is due, and drops what is no longer used. */
void scopes_tick(struct cache *cache);
boot_ms_t scopes_deadline(const struct cache *cache);
void scopes_free(struct cache *cache);

/* ---- requests.c */
/* Continues the requests that waited for the fetch that has just ended. */
void waiters_resume(struct cache *cache, const struct backend_listing *listing);

#endif
