#include "bindings.h"

#include <string.h>

#include "base/memory.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "request/pending.h"

#define ARENA_BYTES_MAX ((size_t)64 << 10)
#define DELETED         "the PVC was deleted during the operation"

typedef void (*reply_fn)(void *user, enum error_code code, const char *message,
                         struct bytes response);

static struct core *core_of(const struct binding_change *change)
{
    return change->api->host.core;
}

static bool read_object(const struct binding_change *change, struct core_object *ret_object,
                        struct model_binding *ret_binding)
{
    return core_object(core_of(change), change->key, ret_object) &&
           model_binding_read(ret_object->body, ret_binding);
}

bool binding_find(struct api *api, const struct core_object *pvc, struct binding_change *ret_change)
{
    struct core_object object;
    *ret_change = (struct binding_change){.api = api};
    (void)snprintf(ret_change->pvc, sizeof(ret_change->pvc), "%s", pvc->key);
    return model_binding_key(pvc->key, pvc->uid, ret_change->key) &&
           read_object(ret_change, &object, &ret_change->binding);
}

bool binding_is_outdated(const struct binding_change *change)
{
    struct core_object object;
    struct model_binding known;
    return read_object(change, &object, &known) && known.revision > change->binding.revision;
}

/* ---- VolumeBinding and PersistentVolume objects */

static void replace(struct binding_change *change, const char *key, uint64_t hlc,
                    const json_t *json, reply_fn reply)
{
    size_t size_bytes = 0;
    char *text = model_dump_generated(json, &size_bytes);
    const struct core_request request = {.verb = CORE_REPLACE,
                                         .key = key,
                                         .body = {(const uint8_t *)text, size_bytes},
                                         .precondition_hlc = hlc,
                                         .ack = CORE_ACK_SHOWN};
    change->api->host.submit(change->api->host.context, &request, reply, change);
    mem_free(text);
}

/* Updates the node name in the PersistentVolume's node affinity. */
static void publish_volume(struct binding_change *change)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", change->binding.volume) ||
        !core_object(core_of(change), model_key_format(&key, text), &object))
        return;
    json_t *json = present_body(change->api, &object);
    if (model_pv_set_node(json, change->binding.node_name)) {
        /* The change may be freed before the reply arrives. */
        replace(change, text, object.version.hlc, json, pending_ignore_reply);
    }
    json_decref(json);
}

/* Finishes the change. A timeout counts as success, because a slow node will receive the binding
 * later. Until then, that node does not send the volume's data, and does not start a pod that needs
 * it. */
static void on_published(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct binding_change *change = user;
    (void)object;
    change->done(change, code == ERROR_TIMEOUT ? ERROR_NONE : code, message);
}

void binding_publish(struct binding_change *change, binding_done done)
{
    struct core_object object;
    struct model_binding known;
    change->done = done;
    if (read_object(change, &object, &known) && known.revision <= change->binding.revision)
        publish_volume(change);
    /* Read the object again, because writing calls `core_step`, which invalidates it. */
    if (!read_object(change, &object, &known)) {
        done(change, ERROR_NOT_FOUND, DELETED);
        return;
    }
    json_t *json = model_stored_parse(object.body.data, object.body.size_bytes);
    json_t *wanted = model_binding_encode(&change->binding);
    bool same = json_equal(json_object_get(json, "spec"), wanted);
    (void)json_object_set_new(json, "spec", wanted);
    if (same || known.revision > change->binding.revision)
        done(change, ERROR_NONE, "");
    else
        replace(change, change->key, object.version.hlc, json, on_published);
    json_decref(json);
}

/* ---- The register */

static void submit_register(struct binding_change *change,
                            const struct core_register_request *strong, struct bytes body,
                            reply_fn reply)
{
    char name[MODEL_BINDING_REGISTER_BYTES];
    const struct core_request request = {.verb = CORE_REGISTER,
                                         .key = model_binding_register(change->pvc, name),
                                         .body = body,
                                         .strong = strong};
    change->api->host.submit(change->api->host.context, &request, reply, change);
}

static void write_register(struct binding_change *change, reply_fn reply)
{
    size_t size_bytes = 0;
    json_t *json = model_binding_encode(&change->binding);
    char *text = model_dump_generated(json, &size_bytes);
    const struct core_register_request write = {
        .verb = CORE_REGISTER_WRITE, .check_sequence = true, .sequence = change->sequence};
    submit_register(change, &write, (struct bytes){(const uint8_t *)text, size_bytes}, reply);
    mem_free(text);
    json_decref(json);
}

/* Decodes the binding and sequence number from a response. Returns false if the register holds no
 * binding. */
static bool decode_response(struct binding_change *change, struct bytes encoded,
                            struct model_binding *ret_binding)
{
    struct wire_arena arena;
    struct wire_register_response response = {.records_count = 0};
    json_t *json = NULL;
    wire_arena_init(&arena, ARENA_BYTES_MAX);
    change->sequence = 0;
    if (wire_register_response_decode(encoded, &arena, &response) == WIRE_OK &&
        response.records_count == 1 && response.records[0].has_value) {
        const struct wire_register_value *value = &response.records[0].value;
        json = model_stored_parse(value->body.data, value->body.size_bytes);
        change->sequence = value->sequence;
    }
    bool valid = json != NULL && model_binding_decode(json, ret_binding);
    json_decref(json);
    wire_arena_fini(&arena);
    return valid;
}

