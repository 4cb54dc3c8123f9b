/* Serves /openapi/v2, which Helm and older versions of kubectl read, and /openapi/v3, which has one
 * document per group version. The schemas of custom resources add up to megabytes, so a document is
 * written in pieces, as fast as the client reads. Its paths and its definitions each have one piece
 * for all that is built in, and one for each custom resource. Pieces are cached. */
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
#include "src/api/lookup/rendered.h"
#include "src/api/openapi/openapi.h"
#include "src/api/read/cached_documents.h"
#include "src/api/status/status.h"

/* Clients request "...v2@v1.0+protobuf", but '@' is invalid in a Content-Type (RFC 9110 8.3.1). */
#define PROTOBUF_TYPE "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"
#define CHUNK_BYTES   ((size_t)64 << 10)

struct document {
    struct api_request *request;
    bool is_protobuf;
    json_t *builtin; /* Indexes of `kind_version`. */
    /* The names and versions of definitions, which may be deleted during the response. */
    json_t *custom;
    bool has_paths;   /* They are complete, and the definitions follow. */
    size_t index;     /* Of the piece: 0 for the built-in one, and then those of `custom`. */
    size_t step;      /* Within the built-in piece. */
    bool has_members; /* The JSON object that is open has a member. */
    struct openapi_types types;
    struct buf piece; /* In JSON, a comma precedes each member. */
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
        openapi_put_protobuf(part, &document->piece);
    else
        model_json_write(members, &text);
    if (text.size_bytes > 2) { /* Without the braces. */
        buf_append_byte(&document->piece, ',');
        buf_append(&document->piece, text.data + 1, text.size_bytes - 2);
    }
}

static void end_piece(struct document *document)
{
    struct buf *piece = &document->piece;
    const size_t skipped = !document->is_protobuf && !document->has_members;
    if (piece->size_bytes > 0) {
        buf_append(&document->text, piece->data + skipped, piece->size_bytes - skipped);
        document->has_members = true;
    }
    buf_clear(piece);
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
    end_piece(document);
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
static const struct model_kind_info *custom_kind_at(const struct document *document)
{
    struct api *api = document->request->api;
    const json_t *item = json_array_get(document->custom, document->index - 1);
    const struct definition *definition = definitions_find(api, field_text(item, "name"));
    const struct model_custom_version *version =
        definition != NULL
            ? model_definition_version(&definition->model, field_text(item, "version"))
            : NULL;
    return version != NULL ? &version->info : NULL;
}

/* Adds the types to which custom resources refer. Version 3 names types by their order, which must
 * not depend on the pieces that were cached. No group has both built-in and custom kinds. */
static void add_common_types(struct openapi_types *types)
{
    json_decref(
        openapi_type_schema(types, &(struct openapi_type){.object = model_kind_custom.schema}));
    (void)openapi_type(types, openapi_find_message("ListMeta"), NULL);
}

static void put_kind(struct document *document, const struct model_kind_info *kind)
{
    if (!document->has_paths) {
        put_members(document, "paths", paths_of(kind, document->types.is_v2));
        return;
    }
    if (kind->is_custom)
        add_common_types(&document->types);
    put_definitions(document, kind);
}

/* Writes the next path or definition of the built-in piece. Returns false if it is complete. */
static bool put_builtin(struct document *document)
{
    struct openapi_types *types = &document->types;
    struct model_kind_info storage;
    const size_t step = document->step++, count = json_array_size(document->builtin);
    if (step < count) {
        const json_int_t index = json_integer_value(json_array_get(document->builtin, step));
        put_kind(document, kind_version(document->request->api, (size_t)index, &storage));
    } else if (!document->has_paths || step - count > types->count) {
        return false;
    } else if (step > count) { /* The number of types grows as they refer to others. */
        put_type(document, &types->items[step - count - 1]);
    } else {
        if (types->is_v2 || count == 0)
            add_common_types(types);
        put_members(document, "definitions", openapi_scalar_schemas(types->is_v2));
    }
    return true;
}

/* `kind` is NULL for the built-in piece. Returns false if that is not complete yet. */
static bool put_piece(struct document *document, const struct model_kind_info *kind)
{
    struct api *api = document->request->api;
    const uint64_t stamp = kind != NULL ? documents_kind_stamp(kind) : 0;
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "/%d%d%d ", document->types.is_v2, document->is_protobuf, document->has_paths);
    if (kind != NULL)
        buf_printf(&key, "%s/%s", kind->api_version, kind->plural);
    else
        model_json_write(document->builtin, &key);
    if (document->step == 0 && rendered_find_text(api, buf_text(&key), stamp, &document->piece))
        return true;
    if (kind != NULL)
        put_kind(document, kind);
    else if (put_builtin(document))
        return false;
    rendered_add_text(api, buf_text(&key), stamp, bytes_of_buf(&document->piece));
    return true;
}

