/* Reads a workload's plan, and derives the slots from it.
 *
 * A *slot* is the position of one replica. The *plan* is a replicated record of which slots are in
 * use and which pod templates each runs. The workload's coordinator advances it in steps during a
 * rollout (rollouts/planner.c). A workload that has only been created and scaled up has no record:
 * its plan is implied by its replica count. */
#include "src/core/controllers/rollouts/plan_slots.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/object/scale_decision.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"

/* ---- The record */

void workload_free_plan(struct control_workload *workload)
{
    if (workload->recorded != NULL)
        plan_fini(&workload->recorded->plan);
    mem_free(workload->recorded);
    workload->recorded = NULL;
}

/* Returns true if the stored `record` is behind `plan`, which this node has read earlier. The store
 * keeps the last write, but that can come from a coordinator that was partitioned or stalled. A
 * plan is therefore superseded only by one that has finished a later rollout, or else has taken at
 * least as many steps. */
static bool is_less_advanced(const struct kube_replica_plan *record,
                             const struct replica_plan *plan)
{
    return record->stable_generation != plan->stable_generation
               ? record->stable_generation < plan->stable_generation
               : record->step < plan->step;
}

/* Updates `workload->recorded`. Returns false if the store has fallen behind it. */
static bool load_record(const struct store *store, struct control_workload *workload)
{
    const struct store_object *object = progress_read(store, workload, PROGRESS_OF_WORKLOAD);
    const struct kube_replica_plan *record = KUBE_OF(replica_plan, object);
    const struct recorded_plan *known = workload->recorded;
    if (object == NULL || record->step == 0 ||
        (known != NULL && is_less_advanced(record, &known->plan)))
        return known == NULL;
    if (known == NULL || known->written.hlc != object->version.hlc ||
        known->written.node != object->version.node) {
        workload_free_plan(workload);
        workload->recorded = MEM_NEW(struct recorded_plan);
        *workload->recorded = (struct recorded_plan){plan_decode(record), object->version};
    }
    return true;
}

/* Returns the HLC of the newest write that the template or the replica count may come from. */
static uint64_t desired_version(const struct store *store, const struct control_workload *workload)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *decision =
        model_decision_key(workload->key, key) ? store_object(store, key) : NULL;
    return max_u64(workload->hlc, decision != NULL ? decision->version.hlc : 0);
}

/* ---- Pods that needed no coordinator */

static uint64_t planned_hash(const struct control_workload *workload, uint64_t template_hash)
{
    return workload->controller->keeps_templates ? template_hash : PLAN_ANY_TEMPLATE;
}

/* Gives a free slot to the template of its pod. */
static void add_pod(const struct control_workload *workload, struct replica_plan *plan,
                    uint64_t ordinal, uint64_t template_hash)
{
    if (ordinal < SLOTS_MAX && plan_slot_size(plan, (uint32_t)ordinal) == 0)
        plan_set(plan, plan_ensure(plan, planned_hash(workload, template_hash)), (uint32_t)ordinal,
                 true);
}

/* Returns true if the pod has an old template, from before the last rollout that finished. A node
 * that was away can still have such a pod, but the plan must not give its template a slot again. */
static bool is_left_over(const struct control_workload *workload, const struct replica_plan *plan,
                         uint64_t template_hash, uint64_t generation)
{
    return generation < plan->stable_generation && template_hash != plan->stable_template &&
           template_hash != workload->template_hash;
}

/* Adds the pods that were created without a step of the plan. Each keeps its own template, because
 * the workload may have been edited since. */
static void add_existing_pods(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              struct effective_plan *effective)
{
    /* Add the pods of old templates first, so that a slot with both an old and a new pod goes to
     * the old template. The new pod then comes from a step that this node has yet to receive. */
    for (int is_current = 0; is_current < 2; is_current++)
        STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid)
            if ((pod->template_hash == workload->template_hash) == is_current &&
                pod->state != WIRE_ASSIGNMENT_STATE_STOPPING &&
                pod->state != WIRE_ASSIGNMENT_STATE_FAILED &&
                !is_left_over(workload, &effective->plan, pod->template_hash,
                              pod->object_generation))
                add_pod(workload, &effective->plan, pod->ordinal, pod->template_hash);
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, 0);
         pod != NULL && pod->mirror.slot < effective->replicas; pod = pending_after(pod)) {
        const uint64_t hash = pod->mirror.template_hash;
        /* A Pending pod does not record the version of the workload that it came from. That version
         * is looked up, but only for an old template, for which it matters. */
        if (!is_left_over(workload, &effective->plan, hash, 0) ||
            !is_left_over(workload, &effective->plan, hash,
                          retention_find(ctx->view->store, workload, 0, hash).generation))
            add_pod(workload, &effective->plan, pod->mirror.slot, hash);
    }
}

