/* /shoal/v1/access: lists, creates and revokes credentials. Each token is returned only once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/host/node.h"
#include "base/array.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/share.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/validation/name.h"
#include "seal/digest.h"
#include "src/api/admin/admin.h"
#include "src/api/admin/restore_entries.h"
#include "src/api/audit/record.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/oidc_users.h"
#include "src/api/auth/token_creators.h"
#include "src/api/auth/trust.h"
#include "src/api/floating/floating.h"
#include "src/api/request/pending.h"

#define TOKEN_BYTES   32
#define TTL_S_DEFAULT (30 * 24 * 3600)
#define TTL_S_MAX     (366 * 24 * 3600)
/* Maximum tokens per credential. Each file written by `shoal kubeconfig` has its own token. */
#define TOKENS_MAX 64
/* When a credential is created, a few credentials that expired more than this long ago are
 * deleted. */
#define EXPIRED_MS_MAX   (7 * UINT64_C(86400000))
#define EXPIRED_AT_ONCE  8
#define ACCESS_KEY_BYTES (sizeof(ACCESS_PREFIX) + ACCESS_NAME_CHARS_MAX)
/* The credential that `shoal kubeconfig` uses by default. */
#define KUBECONFIG_NAME "admin"
/* How long a new token is withheld for a node that does not respond. */
#define ACK_MS 2000

static void set_key(const char *name, char key[static ACCESS_KEY_BYTES])
{
    snprintf(key, ACCESS_KEY_BYTES, "%s%s", ACCESS_PREFIX, name);
}

static json_t *load(const struct store_object *object)
{
    return model_stored_parse(object->body.data, object->body.size_bytes);
}

/* Returns a new reference to the credential, or NULL if it does not exist. */
static json_t *find(struct api *api, const char *name)
{
    char key[ACCESS_KEY_BYTES];
    if (strlen(name) > ACCESS_NAME_CHARS_MAX)
        return NULL;
    set_key(name, key);
    const struct store_object *object = core_get(api->host.core, key);
    return object != NULL ? load(object) : NULL;
}

wall_ms_t credentials_expiry(const json_t *credential)
{
    json_int_t last = 0;
    JSON_ARRAY_FOREACH (token, json_object_get(credential, "tokens")) {
        json_int_t ends = json_integer_value(json_object_get(token, "ends"));
        last = ends > last ? ends : last;
    }
    return (wall_ms_t)last;
}

bool credentials_may_manage(const struct access_user *user, const char *namespace_name)
{
    return user->role == ACCESS_ADMIN &&
           (user->namespace_name[0] == '\0' || string_equal(user->namespace_name, namespace_name));
}

static const char *text_of(const json_t *json, const char *name)
{
    const char *text = json_string_value(json_object_get(json, name));
    return string_or_empty(text);
}

/* ---- Reading */

/* Returns a copy of the credential without the tokens that have lost a creator or their namespace,
 * or that would with the revocation of `revoked`, which may be NULL. */
static json_t *without_revoked(struct api *api, json_t *credential,
                               const struct access_creators *revoked)
{
    json_t *copy = json_copy(credential), *tokens = json_array();
    const bool has_namespace = credential_has_namespace(api, credential);
    JSON_ARRAY_FOREACH (token, has_namespace ? json_object_get(credential, "tokens") : NULL) {
        const struct access_creators creators = creators_parse(field_text(token, "creators"));
        if (access_creators_exist(api, &creators) &&
            (revoked == NULL || !creators_overlap(&creators, revoked)))
            json_array_append(tokens, token);
    }
    json_object_set_new(copy, "tokens", tokens);
    return copy;
}

static json_t *present(struct api *api, const char *name, json_t *stored)
{
    json_auto_t *credential = without_revoked(api, stored, NULL);
    return json_pack(
        "{s:s, s:s, s:s, s:s, s:i, s:o, s:b}", "name", name, "role", text_of(credential, "role"),
        "namespace", text_of(credential, "namespace"), "by", text_of(credential, "by"), "tokens",
        (int)json_array_size(json_object_get(credential, "tokens")), "expires",
        present_time(credentials_expiry(
            json_array_size(field_at(credential, "tokens")) > 0 ? credential : stored)),
        "expired", (int)(credentials_expiry(credential) <= api_now(api).wall_ms));
}

