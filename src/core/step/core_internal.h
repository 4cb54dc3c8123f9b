/* The core's state, and the functions shared by the files of this module. */
#ifndef SHOAL_STEP_CORE_INTERNAL_H
#define SHOAL_STEP_CORE_INTERNAL_H

#include "base/prng.h"
#include "controllers/control.h"
#include "gossip/batches.h"
#include "gossip/duplicate_cache.h"
#include "gossip/gossip.h"
#include "keys/ring.h"
#include "members/capacity.h"
#include "members/outbox.h"
#include "membership/member.h"
#include "model/kind.h"
#include "model/node_health.h"
#include "register/register.h"
#include "registers/sole_voter.h"
#include "service/refresh.h"
#include "shoal/core.h"
#include "shoal/floating.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "store/assignments.h"
#include "store/objects.h"
#include "store/quarantine.h"
#include "store/store.h"
#include "store/sync.h"

/* Anti-entropy timing. The STORM and FAST periods apply while state is known to differ. After
 * SYNC_ASSUMED_MS, a node counts as synchronized even if constant writes keep the digests
 * different. */
#define SYNC_PERIOD_MS       2000
#define SYNC_STORM_PERIOD_MS 1000
#define SYNC_FAST_PERIOD_MS  200
#define SYNC_GAP_ROUNDS      4
#define SYNC_ASSUMED_MS      5000
/* After a restart, how long previously known members have to respond before their slots are
 * reassigned. */
#define START_HOLD_MS 10000
/* Delay before restarting local pods that are no longer running. It lets peers report whether
 * another node has taken over their slots. */
#define RESUME_WAIT_MS 2000
/* Delay before announcing that this node's assignments are complete. The announcement makes its
 * older assignments stale, so it must not reach peers before the new assignments do. */
#define ASSIGNMENTS_COMPLETE_DELAY_MS 2000
/* Maximum sequence number of a record; only forged records reach it. A node exits if it receives a
 * record of its own above RECORD_SEQ_OWN_MAX, so that it never runs out of numbers. */
#define RECORD_SEQ_MAX     (UINT64_C(1) << 62)
#define RECORD_SEQ_OWN_MAX (UINT64_C(1) << 61)
/* Maximum records of one stream message that are gossiped onward. */
#define SPREAD_STREAM_MAX 16
/* After a bulk transfer from one peer, other peers are not used as a source for this long. */
#define SYNC_SOURCE_MS 1000
/* The maximum and the desired number of peer clocks to compare with the local clock. */
#define CLOCK_SAMPLES_MAX  16
#define CLOCK_PEERS_WANTED 3
/* Maximum difference between clocks that count as agreeing. */
#define CLOCK_TOLERANCE_MS 500
/* A disk that completes no write for this long counts as full or broken, and slots that wait for it
 * go to other nodes. A commit takes milliseconds, or a second under load. */
#define DISK_LATE_MS 1000
/* The limit to which that time grows on a slow disk or in an overloaded cluster. */
#define DISK_LATE_MS_MAX 15000
/* Maximum requests that wait for the disk. */
#define REPLIES_MAX 4096

struct pending_reply {
    uint64_t request;
    uint64_t sequence;    /* The last write that the reply depends on. */
    struct bytes payload; /* Owned. */
};

/* A controller's request (writes/submissions.c). */
struct submission {
    uint64_t id;                    /* 0 until it is sent. */
    struct control_request request; /* Its key and body point into `data`. */
    struct buf data;
};
struct submissions {
    struct submission *items; /* At most one for each task of a controller. */
    size_t count, capacity;
    uint64_t sent_count;
};

/* Defined in writes/acks.c, writes/deferred.c and replication/endpoint_withdrawal.c. */
struct ack;
struct confirmation;
struct deferred_write;
struct pod_deletion;
struct withdrawal;

/* See replication/clock_samples.c. A "base" is a wall time minus this node's boot time. */
enum clock_trust { CLOCK_TRUST_NONE, CLOCK_TRUST_ASSUMED, CLOCK_TRUST_CONFIRMED };
struct clock_sample {
    uint64_t node;
    boot_ms_t taken_boot_ms;
    bool is_set;            /* The peer's system clock is plausible. */
    int64_t system_base_ms; /* The peer's system clock minus this node's boot time. */
    int64_t base_ms;        /* The time that the peer uses, minus this node's boot time. */
    enum clock_trust trust; /* How much the peer trusts the time that it uses. */
};
struct clock {
    struct clock_sample samples[CLOCK_SAMPLES_MAX];
    size_t samples_count;
    int64_t system_base_ms, base_ms;
    enum clock_trust trust;
    bool overridden; /* The time in use is not the system clock. */
    bool refuted;    /* Peers have disagreed with the system clock since it was last set. */
    /* The system clock is implausible for the stored data, and peers are being queried. */
    bool unverified;
    boot_ms_t doubt_boot_ms;    /* When the system clock was last set, or contradicted by peers. */
    boot_ms_t override_boot_ms; /* When the override began. */
    boot_ms_t query_boot_ms;    /* When to send the next query along with a digest. */
    boot_ms_t poll_boot_ms;     /* When to poll peers next while the system clock is in doubt. */
    uint64_t poll_ms;
    /* System clock minus the peers' time: the current value and the last reported one. */
    int64_t ahead_ms, reported_ms;
};

