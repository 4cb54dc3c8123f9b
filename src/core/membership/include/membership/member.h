/* Cluster membership and failure detection: SWIM with the Lifeguard extensions, as specified in
 * proto/gossip.md. The comment at the top of table.c gives an overview, and lists the differences
 * from the papers.
 *
 * The table is pure and single-threaded. Each call supplies the time, randomness comes from the
 * configured seed, and actions are returned in `struct member_output`.
 *
 * Call `member_table_new`, `member_restore` for each record on disk, and `member_start`. Then call
 * `member_heard` for each authenticated packet or stream message, `member_receive` for each
 * membership message in it, and `member_timer` by `member_deadline`. Report failures with
 * `member_unreachable`, `member_stream_failed` and `member_watch_lost`. */
#ifndef SHOAL_MEMBERSHIP_MEMBER_H
#define SHOAL_MEMBERSHIP_MEMBER_H

#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/intern.h"
#include "base/time.h"
#include "membership/output.h"
#include "membership/status.h"
#include "membership/timing.h"
#include "seal/signer.h"
#include "wire/wire.h"

#define MEMBER_SEEDS_MAX        32
#define MEMBER_ACCUSERS_MAX     8 /* How many accusers of one member are remembered. */
#define MEMBER_PICK_MAX         32
#define MEMBER_MEMBERS_MAX      65536 /* The default for `members_max`. */
#define MEMBER_LOCAL_HEALTH_MAX 8     /* The worst local health score (S in Lifeguard 4.1). */

struct member_config {
    /* The record to advertise, which is copied. Node, generation, name and address are required,
     * and so is `public_key` with a signer. The table sets incarnation, status and signature. */
    struct wire_member self;
    struct signer signer;        /* If zeroed, records are neither signed nor verified. */
    uint64_t seed;               /* Seeds all random choices. */
    struct member_timing timing; /* For example, `member_timing_lan()`. */
    struct address seeds[MEMBER_SEEDS_MAX];
    size_t seeds_count;
    size_t members_max; /* Includes this node. 0 means `MEMBER_MEMBERS_MAX`. */
    /* Pool of records shared by the tables in this process. Must outlive them; may be NULL. */
    struct intern *shared;
};

/* How a message arrived. The response uses the same transport. */
enum member_via {
    MEMBER_VIA_DATAGRAM,
    MEMBER_VIA_STREAM,
};

enum member_verdict {
    MEMBER_OK,         /* The message changed the table or got a response. */
    MEMBER_DUPLICATE,  /* Already known. */
    MEMBER_STALE,      /* Older than the known state. */
    MEMBER_NOT_FOR_US, /* A ping for another node, or an unsolicited response. */
    /* The message names an unknown node, whose record has now been requested. */
    MEMBER_UNKNOWN_NODE,
    MEMBER_REJECTED,       /* Invalid: has an illegal status, or appears to come from this node. */
    MEMBER_FULL,           /* `members_max` was reached. */
    MEMBER_FORGED,         /* The record is not signed by the node that it describes. */
    MEMBER_NOT_MEMBERSHIP, /* The message is not a membership message. */
};
#define MEMBER_VERDICT_COUNT 9

struct member_table;

/* Asserts that `config` is valid. Nothing is sent before `member_start`. */
struct member_table *member_table_new(const struct member_config *config, struct instant now);
void member_table_free(struct member_table *table); /* Accepts NULL. */

/* Loads a record from disk before `member_start`. Unless it has left, the member starts as unknown
 * and will be contacted. If the record is this node's own, from its previous run, the table chooses
 * a higher generation and keeps that run's `temporary` flag. */
