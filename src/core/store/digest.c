/* Maintains the digest: 64 sums of record hashes, selected by the top six bits of the key hash
 * (proto/state.md 6). Sums, unlike XOR, reveal a record that is counted twice. */
#include "src/core/store/store_internal.h"

#include <string.h>

#include "base/hash.h"

uint64_t store_digest_item(uint64_t key_hash, uint64_t high, uint64_t low)
{
    return hash64_pair(hash64_pair(key_hash, high), low);
}

void store_digest_add(struct store *store, uint64_t key_hash, uint64_t high, uint64_t low)
{
    uint64_t item = store_digest_item(key_hash, high, low);
    store->buckets[digest_bucket(key_hash)] += item;
    store->leaves[digest_leaf(key_hash)] += item;
    if (store->recent != NULL)
        store->recent[item % RECENT_COUNT] = item;
}

void store_digest_subtract(struct store *store, uint64_t key_hash, uint64_t high, uint64_t low)
{
    uint64_t item = store_digest_item(key_hash, high, low);
    store->buckets[digest_bucket(key_hash)] -= item;
    store->leaves[digest_leaf(key_hash)] -= item;
}

uint64_t store_digest(const struct store *store, uint64_t ret_buckets[STORE_BUCKETS_COUNT])
{
    uint64_t root = 0;
    for (uint32_t i = 0; i < STORE_BUCKETS_COUNT; i++)
        root = hash64_pair(root, store->buckets[i]);
    if (ret_buckets != NULL)
        memcpy(ret_buckets, store->buckets, sizeof(store->buckets));
    return root;
}
