/* Writes errors as Kubernetes Status objects. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/request/failures.h"

void respond_status(struct api_request *request, int status, const char *reason, json_t *details,
                    const char *message)
{
    /* The message may quote invalid UTF-8. */
    respond_json(request, status,
                 json_pack("{s:s, s:s, s:{}, s:s, s:o, s:s, s:o*, s:i}", "kind", "Status",
                           "apiVersion", "v1", "metadata", "status", "Failure", "message",
                           present_text(bytes_of_string(message)), "reason", reason, "details",
                           details, "code", status));
}

json_t *status_details(const char *group, const char *kind, const char *name)
{
    json_t *details = json_object();
    if (name != NULL && name[0] != '\0')
        json_object_set_new(details, "name", present_text(bytes_of_string(name)));
    if (group[0] != '\0')
        json_object_set_new(details, "group", json_string(group));
    json_object_set_new(details, "kind", json_string(kind));
    return details;
}

/* Turns a message into the cause of an "Invalid" error, because kubectl prints only the causes. A
 * message such as "spec.a: Forbidden: why" or "spec.a: Required value" names its field and reason.
 */
static json_t *causes_from(const char *message)
{
    size_t length = strcspn(message, ": ");
    bool has_field = length > 0 && string_has_prefix(message + length, ": ");
    const char *rest = has_field ? message + length + 2 : message;
    const char *reason = string_has_prefix(rest, "Forbidden: ")      ? "FieldValueForbidden"
                         : string_has_prefix(rest, "Required value") ? "FieldValueRequired"
                                                                     : "FieldValueInvalid";
    return json_pack("[{s:s, s:o, s:o}]", "reason", reason, "field",
                     present_text(has_field ? (struct bytes){(const uint8_t *)message, length}
                                            : bytes_of_string("request")),
                     "message", present_text(bytes_of_string(rest)));
}

/* Returns the API group through which the request addresses the kind. */
static const char *requested_group(const struct api_request *request,
                                   const struct model_kind_info *kind)
{
    return kind == request->subject.kind && view_old_version(request, kind) != NULL
               ? request->url.group
               : kind->group;
}

/* Names the object of a failed request. As in Kubernetes, details.kind is the kind for "Invalid"
 * errors and failed delete preconditions, and the resource otherwise. */
static json_t *subject_details(const struct api_request *request, int status)
{
    const struct resource_path *subject = &request->subject;
    const struct model_kind_info *kind = subject->kind;
    const char *name = subject->name != NULL ? subject->name : request->subject_name;
    if (status == 422 && !kind->is_custom && subject->subresource != NULL &&
        string_equal(subject->subresource, "scale"))
        return status_details("autoscaling", "Scale", name);
    if (status == 422 ||
        (status == 409 && request->method == HTTP1_DELETE && !kind->defines_namespace))
        return status_details(kind->group, kind->name, name);
    return status_details(requested_group(request, kind), kind->plural,
                          status != 405 ? name : NULL);
}

/* Returns true if Kubernetes sends the error before it chooses a resource's handler. One handler
 * serves all requests for a custom resource. */
static bool is_about_route(const struct api_request *request, int status)
{
    return request->definition == NULL &&
           (status == 405 || status == 406 || (status == 415 && request->method == HTTP1_PATCH));
}

/* Builds Status.details, which clients use in their own messages. Takes ownership of `causes`.
 * Returns NULL if there are no details. */
static json_t *details_of(const struct api_request *request, int status, json_t *causes)
{
    const struct model_kind_info *kind = request->subject.kind;
    if (status == 400 || ((status == 406 || status == 415) && !is_about_route(request, status))) {
        json_decref(causes);
        return NULL;
    }
    /* These errors are about the request, or about other writers, and not about the object. */
    bool is_anonymous = is_about_route(request, status) || (status == 409 && causes != NULL);
    if (kind == NULL && causes == NULL && !is_anonymous && status != 404)
        return NULL;
    json_t *details =
        kind == NULL || is_anonymous ? json_object() : subject_details(request, status);
    if (causes != NULL)
        json_object_set_new(details, "causes", causes);
    return details;
}

void respond_failure(struct api_request *request, int status, const char *reason, json_t *causes,
                     const char *format, ...)
{
    buf_auto_t message = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    if (is_about_route(request, status))
        buf_clear(&request->response.headers);
    if (causes == NULL && status == 422)
        causes = causes_from(buf_text(&message));
    respond_status(request, status, reason, details_of(request, status, causes),
                   buf_text(&message));
}

