/* Sends an AdmissionReview (admission.k8s.io/v1 or v1beta1) to a webhook, and checks the response.
 * The messages are those of kube-apiserver. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/schema/limits.h"
#include "src/api/admission/webhook_call_order.h"
#include "src/api/calls/call.h"

#define REVIEW_V1      "admission.k8s.io/v1"
#define REVIEW_V1BETA1 "admission.k8s.io/v1beta1"
#define INVALID        "received invalid webhook response: "

/* Some webhooks send the request back with the response, so it can hold the object twice in
 * addition to a patch. */
#define RESPONSE_BYTES_MAX  (3 * API_BODY_BYTES_MAX)
#define RESPONSE_VALUES_MAX (2 * MODEL_REQUEST_VALUES_MAX)

static const char *name_of(const struct review *review)
{
    return field_text(review->webhook, "name");
}

static bool fails_open(const struct review *review)
{
    return string_equal(field_text(review->webhook, "failurePolicy"), "Ignore") &&
           !admission_fails_closed(review->chain);
}

static bool uses_v1(const struct review *review)
{
    JSON_ARRAY_FOREACH (item, json_object_get(review->webhook, "admissionReviewVersions")) {
        const char *version = json_text(item);
        if (STRING_IS_ONE_OF(version, "v1", "v1beta1"))
            return string_equal(version, "v1");
    }
    return true;
}

/* ---- Match conditions */

bool review_is_wanted(const struct review *review, json_t *object, json_t *old_object)
{
    const json_t *conditions = json_object_get(review->webhook, "matchConditions");
    struct cel_variable variables[MODEL_ADMISSION_VARIABLES_COUNT];
    buf_auto_t message = BUF_INIT;
    if (json_array_size(conditions) == 0)
        return true;
    const struct cel_authorizer authorizer = {admission_authorize, review->chain};
    json_auto_t *schemas = model_admission_declare(&authorizer, variables);
    (void)schemas; /* `variables` points into it. */
    json_auto_t *request = model_admission_describe(&review->chain->request, review->api_version);
    const json_t *values[MODEL_ADMISSION_VARIABLES_COUNT];
    model_admission_bind(request, object, old_object, values);
    const enum model_match match = model_admission_match_conditions(
        conditions, variables, values, MODEL_ADMISSION_VARIABLES_COUNT, &message);
    if (match == MODEL_MATCH_ERROR && !fails_open(review))
        admission_forbid(review->chain, buf_text(&message));
    return match == MODEL_MATCH_YES;
}

/* ---- The response */

/* Returns true if a member is missing, null, or of this type. */
static bool is_optional(const json_t *object, const char *path, json_type type)
{
    const json_t *value = field_at(object, path);
    return value == NULL || json_is_null(value) ||
           (json_is_false(value) ? JSON_TRUE : json_typeof(value)) == type;
}

static int check_types(const json_t *document, struct error *error)
{
    static const struct {
        const char *path;
        json_type type;
    } members[] = {
        {"response", JSON_OBJECT},
        {"response.uid", JSON_STRING},
        {"response.allowed", JSON_TRUE},
        {"response.patch", JSON_STRING},
        {"response.patchType", JSON_STRING},
        {"response.warnings", JSON_ARRAY},
        {"response.status", JSON_OBJECT},
        {"response.status.code", JSON_INTEGER},
        {"response.status.message", JSON_STRING},
        {"response.status.reason", JSON_STRING},
        {"response.status.details", JSON_OBJECT},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(members); i++)
        if (!is_optional(document, members[i].path, members[i].type))
            return error_set(error, ERROR_INVALID, "failed to call webhook: %s has the wrong type",
                             members[i].path);
    if (!base64_is_valid(field_text(document, "response.patch")))
        return error_set(error, ERROR_INVALID,
                         "failed to call webhook: illegal base64 data in response.patch");
    if (!json_is_object(json_object_get(document, "response")))
        return error_set(error, ERROR_INVALID, INVALID "webhook response was absent");
    return 0;
}

/* These rules were added in v1. */
static int check_v1(const struct review *review, const json_t *document, struct error *error)
{
    const char *uid = field_text(document, "response.uid");
    const char *api_version = field_text(document, "apiVersion");
    const bool has_patch = field_text(document, "response.patch")[0] != '\0';
    const bool has_type = json_is_string(field_at(document, "response.patchType"));
    if (!string_equal(uid, review->uid))
        return error_set(error, ERROR_INVALID,
                         INVALID "expected response.uid=\"%s\", got \"%.80s\"", review->uid, uid);
    if (!string_equal(api_version, REVIEW_V1) ||
        !string_equal(field_text(document, "kind"), "AdmissionReview"))
        return error_set(error, ERROR_INVALID,
                         INVALID "expected webhook response of " REVIEW_V1
                                 ", Kind=AdmissionReview, got %s%.80s, Kind=%.80s",
                         strchr(api_version, '/') == NULL ? "/" : "", api_version,
                         field_text(document, "kind"));
    if (review->phase == ADMISSION_VALIDATE && (has_patch || has_type))
        return error_set(error, ERROR_INVALID, INVALID "validating webhook may not return %s",
                         has_patch ? "response.patch" : "response.patchType");
    if (has_patch != has_type)
        return error_set(error, ERROR_INVALID, INVALID "webhook returned response.%s",
                         has_patch ? "patch but not response.patchType"
                                   : "patchType but not response.patch");
    return 0;
}

