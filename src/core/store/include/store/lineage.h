/* Queries the ancestry of an object's versions, and limits which old bodies the store keeps. */
#ifndef SHOAL_STORE_LINEAGE_H
#define SHOAL_STORE_LINEAGE_H

#include "store/store.h"

/* Returns true if the current version of `key` has the clock `hlc`, or descends from the version
 * that has it. False for a version that lost a conflict, and also if this node's history lacks a
 * version in between. O(history). */
bool store_descends_from(const struct store *store, const char *key, uint64_t hlc);
/* From now on, a replaced version keeps its body only if `needs_body` is true for it, or if
 * it may have lost a conflict (proto/state.md 3.5). `store_each_version` skips the others. */
void store_limit_history(struct store *store,
                         bool (*needs_body)(const struct store_object *version));

#endif
