/* Drains terminating pods so that they get no new requests (proto/placement.md 5.2). The assignment
 * is first marked as stopping. All nodes then confirm that the pod has left their endpoints, and
 * shortly afterward the pod is stopped. */
#include "base/assert.h"
#include "base/minmax.h"
#include "controllers/pod_use.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/tenants.h"
#include "src/core/controllers/state/workloads.h"

/* How long a pod keeps serving after the last node confirms its removal from the endpoints. This
 * lets that node's proxy catch up and in-flight connections arrive, even under load. */
#define DRAIN_MS 1000
/* Replaces DRAIN_MS for an idle model that is yielding its devices. It can be short, because a
 * proxy that is too late to reach the pod holds the request until the model has started again. */
#define IDLE_DRAIN_MS 50
/* Limits how long a tenant's pod with devices may take to terminate. Preemption cannot free the
 * devices of a pod that is already terminating, so a tenant could otherwise keep them from all
 * other pods by choosing a long grace period. */
#define TENANT_STOP_MS_MAX 600000

uint64_t pod_stop_ms_max(const struct reconcile_context *ctx, const struct control_pod *pod,
                         const struct wire_assignment *assignment)
{
    return assignment->requests.devices_count > 0 &&
                   key_has_tenants(ctx->view->store, pod->workload->key)
               ? TENANT_STOP_MS_MAX
               : UINT64_MAX;
}

static void stop(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct wire_assignment *assignment)
{
    buf_auto_t reason = BUF_INIT;
    ASSERT(pod_is_stopping(pod));
    pod->drained_boot_ms = BOOT_MS_NEVER;
    buf_append(&reason, assignment->message.data, assignment->message.size_bytes);
    effects_pod_stop(ctx->output->effects, pod->uid, pod->grace_ms, buf_text(&reason));
}

/* Returns true if the pod may be receiving requests. An adopted pod may still be in routing tables
 * from before the agent restarted. */
static bool has_clients(const struct control_view *view, const struct control_pod *pod,
                        const struct wire_assignment *assignment)
{
    bool served = assignment->ready_wall_ms != 0 || (assignment->adopted && !pod_is_finished(pod));
    return served && view->has_clients != NULL && view->has_clients(view->context, assignment);
}

/* Returns how long to wait for all nodes to confirm that the pod has left their endpoints. The
 * pod's grace period and its lease's remaining time limit the wait. */
static uint64_t drain_ms_max(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    uint64_t limit_ms = pod->grace_ms < CONTROL_DRAIN_MS_MAX ? pod->grace_ms : CONTROL_DRAIN_MS_MAX;
    uint64_t leased_ms = lease_spare_ms(ctx, pod);
    if (leased_ms < limit_ms)
        limit_ms = leased_ms;
    return limit_ms > DRAIN_MS ? limit_ms : DRAIN_MS;
}

void pod_drain(const struct reconcile_context *ctx, struct control_pod *pod,
               struct wire_assignment *assignment)
{
    ASSERT(assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING);
    if (has_clients(ctx->view, pod, assignment)) {
        pod->turn.drains_briefly = pod->turn.has_yielded && assignment->turn >= WIRE_TURN_IDLE &&
                                   ctx->view->members_count <= WITHDRAWAL_QUERIED_MAX;
        pod->drained_boot_ms = ctx->view->now.boot_ms + drain_ms_max(ctx, pod);
        workload_schedule(ctx->control, pod->workload, pod->drained_boot_ms);
        ctx->output->withdraw(ctx->output->context, pod->uid, pod->drained_boot_ms);
    } else {
        stop(ctx, pod, assignment);
    }
    pod_publish(ctx, assignment, NULL, 0);
}

void control_withdrawn(struct control *control, const uint8_t pod_uid[static 16],
                       boot_ms_t now_boot_ms)
{
    struct control_pod *pod = pod_find(control, pod_uid);
    if (pod == NULL || pod->drained_boot_ms == BOOT_MS_NEVER)
        return;
    pod->drained_boot_ms = min_u64(
        pod->drained_boot_ms, now_boot_ms + (pod->turn.drains_briefly ? IDLE_DRAIN_MS : DRAIN_MS));
    workload_schedule(control, pod->workload, pod->drained_boot_ms);
}

/* Returns true if a drained pod should keep running because it is still serving requests. This
 * applies to models, and to other pods that hand their devices over to a replacement. A pod that
 * was deleted or evicted does not wait, but one that has yielded does. After a restart, the agent
 * cannot tell these apart, so an adopted pod waits too. The wait is limited, and also ends with the
 * pod's lease. */
static bool awaits_requests(const struct reconcile_context *ctx, struct control_pod *pod,
                            const struct wire_assignment *assignment)
{
    if (pod->turn.finish_until_boot_ms == 0)
        pod->turn.finish_until_boot_ms =
            ctx->view->now.boot_ms +
            min_u64(pod_finish_ms_max(pod), pod_stop_ms_max(ctx, pod, assignment));
    return pod->workload->yielding.hands_over && !pod->turn.is_drained && !ctx->view->leaving &&
           (!pod->disrupted || pod->turn.has_yielded || assignment->adopted) &&
           lease_spare_ms(ctx, pod) > 0 &&
           !workload_reached_or_schedule(ctx, pod->workload, pod->turn.finish_until_boot_ms);
}

void workload_end_drains(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *assignment = pod_assignment(ctx, pod);
        if (pod->drained_boot_ms == BOOT_MS_NEVER || assignment == NULL)
            continue;
        if (workload_reached_or_schedule(ctx, workload, pod->drained_boot_ms) &&
            !awaits_requests(ctx, pod, assignment))
            stop(ctx, pod, assignment);
    }
}
