/* Cleans up failed pods. A Deployment's pod normally fails permanently only when it is evicted. As
 * in Kubernetes, its slot becomes free, and its assignment stays for a while so that users can see
 * what happened. A controller opts out with `failed_keeps_slot`.
 *
 * A replica that has exited for good stays, and is recorded instead (workloads/exited_replicas.c).
 */
#include "base/memory.h"
#include "src/core/controllers/jobs/run_once_permits.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* How long a failed pod stays visible: enough for an operator to find it, without cluttering
 * `status`. */
#define FAILED_RETENTION_MS (15 * 60 * 1000)

/* Returns true if a later pod of the same slot also failed on this node. */
static bool is_superseded(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    MEM_AUTO struct pod_info *pods =
        slot_pods(ctx->view->store, workload_slot(pod->workload, pod->ordinal));
    for (const struct pod_info *info = pods; info->present; info++) {
        const struct control_pod *other = pod_find(ctx->control, info->pod_uid);
        if (other != NULL && other->state == POD_FINISHED &&
            other->finished_boot_ms > pod->finished_boot_ms)
            return true;
    }
    return false;
}

/* Returns true if the pod has exited and, by its restart policy, is not to be replaced. In that
 * case it also records the exit in the slot's verdict (jobs/run_once_permits.h), unless that has
 * been done, so that no other node fills the slot. */
static bool record_exit(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct control_workload *workload = pod->workload;
    if (!pod_is_finished(pod) || pod_is_stopping(pod) || workload->spec == NULL ||
        workload->deleted || workload->terminating || !workload_has_slot(workload, pod->ordinal))
        return false;
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    const enum slot_exit exit =
        exit_of_pod(workload->spec, assignment->template_hash, assignment->state);
    const struct store_object *object = workload_object(ctx->view->store, workload);
    if (exit != SLOT_EXIT_NONE && object != NULL &&
        exit_recorded(ctx->view->store, workload, pod->ordinal, object->generation) ==
            SLOT_EXIT_NONE)
        verdict_write(ctx, workload, pod->ordinal,
                      json_pack("{s:I, s:{s:s}}", "step", (json_int_t)object->generation, "status",
                                "phase", exit == SLOT_EXIT_SUCCEEDED ? "Succeeded" : "Failed"));
    return exit != SLOT_EXIT_NONE;
}

void failed_pods_clean_up(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (record_exit(ctx, pod))
            continue;
        boot_ms_t until_boot_ms = pod->finished_boot_ms + FAILED_RETENTION_MS;
        bool failed = pod->state == POD_FINISHED && !workload->controller->failed_keeps_slot;
        /* With stable names, remove the pod now, because its replacement needs the name. */
        bool over = (ctx->view->now.boot_ms >= until_boot_ms &&
                     !workload->controller->runs_to_completion) ||
                    workload->controller->has_stable_names;
        if (failed && (over || is_superseded(ctx, pod)))
            pod_stop(ctx, pod, "cleaning up the failed pod");
        else if (failed && !workload->controller->runs_to_completion)
            workload_schedule(ctx->control, workload, until_boot_ms);
    }
}
