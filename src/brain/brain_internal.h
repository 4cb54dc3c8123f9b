/* What the rooms of this module share. */
#ifndef SHOAL_BRAIN_INTERNAL_H
#define SHOAL_BRAIN_INTERNAL_H

#include "base/prng.h"
#include "bindings.h"
#include "capacity.h"
#include "control/control.h"
#include "gossip/gossip.h"
#include "gossip/heard.h"
#include "member/member.h"
#include "register/register.h"
#include "ring.h"
#include "service/refresh.h"
#include "shoal/brain.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "store/claims.h"
#include "store/objects.h"
#include "store/quarantine.h"
#include "store/store.h"
#include "store/sync.h"

/* Anti-entropy: the normal period, the one while something is known to differ, and what counts as
 * caught up when writes never pause. */
#define SYNC_PERIOD_MS       2000
#define SYNC_STORM_PERIOD_MS 1000
#define SYNC_FAST_PERIOD_MS  200
#define SYNC_GAP_ROUNDS      4
#define SYNC_ASSUMED_MS      5000
/* Members known from before the start get this long to answer before the slots they may hold are
 * healed. */
#define START_HOLD_MS 10000
/* Own pods that do not run any more are started again only after peers had this long to say who
 * holds the slots. */
#define RESUME_WAIT_MS 2000
/* "My claims are complete" voids older ones, so it must not overtake the claims themselves. */
#define CLAIMS_COMPLETE_DELAY_MS 2000
/* No node writes so many records in one start; only a forger gets there. A node that is driven
 * above the second has as much room again until its peers drop what it says. */
#define RECORD_SEQ_MAX     (UINT64_C(1) << 62)
#define RECORD_SEQ_OWN_MAX (UINT64_C(1) << 61)
/* Records of one stream message that are passed on as rumours. */
#define SPREAD_STREAM_MAX 16
/* Who is given much by one peer is given nothing by others until so long after the last of it. */
#define GIVER_MS 1000
/* Clocks of peers that are compared with our own: at most, and at least if there are so many. */
#define CLOCK_SAMPLES_MAX  16
#define CLOCK_PEERS_WANTED 3
/* Clocks that differ by no more than this agree. */
#define CLOCK_TOLERANCE_MS 500
/* A disk to which nothing gets for so long is full or broken: a commit takes milliseconds, a busy
 * one a second. Slots that wait for it go to others. */
#define DISK_LATE_MS 1000
/* Requests that wait for the disk. */
#define REPLIES_MAX 4096

struct pending_reply {
    uint64_t request;
    uint64_t sequence;    /* of the last write it depends on */
    struct bytes payload; /* owned */
};

/* acks.c, held.c, withdrawals.c */
struct ack;
struct confirmation;
struct held;
struct withdrawal;

/* See clocks.c. A base is a wall clock minus this node's boot clock. */
enum clock_trust { CLOCK_TRUST_NONE, CLOCK_TRUST_ASSUMED, CLOCK_TRUST_CONFIRMED };
struct clock_sample {
    uint64_t node;
    boot_ms_t taken_boot_ms;
    bool is_set;            /* the peer's system clock is plausible */
    int64_t system_base_ms; /* of the peer's system clock */
    int64_t base_ms;        /* of the time that the peer uses */
    enum clock_trust trust; /* in that time */
};
struct clock {
    struct clock_sample samples[CLOCK_SAMPLES_MAX];
    size_t samples_count;
    int64_t system_base_ms, base_ms;
    enum clock_trust trust;
    bool overridden; /* the time in use is not the system clock */
    bool refuted;    /* peers disagreed with the system clock since it was last set */
    bool unverified; /* it is implausible for this disk, and peers are being asked */
    bool accepts_future;
    boot_ms_t doubt_boot_ms;    /* when the system clock was last set or refuted */
    boot_ms_t override_boot_ms; /* since when it is overridden */
    boot_ms_t query_boot_ms;    /* the next query that goes with a digest */
    boot_ms_t poll_boot_ms;     /* the next queries while the system clock is in doubt */
    uint64_t poll_ms;
    int64_t ahead_ms, reported_ms; /* system clock minus the peers' time; as last reported */
};