void credentials_list(struct api_request *request)
{
    struct api *api = request->api;
    json_t *items = json_array();
    CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX) {
        json_auto_t *credential = load(object);
        if (credential != NULL &&
            credentials_may_manage(&request->user, text_of(credential, "namespace")))
            json_array_append_new(
                items, present(request->api, object->key + strlen(ACCESS_PREFIX), credential));
    }
    respond_json(request, 200,
                 json_pack("{s:s, s:o, s:o*}", "kind", "CredentialList", "items", items, "trusted",
                           access_is_owner(&request->user) ? trusted_list(api, items) : NULL));
}

/* ---- Writing */

/* Writes the credential and responds with `response`, of which it takes ownership. The client may
 * send a new token to any node at once, and a node checks only its own copy. */
static void submit(struct api_request *request, enum core_verb verb, const char *name,
                   const json_t *credential, json_t *response)
{
    char key[ACCESS_KEY_BYTES];
    char *text =
        credential != NULL ? json_dump_text(credential, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    struct core_request core_request = {.verb = verb, .key = key};
    if (text != NULL) {
        core_request.body = bytes_of_string(text);
        core_request.ack = CORE_ACK_SHOWN;
        core_request.ack_timeout_ms = ACK_MS;
    }
    set_key(name, key);
    pending_submit_json(request, &core_request, response);
    free(text);
}

static void remove_expired_tokens(json_t *tokens, wall_ms_t now_wall_ms)
{
    for (size_t i = json_array_size(tokens); i > 0; i--)
        if (field_number(json_array_get(tokens, i - 1), "ends", 0) <= (json_int_t)now_wall_ms)
            json_array_remove(tokens, i - 1);
}

/* Adds a new token and removes the expired ones. */
static void add_token(struct api *api, const struct access_creators *creators, json_t *credential,
                      char ret_token[static 2 * TOKEN_BYTES + 1])
{
    char creators_text[CREATORS_TEXT_BYTES];
    uint8_t secret[TOKEN_BYTES], hash[SEAL_DIGEST_BYTES];
    char hash_text[2 * SEAL_DIGEST_BYTES + 1];
    json_t *tokens = json_object_get(credential, "tokens");
    wall_ms_t now_wall_ms = api_now(api).wall_ms;
    json_int_t ttl_s = json_integer_value(json_object_get(credential, "ttl"));
    remove_expired_tokens(tokens, now_wall_ms);
    api->host.random(api->host.context, secret, sizeof(secret));
    hex_encode(secret, sizeof(secret), ret_token);
    seal_digest(bytes_of_string(ret_token), hash);
    hex_encode(hash, sizeof(hash), hash_text);
    json_array_append_new(
        tokens, json_pack("{s:s, s:I, s:s}", "creators", creators_format(creators, creators_text),
                          "ends", (json_int_t)now_wall_ms + ttl_s * 1000, "hash", hash_text));
    explicit_bzero(secret, sizeof(secret));
}

/* Adds a token to the credential, stores the credential and responds with the token. */
static void issue_token(struct api_request *request, enum core_verb verb, const char *name,
                        json_t *credential)
{
    char token[2 * TOKEN_BYTES + 1];
    const struct access_creators *chain = &request->user.creators;
    const struct access_creators ids = credential_ids(name, credential);
    if (chain->count == CREATORS_MAX && !creators_overlap(chain, &ids)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "your token already depends on %d credentials; ask a user with a shorter "
                        "chain of creators, such as root on a node",
                        CREATORS_MAX);
        return;
    }
    const char *scope = text_of(credential, "namespace");
    buf_auto_t grant = BUF_INIT;
    buf_printf(&grant, "%s %s %s", text_of(credential, "role"), scope[0] != '\0' ? scope : "*",
               name);
    audit_annotate(request, "shoal.dev/credential", buf_text(&grant));
    add_token(request->api, chain, credential, token);
    json_t *response = present(request->api, name, credential);
    json_object_set_new(response, "token", json_string(token));
    submit(request, verb, name, credential, response);
    explicit_bzero(token, sizeof(token));
}

/* ---- Removing expired credentials */

/* Returns true if the credential expired long ago, and may be deleted. That ends the tokens that it
 * has created. The service account tokens among them are not known, so a cluster administrator's
 * credential always stays. */
