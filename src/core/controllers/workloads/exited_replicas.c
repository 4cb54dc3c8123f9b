/* Finds the replicas of a Deployment that have exited for good (model/pod/compose_settings.h).
 *
 * A finished pod shows that by itself, but it disappears when its node is drained or removed. Its
 * node therefore also writes a verdict for the slot (pods/failed_pod_cleanup.c), which holds until
 * the user changes the Deployment and so its metadata.generation. */
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

enum slot_exit exit_of_pod(const struct model_workload *spec, uint64_t template_hash,
                           enum wire_assignment_state state)
{
    if (!spec->may_complete || template_hash != spec->template_hash)
        return SLOT_EXIT_NONE;
    if (state == WIRE_ASSIGNMENT_STATE_SUCCEEDED)
        return SLOT_EXIT_SUCCEEDED;
    return state == WIRE_ASSIGNMENT_STATE_FAILED && spec->has_restart_limit ? SLOT_EXIT_FAILED
                                                                            : SLOT_EXIT_NONE;
}

enum slot_exit exit_recorded(const struct store *store, const struct control_workload *workload,
                             uint32_t ordinal, uint64_t generation)
{
    const struct kube_permit *verdict =
        KUBE_OF(permit, progress_read(store, workload, (struct progress_name){.ordinal = ordinal}));
    if (verdict->step == 0 || verdict->step != generation)
        return SLOT_EXIT_NONE;
    json_auto_t *status = slice_parse(verdict->status);
    KUBE_LOCAL_TREE(pod_status, fields, status);
    return string_equal(fields->phase, "Succeeded") ? SLOT_EXIT_SUCCEEDED : SLOT_EXIT_FAILED;
}

void exits_show(const struct store *store, const struct control_workload *workload,
                struct workload_view *view)
{
    if (!view->spec->may_complete)
        return;
    /* The view's slots do not list failed pods, and a verdict may arrive after its pod's end. */
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload->uid)
        if (pod->ordinal < view->slots_count &&
            exit_of_pod(view->spec, pod->template_hash, pod->state) == SLOT_EXIT_FAILED)
            view->slots[pod->ordinal].exit = SLOT_EXIT_FAILED;
    for (uint32_t i = 0; i < view->slots_count; i++) {
        struct slot_assignments *slot = &view->slots[i];
        if (slot->current || slot->scaled_down)
            slot->exit = SLOT_EXIT_NONE;
        else if (slot->exit == SLOT_EXIT_NONE)
            slot->exit = exit_recorded(store, workload, i, view->generation);
        view->pods.completed += slot->exit == SLOT_EXIT_SUCCEEDED;
        view->pods.failed += slot->exit == SLOT_EXIT_FAILED;
    }
}