/* When a peer's digest last matched this node's, and when it last differed; 0 if never. */
struct digest_seen {
    uint64_t node;
    boot_ms_t equal_boot_ms, differs_boot_ms;
};

/* The cluster keys. Changes to `ring` take effect only once they are on disk and copied to
 * `durable`. */
struct keys {
    bool present; /* False if this core runs without keys and nothing is sealed. */
    struct ring ring, durable;
    /* Disk sequence number of the pending write of `ring`; 0 if there is none. */
    uint64_t pending_sequence;
    /* When to contact members whose keys differ; BOOT_MS_NEVER if none does. */
    boot_ms_t check_boot_ms;
    boot_ms_t lost_boot_ms; /* Earliest time to contact unreachable members again. */
    boot_ms_t
        response_boot_ms; /* Earliest time to respond again to a peer that uses an older key. */
};

#define BANS_MAX 4096

/* A sorted list of quarantine records. */
struct quarantines {
    struct core_quarantine *items;
    size_t count, capacity;
};

struct bans {
    uint64_t *nodes;
    size_t count, capacity;
    bool overflowed;
    bool is_due;          /* The list has changed since `bans_settle`. */
    uint64_t void_notice; /* A node whose notice must be deleted (cluster/outdated.c), or 0. */
};

/* The agents that this node keeps out. See cluster/outdated.c. */
#define OUTDATED_MAX 8
struct outdated {
    struct outdated_agent {
        uint64_t node, generation;
        uint16_t schema;
        char name[32];
        struct address address;
        wall_ms_t since_wall_ms;
        boot_ms_t notice_boot_ms, forget_boot_ms; /* When each is next due. */
    } agents[OUTDATED_MAX];
    size_t count;
};

/* The pods whose eviction this node has allowed, oldest first. See cluster/evictions.c. */
struct evictions {
    struct evicted_pod {
        uint8_t pod_uid[16];
        boot_ms_t until_boot_ms; /* After this time, the pod counts as healthy again. */
    } *items;
    size_t count, capacity;
};

/* See cluster/leave.c. */
enum leave_step {
    LEAVE_NONE,
    LEAVE_HANDOVER,   /* The node's vote is being handed to another node. */
    LEAVE_MOVING,     /* Replacement pods are starting on other nodes. */
    LEAVE_STOPPING,   /* The remaining local pods are stopping. */
    LEAVE_ANNOUNCING, /* The departure is being announced. */
};
struct leave {
    enum leave_step step;
    boot_ms_t until_boot_ms; /* Deadline of the current `step`. */
    uint64_t request;        /* The request to reply to; 0 if none. */
    uint32_t move_ms;        /* The time allowed for LEAVE_MOVING. */
    bool force;              /* Leave even if the vote cannot be handed over. */
    /* State of `strong_hand_over`, which a shutdown also uses. */
    boot_ms_t check_boot_ms;
    bool voted;     /* This node has been a voter at some point. */
    bool querying;  /* A read that confirms the roster is in progress. */
    bool confirmed; /* The voters have confirmed a roster without this node. */
};

/* See cluster/health.c. */
struct node_health {
    enum node_fault fault;
    boot_ms_t due_boot_ms; /* When to evacuate; 0 once the node has published that it is healthy. */
    bool voters_work;
};

/* See cluster/shutdown.c. */
struct shutdown {
    enum {
        SHUTDOWN_NONE,
        SHUTDOWN_REQUESTED,
        SHUTDOWN_STOPPING,
        SHUTDOWN_HANDING_OVER,
        SHUTDOWN_MOVING_VOTE,
        SHUTDOWN_DONE
    } step;
    boot_ms_t until_boot_ms; /* Deadline of the current step. */
};

/* Maximum quarantine records in effect. This is ample: each needs two crashes, and a few block a
 * whole namespace. */
#define QUARANTINES_MAX 1024

/* See problems.c. */
struct problems {
    struct core_problem *items;
    size_t count, capacity;
};

