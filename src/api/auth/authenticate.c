/* Authenticates requests. Each node verifies tokens locally: credentials are replicated objects
 * (ACCESS_PREFIX) with token hashes, and service account tokens are signed (api/token.h). Root on
 * this node is a cluster administrator (an "owner"). A tunnel from a
 * peer carries one request, which names its user or is anonymous. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/token.h"
#include "api/token_keys.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/validation/name.h"
#include "seal/digest.h"
#include "shoal/quarantine.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/bearer.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/oidc_users.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/sessions.h"
#include "src/api/auth/token_creators.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/routes.h"

/* ---- The credential table */

/* What `struct access_user` needs for the token of a credential, in a fraction of its size. */
struct token_owner {
    char name[ACCESS_NAME_CHARS_MAX + 1], namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    enum access_role role;
    uint8_t hash[ACCESS_HASH_BYTES];
    wall_ms_t ends_wall_ms;
    struct access_creators creators;
};

static void user_of_owner(const struct token_owner *owner, struct access_user *ret_user)
{
    *ret_user = (struct access_user){
        .role = owner->role, .ends_wall_ms = owner->ends_wall_ms, .creators = owner->creators};
    memcpy(ret_user->name, owner->name, sizeof(owner->name));
    memcpy(ret_user->namespace_name, owner->namespace_name, sizeof(owner->namespace_name));
    memcpy(ret_user->hash, owner->hash, sizeof(owner->hash));
}

static bool read_hash(const char *text, uint8_t hash[static ACCESS_HASH_BYTES])
{
    if (text == NULL || strlen(text) != 2 * ACCESS_HASH_BYTES)
        return false;
    for (size_t i = 0; i < ACCESS_HASH_BYTES; i++) {
        const char digits[3] = {text[2 * i], text[2 * i + 1], '\0'};
        char *end = NULL;
        hash[i] = (uint8_t)strtoul(digits, &end, 16);
        if (end != digits + 2)
            return false;
    }
    return true;
}

/* Adds one user entry for each token of the credential. */
static void add_users(struct api *api, const struct store_object *object,
                      struct credentials *credentials)
{
    struct token_owner user = {.role = ACCESS_NOBODY};
    const char *name = object->key + strlen(ACCESS_PREFIX);
    const char *role = "", *namespace_name = "";
    const json_t *tokens = NULL;
    json_auto_t *json =
        json_loadb((const char *)object->body.data, object->body.size_bytes, 0, NULL);
    bool good = json != NULL &&
                json_unpack(json, "{s:s, s:s, s:o}", "role", &role, "namespace", &namespace_name,
                            "tokens", &tokens) == 0 &&
                access_role_find(role, &user.role) && strlen(name) <= ACCESS_NAME_CHARS_MAX &&
                strlen(namespace_name) <= MODEL_NAMESPACE_CHARS_MAX &&
                credential_has_namespace(api, json);
    const struct access_creators ids = credential_ids(name, json);
    for (size_t i = 0; i < ids.count && good; i++)
        keyset_set(&credentials->ids, ids.ids[i], true);
    if (good) {
        memcpy(user.name, name, strlen(name) + 1);
        memcpy(user.namespace_name, namespace_name, strlen(namespace_name) + 1);
    }
    JSON_ARRAY_FOREACH (token, good ? tokens : NULL) {
        json_int_t ends_wall_ms = json_integer_value(json_object_get(token, "ends"));
        user.ends_wall_ms = ends_wall_ms > 0 ? (wall_ms_t)ends_wall_ms : 0;
        if (user.ends_wall_ms == 0 ||
            !read_hash(json_text(json_object_get(token, "hash")), user.hash))
            continue;
        user.creators = creators_parse(field_text(token, "creators"));
        creators_add(&user.creators, ids.ids[0]);
        MEM_GROW(credentials->users, credentials->count, credentials->capacity);
        credentials->users[credentials->count++] = user;
    }
}

static int compare(const void *a, const void *b)
{
    return memcmp(((const struct token_owner *)a)->hash, ((const struct token_owner *)b)->hash,
                  ACCESS_HASH_BYTES);
}