static bool is_obsolete(struct api *api, const char *name, const json_t *credential)
{
    const struct access_creators ids = credential_ids(name, credential);
    const bool is_owner = string_equal(text_of(credential, "role"), "admin") &&
                          text_of(credential, "namespace")[0] == '\0';
    return credentials_expiry(credential) + EXPIRED_MS_MAX < api_now(api).wall_ms && !is_owner &&
           !access_has_dependents(api, &ids);
}

/* Deletes a few long-expired credentials. Returns true if the user may create another one. */
static bool make_room(const struct api_request *request)
{
    struct api *api = request->api;
    char keys[EXPIRED_AT_ONCE][ACCESS_KEY_BYTES];
    size_t count = 0, all_count = 0;
    struct share_usage share = {0}; /* Among the credentials that belong to a namespace. */
    CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX) {
        json_auto_t *credential = load(object);
        const char *namespace_name = text_of(credential, "namespace");
        all_count++;
        if (namespace_name[0] != '\0')
            share_count(&share, string_equal(namespace_name, request->user.namespace_name));
        if (count < EXPIRED_AT_ONCE && strlen(object->key) < ACCESS_KEY_BYTES &&
            is_obsolete(api, object->key + strlen(ACCESS_PREFIX), credential))
            snprintf(keys[count++], ACCESS_KEY_BYTES, "%s", object->key);
    }
    for (size_t i = 0; i < count; i++) {
        const struct core_request removal = {.verb = CORE_DELETE, .key = keys[i]};
        api->host.submit(api->host.context, &removal, pending_ignore_reply, NULL);
    }
    return all_count < CREDENTIALS_MAX &&
           (access_is_owner(&request->user) || share_allows(SHARED_CREDENTIALS, share, 1));
}

/* ---- Handlers */

struct params {
    const char *name, *role, *namespace_name;
    json_int_t ttl_s;
};

/* Returns true if the log uses `name` for clients without a token.
 * "system:" names need no check, because credential names cannot contain a colon. */
static bool is_system_name(const char *name)
{
    return STRING_IS_ONE_OF(name, "root", "join-token");
}

/* Returns a validation error, or NULL if the request is valid. */
static const char *validate(const struct params *params)
{
    enum access_role role = ACCESS_NOBODY;
    size_t length = strlen(params->name);
    if (length == 0 || length > ACCESS_NAME_CHARS_MAX ||
        strspn(params->name, "abcdefghijklmnopqrstuvwxyz0123456789-.@_") != length)
        return "name: must be 1 to 63 characters from a-z, 0-9, '-', '.', '@' and '_'";
    if (STRING_IS_ONE_OF(params->name, ".", "..") || is_system_name(params->name))
        return "name: this name is reserved; choose another one";
    if (!access_role_find(params->role, &role))
        return "role: must be admin, edit, view, or none (role bindings only)";
    if (params->namespace_name[0] != '\0' && !model_is_namespace_name(params->namespace_name))
        return "namespace: invalid name";
    if (params->ttl_s < 1 || params->ttl_s > TTL_S_MAX)
        return "ttlSeconds: must be between 1 second and 366 days";
    return NULL;
}

/* Replacing a credential ends what it has created, which must not reach into another namespace. */
static bool may_replace(struct api_request *request, const char *name, json_t *credential)
{
    json_auto_t *valid = without_revoked(request->api, credential, NULL);
    return credentials_expiry(valid) <= api_now(request->api).wall_ms &&
           (credentials_may_manage(&request->user, text_of(credential, "namespace")) ||
            is_obsolete(request->api, name, credential));
}

/* Returns false if it has responded, or if the request will be restarted. */
static bool trust_admits(struct api_request *request, const struct params *params)
{
    if (!string_equal(params->role, "edit") &&
        (!string_equal(params->role, "admin") || params->namespace_name[0] == '\0'))
        return true;
    if (!trust_allows_writer(request, params->namespace_name, params->name))
        return false;
    if (!trust_is_pending(request))
        return true;
    trust_store(request);
    return false;
}

