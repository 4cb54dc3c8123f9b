/* Handles pods that cannot start on this node, for example because of a missing command or host
 * path. Such a pod keeps its slot and is retried here with backoff, because other nodes would most
 * likely fail the same way. Occasionally the slot moves to a node that has not rejected it
 * recently, in case that node has the image or the path. */
#include "base/backoff.h"
#include "base/status/cause.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

/* How long a pod may fail to start before its slot moves. Doubles for each node that recently
 * failed to start it. */
#define MOVE_MS     30000
#define MOVE_MS_MAX 600000

void rejection_note(const struct reconcile_context *ctx, struct control_pod *pod,
                    const struct wire_assignment *status, bool rejected)
{
    if (rejected && status->state == WIRE_ASSIGNMENT_STATE_RELEASED) {
        decline_pod(ctx, pod, status->cause, status->message, REJECTED_HOLD_MS);
    } else if (rejected && pod->rejected_boot_ms == 0) {
        pod->rejected_boot_ms = ctx->view->now.boot_ms;
        workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms + MOVE_MS);
    } else if (!rejected && status->state == WIRE_ASSIGNMENT_STATE_RUNNING) {
        pod->rejected_boot_ms = 0;
    }
    /* The runtime may have rejected the pod because its host port belongs to another namespace.
     * That namespace's pod must be able to return, so a rejected pod does not keep its ports from
     * other namespaces (docs/adr/0273). */
    ctx->control->capacity_freed |=
        place_allocator_yield_ports(&ctx->control->allocator, pod->uid, pod->rejected_boot_ms != 0);
}

/* Gives up the slot. The decline keeps this node from taking it again at once. */
static void move(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    decline_pod(ctx, pod, assignment != NULL ? assignment->cause : CAUSE_NONE,
                assignment != NULL ? assignment->message : (struct bytes){.data = NULL},
                REJECTED_HOLD_MS);
    pod_stop(ctx, pod, "the pod cannot start here; trying another node");
}

void rejection_move(const struct reconcile_context *ctx, struct control_workload *workload,
                    struct candidates *candidates, const struct slot_assignments *slot)
{
    const bool is_replacement = slot->own.template_hash == workload->template_hash &&
                                slot_count_pods(slot, workload->template_hash) == 1;
    struct control_pod *pod = slot->own.present && (slot->count == 1 || is_replacement)
                                  ? pod_find(ctx->control, slot->own.pod_uid)
                                  : NULL;
    if (pod == NULL || pod->rejected_boot_ms == 0 || !ctx->view->may_heal || ctx->view->leaving)
        return;
    candidates = candidates_of_template(ctx, workload, candidates, slot->own.template_hash);
    if (candidates == NULL)
        return;
    preferences_auto_t preferences = slot_preference_list(ctx, workload, candidates, pod->ordinal);
    boot_ms_t at_boot_ms =
        pod->rejected_boot_ms +
        backoff_ms((uint64_t)preferences.rejections_count + 1, MOVE_MS, MOVE_MS_MAX);
    /* Nodes on which a sibling holds the host port would decline, leaving the slot vacant. */
    const bool needs_own_node = candidates->spec->host_ports_count > 0;
    size_t others_count = 0;
    for (size_t i = 0; i < preferences.count; i++)
        others_count += preferences.nodes[i].node != ctx->control->config.node &&
                        !(needs_own_node && preferences.nodes[i].replicas > 0);
    if (others_count == 0)
        workload_schedule(ctx->control, workload, preferences.retry_boot_ms);
    else if (workload_reached_or_schedule(ctx, workload, at_boot_ms))
        move(ctx, pod);
}
