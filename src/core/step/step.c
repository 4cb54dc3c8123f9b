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
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "controllers/canaries.h"
#include "controllers/changes.h"
#include "controllers/pod_use.h"
#include "controllers/volume_moves.h"
#include "controllers/volume_replicas.h"
#include "gateway/controller.h"
#include "model/kind.h"
#include "service/refresh.h"
#include "shoal/durability.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/cluster_controllers.h"
#include "src/core/step/controllers.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/local_pods.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/paths.h"
#include "src/core/step/problems.h"
#include "src/core/step/receive.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"
#include "src/core/step/replication/damage.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/trace.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"
#include "store/archive.h"
#include "store/kept_ports.h"
#include "store/lineage.h"

/* Memory limit for decoding one received message. It is far above what a message within the limits
 * of proto/gossip.toml needs. */
#define ARENA_BYTES_MAX ((size_t)32 << 20)

static_assert(CORE_SCHEMA <= STORE_SCHEMA_MAX, "the store counts the objects of each schema");

/* Returns true if the store must keep the body of a version after a newer one has replaced it. That
 * applies to kinds with pod templates, because controllers look up earlier templates and nodes keep
 * their images, and to the versions for which a kind asks for it. */
static bool needs_earlier_body(const struct store_object *version)
{
    const struct model_kind_info *kind = model_key_kind(version->key);
    return kind != NULL &&
           (kind->pod_keys != NULL ||
            (kind->keeps_replaced != NULL && kind->keeps_replaced(version->body, version->memo)));
}

static struct store *new_store(const struct core_config *config)
{
    const struct store_config limits = {
        .node = config->self.node,
        .generation = config->self.generation,
        .schema = config->self.schema,
        .objects_max = capacity_own_objects_max(config),
        .assignments_max = config->assignments_max,
        .deletions_max = config->tombstones_max,
        .tombstones_max = config->tombstones_max,
        .seed = hash64_pair(config->seed, 5),
        .shared = config->shared,
    };
    struct store *store = store_new(&limits);
    store_limit_history(store, needs_earlier_body);
    store_keep_ports(store, config->safe_mode ? NULL : service_list_ports);
    return store;
}

static struct control *new_control(const struct core_config *config)
{
    const struct control_config control = {
        .node = config->self.node,
        .generation = config->self.generation,
        .seed = hash64_pair(config->seed, 3),
        .capacity = config->self.capacity,
        .forbidden = config->forbidden,
        .userns_problem = config->userns_problem,
    };
    return control_new(&control);
}

struct core *core_new(const struct core_config *config, struct instant now)
{
    ASSERT(config->self.node != 0 && config->self.generation != 0);
    ASSERT(config->seeds_count <= CORE_SEEDS_MAX && config->self.schema <= CORE_SCHEMA);
    struct core *core = MEM_NEW(struct core);
    core->config = *config;
    if (config->self.schema == 0)
        core->config.self.schema = CORE_SCHEMA;
    config = &core->config;
    core->node = config->self.node;
    core->now = now;
    core->start_boot_ms = core->side.step_boot_ms = now.boot_ms;
    core->oldest_schema = config->self.schema;
    core->sync_boot_ms = BOOT_MS_NEVER;
    core->first_exchange_boot_ms = BOOT_MS_NEVER;
    core->assignments_complete_boot_ms = BOOT_MS_NEVER;
    core->services_due_boot_ms = BOOT_MS_NEVER;
    core->keys.check_boot_ms = BOOT_MS_NEVER;
    core->members_changed = true;
    core->candidates_stale = true;
    core->unknown_nodes_stale = true;
    prng_seed(&core->prng, config->seed);
    wire_arena_init(&core->arena, ARENA_BYTES_MAX);
    core->members = swim_new_table(config, now);
    core->gossip = gossip_new(&(struct gossip_config){.coalesce_ms = 0});
    core->heard = gossip_heard_new(hash64_pair(config->seed, 4));
    core->batch_queue =
        gossip_new(&(struct gossip_config){.sends_once = true, .round_gap_ms = GOSSIP_WAIT_MS});
    core->batches = batches_new(config->shared);
    core->store = new_store(config);
    core->control = new_control(config);
    core->control_output = control_output_of(core);
    core->registers = strong_new(config);
    core->services = services_new(config->service_range.last != 0 ? config->service_range
                                                                  : MODEL_SERVICE_RANGE_DEFAULT);
    core->paths = paths_new();
    core->links = links_new();
    core->commits = commits_new(config, now);
    cluster_controllers_init(core);
    member_output_init(&core->member_output);
    resources_note_devices(core, &config->self.capacity);
    return core;
}

