#include "src/core/controllers/templates/saved_templates.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/text.h"
#include "controllers/changes.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/patch/patch.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/admission/records.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/workloads.h"

#define SAVED_PREFIX   "jobprogresses.shoal.dev/"
#define SAVED_TEMPLATE ".template."

static struct saved_key saved_key_with(const struct control_workload *workload, const char *suffix)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct model_key owner = {.namespace_name = ""};
    struct saved_key key;
    (void)model_key_parse(workload->key, &owner);
    TEXT_FORMAT(key.text, SAVED_PREFIX "%s/%s%s", owner.namespace_name,
                model_uid_format(workload->uid, uid), suffix);
    return key;
}

struct saved_key saved_template_key(const struct control_workload *workload, uint64_t template_hash)
{
    char suffix[sizeof(SAVED_TEMPLATE) + 16];
    TEXT_FORMAT(suffix, SAVED_TEMPLATE "%016" PRIx64, template_hash);
    return saved_key_with(workload, suffix);
}

/* The record of a saved template is a JobProgress object whose name is the workload's UID, a fixed
 * suffix and the template's hash. Users choose how the names of other JobProgress objects begin,
 * but those names contain a whole UID after that, so they cannot have this form. */
bool control_template_owner(const char *key, uint8_t ret_uid[static 16])
{
    char uid[MODEL_UID_TEXT_BYTES];
    if (!string_has_prefix(key, SAVED_PREFIX))
        return records_workload_of(key, ret_uid);
    const char *name = model_key_name(key);
    TEXT_FORMAT(uid, "%.36s", name);
    const char *suffix = name + strlen(uid);
    return string_has_prefix(suffix, SAVED_TEMPLATE) &&
           strlen(suffix) == strlen(SAVED_TEMPLATE) + 16 && model_uid_parse(uid, ret_uid);
}

bool saved_awaits_pods(const struct store *store, const char *key)
{
    uint8_t uid[16];
    return control_template_owner(key, uid) && unfinished_pod_node(store, uid) != 0;
}

static bool read_saved_number(const char *text, uint64_t *ret_number)
{
    return strlen(text) == 16 && model_node_id_parse(text, strlen(text), ret_number) == 16;
}

struct saved_template saved_read(const struct store_object *object)
{
    const struct saved_template none = {.generation = 0};
    if (object == NULL)
        return none;
    const struct kube_saved_template *record = KUBE_OF(saved_template, object);
    struct saved_template saved = {.body = record->version, .writer = object->version.node};
    return read_saved_number(record->spec->template_hash, &saved.template_hash) &&
                   read_saved_number(record->spec->generation, &saved.generation)
               ? saved
               : none;
}

void saved_list(const struct store *store, const struct control_workload *workload,
                struct buf *hashes)
{
    const struct saved_key key = saved_key_with(workload, SAVED_TEMPLATE);
    STORE_OBJECTS_FOREACH (object, store, key.text) {
        const struct saved_template saved = saved_read(object);
        if (saved.generation != 0)
            buf_append(hashes, &saved.template_hash, sizeof(saved.template_hash));
    }
}

/* Leaves out the metadata that is large, and on which no pod depends. */
static json_t *trimmed_version(struct bytes body)
{
    KUBE_LOCAL(partial_object, object, body);
    json_t *version = slice_parse(body);
    json_t *annotations = object->metadata->annotations.count > 0
                              ? json_pack("{s:n}", MODEL_ANNOTATION_APPLIED)
                              : NULL;
    json_auto_t *patch =
        json_pack("{s:{s:n, s:o*}}", "metadata", "managedFields", "annotations", annotations);
    if (version != NULL)
        (void)model_patch_merge(version, patch, &ERROR_INIT);
    return version;
}

bool saved_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                 const char *key, const struct saved_template *saved)
{
    struct control_write write = {.key = key, .creator_key = workload->key};
    struct model_key owner;
    MEM_AUTO char *body = NULL;
    if (!model_key_parse(workload->key, &owner))
        return false;
    if (saved != NULL) {
        json_auto_t *json = json_pack(
            "{s:s, s:s, s:{s:s, s:s, s:[o]}, s:{s:o, s:o}, s:o*}", "apiVersion", "shoal.dev/v1",
            "kind", "JobProgress", "metadata", "name", model_key_name(key), "namespace",
            owner.namespace_name, "ownerReferences", model_owner_reference(&owner, workload->uid),
            "spec", "generation", json_sprintf("%016" PRIx64, saved->generation), "templateHash",
            json_sprintf("%016" PRIx64, saved->template_hash), "version",
            trimmed_version(saved->body));
        body = model_dump_generated(json, &write.body.size_bytes);
        write.body.data = (const uint8_t *)body;
        object_derive_uid(workload->uid, key, store_last_deletion(ctx->view->store, key),
                          write.uid);
    }
    ctx->control->run_bytes += workload->attempt_bytes + 2 * parse_cost_bytes(write.body);
    return ctx->output->write_object(ctx->output->context, &write);
}
