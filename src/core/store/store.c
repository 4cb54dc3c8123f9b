/* Creates the store, and passes each record from a peer or the disk to the merge of its type
 * (`store_apply`). */
#include "store/store.h"

#include "base/assert.h"
#include "base/memory.h"
#include "src/core/store/objects/entries.h"
#include "src/core/store/objects/serials.h"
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
