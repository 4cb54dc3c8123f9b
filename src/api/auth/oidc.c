#include "src/api/auth/oidc.h"

#include <string.h>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "jwt/jwt.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "src/api/auth/oidc_claims.h"
#include "src/api/auth/oidc_users.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/rbac_index.h"
#include "src/api/auth/trust.h"
#include "src/api/calls/call.h"
#include "src/api/request/pending.h"

/* A key that the provider has withdrawn is accepted for at most this long, if the provider
 * responds. */
#define OIDC_REFRESH_MS (10 * UINT64_C(60000))
/* Anyone can cause a fetch, with a token that names an unknown key, so this pause follows it. It
 * also follows a failure. After any other fetch, a pause would only reject the tokens of a key that
 * the provider has just added. */
#define OIDC_PAUSE_MS           10000
#define OIDC_REDIRECTS_MAX      4
#define OIDC_CALL_MS            10000
#define OIDC_DOCUMENT_BYTES_MAX ((size_t)128 << 10)
/* The cost of verifying a token, in the units of RBAC_WORK_MAX: about 0.1 ms. */
#define OIDC_VERIFY_WORK (RBAC_WORK_MAX / 500)

struct oidc {
    bool is_current;   /* `settings` are those of the stored object. */
    json_t *settings;  /* NULL if the cluster has no provider. */
    json_t *endpoints; /* From the provider's metadata; NULL until it has been fetched. */
    struct jwt_keys keys;
    struct call *call;
    struct buf origin;                       /* Of that call. */
    unsigned redirects_count;                /* Of the current fetch. */
    bool is_awaited;                         /* A token has been waiting for the current fetch. */
    boot_ms_t due_boot_ms, earliest_boot_ms; /* Of the next fetch. */
    struct error error;                      /* Of the last fetch. */
};

struct oidc *oidc_new(void)
{
    return MEM_NEW(struct oidc);
}

static void oidc_reset(struct oidc *oidc)
{
    call_cancel(oidc->call);
    json_decref(oidc->settings);
    json_decref(oidc->endpoints);
    jwt_keys_fini(&oidc->keys);
    buf_fini(&oidc->origin);
    *oidc = (struct oidc){.error = ERROR_INIT};
}

void oidc_free(struct oidc *oidc)
{
    oidc_reset(oidc);
    mem_free(oidc);
}

/* ---- Settings */

void oidc_on_change(struct api *api, struct bytes key)
{
    if (!bytes_equal_string(key, OIDC_KEY))
        return;
    api->oidc->is_current = false;
    api->credentials.generation++;
}

static struct oidc *current_oidc(struct api *api)
{
    struct oidc *oidc = api->oidc;
    if (oidc->is_current)
        return oidc;
    const struct store_object *object = core_get(api->host.core, OIDC_KEY);
    json_auto_t *settings =
        object != NULL ? model_stored_parse(object->body.data, object->body.size_bytes) : NULL;
    struct oidc next = {.is_current = true};
    /* Settings that only a newer version understands may be restrictions. */
    if (settings != NULL && oidc_settings_check(settings, &next.error) == 0)
        next.settings = json_incref(settings);
    if (json_equal(field_at(next.settings, "issuerURL"), field_at(oidc->settings, "issuerURL")) &&
        string_equal(field_text(next.settings, "caBundle"),
                     field_text(oidc->settings, "caBundle"))) {
        next.keys = oidc->keys;
        next.endpoints = json_incref(oidc->endpoints);
        oidc->keys = (struct jwt_keys){.count = 0};
    }
    oidc_reset(oidc);
    *oidc = next;
    return oidc;
}

/* ---- Fetching the keys */

static void oidc_request(struct api *api, const char *url, call_done done)
{
    struct oidc *oidc = api->oidc;
    const size_t origin_bytes = oidc_origin_bytes(url);
    json_auto_t *config = json_pack("{s:s%, s:s}", "url", url, origin_bytes, "caBundle",
                                    field_text(oidc->settings, "caBundle"));
    const struct call_request request = {.server.config = config,
                                         .suffix = url + origin_bytes,
                                         .timeout_ms = OIDC_CALL_MS,
                                         .response_bytes_max = OIDC_DOCUMENT_BYTES_MAX};
    oidc->call = call_start(api, &request, done, api);
    buf_clear(&oidc->origin);
    buf_append(&oidc->origin, url, origin_bytes);
}

/* Follows a redirect to an HTTPS URL or an absolute path. Returns false for any other response. */
static bool oidc_follows(struct api *api, const struct call_result *result, call_done done)
{
    struct oidc *oidc = api->oidc;
    buf_auto_t url = BUF_INIT;
    if (result->status / 100 != 3 || result->location == NULL ||
        oidc->redirects_count == OIDC_REDIRECTS_MAX)
        return false;
    buf_printf(&url, "%s%s", result->location[0] == '/' ? buf_text(&oidc->origin) : "",
               result->location);
    if (oidc_origin_bytes(buf_text(&url)) == 0)
        return false;
    oidc->redirects_count++;
    oidc_request(api, buf_text(&url), done);
    return true;
}

