/* Repairs the loss of batches (proto/gossip.md 8.5). A *batch* is a datagram of records that its
 * writer sends to every member once, which is far cheaper than gossip but does not survive packet
 * loss. Members therefore announce the IDs of the batches that they have received to random peers,
 * and a peer that lacks one requests it. This table keeps recent batches, and tells the caller
 * which IDs to announce and which to request.
 *
 * Invariant: the table holds at most `BATCHES_MAX` batches and `BATCHES_BYTES_MAX` bytes. At either
 * limit it drops the oldest batch, and anti-entropy delivers what peers can no longer request. */
#ifndef SHOAL_GOSSIP_BATCHES_H
#define SHOAL_GOSSIP_BATCHES_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/intern.h"
#include "base/time.h"

/* Enough for 5,000 pods that start at once. */
#define BATCHES_MAX       16384u
#define BATCHES_BYTES_MAX ((size_t)4 << 20)
/* How long a batch is kept. Its announcements and the requests for it end before that, even on an
 * overloaded peer. */
#define BATCHES_KEPT_MS 5000
/* A batch is announced this long after it arrived, when the other members should have it too. */
#define BATCHES_SETTLE_MS 10
/* Each member announces a batch in this many rounds, to four peers each. A given member then
 * receives no announcement with probability e^-12. */
#define BATCHES_ROUNDS   3
#define BATCHES_ROUND_MS 50
/* A request is repeated after this time, which doubles after every third attempt. With 20% loss,
 * all attempts fail for one missing batch in 200,000. */
#define BATCHES_RETRY_MS     15
#define BATCHES_REQUESTS_MAX 12
/* In an overloaded cluster, batches are late rather than lost, and requests only add to the load
 * that delays them. The table estimates that delay, the *lag*, and adds it to the wait before every
 * request and round of announcements. This is the largest lag. */
#define BATCHES_LAG_MS_MAX 1000

struct batches;

struct batches *batches_new(struct intern *shared); /* `shared` may be NULL. */
void batches_free(struct batches *batches);         /* Accepts NULL. */

/* Returns the records of a batch, valid until the table changes, or no bytes if it is not held. */
struct bytes batches_find(struct batches *batches, uint32_t id);
/* Keeps a copy of a batch, which must not be empty, and stops requesting it. If `announce` is set,
 * schedules its announcements. O(log n). */
void batches_add(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id, struct bytes records,
                 bool announce);
/* Notes that `peer` has a batch. If this node lacks it, a request becomes due. O(log n). */
void batches_announced(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id, uint64_t peer);
/* Call this when a batch arrives. Returns true if the table already holds it. If this node had
 * requested that batch, the first copy was late rather than lost, so the lag is raised. */
bool batches_note_duplicate(struct batches *batches, boot_ms_t now_boot_ms, uint32_t id);
/* Reports that this node has handled `batches_deadline` `late_ms` too late. That is a sign of
 * overload, and may raise the lag. */
void batches_note_late_timer(struct batches *batches, boot_ms_t now_boot_ms, uint64_t late_ms);
/* Returns how late batches have recently been. It is 0 on a LAN that is not overloaded. */
uint64_t batches_lag_ms(const struct batches *batches, boot_ms_t now_boot_ms);
/* Returns the lag as a level of overload from 0 to 10. Callers multiply their timeouts by one plus
 * this level, so that retries do not add to the load that delays the responses. */
uint32_t batches_congestion(const struct batches *batches, boot_ms_t now_boot_ms);

/* Starts a round of announcements if one is due, and returns the number of IDs in it. */
size_t batches_take_announcements(struct batches *batches, boot_ms_t now_boot_ms, size_t ids_max,
                                  uint32_t *ret_ids);
/* Returns the number of IDs to request from one peer now. Call it until it returns 0. */
size_t batches_take_requests(struct batches *batches, boot_ms_t now_boot_ms, size_t ids_max,
                             uint32_t *ret_ids, uint64_t *ret_peer);
/* Drops old batches. This is never urgent, so `batches_deadline` does not include it. */
void batches_expire(struct batches *batches, boot_ms_t now_boot_ms);
boot_ms_t batches_deadline(struct batches *batches); /* `BOOT_MS_NEVER` if idle. */
void batches_validate(struct batches *batches);

#endif
