/* Describes the built-in kinds in OpenAPI. */
#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/schema/explain.h"
#include "src/api/openapi/openapi.h"

/* ---- Types with their own form in JSON */

#define META "io.k8s.apimachinery.pkg."

enum scalar { QUANTITY, INT_OR_STRING, TIME, MICRO_TIME, RAW_EXTENSION, FIELDS_V1, ANY_JSON };

static const struct {
    const char *name, *type, *format;
    const char *other_type; /* Only version 3 can express it. */
} scalars[] = {
    [QUANTITY] = {META "api.resource.Quantity", "string", NULL, "number"},
    [INT_OR_STRING] = {META "util.intstr.IntOrString", "string", "int-or-string", "integer"},
    [TIME] = {META "apis.meta.v1.Time", "string", "date-time", NULL},
    [MICRO_TIME] = {META "apis.meta.v1.MicroTime", "string", "date-time", NULL},
    [RAW_EXTENSION] = {META "runtime.RawExtension", "object", NULL, NULL},
    [FIELDS_V1] = {META "apis.meta.v1.FieldsV1", "object", NULL, NULL},
    [ANY_JSON] = {"io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSON", NULL, NULL,
                  NULL},
};

json_t *openapi_scalar_schemas(bool is_v2)
{
    json_t *all = json_object();
    for (size_t i = 0; i < ARRAY_LENGTH(scalars); i++) {
        const char *type = scalars[i].type, *other_type = is_v2 ? NULL : scalars[i].other_type;
        json_t *json = json_pack("{s:s*, s:s*}", "type", other_type == NULL ? type : NULL, "format",
                                 scalars[i].format);
        if (other_type != NULL)
            json_object_set_new(json, "oneOf",
                                json_pack("[{s:s}, {s:s}]", "type", type, "type", other_type));
        json_object_set_new(all, scalars[i].name, json);
    }
    return all;
}

/* ---- The values of fields */

static json_t *reference_to(const struct openapi_types *types, const char *name)
{
    /* Keys next to "$ref" are ignored (OpenAPI 3.0.3, "Reference Object"). */
    return types->is_v2 ? json_pack("{s:s+}", "$ref", "#/definitions/", name)
                        : json_pack("{s:[{s:s+}]}", "allOf", "$ref", "#/components/schemas/", name);
}

/* Takes the arguments of `openapi_type`. */
static json_t *object_value(struct openapi_types *types, const struct protobuf_message *message,
                            const struct model_schema_object *object)
{
    const struct openapi_type *type = openapi_type(types, message, object);
    buf_auto_t name = BUF_INIT;
    openapi_type_name(types, openapi_main_variant(types, type), &name);
    json_t *json = reference_to(types, buf_text(&name));
    if (!types->is_v2 && object != NULL) { /* Name the variant that has the limits of this field. */
        buf_clear(&name);
        openapi_type_name(types, type, &name);
        json_object_set_new(json, "x-shoal-schema", json_string(buf_text(&name)));
    }
    return json;
}

static json_t *scalar_value(const struct openapi_types *types, enum protobuf_type type,
                            const char *field_name)
{
    static const struct {
        const char *type, *format;
        enum scalar scalar; /* If there is no type. */
    } forms[] = {
        [PROTOBUF_STRING] = {.type = "string"},
        [PROTOBUF_BYTES] = {.type = "string", .format = "byte"},
        [PROTOBUF_BOOL] = {.type = "boolean"},
        [PROTOBUF_INT32] = {.type = "integer", .format = "int32"},
        [PROTOBUF_INT64] = {.type = "integer", .format = "int64"},
        [PROTOBUF_DOUBLE] = {.type = "number", .format = "double"},
        [PROTOBUF_QUANTITY] = {.scalar = QUANTITY},
        [PROTOBUF_INT_OR_STRING] = {.scalar = INT_OR_STRING},
        [PROTOBUF_TIME] = {.scalar = TIME},
        [PROTOBUF_MICRO_TIME] = {.scalar = MICRO_TIME},
        [PROTOBUF_RAW_JSON] = {.scalar = ANY_JSON},
    };
    if (type == PROTOBUF_STRINGS)
        return json_pack("{s:s, s:{s:s}}", "type", "array", "items", "type", "string");
    if (forms[type].type != NULL)
        return json_pack("{s:s, s:s*}", "type", forms[type].type, "format", forms[type].format);
    enum scalar scalar = forms[type].scalar;
    if (scalar == ANY_JSON && string_equal(field_name, "fieldsV1"))
        scalar = FIELDS_V1;
    else if (scalar == ANY_JSON && string_equal(field_name, "data"))
        scalar = RAW_EXTENSION;
    return reference_to(types, scalars[scalar].name);
}