/* Returns the response's JSON object as a new reference, or sets `oidc->error` and returns NULL. */
static json_t *oidc_document(struct oidc *oidc, const struct call_result *result, const char *what)
{
    json_t *document =
        result->error == NULL && result->status == 200 ? model_body_parse(result->body) : NULL;
    oidc->call = NULL;
    oidc->error = ERROR_INIT;
    if (json_is_object(document))
        return document;
    json_decref(document);
    if (result->error != NULL)
        oidc->error = *result->error;
    else
        error_set(&oidc->error, ERROR_CORRUPT,
                  "expected the provider's %s, but got status %u without that document", what,
                  result->status);
    return NULL;
}

/* After a failure, the old keys stay in use. */
static void oidc_end_fetch(struct api *api)
{
    struct oidc *oidc = api->oidc;
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    oidc->redirects_count = 0;
    if (oidc->is_awaited || oidc->error.code != ERROR_NONE)
        oidc->earliest_boot_ms = now_boot_ms + OIDC_PAUSE_MS;
    oidc->is_awaited = false;
    oidc->due_boot_ms =
        now_boot_ms + (oidc->error.code == ERROR_NONE ? OIDC_REFRESH_MS : OIDC_PAUSE_MS);
}

static void on_provider_keys(void *user, const struct call_result *result)
{
    struct api *api = user;
    struct oidc *oidc = api->oidc;
    if (oidc_follows(api, result, on_provider_keys))
        return;
    json_auto_t *document = oidc_document(oidc, result, "keys");
    if (json_is_array(json_object_get(document, "keys"))) {
        json_auto_t *before = jwt_keys_publish(&oidc->keys);
        jwt_keys_fini(&oidc->keys); /* The provider may have withdrawn all of them. */
        (void)jwt_keys_parse(document, &oidc->keys, &oidc->error);
        json_auto_t *after = jwt_keys_publish(&oidc->keys);
        api->credentials.generation += !json_equal(before, after);
    } else if (document != NULL) {
        error_set(&oidc->error, ERROR_CORRUPT, "the provider's jwks_uri has no list of keys");
    }
    oidc_end_fetch(api);
}

/* Returns NULL unless the metadata has an HTTPS URL under this name. */
static const char *oidc_endpoint(const json_t *metadata, const char *name)
{
    const char *url = field_text(metadata, name);
    return oidc_origin_bytes(url) > 0 ? url : NULL;
}

static void on_provider_metadata(void *user, const struct call_result *result)
{
    struct api *api = user;
    struct oidc *oidc = api->oidc;
    if (oidc_follows(api, result, on_provider_metadata))
        return;
    json_auto_t *metadata = oidc_document(oidc, result, "metadata");
    if (metadata != NULL &&
        !json_equal(field_at(metadata, "issuer"), field_at(oidc->settings, "issuerURL")))
        error_set(&oidc->error, ERROR_INVALID, "the provider's issuer URL is \"%.200s\"",
                  field_text(metadata, "issuer"));
    else if (metadata != NULL && oidc_endpoint(metadata, "jwks_uri") == NULL)
        error_set(&oidc->error, ERROR_INVALID, "the provider's jwks_uri is not an HTTPS URL");
    if (oidc->error.code != ERROR_NONE) {
        oidc_end_fetch(api);
        return;
    }
    json_decref(oidc->endpoints);
    oidc->endpoints = json_pack("{s:s*, s:s*}", "authorizationEndpoint",
                                oidc_endpoint(metadata, "authorization_endpoint"), "tokenEndpoint",
                                oidc_endpoint(metadata, "token_endpoint"));
    oidc_request(api, field_text(metadata, "jwks_uri"), on_provider_keys);
}

/* Starts a fetch unless one is running or the time `from_boot_ms` has not come. */
static void oidc_fetch(struct api *api, boot_ms_t from_boot_ms)
{
    const char *issuer = field_text(api->oidc->settings, "issuerURL");
    buf_auto_t url = BUF_INIT;
    if (issuer[0] == '\0' || api->oidc->call != NULL || api_now(api).boot_ms < from_boot_ms)
        return;
    buf_printf(&url, "%s%s.well-known/openid-configuration", issuer,
               issuer[strlen(issuer) - 1] == '/' ? "" : "/");
    oidc_request(api, buf_text(&url), on_provider_metadata);
}

boot_ms_t oidc_deadline(const struct api *api)
{
    const struct oidc *oidc = api->oidc;
    if (!oidc->is_current && core_get(api->host.core, OIDC_KEY) != NULL)
        return 0;
    return oidc->settings != NULL && oidc->call == NULL ? oidc->due_boot_ms : BOOT_MS_NEVER;
}

void oidc_tick(struct api *api)
{
    oidc_fetch(api, current_oidc(api)->due_boot_ms);
}

/* ---- Tokens */

