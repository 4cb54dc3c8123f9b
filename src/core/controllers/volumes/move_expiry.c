/* Cancels interrupted volume moves. A move keeps pods from starting, so it must not outlive the
 * command that drives it. The destination cancels a move that is not renewed, and the source
 * cancels one whose destination is down. Canceling is a compare-and-set on the register, so it
 * cannot undo a completed move. */
#include <stdio.h>

#include "base/array.h"
#include "base/text.h"
#include "controllers/volume_moves.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/binding_changes.h"

/* A move expires unless its client renews it within this time. Clients do so several times per
 * second. */
#define MOVE_IDLE_MS 10000

struct move_search {
    const struct control_view *view;
    uint64_t self;
    bool has_moves;        /* Some volume is moving from or to this node. */
    uint64_t newest_hlc;   /* The newest version of the moves that this node may cancel, or 0. */
    const char *claim_key; /* One of those, or NULL. */
    uint32_t revision;
};

static void note_move(struct move_search *search, const struct store_object *object)
{
    struct model_binding binding;
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (!MODEL_BINDING_OF(object, &binding) || binding.moving_to == 0 ||
        (binding.node != search->self && binding.moving_to != search->self))
        return;
    search->has_moves = true;
    const struct store_object *pvc = model_owners_of(object->body, owners) > 0
                                         ? store_object(search->view->store, owners[0].key)
                                         : NULL;
    if (pvc == NULL || !ARRAY_EQUAL(pvc->uid, binding.claim_uid) ||
        (binding.moving_to != search->self && member_of(search->view, binding.moving_to) != NULL))
        return;
    if (object->version.hlc > search->newest_hlc)
        search->newest_hlc = object->version.hlc;
    search->claim_key = pvc->key;
    search->revision = binding.revision;
}

static bool is_finishing_a_move(const struct replication *replication)
{
    const struct binding_change *change = NULL;
    TAILQ_FOREACH (change, &replication->changes, link)
        if (change->wanted.verb == VOLUME_MOVE_FINISH && change->state != CHANGE_CANCELING)
            return true;
    return false;
}

/* Reports the result of a cancellation. Returns true if it has succeeded. */
static bool report_expiry(const struct reconcile_context *ctx, struct move_expiry *expiry)
{
    const struct binding_change *change = expiry->change;
    const enum error_code code = change->error.code;
    const char *name = strchr(change->claim.key, '/') + 1;
    if (code == ERROR_NONE)
        effects_trace(ctx->output->effects,
                      "the move of persistentvolumeclaim %s was interrupted; its data is on %s",
                      name, change->claim.binding.node_name);
    else if (code == ERROR_UNAVAILABLE || code == ERROR_TIMEOUT)
        TEXT_FORMAT(expiry->problem,
                    "the move of persistentvolumeclaim %.127s was interrupted; its pods wait "
                    "until a majority of the voters is up (see `shoal lease list`)",
                    name);
    binding_change_free(ctx->control, expiry->change);
    expiry->change = NULL;
    return code == ERROR_NONE;
}

void move_expiry_run(const struct reconcile_context *ctx)
{
    struct move_expiry *expiry = &ctx->control->replication->expiry;
    struct move_search search = {.view = ctx->view, .self = ctx->control->config.node};
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (expiry->due_boot_ms > now_boot_ms)
        return;
    expiry->due_boot_ms = now_boot_ms + VOLUME_TICK_MS;
    if (!ctx->view->is_synced || (expiry->change != NULL && (expiry->change->state != CHANGE_DONE ||
                                                             !report_expiry(ctx, expiry))))
        return;
    STORE_OBJECTS_FOREACH (object, ctx->view->store,
                           MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL))
        note_move(&search, object);
    if (search.newest_hlc > expiry->newest_hlc || is_finishing_a_move(ctx->control->replication))
        expiry->renewed_boot_ms = now_boot_ms;
    expiry->newest_hlc = search.newest_hlc;
    if (!search.has_moves)
        expiry->due_boot_ms = BOOT_MS_NEVER;
    if (search.claim_key == NULL || now_boot_ms < expiry->renewed_boot_ms + MOVE_IDLE_MS) {
        expiry->problem[0] = '\0';
        return;
    }
    const struct volume_request wanted = {.verb = VOLUME_MOVE_EXPIRE, .revision = search.revision};
    expiry->change =
        binding_change_begin(ctx->control, search.claim_key, wanted, &expiry->due_boot_ms);
}

const char *control_stuck_move(const struct control *control)
{
    return control->replication->expiry.problem;
}
