/* Scaling up from zero (proto/placement.md 8.1). The node that has a request writes the decision
 * itself, so that no request waits for a coordinator that may be dead or unreachable. */
#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/object/scale_decision.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/autoscaling/scale_target.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

void autoscaler_wake(const struct reconcile_context *ctx, const struct store_object *autoscaler,
                     const struct store_object *target, bool is_early)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct control_workload *workload = workload_find(ctx->control, target->uid);
    const bool is_model = workload != NULL && workload->yielding.is_model;
    const struct kube_scale_decision *before = workload_decision(ctx->view->store, target->key);
    /* A node that has not caught up must not write, because it could overwrite a higher count. A
     * model is woken only by an early report, which means that a request is waiting. A periodic
     * report also counts the requests that it served before it yielded. */
    if (!model_decision_key(target->key, key) || !ctx->view->may_heal || (is_model && !is_early))
        return;
    if (is_model ? !models_note_request(ctx, workload, target)
                 : !model_is_idle(before, target->body))
        return;
    const struct decision decision = {
        .replicas = (uint32_t)max_u64(1, model_effective_replicas(before, target->body)),
        .reason = "a request has arrived",
        .requested_wall_ms = is_model ? workload->yielding.waiting_wall_ms : 0,
        .node = model_decided_node(before)};
    decision_override(ctx, autoscaler, target, decision);
    /* Send the decision straight to the node that will act on it, ahead of gossip. */
    if (member_of(ctx->view, decision.node) != NULL)
        ctx->output->send_offers(ctx->output->context, decision.node, key, NULL, 0, false);
}

bool autoscaler_release(const struct object_view *view, const struct object_writer *writer)
{
    const struct store_object *target = autoscaler_scaled(view->store, view->object);
    char found[MODEL_KEY_TEXT_BYTES_MAX] = "", target_key[MODEL_KEY_TEXT_BYTES_MAX];
    OWNED_FOREACH (owned, &view->control->tasks, view->object->key) {
        const struct store_object *object = store_object(view->store, owned->child);
        if (object != NULL && model_decision_target(object->key, target_key) &&
            (target == NULL || !string_equal(target_key, target->key)) &&
            KUBE_OF(scale_decision, object)->spec->replicas == 0)
            TEXT_COPY(found, object->key);
    }
    if (found[0] != '\0')
        object_delete(writer, found);
    return found[0] != '\0';
}

/* Returns true for a Deployment with the strategy Recreate whose pods request devices. A slash in a
 * container's resources shows that, because only the name of an extended resource has one. */
static bool recreates_with_devices(const struct kube_workload_outline_spec *spec)
{
    if (spec->strategy->type != KUBE_STRATEGY_RECREATE || spec->replicas == 0)
        return false;
    KUBE_FOREACH (container, spec->template->spec->containers) {
        const struct bytes resources = container->resources;
        if (resources.size_bytes > 0 && memchr(resources.data, '/', resources.size_bytes) != NULL)
            return true;
    }
    return false;
}

void control_each_on_demand(const struct store *store, const char *namespace_name,
                            void (*visit)(void *context, const char *key, const char *target_key),
                            void *context)
{
    STORE_OBJECTS_FOREACH (autoscaler, store,
                           MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, namespace_name)) {
        const struct store_object *target = autoscaler_on_demand_target(store, autoscaler);
        if (target == NULL)
            continue;
        KUBE_FOREACH (metric, autoscaler_spec(autoscaler)->metrics) {
            const struct store_object *counted = autoscaler_counted(store, autoscaler, metric);
            if (counted != NULL)
                visit(context, counted->key, target->key);
        }
    }
    STORE_OBJECTS_FOREACH (deployment, store,
                           MODEL_KEY_PREFIX(&model_kind_deployment, namespace_name))
        if (recreates_with_devices(KUBE_OF(workload_outline, deployment)->spec))
            visit(context, deployment->key, deployment->key);
}
