/* Writes custom objects with the schema of their definition. */
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/decode/gateway.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/schema/limits.h"
#include "shoal/quarantine.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/custom/custom.h"
#include "src/api/floating/floating.h"
#include "src/api/request/request.h"
#include "src/api/write/write.h"

/* Sets the write's `converted`, unless it is set or the object does not exist. */
static bool find_current(struct write *write)
{
    if (write->converted != NULL || write->path.name == NULL)
        return true;
    write->converted = model_json_copy(write_shown(write));
    return conversion_require(write->request, write->path.kind, &write->converted) ||
           write_keep(&write->converted, NULL);
}

bool custom_live(struct api_request *request, const struct resource_path *path, json_t **stored)
{
    if (path->kind->custom == NULL || *stored == NULL || path->name == NULL)
        return true;
    if (!find_current(request->write))
        return false;
    (void)write_keep(stored, model_json_copy(*stored));
    json_t *current = model_json_copy(request->write->converted);
    if (path->kind->custom->has_status)
        json_object_del(current, "status");
    /* An apply would attribute a new default to the original applier, and conflict with it. */
    if (write_is_apply(request) && !conversion_is_needed(path->kind, *stored)) {
        model_custom_prune(path->kind->custom, *stored);
        custom_set_or_remove(*stored, "status", json_incref(json_object_get(current, "status")));
        json_decref(current);
        return true;
    }
    conversion_copy_metadata(current, json_object_get(*stored, "metadata"));
    json_object_set(current, "metadata", json_object_get(*stored, "metadata"));
    json_decref(*stored);
    *stored = current;
    return true;
}

bool custom_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    const struct definition *definition = definition_of(path->kind);
    if (!find_current(request->write))
        return false;
    const bool is_allowed = request->write->converted != NULL || !definition->is_terminating;
    if (!is_allowed)
        respond_failure(request, 403, "Forbidden", NULL,
                        "create not allowed while custom resource definition is terminating");
    else
        exposure_note_catch_all(request, path, json);
    return is_allowed && floating_assign_gateway(request, path, json);
}

int custom_load(struct api_request *request, const struct resource_path *path, json_t *json,
                enum model_unknown unknown, struct model_object *ret_object,
                struct model_issues *ret_issues)
{
    const struct model_custom_write write = {definitions_load(request->api, path->kind), json,
                                             request->write->converted, unknown,
                                             write_skips_schema(request)};
    return model_custom_load(&write, path->namespace_name[0] != '\0' ? path->namespace_name : NULL,
                             ret_object, ret_issues);
}

static bool differs_outside_metadata(json_t *a, json_t *b)
{
    json_t *parts[] = {json_copy(a), json_copy(b)};
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        json_object_del(parts[i], "metadata");
        json_object_del(parts[i], "shoal");
    }
    const bool differs = !json_equal(parts[0], parts[1]);
    json_decref(parts[0]);
    json_decref(parts[1]);
    return differs;
}

/* Adds the server's private records (the definition and a count of changes) to `body`, which is in
 * the storage version. The body keeps the status if the write may have changed it, or if the stored
 * one is in another version. Rewriting an object therefore migrates all of it. */
static void add_records(struct api *api, const struct resource_path *path, const char *key,
                        bool has_changed, json_t *body)
{
    const struct definition *definition = definition_of(path->kind);
    struct store_object current;
    model_custom_set_origin(definition->name, definition->uid, body);
    if (path->name == NULL || !core_raw_object(api->host.core, key, &current))
        return;
    json_auto_t *before =
        slice_parse(slice_member(slice_from_member(current.body, "shoal"), "changes"));
    const json_int_t changes_count = (json_integer_value(before) & INT32_MAX) + has_changed;
    const struct stored_status status = custom_status_of(api, &current);
    if (changes_count > 0)
        json_object_set_new(json_object_get(body, "shoal"), "changes", json_integer(changes_count));
    if (status.counts && path->kind->custom->has_status &&
        string_equal(status.api_version, definition->model.storage->api_version))
        json_object_del(body, "status");
    else if (status.hlc != 0)
        model_custom_supersede_status(status.hlc, body);
}

static bool set_body(struct api_request *request, const json_t *body, struct model_object *object)
{
    struct error error = ERROR_INIT;
    model_object_set(object, body);
    const size_t managed_bytes =
        json_dumpb(field_at(body, "metadata.managedFields"), NULL, 0, JSON_COMPACT);
    if (object->size_bytes <= MODEL_OBJECT_BYTES_MAX + managed_bytes &&
        model_measure(body, 0, 2 * MODEL_OBJECT_VALUES_MAX, &(size_t){0}, &error) == 0)
        return true;
    respond_failure(request, 413, "RequestEntityTooLarge", NULL,
                    "the object is too large in its storage version");
    return false;
}

bool custom_store(struct api_request *request, const struct resource_path *path,
                  struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *old = request->write->converted;
    if (path->kind->custom == NULL)
        return true;
    json_auto_t *body = model_stored_parse(object->canonical, object->size_bytes);
    if (path->kind->custom->has_status)
        json_object_set(body, "status", json_object_get(old, "status"));
    const bool has_changed = old != NULL && differs_outside_metadata(old, body);
    bool is_ready =
        conversion_require(request, &path->kind->custom->definition->storage->info, &body);
    if (is_ready) {
        add_records(request->api, path, model_key_format(&object->key, key), has_changed, body);
        if (model_gateway_kind_of(key) < MODEL_GATEWAY_KINDS_COUNT)
            (void)exposure_record_ingress(request, object, body);
        is_ready = set_body(request, body, object);
    }
    return is_ready;
}