struct resumable {
    struct buf encoded; /* wire_claim */
    bool adopted;
};

/* When a peer's digest was last seen equal to ours and different; 0: never. */
struct digest_seen {
    uint64_t node;
    boot_ms_t equal_boot_ms, differs_boot_ms;
};

/* `durable` is what counts: what was in `ring` when it was last on the disk. */
struct keys {
    bool present; /* else this brain runs without: nothing is sealed for it */
    struct ring ring, durable;
    uint64_t pending_sequence; /* `ring` is being written; 0: it is `durable` */
    boot_ms_t look_boot_ms;    /* for members whose keys differ; BOOT_MS_NEVER: none does */
    boot_ms_t lost_boot_ms;    /* not before: for the lost */
    boot_ms_t answer_boot_ms;  /* not before: to one that seals under an older key */
};

#define BANS_MAX 4096

/* Sorted. */
struct quarantines {
    struct brain_quarantine *items;
    size_t count, capacity;
};

struct bans {
    uint64_t *nodes;
    size_t count, capacity;
    bool overflowed;
};

/* See leaving.c. */
enum leave_step {
    LEAVE_NOT,
    LEAVE_HANDOVER, /* its vote goes to another node */
    LEAVE_MOVING,   /* pods start elsewhere */
    LEAVE_STOPPING, /* what is left of them here stops */
    LEAVE_TELLING,  /* the others are told */
};
struct leave {
    enum leave_step step;
    boot_ms_t until_boot_ms; /* then the next step begins at the latest */
    uint64_t request;        /* to be answered; 0: none */
    uint32_t move_ms;        /* for LEAVE_MOVING */
    bool force;              /* leave even if the vote cannot be handed over */
    /* Of LEAVE_HANDOVER. */
    boot_ms_t check_boot_ms;
    bool voted;     /* this node was in the roster at some point */
    bool asking;    /* strong_confirm_roster is under way */
    bool confirmed; /* the roster works without this node */
};

/* Records that count. Each costs two crashes, and a namespace is blocked after a few. */
#define QUARANTINES_MAX 1024

/* See problems.c. */
struct problem {
    const char *reason;
    enum problem_level level;
    char message[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1];
};
struct problems {
    struct problem *items;
    size_t count, capacity;
    bool unpublished;
};

/* See bootstrap.c. */
struct bootstrap {
    bool has_state;         /* the disk had records when the agent started */
    bool pending;           /* the first synchronization is not complete */
    uint64_t equal_buckets; /* bit i: bucket i has been equal to that of a synchronized peer */
    uint64_t source;        /* the peer that replied since the last round; 0: none */
};

/* See archive.c. */
struct archive {
    uint64_t source;        /* the node whose archive is being copied; 0: none */
    uint64_t hash_before;   /* of this node's archive when that copy began */
    boot_ms_t next_boot_ms; /* no other copy begins earlier */
    uint64_t pause_ms;
    bool caught_up;        /* with some peer, since this start */
    size_t reported_count; /* of objects that are set aside */
};

struct brain {
    struct brain_config config;
    uint64_t node;
    struct member_table *members;
    struct gossip *gossip;
    struct gossip_heard *heard; /* records that came lately */
    struct store *store;
    struct control *control;
    bool control_paused; /* brain_pause_control */
    struct registers *registers;
    struct services *services;
    bool services_told;                   /* that they have changed; nobody has read them since */
    struct register_member *voters_to_be; /* scratch of registers.c */
    size_t voters_to_be_capacity;
    struct bindings bindings;
    struct capacity capacity;
    struct prng prng;
    struct wire_arena arena;
    struct member_output member_output;
    struct instant now;
    struct effects *effects; /* of the step under way */