void respond_bad_option(struct api_request *request, const char *name, const char *reason,
                        const char *problem)
{
    enum http1_method method = request->method;
    buf_auto_t message = BUF_INIT;
    json_t *details = status_details("meta.k8s.io",
                                     method == HTTP1_DELETE  ? "DeleteOptions"
                                     : method == HTTP1_PATCH ? "PatchOptions"
                                     : method == HTTP1_PUT   ? "UpdateOptions"
                                                             : "CreateOptions",
                                     NULL);
    json_object_set_new(
        details, "causes",
        json_pack("[{s:s, s:s, s:s}]", "reason", reason, "field", name, "message", problem));
    buf_printf(&message, "%s %s", name, problem);
    respond_status(request, 422, "Invalid", details, buf_text(&message));
}

void respond_invalid_field(struct api_request *request, const char *kind, const char *name,
                           const char *field, const char *problem)
{
    buf_auto_t message = BUF_INIT;
    json_t *details = status_details(request->subject.kind->group, "", name);
    buf_printf(&message, "%s: %s", field, problem);
    json_object_set_new(details, "kind", present_text(bytes_of_string(kind)));
    json_object_set_new(details, "causes", causes_from(buf_text(&message)));
    respond_status(request, 422, "Invalid", details, buf_text(&message));
}

void respond_not_found(struct api_request *request, const struct model_kind_info *kind,
                       const char *name)
{
    buf_auto_t message = BUF_INIT;
    const char *group = requested_group(request, kind);
    buf_printf(&message, "%s%s%s \"%s\" not found", kind->plural, group[0] != '\0' ? "." : "",
               group, name);
    respond_status(request, 404, "NotFound", status_details(group, kind->plural, name),
                   buf_text(&message));
}

void respond_error(struct api_request *request, enum error_code code, const char *message)
{
    static const struct {
        enum error_code code;
        int status;
        const char *reason;
    } table[] = {
        {ERROR_INVALID, 422, "Invalid"},       {ERROR_NOT_FOUND, 404, "NotFound"},
        {ERROR_EXISTS, 409, "AlreadyExists"},  {ERROR_CONFLICT, 409, "Conflict"},
        {ERROR_LIMIT, 429, "TooManyRequests"}, {ERROR_NO_SPACE, 507, "InsufficientStorage"},
        {ERROR_CORRUPT, 422, "Invalid"},       {ERROR_DENIED, 403, "Forbidden"},
        {ERROR_TIMEOUT, 504, "Timeout"},       {ERROR_UNAVAILABLE, 503, "ServiceUnavailable"},
        {ERROR_UNSUPPORTED, 422, "Invalid"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++)
        if (table[i].code == code) {
            respond_failure(request, table[i].status, table[i].reason, NULL, "%s", message);
            return;
        }
    respond_failure(request, 500, "InternalError", NULL, "%s", message);
}

void respond_cause(struct api_request *request, enum cause cause)
{
    if (cause_name(cause) != NULL)
        respond_header(request, CAUSE_HEADER, cause_name(cause));
}

void respond_with_error(struct api_request *request, const struct error *error)
{
    respond_cause(request, error->cause);
    respond_error(request, error->code, error->message);
}

json_t *delete_status(json_t *object)
{
    return delete_status_of(model_kind_find(field_text(object, "kind")), object);
}

json_t *delete_status_of(const struct model_kind_info *kind, json_t *object)
{
    char group[MODEL_NAME_CHARS_MAX + 1];
    const char *version = field_text(object, "apiVersion"), *slash = strchr(version, '/');
    if (kind == NULL || json_array_size(field_at(object, "metadata.finalizers")) > 0)
        return object;
    TEXT_FORMAT(group, "%.*s", slash != NULL ? (int)(slash - version) : 0, version);
    json_t *details = status_details(group, kind->plural, field_text(object, "metadata.name"));
    json_object_set(details, "uid", field_at(object, "metadata.uid"));
    json_decref(object);
    return json_pack("{s:s, s:s, s:{}, s:s, s:o}", "kind", "Status", "apiVersion", "v1", "metadata",
                     "status", "Success", "details", details);
}

json_t *created_status(json_t *pod)
{
    json_decref(pod);
    return json_pack("{s:s, s:s, s:{}, s:s, s:i}", "kind", "Status", "apiVersion", "v1", "metadata",
                     "status", "Success", "code", 201);
}

void respond_write_failure(struct api_request *request, const char *key, enum error_code code,
                           const char *message)
{
    const struct model_kind_info *kind = request->subject.kind;
    const char *name = model_key_name(key), *group = request->url.group;
    const char *dot = group[0] != '\0' ? "." : "";
    if (code == ERROR_NOT_FOUND)
        respond_not_found(request, kind, name);
    else if (code == ERROR_EXISTS)
        respond_failure(request, 409, "AlreadyExists", NULL, "%s%s%s \"%s\" already exists",
                        kind->plural, dot, group, name);
    else if (code == ERROR_CONFLICT)
        respond_failure(request, 409, "Conflict", NULL,
                        "Operation cannot be fulfilled on %s%s%s \"%s\": %s", kind->plural, dot,
                        group, name, message);
    else
        respond_error(request, code, message);
}
