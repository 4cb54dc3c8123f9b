/* The core's state. Each part declares its functions in its own headers. */
#ifndef SHOAL_STEP_CORE_INTERNAL_H
#define SHOAL_STEP_CORE_INTERNAL_H

#include "base/prng.h"
#include "controllers/control.h"
#include "gossip/batches.h"
#include "gossip/duplicate_cache.h"
#include "gossip/gossip.h"
#include "membership/member.h"
#include "model/kind.h"
#include "model/node_health.h"
#include "register/register.h"
#include "service/refresh.h"
#include "shoal/core.h"
#include "shoal/floating.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "src/core/step/cluster/state.h"
#include "src/core/step/hooks.h"
#include "src/core/step/keys/ring.h"
#include "src/core/step/keys/state.h"
#include "src/core/step/members/absences.h"
#include "src/core/step/members/capacity.h"
#include "src/core/step/members/outbox.h"
#include "src/core/step/members/side.h"
#include "src/core/step/records/state.h"
#include "src/core/step/registers/roster_reset.h"
#include "src/core/step/registers/sole_voter.h"
#include "src/core/step/replication/state.h"
#include "src/core/step/writes/state.h"
#include "store/assignments.h"
#include "store/objects.h"
#include "store/quarantine.h"
#include "store/store.h"
#include "store/sync.h"

/* See problems.c. */
struct problems {
    struct core_problem *items;
    size_t count, capacity;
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
    void *feature_states[FEATURES_MAX];   /* In the order of `features_core`. */
    struct gateways *gateways;
    struct submissions submissions;
    struct registers *registers;
    struct services *services;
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
    struct commits *commits; /* Writes that wait for their coordinator (writes/commits.h). */
    struct datagram_outbox outbox;
    /* Write confirmations that this node owes to other nodes. */
    struct confirmation *confirmations;
    size_t confirmations_count, confirmations_capacity;
    uint64_t routing_sequence, routed_sequence;

    uint64_t records_learned; /* Counts the records from peers that changed the digest. */
    uint32_t spread_left; /* How many more records of the current message may be gossiped onward. */
    bool takes_write;     /* The current record was written by a client of this node. */
    bool in_controller_write; /* It was written by a controller, which has not returned yet. */
    /* A node that sent a record from a newer generation than membership knows; 0 if none. */
    uint64_t newer_generation;
    /* While the controllers are being told that a node was lost: that node, and the oldest
     * generation of its assignments that API readers could see until now. Otherwise `losing_node`
     * is 0. */
    uint64_t losing_node, losing_generation_min;

    struct clock clock;
    struct core_clocks clocks;

    bool skips_gossip; /* Local changes are left to anti-entropy. */

    struct floating_report floating;
    boot_ms_t reallocate_boot_ms;               /* When `floating_reallocate` is due. */
    bool status_unpublished;                    /* `problems` or `floating` has changed. */
    char pressure[CORE_PRESSURE_BYTES_MAX + 1]; /* Why this node accepts no pods; "" if it does. */
    bool started, adoption_done, synced, differs, alone_at_start, leaving, could_heal;
    /* This node started without known members and has not yet synchronized with the cluster that it
     * joins. */
    bool is_joining;
    bool members_changed; /* Membership changed, so the controllers must be notified. */
    /* The controllers have yet to be told of a change of the membership
     * (`notify_members_changed`). */
    bool controllers_lag;
    bool candidates_stale;    /* `candidates` must be rebuilt, even at the same revision. */
    bool unknown_nodes_stale; /* The store may have records of nodes that membership does not know.
                               */
    boot_ms_t start_boot_ms;
    boot_ms_t sync_boot_ms; /* When the next anti-entropy round is due. */
    bool digest_waits;      /* A digest is waiting to piggyback on a packet. */
    /* When to announce that the assignments are complete; BOOT_MS_NEVER if not pending. */
    boot_ms_t assignments_complete_boot_ms;

    uint64_t candidates_revision;      /* The `member_revision` that `candidates` reflects. */
    struct control_member *candidates; /* Cached placement candidates. */
    size_t candidates_count, candidates_capacity;
    /* The members for which `member_is_counted` holds, how many of them are permanent, and their
     * oldest schema. Refreshed with `candidates`, as is the number of live temporary members. */
    size_t expected_count, permanent_count, live_temporary_count;
    uint16_t oldest_schema;
    struct side side;
    struct absences absences;
    struct sole_voter sole_voter;
    struct pending_reset pending_reset;
    bool has_no_execute_taints; /* Some placement candidate has a NoExecute taint. */
    size_t unknown_count; /* Members that have not responded yet, or are only presumed dead. */

