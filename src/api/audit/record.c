/* Writes the audit records of a request, at the stages at which kube-apiserver does. */
#include "src/api/audit/record.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "api/token.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/encoding/protobuf.h"
#include "model/schema/limits.h"
#include "model/units/timestamp.h"
#include "src/api/audit/policy.h"
#include "src/api/auth/authorize.h"

/* A larger request or response object is left out. Decoding one takes about a millisecond. */
#define AUDIT_OBJECT_BYTES_MAX ((size_t)64 << 10)
#define AUDIT_URI_BYTES_MAX    ((size_t)2048)
#define AUDIT_TEXT_BYTES_MAX   1024
#define STATUS_LINE_PREFIX     "HTTP/1.1 "

struct audit {
    struct audit_choice choice;
    json_t *event; /* What the records of all stages share. NULL if the policy selects none. */
    wall_ms_t received_wall_ms;
    enum { AUDIT_UNDECIDED, AUDIT_ALLOWED, AUDIT_FORBIDDEN } decision; /* Of authorization. */
    bool is_unauthorized; /* Authentication has failed. */
    bool is_anonymous;
    bool is_received; /* The stage RequestReceived has passed. */
    bool has_status;
    char status_line[sizeof(STATUS_LINE_PREFIX "200")]; /* The start of a raw response. */
};

void api_start_audit(struct api *api, const struct api_audit *audit)
{
    api->audit = *audit;
}

/* ---- The request */

static bool is_among_names(const char *name, const char *const *names)
{
    while (*names != NULL && !string_equal(*names, name))
        names++;
    return *names != NULL;
}

/* Returns true if the bodies of the request may be recorded. Those of Shoal's own paths hold tokens
 * and passwords, and an error about an object can quote its values. */
static bool has_public_bodies(const struct api_request *request)
{
    static const char *const resources[] = {"secrets", "tokenreviews", "acmeaccounts", "acmeorders",
                                            NULL};
    static const char *const subresources[] = {"token", "proxy", NULL};
    const struct resource_url *url = &request->url;
    return url->resource != NULL && !is_among_names(url->resource, resources) &&
           !is_among_names(url->subresource, subresources);
}

static bool is_long_running(const struct api_request *request)
{
    static const char *const subresources[] = {"attach", "build",       "exec", "log",
                                               "proxy",  "portforward", NULL};
    const struct access_attrs attrs = access_attrs_of(request);
    return string_equal(attrs.verb, "watch") || is_among_names(attrs.subresource, subresources);
}

/* As in Kubernetes, the verb of a path that is not a resource is its method, in lowercase. */
static struct access_attrs audited_attrs(const struct api_request *request, struct buf *verb)
{
    struct access_attrs attrs = access_attrs_of(request);
    if (attrs.path == NULL)
        return attrs;
    for (const char *c = http1_method_str(request->method); *c != '\0'; c++)
        buf_append_byte(verb, (uint8_t)(*c | 0x20));
    attrs.verb = buf_text(verb);
    return attrs;
}

static json_t *audited_user(const struct api_request *request)
{
    if (request->caller.is_node)
        return json_pack("{s:s, s:[s]}", "username", "system:node", "groups", "system:nodes");
    if (request->audit->is_unauthorized)
        return json_object();
    if (request->caller.role == ACCESS_NOBODY)
        return json_pack("{s:s, s:[s]}", "username", "system:anonymous", "groups",
                         "system:unauthenticated");
    return access_present_user(&request->caller);
}

/* Returns NULL for root's socket. The API proxy replaces any X-Forwarded-For of its client. */
static json_t *source_ips(const struct api_request *request)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct address address = request->client.address;
    if (!address_is_set(&address) &&
        (request->client.local ||
         address_parse(buf_text(&request->forwarded_for), 0, &address, &ERROR_INIT) < 0))
        return NULL;
    return json_pack("[s]", address_format_ip(address.ip, text));
}

static void annotate_event(json_t *event, const char *name, const char *value)
{
    if (json_object_get(event, "annotations") == NULL)
        json_object_set_new(event, "annotations", json_object());
    json_object_set_new(json_object_get(event, "annotations"), name, json_string(value));
}