    uint64_t persist_sequence;
    uint64_t persisted_sequence;
    boot_ms_t disk_moved_boot_ms; /* it had nothing to do, or something got there */
    struct pending_reply *replies;
    size_t replies_count, replies_capacity;
    struct ack *acks; /* answers that wait for other members' disks */
    size_t acks_count, acks_capacity;
    struct held *held; /* writes that wait for a version that their clients know */
    size_t held_count, held_capacity;
    bool releasing;                     /* they have waited */
    struct confirmation *confirmations; /* that other members wait for */
    size_t confirmations_count, confirmations_capacity;
    struct withdrawal *withdrawals; /* at most one for each pod of this node */
    size_t withdrawals_count, withdrawals_capacity;
    uint64_t uids_count;

    uint32_t spread_left; /* of the message under way */
    bool takes_write;     /* the record under way was written by a user of this member */
    bool hushed;          /* the record under way is not passed on */
    uint64_t giver;       /* with whom leaves were compared (proto/state.md 6.8) */
    boot_ms_t giver_until_boot_ms;
    uint64_t unborn; /* a node of whose later life than we know of a record came; 0: none */

    struct clock clock;
    boot_ms_t copy_seen_boot_ms; /* see copies.c; 0: no copy is reported */
    struct brain_clocks clocks;

    struct digest_seen *digests; /* of members, by node id */
    size_t digests_count, digests_capacity;

    struct resumable *resumables;
    size_t resumables_count, resumables_capacity;

    char pressure[BRAIN_PRESSURE_BYTES_MAX + 1]; /* "": this node takes pods */
    char cut_off[BRAIN_PRESSURE_BYTES_MAX + 1];  /* "": its pods reach other machines */
    char overlap[BRAIN_PRESSURE_BYTES_MAX + 1];  /* "": no route overlaps the cluster's subnets */
    bool started, adoption_done, synced, differs, alone_at_start, leaving, could_heal;
    bool stranger; /* it knew nobody at its start, was to join, and was in step with nobody yet */
    bool watched;  /* brain_watch_protocol */
    bool members_changed;  /* who is there: control looks at everything again */
    bool candidates_stale; /* what is known of them */
    bool strangers_stale;  /* there may be records of nodes that membership does not know */
    boot_ms_t start_boot_ms;
    boot_ms_t sync_boot_ms; /* next exchange */
    bool digest_waits;      /* for a packet to ride on */
    uint32_t rounds_behind; /* so many more: it did not run, and others may lack the same */
    uint64_t gaps_seen;     /* of member_gaps() */
    boot_ms_t first_exchange_boot_ms;  /* BOOT_MS_NEVER: none yet */
    boot_ms_t claims_complete_boot_ms; /* BOOT_MS_NEVER: not planned or said */
    bool claims_complete;

    struct control_member *candidates; /* cache */
    size_t candidates_count, candidates_capacity;
    bool has_old_members;  /* some member predates start permits; refreshed with the candidates */
    size_t expected_count; /* members that have not left and are not banned; likewise */
    boot_ms_t majority_look_boot_ms; /* when strong_timer next checks for a lost majority */
    bool repelled;                   /* one of them wants pods to go */
    size_t unknown_count;            /* members known from before that have not been heard yet */

    struct problems problems;
    struct bootstrap bootstrap;
    struct keys keys;
    struct quarantines quarantines;
    struct quarantines unrecorded; /* this node's culprits that may have no record yet */
    uint64_t culprits_sequence;    /* the records of the others are on disk with it */
    boot_ms_t quarantine_due_boot_ms;
    struct bans bans;
    struct archive archive;
    bool expelled; /* we are banned ourselves */
    struct leave leave;
    struct brain_stats stats;
};

/* ---- rumours.c */
void rumours_flush(struct brain *brain); /* when it is due */

/* ---- leaving.c */
void leaving_begin(struct brain *brain, const struct brain_request *request);
void leaving_tend(struct brain *brain); /* after each step, once it has begun */
void leaving_done(struct brain *brain); /* the others have been told */
/* The result of strong_confirm_roster. */
void leaving_roster_confirmed(struct brain *brain, bool confirmed);
bool leaving_is_announced(const struct wire_member *record); /* NULL: false */
boot_ms_t leaving_deadline(const struct brain *brain);

