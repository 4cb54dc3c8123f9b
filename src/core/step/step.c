/* The core's state machine. `core_step` handles one event in two halves: `dispatch` passes it to
 * the module that it concerns, and `settle` then runs whatever is due, in a fixed order.
 *
 * The modules never call upward. They mark work as due instead, so none is reentered in the middle
 * of a change. `core_deadline` tells the driver when `settle` next has something to do. See
 * docs/development/tour.md. */
#include "shoal/core.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "controllers/canaries.h"
#include "controllers/changes.h"
#include "controllers/pod_use.h"
#include "controllers/volume_moves.h"
#include "controllers/volume_replicas.h"
#include "gateway/controller.h"
#include "service/refresh.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/cluster_controllers.h"
#include "src/core/step/controllers.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/local_pods.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/problems.h"
#include "src/core/step/receive.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/trace.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

/* Passes an event to the controller that it concerns. */
static void report_to_controllers(struct core *core, const struct event *event)
{
    const struct control_view view = control_view_of(core);
    const struct control_output *output = &core->control_output;
    if (event->kind == EVENT_USAGE)
        control_report_usage(core->control, &view, event->usage, output);
    else if (event->kind == EVENT_ADMIT_RESPONSE)
        control_on_admit_response(core->control, &view, event->admitted, output);
    else if (event->kind == EVENT_POD_USE)
        control_report_pod_use(core->control, &view, event->pod_use, output);
    else if (event->kind == EVENT_VOLUME)
        control_volume_event(core->control, &view, event->volume);
    else
        control_report_canary(&view, event->canary, output);
}

static void note(char text[static CORE_PRESSURE_BYTES_MAX + 1], struct bytes reason)
{
    size_t size_bytes =
        reason.size_bytes < CORE_PRESSURE_BYTES_MAX ? reason.size_bytes : CORE_PRESSURE_BYTES_MAX;
    if (size_bytes > 0)
        memcpy(text, reason.data, size_bytes);
    text[size_bytes] = '\0';
}

/* Records resource pressure. When it ends, pending slots are retried on this node. */
static void note_pressure(struct core *core, struct bytes reason)
{
    note(core->pressure, reason);
    if (reason.size_bytes == 0)
        control_capacity_freed(core->control, core->now.boot_ms);
    records_publish_status(core);
}

/* ---- The step */

/* Starts the core once its disk has been read. A stored object may have crashed the previous agent,
 * so nothing may read the body of an object before `quarantine_apply` has hidden such objects. */
static void start(struct core *core)
{
    ASSERT(!core->started);
    core->started = true;
    local_pods_index(core);
    bootstrap_start(core);
    swim_start(core);
    clocks_start(core);
    strong_start(core);
    quarantine_apply(core);
    STORE_OBJECTS_FOREACH (object, core->store, "")
        records_mark_object(core, object->key);
    bans_load(core);
    bans_settle(core);
    swim_load_absent_pods(core);
    sole_voter_start(core);
    resources_publish(core);
    if (core->config.safe_mode)
        note_pressure(core, bytes_of_string("the agent runs with --safe-mode"));
}

static void report_to_membership(struct core *core, const struct event *event)
{
    switch (event->kind) {
    case EVENT_UNREACHABLE:
        member_unreachable(core->members, core->now, &event->address, event->refused,
                           &core->member_output);
        return;
    case EVENT_STREAM_FAILED:
        member_stream_failed(core->members, core->now, event->node);
        if (path_relays_streams(core, event->node))
            /* Streams to this peer already go through a relay that works. The direct stream that
             * has failed carried only a path probe, so no other message was lost. */
            return;
        path_doubt(core, event->node);
        transfers_stream_failed(core, event->node);
        return;
    case EVENT_WATCH_LOST:
        member_watch_lost(core->members, core->now, event->node, &core->member_output);
        return;
    case EVENT_DUPLICATE_IDENTITY:
        member_duplicate_seen(core->members, core->now, &event->address, &core->member_output);
        return;
    case EVENT_SEEDS:
        member_set_seeds(core->members, core->now, event->seeds, event->seeds_count);
        return;
    case EVENT_MOVED:
        swim_moved(core, &event->address);
        return;
    case EVENT_POD_SUBNET:
        swim_pod_subnet(core, event->payload);
        return;
    case EVENT_NODE_METADATA:
        swim_set_metadata(core, event->payload);
        return;
    case EVENT_EXIT:
        /* Announcing a restart makes peers wait longer before they replace this node's pods. A node
         * that is leaving or shutting down stops its pods, so peers must not wait. */
        if (!core->leaving)
            member_announce_restart(core->members, core->now, &core->member_output);
        return;
    default:
        UNREACHABLE();
    }
}

