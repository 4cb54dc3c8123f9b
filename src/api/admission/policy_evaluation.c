/* Evaluates each binding that matches a request, once for each of its parameters. The step yields
 * to the event loop between evaluations. */
#include "src/api/admission/policy_evaluation.h"

#include <string.h>

#include "base/array.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/policy.h"
#include "model/encoding/json_field.h"
#include "src/api/custom/custom.h"

struct progress {
    json_t *bindings; /* As they were when the step began. */
    size_t index;
    /* The parameters of the current binding. */
    struct list_cursor cursor;
    size_t params_count;
    bool is_listed;
    json_t *param;                 /* Found and not yet evaluated, or NULL. */
    struct conversion *conversion; /* Of `param`, or NULL. */
    /* The first denial. Later bindings still run, for their warnings and audit records. */
    struct buf denial;
    int code;
    const char *reason;
};

static void progress_free(void *state)
{
    struct progress *progress = state;
    conversion_cancel(progress->conversion);
    json_decref(progress->param);
    json_decref(progress->bindings);
    buf_fini(&progress->denial);
    mem_free(progress);
}

/* Returns the API version in which the policy sees the request, or NULL. */
static const char *match_rules(const json_t *binding, const struct model_admission_request *request)
{
    const char *api_version =
        model_policy_match_rules(field_at(binding, "policy.matchConstraints"), request);
    return api_version != NULL &&
                   model_policy_match_rules(field_at(binding, "spec.matchResources"), request)
               ? api_version
               : NULL;
}

static bool may_apply(struct api *api, const struct model_admission_request *request)
{
    const json_t *bindings = policies_bindings(api);
    JSON_ARRAY_FOREACH (binding, bindings)
        if (match_rules(binding, request) != NULL)
            return true;
    return false;
}

/* ---- Outcomes */

static void deny(struct progress *progress, const json_t *binding, const char *reason,
                 bool names_binding, const char *prefix, const char *message)
{
    static const struct {
        const char *reason;
        int code;
    } codes[] = {{"Forbidden", 403}, {"RequestEntityTooLarge", 413}, {"Invalid", 422}};
    size_t i = 0;
    if (progress->code != 0)
        return;
    while (i + 1 < ARRAY_LENGTH(codes) && !string_equal(codes[i].reason, reason))
        i++;
    progress->code = codes[i].code;
    progress->reason = codes[i].reason;
    buf_printf(&progress->denial, "ValidatingAdmissionPolicy '%s'",
               field_text(binding, "spec.policyName"));
    if (names_binding)
        buf_printf(&progress->denial, " with binding '%s'", field_text(binding, "name"));
    buf_printf(&progress->denial, " denied request: %s%s", prefix, message);
}

/* An error in the configuration denies the request whatever the binding's actions are. */
static void misconfigured(struct progress *progress, const json_t *binding, bool is_policy,
                          const char *message)
{
    if (!string_equal(field_text(binding, "policy.failurePolicy"), "Ignore"))
        deny(progress, binding, "", !is_policy,
             is_policy ? "failed to configure policy: " : "failed to configure binding: ", message);
}

static void warn(struct admission_chain *chain, const json_t *binding, const char *message)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "Validation failed for ValidatingAdmissionPolicy '%s' with binding '%s': %s",
               field_text(binding, "spec.policyName"), field_text(binding, "name"), message);
    admission_warn(chain, buf_text(&text));
}

/* Records a policy's failures and audit annotations. The record is a line of JSON in the agent's
 * log, because admission can run without an API request to annotate. */
static void audit(const struct admission_chain *chain, const json_t *binding, json_t *failures,
                  json_t *annotations)
{
    const struct model_admission_request *request = &chain->request;
    if (json_array_size(failures) + json_object_size(annotations) == 0)
        return;
    json_auto_t *record = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:b, s:O*, s:O}", "policy",
        field_text(binding, "spec.policyName"), "binding", field_text(binding, "name"), "user",
        field_text(request->user_info, "username"), "operation", request->operation, "resource",
        request->resource, "namespace", request->namespace_name, "name", request->name, "dryRun",
        request->dry_run, "failures", failures, "annotations", annotations);
    MEM_AUTO char *json = json_dump_text(record, JSON_COMPACT);
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "audit %s", json);
    chain->api->host.log(chain->api->host.context, buf_text(&line));
}