/* Returns false at the end of the document. */
static bool put_next(struct document *document)
{
    const struct model_kind_info *kind = document->index > 0 ? custom_kind_at(document) : NULL;
    if ((kind != NULL || document->index == 0) && !put_piece(document, kind))
        return true;
    end_piece(document);
    document->step = 0;
    if (document->index++ < json_array_size(document->custom))
        return true;
    if (document->has_paths)
        return false;
    put_punctuation(document, "},\"definitions\":{", "},\"components\":{\"schemas\":{");
    document->has_paths = true;
    document->index = 0;
    return true;
}

/* ---- The response */

static void document_fini(void *state)
{
    struct document *document = state;
    json_decref(document->builtin);
    json_decref(document->custom);
    buf_fini(&document->piece);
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

/* Serves version 3 for a group version, or version 2 if `group` is NULL. */
static void serve(struct api_request *request, const char *group, const char *version,
                  bool is_protobuf)
{
    const char *type = is_protobuf ? PROTOBUF_TYPE : "application/json";
    json_auto_t *builtin = json_array(), *custom = json_array();
    struct model_kind_info storage;
    const struct model_kind_info *kind = NULL;
    for (size_t i = 0; (kind = kind_version(request->api, i, &storage)) != NULL; i++) {
        if (group != NULL &&
            !(string_equal(kind->group, group) && string_equal(kind->version, version)))
            continue;
        if (kind->is_custom)
            json_array_append_new(custom, json_pack("{s:s, s:s}", "name", definition_of(kind)->name,
                                                    "version", kind->version));
        else
            json_array_append_new(builtin, json_integer((json_int_t)i));
    }
    if (json_array_size(builtin) + json_array_size(custom) == 0) {
        respond_failure(request, 404, "NotFound", NULL, "%s is not served", request->path);
        return;
    }
    if (documents_respond_unchanged(request, type, documents_group_stamp(request->api, group)))
        return;
    struct document *document = request_suspend(
        request, sizeof(*document), (struct pending){.release = document_fini, .produce = pump});
    document->request = request;
    document->builtin = json_incref(builtin);
    document->custom = json_incref(custom);
    document->is_protobuf = is_protobuf;
    document->types.is_v2 = group == NULL;
    respond_begin(request, 200, type);
    put_head(document);
    request_produce(request);
}

void openapi_v2_document(struct api_request *request)
{
    const char *accept = buf_text(&request->accept);
    const bool is_protobuf = strstr(accept, "proto-openapi") != NULL;
    if (is_protobuf || accept[0] == '\0' || strstr(accept, "application/json") != NULL ||
        strstr(accept, "/*") != NULL)
        serve(request, NULL, NULL, is_protobuf);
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

static json_t *list_documents(const struct api_request *request)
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
    return json_pack("{s:o}", "paths", paths);
}

void openapi_v3_list(struct api_request *request)
{
    (void)documents_respond(request, NULL, documents_stamp(request->api), list_documents);
}

/* Serves /openapi/v3/api/v1 and /openapi/v3/apis/GROUP/VERSION. */
void openapi_v3_document(struct api_request *request)
{
    serve(request, request->parts_count == 4 ? "" : request->parts[3],
          request->parts[request->parts_count - 1], false);
}
