/* Holds back the pods that are not admitted, and has them admitted. */
#include "base/memory.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* A paused rollout refills a slot with its previous template. An edit that takes the current
 * template out of a hook's selectors must not let such a pod evade the hook. */
static void match_previous_templates(const struct reconcile_context *ctx,
                                     struct control_workload *workload,
                                     const struct slot_assignments *slots,
                                     const struct slot_action *actions)
{
    uint64_t checked_hash = 0;
    bool matches = false;
    if (workload->admission != NULL
            ? workload->admission->is_template_matched
            : !hooks_exist(&ctx->control->hooks, ctx->view->store, &model_kind_pod))
        return;
    for (uint32_t i = 0; i < 2 * workload->slots_count && !matches; i++) {
        const uint64_t hash =
            i % 2 == 0 ? actions[i / 2].old_template : actions[i / 2].new_template;
        version_auto_t version = {.spec = NULL};
        if (hash != workload->template_hash && hash != checked_hash &&
            slot_lacks_pod(&slots[i / 2], hash) &&
            version_newest_of(ctx->view, workload, 0, hash, &version)) {
            checked_hash = hash;
            matches = admission_is_matched(ctx, workload, &version);
        }
    }
    if (matches)
        admission_ensure(workload);
    if (workload->admission != NULL)
        workload->admission->is_matched = matches;
}

/* Updates the slots from their pods. Returns the version of the newest pod that has no record. */
static struct slot_history survey_slots(const struct reconcile_context *ctx,
                                        const struct control_workload *workload,
                                        const struct slot_assignments *slots)
{
    struct slot_history unrecorded = {.generation = 0};
    for (int stale = 0; stale < 2; stale++)
        STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid,
                              .is_stale = stale) {
            if (pod->ordinal >= workload->slots_count ||
                pod->state == WIRE_ASSIGNMENT_STATE_INTENT ||
                (workload->controller->per_node && pod->node != ctx->control->config.node))
                continue;
            struct admission_slot *slot = &workload->admission->slots[pod->ordinal];
            if (pod->admission == 0 && pod->object_generation > unrecorded.generation)
                unrecorded = (struct slot_history){.generation = pod->object_generation,
                                                   .template_hash = pod->template_hash};
            if (pod->admission > slot->used_id)
                *slot = (struct admission_slot){.used_id = pod->admission};
            if (slots[pod->ordinal].count > 0)
                slot->lost_boot_ms = 0;
            else if (stale && pod->admission == slot->used_id && slot->lost_boot_ms == 0)
                slot->lost_boot_ms = ctx->view->now.boot_ms;
        }
    return unrecorded;
}

static void note_pods(const struct reconcile_context *ctx, struct control_workload *workload,
                      const struct slot_assignments *slots)
{
    (void)admission_slot_at(workload->admission, workload->slots_count);
    /* Once such a pod is gone, the API accepts another template with its hash. */
    const struct slot_history unrecorded = survey_slots(ctx, workload, slots);
    struct workload_admission *state = workload->admission;
    version_auto_t version = {.spec = NULL};
    if (unrecorded.generation != 0 && unrecorded.template_hash != state->unrecorded_hash &&
        version_newest_of(ctx->view, workload, unrecorded.generation, unrecorded.template_hash,
                          &version)) {
        state->unrecorded_hash = unrecorded.template_hash;
        model_admitted_digest(version.body, state->unrecorded_digest);
    }
}

enum grant { GRANT_NONE, GRANT_GATED, GRANT_FULL };

static enum grant grant_of(const struct reconcile_context *ctx, struct control_workload *workload,
                           const struct slot_assignments *slot, uint32_t ordinal,
                           uint64_t template_hash)
{
    struct admission_record record;
    if (!admission_find_fresh(ctx->control, ctx->view->store, workload, ordinal, template_hash,
                              &record))
        return GRANT_NONE;
    if (record.has_pod && (!workload->controller->has_stable_names || slot->count == 0))
        gates_reconcile(ctx, workload, ordinal, &record);
    return record.is_gated ? GRANT_GATED : GRANT_FULL;
}

/* Returns true if the slot needs a record for its new template. An old pod stays until its
 * replacement is admitted. A gated replacement of the same name cannot be created, and so never
 * loses its gates, until the old pod is gone. */
static bool restrict_new(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct slot_assignments *slot, struct slot_action *action,
                         struct admission_need *need)
{
    const struct slot_history last = slot_history(workload, need->ordinal);
    if (!slot_lacks_pod(slot, action->new_template) || (action->waits && slot->running == 0) ||
        (workload->controller->runs_to_completion && slot->count > 0))
        return false;
    const enum grant grant = grant_of(ctx, workload, slot, need->ordinal, action->new_template);
    action->awaits_record = grant != GRANT_FULL;
    if (grant != GRANT_NONE)
        return false;
    action->keeps_pods |= action->old_template == 0;
    if (!need->is_vacant || workload->controller->per_node || last.template_hash == 0 ||
        last.template_hash == action->new_template || !version_is_stored(ctx->view, workload, last))
        return true;
    /* The slot runs its last template if only that is admitted. That may fit on no node, however.
     */
    const enum grant fallback = grant_of(ctx, workload, slot, need->ordinal, last.template_hash);
    if (fallback != GRANT_NONE) {
        action->new_template = last.template_hash;
        action->awaits_record = fallback != GRANT_FULL;
    }
    return true;
}

/* Returns true if the slot needs a record for its last. */
static bool restrict_old(const struct reconcile_context *ctx, struct control_workload *workload,
                         const struct slot_assignments *slot, struct slot_action *action,
                         uint32_t ordinal)
{
    if (!action->recreates_old || action->waits || !slot_lacks_pod(slot, action->old_template))
        return false;
    const enum grant grant = grant_of(ctx, workload, slot, ordinal, action->old_template);
    action->recreates_old = grant == GRANT_FULL;
    return grant == GRANT_NONE;
}

void admission_restrict(const struct reconcile_context *ctx, struct control_workload *workload,
                        const struct slot_assignments *slots, struct slot_action *actions)
{
    match_previous_templates(ctx, workload, slots, actions);
    if (workload->admission != NULL)
        note_pods(ctx, workload, slots);
    if (!admission_is_required(workload))
        return;
    MEM_AUTO struct admission_need *needs =
        MEM_NEW_ARRAY(struct admission_need, 2 * workload->slots_count + 1);
    size_t needs_count = 0;
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct admission_need need = {.ordinal = i,
                                      .is_vacant =
                                          slots[i].count == 0 && actions[i].old_template == 0,
                                      .template_hash = actions[i].new_template};
        if (restrict_old(ctx, workload, &slots[i], &actions[i], i))
            needs[needs_count++] = (struct admission_need){
                .ordinal = i, .is_vacant = true, .template_hash = actions[i].old_template};
        if (restrict_new(ctx, workload, &slots[i], &actions[i], &need))
            needs[needs_count++] = need;
    }
    /* Recreate starts no pod while an old one remains, so it stops all of them or none. */
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++)
        actions[i].keeps_pods |= needs_count > 0;
    admitter_run(ctx, workload, needs, needs_count);
}
