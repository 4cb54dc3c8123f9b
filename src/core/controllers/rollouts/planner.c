/* Computes the next step of a workload's plan, and records it (proto/placement.md 5).
 *
 * Every node computes the step, but only the workload's coordinator writes it at once. That node is
 * no leader: all that it knows is in the record, so its successor (`object_rank`) continues when it
 * dies, and each side of a partition has a coordinator of its own.
 *
 * For a Deployment, rollouts/rolling_update.c decides how many slots each template gets. This file
 * decides which ones. The replacement of a lost pod needs no step. */
#include "src/core/controllers/rollouts/planner.h"

#include "base/assert.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/rollouts/rolling_update.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "store/count.h"

/* A coordinator can be alive but unable to write, for example because its clock is wrong. Each of
 * its successors then steps in this much later than the previous one. */
#define TAKEOVER_MS 5000
/* Each step is delayed by 1 ms for every this many slots. The plan of a large workload is large
 * too, and is sent to every node, so it is better to take fewer steps that each cover many pods. */
#define SLOTS_PER_DELAY_MS 10
/* The most adopted Pods that one step deletes. A later step ranks the remaining ones again. */
#define DELETIONS_MAX 128

/* ---- Deployments */

static uint32_t count_available(const struct workload_view *view, const struct replica_plan *plan,
                                uint32_t index)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->slots_count; i++) {
        bool is_available = false;
        for (const struct pod_info *pod = view->slots[i].pods; pod != NULL; pod = pod->next)
            is_available |= pod->template_hash == plan->templates[index] &&
                            (pod->available || state_is_finished(pod->state));
        count += is_available && plan_has(plan, index, i);
    }
    return count;
}

/* The slots that a growing template takes, in order. It takes the first two kinds only while the
 * workload uses fewer slots than it has replicas. */
enum opening {
    OPENING_VACATED,     /* Another template has just lost it, so the new pod replaces that one. */
    OPENING_FREE,        /* It is unused. */
    OPENING_UNAVAILABLE, /* The pod is a surge, beside one that is unavailable. */
    OPENING_SHARED,      /* The pod is a surge, beside any other. */
    OPENING_NONE,
};

static enum opening opening_of(const struct workload_view *view, const struct replica_plan *plan,
                               uint32_t ordinal)
{
    const bool is_in_view = ordinal < view->slots_count && !view->slots[ordinal].scaled_down;
    if (plan_slot_size(plan, ordinal) == 0)
        return is_in_view ? OPENING_VACATED : OPENING_FREE;
    if (plan_slot_size(plan, ordinal) == 1)
        return is_in_view && !view->slots[ordinal].available ? OPENING_UNAVAILABLE : OPENING_SHARED;
    return OPENING_NONE;
}

static void grow_template(const struct workload_view *view, struct replica_plan *plan,
                          uint32_t index, uint32_t count)
{
    uint32_t has = plan_count(plan, index), used = plan_slots_used(plan);
    ASSERT(has < count);
    const uint32_t end = (uint32_t)min_u64(max_u64(plan->slots_count, plan->replicas), SLOTS_MAX);
    for (enum opening opening = OPENING_VACATED; opening < OPENING_NONE; opening++)
        for (uint32_t i = 0; i < end && has < count; i++) {
            if (plan_has(plan, index, i) || opening_of(view, plan, i) != opening ||
                (opening <= OPENING_FREE && used >= plan->replicas))
                continue;
            used += plan_slot_size(plan, i) == 0;
            has++;
            plan_set(plan, index, i, true);
        }
    plan_fill(plan, index, count);
}

/* Limits maxSurge to the replica count in a namespace with a ResourceQuota. A quota is charged only
 * for the replicas, but a paused rollout can stay at `replicas + maxSurge` pods. */
static uint32_t limit_surge(const struct store *store, const struct model_workload *spec,
                            uint32_t surge)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *quotas = model_key_prefix(&model_kind_resourcequota, spec->namespace_name, text);
    return surge > spec->replicas && store_count_objects(store, quotas, 1) > 0 ? spec->replicas
                                                                               : surge;
}

