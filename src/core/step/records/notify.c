/* Notifies readers, controllers and Services of changes to objects, pods and nodes. */

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "controllers/changes.h"
#include "controllers/finished.h"
#include "gateway/controller.h"
#include "model/kind.h"
#include "model/object/revision.h"
#include "model/pod/mirror.h"
#include "shoal/finished.h"
#include "src/core/step/records/records.h"
#include "store/pods.h"

/* The notification of a changed or deleted object carries its previous state. One message can
 * replace thousands of large objects, so those states are left out once a step's effects have
 * reached this size. That is more than the API can queue, so its watches would expire anyway. */
#define EFFECTS_WITH_STATES_BYTES_MAX ((size_t)32 << 20)

struct bytes node_key(uint64_t node, uint8_t key[static 8])
{
    for (int i = 0; i < 8; i++)
        key[i] = (uint8_t)(node >> (56 - 8 * i));
    return (struct bytes){.data = key, .size_bytes = 8};
}

void object_encode(const struct store_object *object, struct buf *payload)
{
    struct wire_object wire = {
        .key = {(const uint8_t *)object->key, strlen(object->key)},
        .version = object->version,
        .generation = object->generation,
        .created_wall_ms = object->created_wall_ms,
        .deleted = object->body.size_bytes == 0,
        .body = object->body,
    };
    ARRAY_COPY(wire.uid, object->uid);
    wire_object_encode(&wire, payload);
}

/* Encodes the previous state of an object for its notification. The body is left out if the version
 * is quarantined or the node is in safe mode, because reading it could crash the agent. */
static void encode_last(const struct core *core, struct store_object last, struct buf *payload)
{
    if (core->config.safe_mode || store_is_quarantined(core->store, &last.version))
        last.body = (struct bytes){.data = NULL};
    if (core->effects->arena.used_bytes <= EFFECTS_WITH_STATES_BYTES_MAX)
        object_encode(&last, payload);
}

/* An object that replaces one with another UID is a deletion and a creation to readers. */
static void notify_object(struct core *core, const struct store_change *change)
{
    const struct bytes key = bytes_of_string(change->key);
    const bool is_same = change->object != NULL && change->before != NULL &&
                         memcmp(change->object->uid, change->before->uid, 16) == 0;
    buf_auto_t last = BUF_INIT;
    if (change->before != NULL)
        encode_last(core, *change->before, &last);
    if (change->object == NULL || change->before != NULL)
        effects_notify(core->effects, EFFECT_TABLE_OBJECT,
                       is_same ? EFFECT_CHANGED : EFFECT_VANISHED, key, bytes_of_buf(&last));
    if (change->object != NULL && !is_same)
        effects_notify(core->effects, EFFECT_TABLE_OBJECT, EFFECT_APPEARED, key,
                       (struct bytes){.data = NULL});
}

static void notify_assignment(struct core *core, const struct wire_assignment *assignment,
                              enum effect_change change)
{
    buf_auto_t encoded = BUF_INIT;
    wire_assignment_encode(assignment, &encoded);
    effects_notify(core->effects, EFFECT_TABLE_ASSIGNMENT, change,
                   (struct bytes){assignment->pod_uid, sizeof(assignment->pod_uid)},
                   bytes_of_buf(&encoded));
}

static bool is_finished(const struct wire_assignment *assignment)
{
    return assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
           assignment->state == WIRE_ASSIGNMENT_STATE_FAILED;
}

static bool is_stale(const struct core *core, const struct wire_assignment *assignment)
{
    return store_assignment_is_stale(core->store, assignment->node, assignment->node_generation);
}

static bool is_awaited(const struct core *core, const struct wire_assignment *assignment)
{
    return store_assignment_is_awaited(core->store, assignment->node, assignment->pod_uid);
}

bool pod_is_left_behind(const struct core *core, const struct wire_assignment *assignment)
{
    return is_finished(assignment) && is_stale(core, assignment);
}

bool core_pod_is_deleted(const struct core *core, const struct wire_assignment *assignment)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const bool is_standalone = bytes_have_prefix(assignment->workload_key, "pods/");
    return pod_is_left_behind(core, assignment) &&
           store_is_deleted(core->store,
                            model_pod_key(assignment->workload_key, assignment->pod_name, key),
                            is_standalone ? assignment->slot.workload_uid : assignment->pod_uid);
}

/* Returns true if API readers can currently see the pod. When its assignment becomes stale, they
 * are told that it is gone, unless the controllers are waiting for it, or it has finished and has
 * not been deleted. */
static bool is_shown(const struct core *core, const struct wire_assignment *assignment)
{
    return (is_finished(assignment) && !core_pod_is_deleted(core, assignment)) ||
           !is_stale(core, assignment) || is_awaited(core, assignment);
}