/* Passes on an event whose recipient needs no view of the cluster. */
static void report_to_module(struct core *core, const struct event *event)
{
    switch (event->kind) {
    case EVENT_METRIC:
        control_report_metric(core->control, core->store, event->metric, core->now.boot_ms);
        return;
    case EVENT_FLOATING:
        floating_take_report(core, event->floating);
        return;
    case EVENT_EVICTION:
        evictions_note(core, event->eviction);
        return;
    case EVENT_ROUTED:
        withdrawals_routed(core, event->sequence);
        return;
    case EVENT_PODS_UNREACHABLE:
        links_set_unreachable_pods(core, event->payload);
        return;
    case EVENT_FEATURE:
        event->feature->take_event(core_feature_state(core, event->feature), core->now,
                                   event->content, &core->control_output);
        return;
    default:
        UNREACHABLE();
    }
}

static void note_persisted(struct core *core, uint64_t sequence)
{
    ASSERT(sequence <= core->persist_sequence);
    core->persisted_sequence = sequence;
    core->commit_took_ms = core->now.boot_ms - core->disk_moved_boot_ms;
    core->disk_moved_boot_ms = core->now.boot_ms;
    keys_persisted(core);
    control_persisted(core->control, sequence, core->now.boot_ms);
    replies_release(core);
    strong_persisted(core);
}

static void dispatch(struct core *core, const struct event *event)
{
    switch (event->kind) {
    case EVENT_START:
        start(core);
        return;
    case EVENT_TIMER:
        if (core->started && !event->pauses_control)
            cluster_controllers_run(core);
        return;
    case EVENT_DATAGRAM:
    case EVENT_STREAM:
        core->stats.datagrams_received += event->kind == EVENT_DATAGRAM;
        core->stats.streams_received += event->kind == EVENT_STREAM;
        receive_payload(core, event);
        return;
    case EVENT_UNREACHABLE:
    case EVENT_STREAM_FAILED:
    case EVENT_WATCH_LOST:
    case EVENT_DUPLICATE_IDENTITY:
    case EVENT_SEEDS:
    case EVENT_MOVED:
    case EVENT_POD_SUBNET:
    case EVENT_NODE_METADATA:
    case EVENT_EXIT:
        report_to_membership(core, event);
        return;
    case EVENT_REQUEST:
        if (!archive_take_request(core, &event->request))
            request_take(core, &event->request);
        return;
    case EVENT_POD_ADOPTED:
        local_pods_adopt(core, event);
        return;
    case EVENT_ADOPTION_DONE:
        local_pods_resume(core);
        return;
    case EVENT_POD_STATUS:
        local_pods_report(core, event);
        return;
    case EVENT_PRESSURE:
        note_pressure(core, event->payload);
        return;
    case EVENT_NETWORK_PROBLEM:
    case EVENT_OVERLAP:
        note(event->kind == EVENT_NETWORK_PROBLEM ? core->network_problem : core->overlap,
             event->payload);
        records_publish_status(core);
        return;
    case EVENT_USAGE:
    case EVENT_ADMIT_RESPONSE:
    case EVENT_VOLUME:
    case EVENT_CANARY:
    case EVENT_POD_USE:
        report_to_controllers(core, event);
        return;
    case EVENT_PROBLEM:
        (void)problems_put(core, *event->problem);
        node_health_note_problems(core);
        return;
    case EVENT_SHUTDOWN:
        shutdown_begin(core);
        return;
    case EVENT_METRIC:
    case EVENT_FLOATING:
    case EVENT_EVICTION:
    case EVENT_ROUTED:
    case EVENT_PODS_UNREACHABLE:
    case EVENT_FEATURE:
        report_to_module(core, event);
        return;
    case EVENT_PERSISTED:
        note_persisted(core, event->sequence);
        return;
    }
    UNREACHABLE();
}