void member_restore(struct member_table *table, const struct wire_member *record);
/* Starts probing and joins through the seeds. Also rejoins after `member_leave`. */
void member_start(struct member_table *table, struct instant now, struct member_output *output);
/* What an earlier run knew about a dead member. */
struct member_absence {
    uint64_t node, generation;
    uint32_t incarnation;
    uint64_t silent_ms,
        waited_ms; /* See `since_boot_ms` and `waited_ms` in `struct member_view`. */
};
/* Marks a restored member as presumed dead, and continues the times that the previous run measured.
 * The member becomes evictable only after this run has failed to reach it too. Does nothing if the
 * member's record has another generation or incarnation, because the member has then been back.
 * Call this right after `member_start`. */
void member_restore_absence(struct member_table *table, const struct member_absence *absence,
                            struct member_output *output);
/* Replaces the seed addresses after their names have been resolved again. */
void member_set_seeds(struct member_table *table, struct instant now, const struct address *seeds,
                      size_t seeds_count);

/* Returns this node's record, valid until it changes. For simulations that start with a converged
 * cluster. */
struct record;
const struct record *member_own_record(const struct member_table *table);
/* Adds an alive member without copying `record`, which must come from a table with the same
 * `shared` pool. Call this after `member_start`. Does nothing if the member is known. O(n). */
void member_import_record(struct member_table *table, struct instant now,
                          const struct record *record);

/* Notes that an authenticated packet or stream message arrived from `node` at `address`. O(log
 * n). */
void member_heard(struct member_table *table, struct instant now, uint64_t node,
                  const struct address *address, enum member_via via, struct member_output *output);
/* Handles a ping, ack, ping_request, nack, accuse, member, member_query or push_pull. O(log n), or
 * O(n) for a push_pull or a new member. Only a new record costs a signature verification. After
 * `MEMBER_FORGED`, the caller must drop the rest of the packet. */
enum member_verdict member_receive(struct member_table *table, struct instant now,
                                   uint64_t from_node, const struct address *from_address,
                                   enum member_via via, const struct wire_message *message,
                                   struct member_output *output);
/* Reports an undeliverable datagram. `refused` means that the remote host reported a closed port
 * (ICMP). Otherwise the local kernel failed to send it (EPERM, ENETUNREACH, ENOBUFS, ...). */
void member_unreachable(struct member_table *table, struct instant now,
                        const struct address *address, bool refused, struct member_output *output);
/* Reports that a stream to `node` (0 for a seed) failed before its message was delivered. */
void member_stream_failed(struct member_table *table, struct instant now, uint64_t node);

/* Reports that the connection requested by `MEMBER_WATCH` has closed, so the peer's agent may have
 * exited. */
void member_watch_lost(struct member_table *table, struct instant now, uint64_t node,
                       struct member_output *output);

/* Reports a datagram from `address` that appears to come from a later run of this node. Anyone with
 * the cluster key can forge one, so this process stops only if it has also seen that run's record,
 * signed with this node's key. */
void member_duplicate_seen(struct member_table *table, struct instant now,
                           const struct address *address, struct member_output *output);

/* Returns true if this process has stopped because another process uses its node key. */
bool member_is_displaced(const struct member_table *table);
/* Returns true if the record is signed by the node that it describes, or if `signer` does not
 * verify signatures. */
bool member_record_is_authentic(const struct wire_member *record, const struct signer *signer);

/* Runs all timers that are due. It may be called early. A late call is taken as a stall of this
 * process (proto/gossip.md 4.8). */
void member_timer(struct member_table *table, struct instant now, struct member_output *output);
/* Returns when `member_timer` is due, or `BOOT_MS_NEVER` before `member_start`. O(1). */
boot_ms_t member_deadline(const struct member_table *table);

/* Announces to several peers, three times, that this node is leaving. `MEMBER_LEAVE_DONE`
 * follows. */
void member_leave(struct member_table *table, struct instant now, struct member_output *output);
/* Tells several peers, once, that this process is about to exit and leaves its pods running. They
 * still declare it dead, but wait `restart_hold_ms` for the next process before they make it
 * evictable. Does nothing after `member_leave`. */
void member_announce_restart(struct member_table *table, struct instant now,
                             struct member_output *output);
