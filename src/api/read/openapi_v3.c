/* /openapi/v3: the schemas as OpenAPI 3.0 documents, one per group version. kubectl 1.27 and later
 * reads them for `explain`, to build patches and to detect server-side validation. */
#include <stdio.h>
#include <string.h>

#include "custom/definitions.h"
#include "kinds/kinds.h"
#include "model/encoding/json_slice.h"
#include "model/schema/explain.h"
#include "openapi.h"
#include "status/status.h"

/* ---- Schemas */

static void put_format(json_t *json, const char *key, enum model_format format)
{
    if (format != MODEL_FORMAT_ANY)
        (void)json_object_set_new(json, key, json_string(model_format_name(format)));
}

/* Adds the field's limits to its schema. tests/cluster/boundary.py builds its objects from them. */
static void put_limits(json_t *json, const struct model_schema_field *field)
{
    bool has_range = field->min != 0 || field->max != 0;
    if (field->type == MODEL_TYPE_INT) {
        (void)json_object_set_new(json, "minimum",
                                  json_integer(has_range ? field->min : INT32_MIN));
        (void)json_object_set_new(json, "maximum",
                                  json_integer(has_range ? field->max : INT32_MAX));
    } else if (field->type != MODEL_TYPE_BOOL) {
        (void)json_object_set_new(json, "maxLength", json_integer(model_schema_bytes_max(field)));
    }
    put_format(json, "x-shoal-format", field->format);
    if (field->type == MODEL_TYPE_QUANTITY)
        (void)json_object_set_new(json, "x-shoal-format", json_string("quantity"));
}

static json_t *type_of(struct openapi_types *types, const struct model_schema_field *field)
{
    static const char *const names[] = {
        [MODEL_TYPE_STRING] = "string",        [MODEL_TYPE_BOOL] = "boolean",
        [MODEL_TYPE_INT] = "integer",          [MODEL_TYPE_QUANTITY] = "string",
        [MODEL_TYPE_INT_OR_STRING] = "string",
    };
    if (field->type == MODEL_TYPE_ANY)
        return json_pack("{s:s, s:b}", "type", "object", "x-kubernetes-preserve-unknown-fields", 1);
    if (field->type == MODEL_TYPE_OBJECT) {
        struct buf name = BUF_INIT;
        buf_append_text(&name, "#/components/schemas/");
        openapi_type_name(types, field->object, &name);
        /* Use allOf, because keys next to "$ref" are ignored (OpenAPI 3.0.3, "Reference
         * Object"). */
        json_t *json = json_pack("{s:[{s:s}]}", "allOf", "$ref", buf_text(&name));
        buf_fini(&name);
        return json;
    }
    json_t *json = json_pack("{s:s}", "type", names[field->type]);
    put_limits(json, field);
    if (field->type == MODEL_TYPE_INT_OR_STRING)
        (void)json_object_set_new(json, "format", json_string("int-or-string"));
    for (size_t i = 0; field->values != NULL && field->values[i] != NULL; i++) {
        if (i == 0)
            (void)json_object_set_new(json, "enum", json_array());
        (void)json_array_append_new(json_object_get(json, "enum"), json_string(field->values[i]));
    }
    return json;
}

static json_t *field_schema(struct openapi_types *types, const struct model_schema_field *field)
{
    json_t *json = type_of(types, field);
    struct buf text = BUF_INIT;
    const char *strategy = openapi_patch_strategy(field);
    const json_int_t items_max = model_schema_items_max(field);
    if (field->shape == MODEL_SHAPE_LIST)
        json = json_pack("{s:s, s:o, s:I}", "type", "array", "items", json, "maxItems", items_max);
    else if (field->shape == MODEL_SHAPE_MAP)
        json = json_pack("{s:s, s:o, s:I}", "type", "object", "additionalProperties", json,
                         "maxProperties", items_max);
    put_format(json, "x-shoal-key-format", field->key_format);
    if (field->required)
        (void)json_object_set_new(json, "x-shoal-required", json_true());
    if (field->support == MODEL_REJECTED || field->support == MODEL_SERVER)
        (void)json_object_set_new(json, "x-shoal-not-stored", json_true());
    model_explain_field(field, &text);
    if (text.size_bytes > 0)
        (void)json_object_set_new(json, "description", json_string(buf_text(&text)));
    if (field->merge_key != NULL && field->merge_key[0] != '\0')
        (void)json_object_set_new(json, OPENAPI_MERGE_KEY, json_string(field->merge_key));
    if (strategy != NULL)
        (void)json_object_set_new(json, OPENAPI_PATCH_STRATEGY, json_string(strategy));
    buf_fini(&text);
    return json;
}

static json_t *identity_of(const struct model_kind_info *kind)
{
    return json_pack("{s:s, s:s, s:s}", "group", kind->group, "kind", kind->name, "version",
                     kind->version);
}

static json_t *object_schema(struct openapi_types *types, const struct model_schema_object *object)
{
    const struct model_kind_info *kind = openapi_kind_of(object);
    json_t *properties = json_object(), *required = json_array();
    for (size_t i = 0; i < object->fields_count; i++) {
        const struct model_schema_field *field = &object->fields[i];
        (void)json_object_set_new(properties, field->name, field_schema(types, field));
        /* Scalars such as kind, apiVersion and name are optional, because the URL implies them. */
        if (field->required && field->object != NULL)
            (void)json_array_append_new(required, json_string(field->name));
    }
    json_t *json = json_pack("{s:s, s:o}", "type", "object", "properties", properties);
    if (json_array_size(required) > 0)
        (void)json_object_set(json, "required", required);
    if (kind != NULL)
        (void)json_object_set_new(json, OPENAPI_GVK, json_pack("[o]", identity_of(kind)));
    json_decref(required);
    return json;
}

