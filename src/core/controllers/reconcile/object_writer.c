/* The writes of object controllers (reconcile/object_controller.h). */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/quota_usage.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/object/storage_class.h"
#include "model/object/volume_policy.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/admission/records.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"

/* The work budget for writing one Pod, besides its size; see RUN_BYTES_MAX. */
#define POD_WRITE_BYTES 2048

bool object_writer_has_missed_objects(const struct object_writer *writer)
{
    return store_hidden_count(writer->ctx->view->store) != writer->hidden_count;
}

void object_submit(const struct object_writer *writer, const struct control_write *write)
{
    const struct control_output *output = writer->ctx->output;
    const struct model_kind_info *kind = model_key_kind(write->key);
    writer->ctx->control->run_bytes +=
        parse_cost_bytes(write->body) + (kind != NULL && kind->standalone ? POD_WRITE_BYTES : 0);
    /* Copy the key, because it may point into the store, which the write changes. */
    MEM_AUTO char *key = mem_strdup(write->key);
    if (object_writer_has_missed_objects(writer) || !output->write_object(output->context, write))
        writer->outcome->failed = true;
    else if (store_object(writer->ctx->view->store, key) != NULL)
        /* The controller may list its dependents again before the change is delivered. */
        owned_note(&writer->ctx->control->tasks, key, store_object(writer->ctx->view->store, key));
}

static bool is_own(const struct object_writer *writer, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    return count > 0 && ARRAY_EQUAL(writer->uid, owners[0].uid);
}

/* Returns true for a revision of an earlier workload of the same name. If that workload's deletion
 * was lost, nothing else would remove the revision. */
static bool is_left_over(const struct object_writer *writer, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    return model_key_kind(object->key) == model_kind_info(writer->key.kind)->revisions &&
           model_owners_of(object->body, owners) > 0 &&
           string_equal(owners[0].key, model_key_format(&writer->key, text));
}

/* Returns false if the write creates a Job that has to wait for a quota. The check is expensive, so
 * only the owner's coordinator makes it, and only until a Job does not fit. */
static bool quotas_admit(const struct object_writer *writer, const struct control_write *write)
{
    const struct reconcile_context *ctx = writer->ctx;
    const struct store *store = ctx->view->store;
    const struct model_kind_info *kind = model_key_kind(write->key);
    bool is_job = kind->pod_keys != NULL && !kind->standalone &&
                  kind != model_kind_info(writer->key.kind)->revisions;
    size_t cost_bytes =
        is_job ? control_quota_cost_bytes(ctx->control, store, writer->key.namespace_name) : 0;
    if (cost_bytes == 0)
        return true;
    const struct store_object *owner = store_object_by_uid(store, writer->uid);
    if (!writer->outcome->lacks_quota && owner != NULL &&
        object_coordinator(ctx->view, owner) == ctx->control->config.node) {
        ctx->control->run_bytes += cost_bytes;
        if (control_quota_has_room(ctx->control, ctx->view, write->key, write->body))
            return true;
        object_report(writer, "cannot create a Job yet: it would exceed a ResourceQuota");
    }
    writer->outcome->lacks_quota = true;
    return false;
}

/* Returns false if the creation has to wait for webhooks or policies, which may mutate it. */
static bool hooks_admit(const struct object_writer *writer, struct control_write *write)
{
    const bool is_allowed = reviews_allow_object(writer->ctx, write);
    writer->outcome->failed = writer->outcome->failed || !is_allowed;
    return is_allowed;
}

static void put(const struct object_writer *writer, const char *key, struct bytes body,
                bool never_again)
{
    const struct reconcile_context *ctx = writer->ctx;
    const struct store_object *current = store_object(ctx->view->store, key);
    char creator_key[MODEL_KEY_TEXT_BYTES_MAX];
    struct control_write write = {
        .key = key, .body = body, .creator_key = model_key_format(&writer->key, creator_key)};
    object_derive_uid(writer->uid, key,
                      never_again ? 0 : store_last_deletion(ctx->view->store, key), write.uid);
    /* A controller never overwrites an existing Job, because only its creation passes admission.
     * Overwriting would undo the changes of webhooks. It would also let a user evade them, by
     * creating a harmless Job for the controller to replace. */
    if (current != NULL && !is_own(writer, current) && !is_left_over(writer, current))
        object_report(writer, "cannot create a dependent: a user's object has the same name");
    else if (current != NULL ? !model_key_kind(key)->runs_to_completion
                             : !store_has_tombstone(ctx->view->store, key, write.uid) &&
                                   hooks_admit(writer, &write) && quotas_admit(writer, &write))
        object_submit(writer, &write);
}

/* Returns the canonical body and sets `ret_key`, or reports the problem and returns NULL. Takes
 * ownership of `document`. Free the result with `mem_free`. */