/* ---- records.c */
struct control_view control_view_of(struct brain *brain);
struct control_output control_output_of(struct brain *brain);
/* Acts on a change of the store: disk, peers, readers, control. */
void record_changed(struct brain *brain, const struct store_change *change);
/* The record's key hash when the same again would change nothing, else 0. */
uint64_t records_apply(struct brain *brain, const struct wire_message *message, struct buf *answer);
/* Says again what this node carries. */
void records_restate_status(struct brain *brain);
void records_say_complete(struct brain *brain);
/* control_holder_changed, now. */
/* Tells the controllers and Services that the object has changed. */
void records_mark_object(struct brain *brain, const char *key);
void records_mark_holder(struct brain *brain, uint64_t node);
/* Turns a deletion into a mark while somebody waits for it, keeps the mark in what is written
 * later, and turns the write that ends the waiting into the deletion. `body` is what `write` points
 * to then.
 */
int deletion_shape(const struct brain *brain, const struct store_object *current, bool foreground,
                   struct store_request *write, struct buf *body, struct error *error);
bool is_workload(const struct store_object *object); /* NULL: false */
/* By datagram if it fits, else by stream; nothing to ourselves or to who is not known. */
void tell(struct brain *brain, uint64_t node, struct bytes payload);

/* ---- problems.c */
/* As brain_set_problem; the change is published at the end of the step. */
void problems_set(struct brain *brain, const char *reason, enum problem_level level,
                  const char *message);
/* Fills the list for a node status, errors first, and returns its length. */
size_t problems_publish(struct brain *brain,
                        struct wire_problem ret_list[static WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX]);

/* ---- notify.c */
void notify_change(struct brain *brain, const struct store_change *change);
/* Of the node's claims, up to that generation of it: that they are gone, or whether they are shown
 * now. O(its claims). */
/* Implements control_output.await_claim. */
void notify_await_claim(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                        bool awaited);
void notify_claims_of(struct brain *brain, uint64_t node, uint64_t generation_max, bool gone);
/* Big-endian, as the member table has it. */
struct bytes node_key(uint64_t node, uint8_t key[static 8]);

/* ---- swim.c */
struct member_table *swim_new_table(const struct brain_config *config, struct instant now);
void swim_start(struct brain *brain);
void swim_stats(const struct brain *brain, struct brain_stats *stats);
/* When healing may begin because a hold ends; BOOT_MS_NEVER: no hold. */
boot_ms_t swim_hold_deadline(const struct brain *brain);
/* Others reach this node at `address` now. */
void swim_moved(struct brain *brain, const struct address *address);
void swim_pod_subnet(struct brain *brain, struct bytes subnet);
void swim_marked(struct brain *brain, struct bytes encoded);
void swim_carry_out(struct brain *brain);
void swim_refresh_candidates(struct brain *brain);
/* The same for the one member whose status changed. */
void swim_refresh_candidate(struct brain *brain, const struct wire_node_status *status);
struct address swim_address_of(const struct wire_address *address);
/* Where the member listens; false when it is not known. */
bool swim_address(const struct brain *brain, uint64_t node, struct address *ret_address);
/* After its start, a member waits so long for those that it remembers and has not heard. */
bool swim_start_hold_over(const struct brain *brain);
bool swim_all_support(const struct brain *brain, uint16_t schema); /* see brain_all_support */
/* Returns true if a member that has been alive for `alive_ms` has the name and the address of one
 * that is down. The node then has a new identity, and the old one will not come back. O(members).
 */
bool swim_has_successor(const struct brain *brain, const struct member_view *down,
                        uint64_t alive_ms);
bool swim_may_heal(const struct brain *brain);

