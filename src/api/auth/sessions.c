/* A session token is "session~SLOT~CIPHERTEXT". The ciphertext holds the original token. Its key is
 * derived from an authority key and the salt in the slot, so overwriting the slot ends the
 * session. Slots are reused and never deleted, so that logins leave no tombstones. */
#include "src/api/auth/sessions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/token.h"
#include "base/ascii.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "seal/at_rest.h"
#include "shoal/authority_keys.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/bearer.h"
#include "src/api/auth/rbac.h"
#include "src/api/request/pending.h"

#define SESSION_MS (12 * UINT64_C(3600000)) /* A working day. */
#define LINK_MS    (5 * UINT64_C(60000))
/* A further login ends the user's oldest session. */
#define USER_SESSIONS_MAX 8
/* A slot is not reused for this long, and a user may fill only USER_SESSIONS_MAX in that time. Any
 * pod can log in with its token, and must not flood the cluster with writes. */
#define RECENT_MS 10000
/* For the users of one namespace, and for all cluster-wide users. A login parses all slots. */
#define SLOTS_MAX 512
/* How long a login or logout waits for a node that does not respond. */
#define ACK_MS     2000
#define SALT_BYTES 16
#define KEY_BYTES  (sizeof(SESSION_PREFIX) + MODEL_NAMESPACE_CHARS_MAX + sizeof(".65535"))

static wall_ms_t end_of(const json_t *slot)
{
    return (wall_ms_t)field_number(slot, "ends", 0);
}

/* Uses the authority key with this index. Returns false if there is none. */
static bool derive_secret(struct api *api, const json_t *slot, size_t key_index,
                          uint8_t ret_secret[static SEAL_TEXT_KEY_BYTES])
{
    struct authority_keys authorities;
    uint8_t sessions[SEAL_TEXT_KEY_BYTES];
    core_authority_keys(api->host.core, &authorities);
    const bool exists = key_index < authorities.count;
    if (exists) {
        seal_text_derive(authorities.keys[key_index].secret, "shoal sessions", sessions);
        seal_text_derive(sessions, field_text(slot, "salt"), ret_secret);
    }
    explicit_bzero(&authorities, sizeof(authorities));
    explicit_bzero(sessions, sizeof(sessions));
    return exists;
}

/* ---- Reading a token */

struct session {
    char key[KEY_BYTES];
    json_t *slot;
    struct buf original; /* Empty for root. */
};

static void session_fini(struct session *session)
{
    if (session->original.data != NULL)
        explicit_bzero(session->original.data, session->original.size_bytes);
    buf_fini(&session->original);
    json_decref(session->slot);
}

/* Returns true if `token` is the token of an open session. Call `session_fini` in either case. */
static bool session_open(struct api *api, const char *token, struct session *ret_session)
{
    uint8_t secret[SEAL_TEXT_KEY_BYTES];
    *ret_session = (struct session){.original = BUF_INIT};
    if (!string_has_prefix(token, SESSION_TOKEN_PREFIX))
        return false;
    const char *name = token + strlen(SESSION_TOKEN_PREFIX), *end = strchr(name, '~');
    if (end == NULL || (size_t)(end - name) > KEY_BYTES - sizeof(SESSION_PREFIX))
        return false;
    snprintf(ret_session->key, KEY_BYTES, SESSION_PREFIX "%.*s", (int)(end - name), name);
    const struct store_object *object = core_get(api->host.core, ret_session->key);
    if (object == NULL)
        return false;
    ret_session->slot = model_stored_parse(object->body.data, object->body.size_bytes);
    if (end_of(ret_session->slot) <= api_now(api).wall_ms || !base64_is_valid(end + 1))
        return false;
    buf_auto_t sealed = BUF_INIT;
    base64_decode(end + 1, &sealed);
    bool opened = false;
    for (size_t i = 0; !opened && derive_secret(api, ret_session->slot, i, secret); i++)
        opened =
            seal_text_open(secret, ret_session->key, bytes_of_buf(&sealed), &ret_session->original);
    explicit_bzero(secret, sizeof(secret));
    return opened;
}

static bool session_allows(const struct session *session, const struct api_request *request)
{
    if (field_true(session->slot, "link"))
        return request->method == HTTP1_POST && string_equal(request->path, SESSION_PATH);
    /* A browser must never load a pod's content from the origin that holds the session. */
    return request->tail == NULL;
}

