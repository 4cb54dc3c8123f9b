#include <string.h>

#include "base/memory_auto.h"
#include "control_internal.h"
#include "pods/pending.h"
#include "pods/quota_wait.h"
#include "scheduling/scheduling.h"

/* Stops local pods whose workload was deleted or scaled down. */
static void stop_unwanted(const struct reconcile_context *ctx,
                          const struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (workload->deleted)
            pod_stop(ctx, pod, "the workload was deleted", false);
        else if (workload->spec_valid && !workload->scaling.waits &&
                 !workload_has_slot(workload, pod->ordinal))
            pod_stop(ctx, pod,
                     workload->spec->terminating ? "the workload was deleted"
                                                 : "the workload was scaled down",
                     false);
    }
}

/* Delay that batches a Job's progress updates. Completion is written at once, because the next
 * pipeline step waits for it. */
#define PROGRESS_DELAY_MS 200
/* Cost of visiting one slot, as the number of bytes that could be decoded in the same time. */
#define SLOT_BYTES 16
/* Matching one workload's affinity rules costs `attempt_bytes` divided by this. */
#define RULES_SHARE 2
/* A node whose turn to fill a slot is more than this many turns away does not compute its exact
 * rank yet. By then (5 s), another node has nearly always filled the slot. */
#define TURNS_AHEAD 16

/* ---- One slot */

static bool same_pod(const struct pod_info *a, const struct pod_info *b)
{
    /* Two nodes can take one Pending pod at once (pods/mirrors.h). */
    return memcmp(a->pod_uid, b->pod_uid, sizeof(a->pod_uid)) == 0 && a->node == b->node;
}

/* Stops a surplus local pod once the slot's best pod is Ready. If both have old templates, the
 * newer one stays. A pod that has not started stops at once if the best pod has the same or the
 * current template. A pod also stops if a newer local pod had replaced it before this node
 * restarted. If only one pod may run at a time, it gives way to a started pod of any template,
 * which could otherwise never be replaced. */
static void yield_surplus(const struct reconcile_context *ctx,
                          const struct control_workload *workload,
                          const struct slot_assignments *slot, const struct pod_info *own)
{
    bool intent = own->present && own->state == WIRE_ASSIGNMENT_STATE_INTENT;
    bool falls = intent && (own->object_generation < slot->own_newest ||
                            (workload->controller->leased && slot->started));
    if (!own->present || (same_pod(own, &slot->best) && !falls))
        return;
    if (!intent && memcmp(own->pod_uid, slot->best.pod_uid, sizeof(own->pod_uid)) == 0)
        return; /* `mirrors_reconcile` decides which of the two stops. */
    bool same_template = own->template_hash == slot->best.template_hash;
    bool not_started = intent && (same_template || slot->current);
    bool winner_serves = same_template ? slot->best.ready || pod_info_is_finished(&slot->best)
                                       : slot->done || slot->best.available;
    if (!falls && !not_started && !winner_serves)
        return;
    struct control_pod *pod = pod_find(ctx->control, own->pod_uid);
    if (pod != NULL &&
        !unreachable_was_deleted(ctx->view->store, workload, pod->ordinal, slot->best.pod_uid))
        pod_stop(ctx, pod, "another pod holds the slot", false);
}

/* Returns true if this node has released an unstarted pod since the view was built. */
static bool released_own_pod(const struct reconcile_context *ctx, const struct workload_view *view)
{
    for (uint32_t i = 0; i < view->slots_count; i++) {
        const struct pod_info *own = &view->slots[i].own;
        if (own->present && own->state == WIRE_ASSIGNMENT_STATE_INTENT &&
            store_assignment(ctx->view->store, own->node, own->pod_uid) == NULL)
            return true;
    }
    return false;
}

/* Returns the slot's local pod if it has not started and its time to start has come. */
static struct control_pod *pod_due_to_start(const struct reconcile_context *ctx,
                                            struct control_workload *workload,
                                            const struct workload_view *view,
                                            const struct slot_assignments *slot)
{
    if (!slot->own.present || slot->own.state != WIRE_ASSIGNMENT_STATE_INTENT)
        return NULL;
    struct control_pod *pod = pod_find(ctx->control, slot->own.pod_uid);
    if (pod == NULL || pod->state != POD_ASSIGNED)
        return NULL;
    if (workload->controller->may_start != NULL && !workload->controller->may_start(view))
        return NULL; /* The controller schedules the next attempt. */
    if (ctx->view->now.boot_ms >= pod->intent_until_boot_ms)
        return pod;
    workload_schedule(ctx->control, workload, pod->intent_until_boot_ms);
    return NULL;
}