/* ---- bootstrap.c */
/* Notes a record that is read from the disk. */
void bootstrap_restore(struct brain *brain, enum effect_table table, struct bytes key);
void bootstrap_start(struct brain *brain);
/* Returns false if the digest must be ignored. */
bool bootstrap_take_digest(struct brain *brain, uint64_t node, const struct wire_digest *digest);
/* Returns the peer for this round of anti-entropy, or 0 for any. Reports a long wait. */
uint64_t bootstrap_next_peer(struct brain *brain);

/* ---- rounds.c */
void rounds_sync_with(struct brain *brain, uint64_t node);
/* Long enough without hearing what others know, or nobody to hear it from. */
void rounds_assume_synced(struct brain *brain);
void rounds_due(struct brain *brain);
boot_ms_t rounds_deadline(const struct brain *brain);

/* ---- registers.c */
struct registers *strong_new(const struct brain_config *config);
bool strong_restore(struct brain *brain, struct bytes key, struct bytes payload);
void strong_start(struct brain *brain);
bool strong_receive(struct brain *brain, uint64_t node, const struct wire_message *message);
void strong_request(struct brain *brain, const struct brain_request *request);
/* For struct control_output. */
void strong_write(void *context, uint64_t number, const char *name, struct bytes value,
                  uint64_t sequence);
void strong_lease(struct brain *brain, const struct control_lease_request *request);
/* Asks whether a majority of the current roster answers, and so has that roster on disk. */
void strong_confirm_roster(struct brain *brain);
void strong_persisted(struct brain *brain);
/* Returns true if a majority of the voters has been reachable for a few seconds. */
bool strong_has_majority(const struct brain *brain);
void strong_timer(struct brain *brain);
/* ---- keys.c */
int keys_restore(struct brain *brain, struct bytes payload, struct error *error);
/* More is on the disk. */
void keys_persisted(struct brain *brain);
/* False: it makes no sense here. */
bool keys_take(struct brain *brain, uint64_t node, const struct wire_key_ring *theirs);
bool keys_requested(struct brain *brain, uint64_t node, const struct address *address);
/* A packet of the node came sealed under that key. */
void keys_heard(struct brain *brain, uint64_t node, uint8_t key_id);
void keys_members_changed(struct brain *brain);
void keys_look(struct brain *brain);
boot_ms_t keys_deadline(const struct brain *brain);
/* The ring: it goes to the disk and to the others. */
void keys_ring_changed(struct brain *brain);

/* ---- rotation.c */
/* BRAIN_KEY_INSTALL, _USE, _REMOVE. */
int keys_change(struct brain *brain, const struct brain_request *request, struct error *error);

/* ---- quarantine.c */
bool quarantine_is_record(const char *key);
/* Hides what the records and this node's culprits name: at the start, and when a record changes. */
void quarantine_apply(struct brain *brain);
/* Writes the records of this node's culprits, and deletes expired ones. Cheap, except once an hour.
 */
void quarantine_tend(struct brain *brain);
bool quarantine_allows_controller(const struct brain *brain, const struct control_write *write);

/* ---- archive.c */
void archive_take_digest(struct brain *brain, uint64_t node, const struct address *address,
                         const struct wire_digest *digest);
/* Returns true if this node has copied an archive since its start, or needs none from the peer. */
bool archive_is_caught_up(const struct brain *brain, const struct wire_digest *digest);
/* Returns true while this node may be about to find that some of its objects were deleted. */
bool archive_is_busy(const struct brain *brain);
/* Takes an archive_query, archive_page or deleted_serials. */
void archive_take(struct brain *brain, uint64_t node, const struct address *address,
                  const struct wire_message *message);
/* Returns false if the request is not about objects that were set aside. */
bool archive_take_request(struct brain *brain, const struct brain_request *request);
void archive_settle(struct brain *brain);
boot_ms_t archive_deadline(const struct brain *brain);

/* ---- bans.c */
/* The objects have changed. */
void bans_apply(struct brain *brain);
/* It is a record of a banned node: counted, to be dropped. */
bool bans_void(struct brain *brain, const struct wire_message *message);

/* ---- receive.c */
void receive_payload(struct brain *brain, const struct event *event);

