#include "src/api/strategies/certificate_requests.h"

#include <string.h>

#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/kinds.h"

/* Limits the cost of comparing conditions with each other. */
#define CONDITIONS_MAX 64

/* Returns true if `written` has a field whose value is not that in `stored`. */
static bool differs(json_t *written, const json_t *stored)
{
    JSON_OBJECT_FOREACH (key, value, written) {
        if (!json_equal(value, json_object_get(stored, key)))
            return true;
    }
    return false;
}

bool certificate_request_choose(struct api_request *request, const struct resource_path *path,
                                json_t *json)
{
    json_auto_t *current = path->name != NULL ? object_find(request->api, path) : NULL;
    json_t *spec = json_object_get(json, "spec");
    if (current != NULL) {
        if (differs(spec, json_object_get(current, "spec")))
            respond_warning(request, "spec: is immutable, and was not changed");
        json_object_set(json, "spec", json_object_get(current, "spec"));
    } else {
        json_auto_t *user = access_present_user(&request->user);
        json_object_update(spec, user);
    }
    return true;
}

/* ---- Conditions */

static bool is_decision(const char *type)
{
    return STRING_IS_ONE_OF(type, "Approved", "Denied");
}

static bool is_final(const char *type)
{
    return is_decision(type) || string_equal(type, "Failed");
}

/* Returns why a condition is invalid, or NULL. */
static const char *condition_problem(const json_t *conditions, const json_t *condition)
{
    const char *type = field_text(condition, "type"), *state = field_text(condition, "status");
    if (type[0] == '\0')
        return "each needs a type";
    if (field_find(conditions, "type", type) != condition)
        return "each type may appear only once";
    if (string_equal(state, "True"))
        return NULL;
    if (is_final(type))
        return "the status of Approved, Denied and Failed must be True";
    return STRING_IS_ONE_OF(state, "False", "Unknown")
               ? NULL
               : "the status must be True, False or Unknown";
}

static const char *conditions_problem(const json_t *before, const json_t *after)
{
    const char *problem = json_array_size(after) > CONDITIONS_MAX ? "there are too many" : NULL;
    for (size_t i = 0; i < json_array_size(after) && problem == NULL; i++)
        problem = condition_problem(after, json_array_get(after, i));
    for (size_t i = 0; i < json_array_size(before) && problem == NULL; i++) {
        const char *type = field_text(json_array_get(before, i), "type");
        if (is_final(type) && field_find(after, "type", type) == NULL)
            problem = "Approved, Denied and Failed cannot be removed";
    }
    if (problem == NULL && field_find(after, "type", "Approved") != NULL &&
        field_find(after, "type", "Denied") != NULL)
        problem = "Approved and Denied are mutually exclusive";
    return problem;
}

/* Returns the conditions of `written` as a new reference, but with the decisions of `before`. */
static json_t *with_old_decisions(const json_t *before, const json_t *written)
{
    json_t *conditions = json_array();
    JSON_ARRAY_FOREACH (condition, written) {
        const char *type = field_text(condition, "type");
        if (is_decision(type))
            condition = field_find(before, "type", type);
        if (condition != NULL)
            json_array_append_new(conditions, model_json_copy(condition));
    }
    JSON_ARRAY_FOREACH (item, before) {
        const char *type = field_text(item, "type");
        if (is_decision(type) && field_find(conditions, "type", type) == NULL)
            json_array_append_new(conditions, model_json_copy(item));
    }
    return conditions;
}

static void add_times(wall_ms_t now_wall_ms, const json_t *before, json_t *conditions)
{
    json_auto_t *now = present_time(now_wall_ms);
    JSON_ARRAY_FOREACH (condition, conditions) {
        const json_t *old = field_find(before, "type", field_text(condition, "type"));
        bool same =
            json_equal(json_object_get(old, "status"), json_object_get(condition, "status"));
        if (field_text(condition, "lastUpdateTime")[0] == '\0')
            json_object_set(condition, "lastUpdateTime", now);
        if (field_text(condition, "lastTransitionTime")[0] == '\0')
            json_object_set(condition, "lastTransitionTime",
                            same ? json_object_get(old, "lastTransitionTime") : now);
    }
}

/* ---- Approving and signing */

static const char *certificate_problem(const char *before, const char *after)
{
    buf_auto_t pem = BUF_INIT;
    if (string_equal(before, after))
        return NULL;
    if (before[0] != '\0')
        return "cannot be changed once it is set";
    base64_decode(after, &pem);
    bool valid = strstr(buf_text(&pem), "-----BEGIN CERTIFICATE-----") != NULL;
    return valid ? NULL : "must contain a PEM block of type CERTIFICATE";
}

/* Requires `verb` on the request's signer, or on all signers of its domain. */
static bool may_act_for_signer(struct api_request *request, const json_t *object, const char *verb)
{
    const char *signer = field_text(object, "spec.signerName");
    buf_auto_t any = BUF_INIT;
    buf_printf(&any, "%.*s/*", (int)strcspn(signer, "/"), signer);
    struct access_attrs attrs = {.verb = verb,
                                 .group = model_kind_certificatesigningrequest.group,
                                 .resource = "signers",
                                 .subresource = "",
                                 .namespace_name = "",
                                 .name = buf_text(&any)};
    bool may = access_may(request->api, &request->user, &attrs);
    attrs.name = signer;
    return may || access_requires(request, &attrs);
}

/* Approvers cannot change the certificate, and signers cannot change the decision. */
static void restore_other_part(bool approves, const json_t *object, json_t *status)
{
    json_t *certificate = field_at(object, "status.certificate");
    if (approves && certificate != NULL)
        json_object_set(status, "certificate", certificate);
    else if (approves)
        json_object_del(status, "certificate");
    else
        json_object_set_new(status, "conditions",
                            with_old_decisions(field_at(object, "status.conditions"),
                                               json_object_get(status, "conditions")));
    if (json_array_size(json_object_get(status, "conditions")) == 0)
        json_object_del(status, "conditions");
}

bool certificate_request_check_status(struct api_request *request, const struct resource_path *path,
                                      const json_t *object, json_t *status)
{
    bool approves = string_equal(path->subresource, "approval");
    const json_t *before = field_at(object, "status.conditions");
    restore_other_part(approves, object, status);
    json_t *after = json_object_get(status, "conditions");
    const char *of_conditions = conditions_problem(before, after);
    const char *of_certificate = certificate_problem(field_text(object, "status.certificate"),
                                                     field_text(status, "certificate"));
    if (of_conditions != NULL || of_certificate != NULL) {
        respond_failure(request, 422, "Invalid", NULL, "status.%s: %s",
                        of_conditions != NULL ? "conditions" : "certificate",
                        of_conditions != NULL ? of_conditions : of_certificate);
        return false;
    }
    add_times(request->arrived_wall_ms, before, after);
    if (approves)
        return may_act_for_signer(request, object, "approve");
    return json_equal(status, json_object_get(object, "status")) ||
           may_act_for_signer(request, object, "sign");
}
