/* Sends queued updates to random members in dedicated packets, with hints about records they may
 * lack (proto/gossip.md 8.3, proto/state.md 6.9). */
#include "base/bytes.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/replication/replication.h"

/* Queued state updates above this size are a backlog, which takes several flushes to send even
 * once. */
#define BACKLOG_BYTES ((size_t)64 << 10)

/* Returns true if `node` should get only membership updates. A node that has just joined fetches
 * the whole state in a transfer, and a backlog of gossip would send it the same records again. Such
 * a node is recognized by not having reported that it has the state. That works only if this node
 * is synchronized, because otherwise it may simply lack the report. */
static bool skips_backlog(const struct core *core, uint64_t node)
{
    struct gossip_stats queue;
    gossip_stats(core->gossip, &queue);
    return queue.bytes[GOSSIP_STATE] > BACKLOG_BYTES && core->synced && !peer_has_state(core, node);
}

void broadcast_piggyback(struct core *core, uint64_t node, struct buf *packet)
{
    const size_t members_count = member_live_count(core->members);
    if (skips_backlog(core, node))
        gossip_fill_system(core->gossip, packet, path_datagram_bytes(core, node), members_count);
    else
        (void)gossip_fill(core->gossip, packet, path_datagram_bytes(core, node), members_count,
                          true);
}

static void put_hints(struct core *core, struct buf *packet, size_t members_count)
{
    struct gossip_hint hints[STORE_HINTS_MAX];
    struct wire_summary items[STORE_HINTS_MAX];
    struct wire_summaries summaries;
    wire_summaries_init(&summaries);
    summaries.items = items;
    summaries.items_count = gossip_hints(core->gossip, hints, STORE_HINTS_MAX, members_count);
    for (size_t i = 0; i < summaries.items_count; i++)
        items[i] = (struct wire_summary){
            .key_hash = hints[i].key, .high = hints[i].high, .low = hints[i].low};
    if (summaries.items_count > 0)
        wire_put_summaries(packet, &summaries);
}

static void flush_to(struct core *core, const struct member_view *target, size_t members_count)
{
    buf_auto_t packet = BUF_INIT;
    struct address address = swim_address_of(&target->record->address);
    if (skips_backlog(core, target->node)) {
        gossip_fill_system(core->gossip, &packet, DATAGRAM_BYTES_MAX, members_count);
        if (packet.size_bytes > 0)
            path_send(core, target->node, &address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&packet));
        return;
    }
    put_hints(core, &packet, members_count);
    for (int i = 0; i < GOSSIP_PACKETS_MAX; i++) {
        (void)gossip_fill(core->gossip, &packet, DATAGRAM_BYTES_MAX, members_count, false);
        if (packet.size_bytes == 0)
            break;
        path_send(core, target->node, &address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&packet));
        if (i == 0 && peer_lacks_state(core, target->node))
            break; /* The peer needs its bandwidth to catch up. */
        buf_clear(&packet);
    }
}

struct large_update {
    const struct core *core;
    size_t size_bytes;
};

/* Selects the members to which a large update is streamed. A node that is catching up is left out.
 * It fetches the record once in its transfer, and copies from several peers would fill its link. */
static bool takes_large_records(void *context, const struct member_view *view)
{
    const struct large_update *update = context;
    return !digests_should_spare(update->core, view->node, update->size_bytes);
}

void broadcast_flush(struct core *core)
{
    struct member_view targets[MEMBER_PICK_MAX];
    if (!gossip_flush_due(core->gossip, core->now))
        return;
    size_t members_count = member_live_count(core->members);
    size_t targets_count = member_pick(core->members, GOSSIP_FANOUT, 0, NULL, NULL, targets);
    for (size_t i = 0; i < targets_count; i++)
        flush_to(core, &targets[i], members_count);
    buf_auto_t large = BUF_INIT;
    while (gossip_take_large(core->gossip, &large)) {
        struct large_update update = {core, large.size_bytes};
        targets_count =
            member_pick(core->members, GOSSIP_FANOUT, 0, takes_large_records, &update, targets);
        for (size_t i = 0; i < targets_count; i++) {
            struct address address = swim_address_of(&targets[i].record->address);
            path_send(core, targets[i].node, &address, MEMBER_VIA_STREAM, bytes_of_buf(&large));
        }
        buf_clear(&large);
    }
    gossip_flushed(core->gossip, core->now, members_count);
}