static const struct credentials *load_credentials(struct api *api)
{
    struct credentials *credentials = &api->credentials;
    if (!credentials->known) {
        credentials->count = 0;
        keyset_fini(&credentials->ids);
        CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX)
            add_users(api, object, credentials);
        oidc_users_add_ids(api, &credentials->ids);
        if (credentials->count > 0)
            ARRAY_SORT(credentials->users, credentials->count, compare);
        credentials->known = true;
    }
    return credentials;
}

bool access_creators_exist(struct api *api, const struct access_creators *creators)
{
    for (size_t i = 0; i < creators->count; i++)
        if (!keyset_has(&load_credentials(api)->ids, creators->ids[i]) &&
            !oidc_user_is_unrevoked(api, creators->ids[i]))
            return false;
    return true;
}

bool access_has_dependents(struct api *api, const struct access_creators *ids)
{
    const struct credentials *credentials = load_credentials(api);
    const wall_ms_t now_wall_ms = api_now(api).wall_ms;
    for (size_t i = 0; i < credentials->count; i++)
        if (creators_overlap(&credentials->users[i].creators, ids) &&
            credentials->users[i].ends_wall_ms > now_wall_ms)
            return true;
    return false;
}

/* Finds the user whose unexpired token has this hash. Returns false if there is none. */
static bool find_hash(struct api *api, const uint8_t hash[static ACCESS_HASH_BYTES],
                      struct access_user *user)
{
    const struct credentials *credentials = load_credentials(api);
    struct token_owner wanted = {.role = ACCESS_NOBODY};
    memcpy(wanted.hash, hash, ACCESS_HASH_BYTES);
    const struct token_owner *found = credentials->count == 0
                                          ? NULL
                                          : bsearch(&wanted, credentials->users, credentials->count,
                                                    sizeof(credentials->users[0]), compare);
    if (found == NULL || found->ends_wall_ms <= api_now(api).wall_ms ||
        !access_creators_exist(api, &found->creators))
        return false;
    user_of_owner(found, user);
    return true;
}

void credential_table_fini(struct credentials *credentials)
{
    mem_free(credentials->users);
    keyset_fini(&credentials->ids);
    *credentials = (struct credentials){.count = 0};
}

void credentials_on_change(struct api *api, struct bytes key)
{
    static const char accounts[] = "serviceaccounts/";
    const bool is_credential =
        bytes_have_prefix(key, ACCESS_PREFIX) || bytes_have_prefix(key, OIDC_USER_PREFIX);
    const bool is_namespace = bytes_have_prefix(key, "namespaces/");
    bool is_account =
        key.size_bytes > strlen(accounts) && memcmp(key.data, accounts, strlen(accounts)) == 0;
    if (is_credential || is_namespace)
        api->credentials.known = false;
    oidc_on_change(api, key);
    const bool changes_rights = rbac_index_note(api, key) || is_credential || is_account;
    trust_on_change(api, key);
    api->credentials.changes_count += changes_rights;
    if (changes_rights || is_namespace || bytes_have_prefix(key, SESSION_PREFIX))
        api->credentials.generation++;
    uint64_t hash = hash64(key.data, key.size_bytes, 0);
    const struct api_request *at = NULL;
    LIST_FOREACH (at, &api->requests, link)
        if (at->state < REQUEST_RESPONDED && at->user.bound_hash == hash)
            api->credentials.generation++;
}

void credentials_on_step(struct api *api)
{
    if (!core_is_in_safe_mode(api->host.core))
        rbac_index_refresh(api); /* So that no request has to catch up with many changes. */
    if (issuer_follow_keys(api))
        api->credentials.generation++;
}

/* ---- Service accounts */

/* Returns false if the token's account has been deleted or recreated. A finalizer does not delay
 * that, because the token's holder may have added it. The UID of the implicit "default" account
 * follows from that of its namespace. A pod's token is bound to the pod instead. */
static bool has_current_account(struct api *api, const json_t *about)
{
    const struct resource_path path = {&model_kind_serviceaccount, field_text(about, "namespace"),
                                       field_text(about, "serviceaccount.name"), NULL};
    const char *uid = field_text(about, "serviceaccount.uid");
    char text[MODEL_UID_TEXT_BYTES];
    const struct store_object *object =
        lookup_get(api->host.core, path.kind, path.namespace_name, path.name);
    if (object != NULL)
        return string_equal(model_uid_format(object->uid, text), uid) &&
               !model_deletion_of(object->body).marked;
    if (!implicit_exists(api, &path))
        return false;
    if (field_text(about, "pod.uid")[0] != '\0')
        return true;
    json_auto_t *metadata = implicit_metadata(api, &path);
    return string_equal(field_text(metadata, "uid"), uid);
}