static struct deployment deployment_of(const struct reconcile_context *ctx,
                                       const struct control_workload *workload,
                                       const struct workload_view *view,
                                       const struct replica_plan *plan, uint32_t replicas)
{
    struct deployment deployment = {.replicas = replicas,
                                    .paused = view->spec->paused,
                                    .recreate = view->spec->strategy.recreate,
                                    .previous_replicas = plan->replicas,
                                    .previous_pods_max = plan->pods_max,
                                    .sets_count = plan->templates_count,
                                    .current = plan_find(plan, workload->template_hash)};
    model_strategy_resolve(&view->spec->strategy, view->spec->replicas, &deployment.max_surge,
                           &deployment.max_unavailable);
    deployment.max_surge = limit_surge(ctx->view->store, view->spec, deployment.max_surge);
    deployment.stable = deployment.current;
    /* Only scaling makes an old template grow, and `template_may_grow` is expensive. */
    const bool scales = deployment.paused || replicas != plan->replicas;
    for (uint32_t i = 0; i < plan->templates_count; i++) {
        struct replica_set *set = &deployment.sets[i];
        set->replicas = plan_count(plan, i);
        set->available = set->replicas > 0 ? count_available(view, plan, i) : 0;
        if (plan->templates[i] == plan->stable_template)
            deployment.stable = i;
        set->may_grow =
            i == deployment.current || (scales && (set->replicas > 0 || i == deployment.stable) &&
                                        template_may_grow(ctx, workload, plan->templates[i]));
    }
    return deployment;
}

static void plan_deployment(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct workload_view *view, uint32_t replicas,
                            struct replica_plan *plan)
{
    (void)plan_ensure(plan, workload->template_hash);
    struct deployment deployment = deployment_of(ctx, workload, view, plan, replicas);
    deployment_sync(&deployment);
    plan->replicas = replicas;
    plan->pods_max = replicas + deployment.max_surge;
    for (uint32_t i = 0; i < plan->templates_count; i++)
        if (deployment.sets[i].replicas < plan_count(plan, i))
            scale_down(ctx, workload, plan, i, deployment.sets[i].replicas, NULL);
    for (uint32_t i = 0; i < plan->templates_count; i++)
        if (deployment.sets[i].replicas > plan_count(plan, i))
            grow_template(view, plan, i, deployment.sets[i].replicas);
    /* A template has fewer slots than it should only if all ordinals are in use. */
    for (uint32_t i = 0; i < plan->templates_count; i++)
        ASSERT(plan_count(plan, i) <= deployment.sets[i].replicas);
}

/* ---- Other workloads */

/* Returns a new array with the keys of the adopted Pods that have to give way. */
static json_t *plan_replica_set(const struct reconcile_context *ctx,
                                const struct control_workload *workload, uint32_t replicas,
                                struct replica_plan *plan)
{
    const uint32_t index = plan_ensure(plan, PLAN_ANY_TEMPLATE);
    json_t *adopted = scale_down_adopted_pods(ctx, workload);
    const uint32_t total =
        (uint32_t)min_u64(replicas + json_array_size(adopted), workload->spec->replicas);
    if (plan_count(plan, index) + json_array_size(adopted) > total)
        scale_down(ctx, workload, plan, index, total, adopted);
    else
        json_array_clear(adopted);
    plan_fill(plan, index, replicas);
    plan->replicas = plan->pods_max = plan_count(plan, index);
    return adopted;
}

/* Makes the current template the stable one if its rollout has finished. No pod is created from an
 * earlier template after that. */
static void note_finished_rollout(const struct control_workload *workload,
                                  const struct workload_view *view, struct replica_plan *plan)
{
    bool is_finished = rollout_complete(view) && !view->spec->paused;
    for (uint32_t i = 0; i < view->slots_count; i++) /* Ignore the slots of surplus pods. */
        is_finished &= view->slots[i].updated || view->slots[i].scaled_down ||
                       !controller_wants(workload->controller, view->spec, i);
    if (is_finished && plan->stable_template != workload->template_hash) {
        plan->stable_template = workload->template_hash;
        plan->stable_generation = max_u64(plan->stable_generation, workload->generation);
    }
}

/* ---- Recording a step */

/* Returns true if the plan must be written. A workload gets its first record when its template
 * changes or it is scaled down. A record for a later version of the workload than this node has
 * (`is_ahead`) is replaced too, because that version may have been lost. */
