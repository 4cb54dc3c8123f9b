/* Has the local pods of a gang join its attempts and leave them (proto/placement.md 17). */
#include "base/bytes.h"
#include "base/status/cause.h"
#include "controllers/gangs.h"
#include "src/core/controllers/gpus/download_first.h"
#include "src/core/controllers/jobs/gang.h"
#include "src/core/controllers/jobs/gang_attempts.h"
#include "src/core/controllers/jobs/job_parallelism_and_backoff.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* Polling interval while this node has not caught up with its peers. */
#define CATCH_UP_MS 1000

static void leave_attempt(const struct reconcile_context *ctx, struct control_pod *pod,
                          struct wire_assignment assignment, struct rank_end ended)
{
    assignment.ended_attempt = ended.attempt;
    assignment.ended_by_failure = ended.is_failure;
    assignment.attempt = pod->state == POD_ASSIGNED ? 0 : ended.attempt;
    (void)pod_publish(ctx, &assignment, NULL, 0);
    if (pod->state != POD_ASSIGNED)
        pod_stop(ctx, pod, "the Job has lost a rank, so all of its ranks stop");
}

/* A rank that has succeeded keeps its resources, because all ranks run again if the attempt fails.
 * If the Job `continues`, this function passes those of the attempts up to `last_over` on to the
 * slots' next pods. Otherwise it frees them all. Returns true if anything has changed. */
static bool pass_on_resources(const struct reconcile_context *ctx,
                              struct control_workload *workload, uint32_t last_over, bool continues)
{
    bool has_changed = false;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *assignment =
            pod->state == POD_FINISHED ? pod_assignment(ctx, pod) : NULL;
        if (assignment == NULL || !assignment_keeps_resources(assignment) ||
            (continues && assignment->attempt > last_over))
            continue;
        const uint32_t attempt = assignment->attempt;
        pod_release_kept(ctx, pod);
        if (continues)
            pod_keep_rank(ctx, workload, pod->ordinal, attempt, (struct rank_end){.attempt = 0});
        has_changed = true;
    }
    return has_changed;
}

bool ranks_stop_ended(const struct reconcile_context *ctx, struct control_workload *workload,
                      const struct workload_view *view)
{
    const struct gang_attempts *gang = &view->progress.gang;
    if (!workload->is_gang)
        return false;
    const bool continues =
        gang->applies && !view->spec->run.suspended && !job_run_of(view).is_decided;
    const uint32_t last_over = gang->begun - gang_is_running(gang, view->now.boot_ms);
    bool has_changed = pass_on_resources(ctx, workload, last_over, continues);
    if (!continues)
        return has_changed;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *assignment = pod_assignment(ctx, pod);
        /* Skip a finished pod, which stays so that its logs can be read, and one that is already
         * stopping, whose recorded cause must not be overwritten. */
        if (assignment == NULL || pod_is_finished(pod) ||
            assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING)
            continue;
        const uint32_t attempt = assignment->attempt;
        if (attempt == 0 || attempt > last_over)
            continue;
        leave_attempt(ctx, pod, *assignment, (struct rank_end){attempt, gang->has_failed});
        has_changed = true;
    }
    return has_changed;
}

/* Returns false if the pod is waiting for its PVCs, or has just been stopped because of them. If
 * the pod's version is no longer stored, it returns true and leaves that case to START_TEMPLATE. */
static bool rank_has_volumes(const struct reconcile_context *ctx, struct control_pod *pod)
{
    version_auto_t version = {.spec = NULL};
    return !version_of(ctx->view, pod->workload, pod_assignment(ctx, pod), &version) ||
           volumes_prepare(ctx, pod->workload, pod, version.spec);
}

void ranks_join_attempt(const struct reconcile_context *ctx, const struct workload_view *view,
                        struct control_pod *pod)
{
    const struct gang_attempts *gang = &view->progress.gang;
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (!gang->applies || now == NULL || gang_is_running(gang, view->now.boot_ms) ||
        now->attempt > gang->begun)
        return;
    if (!ctx->view->may_heal) {
        workload_schedule(ctx->control, pod->workload, view->now.boot_ms + CATCH_UP_MS);
        return;
    }
    if (!rank_has_volumes(ctx, pod))
        return;
    now = pod_assignment(ctx, pod);
    struct wire_assignment assignment = *now;
    assignment.attempt = gang->begun + 1;
    assignment_set_message(&assignment, CAUSE_NONE,
                           bytes_of_string("waiting until all pods of the Job can start"));
    /* The number is unchanged only if a faulty peer has sent the highest possible one, so that it
     * wraps around. Publishing then would never end. */
    if (assignment.attempt != now->attempt)
        (void)pod_publish(ctx, &assignment, NULL, 0);
}

bool ranks_allow_start(const struct workload_view *view, const struct pod_info *pod)
{
    const struct gang_attempts *gang = &view->progress.gang;
    if (!gang->applies)
        return true;
    return gang_is_running(gang, view->now.boot_ms) ? pod->attempt == gang->begun
                                                    : pod->attempt > gang->begun && gang->is_joined;
}

const char *control_gang_wait(const struct store *store, const uint8_t pod_uid[static 16])
{
    const struct wire_assignment *own = store_assignment_of_pod(store, pod_uid);
    if (own == NULL || own->attempt == 0)
        return NULL;
    STORE_BRIEFS_FOREACH (brief, store, .workload_uid = own->slot.workload_uid) {
        if (brief->attempt != own->attempt || memcmp(brief->pod_uid, pod_uid, 16) == 0 ||
            (brief->state != WIRE_ASSIGNMENT_STATE_INTENT &&
             brief->state != WIRE_ASSIGNMENT_STATE_STARTING &&
             brief->state != WIRE_ASSIGNMENT_STATE_WAITING))
            continue;
        const struct wire_assignment *rank = store_assignment(store, brief->node, brief->pod_uid);
        /* A pod has no container statuses until it is in its node's runtime. A node of 0.4.0 sends
         * no cause, so its pods enter the runtime first: it does recognize this node's message. */
        if (rank != NULL && rank->containers_count == 0 && rank->cause != CAUSE_AWAITS_GANG)
            return GANG_DOWNLOAD_MESSAGE;
    }
    return NULL;
}
