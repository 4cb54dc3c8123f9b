/* Applies an Ingress's rate limits, address lists and authentication to a request, in nginx's
 * order and with its status codes (docs/adr/0089). */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "ingress/limits_reached.h"
#include "routing/fields.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/http/password_cache.h"

/* How long a request may wait for its credentials to be verified. */
#define LOGIN_MS 20000
/* Names of keys become labels of metrics. */
#define KEY_NAME_CHARS_MAX 63
#define UNNAMED_KEY        "token"

/* `realm` must need no escapes (RFC 7617). */
static void ask_for_password(struct downstream *client, const char *realm)
{
    buf_auto_t field = BUF_INIT;
    buf_printf(&field, "WWW-Authenticate: Basic realm=\"%s\"\r\n", realm);
    downstream_respond_with(client, 401, "A valid user name and password are required.",
                            buf_text(&field));
}

/* Responds with 401. Only a route with a `realm` asks for a password. One that needs an API key
 * uses the Bearer scheme, because a browser would show its password dialog for the Basic scheme. */
static void deny(struct downstream *client, const char *realm, bool has_key)
{
    client->target->keys.wrong_count += has_key;
    client->target->reported = false;
    if (realm != NULL)
        ask_for_password(client, realm);
    else
        downstream_respond_with(client, 401, "A valid API key is required.",
                                "WWW-Authenticate: Bearer\r\n");
}

static void await_login(struct downstream *client)
{
    client->state = CLIENT_LOGIN;
    client->deadline_ms = uv_now(client->http->loop) + LOGIN_MS;
}

/* Thousands of requests may have waited for the same password. */
static void on_login_done(void *user, bool matches)
{
    struct downstream *client = user;
    client->login = NULL;
    client->has_valid_password = matches;
    downstream_ready(client);
}

void access_control_conclude(struct downstream *client)
{
    if (client->subrequest != NULL) {
        subrequest_conclude(client);
        return;
    }
    if (client->has_valid_password) {
        downstream_admit(client);
        return;
    }
    exchange_choose(client, client->target); /* A canary must not count this request. */
    deny(client, client->realm, client->clearance.key_name != NULL);
}

void http_enable_passwords(struct http *http, struct password_worker *worker, uint64_t seed)
{
    http->logins = logins_new(worker, http->loop, seed, on_login_done);
}

void access_control_give_up(struct downstream *client)
{
    if (client->subrequest != NULL) {
        subrequest_conclude(client);
        return;
    }
    exchange_choose(client, client->target);
    ingress_limit_note_reached(INGRESS_LIMIT_PASSWORD_CHECKS);
    downstream_respond(client, 503, "Too many passwords are waiting to be verified.");
}

/* An empty name removes it. */
static void set_key_name(struct downstream *client, struct bytes name)
{
    char text[KEY_NAME_CHARS_MAX + 1] = "";
    for (size_t i = 0; i < min_u64(name.size_bytes, KEY_NAME_CHARS_MAX); i++)
        text[i] = name.data[i] >= ' ' && name.data[i] <= '~' ? (char)name.data[i] : '?';
    mem_free(client->clearance.key_name);
    client->clearance.key_name = text[0] != '\0' ? mem_strdup(text) : NULL;
}

/* Keys are compared at once, so that no number of wrong ones makes a valid one wait. Some of
 * Anthropic's clients send both a bearer token and a key, of which one is a placeholder. */
static void find_key(struct downstream *client, const struct access_policy *policy,
                     const struct http1_head *head)
{
    buf_auto_t credentials = BUF_INIT;
    struct bytes user, key, name;
    const char *token;
    set_key_name(client, (struct bytes){0});
    if (!policy->takes_keys)
        return;
    if ((access_read_credentials(head, &credentials, &user, &token) &&
         bytes_equal_string(user, HTPASSWD_KEY_USER) &&
         htpasswd_find_key(policy->users, bytes_of_string(token), &name)) ||
        (fields_find(head, ACCESS_KEY_FIELD, &key) && htpasswd_find_key(policy->users, key, &name)))
        set_key_name(client, name.size_bytes > 0 ? name : bytes_of_string(UNNAMED_KEY));
}

