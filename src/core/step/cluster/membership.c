/* Connects the SWIM membership protocol to the rest of the core: starts it, updates this node's
 * record, and acts on its reports about other nodes. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "placement/eligibility.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/roster_reset.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"
#include "store/pods.h"

/* The size of a digest without buckets, which has two fields. */
#define DIGEST_BYTES_MAX 32

struct member_table *swim_new_table(const struct core_config *config, struct instant now)
{
    MEM_AUTO struct member_config *member = MEM_NEW(struct member_config);
    member->self = config->self;
    member->self.objects_max = (uint32_t)capacity_own_objects_max(config);
    member->signer = config->signer;
    member->shared = config->shared;
    member->seed = hash64_pair(config->seed, 1);
    member->seeds_count = config->seeds_count;
    memcpy(member->seeds, config->seeds, sizeof(config->seeds[0]) * config->seeds_count);
    member->timing = member_timing_lan();
    return member_table_new(member, now);
}

/* Members that had left when this node stopped are restored without a status change. Peers may
 * still hold their last assignments, which must be stale here too. */
static void set_departed_stale(struct core *core)
{
    for (size_t i = 0; i < member_count(core->members); i++) {
        enum member_status status;
        const struct wire_member *record = member_record_at(core->members, i, &status);
        if (status == MEMBER_LEFT && record->node != core->node)
            store_set_node_stale(core->store, record->node, record->generation);
    }
}

static void apply_absent_pod(struct core *core, const struct wire_message *assignment)
{
    (void)records_apply(core, assignment, NULL);
}

void swim_load_absent_pods(struct core *core)
{
    absences_load_pods(core, apply_absent_pod);
}

void swim_start(struct core *core)
{
    set_departed_stale(core);
    core->alone_at_start = !core->config.joining && core->config.seeds_count == 0 &&
                           !core->bootstrap.pending && member_count(core->members) == 1;
    core->is_joining =
        !core->alone_at_start && !core->damage.had_no_peers && member_count(core->members) == 1;
    core->synced = core->alone_at_start;
    core->start_boot_ms = core->side.since_boot_ms = core->now.boot_ms;
    core->sync_boot_ms = core->now.boot_ms + SYNC_FAST_PERIOD_MS;
    member_start(core->members, core->now, &core->member_output);
    absences_start(core);
    swim_flush(core);
}

/* ---- Handling membership output */

/* Returns the lowest generation among the node's pods that are not stale, or UINT64_MAX. */
static uint64_t oldest_valid_generation(const struct store *store, uint64_t node)
{
    uint64_t oldest = UINT64_MAX;
    STORE_NODE_PODS_FOREACH (assignment, store, node)
        if (!store_assignment_is_stale(store, node, assignment->node_generation))
            oldest = min_u64(oldest, assignment->node_generation);
    return oldest;
}

/* Adds a pending digest to the packet. Sending it separately would take ten times as many bytes. */
static void put_digest(struct core *core, uint64_t node, struct buf *packet)
{
    if (!core->digest_waits || packet->size_bytes > DATAGRAM_BYTES_MAX - DIGEST_BYTES_MAX ||
        !member_is_live(core->members, node))
        return;
    store_put_digest(core->store, false, packet);
    core->digest_waits = false;
}

static void send_datagram(struct core *core, const struct member_output_item *item)
{
    buf_auto_t packet = BUF_INIT;
    buf_append(&packet, item->payload.data, item->payload.size_bytes);
    if (item->may_piggyback)
        put_digest(core, item->node, &packet);
    if (item->may_piggyback)
        broadcast_piggyback(core, item->node, &packet);
    path_send(core, item->node, &item->address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&packet));
}

/* Makes a node's assignments stale up to `generation`, and valid above it. The node is newly lost
 * only if that generation was valid until now. */
static void set_stale_up_to(struct core *core, uint64_t node, uint64_t generation)
{
    const bool was_stale = store_assignment_is_stale(core->store, node, generation);
    const uint64_t valid_generation_min = oldest_valid_generation(core->store, node);
    store_set_node_stale(core->store, node, generation);
    records_schedule_node(core, node);
    absences_pods_changed(core, node);
    if (!was_stale) {
        const struct control_view view = control_view_of(core);
        core->losing_node = node;
        core->losing_generation_min = valid_generation_min;
        control_node_became_stale(core->control, &view, node, &core->control_output);
        core->losing_node = 0;
    }
    notify_staleness(core, node, was_stale ? 0 : generation);
}