/* See replication/bootstrap.c. */
struct bootstrap {
    bool has_state; /* The disk had records when the agent started. */
    bool pending;   /* The first synchronization is not complete. */
    /* Bit i is set once bucket i has matched that of a synchronized peer. */
    uint64_t equal_buckets;
    uint64_t source; /* The peer that replied since the last anti-entropy round; 0 if none. */
    boot_ms_t replied_boot_ms; /* When a synchronized peer last replied; 0 if none has. */
    boot_ms_t drawn_boot_ms;   /* When a round last chose a random peer instead of `source`. */
    bool is_full;              /* A peer's record was rejected because of a limit. */
};

/* See replication/archive.c. */
struct archive {
    uint64_t source;        /* The node whose archive is being copied; 0 if none. */
    uint64_t hash_before;   /* The hash of this node's archive when the copy began. */
    boot_ms_t next_boot_ms; /* Earliest time to copy a peer's archive again. */
    uint64_t pause_ms;
    bool caught_up;        /* The archive has matched a peer's at least once since startup. */
    size_t reported_count; /* The last reported number of set-aside objects. */
};

struct core {
    struct core_config config;
    uint64_t node;
    struct member_table *members;
    struct gossip *gossip;
    struct gossip_heard *heard; /* Recently received records. */
    struct gossip *batch_queue; /* This node's writes that wait for the next batch. */
    struct batches *batches;
    struct store *store;
    struct control *control;
    struct control_output control_output; /* Only for use during a step. */
    struct alerts *alerts;
    struct certificates *certificates;
    struct gateways *gateways;
    struct submissions submissions;
    struct registers *registers;
    struct services *services;
    /* Readers were notified of a Service change and have not read it yet. */
    bool services_notified;
    boot_ms_t services_due_boot_ms; /* When to notify them; BOOT_MS_NEVER if nothing has changed. */
    struct register_member *voter_candidates; /* Scratch space for registers/voters.c. */
    size_t voter_candidates_capacity;
    bool has_voter_notice; /* `core_voter_notice` is in the log. */
    struct capacity capacity;
    struct prng prng;
    struct wire_arena arena;
    struct member_output member_output;
    struct instant now;
    struct effects *effects; /* The effects of the current step. */

    uint64_t persist_sequence;
    uint64_t persisted_sequence;
    uint64_t controller_write_sequence; /* Of the last object that a controller wrote. */
    boot_ms_t disk_moved_boot_ms;       /* When the disk was last idle or completed a write. */
    uint64_t commit_took_ms;            /* Duration of the last one. */
    struct pending_reply *replies;
    size_t replies_count, replies_capacity;
    struct ack *acks; /* Replies that wait for other nodes' disks. */
    size_t acks_count, acks_capacity;
    /* Writes that wait for a version that their client has seen but this node lacks. */
    struct deferred_write *deferred_write;
    size_t deferred_count, deferred_capacity;
    struct pod_deletion *pod_deletions; /* Replies that wait for a pod's node. */
    size_t pod_deletions_count, pod_deletions_capacity;
    struct commits *commits; /* Writes that wait for their coordinator (writes/commits.h). */
    struct datagram_outbox outbox;
    bool releasing; /* Deferred writes are being retried. */
    /* Write confirmations that this node owes to other nodes. */
    struct confirmation *confirmations;
    size_t confirmations_count, confirmations_capacity;
    struct withdrawal *withdrawals; /* At most one per local pod. */
    size_t withdrawals_count, withdrawals_capacity;
    struct withdrawal_query *withdrawal_queries; /* Those that wait for EVENT_ROUTED. */
    size_t withdrawal_queries_count, withdrawal_queries_capacity;
    uint64_t routing_sequence, routed_sequence;
    bool reports_routing; /* The driver sends EVENT_ROUTED. */
    uint64_t uids_count;

    uint64_t records_learned; /* Counts the records from peers that changed the digest. */
    uint32_t spread_left; /* How many more records of the current message may be gossiped onward. */
    bool takes_write;     /* The current record was written by a client of this node. */
    bool in_controller_write; /* It was written by a controller, which has not returned yet. */
    /* The peer that is the source of the current bulk transfer (proto/state.md 6.8). */
    uint64_t sync_source;
    boot_ms_t sync_source_until_boot_ms;
    /* A node that sent a record from a newer generation than membership knows; 0 if none. */
    uint64_t newer_generation;

    struct clock clock;
    boot_ms_t clone_seen_boot_ms; /* When a clone last tried to start (cluster/clones.c), or 0. */
    struct core_clocks clocks;

