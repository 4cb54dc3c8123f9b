/* Stops the local pods that have to leave this node (proto/placement.md 5.3). Such a pod is a
 * vacancy in its slot, and normally stops as a duplicate once its replacement is Ready. This file
 * handles the pods that cannot wait for that. */
#include "base/bytes.h"
#include "base/minmax.h"
#include "control_internal.h"
#include "lifecycle/phase.h"
#include "scheduling/scheduling.h"

/* How long a pod outstays a NoExecute taint while its replacement has no node, or is not Ready. */
#define UNPLACED_MS 5000
#define UNREADY_MS  30000
/* Ten years, which keeps the deadline from overflowing. */
#define TOLERATION_S_MAX (INT64_C(10) * 365 * 86400)

/* As in Kubernetes, the time starts when the pod first meets a taint, and starts again after a
 * restart of the agent. */
static bool has_been_tainted_for(const struct reconcile_context *ctx, struct control_pod *pod,
                                 boot_ms_t *since_boot_ms, uint64_t limit_ms)
{
    if (*since_boot_ms == 0)
        *since_boot_ms = ctx->view->now.boot_ms;
    return workload_has_reached(ctx, pod->workload, *since_boot_ms + limit_ms);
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
    pod->repelled_boot_ms = 0;
    if (seconds > TOLERATION_S_MAX)
        pod->tainted_boot_ms = 0;
    else if (has_been_tainted_for(ctx, pod, &pod->tainted_boot_ms, (uint64_t)seconds * 1000))
        pod_expel(ctx, pod, CAUSE_TAINT, "the pod no longer tolerates a taint of its node");
}

static bool is_leaving(const struct wire_member *member)
{
    for (size_t i = 0; i < member->taints_count; i++)
        if (bytes_equal_string(member->taints[i].name, PLACE_TAINT_LEAVING))
            return true;
    return false;
}

/* Returns how many serving pods may stop for planned moves. The slots that a rollout has taken do
 * not count, because it may never return them. */
static int64_t move_budget(const struct control_workload *workload,
                           const struct slot_assignments *slots, const struct slot_action *actions)
{
    uint32_t surge, unavailable;
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                           &unavailable);
    int64_t budget = (int64_t)max_u64(unavailable, 1);
    for (uint32_t i = 0; i < workload->slots_count; i++)
        budget -= !slots[i].serves && actions[i].idle == NULL &&
                  (actions[i].base != 0 || actions[i].target == slots[i].base_template ||
                   slots[i].base_template == 0);
    return budget;
}

struct departure {
    const struct pod_info *info;
    bool has_replacement;
    bool has_turn; /* The workload can spare the pod. */
};

static void depart(const struct reconcile_context *ctx, struct control_pod *pod,
                   const struct wire_member *self, struct departure departure)
{
    /* No other node can attach an exclusive volume while this pod uses it. */
    const bool waits = workload_may_overlap(pod->workload) &&
                       attachments_until(ctx->control, pod) == BOOT_MS_NEVER;
    const bool is_ready = departure.info->ready;
    if (departure.info->must_leave && !is_leaving(self)) {
        if (!waits || !is_ready ||
            has_been_tainted_for(ctx, pod, &pod->repelled_boot_ms,
                                 departure.has_replacement ? UNREADY_MS
                                                           : stretched_ms(ctx->view, UNPLACED_MS)))
            pod_evict(ctx, pod, CAUSE_TAINT, "the pod does not tolerate a taint of its node");
    } else if (!pod->workload->controller->runs_to_completion && pod->offered_boot_ms == 0 &&
               (!is_ready || (!waits && departure.has_turn))) {
        pod_stop(ctx, pod,
                 is_leaving(self) ? "the node is leaving the cluster" : "moving to another node");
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
            const uint64_t next = actions[i].restores ? info->template_hash : actions[i].target;
            if (info->must_leave || (info->moves && pod_assignment(ctx, pod)->wants_move))
                depart(ctx, pod, self->record,
                       (struct departure){info, !slot_lacks_pod(&slots[i], next), has_turn});
            else
                check_toleration(ctx, pod, self->record);
        }
    }
}