/* Waits for the pod's assignment to reach the disk, or releases the slot if the disk is stuck. */
static void await_assignment_write(const struct reconcile_context *ctx,
                                   struct control_workload *workload, struct control_pod *pod)
{
    const uint32_t ordinal = pod->ordinal;
    if (!disk_is_stuck(ctx)) {
        workload_schedule(ctx->control, workload, ctx->view->disk_late_boot_ms);
        return;
    }
    pod_stop(ctx, pod, "cannot write the pod's assignment to disk", false);
    decline_slot(ctx, workload, ordinal, DISK_STUCK_REASON, DECLINE_HOLD_MS);
}

/* Releases the slots that this node cannot keep, and then starts the pods that are due. */
static void start_due_pods(const struct reconcile_context *ctx, struct control_workload *workload,
                           const struct workload_view *view)
{
    const struct slot_assignments *slots = view->slots + view->first;
    const size_t run_bytes = ctx->control->run_bytes;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        yield_surplus(ctx, workload, &slots[i], &slots[i].own_other);
        yield_surplus(ctx, workload, &slots[i], &slots[i].own);
        struct control_pod *pod = pod_due_to_start(ctx, workload, view, &slots[i]);
        if (pod != NULL && pod->sequence != 0)
            await_assignment_write(ctx, workload, pod);
    }
    /* A gang must not start on the strength of an assignment that no longer exists. The release has
     * scheduled another reconciliation. */
    if (workload->controller->may_start != NULL && released_own_pod(ctx, view))
        return;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct control_pod *pod = pod_due_to_start(ctx, workload, view, &slots[i]);
        if (pod != NULL && pod->sequence == 0 && !workload_must_pause(ctx, workload, run_bytes) &&
            quota_allows_start(ctx, pod) && preempt_victims(ctx, workload, pod) &&
            lease_allows(ctx, pod) && ranks_allow_start(ctx, view, pod))
            pod_start(ctx, workload, pod);
    }
}

/* Returns when the first node in the preference list may fill the vacant slot. Each further node
 * waits SUCCESSOR_STEP_MS longer. */
static boot_ms_t successors_start_time(const struct control_workload *workload, uint32_t ordinal,
                                       bool keeps_old, const struct control_view *view)
{
    const struct instant now = view->now;
    bool is_offered = now.wall_ms < workload->written_wall_ms + stretched_ms(view, OFFER_SPAN_MS);
    boot_ms_t since_boot_ms = slot_vacant_since(workload, ordinal);
    if (workload->heal_since_boot_ms > since_boot_ms)
        since_boot_ms = workload->heal_since_boot_ms;
    boot_ms_t pause_end_boot_ms = deaths_pause_end(workload, now.boot_ms);
    if (!keeps_old && pause_end_boot_ms > since_boot_ms)
        since_boot_ms = pause_end_boot_ms;
    bool waits = is_offered && !workload->slots[ordinal].was_assigned;
    return since_boot_ms + (waits ? stretched_ms(view, FIRST_PLACEMENT_WAIT_MS) : 0);
}

static bool assign_vacant_slot(const struct reconcile_context *ctx,
                               struct control_workload *workload, uint32_t ordinal, bool keeps_old,
                               const struct assign_options *options)
{
    const struct slot_history history = slot_history(workload, ordinal);
    struct version version = {.spec = NULL};
    bool known = (keeps_old && version_newest_of(ctx->view, workload, history.generation,
                                                 history.template_hash, &version)) ||
                 version_current(ctx->view, workload, &version);
    bool assigned = known && pod_assign(ctx, workload, &version, ordinal, options);
    version_fini(&version);
    return assigned;
}

/* Returns true if a request is waiting for the slot's pod, and the decision that created the slot
 * names this node. No other node then competes for it. */