void core_free(struct core *core)
{
    if (core == NULL)
        return;
    for (size_t i = 0; i < core->replies_count; i++) {
        MEM_AUTO uint8_t *data = NULL;
        memcpy(&data, &core->replies[i].payload.data, sizeof(data));
    }
    submissions_fini(core);
    cluster_controllers_fini(core);
    acks_fini(core);
    deferred_fini(core);
    pod_deletions_fini(core);
    commits_free(core->commits);
    local_pods_fini(core);
    mem_free(core->replies);
    mem_free(core->withdrawals);
    mem_free(core->withdrawal_queries);
    mem_free(core->candidates);
    mem_free(core->bans.nodes);
    mem_free(core->evictable_nodes.items);
    absences_fini(&core->absences);
    mem_free(core->evictions.items);
    mem_free(core->quarantines.items);
    mem_free(core->unrecorded.items);
    mem_free(core->digests);
    mem_free(core->problems.items);
    buf_fini(&core->devices);
    control_free(core->control);
    registers_free(core->registers);
    datagram_outbox_fini(&core->outbox);
    paths_free(core->paths);
    links_free(core->links);
    mem_free(core->streamless);
    services_free(core->services);
    mem_free(core->voter_candidates);
    store_free(core->store);
    gossip_free(core->gossip);
    gossip_heard_free(core->heard);
    gossip_free(core->batch_queue);
    batches_free(core->batches);
    member_table_free(core->members);
    member_output_fini(&core->member_output);
    wire_arena_fini(&core->arena);
    mem_free(core);
}

/* ---- Restoring */

static int restore_object(struct core *core, struct bytes payload, struct error *error)
{
    struct wire_message message = {.type = WIRE_MESSAGE_OBJECT};
    struct store_change change;
    enum wire_verdict verdict = wire_object_decode(payload, &core->arena, &message.as.object);
    if (verdict != WIRE_OK)
        return error_set(error, ERROR_CORRUPT, "cannot decode an object on disk: %s",
                         wire_verdict_name(verdict));
    if (message.as.object.schema > core->config.self.schema)
        return error_set(error, ERROR_UNSUPPORTED,
                         "%.*s uses a feature of a newer Shoal: run that version or a newer one",
                         (int)message.as.object.key.size_bytes,
                         (const char *)message.as.object.key.data);
    (void)store_apply(core->store, core->now, STORE_DISK, &message, &change);
    return 0;
}

static int restore_member(struct core *core, struct bytes payload, struct error *error)
{
    struct wire_member member;
    enum wire_verdict verdict = wire_member_decode(payload, &core->arena, &member);
    if (verdict != WIRE_OK)
        return error_set(error, ERROR_CORRUPT, "cannot decode a member record on disk: %s",
                         wire_verdict_name(verdict));
    member_restore(core->members, &member);
    return 0;
}

void core_use_memory(struct core *core, struct store_memory memory)
{
    store_use_memory(core->store, memory);
}

void core_verify_body(const struct core *core, struct bytes body)
{
    store_verify_body(core->store, body);
}

int core_restore(struct core *core, enum effect_table table, struct bytes key, struct bytes payload,
                 struct error *error)
{
    ASSERT(!core->started);
    wire_arena_reset(&core->arena);
    bootstrap_restore(core, table, key, payload);
    switch (table) {
    case EFFECT_TABLE_META:
        sole_voter_restore(core, key, payload);
        links_restore(core->links, key, payload);
        flapping_restore(core, key, payload);
        absences_restore(&core->absences, key, payload);
        return store_restore_meta(core->store, key, payload)
                   ? 0
                   : error_set(error, ERROR_CORRUPT, "cannot decode a deletion record on disk");
    case EFFECT_TABLE_OBJECT:
    case EFFECT_TABLE_HISTORY:
        return restore_object(core, payload, error);
    case EFFECT_TABLE_ASSIGNMENT:
        return local_pods_restore(core, payload, error);
    case EFFECT_TABLE_MEMBER:
        return restore_member(core, payload, error);
    case EFFECT_TABLE_REGISTER:
        return strong_restore(core, key, payload)
                   ? 0
                   : error_set(error, ERROR_CORRUPT,
                               "cannot decode a consensus register stored on disk");
    case EFFECT_TABLE_KEYS:
        return keys_restore(core, payload, error);
    }
    UNREACHABLE();
}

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
        note_pressure(core, bytes_of_string(CORE_SAFE_MODE_PRESSURE));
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
        (void)problems_set(core, event->problem->reason, event->problem->level,
                           event->problem->message);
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
