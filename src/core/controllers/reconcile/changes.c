/* Queues the changes of objects, and delivers them between reconciliations. A controller's own
 * write thus never runs a handler while that controller is active. */
#include "controllers/changes.h"

#include "base/assert.h"
#include "base/memory.h"
#include "model/object/revision.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/template_retention.h"
#include "src/core/controllers/workloads/workload.h"

struct queued_change {
    char *key;
    enum control_change_source source;
};

void control_queue_change(struct control *control, const char *key,
                          enum control_change_source source)
{
    MEM_GROW(control->changes, control->changes_count, control->changes_capacity);
    control->changes[control->changes_count++] = (struct queued_change){mem_strdup(key), source};
}

void control_object_changed(struct control *control, const uint8_t workload_uid[static 16],
                            const char *key, boot_ms_t now_boot_ms)
{
    ASSERT(!control->is_reconciling);
    struct control_workload *workload = workload_ensure(control, workload_uid, key);
    workload_set_finished(control, workload, false);
    workload_schedule(control, workload, now_boot_ms);
}

void control_name_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    ASSERT(!control->is_reconciling);
    admission_key_changed(control, key, now_boot_ms);
    workloads_schedule_by_key(control, key, now_boot_ms);
}

void control_submitted(struct control *control, const uint8_t workload_uid[static 16],
                       boot_ms_t now_boot_ms)
{
    struct control_workload *workload = workload_find(control, workload_uid);
    if (workload == NULL)
        return;
    workload->submitted_until_boot_ms = now_boot_ms + OFFER_SPAN_MS;
    workload_schedule(control, workload, now_boot_ms);
}

static void deliver_change(struct control *control, const struct store *store,
                           const struct queued_change *change, struct instant now)
{
    const char *key = change->key;
    const struct store_object *object = store_object(store, key);
    const struct model_kind_info *kind = model_key_kind(key);
    uint8_t uid[16];
    store_enter(store, key);
    if (object != NULL && object->body.size_bytes > 0 && kind != NULL &&
        model_kind_is_workload(kind) && !model_is_revision(key, object->body))
        control_object_changed(control, object->uid, key, now.boot_ms);
    control_name_changed(control, key, now.boot_ms);
    if (control_template_owner(key, uid))
        control_assignments_changed(control, uid, now.boot_ms);
    if (store_quarantined_object(store, key) == NULL)
        control_object_written(control, store, key, change->source == CONTROL_CHANGE_CLIENT, now);
    if (object != NULL && change->source == CONTROL_CHANGE_CONTROLLER)
        control_submitted(control, object->uid, now.boot_ms);
    store_leave(store);
}

void control_deliver_changes(struct control *control, const struct store *store, struct instant now)
{
    if (control->is_reconciling)
        return;
    retention_take_displaced(control);
    for (size_t i = 0; i < control->changes_count; i++)
        deliver_change(control, store, &control->changes[i], now);
    changes_clear(control);
}

void changes_clear(struct control *control)
{
    while (control->changes_count > 0)
        mem_free(control->changes[--control->changes_count].key);
}

void changes_hold(const struct reconcile_context *ctx)
{
    ASSERT(!ctx->control->is_reconciling);
    ctx->control->is_reconciling = true;
}

void changes_release(const struct reconcile_context *ctx)
{
    ctx->control->is_reconciling = false;
    control_deliver_changes(ctx->control, ctx->view->store, ctx->view->now);
}
