/* The review APIs: `kubectl auth can-i`, `kubectl auth whoami`, and the TokenReview and
 * SubjectAccessReview that services use to check their own clients. */
#include <string.h>

#include "api/token.h"
#include "authorize.h"
#include "base/ascii.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "rbac.h"
#include "request/failures.h"
#include "server/route.h"
#include "write/managers.h"

/* The `extra` field of a UserInfo that names the only namespace in which a token is valid. */
#define EXTRA_CONFINED "shoal.dev/confined-to"

/* Returns a new review object with the URL's API version and the given `spec`. */
static json_t *begin(struct api_request *request, const char *kind, json_t *spec)
{
    json_t *review =
        json_pack("{s:s, s:o, s:{}}", "kind", kind, "apiVersion",
                  json_sprintf("%s/%s", request->url.group, request->url.version), "metadata");
    if (request->url.namespace_name[0] != '\0')
        (void)json_object_set_new(json_object_get(review, "metadata"), "namespace",
                                  json_string(request->url.namespace_name));
    if (spec != NULL)
        (void)json_object_set(review, "spec", spec);
    return managed_response(request, spec, review);
}

static const struct model_kind_info *kind_of(const char *group, const char *plural)
{
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (strcmp(info->group, group) == 0 && strcmp(info->plural, plural) == 0)
            return info;
    }
    return NULL;
}

/* ---- Access reviews */

static bool is_allowed(struct api *api, const struct access_user *user, const json_t *spec)
{
    const json_t *resource = json_object_get(spec, "resourceAttributes");
    const json_t *other = json_object_get(spec, "nonResourceAttributes");
    struct access_attrs attrs = {.verb = field_text(resource, "verb"),
                                 .group = field_text(resource, "group"),
                                 .resource = field_text(resource, "resource"),
                                 .subresource = field_text(resource, "subresource"),
                                 .namespace_name = field_text(resource, "namespace"),
                                 .name = field_text(resource, "name")};
    const struct model_kind_info *kind = kind_of(attrs.group, attrs.resource);
    const struct subresource *subresource =
        kind != NULL ? subresource_find(kind, attrs.subresource) : NULL;
    if (subresource != NULL && subresource->rule == RULE_RESOURCE_CREATE)
        attrs.verb = "create";
    if (!json_is_object(resource)) {
        attrs.verb = field_text(other, "verb");
        attrs.path = field_text(other, "path");
        attrs.rule = route_rule_of(attrs.verb, attrs.path);
        /* kubectl sends a namespace even for cluster-scoped kinds; ignore it. */
    } else if (kind != NULL && !kind->namespaced) {
        attrs.namespace_name = kind->defines_namespace ? attrs.name : "";
    }
    return access_may(api, user, &attrs);
}

static json_t *verdict_of(struct api *api, const struct access_user *user, const json_t *spec)
{
    return json_pack("{s:b}", "allowed", (int)is_allowed(api, user, spec));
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
        strcmp(field_text(spec, "resourceAttributes.namespace"), namespace_name) != 0)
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
    struct buf message = BUF_INIT;
    buf_printf(&message, "%s: %s", field, problem);
    respond_status(request, 422, "Invalid",
                   json_pack("{s:s, s:[{s:s, s:s, s:s}]}", "group", request->url.group, "causes",
                             "reason", "FieldValueInvalid", "field", field, "message", problem),
                   buf_text(&message));
    buf_fini(&message);
    json_decref(document);
    return NULL;
}

void access_review_handle(struct api_request *request)
{
    json_t *document = read_access_review(request, false);
    if (document == NULL)
        return;
    json_t *spec = json_object_get(document, "spec");
    json_t *review = begin(request, "SelfSubjectAccessReview", spec);
    (void)json_object_set_new(review, "status", verdict_of(request->api, &request->user, spec));
    json_decref(document);
    respond_json(request, 201, review);
}