    struct digest_seen *digests; /* One per member, sorted by node ID. */
    size_t digests_count, digests_capacity;

    struct resumable *resumables;
    size_t resumables_count, resumables_capacity;
    struct resumable **stored_pods; /* Those that are not slot histories, sorted by pod UID. */
    size_t stored_pods_count;
    bool skips_gossip; /* Local changes are left to anti-entropy. */

    struct floating_report floating;
    boot_ms_t reallocate_boot_ms;               /* When `floating_reallocate` is due. */
    bool status_unpublished;                    /* `problems` or `floating` has changed. */
    char pressure[CORE_PRESSURE_BYTES_MAX + 1]; /* Why this node accepts no pods; "" if it does. */
    /* Why local pods cannot reach other nodes; "" if they can. */
    char network_problem[CORE_PRESSURE_BYTES_MAX + 1];
    /* Describes a route that overlaps the cluster's subnets; "" if none does. */
    char overlap[CORE_PRESSURE_BYTES_MAX + 1];
    bool started, adoption_done, synced, differs, alone_at_start, leaving, could_heal;
    /* This node started without known members and has not yet synchronized with the cluster that it
     * joins. */
    bool is_joining;
    bool members_changed;    /* Membership changed, so the controllers must be notified. */
    bool candidates_stale;   /* `candidates` must be rebuilt, even at the same revision. */
    boot_ms_t query_boot_ms; /* The earliest time to ask for unknown nodes between rounds. */
    uint32_t early_queries_count;
    bool unknown_nodes_stale; /* The store may have records of nodes that membership does not know.
                               */
    boot_ms_t start_boot_ms;
    boot_ms_t sync_boot_ms; /* When the next anti-entropy round is due. */
    bool digest_waits;      /* A digest is waiting to piggyback on a packet. */
    /* Extra anti-entropy rounds left after this process was paused. One is not enough, because
     * peers may have missed the same updates. */
    uint32_t rounds_behind;
    uint64_t gaps_seen;               /* The last value of `member_gaps`. */
    boot_ms_t first_exchange_boot_ms; /* BOOT_MS_NEVER before the first exchange. */
    /* When to announce that the assignments are complete; BOOT_MS_NEVER if not pending. */
    boot_ms_t assignments_complete_boot_ms;
    bool assignments_complete;

    uint64_t candidates_revision;      /* The `member_revision` that `candidates` reflects. */
    struct control_member *candidates; /* Cached placement candidates. */
    size_t candidates_count, candidates_capacity;
    /* Members that have neither left nor been banned. Refreshed with `candidates`. */
    size_t expected_count;
    struct sole_voter sole_voter;
    boot_ms_t majority_check_boot_ms; /* When `strong_timer` next checks for a lost majority. */
    bool repelled;                    /* Some placement candidate has a NoExecute taint. */
    size_t unknown_count; /* Members known from before the restart that have not responded yet. */

    struct buf devices; /* The capacity that the agent reported, as encoded `wire_resources`. */
    bool resources_due; /* Clients have changed the extended resources of this node. */
    struct problems problems;
    struct bootstrap bootstrap;
    struct keys keys;
    struct quarantines quarantines;
    /* Versions that crashed this node (culprits) and may have no quarantine record yet. */
    struct quarantines unrecorded;
    /* The disk sequence number at which the quarantine records for this node's crashes are
     * durable. */
    uint64_t culprits_sequence;
    boot_ms_t quarantine_due_boot_ms;
    struct evictions evictions;
    struct bans bans;
    struct outdated outdated;
    /* The `member_revision` to which the removals were last applied; 0 after one has changed. */
    uint64_t removals_revision;
    struct archive archive;
    bool is_banned; /* This node is banned. */
    struct node_health health;
    struct leave leave;
    struct shutdown shutdown;
    struct core_stats stats;
};

/* ---- cluster_controllers.c */
void cluster_controllers_init(struct core *core);
void cluster_controllers_fini(struct core *core);
/* Runs the controllers that are due. */
void cluster_controllers_run(struct core *core);
boot_ms_t cluster_controllers_deadline(const struct core *core);

/* ---- writes/submissions.c */
#define SUBMISSION_ID_BASE ((uint64_t)INT64_MAX) /* Their request IDs are above it. */
void submissions_send(struct core *core);
/* Takes the controllers' replies out of the step's effects, which start at index `first`. */
void submissions_settle(struct core *core, size_t first);
boot_ms_t submissions_deadline(const struct core *core);
void submissions_fini(struct core *core);

/* ---- replication/broadcast.c */
void broadcast_flush(struct core *core); /* Sends pending gossip if it is due. */

