/* The review APIs: `kubectl auth can-i`, `kubectl auth whoami`, and the TokenReview and
 * SubjectAccessReview that services use to check their own clients. */
#include <string.h>

#include "api/token.h"
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/admin/admin.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/rbac.h"
#include "src/api/custom/definitions.h"
#include "src/api/request/failures.h"
#include "src/api/write/field_managers.h"

/* Returns a new review object with the URL's API version and the given `spec`. */
static json_t *begin(struct api_request *request, const char *kind, json_t *spec)
{
    json_t *review =
        json_pack("{s:s, s:o, s:{}}", "kind", kind, "apiVersion",
                  json_sprintf("%s/%s", request->url.group, request->url.version), "metadata");
    if (request->url.namespace_name[0] != '\0')
        json_object_set_new(json_object_get(review, "metadata"), "namespace",
                            json_string(request->url.namespace_name));
    if (spec != NULL)
        json_object_set(review, "spec", spec);
    return managed_response(request, spec, review);
}

/* ---- Access reviews */

static json_t *verdict_of(struct api *api, const struct access_user *user, const json_t *spec)
{
    return json_pack("{s:b}", "allowed", (int)access_review_permits(api, user, spec));
}

/* Returns what is wrong with the field `*ret_field` of an access review, or NULL. */
static const char *problem_of(const struct api_request *request, const json_t *spec,
                              bool needs_subject, const char **ret_field)
{
    const char *namespace_name = request->url.namespace_name;
    const bool has_resource = json_is_object(json_object_get(spec, "resourceAttributes"));
    const bool has_path = json_is_object(json_object_get(spec, "nonResourceAttributes"));
    *ret_field = "spec.nonResourceAttributes";
    if (has_path && (has_resource || namespace_name[0] != '\0'))
        return "cannot be set together with resourceAttributes or in a namespace";
    *ret_field = "spec.resourceAttributes";
    if (!has_path && !has_resource)
        return "is required unless nonResourceAttributes is set";
    *ret_field = "spec.user";
    if (needs_subject && field_text(spec, "user")[0] == '\0' &&
        json_array_size(json_object_get(spec, "groups")) == 0)
        return "is required unless groups is set";
    *ret_field = "spec.resourceAttributes.namespace";
    if (namespace_name[0] != '\0' &&
        !string_equal(field_text(spec, "resourceAttributes.namespace"), namespace_name))
        return "must be the namespace of the URL";
    return NULL;
}

/* Returns the body of an access review, or sends an error response and returns NULL. */
static json_t *read_access_review(struct api_request *request, bool needs_subject)
{
    const char *field = NULL;
    json_t *document = body_document(request);
    const char *problem =
        problem_of(request, json_object_get(document, "spec"), needs_subject, &field);
    if (document == NULL || problem == NULL)
        return document;
    buf_auto_t message = BUF_INIT;
    buf_printf(&message, "%s: %s", field, problem);
    respond_status(request, 422, "Invalid",
                   json_pack("{s:s, s:[{s:s, s:s, s:s}]}", "group", request->url.group, "causes",
                             "reason", "FieldValueInvalid", "field", field, "message", problem),
                   buf_text(&message));
    json_decref(document);
    return NULL;
}

void access_review_handle(struct api_request *request)
{
    json_auto_t *document = read_access_review(request, false);
    if (document == NULL)
        return;
    json_t *spec = json_object_get(document, "spec");
    json_t *review = begin(request, "SelfSubjectAccessReview", spec);
    json_object_set_new(review, "status", verdict_of(request->api, &request->user, spec));
    respond_json(request, 201, review);
}

/* Serves SubjectAccessReview and LocalSubjectAccessReview. */
void subject_review_handle(struct api_request *request)
{
    struct access_user user;
    json_auto_t *document = read_access_review(request, true);
    if (document == NULL)
        return;
    bool local = request->url.namespace_name[0] != '\0';
    json_t *spec = json_object_get(document, "spec");
    json_t *review =
        begin(request, local ? "LocalSubjectAccessReview" : "SubjectAccessReview", spec);
    access_review_subject(request->api, spec, &user);
    json_object_set_new(review, "status", verdict_of(request->api, &user, spec));
    respond_json(request, 201, review);
}

/* ---- Rules reviews */

static json_t *verbs_of(struct api *api, const struct access_user *user,
                        const struct model_kind_info *kind, const char *namespace_name)
{
    static const char *const verbs[] = {"get",    "list",  "watch",  "create",
                                        "update", "patch", "delete", "deletecollection"};
    json_t *permitted = json_array();
    for (size_t i = 0; i < ARRAY_LENGTH(verbs); i++) {
        const struct access_attrs attrs = {.verb = verbs[i],
                                           .group = kind->group,
                                           .resource = kind->plural,
                                           .subresource = "",
                                           .namespace_name = kind->namespaced ? namespace_name : "",
                                           .name = ""};
        if ((i < 3 || kind->writable) && access_may(api, user, &attrs))
            json_array_append_new(permitted, json_string(verbs[i]));
    }
    return permitted;
}