/* Finds the user that a TokenReview has reported. */
static void find_subject(struct api *api, const json_t *spec, struct access_user *ret_user)
{
    const char *confined_to = json_string_value(
        json_array_get(json_object_get(json_object_get(spec, "extra"), EXTRA_CONFINED), 0));
    if (confined_to == NULL) {
        access_find_name(api, field_text(spec, "user"), ret_user);
        return;
    }
    *ret_user = (struct access_user){.role = ACCESS_NONE};
    (void)strncat(ret_user->name, field_text(spec, "user"), sizeof(ret_user->name) - 1);
    (void)strncat(ret_user->namespace_name, confined_to, sizeof(ret_user->namespace_name) - 1);
    access_promote(api, ret_user);
}

bool access_review_allows(struct api *api, const json_t *spec)
{
    struct access_user user;
    find_subject(api, spec, &user);
    return is_allowed(api, &user, spec);
}

/* Serves SubjectAccessReview and LocalSubjectAccessReview. */
void subject_review_handle(struct api_request *request)
{
    struct access_user user;
    json_t *document = read_access_review(request, true);
    if (document == NULL)
        return;
    bool local = request->url.namespace_name[0] != '\0';
    json_t *spec = json_object_get(document, "spec");
    json_t *review =
        begin(request, local ? "LocalSubjectAccessReview" : "SubjectAccessReview", spec);
    find_subject(request->api, spec, &user);
    (void)json_object_set_new(review, "status", verdict_of(request->api, &user, spec));
    json_decref(document);
    respond_json(request, 201, review);
}

/* ---- Rules reviews */

static json_t *verbs_of(struct api *api, const struct access_user *user,
                        const struct model_kind_info *kind, const char *namespace_name)
{
    static const char *const verbs[] = {"get",    "list",  "watch",  "create",
                                        "update", "patch", "delete", "deletecollection"};
    json_t *permitted = json_array();
    for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
        const struct access_attrs attrs = {.verb = verbs[i],
                                           .group = kind->group,
                                           .resource = kind->plural,
                                           .subresource = "",
                                           .namespace_name = kind->namespaced ? namespace_name : "",
                                           .name = ""};
        if ((i < 3 || kind->writable) && access_may(api, user, &attrs))
            (void)json_array_append_new(permitted, json_string(verbs[i]));
    }
    return permitted;
}

void rules_review_handle(struct api_request *request)
{
    json_t *document = body_document(request);
    if (document == NULL)
        return;
    json_t *spec = json_object_get(document, "spec");
    json_t *review = begin(request, "SelfSubjectRulesReview", NULL);
    (void)json_object_set_new(review, "spec", json_object()); /* Kubernetes does not echo it. */
    json_t *rules = json_array();
    const struct model_kind_info *kind = NULL;
    const uint64_t work_max = rbac_index_charge(request->api, 0) + RBAC_WORK_MAX;
    for (size_t i = 0; (kind = kinds_served(request->api, i)) != NULL &&
                       rbac_index_charge(request->api, 0) <= work_max;
         i++) {
        json_t *verbs = verbs_of(request->api, &request->user, kind, field_text(spec, "namespace"));
        if (json_array_size(verbs) > 0)
            (void)json_array_append_new(rules, json_pack("{s:O, s:[s], s:[s]}", "verbs", verbs,
                                                         "apiGroups", kind->group, "resources",
                                                         kind->plural));
        json_decref(verbs);
    }
    (void)json_object_set_new(review, "status",
                              json_pack("{s:b, s:o, s:[{s:[s], s:[s, s, s, s]}]}", "incomplete",
                                        (int)(kind != NULL), "resourceRules", rules,
                                        "nonResourceRules", "verbs", "get", "nonResourceURLs",
                                        "/api", "/api/*", "/apis", "/apis/*"));
    json_decref(document);
    respond_json(request, 201, review);
}

/* ---- Identity reviews */