static bool wakes_here(const struct control *control, const struct control_workload *workload,
                       uint32_t ordinal)
{
    return ordinal == 0 && workload->warm_node == control->config.node &&
           !workload->slots[0].was_assigned;
}

/* Starts the pod of a wake-up beside the last one, which is still terminating, if a rolling update
 * could do so too. Otherwise the slot is filled when it becomes vacant. */
static void wake_beside(const struct reconcile_context *ctx, struct control_workload *workload,
                        struct candidates *candidates, const struct slot_assignments *slot,
                        const struct slot_action *action)
{
    uint32_t surge, unavailable;
    if (!workload_has_slot(workload, 0) || !wakes_here(ctx->control, workload, 0) ||
        slot->count == 0 || slot->running > 0 || action->fill != SLOT_FILL ||
        workload->controller->has_stable_names || !ctx->view->may_heal || ctx->view->leaving)
        return;
    model_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                           &unavailable);
    if (surge > 0 && candidates_allow_self(ctx, workload, candidates, 0) &&
        pod_assign_current(ctx, workload, 0, &(struct assign_options){.rank = 0}))
        candidates_add_replica(candidates, ctx->control->config.node);
}

/* Fills the slot if this node's turn has come, and otherwise waits for it. */
static void heal_in_turn(const struct reconcile_context *ctx, struct control_workload *workload,
                         struct candidates *candidates, uint32_t ordinal, bool keeps_old,
                         const struct preferences *preferences)
{
    struct control *control = ctx->control;
    uint32_t rank = 0;
    while (rank < preferences->count && preferences->nodes[rank].node != control->config.node)
        rank++;
    if (rank == preferences->count) {
        workload_schedule(control, workload, preferences->decline_expiry_boot_ms);
        return;
    }
    bool crowded = preferences->nodes[rank].replicas > preferences->nodes[0].replicas;
    boot_ms_t at_boot_ms = successors_start_time(workload, ordinal, keeps_old, ctx->view) +
                           stretched_ms(ctx->view, (boot_ms_t)rank * SUCCESSOR_STEP_MS +
                                                       (crowded ? SUCCESSOR_CROWDED_MS : 0));
    uint64_t targets[TOP_CANDIDATES];
    size_t targets_count = 0;
    for (size_t i = 0; i < preferences->count && targets_count < TOP_CANDIDATES; i++)
        if (preferences->nodes[i].node != control->config.node)
            targets[targets_count++] = preferences->nodes[i].node;
    bool wakes = wakes_here(control, workload, ordinal);
    if (ctx->view->now.boot_ms < at_boot_ms)
        workload_schedule(control, workload, at_boot_ms);
    else if (assign_vacant_slot(ctx, workload, ordinal, keeps_old,
                                &(struct assign_options){.rank = rank,
                                                         .round = targets_count > 0 && !wakes,
                                                         .decline_if_full = true,
                                                         .notify_first = targets,
                                                         .notify_first_count = targets_count}))
        candidates_add_replica(candidates, control->config.node);
}

static void heal(const struct reconcile_context *ctx, struct control_workload *workload,
                 struct candidates *candidates, uint32_t ordinal, bool keeps_old)
{
    struct control *control = ctx->control;
    boot_ms_t begin_boot_ms = successors_start_time(workload, ordinal, keeps_old, ctx->view);
    /* No node may fill the slot yet, so do not build the preference list. */
    if (ctx->view->now.boot_ms < begin_boot_ms) {
        workload_schedule(control, workload, begin_boot_ms);
        return;
    }
    preferences_auto_t preferences = slot_unsorted_list(ctx, workload, candidates, ordinal);
    const uint64_t step_ms = stretched_ms(ctx->view, SUCCESSOR_STEP_MS);
    size_t turns = (ctx->view->now.boot_ms - begin_boot_ms) / step_ms + TURNS_AHEAD;
    if (preference_list_is_behind(&preferences, workload, ordinal, control->config.node, turns)) {
        workload_schedule(control, workload, begin_boot_ms + turns * step_ms);
    } else {
        preference_list_sort(&preferences, workload, ordinal);
        heal_in_turn(ctx, workload, candidates, ordinal, keeps_old, &preferences);
    }
}

bool workload_awaits_predecessor(const struct reconcile_context *ctx,
                                 const struct control_workload *workload)
{
    return workload->controller->has_stable_names &&
           workload_predecessor_holder(ctx->control, ctx->view, workload) != 0;
}