/* ---- replication/relay.c */
void relay_flush(struct core *core); /* Sends the batches, hints and queries that are due. */
/* Sends a batch to the members in its range, if it has one. */
void relay_forward(struct core *core, const struct wire_batch *batch);
void relay_take_hint(struct core *core, uint64_t node, const struct wire_batch_hint *hint);
void relay_take_query(struct core *core, uint64_t node, const struct wire_batch_query *query);

/* ---- cluster/floating.c */
void floating_reallocate(struct core *core);
void floating_take_report(struct core *core, const struct floating_report *report);

/* ---- cluster/evictions.c */
void evictions_note(struct core *core, const struct eviction *eviction);

/* ---- cluster/leave.c */
void leaving_begin(struct core *core, const struct core_request *request);
void leaving_tick(struct core *core); /* Runs after each step once leaving has begun. */
boot_ms_t leaving_deadline(const struct core *core);

/* ---- cluster/health.c */
void node_health_note_problems(struct core *core);
void node_health_settle(struct core *core);

/* ---- cluster/shutdown.c */
void shutdown_begin(struct core *core);
void shutdown_tick(struct core *core);
boot_ms_t shutdown_deadline(const struct core *core);

/* ---- records/records.c */
/* Propagates a store change to the disk, peers, readers and controllers. */
void record_changed(struct core *core, const struct store_change *change);
/* Applies a received record. Returns its key hash if further copies can be ignored, else 0. */
uint64_t records_apply(struct core *core, const struct wire_message *message, struct buf *response);
/* Merges a version that this node accepts as its coordinator, and broadcasts it as its own. */
void records_commit(struct core *core, const struct wire_object *record);
void records_publish_status(struct core *core);
void records_announce_complete(struct core *core);
/* Implements `control_output.publish_status`. */

/* ---- problems.c */
/* Sets a problem, or clears it if `message` is NULL or empty. Returns true if anything changed; the
 * change is published at the end of the step. */
bool problems_set(struct core *core, const char *reason, enum problem_level level,
                  const char *message);
/* Fills the list for a node status, errors first, and returns its length. */
size_t problems_publish(struct core *core,
                        struct wire_problem ret_list[static WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX]);

/* ---- records/notify.c */
void notify_change(struct core *core, const struct store_change *change);
/* Implements `control_output.await_assignment`. */
void notify_await_assignment(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                             bool awaited);
/* Notifies readers that a node's assignments up to `generation_max` were removed. O(assignments of
 * the node). */
void notify_assignments_of(struct core *core, uint64_t node, uint64_t generation_max);
/* Notifies them that its assignments may have changed visibility. `lost_generation` is the one that
 * has just become stale, or 0. */
void notify_staleness(struct core *core, uint64_t node, uint64_t lost_generation);
/* Encodes a node ID as a big-endian key, as the member table does. */
struct bytes node_key(uint64_t node, uint8_t key[static 8]);
bool is_workload(const struct store_object *object); /* Returns false if `object` is NULL. */
/* Notifies the controllers and Services that the object has changed. */
void records_mark_object(struct core *core, const char *key);
void records_mark_node(struct core *core, uint64_t node);
/* Appends the object's wire record to `payload`. */
void object_encode(const struct store_object *object, struct buf *payload);

/* ---- cluster/membership.c */
struct member_table *swim_new_table(const struct core_config *config, struct instant now);
void swim_start(struct core *core);
/* Changes the address at which peers reach this node. */
void swim_moved(struct core *core, const struct address *address);
void swim_pod_subnet(struct core *core, struct bytes subnet);
void swim_flush(struct core *core);
/* Replaces and announces this node's member record. */
void swim_update_self(struct core *core, const struct wire_member *record);

/* ---- replication/bootstrap.c */
/* Notes a record that is read from the disk. */
void bootstrap_restore(struct core *core, enum effect_table table, struct bytes key);
void bootstrap_start(struct core *core);
/* Returns false if the digest must be ignored. */
bool bootstrap_take_digest(struct core *core, uint64_t node, const struct wire_digest *digest);
/* Returns the peer for this anti-entropy round, or 0 for any peer. Reports a problem if
 * bootstrapping takes long. */
uint64_t bootstrap_next_peer(struct core *core);

/* ---- replication/anti_entropy.c */
void rounds_sync_with(struct core *core, uint64_t node);
/* Marks this node as synchronized after a timeout, or if it has no peers. */
void rounds_assume_synced(struct core *core);
void rounds_due(struct core *core);
boot_ms_t rounds_deadline(const struct core *core);

