/* Builds a workload's pod as clients see it: its owner, its key and its Pod object. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "controllers/pod_objects.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/pod/admitted.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

bool revision_is_of(const uint8_t uid[static 16], const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    return count > 0 && memcmp(owners[0].uid, uid, 16) == 0;
}

json_t *control_pod_owner(const struct store *store, const struct wire_assignment *assignment)
{
    const uint8_t *workload_uid = assignment->slot.workload_uid;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key workload, revision;
    uint8_t uid[16];
    if (!model_workload_key(assignment->workload_key, &workload))
        return NULL;
    if (!model_revision_key(&workload, assignment->template_hash, &revision) ||
        !model_kind_is_workload(model_kind_info(revision.kind)))
        return model_owner_reference(&workload, workload_uid);
    const struct store_object *object = store_object(store, model_key_format(&revision, text));
    if (object != NULL && revision_is_of(workload_uid, object))
        return model_owner_reference(&revision, object->uid);
    /* The revision is yet to be written, or was deleted with its workload. */
    bool exists = store_object_by_uid(store, workload_uid) != NULL;
    object_derive_uid(workload_uid, text, exists ? store_last_deletion(store, text) : 0, uid);
    return model_owner_reference(&revision, uid);
}

/* Builds the body of a mirror, the stored Pod object that represents a workload's pod. While the
 * pod is Pending, `pod` has no node and `node_name` is NULL. */
static bool build_mirror(const struct store *store, const struct wire_assignment *pod,
                         uint64_t slot, struct bytes version, const char *node_name,
                         struct buf *ret_body)
{
    buf_auto_t name = BUF_INIT;
    json_auto_t *owner = control_pod_owner(store, pod);
    buf_append_bytes(&name, pod->pod_name);
    struct model_mirror_source source = {
        .mirror = {.node = pod->node,
                   .slot = slot,
                   .template_hash = pod->template_hash,
                   .mutation = pod->mutation},
        .place = {.name = buf_text(&name), .ordinal = pod->slot.ordinal},
        .node_name = node_name,
        .owner = owner};
    memcpy(source.mirror.pod_uid, pod->pod_uid, 16);
    memcpy(source.mirror.workload_uid, pod->slot.workload_uid, 16);
    return owner != NULL && model_pod_mirror_build(version, &source, ret_body);
}

bool control_pod_mirror(const struct control *control, const struct control_view *view,
                        const struct wire_assignment *assignment, struct buf *ret_body)
{
    buf_auto_t node_name = BUF_INIT;
    const struct bytes version = control_assignment_body(control, view, assignment);
    buf_append_bytes(&node_name, node_find(view, assignment->node).name);
    return version.size_bytes > 0 && node_name.size_bytes > 0 &&
           build_mirror(view->store, assignment, assignment->slot.ordinal, version,
                        buf_text(&node_name), ret_body);
}

const char *records_pod_key(const struct control_workload *workload,
                            const struct admission_record *record, uint32_t ordinal,
                            char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    buf_auto_t name = BUF_INIT;
    const struct model_workload spec = {.kind = workload->controller->kind,
                                        .name = model_key_name(workload->key),
                                        .template_hash = record->name.template_hash,
                                        .run.indexed =
                                            workload->spec != NULL && workload->spec->run.indexed};
    workload->controller->name_pod(&spec, ordinal, record->pod_uid, &name);
    return model_pod_key(bytes_of_string(workload->key), bytes_of_buf(&name), text);
}

bool records_pod_mirror(const struct reconcile_context *ctx,
                        const struct control_workload *workload,
                        const struct admission_record *record, uint32_t ordinal,
                        struct buf *ret_body)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct wire_assignment pod = {
        .slot = workload_slot(workload, ordinal),
        .pod_name =
            bytes_of_string(strrchr(records_pod_key(workload, record, ordinal, key), '/') + 1),
        .workload_key = bytes_of_string(workload->key),
        .template_hash = record->name.template_hash,
        .mutation = record->mutation};
    ARRAY_COPY(pod.pod_uid, record->pod_uid);
    return build_mirror(ctx->view->store, &pod,
                        records_slot(workload, ordinal, ctx->control->config.node),
                        record->workload, NULL, ret_body);
}

json_t *records_pod_request(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct admission_record *record, uint32_t ordinal)
{
    buf_auto_t mirror = BUF_INIT, node_name = BUF_INIT;
    ctx->control->run_bytes += 4 * parse_cost_bytes(record->workload);
    why_name_node(ctx->view, ctx->control->config.node, &node_name);
    return records_pod_mirror(ctx, workload, record, ordinal, &mirror)
               ? model_admitted_request(bytes_of_buf(&mirror), record->workload, ordinal,
                                        buf_text(&node_name))
               : NULL;
}

bool mirrors_is_deleted(const struct store *store, const char *key, const uint8_t uid[static 16])
{
    const struct store_object *object = store_object_by_uid(store, uid);
    return object != NULL ? model_deletion_of(object->body).marked
                          : store_has_tombstone(store, key, uid);
}

/* Returns true if the previous pod with the slot's name waits for its finalizers. */
static bool is_name_held(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint32_t ordinal)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = store_object(
        ctx->view->store, records_pod_key(workload, &(struct admission_record){0}, ordinal, key));
    return object != NULL && model_pod_is_mirror(object->body) &&
           model_deletion_of(object->body).has_finalizers &&
           !control_pod_is_pending(ctx->control, object->uid);
}

bool mirrors_block_slot(const struct reconcile_context *ctx,
                        const struct control_workload *workload, uint32_t ordinal)
{
    if (workload->is_mirror || workload->orphans || workload->has_ended ||
        workload->hold != MODEL_HOLD_NONE)
        return true;
    if (!workload->controller->standalone)
        return workload->controller->has_stable_names && is_name_held(ctx, workload, ordinal);
    /* If a workload has released this Pod, its containers may still be running here as a pod of
     * that workload. They must not be started a second time. */
    const struct control_pod *pod = pod_find(ctx->control, workload->uid);
    return pod != NULL && pod->workload != workload;
}