/* Returns true if a member only changed between alive and suspect, which does not affect
 * placement. */
static bool is_suspicion_change(const struct member_output_item *item)
{
    bool is_update = item->change == MEMBER_CHANGE_JOINED ||
                     item->change == MEMBER_CHANGE_RESTARTED ||
                     item->change == MEMBER_CHANGE_UPDATED;
    return is_live_status(item->status_old) && is_live_status(item->status_new) && !is_update;
}

static void review_vote(struct core *core, const struct wire_member *record)
{
    if ((record->unschedulable || record->temporary || record->flapping) &&
        register_roster_is_voter(registers_roster(core->registers), record->node))
        registers_review_roster(core->registers, core->now);
}

static void member_changed(struct core *core, const struct member_output_item *item)
{
    struct member_view view;
    uint8_t key[8];
    core->members_changed = core->members_changed || !is_suspicion_change(item);
    if (is_live_status(item->status_old) != is_live_status(item->status_new) ||
        item->change == MEMBER_CHANGE_RESTARTED)
        coordinator_members_changed(core, is_live_status(item->status_new) ? item->node : 0);
    if (is_live_status(item->status_old) != is_live_status(item->status_new) ||
        item->status_new == MEMBER_LEFT)
        path_member_changed(core, item->node, item->status_new);
    majority_member_changed(core, item);
    if (!member_find(core->members, item->node, &view))
        return;
    review_vote(core, view.record);
    if (item->was_temporary != view.record->temporary && is_live_status(item->status_old))
        coordinator_members_changed(core, view.record->temporary ? 0 : item->node);
    if (item->status_new == MEMBER_ALIVE && item->status_old != MEMBER_ALIVE) {
        core->absences.has_all_peers = false;
        roster_reset_announce(core, item->node);
        sole_voter_peer_returned(core);
    }
    /* The assignments of a member that has left are stale at once. So are those of a member that is
     * only presumed dead, shortly after this agent's start, so that its pods get no requests. That
     * is safe because no pod is replaced in that time before this node has tried to reach the
     * member itself (`swim_may_heal`). */
    if (item->status_new == MEMBER_LEFT || (view.is_presumed_dead && !swim_start_hold_over(core)))
        set_stale_up_to(core, item->node, view.record->generation);
    else if (item->status_new == MEMBER_ALIVE &&
             store_assignment_is_stale(core->store, item->node, view.record->generation))
        /* This generation is alive, so its assignments are valid. Earlier generations stay stale,
         * because a restarted node republishes all assignments that it still holds. They are
         * stale already, so this call does not report the node as lost. */
        set_stale_up_to(core, item->node, view.record->generation - 1);
    if (item->change == MEMBER_CHANGE_UPDATED && place_has_no_execute_taint(view.record))
        records_schedule_node(core, item->node);
    effects_notify(core->effects, EFFECT_TABLE_MEMBER, EFFECT_CHANGED, node_key(item->node, key),
                   (struct bytes){.data = NULL});
    effects_trace_member(core->effects, item->node, member_status_name(item->status_new),
                         "member %016llx %s -> %s: %s", (unsigned long long)item->node,
                         member_status_name(item->status_old), member_status_name(item->status_new),
                         member_change_name(item->change));
    if (item->status_new == MEMBER_SUSPECT || item->status_new == MEMBER_DEAD)
        effects_mark_warning(core->effects);
}

void swim_update_self(struct core *core, const struct wire_member *record)
{
    uint8_t key[8];
    review_vote(core, record);
    member_update_self(core->members, core->now, record, &core->member_output);
    swim_flush(core);
    /* The member table reports only changes of other members, but this node's API shows its own
     * record too, in the Node and in its pods. */
    effects_notify(core->effects, EFFECT_TABLE_MEMBER, EFFECT_CHANGED, node_key(core->node, key),
                   (struct bytes){.data = NULL});
}

void swim_moved(struct core *core, const struct address *address)
{
    struct member_view self;
    if (!member_find(core->members, core->node, &self))
        return;
    struct wire_member record = *self.record;
    record.address.port = address->port;
    ARRAY_COPY(record.address.ip, address->ip);
    swim_update_self(core, &record);
}

void swim_pod_subnet(struct core *core, struct bytes subnet)
{
    struct member_view self;
    if (!member_find(core->members, core->node, &self))
        return;
    struct wire_member record = *self.record;
    record.pod_subnet = subnet;
    swim_update_self(core, &record);
}

