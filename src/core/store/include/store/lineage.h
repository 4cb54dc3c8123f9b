#ifndef SHOAL_STORE_LINEAGE_H
#define SHOAL_STORE_LINEAGE_H

#include "store/store.h"

/* Returns true if the current version of `key` has the clock `hlc`, or descends from the version
 * that has it. False for a version that lost a conflict, and also if this node's history lacks a
 * version in between. O(history). */
bool store_descends_from(const struct store *store, const char *key, uint64_t hlc);

#endif
