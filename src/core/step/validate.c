/* The core's statistics, and the checks of its invariants. */
#include "base/assert.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/members.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

static void swim_stats(const struct core *core, struct core_stats *stats)
{
    struct member_stats member;
    struct gossip_stats gossip, batch_queue;
    member_stats(core->members, &member);
    gossip_stats(core->gossip, &gossip);
    gossip_stats(core->batch_queue, &batch_queue);
    stats->probes_sent = member.probes_sent;
    stats->probes_failed = member.probes_failed;
    stats->suspicions_raised = member.suspicions;
    stats->refutations = member.refutations;
    stats->deaths_declared = member.deaths;
    stats->records_forged = member.forgeries;
    stats->local_health = member.local_health;
    stats->members_unknown = (uint32_t)member.unknown_count;
    stats->members_alive = (uint32_t)member.alive_count;
    stats->members_suspect = (uint32_t)member.suspect_count;
    stats->members_dead = (uint32_t)member.dead_count;
    stats->members_left = (uint32_t)member.left_count;
    stats->members_hash = member.view_hash;
    stats->verifications = member.verifications;
    stats->restarts = member.restarts;
    stats->push_pulls = member.push_pulls;
    stats->stale_messages = member.stale_messages;
    stats->name_conflicts = member.conflicts;
    stats->gaps = member.gaps;
    stats->updates_system_queued = (uint32_t)gossip.updates_count[GOSSIP_SYSTEM];
    stats->updates_state_queued =
        (uint32_t)(gossip.updates_count[GOSSIP_STATE] + batch_queue.updates_count[GOSSIP_STATE]);
    stats->updates_bytes =
        gossip.bytes[GOSSIP_SYSTEM] + gossip.bytes[GOSSIP_STATE] + batch_queue.bytes[GOSSIP_STATE];
    stats->updates_accepted = gossip.queued + batch_queue.queued;
    stats->updates_sent = gossip.sent + batch_queue.sent;
    stats->updates_hinted = gossip.hinted;
    stats->updates_superseded = gossip.superseded + batch_queue.superseded;
    stats->updates_dropped = gossip.dropped + batch_queue.dropped;
    stats->holding = core->side.state == SIDE_MINORITY;
}

static void copy_store_stats(const struct core *core, struct core_stats *stats)
{
    struct store_stats store;
    store_stats(core->store, &store);
    stats->objects = store.objects;
    stats->assignments = store.assignments;
    stats->conflicts_lost = store.conflicts_lost;
    stats->declines = store.declines;
    stats->tombstones = store.tombstones_young + store.tombstones_old;
    stats->versions = store.versions;
    stats->records_bytes = store.encoded_bytes;
    stats->anti_entropy_rounds = store.exchanges;
    stats->anti_entropy_equal = store.exchanges_equal;
    stats->anti_entropy_repairs = store.records_sent;
    stats->digest_root = store.digest_root;
}

void core_stats(const struct core *core, struct core_stats *ret_stats)
{
    *ret_stats = core->stats;
    ret_stats->versions_ahead = core->clocks.versions_ahead;
    ret_stats->versions_ahead_rejected = core->clocks.versions_rejected;
    copy_store_stats(core, ret_stats);
    swim_stats(core, ret_stats);
    ret_stats->workload_reconciles = control_reconciles_count(core->control);
    ret_stats->writes_unpersisted = core->persist_sequence - core->persisted_sequence;
    ret_stats->replies_queued = core->replies_count;
}

void core_validate(struct core *core)
{
    struct control_view view = control_view_of(core);
    member_validate(core->members);
    swim_validate_candidates(core);
    gossip_validate(core->gossip);
    gossip_validate(core->batch_queue);
    batches_validate(core->batches);
    store_validate(core->store);
    control_validate(core->control, &view);
    registers_validate(core->registers);
    services_validate(core->services);
    if (core->keys.ring.count > 0)
        ring_validate(&core->keys.ring);
    ASSERT(core->persisted_sequence <= core->persist_sequence);
    ASSERT(core->replies_count <= REPLIES_MAX);
    for (size_t i = 0; i < core->replies_count; i++)
        ASSERT(core->replies[i].sequence > core->persisted_sequence &&
               core->replies[i].sequence <= core->persist_sequence);
    acks_validate(core);
    commits_validate(core);
}
