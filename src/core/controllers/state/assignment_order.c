/* Lists the pods of a slot, and decides which of two wins (`pod_info_is_better`). A slot can have
 * several pods, as after a partition. Every node applies the same total order, so the loser's node
 * stops its pod without any negotiation. */
#include <string.h>

#include "base/array.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

struct pod_info pod_info_of(const struct store_assignment_brief *assignment)
{
    struct pod_info pod_info = {
        .present = true,
        .ready = assignment->ready,
        .moves = assignment->wants_move,
        .awaited = assignment->awaited,
        .has_record = assignment->admission != 0,
        .state = assignment->state,
        .node = assignment->node,
        .template_hash = assignment->template_hash,
        .object_generation = assignment->object_generation,
        .created_wall_ms = assignment->created_wall_ms,
        .ready_wall_ms = assignment->ready_wall_ms,
        .running_wall_ms = assignment->running_wall_ms,
        .rank = assignment->rank,
        .attempt = assignment->attempt,
    };
    ARRAY_COPY(pod_info.pod_uid, assignment->pod_uid);
    return pod_info;
}

struct pod_info *slot_pods(const struct store *store, struct wire_slot slot)
{
    struct buf pods = BUF_INIT;
    STORE_BRIEFS_FOREACH (assignment, store, .slot = &slot) {
        const struct pod_info pod_info = pod_info_of(assignment);
        buf_append(&pods, &pod_info, sizeof(pod_info));
    }
    buf_append(&pods, &(struct pod_info){.present = false}, sizeof(struct pod_info));
    return (void *)buf_take(&pods, NULL);
}

uint32_t slot_count_pods(const struct slot_assignments *slot, uint64_t template_hash)
{
    uint32_t count = 0;
    for (const struct pod_info *pod = slot->pods; pod != NULL; pod = pod->next)
        count +=
            pod->template_hash == template_hash && pod->state != WIRE_ASSIGNMENT_STATE_STOPPING;
    return count;
}

bool slot_lacks_pod(const struct slot_assignments *slot, uint64_t template_hash)
{
    for (const struct pod_info *pod = slot->pods; pod != NULL; pod = pod->next)
        if (pod->template_hash == template_hash && pod->state != WIRE_ASSIGNMENT_STATE_STOPPING &&
            !pod->moves)
            return false;
    return template_hash != 0;
}

uint32_t replicas_to_run(const struct workload_view *workload)
{
    const uint32_t replicas = workload->spec->replicas, completed = workload->pods.completed;
    return replicas > completed ? replicas - completed : 0;
}

bool rollout_complete(const struct workload_view *workload)
{
    const struct pod_counts *pods = &workload->pods;
    uint32_t replicas = replicas_to_run(workload);
    return pods->available >= replicas && pods->updated == pods->active && pods->active == replicas;
}

/* Compares the assignment with the node's current record. A node raises its incarnation to refute
 * its death, and its generation when it restarts, so an assignment with lower numbers predates
 * that. */
bool pod_info_is_confirmed(const struct control_view *view, const struct pod_info *pod_info)
{
    const struct control_member *member = member_of(view, pod_info->node);
    const struct wire_assignment *assignment =
        store_assignment(view->store, pod_info->node, pod_info->pod_uid);
    if (state_is_finished(pod_info->state))
        return true;
    if (member == NULL || assignment == NULL)
        return false;
    return assignment->node_generation != member->record->generation
               ? assignment->node_generation > member->record->generation
               : assignment->node_incarnation >= member->record->incarnation;
}

bool pod_has_completed(const struct control_workload *workload, const struct pod_info *pod_info)
{
    return pod_info->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED &&
           !workload->controller->runs_to_completion && !workload->controller->standalone;
}

uint64_t unfinished_pod_node(const struct store *store, const uint8_t workload_uid[static 16])
{
    STORE_BRIEFS_FOREACH (assignment, store, .workload_uid = workload_uid)
        if (!state_is_finished(assignment->state))
            return assignment->node;
    return 0;
}

/* Returns true if `a` outranks `b`. Within a template, a succeeded pod outranks a running one, so
 * finished work is not repeated. A failed pod does not, because the running pod replaces it. */
bool pod_info_is_better(const struct pod_info *a, const struct pod_info *b, uint64_t template_hash)
{
    bool a_current = a->template_hash == template_hash && !a->moves;
    bool b_current = b->template_hash == template_hash && !b->moves;
    bool a_stopping = a->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    bool b_stopping = b->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    if (a_current != b_current)
        return a_current;
    if (a_stopping != b_stopping)
        return b_stopping;
    if (a->attempt != b->attempt)
        return a->attempt > b->attempt;
    if ((a->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED) !=
        (b->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED))
        return a->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED;
    if (!a_current && a->object_generation != b->object_generation)
        return a->object_generation > b->object_generation;
    if (a->ready != b->ready)
        return a->ready;
    /* Prefer a started pod before comparing creation times, which a slow clock can distort. */
    bool a_started = a->state != WIRE_ASSIGNMENT_STATE_INTENT;
    bool b_started = b->state != WIRE_ASSIGNMENT_STATE_INTENT;
    if (a_started != b_started)
        return a_started;
    if (state_is_finished(a->state) != state_is_finished(b->state))
        return state_is_finished(b->state);
    if (a->running_wall_ms != b->running_wall_ms)
        return b->running_wall_ms == 0 ||
               (a->running_wall_ms != 0 && a->running_wall_ms < b->running_wall_ms);
    if (a->created_wall_ms != b->created_wall_ms)
        return a->created_wall_ms < b->created_wall_ms;
    if (a->rank != b->rank)
        return a->rank < b->rank;
    if (a->node != b->node)
        return a->node < b->node;
    return memcmp(a->pod_uid, b->pod_uid, sizeof(a->pod_uid)) < 0;
}

bool pod_info_is_available(const struct pod_info *pod_info, uint32_t min_ready_seconds,
                           wall_ms_t now_wall_ms, uint64_t *ret_in_ms)
{
    *ret_in_ms = UINT64_MAX;
    if (!pod_info->ready || !state_is_active(pod_info->state))
        return false;
    uint64_t needed_ms = (uint64_t)min_ready_seconds * 1000;
    uint64_t ready_for_ms =
        now_wall_ms > pod_info->ready_wall_ms ? now_wall_ms - pod_info->ready_wall_ms : 0;
    if (ready_for_ms >= needed_ms || hlc_is_future(pod_info->ready_wall_ms, now_wall_ms))
        return true;
    *ret_in_ms = needed_ms - ready_for_ms;
    return false;
}
