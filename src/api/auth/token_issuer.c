#include "src/api/auth/token_issuer.h"

#include <string.h>

#include "api/token.h"
#include "api/token_keys.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/kube/shoal.h"
#include "src/api/lookup/lookup.h"

#define ISSUER_SCHEME        "https://"
#define ISSUER_URL_CHARS_MAX 255
/* Limits of the clients that a node remembers. One namespace cannot hide those of the others. */
#define ISSUER_CLIENTS_MAX           2048
#define ISSUER_NAMESPACE_CLIENTS_MAX 128

struct issuer {
    uint64_t keys_hash; /* Of the authority keys, in their order. */
    size_t keys_count;
    struct token_keys *keys; /* NULL until needed. */
    bool has_changed;
    json_t *clients, *counts; /* `counts` has the number of clients of each namespace. */
    bool is_truncated;
};

/* ---- Keys */

void issuer_free(struct issuer *issuer)
{
    if (issuer == NULL)
        return;
    token_keys_free(issuer->keys);
    json_decref(issuer->clients);
    json_decref(issuer->counts);
    mem_free(issuer);
}

/* Starts afresh whenever the keys have changed, so that nothing outlives a key. */
static struct issuer *issuer_of(struct api *api, bool needs_keys)
{
    struct authority_keys authorities;
    uint64_t hash = 0;
    core_authority_keys(api->host.core, &authorities);
    for (size_t i = 0; i < authorities.count; i++)
        hash = hash64_pair(hash, authorities.keys[i].fingerprint);
    if (api->issuer == NULL || api->issuer->keys_hash != hash) {
        const bool has_changed = api->issuer != NULL;
        issuer_free(api->issuer);
        api->issuer = MEM_NEW(struct issuer);
        *api->issuer = (struct issuer){.keys_hash = hash,
                                       .keys_count = authorities.count,
                                       .has_changed = has_changed,
                                       .clients = json_object(),
                                       .counts = json_object()};
    }
    if (needs_keys && api->issuer->keys == NULL && authorities.count > 0)
        api->issuer->keys = token_keys_new(&authorities);
    explicit_bzero(&authorities, sizeof(authorities));
    return api->issuer;
}

bool issuer_follow_keys(struct api *api)
{
    struct issuer *issuer = issuer_of(api, false);
    const bool has_changed = issuer->has_changed;
    issuer->has_changed = false;
    return has_changed;
}

struct token_keys *issuer_keys(struct api *api)
{
    return issuer_of(api, true)->keys;
}

/* ---- Clients */

void issuer_note_client(struct api *api, const json_t *claims, bool is_old)
{
    struct issuer *issuer = issuer_of(api, false);
    const json_t *about = json_object_get(claims, "kubernetes.io");
    const char *namespace_name = field_text(about, "namespace");
    const char *account = field_text(about, "serviceaccount.name");
    const char *pod = field_text(about, "pod.name");
    buf_auto_t key = BUF_INIT;
    /* A pod with a new token matters too, because it may not have reloaded the CA. */
    if (issuer->keys_count < 2 || (!is_old && pod[0] == '\0'))
        return;
    buf_printf(&key, "%s/%s/%s", namespace_name, account, pod);
    if (json_object_get(issuer->clients, buf_text(&key)) == NULL) {
        const json_int_t count =
            json_integer_value(json_object_get(issuer->counts, namespace_name));
        if (count == ISSUER_NAMESPACE_CLIENTS_MAX ||
            json_object_size(issuer->clients) == ISSUER_CLIENTS_MAX) {
            issuer->is_truncated = true;
            return;
        }
        json_object_set_new(issuer->counts, namespace_name, json_integer(count + 1));
    } else if (api->credentials.is_rechecking) {
        return; /* An open watch does not show which token its client has now. */
    }
    json_object_set_new(issuer->clients, buf_text(&key),
                        json_pack("{s:s, s:s, s:s, s:b, s:I}", "namespace", namespace_name,
                                  "account", account, "pod", pod, "old", (int)is_old, "at",
                                  (json_int_t)api_now(api).wall_ms));
}

json_t *issuer_present_clients(struct api *api)
{
    const struct issuer *issuer = issuer_of(api, false);
    return json_pack("{s:b, s:O}", "truncated", (int)issuer->is_truncated, "clients",
                     issuer->clients);
}

/* ---- The URL. OpenID Connect Discovery 1.0, section 3, allows neither a query nor a fragment. */

bool issuer_url_is_valid(const char *url)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "-._~:/[]%";
    return string_has_prefix(url, ISSUER_SCHEME) && strlen(url) <= ISSUER_URL_CHARS_MAX &&
           strcspn(url + strlen(ISSUER_SCHEME), ":/") > 0 && url[strspn(url, allowed)] == '\0';
}

void issuer_append_url(struct api *api, struct buf *url)
{
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_namespace, "", ISSUER_NAMESPACE);
    const char *given = model_pairs_text(&KUBE_METADATA(object)->annotations, ISSUER_ANNOTATION);
    buf_append_text(url, issuer_url_is_valid(given) ? given : TOKEN_ISSUER);
}

/* ---- Discovery */

void issuer_configuration_handle(struct api_request *request)
{
    buf_auto_t url = BUF_INIT;
    issuer_append_url(request->api, &url);
    const char *slash = url.data[url.size_bytes - 1] == '/' ? "" : "/";
    respond_json(request, 200,
                 json_pack("{s:s, s:s++, s:[s], s:[s], s:[s]}", "issuer", buf_text(&url),
                           "jwks_uri", buf_text(&url), slash, "openid/v1/jwks",
                           "response_types_supported", "id_token", "subject_types_supported",
                           "public", "id_token_signing_alg_values_supported", "ES256"));
}

void issuer_keys_handle(struct api_request *request)
{
    const struct token_keys *keys = issuer_keys(request->api);
    buf_auto_t text = BUF_INIT;
    if (keys == NULL) {
        respond_error(request, ERROR_UNAVAILABLE, TOKEN_NO_KEY);
        return;
    }
    json_auto_t *jwks = token_keys_publish(keys);
    model_json_write(jwks, &text);
    respond(request, 200, "application/jwk-set+json", bytes_of_buf(&text));
}
