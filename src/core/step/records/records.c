/* Propagates changes of the store, and applies the records that peers send. */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/changes.h"
#include "controllers/finished.h"
#include "model/kind.h"
#include "model/object/status_register.h"
#include "shoal/durability.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/problems.h"
#include "src/core/step/records/pod_objects.h"
#include "src/core/step/records/records.h"
#include "store/pods.h"

/* ---- This node's status */

/* Adds this node's report to its status, which then points into the core. */
static void floating_publish(struct core *core, struct wire_node_status *status)
{
    struct floating_report *report = &core->floating;
    if (report->links_count == 0)
        return;
    status->links = report->links;
    status->links_count = report->links_count;
    status->conflicts = report->conflicts;
    status->conflicts_count = report->conflicts_count;
    status->draining = report->draining;
    status->no_ingress = core->config.ingress_ports[0] == 0 && core->config.ingress_ports[1] == 0;
}

void records_publish_status(struct core *core)
{
    struct place_report space;
    struct store_change change;
    struct wire_problem problems[WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX];
    struct wire_node_status status = {
        .problems = problems,
        .problems_count = problems_publish(core, problems),
        .assignments_complete = core->assignments_complete,
        .lacks_state = core->lacks_state,
        .safe_mode = core->config.safe_mode,
        .lacks_streams = paths_lack_streams(core),
        .healing_paused = core->side.state == SIDE_MINORITY,
        .pressure = {(const uint8_t *)core->pressure, strlen(core->pressure)},
        .network_problem = {(const uint8_t *)core->network_problem, strlen(core->network_problem)},
        .reserved_for = control_reserved_for(core->control),
        .route_overlap = {(const uint8_t *)core->overlap, strlen(core->overlap)},
    };
    place_allocator_report(control_allocator(core->control), &space, &status);
    floating_publish(core, &status);
    links_publish(core, &status);
    core->status_unpublished = false;
    (void)store_write_node_status(core->store, core->now, &status, &change);
    record_changed(core, &change);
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
           core->transfer.newer_sequence > core->persisted_sequence ||
           core->culprits_sequence > core->persisted_sequence;
}

/* Returns how long a queued record may wait before it causes a flush, in a cluster that uses
 * batches.
 *
 * - A peer's record may have arrived ahead of its batch. If the batch follows, the record need not
 *   be gossiped at all.
 * - This node's status and the assignment of a starting pod are often replaced within milliseconds,
 *   and only the last version needs to be sent.
 * - The same holds for an intent, but its wait does not grow with the lag of batches. Other nodes
 *   soon take a slot for which they see no intent. */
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
    buf_auto_t record = BUF_INIT;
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
}

/* Queues the stored status of an object that was deleted or replaced by one with another UID. */
static void mark_status(struct core *core, const struct store_change *change)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (change->before == NULL ||
        (change->object != NULL && memcmp(change->object->uid, change->before->uid, 16) == 0))
        return;
    if (model_status_key_of(change->key, change->before->uid, key) &&
        store_object(core->store, key) != NULL)
        records_mark_object(core, key);
    if (store_object(core->store, model_pod_record_key(change->before->uid, key)) != NULL)
        records_mark_object(core, key);
}

/* Readmits a node whose removal was deleted. Ignores the keys of other objects. */
static void removals_object_changed(struct core *core, const char *key)
{
    uint8_t member_key[8];
    const uint64_t node = node_of_key(key, CORE_REMOVAL_PREFIX);
    if (node == 0)
        return;
    core->removals_revision = 0;
    if (!removals_lists(core, node) && !core_is_banned(core, node))
        member_readmit(core->members, core->now, node, &core->member_output);
    /* Notify readers in any case. Removing a member that has already left changes no status, so
     * membership reports nothing, but the node disappears from the list of nodes. */
    effects_notify(core->effects, EFFECT_TABLE_MEMBER, EFFECT_CHANGED, node_key(node, member_key),
                   (struct bytes){.data = NULL});
}

/* Returns true if `key` holds the status that clients wrote to this node's Node. */
static bool is_own_status(const struct core *core, const char *key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    return model_status_is_key(key) && string_equal(key, own_status_key(core, text));
}

