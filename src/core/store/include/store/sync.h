/* Anti-entropy (proto/state.md 6): two peers compare digests and exchange missing records.
 *
 *  A -> B digest(root): a periodic datagram to a random member
 *  B -> A digest(root, buckets, reply): only if the roots differ
 *  A -> B summaries(dirty buckets): a stream from here on. If A is large, instead:
 *  A -> B leaves_query(dirty buckets)
 *  B -> A leaves(sums)
 *  A -> B summaries(dirty leaves)
 *  B -> A records that are newer at B, want(records that are newer at A)
 *  A -> B the wanted records
 *
 * If a list or a response is too long, the node that lacks records repeats the last three steps
 * page by page. That is a transfer. */
#ifndef SHOAL_STORE_SYNC_H
#define SHOAL_STORE_SYNC_H

#include "store/store.h"

#define STORE_BUCKETS_COUNT 64
/* Each bucket has 64 leaves, selected by the next six bits of the key hash. */
#define STORE_LEAVES_COUNT 4096
/* The size of the records in a response, and in a page. A page holds at least one record. */
#define STORE_RESPONSE_BYTES_MAX ((size_t)32 << 10)
#define STORE_PAGE_BYTES_MAX     ((size_t)1 << 20)

/* Returns the hash of all state that peers must agree on. `ret_buckets` may be NULL. */
uint64_t store_digest(const struct store *store, uint64_t ret_buckets[STORE_BUCKETS_COUNT]);
/* Appends the digest that starts an exchange. With `wants_reply`, the peer replies even if the
 * roots are equal. */
void store_put_digest(const struct store *store, bool wants_reply, struct buf *datagram);
/* Maximum items in a hint, which is a `summaries` message without buckets (proto/state.md 6.9).
 * `store_summary_of` builds an item, or returns false if peers cannot request the change by key
 * hash. */
#define STORE_HINTS_MAX 32
bool store_summary_of(const struct store *store, const struct store_change *change,
                      struct wire_summary *ret_summary);
/* Maximum keys in a `want` that a hint caused. The caller responds to such a `want` with datagrams.
 * `store_put_newest` appends the newest record for a key hash, if any. */
#define STORE_REQUESTED_MAX 8
void store_put_newest(struct store *store, uint64_t key_hash, struct buf *out);
/* Handles an anti-entropy message, or returns false for any other type. Appends the response to
 * `ret_datagram` and `ret_stream`, either of which may stay empty. The peer passes the records in
 * it to `store_apply`. Work and output are bounded by the message size and
 * `STORE_PAGE_BYTES_MAX` plus one record. */
bool store_anti_entropy(struct store *store, struct instant now, const struct wire_message *message,
                        struct buf *ret_datagram, struct buf *ret_stream);

/* `store_anti_entropy` begins a transfer, whose source is the sender of that message. Until it
 * ends, the caller must withhold the digests and leaves of other peers. */
enum store_transfer_state { STORE_TRANSFER_NONE, STORE_TRANSFER_READY, STORE_TRANSFER_WAITING };
enum store_transfer_state store_transfer_state(const struct store *store);
/* Appends the request for the next page. The state must be STORE_TRANSFER_READY. */
void store_transfer_request(struct store *store, struct buf *stream);
void store_transfer_end(struct store *store);

#endif
