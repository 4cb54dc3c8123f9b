/* Runs the steps of an admission chain in order, and collects their warnings and failures. */
#include <stdarg.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/durability.h"
#include "shoal/problems.h"
#include "shoal/quarantine.h"
#include "src/api/admission/policy_evaluation.h"
#include "src/api/admission/version_conversion.h"
#include "src/api/admission/webhook_call_order.h"
#include "src/api/auth/authorize.h"
#include "src/api/custom/conversion.h"
#include "src/api/kinds/kinds.h"
#include "src/api/request/failures.h"

/* Limits for the warnings of one chain. Kubernetes returns about 4,000 characters. */
#define WARNINGS_MAX      64
#define WARNING_BYTES_MAX 4096

/* ---- Quarantined and lost objects */

static bool find_quarantined(void *context, const struct core_quarantine *quarantine,
                             bool is_current)
{
    const struct model_kind_info *kind = model_key_kind(quarantine->key);
    if (!is_current || kind == NULL || !string_equal(kind->group, MODEL_ADMISSION_GROUP))
        return true;
    buf_append_text(context, quarantine->key);
    return false;
}

static bool quarantine_may_apply(struct api *api, const struct model_admission_request *request)
{
    buf_auto_t key = BUF_INIT;
    if (!request->is_by_administrator)
        core_each_quarantine(api->host.core, find_quarantined, &key);
    return key.size_bytes > 0;
}

/* A quarantined configuration cannot be read, so it may apply to any request. */
static bool reject_if_quarantined(struct admission_chain *chain)
{
    buf_auto_t key = BUF_INIT;
    if (!chain->request.is_by_administrator)
        core_each_quarantine(chain->api->host.core, find_quarantined, &key);
    if (key.size_bytes > 0)
        admission_fail(chain, 503, "ServiceUnavailable", NULL,
                       "%s configures admission and is quarantined; ask an administrator to edit "
                       "or delete it",
                       buf_text(&key));
    chain->result.is_denial = false;
    return true;
}

bool admission_fails_closed(const struct admission_chain *chain)
{
    return !chain->request.is_by_administrator &&
           core_problem(chain->api->host.core, CORE_PROBLEM_OBJECTS_LOST).message[0] != '\0';
}

static const struct admission_step quarantine_step = {
    ADMISSION_MUTATE | ADMISSION_VALIDATE, quarantine_may_apply, reject_if_quarantined, NULL};

/* In the order of Kubernetes. */
static const struct admission_step *const steps[] = {
    &quarantine_step,
    &mutating_webhooks_step,
    &policies_step,
    &validating_webhooks_step,
};
#define STEPS_COUNT ARRAY_LENGTH(steps)

bool admission_may_apply(struct api *api, unsigned phases,
                         const struct model_admission_request *request)
{
    struct model_admission_request complete = *request;
    bool applies = false;
    if (model_admission_is_exempt(request))
        return false;
    complete.equivalents = versions_equivalents(api, request);
    for (size_t i = 0; i < STEPS_COUNT && !applies; i++)
        applies = (steps[i]->phase & phases) != 0 && steps[i]->may_apply(api, &complete);
    json_decref(complete.equivalents);
    return applies;
}

/* ---- What steps read */

uint64_t admission_fingerprint(struct api *api, const struct model_kind_info *kind)
{
    uint64_t fingerprint = 0;
    CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(kind, NULL))
        fingerprint = hash64_pair(hash64_string(object->key, fingerprint),
                                  hash64_pair(object->version.hlc, object->version.node));
    return fingerprint;
}

/* An administrator need not have a credential that a review could find by name. */
bool admission_authorize(void *context, const json_t *review)
{
    const struct admission_chain *chain = context;
    const json_t *requester = json_object_get(chain->request.user_info, "username");
    return (chain->request.is_by_administrator &&
            json_equal(json_object_get(review, "user"), requester)) ||
           access_review_allows(chain->api, review);
}

/* ---- What steps report */

void admission_fail(struct admission_chain *chain, int code, const char *reason, json_t *details,
                    const char *format, ...)
{
    buf_auto_t message = BUF_INIT;
    va_list arguments;
    if (chain->result.failure != NULL) {
        json_decref(details);
        return;
    }
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    chain->result.is_denial = true;
    chain->result.failure = json_pack(
        "{s:s, s:s, s:{}, s:s, s:o, s:s*, s:o*, s:i}", "kind", "Status", "apiVersion", "v1",
        "metadata", "status", "Failure", "message", present_text(bytes_of_buf(&message)), "reason",
        reason[0] != '\0' ? reason : NULL, "details", details, "code", code);
}

