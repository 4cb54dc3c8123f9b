/* Applies admission to what a controller wants for each slot. A pod that has no record yet is held
 * back, and the old pod that it would replace keeps running. The slots that lack a record are
 * passed to admitter.c, which introduces the mechanism. */
#include "base/memory.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* Requires admission if a hook matches an old template from which a pod is about to be created, as
 * in a paused rollout. Matching only the current template would let a user evade a hook, by editing
 * the workload so that it no longer matches while its slots are still refilled from the old
 * template. */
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

/* Records for each slot the highest record that a started pod has used, and when its pod was found
 * on a dead node. Returns the version of the newest started pod that has no record, with a
 * generation of 0 if there is none. */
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
    /* Remember the digest of the template of the pods that run without a record. Once they are
     * gone, the API accepts a different template with the same hash, which must not pass for
     * theirs; see `find_unrecorded_digest`. */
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

/* Whether a slot has no fresh record, one whose pod still waits for its schedulingGates or another
 * scheduler, or one from which a pod may be assigned. */
enum grant { GRANT_NONE, GRANT_GATED, GRANT_FULL };

/* Returns what the slot's fresh record allows. It also advances the Pod of a gated record. */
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

/* Holds back the slot's pod of its new template until that is admitted, and returns true if a
 * record must be obtained for it.
 *
 * While there is no record, the old pod keeps running, so that a denial does not take down the
 * workload. A gated record is enough to let the old pod stop. If both pods have the same name, the
 * new Pod cannot be created until the old one is gone, so its gates would otherwise never be
 * removed. */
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
    /* The slot is vacant, and its new template is not admitted. If its previous template is, the
     * slot runs that for now. The new record is still requested, because the old pod may fit on no
     * node. */
    const enum grant fallback = grant_of(ctx, workload, slot, need->ordinal, last.template_hash);
    if (fallback != GRANT_NONE) {
        action->new_template = last.template_hash;
        action->awaits_record = fallback != GRANT_FULL;
    }
    return true;
}

/* Holds back the replacement of a lost pod of the slot's old template until that is admitted.
 * Returns true if a record must be obtained for it. */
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
    /* The strategy Recreate starts no new pod while an old one remains. Stopping only the old pods
     * whose replacements are admitted would lose those replicas for nothing, so all stay until
     * every slot has its record. */
    for (uint32_t i = 0; i < workload->slots_count && workload->spec->strategy.recreate; i++)
        actions[i].keeps_pods |= needs_count > 0;
    admitter_run(ctx, workload, needs, needs_count);
}
