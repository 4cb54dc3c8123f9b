/* A node's replica of the cluster state (proto/state.md, to which section numbers refer). This file
 * creates the store, and passes each record from a peer or the disk to the merge of its type
 * (`store_apply`).
 *
 * THE ALGORITHM
 *
 * The store is a state-based CRDT (Shapiro et al. 2011): a map of last-writer-wins registers, which
 * are unrelated to the linearizable ones of core/register. Each register keeps the largest record
 * that it has seen, in a total order. Taking a maximum is commutative, associative and idempotent,
 * so records may arrive in any order, by any route and any number of times. There are two tiers of
 * records:
 *
 * - T1 holds the API objects, which any node may write. Each UID of a key is a register. A
 *   tombstone is larger than every live version, and otherwise a hybrid logical clock decides
 *   (objects/object_merge.c, hlc.c).
 * - T2 holds what a node publishes about itself: assignments, declines and its status. Each has one
 *   writer, so that node's generation and sequence number decide (records/record_merge.c).
 *
 * Records spread as in Demers et al. (1987). Gossip delivers most of them quickly, and anti-entropy
 * repairs what gossip has missed, by comparing a digest with a random peer (sync/sync.c).
 *
 * INVARIANTS
 *
 * - The state depends only on the set of records that were merged. The exceptions are records that
 *   a node rejects at one of its limits, or for an implausible clock (3.3).
 * - A deleted object never returns, unless even the set of deleted serials overflows (7).
 * - An object is never removed because a peer lacks it. Only a tombstone proves a deletion.
 * - The digest depends only on the stored records. This node's clock and its opinion of which peers
 *   are alive never affect it. Nodes with the same records would otherwise keep finding differences
 *   that no exchange can repair.
 * - A local write is larger than every version that this node has seen.
 *
 * DEPARTURES FROM THE PAPERS
 *
 * - A last-writer-wins register discards a concurrent write silently. Here each version names its
 *   parent, so the loss is detected and reported, and the loser stays in the history (3.4).
 * - The later clock does not always win. A write on the majority's side of a partition must prevail
 *   over a later one on the other side. The merge still keeps the larger version, and then writes
 *   the content that should have won again, as a new version (3.12, objects/precedence.c).
 * - Demers et al. drop a death certificate after a fixed time, and keep dormant copies on a few
 *   nodes. Here a tombstone's age is measured against the newest stored version instead of a clock
 *   (objects/tombstones.c). When one is dropped, every node keeps the object's serial number in a
 *   compact set, which still rejects the object if a node returns with it years later (4.2,
 *   objects/expired_tombstones.c). */
#include "store/store.h"

#include "base/assert.h"
#include "base/memory.h"
#include "src/core/store/objects/entries.h"
#include "src/core/store/objects/expired_tombstones.h"
#include "src/core/store/records/records.h"
#include "src/core/store/sync/hints.h"

static size_t or_default(size_t value, size_t default_value)
{
    return value != 0 ? value : default_value;
}

struct store *store_new(const struct store_config *config)
{
    ASSERT(config->node != 0 && config->generation != 0);
    struct store *store = MEM_NEW(struct store);
    store->config = *config;
    store->config.objects_max = or_default(config->objects_max, 100000);
    store->config.deletions_max = or_default(config->deletions_max, 100000);
    store->config.assignments_max = or_default(config->assignments_max, 200000);
    store->config.declines_max = or_default(config->declines_max, 65536);
    store->config.nodes_max = or_default(config->nodes_max, 20000);
    store->config.history_max = or_default(config->history_max, 10);
    store->config.tombstones_max = or_default(config->tombstones_max, 65536);
    store->config.listed_whole_max = or_default(config->listed_whole_max, 2048);
    store->config.total_bytes_max = or_default(config->total_bytes_max, (size_t)512 << 20);
    store->config.serial_ranges_max = or_default(
        config->serial_ranges_max, store->config.objects_max + store->config.deletions_max +
                                       store->config.tombstones_max + 262144);
    store->cluster_objects_max = store->config.objects_max;
    memo_pool_init(&store->memos);
    entries_init(store);
    serials_init(store);
    records_init(store);
    arena_init(&store->scratch, 0);
    store->reader = record_reader_new();
    store->reads = MEM_NEW(struct reads);
    return store;
}

void store_free(struct store *store)
{
    if (store == NULL)
        return;
    store_trim_memos(store);
    store_free_replaced(store);
    entries_fini(store);
    serials_fini(store);
    set_aside_fini(store);
    records_fini(store);
    hints_free(store);
    store_transfer_end(store);
    arena_fini(&store->scratch);
    record_reader_free(store->reader);
    mem_free(store->reads);
    mem_free(store->kept_ports);
    mem_free(store->quarantined);
    mem_free(store->persists);
    mem_free(store->old_blobs);
    mem_free(store->old_statuses);
    mem_free(store);
}

enum store_verdict store_apply(struct store *store, struct instant now, enum store_origin origin,
                               const struct wire_message *message, struct store_change *ret_change)
{
    switch (message->type) {
    case WIRE_MESSAGE_OBJECT:
        return store_put_object(store, now, &message->as.object, origin, ret_change);
    case WIRE_MESSAGE_ASSIGNMENT:
        return store_put_assignment(store, now, &message->as.assignment, origin, ret_change);
    case WIRE_MESSAGE_DECLINE:
        return store_put_decline(store, now, &message->as.decline, origin, ret_change);
    case WIRE_MESSAGE_NODE_STATUS:
        return store_put_node_status(store, now, &message->as.node_status, origin, ret_change);
    default:
        store_begin(store);
        *ret_change = store_change_of(message->type);
        return store_count(store, ret_change, STORE_INVALID);
    }
}

void store_set_clock(struct store *store, struct store_clock clock)
{
    store->clock = clock;
}

wall_ms_t store_written_wall_ms(const struct store *store, struct instant now, uint64_t hlc)
{
    wall_ms_t time_ms = hlc_time_ms(&store->hlc, now), version_ms = hlc_wall_ms(hlc);
    uint64_t lead_ms = time_ms > now.wall_ms ? time_ms - now.wall_ms : 0;
    return version_ms > lead_ms ? version_ms - lead_ms : 0;
}

uint64_t store_hlc(const struct store *store)
{
    return store->hlc.latest;
}

void store_stats(const struct store *store, struct store_stats *ret_stats)
{
    *ret_stats = store->stats;
    uint32_t tombstones = store->tombstones.count;
    ret_stats->objects = store->entries_by_key.count - tombstones;
    ret_stats->tombstones_old = store->settled_count;
    ret_stats->tombstones_young = tombstones - store->settled_count;
    ret_stats->versions = store->versions_count;
    ret_stats->assignments = store->assignments_count - store->assignments_released_count;
    ret_stats->assignments_released = store->assignments_released_count;
    ret_stats->declines = store->declines_by_slot.count;
    ret_stats->nodes = store->nodes.used_count;
    ret_stats->encoded_bytes = store->versions_bytes + store->records_bytes;
    ret_stats->digest_root = store_digest(store, NULL);
}
