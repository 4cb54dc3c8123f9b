/* Follows the use of a model's local pods, and publishes who may take their devices
 * (proto/placement.md 10.1). Only the pod's node sees all of its connections. */
#include <stdio.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/pod_use.h"
#include "src/core/controllers/state/pods.h"
#include "src/core/controllers/state/workloads.h"

/* A turn lasts as long as the pod took to start, within these limits. */
#define TURN_MS_MIN 10000
#define TURN_MS_MAX 60000
/* How long a pod has had no request before another request, or a Job, may take its devices. */
#define TURN_IDLE_MS  2000
#define TURN_SPARE_MS 10000
/* A pod that has never served yields if its containers have not started after this time, once they
 * have run for its progress deadline, or after this many crashes. */
#define TURN_FETCH_MS_MAX   1800000
#define TURN_LOAD_S_DEFAULT 600
#define TURN_CRASHES_MAX    2

#define UPDATE_SHOW_MS 5000

void control_each_watched_pod(const struct control *control, pod_watch_visit visit, void *context)
{
    for (const struct control_pod *pod = pods_first(control); pod != NULL;
         pod = pods_after(control, pod->uid)) {
        const struct control_workload *workload = pod->workload;
        struct pod_watch watch = {.workload_key = workload->key,
                                  .is_draining = pod->drained_boot_ms != BOOT_MS_NEVER};
        memcpy(watch.pod_uid, pod->uid, sizeof(pod->uid));
        watch.needs_traffic = watch.is_draining
                                  ? workload->yielding.hands_over
                                  : workload->yielding.is_model && pod->state == POD_STARTED;
        if (pod->unwanted_boot_ms != 0 && pod->update.wanted_hash == workload->template_hash)
            watch.update_hash = workload->template_hash;
        if (watch.needs_traffic || watch.update_hash != 0 || pod->update.shown_boot_ms != 0)
            visit(context, &watch);
    }
}

static bool fails_to_start(const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (assignment->containers[i].restarts >= TURN_CRASHES_MAX)
            return true;
    return bytes_equal_string(assignment->reason, "FailedMount") ||
           bytes_equal_string(assignment->reason, "ImagePullBackOff") ||
           bytes_equal_string(assignment->reason, "InvalidImageName") ||
           bytes_have_prefix(assignment->reason, "ErrImage") ||
           bytes_have_prefix(assignment->reason, "CreateContainer");
}

static boot_ms_t start_deadline(const struct control_pod *pod,
                                const struct wire_assignment *assignment)
{
    if (fails_to_start(assignment))
        return pod->turn.started_boot_ms + TURN_MS_MIN;
    if (pod->turn.running_boot_ms == 0 || !pod->workload->spec_valid)
        return pod->turn.started_boot_ms + TURN_FETCH_MS_MAX;
    const uint64_t seconds = pod->workload->spec->progress_deadline_seconds;
    return pod->turn.running_boot_ms + (seconds > 0 ? seconds : TURN_LOAD_S_DEFAULT) * 1000;
}

static void advance_turn(struct pod_turn *turn, const struct pod_use *use,
                         const struct wire_assignment *assignment, boot_ms_t now_boot_ms)
{
    if (turn->started_boot_ms == 0)
        turn->started_boot_ms = now_boot_ms;
    if (turn->running_boot_ms == 0 && assignment->state == WIRE_ASSIGNMENT_STATE_RUNNING)
        turn->running_boot_ms = now_boot_ms;
    if (turn->began_boot_ms == 0 && assignment->ready && use->listens)
        turn->began_boot_ms = now_boot_ms;
    if (turn->began_boot_ms != 0 && use->is_busy)
        turn->used_boot_ms = now_boot_ms;
}

/* A pod is idle only once it has served the requests that woke it, or has had its turn to do so. */
static enum wire_turn turn_of(const struct control_pod *pod,
                              const struct wire_assignment *assignment, boot_ms_t now_boot_ms,
                              uint64_t *ret_age_ms)
{
    const struct pod_turn *turn = &pod->turn;
    *ret_age_ms = now_boot_ms - turn->started_boot_ms;
    if (turn->began_boot_ms == 0)
        return now_boot_ms >= start_deadline(pod, assignment) ? WIRE_TURN_SPARE : WIRE_TURN_HELD;
    const uint64_t start_ms = turn->began_boot_ms - turn->started_boot_ms;
    const uint64_t quiet_ms = now_boot_ms - max_u64(turn->began_boot_ms, turn->used_boot_ms);
    *ret_age_ms = now_boot_ms - turn->began_boot_ms;
    if (quiet_ms < (turn->used_boot_ms != 0 ? TURN_IDLE_MS : TURN_MS_MIN))
        return *ret_age_ms >= min_u64(max_u64(start_ms, TURN_MS_MIN), TURN_MS_MAX) ? WIRE_TURN_OVER
                                                                                   : WIRE_TURN_HELD;
    *ret_age_ms = quiet_ms;
    return quiet_ms >= TURN_SPARE_MS ? WIRE_TURN_SPARE : WIRE_TURN_IDLE;
}

static void follow_turn(const struct reconcile_context *ctx, struct control_pod *pod,
                        const struct pod_use *use)
{
    const struct instant now = ctx->view->now;
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    uint64_t age_ms;
    advance_turn(&pod->turn, use, &assignment, now.boot_ms);
    const enum wire_turn turn = turn_of(pod, &assignment, now.boot_ms, &age_ms);
    if (turn == assignment.turn)
        return;
    assignment.turn = turn;
    assignment.turn_wall_ms = now.wall_ms - min_u64(age_ms, now.wall_ms);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

/* The old pod's message shows what the update waits for. */
static void follow_update(const struct reconcile_context *ctx, struct control_pod *pod,
                          const struct pod_use *use)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    struct pod_update *update = &pod->update;
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    char message[WIRE_ASSIGNMENT_MESSAGE_BYTES_MAX + 1] = "";
    const bool waits = use->missing[0] != '\0';
    if (!waits && use->update_hash != update->fetched_hash) {
        update->fetched_hash = use->update_hash;
        workload_schedule(ctx->control, pod->workload, now_boot_ms);
    }
    if (waits && update->shown_boot_ms != 0 && now_boot_ms < update->shown_boot_ms + UPDATE_SHOW_MS)
        return;
    update->shown_boot_ms = waits ? now_boot_ms : 0;
    if (waits)
        TEXT_FORMAT(message, UPDATE_MESSAGE "%s", use->missing);
    for (char *at = message; *at != '\0'; at++) /* It may quote a server. */
        *at = *at >= ' ' && *at <= '~' ? *at : '?';
    if (waits ? bytes_equal_string(assignment.message, message)
              : !bytes_have_prefix(assignment.message, UPDATE_MESSAGE))
        return;
    assignment.message = bytes_of_string(message);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

void control_report_pod_use(struct control *control, const struct control_view *view,
                            const struct pod_use *use, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, use->pod_uid);
    if (pod == NULL || pod_assignment(&ctx, pod) == NULL)
        return;
    if (pod->state == POD_STARTED) {
        follow_update(&ctx, pod, use);
        if (pod->workload->yielding.is_model)
            follow_turn(&ctx, pod, use);
    } else if (use->is_draining && view->now.boot_ms >= pod->drained_boot_ms) {
        /* A request could still arrive after an earlier report. */
        pod->turn.is_drained = !use->is_busy;
        if (pod->turn.is_drained)
            workload_schedule(control, pod->workload, view->now.boot_ms);
    }
}