/* Updates this node's labels, taints, capacity, cordon, zone or address, raises its incarnation,
 * and broadcasts the record. The node ID must not change. The generation, incarnation, status and
 * signature in `record` are ignored. */
void member_update_self(struct member_table *table, struct instant now,
                        const struct wire_member *record, struct member_output *output);

/* Marks a banned or removed member as left, in this table only, and reports `change`. Ignores this
 * node and unknown nodes. A newer record of the member brings it back, so a caller that wants to
 * keep it out must not pass its records to `member_receive`. */
void member_expel(struct member_table *table, struct instant now, uint64_t node,
                  enum member_change change, struct member_output *output);
/* Reverses `member_expel`: the member becomes unknown and is contacted. */
void member_readmit(struct member_table *table, struct instant now, uint64_t node,
                    struct member_output *output);

/* ---- Reading. Pointers are valid until the next call that takes an output. */

struct member_view {
    uint64_t node;
    const struct wire_member *record; /* Includes the generation and incarnation. */
    enum member_status status;
    bool self;
    bool evictable; /* It has left, or has been dead long enough for its pods to be replaced. */
    /* The member is dead according to this node's previous run, or has been for some time according
     * to a peer, and this node's own check has not finished yet. */
    bool is_presumed_dead;
    /* The member is dead but not yet evictable, and its pods probably still run: it announced a
     * restart of its agent, or its host is up and refuses pings. */
    bool is_restarting;
    /* When the status last changed. For a death that was restored or reported, this may be before
     * the start of this process. */
    boot_ms_t since_boot_ms;
    /* For a dead member, the time since its death without the intervals in which this node could
     * not have heard it (see `member_set_listening`). Otherwise 0. */
    uint64_t waited_ms;
    boot_ms_t last_heard_boot_ms; /* When its last packet arrived; 0 if never. */
    uint32_t rtt_us;              /* Smoothed round-trip time; 0 if unknown. */
    /* The members that have accused it, which may include this node. They are kept from the first
     * suspicion until the member is evictable. */
    uint64_t accusers[MEMBER_ACCUSERS_MAX];
    size_t accusers_count;
};

/* Returns the number of members of any status, including this node. */
size_t member_count(const struct member_table *table);
/* Gets the member at `index` in node ID order. `index` must be below `member_count`. O(1). */
void member_at(const struct member_table *table, size_t index, struct member_view *ret_view);
/* Gets the member at `*index`, and increments `*index`. Returns false if there are no more
 * members. */
bool member_next(const struct member_table *table, size_t *index, struct member_view *ret_view);
/* Runs the following statement for each member, with `view` declared as its `struct member_view`.
 * The outer `for` only declares the index and runs once, so `break` works as usual. */