/* Publishes the schema of the definition, with the fields that every object has. */
static void add_custom_schema(struct api *api, struct openapi_types *types,
                              const struct model_kind_info *kind, json_t *schemas)
{
    const struct model_schema_object *common = model_kind_custom.schema;
    json_t *json = slice_parse(definitions_schema_text(api, kind));
    struct buf name = BUF_INIT;
    if (json_object_get(json, "properties") == NULL)
        (void)json_object_set_new(json, "properties", json_object());
    for (size_t i = 0; i < common->fields_count; i++)
        (void)json_object_set_new(json_object_get(json, "properties"), common->fields[i].name,
                                  field_schema(types, &common->fields[i]));
    (void)json_object_set_new(json, OPENAPI_GVK, json_pack("[o]", identity_of(kind)));
    openapi_custom_name(kind, &name);
    (void)json_object_set_new(schemas, buf_text(&name), json);
    buf_fini(&name);
}

/* ---- Documents */

static json_t *operation(const struct model_kind_info *kind)
{
    return json_pack("{s:o, s:{s:{s:s}}}", OPENAPI_GVK, identity_of(kind), "responses", "200",
                     "description", "OK");
}

static json_t *patch_operation(const struct model_kind_info *kind)
{
    static const char *const types[] = {
        "application/apply-patch+yaml", "application/json-patch+json",
        "application/merge-patch+json", "application/strategic-merge-patch+json"};
    json_t *json = operation(kind), *parameters = json_array(), *content = json_object();
    for (size_t i = 0; openapi_patch_parameters[i] != NULL; i++)
        (void)json_array_append_new(parameters, json_pack("{s:s, s:s, s:{s:s}}", "in", "query",
                                                          "name", openapi_patch_parameters[i],
                                                          "schema", "type", "string"));
    /* A custom resource does not support the last type. */
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]) - kind->is_custom; i++)
        (void)json_object_set_new(content, types[i],
                                  json_pack("{s:{s:s}}", "schema", "type", "object"));
    (void)json_object_set_new(json, "parameters", parameters);
    (void)json_object_set_new(json, "requestBody", json_pack("{s:o}", "content", content));
    return json;
}

static bool is_of(const struct model_kind_info *kind, const char *group, const char *version)
{
    return strcmp(kind->group, group) == 0 && strcmp(kind->version, version) == 0;
}

/* Builds the OpenAPI document of a group version. Returns NULL if that version is not served. */
static json_t *document(struct api *api, const char *group, const char *version)
{
    struct openapi_types types = {.count = 0};
    json_t *paths = json_object(), *schemas = json_object();
    struct buf text = BUF_INIT;
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++) {
        if (!is_of(kind, group, version))
            continue;
        json_t *path = json_pack("{s:o}", "get", operation(kind));
        if (kind->writable || api_kind(kind)->write != NULL)
            (void)json_object_set_new(path, "patch", patch_operation(kind));
        buf_clear(&text);
        openapi_path(kind, &text);
        (void)json_object_set_new(paths, buf_text(&text), path);
        buf_append_text(&text, "/status");
        if (status_is_writable(kind))
            (void)json_object_set_new(paths, buf_text(&text),
                                      json_pack("{s:o, s:o, s:o}", "get", operation(kind), "put",
                                                operation(kind), "patch", patch_operation(kind)));
        if (kind->is_custom)
            add_custom_schema(api, &types, kind, schemas);
        else if (kind->schema != NULL)
            (void)openapi_type_index(&types, kind->schema);
    }
    /* `types.count` grows as referenced types are added. */
    for (size_t i = 0; i < types.count; i++) {
        buf_clear(&text);
        openapi_type_name(&types, types.items[i], &text);
        (void)json_object_set_new(schemas, buf_text(&text), object_schema(&types, types.items[i]));
    }
    buf_fini(&text);
    json_t *json =
        json_pack("{s:s, s:{s:s, s:s}, s:o, s:{s:o}}", "openapi", "3.0.0", "info", "title", "Shoal",
                  "version", api->host.version, "paths", paths, "components", "schemas", schemas);
    if (json_object_size(paths) > 0)
        return json;
    json_decref(json);
    return NULL;
}

void openapi_v3_list(struct api_connection *connection)
{
    struct api *api = connection->api;
    json_t *paths = json_object();
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++) {
        struct buf url = BUF_INIT;
        buf_printf(&url, "/openapi/v3/%s%s/%s", kind->group[0] != '\0' ? "apis/" : "api",
                   kind->group, kind->version);
        (void)json_object_set_new(paths, buf_text(&url) + strlen("/openapi/v3/"),
                                  json_pack("{s:s}", "serverRelativeURL", buf_text(&url)));
        buf_fini(&url);
    }
    respond_json(connection, 200, json_pack("{s:o}", "paths", paths));
}

/* Serves /openapi/v3/api/v1 and /openapi/v3/apis/GROUP/VERSION. */
void openapi_v3_document(struct api_connection *connection)
{
    const struct request *request = &connection->request;
    bool core = request->parts_count == 4;
    json_t *json = document(connection->api, core ? "" : request->parts[3],
                            request->parts[request->parts_count - 1]);
    if (json != NULL)
        respond_json(connection, 200, json);
    else
        respond_failure(connection, 404, "NotFound", NULL, "%s is not served", request->path);
}