static void member_evictable(struct core *core, uint64_t node)
{
    struct evictable_nodes *nodes = &core->evictable_nodes;
    MEM_GROW(nodes->items, nodes->count, nodes->capacity);
    nodes->items[nodes->count++] = node;
}

/* Makes the assignments of one evictable node stale, and leaves the other nodes for later steps.
 * The loss of a node with 100 pods takes about 10 ms to handle. When a whole rack loses power,
 * handling all its nodes in one step would keep this node from responding to its peers. */
void swim_evict_next(struct core *core)
{
    struct member_view view;
    while (core->evictable_nodes.count > 0) {
        const uint64_t node = core->evictable_nodes.items[--core->evictable_nodes.count];
        if (!member_find(core->members, node, &view) || !view.evictable ||
            store_assignment_is_stale(core->store, node, view.record->generation))
            continue;
        set_stale_up_to(core, node, view.record->generation);
        core->members_changed = true;
        effects_trace_member(core->effects, node, "evictable", "member %016llx may be replaced",
                             (unsigned long long)node);
        return;
    }
}

static void member_forgotten(struct core *core, uint64_t node)
{
    uint8_t key[8];
    records_schedule_node(core, node);
    notify_assignments_of(core, node, UINT64_MAX);
    effects_notify(core->effects, EFFECT_TABLE_MEMBER, EFFECT_VANISHED, node_key(node, key),
                   (struct bytes){.data = NULL});
    store_forget_node(core->store, core->now, node);
    absences_pods_changed(core, node);
    swim_refresh_candidate(core, node);
    coordinator_status_changed(core, node);
    digests_forget(core, node);
    path_member_changed(core, node, MEMBER_LEFT);
    core->unknown_nodes_stale = true;
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_MEMBER,
                    node_key(node, key), (struct bytes){.data = NULL});
    core->members_changed = true;
}

static void leaving_done(struct core *core)
{
    if (core->leave.request != 0)
        effects_reply(core->effects, core->leave.request, ERROR_NONE, (struct bytes){.data = NULL},
                      "%s", "");
    core->leave.request = 0;
}

static void execute(struct core *core, const struct member_output_item *item)
{
    uint8_t key[8];
    switch (item->kind) {
    case MEMBER_SEND_DATAGRAM:
        send_datagram(core, item);
        return;
    case MEMBER_SEND_STREAM:
        path_send(core, item->node, &item->address, MEMBER_VIA_STREAM, item->payload);
        return;
    case MEMBER_UNANSWERED:
        path_doubt(core, item->node);
        return;
    case MEMBER_WATCH:
        effects_watch(core->effects, item->node, &item->address);
        return;
    case MEMBER_BROADCAST:
        (void)gossip_enqueue(core->gossip, core->now,
                             &(struct gossip_entry){.class = GOSSIP_SYSTEM,
                                                    .key = item->key,
                                                    .variant = item->variant,
                                                    .origin = item->node,
                                                    .message = item->payload});
        return;
    case MEMBER_CHANGED:
        member_changed(core, item);
        return;
    case MEMBER_EVICTABLE:
        member_evictable(core, item->node);
        return;
    case MEMBER_WAS_ABSENT:
        core->flapping.reported_ms = item->absent_ms;
        core->flapping.was_down = item->change == MEMBER_CHANGE_RESTARTED;
        return;
    case MEMBER_LOSS_CHANGED:
        link_loss_changed(core, item->node);
        return;
    case MEMBER_SYNC_WITH:
        rounds_sync_with(core, item->node);
        return;
    case MEMBER_PERSIST:
        effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_MEMBER,
                        node_key(item->node, key), item->payload);
        return;
    case MEMBER_FORGET:
        member_forgotten(core, item->node);
        return;
    case MEMBER_LEAVE_DONE:
        leaving_done(core);
        return;
    case MEMBER_FATAL:
        effects_fatal(core->effects, (const char *)item->text.data);
        return;
    case MEMBER_TRACE:
        effects_trace(core->effects, "%s", (const char *)item->text.data);
        return;
    }
    UNREACHABLE();
}

void swim_flush(struct core *core)
{
    /* Queue broadcasts first, so that the packets of this batch carry them. */
    for (size_t i = 0; i < core->member_output.count; i++)
        if (core->member_output.items[i].kind == MEMBER_BROADCAST)
            execute(core, &core->member_output.items[i]);
    for (size_t i = 0; i < core->member_output.count; i++)
        if (core->member_output.items[i].kind != MEMBER_BROADCAST)
            execute(core, &core->member_output.items[i]);
    member_output_clear(&core->member_output);
}
