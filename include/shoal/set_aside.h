/* A node sets an object aside if it was deleted while the node was offline, and the tombstone has
 * since expired (docs/adr/0066). Such objects have no effect and are not replicated. See
 * CORE_SET_ASIDE_RESTORE and CORE_SET_ASIDE_DISCARD. */
#ifndef SHOAL_SET_ASIDE_H
#define SHOAL_SET_ASIDE_H

#include "shoal/core.h"

/* Visits the set-aside objects in key order. They are valid until the next `core_step`. */
void core_each_set_aside(const struct core *core, core_object_visit visit, void *context);

/* Returns a hash of the archive of old deletions. It is equal on nodes with the same archive. */
uint64_t core_archive_hash(const struct core *core);

#endif