/* Returns NULL for "". The client chooses these strings, and must not fill the log with them. */
static json_t *cut_text(const char *text, size_t bytes_max)
{
    const struct bytes start = {(const uint8_t *)text, strnlen(text, bytes_max)};
    return start.size_bytes > 0 ? present_text(start) : NULL;
}

static json_t *cut_name(const char *name)
{
    return cut_text(name, MODEL_NAME_CHARS_MAX);
}

static json_t *object_ref(const struct api_request *request, const struct access_attrs *attrs)
{
    if (attrs->path != NULL)
        return NULL;
    return json_pack("{s:o*, s:o*, s:o*, s:o*, s:o*, s:o*}", "resource", cut_name(attrs->resource),
                     "namespace", cut_name(attrs->namespace_name), "name", cut_name(attrs->name),
                     "apiGroup", cut_name(attrs->group), "apiVersion",
                     cut_name(request->url.version), "subresource", cut_name(attrs->subresource));
}

static json_t *micro_time(wall_ms_t wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    (void)timestamp_format(wall_ms, text);
    return json_sprintf("%.*s.%03u000Z", (int)strlen(text) - 1, text, (unsigned)(wall_ms % 1000));
}

/* A forwarded request keeps its ID, so that the records of both nodes can be joined. */
static void choose_audit_id(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    char text[MODEL_UID_TEXT_BYTES];
    uint8_t id[16];
    if (!model_uid_parse(buf_text(&request->audit_id), id)) {
        uint64_t words[4];
        host->random(host->context, words, sizeof(words));
        model_uid_generate(words, 0, id);
    }
    buf_clear(&request->audit_id);
    buf_append_text(&request->audit_id, model_uid_format(id, text));
}

/* Creates the event if the policy selects the request. */
static void apply_audit_policy(struct api_request *request, bool is_denied)
{
    struct audit *audit = request->audit;
    buf_auto_t verb = BUF_INIT;
    const struct access_attrs attrs = audited_attrs(request, &verb);
    json_auto_t *user = audited_user(request);
    audit->choice = audit_policy_choose(request->api->audit.policy, user, &attrs, is_denied);
    if (audit->choice.level == AUDIT_NONE)
        return;
    if (audit->choice.level > AUDIT_METADATA && attrs.path == NULL && !has_public_bodies(request))
        audit->choice.level = AUDIT_METADATA;
    choose_audit_id(request);
    /* The query of a proxy request is for the pod, and may hold its token. */
    const size_t uri_bytes = strcspn(request->target, request->tail != NULL ? "?" : "");
    json_t *uri = cut_text(request->target, MIN(uri_bytes, AUDIT_URI_BYTES_MAX));
    audit->event = json_pack(
        "{s:s, s:s, s:s, s:s, s:n, s:o, s:s, s:O, s:o*, s:o*, s:o*, s:o}", "kind", "Event",
        "apiVersion", "audit.k8s.io/v1", "level", audit_levels[audit->choice.level], "auditID",
        buf_text(&request->audit_id), "stage", "requestURI", uri, "verb", attrs.verb, "user", user,
        "sourceIPs", source_ips(request), "userAgent",
        cut_text(buf_text(&request->user_agent), AUDIT_TEXT_BYTES_MAX), "objectRef",
        object_ref(request, &attrs), "requestReceivedTimestamp",
        micro_time(audit->received_wall_ms));
    if (request->caller.creators.count > 0 &&
        string_has_prefix(request->caller.name, TOKEN_ACCOUNT)) {
        buf_auto_t person = BUF_INIT;
        access_person(request->api, &request->caller, &person);
        annotate_event(audit->event, "shoal.dev/token-creator", buf_text(&person));
    }
    if (uri_bytes > AUDIT_URI_BYTES_MAX)
        annotate_event(audit->event, "audit.k8s.io/truncated", "true");
}

