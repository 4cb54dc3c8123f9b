/* Applies an Ingress's rate limits, address lists and authentication to a request, in nginx's
 * order and with its status codes (docs/adr/0089). */
#include <string.h>

#include "base/memory.h"
#include "ingress/limits_reached.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/http/logins.h"

/* How long a request may wait for its credentials to be verified. */
#define LOGIN_MS 20000

/* `realm` must need no escapes (RFC 7617). */
static void ask_for_password(struct downstream *client, const char *realm)
{
    buf_auto_t field = BUF_INIT;
    buf_printf(&field, "WWW-Authenticate: Basic realm=\"%s\"\r\n", realm);
    downstream_respond_with(client, 401, "A valid user name and password are required.",
                            buf_text(&field));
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
    ask_for_password(client, client->realm);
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

/* Returns false unless the request has the name of a user and a password. */
static bool read_attempt(const struct access_policy *policy, const struct http1_head *head,
                         struct password_attempt *ret_attempt)
{
    buf_auto_t credentials = BUF_INIT;
    struct bytes user;
    const char *password = NULL;
    bool found = access_read_credentials(head, &credentials, &user, &password) &&
                 strlen(password) < sizeof(ret_attempt->password) &&
                 htpasswd_find(policy->users, user, ret_attempt->hash);
    if (found)
        memcpy(ret_attempt->password, password, strlen(password) + 1);
    return found;
}

static bool authenticate(struct downstream *client, const struct route *route,
                         const struct http1_head *head, const uint8_t ip[static 16])
{
    struct logins *logins = client->http->logins;
    struct password_attempt attempt = {.hash = ""};
    if (!read_attempt(route->access, head, &attempt)) {
        ask_for_password(client, route->access->realm);
        return false;
    }
    if (logins_is_known(logins, &attempt))
        return true;
    client->login = logins_add(logins, &attempt, client->charge->account, ip, client);
    client->realm = mem_strdup(route->access->realm);
    await_login(client);
    return true;
}

static bool is_within_limits(struct downstream *client, const struct access_policy *policy,
                             const uint8_t ip[static 16])
{
    struct http *http = client->http;
    if (!rate_limits_exist(&policy->limits) || access_ranges_contain(policy->unlimited, ip))
        return true;
    if (client->rate != NULL && client->rate_zone == policy->limits.zone)
        return true; /* The request was counted before its model was known. */
    if (client->rate != NULL)
        rate_limiter_end(http->limiter, client->rate);
    client->rate_zone = policy->limits.zone;
    client->rate = rate_limiter_begin(http->limiter, &policy->limits, ip, uv_now(http->loop));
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
    end_login(client); /* That of the endpoint, if this is the route of a model. */
    shedding_note_request(client);
    if (policy == NULL)
        return true;
    if (policy->is_closed || address_parse(client->address, 0, &peer, &ignored) < 0)
        return reject(client, 503, "The access rules of this Ingress cannot be applied.");
    access_find_client(head, client->http->trusted.ranges, peer.ip);
    if (!is_within_limits(client, policy, peer.ip))
        return reject(client, 503, "This address has exceeded a rate limit of the Ingress.");
    enum access_verdict verdict = access_decide(policy, peer.ip);
    if (verdict == ACCESS_FORBIDDEN)
        return reject(client, 403, "This address is not allowed.");
    if (verdict == ACCESS_NEEDS_SERVER) {
        await_login(client);
        return subrequest_begin(client, route, head, from) ||
               reject(client, 500, "The authentication server of this Ingress is not available.");
    }
    return verdict == ACCESS_GRANTED || authenticate(client, route, head, peer.ip);
}

void access_control_end(struct downstream *client)
{
    end_login(client);
    buf_fini(&client->clearance.hidden_fields);
    buf_fini(&client->clearance.identity);
    buf_fini(&client->clearance.cookies);
    buf_fini(&client->clearance.cors_edits);
    if (client->rate != NULL)
        rate_limiter_end(client->http->limiter, client->rate);
    client->rate = NULL;
}
