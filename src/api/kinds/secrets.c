/* Secrets of type kubernetes.io/service-account-token. The node that receives the write adds a
 * token for the named account, for use outside the cluster. */
#include <string.h>

#include "api/host/keys.h"
#include "api/host/node.h"
#include "api/token.h"
#include "auth/authorize.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "kinds.h"
#include "model/encoding/json_field.h"

#define TYPE       "kubernetes.io/service-account-token"
#define ANNOTATION "kubernetes.io/service-account.name"
/* Token lifetime: ten years, to approximate the non-expiring tokens of Kubernetes. */
#define TTL_S (10u * 366 * 86400)

static const char *account_of(const json_t *secret)
{
    const json_t *annotations = field_at(secret, "metadata.annotations");
    const char *name = json_string_value(json_object_get(annotations, ANNOTATION));
    return name != NULL ? name : "";
}

static void put(json_t *data, const char *key, const char *text)
{
    struct buf encoded = BUF_INIT;
    base64_encode(bytes_of_string(text), &encoded);
    (void)json_object_set_new(data, key, json_string(buf_text(&encoded)));
    buf_fini(&encoded);
}

/* Adds the token, namespace and CA to `data`. Sends an error response and returns false on
 * failure. */
static bool create_token(struct api_connection *connection, const char *namespace_name,
                         const json_t *secret, const json_t *account, json_t *data)
{
    const struct api_host *host = &connection->api->host;
    struct wire_ring_key key;
    struct buf token = BUF_INIT, authority = BUF_INIT;
    uint64_t now_wall_s = connection->request.arrived_wall_ms / 1000;
    if (!escalation_allows_account(connection, namespace_name, account_of(secret)))
        return false;
    bool confined = escalation_confines_token(connection, namespace_name, account_of(secret));
    if (!host->node->authority(host->context, &authority) ||
        !host->keys->find(host->context, WIRE_KEY_PURPOSE_AUTHORITY, 0, &key)) {
        buf_fini(&authority);
        respond_failure(connection, 503, "ServiceUnavailable", NULL,
                        "the cluster has no token signing key yet; try again in a few seconds");
        return false;
    }
    token_format(&key,
                 &(struct token_claims){.namespace_name = namespace_name,
                                        .account = account_of(secret),
                                        .account_uid = field_text(account, "metadata.uid"),
                                        .secret_name = field_text(secret, "metadata.name"),
                                        .confined = confined,
                                        .issued_wall_s = now_wall_s,
                                        .expires_wall_s = now_wall_s + TTL_S},
                 &token);
    explicit_bzero(&key, sizeof(key));
    put(data, "token", buf_text(&token));
    put(data, "namespace", namespace_name);
    (void)json_object_set_new(data, "ca.crt", json_string(buf_text(&authority)));
    buf_fini(&token);
    buf_fini(&authority);
    return true;
}

/* Keeps the token from an earlier write of the same Secret. */
static bool keep_token(struct api *api, const char *namespace_name, const json_t *secret,
                       json_t *data)
{
    json_t *before =
        object_find(api, &(struct resource_path){.kind = &model_kind_secret,
                                                 .namespace_name = namespace_name,
                                                 .name = field_text(secret, "metadata.name")});
    bool same = field_text(before, "data.token")[0] != '\0' &&
                strcmp(account_of(before), account_of(secret)) == 0;
    if (same)
        (void)json_object_update_missing(data, json_object_get(before, "data"));
    json_decref(before);
    return same;
}

bool secret_choose(struct api_connection *connection, const struct resource_path *path,
                   json_t *json)
{
    struct api *api = connection->api;
    const char *namespace_name = path->namespace_name[0] != '\0'
                                     ? path->namespace_name
                                     : field_text(json, "metadata.namespace");
    json_t *data = json_object_get(json, "data");
    if (strcmp(field_text(json, "type"), TYPE) != 0 || account_of(json)[0] == '\0' ||
        field_text(json, "metadata.name")[0] == '\0' || field_text(data, "token")[0] != '\0')
        return true;
    if (!json_is_object(data)) {
        data = json_object();
        (void)json_object_set_new(json, "data", data);
    }
    if (keep_token(api, namespace_name, json, data))
        return true;
    json_t *account = serviceaccounts_find(api, namespace_name, account_of(json));
    const char *dry_run = request_query(&connection->request, "dryRun");
    bool good = account != NULL;
    if (good)
        good = create_token(connection, namespace_name, json, account, data);
    else if (dry_run != NULL && dry_run[0] != '\0')
        /* Allow a missing account in a dry run, because the same manifest may create it. */
        good = true;
    else
        respond_failure(connection, 422, "Invalid", NULL,
                        "metadata.annotations[" ANNOTATION
                        "]: ServiceAccount \"%s\" not found in namespace %s; create it first",
                        account_of(json), namespace_name);
    json_decref(account);
    return good;
}

/* ---- Checking that a token's Secret has not been recreated */

/* Maximum time between creating the token and storing its Secret. */
#define WRITE_S_MAX 60

bool secret_holds_token(struct api *api, const json_t *claims)
{
    const json_t *about = json_object_get(claims, "kubernetes.io");
    const char *name = field_text(about, "secret.name");
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    if (name[0] == '\0')
        return true;
    return model_key_set(&key, MODEL_KIND_SECRET, field_text(about, "namespace"), name) &&
           core_object(api->host.core, model_key_format(&key, text), &object) &&
           (json_int_t)(object.created_wall_ms / 1000) <=
               field_number(claims, "iat", 0) + WRITE_S_MAX;
}