/* ---- digests.c */
/* A digest of `node` came; nothing happens for one that is no member. O(log n), a new one O(n). */
void digests_note(struct brain *brain, uint64_t node, bool equal);
void digests_forget(struct brain *brain, uint64_t node);
void digests_seen(const struct brain *brain, uint64_t node, boot_ms_t *ret_equal_boot_ms,
                  boot_ms_t *ret_differs_boot_ms);

/* ---- protocol.c: what is told while brain->watched */
void protocol_came(struct brain *brain, const struct event *event);
/* The effects of the step from number `first` on. */
void protocol_goes(struct brain *brain, size_t first);

/* ---- requests.c */
/* Appends the record. */
void object_encode(const struct store_object *object, struct buf *payload);
void request_take(struct brain *brain, const struct brain_request *request);
void replies_release(struct brain *brain);

/* ---- held.c: writes on a version that has not come yet */
/* True: it waits. `current`: what is under its key; NULL: nothing. */
bool held_take(struct brain *brain, const struct brain_request *request,
               const struct store_object *current);
/* Asks a few peers, `first` among them unless it is 0, for what they hold under the key hash. */
void held_fetch(struct brain *brain, uint64_t key_hash, uint64_t first);
void held_settle(struct brain *brain);
boot_ms_t held_deadline(const struct brain *brain);
void held_fini(struct brain *brain);

/* ---- withdrawals.c: pods that stop leave the endpoints on all machines */
/* For struct control_output. */
void withdrawals_begin(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms);
/* Asks members, and tells control when all have confirmed. After every step. */
void withdrawals_settle(struct brain *brain);
boot_ms_t withdrawals_deadline(const struct brain *brain);
void withdrawals_take_query(struct brain *brain, uint64_t node, const struct wire_withdraw *query);
void withdrawals_take_answer(struct brain *brain, uint64_t node,
                             const struct wire_withdrawn *answer);

/* ---- copies.c: agents that are about to start as an existing node (proto/gossip.md 4.9) */
void copies_answer(struct brain *brain, const struct wire_identity_query *query,
                   struct buf *answer);
void copies_tend(struct brain *brain);

/* ---- clocks.c, clock_choice.c: the time that this node uses (proto/state.md 2) */
/* Chooses the time from the samples and the system clock. */
void clock_choose(struct brain *brain);
void clocks_start(struct brain *brain);
/* Asks peers, and gives up on them, when it is time. After the event of every step. */
void clocks_tend(struct brain *brain);
boot_ms_t clocks_deadline(const struct brain *brain);
/* Appends a question to a packet for a random member, when it is time. */
void clocks_put_query(struct brain *brain, struct buf *packet);
/* A member_filter of those whose clock is not known; `context` is the brain. */
bool clocks_unknown(void *context, const struct member_view *view);
bool clocks_query_due(const struct brain *brain);
void clocks_answer(struct brain *brain, uint64_t node, const struct address *address,
                   const struct wire_clock_query *query);
void clocks_take(struct brain *brain, uint64_t node, const struct wire_clock *clock);
/* A record came whose writer's clock may be ahead of ours. */
void clocks_note(struct brain *brain, const struct store_change *change,
                 const struct wire_message *message);
/* Notices when the system clock is set, and corrects `brain->now`. Before every step. */
void clocks_look(struct brain *brain);

/* ---- acks.c: writes that are answered when other members have them on disk (proto/state.md 9) */
bool acks_full(const struct brain *brain);
/* Takes `payload`, the answer. `record`: the object message that the others must have. */
void acks_add(struct brain *brain, const struct brain_request *request, struct buf *payload,
              const struct buf *record);
/* Asks, answers, gives up: whatever is due. After every step. */
void acks_settle(struct brain *brain);
boot_ms_t acks_deadline(const struct brain *brain);
void acks_take_query(struct brain *brain, uint64_t node, const struct wire_stored_query *query);
void acks_take_stored(struct brain *brain, uint64_t node, const struct wire_stored *stored);
void acks_validate(const struct brain *brain);
void acks_fini(struct brain *brain);

#endif
