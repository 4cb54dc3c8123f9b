/* The status of a CustomResourceDefinition, which each node computes from the definitions that it
 * has. A node therefore serves a resource as soon as it reports it as established. */
#include <string.h>

#include "base/bytes.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/status_register.h"
#include "src/api/custom/custom.h"

/* ---- status.storedVersions. A write that changes the storage version records the list in the
 * body, and a client replaces it through the stored status. */

static const char *storage_version(const json_t *spec)
{
    JSON_ARRAY_FOREACH (version, json_object_get(spec, "versions"))
        if (field_true(version, "storage"))
            return field_text(version, "name");
    return "";
}

/* Returns a new list. `*ret_status_hlc` is the version of the stored status, or 0. */
static json_t *stored_versions(struct api *api, const struct store_object *object,
                               const json_t *spec, uint64_t *ret_status_hlc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *status =
        model_status_key_of(object->key, object->uid, key) ? core_get(api->host.core, key) : NULL;
    *ret_status_hlc = status != NULL ? status->version.hlc : 0;
    const struct bytes source =
        status != NULL && !model_custom_status_is_superseded(object->body, status->version.hlc)
            ? slice_member(status->body, "status")
            : slice_member(object->body, "shoal");
    json_t *given = slice_parse(slice_member(source, "storedVersions")), *names = json_array();
    json_array_extend(names, given);
    json_decref(given);
    if (!json_list_has(names, storage_version(spec)))
        json_array_append_new(names, json_string(storage_version(spec)));
    return names;
}

/* The definition that a write replaces, and the one that it stores. */
struct update {
    const struct store_object *current;
    const struct model_definition *before;
    struct model_definition after;
};

/* Returns false, with nothing to free, if the write creates the definition. */
static bool update_init(struct api *api, const struct model_object *object, struct update *update)
{
    const struct definition *known = definitions_find(api, object->key.name);
    update->before = known != NULL ? &known->model : NULL;
    update->current = core_get(api->host.core, MODEL_KEY_TEXT(&object->key));
    return known != NULL && update->current != NULL &&
           model_definition_init(model_object_body(object), &update->after);
}

/* Inserts the member "shoal" before "spec", where it sorts. */
static void insert_record(struct model_object *object, struct bytes record)
{
    const struct bytes body = model_object_body(object);
    const struct bytes metadata = slice_member(body, "metadata");
    const size_t head_bytes = (size_t)(metadata.data - body.data) + metadata.size_bytes;
    struct buf text = BUF_INIT;
    if (record.size_bytes == 0)
        return;
    buf_append(&text, body.data, head_bytes);
    buf_append_text(&text, ",\"shoal\":");
    buf_append_bytes(&text, record);
    buf_append(&text, body.data + head_bytes, body.size_bytes - head_bytes);
    mem_free(object->canonical);
    object->canonical = (char *)buf_take(&text, &object->size_bytes);
}

void definition_finish(struct api *api, struct model_object *object)
{
    struct update update;
    uint64_t status_hlc = 0;
    if (!update_init(api, object, &update))
        return;
    const char *storage = update.after.storage->info.version;
    if (string_equal(storage, update.before->storage->info.version)) {
        insert_record(object, slice_member(update.current->body, "shoal"));
    } else {
        buf_auto_t text = BUF_INIT;
        json_t *names = stored_versions(api, update.current, update.before->spec, &status_hlc);
        json_auto_t *holder = json_pack("{s:{}}", "shoal");
        if (!json_list_has(names, storage))
            json_array_append_new(names, json_string(storage));
        if (status_hlc != 0)
            model_custom_supersede_status(status_hlc, holder);
        json_object_set_new(json_object_get(holder, "shoal"), "storedVersions", names);
        model_json_write(json_object_get(holder, "shoal"), &text);
        insert_record(object, bytes_of_buf(&text));
    }
    model_definition_fini(&update.after);
}

/* Responds with 422. Takes ownership of `field` and `message`, which are strings. */
static bool reject(struct api_request *request, json_t *field, json_t *message)
{
    json_auto_t *causes = json_pack("[{s:s, s:o, s:o}]", "reason", "FieldValueInvalid", "message",
                                    message, "field", field);
    respond_failure(request, 422, "Invalid", json_incref(causes), "%s: %s", json_text(field),
                    json_text(message));
    return false;
}