/* Returns true if the controllers may run. They wait until all running pods are adopted, or the
 * allocator would admit pods that do not fit. They also wait for the initial state, to avoid
 * reconciling each workload repeatedly as it arrives. */
static bool may_decide(const struct core *core)
{
    bool blank = core->bootstrap.pending || (core->is_joining && !core->synced);
    return core->adoption_done && !core->clock.unverified && !blank;
}

/* Tells the agent that Services have changed, once the delay for collecting changes has passed. One
 * reader may refresh the table of Services during that delay. The notification is still sent,
 * because the other readers have not seen the change. */
static void notify_services(struct core *core)
{
    const uint64_t delay_ms = services_delay_ms(core->services);
    if (!core->services_notified && delay_ms != UINT64_MAX &&
        core->now.boot_ms + delay_ms < core->services_due_boot_ms)
        core->services_due_boot_ms = core->now.boot_ms + delay_ms;
    if (core->services_due_boot_ms > core->now.boot_ms)
        return;
    core->services_due_boot_ms = BOOT_MS_NEVER;
    core->services_notified = true;
    effects_services(core->effects);
}

/* Passes on a change of the membership. Telling the controllers costs O(workloads), so it is put
 * off while they are paused. It is also put off while evictable nodes are still queued, so that the
 * loss of a whole rack causes one notification and not one for each node. */
static void notify_members_changed(struct core *core, const struct event *event)
{
    const bool may_heal = swim_may_heal(core);
    core->controllers_lag |= may_heal != core->could_heal || core->members_changed;
    core->could_heal = may_heal;
    if (core->controllers_lag && !event->pauses_control && core->evictable_nodes.count == 0) {
        control_members_changed(core->control, core->now.boot_ms);
        core->controllers_lag = false;
    }
    if (core->members_changed) {
        keys_members_changed(core);
        CORE_HOOKS_CALL(core, members_changed, core->now.boot_ms);
        gateways_members_changed(core->gateways, core->now.boot_ms);
    }
    core->members_changed = false;
}

/* Runs the work that is due after an event. Each call returns quickly if its part has nothing to
 * do. Gossip and batches are flushed last, so that they can include the changes of this step. */
static void settle(struct core *core, const struct event *event)
{
    /* Runs first, so that the digest can piggyback on the membership packets sent below. */
    rounds_due(core);
    member_timer(core->members, core->now, &core->member_output);
    swim_flush(core);
    if (!event->pauses_control)
        swim_evict_next(core);
    clocks_tick(core);
    removals_settle(core);
    outdated_settle(core);
    clones_tick(core);
    store_tick(core->store, core->now);
    archive_settle(core);
    transfers_settle(core);
    strong_timer(core);
    damage_settle(core);
    capacity_tick(core);
    if (core->assignments_complete_boot_ms <= core->now.boot_ms)
        records_announce_complete(core);
    rounds_assume_synced(core);
    commits_settle(core); /* Before the controllers, so that they see a write in the same step. */
    keys_request_digests(core);
    bans_settle(core);
    if (core->resources_due)
        resources_publish(core);
    node_health_settle(core);
    side_settle(core);
    absences_settle(core);
    temporary_settle(core);
    flapping_settle(core);
    notify_members_changed(core, event);
    volume_requests_settle(core);
    control_deliver_changes(core->control, core->store, core->now);
    if (!event->pauses_control && may_decide(core) &&
        control_has_work(core->control, core->now.boot_ms)) {
        struct control_view view = control_view_of(core);
        view.has_backlog = event->has_backlog;
        control_run(core->control, &view, &core->control_output);
    }
    if (core->leave.step != LEAVE_NONE)
        leaving_tick(core);
    shutdown_tick(core);
    notify_services(core);
    if (!core->clock.unverified)
        quarantine_tick(core);
    deferred_settle(core);
    acks_settle(core);
    withdrawals_settle(core);
    keys_tick(core);
    paths_settle(core);
    if (core->status_unpublished)
        records_publish_status(core);
    broadcast_flush(core);
    relay_flush(core);
}

