/* Internal interfaces of the anti-entropy exchange. */
#ifndef SHOAL_STORE_SYNC_EXCHANGE_H
#define SHOAL_STORE_SYNC_EXCHANGE_H

#include "src/core/store/sync/items.h"

/* ---- scope.c */

/* The key hashes to compare: those from `first` to `last` that are in a selected leaf. */
struct sync_scope {
    uint64_t first, last;
    uint64_t leaves[STORE_BUCKETS_COUNT]; /* One bit for each leaf of a bucket. */
};

/* Consecutive key hashes in one bucket. */
struct sync_range {
    uint64_t first, last;
    uint32_t next_leaf;
};

struct sync_scope sync_scope_of(uint64_t buckets);
/* Removes the leaves whose sums equal a peer's. Returns false if the message is malformed. */
bool sync_scope_narrow(const struct store *store, struct sync_scope *scope,
                       const struct wire_leaves *theirs);
/* Advances `range`, which starts zeroed, to the next part of the scope. */
bool sync_scope_next(const struct sync_scope *scope, struct sync_range *range);
/* Appends a `summaries` message with about `items_max` records at most, and returns the last key
 * hash that it covers. `page` is 0 outside a transfer. */
uint64_t sync_scope_put_list(const struct store *store, const struct sync_scope *scope,
                             size_t items_max, uint64_t page, struct buf *stream);

/* ---- compare.c: responds to a peer's requests */

/* Fills in the root, the buckets and the archive hash of `digest`, and appends it as a reply. */
void compare_put_reply(const struct store *store, struct wire_digest digest, struct buf *out);
void compare_summaries(struct store *store, const struct wire_summaries *summaries,
                       struct buf *stream);
void compare_want(struct store *store, const struct wire_want *message, struct buf *stream);

/* ---- transfer.c */

struct store_transfer {
    struct sync_scope scope; /* The part that remains to be synchronized. */
    uint64_t coarse_buckets; /* Buckets whose leaves the next request asks for. */
    uint64_t page;           /* The ID of the outstanding request, or 0. */
    uint64_t page_last;      /* The last key hash that it covers. */
    uint64_t updates_at_begin, updates_at_request;
    size_t items_max;
};

/* Starts a transfer of `scope`. Does nothing during the pause that follows a transfer which changed
 * no record. */
void sync_transfer_begin(struct store *store, struct instant now, const struct sync_scope *scope,
                         uint64_t coarse_buckets);
void sync_transfer_take_digest(struct store *store, struct instant now,
                               const struct wire_digest *digest);

#endif