static char *canonicalize(const struct object_writer *writer, json_t *document,
                          char ret_key[static MODEL_KEY_TEXT_BYTES_MAX], size_t *ret_size_bytes)
{
    KUBE_LOCAL_TREE(partial_object, head, document);
    const struct model_kind_info *info = model_kind_find_api(head->api_version, head->kind);
    struct model_key key;
    char *body = NULL;
    struct error error = ERROR_INIT;
    if (info == NULL)
        object_report(writer, "cannot build the object to be created");
    else if (!model_key_set(&key, info->kind, info->namespaced ? writer->key.namespace_name : "",
                            head->metadata->name))
        object_report(writer, "cannot create a dependent: its name is too long");
    else if (info->schema == NULL || info == model_kind_info(writer->key.kind)->revisions)
        /* Its contents are already canonical. */
        body = model_dump_generated(document, ret_size_bytes);
    else if (model_canonicalize(document, &body, ret_size_bytes, &error) < 0)
        object_report(writer, error.message);
    if (body != NULL) {
        writer->ctx->control->run_bytes += *ret_size_bytes;
        model_key_format(&key, ret_key);
    }
    json_decref(document);
    return body;
}

void object_write_body(const struct object_writer *writer, const char *key, struct bytes body)
{
    writer->ctx->control->run_bytes += body.size_bytes;
    put(writer, key, body, false);
}

void object_write(const struct object_writer *writer, json_t *document, bool never_again)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    json_auto_t *patch = json_pack("{s:{s:[o]}}", "metadata", "ownerReferences",
                                   model_owner_reference(&writer->key, writer->uid));
    json_object_update_recursive(document, patch);
    MEM_AUTO char *body = canonicalize(writer, document, key, &size_bytes);
    if (body != NULL)
        put(writer, key, (struct bytes){(const uint8_t *)body, size_bytes}, never_again);
}

/* Returns true for a PVC of a CSI driver's class. Its UID must not be derived from names alone. The
 * driver names the volume after that UID, in storage that other clusters may share, so equal names
 * in two clusters would give them the same volume. */
static bool is_external_claim(const struct store *store, struct bytes body)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    KUBE_LOCAL(persistent_volume_claim, pvc, body);
    const struct store_object *class =
        model_claim_class_key(pvc, key) ? store_object(store, key) : NULL;
    return class != NULL && model_class_decode(KUBE_OF(storage_class, class)).is_external;
}

void object_write_once(const struct object_writer *writer, json_t *document)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    MEM_AUTO char *body = canonicalize(writer, document, key, &size_bytes);
    /* Derive the UID from the name and the Namespace's UID alone. A node that has not seen the
     * object yet then creates the same object, which keeps its data. */
    struct object_writer nobody = *writer;
    const struct store *store = writer->ctx->view->store;
    uint8_t uid[16];
    memset(nobody.uid, 0, sizeof(nobody.uid));
    if (body != NULL && store_object(store, key) == NULL) {
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        const uint8_t *namespace_uid =
            store_namespace_uid(store, model_key_format(&writer->key, text));
        if (namespace_uid != NULL && model_key_kind(key)->namespaced)
            ARRAY_COPY(nobody.uid, namespace_uid);
        /* If the name-derived UID is taken, derive one from the writer's UID too. A tenant can
         * craft a colliding name, but cannot choose that UID. */
        object_derive_uid(nobody.uid, key, store_last_deletion(store, key), uid);
        const struct bytes bytes = {(const uint8_t *)body, size_bytes};
        const bool is_by_name =
            store_object_by_uid(store, uid) == NULL && !is_external_claim(store, bytes);
        put(is_by_name ? &nobody : writer, key, bytes, false);
    }
}

void object_create_owned(const struct reconcile_context *ctx, const struct store_object *owner,
                         json_t *document)
{
    struct object_outcome outcome = {.failed = false};
    struct object_writer writer = {
        .ctx = ctx, .outcome = &outcome, .hidden_count = store_hidden_count(ctx->view->store)};
    ARRAY_COPY(writer.uid, owner->uid);
    if (model_key_parse(owner->key, &writer.key))
        object_write(&writer, document, false);
    else
        json_decref(document);
}

void object_submit_if_current(const struct reconcile_context *ctx,
                              const struct store_object *object, const json_t *document)
{
    char subject_key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    /* A status has the coordinator of its object. */
    const struct store_object *subject =
        model_status_is_key(object->key) && model_status_subject(object->body, subject_key)
            ? store_object(ctx->view->store, subject_key)
            : NULL;
    if (ctx->view->lacks_majority || ctx->view->is_minority)
        return;
    MEM_AUTO char *body = document != NULL ? model_dump_generated(document, &size_bytes) : NULL;
    ctx->output->submit(
        ctx->output->context,
        &(struct control_request){.verb = document != NULL ? CONTROL_APPLY : CONTROL_DELETE,
                                  .key = object->key,
                                  .body = {(const uint8_t *)body, size_bytes},
                                  .is_coordinated = true,
                                  .base_hlc = object->version.hlc,
                                  .companion_key = subject != NULL ? subject->key : NULL,
                                  .companion_hlc = subject != NULL ? subject->version.hlc : 0});
}

