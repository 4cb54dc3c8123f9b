/* Looks up which version of an object a deletion has removed. */
#ifndef SHOAL_DELETED_VERSION_H
#define SHOAL_DELETED_VERSION_H

#include "shoal/core.h"

/* Returns the HLC of the object version that the last deletion of `key` removed, as seen by the
 * deleting node. Returns 0 if this node has no tombstone for the key. O(log n). */
uint64_t core_deleted_version(const struct core *core, const char *key);

#endif
