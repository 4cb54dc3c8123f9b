/* Scaling up from zero (proto/placement.md 8.1). The node that has a request writes the decision
 * itself, so that no request waits for a coordinator that may be dead or unreachable. */
#include <stdio.h>
#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/autoscaling/scale_target.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/writes/writer.h"

/* Writes a decision on any node. It keeps the metrics that users see. */
static void override_decision(const struct reconcile_context *ctx,
                              const struct store_object *autoscaler,
                              const struct store_object *target, struct decision decision)
{
    struct object_outcome outcome = {.failed = false};
    struct object_writer writer = {
        .ctx = ctx, .outcome = &outcome, .hidden_count = store_hidden_count(ctx->view->store)};
    decision.metrics =
        slice_parse(workload_decision(ctx->view->store, target->key)->spec->current_metrics);
    memcpy(writer.uid, autoscaler->uid, sizeof(writer.uid));
    if (model_key_parse(autoscaler->key, &writer.key))
        decision_write(&writer, autoscaler, target, &decision, UINT32_MAX);
    json_decref(decision.metrics);
}

struct model_pods {
    uint32_t active_count, started_count, spare_count;
};

static struct model_pods count_model_pods(const struct store *store, const uint8_t uid[static 16])
{
    struct model_pods pods = {.active_count = 0};
    STORE_ASSIGNMENTS_FOREACH (pod, store, .workload_uid = uid) {
        if (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING ||
            pod->state == WIRE_ASSIGNMENT_STATE_FAILED)
            continue;
        pods.active_count++;
        pods.started_count += pod->state != WIRE_ASSIGNMENT_STATE_INTENT;
        pods.spare_count += pod->turn == WIRE_TURN_SPARE;
    }
    return pods;
}

void autoscaler_wake(const struct reconcile_context *ctx, const struct store_object *autoscaler,
                     const struct store_object *target, bool is_early)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct control_workload *workload = workload_find(ctx->control, target->uid);
    const bool is_model = workload != NULL && workload->yielding.is_model;
    const struct kube_scale_decision *before = workload_decision(ctx->view->store, target->key);
    /* A node that is not synchronized could overwrite a higher count. A periodic report also has
     * the requests that a model served before it yielded. */
    if (!model_decision_key(target->key, key) || !ctx->view->may_heal || (is_model && !is_early))
        return;
    const bool lacks_pod = is_model && before->spec->requested_wall_ms == 0 &&
                           count_model_pods(ctx->view->store, target->uid).active_count == 0;
    if (!lacks_pod && !model_is_idle(before, target->body))
        return;
    const struct decision decision = {
        .replicas = (uint32_t)max_u64(1, model_effective_replicas(before, target->body)),
        .reason = "a request has arrived",
        .requested_wall_ms = is_model ? ctx->view->now.wall_ms : 0,
        .node = model_decided_node(before)};
    override_decision(ctx, autoscaler, target, decision);
    /* Send the decision straight to the node that will act on it, ahead of gossip. */
    if (member_of(ctx->view, decision.node) != NULL)
        ctx->output->send_offers(ctx->output->context, decision.node, key, NULL, 0, false);
}

/* Returns the target if the autoscaler may scale it to zero, and no user has done so; or NULL. */
static const struct store_object *on_demand_target(const struct store *store,
                                                   const struct store_object *autoscaler)
{
    const struct store_object *target = autoscaler_spec(autoscaler)->min_replicas == 0
                                            ? autoscaler_scaled(store, autoscaler)
                                            : NULL;
    return KUBE_OF(workload_outline, target)->spec->replicas > 0 ? target : NULL;
}

static bool wakes_workload(const struct store *store, const struct store_object *autoscaler,
                           const struct control_workload *workload)
{
    const struct kube_horizontal_pod_autoscaler_spec *spec = autoscaler_spec(autoscaler);
    if (!string_equal(spec->scale_target_ref->name, workload->spec->name) ||
        spec->behavior->scale_down->select_policy == KUBE_SELECT_POLICY_DISABLED)
        return false;
    const struct store_object *target = on_demand_target(store, autoscaler);
    KUBE_FOREACH (metric, spec->metrics)
        if (metric->object->is_set && !model_metric_needs_adapter(metric))
            return target != NULL && memcmp(target->uid, workload->uid, sizeof(target->uid)) == 0;
    return false;
}

