/* How a node's status names a GPU group or a set of files (proto/queue.md 4, docs/adr/0321). */
#ifndef SHOAL_PLACEMENT_PUBLISHED_HASH_H
#define SHOAL_PLACEMENT_PUBLISHED_HASH_H

#include "base/bytes.h"
#include "base/hash.h"

/* Returns the number under which nodes publish a workload's `gpu_group` or `files_hash`, or 0 for
 * 0. A tenant can give those two any value, including a neighbor's, and a status has no room for
 * the name of the namespace. The result depends on that name in a way that no other input can
 * cancel. */
static inline uint64_t published_hash(const char *namespace_name, uint64_t hash)
{
    return hash != 0 ? secure_hash64(bytes_of_string(namespace_name), hash) | 1 : 0;
}

#endif
