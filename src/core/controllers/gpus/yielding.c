/* Decides whether a waiting pod may displace a running one, and when (proto/queue.md 6). Beyond
 * priorities, a model that can scale to zero yields its GPUs when it is idle or its turn is over.
 * The queue decides which waiting pod goes first, and scheduling/preemption.c chooses among the
 * victims. */
#include "src/core/controllers/gpus/turns.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/tenants.h"
#include "src/core/controllers/state/workloads.h"

bool yielding_benefits(const struct control *control, const struct control_workload *workload)
{
    return workload->yielding.requested_wall_ms != 0 ||
           (control->has_models && workload->has_devices && place_is_batch(workload->spec));
}

static bool shares_tenant(const struct control_view *view, const struct yield_taker *taker,
                          const struct control_workload *owner)
{
    return taker->benefits && keys_share_tenant(view->store, owner->key, taker->workload->key);
}

/* Returns true if the model `owner` may lend its devices to `taker`. A taker of lower priority must
 * tolerate being displaced again, as every model does, unless the pod has failed and cannot use
 * the devices. */
static bool lends(const struct control_view *view, const struct yield_taker *taker,
                  const struct control_workload *owner, const struct wire_assignment *pod,
                  int32_t priority)
{
    return shares_tenant(view, taker, owner) &&
           (priority <= taker->priority.value || taker->workload->yielding.is_model ||
            taker->workload->resumes || pod->turn == WIRE_TURN_FAILED);
}

/* A Job that has run no container, such as for lack of a Secret, has no work to lose. */
static bool is_stuck(const struct control_workload *owner, const struct wire_assignment *pod)
{
    return pod->containers_count == 0 && turn_cannot_start(pod) &&
           owner->controller->runs_to_completion;
}

struct yield_terms yielding_terms(const struct control_view *view, const struct yield_taker *taker,
                                  const struct control_workload *owner,
                                  const struct wire_assignment *pod, int32_t priority)
{
    const int32_t own = taker->priority.value;
    const bool outranks = taker->priority.preempts && priority < own;
    /* Any client can start a model, so only a model has to respect turns. */
    const bool takes_turns = taker->workload->yielding.is_model;
    const bool is_due = outranks && !(takes_turns && turn_is_running(view, pod));
    if (takes_turns && priority <= own && is_stuck(owner, pod) && shares_tenant(view, taker, owner))
        return (struct yield_terms){YIELD_NOW, YIELD_PRICE_IDLE};
    if (!owner->yielding.is_model || owner == taker->workload)
        return (struct yield_terms){is_due     ? YIELD_NOW
                                    : outranks ? YIELD_AFTER_TURN
                                               : YIELD_NEVER,
                                    priority};
    if (!outranks && !lends(view, taker, owner, pod, priority))
        return (struct yield_terms){YIELD_NEVER, priority};
    if (pod->turn >= (takes_turns ? WIRE_TURN_IDLE : WIRE_TURN_SPARE))
        return (struct yield_terms){YIELD_NOW, YIELD_PRICE_IDLE};
    if (!takes_turns && outranks)
        return (struct yield_terms){YIELD_NOW, priority};
    if (!takes_turns || !taker->priority.preempts || priority > own || own == INT32_MIN)
        return (struct yield_terms){YIELD_WHEN_IDLE, YIELD_PRICE_IDLE};
    /* A model that is in use is the most expensive victim. */
    return (struct yield_terms){
        is_due || pod->turn == WIRE_TURN_OVER ? YIELD_NOW : YIELD_AFTER_TURN, own - 1};
}
