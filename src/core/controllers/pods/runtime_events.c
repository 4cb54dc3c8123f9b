/* Handles the runtime's reports about local pods, and requests to stop them. */
#include "controllers/control.h"
#include "src/core/controllers/jobs/retries_and_policies.h"
#include "src/core/controllers/leases/lease_stops_counter.h"
#include "src/core/controllers/pods/crash_records.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/mirror_objects.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

static bool has_images(const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].image_id.size_bytes == 0)
            return false;
    return assignment->containers_count > 0;
}

/* Lets the revision history record the pod's image IDs (rollouts/revision_history.c). */
static void record_images(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct store_object *object = workload_object(ctx->view->store, pod->workload);
    if (object != NULL)
        control_object_written(ctx->control, ctx->view->store, object->key, false, ctx->view->now);
}

/* Returns true if the failed pod was evicted. Always true for long-running pods, which cannot fail
 * in any other way. */
static bool was_evicted(const struct control_pod *pod, const struct wire_assignment *status)
{
    return !pod->workload->controller->runs_to_completion || assignment_is_evicted(status);
}

void control_pod_status(struct control *control, const struct control_view *view,
                        const struct wire_assignment *status, bool rejected,
                        const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, status->pod_uid);
    if (pod == NULL) {
        if (status->state != WIRE_ASSIGNMENT_STATE_RELEASED)
            effects_pod_stop(output->effects, status->pod_uid, 0,
                             "the pod is not assigned to this node");
        return;
    }
    /* The containers are being stopped only to restart with other images. Ignore their status, so
     * that clients do not see the pod end. */
    if (pod->changes_images && !pod_is_stopping(pod)) {
        if (status->state == WIRE_ASSIGNMENT_STATE_RELEASED)
            mirrors_restart(&ctx, pod);
        return;
    }
    once_note_status(pod, status);
    if (!pod_is_stopping(pod))
        rejection_note(&ctx, pod, status, rejected);
    if (status->state == WIRE_ASSIGNMENT_STATE_RELEASED) {
        pod_gone(&ctx, pod, status);
        return;
    }
    const struct wire_assignment *now =
        store_assignment(view->store, control->config.node, pod->uid);
    if (now == NULL)
        return;
    struct wire_assignment assignment = *now;
    pod_apply_status(&ctx, pod, &assignment, status);
    const bool fails = assignment.state == WIRE_ASSIGNMENT_STATE_FAILED && !pod_is_finished(pod);
    if (fails && slot_is_released(pod->workload, assignment.state) && was_evicted(pod, status))
        decline_pod(&ctx, pod, status->cause, status->message, FAILED_HOLD_MS);
    if (state_is_finished(assignment.state))
        pod_finish(&ctx, pod, &assignment);
    if (wire_assignment_equal(&assignment, now))
        return;
    lease_stops_observe(control, &assignment);
    const bool has_new_phase = assignment.phase != now->phase;
    bool has_new_images = has_images(&assignment) && !has_images(now);
    const struct crash crash = crashes_find(now, &assignment);
    pod_publish(&ctx, &assignment, NULL, 0);
    crashes_record(&ctx, pod->workload, &crash);
    if (has_new_phase)
        phase_record(&ctx, pod->workload->controller->standalone ? pod->workload->uid : pod->uid,
                     pod->uid);
    if (has_new_images)
        record_images(&ctx, pod);
    if (fails)
        pod_keep_rank(&ctx, pod->workload, pod->ordinal, assignment.attempt,
                      (struct rank_end){.attempt = 0});
}

size_t control_running(const struct control *control)
{
    size_t count = 0;
    PODS_FOREACH (pod, control)
        count += !pod_is_finished(pod);
    return count + once_permits_held(control);
}

/* A node that leaves waits for its pods, so a tenant could otherwise keep it in the cluster by
 * choosing a long grace period. */
#define LEAVING_GRACE_MS_MAX 600000

uint64_t control_stop_all(struct control *control, const struct control_view *view,
                          const struct control_output *output)
{
    const char *reason = "the node is leaving the cluster";
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    WORKLOADS_FOREACH (workload, control, "")
        WORKLOAD_PODS_FOREACH (pod, workload) {
            /* A pod that has yet to leave the endpoints is stopped afterward. */
            if (pod->grace_ms > LEAVING_GRACE_MS_MAX && pod_is_stopping(pod) &&
                pod->drained_boot_ms == BOOT_MS_NEVER)
                effects_pod_stop(output->effects, pod->uid, LEAVING_GRACE_MS_MAX, reason);
            pod->grace_ms = min_u64(pod->grace_ms, LEAVING_GRACE_MS_MAX);
            pod_evict(&ctx, pod, DISRUPTION_EVICTION, reason);
        }
    return pods_stopping_grace_ms(&ctx);
}

struct control_stopping control_stop_unfinished(struct control *control,
                                                const struct control_view *view,
                                                const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_stopping stopping = {.pods_count = 0};
    PODS_FOREACH (pod, control)
        if (pod_is_active(pod))
            pod_evict(&ctx, pod, DISRUPTION_NODE, "the node is shutting down");
    PODS_FOREACH (pod, control) /* A pod that had not started is already gone. */
        if (pod_is_stopping(pod)) {
            stopping.pods_count++;
            stopping.grace_ms_max = max_u64(stopping.grace_ms_max, pod->grace_ms);
        }
    return stopping;
}

bool control_evict(struct control *control, const struct control_view *view,
                   const struct wire_evict *evict, const struct control_output *output)
{
    const char *reason = evict->evicts ? "the pod was evicted" : "the pod was deleted";
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, evict->pod_uid);
    if (pod == NULL)
        return false;
    if (evict->grace_ms > 0 && pod_is_stopping(pod))
        effects_pod_stop(output->effects, pod->uid, evict->grace_ms, reason);
    else if (evict->grace_ms > 0)
        pod->grace_ms = evict->grace_ms;
    if (evict->evicts)
        pod_evict(&ctx, pod, DISRUPTION_EVICTION, reason);
    else
        pod_disrupt(&ctx, pod, reason);
    return true;
}