void credentials_create(struct api_request *request)
{
    struct params params = {"", "", "", TTL_S_DEFAULT};
    json_auto_t *json = body_json(request, &ERROR_INIT);
    bool good =
        json != NULL &&
        json_unpack(json, "{s:s, s:s, s?:s, s?:I}", "name", &params.name, "role", &params.role,
                    "namespace", &params.namespace_name, "ttlSeconds", &params.ttl_s) == 0;
    const char *problem = good ? validate(&params) : "expected {\"name\": ..., \"role\": ...}";
    json_auto_t *before = problem == NULL ? find(request->api, params.name) : NULL;
    if (problem != NULL) {
        respond_failure(request, 400, "BadRequest", NULL, "%s", problem);
    } else if (!credentials_may_manage(&request->user, params.namespace_name)) {
        request->lacks_permission = true;
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s is an administrator of namespace %s only", request->user.name,
                        request->user.namespace_name);
    } else if (!access_is_owner(&request->user) && string_equal(params.name, KUBECONFIG_NAME)) {
        request->lacks_permission = true;
        respond_failure(request, 403, "Forbidden", NULL,
                        "the name %s is reserved for cluster administrators", params.name);
    } else if (before != NULL && !may_replace(request, params.name, before)) {
        respond_failure(request, 409, "AlreadyExists", NULL,
                        "credential %s already exists: revoke it first, or create another "
                        "kubeconfig for it with `shoal kubeconfig --access %s`",
                        params.name, params.name);
    } else if (!make_room(request)) {
        respond_failure(request, 429, "TooManyRequests", NULL,
                        "the limit of %d credentials, or this namespace's share of it, is reached: "
                        "revoke unused ones",
                        CREDENTIALS_MAX);
    } else if (trust_admits(request, &params)) {
        json_auto_t *credential =
            json_pack("{s:s, s:s, s:s, s:I, s:[]}", "by", request->user.name, "namespace",
                      params.namespace_name, "role", params.role, "ttl", params.ttl_s, "tokens");
        struct access_creators ids = {.count = 1};
        request->api->host.random(request->api->host.context, ids.ids, sizeof(ids.ids[0]));
        ids.ids[0] &= ~OIDC_USER_FIRST_BIT;
        /* Creating an expired credential again is a way to renew it. */
        if (before != NULL && string_equal(text_of(before, "namespace"), params.namespace_name) &&
            credential_has_namespace(request->api, before))
            ids = credential_ids(params.name, before);
        credential_set_ids(credential, &ids);
        credential_bind_namespace(request->api, credential);
        issue_token(request, before != NULL ? CORE_APPLY : CORE_CREATE, params.name, credential);
    }
}

/* Returns a new reference to the credential named in the path, or responds with 404 and returns
 * NULL. */
static json_t *find_from_path(struct api_request *request)
{
    const char *name = request->name;
    json_t *credential = find(request->api, name);
    if (credential != NULL &&
        credentials_may_manage(&request->user, text_of(credential, "namespace")))
        return credential;
    request->lacks_permission = credential != NULL;
    json_decref(credential);
    respond_failure(request, 404, "NotFound", NULL,
                    "credential %s not found: see `shoal access list`", name);
    return NULL;
}

void credentials_add_token(struct api_request *request)
{
    json_auto_t *stored = find_from_path(request);
    if (stored == NULL)
        return;
    json_auto_t *credential = without_revoked(request->api, stored, NULL);
    if (!credential_has_namespace(request->api, credential))
        respond_failure(
            request, 409, "Conflict", NULL,
            "the namespace of credential %s has been deleted: create the credential again",
            request->name);
    else if (json_array_size(json_object_get(credential, "tokens")) >= TOKENS_MAX)
        respond_failure(
            request, 429, "TooManyRequests", NULL,
            "credential %s has reached the limit of %d tokens: create another credential",
            request->name, TOKENS_MAX);
    else
        issue_token(request, CORE_REPLACE, request->name, credential);
}

struct revocation {
    const struct api_request *request;
    const char *name, *user; /* Of the credential and of the provider's user; one may be "". */
    struct access_creators ids;
    /* The names of the other credentials that lose all tokens, and of those that lose some. */
    json_t *ended, *reduced;
    json_t *remaining; /* Those that the user created, and that have only the tokens of others. */
};

