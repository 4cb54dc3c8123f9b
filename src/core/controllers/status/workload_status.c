/* Builds the status of a workload, as shown to users. */

#include "base/assert.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "controllers/finished.h"
#include "controllers/statuses.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/rollouts/revision_status.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pending_counts.h"
#include "src/core/controllers/status/pending_reason.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

#define PENDING_SHOWN_MAX 10

static bool is_pending(const struct pod_info *pod, const struct slot_action *action)
{
    return pod->present ? !pod->ready && !state_is_finished(pod->state) : action->idle == NULL;
}

/* Adds the slots without a Ready pod to `status`, each with a reason. Its "placed" field is true if
 * the slot is assigned, and "queued" is set if a Job's pod waits in the queue. */
static void add_pending(const struct control *control, const struct control_view *view,
                        const struct control_workload *workload,
                        const struct workload_view *workload_view, json_t *status)
{
    json_auto_t *pending = json_array();
    struct slot_action *actions = controller_actions(workload->controller, workload_view, NULL);
    char why[512];
    for (uint32_t i = 0;
         i < workload_view->slots_count && json_array_size(pending) < PENDING_SHOWN_MAX; i++) {
        const uint64_t node = workload_view->nodes != NULL ? workload_view->nodes[i] : 0;
        struct pod_info pod = workload_view->slots[i].best;
        /* The slot has a Pending pod. Report why that pod has no node, even if the pod that it
         * replaces is still running. */
        if (pending_in_slot(control, view->store, workload, node != 0 ? node : i) != NULL)
            pod.present = false;
        if (!is_pending(&pod, &actions[i]) ||
            !controller_wants(workload->controller, workload_view->spec, i))
            continue;
        const struct vacancy *vacancy = vacancy_find(workload, i, workload->template_hash);
        const bool is_queued = vacancy != NULL && vacancy->room == ROOM_LACKING &&
                               workload->controller->runs_to_completion;
        const enum cause cause =
            node != 0 ? why_node(control, view, workload, &pod, node, why, sizeof(why))
                      : control_why_cause(control, view, workload->uid, i, why, sizeof(why));
        json_array_append_new(pending,
                              json_pack("{s:I, s:b, s:o*, s:s, s:s*}", "ordinal",
                                        node != 0 ? 0 : (json_int_t)i, "placed", (int)pod.present,
                                        "queued", is_queued ? json_true() : NULL, "reason", why,
                                        "cause", cause_name(cause)));
    }
    if (json_array_size(pending) > 0)
        json_object_set(status, "pendingSlots", pending);
    mem_free(actions);
}

json_t *control_status(const struct control *control, const struct control_view *view,
                       const uint8_t workload_uid[static 16])
{
    struct control_workload *workload = workload_find(control, workload_uid);
    json_t *status = json_object();
    version_auto_t version = {.spec = NULL};
    const bool is_pod = workload != NULL && model_key_kind(workload->key)->standalone;
    if (!is_pod &&
        revision_status(control, view, store_object_by_uid(view->store, workload_uid), status))
        return status;
    if (is_pod && workload->runs_once) {
        once_status(view, workload, status);
        return status;
    }
    if (workload == NULL || workload->controller->status == NULL ||
        !version_current(view, workload, &version))
        return status;
    /* Refresh first, so that the status includes any change that watchers were notified of. */
    run_refresh(view, workload);
    struct workload_view workload_view;
    workload_view_init(control, view, workload, version.spec, &workload_view);
    add_pending(control, view, workload, &workload_view, status);
    pending_add_to_view(control, view->store, workload, &workload_view);
    rollout_show(view, workload, &workload_view);
    workload->controller->status(&workload_view, status);
    admission_status(view->store, workload, status);
    workload_view_fini(&workload_view);
    return status;
}

static bool is_waiting(const struct store *store, const struct control_workload *workload)
{
    if (workload->awaits_node || workload->pending != NULL)
        return true;
    if (!workload->controller->standalone)
        return !workload->complete;
    return !workload->has_ended && unfinished_pod_node(store, workload->uid) == 0 &&
           store_assignment_of_pod(store, workload->uid) == NULL;
}

const char *control_next_waiting(const struct control *control, const struct store *store,
                                 const char *prefix, const char *after,
                                 control_workload_visit visit, void *context)
{
    const struct control_workload *workload =
        unfinished_from(control, strcmp(after, prefix) > 0 ? after : prefix);
    for (; workload != NULL && string_has_prefix(workload->key, prefix);
         workload = unfinished_after(workload))
        if (!workload->deleted && !string_equal(workload->key, after) &&
            is_waiting(store, workload)) {
            visit(context, workload->key, workload->uid);
            return workload->key;
        }
    return NULL;
}

int64_t control_steady_replicas(const struct control *control, const struct store *store,
                                const struct store_object *object)
{
    const struct control_workload *workload = workload_find(control, object->uid);
    const bool is_steady = workload != NULL && workload->is_steady &&

                           workload_has_loaded(workload, object) && !store_has_quarantines(store) &&
                           pending_from(control, workload->uid, 0) == NULL;
    return is_steady ? (int64_t)workload->ready_count : -1;
}

void control_validate_steady(const struct control *control, const struct control_view *view)
{
    UNFINISHED_FOREACH (workload, control, "") {
        const struct store_object *object = workload_object(view->store, workload);
        version_auto_t version = {.spec = NULL};
        struct workload_view fresh;
        if (object == NULL || control_steady_replicas(control, view->store, object) < 0 ||
            !version_current(view, workload, &version))
            continue;
        workload_view_init(control, view, workload, version.spec, &fresh);
        rollout_show(view, workload, &fresh);
        ASSERT(fresh.pods.ready == workload->ready_count && fresh.pods.active == fresh.pods.ready);
        ASSERT(version.spec->replicas == workload->ready_count && fresh.rollout.failure == NULL);
        workload_view_fini(&fresh);
    }
}
