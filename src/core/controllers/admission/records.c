#include "src/core/controllers/admission/records.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

/* A record is named UID.TEMPLATE.SLOT.ID, and a failure UID.refused.NODE, where UID is that of the
 * workload. The other parts have 16 hex digits. */
#define PREFIX     "podadmissions.shoal.dev/"
#define FAILURE    "refused."
#define HEX        "%016" PRIx64
#define PART_CHARS 17

struct key {
    char text[MODEL_KEY_TEXT_BYTES_MAX];
};

/* Builds the key of one of the workload's PodAdmissions. `parts` is what follows the workload's UID
 * in the name. */
static struct key key_with(const struct control_workload *workload, const char *parts)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct model_key owner = {.namespace_name = ""};
    struct key key;
    (void)model_key_parse(workload->key, &owner);
    TEXT_FORMAT(key.text, PREFIX "%s/%s.%s", owner.namespace_name,
                model_uid_format(workload->uid, uid), parts);
    return key;
}

/* Builds the key of a record. If the ID is 0, the result is the prefix of all records of that slot
 * and template. */
static struct key key_of(const struct control_workload *workload, struct record_name name)
{
    char parts[3 * PART_CHARS];
    TEXT_FORMAT(parts, HEX "." HEX "." HEX, name.template_hash, name.slot, name.id);
    if (name.id == 0)
        parts[2 * PART_CHARS] = '\0';
    return key_with(workload, parts);
}

static struct key failure_key(const struct control_workload *workload, uint64_t node)
{
    char parts[sizeof(FAILURE) + PART_CHARS];
    TEXT_FORMAT(parts, FAILURE HEX, records_slot(workload, 0, node));
    return key_with(workload, node != 0 ? parts : FAILURE);
}

/* Parses a record's name from `key`, which must begin with a result of `key_with`. Returns false
 * for the key of a failure. */
static bool parse_name(const char *key, struct record_name *ret_name)
{
    const char *parts = strchr(key + strlen(PREFIX), '.') + 1;
    return strlen(parts) == 3 * PART_CHARS - 1 &&
           model_node_id_parse(parts, 16, &ret_name->template_hash) == 16 &&
           model_node_id_parse(parts + PART_CHARS, 16, &ret_name->slot) == 16 &&
           model_node_id_parse(parts + 2 * PART_CHARS, 16, &ret_name->id) == 16;
}

uint64_t records_slot(const struct control_workload *workload, uint32_t ordinal, uint64_t node)
{
    return workload->controller->per_node ? node : ordinal;
}

struct record_name records_name_of(const struct control_workload *workload,
                                   const struct wire_assignment *assignment)
{
    return (struct record_name){assignment->template_hash,
                                records_slot(workload, assignment->slot.ordinal, assignment->node),
                                assignment->admission};
}

bool records_workload_of(const char *key, uint8_t ret_uid[static 16])
{
    char uid[MODEL_UID_TEXT_BYTES];
    if (!string_has_prefix(key, PREFIX))
        return false;
    TEXT_FORMAT(uid, "%.36s", model_key_name(key));
    return model_uid_parse(uid, ret_uid);
}

/* ---- Reading */

bool records_find(const struct store *store, const struct control_workload *workload,
                  struct record_name name, struct admission_record *ret_record)
{
    const struct store_object *object = NULL;
    const struct key key = key_of(workload, name);
    STORE_OBJECTS_FOREACH (last, store, key.text)
        object = last;
    *ret_record = (struct admission_record){.mutation = 0};
    if (object == NULL || !parse_name(object->key, &ret_record->name))
        return false;
    const struct kube_pod_admission *stored = KUBE_OF(pod_admission, object);
    if (stored->spec->has_mutation) {
        (void)model_node_id_parse(stored->spec->mutation, 16, &ret_record->mutation);
        ret_record->workload = stored->version;
        ret_record->is_gated = string_equal(stored->spec->result, "Gated");
    }
    TEXT_COPY(ret_record->digest, stored->spec->digest);
    ret_record->has_pod = model_uid_parse(stored->spec->pod, ret_record->pod_uid);
    return true;
}

struct record_name *records_list(const struct store *store, const struct control_workload *workload)
{
    struct buf names = BUF_INIT;
    const struct key key = key_with(workload, "");
    STORE_OBJECTS_FOREACH (object, store, key.text) {
        struct record_name name;
        if (parse_name(object->key, &name) && name.id != 0)
            buf_append(&names, &name, sizeof(name));
    }
    buf_append(&names, &(struct record_name){.id = 0}, sizeof(struct record_name));
    return (void *)buf_take(&names, NULL);
}

