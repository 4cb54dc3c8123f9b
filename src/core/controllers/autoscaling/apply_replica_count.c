/* Writes ScaleDecisions (proto/placement.md 8). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/autoscaling/scale_target.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/templates/templates.h"

/* Minimum interval between writes that only refresh the displayed metrics. Every write goes to all
 * nodes. */
#define SHOW_AGAIN_MS 60000

/* Returns true if `before` belongs to another autoscaler that still has this target. */
static bool has_other_autoscaler(const struct object_writer *writer,
                                 const struct store_object *target, struct bytes before)
{
    const struct store *store = writer->ctx->view->store;
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct scale_target theirs;
    if (model_owners_of(before, owners) == 0 || ARRAY_EQUAL(writer->uid, owners[0].uid))
        return false;
    const struct store_object *other = store_object_by_uid(store, owners[0].uid);
    if (other == NULL || !scale_target_init(&theirs, store, other))
        return false;
    const bool is_same = string_equal(theirs.object->key, target->key);
    scale_target_fini(&theirs);
    return is_same;
}

/* Builds the owner references of a ScaleDecision. The autoscaler is the first owner. The target
 * workload is the second, so that the decision, and with it the replica count, survives the
 * autoscaler's deletion. A count of 0 must not survive, because nothing could then wake the
 * workload. */
static json_t *decision_owners(const struct object_writer *writer, const struct model_key *target,
                               const uint8_t target_uid[static 16], const struct decision *decision)
{
    json_t *second = decision->replicas > 0 && decision->from_replicas == 0
                         ? model_owner_reference(target, target_uid)
                         : NULL;
    json_object_del(second, "controller");
    return json_pack("[o, o*]", model_owner_reference(&writer->key, writer->uid), second);
}

static json_t *decision_failure(const struct decision *decision,
                                const struct kube_scale_decision_spec *before,
                                wall_ms_t now_wall_ms)
{
    if (decision->cause == NULL)
        return NULL;
    const bool continues = string_equal(before->failure->cause, decision->cause);
    const json_int_t since = (json_int_t)(continues ? before->failure->since_wall_ms : now_wall_ms);
    return json_pack("{s:s, s:s, s:I}", "type", decision->failed_type, "cause", decision->cause,
                     "since", since);
}

static json_t *decision_spec(const struct decision *decision, struct bytes target,
                             const struct kube_scale_decision_spec *before, wall_ms_t now_wall_ms)
{
    char node[17];
    const bool is_custom = decision->from_replicas > 0;
    const int64_t known = model_scale_basis(target), earlier = before->basis;
    const int64_t basis = earlier > known && earlier >= MODEL_BASIS_ORDERED_MIN ? earlier : known;
    TEXT_FORMAT(node, "%016" PRIx64, decision->node);
    return json_pack(
        "{s:I, s:I, s:s, s:O*, s:s*, s:o*, s:s*, s:o*, s:o*}", "replicas",
        (json_int_t)decision->replicas, is_custom ? "fromReplicas" : "basis",
        (json_int_t)(is_custom ? decision->from_replicas : basis), "reason", decision->reason,
        "currentMetrics", decision->metrics, "node", decision->node != 0 ? node : NULL, "failure",
        decision_failure(decision, before, now_wall_ms), "limit", decision->limit, "requested",
        decision->requested_wall_ms != 0 ? json_integer((json_int_t)decision->requested_wall_ms)
                                         : NULL,
        "backoff",
        decision->sets_backoff    ? json_incref(decision->backoff)
        : before->backoff->is_set ? slice_parse(before->backoff->json)
                                  : NULL);
}

/* Returns true if a decision that does not change the count must be written anyway. */
static bool needs_refresh(const struct control_view *view, const struct store_object *stored,
                          struct bytes body)
{
    const struct kube_scale_decision *before = KUBE_OF(scale_decision, stored);
    KUBE_LOCAL(scale_decision, after, body);
    const struct kube_scale_decision_spec *a = before->spec, *b = after->spec;
    return a->replicas != b->replicas || a->basis != b->basis ||
           !bytes_equal(a->failure->json, b->failure->json) || !string_equal(a->limit, b->limit) ||
           a->requested_wall_ms != b->requested_wall_ms ||
           !bytes_equal(before->metadata->owner_references, after->metadata->owner_references) ||
           (!bytes_equal(a->current_metrics, b->current_metrics) &&
            store_written_wall_ms(view->store, view->now, stored->version.hlc) + SHOW_AGAIN_MS <=
                view->now.wall_ms);
}

/* Writes a ScaleDecision. `refreshed` is the stored decision if the count stays the same, or else
 * NULL. The write is then skipped unless something else has changed enough. */
static void submit_decision(const struct object_writer *writer, const char *key, json_t *document,
                            const struct store_object *refreshed)
{
    const struct store *store = writer->ctx->view->store;
    struct control_write write = {.key = key};
    MEM_AUTO char *body = model_dump_generated(document, &write.body.size_bytes);
    write.body.data = (const uint8_t *)body;
    if (refreshed != NULL && !needs_refresh(writer->ctx->view, refreshed, write.body))
        return;
    object_derive_uid(writer->uid, key, store_last_deletion(store, key), write.uid);
    if (store_object(store, key) != NULL || !store_has_tombstone(store, key, write.uid))
        object_submit(writer, &write);
}

void decision_write(const struct object_writer *writer, const struct store_object *autoscaler,
                    const struct store_object *target, const struct decision *decision,
                    uint32_t current)
{
    const struct control_view *view = writer->ctx->view;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key target_key;
    if (!model_decision_key(target->key, key) || !model_key_parse(target->key, &target_key))
        return;
    const struct store_object *stored = store_object(view->store, key);
    const bool is_refresh = stored != NULL && decision->replicas == current;
    /* Rewriting a count of 0 could overwrite a concurrent wake-up. */
    if (is_refresh &&
        (current == 0 || object_coordinator(view, autoscaler) != writer->ctx->control->config.node))
        return;
    if (stored != NULL && has_other_autoscaler(writer, target, stored->body))
        return;
    const struct kube_scale_decision_spec *before = KUBE_OF(scale_decision, stored)->spec;
    json_auto_t *after = json_pack(
        "{s:s, s:s, s:{s:s, s:s, s:o}, s:o}", "apiVersion", "shoal.dev/v1", "kind", "ScaleDecision",
        "metadata", "name", model_key_name(key), "namespace", target_key.namespace_name,
        "ownerReferences", decision_owners(writer, &target_key, target->uid, decision), "spec",
        decision_spec(decision, target->body, before, view->now.wall_ms));
    if (after != NULL)
        submit_decision(writer, key, after, is_refresh ? stored : NULL);
}

void decision_override(const struct reconcile_context *ctx, const struct store_object *autoscaler,
                       const struct store_object *target, struct decision decision)
{
    struct object_outcome outcome = {.failed = false};
    struct object_writer writer = {
        .ctx = ctx, .outcome = &outcome, .hidden_count = store_hidden_count(ctx->view->store)};
    decision.metrics =
        slice_parse(workload_decision(ctx->view->store, target->key)->spec->current_metrics);
    ARRAY_COPY(writer.uid, autoscaler->uid);
    if (model_key_parse(autoscaler->key, &writer.key))
        decision_write(&writer, autoscaler, target, &decision, UINT32_MAX);
    json_decref(decision.metrics);
}
