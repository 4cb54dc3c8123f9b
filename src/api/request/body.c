/* Parses a request body into one object, fills in fields from the URL and validates the result. */
#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "custom/custom.h"
#include "field_validation.h"
#include "kinds/kinds.h"
#include "kinds/namespace_lifecycle.h"
#include "model/encoding/duplicate_fields.h"
#include "model/encoding/json_field.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/yaml_reader.h"
#include "model/object/harm.h"
#include "model/schema/limits.h"
#include "write/defaults.h"
#include "write/runtime_classes.h"
#include "write/write.h"

/* ---- Errors and warnings */

/* Returns the length of the part of the path that Kubernetes reports. For labels and annotations,
 * that is the map, without the key. */
static size_t reported_length(const char *path)
{
    static const char *const maps[] = {".labels[", ".annotations[", ".matchLabels[", ".selector[",
                                       ".nodeSelector["};
    for (size_t i = 0; i < sizeof(maps) / sizeof(maps[0]); i++) {
        const char *found = strstr(path, maps[i]);
        if (found != NULL)
            return (size_t)(found - path) + strlen(maps[i]) - 1;
    }
    return strlen(path);
}

/* Returns the first `length` bytes of the path, without the index if Kubernetes omits it. */
static json_t *reported_field(const char *path, size_t length)
{
    static const char *const lists[] = {"metadata.ownerReferences[",
                                        "spec.scopeSelector.matchExpressions["};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        if (string_has_prefix(path, lists[i]) && strchr(path, ']') != NULL)
            return json_sprintf("%.*s%s", (int)strlen(lists[i]) - 1, path, strchr(path, ']') + 1);
    return present_text((struct bytes){(const uint8_t *)path, length});
}

/* Returns false for a field that Kubernetes decodes as any JSON: the content of a custom object,
 * and the defaults in its definition. */
static bool is_typed(const struct api_request *request, const char *path)
{
    const struct model_kind_info *kind = request->subject.kind;
    if (kind != NULL && kind->is_custom)
        return string_has_prefix(path, "metadata");
    return kind == NULL || !kind->defines_resource || strstr(path, "].default") == NULL;
}

static json_t *cause_of(const struct api_request *request, const struct model_issue *issue)
{
    struct buf message = BUF_INIT;
    size_t length = !is_typed(request, issue->path) || (issue->reason == MODEL_REASON_REQUIRED &&
                                                        string_has_prefix(issue->path, "metadata."))
                        ? strlen(issue->path)
                        : reported_length(issue->path);
    const char *key = issue->path + length;
    buf_printf(&message, "%s%s%s", key, key[0] != '\0' ? ": " : "", issue->message);
    json_t *cause =
        json_pack("{s:s, s:o, s:o}", "reason", model_reason_name(issue->reason), "message",
                  present_text((struct bytes){message.data, message.size_bytes}), "field",
                  reported_field(issue->path, length));
    buf_fini(&message);
    return cause;
}

static json_t *causes_of(const struct api_request *request, const struct model_issues *issues)
{
    json_t *causes = json_array();
    for (size_t i = 0; i < issues->count; i++)
        if (!issues->items[i].warning)
            (void)json_array_append_new(causes, cause_of(request, &issues->items[i]));
    return causes;
}

/* Returns true if Kubernetes would fail to decode the body, before it validates the object. */
static bool is_undecodable(const struct api_request *request, const struct model_issue *issue)
{
    bool is_patch = request->method == HTTP1_PATCH;
    return issue->reason == MODEL_REASON_DOCUMENT || issue->reason == MODEL_REASON_UNKNOWN_FIELD ||
           (!is_patch &&
            ((issue->reason == MODEL_REASON_TYPE_INVALID && is_typed(request, issue->path)) ||
             strcmp(issue->path, "kind") == 0 || strcmp(issue->path, "apiVersion") == 0));
}

