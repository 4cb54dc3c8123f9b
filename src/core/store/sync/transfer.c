/* The position of a transfer, which is an exchange that continues page by page in the order of key
 * hashes (proto/state.md 6.8). The source keeps no state. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/store/sync/exchange.h"

/* Bounds for the number of records that a request lists. The number adapts to what a page covers,
 * because the rest of the list has to be sent again. */
#define LISTED_MIN   32
#define LISTED_FIRST 256
#define LISTED_MOST  8192
/* The pause after a transfer that changed nothing. Two nodes that reject each other's records, for
 * example at a limit, never reach the same digest, and would otherwise start transfers without
 * end. */
#define FRUITLESS_PAUSE_MS 100

void sync_transfer_begin(struct store *store, struct instant now, const struct sync_scope *scope,
                         uint64_t coarse_buckets)
{
    ASSERT(store->transfer == NULL);
    if (now.boot_ms < store->transfer_boot_ms)
        return;
    store->transfer = MEM_NEW(struct store_transfer);
    *store->transfer = (struct store_transfer){.scope = *scope,
                                               .coarse_buckets = coarse_buckets,
                                               .updates_at_begin = store->updates_count,
                                               .items_max = LISTED_FIRST};
    store->transfer->scope.first = store->transfer_first;
    store->transfer_first = 0;
}

enum store_transfer_state store_transfer_state(const struct store *store)
{
    if (store->transfer == NULL)
        return STORE_TRANSFER_NONE;
    return store->transfer->page == 0 ? STORE_TRANSFER_READY : STORE_TRANSFER_WAITING;
}

void store_transfer_request(struct store *store, struct buf *stream)
{
    struct store_transfer *transfer = store->transfer;
    if (transfer->coarse_buckets != 0)
        wire_put_leaves_query(stream,
                              &(struct wire_leaves_query){.buckets = transfer->coarse_buckets});
    transfer->coarse_buckets = 0;
    transfer->updates_at_request = store->updates_count;
    /* Setting the lowest bit keeps the page's ID from being 0. */
    transfer->page = hash64_pair(store->config.generation, ++store->pages_count) | 1;
    transfer->page_last =
        sync_scope_put_list(store, &transfer->scope, transfer->items_max, transfer->page, stream);
}

void store_transfer_end(struct store *store)
{
    mem_free(store->transfer);
    store->transfer = NULL;
}

/* Moves past a page. Returns false if the transfer is over. */
static bool pass_page(struct store *store, const struct wire_digest *digest)
{
    struct store_transfer *transfer = store->transfer;
    const bool is_fruitless = store->updates_count == transfer->updates_at_request;
    if (digest->more ? digest->next <= transfer->scope.first : transfer->page_last == UINT64_MAX)
        return false;
    /* A full page has changed nothing, so this node rejects its records, probably because it is at
     * a limit. The transfer ends. The next one starts after this page, or the node would never
     * reach the later records, such as the deletions that would make room. */
    if (is_fruitless && digest->more)
        store->transfer_first = digest->next;
    transfer->page = 0;
    transfer->scope.first = digest->more ? digest->next : transfer->page_last + 1;
    transfer->items_max = digest->more ? max_u64(transfer->items_max / 2, LISTED_MIN)
                                       : min_u64(transfer->items_max * 2, LISTED_MOST);
    return !is_fruitless || !(digest->more || digest->busy);
}

void sync_transfer_take_digest(struct store *store, struct instant now,
                               const struct wire_digest *digest)
{
    const struct store_transfer *transfer = store->transfer;
    if (digest->page == 0 || digest->page != transfer->page || pass_page(store, digest))
        return;
    if (store->updates_count == transfer->updates_at_begin)
        store->transfer_boot_ms = now.boot_ms + FRUITLESS_PAUSE_MS;
    store_transfer_end(store);
}