bool records_is_newest(const struct record_name *name)
{
    return name[1].id == 0 || name[1].template_hash != name->template_hash ||
           name[1].slot != name->slot;
}

/* ---- Writing */

/* Takes ownership of `spec` and `version`. Deletes the object if `spec` is NULL. */
static bool put(const struct reconcile_context *ctx, const struct control_workload *workload,
                struct key key, json_t *spec, json_t *version)
{
    struct control_write write = {.key = key.text, .creator_key = workload->key};
    struct model_key owner;
    MEM_AUTO char *body = NULL;
    if (spec != NULL && model_key_parse(workload->key, &owner)) {
        json_object_set_new(
            spec, "workload",
            json_sprintf("%s/%s", model_kind_info(owner.kind)->singular, owner.name));
        json_auto_t *json = json_pack(
            "{s:s, s:s, s:{s:s, s:s, s:[o]}, s:O, s:O*}", "apiVersion",
            model_kind_podadmission.api_version, "kind", model_kind_podadmission.name, "metadata",
            "name", strrchr(key.text, '/') + 1, "namespace", owner.namespace_name,
            "ownerReferences", model_owner_reference(&owner, workload->uid), "spec", spec,
            "version", version);
        body = model_dump_generated(json, &write.body.size_bytes);
        write.body.data = (const uint8_t *)body;
        object_derive_uid(workload->uid, key.text, store_last_deletion(ctx->view->store, key.text),
                          write.uid);
    }
    json_decref(spec);
    json_decref(version);
    ctx->control->run_bytes += workload->attempt_bytes + parse_cost_bytes(write.body);
    return ctx->output->write_object(ctx->output->context, &write);
}

bool records_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                   const struct admission_record *record)
{
    char uid[MODEL_UID_TEXT_BYTES];
    const struct bytes template = model_admitted_template(record->workload);
    const bool is_gated = model_admitted_is_gated(record->workload);
    json_t *spec = json_pack("{s:s}", "result",
                             is_gated                  ? "Gated"
                             : template.size_bytes > 0 ? "Mutated"
                                                       : "Unchanged");
    if (template.size_bytes > 0)
        json_object_set_new(spec, "mutation",
                            json_sprintf(HEX, hash64(template.data, template.size_bytes, 0) | 1));
    if (record->digest[0] != '\0')
        json_object_set_new(spec, "digest", json_string(record->digest));
    if (record->has_pod)
        json_object_set_new(spec, "pod", json_string(model_uid_format(record->pod_uid, uid)));
    return put(ctx, workload, key_of(workload, record->name), spec, slice_parse(record->workload));
}

void records_delete(const struct reconcile_context *ctx, const struct control_workload *workload,
                    struct record_name name)
{
    (void)put(ctx, workload, key_of(workload, name), NULL, NULL);
}

void records_rewrite(const struct control *control, const struct store *store,
                     const struct control_workload *workload, const struct store_object *deleted,
                     const struct control_output *output)
{
    if (workload->terminating || workload_object(store, workload) == NULL ||
        store_raw_object(store, deleted->key) != NULL)
        return;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *own = store_assignment(store, control->config.node, pod->uid);
        if (own != NULL && own->mutation != 0 && pod->state != POD_ASSIGNED &&
            !pod_is_finished(pod) &&
            string_equal(key_of(workload, records_name_of(workload, own)).text, deleted->key))
            output->submit(output->context, &(struct control_request){.verb = CONTROL_APPLY,
                                                                      .key = deleted->key,
                                                                      .body = deleted->body});
    }
}

/* ---- Failures */

const struct store_object *records_failure(const struct store *store,
                                           const struct control_workload *workload, uint64_t node)
{
    const struct key key = failure_key(workload, node);
    STORE_OBJECTS_FOREACH (object, store, key.text)
        return object;
    return NULL;
}

void records_failure_message(const struct store_object *failure, struct buf *message)
{
    buf_append_text(message, KUBE_OF(pod_admission, failure)->spec->message);
}

void records_set_failure(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint64_t node,
                         const char *message)
{
    (void)put(ctx, workload, failure_key(workload, node),
              message != NULL ? json_pack("{s:s, s:s}", "result", "Failed", "message", message)
                              : NULL,
              NULL);
}

uint64_t records_abandoned_failure(const struct reconcile_context *ctx,
                                   const struct control_workload *workload)
{
    const struct key key = failure_key(workload, 0);
    STORE_OBJECTS_FOREACH (object, ctx->view->store, key.text) {
        uint64_t node = 0;
        (void)model_node_id_parse(strrchr(object->key, '.') + 1, 16, &node);
        if (node != 0 && member_of(ctx->view, node) == NULL)
            return node;
    }
    return 0;
}