bool session_find_user(struct api *api, const struct api_request *request, const char *token,
                       struct access_user *ret_user)
{
    struct session session;
    struct access_user user = {.role = ACCESS_ADMIN, .ends_wall_ms = UINT64_MAX};
    bool found = session_open(api, token, &session) && session_allows(&session, request) &&
                 (session.original.size_bytes == 0 ||
                  access_find_token(api, buf_text(&session.original), &user));
    if (found && session.original.size_bytes == 0)
        strncat(user.name, field_text(session.slot, "user"), sizeof(user.name) - 1);
    if (end_of(session.slot) < user.ends_wall_ms)
        user.ends_wall_ms = end_of(session.slot);
    if (found)
        *ret_user = user;
    session_fini(&session);
    return found;
}

void session_unwrap(struct api *api, struct buf *token, json_t *keys)
{
    struct session session;
    if (session_open(api, buf_text(token), &session)) {
        json_object_set_new(keys, session.key, json_true());
        buf_clear(token);
        buf_append_bytes(token, bytes_of_buf(&session.original));
    }
    session_fini(&session);
}

/* ---- Choosing a slot */

struct choice {
    const char *user;
    wall_ms_t now_wall_ms, oldest_wall_ms;
    size_t own_count, recent_count;            /* The user's open sessions, and recent logins. */
    char oldest[KEY_BYTES], vacant[KEY_BYTES]; /* The user's oldest session, and an ended one. */
    unsigned long next_number;
};

/* The slot may come from a node whose clock is ahead. */
static bool is_recent(const json_t *slot, wall_ms_t now_wall_ms)
{
    wall_ms_t started_wall_ms = (wall_ms_t)field_number(slot, "started", 0);
    return now_wall_ms < started_wall_ms + RECENT_MS && started_wall_ms < now_wall_ms + RECENT_MS;
}

static void consider_slot(struct choice *choice, const struct store_object *object)
{
    json_auto_t *slot = model_stored_parse(object->body.data, object->body.size_bytes);
    unsigned long number = strtoul(strrchr(object->key, '.') + 1, NULL, 10);
    if (number >= choice->next_number)
        choice->next_number = number + 1;
    bool is_open = end_of(slot) > choice->now_wall_ms;
    bool is_own = string_equal(field_text(slot, "user"), choice->user);
    choice->own_count += is_own && is_open;
    if (is_recent(slot, choice->now_wall_ms)) {
        choice->recent_count += is_own;
    } else if (!is_open) {
        snprintf(choice->vacant, KEY_BYTES, "%s", object->key);
    } else if (is_own && end_of(slot) < choice->oldest_wall_ms) {
        choice->oldest_wall_ms = end_of(slot);
        snprintf(choice->oldest, KEY_BYTES, "%s", object->key);
    }
}

/* Responds with 429 and returns false if the user cannot have a slot now. */
static bool choose_slot(struct api_request *request, char ret_key[static KEY_BYTES])
{
    struct api *api = request->api;
    const struct access_user *user = &request->user;
    struct choice choice = {
        .user = user->name, .now_wall_ms = api_now(api).wall_ms, .oldest_wall_ms = UINT64_MAX};
    const char *tenant = string_has_prefix(user->name, TOKEN_ACCOUNT)
                             ? user->name + strlen(TOKEN_ACCOUNT)
                             : user->namespace_name;
    /* Anyone may be able to get an account at the provider, and must not lock out administrators.
     */
    if (user->groups[0] != '\0' && !access_is_owner(user))
        tenant = "_oidc";
    snprintf(ret_key, KEY_BYTES, SESSION_PREFIX "%.*s.", (int)strcspn(tenant, ":"), tenant);
    CORE_OBJECTS_FOREACH (object, api->host.core, ret_key)
        consider_slot(&choice, object);
    size_t length = strlen(ret_key);
    if (choice.recent_count >= USER_SESSIONS_MAX) {
        respond_failure(request, 429, "TooManyRequests", NULL,
                        "too many logins; try again in %d seconds", RECENT_MS / 1000);
        return false;
    }
    if (choice.own_count >= USER_SESSIONS_MAX) {
        memcpy(ret_key, choice.oldest, KEY_BYTES);
    } else if (choice.vacant[0] != '\0') {
        memcpy(ret_key, choice.vacant, KEY_BYTES);
    } else if (choice.next_number < SLOTS_MAX) {
        snprintf(ret_key + length, KEY_BYTES - length, "%lu", choice.next_number);
    } else {
        respond_failure(request, 429, "TooManyRequests", NULL,
                        "the limit of %d sessions is reached; ask other users to log out",
                        SLOTS_MAX);
        return false;
    }
    return true;
}

/* ---- Handlers */

/* Writes the session's slot and responds with `response`, of which it takes ownership. If two nodes
 * write one slot at once, the session that loses ends. */
