/* Decides what happens to the pods of a node that has become unreachable. There are two separate
 * questions. The first is whether a pod is *awaited*, which keeps its slot from being filled
 * (unreachable_nodes.h). The second is what the network *presumes* about it: whether Services may
 * still send it traffic, and whether NetworkPolicies still know its address (docs/adr/0309).
 *
 * Both are this node's own opinion, and are not replicated. Only a user's deletion of such a pod is
 * recorded for all nodes, so that the pod's node stops it if it returns. */
#include "src/core/controllers/failover/unreachable_nodes.h"

#include "base/assert.h"
#include "base/text.h"
#include "controllers/pod_objects.h"
#include "model/object/owner.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/jobs/gang.h"
#include "src/core/controllers/jobs/gang_attempts.h"
#include "src/core/controllers/jobs/run_once_permits.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"

/* ---- Pods that were deleted while their node was unreachable */

bool unreachable_was_deleted(const struct store *store, const struct control_workload *workload,
                             uint32_t ordinal, const uint8_t pod_uid[static 16])
{
    char uid[MODEL_UID_TEXT_BYTES];
    return string_equal(verdict_read(store, workload, ordinal)->pod,
                        model_uid_format(pod_uid, uid));
}

/* As in Kubernetes, a finished pod is deleted without its node. The record is the tombstone of its
 * Pod object, which hides the pod (`core_pod_is_deleted`) and makes its node remove it on return.
 * The assignment stays until then, so the pod still counts for its Job. */
static bool delete_finished(const struct reconcile_context *ctx,
                            const struct wire_assignment *assignment)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t mirror = BUF_INIT;
    const struct control_output *output = ctx->output;
    model_pod_key(assignment->workload_key, assignment->pod_name, key);
    if (store_is_deleted(ctx->view->store, key, assignment->pod_uid))
        return true;
    return store_raw_object(ctx->view->store, key) == NULL &&
           control_pod_mirror(ctx->control, ctx->view, assignment, &mirror) &&
           output->write_object(
               output->context,
               &(struct control_write){.key = key, .body = bytes_of_buf(&mirror)}) &&
           output->write_object(output->context, &(struct control_write){.key = key});
}

bool control_evict_unreachable(struct control *control, const struct control_view *view,
                               uint64_t node, const uint8_t pod_uid[static 16],
                               const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    const struct wire_assignment *assignment = store_assignment(view->store, node, pod_uid);
    struct control_workload *workload =
        assignment != NULL ? workload_find(control, assignment->slot.workload_uid) : NULL;
    char uid[MODEL_UID_TEXT_BYTES];
    if (assignment != NULL && !store_assignment_is_awaited(view->store, node, pod_uid))
        return delete_finished(&ctx, assignment);
    if (workload == NULL)
        return false;
    uint32_t ordinal = assignment->slot.ordinal;
    verdict_write(
        &ctx, workload, ordinal,
        json_pack("{s:s, s:s}", "result", "Deleted", "pod", model_uid_format(pod_uid, uid)));
    unreachable_reconcile(&ctx, workload);
    return unreachable_was_deleted(view->store, workload, ordinal, pod_uid);
}

static void stop_deleted(const struct reconcile_context *ctx,
                         const struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (!pod_is_stopping(pod) &&
            unreachable_was_deleted(ctx->view->store, workload, pod->ordinal, pod->uid))
            pod_disrupt(ctx, pod, "the pod was deleted");
    }
}

/* ---- Pods that wait for their node */

/* Returns true if the slot has another pod, on a reachable node, that has been started and is
 * neither stopping nor failed. Only pods of `template_hash` count, unless that is 0. */
static bool is_replaced(const struct store *store, const struct wire_slot slot,
                        uint64_t template_hash)
{
    STORE_BRIEFS_FOREACH (other, store, .slot = &slot)
        if (!other->awaited && other->state != WIRE_ASSIGNMENT_STATE_INTENT &&
            other->state != WIRE_ASSIGNMENT_STATE_STOPPING &&
            other->state != WIRE_ASSIGNMENT_STATE_FAILED &&
            (template_hash == 0 || other->template_hash == template_hash))
            return true;
    return false;
}

/* Returns true if the pod's Job has finished, or the attempt of its gang is over. */
static bool is_run_over(const struct control_view *view, const struct control_workload *workload,
                        const struct store_assignment_brief *pod)
{
    if (workload->run == NULL || workload->runs_once)
        return false;
    const struct gang_attempts *gang = &workload->run->progress.gang;
    return run_is_finished(workload) ||
           (workload->is_gang &&
            pod->attempt <= gang->begun - gang_is_running(gang, view->now.boot_ms));
}

