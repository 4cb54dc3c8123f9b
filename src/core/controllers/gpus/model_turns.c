#include "src/core/controllers/gpus/model_turns.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "src/core/controllers/state/workloads.h"

#define TURN_MS_MAX (MODEL_TURN_S_MAX * 1000U)
/* The turn of a pod that is not a model's. A Job that is always displaced before it has saved any
 * work would never finish. Its turn therefore doubles, up to SHORT_TURNS_MAX times, whenever a
 * model displaces it within SHORT_TURN_MS after the turn's end. */
#define FIRST_TURN_MS   20000U
#define SHORT_TURN_MS   120000
#define SHORT_TURNS_MAX 4
/* The times of a model, each as a percentage of its load time and a minimum:
 *
 * - TURN is how long it may serve before another model can displace it. At twice the load time,
 *   busy models that alternate spend at most a third of the time loading.
 * - IDLE is how long it must be unused before another model can displace it, even during its turn.
 *   It only has to bridge the gap between one client's consecutive requests, and adds little to the
 *   time of the swap.
 * - SPARE is how long it must be unused before a Job can displace it. That is longer, because no
 *   client is waiting for the Job, and the Job loses work if the model comes back. */
#define TURN_PERCENT  200
#define TURN_MS_MIN   10000
#define IDLE_PERCENT  10
#define IDLE_MS_MIN   2000
#define SPARE_PERCENT 300
#define SPARE_MS_MIN  10000
/* A model's pod has failed after this many crashes. One is not enough, because the GPU's driver may
 * not yet have freed the memory of the previous pod. */
#define CRASHES_MAX    2
#define LOAD_S_DEFAULT 600

/* ---- Any pod with devices */

void turn_begin(const struct reconcile_context *ctx, struct control_pod *pod,
                struct wire_assignment *assignment)
{
    const struct yielding *yielding = &pod->workload->yielding;
    if (assignment->requests.devices_count == 0)
        return;
    /* A model's load time is not known yet, so it gets the longest turn. `note_loaded` shortens
     * it. */
    const uint64_t turn_ms = yielding->settings.turn_ms != 0 ? yielding->settings.turn_ms
                             : yielding->is_model ? TURN_MS_MAX
                                                  : FIRST_TURN_MS << yielding->short_turns;
    pod->turn = (struct pod_turn){.started_boot_ms = ctx->view->now.boot_ms};
    assignment->turn = WIRE_TURN_HELD;
    assignment->turn_wall_ms = ctx->view->now.wall_ms;
    assignment->turn_end_wall_ms = ctx->view->now.wall_ms + min_u64(turn_ms, TURN_MS_MAX);
    assignment->short_turns = yielding->short_turns;
}

