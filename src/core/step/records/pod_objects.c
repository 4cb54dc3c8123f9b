/* Handles the UIDs, orphaning and changes of the workload pods that have a Pod object. Most have
 * none, and exist only as assignments. */
#include "src/core/step/records/pod_objects.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "controllers/pod_objects.h"
#include "model/object/finalizers.h"
#include "model/pod/mirror.h"
#include "shoal/pod_objects.h"
#include "src/core/step/members/members.h"
#include "src/core/step/records/records.h"
#include "store/pod_phase.h"

json_t *core_pod_owner(const struct core *core, const struct wire_assignment *assignment)
{
    return control_pod_owner(core->store, assignment);
}

static bool is_pod(const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    return kind != NULL && kind->standalone;
}

void pods_choose_uid(struct store_request *write)
{
    if (is_pod(write->key))
        (void)model_pod_given_uid(write->body, write->new_uid);
}

bool pods_can_be_orphaned(const struct store_object *object)
{
    return is_workload(object) && !is_pod(object->key);
}

bool pods_mark_orphaning(const struct core *core, const struct store_object *current,
                         const struct core_request *request, struct store_request *write,
                         struct buf *body)
{
    if (request->verb != CORE_DELETE || !request->orphans || !pods_can_be_orphaned(current))
        return false;
    model_deletion_mark_with(current->body, MODEL_FINALIZER_ORPHAN, core->now.wall_ms, body);
    write->verb = STORE_REPLACE;
    write->spec_changed = !model_deletion_of(current->body).marked;
    write->body = bytes_of_buf(body);
    return true;
}

void pods_object_changed(struct core *core, const struct store_change *change)
{
    const struct store_object *object = change->object;
    struct model_mirror mirror;
    if (object == NULL || core->config.safe_mode || !is_pod(change->key) ||
        store_is_quarantined(core->store, &object->version) ||
        !model_pod_mirror_read(object->body, &mirror))
        return;
    services_workload_changed(core->services, mirror.workload_uid);
    /* Send a Pod object that was written here directly to the pod's node. Gossip does not preserve
     * order, so that node could otherwise see the client's next write first, such as the deletion
     * of the pod's workload. */
    if (object->version.node == core->node && change->spread && mirror.node != 0) {
        buf_auto_t record = BUF_INIT;
        store_put_record(core->store, change, &record);
        if (record.size_bytes > 0)
            send_to_node(core, mirror.node, bytes_of_buf(&record));
    }
}

void pods_assignment_arrives(struct core *core, uint64_t node,
                             const struct wire_assignment *assignment)
{
    uint8_t before[16];
    control_note_start(core->control, node, assignment);
    /* A pod that is released from its workload becomes a workload of its own, with the pod's UID
     * (proto/placement.md 14). Its new assignment no longer names the previous workload, so notify
     * that one here, before the old assignment is replaced. */
    if (memcmp(assignment->pod_uid, assignment->slot.workload_uid, sizeof(before)) != 0)
        return;
    const struct wire_assignment *stored = store_assignment(core->store, node, assignment->pod_uid);
    if (stored == NULL || memcmp(stored->slot.workload_uid, stored->pod_uid, sizeof(before)) == 0)
        return;
    ARRAY_COPY(before, stored->slot.workload_uid);
    control_assignments_changed(core->control, before, core->now.boot_ms);
    services_assignments_changed(core->services, before);
}

enum wire_pod_phase core_pod_phase(const struct core *core, const char *key,
                                   const uint8_t pod_uid[static 16])
{
    /* Other nodes can know a later phase only if they have run a pod with the same UID. That is
     * possible only for a pod that has or had a Pod object, so skip the search for all others. */
    const bool is_shared = store_object_by_uid(core->store, pod_uid) != NULL ||
                           store_has_tombstone(core->store, key, pod_uid);
    return is_shared ? store_pod_phase(core->store, pod_uid).phase : WIRE_POD_PHASE_PENDING;
}

const struct wire_message *pods_keep_phase(const struct core *core,
                                           const struct wire_message *message,
                                           struct wire_message *space)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct wire_assignment *next = &message->as.assignment;
    if (message->type != WIRE_MESSAGE_ASSIGNMENT || next->node == core->node)
        return message;
    const struct wire_assignment *last =
        store_last_assignment(core->store, next->node, next->pod_uid);
    if (last != NULL && last->node_generation == next->node_generation && last->seq == next->seq)
        return message; /* If this node has released it, the store responds with the tombstone. */
    const bool is_same = last != NULL && bytes_equal(last->separate_uid, next->separate_uid);
    enum wire_pod_phase known = is_same ? last->phase : WIRE_POD_PHASE_PENDING;
    if (next->separate_uid.size_bytes == 0)
        known = phase_later(
            known, core_pod_phase(core, model_pod_key(next->workload_key, next->pod_name, key),
                                  next->pod_uid));
    if (phase_later(known, next->phase) == next->phase ||
        (!phase_is_final(known) && next->state != WIRE_ASSIGNMENT_STATE_RELEASED))
        return message;
    *space = *message;
    space->as.assignment.phase = known;
    if (!phase_is_final(next->phase)) {
        space->as.assignment.state = WIRE_ASSIGNMENT_STATE_RELEASED;
        space->as.assignment.ready = false;
    }
    return space;
}

void pods_update_tag(struct wire_assignment *tag, const struct wire_assignment *last)
{
    if (memcmp(tag->slot.workload_uid, last->slot.workload_uid, 16) != 0)
        tag->attempt = 0; /* The pod has left its gang. */
    tag->has_requests = last->has_requests;
    tag->requests = last->requests;
    tag->has_resize = last->has_resize;
    tag->resize = last->resize;
    tag->observed_generation = last->observed_generation;
    tag->slot = last->slot;
    tag->pod_name = last->pod_name;
    tag->separate_uid = last->separate_uid;
    tag->workload_key = last->workload_key;
    tag->template_hash = last->template_hash;
    tag->object_generation = last->object_generation;
    tag->admission = last->admission;
    tag->mutation = last->mutation;
    tag->phase = last->phase;
    tag->disruption = last->disruption;
    tag->lease_stops = last->lease_stops;
    tag->stopping_wall_ms = last->stopping_wall_ms;
    tag->grace_s = last->grace_s;
}