void rules_review_handle(struct api_request *request)
{
    json_auto_t *document = body_document(request);
    if (document == NULL)
        return;
    json_t *spec = json_object_get(document, "spec");
    json_t *review = begin(request, "SelfSubjectRulesReview", NULL);
    json_object_set_new(review, "spec", json_object()); /* Kubernetes does not echo it. */
    json_t *rules = json_array();
    const struct model_kind_info *kind = NULL;
    const uint64_t work_max = rbac_index_charge(request->api, 0) + RBAC_WORK_MAX;
    for (size_t i = 0; (kind = kinds_served(request->api, i)) != NULL &&
                       rbac_index_charge(request->api, 0) <= work_max;
         i++) {
        json_auto_t *verbs =
            verbs_of(request->api, &request->user, kind, field_text(spec, "namespace"));
        if (json_array_size(verbs) > 0)
            json_array_append_new(rules,
                                  json_pack("{s:O, s:[s], s:[s]}", "verbs", verbs, "apiGroups",
                                            kind->group, "resources", kind->plural));
    }
    json_object_set_new(review, "status",
                        json_pack("{s:b, s:o, s:[{s:[s], s:[s, s, s, s]}]}", "incomplete",
                                  (int)(kind != NULL), "resourceRules", rules, "nonResourceRules",
                                  "verbs", "get", "nonResourceURLs", "/api", "/api/*", "/apis",
                                  "/apis/*"));
    respond_json(request, 201, review);
}

/* ---- Identity reviews */

void self_review_handle(struct api_request *request)
{
    json_t *review = begin(request, "SelfSubjectReview", NULL);
    field_set_time(json_object_get(review, "metadata"), "creationTimestamp",
                   api_now(request->api).wall_ms);
    json_object_set_new(review, "status",
                        json_pack("{s:o}", "userInfo", access_present_user(&request->user)));
    respond_json(request, 201, review);
}

/* Returns the first requested audience that the token has. The default audience is the API. */
static const char *audience_of(const json_t *claims, const json_t *wanted)
{
    if (json_array_size(wanted) == 0)
        return access_has_audience(claims, TOKEN_ISSUER) ? TOKEN_ISSUER : NULL;
    JSON_ARRAY_FOREACH (item, wanted) {
        const char *audience = json_string_value(item);
        if (audience != NULL && access_has_audience(claims, audience))
            return audience;
    }
    return NULL;
}

static json_t *review_token(struct api *api, const json_t *spec)
{
    const char *token = field_text(spec, "token");
    const json_t *wanted = json_object_get(spec, "audiences");
    struct access_user user;
    json_auto_t *claims = strchr(token, '.') != NULL ? access_token_claims(api, token) : NULL;
    const char *audience = audience_of(claims, wanted);
    json_t *status = NULL;
    if (claims != NULL && audience != NULL && access_user_of_claims(claims, &user)) {
        json_t *info = access_present_user(&user);
        const json_t *about = json_object_get(claims, "kubernetes.io");
        const char *pod = field_text(about, "pod.name");
        json_object_set_new(info, "uid", json_string(field_text(about, "serviceaccount.uid")));
        if (pod[0] != '\0') {
            access_add_extra(info, "authentication.kubernetes.io/pod-name", pod);
            access_add_extra(info, "authentication.kubernetes.io/pod-uid",
                             field_text(about, "pod.uid"));
        }
        status =
            json_pack("{s:b, s:o, s:[s]}", "authenticated", 1, "user", info, "audiences", audience);
    } else if (claims == NULL && json_array_size(wanted) == 0 &&
               access_find_token(api, token, &user)) {
        status = json_pack("{s:b, s:o}", "authenticated", 1, "user", access_present_user(&user));
    } else {
        status = json_pack("{s:{}, s:s}", "user", "error", "invalid bearer token");
    }
    return status;
}

void token_review_handle(struct api_request *request)
{
    json_auto_t *document = body_document(request);
    if (document == NULL)
        return;
    if (field_text(document, "spec.token")[0] == '\0') {
        respond_failure(request, 400, "BadRequest", NULL, "spec.token: is required");
        return;
    }
    json_t *spec = json_object_get(document, "spec");
    json_t *review = begin(request, "TokenReview", spec);
    json_object_set_new(review, "status", review_token(request->api, spec));
    respond_json(request, 201, review);
}