/* Returns true if the pod's volume is now bound to another node, as it is after a failover. */
static bool has_volume_moved(const struct control_view *view, const struct model_workload *spec,
                             const struct store_assignment_brief *pod)
{
    struct volume_constraints place;
    volume_constraints(view, spec, pod->ordinal, &place);
    return place.node != 0 && place.node != pod->node;
}

/* Returns true if the pod would keep running if its node were reachable. */
static bool is_wanted(const struct control_view *view, const struct control_workload *workload,
                      const struct store_assignment_brief *pod)
{
    const struct controller *controller = workload->controller;
    const struct model_workload *spec = workload->spec;
    const bool is_planned = workload_plans_pod(workload, pod->ordinal, pod->template_hash);
    if (workload->deleted || pod->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
        is_replaced(view->store, workload_slot(workload, pod->ordinal),
                    is_planned ? pod->template_hash : 0) ||
        is_run_over(view, workload, pod) ||
        unreachable_was_deleted(view->store, workload, pod->ordinal, pod->pod_uid))
        return false;
    if (spec == NULL) /* Assume that the pod is wanted until the spec is decoded. */
        return true;
    const bool is_rolled = pod->template_hash != workload->template_hash &&
                           !controller->has_stable_names && !spec->strategy.recreate &&
                           !spec->paused && !is_planned;
    if (is_rolled || !workload_has_slot(workload, pod->ordinal) ||
        !controller_wants(controller, spec, pod->ordinal))
        return false;
    /* A pod follows its volume to the new node, unless it must not run a second time. */
    return workload->runs_once || !has_volume_moved(view, spec, pod);
}

static bool is_awaited(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct store_assignment_brief *pod)
{
    const boot_ms_t end_boot_ms = wait_end_of_pod(ctx->view, workload, pod, workload->on_silence);
    if (end_boot_ms == 0 || !is_wanted(ctx->view, workload, pod))
        return false;
    if (!workload->runs_once)
        return pod->state != WIRE_ASSIGNMENT_STATE_FAILED &&
               !workload_reached_or_schedule(ctx, workload, end_boot_ms);
    /* For a pod that runs at most once, all nodes must agree that it has failed. The wait therefore
     * does not end by this node's timer, but when some node writes a verdict
     * (jobs/run_once_permits.h). */
    return workload->toleration_s != 0 &&
           (workload->controller->standalone || pod->state != WIRE_ASSIGNMENT_STATE_FAILED) &&
           once_awaits(ctx->view, workload, pod->ordinal, pod->node);
}

static void update_wait(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct store_assignment_brief *pod)
{
    ASSERT(!workload->controller->per_node);
    const bool awaited = is_awaited(ctx, workload, pod);
    ctx->output->await_assignment(ctx->output->context, pod->node, pod->pod_uid, awaited);
    workload->awaits_node |= awaited;
}

/* The pods to decide about. Zeroed for all pods of a workload. */
struct scope {
    uint64_t lost_node;           /* The node that has just become unreachable. */
    const struct wire_slot *slot; /* One of its slots. */
};

/* Decides which pods of unreachable nodes keep their slots. */
static void update_awaited(const struct reconcile_context *ctx, struct control_workload *workload,
                           struct scope scope)
{
    /* A DaemonSet's pod belongs to its node and is not replaced elsewhere, so there is nothing to
     * wait for. */
    if (workload->controller->per_node)
        return;
    if (scope.slot == NULL)
        workload->awaits_node = false;
    /* The store lists an awaited pod among those that are not stale. Its wait may end here. */
    STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid, .slot = scope.slot)
        if (pod->awaited)
            update_wait(ctx, workload, pod);
    if (!workload->spec_valid)
        return;
    /* A wait that has ended begins again only if the node has returned and is lost once more. For
     * a pod that runs once, a replicated verdict decides instead. */
    STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid, .slot = scope.slot,
                          .is_stale = true)
        if (!pod->wait_ended || pod->node == scope.lost_node || workload->runs_once)
            update_wait(ctx, workload, pod);
}

/* ---- Pods that may still get traffic (docs/adr/0309) */

/* Returns true if a replacement has taken over the slot's traffic. A spare replica may run
 * alongside the unreachable pod, so it takes over only once it is Ready. Any other replacement must
 * be the only pod of its slot, so it takes over as soon as it starts. */
static bool is_relieved(const struct store *store, const struct control_workload *workload,
                        uint32_t ordinal)
{
    const struct wire_slot slot = workload_slot(workload, ordinal);
    if (workload->on_silence != SILENCE_START_SPARE)
        return is_replaced(store, slot, 0);
    STORE_BRIEFS_FOREACH (other, store, .slot = &slot)
        if (other->ready)
            return true;
    return false;
}

