/* /openapi/v2: the schemas as an OpenAPI 2 document in protobuf. Field numbers in the comments
 * below are from google/gnostic, openapiv2/OpenAPIv2.proto. kubectl reads this document before
 * create, apply and explain, to learn the fields and whether PATCH supports dryRun. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "kinds/kinds.h"
#include "model/encoding/protobuf.h"
#include "openapi.h"

/* The response type. Clients request "...v2@v1.0+protobuf", but '@' is invalid in a Content-Type
 * (RFC 9110 8.3.1). */
#define CONTENT_TYPE "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"

/* ---- Protobuf encoding */

static void put_text(struct buf *buf, uint32_t field, const char *text)
{
    model_protobuf_put_bytes(field, bytes_of_string(text), buf);
}

/* Appends `message` as a field, and frees its contents. */
static void put_message(struct buf *buf, uint32_t field, struct buf *message)
{
    model_protobuf_put_bytes(field, (struct bytes){message->data, message->size_bytes}, buf);
    buf_fini(message);
}

/* Writes a vendor extension as a NamedAny: field 1 is the name, and field 2 is an Any with the YAML
 * in its field 2. */
static void put_extension(struct buf *buf, uint32_t field, const char *name, const char *yaml)
{
    struct buf any = BUF_INIT, named = BUF_INIT;
    put_text(&any, 2, yaml);
    put_text(&named, 1, name);
    put_message(&named, 2, &any);
    put_message(buf, field, &named);
}

/* ---- Helpers shared with OpenAPI v3 */

const char *const openapi_patch_parameters[] = {"dryRun", "fieldManager", "fieldValidation",
                                                "force", NULL};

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

void openapi_custom_name(const struct model_kind_info *kind, struct buf *name)
{
    for (size_t end = strlen(kind->group), start = end; end > 0; end = start - (start > 0)) {
        for (start = end; start > 0 && kind->group[start - 1] != '.';)
            start--;
        buf_printf(name, "%.*s.", (int)(end - start), kind->group + start);
    }
    buf_printf(name, "%s.%s", kind->version, kind->name);
}

const char *openapi_patch_strategy(const struct model_schema_field *field)
{
    if (field->merge_key != NULL)
        return field->retain_keys ? "merge,retainKeys" : "merge";
    return field->retain_keys ? "retainKeys" : NULL;
}

void openapi_path(const struct model_kind_info *kind, struct buf *path)
{
    buf_printf(path, "/%s%s/%s%s/%s/{name}", kind->group[0] != '\0' ? "apis/" : "api", kind->group,
               kind->version, kind->namespaced ? "/namespaces/{namespace}" : "", kind->plural);
}

const struct model_kind_info *openapi_kind_of(const struct model_schema_object *object)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (model_kind_info((enum model_kind)i)->schema == object)
            return model_kind_info((enum model_kind)i);
    return NULL;
}

/* ---- Definitions */

/* Writes the Schema of a single value. Fields: 1 $ref, 2 format, 22 type. MODEL_TYPE_ANY has no
 * type. */
static void put_single(struct openapi_types *types, const struct model_schema_field *field,
                       struct buf *schema)
{
    static const char *const names[] = {
        [MODEL_TYPE_STRING] = "string",        [MODEL_TYPE_BOOL] = "boolean",
        [MODEL_TYPE_INT] = "integer",          [MODEL_TYPE_QUANTITY] = "string",
        [MODEL_TYPE_INT_OR_STRING] = "string",
    };
    struct buf type = BUF_INIT;
    if (field->type == MODEL_TYPE_OBJECT) {
        buf_append_text(&type, "#/definitions/");
        openapi_type_name(types, field->object, &type);
        put_text(schema, 1, buf_text(&type));
        buf_fini(&type);
    } else if (field->type != MODEL_TYPE_ANY) {
        if (field->type == MODEL_TYPE_INT_OR_STRING)
            put_text(schema, 2, "int-or-string");
        put_text(&type, 1, names[field->type]);
        put_message(schema, 22, &type);
    }
}

/* Writes the extensions (field 31) that kubectl uses to build strategic merge patches. */
static void put_merging(const struct model_schema_field *field, struct buf *schema)
{
    const char *strategy = openapi_patch_strategy(field);
    if (field->merge_key != NULL && field->merge_key[0] != '\0')
        put_extension(schema, 31, OPENAPI_MERGE_KEY, field->merge_key);
    if (strategy != NULL)
        put_extension(schema, 31, OPENAPI_PATCH_STRATEGY, strategy);
}

/* Writes a field's Schema. Protobuf fields: 22 is `type`, 23 is `items` (lists), and 21 is
 * `additionalProperties` (maps). The last two hold a Schema in field 1. */
static void put_field(struct openapi_types *types, const struct model_schema_field *field,
                      struct buf *schema)
{
    struct buf single = BUF_INIT, holder = BUF_INIT, type = BUF_INIT;
    put_merging(field, schema);
    if (field->shape == MODEL_SHAPE_SINGLE || field->type == MODEL_TYPE_ANY) {
        put_single(types, field, schema);
        return;
    }
    bool list = field->shape == MODEL_SHAPE_LIST;
    put_single(types, field, &single);
    put_message(&holder, 1, &single);
    put_message(schema, list ? 23 : 21, &holder);
    put_text(&type, 1, list ? "array" : "object");
    put_message(schema, 22, &type);
}