static void evaluate(struct admission_chain *chain, const json_t *binding,
                     const struct model_policy_input *input)
{
    const json_t *spec = json_object_get(binding, "spec");
    const struct model_policy_result result = model_policy_evaluate(input);
    JSON_ARRAY_FOREACH (failure, result.failures) {
        if (field_true(failure, "denies") || model_binding_has_action(spec, "Deny"))
            deny(chain->state, binding, field_text(failure, "reason"), true, "",
                 field_text(failure, "message"));
        else if (model_binding_has_action(spec, "Warn"))
            warn(chain, binding, field_text(failure, "message"));
    }
    audit(chain, binding, model_binding_has_action(spec, "Audit") ? result.failures : NULL,
          result.annotations);
    json_decref(result.annotations);
    json_decref(result.failures);
}

/* ---- Parameters */

struct search {
    struct api *api;
    const json_t *selector;
    json_t *found;
    bool has_begun;
};

/* Pauses after the first match, or when the slice is over. */
static bool take_param(void *context, json_t *item)
{
    struct search *search = context;
    const bool pauses =
        search->found != NULL || (search->has_begun && !work_has_budget(search->api));
    search->has_begun = true;
    if (!pauses && item != NULL &&
        model_label_selector_matches(search->selector, field_at(item, "metadata.labels")))
        search->found = item;
    else
        json_decref(item);
    return !pauses;
}

/* Returns what is wrong with the reference, or NULL. */
static const char *locate_params(const struct admission_chain *chain, const json_t *ref,
                                 struct resource_path *path)
{
    const char *given = field_text(ref, "namespace"), *name = field_text(ref, "name");
    path->name = name[0] != '\0' ? name : NULL;
    path->namespace_name =
        given[0] != '\0' || !path->kind->namespaced ? given : chain->request.namespace_name;
    if (path->kind->namespaced && path->namespace_name[0] == '\0')
        return "cannot use namespaced paramRef in policy binding that matches cluster-scoped "
               "resources";
    if (!path->kind->namespaced && given[0] != '\0')
        return "paramRef.namespace must not be provided for a cluster-scoped `paramKind`";
    return path->kind->unreplicated ? "Leases and Events cannot be parameters" : NULL;
}

static void find_next_param(struct admission_chain *chain, const json_t *binding,
                            const struct model_kind_info *kind)
{
    struct progress *progress = chain->state;
    const json_t *ref = field_at(binding, "spec.paramRef");
    struct search search = {chain->api, json_object_get(ref, "selector"), NULL, false};
    struct resource_path path = {.kind = kind};
    const char *problem = locate_params(chain, ref, &path);
    progress->is_listed =
        problem != NULL || list_each(chain->api, &path, &progress->cursor, take_param, &search);
    progress->param = search.found;
    progress->params_count += search.found != NULL;
    /* A selector does not show whether it has found all parameters. */
    if (problem == NULL && progress->is_listed &&
        (progress->params_count == 0 || path.name == NULL) && admission_fails_closed(chain))
        deny(progress, binding, "", true, "failed to configure binding: ",
             "a damaged state file may have lost its params; ask an administrator to run `shoal "
             "status`");
    else if (problem == NULL && progress->is_listed && progress->params_count == 0 &&
             !string_equal(field_text(ref, "parameterNotFoundAction"), "Allow"))
        problem = "no params found for policy binding with `Deny` parameterNotFoundAction";
    if (problem != NULL)
        misconfigured(progress, binding, false, problem);
}

static void on_param_converted(void *user, json_t *objects, const char *failure)
{
    struct admission_chain *chain = user;
    struct progress *progress = chain->state;
    const bool is_throttled = conversion_is_throttled(progress->conversion);
    progress->conversion = NULL;
    json_decref(progress->param);
    progress->param = json_incref(json_array_get(objects, 0));
    if (is_throttled)
        admission_throttle(chain, failure);
    else if (objects == NULL)
        misconfigured(progress, json_array_get(progress->bindings, progress->index), false,
                      failure);
    admission_resume(chain);
}

/* Evaluates the binding for its next parameter, unless that has to be converted first. Returns true
 * if there are no more. */