static void mark(struct core *core, const struct store_change *change)
{
    if (change->type == WIRE_MESSAGE_OBJECT) {
        if (change->visible && change->before != NULL && !core->config.safe_mode)
            control_queue_displaced(core->control, core->store, change->before,
                                    &core->control_output);
        pods_object_changed(core, change);
        records_mark_object(core, change->key);
        mark_status(core, change);
        if (core->started && is_own_status(core, change->key))
            core->resources_due = true;
        if (quarantine_is_record(change->key))
            quarantine_apply(core);
        if (core->started && core_ban_node(change->key) != 0)
            bans_load(core);
        else if (core->started)
            removals_object_changed(core, change->key);
    } else if (change->type == WIRE_MESSAGE_NODE_STATUS) {
        const uint64_t node = change->node_status->node;
        swim_refresh_candidate(core, node);
        coordinator_status_changed(core, node);
        link_status_changed(core, node);
    } else if (change->type == WIRE_MESSAGE_ASSIGNMENT && change->assignment != NULL &&
               !member_is_live(core->members, change->assignment->node) &&
               store_assignment_is_stale(core->store, change->assignment->node,
                                         change->assignment->node_generation)) {
        absences_pods_changed(core, change->assignment->node);
    }
}

static void apply_change(struct core *core, const struct store_change *change)
{
    persist(core, change);
    if (change->loser != NULL)
        effects_warn(core->effects,
                     "ConflictLost: the write of %s by node %016llx lost to a concurrent one",
                     change->key, (unsigned long long)change->loser->version.node);
    if (change->visible)
        notify_change(core, change);
    if (change->visible && change->before != NULL && change->object == NULL)
        notify_pod_tombstone(core, change->key, change->before->uid);
    if (change->visible || change->spread)
        mark(core, change);
}

void record_changed(struct core *core, const struct store_change *change)
{
    if (change->spread && !core->skips_gossip)
        spread(core, change, true);
    apply_change(core, change);
}

/* ---- Records from peers */

/* Checks whether a received record shows that its writer's clock is ahead of this node's. */
static void clocks_note(struct core *core, const struct store_change *change,
                        const struct wire_message *message)
{
    if (message->type != WIRE_MESSAGE_OBJECT ||
        (change->ahead_ms == 0 && change->verdict != STORE_AHEAD))
        return;
    const struct wire_version *version = &message->as.object.version;
    bool rejected = change->verdict == STORE_AHEAD;
    wall_ms_t written_ms = hlc_wall_ms(version->hlc);
    core->clocks.versions_ahead += !rejected;
    core->clocks.versions_rejected += rejected;
    core->clocks.last_writer = version->node;
    core->clocks.last_ahead_ms =
        written_ms > core->now.wall_ms ? written_ms - core->now.wall_ms : 0;
    /* Log only every thousandth rejected version. Accepted ones need no limit: they advance the
     * HLC, so the writer's next version is barely ahead. */
    if (!rejected || core->clocks.versions_rejected % 1000 == 1)
        effects_warn(core->effects, "clock: a version written by %016llx is %llu ms ahead%s",
                     (unsigned long long)version->node,
                     (unsigned long long)core->clocks.last_ahead_ms,
                     rejected ? " and is rejected" : "");
}

enum endpoint_change {
    ENDPOINT_NONE,     /* The pod has no address, before or after. */
    ENDPOINT_STARTING, /* No Ready pod is taken away. */
    ENDPOINT_ANY,
};

/* Returns what the message, which is not applied yet, can mean for Services. */
static enum endpoint_change endpoint_change_of(const struct core *core,
                                               const struct wire_message *message)
{
    const struct wire_assignment *next = &message->as.assignment;
    if (message->type != WIRE_MESSAGE_ASSIGNMENT || next->state > WIRE_ASSIGNMENT_STATE_RUNNING)
        return ENDPOINT_ANY;
    const struct wire_assignment *stored = store_assignment(core->store, next->node, next->pod_uid);
    if (stored != NULL && (stored->ready || stored->ready_wall_ms != 0))
        return ENDPOINT_ANY;
    return next->ip.size_bytes > 0 || next->ready || (stored != NULL && stored->ip.size_bytes > 0)
               ? ENDPOINT_STARTING
               : ENDPOINT_NONE;
}

static void mark_slot(struct core *core, const struct wire_message *message,
                      enum endpoint_change change)
{
    if (message->type == WIRE_MESSAGE_ASSIGNMENT) {
        control_assignment_received(core->control, &message->as.assignment, core->now.boot_ms);
        if (change == ENDPOINT_STARTING)
            services_pod_starts(core->services, message->as.assignment.slot.workload_uid);
        else if (change == ENDPOINT_ANY)
            services_assignments_changed(core->services, message->as.assignment.slot.workload_uid);
    } else if (message->type == WIRE_MESSAGE_DECLINE) {
        control_assignments_changed(core->control, message->as.decline.slot.workload_uid,
                                    core->now.boot_ms);
    }
}

void records_announce_complete(struct core *core)
{
    records_schedule_node(core, core->node);
    control_wake_finished(core->control, core->store, core->node, core->now.boot_ms);
    core->assignments_complete = true;
    core->assignments_complete_boot_ms = BOOT_MS_NEVER;
    records_publish_status(core);
}