static void store(struct api_request *request, const char *key, const json_t *slot,
                  json_t *response)
{
    char *text = json_dump_text(slot, JSON_COMPACT | JSON_SORT_KEYS);
    const struct core_request core_request = {.verb = CORE_APPLY,
                                              .key = key,
                                              .body = bytes_of_string(text),
                                              .ack = CORE_ACK_SHOWN,
                                              .ack_timeout_ms = ACK_MS};
    access_log(request, http1_method_str(request->method), SESSION_PATH);
    pending_submit_json(request, &core_request, response);
    free(text);
}

/* Fills the slot `key` with a new session for the token `original`. */
static void start(struct api_request *request, const char *key, const char *original, bool is_link)
{
    struct api *api = request->api;
    uint8_t salt[SALT_BYTES], secret[SEAL_TEXT_KEY_BYTES];
    char salt_text[2 * SALT_BYTES + 1];
    buf_auto_t sealed = BUF_INIT, token = BUF_INIT;
    api->host.random(api->host.context, salt, sizeof(salt));
    hex_encode(salt, sizeof(salt), salt_text);
    json_auto_t *slot = json_pack(
        "{s:I, s:b, s:s, s:I, s:s}", "ends",
        (json_int_t)(api_now(api).wall_ms + (is_link ? LINK_MS : SESSION_MS)), "link", (int)is_link,
        "salt", salt_text, "started", (json_int_t)api_now(api).wall_ms, "user", request->user.name);
    if (derive_secret(api, slot, 0, secret)) {
        seal_text(secret, key, bytes_of_string(original), &sealed);
        buf_printf(&token, SESSION_TOKEN_PREFIX "%s~", key + strlen(SESSION_PREFIX));
        base64_encode(bytes_of_buf(&sealed), &token);
        store(request, key, slot,
              json_pack("{s:s, s:s, s:s}", "kind", "Session", "user", request->user.name, "token",
                        buf_text(&token)));
    } else {
        respond_error(request, ERROR_UNAVAILABLE,
                      "this node is waiting for the cluster's keys; try again in a few seconds");
    }
    explicit_bzero(secret, sizeof(secret));
}

/* Returns the request's token, or "" if the connection needs none. */
static const char *token_of(struct api_request *request, struct buf *storage)
{
    if (request->client.needs_auth)
        access_read_token(request, storage);
    return buf_text(storage);
}

void session_create(struct api_request *request)
{
    buf_auto_t storage = BUF_INIT;
    struct session session;
    const char *token = token_of(request, &storage);
    bool is_link = request_flag(request, "link");
    bool has_session = session_open(request->api, token, &session);
    if (request->client.from_peer || request->impersonating)
        respond_failure(request, 400, "BadRequest", NULL,
                        "a session cannot be started on behalf of another user");
    else if (has_session && field_true(session.slot, "link") && !is_link)
        start(request, session.key, buf_text(&session.original), false);
    else if (string_has_prefix(token, SESSION_TOKEN_PREFIX))
        respond_failure(request, 400, "BadRequest", NULL,
                        "a session cannot be extended; log in again with your token");
    else if (choose_slot(request, session.key))
        start(request, session.key, token, is_link);
    session_fini(&session);
}

void session_delete(struct api_request *request)
{
    buf_auto_t storage = BUF_INIT;
    struct session session;
    bool is_open = session_open(request->api, token_of(request, &storage), &session);
    json_auto_t *ended =
        json_pack("{s:I, s:s}", "started", (json_int_t)field_number(session.slot, "started", 0),
                  "user", field_text(session.slot, "user"));
    if (is_open)
        store(request, session.key, ended, json_pack("{s:s}", "kind", "Session"));
    else
        respond_failure(request, 400, "BadRequest", NULL,
                        "the token is not a session; to revoke it, use `shoal access revoke`");
    session_fini(&session);
}

/* Discovery does not say which resources are custom. They are those of all other groups. */
static json_t *built_in_groups(void)
{
    json_t *groups = json_object();
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++)
        json_object_set_new(groups, model_kind_info((enum model_kind)kind)->group, json_true());
    return groups;
}

void session_get(struct api_request *request)
{
    struct api *api = request->api;
    const struct access_user *user = &request->user;
    json_t *session =
        json_pack("{s:s, s:s, s:s, s:s, s:o, s:s}", "kind", "Session", "user", user->name, "role",
                  access_role_name(user->role), "namespace", user->namespace_name, "namespaces",
                  rbac_namespaces(api, user), "node", api->host.node_name);
    json_object_set_new(session, "builtInGroups", built_in_groups());
    field_set_time(session, "expires", user->ends_wall_ms);
    respond_json(request, 200, session);
}