static void write_stage_record(const struct api_request *request, enum audit_stage stage)
{
    const struct audit *audit = request->audit;
    const struct api_audit *sink = &request->api->audit;
    buf_auto_t line = BUF_INIT;
    /* As in Kubernetes, a failed authentication has only one stage. */
    if (audit->event == NULL || (audit->choice.omitted_stages & 1u << stage) != 0 ||
        (audit->is_unauthorized && stage != AUDIT_STARTED))
        return;
    json_object_set_new(audit->event, "stage", json_string(audit_stages[stage]));
    json_object_set_new(audit->event, "stageTimestamp", micro_time(api_now(request->api).wall_ms));
    model_json_write(audit->event, &line);
    buf_append_byte(&line, '\n');
    sink->write(sink->context, audit->decision != AUDIT_ALLOWED || audit->is_anonymous,
                bytes_of_buf(&line));
}

/* ---- Bodies */

/* Returns a new reference, or NULL if the body is empty, too large or malformed. */
static json_t *decode_audited_body(struct bytes body)
{
    struct model_documents documents;
    json_t *json = NULL;
    if (body.size_bytes == 0 || body.size_bytes > AUDIT_OBJECT_BYTES_MAX)
        return NULL;
    if (model_is_protobuf(body))
        return model_protobuf_read(body, &json, &ERROR_INIT) == 0 ? json : NULL;
    json = model_parse_bounded(body, MODEL_OBJECT_VALUES_MAX, &ERROR_INIT);
    /* An alias in YAML could repeat a long string thousands of times. */
    if (json != NULL || memchr(body.data, '&', body.size_bytes) != NULL ||
        model_documents_parse(body.data, body.size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                              &ERROR_INIT) < 0)
        return json;
    json = documents.count == 1 ? json_incref(documents.items[0].json) : NULL;
    model_documents_fini(&documents);
    return json;
}

static bool is_of_sealed_kind(const json_t *object)
{
    const struct model_kind_info *kind = model_kind_find_api("v1", field_text(object, "kind"));
    return kind != NULL && kind->sealed;
}

/* Takes ownership of `object`, which is NULL if the body could not be decoded. */
static void add_audited_object(struct audit *audit, const char *name, json_t *object)
{
    /* A client can send a Secret to the wrong URL. */
    if (object == NULL || is_of_sealed_kind(object)) {
        annotate_event(audit->event, "audit.k8s.io/truncated", "true");
        json_decref(object);
        return;
    }
    if (audit->choice.omits_managed_fields)
        json_object_del(json_object_get(object, "metadata"), "managedFields");
    json_object_set_new(audit->event, name, object);
}

/* ---- The response */

/* Returns the status of the response, or 0 if it is not known yet. */
static int status_so_far(struct api_request *request)
{
    char *line = request->audit->status_line;
    const size_t missing_bytes = sizeof(request->audit->status_line) - 1 - strlen(line);
    if (request->response.status != 0)
        return request->response.status;
    strncat(line, buf_text(&request->response.raw), missing_bytes);
    return strlen(line) == sizeof(request->audit->status_line) - 1
               ? (int)strtol(line + strlen(STATUS_LINE_PREFIX), NULL, 10)
               : 0;
}

static json_t *response_status(const struct api_request *request, int code, const json_t *body)
{
    json_t *status = json_pack("{s:{}}", "metadata");
    if (string_equal(field_text(body, "kind"), "Status")) {
        /* The errors of authorization quote only the URL. */
        const bool is_public = has_public_bodies(request) || code == 404 ||
                               request->audit->decision == AUDIT_FORBIDDEN;
        const char *message = is_public ? field_text(body, "message") : "";
        json_object_update_new(status, json_pack("{s:o*, s:o*, s:o*}", "status",
                                                 cut_name(field_text(body, "status")), "message",
                                                 cut_text(message, AUDIT_TEXT_BYTES_MAX), "reason",
                                                 cut_name(field_text(body, "reason"))));
    }
    json_object_set_new(status, "code", json_integer(code));
    return status;
}

/* Adds what the handler has learned about the request. */
static void add_outcome(const struct api_request *request)
{
    struct audit *audit = request->audit;
    json_t *reference = json_object_get(audit->event, "objectRef");
    if (request->impersonating)
        json_object_set_new(audit->event, "impersonatedUser", access_present_user(&request->user));
    if (audit->decision != AUDIT_UNDECIDED)
        annotate_event(audit->event, "authorization.k8s.io/decision",
                       audit->decision == AUDIT_ALLOWED ? "allow" : "forbid");
    if (request->subject_name != NULL && json_object_get(reference, "name") == NULL)
        json_object_set_new(reference, "name", cut_name(request->subject_name));
    if (audit->choice.level >= AUDIT_REQUEST && has_public_bodies(request) &&
        audit->decision == AUDIT_ALLOWED && request->body.size_bytes > 0)
        add_audited_object(audit, "requestObject",
                           decode_audited_body(bytes_of_buf(&request->body)));
}

