/* Reconciles one workload: compares the pods that it should have with those that it has, and acts
 * on the difference. Every node does this, and starts and stops only its own pods. Begin reading at
 * `reconcile_slots`.
 *
 * A rolling update and a failover take the same path. In an update, a step of the plan gives a slot
 * another template (rollouts/planner.c). In a failover, the plan stays the same, but the store
 * hides the assignments of the dead node (failover/unreachable_nodes.h). Either way, a slot lacks a
 * pod, and scheduling/placement.c finds a node for it. */
#include "src/core/controllers/reconcile/reconcile.h"
#include "base/assert.h"
#include "base/memory.h"
#include "model/object/finalizers.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/failover/unreachable_nodes.h"
#include "src/core/controllers/jobs/move_volume_to_job.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/mirror_objects.h"
#include "src/core/controllers/pods/pending_objects.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/pods/start_conditions.h"
#include "src/core/controllers/quotas/quota_wait.h"
#include "src/core/controllers/rollouts/planner.h"
#include "src/core/controllers/rollouts/revision_status.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* Stops local pods whose workload was deleted or scaled down. */
static void stop_unwanted(const struct reconcile_context *ctx,
                          const struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (workload->deleted)
            pod_stop(ctx, pod, "the workload was deleted");
        else if (workload->spec_valid && !workload_has_slot(workload, pod->ordinal))
            pod_stop(ctx, pod,
                     workload->spec->terminating ? "the workload was deleted"
                                                 : "the workload was scaled down");
    }
}

/* Delay that batches a Job's progress updates. Completion is written at once, because the next
 * pipeline step waits for it. */
#define PROGRESS_DELAY_MS 200
/* Longer than any change waits for its reconciliation. */
#define STEADY_MS_MIN 1000
/* Cost of visiting one slot, as the number of bytes that could be decoded in the same time. */
#define SLOT_BYTES 16
/* Matching one workload's affinity rules costs `attempt_bytes` divided by this. */
#define RULES_SHARE 2

/* ---- Demand */

bool workload_awaits_predecessor(const struct reconcile_context *ctx,
                                 const struct control_workload *workload)
{
    return workload->controller->has_stable_names &&
           workload_predecessor_holder(ctx->control, ctx->view, workload) != 0;
}

/* Decides what happens to a DaemonSet's pod on this node, which is no longer eligible. A label
 * mismatch or a NoExecute taint stops the pod; other taints do so only in a rolling update, as in
 * Kubernetes. */
static void withdraw_daemon(const struct reconcile_context *ctx, const struct model_workload *spec,
                            struct slot_action *action)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    action->waits = true;
    if (self == NULL)
        return;
    const enum place_verdict verdict = place_eligible(spec, self->record);
    if ((verdict != PLACE_CORDONED && verdict != PLACE_TAINT) ||
        !place_matches_node(spec, self->record) || place_evicts(spec, self->record))
        action->stop = "the node no longer matches the workload";
}

/* Keeps the controller from recreating pods of a template that a completed rollout has replaced.
 *
 * This node may have seen a rollout finish that no coordinator has recorded, for example in the
 * minority of a partition. After the next edit, the recorded plan then still has slots for the
 * template from before that rollout. Pods of that template may keep running, but must not start
 * again, because the newer pods may have converted the data. */
static void forbid_superseded(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              const struct workload_view *view, struct slot_action *actions)
{
    if (workload->completed_template == view->plan->stable_template ||
        workload->completed_generation <= view->plan->stable_generation)
        return;
    for (uint32_t i = 0; i < view->slots_count; i++) {
        const uint64_t old = actions[i].old_template;
        if (old != 0 && old != workload->completed_template &&
            retention_find(ctx->view->store, workload, 0, old).generation <
                workload->completed_generation)
            actions[i].recreates_old = false;
    }
}

/* Returns the controller's actions, without those that have to wait. Free them with `mem_free`. */
static struct slot_action *decide(const struct reconcile_context *ctx,
                                  struct control_workload *workload, struct workload_view *view,
                                  const struct effective_plan *effective)
{
    boot_ms_t next_boot_ms;
    view->plan = &effective->plan;
    slots_show_templates(ctx, workload, view);
    struct slot_action *actions = controller_actions(workload->controller, view, &next_boot_ms);
    if (workload->controller->chooses_slots && workload->controller->keeps_templates)
        forbid_superseded(ctx, workload, view, actions);
    slots_note_history(workload, view, actions);
    workload_schedule(ctx->control, workload, next_boot_ms);
    if (view->first == view->slots_count && view->nodes != NULL)
        withdraw_daemon(ctx, view->spec, &actions[view->first]);
    if (workload->runs_once)
        once_restrict_actions(ctx, workload, view->slots, actions);
    /* While the plan still has more replicas than are wanted, a missing pod may be one that a
     * scale-down has stopped, and the new plan has yet to arrive. It must not be replaced. */
    const bool awaits_scale_down =
        effective->plan.replicas > effective->replicas && view->pods.active >= view->spec->replicas;
    const bool waits =
        awaits_scale_down || workload->hold != MODEL_HOLD_NONE || workload->has_ended ||
        workload_awaits_predecessor(ctx, workload) ||
        !workload_reached_or_schedule(ctx, workload, wait_end_of_unseen(ctx->view, workload));
    for (uint32_t i = 0; i < view->slots_count; i++) {
        actions[i].waits |= waits;
        actions[i].keeps_pods |= effective->is_ahead;
    }
    admission_restrict(ctx, workload, view->slots + view->first, actions + view->first);
    return actions;
}