static bool needs_record(const struct control_workload *workload,
                         const struct effective_plan *effective, const struct replica_plan *next)
{
    if (workload->recorded != NULL)
        return effective->is_overwritten || effective->is_ahead ||
               !plan_equal(next, &workload->recorded->plan);
    return effective->plan.stable_template != workload->template_hash ||
           plan_slots_used(next) != plan_slots_used(&effective->plan);
}

/* Returns true if this node may write the plan. A node that was stalled, partitioned or restarted
 * may lack steps that other nodes have recorded in the meantime. No timer is needed, because
 * catching up schedules the workload again. */
static bool has_caught_up(const struct control_view *view)
{
    return view->may_heal && !view->is_returning;
}

/* Returns how many nodes have the chance to write before this one. */
static uint32_t turns_to_wait(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              const struct effective_plan *effective)
{
    /* The author of a plan that was overwritten restores it first. */
    const bool restores =
        effective->is_overwritten && workload->recorded->written.node == ctx->control->config.node;
    const uint32_t rank =
        restores ? 0 : object_rank(ctx, workload_object(ctx->view->store, workload));
    /* If the plan was made for a version of the workload that this node lacks, wait one more turn
     * for that version to arrive before replacing the plan. */
    return effective->is_ahead ? rank + 1 : rank;
}

static void record_step(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct replica_plan *next, const json_t *surplus_keys)
{
    ASSERT(has_caught_up(ctx->view));
    ASSERT(workload->recorded == NULL ||
           (next->step > workload->recorded->plan.step &&
            next->stable_generation >= workload->recorded->plan.stable_generation));
    const struct store_object *before =
        progress_read(ctx->view->store, workload, PROGRESS_OF_WORKLOAD);
    const uint64_t before_hlc = before != NULL ? before->version.hlc : 0;
    progress_write(ctx, workload, PROGRESS_OF_WORKLOAD, plan_encode(next));
    for (size_t i = 0; i < json_array_size(surplus_keys) && i < DELETIONS_MAX; i++)
        (void)ctx->output->write_object(
            ctx->output->context,
            &(struct control_write){.key = json_text(json_array_get(surplus_keys, i))});
    const struct store_object *after =
        progress_read(ctx->view->store, workload, PROGRESS_OF_WORKLOAD);
    const bool is_written = after != NULL && after->version.hlc != before_hlc;
    workload_schedule(ctx->control, workload,
                      ctx->view->now.boot_ms + (is_written ? 0 : TAKEOVER_MS));
}

void planner_run(const struct reconcile_context *ctx, struct control_workload *workload,
                 const struct workload_view *view, const struct effective_plan *effective)
{
    const struct controller *controller = workload->controller;
    struct overdue_step overdue = workload->overdue;
    workload->overdue.since_boot_ms = 0;
    if (!workload_has_plan(controller) || workload->terminating)
        return;
    ASSERT(view->slots_count == workload->slots_count);

    /* Is a step due? */
    plan_auto_t next = plan_copy(&effective->plan);
    json_auto_t *surplus_keys = NULL; /* The adopted Pods to delete. */
    if (controller->has_no_rollouts)
        surplus_keys = plan_replica_set(ctx, workload, effective->replicas, &next);
    else if (controller->chooses_slots)
        plan_deployment(ctx, workload, view, effective->replicas, &next);
    if (controller->keeps_templates)
        note_finished_rollout(workload, view, &next);
    if (json_array_size(surplus_keys) == 0 && !needs_record(workload, effective, &next))
        return;

    /* Is it this node's turn? The wait begins again whenever another node records a step. */
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (overdue.since_boot_ms == 0 || overdue.step != next.step || !has_caught_up(ctx->view))
        overdue = (struct overdue_step){next.step, now_boot_ms};
    workload->overdue = overdue;
    const uint64_t wait_ms =
        stretched_ms(ctx->view, (uint64_t)TAKEOVER_MS * turns_to_wait(ctx, workload, effective)) +
        workload->slots_count / SLOTS_PER_DELAY_MS;
    if (!has_caught_up(ctx->view) ||
        !workload_reached_or_schedule(ctx, workload, overdue.since_boot_ms + wait_ms))
        return;
    next.step++;
    next.version = effective->version;
    record_step(ctx, workload, &next, surplus_keys);
}