void notify_pod_tombstone(struct core *core, const char *key, const uint8_t uid[static 16])
{
    const struct model_kind_info *kind = model_key_kind(key);
    if (kind == NULL || !kind->standalone)
        return;
    /* The pod may be a finished one of this node, which was deleted while this node was away. No
     * other event would reconcile its workload, so that this node releases the pod. */
    const struct wire_assignment *own = store_assignment(core->store, core->node, uid);
    if (own != NULL && is_finished(own))
        control_assignments_changed(core->control, own->slot.workload_uid, core->now.boot_ms);
    if (core->bootstrap.pending)
        return;
    STORE_ASSIGNMENTS_FOREACH (assignment, core->store, .workload_uid = uid)
        if (core_pod_is_deleted(core, assignment))
            notify_assignment(core, assignment, EFFECT_VANISHED);
    const struct wire_assignment *of_workload = store_assignment_of_pod(core->store, uid);
    if (of_workload == NULL)
        return;
    /* The pod's node may fail before it has released the pod. `notify_staleness` must then report
     * the pod as gone, but its loop skips passive assignments unless they were woken. */
    store_wake_assignment(core->store, of_workload->node, uid);
    if (core_pod_is_deleted(core, of_workload))
        notify_assignment(core, of_workload, EFFECT_VANISHED);
}

/* Returns what a new version of an assignment means to readers. It can hide a pod without releasing
 * it: readers see a finished pod of a node that counts as dead, but not the same pod once that node
 * reports that it is being removed. */
static enum effect_change assignment_change(const struct core *core,
                                            const struct store_change *change)
{
    if (change->assignment->state == WIRE_ASSIGNMENT_STATE_RELEASED)
        return EFFECT_VANISHED;
    if (change->verdict == STORE_NEW || change->was_hidden)
        return EFFECT_APPEARED;
    return is_shown(core, change->assignment) ? EFFECT_CHANGED : EFFECT_VANISHED;
}

void notify_change(struct core *core, const struct store_change *change)
{
    uint8_t key[8];
    if (change->type == WIRE_MESSAGE_OBJECT)
        notify_object(core, change);
    else if (change->type == WIRE_MESSAGE_ASSIGNMENT && change->assignment != NULL)
        notify_assignment(core, change->assignment, assignment_change(core, change));
    else if (change->type == WIRE_MESSAGE_NODE_STATUS && change->node_status != NULL)
        effects_notify(core->effects, EFFECT_TABLE_ASSIGNMENT, EFFECT_CHANGED,
                       node_key(change->node_status->node, key), (struct bytes){.data = NULL});
}

/* Reports a pod as gone because its node was lost. The reason tells readers that the pod was
 * visible until now, although its assignment is already stale. */
static void notify_lost(struct core *core, struct wire_assignment assignment)
{
    assignment.reason = bytes_of_string(STORE_REASON_NODE_LOST);
    notify_assignment(core, &assignment, EFFECT_VANISHED);
}

void notify_await_assignment(void *context, uint64_t node, const uint8_t pod_uid[static 16],
                             bool awaited)
{
    struct core *core = context;
    if (!store_await_assignment(core->store, node, pod_uid, awaited))
        return;
    const struct wire_assignment *assignment = store_assignment(core->store, node, pod_uid);
    services_assignments_changed(core->services, assignment->slot.workload_uid);
    /* If the wait begins while the node's loss is being handled, readers still see the pod, and it
     * only changes. If it begins later, they were told that the pod is gone, so it appears
     * again. */
    const bool was_shown =
        node == core->losing_node && assignment->node_generation >= core->losing_generation_min;
    if (awaited)
        notify_assignment(core, assignment, was_shown ? EFFECT_CHANGED : EFFECT_APPEARED);
    else
        notify_lost(core, *assignment);
}

void notify_assignments_of(struct core *core, uint64_t node, uint64_t generation_max)
{
    control_wake_finished(core->control, core->store, node, core->now.boot_ms);
    STORE_NODE_ASSIGNMENTS_FOREACH (assignment, core->store, node)
        if (assignment->node_generation <= generation_max && is_shown(core, assignment))
            notify_assignment(core, assignment, EFFECT_VANISHED);
}

void notify_staleness(struct core *core, uint64_t node, uint64_t lost_generation)
{
    STORE_NODE_PODS_FOREACH (assignment, core->store, node) {
        if (is_awaited(core, assignment))
            notify_assignment(core, assignment, EFFECT_CHANGED);
        else if (is_finished(assignment) && !core_pod_is_deleted(core, assignment))
            continue;
        else if (!is_stale(core, assignment))
            notify_assignment(core, assignment, EFFECT_APPEARED);
        else if (assignment->node_generation == lost_generation && !is_finished(assignment))
            notify_lost(core, *assignment);
        else
            notify_assignment(core, assignment, EFFECT_VANISHED);
    }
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
    uint8_t uid[16];
    if (is_workload(object))
        services_workload_changed(core->services, object->uid);
    else if (object != NULL && control_template_owner(key, uid))
        services_workload_changed(core->services, uid);
    services_object_changed(core->services, key);
    CORE_HOOKS_CALL(core, object_changed, core->store, key, core->now.boot_ms);
    gateways_object_changed(core->gateways, core->store, key, core->now.boot_ms);
    store_leave(core->store);
    control_queue_change(core->control, key,
                         core->in_controller_write ? CONTROL_CHANGE_CONTROLLER
                         : core->takes_write       ? CONTROL_CHANGE_CLIENT
                                                   : CONTROL_CHANGE_OTHER);
    if (!core->in_controller_write)
        control_deliver_changes(core->control, core->store, core->now);
}

void records_schedule_node(struct core *core, uint64_t node)
{
    control_node_changed(core->control, core->store, node, core->now.boot_ms);
    services_node_changed(core->services, core->store, node);
}
