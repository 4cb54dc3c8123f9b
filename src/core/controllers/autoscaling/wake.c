/* Scaling up from zero (proto/placement.md 8.1). The node that has a request writes the decision
 * itself, so that no request waits for a coordinator that may be dead or unreachable. */
#include <stdio.h>
#include <string.h>

#include "autoscaler.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/scale_decision.h"
#include "scale_target.h"
#include "writes/writer.h"

void autoscaler_wake(const struct reconcile_context *ctx, const struct store_object *autoscaler,
                     const struct store_object *target)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *before =
        model_decision_key(target->key, key) ? store_object(ctx->view->store, key) : NULL;
    /* A node that is not synchronized could overwrite a higher count. */
    if (before == NULL || !model_is_idle(before->body, target->body) || !ctx->view->may_heal)
        return;
    const struct decision decision = {
        .replicas = 1,
        .reason = "a request has arrived",
        .metrics =
            slice_parse(slice_member(slice_from_member(before->body, "spec"), "currentMetrics")),
        .node = model_decided_node(before->body)};
    struct object_outcome outcome = {.failed = false};
    struct object_writer writer = {
        .ctx = ctx, .outcome = &outcome, .hidden_count = store_hidden_count(ctx->view->store)};
    memcpy(writer.uid, autoscaler->uid, sizeof(writer.uid));
    if (model_key_parse(autoscaler->key, &writer.key))
        decision_write(&writer, autoscaler, target, &decision, 0);
    json_decref(decision.metrics);
    /* Send the decision straight to the node that will act on it, ahead of gossip. */
    if (member_of(ctx->view, decision.node) != NULL)
        ctx->output->send_offers(ctx->output->context, decision.node, key, NULL, 0, false);
}

struct abandoned {
    const struct store *store;
    const char *target_key; /* The current target, or "". */
    char found[MODEL_KEY_TEXT_BYTES_MAX];
};

static void note_abandoned(void *context, const char *key)
{
    struct abandoned *abandoned = context;
    const struct store_object *object = store_object(abandoned->store, key);
    char target_key[MODEL_KEY_TEXT_BYTES_MAX];
    if (object != NULL && model_decision_target(key, target_key) &&
        strcmp(target_key, abandoned->target_key) != 0 &&
        model_spec_is_zero(object->body, "replicas"))
        (void)snprintf(abandoned->found, sizeof(abandoned->found), "%s", key);
}

bool autoscaler_release(const struct object_view *view, const struct object_writer *writer,
                        const json_t *reference)
{
    const struct store_object *target =
        scale_reference_find(view->store, view->object, reference, "apps/v1");
    struct abandoned abandoned = {.store = view->store,
                                  .target_key = target != NULL ? target->key : ""};
    object_each_owned(writer, note_abandoned, &abandoned);
    if (abandoned.found[0] != '\0')
        object_delete(writer, abandoned.found);
    return abandoned.found[0] != '\0';
}

struct search {
    const struct store *store;
    void (*visit)(void *context, const char *key, const char *target_key);
    void *context;
};

static bool visit_counted(void *context, const struct store_object *autoscaler)
{
    const struct search *search = context;
    if (!model_spec_is_zero(autoscaler->body, "minReplicas"))
        return true;
    json_auto_t *json = model_body_parse(autoscaler->body);
    const json_t *metrics = field_at(json, "spec.metrics");
    const struct store_object *target = scale_reference_find(
        search->store, autoscaler, field_at(json, "spec.scaleTargetRef"), "apps/v1");
    const bool is_enabled = target != NULL && !model_spec_is_zero(target->body, "replicas");
    for (size_t i = 0; i < json_array_size(metrics) && is_enabled; i++) {
        const struct store_object *counted =
            autoscaler_counted(search->store, autoscaler, json_array_get(metrics, i));
        if (counted != NULL)
            search->visit(search->context, counted->key, target->key);
    }
    return true;
}

void control_each_on_demand(const struct store *store, const char *namespace_name,
                            void (*visit)(void *context, const char *key, const char *target_key),
                            void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    store_each_object(store,
                      model_key_prefix(&model_kind_horizontalpodautoscaler, namespace_name, prefix),
                      visit_counted, &(struct search){store, visit, context});
}