void respond_issues(struct api_request *request, int status, const char *reason,
                    const struct model_issues *issues)
{
    struct buf message = BUF_INIT;
    bool bad = false;
    for (size_t i = 0; i < issues->count; i++) {
        if (issues->items[i].warning)
            continue;
        bad = bad || is_undecodable(request, &issues->items[i]);
        if (message.size_bytes > 0)
            buf_append_text(&message, "; ");
        model_issue_format(&issues->items[i], NULL, &message);
    }
    respond_failure(request, bad ? 400 : status, bad ? "BadRequest" : reason,
                    causes_of(request, issues), "%s", buf_text(&message));
    buf_fini(&message);
}

/* Adds a Warning header: code, agent and quoted text (RFC 7234 5.5). */
void respond_warning(struct api_request *request, const char *text)
{
    struct buf warning = BUF_INIT;
    buf_append_text(&warning, "299 - \"");
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\')
            buf_append_byte(&warning, '\\');
        buf_append_byte(&warning, (uint8_t)*text);
    }
    buf_append_byte(&warning, '"');
    respond_header(request, "Warning", buf_text(&warning));
    buf_fini(&warning);
}

void respond_harm(struct api_request *request, const char *format, ...)
{
    struct buf text = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    respond_warning(request, buf_text(&text));
    request->attempt.is_harmful = true;
    buf_fini(&text);
}

bool respond_allows_harm(struct api_request *request)
{
    if (!request->attempt.is_harmful || request->confirm.size_bytes == 0)
        return true;
    respond_failure(request, MODEL_CONFIRM_STATUS, "ConfirmationRequired", NULL,
                    "the request has warnings that need a confirmation; to accept them, repeat it "
                    "without the header " MODEL_CONFIRM_HEADER);
    return false;
}

void respond_warnings(struct api_request *request, const struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++) {
        struct buf text = BUF_INIT;
        /* `field_validation_allows` reports unknown fields. */
        if (!issues->items[i].warning || issues->items[i].reason == MODEL_REASON_UNKNOWN_FIELD)
            continue;
        model_issue_format(&issues->items[i], NULL, &text);
        respond_warning(request, buf_text(&text));
        buf_fini(&text);
    }
}

/* ---- Parsing */

static json_t *reset_duplicates(struct api_request *request)
{
    json_decref(request->duplicates);
    request->duplicates = json_array();
    return request->duplicates;
}

json_t *body_json(struct api_request *request, struct error *error)
{
    const struct bytes body = {request->body.data, request->body.size_bytes};
    json_t *json = NULL;
    if (!model_is_protobuf(body))
        return model_parse_lenient(body, MODEL_REQUEST_VALUES_MAX, reset_duplicates(request),
                                   error);
    return model_protobuf_read(body, &json, error) == 0 ? json : NULL;
}

static json_t *parse_document(struct api_request *request)
{
    struct model_documents documents;
    struct model_limits limits = MODEL_LIMITS_DEFAULT;
    struct error error = ERROR_INIT;
    json_t *json = NULL;
    const struct bytes body = {request->body.data, request->body.size_bytes};
    if (model_is_protobuf(body)) {
        if (model_protobuf_read(body, &json, &error) < 0)
            respond_failure(request, 400, "BadRequest", NULL, "%s", error.message);
        return json;
    }
    limits.nodes_max = MODEL_REQUEST_VALUES_MAX;
    const struct bytes text = {(const uint8_t *)buf_text(&request->body), body.size_bytes};
    if (model_documents_parse_lenient(text, &limits, reset_duplicates(request), &documents,
                                      &error) < 0) {
        respond_failure(request, 400, "BadRequest", NULL, "%s", error.message);
        return NULL;
    }
    if (documents.count == 1 && json_is_object(documents.items[0].json))
        json = json_incref(documents.items[0].json);
    else
        respond_failure(request, 400, "BadRequest", NULL,
                        "expected one object in the body, found %zu documents", documents.count);
    model_documents_fini(&documents);
    return json;
}

void body_drop_marks(json_t *json)
{
    (void)json_object_del(json, "shoal");
}

