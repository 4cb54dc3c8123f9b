/* Reads and writes custom objects with the schema of their definition. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "custom.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/status_register.h"
#include "model/schema/limits.h"
#include "model/validation/canonical.h"
#include "shoal/quarantine.h"
#include "write/write.h"

static void warn_of_deprecation(struct api_request *request, const struct model_kind_info *kind)
{
    const char *given = field_text(kind->custom->spec, "deprecationWarning");
    const struct model_definition *definition = kind->custom->definition;
    const struct model_kind_info *successor = kind;
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < definition->versions_count; i++) {
        const struct model_custom_version *other = &definition->versions[i];
        if (other->is_served && !field_true(other->spec, "deprecated") &&
            model_version_compare(other->info.version, successor->version) < 0)
            successor = &other->info;
    }
    buf_printf(&text, "%s %s is deprecated", kind->api_version, kind->name);
    if (successor != kind)
        buf_printf(&text, "; use %s %s", successor->api_version, kind->name);
    respond_warning(request, given[0] != '\0' ? given : buf_text(&text));
    buf_fini(&text);
}

void custom_begin(struct api_request *request, const struct model_kind_info *kind)
{
    const struct model_definition *definition = kind->custom->definition;
    if (field_true(kind->custom->spec, "deprecated"))
        warn_of_deprecation(request, kind);
    if (request->method == HTTP1_GET)
        return;
    /* Patches read `schema`, and each field manager that of its own version. */
    for (size_t i = 0; i < definition->versions_count; i++)
        if (definition->webhook != NULL || &definition->versions[i] == kind->custom)
            (void)definitions_load(request->api, &definition->versions[i].info);
}

/* ---- Reading */

struct stored_status {
    uint64_t hlc; /* 0 if there is none. */
    bool counts;  /* The body of the object has not superseded it. */
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
};

static struct stored_status status_of(struct api *api, const struct core_object *object)
{
    struct stored_status status = {.hlc = 0};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object stored;
    if (!model_status_key_of(object->key, object->uid, key) ||
        !core_object(api->host.core, key, &stored))
        return status;
    status.hlc = stored.version.hlc;
    status.counts = !model_custom_status_is_superseded(object->body, status.hlc);
    (void)slice_text(slice_member(stored.body, "apiVersion"), status.api_version,
                     sizeof(status.api_version));
    return status;
}

bool custom_is_stored_in(struct api *api, const struct core_object *object,
                         const struct model_definition *definition)
{
    const struct stored_status status = status_of(api, object);
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
    (void)slice_text(slice_member(object->body, "apiVersion"), api_version, sizeof(api_version));
    return model_definition_api_version(definition, api_version) != NULL &&
           (!status.counts || model_definition_api_version(definition, status.api_version) != NULL);
}

static void set_or_remove(json_t *object, const char *name, json_t *value)
{
    if (value != NULL)
        (void)json_object_set_new(object, name, value);
    else
        (void)json_object_del(object, name);
}

/* As in Kubernetes, an object gets the defaults of the version in which it is stored. */
void custom_present(struct api *api, const struct core_object *object,
                    const struct model_kind_info *kind, json_t *json)
{
    const struct stored_status status = status_of(api, object);
    char api_version[MODEL_KEY_TEXT_BYTES_MAX];
    if (status.hlc != 0 && !status.counts)
        set_or_remove(json, "status", slice_parse(slice_member(object->body, "status")));
    if (kind->custom == NULL)
        return;
    const struct model_definition *definition = kind->custom->definition;
    (void)slice_text(slice_member(object->body, "apiVersion"), api_version, sizeof(api_version));
    const struct model_custom_version *stored =
        model_definition_api_version(definition, api_version);
    if (definition->webhook == NULL) {
        model_custom_complete(definitions_load(api, stored != NULL ? &stored->info : kind), json);
        if (stored != NULL && stored != kind->custom)
            model_custom_prune(definitions_load(api, kind), json);
        return;
    }
    const bool is_mixed = status.counts && status.api_version[0] != '\0' &&
                          strcmp(status.api_version, api_version) != 0;
    json_t *foreign = is_mixed ? json_deep_copy(json_object_get(json, "status")) : NULL;
    (void)json_object_set_new(json, "apiVersion", json_string(api_version));
    if (stored != NULL)
        model_custom_complete(definitions_load(api, &stored->info), json);
    if (!is_mixed)
        return;
    set_or_remove(json, "status", foreign);
    if (json_object_get(json, "shoal") == NULL)
        (void)json_object_set_new(json, "shoal", json_object());
    (void)json_object_set_new(json_object_get(json, "shoal"), STATUS_VERSION,
                              json_string(status.api_version));
}

