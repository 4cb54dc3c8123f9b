/* Gives up the pods of this node while it flaps (docs/adr/0329). A pod leaves once the node's
 * absences add up to the time that other nodes would have waited for it in one piece, and only if
 * it can run elsewhere. */
#include "base/minmax.h"
#include "src/core/controllers/claims/constraints.h"
#include "src/core/controllers/lifecycle/lifecycle.h"
#include "src/core/controllers/lifecycle/phase.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/pods.h"
#include "src/core/controllers/state/silence.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/replication.h"

#define REASON "the node keeps leaving and returning"

static bool has_steady_node(const struct control_view *view, const struct model_workload *spec)
{
    for (size_t i = 0; i < view->members_count; i++) {
        const struct wire_member *record = view->members[i].record;
        struct wire_node_status space;
        if (record->flapping || place_eligible(spec, record) != PLACE_ELIGIBLE)
            continue;
        const struct wire_node_status *status =
            store_node_status_transient(view->store, record->node, &space);
        if (status != NULL && status->pressure.size_bytes == 0 &&
            !place_is_short(&spec->requests, &status->allocated, &record->capacity, NULL))
            return true;
    }
    return false;
}

/* Only the absences in the pod's lifetime count, and its wait is that of the first one. */
static bool has_waited(const struct control_view *view, const struct pod_info *info,
                       struct silence_cost cost)
{
    const uint64_t age_ms = view->now.wall_ms - min_u64(info->created_wall_ms, view->now.wall_ms);
    cost.age_ms = age_ms - min_u64(age_ms, view->flapping_ms);
    return min_u64(view->absent_ms, age_ms) >= silence_wait_ms(cost);
}

/* The pod follows its volume, which is handed over as that of an unhealthy node is. */
static bool may_leave_with_volume(const struct reconcile_context *ctx, const struct pod_info *info,
                                  const struct volume_constraints *volumes)
{
    struct model_binding binding;
    return volumes->fails_over && volumes_binding(ctx->view, volumes->pvc, &binding) &&
           has_waited(ctx->view, info,
                      (struct silence_cost){.action = SILENCE_FAIL_OVER,
                                            .toleration_s = binding.lease_ms / 1000}) &&
           failover_has_successor(ctx, volumes->pvc->key);
}

void flapping_reconcile(const struct reconcile_context *ctx, struct control_pod *pod,
                        const struct slot_assignments *slot, const struct pod_info *info)
{
    const struct control_view *view = ctx->view;
    const struct control_workload *workload = pod->workload;
    struct volume_constraints volumes;
    if (workload->controller->per_node || workload->runs_once || pod->state != POD_STARTED ||
        info->moves || (view->is_minority && !view->is_returning))
        return;
    const struct silence_cost cost = {
        .action = workload->on_silence,
        .toleration_s =
            pod_toleration_s(workload, info->template_hash, pod_assignment(ctx, pod)->mutation)};
    volume_constraints(view, workload->spec, pod->ordinal, &volumes);
    if (volumes.node != 0) {
        if (may_leave_with_volume(ctx, info, &volumes))
            pod_evict(ctx, pod, CAUSE_TAINT, REASON);
    } else if (workload->on_silence == SILENCE_START_SPARE && slot->running > 1) {
        pod_mark_moves(ctx, pod, true, 0); /* The spare stays, although it is younger. */
    } else if (silence_wait_ms(cost) > 0 && has_waited(view, info, cost) &&
               has_steady_node(view, workload->spec)) {
        pod_evict(ctx, pod, CAUSE_TAINT, REASON);
    }
}
