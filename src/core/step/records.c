#include <string.h>

#include "base/assert.h"
#include "core_internal.h"
#include "model/kind.h"
#include "model/object/generation.h"
#include "model/object/revision.h"
#include "model/object/status_register.h"
#include "pod_objects.h"
#include "shoal/durability.h"
#include "writes/deletion_scope.h"

/* The lag of batches that counts as one unit of congestion. */
#define CONGESTION_LAG_MS 100

/* ---- Inputs and outputs of the controllers */

static bool has_clients(void *context, const struct wire_assignment *assignment)
{
    const struct core *core = context;
    return services_may_route_to(core->services, assignment);
}

static struct control_node find_node(void *context, uint64_t node)
{
    const struct core *core = context;
    struct member_view view;
    if (!member_find(core->members, node, &view))
        return (struct control_node){.presence = CONTROL_NODE_FORGOTTEN};
    bool is_live = view.status == MEMBER_ALIVE || view.status == MEMBER_SUSPECT;
    bool is_removed = view.status == MEMBER_LEFT || core_is_banned(core, node) ||
                      (view.status == MEMBER_DEAD && swim_has_successor(core, &view, 0));
    return (struct control_node){
        .presence = is_removed ? CONTROL_NODE_REMOVED
                    : is_live  ? CONTROL_NODE_PRESENT
                               : CONTROL_NODE_UNREACHABLE,
        .since_boot_ms =
            view.since_boot_ms > core->start_boot_ms ? view.since_boot_ms : core->start_boot_ms,
        .name = view.record != NULL ? view.record->name : (struct bytes){.data = NULL},
    };
}

/* Returns how long a commit may take before the disk counts as stuck. */
static uint64_t disk_patience_ms(const struct core *core, uint32_t congestion)
{
    uint64_t patience_ms = (uint64_t)DISK_LATE_MS * (1 + congestion) + 2 * core->commit_took_ms;
    return patience_ms < DISK_LATE_MS_MAX ? patience_ms : DISK_LATE_MS_MAX;
}

struct control_view control_view_of(struct core *core)
{
    const uint32_t congestion =
        (uint32_t)(batches_lag_ms(core->batches, core->now.boot_ms) / CONGESTION_LAG_MS);
    swim_refresh_candidates(core);
    return (struct control_view){
        .now = core->now,
        .store = core->store,
        .members = core->candidates,
        .members_count = core->candidates_count,
        .disk_late_boot_ms = core->persisted_sequence == core->persist_sequence
                                 ? BOOT_MS_NEVER
                                 : core->disk_moved_boot_ms + disk_patience_ms(core, congestion),
        .congestion = congestion,
        .pressure = core->pressure[0] != '\0' ? core->pressure : NULL,
        .may_heal = swim_may_heal(core),
        .leaving = core->leaving || core->is_banned,
        .repelled = core->repelled,
        .lacks_majority = !strong_has_majority(core),
        .is_minority = core->candidates_count * 2 < core->expected_count,
        .voters_count = registers_roster(core->registers)->voters_count,
        .disk_requested = core->persist_sequence,
        .disk_reached = core->persisted_sequence,
        .find_node = find_node,
        .has_clients = has_clients,
        .context = core,
    };
}

void send_to_node(struct core *core, uint64_t node, struct bytes payload)
{
    struct address address;
    if (node == core->node || !swim_address(core, node, &address))
        return;
    if (payload.size_bytes <= DATAGRAM_BYTES_MAX)
        effects_datagram(core->effects, node, &address, payload);
    else
        effects_stream(core->effects, node, &address, payload);
}

static uint64_t publish_assignment(void *context, struct wire_assignment *assignment,
                                   const uint64_t *notify_first, size_t notify_first_count)
{
    struct core *core = context;
    struct store_change change;
    uint8_t workload_uid[16];
    memcpy(workload_uid, assignment->slot.workload_uid, sizeof(workload_uid));
    pods_assignment_arrives(core, core->node, assignment);
    if (store_write_assignment(core->store, core->now, assignment, &change) == STORE_LIMIT)
        effects_warn(core->effects, "the limit of pod assignments is reached");
    if (notify_first_count > 0) {
        struct buf payload = BUF_INIT;
        store_put_record(core->store, &change, &payload);
        for (size_t i = 0; i < notify_first_count && payload.size_bytes > 0; i++)
            send_to_node(core, notify_first[i], (struct bytes){payload.data, payload.size_bytes});
        buf_fini(&payload);
    }
    record_changed(core, &change);
    control_assignments_changed(core->control, workload_uid, core->now.boot_ms);
    services_assignments_changed(core->services, workload_uid);
    return core->persist_sequence;
}

