/* Handles pods that have schedulingGates, or that name another scheduler (proto/placement.md 15).
 *
 * An outside controller must be able to remove the gates or bind the pod, so it needs a Pod object
 * before the pod has a node. The coordinator therefore stores a Pending pod
 * (pods/pending_objects.h) for each gated record. Once that Pod has been released, it is copied
 * into a new record, from which a node can fill the slot. */
#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/object/finalizers.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/pods/pending_objects.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* The retry interval while the Pod's name is taken, or the store rejects a write. */
#define RETRY_MS 1000
/* How long after its last write a bound pod waits for a node that is dead or unknown. */
#define MISSING_NODE_MS 10000

/* Returns true if the Pod has passed the stage at which its record was written: its gates have been
 * removed, or its scheduler has bound it. */
static bool has_advanced(struct bytes pod, const struct admission_record *record)
{
    const enum model_pod_hold hold = model_pod_hold_of(pod);
    return hold != MODEL_HOLD_GATES &&
           hold != model_pod_hold_of(model_admitted_template(record->workload));
}

/* Writes a new record for the slot, with the Pod as it is now. */
static bool release_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                        uint32_t ordinal, struct admission_record record, struct bytes pod)
{
    buf_auto_t body = BUF_INIT;
    model_admitted_workload(record.workload, record.name.template_hash, pod, &body);
    record.workload = bytes_of_buf(&body);
    return admitter_write(ctx, workload, ordinal, &record);
}

/* Deletes the Pod of an earlier pod of this workload that has the name that the new one needs. It
 * does so only if the slot has no pod, and not in a minority, where that pod may be running on the
 * other side of a partition. */
static void free_name(const struct reconcile_context *ctx, const struct control_workload *workload,
                      uint32_t ordinal, const char *key, struct bytes earlier)
{
    MEM_AUTO struct pod_info *pods = slot_pods(ctx->view->store, workload_slot(workload, ordinal));
    struct model_mirror mirror;
    if (!pods[0].present && !ctx->view->is_minority && model_pod_mirror_read(earlier, &mirror) &&
        ARRAY_EQUAL(workload->uid, mirror.workload_uid) && !model_deletion_of(earlier).marked)
        (void)ctx->output->write_object(ctx->output->context, &(struct control_write){.key = key});
}

/* Deletes a Pod that its scheduler has bound to a node that is dead or unknown. No other node may
 * run it, so the slot would stay vacant. Its replacement gives the scheduler another choice. */
static void delete_if_stranded(const struct reconcile_context *ctx,
                               struct control_workload *workload,
                               const struct admission_record *record, const char *key,
                               const struct store_object *pod)
{
    const struct control_view *view = ctx->view;
    const struct bytes node_name = model_admitted_binding(record->workload);
    if (node_name.size_bytes == 0)
        return;
    for (size_t i = 0; i < view->members_count; i++)
        if (bytes_equal(view->members[i].record->name, node_name))
            return;
    workload_schedule(ctx->control, workload, view->now.boot_ms + RETRY_MS);
    if (admitter_rank(ctx, workload) == 0 && !view->is_minority &&
        view->now.wall_ms >=
            store_written_wall_ms(view->store, view->now, pod->version.hlc) + MISSING_NODE_MS)
        (void)ctx->output->write_object(ctx->output->context, &(struct control_write){.key = key});
}

void gates_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                     uint32_t ordinal, const struct admission_record *record)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!ctx->view->may_heal || !record->has_pod)
        return;
    const struct store_object *pod =
        store_raw_object(ctx->view->store, records_pod_key(workload, record, ordinal, key));
    const bool is_own = pod != NULL && ARRAY_EQUAL(pod->uid, record->pod_uid);
    if (is_own && !record->is_gated)
        delete_if_stranded(ctx, workload, record, key, pod);
    if (!record->is_gated || (is_own && !has_advanced(pod->body, record)))
        return;
    const bool may_write =
        admitter_rank(ctx, workload) == 0 && ctx->control->run_bytes <= 2 * RUN_BYTES_MAX;
    bool is_done = false;
    if (may_write && pod == NULL)
        is_done = pending_create(ctx, workload, ordinal, record);
    else if (may_write && is_own)
        is_done = release_pod(ctx, workload, ordinal, *record, pod->body);
    else if (may_write)
        free_name(ctx, workload, ordinal, key, pod->body);
    if (!is_done)
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + RETRY_MS);
}