static void note_dependent(struct revocation *revocation, const struct store_object *object)
{
    const struct api_request *request = revocation->request;
    const char *name = object->key + strlen(ACCESS_PREFIX);
    json_auto_t *stored = load(object);
    if (string_equal(name, revocation->name) ||
        !credentials_may_manage(&request->user, text_of(stored, "namespace")))
        return;
    json_auto_t *before = without_revoked(request->api, stored, NULL);
    json_auto_t *after = without_revoked(request->api, stored, &revocation->ids);
    if (!json_equal(before, after))
        json_array_append_new(json_array_size(field_at(after, "tokens")) == 0 ? revocation->ended
                                                                              : revocation->reduced,
                              json_string(name));
    else if (string_equal(text_of(stored, "by"), revocation->name) ||
             string_equal(text_of(stored, "by"), revocation->user))
        json_array_append_new(revocation->remaining, json_string(name));
}

/* Returns the effects of a revocation, or responds with 404 and returns NULL. It covers both the
 * credential and the provider's user of that name, because a tenant can create the former. */
static json_t *plan_revocation(struct api_request *request)
{
    struct api *api = request->api;
    buf_auto_t user = BUF_INIT, alias = BUF_INIT;
    if (request_query(request, "name") != NULL) /* A path segment cannot hold a slash. */
        request->name = request_query(request, "name");
    if (access_is_owner(&request->user))
        oidc_complete_name(api, request->name, &user);
    json_auto_t *credential =
        user.size_bytes > 0 ? find(api, request->name) : find_from_path(request);
    if (credential == NULL && user.size_bytes == 0)
        return NULL;
    json_t *plan = credential != NULL ? present(api, request->name, credential) : json_object();
    struct revocation revocation = {request,         field_text(plan, "name"),
                                    buf_text(&user), {.count = 0},
                                    json_array(),    json_array(),
                                    json_array()};
    if (credential != NULL)
        revocation.ids = credential_ids(request->name, credential);
    if (user.size_bytes > 0) {
        const uint64_t id = oidc_user_find(api, buf_text(&user)).id;
        creators_add(&revocation.ids, id);
        access_alias(id, &alias);
        json_object_update_new(
            plan, json_pack("{s:s, s:s}", "user", buf_text(&user), "alias", buf_text(&alias)));
    }
    CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX)
        note_dependent(&revocation, object);
    json_object_update_new(plan, json_pack("{s:o, s:o, s:o}", "ended", revocation.ended, "reduced",
                                           revocation.reduced, "remaining", revocation.remaining));
    return plan;
}

void credentials_dependents(struct api_request *request)
{
    json_t *plan = plan_revocation(request);
    if (plan != NULL)
        respond_json(request, 200, plan);
}

static void discard_credential(struct api *api, const char *name)
{
    char key[ACCESS_KEY_BYTES];
    set_key(name, key);
    api->host.submit(api->host.context, &(struct core_request){.verb = CORE_DELETE, .key = key},
                     pending_ignore_reply, NULL);
}

/* The deletion of one credential ends every token that depends on it. Deleting the credentials that
 * are left without tokens frees their names. */
void credentials_delete(struct api_request *request)
{
    struct api *api = request->api;
    json_auto_t *plan = plan_revocation(request);
    if (plan == NULL)
        return;
    const char *name = field_text(plan, "name"), *user = field_text(plan, "user");
    if (user[0] == '\0')
        submit(request, CORE_DELETE, name, NULL, json_incref(plan));
    else
        oidc_user_revoke(request, user, json_incref(plan));
    if (user[0] != '\0' && name[0] != '\0')
        discard_credential(api, name);
    JSON_ARRAY_FOREACH (ended, field_at(plan, "ended"))
        discard_credential(api, json_text(ended));
}

/* ---- Restoring. A token that this cluster has had once and lacks now was revoked. */

static void restore_tokens(struct api_request *request, const json_t *entry, bool is_recorded);

static void on_recorded(struct api_request *request)
{
    json_auto_t *entry = model_body_parse(bytes_of_buf(&request->body));
    restore_tokens(request, entry, true);
}

/* Writes the entry's credential with `tokens`. It also keeps the IDs of `current`, which may be
 * NULL, and belongs to the restored namespace. */
