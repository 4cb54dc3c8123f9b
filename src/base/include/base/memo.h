/* A cache of values that are computed from immutable bytes, such as the decoded form of a stored
 * object. The owner of the bytes keeps a `struct memo` beside them. A `struct memo_pool` limits the
 * memory of many memos by evicting the least recently used values. Not thread-safe. */
#ifndef SHOAL_BASE_MEMO_H
#define SHOAL_BASE_MEMO_H

#include <stddef.h>
#include <sys/queue.h>

struct memo_entry;

/* Must not move after `memo_pool_init`. It owns no memory once its memos are cleared. */
struct memo_pool {
    TAILQ_HEAD(, memo_entry) entries; /* The least recently used one is first. */
    size_t size_bytes;
};

/* Must not move while it has values. A zeroed struct is empty, and evicts nothing. */
struct memo {
    struct memo_pool *pool;
    const void *source; /* The address of the bytes, for assertions; NULL if it is not known. */
    LIST_HEAD(, memo_entry) entries;
};

void memo_pool_init(struct memo_pool *pool);
/* Frees values until at most `limit_bytes` remain. Nothing else evicts, so call this where nobody
 * holds a value. With AddressSanitizer it frees all, which exposes those that are held too long. */
void memo_pool_trim(struct memo_pool *pool, size_t limit_bytes);

/* Returns the value under `key`, or NULL. Keys are compared by address. O(values of the memo). */
const void *memo_get(struct memo *memo, const void *key);
/* Adds a value under a new key, and takes ownership of it. The pool ignores a value of size 0,
 * which stays until `memo_clear`. */
void memo_put(struct memo *memo, const void *key, void *value, size_t size_bytes,
              void (*free_value)(void *value));
void memo_clear(struct memo *memo);

#define memo_auto_t __attribute__((cleanup(memo_clear))) struct memo

#endif
