/* Yielding is preemption with other prices (proto/placement.md 10.1). An idle model is the cheapest
 * victim, and a busy one whose turn is over is the most expensive. */
#include "base/minmax.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/workloads.h"

/* A model does not displace a pod of lower priority that has started or run for less than this. */
#define OUTRANKED_TURN_MS 20000
/* INT32_MIN is for pods that are gone anyway. */
#define PRICE_IDLE (INT32_MIN + 1)

bool yielding_is_requested(const struct control_workload *workload)
{
    return workload->yielding.requested_wall_ms != 0 && !workload->yielding.has_pod;
}

bool yielding_is_unused(const struct control_workload *workload)
{
    const struct yielding *yielding = &workload->yielding;
    return yielding->is_model && !yielding->has_pod && yielding->requested_wall_ms == 0;
}

bool yielding_benefits(const struct control *control, const struct control_workload *workload)
{
    return yielding_is_requested(workload) ||
           (control->has_models && workload->has_devices && place_is_batch(workload->spec));
}

/* A time in the future wraps around, so a wrong clock protects no pod for long. */
static bool has_just_begun(const struct reconcile_context *ctx, const struct wire_assignment *pod)
{
    return ctx->view->now.wall_ms - max_u64(pod->created_wall_ms, pod->ready_wall_ms) <
           OUTRANKED_TURN_MS;
}

static int32_t price_of_model(const struct reconcile_context *ctx, struct yield_taker *taker,
                              const struct wire_assignment *pod, int32_t priority)
{
    enum wire_turn turn = pod->turn;
    const int32_t own = taker->priority.value;
    const bool outranks = taker->priority.preempts && priority < own;
    if (!taker->workload->yielding.is_model) {
        if (turn == WIRE_TURN_SPARE && (outranks || taker->benefits))
            return PRICE_IDLE;
        return outranks ? priority : INT32_MAX;
    }
    if (!outranks && !(taker->benefits && priority <= own))
        return INT32_MAX;
    if (turn == WIRE_TURN_IDLE || turn == WIRE_TURN_SPARE)
        return PRICE_IDLE;
    if (outranks && taker->benefits && !has_just_begun(ctx, pod))
        turn = WIRE_TURN_OVER;
    taker->has_met_turn = true;
    if (!taker->priority.preempts || own == INT32_MIN ||
        (turn != WIRE_TURN_OVER && !taker->is_patient))
        return INT32_MAX;
    return own - 1;
}

/* Returns true if a model must leave a pod of lower priority alone, which is not a model's. */
static bool is_spared(const struct reconcile_context *ctx, struct yield_taker *taker,
                      const struct control_workload *owner, const struct wire_assignment *pod)
{
    if (!owner->resumes)
        return owner->controller->runs_to_completion || owner->runs_once || owner->has_devices;
    /* A rank that only keeps a place for its gang has no work to lose. */
    const bool has_turn =
        has_just_begun(ctx, pod) && !(owner->is_gang && pod->state == WIRE_ASSIGNMENT_STATE_INTENT);
    taker->has_met_turn |= has_turn;
    return has_turn && !taker->is_patient;
}

void yielding_price(const struct reconcile_context *ctx, struct yield_taker *taker,
                    const struct control_workload *owner, const struct wire_assignment *pod,
                    struct place_occupant *occupant)
{
    if (owner->yielding.is_model && owner != taker->workload) {
        taker->has_met_model = true;
        occupant->priority = price_of_model(ctx, taker, pod, occupant->priority);
        occupant->turn_wall_ms = pod->turn_wall_ms;
    } else if (occupant->priority < taker->priority.value &&
               ((taker->benefits && !taker->priority.preempts) ||
                (taker->workload->yielding.is_model && is_spared(ctx, taker, owner, pod)))) {
        occupant->priority = INT32_MAX;
    }
}

bool yielding_must_wait(const struct reconcile_context *ctx,
                        const struct control_workload *workload)
{
    const wall_ms_t own_wall_ms =
        yielding_is_requested(workload) ? workload->yielding.requested_wall_ms : UINT64_MAX;
    for (const struct control_workload *other = unfinished_from(ctx->control, ""); other != NULL;
         other = unfinished_after(other))
        if (other->yielding.can_run_here &&
            ctx->view->now.boot_ms < other->yielding.precedes_until_boot_ms &&
            (other->priority != workload->priority
                 ? other->priority > workload->priority
                 : other->yielding.requested_wall_ms < own_wall_ms))
            return true;
    return false;
}
