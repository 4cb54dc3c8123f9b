/* Reads and writes custom objects with the schema of their definition. */
#include <string.h>

#include "custom.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "read/read.h"

static void warn_of_deprecation(struct api_connection *connection,
                                const struct model_kind_info *kind)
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
    respond_warning(connection, given[0] != '\0' ? given : buf_text(&text));
    buf_fini(&text);
}

bool custom_begin(struct api_connection *connection, const struct model_kind_info *kind)
{
    if (!model_custom_is_convertible(kind->custom)) {
        respond_failure(connection, 500, "InternalError", NULL,
                        "%s needs a conversion webhook, which Shoal does not call; use %s",
                        kind->api_version, kind->custom->definition->storage->api_version);
        return false;
    }
    if (field_true(kind->custom->spec, "deprecated"))
        warn_of_deprecation(connection, kind);
    if (connection->request.method != HTTP1_GET) /* Patches and field managers read `schema`. */
        (void)definitions_load(connection->api, kind);
    return true;
}

void custom_convert(struct api *api, const struct model_kind_info *kind, json_t *object)
{
    if (kind->custom != NULL && object != NULL)
        model_custom_convert(definitions_load(api, kind), object);
}

json_t *custom_in_version(struct api *api, const struct model_kind_info *kind, json_t *item)
{
    if (kind->custom == NULL || strcmp(field_text(item, "apiVersion"), kind->api_version) == 0)
        return item;
    json_t *copy = json_deep_copy(item);
    json_decref(item);
    custom_convert(api, kind, copy);
    return copy;
}

bool custom_choose(struct api_connection *connection, const struct resource_path *path,
                   json_t *json)
{
    (void)json;
    if (!definition_of(path->kind)->is_terminating)
        return true;
    json_t *stored = object_stored_at(connection->api, path);
    if (stored == NULL)
        respond_failure(connection, 403, "Forbidden", NULL,
                        "create not allowed while custom resource definition is terminating");
    json_decref(stored);
    return stored != NULL;
}

int custom_load(struct api *api, const struct resource_path *path, json_t *json,
                enum model_unknown unknown, struct model_object *ret_object,
                struct model_issues *ret_issues)
{
    const struct definition *definition = definition_of(path->kind);
    const struct model_custom_version *version = definitions_load(api, path->kind);
    json_t *old = path->name != NULL ? object_find(api, path) : NULL, *kept = json_object();
    /* The object keeps a status from before its definition had the subresource. */
    json_t *stored = version->has_status ? object_stored_at(api, path) : NULL;
    (void)json_object_set(kept, "status", json_object_get(stored, "status"));
    model_custom_set_origin(definition->name, definition->uid, kept);
    const struct model_custom_write write = {version, json, old, unknown};
    int result =
        model_custom_load(&write, path->namespace_name[0] != '\0' ? path->namespace_name : NULL,
                          kept, ret_object, ret_issues);
    json_decref(stored);
    json_decref(kept);
    json_decref(old);
    return result;
}
