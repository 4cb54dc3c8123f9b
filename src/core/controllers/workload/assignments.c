/* Summarizes the assignments of a workload's slots for its controller. */

#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "control_internal.h"
#include "state/progress_records.h"

struct collection {
    const struct control_view *world;
    struct workload_view *view;
    const struct control_workload *workload;
    uint64_t self;
};

/* Returns true if the node should have a pod. This includes nodes that are too small, so that users
 * see why the pod is pending. */
static bool is_wanted(const struct model_workload *spec, const struct wire_member *record)
{
    enum place_verdict verdict = place_eligible(spec, record);
    return verdict == PLACE_ELIGIBLE || verdict == PLACE_TOO_SMALL;
}

/* Returns the node's slot, or `slots_count` if the node should have no pod. O(log n). */
static uint32_t per_node_slot(const struct workload_view *view, uint64_t node)
{
    size_t at;
    BISECT(at, view->slots_count, view->nodes[at] < node);
    return at < view->slots_count && view->nodes[at] == node ? (uint32_t)at : view->slots_count;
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
    ret_view->first = per_node_slot(ret_view, self);
}

static void note_own(struct slot_assignments *slot, const struct pod_info *pod_info,
                     uint64_t template_hash)
{
    if (!slot->own.present || pod_info_is_better(pod_info, &slot->own, template_hash)) {
        slot->own_other = slot->own;
        slot->own = *pod_info;
    } else {
        slot->own_other = *pod_info;
    }
}

static void note_node(uint64_t *node, uint64_t other)
{
    *node = *node == 0 || *node == other ? other : NODES_DIFFER;
}

static void note_idle(struct slot_assignments *slot, uint64_t generation)
{
    if (slot->idle_count == 0 || generation < slot->idle_first)
        slot->idle_first = generation;
    if (generation > slot->idle_last)
        slot->idle_last = generation;
    slot->idle_count++;
}

static void note_templates(struct slot_assignments *slot, const struct pod_info *pod_info,
                           bool current, bool serves)
{
    bool stopping = pod_info->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    slot->old = slot->old || !current;
    if (serves && !current)
        note_node(&slot->old_node, pod_info->node);
    else if (!current && !stopping)
        note_idle(slot, pod_info->object_generation);
    if (!current || stopping)
        return;
    note_node(&slot->current_node, pod_info->node);
    slot->current = true;
    slot->stop_first = slot->stop_first || pod_info->stop_first;
}

static void note_assignment(const struct collection *collection, struct slot_assignments *slot,
                            const struct pod_info *pod_info)
{
    uint64_t template_hash = collection->view->spec->template_hash;
    bool stopping = pod_info->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    bool current = pod_info->template_hash == template_hash && !pod_info->moves;
    bool serves = pod_info->available || pod_info_is_finished(pod_info);
    slot->count++;
    slot->running += !stopping;
    if (!slot->newest.present || pod_info->object_generation > slot->newest.object_generation)
        slot->newest = *pod_info;
    if (!slot->best.present || pod_info_is_better(pod_info, &slot->best, template_hash))
        slot->best = *pod_info;
    note_templates(slot, pod_info, current, serves);
    slot->started = slot->started || (!stopping && pod_info->state != WIRE_ASSIGNMENT_STATE_INTENT);
    slot->serves = slot->serves || serves;
    slot->done = slot->done || (current && serves);
    if (pod_info->node != collection->self)
        return;
    if (pod_info->object_generation > slot->own_newest)
        slot->own_newest = pod_info->object_generation;
    if (stopping)
        return;
    if (pod_info->object_generation != ADOPTED_GENERATION)
        note_own(slot, pod_info, template_hash);
    else if (!slot->adopted.present || pod_info_is_better(&slot->adopted, pod_info, template_hash))
        slot->adopted = *pod_info;
}

