/* Serves /openapi/v2, which Helm and older versions of kubectl read, and /openapi/v3, which has one
 * document per group version. The schemas of custom resources add up to megabytes, so a document is
 * never held in memory: it is written one kind at a time, as fast as the client reads. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/custom/definitions.h"
#include "src/api/kinds/kinds.h"
#include "src/api/openapi/openapi.h"
#include "src/api/status/status.h"

/* Clients request "...v2@v1.0+protobuf", but '@' is invalid in a Content-Type (RFC 9110 8.3.1). */
#define PROTOBUF_TYPE "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
#define CHUNK_BYTES   ((size_t)64 << 10)

enum part { PART_PATHS, PART_KINDS, PART_TYPES };

struct document {
    struct api_request *request;
    bool is_protobuf;
    /* An index of `kind_version`, or the name and version of a definition, which may be deleted
     * during the response. */
    json_t *kinds;
    enum part part;
    size_t index;     /* Within the part. */
    bool has_members; /* The JSON object that is open has a member. */
    struct openapi_types types;
    struct buf text;
};

/* ---- Paths */

static json_t *operation(const struct model_kind_info *kind)
{
    return json_pack("{s:o, s:{s:{s:s}}}", OPENAPI_GVK, openapi_identity(kind), "responses", "200",
                     "description", "OK");
}

/* Clients check for these parameters before they use them. */
static json_t *patch_operation(const struct model_kind_info *kind, bool is_v2)
{
    static const char *const names[] = {"dryRun", "fieldManager", "fieldValidation", "force"};
    static const char *const types[] = {
        "application/apply-patch+yaml", "application/json-patch+json",
        "application/merge-patch+json", "application/strategic-merge-patch+json"};
    json_t *json = operation(kind), *parameters = json_array();
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        json_array_append_new(
            parameters,
            is_v2 ? json_pack("{s:s, s:s, s:s}", "in", "query", "name", names[i], "type", "string")
                  : json_pack("{s:s, s:s, s:{s:s}}", "in", "query", "name", names[i], "schema",
                              "type", "string"));
    json_object_set_new(json, "parameters", parameters);
    if (is_v2)
        return json;
    json_t *content = json_object();
    /* A custom resource does not support the last type. */
    for (size_t i = 0; i < ARRAY_LENGTH(types) - kind->is_custom; i++)
        json_object_set_new(content, types[i], json_pack("{s:{s:s}}", "schema", "type", "object"));
    json_object_set_new(json, "requestBody", json_pack("{s:o}", "content", content));
    return json;
}

static json_t *paths_of(const struct model_kind_info *kind, bool is_v2)
{
    json_t *paths = json_object(), *path = json_pack("{s:o}", "get", operation(kind));
    buf_auto_t text = BUF_INIT;
    if (kind->writable || api_kind(kind)->has_own_writes)
        json_object_set_new(path, "patch", patch_operation(kind, is_v2));
    buf_printf(&text, "/%s/%s%s/%s/{name}", kind->group[0] != '\0' ? "apis" : "api",
               kind->api_version, kind->namespaced ? "/namespaces/{namespace}" : "", kind->plural);
    json_object_set_new(paths, buf_text(&text), path);
    buf_append_text(&text, "/status");
    if (status_is_writable(kind))
        json_object_set_new(paths, buf_text(&text),
                            json_pack("{s:o, s:o, s:o}", "get", operation(kind), "put",
                                      operation(kind), "patch", patch_operation(kind, is_v2)));
    return paths;
}

/* ---- Writing */

/* Adds members to "paths" or "definitions". Takes ownership of them. */
static void put_members(struct document *document, const char *section, json_t *members)
{
    json_auto_t *part = json_pack("{s:o}", section, members);
    buf_auto_t text = BUF_INIT;
    if (document->is_protobuf)
        openapi_put_protobuf(part, &document->text);
    else
        model_json_write(members, &text);
    if (text.size_bytes > 2) { /* Without the braces. */
        buf_append_text(&document->text, document->has_members ? "," : "");
        buf_append(&document->text, text.data + 1, text.size_bytes - 2);
        document->has_members = true;
    }
}

static void put_punctuation(struct document *document, const char *v2, const char *v3)
{
    if (!document->is_protobuf)
        buf_append_text(&document->text, document->types.is_v2 ? v2 : v3);
    document->has_members = false;
}

