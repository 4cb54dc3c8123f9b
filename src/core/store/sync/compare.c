/* Compares a peer's summaries with the store, sends the records that the peer lacks, and requests
 * the missing ones (proto/state.md 6.4). */
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/store/sync/exchange.h"
#include "store/archive.h"

/* Limits the records in one request. It is more than a response can hold, so that the peer reports
 * a truncated response if records remain. */
#define WANTED_MAX 1024

struct comparison {
    struct store *store;
    struct buf *stream;
    size_t sent_bytes, bytes_max;
    struct wire_digest end; /* Follows the records of a page or a truncated response. */
    struct items wanted;
};

void compare_put_reply(const struct store *store, struct wire_digest digest, struct buf *out)
{
    uint64_t buckets[STORE_BUCKETS_COUNT];
    digest.root = store_digest(store, buckets);
    digest.buckets = buckets;
    digest.buckets_count = STORE_BUCKETS_COUNT;
    digest.archive = store_archive_hash(store);
    digest.reply = true;
    digest.busy = store->transfer != NULL;
    wire_put_digest(out, &digest);
}

/* Returns true if the response is full. A page ends at the first record that does not fit, because
 * the next page resumes there. Any other response skips that record and continues until it is half
 * full, so that one large object does not hold back the small ones after it. */
static bool is_finished(const struct comparison *comparison)
{
    return comparison->end.more &&
           (comparison->end.page != 0 || comparison->sent_bytes >= comparison->bytes_max / 2);
}

static void send_item(struct comparison *comparison, const struct item *item)
{
    const size_t before_bytes = comparison->stream->size_bytes;
    const bool must_fit = comparison->end.page == 0 || comparison->sent_bytes > 0;
    if (must_fit && comparison->sent_bytes + items_object_bytes(comparison->store, item) >
                        comparison->bytes_max) {
        comparison->end.more = true;
        comparison->end.next = item->key_hash;
        return;
    }
    const struct store_change change = {.record = item->record};
    store_put_record(comparison->store, &change, comparison->stream);
    comparison->sent_bytes += comparison->stream->size_bytes - before_bytes;
    comparison->store->stats.records_sent++;
}

static void want(struct comparison *comparison, const struct item *item)
{
    struct items *wanted = &comparison->wanted;
    if (wanted->count == WANTED_MAX || comparison->store->transfer != NULL)
        return;
    MEM_GROW(wanted->items, wanted->count, wanted->capacity);
    wanted->items[wanted->count++] = *item;
}

/* The items with one key hash, in ascending version order. There are several only if hashes
 * collide or a list repeats a key. */
struct span {
    const struct item *items; /* NULL if empty. */
    size_t count;
};

static struct span span_of(const struct item *items, size_t first, size_t end)
{
    if (first == end)
        return (struct span){.items = NULL};
    return (struct span){.items = items + first, .count = end - first};
}

static const struct item *newest(struct span span)
{
    return span.count > 0 ? &span.items[span.count - 1] : NULL;
}

/* Exchanges the versions that only one side has. A tenant can give an object the key hash of a
 * neighbor's record, and a summary does not say which of the two it describes. If only the newest
 * version were compared, the tenant's would hide the neighbor's from a node that had missed it. */
static void compare_colliding(struct comparison *comparison, struct span ours, struct span theirs)
{
    bool lacks_any = false;
    for (size_t i = 0, k = 0; i < ours.count || k < theirs.count;) {
        const int order = k == theirs.count ? -1
                          : i == ours.count ? 1
                                            : item_version_order(&ours.items[i], &theirs.items[k]);
        if (order < 0)
            send_item(comparison, &ours.items[i]);
        lacks_any |= order > 0;
        i += order <= 0;
        k += order >= 0;
    }
    if (lacks_any)
        want(comparison, newest(theirs));
}

/* Decides whether to send or request the records of one key hash. */
static void compare_key(struct comparison *comparison, struct span ours, struct span theirs)
{
    const struct item *our_newest = newest(ours), *their_newest = newest(theirs);
    if (theirs.count > 0 && (ours.count > 1 || theirs.count > 1)) {
        compare_colliding(comparison, ours, theirs);
        return;
    }
    if (our_newest == NULL) {
        want(comparison, their_newest);
        return;
    }
    int order = their_newest != NULL ? item_version_order(our_newest, their_newest) : 1;
    if (order < 0)
        want(comparison, their_newest);
    if (order <= 0)
        return;
    /* A peer that lists no version of the key may have dropped the tombstone already, and sending
     * it would bring it back again and again. A tombstone outside the digest is therefore sent only
     * to a peer that has an older version (proto/state.md 5.4). */
    for (size_t i = 0; i < ours.count; i++) {
        if (their_newest == NULL && !ours.items[i].counted)
            continue;
        send_item(comparison, &ours.items[i]);
    }
}

