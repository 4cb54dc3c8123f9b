/* Cleans up failed pods. A Deployment's pod fails permanently only when it is evicted. As in
 * Kubernetes, its slot becomes free, and its assignment stays for a while so that users can see
 * what happened. A controller opts out with `failed_keeps_slot`. */
#include "base/memory.h"
#include "src/core/controllers/lifecycle/lifecycle.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/pods.h"
#include "src/core/controllers/state/workloads.h"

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

void failed_pods_clean_up(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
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
