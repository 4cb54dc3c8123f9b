/* The largest size of a value, from its schema or else from the size of a request. */
#include "base/json_text.h"
#include "base/text.h"
#include "src/model/cel/estimate.h"

#define REQUEST_BYTES_MAX (3u << 20) /* In Kubernetes. */

static bool has_flag(const json_t *schema, const char *name)
{
    return json_is_true(json_object_get(schema, name));
}

static const json_t *element_of(const json_t *schema)
{
    const enum cel_kind kind = cel_schema_kind(schema);
    if (kind != CEL_LIST && kind != CEL_MAP)
        return NULL;
    return json_object_get(schema, kind == CEL_LIST ? "items" : "additionalProperties");
}

struct cel_place cel_place_of(const json_t *schema, bool is_resource)
{
    is_resource = is_resource || has_flag(schema, "x-kubernetes-embedded-resource");
    return (struct cel_place){schema == NULL ? CEL_PLACE_UNKNOWN
                              : is_resource  ? CEL_PLACE_RESOURCE
                                             : CEL_PLACE_SCHEMA,
                              schema};
}

struct cel_place cel_place_inside(const struct cel_estimator *estimator, struct cel_place place,
                                  enum cel_step step)
{
    if (place.kind == CEL_PLACE_NONE)
        return estimator->self;
    if (step == CEL_STEP_KEY && cel_schema_kind(place.schema) == CEL_MAP)
        return (struct cel_place){CEL_PLACE_KEY, NULL};
    return cel_place_of(step == CEL_STEP_ELEMENT ? element_of(place.schema) : NULL, false);
}

struct cel_place cel_place_of_field(struct cel_estimator *estimator, struct cel_place place,
                                    const char *name)
{
    const struct bytes property = cel_unescape(&estimator->meter, bytes_of_string(name));
    const json_t *schema = json_object_getn(json_object_get(place.schema, "properties"),
                                            (const char *)property.data, property.size_bytes);
    if (place.kind == CEL_PLACE_NONE)
        return estimator->self;
    if (place.kind == CEL_PLACE_RESOURCE && string_equal(name, "metadata"))
        return (struct cel_place){CEL_PLACE_METADATA, schema};
    if (schema == NULL && (place.kind == CEL_PLACE_RESOURCE || place.kind == CEL_PLACE_METADATA))
        return (struct cel_place){CEL_PLACE_NAME, NULL};
    return cel_place_of(schema, false);
}

/* Returns the length of the shortest JSON that has this schema. */
static uint64_t bytes_min(struct cel_meter *meter, const json_t *schema, size_t depth)
{
    const enum cel_kind kind = cel_schema_kind(schema);
    const json_t *required = json_object_get(schema, "required");
    uint64_t size_bytes = 2;
    if (kind == CEL_INT || kind == CEL_DOUBLE || kind == CEL_DYN)
        return 1;
    if (kind == CEL_BOOL || kind == CEL_DURATION)
        return kind == CEL_BOOL ? 4 : 3;
    if (kind == CEL_TIMESTAMP)
        return string_equal(json_text(json_object_get(schema, "format")), "date") ? 12 : 21;
    for (size_t i = 0; kind == CEL_OBJECT && i < json_array_size(required) &&
                       cel_descend(meter, depth, CEL_DEPTH_MAX) && cel_spend(meter, 32);
         i++) {
        const char *name = json_text(json_array_get(required, i));
        const json_t *property = json_object_get(json_object_get(schema, "properties"), name);
        if (property != NULL && json_object_get(property, "default") == NULL)
            size_bytes += strlen(name) + 4 + bytes_min(meter, property, depth + 1);
    }
    return size_bytes;
}

uint64_t cel_count_per_request(struct cel_meter *meter, const json_t *schema)
{
    return REQUEST_BYTES_MAX / (bytes_min(meter, schema, 0) + 1);
}

static uint64_t limit_of(const json_t *schema, const char *keyword, uint64_t otherwise)
{
    const json_t *limit = json_object_get(schema, keyword);
    if (limit == NULL)
        return otherwise;
    return json_integer_value(limit) > 0 ? (uint64_t)json_integer_value(limit) : 0;
}

/* A character counts as four bytes. */
static uint64_t string_size(struct cel_meter *meter, const json_t *schema)
{
    const json_t *values = json_object_get(schema, "enum");
    uint64_t size = values != NULL ? 0 : REQUEST_BYTES_MAX - 2;
    if (json_object_get(schema, "maxLength") != NULL)
        return cel_product(limit_of(schema, "maxLength", 0), 4);
    for (size_t i = 0; i < json_array_size(values) && cel_spend(meter, 1); i++)
        if (size < json_string_length(json_array_get(values, i)))
            size = json_string_length(json_array_get(values, i));
    return size;
}

uint64_t cel_size_at(struct cel_estimator *estimator, struct cel_place place, uint64_t otherwise)
{
    struct cel_meter *meter = &estimator->meter;
    const json_t *schema = place.schema;
    if (place.kind == CEL_PLACE_NONE || place.kind == CEL_PLACE_UNKNOWN)
        return otherwise;
    if (place.kind == CEL_PLACE_NAME || has_flag(schema, "x-kubernetes-int-or-string"))
        return string_size(meter, schema);
    switch (cel_schema_kind(schema)) {
    case CEL_STRING:
        return string_size(meter, schema);
    case CEL_BYTES:
        return limit_of(schema, "maxLength", REQUEST_BYTES_MAX - 2);
    case CEL_DURATION:
    case CEL_TIMESTAMP:
        return bytes_min(meter, schema, 0) == 12 ? 12 : 32;
    case CEL_LIST:
        return limit_of(schema, "maxItems",
                        (REQUEST_BYTES_MAX - 2) / (bytes_min(meter, element_of(schema), 0) + 1));
    case CEL_MAP:
        return limit_of(schema, "maxProperties",
                        (REQUEST_BYTES_MAX - 2) / (bytes_min(meter, element_of(schema), 0) + 6));
    default:
        return 0;
    }
}