/* Describes a field, or one entry if it is a list or map. One of `wire` and `field` may be NULL. */
static json_t *value_of(struct openapi_types *types, const struct protobuf_field *wire,
                        const struct model_schema_field *field)
{
    static const enum protobuf_type own_types[] = {
        [MODEL_TYPE_STRING] = PROTOBUF_STRING,
        [MODEL_TYPE_BOOL] = PROTOBUF_BOOL,
        [MODEL_TYPE_INT] = PROTOBUF_INT64,
        [MODEL_TYPE_QUANTITY] = PROTOBUF_QUANTITY,
        [MODEL_TYPE_INT_OR_STRING] = PROTOBUF_INT_OR_STRING,
    };
    const struct model_schema_object *object = field != NULL ? field->object : NULL;
    if (openapi_message_of(wire) != NULL || object != NULL)
        return object_value(types, openapi_message_of(wire), object);
    if (wire != NULL)
        return scalar_value(types, wire->type, wire->name);
    if (field->type != MODEL_TYPE_ANY)
        return scalar_value(types, own_types[field->type], field->name);
    return types->is_v2 ? json_object()
                        : json_pack("{s:s, s:b}", "type", "object",
                                    "x-kubernetes-preserve-unknown-fields", 1);
}

/* ---- What Shoal's schemas add to a field */

static void put_format(json_t *json, const char *key, enum model_format format)
{
    if (format != MODEL_FORMAT_ANY)
        json_object_set_new(json, key, json_string(model_format_name(format)));
}

/* Adds the limits of one value. tests/cluster/boundary builds its objects from them. */
static void put_value_limits(json_t *json, const struct model_schema_field *field)
{
    bool has_range = field->min != 0 || field->max != 0;
    if (field->type == MODEL_TYPE_INT) {
        json_object_set_new(json, "minimum", json_integer(has_range ? field->min : INT32_MIN));
        json_object_set_new(json, "maximum", json_integer(has_range ? field->max : INT32_MAX));
    } else if (field->type != MODEL_TYPE_BOOL) {
        json_object_set_new(json, "maxLength", json_integer(model_schema_bytes_max(field)));
    }
    put_format(json, "x-shoal-format", field->format);
    if (field->type == MODEL_TYPE_QUANTITY)
        json_object_set_new(json, "x-shoal-format", json_string("quantity"));
    for (size_t i = 0; field->values != NULL && field->values[i] != NULL; i++)
        json_append_to(json, "enum", json_string(field->values[i]));
    /* Clients need the default of a list's key, such as a port's protocol, to identify an item. */
    if (field->values != NULL && field->default_value != NULL)
        json_object_set_new(json, "default", json_string(field->default_value));
}

static void put_limits(json_t *json, json_t *value, const struct model_schema_field *field)
{
    if (field->type != MODEL_TYPE_ANY && field->type != MODEL_TYPE_OBJECT)
        put_value_limits(value, field);
    if (field->shape != MODEL_SHAPE_SINGLE)
        json_object_set_new(json, field->shape == MODEL_SHAPE_LIST ? "maxItems" : "maxProperties",
                            json_integer(model_schema_items_max(field)));
    put_format(json, "x-shoal-key-format", field->key_format);
    if (field->required)
        json_object_set_new(json, "x-shoal-required", json_true());
    if (field->support == MODEL_REJECTED || field->support == MODEL_SERVER)
        json_object_set_new(json, "x-shoal-not-stored", json_true());
}