static void count_pod(const struct collection *collection, const struct pod_info *pod_info)
{
    struct pod_counts *pods = &collection->view->pods;
    const bool is_current = pod_info->template_hash == collection->view->spec->template_hash;
    pods->completed += is_current && pod_has_completed(collection->workload, pod_info);
    if (pod_info_is_finished(pod_info) || pod_info->state == WIRE_ASSIGNMENT_STATE_STOPPING)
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
    const struct control_member *holder = view->repelled ? member_of(view, node) : NULL;
    if (holder == NULL || !place_evicts(spec, holder->record))
        return false;
    /* A webhook may have given this pod a toleration that the others lack. */
    const struct wire_assignment *assignment =
        workload->admission != NULL ? store_assignment(view->store, node, pod_uid) : NULL;
    struct version own = {.spec = NULL};
    const bool stays = assignment != NULL && assignment->mutation != 0 &&
                       version_of(view, workload, assignment, &own) &&
                       !place_evicts(own.spec, holder->record);
    version_fini(&own);
    return !stays;
}

static uint32_t slot_of(const struct collection *collection,
                        const struct store_assignment_brief *assignment)
{
    const struct workload_view *view = collection->view;
    if (view->nodes == NULL)
        return workload_has_slot(collection->workload, assignment->ordinal) ? assignment->ordinal
                                                                            : NO_SLOT;
    uint32_t slot = per_node_slot(view, assignment->node);
    if (slot < view->slots_count)
        return slot;
    return assignment->node == collection->self ? view->first : NO_SLOT;
}

/* The record of a completed pod outlives its node, so that the pod does not run again. Only that
 * node could replace the pod, so it must not hold its slot against a new template. */
static bool is_left_behind(const struct collection *collection, const struct pod_info *pod_info)
{
    return pod_has_completed(collection->workload, pod_info) &&
           pod_info->template_hash != collection->view->spec->template_hash &&
           member_of(collection->world, pod_info->node) == NULL;
}

static bool collect(void *context, const struct store_assignment_brief *assignment)
{
    const struct collection *collection = context;
    struct workload_view *view = collection->view;
    struct pod_info pod_info = pod_info_of(assignment);
    if (is_left_behind(collection, &pod_info))
        return true;
    pod_info.moves =
        pod_info.moves || pod_must_leave_node(collection->world, collection->workload, view->spec,
                                              assignment->node, pod_info.pod_uid);
    uint64_t in_ms;
    pod_info.available =
        pod_info_is_available(&pod_info, view->spec->min_ready_seconds, view->now.wall_ms, &in_ms);
    if (in_ms != UINT64_MAX && view->now.boot_ms + in_ms < view->changes_boot_ms)
        view->changes_boot_ms = view->now.boot_ms + in_ms;
    count_pod(collection, &pod_info);
    view->occupancy +=
        hash64_pair(assignment->node, (uint64_t)assignment->ordinal << 1 |
                                          (pod_info.state == WIRE_ASSIGNMENT_STATE_STOPPING ||
                                           pod_info_is_finished(&pod_info)));
    uint32_t slot = slot_of(collection, assignment);
    view->misplaced_count += view->nodes != NULL && slot >= view->slots_count &&
                             assignment->state == WIRE_ASSIGNMENT_STATE_RUNNING;
    if (slot != NO_SLOT && (assignment->object_generation == ADOPTED_GENERATION ||
                            !slot_is_released(collection->workload, assignment->state)))
        note_assignment(collection, &view->slots[slot], &pod_info);
    return true;
}

/* Stops counting the old pod as serving if it was stopped before its replacement started. Gossip
 * may report the new pod before it reports that the old one stopped. */
static void forget_stopped(struct slot_assignments *slot)
{
    if (slot->stop_first && slot->current && slot->current_node != NODES_DIFFER &&
        slot->current_node == slot->old_node)
        slot->serves = slot->done;
}

void workload_view_init(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload, const struct model_workload *spec,
                        struct workload_view *ret_view)
{
    const struct store_object *object = store_object_by_uid(view->store, workload->uid);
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
    for (uint32_t i = 0; i < ret_view->slots_count; i++)
        forget_stopped(&ret_view->slots[i]);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct slot_assignments *slot = &ret_view->slots[ret_view->first + i];
        slot->history_template = slot_history(workload, i).template_hash;
        slot->given_up = !workload_has_slot(workload, i);
    }
    run_show(workload, ret_view);
    adopted_show(control, view, workload, ret_view);
}

void workload_view_fini(struct workload_view *view)
{
    mem_free(view->slots);
    mem_free(view->nodes);
    *view = (struct workload_view){.slots = NULL};
}