static bool may_serve(const struct control_view *view, const struct control_workload *workload,
                      const struct store_assignment_brief *pod)
{
    version_auto_t version = {.spec = NULL};
    struct volume_constraints place;
    if (!workload->controller->per_node && (!workload_has_slot(workload, pod->ordinal) ||
                                            is_relieved(view->store, workload, pod->ordinal)))
        return false;
    if (pod->state != WIRE_ASSIGNMENT_STATE_RUNNING || is_run_over(view, workload, pod) ||
        unreachable_was_deleted(view->store, workload, pod->ordinal, pod->pod_uid) ||
        !version_of_template(view, workload, pod->template_hash, &version))
        return false;
    /* If the pod's volume fails over, everything that the pod has written since its node fell
     * silent is discarded. Clients must not be sent to a pod whose acknowledged writes may be lost,
     * or whose volume is already elsewhere. */
    volume_constraints(view, version.spec, pod->ordinal, &place);
    return !place.fails_over && (place.node == 0 || place.node == pod->node);
}

static enum store_presumption presume(const struct reconcile_context *ctx,
                                      struct control_workload *workload,
                                      const struct store_assignment_brief *pod,
                                      enum store_presumption before)
{
    const boot_ms_t end_boot_ms = wait_end_of_pod(ctx->view, workload, pod, SILENCE_FAIL);
    if (before == STORE_PRESUMED_GONE || end_boot_ms == 0 || workload->deleted)
        return STORE_PRESUMED_GONE;
    if (before != STORE_PRESUMED_RUNNING && may_serve(ctx->view, workload, pod))
        return STORE_PRESUMED_SERVING;
    return workload_reached_or_schedule(ctx, workload, end_boot_ms) ? STORE_PRESUMED_GONE
                                                                    : STORE_PRESUMED_RUNNING;
}

/* Updates what the network presumes about the pods of unreachable nodes. While a node stays silent,
 * a presumption only moves from serving to running to gone. Otherwise a pod that is probably dead
 * would return to its Service whenever its replacement became unready. */
static void update_presumed(const struct reconcile_context *ctx, struct control_workload *workload,
                            struct scope scope)
{
    /* Visits the awaited pods, if there are any, and then the stale ones. */
    for (int is_stale = !workload->awaits_node; is_stale <= 1; is_stale++)
        STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid,
                              .slot = scope.slot, .is_stale = is_stale) {
            if (!is_stale && !pod->awaited)
                continue;
            const enum store_presumption before =
                pod->node == scope.lost_node ? STORE_PRESUMED_NOTHING : pod->presumption;
            const enum store_presumption presumption = presume(ctx, workload, pod, before);
            ASSERT(presumption >= before && presumption != STORE_PRESUMED_NOTHING);
            if (presumption != pod->presumption)
                ctx->output->presume(ctx->output->context, workload->uid, pod, presumption);
        }
}

/* ---- Entry points */

void unreachable_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (workload->awaits_node || workload->on_silence != SILENCE_START_SPARE ||
        profiles_have_toleration(workload))
        update_awaited(ctx, workload, (struct scope){.slot = NULL});
    update_presumed(ctx, workload, (struct scope){.slot = NULL});
    stop_deleted(ctx, workload);
}

struct loss {
    const struct reconcile_context *ctx;
    uint64_t node;
    const struct control_workload *previous; /* The store visits a workload's slots together. */
};

/* When many nodes fail at once, a scan of each affected workload for each node would block the
 * event loop. Only the lost slots are urgent, and reconciliation follows for the others. */
static void lose_slot(void *context, const uint8_t workload_uid[static 16], uint32_t ordinal)
{
    struct loss *loss = context;
    struct control_workload *workload = workload_find(loss->ctx->control, workload_uid);
    if (workload == NULL || workload->is_finished)
        return;
    /* Count the node's death now rather than when the wait ends, so that any backoff runs during
     * the wait instead of adding to it. */
    if (workload != loss->previous && workload->on_silence == SILENCE_RESTART)
        deaths_note(loss->ctx, workload);
    loss->previous = workload;
    const struct wire_slot slot = workload_slot(workload, ordinal);
    const struct scope scope = {.lost_node = loss->node, .slot = &slot};
    update_awaited(loss->ctx, workload, scope);
    update_presumed(loss->ctx, workload, scope);
}

void control_node_became_stale(struct control *control, const struct control_view *view,
                               uint64_t node, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct loss loss = {.ctx = &ctx, .node = node};
    store_each_workload_of_node(view->store, node, lose_slot, &loss);
}
