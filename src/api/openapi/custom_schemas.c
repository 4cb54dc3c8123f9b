/* Publishes the schemas of custom resources as kube-apiserver does. */
#include <string.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "src/api/custom/definitions.h"
#include "src/api/openapi/openapi.h"

#define PRESERVES "x-kubernetes-preserve-unknown-fields"

void openapi_custom_name(const struct model_kind_info *kind, struct buf *name)
{
    for (size_t end = strlen(kind->group), start = end; end > 0; end = start - (start > 0)) {
        for (start = end; start > 0 && kind->group[start - 1] != '.';)
            start--;
        buf_printf(name, "%.*s.", (int)(end - start), kind->group + start);
    }
    buf_printf(name, "%s.%s", kind->version, kind->name);
}

/* Removes what OpenAPI 2 cannot express, so that a client's validation never rejects an object
 * that the server would accept. */
static void reduce_to_v2(json_t *schema)
{
    static const char *const unsupported[] = {"allOf", "anyOf", "default",
                                              "not",   "oneOf", "nullable"};
    const bool is_nullable = field_true(schema, "nullable");
    const bool is_open = is_nullable || field_true(schema, PRESERVES);
    json_t *required = json_object_get(schema, "required");
    for (size_t i = 0; i < ARRAY_LENGTH(unsupported); i++)
        json_object_del(schema, unsupported[i]);
    if (is_open) {
        json_object_del(schema, "items");
        json_object_del(schema, "properties");
    }
    if (is_nullable || (is_open && (string_equal(field_text(schema, "type"), "array") ||
                                    string_equal(field_text(schema, "type"), "object"))))
        json_object_del(schema, "type");
    json_auto_t *kept = json_array();
    JSON_ARRAY_FOREACH (name, required) {
        if (!field_true(json_object_get(json_object_get(schema, "properties"), json_text(name)),
                        "nullable"))
            json_array_append(kept, name);
    }
    if (json_array_size(kept) > 0 && !field_true(schema, "additionalProperties.nullable"))
        json_object_set(schema, "required", kept);
    else
        json_object_del(schema, "required");
}

static void add_common_fields(json_t *schema, json_t *common)
{
    if (json_object_get(schema, "properties") == NULL)
        json_object_set_new(schema, "properties", json_object());
    json_object_update(json_object_get(schema, "properties"), common);
}

static void require(json_t *schema, const char *name)
{
    json_t *required = json_ensure(schema, "required", json_array);
    if (json_list_index(required, name) == json_array_size(required))
        json_array_append_new(required, json_string(name));
}

/* `common` has the schemas of apiVersion, kind and metadata. */
static void publish(json_t *schema, json_t *common, bool is_v2)
{
    if (!json_is_object(schema))
        return;
    json_object_del(schema, "example");
    json_object_del(schema, "externalDocs");
    if (is_v2)
        reduce_to_v2(schema);
    else if (field_true(schema, "x-kubernetes-int-or-string") &&
             json_object_get(schema, "anyOf") == NULL)
        json_object_set_new(schema, "anyOf",
                            json_pack("[{s:s}, {s:s}]", "type", "integer", "type", "string"));
    publish(json_object_get(schema, "items"), common, is_v2);
    publish(json_object_get(schema, "additionalProperties"), common, is_v2);
    JSON_OBJECT_FOREACH (name, property, json_object_get(schema, "properties"))

        publish(property, common, is_v2);
    if (field_true(schema, "x-kubernetes-embedded-resource") &&
        !(is_v2 && field_true(schema, PRESERVES))) {
        add_common_fields(schema, common);
        require(schema, "kind");
        require(schema, "apiVersion");
    }
}

json_t *openapi_custom_schema(struct api *api, struct openapi_types *types,
                              const struct model_kind_info *kind)
{
    json_t *schema = slice_parse(definitions_schema_text(api, kind));
    json_t *selectable = json_object_get(kind->custom->spec, "selectableFields");
    if (!json_is_object(schema) || (types->is_v2 && field_true(schema, PRESERVES))) {
        json_decref(schema);
        schema = json_pack("{s:s}", "type", "object");
    } else {
        json_auto_t *common =
            openapi_type_schema(types, &(struct openapi_type){.object = model_kind_custom.schema});
        publish(schema, json_object_get(common, "properties"), types->is_v2);
        add_common_fields(schema, json_object_get(common, "properties"));
    }
    json_object_set_new(schema, OPENAPI_GVK, json_pack("[o]", openapi_identity(kind)));
    json_auto_t *paths = json_array();
    JSON_ARRAY_FOREACH (item, selectable) {
        const char *path = field_text(item, "jsonPath");
        json_array_append_new(paths, json_pack("{s:s}", "fieldPath", path + (path[0] == '.')));
    }
    if (json_array_size(paths) > 0)
        json_object_set(schema, "x-kubernetes-selectable-fields", paths);
    return schema;
}
