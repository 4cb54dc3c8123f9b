/* Secrets of type kubernetes.io/service-account-token. The node that receives the write adds a
 * token for the named account, for use outside the cluster. */
#include <string.h>

#include "api/host/node.h"
#include "api/token.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/stages.h"

#define ANNOTATION "kubernetes.io/service-account.name"

static const char *account_of(const json_t *secret)
{
    const json_t *annotations = field_at(secret, "metadata.annotations");
    const char *name = json_string_value(json_object_get(annotations, ANNOTATION));
    return string_or_empty(name);
}

static void put(json_t *data, const char *key, const char *text)
{
    buf_auto_t encoded = BUF_INIT;
    base64_encode(bytes_of_string(text), &encoded);
    json_object_set_new(data, key, json_string(buf_text(&encoded)));
}

/* Software creates its own token before its bindings and workloads, and nothing would renew it. */
static bool secret_token_is_early(struct api *api, const json_t *secret)
{
    const char *home = field_text(secret, "metadata.namespace");
    return !trust_is_granted(api, home) && !trust_is_from_helm(secret) &&
           trust_reaches_account(api, home, account_of(secret));
}

/* Adds the token, namespace and CA to `data`. Sends an error response and returns false on
 * failure. */
static bool create_token(struct api_request *request, const json_t *secret, const json_t *account,
                         bool confined, json_t *data)
{
    const char *namespace_name = field_text(secret, "metadata.namespace");
    const struct api_host *host = &request->api->host;
    struct buf *previous = &request->write->token;
    char creators[CREATORS_TEXT_BYTES];
    buf_auto_t token = BUF_INIT, authority = BUF_INIT;
    uint64_t now_wall_s = request->arrived_wall_ms / 1000;
    const struct token_claims claims = {.namespace_name = namespace_name,
                                        .account = account_of(secret),
                                        .account_uid = field_text(account, "metadata.uid"),
                                        .secret_name = field_text(secret, "metadata.name"),
                                        .creators =
                                            creators_format(&request->user.creators, creators),
                                        .confined = confined,
                                        .is_early = secret_token_is_early(request->api, secret),
                                        .issued_wall_s = now_wall_s,
                                        .expires_wall_s = now_wall_s + TOKEN_SECRET_TTL_S};
    if (!host->node->authority(host->context, &authority) ||
        !token_issue(request->api, &claims, buf_text(previous), &token)) {
        respond_error(request, ERROR_UNAVAILABLE, TOKEN_NO_KEY "; try again in a few seconds");
        return false;
    }
    buf_clear(previous);
    buf_append_text(previous, buf_text(&token));
    put(data, "token", buf_text(&token));
    put(data, "namespace", namespace_name);
    json_object_set_new(data, "ca.crt", json_string(buf_text(&authority)));
    return true;
}

/* Adds a new token to `data`. Sends an error response and returns false on failure. */
static bool add_token(struct api_request *request, const json_t *secret, json_t *data)
{
    const char *namespace_name = field_text(secret, "metadata.namespace");
    const char *name = account_of(secret);
    if (trust_is_from_helm(secret))
        trust_note_usage(request, namespace_name, USED_BY_TOKENS);
    else
        trust_note_token(request, namespace_name, name);
    /* A dry run needs no majority, so it must not reveal a signed token. Its account may be
     * missing, because the same manifest may create it. */
    if (request_query_text(request, "dryRun")[0] != '\0')
        return true;
    json_auto_t *account = serviceaccounts_find(request->api, namespace_name, name);
    if (account != NULL)
        return create_token(request, secret, account,
                            escalation_confines_token(request, namespace_name, name), data);
    respond_failure(request, 422, "Invalid", NULL,
                    "metadata.annotations[" ANNOTATION
                    "]: ServiceAccount \"%s\" not found in namespace %s; create it first",
                    name, namespace_name);
    return false;
}

/* Adds the token. `before` is the stored Secret if it names the same account. */
static bool complete_secret(struct api_request *request, const json_t *before, json_t *secret)
{
    if (field_text(secret, "data.token")[0] != '\0')
        return true;
    if (json_object_get(secret, "data") == NULL)
        json_object_set_new(secret, "data", json_object());
    json_t *data = json_object_get(secret, "data");
    json_object_del(data, "token");
    if (field_text(before, "data.token")[0] == '\0')
        return add_token(request, secret, data);
    json_object_update_missing(data, json_object_get(before, "data"));
    return true;
}

bool grant_reload(struct api_request *request, json_t *json, struct model_object *object)
{
    struct model_object completed;
    struct model_issues issues;
    const bool is_valid = model_load_json(json, NULL, &completed, &issues) == 0;
    if (is_valid) {
        model_object_fini(object);
        *object = completed;
    } else {
        respond_issues(request, 422, "Invalid", &issues);
    }
    model_issues_fini(&issues);
    return is_valid;
}

bool secret_grant(struct api_request *request, const struct resource_path *path,
                  struct model_object *object)
{
    const struct bytes body = model_object_body(object);
    if (!secret_is_token(body))
        return true;
    json_auto_t *secret = model_body_parse(body);
    json_auto_t *before = path->name != NULL ? object_find(request->api, path) : NULL;
    const bool has_same_account = string_equal(field_text(before, "type"), SECRET_TYPE_TOKEN) &&
                                  string_equal(account_of(before), account_of(secret));
    return account_of(secret)[0] == '\0' ||
           (complete_secret(request, has_same_account ? before : NULL, secret) &&
            grant_reload(request, secret, object));
}
