/*
 * Quarantined versions of objects, and the trail by which a crash is attributed to a version
 * (docs/adr/0051).
 *
 * A quarantined version is replicated and persisted like any other, but the readers of
 * store/objects.h do not return it, nor an older version in its place. So no code can crash on it
 * twice unless it asks for it by one of the functions below.
 */
#ifndef SHOAL_STORE_QUARANTINE_H
#define SHOAL_STORE_QUARANTINE_H

#include "base/trail.h"
#include "store/objects.h"

/* Replaces the set of quarantined versions, which need not be held yet. Copies `versions`. */
void store_set_quarantined(struct store *store, const struct wire_version *versions, size_t count);
bool store_has_quarantines(const struct store *store);
/* O(log quarantined versions). */
bool store_is_quarantined(const struct store *store, const struct wire_version *version);
/* Returns the current version of `key` if it is quarantined, otherwise NULL. */
const struct store_object *store_quarantined_object(const struct store *store, const char *key);
/* Counts the reads that left out a quarantined object. A decision during which it rises was made on
 * incomplete data, and must not be acted on. */
uint64_t store_hidden_count(const struct store *store);

/* As store_object and store_each_object_after, but with quarantined objects. */
const struct store_object *store_raw_object(const struct store *store, const char *key);
void store_each_raw_object_after(const struct store *store, const char *prefix, const char *after,
                                 store_object_visit visit, void *context);
/* Returns true if the version is current or in the history of `key`, quarantined or not. */
bool store_holds_version(const struct store *store, const char *key,
                         const struct wire_version *version);

/* The visitors of store_each_object and store_each_version run inside the trail. Other code that
 * processes an object brackets the work with store_enter, which names the current version of `key`
 * if there is one, and store_leave. */
void store_enter(const struct store *store, const char *key);
void store_leave(const struct store *store);
/* Lives as long as the store. */
struct trail *store_trail(const struct store *store);

#endif
