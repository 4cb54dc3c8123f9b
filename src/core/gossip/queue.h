/* Internal data structures of the gossip queue. */
#ifndef SHOAL_GOSSIP_QUEUE_H
#define SHOAL_GOSSIP_QUEUE_H

#include <bsd/sys/tree.h>

#include "gossip/gossip.h"

/* A node with queued updates in one class. `tag` is the fair-queueing tag of its newest update. */
struct origin {
    RB_ENTRY(origin) entry;
    uint64_t node;
    uint64_t tag;
    size_t updates_count;
};
RB_HEAD(gossip_origins, origin);

/* A queued update, indexed by key and by transmission order. */
struct update {
    RB_ENTRY(update) by_key;
    RB_ENTRY(update) by_order;
    uint64_t key;
    uint64_t variant;
    uint64_t high, low; /* The update's version, which hints carry. */
    uint64_t tag;       /* Fair-queueing tag; lower goes first. */
    uint64_t sequence;  /* Unique, to break ties. */
    /* The value of `gossip.pass` when it was last sent. If they are equal, the current target
     * already has it. */
    uint64_t pass;
    struct origin *origin;
    enum gossip_class class;
    bool may_hint, hinted; /* `hinted`: only the key and version are sent. */
    uint32_t sent;         /* Transmissions so far, including hints. */
    uint32_t size_bytes;
    uint8_t message[];
};
RB_HEAD(gossip_by_key, update);
RB_HEAD(gossip_by_order, update);

/* The queue of one class. Invariant: `by_key`, `count` and `bytes` cover `small`, `large` and
 * `hints`. */
struct lane {
    struct gossip_by_key by_key;
    struct gossip_by_order small; /* Updates that are sent in datagrams. */
    struct gossip_by_order large; /* Updates that need a stream. */
    struct gossip_by_order hints; /* Updates that are now sent only as hints. */
    struct gossip_origins origins;
    uint64_t virtual_tag; /* The largest tag that has been sent. */
    size_t count;
    size_t small_count;
    size_t bytes;
};

/* Counts GOSSIP_STATE updates in the current and previous time windows, to detect storms. */
struct storm {
    boot_ms_t since_boot_ms;
    uint32_t updates, updates_before;
};

struct gossip {
    struct gossip_config config;
    struct lane lanes[GOSSIP_CLASS_COUNT];
    uint64_t sequence;
    uint64_t pass; /* Incremented for each new target. */
    boot_ms_t due_boot_ms;
    boot_ms_t flushed_boot_ms;    /* Time of the last flush; 0 if never. */
    enum gossip_class large_turn; /* The classes take turns to send large updates. */
    struct storm storm;
    struct gossip_stats stats;
};

RB_PROTOTYPE(gossip_origins, origin, entry, origin_compare)
RB_PROTOTYPE(gossip_by_key, update, by_key, update_compare_key)
RB_PROTOTYPE(gossip_by_order, update, by_order, update_compare_order)

struct gossip_by_order *update_order(struct lane *lane, const struct update *update);
void lane_drop(struct lane *lane, struct update *update);
/* Counts a transmission and moves the update back in the order. */
void lane_sent(struct lane *lane, struct update *update);
/* From now on, sends only the update's key and version. */
void lane_hint(struct lane *lane, struct update *update);
/* Adds an update. The caller has ensured capacity. */
struct update *lane_add(struct lane *lane, uint64_t sequence, const struct gossip_entry *updates);
/* Returns the tag that a new update from `origin` would get. */
uint64_t lane_next_tag(struct lane *lane, uint64_t origin, size_t size_bytes);
/* Returns the update to drop first, or NULL. This is the most transmitted one; in a tie, the one
 * whose origin is furthest over its share. */
struct update *lane_worst(struct lane *lane);
/* Returns the key's first variant, or NULL. Iterate with `RB_NEXT(gossip_by_key)`. */
struct update *lane_first_of_key(struct lane *lane, uint64_t key);
void lane_clear(struct lane *lane);
void lane_validate(struct lane *lane, enum gossip_class class);

#endif