void core_step(struct core *core, struct instant now, const struct event *event,
               struct effects *effects)
{
    ASSERT(now.boot_ms >= core->now.boot_ms);
    core->now = now;
    core->effects = core->control_output.effects = effects;
    if (core->persisted_sequence == core->persist_sequence)
        core->disk_moved_boot_ms = now.boot_ms;
    if (event->traces_messages)
        protocol_trace_event(core, event);
    size_t first = effects->count;
    store_trim_memos(core->store);
    clocks_observe(core);
    dispatch(core, event);
    control_deliver_changes(core->control, core->store, core->now);
    submissions_send(core);
    if (core->started)
        settle(core, event);
    if (event->kind == EVENT_TIMER || core->outbox.is_urgent)
        datagram_outbox_flush(core);
    commits_leave_trail(core);
    pod_deletions_settle(core, first);
    submissions_settle(core, first);
    control_deliver_changes(core->control, core->store, core->now);
    if (event->traces_messages)
        protocol_trace_effects(core, first);
    core->effects = core->control_output.effects = NULL;
    swim_refresh_candidates(core);
}

boot_ms_t core_deadline(const struct core *core)
{
    if (!core->started)
        return BOOT_MS_NEVER;
    if (core->status_unpublished || core->bans.is_due || core->resources_due ||
        core->member_output.count > 0 || core->evictable_nodes.count > 0 || core->controllers_lag)
        return core->now.boot_ms;
    boot_ms_t deadline = member_deadline(core->members);
    deadline = min_u64(deadline, gossip_deadline(core->gossip));
    deadline = min_u64(deadline, gossip_deadline(core->batch_queue));
    deadline = min_u64(deadline, batches_deadline(core->batches));
    deadline = min_u64(deadline, store_deadline(core->store));
    if (may_decide(core))
        deadline = min_u64(deadline, control_deadline(core->control));
    deadline = min_u64(deadline, cluster_controllers_deadline(core));
    deadline = min_u64(deadline, submissions_deadline(core));
    deadline = min_u64(deadline, control_bindings_deadline(core->control));
    deadline = min_u64(deadline, registers_deadline(core->registers));
    deadline = min_u64(deadline, rounds_deadline(core));
    deadline = min_u64(deadline, archive_deadline(core));
    deadline = min_u64(deadline, clocks_deadline(core));
    deadline = min_u64(deadline, core->services_due_boot_ms);
    deadline = min_u64(deadline, core->assignments_complete_boot_ms);
    deadline = min_u64(deadline, acks_deadline(core));
    deadline = min_u64(deadline, leaving_deadline(core));
    deadline = min_u64(deadline, shutdown_deadline(core));
    if (core->health.due_boot_ms > core->now.boot_ms)
        deadline = min_u64(deadline, core->health.due_boot_ms);
    deadline = min_u64(deadline, deferred_deadline(core));
    deadline = min_u64(deadline, pod_deletions_deadline(core));
    deadline = min_u64(deadline, commits_deadline(core));
    deadline = min_u64(deadline, withdrawals_deadline(core));
    deadline = min_u64(deadline, paths_deadline(core));
    deadline = min_u64(deadline, keys_deadline(core));
    deadline = min_u64(deadline, outdated_deadline(core));
    deadline = min_u64(deadline, absences_deadline(core));
    return min_u64(deadline, swim_hold_deadline(core));
}
