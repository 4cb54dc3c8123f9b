/* Tells a controller which templates its slots have besides those of their assignments, and keeps
 * the history of each slot. */
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* How many old templates one reconciliation checks, because each has to be parsed. */
#define CHECKED_TEMPLATES_MAX 4

struct checked_templates {
    uint64_t hashes[CHECKED_TEMPLATES_MAX];
    bool may_grow[CHECKED_TEMPLATES_MAX];
    size_t count;
};

static bool may_start_old(const struct reconcile_context *ctx,
                          const struct control_workload *workload,
                          struct checked_templates *checked, uint64_t hash)
{
    size_t at = 0;
    while (at < checked->count && checked->hashes[at] != hash)
        at++;
    if (at == checked->count && at < CHECKED_TEMPLATES_MAX) {
        checked->hashes[checked->count++] = hash;
        checked->may_grow[at] = template_may_grow(ctx, workload, hash);
    }
    return at < checked->count && checked->may_grow[at];
}

/* ---- Pending pods */

bool workload_spares_pending(const struct control_workload *workload)
{
    return workload->controller->has_no_rollouts ||
           (workload->spec->strategy.on_delete && !workload->controller->per_node);
}

/* Returns true if a Pending pod of the old template `hash` must not start. That is so if admission
 * has not accepted it, or if the slot has since had a pod of a newer template. The other side of a
 * partition may have created the Pending pod while the newer pod was converting the slot's data. */
static bool is_obsolete_pending(const struct reconcile_context *ctx,
                                const struct control_workload *workload, uint32_t ordinal,
                                uint64_t hash)
{
    const struct store *store = ctx->view->store;
    const struct slot_history last = slot_history(workload, ordinal);
    struct admission_record record;
    if (workload->controller->has_stable_names && last.template_hash != hash &&
        retention_find(store, workload, 0, hash).generation < last.generation)
        return true;
    version_auto_t old = {.spec = NULL};
    if (!admission_is_required(workload) ||
        admission_find_fresh(ctx->control, store, workload, ordinal, hash, &record))
        return false;
    if (!version_newest_of(ctx->view, workload, 0, hash, &old))
        return true;
    /* If only the new template needs admission, the old pod is about to get its record. */
    ctx->control->run_bytes += 3 * parse_cost_bytes(old.body);
    return admission_is_matched(ctx, workload, &old);
}

/* As in Kubernetes, a Pending pod keeps its template like any other pod. A Deployment's plan says
 * which of them stay, and DaemonSets and Jobs create pods only from the current template. */
static void show_pending(const struct reconcile_context *ctx,
                         const struct control_workload *workload, struct slot_assignments *slots,
                         struct checked_templates *checked)
{
    const struct controller *controller = workload->controller;
    const uint64_t current = workload->template_hash;
    if (controller->per_node) {
        const struct pending_pod *pod =
            pending_in_slot(ctx->control, ctx->view->store, workload, ctx->control->config.node);
        slots->pending_template = pod != NULL && pod->mirror.template_hash == current ? current : 0;
    }
    if (!controller->has_no_rollouts && controller->wants == NULL)
        return;
    for (struct pending_pod *pod = pending_from(ctx->control, workload->uid, 0);
         pod != NULL && pod->mirror.slot < workload->slots_count; pod = pending_after(pod)) {
        struct slot_assignments *slot = &slots[pod->mirror.slot];
        const uint64_t hash = pod->mirror.template_hash;
        if (pod->started_node != 0 || slot->kept != NULL || slot->scaled_down ||
            slot->pending_template == current)
            continue;
        if (hash == current ||
            (!is_obsolete_pending(ctx, workload, (uint32_t)pod->mirror.slot, hash) &&
             may_start_old(ctx, workload, checked, hash)))
            slot->pending_template = hash;
    }
}

/* ---- The stable template */

/* Sets the template for each empty slot below the `partition` of a StatefulSet's update strategy.
 * That is the stable template, or, if pods of it may not start, the template of the slot's last
 * pod. */
static void show_stable(const struct reconcile_context *ctx,
                        const struct control_workload *workload, struct workload_view *view,
                        struct checked_templates *checked)
{
    const uint64_t stable = view->plan->stable_template;
    const uint64_t end = (uint64_t)view->spec->first_ordinal + view->spec->strategy.partition;
    for (uint32_t i = view->spec->first_ordinal; i < end && i < view->slots_count; i++) {
        const struct slot_history last = slot_history(workload, i);
        if (view->slots[i].kept != NULL)
            continue;
        if (stable == workload->template_hash || may_start_old(ctx, workload, checked, stable))
            view->slots[i].stable_template = stable;
        else if (version_is_stored(ctx->view, workload, last))
            view->slots[i].stable_template = last.template_hash;
    }
}

void slots_show_templates(const struct reconcile_context *ctx,
                          const struct control_workload *workload, struct workload_view *view)
{
    struct checked_templates checked = {.count = 0};
    show_pending(ctx, workload, view->slots + view->first, &checked);
    if (workload->controller->keeps_templates && workload->controller->has_stable_names)
        show_stable(ctx, workload, view, &checked);
}

/* ---- History */

static struct slot_history history_with_pod(struct slot_history history, const struct pod_info *pod)
{
    if (history.template_hash != pod->template_hash)
        history = (struct slot_history){.template_hash = pod->template_hash};
    if (pod->object_generation > history.generation)
        history.generation = pod->object_generation;
    history.has_record = pod->has_record;
    history.was_available |= pod->available || state_is_finished(pod->state);
    return history;
}

void slots_note_history(struct control_workload *workload, const struct workload_view *view,
                        const struct slot_action *actions)
{
    const struct replica_plan *plan = view->plan;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        const struct pod_info *pod = view->slots[view->first + i].kept;
        const struct slot_action *action = &actions[view->first + i];
        struct slot_history history = slot_history(workload, i);
        /* Forget a history entry from before the last finished rollout. Otherwise the slot could
         * fall back to that template, for example if admission rejects the current one. */
        if (history.generation < plan->stable_generation &&
            history.template_hash != plan->stable_template &&
            history.template_hash != workload->template_hash)
            history = (struct slot_history){.generation = 0};
        if (pod != NULL && pod->object_generation != ADOPTED_GENERATION &&
            (pod->template_hash == history.template_hash || !action->recreates_old ||
             action->old_template == 0 || history.template_hash != action->old_template))
            history = history_with_pod(history, pod);
        slot_set_history(workload, i, history);
    }
}