/* ---- registers/registers.c */
struct registers *strong_new(const struct core_config *config);
bool strong_restore(struct core *core, struct bytes key, struct bytes payload);
void strong_start(struct core *core);
bool strong_receive(struct core *core, uint64_t node, const struct wire_message *message);
void strong_request(struct core *core, const struct core_request *request);
/* Implements `control_output.write_register`. */
void strong_write(void *context, const struct control_register_write *write);
void strong_lease(struct core *core, const struct control_lease_request *request);
/* Advances the handover of this node's vote. Returns true once the voters have confirmed a roster
 * without it. Until then, call this again at `leave.check_boot_ms`. */
bool strong_hand_over(struct core *core);
void strong_persisted(struct core *core);
/* Returns true if a majority of the voters has been reachable for a few seconds. */
bool strong_has_majority(const struct core *core);
/* The same, but also counts voters that have only just returned. */
bool strong_sees_majority(const struct core *core);
/* See `control_view.voter_lineage`. */
uint64_t strong_voter_lineage(const struct core *core);
void strong_timer(struct core *core);
/* ---- keys/distribution.c */
int keys_restore(struct core *core, struct bytes payload, struct error *error);
void keys_persisted(struct core *core);
/* Merges a peer's key ring. Returns false if this node rejects the ring. */
bool keys_take(struct core *core, uint64_t node, const struct wire_key_ring *theirs);
bool keys_requested(struct core *core, uint64_t node, const struct address *address);
/* Records that a packet from `node` was sealed with this key. */
void keys_note_peer_key(struct core *core, uint64_t node, uint8_t key_id);
void keys_members_changed(struct core *core);
void keys_tick(struct core *core);
boot_ms_t keys_deadline(const struct core *core);
/* Persists the changed ring and sends it to peers. */
void keys_ring_changed(struct core *core);

/* ---- keys/rotation.c */
/* Handles CORE_KEY_INSTALL, CORE_KEY_USE and CORE_KEY_REMOVE. */
int keys_change(struct core *core, const struct core_request *request, struct error *error);

/* ---- records/quarantine.c */
bool quarantine_is_record(const char *key);
/* Hides the objects that have a quarantine record or crashed this node. Runs at startup and when a
 * record changes. */
void quarantine_apply(struct core *core);
/* Writes quarantine records for objects that crashed this node, and deletes expired records. Cheap,
 * except once an hour. */
void quarantine_tick(struct core *core);
bool quarantine_allows_controller(const struct core *core, const struct control_write *write);

/* ---- replication/archive.c */
void archive_take_digest(struct core *core, uint64_t node, const struct address *address,
                         const struct wire_digest *digest);
/* Returns true if this node has copied a peer's archive since startup, or does not need this
 * peer's. */
bool archive_is_caught_up(const struct core *core, const struct wire_digest *digest);
/* Returns true while archive work is pending that may reveal local objects as deleted. */
bool archive_is_busy(const struct core *core);
/* Handles an archive_query, archive_page or deleted_serials message. */
void archive_take(struct core *core, uint64_t node, const struct address *address,
                  const struct wire_message *message);
void archive_settle(struct core *core);
boot_ms_t archive_deadline(const struct core *core);

/* ---- cluster/bans.c */
/* Expels the banned nodes, if the list has changed. */
void bans_settle(struct core *core);
/* Returns true, and counts the message, if it is a banned node's record and must be dropped. */
bool bans_should_drop(struct core *core, const struct wire_message *message);

/* ---- cluster/outdated.c */
/* Returns true if the packet must be dropped, because its sender is too old for the objects. */
bool outdated_rejects(struct core *core, const struct event *event);
void outdated_settle(struct core *core);
boot_ms_t outdated_deadline(const struct core *core);

/* ---- cluster/removals.c */
/* Applies the removals. O(1) unless a removal or a member has changed, and then O(removals). */
void removals_settle(struct core *core);

/* ---- receive.c */
void receive_payload(struct core *core, const struct event *event);

/* ---- replication/digests.c */
/* Records whether a member's digest matched. Ignores non-members. O(log n), or O(n) for a new
 * member. */
void digests_note(struct core *core, uint64_t node, bool equal);
void digests_forget(struct core *core, uint64_t node);
void digests_seen(const struct core *core, uint64_t node, boot_ms_t *ret_equal_boot_ms,
                  boot_ms_t *ret_differs_boot_ms);

/* ---- trace.c: message tracing in steps with `traces_messages` */
void protocol_trace_event(struct core *core, const struct event *event);
/* Traces the step's effects, starting at index `first`. */
void protocol_trace_effects(struct core *core, size_t first);

/* ---- writes/requests.c */
void request_take(struct core *core, const struct core_request *request);