static void put_head(struct document *document)
{
    const bool is_v2 = document->types.is_v2;
    json_auto_t *head =
        json_pack("{s:s, s:{s:s, s:s}}", is_v2 ? "swagger" : "openapi", is_v2 ? "2.0" : "3.0.0",
                  "info", "title", "Shoal", "version", document->request->api->host.version);
    put_punctuation(document, "{", "{");
    if (document->is_protobuf)
        openapi_put_protobuf(head, &document->text);
    else
        put_members(document, "", json_incref(head));
    put_punctuation(document, ",\"paths\":{", ",\"paths\":{");
}

/* Writes the definition of a custom resource, or adds that of a built-in kind to the types. Also
 * writes the definition of its list. */
static void put_definitions(struct document *document, const struct model_kind_info *kind)
{
    struct openapi_types *types = &document->types;
    const struct openapi_type *type = kind->is_custom ? NULL : openapi_kind_type(types, kind);
    json_t *members = json_object();
    buf_auto_t name = BUF_INIT;
    if (kind->is_custom) {
        openapi_custom_name(kind, &name);
        json_object_set_new(members, buf_text(&name),
                            openapi_custom_schema(document->request->api, types, kind));
    } else if (type != NULL) {
        openapi_type_name(types, type, &name);
    }
    if (name.size_bytes > 0) {
        json_t *list = openapi_list_schema(types, kind, buf_text(&name));
        json_auto_t *list_name =
            json_sprintf("%.*s%s", (int)(name.size_bytes - strlen(kind->name)), buf_text(&name),
                         field_text(json_array_get(json_object_get(list, OPENAPI_GVK), 0), "kind"));
        json_object_set_new(members, json_text(list_name), list);
    }
    put_members(document, "definitions", members);
}

static void put_type(struct document *document, const struct openapi_type *type)
{
    struct openapi_types *types = &document->types;
    buf_auto_t name = BUF_INIT;
    /* Only the limits in version 3 refer to the other variants. */
    if (type != openapi_main_variant(types, type) && (types->is_v2 || type->object == NULL))
        return;
    openapi_type_name(types, type, &name);
    put_members(document, "definitions",
                json_pack("{s:o}", buf_text(&name), openapi_type_schema(types, type)));
}

/* Describes a kind in its second API version, whose schema is only that of Kubernetes. */
static const struct model_kind_info *legacy_kind(const struct model_kind_info *kind,
                                                 struct model_kind_info *storage)
{
    const struct model_legacy_version *legacy = kind->legacy_version;
    if (legacy == NULL)
        return NULL;
    *storage = *kind;
    storage->group = legacy->group != NULL ? legacy->group : kind->group;
    storage->version = legacy->version;
    storage->api_version = legacy->api_version;
    storage->schema = NULL;
    return storage;
}

/* Returns each served kind in each of its versions, and then NULL. */
static const struct model_kind_info *kind_version(struct api *api, size_t index,
                                                  struct model_kind_info *storage)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (legacy_kind(model_kind_info((enum model_kind)i), storage) != NULL && index-- == 0)
            return storage;
    return kinds_served(api, index);
}

/* Returns NULL for a custom resource that is no longer served. */
static const struct model_kind_info *kind_at(const struct document *document,
                                             struct model_kind_info *storage)
{
    struct api *api = document->request->api;
    const json_t *item = json_array_get(document->kinds, document->index);
    if (json_is_integer(item))
        return kind_version(api, (size_t)json_integer_value(item), storage);
    const struct definition *definition = definitions_find(api, field_text(item, "name"));
    const struct model_custom_version *version =
        definition != NULL
            ? model_definition_version(&definition->model, field_text(item, "version"))
            : NULL;
    return version != NULL ? &version->info : NULL;
}

/* Writes the next path or definition. Returns false at the end of the document. */
static bool put_next(struct document *document)
{
    struct model_kind_info storage;
    const struct model_kind_info *kind = NULL;
    if (document->part == PART_TYPES) { /* Their number grows as they refer to others. */
        if (document->index == document->types.count)
            return false;
        put_type(document, &document->types.items[document->index++]);
    } else if (document->index < json_array_size(document->kinds)) {
        kind = kind_at(document, &storage);
        if (kind != NULL && document->part == PART_PATHS)
            put_members(document, "paths", paths_of(kind, document->types.is_v2));
        else if (kind != NULL)
            put_definitions(document, kind);
        document->index++;
    } else {
        if (document->part++ == PART_PATHS)
            put_punctuation(document, "},\"definitions\":{", "},\"components\":{\"schemas\":{");
        else
            put_members(document, "definitions", openapi_scalar_schemas(document->types.is_v2));
        document->index = 0;
    }
    return true;
}

