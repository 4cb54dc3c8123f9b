/* The "default" ServiceAccount, and the tokens of ServiceAccounts (`kubectl create token`). */
#include <string.h>

#include "api/token.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/admission/admit.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/kinds.h"
#include "src/api/majority/access_confirmation.h"
#include "src/api/subresources/subresources.h"
#include "src/api/write/field_managers.h"

#define TTL_S_MAX (366 * 24 * 3600)

/* ---- TokenRequest */

/* Returns the name of the pod to bind the token to, NULL if there is none, or "" if it is
 * invalid. */
static const char *pod_of(const json_t *spec)
{
    const json_t *reference = json_object_get(spec, "boundObjectRef");
    if (!json_is_object(reference))
        return NULL;
    return string_equal(field_text(reference, "kind"), "Pod") ? field_text(reference, "name") : "";
}

/* Validates the TokenRequest. Sends an error response and returns false if it is invalid. */
static bool is_valid_request(struct api_request *request, const json_t *spec, int64_t ttl_s)
{
    const json_t *audiences = json_object_get(spec, "audiences");
    const char *pod = pod_of(spec), *problem = NULL;
    JSON_ARRAY_FOREACH (audience, audiences)
        if (!json_is_string(audience))
            problem = "spec.audiences: must be a list of strings";
    if (ttl_s < TOKEN_MIN_S || ttl_s > TTL_S_MAX)
        problem = "spec.expirationSeconds: must be between 600 seconds and 366 days";
    else if (pod != NULL && pod[0] == '\0')
        problem = "spec.boundObjectRef: must name a Pod";
    if (problem != NULL)
        respond_failure(request, 422, "Invalid", NULL, "%s", problem);
    return problem == NULL;
}

/* Fills in the UID of the bound pod, if any. Sends an error response and returns false on
 * failure. */
static bool bind_pod(struct api_request *request, const struct resource_path *path, json_t *spec)
{
    const char *name = pod_of(spec), *uid = field_text(spec, "boundObjectRef.uid");
    if (name == NULL)
        return true;
    json_auto_t *pod = pods_find(request->api, path->namespace_name, name);
    const char *own = field_text(pod, "metadata.uid");
    bool same = pod != NULL && (uid[0] == '\0' || string_equal(uid, own));
    if (same)
        json_object_set_new(json_object_get(spec, "boundObjectRef"), "uid", json_string(own));
    else if (pod == NULL)
        respond_not_found(request, &model_kind_pod, name);
    else
        respond_failure(request, 409, "Conflict", NULL,
                        "spec.boundObjectRef.uid: pod \"%s\" has UID %s", name, own);
    return same;
}

/* Builds the response. Its spec has the defaults, and its metadata identifies the account. */
static json_t *present_request(const struct token_claims *claims, json_t *requested,
                               const char *token)
{
    json_t *spec = json_is_object(requested) ? json_copy(requested) : json_object();
    if (claims->audiences == NULL)
        json_object_set_new(spec, "audiences", json_pack("[s]", TOKEN_ISSUER));
    json_object_set_new(spec, "expirationSeconds",
                        json_integer((json_int_t)(claims->expires_wall_s - claims->issued_wall_s)));
    return json_pack("{s:s, s:s, s:{s:s, s:s, s:s, s:o}, s:o, s:{s:s, s:o}}", "kind",
                     "TokenRequest", "apiVersion", "authentication.k8s.io/v1", "metadata", "name",
                     claims->account, "namespace", claims->namespace_name, "uid",
                     claims->account_uid, "creationTimestamp",
                     present_time(claims->issued_wall_s * 1000), "spec", spec, "status", "token",
                     token, "expirationTimestamp", present_time(claims->expires_wall_s * 1000));
}

static void issue_token(struct api_request *request, const struct resource_path *path,
                        json_t *account, json_t *document)
{
    const struct api_host *host = &request->api->host;
    char creators[CREATORS_TEXT_BYTES];
    buf_auto_t token = BUF_INIT;
    json_t *spec = json_object_get(document, "spec");
    json_t *audiences = json_object_get(spec, "audiences");
    int64_t ttl_s = field_number(spec, "expirationSeconds", 3600);
    wall_ms_t now_wall_ms = host->now(host->context).wall_ms;
    if (!is_valid_request(request, spec, ttl_s) || !bind_pod(request, path, spec))
        return;
    const bool is_trusted = trust_is_granted(request->api, path->namespace_name);
    const struct token_claims claims = {
        .namespace_name = path->namespace_name,
        .account = path->name,
        .account_uid = field_text(account, "metadata.uid"),
        .pod_name = pod_of(spec),
        .pod_uid = field_text(spec, "boundObjectRef.uid"),
        .creators = creators_format(&request->user.creators, creators),
        .audiences = json_array_size(audiences) > 0 ? audiences : NULL,
        .confined = escalation_confines_token(request, path->namespace_name, path->name),
        .is_early = !is_trusted,
        .issued_wall_s = now_wall_ms / 1000,
        .expires_wall_s = now_wall_ms / 1000 + (uint64_t)ttl_s,
    };
    if (!token_issue(request->api, &claims, "", &token)) {
        respond_error(request, ERROR_UNAVAILABLE, TOKEN_NO_KEY "; try again in a few seconds");
        return;
    }
    if (is_trusted)
        respond_warning(request, "the namespace is trusted with the nodes: a token that can write "
                                 "in it gives root access to them; see `shoal access list`");
    access_log(request, "token", path->name);
    json_t *response = present_request(&claims, spec, buf_text(&token));
    respond_json(request, 201, managed_response(request, spec, response));
}

/* `current` is the account, and `body` is the TokenRequest. */
static bool read_token_request(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    if (!write_keep(&write->current,
                    serviceaccounts_find(write->api, path->namespace_name, path->name))) {
        respond_not_found(request, path->kind, path->name);
        return false;
    }
    if (!write_keep(&write->body, body_document(request)))
        return false;
    admit_complete(request, write->body);
    json_object_set_new(write->body, "status", json_pack("{s:s}", "token", ""));
    (void)managed_response(request, json_object_get(write->body, "spec"), write->body);
    if (field_at(write->body, "metadata.name") != NULL)
        json_object_set(json_object_get(write->body, "metadata"), "name",
                        field_at(write->current, "metadata.name"));
    return true;
}

static bool mutate_token_request(struct write *write)
{
    return admit_objects(write, ADMISSION_MUTATE, &write->body, NULL);
}

/* As in Kubernetes, a TokenRequest gets the identity of its account between the two phases. */
static bool grant_token_request(struct write *write)
{
    json_object_update_new(json_object_get(write->body, "metadata"),
                           json_pack("{s:O*, s:O*, s:o}", "name",
                                     field_at(write->current, "metadata.name"), "uid",
                                     field_at(write->current, "metadata.uid"), "creationTimestamp",
                                     present_time(write->request->arrived_wall_ms)));
    if (!admit_objects(write, ADMISSION_VALIDATE, &write->body, NULL) || !confirm_writer(write))
        return false;
    trust_note_token(write->request, write->path.namespace_name, write->path.name);
    if (!confirm_trust(write))
        return false;
    issue_token(write->request, &write->path, write->current, write->body);
    return true;
}

void serviceaccounts_token_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, read_token_request},
        {WRITE_MUTATING, mutate_token_request},
        {WRITE_REVIEWING, grant_token_request},
        WRITE_STAGES_END,
    };
    write_start(request, stages);
}
