/* The anti-entropy exchange (proto/state.md 6): finds the part of the key space that differs.
 *
 * This is the push-pull anti-entropy of Demers et al. (1987), with a hash tree as in Dynamo so that
 * the cost depends on the difference rather than on the size of the state. Two peers compare the
 * root, then the 64 buckets, and in a large store the 64 leaves of each bucket that differs. One
 * then lists its versions in those ranges, and the other sends what is newer and requests what it
 * lacks (compare.c). store/sync.h shows the messages.
 *
 * Unlike in a Merkle tree, a bucket or leaf is the sum of the hashes of its records, so a write
 * updates it in constant time (digest.c). The responder keeps no state, and every message is
 * bounded. A lost message only ends the exchange, and the next one starts over. A difference that
 * is too large for one response becomes a transfer, which proceeds page by page (transfer.c). */
#include "base/bytes.h"
#include "src/core/store/sync/exchange.h"
#include "src/core/store/sync/hints.h"
#include "store/archive.h"

/* Maximum summaries outside a transfer, about 64 kB. */
#define SUMMARIES_MAX 2048
/* The sums of a bucket's leaves take as much space as this many summaries. */
#define LEAVES_WORTH_COUNT 20

static void put_root(const struct store *store, bool reply, bool wants_reply, struct buf *datagram)
{
    struct wire_digest digest;
    wire_digest_init(&digest);
    digest.root = store_digest(store, NULL);
    digest.reply = reply;
    digest.wants_reply = wants_reply;
    digest.archive = store_archive_hash(store);
    wire_put_digest(datagram, &digest);
}

void store_put_digest(const struct store *store, bool wants_reply, struct buf *datagram)
{
    put_root(store, false, wants_reply, datagram);
}

static void put_summaries(struct store *store, struct instant now, const struct sync_scope *scope,
                          struct buf *stream)
{
    buf_auto_t list = BUF_INIT;
    if (sync_scope_put_list(store, scope, SUMMARIES_MAX, 0, &list) == UINT64_MAX)
        buf_append_bytes(stream, bytes_of_buf(&list));
    else
        sync_transfer_begin(store, now, scope, 0);
}

/* ---- Leaves (proto/state.md 6.6) */

static size_t held_count(const struct store *store)
{
    return (size_t)store->entries.used_count + store->records.used_count + store->statuses_count;
}

/* Appends the leaves of `buckets`. A single bucket goes into the datagram, and more go into the
 * stream. */
static void put_leaves(const struct store *store, uint64_t buckets, struct buf *datagram,
                       struct buf *stream)
{
    uint64_t sums[STORE_LEAVES_COUNT];
    struct wire_leaves leaves;
    wire_leaves_init(&leaves);
    leaves.buckets = buckets;
    leaves.sums = sums;
    for (uint32_t leaf = 0; leaf < STORE_LEAVES_COUNT; leaf++)
        if ((buckets >> leaf / STORE_BUCKETS_COUNT & 1) != 0)
            sums[leaves.sums_count++] = store->leaves[leaf];
    wire_put_leaves(leaves.sums_count > STORE_BUCKETS_COUNT ? stream : datagram, &leaves);
}

static void take_leaves(struct store *store, struct instant now, const struct wire_leaves *leaves,
                        struct buf *stream)
{
    struct sync_scope scope = sync_scope_of(leaves->buckets);
    if (store->transfer != NULL)
        (void)sync_scope_narrow(store, &store->transfer->scope, leaves);
    else if (sync_scope_narrow(store, &scope, leaves))
        put_summaries(store, now, &scope, stream);
}

/* Returns the buckets for which comparing leaves can save more than it costs. */
static uint64_t dense_buckets(const struct store *store)
{
    uint64_t dense = 0;
    for (uint32_t bucket = 0; bucket < STORE_BUCKETS_COUNT; bucket++) {
        uint32_t used_count = 0;
        for (uint32_t leaf = 0; leaf < 64; leaf++)
            used_count += store->leaves[bucket * 64 + leaf] != 0;
        dense |= (uint64_t)(used_count > LEAVES_WORTH_COUNT) << bucket;
    }
    return dense;
}

/* ---- Digests */

static uint64_t dirty_buckets(const struct store *store, const uint64_t theirs[STORE_BUCKETS_COUNT])
{
    uint64_t dirty = 0;
    for (uint32_t bucket = 0; bucket < STORE_BUCKETS_COUNT; bucket++)
        if (store->buckets[bucket] != theirs[bucket])
            dirty |= UINT64_C(1) << bucket;
    return dirty;
}

static void take_digest(struct store *store, struct instant now, const struct wire_digest *digest,
                        struct buf *datagram, struct buf *stream)
{
    store->stats.exchanges++;
    if (digest->root == store_digest(store, NULL)) {
        store->stats.exchanges_equal++;
        store_transfer_end(store);
        if (digest->wants_reply)
            put_root(store, true, false, datagram);
        return;
    }
    if (store->transfer != NULL) {
        sync_transfer_take_digest(store, now, digest);
        return;
    }
    if (digest->buckets_count == 0 && !digest->reply)
        compare_put_reply(store, (struct wire_digest){.more = false}, datagram);
    if (digest->buckets_count != STORE_BUCKETS_COUNT)
        return;
    const uint64_t dirty = dirty_buckets(store, digest->buckets);
    const struct sync_scope scope = sync_scope_of(dirty);
    if (digest->more)
        sync_transfer_begin(store, now, &scope, dirty & dense_buckets(store));
    else if (held_count(store) > store->config.listed_whole_max)
        wire_put_leaves_query(datagram, &(struct wire_leaves_query){.buckets = dirty});
    else
        put_summaries(store, now, &scope, stream);
}

bool store_anti_entropy(struct store *store, struct instant now, const struct wire_message *message,
                        struct buf *ret_datagram, struct buf *ret_stream)
{
    switch (message->type) {
    case WIRE_MESSAGE_DIGEST:
        take_digest(store, now, &message->as.digest, ret_datagram, ret_stream);
        return true;
    case WIRE_MESSAGE_SUMMARIES:
        if (message->as.summaries.buckets != 0 || message->as.summaries.page != 0)
            compare_summaries(store, &message->as.summaries, ret_stream);
        else
            hints_take(store, now, &message->as.summaries, ret_datagram);
        return true;
    case WIRE_MESSAGE_LEAVES_QUERY:
        if (message->as.leaves_query.buckets != 0)
            put_leaves(store, message->as.leaves_query.buckets, ret_datagram, ret_stream);
        return true;
    case WIRE_MESSAGE_LEAVES:
        take_leaves(store, now, &message->as.leaves, ret_stream);
        return true;
    case WIRE_MESSAGE_WANT:
        compare_want(store, &message->as.want, ret_stream);
        return true;
    default:
        return false;
    }
}