static void persist_history(void *context, const struct wire_slot *slot,
                            const struct wire_assignment *history)
{
    struct core *core = context;
    struct buf key = BUF_INIT, payload = BUF_INIT;
    buf_append(&key, slot->workload_uid, sizeof(slot->workload_uid));
    for (int shift = 24; shift >= 0; shift -= 8)
        buf_append_byte(&key, (uint8_t)(slot->ordinal >> shift));
    if (history != NULL)
        wire_assignment_encode(history, &payload);
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_ASSIGNMENT,
                    (struct bytes){key.data, key.size_bytes},
                    (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&key);
    buf_fini(&payload);
}

static bool write_object(void *context, const struct control_write *write)
{
    struct core *core = context;
    const struct store_object *current = store_object(core->store, write->key);
    struct store_change change;
    struct error error = ERROR_INIT;
    struct store_request request = {
        .verb = write->body.size_bytes > 0 ? STORE_APPLY : STORE_DELETE,
        .key = write->key,
        .body = write->body,
        .spec_changed = current != NULL && write->body.size_bytes > 0 &&
                        model_changed(current->body, write->body),
        .no_client = model_status_is_key(write->key) || !model_key_kind(write->key)->writable,
        .reinstated_wall_ms = write->reinstated_wall_ms,
    };
    struct buf body = BUF_INIT;
    memcpy(request.new_uid, write->uid, sizeof(request.new_uid));
    pods_choose_uid(&request);
    deletion_scope_set(core, write, &request);
    if (core->bootstrap.pending || !quarantine_allows_controller(core, write))
        return false;
    if (request.verb == STORE_DELETE && store_raw_object(core->store, write->key) == NULL)
        return true;
    bool valid = deletion_apply_finalizers(core, current, false, &request, &body, &error) == 0;
    if (!valid || store_write(core->store, core->now, &request, &change, &error) < 0) {
        buf_fini(&body);
        effects_warn(core->effects, "a controller's write failed: %s", error.message);
        return false;
    }
    uint8_t uid[16] = {0};
    const struct store_object *written = write->by_name ? change.before : change.object;
    if (written != NULL)
        memcpy(uid, written->uid, sizeof(uid));
    record_changed(core, &change);
    if (write->by_name)
        deletion_scope_discard_duplicates(core, write->key, uid, core_hlc(core));
    core->controller_write_sequence = core->persist_sequence;
    /* A write that changes nothing wakes no workload, which could queue the same write again. */
    if (change.verdict != STORE_DUPLICATE)
        control_submitted(core->control, uid, core->now.boot_ms);
    buf_fini(&body);
    return true;
}

static void publish_decline(void *context, struct wire_decline *decline)
{
    struct core *core = context;
    struct store_change change;
    (void)store_write_decline(core->store, core->now, decline, &change);
    record_changed(core, &change);
}

static void publish_status(void *context, const struct wire_resources *allocated)
{
    struct core *core = context;
    struct store_change change;
    struct wire_problem problems[WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX];
    struct wire_node_status status = {
        .problems = problems,
        .problems_count = problems_publish(core, problems),
        .allocated = *allocated,
        .assignments_complete = core->assignments_complete,
        .healing_paused = member_is_healing_paused(core->members),
        .pressure = {(const uint8_t *)core->pressure, strlen(core->pressure)},
        .network_problem = {(const uint8_t *)core->network_problem, strlen(core->network_problem)},
        .route_overlap = {(const uint8_t *)core->overlap, strlen(core->overlap)},
    };
    floating_publish(core, &status);
    core->status_unpublished = false;
    (void)store_write_node_status(core->store, core->now, &status, &change);
    record_changed(core, &change);
}

/* Sends offers together with the workload object, so that the node can act immediately. For a retry
 * (`again`), uses a stream, because the datagram may have been lost. */