static void add_response(const struct api_request *request, int code)
{
    struct audit *audit = request->audit;
    const struct api_response *response = &request->response;
    const bool records_body = audit->choice.level == AUDIT_REQUEST_RESPONSE &&
                              has_public_bodies(request) && !is_long_running(request);
    json_auto_t *body =
        !response->is_chunked && (records_body || code >= 400 || request->method == HTTP1_DELETE)
            ? decode_audited_body(bytes_of_buf(&response->body))
            : NULL;
    json_object_set_new(audit->event, "responseStatus", response_status(request, code, body));
    if (records_body)
        add_audited_object(audit, "responseObject", json_incref(body));
}

static void start_audited_response(struct api_request *request)
{
    request->audit->has_status = true;
    if (request->audit->event == NULL)
        return;
    add_outcome(request);
    if (is_long_running(request) || request->audit->is_unauthorized)
        write_stage_record(request, AUDIT_STARTED);
}

/* ---- Stages */

void audit_on_head(struct api_request *request)
{
    if (request->api->audit.policy == NULL)
        return;
    request->audit = MEM_NEW(struct audit);
    request->audit->received_wall_ms = api_now(request->api).wall_ms;
    request->audit->is_anonymous =
        request->caller.role == ACCESS_NOBODY && !request->caller.is_node;
    request->audit->is_unauthorized = request->audit->is_anonymous && request->rule != RULE_PUBLIC;
    apply_audit_policy(request, false);
}

/* The first record waits for the decision, which chooses its file. */
static void record_receipt(struct api_request *request)
{
    if (!request->audit->is_received)
        write_stage_record(request, AUDIT_RECEIVED);
    request->audit->is_received = true;
}

bool audit_on_decision(struct api_request *request, bool is_allowed)
{
    if (request->audit == NULL || request->audit->is_unauthorized)
        return is_allowed;
    /* A malformed URL names nothing to authorize. It passes only to get its status 400. */
    if (!is_allowed || request->malformed == NULL)
        request->audit->decision = is_allowed ? AUDIT_ALLOWED : AUDIT_FORBIDDEN;
    record_receipt(request);
    return is_allowed;
}

void audit_annotate(struct api_request *request, const char *name, const char *value)
{
    if (request->audit != NULL && request->audit->event != NULL)
        annotate_event(request->audit->event, name, value);
}

void audit_on_output(struct api_request *request)
{
    struct audit *audit = request->audit;
    const int code = audit != NULL && !audit->has_status ? status_so_far(request) : 0;
    if (code == 0)
        return;
    if (request->lacks_permission)
        audit->decision = AUDIT_FORBIDDEN;
    record_receipt(request);
    if (audit->event == NULL && (audit->is_unauthorized || code == 401 || code == 403))
        apply_audit_policy(request, true);
    if (audit->event != NULL)
        add_response(request, code);
    start_audited_response(request);
}

void audit_on_end(struct api_request *request)
{
    struct audit *audit = request->audit;
    if (audit == NULL)
        return;
    audit_on_output(request); /* The client may have left before the response was sent. */
    if (!audit->has_status && audit->event != NULL) {
        /* As after any timeout, a write that has arrived in full may still take effect. */
        const bool has_arrived = request->arrived_wall_ms != 0;
        json_object_set_new(audit->event, "responseStatus",
                            json_pack("{s:{}, s:s, s:s, s:s, s:i}", "metadata", "status", "Failure",
                                      "message", "Connection closed early", "reason",
                                      has_arrived ? "Timeout" : "BadRequest", "code",
                                      has_arrived ? 504 : 400));
        start_audited_response(request);
    }
    write_stage_record(request, AUDIT_COMPLETE);
    json_decref(audit->event);
    mem_free(audit);
    request->audit = NULL;
}
