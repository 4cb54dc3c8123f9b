/* Calls the mutating webhooks one after another, and the validating ones in parallel. */
#include "src/api/admission/webhook_call_order.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/defaults.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/patch/patch.h"
#include "src/api/admission/defaults.h"
#include "src/api/admission/version_conversion.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/failures.h"

/* The validating webhooks that one request calls at a time. Each call holds a copy of the objects.
 */
#define PARALLEL_MAX 16

/* Whether a mutating webhook with `reinvocationPolicy: IfNeeded` runs in the second pass. */
enum reinvocation { REINVOKE_NO, REINVOKE_IF_CHANGED, REINVOKE_YES };

struct progress {
    json_t *webhooks;
    size_t next;
    struct review reviews[PARALLEL_MAX];
    bool has_changed, is_second_pass;
    enum reinvocation *reinvocations; /* One for each webhook. */
};

static struct progress *progress_of(struct admission_chain *chain, enum admission_phase phase)
{
    if (chain->state == NULL) {
        struct progress *progress = chain->state = MEM_NEW(struct progress);
        progress->webhooks = json_incref(webhooks_list(chain->api, phase));
        progress->reinvocations =
            MEM_NEW_ARRAY(enum reinvocation, json_array_size(progress->webhooks) + 1);
    }
    return chain->state;
}

static void progress_free(void *state)
{
    struct progress *progress = state;
    for (size_t i = 0; i < PARALLEL_MAX; i++)
        review_fini(&progress->reviews[i]);
    json_decref(progress->webhooks);
    mem_free(progress->reinvocations);
    mem_free(progress);
}

/* ---- Matching */

static const char *match_rules(const json_t *webhook, const struct model_admission_request *request)
{
    if (model_admission_skips_webhooks(request))
        return NULL;
    return model_admission_match_rules(json_object_get(webhook, "rules"),
                                       field_text(webhook, "matchPolicy"), request);
}

static bool any_rule_matches(const json_t *webhooks, const struct model_admission_request *request)
{
    JSON_ARRAY_FOREACH (webhook, webhooks)
        if (match_rules(webhook, request) != NULL)
            return true;
    return false;
}

/* Calls the next webhook in `review` if it matches. Returns false if the step must wait. */
static bool try_next(struct admission_chain *chain, enum admission_phase phase,
                     struct review *review)
{
    struct progress *progress = chain->state;
    const json_t *webhook = json_array_get(progress->webhooks, progress->next);
    const char *api_version = match_rules(webhook, &chain->request);
    json_t *object = NULL, *old_object = NULL;
    const enum model_match match = api_version != NULL
                                       ? model_admission_match_selectors(webhook, &chain->request)
                                       : MODEL_MATCH_NO;
    if (match == MODEL_MATCH_ERROR) {
        admission_fail(chain, 404, "NotFound",
                       status_details("", "namespaces", chain->request.namespace_name),
                       "namespaces \"%s\" not found", chain->request.namespace_name);
        return false;
    }
    if (match == MODEL_MATCH_YES && !admission_objects(chain, api_version, &object, &old_object))
        return false;
    progress->next++;
    *review = (struct review){
        .chain = chain, .phase = phase, .webhook = webhook, .api_version = api_version};
    if (match == MODEL_MATCH_YES && review_is_wanted(review, object, old_object))
        review_start(review, object, old_object);
    if (match == MODEL_MATCH_NO || work_has_budget(chain->api))
        return chain->result.failure == NULL;
    admission_resume(chain);
    return false;
}

/* ---- Mutating webhooks */

static void note_change(struct progress *progress)
{
    progress->has_changed = true;
    for (size_t i = 0; i < json_array_size(progress->webhooks); i++)
        if (progress->reinvocations[i] == REINVOKE_IF_CHANGED)
            progress->reinvocations[i] = REINVOKE_YES;
}

/* Returns the kind of the request's objects in `api_version`, or NULL if they have no schema. */
static const struct model_kind_info *kind_of(const struct admission_chain *chain,
                                             const char *api_version)
{
    const struct model_kind_info *kind =
        versions_find_kind(chain->api, api_version, chain->request.resource);
    return kind != NULL && kind->schema != NULL && string_equal(kind->name, chain->request.kind)
               ? kind
               : NULL;
}