static void put_merge_rules(json_t *json, const struct model_schema_field *field)
{
    const char *key = field->merge_key;
    const char *strategy = key == NULL          ? (field->retain_keys ? "retainKeys" : NULL)
                           : field->retain_keys ? "merge,retainKeys"
                                                : "merge";
    if (strategy != NULL)
        json_object_set_new(json, "x-kubernetes-patch-strategy", json_string(strategy));
    if (key != NULL)
        json_object_set_new(json, "x-kubernetes-list-type",
                            json_string(key[0] != '\0' ? "map" : "set"));
    if (key == NULL || key[0] == '\0')
        return;
    json_t *keys = json_pack("[s]", key);
    for (size_t i = 0; field->merge_also != NULL && field->merge_also[i] != NULL; i++)
        json_array_append_new(keys, json_string(field->merge_also[i]));
    json_object_set_new(json, "x-kubernetes-patch-merge-key", json_string(key));
    json_object_set_new(json, "x-kubernetes-list-map-keys", keys);
}

/* One of `wire` and `field` may be NULL. */
static json_t *field_schema(struct openapi_types *types, const struct protobuf_field *wire,
                            const struct model_schema_field *field)
{
    json_t *value = value_of(types, wire, field), *json = value;
    buf_auto_t text = BUF_INIT;
    /* cppcheck-suppress nullPointer ; they are never both NULL */
    if (wire != NULL ? wire->form == PROTOBUF_LIST : field->shape == MODEL_SHAPE_LIST)
        json = json_pack("{s:s, s:o}", "type", "array", "items", value);
    else if (wire != NULL ? wire->form == PROTOBUF_MAP : field->shape == MODEL_SHAPE_MAP)
        json = json_pack("{s:s, s:o}", "type", "object", "additionalProperties", value);
    if (field == NULL)
        return json;
    if (!types->is_v2)
        put_limits(json, value, field);
    put_merge_rules(json, field);
    model_explain_field(field, &text);
    if (text.size_bytes > 0)
        json_object_set_new(json, "description", json_string(buf_text(&text)));
    return json;
}

/* ---- Definitions */

/* The fields that every object has. Shoal's schemas do not describe what the server sets. */
static const struct {
    const char *name, *description;
} common_fields[] = {
    {"apiVersion", "APIVersion defines the API group and version of this object."},
    {"kind", "Kind is the type of this object, in CamelCase."},
    {"metadata", "Standard object's metadata, such as its name and labels."},
    {"creationTimestamp",
     "CreationTimestamp is a timestamp in RFC 3339 format, set by the cluster."},
    {"deletionTimestamp", "When the object is to be deleted. Set by the cluster."},
    {"deletionGracePeriodSeconds", "How long deletion may take. Set by the cluster."},
    {"generation", "Counts the changes of the desired state. Set by the cluster."},
};

/* The fields that Shoal adds to a status. Clients that check objects against their schema reject
 * those that it does not declare. */
static const struct {
    const char *type, *name;
} own_fields[] = {
    {"NodeStatus", "shoal"},
    {"IngressStatus", "shoal"},
    {"PersistentVolumeClaimStatus", "shoal"},
    {"ContainerStateTerminated", "cause"},
    {"DaemonSetStatus", "pendingSlots"},
    {"DeploymentStatus", "completedReplicas"},
    {"DeploymentStatus", "failedReplicas"},
    {"DeploymentStatus", "pendingSlots"},
    {"JobStatus", "attempt"},
    {"JobStatus", "pendingSlots"},
    {"ReplicaSetStatus", "pendingSlots"},
    {"ReplicationControllerStatus", "pendingSlots"},
    {"StatefulSetStatus", "pendingSlots"},
};