static void add_extra(json_t *info, const char *name, const char *value)
{
    if (json_object_get(info, "extra") == NULL)
        (void)json_object_set_new(info, "extra", json_object());
    (void)json_object_set_new(json_object_get(info, "extra"), name, json_pack("[s]", value));
}

json_t *access_present_user(const struct access_user *user)
{
    json_t *groups = json_array();
    struct buf name = BUF_INIT;
    bool is_account = string_has_prefix(user->name, TOKEN_ACCOUNT);
    if (is_account) {
        const char *owner = user->name + strlen(TOKEN_ACCOUNT);
        (void)json_array_append_new(groups, json_string("system:serviceaccounts"));
        (void)json_array_append_new(
            groups, json_sprintf("system:serviceaccounts:%.*s", (int)strcspn(owner, ":"), owner));
    }
    (void)json_array_append_new(groups, json_string("system:authenticated"));
    access_public_name(user, &name);
    json_t *info = json_pack("{s:s, s:o}", "username", buf_text(&name), "groups", groups);
    if (is_account && user->namespace_name[0] != '\0')
        add_extra(info, EXTRA_CONFINED, user->namespace_name);
    buf_fini(&name);
    return info;
}

void self_review_handle(struct api_request *request)
{
    json_t *review = begin(request, "SelfSubjectReview", NULL);
    const struct api_host *host = &request->api->host;
    field_set_time(json_object_get(review, "metadata"), "creationTimestamp",
                   host->now(host->context).wall_ms);
    (void)json_object_set_new(review, "status",
                              json_pack("{s:o}", "userInfo", access_present_user(&request->user)));
    respond_json(request, 201, review);
}

/* Returns the first requested audience that the token has. The default audience is the API. */
static const char *audience_of(const json_t *claims, const json_t *wanted)
{
    if (json_array_size(wanted) == 0)
        return access_has_audience(claims, TOKEN_ISSUER) ? TOKEN_ISSUER : NULL;
    for (size_t i = 0; i < json_array_size(wanted); i++) {
        const char *audience = json_string_value(json_array_get(wanted, i));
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
    json_t *claims = strchr(token, '.') != NULL ? access_token_claims(api, token) : NULL;
    const char *audience = audience_of(claims, wanted);
    json_t *status = NULL;
    if (claims != NULL && audience != NULL && access_user_of_claims(claims, &user)) {
        json_t *info = access_present_user(&user);
        const json_t *about = json_object_get(claims, "kubernetes.io");
        const char *pod = field_text(about, "pod.name");
        (void)json_object_set_new(info, "uid",
                                  json_string(field_text(about, "serviceaccount.uid")));
        if (pod[0] != '\0') {
            add_extra(info, "authentication.kubernetes.io/pod-name", pod);
            add_extra(info, "authentication.kubernetes.io/pod-uid", field_text(about, "pod.uid"));
        }
        status =
            json_pack("{s:b, s:o, s:[s]}", "authenticated", 1, "user", info, "audiences", audience);
    } else if (claims == NULL && json_array_size(wanted) == 0 &&
               access_find_token(api, token, &user)) {
        status = json_pack("{s:b, s:o}", "authenticated", 1, "user", access_present_user(&user));
    } else {
        status = json_pack("{s:{}, s:s}", "user", "error", "invalid bearer token");
    }
    json_decref(claims);
    return status;
}

void token_review_handle(struct api_request *request)
{
    json_t *document = body_document(request);
    if (document == NULL)
        return;
    if (field_text(document, "spec.token")[0] == '\0') {
        json_decref(document);
        respond_failure(request, 400, "BadRequest", NULL, "spec.token: is required");
        return;
    }
    json_t *spec = json_object_get(document, "spec");
    json_t *review = begin(request, "TokenReview", spec);
    (void)json_object_set_new(review, "status", review_token(request->api, spec));
    json_decref(document);
    respond_json(request, 201, review);
}