/* ---- writes/volume_requests.c */
void volume_requests_take(struct core *core, const struct core_request *request);
void volume_requests_settle(struct core *core);

/* ---- writes/pod_deletions.c */
/* Makes the reply wait, if the request is a client's deletion of a pod that has a node. */
void pod_deletions_add(struct core *core, const struct core_request *request, bool has_object);
/* Takes such replies out of the effects from index `first` on, and adds those that are due. */
void pod_deletions_settle(struct core *core, size_t first);
boot_ms_t pod_deletions_deadline(const struct core *core);
void pod_deletions_fini(struct core *core);

/* ---- writes/deferred.c: writes based on a version that has not arrived yet */
/* Defers the request if it depends on a version that has not arrived, and then returns true.
 * `current` is the stored object, or NULL. */
bool deferred_take(struct core *core, const struct core_request *request,
                   const struct store_object *current);
/* Returns true if a deferred write in the namespace has `charges_quota`. */
bool deferred_charges_quota(const struct core *core, const char *namespace_name);
void deferred_settle(struct core *core);
boot_ms_t deferred_deadline(const struct core *core);
void deferred_fini(struct core *core);

/* ---- replication/endpoint_withdrawal.c: removing terminating pods from the endpoints on all nodes
 */
/* Implements `control_output.withdraw`. */
void withdrawals_begin(void *context, const uint8_t pod_uid[static 16], boot_ms_t until_boot_ms);
/* Queries members, and notifies the controllers once all have confirmed. Runs after every step. */
void withdrawals_settle(struct core *core);
boot_ms_t withdrawals_deadline(const struct core *core);
void withdrawals_routed(struct core *core, uint64_t sequence);
void withdrawals_take_query(struct core *core, uint64_t node, const struct wire_withdraw *query);
void withdrawals_take_response(struct core *core, uint64_t node,
                               const struct wire_withdrawn *response);

/* ---- cluster/clones.c: agents that are about to start as an existing node (proto/gossip.md 4.9)
 */
void clones_respond(struct core *core, const struct wire_identity_query *query,
                    struct buf *response);
void clones_tick(struct core *core);

/* ---- replication/clock_samples.c, replication/clock_choice.c: the time that this node uses
 * (proto/state.md 2) */
/* Chooses the time to use, from the peers' clock samples and the system clock. */
void clock_choose(struct core *core);
void clocks_start(struct core *core);
/* Queries peers and handles timeouts. Runs in every step, after its event is handled. */
void clocks_tick(struct core *core);
boot_ms_t clocks_deadline(const struct core *core);
/* Appends a clock query to a packet for a random member, if one is due. */
void clocks_put_query(struct core *core, struct buf *packet);
/* A `member_filter` that selects members whose clock is unknown. `context` is the core. */
bool clocks_unknown(void *context, const struct member_view *view);
bool clocks_query_due(const struct core *core);
void clocks_respond(struct core *core, uint64_t node, const struct address *address,
                    const struct wire_clock_query *query);
void clocks_take(struct core *core, uint64_t node, const struct wire_clock *clock);
/* Detects changes of the system clock and corrects `core->now`. Runs before every step. */
void clocks_observe(struct core *core);

/* ---- writes/acks.c: writes that are acknowledged once other nodes have them on disk
 * (proto/state.md 9) */
bool acks_full(const struct core *core);
/* Takes ownership of `payload`, the reply. `record` is the object message that peers must store.
 * `is_decided` means that it is known to have been written in a term (proto/commits.md 8). */
void acks_add(struct core *core, const struct core_request *request, struct buf *payload,
              const struct buf *record, bool is_decided);
/* Sends due queries and replies, and handles timeouts. Runs after every step. */
/* Omits the query to `node` if the request needs only its memory. The caller must hold back the
 * reply until that node has the write. */
void acks_skip_query(struct core *core, uint64_t request, uint64_t node);
void acks_settle(struct core *core);
boot_ms_t acks_deadline(const struct core *core);
void acks_take_query(struct core *core, uint64_t node, const struct wire_stored_query *query);
void acks_take_stored(struct core *core, uint64_t node, const struct wire_stored *stored);
void acks_validate(const struct core *core);
void acks_fini(struct core *core);

/* ---- cluster/resources.c */
void resources_note_devices(struct core *core, const struct wire_resources *capacity);
/* Updates the allocator and the member record if the extended resources have changed. */
void resources_publish(struct core *core);
void swim_set_metadata(struct core *core, struct bytes encoded);