/* ---- The response */

static void document_fini(void *state)
{
    struct document *document = state;
    json_decref(document->kinds);
    openapi_types_fini(&document->types);
    buf_fini(&document->text);
}

static bool pump(void *state)
{
    struct document *document = state;
    const bool has_more = put_next(document);
    if (!has_more)
        put_punctuation(document, "}}\n", "}}}\n");
    if (!has_more || document->text.size_bytes >= CHUNK_BYTES) {
        respond_chunk(document->request, bytes_of_buf(&document->text));
        buf_clear(&document->text);
    }
    if (!has_more)
        respond_end(document->request);
    return has_more;
}

/* Lists the kinds of a group version, or all kinds if `group` is NULL. */
static json_t *kinds_of(struct api *api, const char *group, const char *version)
{
    json_t *kinds = json_array();
    struct model_kind_info storage;
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kind_version(api, i, &storage)) != NULL; i++)
        if (group == NULL ||
            (string_equal(kind->group, group) && string_equal(kind->version, version)))
            json_array_append_new(kinds, kind->is_custom ? json_pack("{s:s, s:s}", "name",
                                                                     definition_of(kind)->name,
                                                                     "version", kind->version)
                                                         : json_integer((json_int_t)i));
    return kinds;
}

/* Takes ownership of `kinds`. */
static void serve(struct api_request *request, json_t *kinds, bool is_v2, bool is_protobuf)
{
    struct document *document = request_suspend(
        request, sizeof(*document), (struct pending){.release = document_fini, .produce = pump});
    document->request = request;
    document->kinds = kinds;
    document->is_protobuf = is_protobuf;
    document->types.is_v2 = is_v2;
    respond_begin(request, 200, is_protobuf ? PROTOBUF_TYPE : "application/json");
    put_head(document);
    request_produce(request);
}

void openapi_v2_document(struct api_request *request)
{
    const char *accept = buf_text(&request->accept);
    const bool is_protobuf = strstr(accept, "proto-openapi") != NULL;
    if (is_protobuf || accept[0] == '\0' || strstr(accept, "application/json") != NULL ||
        strstr(accept, "/*") != NULL)
        serve(request, kinds_of(request->api, NULL, NULL), true, is_protobuf);
    else
        respond_failure(request, 406, "NotAcceptable", NULL,
                        "only application/json and " PROTOBUF_TYPE " are served");
}

static void add_document(json_t *paths, const char *group, const char *version)
{
    buf_auto_t url = BUF_INIT;
    buf_printf(&url, "/openapi/v3/%s%s/%s", group[0] != '\0' ? "apis/" : "api", group, version);
    json_object_set_new(paths, buf_text(&url) + strlen("/openapi/v3/"),
                        json_pack("{s:s}", "serverRelativeURL", buf_text(&url)));
}

void openapi_v3_list(struct api_request *request)
{
    struct api *api = request->api;
    json_t *paths = json_object();
    struct model_kind_info storage;
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kind_version(api, i, &storage)) != NULL; i++)
        add_document(paths, kind->group, kind->version);
    for (const struct extension *at = NULL; (at = extensions_next(api, at)) != NULL;)
        if (at->is_available && at->has_openapi)
            add_document(paths, at->group, at->version);
    respond_json(request, 200, json_pack("{s:o}", "paths", paths));
}

/* Serves /openapi/v3/api/v1 and /openapi/v3/apis/GROUP/VERSION. */
void openapi_v3_document(struct api_request *request)
{
    json_t *kinds = kinds_of(request->api, request->parts_count == 4 ? "" : request->parts[3],
                             request->parts[request->parts_count - 1]);
    if (json_array_size(kinds) > 0) {
        serve(request, kinds, false, false);
        return;
    }
    json_decref(kinds);
    respond_failure(request, 404, "NotFound", NULL, "%s is not served", request->path);
}
