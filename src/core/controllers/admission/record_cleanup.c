/* Deletes the admission records that no pod needs. A record stays while an assignment refers to it,
 * even one on a dead node, and while it is the newest one of a slot and template that are still
 * wanted.
 *
 * After a partition, a record can arrive before the assignment that refers to it, and would look
 * unused. A sweep therefore only *condemns* an unused record, and the next sweep deletes it if it
 * is still unused. */
#include <stdlib.h>

#include "base/compare.h"
#include "base/memory.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/slot_history.h"
#include "src/core/controllers/state/workloads.h"

#define SWEEP_MS 30000
/* Limits the deletions of one sweep. */
#define UNUSED_MAX 256

/* A set of record IDs is a buffer of uint64_t, which must be sorted before it is searched. */
static void sort_ids(struct buf *ids)
{
    if (ids->size_bytes > 0)
        qsort(ids->data, ids->size_bytes / sizeof(uint64_t), sizeof(uint64_t), compare_u64_items);
}

static bool contains(const struct buf *ids, uint64_t id)
{
    return ids->size_bytes > 0 && bsearch(&id, ids->data, ids->size_bytes / sizeof(id), sizeof(id),
                                          compare_u64_items) != NULL;
}

static bool is_wanted(const struct reconcile_context *ctx, const struct control_workload *workload,
                      struct record_name name)
{
    if (!admission_is_required(workload))
        return false;
    if (workload->controller->per_node)
        return name.template_hash == workload->template_hash &&
               member_of(ctx->view, name.slot) != NULL;
    if (!workload_has_slot(workload, name.slot) ||
        !controller_wants(workload->controller, workload->spec, (uint32_t)name.slot))
        return false;
    return slot_uses_template(ctx->control, workload, (uint32_t)name.slot, name.template_hash);
}

/* Deletes the unused records that are condemned, and returns the IDs of all unused ones. */
static struct buf delete_unused(const struct reconcile_context *ctx,
                                const struct control_workload *workload,
                                const struct record_name *names)
{
    buf_auto_t used = BUF_INIT;
    struct buf unused = BUF_INIT;
    for (int stale = 0; stale < 2; stale++)
        STORE_BRIEFS_FOREACH (pod, ctx->view->store, .workload_uid = workload->uid,
                              .is_stale = stale)
            buf_append(&used, &pod->admission, sizeof(pod->admission));
    sort_ids(&used);
    for (const struct record_name *name = names;
         name->id != 0 && unused.size_bytes < UNUSED_MAX * sizeof(name->id); name++) {
        if (contains(&used, name->id) ||
            (records_is_newest(name) && is_wanted(ctx, workload, *name)))
            continue;
        buf_append(&unused, &name->id, sizeof(name->id));
        if (contains(&workload->admission->condemned, name->id))
            records_delete(ctx, workload, *name);
    }
    sort_ids(&unused);
    return unused;
}

/* Deletes a failure record of a node that is no longer a member, and this node's if the workload no
 * longer needs admission. Returns true if the workload still has any. */
static bool delete_failures(const struct reconcile_context *ctx,
                            const struct control_workload *workload)
{
    const uint64_t self = ctx->control->config.node,
                   gone = records_abandoned_failure(ctx, workload);
    if (gone != 0)
        records_set_failure(ctx, workload, gone, NULL);
    if (!admission_is_required(workload) &&
        records_failure(ctx->view->store, workload, self) != NULL)
        records_set_failure(ctx, workload, self, NULL);
    return records_failure(ctx->view->store, workload, 0) != NULL;
}

void admission_sweep(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct workload_admission *state = workload->admission;
    const struct store_object *object = workload_object(ctx->view->store, workload);
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (state == NULL || object == NULL || !ctx->view->may_heal)
        return;
    if (state->sweep_boot_ms == 0)
        state->sweep_boot_ms = now_boot_ms + SWEEP_MS;
    if (!workload_reached_or_schedule(ctx, workload, state->sweep_boot_ms))
        return;
    MEM_AUTO struct record_name *names = records_list(ctx->view->store, workload);
    const bool has_failures = delete_failures(ctx, workload);
    const struct buf unused =
        coordinates(ctx, workload->uid) ? delete_unused(ctx, workload, names) : BUF_INIT;
    buf_fini(&state->condemned);
    state->condemned = unused;
    state->sweep_boot_ms = unused.size_bytes > 0 ? now_boot_ms + SWEEP_MS : 0;
    if (unused.size_bytes > 0)
        workload_schedule(ctx->control, workload, state->sweep_boot_ms);
    if (names[0].id == 0 && !has_failures && !state->is_matched)
        admission_free(workload);
}