/* ---- One reconciliation */

static void note_healing(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (!ctx->view->may_heal)
        workload->heal_since_boot_ms = BOOT_MS_NEVER;
    else if (workload->heal_since_boot_ms == BOOT_MS_NEVER)
        workload->heal_since_boot_ms = ctx->view->now.boot_ms;
}

/* Returns true if every wanted slot has exactly one current pod. Always false for per-node
 * workloads, which depend on node labels. */
static bool is_settled(const struct control_workload *workload,
                       const struct slot_assignments *assignments)
{
    if (workload->controller->per_node || workload->overdue.since_boot_ms != 0 ||
        workload->awaits_node)
        return false;
    if (workload->is_gang && run_is_finished(workload))
        return true; /* Its finished pods hold no slots. */
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        bool vacant = assignments[i].scaled_down ||
                      (assignments[i].count == 0 &&
                       (assignments[i].exit != SLOT_EXIT_NONE ||
                        !controller_wants(workload->controller, workload->spec, i)));
        if (!vacant &&
            (assignments[i].count != 1 || !assignments[i].current || assignments[i].best.moves))
            return false;
    }
    return true;
}

/* Schedules the object controllers that record a Job's progress and a rollout's completion. */
static void schedule_progress_update(const struct reconcile_context *ctx,
                                     struct control_workload *workload,
                                     const struct workload_view *view)
{
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    bool complete = rollout_complete(view);
    if (workload->controller->runs_to_completion && view->progress.result[0] == '\0')
        tasks_schedule(ctx->control, workload->key,
                       now_boot_ms +
                           (workload->controller->is_finished(view) ? 0 : PROGRESS_DELAY_MS));
    else if (view->adopted.any || (complete && !workload->complete))
        tasks_schedule(ctx->control, workload->key, now_boot_ms + PROGRESS_DELAY_MS);
    workload->complete = complete;
    if (complete && view->pods.active > 0) {
        workload->completed_generation = workload->generation;
        workload->completed_template = workload->template_hash;
    }
}

/* Marks a workload as steady and records its Ready count, if its rollout is complete and nothing is
 * pending. Any change schedules another reconciliation, which clears the mark. A workload that is
 * due again soon is skipped, because this reconciliation may have changed something. */
static void note_steady(const struct reconcile_context *ctx, struct control_workload *workload,
                        struct workload_view *view)
{
    if (workload->due_boot_ms <= ctx->view->now.boot_ms + STEADY_MS_MIN || !workload->settled ||
        !workload->complete || view->adopted.any || view->pods.completed > 0 ||
        !model_kind_info(workload->controller->kind)->scalable)
        return;
    rollout_show(ctx->view, workload, view);
    if (view->rollout.failure == NULL)
        workload_set_steady(workload, view->pods.ready);
}

/* Builds the view of the workload's pods. It first applies the results of finished pods, which can
 * end a gang's attempt and stop its other pods. */
static void observe_pods(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct workload_view *ret_view)
{
    run_refresh(ctx->view, workload);
    if (workload->is_gang && workload->awaits_node) { /* The attempt may have just ended. */
        unreachable_reconcile(ctx, workload);
        run_refresh(ctx->view, workload);
    }
    if (workload->runs_once)
        once_reconcile(ctx, workload);
    workload_view_init(ctx->control, ctx->view, workload, workload->spec, ret_view);
    if (ranks_stop_ended(ctx, workload, ret_view)) {
        workload_view_fini(ret_view);
        run_refresh(ctx->view, workload);
        workload_view_init(ctx->control, ctx->view, workload, workload->spec, ret_view);
    }
    workload->nodes_count = workload->controller->per_node ? ret_view->slots_count : 0;
    if (ret_view->occupancy != workload->occupancy)
        affinity_notify_dependents(ctx, workload);
    workload->occupancy = ret_view->occupancy;
    workload_schedule(ctx->control, workload, ret_view->changes_boot_ms);
    /* The view has a spare slot, for a per-node workload's pod on a node that should have none. */
    ASSERT(ret_view->first + workload->slots_count <= ret_view->slots_count + 1);
}

