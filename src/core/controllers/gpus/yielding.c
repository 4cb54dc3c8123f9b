/* Decides whether a waiting pod may displace a running one, and when. It implements the table in
 * proto/queue.md 6.
 *
 * As in Kubernetes, a pod can displace those of lower priority. In addition, a *model*, which is a
 * workload with devices that can scale to zero, yields its devices to the other models and Jobs of
 * its tenant when it is idle. It also yields to other models once its turn is over
 * (gpus/model_turns.h). The queue decides which waiting pod goes first, and scheduling/preemption.c
 * chooses among the possible victims. */
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/tenants.h"
#include "src/core/controllers/state/workloads.h"

bool yielding_benefits(const struct control *control, const struct control_workload *workload)
{
    return workload->yielding.requested_wall_ms != 0 ||
           (control->has_models && workload->has_devices && place_is_batch(workload->spec));
}

/* Returns true if the taker is a pod to which models yield, and `owner` belongs to the same
 * tenant. */
static bool shares_tenant(const struct control_view *view, const struct yield_taker *taker,
                          const struct control_workload *owner)
{
    return taker->benefits && keys_share_tenant(view->store, owner->key, taker->workload->key);
}

/* Returns true if the model `owner` may lend its devices to a taker that cannot simply preempt it.
 * If the model has the higher priority, it will take the devices back at its next request. It
 * therefore lends them only to a taker that tolerates that: another model, or a Job for which a
 * disruption is no failure. A pod that has failed cannot use its devices, and lends them to any
 * taker of its tenant. */
static bool lends(const struct control_view *view, const struct yield_taker *taker,
                  const struct control_workload *owner, const struct wire_assignment *pod,
                  int32_t priority)
{
    return shares_tenant(view, taker, owner) &&
           (priority <= taker->priority.value || taker->workload->yielding.is_model ||
            taker->workload->resumes || pod->turn == WIRE_TURN_FAILED);
}

/* Returns true for a Job's pod that cannot create its containers, for example because a Secret is
 * missing. It has done no work, so displacing it loses nothing. */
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
    /* Any client can wake a model by sending it a request, and could so displace other pods over
     * and over. A model must therefore wait for the end of its victim's turn, even if it has the
     * higher priority. Other pods need not. */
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
    /* Both are models, and the victim is loading or in use. It gets the highest price that is still
     * below the taker's priority, so that any other victim is preferred. */
    return (struct yield_terms){
        is_due || pod->turn == WIRE_TURN_OVER ? YIELD_NOW : YIELD_AFTER_TURN, own - 1};
}
