/* Describes the built-in kinds in OpenAPI. */
#include <string.h>

#include "base/assert.h"
#include "model/schema/explain.h"
#include "openapi.h"

/* ---- Names */

size_t openapi_type_index(struct openapi_types *types, const struct model_schema_object *object)
{
    for (size_t i = 0; i < types->count; i++)
        if (types->items[i] == object)
            return i;
    ASSERT(types->count < OPENAPI_TYPES_MAX);
    types->items[types->count] = object;
    return types->count++;
}

void openapi_type_name(struct openapi_types *types, const struct model_schema_object *object,
                       struct buf *name)
{
    buf_printf(name, "dev.shoal.%zu.%s", openapi_type_index(types, object), object->name);
}

/* Returns the kind with this schema, or NULL for a nested schema. */
static const struct model_kind_info *kind_of(const struct model_schema_object *object)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (model_kind_info((enum model_kind)i)->schema == object)
            return model_kind_info((enum model_kind)i);
    return NULL;
}

/* ---- Schemas */

static const char *patch_strategy(const struct model_schema_field *field)
{
    if (field->merge_key != NULL)
        return field->retain_keys ? "merge,retainKeys" : "merge";
    return field->retain_keys ? "retainKeys" : NULL;
}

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

static json_t *reference_to(struct openapi_types *types, const struct model_schema_object *object)
{
    struct buf name = BUF_INIT;
    buf_append_text(&name, types->is_v2 ? "#/definitions/" : "#/components/schemas/");
    openapi_type_name(types, object, &name);
    json_t *json = json_pack("{s:s}", "$ref", buf_text(&name));
    buf_fini(&name);
    /* Keys next to "$ref" are ignored (OpenAPI 3.0.3, "Reference Object"). */
    return types->is_v2 ? json : json_pack("{s:[o]}", "allOf", json);
}

static json_t *type_of(struct openapi_types *types, const struct model_schema_field *field)
{
    static const char *const names[] = {
        [MODEL_TYPE_STRING] = "string",        [MODEL_TYPE_BOOL] = "boolean",
        [MODEL_TYPE_INT] = "integer",          [MODEL_TYPE_QUANTITY] = "string",
        [MODEL_TYPE_INT_OR_STRING] = "string",
    };
    if (field->type == MODEL_TYPE_ANY && types->is_v2)
        return json_object();
    if (field->type == MODEL_TYPE_ANY)
        return json_pack("{s:s, s:b}", "type", "object", "x-kubernetes-preserve-unknown-fields", 1);
    if (field->type == MODEL_TYPE_OBJECT)
        return reference_to(types, field->object);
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
    const char *strategy = patch_strategy(field);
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
        (void)json_object_set_new(json, "x-kubernetes-patch-merge-key",
                                  json_string(field->merge_key));
    if (strategy != NULL)
        (void)json_object_set_new(json, "x-kubernetes-patch-strategy", json_string(strategy));
    buf_fini(&text);
    return json;
}

json_t *openapi_identity(const struct model_kind_info *kind)
{
    return json_pack("{s:s, s:s, s:s}", "group", kind->group, "kind", kind->name, "version",
                     kind->version);
}

/* The fields that every object has. Their tables do not give the types of what the server sets. */
static const struct {
    const char *name, *type, *description;
} common_fields[] = {
    {"apiVersion", NULL, "APIVersion defines the API group and version of this object."},
    {"kind", NULL, "Kind is the type of this object, in CamelCase."},
    {"metadata", NULL, "Standard object's metadata, such as its name and labels."},
    {"creationTimestamp", "string",
     "CreationTimestamp is a timestamp in RFC 3339 format, set by the cluster."},
    {"deletionTimestamp", "string", "When the object is to be deleted. Set by the cluster."},
    {"deletionGracePeriodSeconds", "integer", "How long deletion may take. Set by the cluster."},
    {"generation", "integer", "Counts the changes of the desired state. Set by the cluster."},
};

static void describe_common_fields(json_t *properties)
{
    for (size_t i = 0; i < sizeof(common_fields) / sizeof(common_fields[0]); i++) {
        json_t *field = json_object_get(properties, common_fields[i].name);
        (void)json_object_set_new(field, "description", json_string(common_fields[i].description));
        if (common_fields[i].type == NULL)
            continue;
        (void)json_object_set_new(field, "type", json_string(common_fields[i].type));
        (void)json_object_del(field, "x-kubernetes-preserve-unknown-fields");
    }
}

json_t *openapi_object_schema(struct openapi_types *types, const struct model_schema_object *object)
{
    const struct model_kind_info *kind = kind_of(object);
    json_t *properties = json_object(), *required = json_array();
    for (size_t i = 0; i < object->fields_count; i++) {
        const struct model_schema_field *field = &object->fields[i];
        (void)json_object_set_new(properties, field->name, field_schema(types, field));
        /* Scalars such as kind, apiVersion and name are optional, because the URL implies them. */
        if (field->required && field->object != NULL)
            (void)json_array_append_new(required, json_string(field->name));
    }
    if (kind != NULL || object == model_kind_custom.schema ||
        strcmp(object->name, "ObjectMeta") == 0)
        describe_common_fields(properties);
    /* kubectl before 1.25 checks an edited object against this schema, including what we added. */
    if (kind != NULL && types->is_v2)
        (void)json_object_set_new(
            properties, "shoal",
            json_pack("{s:s}", "description", "Shoal's own information. Set by the cluster."));
    json_t *json = json_pack("{s:s, s:o}", "type", "object", "properties", properties);
    if (json_array_size(required) > 0)
        (void)json_object_set(json, "required", required);
    if (kind != NULL)
        (void)json_object_set_new(json, OPENAPI_GVK, json_pack("[o]", openapi_identity(kind)));
    json_decref(required);
    return json;
}