static struct access_creators token_creators(const json_t *claims)
{
    return creators_parse(json_text(json_object_get(claims, TOKEN_CREATORS)));
}

static bool is_current(struct api *api, const json_t *claims)
{
    const struct access_creators creators = token_creators(claims);
    return has_current_account(api, json_object_get(claims, "kubernetes.io")) &&
           access_creators_exist(api, &creators);
}

/* Returns false if the token is bound to a pod that no longer exists. */
static bool has_pod(struct api *api, const json_t *about)
{
    const char *name = field_text(about, "pod.name");
    return name[0] == '\0' ||
           pods_exists(api, field_text(about, "namespace"), name, field_text(about, "pod.uid"));
}

static uint64_t bound_hash_of(const json_t *about)
{
    const char *pod = field_text(about, "pod.name");
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_set(&key, pod[0] != '\0' ? MODEL_KIND_POD : MODEL_KIND_SECRET,
                       field_text(about, "namespace"),
                       pod[0] != '\0' ? pod : field_text(about, "secret.name")))
        return 0;
    model_key_format(&key, text);
    return hash64_string(text, 0);
}

/* The label trusts everyone who came earlier. */
static bool predates_trust(struct api *api, const json_t *claims, struct error *error)
{
    const json_t *about = json_object_get(claims, "kubernetes.io");
    const char *home = field_text(about, "namespace");
    if (!json_is_true(json_object_get(claims, TOKEN_EARLY)) || trust_of(api, home).has_label ||
        !trust_is_granted(api, home) ||
        !trust_reaches_account(api, home, field_text(about, "serviceaccount.name")))
        return false;
    error_set(error, ERROR_DENIED,
              "the token is older than the privileges of namespace %s; request a new one", home);
    return true;
}

static json_t *verify_account_token(struct api *api, const char *token, struct error *error)
{
    struct token_keys *keys = issuer_keys(api);
    bool is_old = false;
    json_int_t now_wall_s = (json_int_t)(api_now(api).wall_ms / 1000);
    json_t *claims = keys != NULL ? token_open(keys, token, &is_old) : NULL;
    const json_t *about = json_object_get(claims, "kubernetes.io");
    if (claims != NULL && field_number(claims, "exp", 0) > now_wall_s && is_current(api, claims) &&
        has_pod(api, about) && secret_holds_token(api, claims, token) &&
        !predates_trust(api, claims, error)) {
        issuer_note_client(api, claims, is_old);
        return claims;
    }
    json_decref(claims);
    return NULL;
}

json_t *access_token_claims(struct api *api, const char *token)
{
    return verify_account_token(api, token, &ERROR_INIT);
}

bool access_has_audience(const json_t *claims, const char *audience)
{
    JSON_ARRAY_FOREACH (item, json_object_get(claims, "aud"))
        if (string_equal(json_text(item), audience))
            return true;
    return false;
}

/* Someone who requests a token before its namespace is trusted may bind it to any pod. */
bool access_user_of_claims(const json_t *claims, struct access_user *ret_user)
{
    const char *subject = field_text(claims, "sub");
    const json_t *about = json_object_get(claims, "kubernetes.io");
    if (strlen(subject) >= sizeof(ret_user->name))
        return false;
    *ret_user =
        (struct access_user){.role = ACCESS_NONE,
                             .holds_token = field_text(about, "pod.name")[0] == '\0' ||
                                            json_is_true(json_object_get(claims, TOKEN_EARLY)),
                             .bound_hash = bound_hash_of(about),
                             .ends_wall_ms = (wall_ms_t)field_number(claims, "exp", 0) * 1000};
    ret_user->creators = token_creators(claims);
    memcpy(ret_user->name, subject, strlen(subject) + 1);
    if (json_is_true(json_object_get(claims, TOKEN_CONFINED)))
        TEXT_COPY(ret_user->namespace_name, field_text(about, "namespace"));
    return true;
}