/* Sets `*ret_object` to the object in the request's version, or to NULL if it does not exist. */
static bool find_current(struct api_request *request, const struct resource_path *path,
                         json_t **ret_object)
{
    *ret_object = path->name != NULL ? object_find(request->api, path) : NULL;
    if (conversion_require(request, path->kind, ret_object))
        return true;
    json_decref(*ret_object);
    *ret_object = NULL;
    return false;
}

bool custom_live(struct api_request *request, const struct resource_path *path, json_t **stored)
{
    json_t *current = NULL;
    if (path->kind->custom == NULL || *stored == NULL || path->name == NULL)
        return true;
    if (!find_current(request, path, &current))
        return false;
    if (path->kind->custom->has_status)
        (void)json_object_del(current, "status");
    /* An apply would attribute a new default to the original applier, and conflict with it. */
    if (write_is_apply(request) && !conversion_is_needed(path->kind, *stored)) {
        model_custom_prune(path->kind->custom, *stored);
        set_or_remove(*stored, "status", json_incref(json_object_get(current, "status")));
        json_decref(current);
        return true;
    }
    conversion_copy_metadata(current, json_object_get(*stored, "metadata"));
    (void)json_object_set(current, "metadata", json_object_get(*stored, "metadata"));
    json_decref(*stored);
    *stored = current;
    return true;
}

/* ---- Writing */

bool custom_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    const struct definition *definition = definition_of(path->kind);
    json_t *current = NULL;
    (void)json;
    if (!definition->is_terminating && definition->model.webhook == NULL)
        return true;
    if (!find_current(request, path, &current))
        return false;
    const bool is_allowed = current != NULL || !definition->is_terminating;
    json_decref(current);
    if (!is_allowed)
        respond_failure(request, 403, "Forbidden", NULL,
                        "create not allowed while custom resource definition is terminating");
    return is_allowed;
}

int custom_load(struct api_request *request, const struct resource_path *path, json_t *json,
                enum model_unknown unknown, struct model_object *ret_object,
                struct model_issues *ret_issues)
{
    json_t *old = NULL;
    const bool is_converted = find_current(request, path, &old);
    ASSERT(is_converted);
    const struct model_custom_write write = {definitions_load(request->api, path->kind), json, old,
                                             unknown, write_skips_schema(request)};
    int result =
        model_custom_load(&write, path->namespace_name[0] != '\0' ? path->namespace_name : NULL,
                          ret_object, ret_issues);
    json_decref(old);
    return result;
}

static bool differs_outside_metadata(json_t *a, json_t *b)
{
    json_t *parts[] = {json_copy(a), json_copy(b)};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        (void)json_object_del(parts[i], "metadata");
        (void)json_object_del(parts[i], "shoal");
    }
    const bool differs = !json_equal(parts[0], parts[1]);
    json_decref(parts[0]);
    json_decref(parts[1]);
    return differs;
}

/* Adds what only the server reads to `body`, which is in the storage version. The body keeps the
 * status if the write may have changed it, or if the stored one is in another version. Rewriting
 * an object therefore migrates all of it. */
static void add_records(struct api *api, const struct resource_path *path, const char *key,
                        bool has_changed, json_t *body)
{
    const struct definition *definition = definition_of(path->kind);
    struct core_object current;
    model_custom_set_origin(definition->name, definition->uid, body);
    if (path->name == NULL || !core_raw_object(api->host.core, key, &current))
        return;
    json_t *before = slice_parse(slice_member(slice_from_member(current.body, "shoal"), "changes"));
    const json_int_t changes_count = (json_integer_value(before) & INT32_MAX) + has_changed;
    const struct stored_status status = status_of(api, &current);
    json_decref(before);
    if (changes_count > 0)
        (void)json_object_set_new(json_object_get(body, "shoal"), "changes",
                                  json_integer(changes_count));
    if (status.counts && path->kind->custom->has_status &&
        strcmp(status.api_version, definition->model.storage->api_version) == 0)
        (void)json_object_del(body, "status");
    else if (status.hlc != 0)
        model_custom_supersede_status(status.hlc, body);
}

static bool set_body(struct api_request *request, const json_t *body, struct model_object *object)
{
    struct error error = ERROR_INIT;
    mem_free(object->canonical);
    object->canonical = model_dump_generated(body, &object->size_bytes);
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
    json_t *old = NULL;
    if (path->kind->custom == NULL)
        return true;
    if (!find_current(request, path, &old))
        return false;
    json_t *body = model_stored_parse(object->canonical, object->size_bytes);
    if (path->kind->custom->has_status)
        (void)json_object_set(body, "status", json_object_get(old, "status"));
    const bool has_changed = old != NULL && differs_outside_metadata(old, body);
    bool is_ready =
        conversion_require(request, &path->kind->custom->definition->storage->info, &body);
    if (is_ready) {
        add_records(request->api, path, model_key_format(&object->key, key), has_changed, body);
        is_ready = set_body(request, body, object);
    }
    json_decref(body);
    json_decref(old);
    return is_ready;
}