/* Infers the plan of a workload that has no record from the pods that its slots have, or last had.
 * An old template among them is the stable one: the first rollout is beginning. */
static void begin_plan(const struct reconcile_context *ctx, const struct control_workload *workload,
                       struct effective_plan *effective)
{
    struct replica_plan *plan = &effective->plan;
    uint64_t stable = workload->template_hash;
    ASSERT(plan->step == 0 && plan->templates_count == 0);
    add_existing_pods(ctx, workload, effective);
    for (uint32_t i = 0; i < effective->replicas; i++)
        if (workload_has_slot(workload, i) && slot_history(workload, i).template_hash != 0)
            add_pod(workload, plan, i, slot_history(workload, i).template_hash);
    for (uint32_t i = plan->templates_count; i-- > 0 && workload->controller->keeps_templates;)
        if (plan->templates[i] != workload->template_hash)
            stable = plan->templates[i];
    if (!workload->controller->chooses_slots) /* A StatefulSet needs only its stable template. */
        plan_fini(plan);
    plan->stable_template = stable;
    plan->replicas = plan->pods_max = plan_slots_used(plan);
}

/* Adds slots without waiting for the coordinator. If only the current template has pods, that
 * involves no choice, so every node gets the same result. */
static void scale_up(const struct control_workload *workload, struct effective_plan *effective)
{
    struct replica_plan *plan = &effective->plan;
    const uint64_t hash = planned_hash(workload, workload->template_hash);
    const uint32_t index = plan_find(plan, hash), used = plan_slots_used(plan);
    for (uint32_t i = 0; i < plan->templates_count; i++)
        if (i != index && plan_count(plan, i) > 0)
            return;
    /* A paused Deployment without pods scales up its stable template instead of the current one.
     * That is left to the coordinator. */
    const bool needs_step = workload->spec->paused && used == 0 && plan->stable_template != hash;
    if (needs_step || used > effective->replicas)
        return;
    uint32_t surge, unavailable;
    model_strategy_resolve(&workload->spec->strategy, effective->replicas, &surge, &unavailable);
    plan_fill(plan, plan_ensure(plan, hash), effective->replicas);
    plan->replicas = effective->replicas;
    plan->pods_max = effective->replicas + surge;
    ASSERT(plan_slots_used(plan) == plan->replicas);
}

static struct effective_plan effective_plan_of(const struct reconcile_context *ctx,
                                               struct control_workload *workload, uint32_t replicas)
{
    struct effective_plan effective = {.replicas = replicas};
    if (!workload_has_plan(workload->controller))
        return effective;
    effective.is_overwritten = !load_record(ctx->view->store, workload);
    if (workload->recorded != NULL)
        effective.plan = plan_copy(&workload->recorded->plan);
    effective.version = desired_version(ctx->view->store, workload);
    effective.is_ahead = effective.plan.version > effective.version;
    const bool is_scaled_up = effective.plan.replicas < replicas && !effective.is_ahead;
    if (workload->recorded == NULL)
        begin_plan(ctx, workload, &effective);
    else if (workload->controller->chooses_slots && is_scaled_up)
        add_existing_pods(ctx, workload, &effective);
    if (workload->controller->chooses_slots && (workload->recorded == NULL || is_scaled_up))
        scale_up(workload, &effective);
    return effective;
}

/* Returns true if a pod of the current template is available in the slot, or is Ready while no pod
 * of another template runs there. The second case covers a pod that has just moved, because its
 * predecessor stops before it is available. */