static int oidc_accept(struct api *api, const json_t *claims, struct access_user *ret_user,
                       struct error *error)
{
    struct access_user user;
    if (oidc_claims_user(api->oidc->settings, claims, api_now(api).wall_ms, &user, error) < 0)
        return -1;
    const struct oidc_user record = oidc_user_find(api, user.name);
    if (record.revoked_wall_ms != 0 && oidc_claims_predate(claims, record.revoked_wall_ms))
        return error_set(error, ERROR_DENIED, "the token has been revoked");
    creators_add(&user.creators, record.id);
    *ret_user = user;
    return 0;
}

bool oidc_find_user(struct api *api, const char *token, struct access_user *ret_user,
                    struct error *error)
{
    struct oidc *oidc = current_oidc(api);
    const char *issuer = field_text(oidc->settings, "issuerURL");
    json_auto_t *claims = NULL;
    if (oidc->settings == NULL)
        return false;
    (void)rbac_index_charge(api, OIDC_VERIFY_WORK);
    const enum jwt_verdict verdict = jwt_verify(&oidc->keys, token, &claims);
    if (verdict == JWT_VALID)
        return string_equal(field_text(claims, "iss"), issuer) &&
               oidc_accept(api, claims, ret_user, error) == 0;
    if (!jwt_mentions_issuer(token, issuer))
        return false;
    if (verdict == JWT_MALFORMED) {
        error_set(error, ERROR_DENIED, "the token must be signed with RS256 or ES256");
        return false;
    }
    oidc_fetch(api, oidc->earliest_boot_ms);
    oidc->is_awaited = oidc->call != NULL;
    if (oidc->error.code != ERROR_NONE)
        error_set(error, ERROR_DENIED, "this node cannot fetch the identity provider's keys");
    else if (oidc->call != NULL)
        error_set(error, ERROR_UNAVAILABLE, "this node is fetching the identity provider's keys");
    else
        error_set(error, ERROR_DENIED, "no key of the identity provider has signed the token");
    return false;
}

void oidc_complete_name(struct api *api, const char *given, struct buf *name)
{
    const json_t *settings = current_oidc(api)->settings;
    if (settings != NULL)
        oidc_claims_complete_name(settings, given, name);
}

bool oidc_is_failing(struct api *api)
{
    return current_oidc(api)->error.code != ERROR_NONE;
}

void oidc_token_origin(struct api *api, struct buf *origin)
{
    const char *url = field_text(current_oidc(api)->endpoints, "tokenEndpoint");
    buf_append(origin, url, oidc_origin_bytes(url));
}

/* ---- Handlers */

void oidc_get(struct api_request *request)
{
    const struct oidc *oidc = current_oidc(request->api);
    const char *scopes = field_text(oidc->settings, "scopes");
    json_t *provider = json_pack("{s:s}", "kind", "IdentityProvider");
    if (oidc->endpoints != NULL) {
        json_t *login =
            json_pack("{s:O, s:o}", "clientID", field_at(oidc->settings, "clientID"), "scope",
                      json_sprintf("openid%s%s", scopes[0] != '\0' ? " " : "", scopes));
        json_object_update(login, oidc->endpoints);
        json_object_set_new(provider, "login", login);
    }
    if (access_is_owner(&request->user))
        json_object_update_new(
            provider,
            json_pack("{s:O*, s:b, s:I, s:o}", "settings", oidc->settings, "fetching",
                      oidc->settings != NULL && (oidc->call != NULL || oidc->due_boot_ms == 0),
                      "keys", (json_int_t)oidc->keys.count, "error",
                      json_string(oidc->error.message)));
    respond_json(request, 200, provider);
}

void oidc_put(struct api_request *request)
{
    buf_auto_t body = BUF_INIT;
    struct error error = ERROR_INIT;
    json_auto_t *settings = model_body_parse(bytes_of_buf(&request->body));
    if (request->body.size_bytes > OIDC_DOCUMENT_BYTES_MAX)
        error_set(&error, ERROR_INVALID, "the settings exceed %zu KiB",
                  OIDC_DOCUMENT_BYTES_MAX >> 10);
    if (error.code != ERROR_NONE || oidc_settings_check(settings, &error) < 0) {
        respond_with_error(request, &error);
        return;
    }
    model_json_write(settings, &body);
    if (!trust_allows_provider(request, bytes_of_buf(&body)))
        return;
    if (trust_is_pending(request)) {
        trust_store(request);
        return;
    }
    request->api->oidc->is_current = false; /* Fetches again even if nothing changes. */
    pending_submit(request,
                   &(struct core_request){.verb = CORE_APPLY,
                                          .key = OIDC_KEY,
                                          .body = bytes_of_buf(&body),
                                          .ack = CORE_ACK_SHOWN},
                   oidc_get);
}

void oidc_delete(struct api_request *request)
{
    if (core_get(request->api->host.core, OIDC_KEY) != NULL)
        pending_submit(
            request,
            &(struct core_request){.verb = CORE_DELETE, .key = OIDC_KEY, .ack = CORE_ACK_SHOWN},
            oidc_get);
    else
        respond_failure(request, 404, "NotFound", NULL, "the cluster has no identity provider");
}
