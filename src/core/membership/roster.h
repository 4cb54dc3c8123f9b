/* The member list: a dense array of small entries, indexed by node ID, address and name. The
 * indexes are sorted arrays of slots, which cost 4 bytes per member instead of a tree's 32.
 *
 * An entry's slot is stable, but pointers to entries are valid only until the next `roster_add`.
 * Invariant: each entry is in `by_id`, `by_address` and `by_name` once. `live` has exactly the
 * alive and suspect peers, and `lost` the dead ones. */
#ifndef SHOAL_MEMBERSHIP_ROSTER_H
#define SHOAL_MEMBERSHIP_ROSTER_H

#include "base/prng.h"
#include "base/time.h"
#include "membership/status.h"
#include "src/core/membership/record.h"

#define SLOT_NONE UINT32_MAX

struct inquiry;

/* State from direct contact with a member. To save memory in large clusters, it is allocated only
 * on first contact. It is freed with the entry. */
struct peer {
    struct inquiry *inquiry; /* The open inquiry, or NULL. */
    boot_ms_t heard_boot_ms; /* When its last packet arrived; 0 if never. */
    /* Like `heard_boot_ms`, but does not count acks that other members have relayed. */
    boot_ms_t direct_boot_ms;
    boot_ms_t responded_boot_ms; /* When the member last acknowledged a ping; 0 if never. */
    /* When this node last contacted the member or told it that it is marked dead, in protocol time.
     * For rate limiting. */
    boot_ms_t contacted_ms;
    boot_ms_t flapped_ms;      /* Protocol time at which the entry's `flaps` was last raised. */
    boot_ms_t unanswered_ms;   /* Protocol time of the first of `unanswered_count` pings. */
    int64_t died_listening_ms; /* While it is dead: when it died, in listening time (absence.c). */
    uint32_t srtt_us;          /* Smoothed round-trip time; 0 before the first sample. */
    uint32_t rttvar_us;
    /* The sequence number of the ping that was sent at `unanswered_ms`. Its ack is timed however
     * late it arrives, and `trips_ms` holds the last two such round trips, newest first. */
    uint32_t timed_seq;
    uint16_t trips_ms[2];      /* Used by `clock_stretch_ms`. */
    uint32_t unanswered_count; /* Pings sent since its last ack. */
    struct address
        endpoint;    /* The source of its last datagram, if it is behind NAT and not dead. */
    uint8_t unacked; /* Consecutive failed probes. */
    /* The recent pings that were sent while it was alive, and their acks, for `loss_percent`. */
    uint8_t pings_count, acks_count;
    uint8_t loss_penalty; /* See link_loss.c. */
    bool is_lossy;
    bool knows_us; /* Its last ack had this node's view hash, so it knows this node's generation. */
};

#define ENTRY_MS_MAX ((UINT64_C(1) << 40) - 1)

/* One member. Kept at 32 bytes, because every node stores one per peer. */
struct entry {
    const struct record *record; /* NULL if the slot is free. */
    struct peer *peer;           /* NULL before direct contact. */
    uint64_t settled_ms;         /* Protocol time of the last status change. */
    /* Boot time of the last status change. 40 bits cover 35 years. */
    uint64_t since_boot_ms : 40;
    uint64_t status : 8; /* enum member_status */
    uint64_t flaps : 8;  /* Recent recoveries from suspicion. Read it with `entry_flaps`. */
    uint64_t evictable : 1;
    uint64_t presumed_dead : 1;   /* See `struct member_view`. */
    uint64_t was_temporary : 1;   /* The record's `temporary` at the last `MEMBER_CHANGED`. */
    uint64_t needs_broadcast : 1; /* The record is new and has not been gossiped yet. */
    uint64_t first_met : 1;       /* Has responded since this process started. */
    /* The member is dead, but a peer has since relayed a newer record, and this node is checking
     * whether the member is back. */
    uint64_t renewed : 1;
    uint64_t restarted : 1; /* With `renewed`: the reported record has a later generation. */
};
static_assert(sizeof(struct entry) == 32, "an entry must take 32 bytes");

struct slots {
    uint32_t *items;
    size_t count;
    size_t capacity;
};

struct roster {
    struct intern *shared; /* Intern table that stores the records; may be NULL. */
    struct entry *entries;
    size_t slots_count; /* Used and free slots. */
    size_t slots_capacity;
    struct slots free_slots;
    struct slots by_id;
    struct slots by_address;
    struct slots by_name;
    struct slots live; /* The alive and suspect peers, sorted by ID. */
    struct slots lost; /* The dead peers, sorted by ID. */
    size_t count_of[MEMBER_STATUS_COUNT];
    uint64_t view_hash; /* XOR of the live members' (node, generation, incarnation) hashes. */
    uint64_t revision;  /* See `member_revision`. */
    uint32_t self;      /* This node's slot. */
};

void roster_init(struct roster *roster, struct intern *shared);
void roster_fini(struct roster *roster);
/* Adds a member with status unknown, taking ownership of `record`. O(n). */
uint32_t roster_add(struct roster *roster, const struct record *record);
void roster_remove(struct roster *roster, uint32_t slot);
/* Replaces a member's record, taking ownership of `record`. */
void roster_replace(struct roster *roster, uint32_t slot, const struct record *record);
/* Sets a member's status, and updates the sets, counts and view hash. O(n). */
void roster_set_status(struct roster *roster, uint32_t slot, enum member_status status);

struct entry *roster_at(struct roster *roster, uint32_t slot);
/* Returns `SLOT_NONE` if absent. */
uint32_t roster_find(const struct roster *roster, uint64_t node);
/* Return the first position and the count of the matching entries in `by_address` or `by_name`. The
 * count may be 0. */
size_t roster_find_address(const struct roster *roster, const struct address *address,
                           size_t *ret_count);
size_t roster_find_name(const struct roster *roster, struct bytes name, size_t *ret_count);
/* Returns another live member with the same name, possibly this node, or `SLOT_NONE`. Checks only
 * the first few matches. */
uint32_t roster_find_same_name(const struct roster *roster, uint32_t slot);
size_t roster_live_count(const struct roster *roster); /* Counts this node too while it is alive. */
/* Returns the probe target for `round`: the live peer that is `round` places after this node's
 * successor in the ID ring, or `SLOT_NONE` if there are no live peers. If all members have the same
 * view and round, each is probed by exactly one other. */
uint32_t roster_target(const struct roster *roster, uint64_t round);
/* Returns a random dead peer, or `SLOT_NONE` if there is none. */
uint32_t roster_random_dead(const struct roster *roster, struct prng *prng);
void roster_validate(const struct roster *roster);

static inline uint64_t entry_node(const struct entry *entry)
{
    return entry->record->value.node;
}
static inline struct inquiry *entry_inquiry(const struct entry *entry)
{
    return entry->peer != NULL ? entry->peer->inquiry : NULL;
}
/* Returns a copy of the entry's `struct peer` without allocating one. If the entry has none, all
 * fields are zero, except that a member that has been alive counts as last heard at its last change
 * of status. */
struct peer entry_peer_known(const struct entry *entry);
/* Returns the entry's `struct peer`, creating it if needed. */
struct peer *entry_peer(struct entry *entry);
void entry_forget_peer(struct entry *entry);
/* Records that the status changed now. */
void entry_settle(struct entry *entry, boot_ms_t now_ms, boot_ms_t now_boot_ms);

/* Updates the smoothed RTT and its variance (Jacobson and Karels 1988). */
void peer_rtt_sample(struct peer *peer, uint32_t rtt_us);

#endif