static struct slot_action *decide(const struct reconcile_context *ctx,
                                  struct control_workload *workload,
                                  const struct workload_view *view)
{
    boot_ms_t next_boot_ms;
    struct slot_action *actions = controller_actions(workload->controller, view, &next_boot_ms);
    workload_schedule(ctx->control, workload, next_boot_ms);
    if (view->first == view->slots_count && view->nodes != NULL)
        per_node_withdraw(ctx, view, &actions[view->first]);
    bool waits = workload->hold != MODEL_HOLD_NONE || workload->has_ended ||
                 workload_awaits_predecessor(ctx, workload);
    for (uint32_t i = 0; i < view->slots_count && waits; i++)
        actions[i].fill = SLOT_FILL_WAIT;
    /* The limits of a rollout apply to the slots that are kept, which are not known yet. */
    for (uint32_t i = 0; i < view->slots_count && workload->scaling.waits; i++)
        actions[i].start_first = actions[i].stop_first = false;
    return actions;
}

/* Records which version each slot last ran, so that it never reverts. Also records when each vacant
 * slot became fillable; successor delays count from then. */
static void note_slots(const struct reconcile_context *ctx, struct control_workload *workload,
                       const struct slot_assignments *assignments,
                       const struct slot_action *actions)
{
    bool lost = false;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct control_slot *slot = &workload->slots[i];
        if (assignments[i].count == 0 && actions[i].fill == SLOT_FILL_WAIT) {
            slot_set_vacant_since(workload, i, BOOT_MS_NEVER);
            continue;
        }
        if (assignments[i].count == 0) {
            if (slot_vacant_since(workload, i) != BOOT_MS_NEVER)
                continue;
            slot_set_vacant_since(workload, i, ctx->view->now.boot_ms);
            lost = true;
            continue;
        }
        slot_set_vacant_since(workload, i, BOOT_MS_NEVER);
        slot->was_assigned = true;
        if (assignments[i].newest.object_generation >= slot_history(workload, i).generation)
            slot_set_history(workload, i,
                             (struct slot_history){
                                 .generation = assignments[i].newest.object_generation,
                                 .template_hash = assignments[i].newest.template_hash,
                                 .has_record = assignments[i].newest.has_record,
                             });
    }
    if (lost)
        deaths_note(ctx, workload);
    (void)vacancies_trim(workload);
    offers_forget(workload, assignments);
}

/* Preempts for one slot at a time, because each preemption changes which node is cheapest. */
static void preempt_first(const struct reconcile_context *ctx, struct control_workload *workload,
                          struct candidates *candidates, const struct slot_assignments *assignments,
                          const struct slot_action *actions)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        boot_ms_t since_boot_ms = slot_vacant_since(workload, i);
        if (assignments[i].count > 0 || actions[i].fill == SLOT_FILL_WAIT ||
            since_boot_ms == BOOT_MS_NEVER)
            continue;
        preempt_for(ctx, workload, candidates, i, since_boot_ms);
        return;
    }
}

static void fill_vacancies(const struct reconcile_context *ctx, struct control_workload *workload,
                           struct candidates *candidates,
                           const struct slot_assignments *assignments,
                           const struct slot_action *actions)
{
    bool submitted = workload->submitted_until_boot_ms > ctx->view->now.boot_ms;
    if (ctx->view->leaving)
        return;
    if (submitted)
        offers_send(ctx, workload, candidates, assignments, actions);
    if (!ctx->view->may_heal)
        return;
    size_t run_bytes = ctx->control->run_bytes;
    uint32_t first = workload->next_healed;
    workload->next_healed = 0;
    for (uint32_t n = 0; n < workload->slots_count; n++) {
        uint32_t i = (first + n) % workload->slots_count;
        if (assignments[i].count > 0 || actions[i].fill == SLOT_FILL_WAIT ||
            slot_vacant_since(workload, i) == BOOT_MS_NEVER ||
            (submitted && !workload->slots[i].was_assigned))
            continue;
        if (workload_must_pause(ctx, workload, run_bytes)) {
            workload->next_healed = (uint16_t)i;
            break;
        }
        heal(ctx, workload, candidates, i, actions[i].fill == SLOT_FILL_HISTORY);
    }
    preempt_first(ctx, workload, candidates, assignments, actions);
}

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
    if (workload->controller->per_node || workload->scaling.needs_choice)
        return false;
    if (workload->is_gang && run_is_finished(workload))
        return true; /* Its finished pods hold no slots. */
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        bool vacant =
            assignments[i].given_up || (assignments[i].count == 0 &&
                                        !controller_wants(workload->controller, workload->spec, i));
        if (!vacant &&
            (assignments[i].count != 1 || !assignments[i].current || assignments[i].best.awaited))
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
    if (complete && !view->spec->paused &&
        workload->stable.template_hash != workload->template_hash)
        workload->stable = (struct slot_history){.generation = workload->generation,
                                                 .template_hash = workload->template_hash};
}