    bool resources_due; /* Clients have changed the extended resources of this node. */
    struct bootstrap bootstrap;
    struct damage damage;
    struct transfer_pace transfer;
    bool lacks_state; /* As in this node's status (proto/state.md 6.10). */
    struct bans bans;
    struct evictable_nodes evictable_nodes;
    /* The `member_revision` to which the removals were last applied; 0 after one has changed. */
    uint64_t removals_revision;
    bool is_banned; /* This node is banned. */
    struct node_health health;
    struct flapping flapping;
    struct leave leave;
    struct shutdown shutdown;
    struct core_stats stats;

    /* Private from here on: only one part may use each member (scripts/checks/owners). */

    /* ---- cluster/ */
    boot_ms_t clone_seen_boot_ms; /* When a clone last tried to start (cloned_disks.c), or 0. */
    struct buf devices; /* The capacity that the agent reported, as encoded `wire_resources`. */
    struct evictions evictions;
    struct outdated outdated;

    /* ---- keys/ */
    struct keys keys;

    /* ---- local_pods.c */
    struct resumable *resumables;
    size_t resumables_count, resumables_capacity;
    /* The elements of `resumables` that are not slot histories, sorted by pod UID. */
    struct resumable **stored_pods;
    size_t stored_pods_count;

    /* ---- members/ */
    struct capacity capacity;
    struct paths *paths;
    struct links *links;
    uint64_t *streamless; /* The nodes whose status has `lacks_streams`. */
    size_t streamless_count, streamless_capacity;

    /* ---- problems.c */
    struct problems problems;

    /* ---- queries.c */
    /* Readers were notified of a Service change and have not read it yet. */
    bool services_notified;

    /* ---- records/ */
    /* Why local pods cannot reach other nodes; "" if they can. */
    char network_problem[CORE_PRESSURE_BYTES_MAX + 1];
    /* Describes a route that overlaps the cluster's subnets; "" if none does. */
    char overlap[CORE_PRESSURE_BYTES_MAX + 1];
    bool assignments_complete;
    struct quarantines quarantines;
    /* Versions that crashed this node (culprits) and may have no quarantine record yet. */
    struct quarantines unrecorded;
    /* The disk sequence number at which the quarantine records for this node's crashes are
     * durable. */
    uint64_t culprits_sequence;
    boot_ms_t quarantine_due_boot_ms;

    /* ---- registers/ */
    struct register_member *voter_candidates; /* Scratch space for registers/voters.c. */
    size_t voter_candidates_capacity;
    bool has_voter_notice;            /* `core_voter_notice` is in the log. */
    boot_ms_t majority_check_boot_ms; /* When `strong_timer` next checks for a lost majority. */

    /* ---- replication/ */
    boot_ms_t services_due_boot_ms; /* When to report changed Services, or BOOT_MS_NEVER. */
    struct withdrawal *withdrawals; /* At most one per local pod. */
    size_t withdrawals_count, withdrawals_capacity;
    struct withdrawal_query *withdrawal_queries; /* The queries that wait for EVENT_ROUTED. */
    size_t withdrawal_queries_count, withdrawal_queries_capacity;
    bool reports_routing;        /* The driver sends EVENT_ROUTED. */
    struct digest_seen *digests; /* One per member, sorted by node ID. */
    size_t digests_count, digests_capacity;
    boot_ms_t query_boot_ms; /* The earliest time to ask for unknown nodes between rounds. */
    uint32_t early_queries_count;
    /* Extra anti-entropy rounds left after this process was paused. One is not enough, because
     * peers may have missed the same updates. */
    uint32_t rounds_behind;
    uint64_t gaps_seen;               /* The last value of `member_gaps`. */
    boot_ms_t first_exchange_boot_ms; /* BOOT_MS_NEVER before the first exchange. */
    struct archive archive;

    /* ---- writes/ */
    /* Writes that wait for a version that their client has seen but this node lacks. */
    struct deferred_write *deferred_write;
    size_t deferred_count, deferred_capacity;
    struct pod_deletion *pod_deletions; /* Replies that wait for a pod's node. */
    size_t pod_deletions_count, pod_deletions_capacity;
    bool releasing; /* Deferred writes are being retried. */
    uint64_t uids_count;
};

#endif