/* When a restarted node says that it has announced all its assignments, the store drops those of
 * its earlier generations. Reports them as gone while they can still be read. That is also needed
 * if the node was dead, because the pods that the cluster waits for are still visible. */
static void mark_before(struct core *core, const struct wire_message *message)
{
    const struct wire_node_status *status = &message->as.node_status;
    if (message->type != WIRE_MESSAGE_NODE_STATUS || !status->assignments_complete ||
        status->generation <= store_complete_generation(core->store, status->node))
        return;
    records_schedule_node(core, status->node);
    notify_assignments_of(core, status->node, status->generation - 1);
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

/* Returns true if `record` has replaced other content of the same millisecond without having seen
 * it. */
static bool replaces_in_same_ms(const struct wire_object *record, const struct store_change *change)
{
    const struct store_object *before = change->before, *after = change->object;
    return before != NULL && record->parent.hlc != before->version.hlc &&
           hlc_wall_ms(before->version.hlc) == hlc_wall_ms(after->version.hlc) &&
           !bytes_equal(before->body, after->body);
}

/* Returns the object whose status this is, or NULL. `status` may be NULL. */
static const struct store_object *subject_of_status(const struct core *core,
                                                    const struct store_object *status)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], subject_key[MODEL_KEY_TEXT_BYTES_MAX];
    if (status == NULL || !model_status_is_key(status->key) ||
        !model_status_subject(status->body, subject_key))
        return NULL;
    const struct store_object *subject = store_object(core->store, subject_key);
    const bool matches = subject != NULL && model_status_key_of(subject_key, subject->uid, key) &&
                         string_equal(key, status->key);
    return matches ? subject : NULL;
}

bool records_status_is_late(const struct core *core, const struct wire_object *record,
                            const struct store_change *change)
{
    if (!change->visible || core->bootstrap.pending || core->config.safe_mode)
        return false;
    const struct store_object *subject = subject_of_status(core, change->object);
    return subject != NULL && (subject->version.hlc >= change->object->version.hlc ||
                               replaces_in_same_ms(record, change));
}

void records_reissue_status(struct core *core, const char *key)
{
    struct store_change change;
    struct error error = ERROR_INIT;
    const struct store_object *status = store_raw_object(core->store, key);
    const struct store_object *subject = subject_of_status(core, status);
    if (subject == NULL)
        return;
    const uint64_t newest_hlc = max_u64(subject->version.hlc, status->version.hlc);
    const struct store_request touch = {.verb = STORE_REPLACE,
                                        .key = status->key,
                                        .body = status->body,
                                        .touch_wall_ms = hlc_wall_ms(newest_hlc) + 1};
    if (store_write(core->store, core->now, &touch, &change, &error) == 0)
        record_changed(core, &change);
}

uint64_t records_status_hash(const struct core *core, const char *key, uint64_t hlc)
{
    const struct store_object *status =
        key != NULL && model_status_is_key(key) ? store_raw_object(core->store, key) : NULL;
    return status != NULL && status->version.hlc == hlc
               ? hash64(status->body.data, status->body.size_bytes, 0)
               : 0;
}

static uint64_t apply(struct core *core, const struct wire_message *message, bool is_written_here,
                      struct buf *response)
{
    struct store_change change;
    struct wire_message copy;
    message = pods_keep_phase(core, message, &copy);
    const enum endpoint_change endpoint_change = endpoint_change_of(core, message);
    mark_before(core, message);
    if (message->type == WIRE_MESSAGE_ASSIGNMENT)
        pods_assignment_arrives(core, message->as.assignment.node, &message->as.assignment);
    enum store_verdict verdict =
        store_apply(core->store, core->now, STORE_REMOTE, message, &change);
    const bool is_late = message->type == WIRE_MESSAGE_OBJECT &&
                         records_status_is_late(core, &message->as.object, &change);
    if ((change.response || (message == &copy && change.spread)) && response != NULL)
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
    /* This node never had the deleted object, so `apply_change` saw no visible change. If it was a
     * Pod, readers may still see that pod through its assignment, and must be told. */
    if (message->type == WIRE_MESSAGE_OBJECT && message->as.object.deleted && change.spread &&
        !change.visible)
        notify_pod_tombstone(core, change.key, message->as.object.uid);
    core->unknown_nodes_stale = core->unknown_nodes_stale || is_from_unknown_node(core, message);
    if (change.visible || change.spread)
        mark_slot(core, message, endpoint_change);
    if (verdict == STORE_FOREIGN_OWN && core->adoption_done)
        refute(core, message);
    if (is_late)
        records_reissue_status(core, change.key);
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
    /* A node that is still catching up needs its bandwidth for that, and leaves the gossip to the
     * record's writer. */
    (void)apply(core, &message, !core->lacks_state || record->version.node == core->node, NULL);
}