json_t *body_document(struct api_request *request)
{
    const struct model_kind_info *kind = request->subject.kind;
    const struct model_legacy_version *version =
        kind != NULL ? view_old_version(request, kind) : NULL;
    json_t *json = parse_document(request);
    const char *given = field_text(json, "apiVersion");
    body_drop_marks(json);
    /* Another group renames fields, so convert the object before anything merges or compares it. */
    if (json != NULL && version != NULL && version->group != NULL &&
        request->method != HTTP1_DELETE &&
        (given[0] == '\0' || strcmp(given, version->api_version) == 0)) {
        version->to_current(json);
        if (json_object_get(json, "kind") == NULL)
            (void)json_object_set_new(json, "kind", json_string(kind->name));
    }
    return json;
}

/* The suffix of generated names, as in Kubernetes. The alphabet has no vowels, to avoid words. */
#define NAME_SUFFIX_CHARS 5
#define NAME_PREFIX_CHARS_MAX                                                                      \
    58 /* A longer prefix is truncated, so that the name is a valid label. */
static const char name_letters[] = "bcdfghjklmnpqrstvwxz2456789";

/* Sets the name to metadata.generateName plus five characters. */
static void generate_name(uint64_t number, json_t *metadata)
{
    const char *prefix = field_text(metadata, "generateName");
    struct buf name = BUF_INIT;
    buf_append(&name, prefix, strnlen(prefix, NAME_PREFIX_CHARS_MAX));
    for (size_t i = 0; i < NAME_SUFFIX_CHARS; i++, number /= sizeof(name_letters) - 1)
        buf_append_byte(&name, (uint8_t)name_letters[number % (sizeof(name_letters) - 1)]);
    (void)json_object_set_new(metadata, "name", present_text(bytes_of_buf(&name)));
    buf_fini(&name);
}

void body_complete(const struct api_request *request, const struct resource_path *path,
                   json_t *json)
{
    json_t *metadata = json_object_get(json, "metadata");
    body_drop_marks(json);
    if (json_object_get(json, "kind") == NULL)
        (void)json_object_set_new(json, "kind", json_string(path->kind->name));
    if (json_object_get(json, "apiVersion") == NULL) {
        (void)json_object_set_new(json, "apiVersion", json_string(path->kind->api_version));
    }
    if (metadata == NULL) {
        metadata = json_object();
        (void)json_object_set_new(json, "metadata", metadata);
    }
    if (!json_is_object(metadata) || field_text(metadata, "name")[0] != '\0')
        return;
    if (path->name != NULL)
        (void)json_object_set_new(metadata, "name", json_string(path->name));
    else if (field_text(metadata, "generateName")[0] != '\0')
        generate_name(request->seed, metadata);
}

bool body_matches_url(struct api_request *request, const struct resource_path *path,
                      const json_t *json)
{
    const char *kind = field_text(json, "kind"), *name = field_text(json, "metadata.name");
    const char *namespace_name = field_text(json, "metadata.namespace");
    if ((kind[0] == '\0' || strcmp(kind, path->kind->name) == 0) &&
        (!path->kind->namespaced || path->namespace_name[0] == '\0' || namespace_name[0] == '\0' ||
         strcmp(namespace_name, path->namespace_name) == 0) &&
        (path->name == NULL || strcmp(name, path->name) == 0))
        return true;
    respond_failure(request, 400, "BadRequest", NULL,
                    "the body contains %.80s %.80s/%.260s, which does not match the URL", kind,
                    namespace_name, name);
    return false;
}

static void note_name(struct api_request *request, const json_t *json)
{
    mem_free(request->subject_name);
    request->subject_name = mem_strdup(field_text(json, "metadata.name"));
}

/* Returns true if the stored object breaks a rule that is newer than the object. */
static bool is_exempt_from_ratchet(struct api *api, const struct resource_path *path)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct model_object object;
    struct model_issues issues;
    json_t *stored =
        path->name != NULL && model_key_of(&key, path->kind, path->namespace_name, path->name)
            ? object_stored(api, model_key_format(&key, text))
            : NULL;
    if (stored == NULL)
        return false;
    if (model_load_json_as(stored, NULL, MODEL_UNKNOWN_DROPPED, &object, &issues) == 0)
        model_object_fini(&object);
    bool is_exempt = model_issues_have_ratcheted(&issues);
    model_issues_fini(&issues);
    json_decref(stored);
    return is_exempt;
}

