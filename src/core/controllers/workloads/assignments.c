/* Summarizes the assignments of a workload's slots for its controller. */

#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

struct listed_pod {
    uint32_t slot;
    struct pod_info info;
};

struct collection {
    const struct control_view *world;
    struct workload_view *view;
    const struct control_workload *workload;
    uint64_t self;
    size_t count, capacity; /* Of `view->slot_pods`. */
};

/* Returns true if the node should have a pod. This includes nodes that are too small, so that users
 * see why the pod is pending. */
static bool is_wanted(const struct model_workload *spec, const struct wire_member *record)
{
    enum place_verdict verdict = place_eligible(spec, record);
    return verdict == PLACE_ELIGIBLE || verdict == PLACE_TOO_SMALL;
}

uint32_t view_index_of_slot(const struct workload_view *view, uint64_t slot)
{
    size_t at;
    if (view->nodes == NULL)
        return slot < view->slots_count ? (uint32_t)slot : view->slots_count;
    BISECT(at, view->slots_count, view->nodes[at] < slot);
    return at < view->slots_count && view->nodes[at] == slot ? (uint32_t)at : view->slots_count;
}

/* Sets the view's nodes, one per slot, and the index of `self` among them. */
static void per_node_init(const struct control_view *view, uint64_t self,
                          struct workload_view *ret_view)
{
    uint32_t count = 0;
    ret_view->nodes = MEM_NEW_ARRAY(uint64_t, view->members_count + 1);
    for (size_t i = 0; i < view->members_count; i++)
        if (is_wanted(ret_view->spec, view->members[i].record))
            ret_view->nodes[count++] = view->members[i].node;
    ret_view->slots_count = count;
    ret_view->first = view_index_of_slot(ret_view, self);
}