static bool evaluate_next_param(struct admission_chain *chain, const json_t *binding,
                                const struct model_kind_info *kind,
                                struct model_policy_input *input)
{
    struct progress *progress = chain->state;
    if (progress->param == NULL && !progress->is_listed)
        find_next_param(chain, binding, kind);
    if (conversion_is_needed(kind, progress->param)) {
        json_auto_t *objects = json_pack("[O]", progress->param);
        progress->conversion = conversion_start(chain->api, chain->request.tenant, kind, objects,
                                                on_param_converted, chain);
        return false;
    }
    json_auto_t *param = custom_in_version(chain->api, kind, progress->param);
    progress->param = NULL;
    input->params = param;
    if (param != NULL)
        evaluate(chain, binding, input);
    return progress->is_listed;
}

/* ---- The step */

/* Returns false if the binding does not apply, or cannot. */
static bool selects(const struct admission_chain *chain, const json_t *binding)
{
    static const char *const paths[] = {"policy.matchConstraints", "spec.matchResources"};
    for (size_t i = 0; i < 2; i++) {
        const enum model_match match =
            model_admission_match_selectors(field_at(binding, paths[i]), &chain->request);
        if (match == MODEL_MATCH_ERROR)
            misconfigured(chain->state, binding, i == 0, "the namespace does not exist");
        if (match != MODEL_MATCH_YES)
            return false;
    }
    return true;
}

/* Returns true if the binding is complete. */
static bool advance(struct admission_chain *chain, const json_t *binding, const char *api_version,
                    const json_t *object, const json_t *old_object)
{
    const struct model_admission_request *request = &chain->request;
    const json_t *param_kind = field_at(binding, "policy.paramKind");
    const struct model_kind_info *kind =
        param_kind != NULL ? policies_param_kind(chain->api, param_kind) : NULL;
    const struct cel_authorizer authorizer = {admission_authorize, chain};
    json_auto_t *described = model_admission_describe(request, api_version);
    struct model_policy_input input = {
        .spec = json_object_get(binding, "policy"),
        .request = described,
        .object = object,
        .old_object = old_object,
        .namespace_object = !string_equal(request->kind, model_kind_namespace.name) ||
                                    !string_equal(api_version, "v1")
                                ? request->namespace_object
                                : NULL,
        .authorizer = &authorizer};
    bool is_complete = true;
    if (param_kind != NULL && kind == NULL) {
        json_auto_t *message =
            json_sprintf("failed to find resource referenced by paramKind: '%s, Kind=%s'",
                         field_text(param_kind, "apiVersion"), field_text(param_kind, "kind"));
        misconfigured(chain->state, binding, true, json_text(message));
    } else if (kind != NULL && field_at(binding, "spec.paramRef") != NULL) {
        is_complete = evaluate_next_param(chain, binding, kind, &input);
    } else {
        evaluate(chain, binding, &input);
    }
    return is_complete;
}

static void next_binding(struct progress *progress)
{
    progress->index++;
    progress->cursor = (struct list_cursor){.part = 0};
    progress->params_count = 0;
    progress->is_listed = false;
    json_decref(progress->param);
    progress->param = NULL;
}

static void finish(struct admission_chain *chain, const struct progress *progress)
{
    admission_forbid(chain, buf_text(&progress->denial));
    json_t *failure = chain->result.failure;
    json_object_set_new(failure, "code", json_integer(progress->code));
    json_object_set_new(failure, "reason", json_string(progress->reason));
    json_object_set_new(json_object_get(failure, "details"), "causes",
                        json_pack("[{s:s}]", "message", buf_text(&progress->denial)));
}

static bool run(struct admission_chain *chain)
{
    struct progress *progress = chain->state;
    if (progress == NULL) {
        chain->state = progress = MEM_NEW(struct progress);
        progress->bindings = json_incref(policies_bindings(chain->api));
    }
    while (progress->index < json_array_size(progress->bindings)) {
        const json_t *binding = json_array_get(progress->bindings, progress->index);
        const char *api_version = match_rules(binding, &chain->request);
        const bool applies = api_version != NULL && selects(chain, binding);
        json_t *object = NULL, *old_object = NULL;
        if (applies && !admission_objects(chain, api_version, &object, &old_object))
            return false;
        if (!applies || advance(chain, binding, api_version, object, old_object))
            next_binding(progress);
        if (progress->conversion != NULL)
            return false;
        if (!work_has_budget(chain->api)) {
            admission_resume(chain);
            return false;
        }
    }
    if (progress->code != 0)
        finish(chain, progress);
    return true;
}

const struct admission_step policies_step = {ADMISSION_VALIDATE, may_apply, run, progress_free};
