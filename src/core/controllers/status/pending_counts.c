#include "src/core/controllers/status/pending_counts.h"

#include "base/memory.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

void pending_each(const struct control *control, const struct store *store,
                  const struct control_workload *workload, const struct workload_view *view,
                  pending_visit visit, void *context)
{
    struct pending_pod *pod = pending_from(control, workload->uid, 0);
    if (pod == NULL)
        return;
    MEM_AUTO struct slot_action *actions = controller_actions(workload->controller, view, NULL);
    const struct pending_pod *last = NULL;
    for (; pod != NULL; pod = pending_after(pod)) {
        if (pod->started_node != 0 || store_assignment_of_pod(store, pod->mirror.pod_uid) != NULL)
            continue;
        const uint32_t slot = view_index_of_slot(view, pod->mirror.slot);
        actions[slot].waits = true;
        last = pod;
        visit(context, slot, pod->mirror.template_hash);
    }
    /* Empty slots without a stored Pending pod are visited too, unless admission rejects the
     * workload's pods. A rejected pod is never created, so it must not count as Pending. */
    if (last == NULL ||
        (admission_is_required(workload) && records_failure(store, workload, 0) != NULL))
        return;
    for (uint32_t i = 0; i < view->slots_count; i++)
        if (view->slots[i].count == 0 && !actions[i].waits)
            visit(context, i, last->mirror.template_hash);
}

static void add_to_view(void *context, uint32_t index, uint64_t template_hash)
{
    struct workload_view *view = context;
    struct slot_assignments *slot = &view->slots[index]; /* The array has a spare entry. */
    const bool is_current = template_hash == view->spec->template_hash;
    view->pods.active++;
    view->pods.updated += is_current;
    slot->count++;
    slot->running++;
    slot->current |= is_current;
    slot->old |= !is_current;
    if (!slot->best.present)
        slot->best = (struct pod_info){.present = true, .template_hash = template_hash};
}

void pending_add_to_view(const struct control *control, const struct store *store,
                         const struct control_workload *workload, struct workload_view *view)
{
    pending_each(control, store, workload, view, add_to_view, view);
}