/* ---- members/peers.c */
struct address swim_address_of(const struct wire_address *address);
/* Gets the member's address. Returns false if the member is unknown. */
bool swim_address(const struct core *core, uint64_t node, struct address *ret_address);
/* Returns true if another member has the name and address of `down` and has been alive for
 * `alive_ms`. In that case `down` was replaced and will not return. O(members). */
bool swim_has_successor(const struct core *core, const struct member_view *down, uint64_t alive_ms);
/* Returns true once this node has stopped waiting for the members it knew before its restart. */
bool swim_start_hold_over(const struct core *core);
bool swim_may_heal(const struct core *core);
/* Returns when this node stops waiting for the members it knew before its restart; BOOT_MS_NEVER if
 * it is not waiting. */
boot_ms_t swim_hold_deadline(const struct core *core);
/* Sends a payload as a datagram if it fits, else over a stream. Does nothing for this node or an
 * unknown one. */
void send_to_node(struct core *core, uint64_t node, struct bytes payload);
/* `record` may be NULL, which yields false. */
bool leaving_is_announced(const struct wire_member *record);
bool is_leaving_taint(const struct wire_taint *taint);
/* Requests the records under `key_hash` from a few peers, including `first` unless it is 0. */
void fetch_from_peers(struct core *core, uint64_t key_hash, uint64_t first);
/* Returns true if writes belong in `core.batch_queue`. */
bool relay_is_enabled(const struct core *core);
static inline bool is_live_status(enum member_status status)
{
    return status == MEMBER_ALIVE || status == MEMBER_SUSPECT;
}
const char *own_status_key(const struct core *core, char text[static MODEL_KEY_TEXT_BYTES_MAX]);

/* ---- members/candidates.c */
void swim_refresh_candidates(struct core *core);
/* Refreshes only the candidate whose status changed. */
void swim_refresh_candidate(struct core *core, uint64_t node);
/* Asserts that the refreshed candidates match the member table and the store. */
void swim_validate_candidates(const struct core *core);

/* ---- members/exclusions.c */
/* Parses a key that consists of `prefix` and a node ID in 16 hex digits. Returns 0 for others. */
uint64_t node_of_key(const char *key, const char *prefix);
/* Returns true if the node has a removal object. */
bool removals_lists(const struct core *core, uint64_t node);
/* Makes the UID that marks a ban as the notice to one run of an outdated agent. */
void notice_uid(uint64_t generation, uint32_t salt, uint8_t ret_uid[static 16]);
bool ban_is_notice(const struct store_object *ban);
/* Rebuilds the ban list after a ban object has changed, and makes `bans_settle` due. */
void bans_load(struct core *core);

/* ---- controllers.c */
struct control_view control_view_of(struct core *core);
/* For queries. Each step leaves the candidates up to date. */
struct control_view control_view_between_steps(const struct core *core);
struct control_output control_output_of(struct core *core);

/* ---- records/finalizers.c */
/* Applies finalizer rules to a write. While finalizers remain, a deletion only marks the object,
 * and later writes keep the mark. The write that removes the last finalizer deletes it. `write` may
 * point into `body` afterward. */
int deletion_apply_finalizers(const struct core *core, const struct store_object *current,
                              bool foreground, struct store_request *write, struct buf *body,
                              struct error *error);

/* ---- writes/set_aside.c */
/* Handles a request about set-aside objects. Returns false for any other request. */
bool archive_take_request(struct core *core, const struct core_request *request);

/* ---- writes/local_write.c */
void request_reply_error(struct core *core, uint64_t request, const struct error *error);
bool request_queue_is_full(const struct core *core, const struct core_request *request,
                           struct error *error);
/* Fails like the write would for a feature that some member lacks, without asking other nodes. */
int request_check_features(const struct core *core, const struct core_request *request,
                           struct error *error);
/* Replies once all writes so far are durable. Takes ownership of `payload`. */
void reply_when_durable(struct core *core, uint64_t request, struct buf *payload);
struct pod_search {
    struct bytes name;
    bool found;
    bool is_of_workload; /* It is not a standalone Pod. */
    uint64_t node;
    uint8_t pod_uid[16];
};
/* Finds the pod with the key "pods/NAMESPACE/NAME" on any node. */
bool request_find_pod(const struct core *core, const struct core_request *request,
                      struct pod_search *ret_search);
/* Asks the pod's node to stop the pod. `record`, if not empty, is sent ahead of the request. */
void request_stop_pod(struct core *core, const struct pod_search *pod,
                      const struct core_request *request, struct bytes record);
/* Records the deletion of a pod whose slot waits for its node. Returns false on failure. */
bool request_evict_awaited(struct core *core, const struct pod_search *pod);
bool request_evict_pod(struct core *core, const struct core_request *request);
void replies_release(struct core *core);

#endif