/* Validates the document by the rules of the request's API version. */
static bool load(struct api_request *request, const struct resource_path *path, json_t *json,
                 enum model_unknown unknown, struct model_object *ret_object,
                 struct model_issues *ret_issues)
{
    const struct model_legacy_version *version = view_old_version(request, path->kind);
    const char *namespace_name = path->namespace_name[0] != '\0' ? path->namespace_name : NULL;
    /* Undo the conversion of `body_document`. Loading repeats it. */
    if (version != NULL && version->group != NULL &&
        strcmp(field_text(json, "apiVersion"), path->kind->api_version) == 0)
        version->from_current(json);
    bool loaded =
        (path->kind->is_custom
             ? custom_load(request, path, json, unknown, ret_object, ret_issues)
             : model_load_json_as(json, namespace_name, unknown, ret_object, ret_issues)) == 0;
    if (!model_issues_have_ratcheted(ret_issues) || is_exempt_from_ratchet(request->api, path))
        return loaded;
    model_issues_ratchet(ret_issues);
    if (loaded)
        model_object_fini(ret_object);
    return false;
}

bool body_check(struct api_request *request, const struct resource_path *path, json_t *json,
                struct model_object *ret_object)
{
    struct model_issues issues;
    struct model_object object;
    enum model_unknown unknown = MODEL_UNKNOWN_REJECTED;
    bool taken = false;
    body_complete(request, path, json);
    note_name(request, json);
    if (!field_validation_parse(request, &unknown) || !body_matches_url(request, path, json))
        return false;
    defaults_match(request->api, path, json);
    if (api_kind(path->kind)->choose != NULL && !api_kind(path->kind)->choose(request, path, json))
        return false;
    limitranges_complete(request->api, path, json);
    runtime_class_complete(request->api, path, json);
    bool valid = load(request, path, json, unknown, &object, &issues);
    if (field_validation_allows(request, &issues)) {
        if (!valid && path->kind->is_custom) /* They are about rules that were ratcheted. */
            respond_warnings(request, &issues);
        if (valid)
            taken = !path->kind->namespaced || namespace_admits(request, path, &object.key);
        else
            respond_issues(request, 422, "Invalid", &issues);
    }
    if (taken) {
        respond_warnings(request, &issues);
        defaults_choose_form(request->api, json, &object);
        *ret_object = object;
    } else if (valid) {
        model_object_fini(&object);
    }
    model_issues_fini(&issues);
    return taken;
}

/* ---- Preconditions */

/* Parses a UID of 8-4-4-4-12 hex digits. */
static bool parse_uid(const char *text, uint8_t ret_uid[static 16])
{
    size_t digits = 0;
    memset(ret_uid, 0, 16);
    for (; *text != '\0'; text++) {
        char c = (char)(*text | 0x20);
        int value = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
        if (*text == '-')
            continue;
        if (value < 0 || digits == 32)
            return false;
        ret_uid[digits / 2] = (uint8_t)(ret_uid[digits / 2] << 4 | value);
        digits++;
    }
    return digits == 32;
}

bool body_preconditions(struct api_request *request, const json_t *json,
                        struct preconditions *ret_preconditions)
{
    const char *version = field_text(json, "resourceVersion");
    const char *uid = field_text(json, "uid");
    *ret_preconditions = (struct preconditions){.has_uid = uid[0] != '\0'};
    if (version[strspn(version, "0123456789")] != '\0' || strlen(version) > 20) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "invalid resourceVersion \"%.40s\": use a value returned by the server",
                        version);
        return false;
    }
    for (const char *c = version; *c != '\0'; c++)
        ret_preconditions->hlc = ret_preconditions->hlc * 10 + (uint64_t)(*c - '0');
    if (ret_preconditions->has_uid && !parse_uid(uid, ret_preconditions->uid)) {
        respond_failure(request, 409, "Conflict", NULL,
                        "precondition failed: the object's UID is not \"%.40s\"", uid);
        return false;
    }
    return true;
}