/* Gives the patched `*object` its defaults, so that the next webhook sees them. */
static int decode(struct admission_chain *chain, const json_t *before, json_t **object,
                  struct error *error)
{
    const char *api_version = field_text(before, "apiVersion");
    const struct model_kind_info *kind = kind_of(chain, api_version);
    struct model_issues issues;
    if (!string_equal(field_text(*object, "apiVersion"), api_version) ||
        !string_equal(field_text(*object, "kind"), field_text(before, "kind")))
        return error_set(error, ERROR_INVALID, "apiVersion and kind cannot be changed");
    if (!json_equal(json_object_get(*object, "shoal"), json_object_get(before, "shoal")))
        body_drop_marks(*object);
    if (kind == NULL)
        return 0;
    json_t *decoded = admission_decode(chain->api, kind, *object, MODEL_UNKNOWN_DROPPED, &issues);
    const struct model_issue *issue = model_admission_undecodable(&issues);
    const int result =
        issue != NULL ? error_set(error, ERROR_INVALID, "%s: %s", issue->path, issue->message) : 0;
    model_issues_fini(&issues);
    present_implied(kind, decoded);
    json_decref(*object);
    *object = view_in_version(
        !string_equal(api_version, kind->api_version) ? kind->legacy_version : NULL, decoded);
    return result;
}

static void apply_patch(struct admission_chain *chain, const struct review *review)
{
    const char *name = field_text(review->webhook, "name");
    struct error error = ERROR_INIT;
    json_t *before = NULL, *old_object = NULL;
    /* Cannot fail here. */
    (void)admission_objects(chain, review->api_version, &before, &old_object);
    json_auto_t *after = model_json_copy(before);
    if (before == NULL) {
        admission_fail_internal(chain,
                                "admission webhook \"%s\" attempted to modify the object, which is "
                                "not supported for this operation",
                                name);
    } else if (model_patch_json(&after, review->patch, &error) < 0 ||
               decode(chain, before, &after, &error) < 0) {
        admission_fail_internal(chain, "cannot apply the patch of admission webhook \"%s\": %s",
                                name, error.message);
    } else if (!json_equal(before, after)) {
        versions_set_object(chain, json_incref(after));
        note_change(chain->state);
    }
}

/* Kubernetes first runs its built-in plugins again. They complete a sidecar, for example. */
static void begin_second_pass(struct admission_chain *chain, struct progress *progress)
{
    const struct model_admission_request *request = &chain->request;
    const struct model_kind_info *kind = kind_of(chain, request->api_version);
    progress->is_second_pass = true;
    progress->next = 0;
    if (kind == NULL || !kind->standalone || request->old_object != NULL)
        return;
    json_t *pod = admission_defaults(chain->api, kind, request->namespace_name, request->object);
    if (!json_equal(pod, request->object))
        note_change(progress);
    versions_set_object(chain, pod);
}

/* Returns false if the step must wait. */
static bool finish_pass(struct admission_chain *chain, struct progress *progress)
{
    struct review *review = &progress->reviews[0];
    while (review->call == NULL && chain->result.failure == NULL) {
        if (review->patch != NULL)
            apply_patch(chain, review);
        if (review->uid[0] != '\0' && progress->reinvocations[progress->next - 1] == REINVOKE_NO &&
            string_equal(field_text(review->webhook, "reinvocationPolicy"), "IfNeeded"))
            progress->reinvocations[progress->next - 1] = REINVOKE_IF_CHANGED;
        review_fini(review);
        if (progress->next == json_array_size(progress->webhooks) || chain->result.failure != NULL)
            return chain->result.failure == NULL;
        if (progress->is_second_pass && progress->reinvocations[progress->next] != REINVOKE_YES)
            progress->next++;
        else if (!try_next(chain, ADMISSION_MUTATE, review))
            return false;
    }
    return false;
}

static bool mutate(struct admission_chain *chain)
{
    struct progress *progress = progress_of(chain, ADMISSION_MUTATE);
    json_t *object = NULL, *old_object = NULL;
    if (!finish_pass(chain, progress))
        return false;
    if (!progress->has_changed)
        return true;
    if (!progress->is_second_pass)
        begin_second_pass(chain, progress);
    if (!finish_pass(chain, progress) ||
        !admission_objects(chain, chain->request.api_version, &object, &old_object))
        return false;
    chain->result.object = json_incref(object);
    versions_set_object(chain, json_incref(object));
    return true;
}

static bool may_mutate(struct api *api, const struct model_admission_request *request)
{
    return any_rule_matches(webhooks_list(api, ADMISSION_MUTATE), request);
}

const struct admission_step mutating_webhooks_step = {ADMISSION_MUTATE, may_mutate, mutate,
                                                      progress_free};

/* ---- Validating webhooks */

static bool validate(struct admission_chain *chain)
{
    struct progress *progress = progress_of(chain, ADMISSION_VALIDATE);
    bool waits = false;
    for (size_t i = 0; i < PARALLEL_MAX; i++) {
        struct review *review = &progress->reviews[i];
        while (review->call == NULL && progress->next < json_array_size(progress->webhooks))
            if (!try_next(chain, ADMISSION_VALIDATE, review))
                return false;
        waits = waits || review->call != NULL;
    }
    return !waits;
}

static bool may_validate(struct api *api, const struct model_admission_request *request)
{
    return any_rule_matches(webhooks_list(api, ADMISSION_VALIDATE), request);
}

const struct admission_step validating_webhooks_step = {ADMISSION_VALIDATE, may_validate, validate,
                                                        progress_free};
