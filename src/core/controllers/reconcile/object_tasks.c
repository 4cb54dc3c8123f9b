/* Runs the object controllers that are due. */
#include "base/array.h"
#include "model/object/finalizers.h"
#include "model/object/status_register.h"
#include "src/core/controllers/deletion/namespaces.h"
#include "src/core/controllers/deletion/status_collector.h"
#include "src/core/controllers/reconcile/object_dispatch.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/reconcile/reconcile.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/workloads/workload.h"

/* Maximum objects per call, so that deleting a large namespace does not stall the agent. */
#define OBJECTS_PER_RUN 32

/* Retry delay after a failed write, such as when this node's clock is ahead or the store is
 * full. */
#define RETRY_MS 5000

/* Returns a view to be freed with `workload_view_fini`, or NULL for per-node workloads and other
 * objects. */
static const struct workload_view *view_workload(const struct reconcile_context *ctx,
                                                 const struct store_object *object,
                                                 struct workload_view *ret_view)
{
    struct control_workload *workload = workload_find(ctx->control, object->uid);
    if (workload == NULL || workload->controller->per_node)
        return NULL;
    workload_refresh(ctx, workload);
    bool valid = workload->spec != NULL;
    if (valid) {
        run_refresh(ctx->view, workload);
        workload_view_init(ctx->control, ctx->view, workload, workload->spec, ret_view);
    }
    return valid ? ret_view : NULL;
}

static void release_spec(const struct reconcile_context *ctx, const uint8_t uid[static 16])
{
    struct control_workload *workload = workload_find(ctx->control, uid);
    if (workload != NULL)
        workload_release_spec(ctx->control, workload);
}

static boot_ms_t reconcile(const struct reconcile_context *ctx, const char *key,
                           struct namespace_survey *survey)
{
    boot_ms_t next_boot_ms = BOOT_MS_NEVER;
    const struct object_controller *controller = NULL;
    for (size_t i = 0; (controller = objects_controller(ctx->control, i)) != NULL; i++) {
        struct object_outcome outcome = {.failed = false};
        struct object_writer writer = {
            .ctx = ctx, .outcome = &outcome, .hidden_count = store_hidden_count(ctx->view->store)};
        struct object_view view = {.object = store_object(ctx->view->store, key),
                                   .store = ctx->view->store,
                                   .control = ctx->control,
                                   .cluster = ctx->view,
                                   .now = ctx->view->now,
                                   .lacks_majority = ctx->view->lacks_majority,
                                   .autoscalers = &ctx->control->autoscalers,
                                   .survey = survey};
        if (view.object == NULL || !model_key_parse(key, &writer.key))
            return BOOT_MS_NEVER;
        if (!objects_concerns(controller, &view) ||
            (!controller->finalizes && model_deletion_of(view.object->body).marked))
            continue;
        ctx->control->run_bytes += parse_cost_bytes(view.object->body);
        ARRAY_COPY(writer.uid, view.object->uid);
        struct workload_view workload = {.slots = NULL};
        view.workload = view_workload(ctx, view.object, &workload);
        writer.run_bytes_before = ctx->control->run_bytes;
        changes_hold(ctx);
        boot_ms_t boot_ms = controller->reconcile(&view, &writer);
        workload_view_fini(&workload);
        release_spec(ctx, writer.uid);
        changes_release(ctx);
        if (outcome.queues_contents)
            objects_queue_namespace(ctx, writer.key.name);
        /* Delay the next run after a failed write. A controller that has used up its budget asks to
         * continue at once, and would otherwise repeat that write in a tight loop. */
        if (outcome.lacks_quota || (outcome.failed && object_writer_is_over_budget(&writer)) ||
            ((outcome.failed || object_writer_has_missed_objects(&writer)) &&
             boot_ms > ctx->view->now.boot_ms + RETRY_MS))
            boot_ms = ctx->view->now.boot_ms + RETRY_MS;
        next_boot_ms = boot_ms < next_boot_ms ? boot_ms : next_boot_ms;
    }
    return next_boot_ms;
}

void tasks_run(const struct reconcile_context *ctx)
{
    struct object_tasks *tasks = &ctx->control->tasks;
    struct namespace_survey survey = {.name = ""};
    for (int i = 0; i < OBJECTS_PER_RUN && ctx->control->run_bytes <= RUN_BYTES_MAX &&
                    tasks_deadline(tasks) <= ctx->view->now.boot_ms;
         i++) {
        char key[MODEL_KEY_TEXT_BYTES_MAX];
        if (!tasks_take(ctx, key))
            continue;
        store_enter(ctx->view->store, key);
        boot_ms_t next_boot_ms = model_status_is_key(key) ? status_collector_run(ctx, key)
                                                          : reconcile(ctx, key, &survey);
        store_leave(ctx->view->store);
        if (next_boot_ms != BOOT_MS_NEVER)
            task_due(tasks, key, next_boot_ms, false);
    }
}
