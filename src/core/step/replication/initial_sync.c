/*
 * The first synchronization of a node that joins without any state (proto/state.md 10). Until it is
 * complete the node cannot tell an object that does not exist from one that has not arrived, so it
 * writes nothing and its controllers do not run.
 *
 * The disk records that the synchronization is pending, not that it is complete. State that an
 * earlier build wrote, or that was restored from a backup, therefore counts as synchronized.
 */
#include <string.h>

#include "base/bytes.h"
#include "shoal/durability.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/replication/replication.h"

/* How long a join may take before it is reported as a problem. */
#define REPORT_AFTER_MS 2000
/* How long a node keeps to one source, and how long a reply shows that a peer is reachable. It
 * spans many rounds, so that a bulk transfer or a lost datagram does not end it. */
#define SOURCE_MS   5000
#define ALL_BUCKETS UINT64_MAX

static_assert(STORE_BUCKETS_COUNT == 64, "one bit for each bucket");

static void persist_pending(struct core *core)
{
    static const uint8_t yes[] = {1};
    core->bootstrap.sequence = ++core->persist_sequence;
    effects_persist(core->effects, core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(CORE_UNSYNCHRONIZED_KEY),
                    (struct bytes){yes, core->bootstrap.pending ? sizeof(yes) : 0});
}

void bootstrap_restore(struct core *core, enum effect_table table, struct bytes key,
                       struct bytes payload)
{
    if (table != EFFECT_TABLE_META && table != EFFECT_TABLE_KEYS)
        core->bootstrap.has_state = true;
    if (table == EFFECT_TABLE_META && bytes_equal_string(key, CORE_UNSYNCHRONIZED_KEY)) {
        core->bootstrap.pending = core->lacks_state = true;
        archive_restore_cursor(core, payload);
    }
    if (table == EFFECT_TABLE_META && bytes_equal_string(key, CORE_LOST_OBJECTS_KEY)) {
        core->damage.has_lost_objects = true;
        core->damage.had_no_peers = bytes_equal_string(payload, CORE_LOST_ALONE);
    }
}

void bootstrap_start(struct core *core)
{
    bool joins = core->config.joining || core->config.seeds_count > 0;
    core->bootstrap.drawn_boot_ms = core->now.boot_ms;
    if (core->bootstrap.pending || core->bootstrap.has_state || !joins)
        return;
    core->bootstrap.pending = core->lacks_state = true;
    /* This write reaches the disk no later than the first replicated record. */
    persist_pending(core);
}

/* Compares a peer's digest during the first synchronization. Each bucket only has to match once,
 * because under constant writes they may never all match at the same time. */
void bootstrap_take_reply(struct core *core, uint64_t node, const struct wire_digest *digest)
{
    struct bootstrap *bootstrap = &core->bootstrap;
    if (!bootstrap->pending || peer_lacks_state(core, node))
        return;
    bootstrap->source = node;
    bootstrap->replied_boot_ms = core->now.boot_ms;
    /* Ignore buckets that match during a long first transfer, because they are outdated by its end.
     * Matches during later transfers must count, because under constant writes every transfer may
     * be long. */
    if (core->transfer.source != 0 && !core->transfer.was_completed &&
        core->now.boot_ms >= core->transfer.changed_boot_ms + SYNC_PERIOD_MS)
        return;
    bootstrap->equal_buckets |= digests_equal_buckets(core, digest);
    if (bootstrap->equal_buckets == ALL_BUCKETS && archive_is_caught_up(core, digest) &&
        damage_has_heard_live_voters(core)) {
        bootstrap->pending = false;
        core->synced = true;
        persist_pending(core);
        problems_set(core, CORE_PROBLEM_UNSYNCHRONIZED, PROBLEM_ERROR, NULL);
        if (core->damage.has_lost_objects)
            /* The agent has not updated its rules for Services while objects were missing. It may
             * now. */
            effects_services(core->effects);
    }
}

bool bootstrap_lacks_records(const struct core *core)
{
    return core->bootstrap.pending && core->bootstrap.equal_buckets != ALL_BUCKETS;
}

#define UNSYNCHRONIZED(why) "this node has not received the cluster's state since it joined: " why

const char *core_unsynchronized_message(const struct core *core)
{
    const struct bootstrap *bootstrap = &core->bootstrap;
    if (bootstrap->is_full)
        return UNSYNCHRONIZED("the state exceeds this node's limits; raise its --max-objects to "
                              "that of the other nodes, or delete objects");
    const bool is_unanswered = bootstrap->replied_boot_ms == 0 ||
                               core->now.boot_ms >= bootstrap->replied_boot_ms + SOURCE_MS;
    if (core_awaits_administrator(core))
        return "state.mdb was damaged, and may have lost a policy or a revocation. Only local root "
               "is served, and no pod changes. Repeat what is missing, stop the agent, run `shoal "
               "admin state repair --accept-loss`, and start it again";
    if (is_unanswered && core->damage.has_lost_objects)
        return "this node's state file was damaged, and no node that has the lost records "
               "responds. Its pods keep running. If there is no such node, stop its agent, run "
               "`shoal admin state repair --accept-loss`, and start it again";
    if (is_unanswered)
        return UNSYNCHRONIZED("no node that has the state responds; if this lasts, check that it "
                              "can reach a node that was in the cluster before");
    return UNSYNCHRONIZED("its peers respond, but the transfer has not finished; if this lasts, "
                          "run `shoal net check` on another node to test TCP and the MTU");
}

uint64_t bootstrap_next_peer(struct core *core)
{
    struct bootstrap *bootstrap = &core->bootstrap;
    uint64_t source = bootstrap->source;
    if (!bootstrap->pending)
        return 0;
    if (core->now.boot_ms >= core->start_boot_ms + REPORT_AFTER_MS)
        problems_set(core, CORE_PROBLEM_UNSYNCHRONIZED, PROBLEM_ERROR,
                     core_unsynchronized_message(core));
    bootstrap->source = 0;
    if (core->now.boot_ms < bootstrap->drawn_boot_ms + SOURCE_MS)
        return source;
    /* Use a random peer now and then, because this node's digest may never match that of its
     * source. The source may be at its limit of objects, or hold a record that this node
     * rejects. */
    bootstrap->drawn_boot_ms = core->now.boot_ms;
    return 0;
}

bool core_has_synchronized(const struct core *core)
{
    return !core->bootstrap.pending;
}