/* Returns the autoscaler that makes the workload a model, or NULL. One that is older than its
 * target may have made no decision yet. */
static const struct store_object *autoscaler_of_model(const struct store *store,
                                                      const struct control_workload *workload)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (!workload->spec_valid || workload->terminating || !workload->has_devices ||
        !model_key_kind(workload->key)->scalable)
        return NULL;
    const struct kube_scale_decision *decision = workload_decision(store, workload->key);
    const struct store_object *owner =
        decision->is_set && model_owners_of(decision->json, owners) > 0
            ? store_object_by_uid(store, owners[0].uid)
            : NULL;
    if (owner != NULL)
        return wakes_workload(store, owner, workload) ? owner : NULL;
    model_key_prefix(&model_kind_horizontalpodautoscaler, workload->spec->namespace_name, prefix);
    STORE_OBJECTS_FOREACH (autoscaler, store, prefix)
        if (wakes_workload(store, autoscaler, workload))
            return autoscaler;
    return NULL;
}

void autoscaler_follow_model(const struct reconcile_context *ctx, struct control_workload *workload)
{
    struct control *control = ctx->control;
    const struct store *store = ctx->view->store;
    const struct store_object *autoscaler = autoscaler_of_model(store, workload);
    const struct yielding before = workload->yielding;
    workload->yielding = (struct yielding){.is_model = autoscaler != NULL};
    workload->yielding.hands_over =
        autoscaler != NULL || (workload->spec_valid && !workload->terminating &&
                               workload->has_devices && workload->spec->strategy.recreate);
    if (autoscaler == NULL)
        return;
    if (!control->has_models)
        workloads_schedule_unsettled(control, 0); /* Jobs may now have victims. */
    control->has_models = true;
    const struct model_pods pods = count_model_pods(store, workload->uid);
    workload->yielding.has_pod = pods.active_count > 0;
    workload->yielding.spare_count = pods.spare_count;
    if (pods.spare_count > before.spare_count) {
        place_queue_victims_changed(control->queue);
        queue_schedule(control, ctx->view->now.boot_ms);
    }
    if (before.has_yielded && pods.active_count < workload->spec->replicas) {
        override_decision(ctx, autoscaler, store_object_by_uid(store, workload->uid),
                          (struct decision){.replicas = pods.active_count,
                                            .reason = "a pod has yielded its devices",
                                            .node = control->config.node});
    } else if (pods.started_count == 0) {
        workload->yielding.requested_wall_ms =
            workload_decision(store, workload->key)->spec->requested_wall_ms;
        workload->yielding.precedes_until_boot_ms = before.precedes_until_boot_ms;
    }
}

void autoscaler_changed(struct control *control, const char *key, boot_ms_t now_boot_ms)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key parsed;
    if (!model_key_parse(key, &parsed))
        return;
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (!info->scalable)
            continue;
        for (struct control_workload *workload =
                 workloads_from(control, model_key_prefix(info, parsed.namespace_name, prefix));
             workload != NULL && string_has_prefix(workload->key, prefix);
             workload = workloads_after(workload))
            if (workload->has_devices)
                workload_schedule(control, workload, now_boot_ms);
    }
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

/* Only the name of an extended resource has a slash. */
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
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(&model_kind_horizontalpodautoscaler, namespace_name, prefix);
    STORE_OBJECTS_FOREACH (autoscaler, store, prefix) {
        const struct store_object *target = on_demand_target(store, autoscaler);
        if (target == NULL)
            continue;
        KUBE_FOREACH (metric, autoscaler_spec(autoscaler)->metrics) {
            const struct store_object *counted = autoscaler_counted(store, autoscaler, metric);
            if (counted != NULL)
                visit(context, counted->key, target->key);
        }
    }
    model_key_prefix(&model_kind_deployment, namespace_name, prefix);
    STORE_OBJECTS_FOREACH (deployment, store, prefix)
        if (recreates_with_devices(KUBE_OF(workload_outline, deployment)->spec))
            visit(context, deployment->key, deployment->key);
}
