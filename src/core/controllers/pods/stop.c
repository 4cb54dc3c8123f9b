/* Stops local pods, and releases their slots and resources. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/state/disk_wait.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/replication/replication.h"

static void pod_free(struct control *control, struct control_pod *pod)
{
    pod_forget_disk(control, pod);
    lease_detach(control, pod);
    pod_remove(control, pod);
}

static void release_resources(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    struct control *control = ctx->control;
    if (!place_allocator_holds(&control->allocator, pod->uid))
        return;
    place_allocator_release(&control->allocator, pod->uid);
    control->allocator_changed = true;
    control->capacity_freed = true;
    /* Reconcile the workload now, so that the pod's replacement enters the queue before the freed
     * resources are given to another pod. */
    if (pod->unwanted_boot_ms != 0 || !place_queue_is_empty(control->queue))
        workload_schedule(control, pod->workload, ctx->view->now.boot_ms);
}

void pod_gone(const struct reconcile_context *ctx, struct control_pod *pod,
              const struct wire_assignment *status)
{
    struct control *control = ctx->control;
    const struct wire_assignment *now =
        store_assignment(ctx->view->store, control->config.node, pod->uid);
    struct control_workload *workload = pod->workload;
    struct rank_end ended = {.attempt = 0};
    uint32_t attempt = 0;
    release_resources(ctx, pod);
    once_note_gone(pod);
    fencing_note_stop(control, pod);
    if (now != NULL) {
        struct wire_assignment assignment = *now;
        ended = (struct rank_end){now->ended_attempt, now->ended_by_failure};
        attempt = pod->state != POD_ASSIGNED && !pod_is_finished(pod) ? now->attempt : 0;
        history_persist(ctx, workload, now);
        if (status != NULL && status->containers_count > 0) {
            assignment.containers = status->containers;
            assignment.containers_count = status->containers_count;
        }
        phase_release(ctx, workload, &assignment, once_may_have_run(pod));
    }
    /* proto/placement.md 2: no reservation outlasts its assignment. */
    ASSERT(!place_allocator_holds(&control->allocator, pod->uid));
    uint32_t ordinal = pod->ordinal;
    /* Schedule the pod's mirror, if it has one, which must now be deleted. */
    control_assignments_changed(control, pod->uid, ctx->view->now.boot_ms);
    pod_free(control, pod);
    pod_keep_rank(ctx, workload, ordinal, attempt, ended);
}

void pod_stop(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason)
{
    if (pod_is_stopping(pod))
        return;
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (pod->state == POD_ASSIGNED || now == NULL) {
        pod_gone(ctx, pod, NULL);
        return;
    }
    pod_set_state(pod, pod_is_finished(pod) ? POD_REMOVING : POD_STOPPING);
    pod->grace_ms = min_u64(pod->grace_ms, pod_stop_ms_max(ctx, pod, now));
    struct wire_assignment assignment = *now;
    assignment.state = WIRE_ASSIGNMENT_STATE_STOPPING;
    assignment.ready = false;
    assignment.stopping_wall_ms = ctx->view->now.wall_ms;
    assignment.grace_s = (uint32_t)(pod->grace_ms / 1000);
    if (!pod_is_finished(pod)) { /* A finished pod keeps the reason why it ended. */
        assignment.reason = bytes_of_string(pod->disrupted ? REASON_DISRUPTED : "Stopping");
        assignment_set_message(&assignment, CAUSE_NONE, bytes_of_string(reason));
        if (assignment.wants_move && !pod->disrupted)
            assignment.disruption = bytes_of_string(DISRUPTION_EVICTION);
    }
    pod_drain(ctx, pod, &assignment);
}

void pod_disrupt(const struct reconcile_context *ctx, struct control_pod *pod, const char *reason)
{
    pod->disrupted = !pod_is_finished(pod);
    /* Peers that see the pod terminate leave the offer of its replacement to this node for a while,
     * so reconcile the workload now. */
    workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms);
    pod_stop(ctx, pod, reason);
}

void pod_evict(const struct reconcile_context *ctx, struct control_pod *pod, const char *cause,
               const char *reason)
{
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (now != NULL && now->disruption.size_bytes == 0 && !pod_is_finished(pod)) {
        struct wire_assignment assignment = *now;
        assignment.disruption = bytes_of_string(cause);
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
    pod_disrupt(ctx, pod, reason);
}

void pod_expel(const struct reconcile_context *ctx, struct control_pod *pod, const char *cause,
               const char *reason)
{
    const struct control_workload *workload = pod->workload;
    bool deletes = workload_object(ctx->view->store, workload) != NULL &&
                   model_key_kind(workload->key)->standalone && !workload->runs_once;
    /* If the deletion fails, the pod is evicted anyway, and the Pod is then placed again. */
    if (deletes)
        (void)ctx->output->write_object(ctx->output->context,
                                        &(struct control_write){.key = workload->key});
    pod_evict(ctx, pod, cause, reason);
}

void pod_release_kept(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (now == NULL || !assignment_keeps_resources(now))
        return;
    struct wire_assignment assignment = *now;
    assignment.has_requests = false;
    assignment.requests = (struct wire_resources){.pods = 0};
    release_resources(ctx, pod);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

void pod_finish(const struct reconcile_context *ctx, struct control_pod *pod,
                const struct wire_assignment *assignment)
{
    const bool was_finished = pod_is_finished(pod);
    if (!was_finished)
        pod_set_state(pod, pod_is_stopping(pod) ? POD_REMOVING : POD_FINISHED);
    pod_note_retired(ctx->control, pod, assignment);
    if (was_finished)
        return;
    /* Schedule the pod's mirror, if it has one, so that the final phase is recorded. */
    control_assignments_changed(ctx->control, pod->uid, ctx->view->now.boot_ms);
    fencing_note_stop(ctx->control, pod);
    pod->finished_boot_ms = ctx->view->now.boot_ms;
    if (!assignment_keeps_resources(assignment))
        release_resources(ctx, pod);
    lease_detach(ctx->control, pod);
}

void pods_free(struct control *control)
{
    struct control_pod *pod = NULL;
    while ((pod = RB_ROOT(&control->pods)) != NULL ||
           (pod = RB_ROOT(&control->retired_pods)) != NULL)
        pod_free(control, pod);
}