static void note_assignment(const struct collection *collection, struct slot_assignments *slot,
                            struct pod_info *pod)
{
    const uint64_t template_hash = collection->view->spec->template_hash;
    const bool current = pod->template_hash == template_hash;
    const bool is_available = pod->available || state_is_finished(pod->state);
    pod->next = slot->pods;
    slot->pods = pod;
    slot->count++;
    slot->old |= !current;
    if (!slot->newest.present || pod->object_generation > slot->newest.object_generation)
        slot->newest = *pod;
    if (!slot->best.present || pod_info_is_better(pod, &slot->best, template_hash))
        slot->best = *pod;
    if (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return;
    if (slot->kept == NULL ||
        (is_available == slot->available ? pod_info_is_better(pod, slot->kept, template_hash)
                                         : is_available))
        slot->kept = pod;
    slot->running++;
    slot->current |= current;
    slot->started |= pod->state != WIRE_ASSIGNMENT_STATE_INTENT;
    slot->available |= is_available;
    slot->updated |= current && is_available;
    if (pod->node == collection->self && pod->object_generation != ADOPTED_GENERATION &&
        (!slot->own.present || pod_info_is_better(pod, &slot->own, template_hash)))
        slot->own = *pod;
}

static void count_pod(const struct collection *collection, const struct pod_info *pod_info)
{
    struct pod_counts *pods = &collection->view->pods;
    const bool is_current = pod_info->template_hash == collection->view->spec->template_hash;
    pods->completed += is_current && pod_has_completed(collection->workload, pod_info);
    if (!state_is_active(pod_info->state))
        return;
    pods->active++;
    pods->ready += pod_info->ready;
    pods->available += pod_info->available;
    pods->updated += is_current;
}

bool pod_must_leave_node(const struct control_view *view, const struct control_workload *workload,
                         const struct model_workload *spec, uint64_t node,
                         const uint8_t pod_uid[static 16])
{
    const struct control_member *holder =
        view->has_no_execute_taints ? member_of(view, node) : NULL;
    if (holder == NULL || !place_has_no_execute_taint(holder->record))
        return false;
    const struct wire_assignment *assignment = store_assignment(view->store, node, pod_uid);
    version_auto_t own = {.spec = NULL};
    if (assignment != NULL && version_of(view, workload, assignment, &own))
        spec = own.spec;
    return place_evicts(spec, holder->record);
}

static uint32_t slot_of(const struct collection *collection,
                        const struct store_assignment_brief *assignment)
{
    const struct workload_view *view = collection->view;
    if (view->nodes == NULL)
        return workload_has_slot(collection->workload, assignment->ordinal) ? assignment->ordinal
                                                                            : NO_SLOT;
    uint32_t slot = view_index_of_slot(view, assignment->node);
    if (slot < view->slots_count)
        return slot;
    return assignment->node == collection->self ? view->first : NO_SLOT;
}

/* Returns true for a completed pod of an old template whose node is no longer a live member. The
 * record of a completed pod outlives its node, so that the pod does not run again. Only that node
 * could replace the pod, so the record must not keep a pod of the new template out of the slot. */
static bool is_left_behind(const struct collection *collection, const struct pod_info *pod_info)
{
    return pod_has_completed(collection->workload, pod_info) &&
           pod_info->template_hash != collection->view->spec->template_hash &&
           member_of(collection->world, pod_info->node) == NULL;
}

static void count_misplaced(const struct collection *collection, const struct pod_info *pod)
{
    struct workload_view *view = collection->view;
    view->misplaced_count += pod->state == WIRE_ASSIGNMENT_STATE_RUNNING;
    view->misplaced_unavailable_count += pod->template_hash == view->spec->template_hash &&
                                         !pod->available && state_is_active(pod->state) &&
                                         member_of(collection->world, pod->node) != NULL;
}

static void count_misplaced_pending(const struct control *control,
                                    const struct collection *collection)
{
    struct workload_view *view = collection->view;
    for (struct pending_pod *pod = pending_from(control, collection->workload->uid, 0); pod != NULL;
         pod = pending_after(pod)) {
        const uint64_t node = pod->mirror.slot;
        if (pod->started_node != 0 || view_index_of_slot(view, node) < view->slots_count ||
            member_of(collection->world, node) == NULL)
            continue;
        bool is_alone = true;
        STORE_BRIEFS_FOREACH (other, collection->world->store,
                              .workload_uid = collection->workload->uid)
            is_alone &= other->node != node || other->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
                        slot_is_released(collection->workload, other->state);
        view->misplaced_count += is_alone;
        view->misplaced_unavailable_count +=
            is_alone && pod->mirror.template_hash == view->spec->template_hash;
    }
}

static void collect(void *context, const struct store_assignment_brief *assignment)
{
    struct collection *collection = context;
    struct workload_view *view = collection->view;
    struct pod_info pod_info = pod_info_of(assignment);
    if (is_left_behind(collection, &pod_info))
        return;
    pod_info.must_leave = !state_is_finished(pod_info.state) &&
                          pod_must_leave_node(collection->world, collection->workload, view->spec,
                                              assignment->node, pod_info.pod_uid);
    pod_info.moves |= pod_info.must_leave;
    uint64_t in_ms;
    pod_info.available =
        pod_info_is_available(&pod_info, view->spec->min_ready_seconds, view->now.wall_ms, &in_ms);
    if (in_ms != UINT64_MAX && view->now.boot_ms + in_ms < view->changes_boot_ms)
        view->changes_boot_ms = view->now.boot_ms + in_ms;
    count_pod(collection, &pod_info);
    view->occupancy += hash64_pair(assignment->node, (uint64_t)assignment->ordinal << 1 |
                                                         !state_is_active(pod_info.state));
    uint32_t slot = slot_of(collection, assignment);
    view->has_old_without_slot |= slot == NO_SLOT && !state_is_finished(pod_info.state) &&
                                  pod_info.template_hash != view->spec->template_hash;
    if (view->nodes != NULL && slot >= view->slots_count)
        count_misplaced(collection, &pod_info);
    if (slot != NO_SLOT && (assignment->object_generation == ADOPTED_GENERATION ||
                            !slot_is_released(collection->workload, assignment->state))) {
        MEM_GROW(view->slot_pods, collection->count, collection->capacity);
        view->slot_pods[collection->count++] = (struct listed_pod){slot, pod_info};
    }
}

void workload_view_init(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload, const struct model_workload *spec,
                        struct workload_view *ret_view)
{
    const struct store_object *object = workload_object(view->store, workload);
    *ret_view = (struct workload_view){
        .spec = spec,
        .generation = object != NULL ? object->generation : 0,
        .created_wall_ms = object != NULL ? object->created_wall_ms : 0,
        .written_wall_ms = object != NULL ? hlc_wall_ms(object->version.hlc) : 0,
        .slots_count = workload->slots_count,
        .now = view->now,
        .changes_boot_ms = BOOT_MS_NEVER,
    };
    if (workload->controller->per_node)
        per_node_init(view, control->config.node, ret_view);
    ret_view->slots = MEM_NEW_ARRAY(struct slot_assignments, ret_view->slots_count + 1);
    struct collection collection = {
        .world = view, .view = ret_view, .workload = workload, .self = control->config.node};
    adopted_each_in_slots(control, view->store, workload, collect, &collection);
    if (workload->controller->per_node)
        count_misplaced_pending(control, &collection);
    for (size_t i = 0; i < collection.count; i++)
        note_assignment(&collection, &ret_view->slots[ret_view->slot_pods[i].slot],
                        &ret_view->slot_pods[i].info);
    for (uint32_t i = 0; i < workload->slots_count; i++)
        ret_view->slots[ret_view->first + i].scaled_down = !workload_has_slot(workload, i);
    run_show(workload, ret_view);
    exits_show(view->store, workload, ret_view);
    adopted_show(control, view, workload, ret_view);
}

void workload_view_fini(struct workload_view *view)
{
    mem_free(view->slots);
    mem_free(view->slot_pods);
    mem_free(view->nodes);
    *view = (struct workload_view){.slots = NULL};
}
