/* Stops the local pods that have to leave this node (proto/placement.md 5.3). Such a pod is a
 * vacancy in its slot, and normally stops as a duplicate once its replacement is Ready. This file
 * handles the pods that cannot wait for that. */
#include "base/bytes.h"
#include "base/minmax.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* A Ready pod on a node with a NoExecute taint keeps serving while it is being replaced. It does so
 * for the first of these times if its replacement has no node, and for the second if the
 * replacement has one but is not Ready. */
#define UNPLACED_MS 5000
#define UNREADY_MS  30000
/* How often a pod that stays on an unhealthy node is considered again. */
#define STRANDED_MS 2000
/* The grace period of a pod whose volume takes no writes. */
#define UNWRITABLE_GRACE_MS 1000
/* Ten years, which keeps the deadline from overflowing. */
#define TOLERATION_S_MAX (INT64_C(10) * 365 * 86400)

/* Returns true once the pod has been subject to a taint for `limit_ms`, and otherwise schedules the
 * workload for that time. As in Kubernetes, the time counts from when the pod was first seen with
 * the taint. It is kept only in memory, and so starts again after a restart of the agent. */
static bool has_been_tainted_for(const struct reconcile_context *ctx, struct control_pod *pod,
                                 boot_ms_t *since_boot_ms, uint64_t limit_ms)
{
    if (*since_boot_ms == 0)
        *since_boot_ms = ctx->view->now.boot_ms;
    return workload_reached_or_schedule(ctx, pod->workload, *since_boot_ms + limit_ms);
}

static void check_toleration(const struct reconcile_context *ctx, struct control_pod *pod,
                             const struct wire_member *self)
{
    version_auto_t version = {.spec = NULL};
    const int64_t seconds =
        place_has_no_execute_taint(self) &&
                version_of(ctx->view, pod->workload, pod_assignment(ctx, pod), &version)
            ? place_toleration_seconds(version.spec, self)
            : MODEL_TOLERATE_FOREVER;
    pod->untolerated_boot_ms = 0;
    if (seconds > TOLERATION_S_MAX)
        pod->tainted_boot_ms = 0;
    else if (has_been_tainted_for(ctx, pod, &pod->tainted_boot_ms, (uint64_t)seconds * 1000))
        pod_expel(ctx, pod, DISRUPTION_TAINT, "the pod no longer tolerates a taint of its node");
}

static bool is_leaving(const struct wire_member *member)
{
    for (size_t i = 0; i < member->taints_count; i++)
        if (bytes_equal_string(member->taints[i].name, PLACE_TAINT_LEAVING))
            return true;
    return false;
}

/* Returns how many serving pods may stop for planned moves. Slots that are unavailable because of a
 * rollout do not lower the result, because a stuck rollout would then block all moves. */
static int64_t move_budget(const struct control_workload *workload,
                           const struct slot_assignments *slots, const struct slot_action *actions)
{
    uint32_t surge, unavailable;
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                           &unavailable);
    int64_t budget = (int64_t)max_u64(unavailable, 1);
    bool is_rolling = false;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        is_rolling |= slots[i].old && workload->controller->keeps_templates;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct slot_history last = slot_history(workload, i);
        const bool is_taken =
            is_rolling && actions[i].old_template == 0 &&
            !(last.template_hash == actions[i].new_template && last.was_available);
        budget -= !slots[i].available && actions[i].idle == NULL && !is_taken;
    }
    return budget;
}

struct departure {
    const struct pod_info *info;
    bool has_replacement;
    bool has_turn; /* The workload's budget for moves allows this pod to stop now. */
};

static void depart(const struct reconcile_context *ctx, struct control_pod *pod,
                   const struct wire_member *self, struct departure departure)
{
    /* The pod normally keeps running until its replacement is Ready. It cannot if the two must not
     * overlap, or if it uses an exclusive volume, which no other node can attach until it has
     * stopped. */
    const bool waits = workload_may_overlap(pod->workload) &&
                       attachments_until(ctx->control, pod) == BOOT_MS_NEVER;
    const bool is_ready = departure.info->ready;
    if (departure.info->must_leave && !is_leaving(self)) {
        if (!waits || !is_ready ||
            has_been_tainted_for(ctx, pod, &pod->untolerated_boot_ms,
                                 departure.has_replacement ? UNREADY_MS
                                                           : stretched_ms(ctx->view, UNPLACED_MS)))
            pod_evict(ctx, pod, DISRUPTION_TAINT, "the pod does not tolerate a taint of its node");
    } else if (!pod->workload->controller->runs_to_completion && pod->offered_boot_ms == 0 &&
               (!is_ready || (!waits && departure.has_turn))) {
        pod_stop(ctx, pod,
                 is_leaving(self) ? "the node is leaving the cluster" : "moving to another node");
    }
}

