/* Writes the permits and verdicts of run-once Pods (jobs/run_once_permits.h). */
#include <inttypes.h>
#include <stdio.h>

#include "base/text.h"
#include "model/object/owner.h"
#include "src/core/controllers/jobs/run_once_permits.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/workloads.h"

void verdict_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                   uint32_t ordinal, json_t *fields)
{
    progress_write(ctx, workload, (struct progress_name){.ordinal = ordinal}, fields);
}

static json_t *node_json(uint64_t node)
{
    char text[17];
    TEXT_FORMAT(text, "%016" PRIx64, node);
    return json_string(text);
}

bool permit_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                  struct permit *permit)
{
    char uid[MODEL_UID_TEXT_BYTES];
    KUBE_LOCAL_TREE(pod_status, status, permit->status);
    json_t *fields = json_pack("{s:I, s:o, s:s}", "step", (json_int_t)(permit->step + 1), "holder",
                               node_json(permit->holder), "result", status->phase);
    json_object_set_new(fields, "incarnation",
                        json_integer((json_int_t)ctx->control->config.generation));
    json_object_set_new(fields, "creator", node_json(permit->creator));
    if (permit->next != 0)
        json_object_set_new(fields, "next", node_json(permit->next));
    if (permit->is_used)
        json_object_set_new(fields, "pod", json_string(model_uid_format(permit->pod_uid, uid)));
    if (permit->status != NULL)
        json_object_set(fields, "status", permit->status);
    progress_write(ctx, workload, permit_name(workload, permit->ordinal), fields);
    struct permit written = permit_read(ctx->view->store, workload, permit->ordinal);
    bool is_written = written.step == permit->step + 1;
    permit_fini(&written);
    permit->step += is_written;
    return is_written;
}