static void on_restored(void *user, enum error_code code, const char *message,
                        struct bytes response)
{
    struct binding_change *change = user;
    if (code == ERROR_NONE)
        (void)decode_response(change, response, &change->base);
    if (code == ERROR_CONFLICT) /* Another node has already restored the register. */
        binding_read(change, change->done);
    else
        change->done(change, code, message);
}

/* Returns true if the register belongs to a newer PVC that has the same name and has not reached
 * this node yet. */
static bool is_superseded(const struct binding_change *change, const struct model_binding *stored)
{
    return memcmp(stored->claim_uid, change->binding.claim_uid, sizeof(stored->claim_uid)) != 0 &&
           stored->claim_created_wall_ms > change->binding.claim_created_wall_ms &&
           !core_is_deleted(core_of(change), change->pvc, stored->claim_uid);
}

static void on_read(void *user, enum error_code code, const char *message, struct bytes response)
{
    struct binding_change *change = user;
    struct core_object object;
    struct model_binding stored;
    bool has_value = code == ERROR_NONE && decode_response(change, response, &stored);
    if (code != ERROR_NONE) {
        change->done(change, code, message);
    } else if (!read_object(change, &object, &change->binding) ||
               (has_value && is_superseded(change, &stored))) {
        change->done(change, ERROR_NOT_FOUND, DELETED);
    } else if (has_value && model_binding_is_current(&stored, &change->binding)) {
        change->binding = change->base = stored;
        change->done(change, ERROR_NONE, "");
    } else if (!core_synced(core_of(change))) {
        change->done(change, ERROR_UNAVAILABLE, "this node is still synchronizing: try again");
    } else {
        write_register(change, on_restored);
    }
}

void binding_read(struct binding_change *change, binding_done done)
{
    change->done = done;
    submit_register(change, &(struct core_register_request){.verb = CORE_REGISTER_READ},
                    (struct bytes){.data = NULL}, on_read);
}

static bool is_same(const struct model_binding *a, const struct model_binding *b)
{
    json_t *left = model_binding_encode(a), *right = model_binding_encode(b);
    bool same = json_equal(left, right);
    json_decref(left);
    json_decref(right);
    return same;
}

static void on_written(void *user, enum error_code code, const char *message, struct bytes response)
{
    struct binding_change *change = user;
    struct model_binding stored;
    if (code == ERROR_CONFLICT && decode_response(change, response, &stored) &&
        is_same(&stored, &change->base))
        write_register(change, on_written); /* The volume's node has only renewed its lease. */
    else if (code == ERROR_CONFLICT)
        change->done(change, code, "this move was canceled or replaced by another move");
    else if (code != ERROR_NONE)
        change->done(change, code, message);
    else
        binding_publish(change, change->done);
}

void binding_write(struct binding_change *change, binding_done done)
{
    change->done = done;
    change->binding.revision++;
    write_register(change, on_written);
}

void binding_set_target(struct binding_change *change, uint64_t node, const char *name,
                        binding_done done)
{
    struct model_binding *binding = &change->binding;
    if (binding->moving_to == node) {
        /* Publish the binding, in case an earlier attempt stopped before doing so. */
        binding_publish(change, done);
        return;
    }
    binding->moving_to = node;
    (void)snprintf(binding->moving_to_name, sizeof(binding->moving_to_name), "%s",
                   node != 0 ? name : "");
    binding_write(change, done);
}

/* ---- Initial binding */

static void on_created(void *user, enum error_code code, const char *message, struct bytes response)
{
    struct binding_change *change = user;
    struct model_key pvc, key;
    size_t size_bytes = 0;
    (void)response;
    if (code != ERROR_NONE || !model_key_parse(change->pvc, &pvc) ||
        !model_key_parse(change->key, &key)) {
        change->done(change, code != ERROR_NONE ? code : ERROR_INVALID, message);
        return;
    }
    json_t *json =
        json_pack("{s:s, s:s, s:{s:s, s:s, s:[o]}, s:o}", "apiVersion", "shoal.dev/v1", "kind",
                  "VolumeBinding", "metadata", "name", key.name, "namespace", key.namespace_name,
                  "ownerReferences", model_owner_reference(&pvc, change->binding.claim_uid), "spec",
                  model_binding_encode(&change->binding));
    char *text = model_dump_generated(json, &size_bytes);
    const struct core_request request = {.verb = CORE_APPLY,
                                         .key = change->key,
                                         .body = {(const uint8_t *)text, size_bytes},
                                         .ack = CORE_ACK_SHOWN};
    change->api->host.submit(change->api->host.context, &request, on_published, change);
    mem_free(text);
    json_decref(json);
}

static void on_read_first(void *user, enum error_code code, const char *message,
                          struct bytes response)
{
    struct binding_change *change = user;
    struct model_binding stored;
    bool has_value = code == ERROR_NONE && decode_response(change, response, &stored);
    if (code != ERROR_NONE)
        change->done(change, code, message);
    else if (has_value && is_superseded(change, &stored))
        change->done(change, ERROR_NOT_FOUND, DELETED);
    else if (has_value && stored.node != change->binding.node &&
             memcmp(stored.claim_uid, change->binding.claim_uid, sizeof(stored.claim_uid)) == 0)
        change->done(change, ERROR_CONFLICT, "a pod bound the PVC during the operation");
    else
        change->done(change, ERROR_NONE, "");
}

void binding_create(struct binding_change *change, binding_done done)
{
    change->done = done;
    write_register(change, on_created);
}

void binding_read_unbound(struct binding_change *change, binding_done done)
{
    change->done = done;
    submit_register(change, &(struct core_register_request){.verb = CORE_REGISTER_READ},
                    (struct bytes){.data = NULL}, on_read_first);
}