static bool runs_new_pod(const struct slot_assignments *slot, uint64_t template_hash)
{
    return slot->updated || (slot->kept != NULL && slot->kept->ready &&
                             slot_count_pods(slot, template_hash) == slot->running);
}

/* Corrects this node's copy of the plan where the pods are ahead of it, so that an outdated plan
 * does not undo an update. A slot that runs a new pod gets only the current template in two cases:
 * - The plan has not reached the slot, which the other side of a partition has updated. The
 *   exception is a paused workload whose old pod still runs.
 * - The rollout is complete, but this node has missed the steps that remove the old template. */
void plan_keep_updated(struct effective_plan *effective, const struct workload_view *view)
{
    struct replica_plan *plan = &effective->plan;
    const bool is_complete = rollout_complete(view);
    ASSERT(view->nodes == NULL);
    for (uint32_t i = 0; i < view->slots_count && !effective->is_ahead; i++) {
        const struct slot_assignments *slot = &view->slots[i];
        if (!runs_new_pod(slot, view->spec->template_hash))
            continue;
        const uint32_t current = plan_ensure(plan, view->spec->template_hash);
        const bool is_planned = plan_has(plan, current, i);
        if (is_planned ? !is_complete : view->spec->paused && slot->running > 1)
            continue;
        for (uint32_t k = 0; k < plan->templates_count; k++)
            plan_set(plan, k, i, false);
        plan_set(plan, current, i, true);
    }
}

/* ---- Slots */

/* The workload gets the plan's slots, or the first `count` if `plan` is NULL. */
static void take_slots(struct control_workload *workload, const struct replica_plan *plan,
                       uint32_t count)
{
    uint32_t end = plan != NULL ? plan->slots_count : count;
    while (plan != NULL && end > 0 && plan_slot_size(plan, end - 1) == 0)
        end--;
    if (end != workload->slots_count)
        offers_forget(workload);
    workload_allocate_slots(workload, end);
    for (uint32_t i = 0; i < end; i++) {
        const bool had = workload_has_slot(workload, i);
        const bool has = plan == NULL || plan_slot_size(plan, i) > 0;
        if (had && !has)
            offers_forget(workload);
        workload->slots[i].scaled_down = !has;
        if (has && !had) {
            workload->slots[i].was_assigned = false;
            slot_set_history(workload, i, (struct slot_history){.generation = 0});
        }
    }
    workload->slots_count = end;
}

static void note_slots_end(void *context, const struct store_assignment_brief *assignment)
{
    uint32_t *end = context;
    if (assignment->ordinal >= *end && assignment->ordinal < SLOTS_MAX)
        *end = assignment->ordinal + 1;
}

struct effective_plan workload_update_slots(const struct reconcile_context *ctx,
                                            struct control_workload *workload)
{
    const struct controller *controller = workload->controller;
    ASSERT(workload->spec_valid && workload->spec != NULL);
    if (workload->spec->terminating) {
        take_slots(workload, NULL, 0);
        return (struct effective_plan){.replicas = 0};
    }
    uint32_t count = controller->slots(workload->spec);
    if (controller->wants != NULL)
        adopted_each_in_slots(ctx->control, ctx->view->store, workload, note_slots_end, &count);
    count = (uint32_t)min_u64(adopted_limit_slots(ctx, workload, count), SLOTS_MAX);
    const struct effective_plan effective = effective_plan_of(ctx, workload, count);
    /* A workload with zero replicas has no slots, whatever its plan says, so it need not wait for
     * the coordinator. */
    const bool follows_plan = controller->chooses_slots && workload->spec->replicas > 0;
    take_slots(workload, follows_plan ? &effective.plan : NULL, count);
    return effective;
}

void workload_predict_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                            uint32_t count)
{
    plan_auto_t plan = {.templates = {PLAN_ANY_TEMPLATE}, .templates_count = 1};
    if (workload->controller->chooses_slots) {
        STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid)
            if (pod->ordinal < SLOTS_MAX && pod->state != WIRE_ASSIGNMENT_STATE_STOPPING)
                plan_set(&plan, 0, pod->ordinal, true);
        scale_down(ctx, workload, &plan, 0, count, NULL);
    }
    plan_fill(&plan, 0, count);
    take_slots(workload, &plan, count);
}