void progress_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                    struct progress_name name, json_t *fields)
{
    const struct store_object *owner = workload_object(ctx->view->store, workload);
    struct model_key key;
    if (owner != NULL && progress_key_of(workload, name, &key)) {
        json_t *document =
            json_pack("{s:s, s:s, s:{s:s, s:s}}", "apiVersion", "shoal.dev/v1", "kind",
                      "JobProgress", "metadata", "name", key.name, "namespace", key.namespace_name);
        json_object_update(document, fields);
        object_create_owned(ctx, owner, document);
    }
    json_decref(fields);
}

void object_writer_charge(const struct object_writer *writer, size_t cost_bytes)
{
    writer->ctx->control->run_bytes += cost_bytes;
}

bool object_writer_is_over_budget(const struct object_writer *writer)
{
    return writer->ctx->control->run_bytes - writer->run_bytes_before > RUN_BYTES_MAX;
}

void object_report(const struct object_writer *writer, const char *message)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (object_writer_has_missed_objects(writer))
        return;
    effects_trace(writer->ctx->output->effects, "%s: %s", model_key_format(&writer->key, text),
                  message);
}

void object_effect(const struct object_writer *writer, const struct core_hooks *feature)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    effects_feature(writer->ctx->output->effects, feature, model_key_format(&writer->key, text),
                    (struct bytes){.data = NULL});
}

void object_delete(const struct object_writer *writer, const char *key)
{
    object_submit(writer, &(struct control_write){.key = key});
}

bool object_defer_deletion(const struct object_writer *writer, const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    const bool defers =
        writer->ctx->view->may_lose && kind != NULL && kind->writable && !kind->standalone;
    writer->outcome->failed = writer->outcome->failed || defers;
    return defers;
}

void object_queue_contents(const struct object_writer *writer)
{
    writer->outcome->queues_contents = true;
}

void object_expire(const struct object_writer *writer)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!object_defer_deletion(writer, model_key_format(&writer->key, text)))
        object_submit(writer, &(struct control_write){.key = text, .by_name = true});
}

void object_change(const struct object_writer *writer, json_t *document)
{
    KUBE_LOCAL_TREE(partial_object, head, document);
    const struct model_kind_info *info = model_kind_find_api(head->api_version, head->kind);
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    bool named = info != NULL &&
                 model_key_set(&key, info->kind, info->namespaced ? writer->key.namespace_name : "",
                               head->metadata->name);
    if (!named) {
        object_report(writer, "the stored object has no kind or name");
        json_decref(document);
        return;
    }
    MEM_AUTO char *body = model_dump_generated(document, &size_bytes);
    object_submit(writer, &(struct control_write){.key = model_key_format(&key, text),
                                                  .body = {(const uint8_t *)body, size_bytes}});
    json_decref(document);
}

void object_own(const struct object_writer *writer, const char *key, bool owns)
{
    const struct store_object *object = store_object(writer->ctx->view->store, key);
    buf_auto_t body = BUF_INIT;
    if (object == NULL)
        return;
    if (owns)
        model_add_owner(object->body, &writer->key, writer->uid, &body);
    else
        model_remove_owner(object->body, writer->uid, &body);
    object_submit(writer,
                  &(struct control_write){.key = key, .body = {body.data, body.size_bytes}});
}

void object_release(const struct object_writer *writer, const char *finalizer)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        store_object(writer->ctx->view->store, model_key_format(&writer->key, text));
    buf_auto_t body = BUF_INIT;
    if (object != NULL) {
        model_deletion_release(object->body, finalizer, &body);
        object_submit(writer,
                      &(struct control_write){.key = text, .body = {body.data, body.size_bytes}});
    }
}

/* An autoscaler's decision, a PodAdmission and a JobProgress object are never orphaned. No user
 * could delete them. */
static bool stays_with_owner(const char *key)
{
    const struct model_kind_info *kind = model_key_kind(key);
    uint8_t uid[16];
    return records_workload_of(key, uid) || kind == &model_kind_jobprogress ||
           kind == &model_kind_scaledecision;
}

void control_disown(struct control *control, const struct control_view *view, const char *owner_key,
                    const uint8_t owner_uid[static 16], const struct control_output *output)
{
    char **keys = NULL;
    size_t count = 0, capacity = 0;
    OWNED_FOREACH (owned, &control->tasks, owner_key) {
        MEM_GROW(keys, count, capacity);
        keys[count++] = mem_strdup(owned->child);
    }
    for (size_t i = 0; i < count; i++) {
        const struct store_object *object = store_object(view->store, keys[i]);
        buf_auto_t body = BUF_INIT;
        if (object != NULL && !stays_with_owner(object->key)) {
            model_remove_owner(object->body, owner_uid, &body);
            (void)output->write_object(
                output->context,
                &(struct control_write){.key = keys[i], .body = {body.data, body.size_bytes}});
        }
        mem_free(keys[i]);
    }
    mem_free(keys);
}