#define MEMBERS_FOREACH(view, table)                                                               \
    for (size_t view##_next = 0; view##_next == 0;)                                                \
        for (struct member_view view; member_next(table, &view##_next, &view);)
/* Like `member_at`, but `index` counts only the members with this name. Returns false if there are
 * no more. O(log n + their number). */
bool member_named(const struct member_table *table, struct bytes name, size_t index,
                  struct member_view *ret_view);
/* Like `member_at`, but gets only the record and the status, which is several times faster. */
const struct wire_member *member_record_at(const struct member_table *table, size_t index,
                                           enum member_status *ret_status);
/* Returns a counter that callers can use to invalidate what they have derived from the table. It
 * rises whenever a record is added, replaced or removed, a status changes other than between alive
 * and suspect, the absence of a dead member begins, or a member becomes evictable. Pointers to
 * records stay valid until it rises. */
uint64_t member_revision(const struct member_table *table);
/* Returns false if there is no such member. O(log n). */
bool member_find(const struct member_table *table, uint64_t node, struct member_view *ret_view);
/* Replaces `*address` with the source of the member's last datagram, if the member is behind NAT.
 * The address in such a member's record is valid only at its own site (proto/gossip.md 2.5). O(log
 * n). */
void member_translate(const struct member_table *table, uint64_t node, struct address *address);

struct member_link {
    boot_ms_t direct_boot_ms; /* When the member's last packet arrived without a relay, or 0. */
    uint32_t loss_percent;    /* The share of recent pings that got no ack. */
    bool is_lossy;            /* The member is live, and pings to it are lost again and again. */
};
/* Returns zeros for an unknown member. O(log n). */
struct member_link member_link(const struct member_table *table, uint64_t node);

/* Returns the number of alive and suspect members, including this node unless it has left. This is
 * N in the protocol's formulas. */
size_t member_live_count(const struct member_table *table);
uint64_t member_self(const struct member_table *table);
/* Returns true if the member is alive or suspect. */
bool member_is_live(const struct member_table *table, uint64_t node);
/* Returns true if another live member has the same name. */
bool member_name_is_shared(const struct member_table *table, uint64_t node);
/* Returns true if the member is an earlier identity of a reinstalled node (proto/gossip.md 4.9): it
 * is not live, and another member with its name and address is live or has a later generation.
 * Generations start from the wall clock, so if both identities are down and a clock was wrong, the
 * new one can be mistaken for the old one. Use this only to count and list nodes. The result
 * changes only with `member_revision`. */
bool member_is_superseded(const struct member_table *table, uint64_t node);
/* Several members may have the same name, but only one of them can be the Node object of that name.
 * Returns true if another member takes precedence over this one. Live members come first, and among
 * them the one that started first. Members that left come last. Among members that are not live,
 * the one that started last comes first. */
bool member_is_shadowed(const struct member_table *table, uint64_t node);
/* Returns true if some peers still count as live, but at least ten pings over 10 s have had no ack
 * from any of them. This node can then probably receive but not send. O(1). */
bool member_is_unheard(const struct member_table *table);
/* Tells the table whether this node could hear a dead member if it returned. A node in a minority
 * could not. While it is not listening, `waited_ms` of all members stops growing, and so does the
 * age that this node reports for their deaths. A new table is listening. */
void member_set_listening(struct member_table *table, bool is_listening);
/* Call this when this node can hear the cluster again, after a pause or a partition. A member that
 * it considers dead may have been back in the meantime, and the view hash would not show that. If
 * any member is dead, the table therefore exchanges its list with the next peer that acknowledges a
 * probe. */
void member_review_absences(struct member_table *table);
/* Returns the number of times that this process has stalled for more than two periods
 * (proto/gossip.md 4.8). O(1). */
uint64_t member_gaps(const struct member_table *table);

/* Filter for `member_pick`. Returns false to exclude a member. */
typedef bool (*member_filter)(void *context, const struct member_view *view);
/* Picks up to `count` (at most `MEMBER_PICK_MAX`) distinct alive peers at random, and returns how
 * many. Skips `exclude` unless it is 0, and those that `filter` rejects unless it is NULL. O(count)
 * on average. Advances the table's generator. */
size_t member_pick(struct member_table *table, size_t count, uint64_t exclude, member_filter filter,
                   void *context, struct member_view ret_views[static MEMBER_PICK_MAX]);

struct member_stats {
    uint64_t probes_sent, probes_failed, verifications, suspicions, refutations, deaths, restarts;
    uint64_t push_pulls, stale_messages, conflicts, gaps, forgeries;
    uint32_t local_health; /* From 0 (healthy) to `MEMBER_LOCAL_HEALTH_MAX`. */
    /* Members by status, including this node. */
    size_t unknown_count, alive_count, suspect_count, dead_count, left_count;
    /* Equal on members that agree on the live members and their generations and incarnations. */
    uint64_t view_hash;
};
void member_stats(const struct member_table *table, struct member_stats *ret_stats);

/* Asserts every invariant. O(n log n). */
void member_validate(const struct member_table *table);

#endif
