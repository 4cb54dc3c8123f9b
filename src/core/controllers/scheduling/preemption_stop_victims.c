/* Stops the victims of a pod that this node has admitted by preemption, and waits until they are
 * gone. These are steps 3 and 4 of preemption.c. */
#include "base/assert.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/scheduling/preemption_victims.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* Polling interval while the victims terminate. */
#define POLL_MS 100
/* If a preempted pod is still running this long after its grace period, another node is tried. */
#define OVERTIME_MS 30000

/* Stops a victim. A model's pod is marked as having yielded, so that the model is scaled down
 * instead of replacing it. A Job that a model displaces may earn a longer turn. */
static void displace(const struct preemptor *preemptor, struct control_pod *pod, const char *reason)
{
    ASSERT(!pod_is_stopping(pod) && !pod_is_finished(pod));
    const struct reconcile_context *ctx = preemptor->ctx;
    if (pod->workload->yielding.is_model) {
        pod->turn.has_yielded = pod->workload->yielding.has_yielded = true;
        pod_evict(ctx, pod, DISRUPTION_PREEMPTION, "yielded its devices to another workload");
        return;
    }
    if (preemptor->workload->yielding.is_model)
        turn_cut_short(ctx, pod);
    pod_expel(ctx, pod, DISRUPTION_PREEMPTION, reason);
}

/* Chooses the victims among this node's current pods, and stops them. Returns false, and stops
 * nothing, if no choice of victims makes room now. */
static bool stop_victims(struct preemptor *preemptor, const struct control_member *self)
{
    /* Pods are stopped only by their own node, and only for a pod that already has its slot. */
    const struct reconcile_context *ctx = preemptor->ctx;
    ASSERT(self->node == ctx->control->config.node && preemptor->pod_uid != NULL);
    struct place_cost price;
    buf_auto_t reason = BUF_INIT;
    if (!preemptor_choose_victims(preemptor, self, &price))
        return false;
    buf_printf(&reason, "preempted by %s, which has a higher priority", preemptor->workload->key);
    for (size_t i = 0; i < preemptor->count; i++) {
        const struct place_occupant *occupant = &preemptor->occupants[i];
        ASSERT(!is_preemptor(preemptor, occupant->pod_uid));
        ASSERT(!occupant->is_victim || occupant->priority != INT32_MAX); /* That exempts a pod. */
        struct control_pod *victim =
            occupant->is_victim ? pod_find(ctx->control, occupant->pod_uid) : NULL;
        if (victim != NULL && pod_is_finished(victim))
            pod_release_kept(ctx, victim);
        else if (victim != NULL && !pod_is_stopping(victim))
            displace(preemptor, victim, buf_text(&reason));
    }
    return true;
}

/* Returns true if nothing on this node is in the pod's way. Otherwise stops the victims, unless
 * that was done before. */
static bool clear_node(const struct reconcile_context *ctx, struct control_pod *pod)
{
    ASSERT(pod->preempts && pod->state == POD_ASSIGNED);
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    const bool fits = place_allocator_is_clear(&ctx->control->allocator, pod->uid);
    version_auto_t version = {.spec = NULL};
    if ((!fits && pod->has_victims) || self == NULL || assignment == NULL ||
        !version_of(ctx->view, pod->workload, assignment, &version))
        return fits;
    preemptor_auto_t preemptor =
        preemptor_of(ctx, pod->workload, version.spec, pod->ordinal, pod->uid);
    if (fits && mark_obstacles(&preemptor, self) == OBSTACLE_NONE)
        return true;
    if (!pod->has_victims && stop_victims(&preemptor, self)) {
        pod->has_victims = true;
        pod->preempts_until_boot_ms = 0;
        turn_begin_early(ctx, pod);
    } else if (!pod->has_victims &&
               (pod->workload->yielding.is_model || preemptor.obstacle.time == YIELD_WHEN_IDLE)) {
        /* The assignment counted on pods that no longer yield: the model is in use again, or no
         * request waits for the preemptor any longer. Expire the wait, so that the caller gives up
         * the slot. */
        pod->preempts_until_boot_ms = ctx->view->now.boot_ms;
    }
    return false;
}

void preempt_victims(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct control_workload *workload = pod->workload;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (!pod->preempts || clear_node(ctx, pod)) {
        pod->preempts = false;
        return;
    }
    /* Requests are waiting for a model, so wake it as soon as a victim frees its resources. */
    workload->awaits_capacity |= workload->yielding.is_model;
    /* The deadline allows for the longest grace period of all stopping pods, not only of this pod's
     * victims. It may also need the resources of pods that were stopping before, such as the
     * victims of another pod of its workload. */
    if (pod->preempts_until_boot_ms == 0)
        pod->preempts_until_boot_ms = now_boot_ms + pods_stopping_grace_ms(ctx) + OVERTIME_MS;
    if (now_boot_ms < pod->preempts_until_boot_ms)
        workload_schedule(ctx->control, workload, now_boot_ms + POLL_MS);
    else
        pod_stop(ctx, pod, "the preempted pods did not terminate in time");
}
