/* Hints are `summaries` of a few records, sent in a datagram (proto/state.md 6.9). A node that
 * lacks a hinted version requests it. A slow node gets the same hint from many peers before the
 * first response, so requests are rate limited. */
#include "src/core/store/sync/hints.h"

#include "base/memory.h"
#include "src/core/store/sync/items.h"

/* Rate limit: request a record from at most two peers per interval; the second covers a lost
 * response. Hints for one record keep arriving for about 100 ms. */
#define REQUESTED_MS    20
#define REQUESTED_TIMES 2
/* A hash collision overwrites the entry, which only causes an extra request. */
#define REQUEST_SLOTS_COUNT 256u

struct requested {
    uint64_t item; /* Digest item: the hash of key and version. */
    boot_ms_t since_boot_ms;
    uint32_t times;
};

void hints_free(struct store *store)
{
    mem_free(store->requested);
    mem_free(store->recent);
}

/* Counts a request for this version. Returns true if it has been requested too often recently. */
static bool was_requested(struct store *store, const struct wire_summary *summary,
                          boot_ms_t now_boot_ms)
{
    uint64_t item = store_digest_item(summary->key_hash, summary->high, summary->low);
    if (store->requested == NULL)
        store->requested = MEM_NEW_ARRAY(struct requested, REQUEST_SLOTS_COUNT);
    struct requested *place = &store->requested[item % REQUEST_SLOTS_COUNT];
    if (place->item != item || now_boot_ms >= place->since_boot_ms + REQUESTED_MS)
        *place = (struct requested){.item = item, .since_boot_ms = now_boot_ms};
    return ++place->times > REQUESTED_TIMES;
}

/* Finds the newest record with this key hash. Returns false if there is none. */
static bool newest_of(const struct store *store, uint64_t key_hash, struct items *space,
                      struct item *ret_item)
{
    space->count = 0;
    items_collect(store, key_hash, key_hash, space);
    for (size_t i = 0; i < space->count; i++)
        if (i == 0 || item_version_order(&space->items[i], ret_item) > 0)
            *ret_item = space->items[i];
    return space->count > 0;
}

bool store_summary_of(const struct store *store, const struct store_change *change,
                      struct wire_summary *ret_summary)
{
    struct item item;
    if (change->type == WIRE_MESSAGE_DECLINE || !items_of(store, change->record, &item))
        return false;
    *ret_summary =
        (struct wire_summary){.key_hash = item.key_hash, .high = item.high, .low = item.low};
    return true;
}

/* Returns true if the hinted record arrived recently, as most have. This avoids an index search. */
static bool is_recent(struct store *store, const struct wire_summary *summary)
{
    uint64_t item = store_digest_item(summary->key_hash, summary->high, summary->low);
    if (store->recent == NULL)
        store->recent = MEM_NEW_ARRAY(uint64_t, RECENT_COUNT);
    return store->recent[item % RECENT_COUNT] == item;
}

static bool is_held(struct store *store, const struct wire_summary *summary, struct items *space)
{
    struct item hinted = {.high = summary->high, .low = summary->low}, ours;
    return is_recent(store, summary) || (newest_of(store, summary->key_hash, space, &ours) &&
                                         item_version_order(&ours, &hinted) >= 0);
}

void hints_take(struct store *store, struct instant now, const struct wire_summaries *summaries,
                struct buf *datagram)
{
    uint64_t key_hashes[STORE_REQUESTED_MAX];
    struct wire_want want;
    struct items space = {.items = NULL};
    wire_want_init(&want);
    want.key_hashes = key_hashes;
    want.hinted = true;
    for (size_t i = 0; i < summaries->items_count && want.key_hashes_count < STORE_REQUESTED_MAX;
         i++) {
        const struct wire_summary *theirs = &summaries->items[i];
        if (is_held(store, theirs, &space) || was_requested(store, theirs, now.boot_ms))
            continue;
        key_hashes[want.key_hashes_count++] = theirs->key_hash;
    }
    if (want.key_hashes_count > 0)
        wire_put_want(datagram, &want);
    mem_free(space.items);
}

void store_put_newest(struct store *store, uint64_t key_hash, struct buf *out)
{
    struct items space = {.items = NULL};
    struct item item;
    if (newest_of(store, key_hash, &space, &item)) {
        struct store_change change = {.record = item.record};
        store_put_record(store, &change, out);
        store->stats.records_sent++;
    }
    mem_free(space.items);
}
