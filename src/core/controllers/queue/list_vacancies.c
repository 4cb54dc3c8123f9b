/* Turns what a controller wants for each slot into the list of *vacancies*: the pods that are
 * missing. A new pod, a lost one and the next pod of a rollout all become vacancies, so
 * scheduling/placement.c handles them in the same way. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* How long the replacement of a deleted pod waits for it to terminate. Most pods need less, and
 * their replacements can then take the same room without preempting. */
#define TERMINATION_WAIT_MS 3000

bool workload_may_overlap(const struct control_workload *workload)
{
    uint32_t surge, unavailable;
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                           &unavailable);
    return surge > 0 && workload->controller->chooses_slots;
}

bool workload_wakes_here(const struct control *control, const struct control_workload *workload,
                         uint32_t ordinal)
{
    return ordinal == 0 && workload->warm_node == control->config.node &&
           !workload->slots[0].was_assigned;
}

/* Returns true if `pod` must be gone before its slot gets a new pod of this template.
 *
 * A pod that is stopping, or that is moving and is replaced by this one, is in the way unless the
 * workload allows two pods of a slot to overlap. Even then, a stopping pod is in the way of its own
 * template, unless it was moving. Any other pod is in the way unless the rollout surges in this
 * slot. */
static bool is_in_the_way(const struct control_workload *workload, const struct slot_action *action,
                          const struct pod_info *pod, uint64_t template_hash)
{
    if (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return !workload_may_overlap(workload) ||
               (pod->template_hash == template_hash && !pod->moves);
    const bool is_moved =
        pod->moves && (pod->template_hash == template_hash || !action->recreates_old);
    return is_moved ? !workload_may_overlap(workload) : !action->surges;
}

/* Returns true if a new pod may need something that its terminating predecessor still holds, and so
 * must wait for it. That can be its data, its capacity on the node that `nodeName` names, a port on
 * the host's network that it did not declare, or its device on the node that has already downloaded
 * its source volumes. */
static bool inherits_resources(const struct control_workload *workload)
{
    const struct model_workload *spec = workload->spec;
    return spec->persists_data || spec->node_name[0] != '\0' ||
           (spec->host_network && spec->host_ports_count == 0) ||
           (workload->has_devices && spec->sources_count > 0);
}

/* Returns true if the slot has only terminating pods, and they have taken TERMINATION_WAIT_MS, so
 * that a new pod should start without waiting for them. If they have not yet, it schedules the
 * workload for that time. */
static bool terminates_slowly(const struct reconcile_context *ctx,
                              struct control_workload *workload,
                              const struct slot_assignments *slot)
{
    const struct instant now = ctx->view->now;
    wall_ms_t since_wall_ms = 0;
    if (slot->running > 0 || !workload_may_overlap(workload) || inherits_resources(workload))
        return false;
    for (const struct pod_info *pod = slot->pods; pod != NULL; pod = pod->next) {
        const struct wire_assignment *assignment =
            store_assignment(ctx->view->store, pod->node, pod->pod_uid);
        /* `inherits_resources` has checked only the workload's spec. A webhook may have added a
         * volume to this pod, so a mutated pod is always waited for. */
        if (assignment == NULL || assignment->mutation != 0 ||
            hlc_is_future(assignment->stopping_wall_ms, now.wall_ms))
            return false;
        since_wall_ms = max_u64(since_wall_ms, assignment->stopping_wall_ms);
    }
    const wall_ms_t due_wall_ms = since_wall_ms + TERMINATION_WAIT_MS;
    return due_wall_ms <= now.wall_ms ||
           workload_reached_or_schedule(ctx, workload, now.boot_ms + (due_wall_ms - now.wall_ms));
}

/* Fills in the rest of a vacancy whose slot and template are set. Returns true if its pod may be
 * created now. */
static bool examine_vacancy(const struct reconcile_context *ctx, struct control_workload *workload,
                            const struct slot_assignments *slot, const struct slot_action *action,
                            struct vacancy *vacancy)
{
    const uint64_t hash = vacancy->template_hash;
    bool is_blocked = false;
    for (const struct pod_info *pod = slot->pods; pod != NULL; pod = pod->next) {
        const bool is_stopping = pod->state == WIRE_ASSIGNMENT_STATE_STOPPING;
        is_blocked |= is_in_the_way(workload, action, pod, hash);
        vacancy->is_optional |= pod->template_hash == hash && !is_stopping && !pod->must_leave;
    }
    const struct pod_info *replaced = slot->kept != NULL ? slot->kept : slot->pods;
    if (replaced != NULL && (replaced->template_hash != hash || replaced->moves))
        vacancy->previous_node = replaced->must_leave && slot->running == 0 ? 0 : replaced->node;
    /* A request has arrived for a workload that was just scaled to zero, and whose last pod is
     * still terminating. A client is waiting, so the new pod starts beside the old one
     * (proto/placement.md 8.1). */
    if (is_blocked && slot->running == 0 && ctx->view->may_heal && workload_may_overlap(workload) &&
        workload_wakes_here(ctx->control, workload, vacancy->ordinal)) {
        vacancy->previous_node = workload->warm_node;
        is_blocked = false;
    }
    /* A new pod normally stops waiting for one that terminates slowly. It keeps waiting if that pod
     * is on the node where the workload is to wake up (`warm_node`), because it might otherwise
     * start on a node that lacks its data. */
    vacancy->overlaps = is_blocked && hash == workload->template_hash &&
                        (vacancy->ordinal != 0 || slot->best.node != workload->warm_node) &&
                        terminates_slowly(ctx, workload, slot);
    is_blocked &= !vacancy->overlaps;
    if (hash != workload->template_hash || member_of(ctx->view, vacancy->previous_node) == NULL)
        vacancy->previous_node = 0;
    return !is_blocked && !action->waits && (vacancy->is_old || !action->awaits_record);
}

struct vacancy_list {
    struct vacancy *items;
    size_t count, capacity;
    bool has_new;
};

/* Appends the vacancy to the list if the slot lacks a pod of its template, and carries over what
 * the previous list knew about it. A vacancy that may not be filled yet is kept only to remember
 * the node of the pod that it replaces, which will be its proposer. */
static void add_vacancy(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct slot_assignments *slot, const struct slot_action *action,
                        struct vacancy vacancy, struct vacancy_list *list)
{
    if (!slot_lacks_pod(slot, vacancy.template_hash))
        return;
    const struct vacancy *known = vacancy_find(workload, vacancy.ordinal, vacancy.template_hash);
    vacancy.previous_node = known != NULL ? known->previous_node : 0;
    vacancy.may_preempt = true; /* Unless the queue finds otherwise. */
    vacancy.is_blocked = !examine_vacancy(ctx, workload, slot, action, &vacancy);
    if (vacancy.is_blocked) {
        if (vacancy.previous_node == 0)
            return;
    } else if (known == NULL || known->is_blocked || known->overlaps != vacancy.overlaps) {
        vacancy.since_boot_ms = ctx->view->now.boot_ms;
        list->has_new = true;
    } else {
        vacancy.since_boot_ms = known->since_boot_ms;
        vacancy.room = known->room;
        vacancy.room_boot_ms = known->room_boot_ms;
    }
    /* `vacancy_find` uses a binary search, so vacancies must be appended in the order of their
     * slots. */
    ASSERT(workload_has_slot(workload, vacancy.ordinal) && vacancy.template_hash != 0);
    ASSERT(list->count == 0 || list->items[list->count - 1].ordinal <= vacancy.ordinal);
    ASSERT(!action->waits || vacancy.is_blocked);
    MEM_GROW(list->items, list->count, list->capacity);
    list->items[list->count++] = vacancy;
}

void demand_update(const struct reconcile_context *ctx, struct control_workload *workload,
                   const struct slot_assignments *slots, const struct slot_action *actions)
{
    struct vacancy_list list = {.items = NULL};
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_action *action = &actions[i];
        if (action->recreates_old)
            add_vacancy(ctx, workload, &slots[i], action,
                        (struct vacancy){
                            .ordinal = i, .template_hash = action->old_template, .is_old = true},
                        &list);
        add_vacancy(ctx, workload, &slots[i], action,
                    (struct vacancy){.ordinal = i, .template_hash = action->new_template}, &list);
        workload->slots[i].was_assigned |= slots[i].count > 0;
        workload->slots[i].is_empty_since_edit &= slots[i].count == 0;
        /* A node that joins while a Job is suspended never sees its earlier pods, and will treat
         * its slots as new. All nodes must wait equally long when the Job resumes, so the others
         * forget those pods too. */
        workload->slots[i].was_assigned &= !workload->spec->run.suspended;
    }
    mem_free(workload->vacancies);
    workload->vacancies = list.items;
    workload->vacancies_count = (uint32_t)list.count;
    /* During a rollout, pods of the old and the new template can compete for the same capacity. The
     * new template may be broken, so the old pods go first in the queue if one of them replaces a
     * pod that was available, or its slot has a Pending pod that may stay. */
    workload->old_pods_first = false;
    for (size_t i = 0; i < list.count; i++) {
        const struct vacancy *vacancy = &list.items[i];
        const struct slot_history last = slot_history(workload, vacancy->ordinal);
        workload->old_pods_first |=
            vacancy->is_old && vacancy_is_due(vacancy) &&
            (slots[vacancy->ordinal].pending_template != 0 ||
             (last.template_hash == vacancy->template_hash && last.was_available));
    }
    if (list.has_new) {
        workload_set_contended(workload, true);
        deaths_note(ctx, workload);
    }
}
