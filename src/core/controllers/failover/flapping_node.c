/* Gives up the pods of this node while it flaps (docs/adr/0306). A pod leaves once the node's
 * absences add up to the time that other nodes would have waited for it in one piece, and only if
 * it can run elsewhere. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/controllers/failover/silence.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"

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

/* Returns true if this node's recent absences add up to the time that other nodes would wait for
 * the pod in a single outage. Only absences during the pod's lifetime should count. The total is
 * therefore capped at the pod's age, minus the time that the node was present before and after its
 * last absence. A pod that has seen only that absence thus stays. The length of the wait depends on
 * the pod's age, which is taken as of the first absence. */
static bool has_waited(const struct control_view *view, const struct pod_info *info,
                       struct silence_cost cost)
{
    const uint64_t age_ms = view->now.wall_ms - min_u64(info->created_wall_ms, view->now.wall_ms);
    uint64_t exposed_ms = age_ms - min_u64(age_ms, view->flapping.present_ms);
    exposed_ms -=
        min_u64(exposed_ms - min_u64(exposed_ms, view->flapping.last_ms), view->flapping.calm_ms);
    ASSERT(exposed_ms <= age_ms);
    cost.age_ms = age_ms - min_u64(age_ms, view->flapping.episode_ms);
    return min_u64(view->flapping.absent_ms, exposed_ms) >= silence_wait_ms(cost);
}

/* Returns true if a pod that a volume ties to this flapping node may be evicted. The volume must be
 * able to fail over to another node, and the absences must add up to its failover delay. The volume
 * is then handed over like that of an unhealthy node, and the pod follows it. */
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
            pod_evict(ctx, pod, DISRUPTION_TAINT, REASON);
        return;
    }
    const bool is_due = silence_wait_ms(cost) > 0 && has_waited(view, info, cost) &&
                        has_steady_node(view, workload->spec);
    /* If the workload tolerates a spare replica, the pod is not evicted but marked as moving, so
     * that it serves until its replacement is Ready. It is also marked if the slot already has a
     * second pod. Of the two, the older would normally stay, but that is the one on the flapping
     * node. */
    if (workload->on_silence == SILENCE_START_SPARE && (is_due || slot->running > 1))
        pod_mark_moves(ctx, pod, true, 0);
    else if (is_due)
        pod_evict(ctx, pod, DISRUPTION_TAINT, REASON);
}