void admission_fail_internal(struct admission_chain *chain, const char *format, ...)
{
    buf_auto_t message = BUF_INIT;
    va_list arguments;
    if (chain->result.failure != NULL)
        return;
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    admission_fail(
        chain, 500, "InternalError",
        json_pack("{s:[{s:o}]}", "causes", "message", present_text(bytes_of_buf(&message))),
        "Internal error occurred: %s", buf_text(&message));
    chain->result.is_denial = false;
}

void admission_throttle(struct admission_chain *chain, const char *why)
{
    if (chain->result.failure != NULL)
        return;
    admission_fail(chain, 429, "TooManyRequests", json_pack("{s:i}", "retryAfterSeconds", 1),
                   "cannot call a webhook: %s", why);
    chain->result.is_denial = false;
}

void admission_forbid(struct admission_chain *chain, const char *why)
{
    const struct model_admission_request *request = &chain->request;
    const char *slash = strchr(request->api_version, '/');
    const char *quote = request->name[0] != '\0' ? "\"" : "";
    MEM_AUTO char *group = mem_strndup(request->api_version,
                                       slash != NULL ? (size_t)(slash - request->api_version) : 0);
    admission_fail(chain, 403, "Forbidden", status_details(group, request->resource, request->name),
                   "%s%s%s%s%s%s%s is forbidden: %s", request->resource, slash != NULL ? "." : "",
                   group, quote[0] != '\0' ? " " : "", quote, request->name, quote, why);
}

void admission_warn(struct admission_chain *chain, const char *text)
{
    json_t *warnings = chain->result.warnings;
    JSON_ARRAY_FOREACH (warning, warnings)
        if (string_equal(json_text(warning), text))
            return;
    if (text[0] != '\0' && json_array_size(warnings) < WARNINGS_MAX)
        json_array_append_new(
            warnings,
            present_text((struct bytes){(const uint8_t *)text, strnlen(text, WARNING_BYTES_MAX)}));
}

/* ---- Running the steps */

static void end_step(struct admission_chain *chain)
{
    if (chain->state != NULL && steps[chain->step]->free_state != NULL)
        steps[chain->step]->free_state(chain->state);
    chain->state = NULL;
}

void admission_cancel(struct admission_chain *chain)
{
    const struct model_admission_request *request = &chain->request;
    end_step(chain);
    json_t *const values[] = {
        request->object,       request->old_object,    request->options,
        request->user_info,    request->equivalents,   request->namespace_object,
        chain->result.failure, chain->result.warnings, chain->result.object,
        chain->strings,        chain->versions};
    for (size_t i = 0; i < ARRAY_LENGTH(values); i++)
        json_decref(values[i]);
    conversion_cancel(chain->conversion);
    work_cancel(chain->api, &chain->work);
    mem_free(chain);
}

static void run(void *state)
{
    struct admission_chain *chain = state;
    const bool is_exempt = model_admission_is_exempt(&chain->request);
    for (; !is_exempt && chain->step < STEPS_COUNT && chain->result.failure == NULL;
         chain->step++) {
        const struct admission_step *step = steps[chain->step];
        if ((step->phase & chain->phases) != 0 && !step->run(chain) &&
            chain->result.failure == NULL)
            return;
        end_step(chain);
    }
    chain->done(chain->user, &chain->result);
    admission_cancel(chain);
}

void admission_resume(struct admission_chain *chain)
{
    work_later(chain->api, &chain->work);
}

struct admission_chain *admission_start(struct api *api, unsigned phases,
                                        const struct model_admission_request *request,
                                        admission_done done, void *user)
{
    struct admission_chain *chain = MEM_NEW(struct admission_chain);
    *chain = (struct admission_chain){.api = api,
                                      .request = *request,
                                      .result = {.warnings = json_array()},
                                      .work = {.run = run, .state = chain},
                                      .phases = phases,
                                      .strings = json_array(),
                                      .versions = json_object(),
                                      .done = done,
                                      .user = user};
    struct model_admission_request *own = &chain->request;
    const char **const strings[] = {
        &own->operation,        &own->api_version, &own->resource,       &own->subresource,
        &own->kind_api_version, &own->kind,        &own->namespace_name, &own->name};
    for (size_t i = 0; i < ARRAY_LENGTH(strings); i++) {
        json_array_append_new(chain->strings, present_text(bytes_of_string(*strings[i])));
        *strings[i] = json_text(json_array_get(chain->strings, i));
    }
    own->object = json_incref(request->object);
    own->old_object = json_incref(request->old_object);
    own->options = json_incref(request->options);
    own->user_info = json_incref(request->user_info);
    own->equivalents = versions_equivalents(api, own);
    own->namespace_object = namespaces_find(api, "", own->namespace_name);
    admission_resume(chain);
    return chain;
}