/* ---- Unhealthy nodes (docs/adr/0265) */

static bool is_tainted_only_for_health(const struct wire_member *self)
{
    size_t count = 0;
    for (size_t i = 0; i < self->taints_count; i++)
        count += bytes_equal_string(self->taints[i].effect, "NoExecute");
    const struct place_health health = place_health_of(self);
    return count == 1 && health.evacuates && health.fault != NODE_HEALTHY;
}

static bool has_healthy_candidate(const struct control_view *view,
                                  const struct model_workload *spec)
{
    for (size_t i = 0; i < view->members_count; i++)
        if (place_health_of(view->members[i].record).fault == NODE_HEALTHY &&
            place_eligible(spec, view->members[i].record) == PLACE_ELIGIBLE)
            return true;
    return false;
}

/* Returns true if a pod on this unhealthy node may be stopped now. The pod may still be working,
 * and could not start here again, so it is stopped only if it could start on another node. A pod
 * whose replacement can run beside it stays until that is Ready. */
static bool may_evacuate(const struct reconcile_context *ctx, const struct control_pod *pod,
                         const struct volume_constraints *volumes, const struct pod_info *info)
{
    const struct control_workload *workload = pod->workload;
    const bool has_lease =
        pod->lease != NULL || attachments_until(ctx->control, pod) != BOOT_MS_NEVER;
    if (workload->runs_once || !has_healthy_candidate(ctx->view, workload->spec))
        return false;
    if (volumes->node == ctx->control->config.node)
        return ctx->view->voters_work && failover_has_successor(ctx, volumes->pvc->key);
    if (has_lease)
        return ctx->view->voters_work;
    return !workload_may_overlap(workload) || !info->ready || !info->must_leave;
}

static void evacuate(const struct reconcile_context *ctx, struct control_pod *pod,
                     const struct wire_member *self, const struct pod_info *info)
{
    struct volume_constraints volumes;
    volume_constraints(ctx->view, pod->workload->spec, pod->ordinal, &volumes);
    if (!may_evacuate(ctx, pod, &volumes, info)) {
        workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms + STRANDED_MS);
    } else if (!info->must_leave) {
        check_toleration(ctx, pod, self);
    } else {
        if (volumes.node == self->node && place_health_of(self).fault >= NODE_DISK_STUCK)
            pod->grace_ms = min_u64(pod->grace_ms, UNWRITABLE_GRACE_MS);
        pod_evict(ctx, pod, DISRUPTION_TAINT, "the node is not ready");
    }
}

void evictions_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct slot_assignments *slots, const struct slot_action *actions)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    if (self == NULL || !workload_has_pods(workload))
        return;
    int64_t budget = move_budget(workload, slots, actions);
    for (uint32_t i = workload->slots_count; i-- > 0;) {
        for (const struct pod_info *info = slots[i].pods; info != NULL; info = info->next) {
            const bool has_turn = info->moves && info->ready && budget-- > 0;
            struct control_pod *pod =
                info->node == self->node ? pod_find(ctx->control, info->pod_uid) : NULL;
            if (pod == NULL || pod->workload != workload || !pod_is_active(pod))
                continue;
            const uint64_t next =
                actions[i].recreates_old ? info->template_hash : actions[i].new_template;
            if (pod->state != POD_ASSIGNED && is_tainted_only_for_health(self->record))
                evacuate(ctx, pod, self->record, info);
            else if (info->must_leave || (info->moves && pod_assignment(ctx, pod)->wants_move))
                depart(ctx, pod, self->record,
                       (struct departure){info, !slot_lacks_pod(&slots[i], next), has_turn});
            else
                check_toleration(ctx, pod, self->record);
            if (self->record->flapping && (pod = pod_find(ctx->control, info->pod_uid)) != NULL)
                flapping_reconcile(ctx, pod, &slots[i], info);
        }
    }
}
