/* The part of the key space that two peers compare, and the list of this node's records in it. */
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/store/sync/exchange.h"

/* A page is at most this fraction of the state, within the limits on its size. An interrupted
 * transfer has to repeat up to two pages, which should be a small part of the work. */
#define PAGES_PER_STATE 32

struct sync_scope sync_scope_of(uint64_t buckets)
{
    struct sync_scope scope = {.last = UINT64_MAX};
    for (uint32_t bucket = 0; bucket < STORE_BUCKETS_COUNT; bucket++)
        scope.leaves[bucket] = (buckets >> bucket & 1) != 0 ? UINT64_MAX : 0;
    return scope;
}

bool sync_scope_narrow(const struct store *store, struct sync_scope *scope,
                       const struct wire_leaves *theirs)
{
    size_t at = 0;
    for (uint32_t leaf = 0; leaf < STORE_LEAVES_COUNT; leaf++) {
        if ((theirs->buckets >> leaf / 64 & 1) == 0)
            continue;
        if (at == theirs->sums_count)
            return false;
        if (theirs->sums[at++] == store->leaves[leaf])
            scope->leaves[leaf / 64] &= ~(UINT64_C(1) << leaf % 64);
    }
    return true;
}

/* Returns the bits of this leaf and of those that follow it in its bucket. */
static uint64_t leaves_from(const struct sync_scope *scope, uint32_t leaf)
{
    return scope->leaves[leaf / 64] >> leaf % 64;
}

bool sync_scope_next(const struct sync_scope *scope, struct sync_range *range)
{
    uint32_t leaf = (uint32_t)max_u64(range->next_leaf, digest_leaf(scope->first));
    while (leaf < STORE_LEAVES_COUNT && (leaves_from(scope, leaf) & 1) == 0)
        leaf += leaves_from(scope, leaf) == 0 ? 64 - leaf % 64 : 1;
    if (leaf == STORE_LEAVES_COUNT)
        return false;
    range->first = max_u64(items_leaf_first(leaf), scope->first);
    while ((leaves_from(scope, leaf) & 2) != 0)
        leaf++;
    range->last = min_u64(items_leaf_last(leaf), scope->last);
    range->next_leaf = leaf + 1;
    return range->first <= range->last;
}

/* Collects the digest's items from the start of the scope. Returns the last key hash covered. */
static uint64_t list_items(const struct store *store, const struct sync_scope *scope,
                           size_t items_max, struct items *items)
{
    struct sync_range range = {.next_leaf = 0};
    while (items->count <= items_max && sync_scope_next(scope, &range)) {
        size_t kept_count = items->count;
        items_collect(store, range.first, range.last, items);
        for (size_t k = kept_count; k < items->count; k++)
            if (items->items[k].counted)
                items->items[kept_count++] = items->items[k];
        items->count = kept_count;
    }
    if (items->count <= items_max)
        return UINT64_MAX;
    ARRAY_SORT(items->items, items->count, item_by_key_hash);
    items->count = items_max;
    return items->items[items_max - 1].key_hash;
}

uint64_t sync_scope_put_list(const struct store *store, const struct sync_scope *scope,
                             size_t items_max, uint64_t page, struct buf *stream)
{
    uint64_t leaves[STORE_BUCKETS_COUNT];
    struct items items = {.items = NULL};
    const uint64_t last = list_items(store, scope, items_max, &items);
    const uint64_t page_bytes = (store->versions_bytes + store->records_bytes) / PAGES_PER_STATE;
    struct wire_summaries list = {.items = MEM_NEW_ARRAY(struct wire_summary, items.count + 1),
                                  .items_count = items.count,
                                  .leaves = leaves,
                                  .first = scope->first,
                                  .end = last == UINT64_MAX ? 0 : last + 1,
                                  .page = page,
                                  .page_bytes = page != 0 ? page_bytes : 0};
    size_t count = 0;
    for (uint32_t bucket = digest_bucket(scope->first); bucket <= digest_bucket(last); bucket++) {
        if (scope->leaves[bucket] == 0)
            continue;
        list.buckets |= UINT64_C(1) << bucket;
        leaves[count++] = scope->leaves[bucket];
        if (scope->leaves[bucket] != UINT64_MAX)
            list.leaves_count = count;
    }
    for (size_t k = 0; k < items.count; k++)
        list.items[k] = (struct wire_summary){.key_hash = items.items[k].key_hash,
                                              .high = items.items[k].high,
                                              .low = items.items[k].low};
    if (list.buckets != 0 || page != 0)
        wire_put_summaries(stream, &list);
    mem_free(list.items);
    mem_free(items.items);
    return last;
}