static bool authenticate(struct downstream *client, const struct route *route,
                         const struct http1_head *head, const uint8_t ip[static 16])
{
    const struct access_policy *policy = route->access;
    const char *realm = policy->takes_keys && route->model != NULL ? NULL : policy->realm;
    struct password_attempt attempt = {.hash = ""};
    buf_auto_t credentials = BUF_INIT;
    struct bytes user = {0};
    const char *password = "";
    (void)access_read_credentials(head, &credentials, &user, &password);
    const bool has_key = policy->takes_keys && bytes_equal_string(user, HTPASSWD_KEY_USER);
    if (strlen(password) >= sizeof(attempt.password) ||
        !htpasswd_find(policy->users, user, attempt.hash) ||
        (has_key && string_has_prefix(attempt.hash, HTPASSWD_KEY_SCHEME))) {
        deny(client, realm, has_key);
        return false;
    }
    TEXT_COPY(attempt.password, password);
    set_key_name(client, bytes_of_string(has_key ? UNNAMED_KEY : ""));
    if (logins_is_known(client->http->logins, &attempt))
        return true;
    client->login = logins_add(client->http->logins, &attempt, client->charge->account, ip, client);
    client->realm = realm != NULL ? mem_strdup(realm) : NULL;
    await_login(client);
    return true;
}

/* Requests with a valid key are counted apart, so that wrong keys from the same address, such as
 * that of a NAT, cannot use up their limit. */
static bool is_within_limits(struct downstream *client, const struct access_policy *policy,
                             const uint8_t ip[static 16])
{
    struct http *http = client->http;
    struct rate_limits limits = policy->limits;
    if (!rate_limits_exist(&limits) || access_ranges_contain(policy->unlimited, ip))
        return true;
    if (client->rate != NULL && client->rate_zone == policy->limits.zone)
        return true; /* The request was counted before its model was known. */
    if (client->rate != NULL)
        rate_limiter_end(http->limiter, client->rate);
    client->rate_zone = policy->limits.zone;
    limits.zone += client->clearance.key_name != NULL;
    client->rate = rate_limiter_begin(http->limiter, &limits, ip, uv_now(http->loop));
    return client->rate != NULL;
}

static bool reject(struct downstream *client, unsigned status, const char *text)
{
    downstream_respond(client, status, text);
    return false;
}

static void end_login(struct downstream *client)
{
    if (client->login != NULL)
        logins_cancel(client->http->logins, client->login);
    subrequest_free(client->subrequest);
    mem_free(client->realm);
    client->subrequest = NULL;
    client->login = NULL;
    client->realm = NULL;
    client->has_valid_password = false;
}

bool access_control_begin(struct downstream *client, const struct route *route,
                          const struct http1_head *head, const struct http1_client *from)
{
    const struct access_policy *policy = route->access;
    struct address peer;
    struct error ignored = ERROR_INIT;
    end_login(client); /* A request for a model is routed twice. */
    shedding_note_request(client);
    if (policy == NULL)
        return true;
    if (policy->is_closed || address_parse(client->address, 0, &peer, &ignored) < 0)
        return reject(client, 503, "The access rules of this Ingress cannot be applied.");
    access_find_client(head, client->http->trusted.ranges, peer.ip);
    const bool is_cleared = client->clearance.revision == policy->revision;
    if (!is_cleared)
        find_key(client, policy, head);
    if (!is_within_limits(client, policy, peer.ip))
        return reject(client, 503, "This address has exceeded a rate limit of the Ingress.");
    if (is_cleared)
        return true; /* It passed these rules before its model was known. */
    client->clearance.revision = policy->revision;
    enum access_verdict verdict = access_decide(policy, peer.ip);
    if (verdict == ACCESS_FORBIDDEN)
        return reject(client, 403, "This address is not allowed.");
    if (verdict == ACCESS_NEEDS_SERVER) {
        await_login(client);
        return subrequest_begin(client, route, head, from) ||
               reject(client, 500, "The authentication server of this Ingress is not available.");
    }
    return verdict == ACCESS_GRANTED || client->clearance.key_name != NULL ||
           authenticate(client, route, head, peer.ip);
}

void access_control_end(struct downstream *client)
{
    end_login(client);
    client->clearance.revision = 0;
    set_key_name(client, (struct bytes){0});
    buf_fini(&client->clearance.hidden_fields);
    buf_fini(&client->clearance.identity);
    buf_fini(&client->clearance.cookies);
    buf_fini(&client->clearance.cors_edits);
    if (client->rate != NULL)
        rate_limiter_end(client->http->limiter, client->rate);
    client->rate = NULL;
}
