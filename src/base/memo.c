/* Caches values that are computed from immutable bytes, and evicts the least recently used. */
#include "base/memo.h"

#include "base/assert.h"
#include "base/memory.h"

struct memo_entry {
    LIST_ENTRY(memo_entry) in_memo;
    TAILQ_ENTRY(memo_entry) in_pool;
    const void *key;
    void *value;
    size_t size_bytes;
    void (*free_value)(void *value);
};

static void entry_free(struct memo_pool *pool, struct memo_entry *entry)
{
    LIST_REMOVE(entry, in_memo);
    if (pool != NULL && entry->size_bytes > 0) {
        ASSERT(pool->size_bytes >= entry->size_bytes);
        TAILQ_REMOVE(&pool->entries, entry, in_pool);
        pool->size_bytes -= entry->size_bytes;
    }
    entry->free_value(entry->value);
    mem_free(entry);
}

void memo_pool_init(struct memo_pool *pool)
{
    TAILQ_INIT(&pool->entries);
    pool->size_bytes = 0;
}

void memo_pool_trim(struct memo_pool *pool, size_t limit_bytes)
{
#ifdef __SANITIZE_ADDRESS__
    limit_bytes = 0;
#endif
    while (pool->size_bytes > limit_bytes)
        entry_free(pool, TAILQ_FIRST(&pool->entries));
}

const void *memo_get(struct memo *memo, const void *key)
{
    struct memo_entry *entry = LIST_FIRST(&memo->entries);
    while (entry != NULL && entry->key != key)
        entry = LIST_NEXT(entry, in_memo);
    if (entry == NULL)
        return NULL;
    if (memo->pool != NULL && entry->size_bytes > 0) {
        TAILQ_REMOVE(&memo->pool->entries, entry, in_pool);
        TAILQ_INSERT_TAIL(&memo->pool->entries, entry, in_pool);
    }
    return entry->value;
}

void memo_put(struct memo *memo, const void *key, void *value, size_t size_bytes,
              void (*free_value)(void *value))
{
    ASSERT(value != NULL && memo_get(memo, key) == NULL);
    struct memo_entry *entry = MEM_NEW(struct memo_entry);
    *entry = (struct memo_entry){.key = key,
                                 .value = value,
                                 .size_bytes = size_bytes > 0 ? sizeof(*entry) + size_bytes : 0,
                                 .free_value = free_value};
    LIST_INSERT_HEAD(&memo->entries, entry, in_memo);
    if (memo->pool != NULL && entry->size_bytes > 0) {
        TAILQ_INSERT_TAIL(&memo->pool->entries, entry, in_pool);
        memo->pool->size_bytes += entry->size_bytes;
    }
}

void memo_clear(struct memo *memo)
{
    while (!LIST_EMPTY(&memo->entries))
        entry_free(memo->pool, LIST_FIRST(&memo->entries));
}