static bool lists_all(struct api_request *request, const json_t *spec, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_text(json_array_get(names, i));
        if (field_find(json_object_get(spec, "versions"), "name", name) == NULL)
            return reject(request, json_sprintf("status.storedVersions[%zu]", i),
                          json_sprintf("%s is missing from spec.versions; a version must remain "
                                       "there until its objects have been migrated and it has been "
                                       "removed from status.storedVersions",
                                       name));
    }
    return true;
}

/* Clients may edit status.storedVersions at will, so this also looks at the objects. Without a
 * webhook, an object of any version is readable. */
static bool keeps_objects_readable(struct api_request *request, const struct update *update)
{
    bool removes = false;
    for (size_t i = 0; i < update->before->versions_count; i++)
        removes = removes || model_definition_api_version(
                                 &update->after, update->before->versions[i].api_version) == NULL;
    if (!removes || update->before->webhook == NULL)
        return true;
    CORE_OBJECTS_FOREACH (object, request->api->host.core,
                          MODEL_KEY_PREFIX(&update->before->storage->info, NULL))
        if (!custom_is_stored_in(request->api, object, &update->after))
            return reject(
                request, json_string("spec.versions"),
                json_sprintf("%s is still stored in a version that would be removed; write it "
                             "again to migrate it",
                             strchr(object->key, '/') + 1));
    return true;
}

bool definition_admit(struct api_request *request, const struct model_object *object)
{
    struct update update;
    if (request->method == HTTP1_POST || !update_init(request->api, object, &update))
        return true;
    json_auto_t *names =
        stored_versions(request->api, update.current, update.before->spec, &(uint64_t){0});
    const bool is_admitted =
        lists_all(request, update.after.spec, names) && keeps_objects_readable(request, &update);
    model_definition_fini(&update.after);
    return is_admitted;
}

bool definition_complete_status(struct api_request *request, const struct resource_path *path,
                                const json_t *object, json_t *status)
{
    if (json_array_size(json_object_get(status, "storedVersions")) == 0)
        json_object_set_new(status, "storedVersions",
                            json_pack("[s]", storage_version(json_object_get(object, "spec"))));
    return true;
}

void definition_keep_status(const json_t *shown, const json_t *stored, const json_t *written,
                            json_t *kept)
{
    json_object_set(kept, "storedVersions", json_object_get(written, "storedVersions"));
}

/* ---- The computed fields */

json_t *definition_initial_status(const json_t *item)
{
    return json_pack("{s:{s:s, s:s}, s:n, s:[s]}", "acceptedNames", "kind", "", "plural", "",
                     "conditions", "storedVersions",
                     storage_version(json_object_get(item, "spec")));
}

static void add_conditions(const struct definition *definition, json_t *status)
{
    const wall_ms_t since_wall_ms = definition->created_wall_ms;
    const bool is_accepted = definition->conflict == NULL;
    buf_auto_t message = BUF_INIT;
    if (is_accepted)
        buf_append_text(&message, "no conflicts found");
    else
        buf_printf(&message, "\"%s\" is already in use", definition->conflict);
    present_condition(status, "NamesAccepted", is_accepted,
                      is_accepted ? "NoConflicts" : definition->conflict_reason, buf_text(&message),
                      since_wall_ms);
    if (definition->is_established)
        present_condition(status, "Established", true, "InitialNamesAccepted",
                          "the initial names have been accepted", since_wall_ms);
    else
        present_condition(status, "Established", false, "NotAccepted", "not all names are accepted",
                          since_wall_ms);
    if (definition->is_terminating)
        present_condition(status, "Terminating", true, "InstanceDeletionInProgress",
                          "CustomResource deletion is in progress", definition->hlc >> 16);
}

json_t *definition_status(struct api *api, const struct store_object *object)
{
    const struct definition *definition = definitions_find(api, model_key_name(object->key));
    json_auto_t *item =
        json_pack("{s:O*}", "spec", definition != NULL ? definition->model.spec : NULL);
    json_t *status = definition_initial_status(item);
    if (definition != NULL) {
        json_object_del(status, "conditions");
        json_object_set_new(status, "storedVersions",
                            stored_versions(api, object, definition->model.spec, &(uint64_t){0}));
        add_conditions(definition, status);
    }
    if (definition != NULL && definition->is_established)
        json_object_set_new(status, "acceptedNames", model_json_copy(field_at(item, "spec.names")));
    return status;
}