static void send_offers(void *context, uint64_t node, const char *workload_key,
                        const struct wire_offer *offers, size_t offers_count, bool again)
{
    struct core *core = context;
    struct address address;
    const struct store_object *object = store_object(core->store, workload_key);
    if (object == NULL)
        return;
    struct buf payload = BUF_INIT;
    store_put_current(core->store, workload_key, &payload);
    for (size_t i = 0; i < offers_count; i++)
        wire_put_offer(&payload, &offers[i]);
    if (again && swim_address(core, node, &address))
        effects_stream(core->effects, node, &address,
                       (struct bytes){payload.data, payload.size_bytes});
    else
        send_to_node(core, node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void send_usage(void *context, uint64_t node, const struct wire_usage *usage)
{
    struct buf payload = BUF_INIT;
    ASSERT(usage->usages_count <= WIRE_USAGE_USAGES_COUNT_MAX &&
           usage->rates_count <= WIRE_USAGE_RATES_COUNT_MAX &&
           usage->metrics_count <= WIRE_USAGE_METRICS_COUNT_MAX);
    wire_put_usage(&payload, usage);
    send_to_node(context, node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

static void fetch_object(void *context, const char *key, const uint8_t uid[static 16],
                         uint64_t node)
{
    struct store_object wanted = {.key = key};
    memcpy(wanted.uid, uid, sizeof(wanted.uid));
    deferred_fetch(context, store_key_hash(&wanted), node);
}

static void request_lease(void *context, const struct control_lease_request *request)
{
    strong_lease(context, request);
}

struct control_output control_output_of(struct core *core)
{
    return (struct control_output){
        .context = core,
        .effects = core->effects,
        .publish_assignment = publish_assignment,
        .persist_history = persist_history,
        .write_object = write_object,
        .fetch_object = fetch_object,
        .write_register = strong_write,
        .request_lease = request_lease,
        .withdraw = withdrawals_begin,
        .await_assignment = notify_await_assignment,
        .publish_decline = publish_decline,
        .publish_status = publish_status,
        .send_usage = send_usage,
        .send_offers = send_offers,
    };
}

void records_publish_status(struct core *core)
{
    struct wire_resources allocated;
    struct wire_device_count devices[PLACE_DEVICES_MAX];
    place_allocator_allocated(control_allocator(core->control), &allocated, devices);
    publish_status(core, &allocated);
}

/* ---- Store changes */

static void persist(struct core *core, const struct store_change *change)
{
    if (change->persists_count == 0)
        return;
    core->persist_sequence++;
    for (size_t i = 0; i < change->persists_count; i++) {
        const struct store_persist *one = &change->persists[i];
        effects_persist(core->effects, core->persist_sequence, one->table, one->key, one->payload);
    }
}

bool core_awaits_objects_on_disk(const struct core *core)
{
    return core->replies_count + core->acks_count + core->confirmations_count > 0 ||
           core->controller_write_sequence > core->persisted_sequence ||
           core->culprits_sequence > core->persisted_sequence;
}

/* Returns how long a record waits while batches are in use. A peer's record may have overtaken its
 * batch, which will make gossip unnecessary. This node's records are often replaced within
 * milliseconds while a pod starts, but other nodes soon take a slot for which they see no intent.
 */
static uint64_t wait_ms_of(const struct core *core, const struct store_change *change,
                           bool is_written_here)
{
    const struct wire_assignment *assignment = change->assignment;
    if (!is_written_here || change->type == WIRE_MESSAGE_NODE_STATUS ||
        (assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_STARTING))
        return GOSSIP_WAIT_MS + batches_lag_ms(core->batches, core->now.boot_ms);
    return assignment != NULL && assignment->state == WIRE_ASSIGNMENT_STATE_INTENT ? GOSSIP_WAIT_MS
                                                                                   : 0;
}

/* Queues a record. A newer version replaces an older one that is still queued. */
static void spread(struct core *core, const struct store_change *change, bool is_written_here)
{
    struct buf record = BUF_INIT;
    struct wire_summary summary = {.key_hash = 0};
    bool may_hint = store_summary_of(core->store, change, &summary);
    store_put_record(core->store, change, &record);
    bool is_batched = record.size_bytes <= GOSSIP_SMALL_BYTES_MAX && relay_is_enabled(core);
    const struct gossip_entry entry = {
        .class = GOSSIP_STATE,
        .key = change->key_hash,
        .origin = core->node,
        .high = summary.high,
        .low = summary.low,
        .may_hint = may_hint,
        .wait_ms = is_batched ? wait_ms_of(core, change, is_written_here) : 0,
        .message = {record.data, record.size_bytes}};
    if (record.size_bytes > 0)
        (void)gossip_enqueue(is_batched && is_written_here ? core->batch_queue : core->gossip,
                             core->now, &entry);
    buf_fini(&record);
}

bool is_workload(const struct store_object *object)
{
    const struct model_kind_info *info =
        object != NULL && object->body.size_bytes > 0 ? model_key_kind(object->key) : NULL;
    return info != NULL && model_kind_is_workload(info) &&
           !model_is_revision(object->key, object->body);
}

void records_mark_object(struct core *core, const char *key)
{
    if (core->config.safe_mode)
        return;
    store_enter(core->store, key);
    const struct store_object *object = store_object(core->store, key);
    const struct store_object *quarantined = store_quarantined_object(core->store, key);
    if (is_workload(object)) {
        control_object_changed(core->control, object->uid, key, core->now.boot_ms);
        services_workload_changed(core->services, object->uid);
    }
    control_name_changed(core->control, key, core->now.boot_ms);
    services_object_changed(core->services, key);
    if (quarantined == NULL)
        control_object_written(core->control, core->store, key, core->takes_write, core->now);
    store_leave(core->store);
}

/* Queues the stored status of an object that was deleted or replaced by one with another UID. */
static void mark_status(struct core *core, const struct store_change *change)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (change->before != NULL &&
        (change->object == NULL || memcmp(change->object->uid, change->before->uid, 16) != 0) &&
        model_status_key_of(change->key, change->before->uid, key) &&
        store_object(core->store, key) != NULL)
        records_mark_object(core, key);
}

static void mark(struct core *core, const struct store_change *change)
{
    if (change->type == WIRE_MESSAGE_OBJECT) {
        pods_object_changed(core, change);
        records_mark_object(core, change->key);
        mark_status(core, change);
        if (core->started && resources_is_own_status(core, change->key))
            resources_publish(core);
        if (quarantine_is_record(change->key))
            quarantine_apply(core);
        if (core->started && core_ban_node(change->key) != 0)
            bans_apply(core);
        else if (core->started)
            removals_object_changed(core, change->key);
    } else if (change->type == WIRE_MESSAGE_NODE_STATUS) {
        swim_refresh_candidate(core, change->node_status->node);
    }
}

/* Returns true if a write lost a conflict to a write with different content. Identical writes are
 * common, because controllers on several nodes may write the same object. */
static bool loses_content(const struct store_change *change)
{
    struct bytes lost = {.data = NULL}, kept = {.data = NULL};
    if (change->loser == NULL)
        return false;
    lost = change->loser->body;
    if (change->object != NULL)
        kept = change->object->body;
    return lost.size_bytes != kept.size_bytes || lost.size_bytes == 0 ||
           memcmp(lost.data, kept.data, lost.size_bytes) != 0;
}

static void apply_change(struct core *core, const struct store_change *change)
{
    persist(core, change);
    if (loses_content(change))
        effects_warn(core->effects,
                     "ConflictLost: the write of %s by node %016llx lost to a concurrent one",
                     change->key, (unsigned long long)change->loser->version.node);
    /* Also notify when a write loses a conflict, because readers can see an object's lost
     * writes. */
    if (change->visible || change->loser != NULL)
        notify_change(core, change);
    if (change->visible || change->spread)
        mark(core, change);
}

void record_changed(struct core *core, const struct store_change *change)
{
    if (change->spread)
        spread(core, change, true);
    apply_change(core, change);
}

/* ---- Records from peers */

/* Returns true if the message, which is not applied yet, cannot take a Ready pod away. */
static bool is_of_starting_pod(const struct core *core, const struct wire_message *message)
{
    const struct wire_assignment *next = &message->as.assignment;
    if (message->type != WIRE_MESSAGE_ASSIGNMENT || next->state > WIRE_ASSIGNMENT_STATE_RUNNING)
        return false;
    const struct wire_assignment *stored = store_assignment(core->store, next->node, next->pod_uid);
    return stored == NULL || (!stored->ready && stored->ready_wall_ms == 0);
}

static void mark_slot(struct core *core, const struct wire_message *message, bool is_starting)
{
    if (message->type == WIRE_MESSAGE_ASSIGNMENT) {
        control_assignment_received(core->control, &message->as.assignment, core->now.boot_ms);
        if (is_starting)
            services_pod_starts(core->services, message->as.assignment.slot.workload_uid);
        else
            services_assignments_changed(core->services, message->as.assignment.slot.workload_uid);
    } else if (message->type == WIRE_MESSAGE_DECLINE) {
        control_assignments_changed(core->control, message->as.decline.slot.workload_uid,
                                    core->now.boot_ms);
    }
}

void records_mark_node(struct core *core, uint64_t node)
{
    control_node_changed(core->control, core->store, node, core->now.boot_ms);
    services_node_changed(core->services, core->store, node);
}

void records_announce_complete(struct core *core)
{
    records_mark_node(core, core->node);
    core->assignments_complete = true;
    core->assignments_complete_boot_ms = BOOT_MS_NEVER;
    records_publish_status(core);
}

/* If the message says that a restarted node has announced all its assignments, reports the
 * assignments of its earlier generations as gone. */
static void mark_before(struct core *core, const struct wire_message *message)
{
    const struct wire_node_status *status = &message->as.node_status;
    if (message->type == WIRE_MESSAGE_NODE_STATUS && status->assignments_complete &&
        status->generation > 0 &&
        !store_assignment_is_stale(core->store, status->node, status->generation - 1)) {
        records_mark_node(core, status->node);
        notify_assignments_of(core, status->node, status->generation - 1, true);
    }
}

/* Republishes this node's state with a higher sequence number, after a peer sent a newer record
 * that claims to be from this node. */
static void refute(struct core *core, const struct wire_message *message)
{
    struct store_change change;
    if (message->type == WIRE_MESSAGE_NODE_STATUS)
        records_publish_status(core);
    if (message->type != WIRE_MESSAGE_ASSIGNMENT)
        return;
    const struct wire_assignment *current =
        store_assignment(core->store, core->node, message->as.assignment.pod_uid);
    struct wire_assignment assignment;
    if (current != NULL) {
        assignment = *current;
        (void)store_write_assignment(core->store, core->now, &assignment, &change);
    } else {
        (void)store_release_foreign(core->store, core->now, &message->as.assignment, &assignment,
                                    &change);
    }
    record_changed(core, &change);
}

/* Returns true if membership does not know the record's node or its generation. */
static bool is_from_unknown_node(const struct core *core, const struct wire_message *message)
{
    struct member_view view;
    uint64_t node = 0, generation = 0;
    if (message->type == WIRE_MESSAGE_NODE_STATUS) {
        node = message->as.node_status.node;
        generation = message->as.node_status.generation;
    } else if (message->type == WIRE_MESSAGE_ASSIGNMENT) {
        node = message->as.assignment.node;
    } else if (message->type == WIRE_MESSAGE_DECLINE) {
        node = message->as.decline.node;
    }
    return node != 0 &&
           (!member_find(core->members, node, &view) || view.record->generation < generation);
}

static uint64_t apply(struct core *core, const struct wire_message *message, bool is_written_here,
                      struct buf *response)
{
    struct store_change change;
    const bool is_starting = is_of_starting_pod(core, message);
    mark_before(core, message);
    if (message->type == WIRE_MESSAGE_ASSIGNMENT)
        pods_assignment_arrives(core, message->as.assignment.node, &message->as.assignment);
    enum store_verdict verdict =
        store_apply(core->store, core->now, STORE_REMOTE, message, &change);
    if (change.response && response != NULL)
        store_put_record(core->store, &change, response);
    if (verdict == STORE_LIMIT || verdict == STORE_INVALID || verdict == STORE_AHEAD)
        core->stats.messages_rejected++;
    core->bootstrap.is_full = core->bootstrap.is_full || verdict == STORE_LIMIT;
    clocks_note(core, &change, message);
    core->records_learned += change.spread;
    /* Do not gossip a bulk transfer onward. Other nodes get the rest through anti-entropy. */
    if (change.spread && is_written_here) {
        spread(core, &change, true);
    } else if (change.spread && core->spread_left > 0) {
        core->spread_left--;
        spread(core, &change, false);
    }
    apply_change(core, &change);
    core->unknown_nodes_stale = core->unknown_nodes_stale || is_from_unknown_node(core, message);
    if (change.visible || change.spread)
        mark_slot(core, message, is_starting);
    if (verdict == STORE_FOREIGN_OWN && core->adoption_done)
        refute(core, message);
    bool holds = verdict == STORE_NEW || verdict == STORE_REPLACED || verdict == STORE_DUPLICATE;
    return holds ? change.key_hash : 0;
}

uint64_t records_apply(struct core *core, const struct wire_message *message, struct buf *response)
{
    return apply(core, message, false, response);
}

void records_commit(struct core *core, const struct wire_object *record)
{
    const struct wire_message message = {.type = WIRE_MESSAGE_OBJECT, .as.object = *record};
    (void)apply(core, &message, true, NULL);
}