static void reconcile_slots(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct workload_view view;
    bool per_node = workload->controller->per_node;
    run_refresh(ctx->view, workload);
    if (workload->once.applies)
        once_reconcile(ctx, workload);
    proportional_divide(ctx, workload);
    workload_view_init(ctx->control, ctx->view, workload, workload->spec, &view);
    if (ranks_stop_ended(ctx, workload, &view)) {
        workload_view_fini(&view);
        run_refresh(ctx->view, workload);
        workload_view_init(ctx->control, ctx->view, workload, workload->spec, &view);
    }
    workload->nodes_count = per_node ? view.slots_count : 0;
    if (view.occupancy != workload->occupancy)
        affinity_notify_dependents(ctx, workload);
    workload->occupancy = view.occupancy;
    workload_schedule(ctx->control, workload, view.changes_boot_ms);
    const struct slot_assignments *slots = view.slots + view.first;
    candidates_auto_t candidates = {.found = false};
    pods_check_affinity(ctx, workload, &view, &candidates);
    start_due_pods(ctx, workload, &view);
    schedule_progress_update(ctx, workload, &view);
    MEM_AUTO struct slot_action *all_actions = decide(ctx, workload, &view);
    if (workload->once.applies)
        once_restrict_actions(ctx, workload, slots, all_actions);
    admission_restrict(ctx, workload, slots, all_actions + view.first);
    const struct slot_action *actions = all_actions + view.first;
    wake_beside(ctx, workload, &candidates, slots, actions);
    note_slots(ctx, workload, slots, actions);
    workload->settled =
        workload->once.applies ? workload->once.has_ended : is_settled(workload, slots);
    pending_reconcile(ctx, workload, &candidates, slots, actions);
    for (uint32_t i = 0; i < workload->slots_count && !per_node; i++)
        rejection_move(ctx, workload, &candidates, &slots[i]);
    slots_advance(ctx, workload, &candidates, slots, actions);
    if (per_node && workload->slots_count > 0)
        per_node_fill(ctx, workload, &candidates, slots, actions);
    else
        fill_vacancies(ctx, workload, &candidates, slots, actions);
    respread_check(ctx, workload);
    ctx->control->run_bytes += candidates.affinity.cost_bytes;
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

void workload_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    workload->settled = workload->pending != NULL; /* Its workload looks after it. */
    ctx->control->reconciles_count++;
    workload_refresh(ctx, workload);
    note_healing(ctx, workload);
    unreachable_reconcile(ctx, workload);
    mirrors_reconcile(ctx, workload);
    bool has_slots = !workload->is_mirror && !workload->orphans;
    if (has_slots && workload->spec_valid) {
        workload_update_slot_count(ctx, workload);
        scale_down_choose(ctx, workload);
    }
    if (has_slots)
        stop_unwanted(ctx, workload);
    workload_end_drains(ctx, workload);
    failed_pods_clean_up(ctx, workload);
    readiness_reconcile(ctx, workload);
    if (!workload->deleted && workload->spec_valid && has_slots) {
        reconcile_slots(ctx, workload);
        tolerations_reconcile(ctx, workload);
        admission_sweep(ctx, workload);
    } else if (workload->orphans) {
        pending_release(ctx, workload);
    }
    adopted_wake_parent(ctx, workload);
    ctx->control->run_bytes += reconcile_cost_bytes(ctx->control, workload);
    leases_reconcile(ctx, workload);
    workload_release_spec(ctx->control, workload);
}