static void put_identity(const struct model_kind_info *kind, struct buf *schema)
{
    struct buf yaml = BUF_INIT;
    buf_printf(&yaml, "- group: \"%s\"\n  kind: \"%s\"\n  version: \"%s\"\n", kind->group,
               kind->name, kind->version);
    put_extension(schema, 31, OPENAPI_GVK, buf_text(&yaml));
    buf_fini(&yaml);
}

/* Writes an object's Schema. Protobuf fields: 19 `required`, 22 `type`, 25 `properties`, 31
 * extensions. Each property is a NamedSchema in field 1, with 1 `name` and 2 `schema`. */
static void put_object(struct openapi_types *types, const struct model_schema_object *object,
                       const struct model_kind_info *kind, struct buf *schema)
{
    struct buf properties = BUF_INIT, type = BUF_INIT;
    for (size_t i = 0; i < object->fields_count; i++) {
        const struct model_schema_field *field = &object->fields[i];
        struct buf value = BUF_INIT, named = BUF_INIT;
        put_field(types, field, &value);
        put_text(&named, 1, field->name);
        put_message(&named, 2, &value);
        put_message(&properties, 1, &named);
        /* Scalars such as kind, apiVersion and name are optional, because the URL implies them. */
        if (field->required && field->object != NULL)
            put_text(schema, 19, field->name);
    }
    put_text(&type, 1, "object");
    put_message(schema, 22, &type);
    put_message(schema, 25, &properties);
    if (kind != NULL)
        put_identity(kind, schema);
}

/* Writes every type as a NamedSchema (field 1). `types` grows as types reference other types. */
static void put_definitions(struct buf *definitions)
{
    struct openapi_types types = {.count = 0};
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (model_kind_info((enum model_kind)i)->schema != NULL)
            (void)openapi_type_index(&types, model_kind_info((enum model_kind)i)->schema);
    for (size_t i = 0; i < types.count; i++) {
        struct buf schema = BUF_INIT, named = BUF_INIT, name = BUF_INIT;
        openapi_type_name(&types, types.items[i], &name);
        put_text(&named, 1, buf_text(&name));
        put_object(&types, types.items[i], openapi_kind_of(types.items[i]), &schema);
        put_message(&named, 2, &schema);
        put_message(definitions, 1, &named);
        buf_fini(&name);
    }
}

/* Describes a custom resource as an object with any fields. This document covers all resources, and
 * their schemas can have megabytes, so only /openapi/v3 has them. */
static void put_custom_definition(struct buf *definitions, const struct model_kind_info *kind)
{
    struct buf schema = BUF_INIT, type = BUF_INIT, named = BUF_INIT, name = BUF_INIT;
    openapi_custom_name(kind, &name);
    put_text(&type, 1, "object");
    put_message(&schema, 22, &type);
    put_identity(kind, &schema);
    put_text(&named, 1, buf_text(&name));
    put_message(&named, 2, &schema);
    put_message(definitions, 1, &named);
    buf_fini(&name);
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

/* Writes a kind's NamedPathItem as field 2. In it, field 1 is the name, and field 2 is a PathItem
 * with the PATCH operation in field 8. Clients read only that operation, to see whether it supports
 * dryRun. */
static void put_path(struct buf *paths, const struct model_kind_info *kind)
{
    struct buf operation = BUF_INIT, item = BUF_INIT, named = BUF_INIT, text = BUF_INIT;
    buf_printf(&text, "group: \"%s\"\nkind: \"%s\"\nversion: \"%s\"\n", kind->group, kind->name,
               kind->version);
    for (size_t i = 0; openapi_patch_parameters[i] != NULL; i++)
        put_query_parameter(&operation, openapi_patch_parameters[i]);
    put_extension(&operation, 13, OPENAPI_GVK, buf_text(&text));
    buf_clear(&text);
    openapi_path(kind, &text);
    put_message(&item, 8, &operation);
    put_text(&named, 1, buf_text(&text));
    put_message(&named, 2, &item);
    put_message(paths, 2, &named);
    buf_fini(&text);
}

/* Serves the Document. Protobuf fields: 1 `swagger`, 2 `info` (with 1 `title` and 2 `version`), 8
 * `paths`, 9 `definitions`. */
void openapi_handle(struct api_connection *connection)
{
    struct buf document = BUF_INIT, info = BUF_INIT, paths = BUF_INIT, definitions = BUF_INIT;
    if (strstr(buf_text(&connection->request.accept), "protobuf") == NULL &&
        connection->request.accept.size_bytes > 0 &&
        strstr(buf_text(&connection->request.accept), "*/*") == NULL) {
        respond_failure(connection, 406, "NotAcceptable", NULL, "only %s is served", CONTENT_TYPE);
        return;
    }
    put_text(&document, 1, "2.0");
    put_text(&info, 1, "Shoal");
    put_text(&info, 2, connection->api->host.version);
    put_message(&document, 2, &info);
    put_definitions(&definitions);
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kinds_served(connection->api, i)) != NULL; i++) {
        if (kind->writable || api_kind(kind)->write != NULL)
            put_path(&paths, kind);
        if (kind->is_custom)
            put_custom_definition(&definitions, kind);
    }
    put_message(&document, 8, &paths);
    put_message(&document, 9, &definitions);
    respond(connection, 200, CONTENT_TYPE, (struct bytes){document.data, document.size_bytes});
    buf_fini(&document);
}
