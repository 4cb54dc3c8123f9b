/* Schedules anti-entropy rounds, picks their peers, and decides when this node is synchronized
 * (proto/state.md 6).
 *
 * Gossip may miss a node, and a node that was away has missed everything. In each *round*, this
 * node therefore sends a *digest*, a hash of its records, to one peer. If the peer's digest
 * differs, the two find and exchange the records in which they differ (transfers.c). Rounds are
 * frequent while digests differ. While they match, the digest only travels along with a ping or an
 * ack. */
#include "base/bytes.h"
#include "base/minmax.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/replication/replication.h"

/* Maximum queries per round about nodes or generations that have records in the store but are
 * unknown to membership. These died before this node joined, and their assignments stay valid until
 * their member record arrives. */
#define UNKNOWN_NODES_QUERIED_MAX 8
/* In an overloaded cluster, batches arrive late (gossip/batches.h). Digests then differ by records
 * that are already on their way, and exchanging those would add to the load. Rounds are therefore
 * at least this many times the lag of batches apart. */
#define LAGS_PER_PERIOD 16
/* How often in a row a node asks for unknown nodes between rounds. */
#define EARLY_QUERIES_MAX 5

struct unknown_nodes {
    const struct core *core;
    struct buf *queries;
    size_t count;
};

static bool query_unknown_node(void *context, uint64_t node, uint64_t generation)
{
    struct unknown_nodes *unknown_nodes = context;
    struct member_view view;
    if (member_find(unknown_nodes->core->members, node, &view) &&
        view.record->generation >= generation)
        return true;
    const struct wire_member_query query = {.node = node};
    wire_put_member_query(unknown_nodes->queries, &query);
    return ++unknown_nodes->count < UNKNOWN_NODES_QUERIED_MAX;
}

/* Appends a query for each node that has records but is not a known member. O(n) if
 * `unknown_nodes_stale` is set, else O(1). */
static bool query_for_unknown_nodes(struct core *core, struct buf *queries)
{
    struct unknown_nodes unknown_nodes = {.core = core, .queries = queries};
    if (core->unknown_nodes_stale)
        store_each_node(core->store, query_unknown_node, &unknown_nodes);
    core->unknown_nodes_stale = unknown_nodes.count > 0;
    return unknown_nodes.count > 0;
}

static bool has_unknown_nodes(struct core *core)
{
    buf_auto_t queries = BUF_INIT;
    return query_for_unknown_nodes(core, &queries) || core->newer_generation != 0;
}

void rounds_sync_with(struct core *core, uint64_t node)
{
    struct address address;
    buf_auto_t digest = BUF_INIT;
    if (!swim_address(core, node, &address))
        return;
    store_put_digest(core->store, !core->synced || damage_abstains(core), &digest);
    (void)query_for_unknown_nodes(core, &digest);
    if (core->newer_generation != 0)
        wire_put_member_query(&digest, &(struct wire_member_query){.node = core->newer_generation});
    core->newer_generation = 0;
    clocks_put_query(core, &digest);
    path_send(core, node, &address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&digest));
    if (core->first_exchange_boot_ms == BOOT_MS_NEVER)
        core->first_exchange_boot_ms = core->now.boot_ms;
}

/* A node normally counts as synchronized once its digest matches a peer's. Under constant writes
 * that may never happen, so it also does after `SYNC_ASSUMED_MS` of exchanges, provided that
 * streams work and no transfer is in progress. A node that has no live peer counts as synchronized
 * once it has stopped waiting for them. Neither applies to the first synchronization of a new node
 * (initial_sync.c). */
void rounds_assume_synced(struct core *core)
{
    if ((core->synced && !core->is_joining) || core->bootstrap.pending)
        return;
    bool long_enough = core->first_exchange_boot_ms != BOOT_MS_NEVER &&
                       core->now.boot_ms >= core->first_exchange_boot_ms + SYNC_ASSUMED_MS &&
                       !archive_is_busy(core) && core->transfer.source == 0 &&
                       !core->transfer.is_behind && paths_have_heard_stream(core) &&
                       member_live_count(core->members) > 1;
    swim_refresh_candidates(core);
    const bool are_all_absent = core->absences.has_all_peers && core->unknown_count == 0;
    const bool nobody =
        member_live_count(core->members) <= 1 && (are_all_absent || swim_start_hold_over(core));
    core->side.lacks_assignments |= nobody && !core->synced && !are_all_absent;
    if (long_enough || nobody)
        core->synced = true;
    if (long_enough)
        core->is_joining = false;
}

/* Returns the anti-entropy period. It is long in an update storm, because digests never match then
 * and comparing is costly. Rounds do not stop entirely, because hints fail for about one record in
 * ten thousand. */
