/* The gossip queue, which decides which updates to send, how often, and in what order
 * (proto/gossip.md 8). It is pure: the caller supplies the time and chooses the targets.
 *
 * An update is one encoded message. It is piggybacked on other packets (`gossip_fill`) and sent in
 * dedicated packets, and both count as transmissions. When `gossip_flush_due`, the caller does
 * this:
 *
 *  for each of GOSSIP_FANOUT random live members:
 *    put the result of gossip_hints into packet
 *    while (gossip_fill(g, packet, DATAGRAM_BYTES_MAX, members, false) > 0)
 *      send packet; clear packet
 *  while (gossip_take_large(g, payload)):
 *    stream payload to GOSSIP_FANOUT random live members
 *  gossip_flushed(g, now, members) */
#ifndef SHOAL_GOSSIP_H
#define SHOAL_GOSSIP_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/time.h"

/* Update classes. Each class may use at least half of every packet, so neither starves. */
enum gossip_class {
    GOSSIP_SYSTEM, /* Membership. */
    GOSSIP_STATE,  /* Objects, assignments and node status. */
};
#define GOSSIP_CLASS_COUNT 2

#define GOSSIP_FANOUT          4
#define GOSSIP_SMALL_BYTES_MAX 1100 /* Size limit for updates in datagrams. */
#define GOSSIP_PACKETS_MAX     8    /* Maximum packets to one target in one flush. */
/* The usual `wait_ms` of an update that may become unnecessary. It is long enough for a newer
 * version to follow after a disk write, or for a batch to deliver the same record, and only a fifth
 * of an assignment round. */
#define GOSSIP_WAIT_MS 20

struct gossip_config {
    size_t updates_max; /* Maximum queued updates; 0 means 8,192. */
    size_t bytes_max;   /* Total message size; 0 means 16 MiB. */
    /* Minimum interval between flushes of new updates; 0 means 10 ms. After an idle period, the
     * delay is a fifth of this. */
    uint32_t coalesce_ms;
    uint32_t round_gap_ms; /* Interval between retransmissions; 0 means 50. */
    bool sends_once;       /* Nothing is retransmitted, because the caller repairs losses. */
};

enum gossip_verdict {
    GOSSIP_QUEUED,
    /* The queue is full of higher-priority updates, so anti-entropy must deliver the update. */
    GOSSIP_DROPPED,
};

struct gossip;

struct gossip *gossip_new(const struct gossip_config *config);
void gossip_free(struct gossip *gossip); /* Accepts NULL. */

/* An update's key and version, sent instead of the full update. */
struct gossip_hint {
    uint64_t key, high, low;
};

struct gossip_entry {
    enum gossip_class class;
    uint64_t key;
    /* Distinguishes updates with the same key. An update with variant 0 replaces all variants. */
    uint64_t variant;
    uint64_t origin;    /* The update's source node, for fair queuing. */
    uint64_t high, low; /* The update's version. */
    bool may_hint;      /* Peers can request the update by key. */
    /* If not 0, the update does not cause a flush until this much time has passed. It is still
     * included in any earlier flush. */
    uint64_t wait_ms;
    struct bytes message;
};
/* Queues a copy of an update, replacing any with the same (class, key, variant). When the queue is
 * full, drops the most transmitted update, from the busiest origin. O(log n). */
enum gossip_verdict gossip_enqueue(struct gossip *gossip, struct instant now,
                                   const struct gossip_entry *entry);
/* Records that a peer sent an update that this node already had. That suggests that many members
 * have it, so during a storm (`gossip_in_storm`) its remaining transmissions are hints. O(log
 * n). */
void gossip_heard_again(struct gossip *gossip, enum gossip_class class, uint64_t key);
/* Records that a state update was in a batch, which its writer sends to all members
 * (gossip/batches.h). Gossiping it would be redundant, so an identical queued update is dropped.
 * The update still counts toward a storm. O(log n). */
void gossip_batched(struct gossip *gossip, struct instant now, uint64_t key, struct bytes message);
void gossip_clear(struct gossip *gossip);

/* Appends small updates to `packet`, up to a total of `packet_bytes_max`, and returns how many. The
 * least transmitted go first, with origins sharing fairly and each class getting half of the space
 * if it needs it. An update leaves the queue once it has been sent `gossip_transmissions` times.
 *
 * Set `fresh_target` for the first packet to a member. Otherwise the packet is for the same member
 * as the previous call of this function or of `gossip_hints`, and repeats nothing that it was sent.
 * Appends nothing with fewer than two members. O(appended * log n), or O(n) for the same member. */
size_t gossip_fill(struct gossip *gossip, struct buf *packet, size_t packet_bytes_max,
                   size_t members_count, bool fresh_target);
/* Like `gossip_fill` for a fresh target, but leaves out the class GOSSIP_STATE. */
void gossip_fill_system(struct gossip *gossip, struct buf *packet, size_t packet_bytes_max,
                        size_t members_count);
/* Starts on a new target, gets up to `hints_max` hints for it, and returns their number. An update
 * becomes a hint only during a storm (`gossip_in_storm`), and then stays one. Each hint counts as a
 * transmission. */
size_t gossip_hints(struct gossip *gossip, struct gossip_hint *ret_hints, size_t hints_max,
                    size_t members_count);
/* Dequeues the next update that is too large for a datagram, or returns false. The caller must
 * stream it to `GOSSIP_FANOUT` members. */
bool gossip_take_large(struct gossip *gossip, struct buf *ret_message);

/* Returns true if queued updates are due to be sent. */
bool gossip_flush_due(const struct gossip *gossip, struct instant now);
/* Completes a flush. With fewer than two members, empties the queue, because a joining node gets
 * everything through push-pull and anti-entropy. */
void gossip_flushed(struct gossip *gossip, struct instant now, size_t members_count);
boot_ms_t gossip_deadline(const struct gossip *gossip); /* `BOOT_MS_NEVER` if idle. */

/* Returns how many times each member sends a small update, including hints. At least
 * `GOSSIP_FANOUT`. */
uint32_t gossip_transmissions(enum gossip_class class, size_t members_count);
/* Returns true in a storm: more than 100 state updates per second. */
bool gossip_in_storm(const struct gossip *gossip, struct instant now);

struct gossip_stats {
    size_t updates_count[GOSSIP_CLASS_COUNT];
    size_t bytes[GOSSIP_CLASS_COUNT];
    uint64_t queued, superseded, sent, hinted, finished, dropped;
};
void gossip_stats(const struct gossip *gossip, struct gossip_stats *ret_stats);
void gossip_validate(const struct gossip *gossip);

#endif