static void add_own_field(json_t *properties, const char *name)
{
    json_object_set_new(
        properties, name,
        json_pack("{s:s}", "description", "Shoal's own information. Set by the cluster."));
}

/* Adds the fields that `properties` does not have yet. */
static void add_message_fields(struct openapi_types *types, const struct protobuf_message *message,
                               json_t *properties)
{
    for (size_t i = 0; i < message->fields_count; i++) {
        const struct protobuf_field *wire = &model_protobuf_fields[message->first_field_index + i];
        if (wire->form == PROTOBUF_INLINE)
            add_message_fields(types, openapi_message_of(wire), properties);
        else if (json_object_get(properties, wire->name) == NULL)
            json_object_set_new(properties, wire->name, field_schema(types, wire, NULL));
    }
    for (size_t i = 0; i < ARRAY_LENGTH(own_fields); i++)
        if (string_equal(own_fields[i].type, message->name))
            add_own_field(properties, own_fields[i].name);
}

static json_t *type_fields(void)
{
    return json_pack("{s:{s:s}, s:{s:s}}", "apiVersion", "type", "string", "kind", "type",
                     "string");
}

json_t *openapi_type_schema(struct openapi_types *types, const struct openapi_type *type)
{
    const struct protobuf_message *message = type->message;
    const struct model_schema_object *object = type->object;
    const bool is_kind = type->identity != NULL || object == model_kind_custom.schema ||
                         (message != NULL && message->api_version[0] != '\0');
    if (message != NULL && message->is_union)
        return json_object();
    json_t *properties = is_kind ? type_fields() : json_object(), *required = json_array();
    for (size_t i = 0; object != NULL && i < object->fields_count; i++) {
        const struct model_schema_field *field = &object->fields[i];
        json_object_set_new(properties, field->name,
                            field_schema(types, openapi_find_field(message, field->name), field));
        /* Scalars such as kind, apiVersion and name are optional, because the URL implies them. */
        if (field->required && field->object != NULL)
            json_array_append_new(required, json_string(field->name));
    }
    if (message != NULL)
        add_message_fields(types, message, properties);
    if (is_kind || (message != NULL && string_equal(message->name, "ObjectMeta")))
        for (size_t i = 0; i < ARRAY_LENGTH(common_fields); i++)
            json_object_set_new(json_object_get(properties, common_fields[i].name), "description",
                                json_string(common_fields[i].description));
    /* kubectl before 1.25 checks an edited object against this schema, including what we added. */
    if (type->identity != NULL && types->is_v2)
        add_own_field(properties, "shoal");
    json_t *json = json_pack("{s:s, s:o}", "type", "object", "properties", properties);
    if (json_object_size(properties) == 0)
        json_object_del(json, "properties");
    if (json_array_size(required) > 0)
        json_object_set(json, "required", required);
    if (type->identity != NULL)
        json_object_set_new(json, OPENAPI_GVK, json_pack("[O]", type->identity));
    json_decref(required);
    return json;
}

json_t *openapi_list_schema(struct openapi_types *types, const struct model_kind_info *kind,
                            const char *item_name)
{
    json_t *properties = type_fields(), *identity = openapi_identity(kind);
    json_object_set_new(
        identity, "kind",
        kind->is_custom ? json_string(field_text(kind->custom->definition->spec, "names.listKind"))
                        : json_sprintf("%sList", kind->name));
    json_object_set_new(properties, "metadata",
                        object_value(types, openapi_find_message("ListMeta"), NULL));
    json_object_set_new(
        properties, "items",
        json_pack("{s:s, s:o}", "type", "array", "items", reference_to(types, item_name)));
    return json_pack("{s:s, s:o, s:[s], s:[o]}", "type", "object", "properties", properties,
                     "required", "items", OPENAPI_GVK, identity);
}