static uint64_t sync_period_ms(const struct core *core)
{
    if (core->transfer.source != 0)
        return SYNC_STORM_PERIOD_MS; /* During a transfer, rounds only query clocks and members. */
    uint64_t lagging_ms = LAGS_PER_PERIOD * batches_lag_ms(core->batches, core->now.boot_ms);
    if (core->synced && core->rounds_behind == 0 && lagging_ms > SYNC_PERIOD_MS)
        return lagging_ms;
    if (core->synced && core->rounds_behind == 0 && gossip_in_storm(core->gossip, core->now))
        return SYNC_STORM_PERIOD_MS;
    bool equal = core->synced && !core->differs && core->rounds_behind == 0;
    return equal ? SYNC_PERIOD_MS : SYNC_FAST_PERIOD_MS;
}

void rounds_hurry(struct core *core)
{
    core->differs = true;
    core->sync_boot_ms = min_u64(core->sync_boot_ms, core->now.boot_ms + SYNC_FAST_PERIOD_MS);
}

/* Schedules extra rounds after this process was paused and missed gossip. */
static void note_gap(struct core *core)
{
    uint64_t gaps = member_gaps(core->members);
    if (gaps == core->gaps_seen)
        return;
    core->gaps_seen = gaps;
    core->rounds_behind = SYNC_GAP_ROUNDS;
    core->sync_boot_ms = core->now.boot_ms;
}

/* Requests the member records of nodes that have records in the store but are unknown to
 * membership. Such a node may be long dead, but its pods count as running until this node learns
 * that. The request therefore does not wait for the next round, unless several in a row have not
 * helped. */
static void query_between_rounds(struct core *core)
{
    struct member_view targets[MEMBER_PICK_MAX];
    buf_auto_t queries = BUF_INIT;
    if (!core->unknown_nodes_stale)
        core->early_queries_count = 0;
    if (!core->unknown_nodes_stale || !core->synced || core->now.boot_ms < core->query_boot_ms ||
        core->early_queries_count == EARLY_QUERIES_MAX)
        return;
    core->early_queries_count++;
    core->query_boot_ms = core->now.boot_ms + SYNC_FAST_PERIOD_MS;
    if (query_for_unknown_nodes(core, &queries) &&
        member_pick(core->members, 1, 0, NULL, NULL, targets) == 1)
        send_to_node(core, targets[0].node, bytes_of_buf(&queries));
}

void rounds_due(struct core *core)
{
    struct member_view targets[MEMBER_PICK_MAX];
    note_gap(core);
    query_between_rounds(core);
    uint64_t period_ms = sync_period_ms(core);
    uint64_t latest_boot_ms = core->now.boot_ms + period_ms + period_ms / 4;
    if (period_ms >= SYNC_STORM_PERIOD_MS && core->sync_boot_ms > latest_boot_ms)
        /* A storm has begun or the lag has shrunk, so bring the next round forward. */
        core->sync_boot_ms = latest_boot_ms;
    if (core->now.boot_ms < core->sync_boot_ms)
        return;
    core->differs = false;
    core->rounds_behind -= core->rounds_behind > 0;
    core->sync_boot_ms = core->now.boot_ms + prng_between(&core->prng, period_ms - period_ms / 4,
                                                          period_ms + period_ms / 4);
    const uint64_t voter = bootstrap_lacks_records(core) ? 0 : damage_next_peer(core);
    if (voter != 0) {
        rounds_sync_with(core, voter);
        rounds_hurry(core);
        return;
    }
    /* If the last round's digest is still waiting for a packet to piggyback on, send it
     * separately. */
    bool quiet = core->synced && period_ms == SYNC_PERIOD_MS && !core->digest_waits &&
                 !clocks_query_due(core) && !has_unknown_nodes(core);
    core->digest_waits = quiet;
    if (quiet)
        return;
    /* Use a single peer for both anti-entropy and the clock query. */
    bool clock = clocks_query_due(core);
    uint64_t source = bootstrap_next_peer(core);
    if (source != 0)
        rounds_sync_with(core, source);
    else if ((clock && member_pick(core->members, 1, 0, clocks_unknown, core, targets) == 1) ||
             member_pick(core->members, 1, 0, NULL, NULL, targets) == 1)
        rounds_sync_with(core, targets[0].node);
}

/* Returns when the next round needs a wakeup. A round that only piggybacks a digest needs none,
 * because even an idle agent wakes three times per second. */
boot_ms_t rounds_deadline(const struct core *core)
{
    bool rides = core->synced && core->transfer.source == 0 && !core->differs &&
                 core->rounds_behind == 0 && !core->digest_waits && !core->unknown_nodes_stale &&
                 core->newer_generation == 0 && !damage_abstains(core) &&
                 !gossip_in_storm(core->gossip, core->now);
    return rides ? BOOT_MS_NEVER : core->sync_boot_ms;
}