void turn_begin_early(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    if (pod->workload->yielding.is_model || assignment.requests.devices_count == 0)
        return;
    turn_begin(ctx, pod, &assignment);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

/* The end of the turn comes from another node's clock. If it is implausibly far in the future, that
 * clock is wrong, and the turn must not protect the pod indefinitely. One unsigned comparison
 * checks both bounds, because an end in the past wraps around to a large number. */
bool turn_is_running(const struct control_view *view, const struct wire_assignment *assignment)
{
    return assignment->turn_end_wall_ms - view->now.wall_ms - 1 < 2 * TURN_MS_MAX;
}

void turns_observe(struct control *control, const struct wire_assignment *assignment)
{
    struct control_workload *workload =
        assignment->short_turns > 0 ? workload_find(control, assignment->slot.workload_uid) : NULL;
    if (workload != NULL)
        workload->yielding.short_turns = (uint32_t)min_u64(
            max_u64(workload->yielding.short_turns, assignment->short_turns), SHORT_TURNS_MAX);
}

void turn_cut_short(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    if (!pod->workload->resumes ||
        ctx->view->now.wall_ms >= assignment.turn_end_wall_ms + SHORT_TURN_MS)
        return;
    assignment.short_turns++;
    turns_observe(ctx->control, &assignment);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

/* ---- A model that fails */

static bool has_crashed(const struct wire_container_status *container)
{
    return container->state == WIRE_CONTAINER_STATE_WAITING &&
           container->last_reason.size_bytes > 0;
}

static uint32_t count_crashes(const struct wire_assignment *assignment)
{
    uint32_t count = 0;
    for (size_t i = 0; i < assignment->containers_count; i++)
        count += assignment->containers[i].restarts + has_crashed(&assignment->containers[i]);
    return count;
}

bool turn_cannot_start(const struct wire_assignment *assignment)
{
    return bytes_equal_string(assignment->reason, "FailedMount") ||
           bytes_equal_string(assignment->reason, "ImagePullBackOff") ||
           bytes_have_prefix(assignment->reason, "ErrImage") ||
           bytes_have_prefix(assignment->reason, "CreateContainer");
}

/* Returns true if a model's pod should give up its devices because it does not work: it has crashed
 * repeatedly since it last served, or has not begun to serve in time. */
static bool has_failed(const struct control_pod *pod, const struct wire_assignment *assignment,
                       boot_ms_t now_boot_ms)
{
    const struct model_workload *spec = pod->workload->spec;
    const uint64_t seconds = spec != NULL ? spec->progress_deadline_seconds : 0;
    const uint64_t limit_ms = turn_cannot_start(assignment)
                                  ? TURN_MS_MIN
                                  : (seconds > 0 ? seconds : LOAD_S_DEFAULT) * 1000;
    return count_crashes(assignment) >= pod->turn.crashes_count + CRASHES_MAX ||
           (pod->turn.began_boot_ms == 0 && now_boot_ms >= pod->turn.started_boot_ms + limit_ms);
}

void turn_describe_failure(const struct wire_assignment *assignment, struct buf *text)
{
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        if (container->last_reason.size_bytes == 0)
            continue;
        buf_printf(text, "it crashes with exit code %" PRId64 " (%.*s)",
                   (int64_t)container->last_exit_code, BYTES_ARGS(container->last_reason));
        return;
    }
    if (turn_cannot_start(assignment) || assignment->files == WIRE_FILES_MISSING)
        buf_printf(text, "it cannot start (%.*s)", BYTES_ARGS(assignment->reason));
    else
        buf_append_text(text, "it was not ready within its progressDeadlineSeconds");
}

/* ---- A model that serves */

/* Returns one of a model's times: the user's setting if there is one, and otherwise a percentage of
 * the load time, between `ms_min` and TURN_MS_MAX. */
static uint64_t length_ms(const struct pod_turn *turn, uint32_t setting_ms, uint64_t percent,
                          uint64_t ms_min)
{
    return setting_ms != 0 ? setting_ms
                           : min_u64(max_u64(turn->load_ms * percent / 100, ms_min), TURN_MS_MAX);
}

static uint64_t turn_ms_of(const struct control_pod *pod)
{
    return length_ms(&pod->turn, pod->workload->yielding.settings.turn_ms, TURN_PERCENT,
                     TURN_MS_MIN);
}

/* Records that a model's pod began to serve at `began_boot_ms`, and computes its load time and the
 * end of its turn. If the pod was adopted after a restart of the agent, this agent has not seen it
 * load, so the load time comes from the times in its assignment. */
static void note_loaded(const struct reconcile_context *ctx, struct control_pod *pod,
                        struct wire_assignment *assignment, boot_ms_t began_boot_ms)
{
    const struct instant now = ctx->view->now;
    pod->turn.began_boot_ms = began_boot_ms;
    pod->turn.load_ms = now.boot_ms - pod->turn.started_boot_ms;
    if (assignment->adopted && assignment->ready_wall_ms > assignment->turn_wall_ms)
        pod->turn.load_ms = assignment->ready_wall_ms - assignment->turn_wall_ms;
    /* `turn_end_wall_ms` is when a model of higher priority may displace the pod. That model has
     * also been waiting while this one loaded, so the load time counts toward the limit. */
    const uint32_t setting_ms = pod->workload->yielding.settings.turn_ms;
    const uint64_t limit_ms = setting_ms != 0 ? setting_ms : TURN_MS_MAX;
    assignment->turn_end_wall_ms =
        now.wall_ms - (now.boot_ms - began_boot_ms) +
        min_u64(turn_ms_of(pod), limit_ms - min_u64(limit_ms, pod->turn.load_ms));
    /* The model works again, so let `models_follow` remove any backoff. */
    workload_schedule(ctx->control, pod->workload, now.boot_ms);
}

/* Returns the state of the turn of a model that has begun to serve. Sets `ret_since_boot_ms` to
 * when it was last used if it is idle, and otherwise to when it began to serve. */
static enum wire_turn turn_of(const struct control_pod *pod, boot_ms_t now_boot_ms,
                              boot_ms_t *ret_since_boot_ms)
{
    const struct pod_turn *turn = &pod->turn;
    const uint32_t setting_ms = pod->workload->yielding.settings.idle_ms;
    const boot_ms_t quiet_boot_ms = max_u64(turn->began_boot_ms, turn->used_boot_ms);
    /* A pod that has never been used is not idle before TURN_MS_MIN, so that the requests that woke
     * it have time to arrive. */
    const uint64_t idle_ms = max_u64(length_ms(turn, setting_ms, IDLE_PERCENT, IDLE_MS_MIN),
                                     turn->used_boot_ms == 0 ? TURN_MS_MIN : 0);
    if (now_boot_ms < quiet_boot_ms + idle_ms) {
        *ret_since_boot_ms = turn->began_boot_ms;
        return now_boot_ms < turn->began_boot_ms + turn_ms_of(pod) ? WIRE_TURN_HELD
                                                                   : WIRE_TURN_OVER;
    }
    *ret_since_boot_ms = quiet_boot_ms;
    return now_boot_ms < quiet_boot_ms + length_ms(turn, setting_ms, SPARE_PERCENT, SPARE_MS_MIN)
               ? WIRE_TURN_IDLE
               : WIRE_TURN_SPARE;
}

/* Converts a past wall-clock time to the boot clock. A time before the boot becomes 1, because 0
 * means that the event has not happened. */
static boot_ms_t past_boot_ms(struct instant now, wall_ms_t wall_ms)
{
    const uint64_t age_ms = wall_ms != 0 ? now.wall_ms - min_u64(wall_ms, now.wall_ms) : 0;
    return now.boot_ms - min_u64(age_ms, now.boot_ms - 1);
}

/* The new agent does not know what happened while none was running. A pod that serves may have had
 * requests in that time, so it counts as just used. A pod that is Ready but not listening may have
 * served before, so its time to load begins again, instead of having it fail at once. */
struct pod_turn turn_of_adopted(const struct wire_assignment *assignment, bool listens,
                                struct instant now)
{
    if (!assignment->ready)
        return (struct pod_turn){.started_boot_ms = past_boot_ms(now, assignment->turn_wall_ms)};
    return (struct pod_turn){.started_boot_ms = now.boot_ms,
                             .began_boot_ms =
                                 listens ? past_boot_ms(now, assignment->ready_wall_ms) : 0,
                             .used_boot_ms = listens ? now.boot_ms : 0};
}

void turn_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct pod_use *use)
{
    const struct instant now = ctx->view->now;
    const struct wire_assignment before = *pod_assignment(ctx, pod);
    struct wire_assignment assignment = before;
    struct pod_turn *turn = &pod->turn;
    boot_ms_t since_boot_ms = now.boot_ms;
    if (turn->started_boot_ms == 0) {
        const struct pod_turn adopted = turn_of_adopted(&assignment, use->listens, now);
        turn->started_boot_ms = adopted.started_boot_ms;
        turn->used_boot_ms = adopted.used_boot_ms;
        if (adopted.began_boot_ms != 0)
            note_loaded(ctx, pod, &assignment, adopted.began_boot_ms);
    }
    if (assignment.ready && use->listens) {
        turn->crashes_count = count_crashes(&assignment);
        if (turn->began_boot_ms == 0)
            note_loaded(ctx, pod, &assignment, now.boot_ms);
    }
    if (turn->began_boot_ms != 0 && use->is_busy)
        turn->used_boot_ms = now.boot_ms;
    if (has_failed(pod, &assignment, now.boot_ms))
        assignment.turn = WIRE_TURN_FAILED;
    else if (turn->began_boot_ms != 0)
        assignment.turn = turn_of(pod, now.boot_ms, &since_boot_ms);
    else
        assignment.turn = WIRE_TURN_HELD;
    if (assignment.turn == before.turn && assignment.turn_end_wall_ms == before.turn_end_wall_ms)
        return;
    assignment.turn_wall_ms = now.wall_ms - min_u64(now.boot_ms - since_boot_ms, now.wall_ms);
    (void)pod_publish(ctx, &assignment, NULL, 0);
}
