#ifndef SHOAL_DELETED_VERSION_H
#define SHOAL_DELETED_VERSION_H

#include "shoal/core.h"

/* Returns the version (hlc) of the object that the last deletion of `key` removed, as the deleting
 * node saw it. Returns 0 if this node has no tombstone of that key. O(log n). */
uint64_t core_deleted_version(const struct core *core, const char *key);

#endif
