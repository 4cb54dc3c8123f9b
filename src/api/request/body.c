/* Parses a request body into one object, and reports what is wrong with it. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/service.h"
#include "model/encoding/duplicate_fields.h"
#include "model/encoding/json_field.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/yaml_reader.h"
#include "model/object/harm.h"
#include "model/object/owner.h"
#include "model/schema/limits.h"
#include "src/api/resource/resource.h"

/* ---- Errors and warnings */

/* Returns the length of the part of the path that Kubernetes reports. For labels and annotations,
 * that is the map, without the key, unless Kubernetes validates the meaning of that key. */
static size_t reported_length(const char *path)
{
    static const char *const maps[] = {".labels[", ".annotations[", ".matchLabels[", ".selector[",
                                       ".nodeSelector["};
    if (string_equal(path, "metadata.annotations[" MODEL_ANNOTATION_SOURCE_RANGES "]"))
        return strlen(path);
    for (size_t i = 0; i < ARRAY_LENGTH(maps); i++) {
        const char *found = strstr(path, maps[i]);
        if (found != NULL && !string_has_prefix(found, ".annotations[container.apparmor."))
            return (size_t)(found - path) + strlen(maps[i]) - 1;
    }
    return strlen(path);
}

/* Returns the first `length` bytes of the path, without the index if Kubernetes omits it. */
static json_t *reported_field(const char *path, size_t length)
{
    static const char *const lists[] = {"metadata.ownerReferences[",
                                        "spec.scopeSelector.matchExpressions["};
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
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
    buf_auto_t message = BUF_INIT;
    size_t length = !is_typed(request, issue->path) || (issue->reason == MODEL_REASON_REQUIRED &&
                                                        string_has_prefix(issue->path, "metadata."))
                        ? strlen(issue->path)
                        : reported_length(issue->path);
    const char *key = issue->path + length;
    buf_printf(&message, "%s%s%s", key, key[0] != '\0' ? ": " : "", issue->message);
    return json_pack("{s:s, s:o, s:o}", "reason", model_reason_name(issue->reason), "message",
                     present_text(bytes_of_buf(&message)), "field",
                     reported_field(issue->path, length));
}

static json_t *causes_of(const struct api_request *request, const struct model_issues *issues)
{
    json_t *causes = json_array();
    for (size_t i = 0; i < issues->count; i++)
        if (!issues->items[i].warning)
            json_array_append_new(causes, cause_of(request, &issues->items[i]));
    return causes;
}

/* Returns true if Kubernetes would fail to decode the body, before it validates the object. */
static bool is_undecodable(const struct api_request *request, const struct model_issue *issue)
{
    bool is_patch = request->method == HTTP1_PATCH;
    return issue->reason == MODEL_REASON_DOCUMENT || issue->reason == MODEL_REASON_UNKNOWN_FIELD ||
           (!is_patch &&
            ((issue->reason == MODEL_REASON_TYPE_INVALID && is_typed(request, issue->path)) ||
             STRING_IS_ONE_OF(issue->path, "kind", "apiVersion")));
}

void respond_issues(struct api_request *request, int status, const char *reason,
                    const struct model_issues *issues)
{
    buf_auto_t message = BUF_INIT;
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
}

/* Adds a Warning header: code, agent and quoted text (RFC 7234 5.5). */
void respond_warning(struct api_request *request, const char *text)
{
    buf_auto_t warning = BUF_INIT;
    buf_append_text(&warning, "299 - \"");
    for (; *text != '\0'; text++) {
        if (*text == '"' || *text == '\\')
            buf_append_byte(&warning, '\\');
        buf_append_byte(&warning, (uint8_t)*text);
    }
    buf_append_byte(&warning, '"');
    respond_header(request, "Warning", buf_text(&warning));
}

void respond_harm(struct api_request *request, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    respond_warning(request, buf_text(&text));
    request->response.is_harmful = true;
}

bool respond_allows_harm(struct api_request *request)
{
    if (!request->response.is_harmful || request->confirm.size_bytes == 0)
        return true;
    respond_failure(request, MODEL_CONFIRM_STATUS, "ConfirmationRequired", NULL,
                    "the request has warnings that need a confirmation; to accept them, repeat it "
                    "without the header " MODEL_CONFIRM_HEADER);
    return false;
}

void respond_warnings(struct api_request *request, const struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++) {
        buf_auto_t text = BUF_INIT;
        /* `field_validation_allows` reports unknown fields. */
        if (!issues->items[i].warning || issues->items[i].reason == MODEL_REASON_UNKNOWN_FIELD)
            continue;
        model_issue_format(&issues->items[i], NULL, &text);
        respond_warning(request, buf_text(&text));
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
        return model_parse_lenient(body, MODEL_REQUEST_VALUES_MAX, 0, reset_duplicates(request),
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
    json = model_parse_lenient(text, limits.nodes_max, limits.keys_max, reset_duplicates(request),
                               &error);
    if (json_is_object(json))
        return json;
    if (json != NULL) {
        json_decref(json);
        respond_failure(request, 400, "BadRequest", NULL, "expected one object in the body");
        return NULL;
    }
    if (error.code == ERROR_LIMIT ||
        model_documents_parse_lenient(text, &limits, reset_duplicates(request), &documents,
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
    json_object_del(json, "shoal");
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
        (given[0] == '\0' || string_equal(given, version->api_version))) {
        version->to_current(json);
        if (json_object_get(json, "kind") == NULL)
            json_object_set_new(json, "kind", json_string(kind->name));
    }
    return json;
}

/* ---- Preconditions */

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
    if (ret_preconditions->has_uid && !model_uid_parse(uid, ret_preconditions->uid)) {
        respond_failure(request, 409, "Conflict", NULL,
                        "precondition failed: the object's UID is not \"%.40s\"", uid);
        return false;
    }
    return true;
}