/* Authenticates a service account token. Clocks differ, so it may already have expired on other
 * nodes. */
static bool find_account(struct api *api, const char *token, struct access_user *user,
                         struct error *error)
{
    json_auto_t *claims = verify_account_token(api, token, error);
    return access_has_audience(claims, TOKEN_ISSUER) && access_user_of_claims(claims, user);
}

/* ---- Authentication */

static void set_owner(struct access_user *user, const char *name)
{
    *user = (struct access_user){.role = ACCESS_ADMIN};
    memcpy(user->name, name, strlen(name) + 1);
}

/* Parses a user such as "view default alice". The namespace "*" means all. Returns false if
 * invalid. */
static bool parse_user(const char *text, struct access_user *user)
{
    char role[8], namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    int begin = 0;
    *user = (struct access_user){.role = ACCESS_NOBODY};
    if (sscanf(text, "%7s %63s %n", role, namespace_name, &begin) != 2 || begin == 0 ||
        strlen(text + begin) >= sizeof(user->name) || !access_role_find(role, &user->role))
        return false;
    memcpy(user->name, text + begin, strlen(text + begin) + 1);
    if (!string_equal(namespace_name, "*"))
        memcpy(user->namespace_name, namespace_name, strlen(namespace_name) + 1);
    return true;
}

static bool find_token_user(struct api *api, const char *token, struct access_user *user,
                            struct error *error)
{
    uint8_t hash[SEAL_DIGEST_BYTES];
    static_assert(SEAL_DIGEST_BYTES == ACCESS_HASH_BYTES, "token hashes must be digests");
    if (strchr(token, '.') != NULL)
        return find_account(api, token, user, error) ||
               (error->code == ERROR_NONE && oidc_find_user(api, token, user, error));
    seal_digest(bytes_of_string(token), hash);
    return find_hash(api, hash, user);
}

bool access_find_token(struct api *api, const char *token, struct access_user *user)
{
    return find_token_user(api, token, user, &ERROR_INIT);
}

void access_public_name(const struct access_user *user, struct buf *text)
{
    if (user->namespace_name[0] != '\0' && !string_has_prefix(user->name, TOKEN_ACCOUNT))
        buf_printf(text, "shoal:namespace:%s:", user->namespace_name);
    buf_append_text(text, user->name);
}

static uint64_t last_creator(const struct access_creators *creators)
{
    return creators->ids[creators->count - 1];
}

void access_alias(uint64_t creator_id, struct buf *name)
{
    buf_printf(name, ACCESS_PROVIDER_GROUP ":%016" PRIx64, creator_id);
}

void access_person(struct api *api, const struct access_user *user, struct buf *name)
{
    if (user->creators.count == 0 || !string_has_prefix(user->name, TOKEN_ACCOUNT)) {
        buf_append_text(name, user->name);
        return;
    }
    const struct credentials *credentials = load_credentials(api);
    for (size_t i = 0; i < credentials->count; i++) {
        if (last_creator(&credentials->users[i].creators) == last_creator(&user->creators)) {
            buf_append_text(name, credentials->users[i].name);
            return;
        }
    }
    access_alias(last_creator(&user->creators), name);
}

static bool has_name(const struct access_user *user, const char *name)
{
    buf_auto_t public_name = BUF_INIT;
    access_public_name(user, &public_name);
    return string_equal(user->name, name) || string_equal(buf_text(&public_name), name);
}

void access_find_name(struct api *api, const char *name, struct access_user *user)
{
    const char *colon = strrchr(name, ':'); /* A credential's own name has none. */
    struct credentials tokens = {.count = 0};
    const struct store_object *object = NULL;
    char key[sizeof(ACCESS_PREFIX) + ACCESS_NAME_CHARS_MAX];
    *user = (struct access_user){.role = ACCESS_NONE};
    strncat(user->name, name, sizeof(user->name) - 1);
    if (!string_has_prefix(name, TOKEN_ACCOUNT) &&
        (size_t)snprintf(key, sizeof(key), ACCESS_PREFIX "%s", colon != NULL ? colon + 1 : name) <
            sizeof(key) &&
        (object = core_get(api->host.core, key)) != NULL)
        add_users(api, object, &tokens);
    struct access_user credential;
    if (tokens.count > 0)
        user_of_owner(&tokens.users[0], &credential);
    if (tokens.count > 0 && has_name(&credential, name))
        *user = credential;
    credential_table_fini(&tokens);
    access_promote(api, user);
}

