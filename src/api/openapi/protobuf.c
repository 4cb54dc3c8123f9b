/* Encodes an OpenAPI 2 document in the protobuf form that Go clients request. The field numbers are
 * those of OpenAPIv2.proto in google/gnostic. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/encoding/protobuf.h"
#include "src/api/openapi/openapi.h"

static void put_text(struct buf *buf, uint32_t field, const char *text)
{
    model_protobuf_put_bytes(field, bytes_of_string(text), buf);
}

/* Appends `message` as a field, and frees its contents. */
static void put_message(struct buf *buf, uint32_t field, struct buf *message)
{
    model_protobuf_put_bytes(field, bytes_of_buf(message), buf);
    buf_fini(message);
}

/* Writes an Any, whose field 2 is YAML. */
static void put_any(struct buf *buf, uint32_t field, const json_t *value)
{
    struct buf text = BUF_INIT, any = BUF_INIT;
    model_json_write(value, &text);
    put_message(&any, 2, &text);
    put_message(buf, field, &any);
}

/* Writes a NamedAny, NamedSchema or NamedPathItem, and frees the contents of `value`. */
static void put_named(struct buf *buf, uint32_t field, const char *name, struct buf *value)
{
    struct buf named = BUF_INIT;
    put_text(&named, 1, name);
    put_message(&named, 2, value);
    put_message(buf, field, &named);
}

static void put_extension(struct buf *buf, uint32_t field, const char *name, const json_t *value)
{
    struct buf named = BUF_INIT;
    put_text(&named, 1, name);
    put_any(&named, 2, value);
    put_message(buf, field, &named);
}

/* ---- Schemas */

enum form { TEXT, NUMBER, DOUBLE, TEXTS, ANYS, TYPE, SCHEMA, SCHEMAS };

static const struct {
    const char *name;
    uint32_t field;
    enum form form;
} keywords[] = {
    {"description", 4, TEXT},
    {"type", 22, TYPE},
    {"properties", 25, SCHEMAS},
    {"required", 19, TEXTS},
    {"items", 23, SCHEMA},
    {"additionalProperties", 21, SCHEMA},
    {"$ref", 1, TEXT},
    {"format", 2, TEXT},
    {"title", 3, TEXT},
    {"multipleOf", 6, DOUBLE},
    {"maximum", 7, DOUBLE},
    {"exclusiveMaximum", 8, NUMBER},
    {"minimum", 9, DOUBLE},
    {"exclusiveMinimum", 10, NUMBER},
    {"maxLength", 11, NUMBER},
    {"minLength", 12, NUMBER},
    {"pattern", 13, TEXT},
    {"maxItems", 14, NUMBER},
    {"minItems", 15, NUMBER},
    {"uniqueItems", 16, NUMBER},
    {"maxProperties", 17, NUMBER},
    {"minProperties", 18, NUMBER},
    {"enum", 20, ANYS},
};

static void put_schema(json_t *schema, struct buf *output);

/* Writes Properties or Definitions. */
static void put_schemas(struct buf *buf, uint32_t field, json_t *schemas)
{
    struct buf all = BUF_INIT;
    JSON_OBJECT_FOREACH (name, schema, schemas) {
        struct buf one = BUF_INIT;
        put_schema(schema, &one);
        put_named(&all, 1, name, &one);
    }
    put_message(buf, field, &all);
}

/* Writes a message that holds a Schema in field 1, or a Boolean in field 2. */
static void put_nested(struct buf *buf, uint32_t field, json_t *value)
{
    struct buf holder = BUF_INIT, schema = BUF_INIT;
    if (json_is_boolean(value)) {
        model_protobuf_put_number(2, json_is_true(value), &holder);
    } else {
        put_schema(value, &schema);
        put_message(&holder, 1, &schema);
    }
    put_message(buf, field, &holder);
}

static void put_keyword(struct buf *buf, uint32_t field, enum form form, json_t *value)
{
    struct buf type = BUF_INIT;
    switch (form) {
    case TEXT:
        put_text(buf, field, json_text(value));
        break;
    case NUMBER:
        model_protobuf_put_number(
            field, json_is_true(value) ? 1 : (uint64_t)json_integer_value(value), buf);
        break;
    case DOUBLE:
        model_protobuf_put_double(field, json_number_value(value), buf);
        break;
    case TEXTS:
        JSON_ARRAY_FOREACH (item, value)
            put_text(buf, field, json_text(item));
        break;
    case ANYS:
        JSON_ARRAY_FOREACH (entry, value)
            put_any(buf, field, entry);
        break;
    case TYPE:
        put_text(&type, 1, json_text(value));
        put_message(buf, field, &type);
        break;
    case SCHEMA:
        put_nested(buf, field, value);
        break;
    case SCHEMAS:
        put_schemas(buf, field, value);
        break;
    }
}

static void put_schema(json_t *schema, struct buf *output)
{
    JSON_OBJECT_FOREACH (name, value, schema) {
        size_t i = 0;
        while (i < ARRAY_LENGTH(keywords) && !string_equal(keywords[i].name, name))
            i++;
        if (i < ARRAY_LENGTH(keywords))
            put_keyword(output, keywords[i].field, keywords[i].form, value);
        else if (string_has_prefix(name, "x-kubernetes-"))
            put_extension(output, 31, name, value);
    }
}

/* ---- Paths */

/* Writes a query parameter (fields: 2 `in`, 4 `name`, 6 `type`). It is nested in field 3 of
 * NonBodyParameter, field 2 of Parameter and field 1 of ParametersItem. */
static void put_query_parameter(struct buf *operation, const char *name)
{
    struct buf query = BUF_INIT, other = BUF_INIT, parameter = BUF_INIT, item = BUF_INIT;
    put_text(&query, 2, "query");
    put_text(&query, 4, name);
    put_text(&query, 6, "string");
    put_message(&other, 3, &query);
    put_message(&parameter, 2, &other);
    put_message(&item, 1, &parameter);
    put_message(operation, 8, &item);
}

/* Writes only the PATCH operations (field 8 of a PathItem). Clients read them to see whether a kind
 * supports dryRun and fieldValidation. */
static void put_paths(struct buf *buf, uint32_t field, json_t *paths)
{
    struct buf all = BUF_INIT;
    JSON_OBJECT_FOREACH (name, path, paths) {
        struct buf operation = BUF_INIT, item = BUF_INIT;
        const json_t *patch = json_object_get(path, "patch");
        const json_t *parameters = json_object_get(patch, "parameters");
        if (patch == NULL)
            continue;
        JSON_ARRAY_FOREACH (parameter, parameters)
            put_query_parameter(&operation, field_text(parameter, "name"));
        put_extension(&operation, 13, OPENAPI_GVK, json_object_get(patch, OPENAPI_GVK));
        put_message(&item, 8, &operation);
        put_named(&all, 2, name, &item);
    }
    put_message(buf, field, &all);
}

void openapi_put_protobuf(json_t *document, struct buf *output)
{
    struct buf info = BUF_INIT;
    if (json_object_get(document, "swagger") != NULL) {
        put_text(output, 1, field_text(document, "swagger"));
        put_text(&info, 1, field_text(document, "info.title"));
        put_text(&info, 2, field_text(document, "info.version"));
        put_message(output, 2, &info);
    }
    put_paths(output, 8, json_object_get(document, "paths"));
    put_schemas(output, 9, json_object_get(document, "definitions"));
}