static void write_restored(struct api_request *request, const json_t *entry, const json_t *current,
                           json_t *tokens)
{
    char key[ACCESS_KEY_BYTES];
    buf_auto_t text = BUF_INIT;
    json_t *credential = field_at(entry, "value");
    json_object_set(credential, "tokens", tokens);
    struct access_creators ids = credential_ids(request->name, credential);
    const struct access_creators others = credential_ids(request->name, current);
    for (size_t i = 0; i < others.count && model_entry_has_same_role(credential, current); i++)
        creators_add(&ids, others.ids[i]);
    credential_set_ids(credential, &ids);
    credential_bind_namespace(request->api, credential);
    model_json_write(credential, &text);
    set_key(request->name, key);
    entry_write(request,
                &(struct core_request){.verb = current != NULL ? CORE_REPLACE : CORE_CREATE,
                                       .key = key,
                                       .body = bytes_of_buf(&text)});
}

/* `is_recorded` is true once this request has written the record. */
static void restore_tokens(struct api_request *request, const json_t *entry, bool is_recorded)
{
    const bool is_known = !is_recorded && entry_is_known(request, MODEL_ENTRY_CREDENTIAL, entry);
    const json_t *saved = field_at(entry, "value");
    const wall_ms_t now_wall_ms = api_now(request->api).wall_ms;
    json_auto_t *current = find(request->api, request->name);
    json_auto_t *tokens = model_entry_select_tokens(saved, current, false);
    remove_expired_tokens(tokens, now_wall_ms);
    remove_expired_tokens(field_at(current, "tokens"), now_wall_ms);
    const size_t missing_count = json_array_size(tokens);
    json_array_extend(tokens, field_at(current, "tokens"));
    if (credentials_expiry(saved) <= now_wall_ms)
        entry_respond(request, "omitted: it has expired");
    else if (missing_count == 0 && is_known)
        entry_respond(request, "unchanged");
    else if (is_known)
        entry_respond(request,
                      "omitted: it has been revoked, or its first restore was interrupted");
    else if (json_array_size(tokens) > missing_count && !model_entry_has_same_role(saved, current))
        entry_respond(request, "skipped: it exists with another role or namespace; revoke it, and "
                               "run this again");
    else if (json_array_size(tokens) > TOKENS_MAX || (current == NULL && !make_room(request)))
        entry_respond(request, "skipped: there are too many tokens or credentials; revoke unused "
                               "ones, and run this again");
    else if (!is_recorded && !field_true(entry, "dryRun"))
        entry_record(request, MODEL_ENTRY_CREDENTIAL, entry, on_recorded);
    else
        write_restored(request, entry, current, tokens);
}

void credentials_restore(struct api_request *request)
{
    json_auto_t *entry = entry_read(request);
    if (entry == NULL)
        return;
    const char *problem = validate(&(struct params){request->name, field_text(entry, "value.role"),
                                                    field_text(entry, "value.namespace"),
                                                    field_number(entry, "value.ttl", 0)});
    if (problem != NULL)
        respond_failure(request, 400, "BadRequest", NULL, "%s", problem);
    else
        restore_tokens(request, entry, false);
}

/* ---- Server addresses and CA certificate for kubeconfig files */

static void add_server(json_t *servers, const struct core_member *member)
{
    const struct wire_member *record = member->record;
    char text[ADDRESS_TEXT_BYTES_MAX];
    if (member->banned || member->status == CORE_MEMBER_LEFT || record->api_port == 0)
        return;
    struct address address = {.port = record->api_port};
    ARRAY_COPY(address.ip, record->address.ip);
    json_array_append_new(servers, json_pack("{s:o, s:s, s:b}", "name", present_text(record->name),
                                             "address", address_format(&address, text), "self",
                                             (int)member->self));
}

void servers_handle(struct api_request *request)
{
    struct api *api = request->api;
    buf_auto_t authority = BUF_INIT;
    json_t *servers = json_array();
    CORE_MEMBERS_FOREACH (member, api->host.core)
        add_server(servers, member);
    if (!api->host.node->authority(api->host.context, &authority)) {
        respond_failure(request, 503, "ServiceUnavailable", NULL,
                        "this node has no certificate yet: it is waiting for the cluster key");
        json_decref(servers);
    } else {
        respond_json(request, 200,
                     json_pack("{s:s, s:s, s:s, s:s, s:o, s:o}", "kind", "ServerList", "clusterId",
                               api->host.cluster_id, "certificateAuthorityData",
                               buf_text(&authority), "commonName", API_COMMON_NAME, "items",
                               servers, "floating", floating_list_api(api)));
    }
}