/* Takes the steps that proto/placement.md lists in its introduction. */
static void reconcile_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                            struct effective_plan *effective)
{
    const struct controller *controller = workload->controller;
    struct workload_view view;
    candidates_auto_t candidates = {.found = false};
    ASSERT(workload->spec_valid && workload->spec != NULL && !workload->deleted);

    /* Which pods exist? */
    observe_pods(ctx, workload, &view);
    const struct slot_assignments *slots = view.slots + view.first;
    pods_check_affinity(ctx, workload, &view, &candidates);
    schedule_progress_update(ctx, workload, &view);

    /* Which should exist? A new step of the plan takes effect in the next reconciliation. */
    if (controller->chooses_slots && controller->keeps_templates)
        plan_keep_updated(effective, &view);
    planner_run(ctx, workload, &view, effective);
    MEM_AUTO struct slot_action *all_actions = decide(ctx, workload, &view, effective);
    const struct slot_action *actions = all_actions + view.first;
    demand_update(ctx, workload, slots, actions);
    queue_update(ctx, workload, &view, &candidates);

    /* Stop and start the local pods. */
    surplus_stop(ctx, workload, slots, actions);
    evictions_reconcile(ctx, workload, slots, actions);
    pods_start_due(ctx, workload, &view);
    /* A workload with Pending pods is not settled: a change of the membership can give it another
     * coordinator, so it must be reconciled after one. */
    workload_set_settled(
        workload, (workload->runs_once ? workload->once.has_ended : is_settled(workload, slots)) &&
                      pending_from(ctx->control, workload->uid, 0) == NULL);

    /* Find nodes for the missing pods. */
    pending_reconcile(ctx, workload, &candidates, slots, actions);
    for (uint32_t i = 0; i < workload->slots_count && !controller->per_node; i++)
        rejection_move(ctx, workload, &candidates, &slots[i]);
    placement_run(ctx, workload, &candidates, slots);
    quota_reclaim(ctx, workload);
    if (job_volumes_attract(ctx, workload, &candidates))
        workload->awaits_capacity = true;
    respread_check(ctx, workload);

    note_steady(ctx, workload, &view);
    ctx->control->run_bytes += candidates_cost_bytes(&candidates);
    workload_view_fini(&view);
}

/* Returns the cost of one reconciliation; see RUN_BYTES_MAX. It visits every slot, and may compare
 * the workload with the required affinity rules of all others. */
static size_t reconcile_cost_bytes(const struct control *control,
                                   const struct control_workload *workload)
{
    const struct control_workload *other = NULL;
    size_t bytes = (size_t)workload->slots_count * SLOT_BYTES;
    TAILQ_FOREACH (other, &control->with_rules, with_rules)
        bytes += other->attempt_bytes / RULES_SHARE;
    return bytes;
}

/* Returns true if the workload is a finished Job, or the mirror of a finished pod (see
 * `workload_set_finished`). A mirror whose node is unreachable does not count, because the
 * membership still decides who deletes it and when. */
static bool has_finished(const struct reconcile_context *ctx,
                         const struct control_workload *workload)
{
    const struct store *store = ctx->view->store;
    if (!workload->spec_valid || workload->terminating || workload->pending != NULL)
        return false;
    if (!workload->is_mirror)
        return run_is_finished(workload) && workload_holder(ctx->view, workload) == 0 &&
               pending_from(ctx->control, workload->uid, 0) == NULL;
    const struct store_object *object = workload_object(store, workload);
    const struct wire_assignment *pod = store_assignment_of_pod(store, workload->uid);
    return object != NULL && pod != NULL && member_of(ctx->view, pod->node) != NULL &&
           state_is_finished(pod->state) && !model_deletion_of(object->body).has_finalizers;
}

void workload_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    /* The mirror of a Pending pod counts as settled, because the workload that owns the pod finds a
     * node for it. */
    workload_set_settled(workload, workload->pending != NULL);
    ASSERT(workload->due_boot_ms == BOOT_MS_NEVER && !workload->is_steady);
    workload->awaits_capacity = false;
    workload_note_reconciled(ctx->control, workload);
    workload_refresh(ctx, workload);
    models_follow(ctx, workload);
    affinity_refresh(ctx, workload);
    note_healing(ctx, workload);
    mirrors_reconcile(ctx, workload);
    bool has_slots = !workload->is_mirror && !workload->orphans;
    effective_plan_auto_t effective = {.replicas = 0};
    if (has_slots && workload->spec_valid)
        effective = workload_update_slots(ctx, workload);
    unreachable_reconcile(ctx, workload);
    if (has_slots)
        stop_unwanted(ctx, workload);
    workload_end_drains(ctx, workload);
    failed_pods_clean_up(ctx, workload);
    readiness_reconcile(ctx, workload);
    if (!workload->deleted && workload->spec_valid && has_slots) {
        reconcile_slots(ctx, workload, &effective);
        admission_sweep(ctx, workload);
    } else {
        queue_leave(ctx, workload);
    }
    if (workload->orphans)
        pending_release(ctx, workload);
    workload_note_awaiting(ctx->control, workload);
    retention_reconcile(ctx, workload);
    adopted_wake_parent(ctx, workload);
    ctx->control->run_bytes += reconcile_cost_bytes(ctx->control, workload);
    leases_reconcile(ctx, workload);
    workload_set_finished(ctx->control, workload, has_finished(ctx, workload));
    workload_set_settled(workload, workload->settled || workload->is_finished);
    profiles_note_rules(ctx->control, workload);
    workload_release_spec(ctx->control, workload);
}