/* Merges both lists by key hash and sends what the peer lacks. */
static void compare_lists(struct comparison *comparison, struct items *ours,
                          const struct item *theirs, size_t theirs_count)
{
    if (ours->count > 0)
        ARRAY_SORT(ours->items, ours->count, item_by_key_hash);
    size_t i = 0, k = 0;
    while ((i < ours->count || k < theirs_count) && !is_finished(comparison)) {
        uint64_t hash =
            k == theirs_count || (i < ours->count && ours->items[i].key_hash < theirs[k].key_hash)
                ? ours->items[i].key_hash
                : theirs[k].key_hash;
        size_t i_end = i, k_end = k;
        while (i_end < ours->count && ours->items[i_end].key_hash == hash)
            i_end++;
        while (k_end < theirs_count && theirs[k_end].key_hash == hash)
            k_end++;
        compare_key(comparison, span_of(ours->items, i, i_end), span_of(theirs, k, k_end));
        i = i_end;
        k = k_end;
    }
}

static struct item *sorted_summaries(const struct wire_summary *summaries, size_t count)
{
    struct item *items = MEM_NEW_ARRAY(struct item, count + 1);
    for (size_t i = 0; i < count; i++)
        items[i] = (struct item){
            .key_hash = summaries[i].key_hash, .high = summaries[i].high, .low = summaries[i].low};
    if (count > 0)
        ARRAY_SORT(items, count, item_by_key_hash);
    return items;
}

static void put_wanted(struct comparison *comparison)
{
    struct items *wanted = &comparison->wanted;
    if (wanted->count == 0)
        return;
    ARRAY_SORT(wanted->items, wanted->count, item_by_age);
    struct wire_want message;
    wire_want_init(&message);
    message.key_hashes = MEM_NEW_ARRAY(uint64_t, wanted->count);
    message.key_hashes_count = wanted->count;
    for (size_t i = 0; i < wanted->count; i++)
        message.key_hashes[i] = wanted->items[i].key_hash;
    wire_put_want(comparison->stream, &message);
    mem_free(message.key_hashes);
}

static void comparison_end(struct comparison *comparison)
{
    put_wanted(comparison);
    if (comparison->end.more || comparison->end.page != 0)
        compare_put_reply(comparison->store, comparison->end, comparison->stream);
    mem_free(comparison->wanted.items);
}

static struct sync_scope listed_scope(const struct wire_summaries *summaries)
{
    struct sync_scope scope = sync_scope_of(summaries->buckets);
    for (size_t i = 0, at = 0; i < STORE_BUCKETS_COUNT && at < summaries->leaves_count; i++)
        if (scope.leaves[i] != 0)
            scope.leaves[i] = summaries->leaves[at++];
    scope.first = summaries->first;
    if (summaries->end != 0)
        scope.last = summaries->end - 1;
    return scope;
}

void compare_summaries(struct store *store, const struct wire_summaries *summaries,
                       struct buf *stream)
{
    struct comparison comparison = {
        .store = store,
        .stream = stream,
        .bytes_max =
            max_u64(STORE_RESPONSE_BYTES_MAX, min_u64(summaries->page_bytes, STORE_PAGE_BYTES_MAX)),
        .end = {.page = summaries->page}};
    const struct sync_scope scope = listed_scope(summaries);
    MEM_AUTO struct item *theirs = sorted_summaries(summaries->items, summaries->items_count);
    struct sync_range range = {.next_leaf = 0};
    struct items ours = {.items = NULL};
    size_t end = 0;
    while (!is_finished(&comparison) && sync_scope_next(&scope, &range)) {
        size_t at = end;
        for (; end < summaries->items_count && theirs[end].key_hash <= range.last; end++)
            at += theirs[end].key_hash < range.first;
        ours.count = 0;
        items_collect(store, range.first, range.last, &ours);
        compare_lists(&comparison, &ours, theirs + at, end - at);
    }
    comparison_end(&comparison);
    mem_free(ours.items);
}

void compare_want(struct store *store, const struct wire_want *message, struct buf *stream)
{
    struct comparison comparison = {
        .store = store, .stream = stream, .bytes_max = STORE_RESPONSE_BYTES_MAX};
    struct items found = {.items = NULL};
    for (size_t i = 0; i < message->key_hashes_count && !is_finished(&comparison); i++) {
        found.count = 0;
        items_collect(store, message->key_hashes[i], message->key_hashes[i], &found);
        for (size_t k = 0; k < found.count; k++)
            send_item(&comparison, &found.items[k]);
    }
    comparison_end(&comparison);
    mem_free(found.items);
}
