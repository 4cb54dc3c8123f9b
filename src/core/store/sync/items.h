/* Items are the (key hash, version) pairs that peers compare (proto/state.md 6.2). */
#ifndef SHOAL_STORE_SYNC_ITEMS_H
#define SHOAL_STORE_SYNC_ITEMS_H

#include "src/core/store/store_internal.h"

struct item {
    uint64_t key_hash, high, low;
    uint64_t record; /* A `RECORD_IS_*` tag combined with an ID. */
    bool counted;    /* Included in the digest. */
};

struct items {
    struct item *items;
    size_t count, capacity;
};

uint64_t items_leaf_first(uint32_t leaf);
uint64_t items_leaf_last(uint32_t leaf);
/* Appends all records whose key hash is in [first, last], including tombstones outside the
 * digest. */
void items_collect(const struct store *store, uint64_t first, uint64_t last, struct items *items);

/* Returns the encoded size of an object without reading it, and 0 for other records. */
size_t items_object_bytes(const struct store *store, const struct item *item);
/* Gets the item for a `store_change.record`. Returns false if there is none. */
bool items_of(const struct store *store, uint64_t record, struct item *ret_item);

/* A total order for `qsort`: objects before the records that refer to them, then oldest first. */
int item_by_age(const void *left, const void *right);
/* A total order for `qsort`: by key hash, then by version. */
int item_by_key_hash(const void *left, const void *right);
int item_version_order(const struct item *a, const struct item *b);

#endif
