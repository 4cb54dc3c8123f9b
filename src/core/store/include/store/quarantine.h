/* Quarantined object versions, and the trail that attributes a crash to a version (docs/adr/0051).
 *
 * A quarantined version is replicated and persisted as usual, but the readers in store/objects.h
 * return neither it nor an older version. Only the functions below expose it, so it cannot cause
 * the same crash twice. */
#ifndef SHOAL_STORE_QUARANTINE_H
#define SHOAL_STORE_QUARANTINE_H

#include "base/trail.h"
#include "store/objects.h"

/* Replaces the set of quarantined versions, stored or not. Copies `versions`. */
void store_set_quarantined(struct store *store, const struct wire_version *versions, size_t count);
bool store_has_quarantines(const struct store *store);
/* Takes O(log n) in the number of quarantined versions. */
bool store_is_quarantined(const struct store *store, const struct wire_version *version);
/* Returns the current version of `key` if it is quarantined, otherwise NULL. */
const struct store_object *store_quarantined_object(const struct store *store, const char *key);
/* Returns the number of reads that skipped a quarantined object. If it increases during a decision,
 * the decision used incomplete data and must be discarded. */
uint64_t store_hidden_count(const struct store *store);
/* Returns a number that changes with the newest version of any object. Returns 0 while a quarantine
 * may hide one. */
uint64_t store_objects_epoch(const struct store *store);

/* Like `store_object`, but includes quarantined objects. */
const struct store_object *store_raw_object(const struct store *store, const char *key);
/* Returns true if the version is current or in the history of `key`, quarantined or not. */
bool store_holds_version(const struct store *store, const char *key,
                         const struct wire_version *version);

/* `store_enter` records in the crash trail that the current version of `key` is being processed,
 * until `store_leave`. STORE_OBJECTS_FOREACH and `store_each_version` call them around their
 * visitors; other code must do so itself. */
void store_enter(const struct store *store, const char *key);
void store_leave(const struct store *store);
/* Returns the crash trail, which lives as long as the store. */
struct trail *store_trail(const struct store *store);

#endif
