/* Restores the binding registers that were lost when the voters were reset. Without its register, a
 * PVC could be bound again by a node that lacks the VolumeBinding. Each voter reads all registers,
 * one at a time, once per reset and once per restart. */
#include "base/array.h"
#include "controllers/volume_moves.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* Frees a change that is done. Returns true unless it must be repeated. */
static bool end_restore(struct control *control, struct register_restore *restore)
{
    const enum error_code code = restore->change->error.code;
    const bool is_settled = code == ERROR_NONE || code == ERROR_NOT_FOUND;
    if (is_settled)
        ARRAY_COPY(restore->after, restore->change->claim.key);
    binding_change_free(control, restore->change);
    restore->change = NULL;
    return is_settled;
}

void register_restore_run(const struct reconcile_context *ctx)
{
    struct register_restore *restore = &ctx->control->replication->restore;
    const struct control_view *view = ctx->view;
    struct model_binding binding;
    const char *claim_key = NULL;
    if (restore->due_boot_ms > view->now.boot_ms)
        return;
    restore->due_boot_ms = view->now.boot_ms + VOLUME_TICK_MS;
    if (restore->change != NULL &&
        (restore->change->state != CHANGE_DONE || !end_restore(ctx->control, restore)))
        return;
    if (view->voter_lineage != 0 && !view->is_synced)
        return;
    if (view->voter_lineage != restore->lineage)
        restore->after[0] = '\0';
    restore->lineage = view->voter_lineage;
    restore->due_boot_ms = BOOT_MS_NEVER;
    if (restore->lineage != 0)
        STORE_OBJECTS_FOREACH (pvc, view->store,
                               MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL),
                               .after = restore->after)
            if (volumes_binding(view, pvc, &binding)) {
                claim_key = pvc->key;
                break;
            }
    if (claim_key != NULL)
        restore->change = binding_change_begin(ctx->control, claim_key,
                                               (struct volume_request){.verb = VOLUME_READ},
                                               &restore->due_boot_ms);
}

void control_roster_changed(struct control *control)
{
    control->replication->restore.due_boot_ms = 0;
}