static int read_patch(struct review *review, const json_t *response, struct error *error)
{
    const char *type = field_text(response, "patchType");
    buf_auto_t text = BUF_INIT;
    if (review->phase != ADMISSION_MUTATE || field_text(response, "patch")[0] == '\0')
        return 0;
    base64_decode(field_text(response, "patch"), &text);
    json_auto_t *patch = model_parse_bounded(bytes_of_buf(&text), RESPONSE_VALUES_MAX, error);
    int result = 0;
    if (patch == NULL) {
        error_prefix(error, "received undecodable patch in webhook response");
        result = -1;
    } else if (!json_is_array(patch) && !json_is_null(patch)) {
        result = error_set(error, ERROR_INVALID,
                           "received undecodable patch in webhook response: not a list");
    } else if (json_array_size(patch) > 0 && uses_v1(review) && !string_equal(type, "JSONPatch")) {
        result = error_set(error, ERROR_INVALID, "unsupported patch type \"%.80s\"", type);
    } else if (json_array_size(patch) > 0) {
        review->patch = json_incref(patch);
    }
    return result;
}

static void deny(const struct review *review, const json_t *status)
{
    const int64_t code = field_number(status, "code", 0);
    const char *reason = field_text(status, "reason"), *message = field_text(status, "message");
    const char *why = message[0] != '\0' ? message : reason;
    json_t *details = json_object_get(status, "details");
    admission_fail(review->chain,
                   code < 400   ? 400
                   : code > 599 ? 500
                                : (int)code,
                   reason, json_is_object(details) ? json_incref(details) : NULL,
                   "admission webhook \"%s\" denied the request%s%s", name_of(review),
                   why[0] != '\0' ? ": " : " without explanation", why);
}

/* Returns the AdmissionReview in the result as a new reference, or NULL with `error`. */
static json_t *parse(const struct call_result *result, struct error *error)
{
    json_t *document = NULL;
    if (result->error != NULL)
        error_set(error, result->error->code, "%s", result->error->message);
    else if (result->status == 404)
        error_set(error, ERROR_NOT_FOUND, "the server could not find the requested resource");
    else if (result->status < 200 || result->status > 206)
        error_set(error, ERROR_UNAVAILABLE, "the server responded with the status code %u",
                  result->status);
    else
        document = model_parse_bounded(result->body, RESPONSE_VALUES_MAX, error);
    if (document == NULL)
        error_prefix(error, "failed to call webhook");
    return document;
}

static enum webhook_outcome read_response(struct review *review, const json_t *document,
                                          struct error *error)
{
    const json_t *response = json_object_get(document, "response");
    const json_t *warnings = json_object_get(response, "warnings");
    if (document == NULL || check_types(document, error) < 0 ||
        (uses_v1(review) && check_v1(review, document, error) < 0))
        return WEBHOOK_FAILED;
    JSON_ARRAY_FOREACH (warning, warnings)
        admission_warn(review->chain, json_text(warning));
    if (!field_true(response, "allowed")) {
        deny(review, json_object_get(response, "status"));
        return WEBHOOK_DENIED;
    }
    return read_patch(review, response, error) < 0 ? WEBHOOK_FAILED : WEBHOOK_ALLOWED;
}

static void on_response(void *user, const struct call_result *result)
{
    struct review *review = user;
    struct api *api = review->chain->api;
    struct error error = ERROR_INIT;
    review->call = NULL;
    if (result->is_throttled) {
        admission_throttle(review->chain, result->error->message);
        admission_resume(review->chain);
        return;
    }
    json_auto_t *document = parse(result, &error);
    const enum webhook_outcome outcome = read_response(review, document, &error);
    review->chain->result.has_ignored_failure |= outcome == WEBHOOK_FAILED && fails_open(review);
    if (outcome == WEBHOOK_FAILED && !fails_open(review))
        admission_fail_internal(review->chain, "failed calling webhook \"%s\": %s", name_of(review),
                                error.message);
    webhooks_record(api, review->phase, review->webhook, outcome,
                    api_now(api).boot_ms - review->began_boot_ms, error.message);
    admission_resume(review->chain);
}

/* ---- The request */

void review_start(struct review *review, json_t *object, json_t *old_object)
{
    struct api *api = review->chain->api;
    const int64_t timeout_s = field_number(review->webhook, "timeoutSeconds", 10);
    buf_auto_t body = BUF_INIT;
    uint64_t words[4];
    uint8_t uid[16];
    char suffix[48];
    api->host.random(api->host.context, words, sizeof(words));
    model_uid_generate(words, 0, uid);
    json_t *request = model_admission_describe(&review->chain->request, review->api_version);
    json_object_update_new(request,
                           json_pack("{s:s, s:O?, s:O?}", "uid", model_uid_format(uid, review->uid),
                                     "object", object, "oldObject", old_object));
    json_auto_t *document =
        json_pack("{s:s, s:s, s:o}", "kind", "AdmissionReview", "apiVersion",
                  uses_v1(review) ? REVIEW_V1 : REVIEW_V1BETA1, "request", request);
    model_json_write(document, &body);
    TEXT_FORMAT(suffix, "?timeout=%ds", (int)timeout_s);
    review->began_boot_ms = api_now(api).boot_ms;
    review->call = call_start(
        api,
        &(struct call_request){.server.config = json_object_get(review->webhook, "clientConfig"),
                               .suffix = suffix,
                               .body = bytes_of_buf(&body),
                               .timeout_ms = (uint32_t)timeout_s * 1000,
                               .response_bytes_max = RESPONSE_BYTES_MAX,
                               .tenant = review->chain->request.tenant},
        on_response, review);
}

void review_fini(struct review *review)
{
    call_cancel(review->call);
    json_decref(review->patch);
    *review = (struct review){.call = NULL};
}
