/* Sends the records that this node writes to every member once, in batches that travel through one
 * relay for each group of members. Only the IDs of batches are gossiped (proto/gossip.md 8.5). */
#include "base/array.h"
#include "base/bytes.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"

/* Groups have sqrt(N) members, which balances the work of writers and relays. Below the minimum, a
 * second hop is not worth its delay. The maximum limits what one datagram can cost a relay. */
#define GROUP_MIN 16
#define GROUP_MAX 128
/* The most batches in one flush. They hold as much as a gossip flush may send to two targets. */
#define FLUSH_BATCHES_MAX (2 * GOSSIP_PACKETS_MAX)
#define ANNOUNCED_MAX     WIRE_BATCH_HINT_IDS_COUNT_MAX

static_assert(GOSSIP_SMALL_BYTES_MAX == WIRE_BATCH_RECORDS_BYTES_MAX, "small updates must fit");

static void send_batch(struct core *core, uint64_t node, const struct wire_batch *batch)
{
    buf_auto_t packet = BUF_INIT;
    wire_put_batch(&packet, batch);
    send_to_node(core, node, bytes_of_buf(&packet));
}

void relay_forward(struct core *core, const struct wire_batch *batch)
{
    const struct wire_batch copy = {.id = batch->id, .records = batch->records};
    size_t sent_count = 0;
    if (batch->last_node == 0)
        return;
    swim_refresh_candidates(core);
    for (size_t i = 0; i < core->candidates_count && sent_count < GROUP_MAX; i++) {
        uint64_t node = core->candidates[i].node;
        if (node > batch->after_node && node <= batch->last_node) {
            send_batch(core, node, &copy);
            sent_count++;
        }
    }
}

/* Divides the live members into groups by ID, and sends the batch to this node's own group and to
 * one random relay in each other group. A relay gets a range of IDs instead of a list of members.
 * The ranges cover all IDs, so the batch also reaches members that only the relay knows. */
static void send_to_groups(struct core *core, struct wire_batch batch)
{
    swim_refresh_candidates(core);
    size_t count = core->candidates_count, group_count = GROUP_MIN;
    while (group_count * group_count < count && group_count < GROUP_MAX)
        group_count++;
    for (size_t first = 0; first < count; first += group_count) {
        size_t end = first + group_count < count ? first + group_count : count;
        batch.after_node = batch.last_node;
        batch.last_node = end < count ? core->candidates[end - 1].node : UINT64_MAX;
        if (core->node > batch.after_node && core->node <= batch.last_node)
            relay_forward(core, &batch);
        else
            send_batch(core, core->candidates[first + prng_below(&core->prng, end - first)].node,
                       &batch);
    }
}

static void flush_batch_queue(struct core *core)
{
    buf_auto_t records = BUF_INIT;
    size_t members_count = member_live_count(core->members);
    for (int i = 0; i < FLUSH_BATCHES_MAX; i++) {
        buf_clear(&records);
        if (gossip_fill(core->batch_queue, &records, GOSSIP_SMALL_BYTES_MAX, members_count, true) ==
            0)
            break;
        const struct wire_batch batch = {.id = (uint32_t)prng_below(&core->prng, UINT32_MAX),
                                         .records = {records.data, records.size_bytes}};
        batches_add(core->batches, core->now.boot_ms, batch.id, batch.records, true);
        send_to_groups(core, batch);
    }
    gossip_flushed(core->batch_queue, core->now, members_count);
}

static void announce(struct core *core)
{
    uint32_t ids[ANNOUNCED_MAX * GOSSIP_PACKETS_MAX];
    size_t count =
        batches_take_announcements(core->batches, core->now.boot_ms, ARRAY_LENGTH(ids), ids);
    for (size_t first = 0; first < count; first += ANNOUNCED_MAX) {
        struct member_view targets[MEMBER_PICK_MAX];
        buf_auto_t packet = BUF_INIT;
        const struct wire_batch_hint hint = {
            .ids = ids + first,
            .ids_count = count - first < ANNOUNCED_MAX ? count - first : ANNOUNCED_MAX};
        wire_put_batch_hint(&packet, &hint);
        size_t targets_count = member_pick(core->members, GOSSIP_FANOUT, 0, NULL, NULL, targets);
        for (size_t i = 0; i < targets_count; i++)
            send_to_node(core, targets[i].node, bytes_of_buf(&packet));
    }
}

static void request_missing(struct core *core)
{
    uint32_t ids[WIRE_BATCH_QUERY_IDS_COUNT_MAX];
    struct wire_batch_query query = {.ids = ids};
    uint64_t peer = 0;
    while ((query.ids_count = batches_take_requests(core->batches, core->now.boot_ms,
                                                    ARRAY_LENGTH(ids), ids, &peer)) > 0) {
        buf_auto_t packet = BUF_INIT;
        wire_put_batch_query(&packet, &query);
        send_to_node(core, peer, bytes_of_buf(&packet));
    }
}

void relay_flush(struct core *core)
{
    batches_expire(core->batches, core->now.boot_ms);
    if (gossip_flush_due(core->batch_queue, core->now))
        flush_batch_queue(core);
    const boot_ms_t due_boot_ms = batches_deadline(core->batches);
    if (due_boot_ms > core->now.boot_ms)
        return;
    batches_note_late_timer(core->batches, core->now.boot_ms, core->now.boot_ms - due_boot_ms);
    announce(core);
    request_missing(core);
}

void relay_take_hint(struct core *core, uint64_t node, const struct wire_batch_hint *hint)
{
    for (size_t i = 0; i < hint->ids_count; i++)
        batches_announced(core->batches, core->now.boot_ms, hint->ids[i], node);
}

void relay_take_query(struct core *core, uint64_t node, const struct wire_batch_query *query)
{
    for (size_t i = 0; i < query->ids_count; i++) {
        const struct wire_batch batch = {.id = query->ids[i],
                                         .records = batches_find(core->batches, query->ids[i])};
        if (batch.records.size_bytes > 0)
            send_batch(core, node, &batch);
    }
}