void access_promote(struct api *api, struct access_user *user)
{
    static const struct access_attrs everything = {.verb = "*",
                                                   .group = "*",
                                                   .resource = "*",
                                                   .subresource = "",
                                                   .namespace_name = "",
                                                   .name = ""};
    if (!access_is_owner(user) && rbac_permits(api, user, &everything)) {
        user->role = ACCESS_ADMIN;
        user->namespace_name[0] = '\0';
    }
}

static void authenticate_bearer(struct api_request *request)
{
    buf_auto_t token = BUF_INIT;
    access_read_token(request, &token);
    if (string_has_prefix(buf_text(&token), SESSION_TOKEN_PREFIX))
        (void)session_find_user(request->api, request, buf_text(&token), &request->user);
    else if (token.size_bytes > 0)
        (void)find_token_user(request->api, buf_text(&token), &request->user,
                              &request->token_error);
    if (request->user.role != ACCESS_NOBODY)
        request_finish_query(request);
}

/* Implements `kubectl --as`. `access_allows` rejects users who may not impersonate. */
static void impersonate(struct api_request *request)
{
    struct access_user *user = &request->user;
    const char *group = buf_text(&request->as_group);
    request->impersonating = access_is_owner(user) && request->as_user.size_bytes > 0 &&
                             (group[0] == '\0' || string_has_prefix(group, "system:"));
    if (!request->impersonating)
        return;
    access_find_name(request->api, buf_text(&request->as_user), user);
    /* The request still ends with the caller's token. */
    user->ends_wall_ms = request->caller.ends_wall_ms;
    user->bound_hash = request->caller.bound_hash;
    user->creators = request->caller.creators;
    if (string_equal(group, "system:masters"))
        user->role = ACCESS_ADMIN;
}

/* Implements ?asEditorOf=NAMESPACE, which lowers a cluster-wide role to that of a tenant. A client
 * can then apply a manifest that any editor of the namespace could have written. */
static void lower_to_editor(const struct api_request *request, struct access_user *user)
{
    const char *namespace_name = request_query(request, "asEditorOf");
    if (namespace_name == NULL || user->role < ACCESS_EDIT || user->namespace_name[0] != '\0')
        return;
    if (!model_is_namespace_name(namespace_name)) {
        *user = (struct access_user){.role = ACCESS_NOBODY};
        return;
    }
    user->role = ACCESS_EDIT;
    TEXT_COPY(user->namespace_name, namespace_name);
}

static void parse_groups(const char *text, struct access_user *user)
{
    while (*(text += strspn(text, ",")) != '\0') {
        buf_auto_t group = BUF_INIT;
        const size_t length = strcspn(text, ",");
        (void)percent_unescape(&group, (struct bytes){(const uint8_t *)text, length}, false);
        (void)access_add_group(user, buf_text(&group));
        text += length;
    }
}

/* Authenticates a forwarded request as the user that the peer names. The tunnel closes after this
 * request, so later input cannot name another user. */
static void authenticate_peer(struct api_request *request)
{
    request->keep_alive = false;
    if (request->on_behalf.size_bytes == 0)
        request->user = (struct access_user){.name = "system:anonymous", .is_node = true};
    else if (parse_user(buf_text(&request->on_behalf), &request->user))
        parse_groups(buf_text(&request->peer_groups), &request->user);
    request->user.creators = creators_parse(buf_text(&request->creators));
}

void access_authenticate(struct api_request *request)
{
    struct access_user *user = &request->user;
    *user = (struct access_user){.role = ACCESS_NOBODY};
    request->impersonating = false;
    request->token_error = ERROR_INIT;
    request->credentials_generation = request->api->credentials.generation;
    if (request->client.needs_auth)
        authenticate_bearer(request);
    else if (request->client.from_peer)
        authenticate_peer(request);
    else if (request->client.local)
        set_owner(user, "root");
    access_promote(request->api, user);
    request->caller = *user;
    if (request->as_user.size_bytes > 0 || request->as_group.size_bytes > 0)
        impersonate(request);
    lower_to_editor(request, user);
}
