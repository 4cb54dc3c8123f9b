/* How a node's status names a GPU group or a set of files (proto/queue.md 4, docs/adr/0321). */
#ifndef SHOAL_PLACEMENT_PUBLISHED_HASH_H
#define SHOAL_PLACEMENT_PUBLISHED_HASH_H

#include "base/bytes.h"
#include "base/hash.h"

/* Returns the number under which nodes publish a workload's `gpu_group` or `files_hash`, or 0 if
 * `hash` is 0.
 *
 * Both values mean something only within one namespace, but a node's status has no space for
 * namespace names. They are non-cryptographic hashes of names that a tenant chooses, so a tenant
 * can make them equal to those of another namespace, and would then be mistaken for it. Hashing the
 * value with the namespace's name, by a cryptographic hash, prevents that. The lowest bit is set
 * because 0 means "none". */
static inline uint64_t published_hash(const char *namespace_name, uint64_t hash)
{
    return hash != 0 ? secure_hash64(bytes_of_string(namespace_name), hash) | 1 : 0;
}

#endif
