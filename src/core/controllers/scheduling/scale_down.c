/* Chooses the slots that a scale-down keeps, on one node (workload/kept_slots.h). */
#include "base/json_text.h"
#include "base/memory.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workload/kept_slots.h"
#include "src/core/controllers/workload/workload.h"
#include "src/core/controllers/writes/writer.h"

/* The node that wrote the replica count chooses at once. The workload's coordinator chooses only
 * after this time, by which a choice that exists has arrived. */
#define TAKEOVER_MS 5000
/* Retry delay after a rejected write, and polling interval for this node's turn. */
#define RETRY_MS 1000
/* The work budget that ranking one slot uses; see RUN_BYTES_MAX. */
#define RANKING_BYTES 256
/* Adopted Pods that one choice deletes. The others are ranked again. */
#define DELETIONS_MAX 128

static bool is_chooser(const struct reconcile_context *ctx, const struct control_workload *workload)
{
    const struct control_view *view = ctx->view;
    const uint64_t self = ctx->control->config.node;
    if (workload->scaling.chooser == self)
        return view->may_heal || workload->submitted_until_boot_ms > view->now.boot_ms;
    const struct store_object *object = store_object_by_uid(view->store, workload->uid);
    return view->now.boot_ms >= workload->scaling.since_boot_ms + TAKEOVER_MS && object != NULL &&
           object_coordinator(view, object) == self;
}

static void choose_slots(const struct reconcile_context *ctx, struct control_workload *workload)
{
    json_auto_t *deleted = json_array();
    struct slot_set *kept = kept_slots_choose(ctx, workload, workload->scaling.count, deleted);
    progress_write(ctx, workload, PROGRESS_OF_WORKLOAD, kept_slots_record(workload, kept));
    for (size_t i = 0; i < json_array_size(deleted) && i < DELETIONS_MAX; i++)
        (void)ctx->output->write_object(
            ctx->output->context,
            &(struct control_write){.key = json_text(json_array_get(deleted, i))});
    ctx->control->run_bytes += (size_t)workload->slots_count * RANKING_BYTES;
    mem_free(kept);
    workload_update_slot_count(ctx, workload);
}

void scale_down_choose(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (workload->scaling.needs_choice && is_chooser(ctx, workload))
        choose_slots(ctx, workload);
    if (workload->scaling.needs_choice)
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + RETRY_MS);
}
