/* Interns immutable, reference-counted blocks by key, so that equal blocks are stored once. The
 * first caller for a key fills the block. Simulated nodes use this to share what they know about
 * each other. An agent passes a NULL table, so nothing is shared.
 *
 * Not thread-safe, and not for untrusted keys (base/hash.h). */
#ifndef SHOAL_BASE_INTERN_H
#define SHOAL_BASE_INTERN_H

#include <stddef.h>

#include "base/buf.h"

struct intern;

struct intern *intern_new(void);
/* Asserts that all blocks were released. Accepts NULL. */
void intern_free(struct intern *intern);

/* Returns a reference to the block of `block_bytes` for `key`. The key is copied. If `*ret_is_new`
 * is set, the block is zeroed; fill it before using the table again, and never change it afterward.
 * The same key with a different size yields a different block. O(key size). */
void *intern_hold(struct intern *intern, struct bytes key, size_t block_bytes, bool *ret_is_new);
/* Adds a reference and returns the block. */
const void *intern_hold_again(const void *block);
/* Returns the block's copy of the key, which lives as long as the block. */
struct bytes intern_key(const void *block);
/* Drops a reference, and frees the block after the last one. `intern` must be the block's table.
 * Accepts a NULL block. */
void intern_release(struct intern *intern, const void *block);
/* Returns the number of distinct blocks. */
size_t intern_count(const struct intern *intern);

#endif
