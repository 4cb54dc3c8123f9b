#include "src/core/controllers/deletion/status_collector.h"

#include "base/text.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"

/* A change to a stored object triggers a check of its status. This periodic check covers Nodes,
 * which are not stored, and retries failed deletions. */
#define RECHECK_MS     600000
#define NODE_ID_DIGITS 16
/* How long a deleted Pod's record (its last assignment and phase) is kept, because watches need it
 * for the Pod's last event. */
#define POD_RECORD_MS 2000

bool status_is_orphaned(const struct store *store, const struct store_object *object)
{
    uint8_t uid[16];
    return model_status_is_key(object->key) &&
           (!model_uid_parse(model_status_uid(object->key), uid) ||
            store_object_by_uid(store, uid) == NULL);
}

/* Returns true if the object or node that the status describes is known to be gone. A missing
 * object proves nothing, because a status may arrive before it, so a tombstone is required. An
 * object that lost a concurrent creation may have no tombstone of its own, so one that deletes all
 * older versions of the key counts too (proto/state.md 3.2). */
static bool has_lost_object(const struct control_view *view, const struct store_object *status)
{
    const char *text = model_status_uid(status->key);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    uint64_t node = 0;
    if (!model_uid_parse(text, uid))
        return model_node_id_parse(text, NODE_ID_DIGITS, &node) == NODE_ID_DIGITS &&
               view->find_node(view->context, node).presence == CONTROL_NODE_REMOVED;
    return model_status_subject(status->body, key) &&
           (store_has_tombstone(view->store, key, uid) ||
            store_supersedes(view->store, key, status->version.hlc));
}

boot_ms_t status_collector_run(const struct reconcile_context *ctx, const char *key)
{
    const struct store_object *status = store_object(ctx->view->store, key);
    if (status == NULL || !status_is_orphaned(ctx->view->store, status))
        return BOOT_MS_NEVER;
    char pod[MODEL_KEY_TEXT_BYTES_MAX];
    const struct instant now = ctx->view->now;
    if (string_has_prefix(key, MODEL_POD_RECORD_PREFIX) &&
        model_status_subject(status->body, pod) &&
        now.wall_ms < store_written_wall_ms(ctx->view->store, now,
                                            store_last_deletion(ctx->view->store, pod)) +
                          POD_RECORD_MS)
        return now.boot_ms + POD_RECORD_MS;
    /* A write without a body deletes the status. */
    if (has_lost_object(ctx->view, status) &&
        ctx->output->write_object(ctx->output->context, &(struct control_write){.key = key}))
        return BOOT_MS_NEVER;
    return ctx->view->now.boot_ms + RECHECK_MS;
}
