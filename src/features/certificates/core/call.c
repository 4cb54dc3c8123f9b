/* Takes an order one step further at the CA (RFC 8555 7.4 and 7.5), and records the outcome. A call
 * returns as soon as it has learned something that other nodes must know before the next request:
 * the order's URL, or a challenge. Everything else it asks the CA again, so it can be repeated. */
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/features/certificates/core/acme_renewal_times.h"
#include "src/features/certificates/core/acme_requests.h"
#include "src/features/certificates/core/dns01_records.h"

/* Time for every ingress proxy to learn a challenge, after its node has. */
#define PUBLISH_MS (2 * SECOND_MS)
/* An order is given up after this many polls (45 minutes) or temporary errors (a day). */
#define POLLS_MAX  64
#define ERRORS_MAX 100
/* Limits for the search in an account's orders. */
#define PAGES_MAX      32
#define CANDIDATES_MAX 32
/* How far the start of a new certificate may be ahead of this node's clock. */
#define CLOCK_SKEW_MS MINUTE_MS

struct call {
    struct session session;
    const struct kube_acme_order *before; /* The order when the call began. */
    json_t *order, *status;
    struct model_strings hosts;
    bool is_invalid; /* The order is invalid, so no challenge is answered. */
    bool is_issued;
    uint64_t wait_ms; /* The pause before the next call, if this one succeeds. */
};

static bool has_status(const json_t *resource, const char *status)
{
    return string_equal(field_text(resource, "status"), status);
}

static wall_ms_t now_of(const struct call *call)
{
    return call->session.transport->now(call->session.transport->context);
}

/* ---- Placing the order */

/* Replaces `url` with the target of the link with the relation "next" (RFC 8288), or empties it. */
static void follow_next(const char *links, struct buf *url)
{
    const char *target = strstr(links, "rel=\"next\"");
    buf_clear(url);
    while (target != NULL && target > links && *target != '<')
        target--;
    if (target != NULL)
        buf_append(url, target + 1, strcspn(target + 1, ">"));
}

/* Returns the URLs in the account's list of orders (RFC 8555 7.1.2.1). */
static json_t *list_orders(struct session *session)
{
    json_t *urls = json_array();
    buf_auto_t url = BUF_INIT;
    struct error ignored = ERROR_INIT;
    buf_append_text(&url, buf_text(&session->orders_url));
    for (size_t i = 0; i < PAGES_MAX && url.size_bytes > 0; i++) {
        json_auto_t *page = session_post(session, buf_text(&url), NULL, &ignored);
        json_array_extend(urls, json_object_get(page, "orders"));
        follow_next(page != NULL ? buf_text(&session->response.links) : "", &url);
    }
    return urls;
}

static bool is_open_for(const json_t *order, struct model_strings hosts)
{
    const json_t *identifiers = json_object_get(order, "identifiers");
    KUBE_FOREACH (host, hosts)
        if (field_find(identifiers, "value", host) == NULL)
            return false;
    return json_array_size(identifiers) == hosts.count &&
           (has_status(order, "pending") || has_status(order, "ready"));
}

/* Looks for an order whose URL was lost with a node or a response. Let's Encrypt has no list of
 * orders, but returns the open order when it is placed again. */
static void find_lost_order(struct call *call, struct buf *url)
{
    struct session *session = &call->session;
    json_auto_t *urls = list_orders(session);
    size_t count = json_array_size(urls);
    for (size_t i = 0; i < count && i < CANDIDATES_MAX && url->size_bytes == 0; i++) {
        const char *candidate = json_text(json_array_get(urls, count - 1 - i));
        struct error ignored = ERROR_INIT;
        json_auto_t *order = session_post(session, candidate, NULL, &ignored);
        if (is_open_for(order, call->hosts))
            buf_append_text(url, candidate);
        if (session->response.status == 429)
            break;
    }
}

static int create_order(struct call *call, struct buf *url, struct error *error)
{
    struct session *session = &call->session;
    json_t *identifiers = json_array();
    KUBE_FOREACH (host, call->hosts)
        json_array_append_new(identifiers, json_pack("{s:s, s:s}", "type", "dns", "value", host));
    if (session_send(session, field_text(session->directory, "newOrder"),
                     json_pack("{s:o}", "identifiers", identifiers), error) < 0)
        return error_prefix(error, "cannot place the order");
    if (!acme_is_url(buf_text(&session->response.location)))
        return error_set(error, ERROR_CORRUPT, "the CA sent no order URL");
    buf_append_text(url, buf_text(&session->response.location));
    return 0;
}

static int place(struct call *call, bool may_be_placed, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    int result = 0;
    if (may_be_placed)
        find_lost_order(call, &url);
    if (url.size_bytes == 0 && call->session.response.status == 429)
        result = error_set(error, ERROR_UNAVAILABLE, "the CA responded with status 429");
    else if (url.size_bytes == 0)
        result = create_order(call, &url, error);
    if (result == 0) {
        json_object_set_new(call->status, "url", json_string(buf_text(&url)));
        json_object_set_new(call->status, "accountURL",
                            json_string(buf_text(&call->session.account_url)));
        call->wait_ms = 0;
    }
    return result;
}

/* ---- Authorizations */

static bool is_token(const char *text)
{
    static const char alphabet[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    size_t length = strlen(text);
    return length > 0 && length <= ACME_TOKEN_BYTES_MAX && strspn(text, alphabet) == length;
}

static int answer_challenge(struct call *call, const char *host, const json_t *challenge,
                            struct error *error)
{
    if (!has_status(challenge, "pending") ||
        session_send(&call->session, field_text(challenge, "url"), json_object(), error) == 0)
        return 0;
    error->code =
        ERROR_UNAVAILABLE; /* The validation may have just ended. The next call finds out. */
    return error_prefix(error, "cannot start the validation of %s", host);
}

static json_t *key_authorization_of(struct call *call, const json_t *challenge)
{
    return json_sprintf("%s.%s", field_text(challenge, "token"),
                        buf_text(&call->session.thumbprint));
}

/* Lists the challenge's record. Asks the CA to validate it only if another step has published it.
 */
static int take_record(struct call *call, const char *host, const json_t *challenge,
                       struct error *error)
{
    json_t *record = field_find(json_object_get(call->status, "records"), "host", host);
    if (json_object_get(call->status, "records") == NULL)
        json_object_set_new(call->status, "records", json_array());
    if (record == NULL) {
        json_array_append_new(json_object_get(call->status, "records"),
                              json_pack("{s:s, s:o, s:s}", "host", host, "keyAuthorization",
                                        key_authorization_of(call, challenge), "state",
                                        RECORD_WANTED));
    } else if (string_equal(field_text(record, "state"), RECORD_PUBLISHED)) {
        if (answer_challenge(call, host, challenge, error) < 0)
            return -1;
        json_object_set_new(record, "state", json_string(RECORD_ANSWERED));
    }
    return 0;
}

/* Adds the challenge to `open`. Asks the CA to validate it only if an earlier call has published
 * it. */
static int take_challenge(struct call *call, const char *host, const json_t *challenge,
                          json_t *open, struct error *error)
{
    const char *token = field_text(challenge, "token");
    const struct kube_acme_challenge *published =
        KUBE_FIND(call->before->status->challenges, host, host);
    bool is_published = published != NULL && string_equal(published->token, token);
    if (!is_published)
        call->wait_ms = PUBLISH_MS;
    else if (!published->answered && answer_challenge(call, host, challenge, error) < 0)
        return -1;
    json_array_append_new(open, json_pack("{s:s, s:s, s:o, s:b}", "host", host, "token", token,
                                          "keyAuthorization", key_authorization_of(call, challenge),
                                          "answered", (int)is_published));
    return 0;
}

static int take_authorization(struct call *call, const json_t *authorization, json_t *open,
                              struct error *error)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "%s%s", field_true(authorization, "wildcard") ? "*." : "",
               field_text(authorization, "identifier.value"));
    const char *host = buf_text(&name);
    const bool uses_dns = model_strings_contain(&call->before->spec->dns01->hosts, host);
    const char *type = uses_dns ? "dns-01" : "http-01";
    const json_t *challenge =
        field_find(json_object_get(authorization, "challenges"), "type", type);
    if (!model_strings_contain(&call->hosts, host))
        return error_set(error, ERROR_DENIED,
                         "the CA sent an authorization for a name that was not ordered");
    if (has_status(authorization, "valid") ||
        (has_status(authorization, "pending") && call->is_invalid))
        return 0;
    if (!has_status(authorization, "pending")) {
        (void)acme_problem(json_object_get(challenge, "error"), ERROR_DENIED, error);
        return error_prefix(error, "the CA could not validate %s, %s", host,
                            uses_dns ? "whose TXT record must be public within propagationSeconds"
                                     : "which must resolve to the cluster and be reachable on "
                                       "port 80");
    }
    if (!is_token(field_text(challenge, "token")))
        return error_set(error, ERROR_DENIED, "the CA offers no valid %s challenge for %s", type,
                         host);
    return uses_dns ? take_record(call, host, challenge, error)
                    : take_challenge(call, host, challenge, open, error);
}

static int authorize(struct call *call, const json_t *order, struct error *error)
{
    const json_t *urls = json_object_get(order, "authorizations");
    if (json_array_size(urls) > call->hosts.count)
        return error_set(error, ERROR_DENIED, "the CA sent more authorizations than names");
    json_auto_t *open = json_array();
    int result = 0;
    for (size_t i = 0; i < json_array_size(urls) && result == 0; i++) {
        json_auto_t *authorization =
            session_post(&call->session, json_text(json_array_get(urls, i)), NULL, error);
        result = authorization != NULL ? take_authorization(call, authorization, open, error) : -1;
    }
    if (result == 0)
        json_object_set(call->status, "challenges", open);
    return result;
}

/* Fails with the reason why an order is invalid, which is usually in an authorization. */
static int explain_invalid(struct call *call, const json_t *order, struct error *error)
{
    call->is_invalid = true;
    if (authorize(call, order, error) < 0 && error->code == ERROR_DENIED)
        return -1;
    (void)acme_problem(json_object_get(order, "error"), ERROR_DENIED, error);
    return error_prefix(error, "the CA has rejected the order");
}

/* ---- The certificate */

static int finalize(struct call *call, const json_t *order, struct error *error)
{
    struct buf key = BUF_INIT, der = BUF_INIT, csr = BUF_INIT;
    acme_get_data(call->order, "key", &key);
    int result = call->session.crypto->create_csr(buf_text(&key), call->hosts.items,
                                                  call->hosts.count, &der, error);
    base64url_encode(bytes_of_buf(&der), &csr);
    if (result == 0)
        result = session_send(&call->session, field_text(order, "finalize"),
                              json_pack("{s:s}", "csr", buf_text(&csr)), error);
    acme_wipe(&key);
    buf_fini(&der);
    buf_fini(&csr);
    return result < 0 ? error_prefix(error, "cannot finalize the order") : 0;
}

/* A body that is no certificate may come from a proxy, so it is only a temporary error. */
static int check_chain(const struct call *call, const char *chain, struct error *error)
{
    const struct acme_crypto *crypto = call->session.crypto;
    struct validity validity;
    struct buf key = BUF_INIT;
    if (!crypto->read_validity(chain, &validity.begin_wall_ms, &validity.end_wall_ms))
        return error_set(error, ERROR_CORRUPT, "it is not a PEM certificate");
    acme_get_data(call->order, "key", &key);
    int result = crypto->verify(chain, buf_text(&key), error);
    acme_wipe(&key);
    if (result < 0) {
        error->code = ERROR_DENIED;
        return -1;
    }
    if (!crypto->covers(chain, call->hosts.items, call->hosts.count))
        return error_set(error, ERROR_DENIED, "it lacks a name that was ordered");
    if (validity.end_wall_ms <= now_of(call))
        return error_set(error, ERROR_DENIED, "it has expired");
    if (validity.begin_wall_ms > now_of(call) + CLOCK_SKEW_MS)
        return error_set(error, ERROR_UNAVAILABLE, "it is not valid yet; check the clocks");
    return 0;
}

static int download(struct call *call, const json_t *order, struct error *error)
{
    if (session_send(&call->session, field_text(order, "certificate"), NULL, error) < 0)
        return error_prefix(error, "cannot download the certificate");
    const char *chain = buf_text(&call->session.response.body);
    if (check_chain(call, chain, error) < 0)
        return error_prefix(error, "cannot use the CA's certificate");
    if (json_object_set_new(call->status, "chain", json_string(chain)) != 0)
        return error_set(error, ERROR_CORRUPT, "the CA's certificate is not text");
    json_object_set_new(call->status, "state", json_string(ORDER_ISSUED));
    call->is_issued = true;
    json_object_del(call->status, "challenges");
    call->wait_ms = 0;
    call->session.retry_wall_ms = 0; /* The order needs no further request. */
    return 0;
}

static int advance(struct call *call, struct error *error)
{
    json_auto_t *order = session_post(&call->session, call->before->status->url, NULL, error);
    int result = 0;
    if (order == NULL)
        result = error_prefix(error, "cannot read the order");
    else if (has_status(order, "pending"))
        result = authorize(call, order, error);
    else if (has_status(order, "ready"))
        result = finalize(call, order, error);
    else if (has_status(order, "valid"))
        result = download(call, order, error);
    else if (has_status(order, "invalid"))
        result = explain_invalid(call, order, error);
    else if (!has_status(order, "processing"))
        result = error_set(error, ERROR_CORRUPT, "the CA sent an order without a valid status");
    return result;
}

/* ---- The outcome */

static uint64_t count_up(json_t *status, const char *field, int64_t before)
{
    uint64_t count = (uint32_t)before + (uint64_t)1;
    json_object_set_new(status, field, json_integer((json_int_t)count));
    return count;
}

/* Sets a time that is `wait_ms` from now, or later if the CA has asked for that. */
static void set_attempt(struct call *call, const char *field, uint64_t wait_ms)
{
    wall_ms_t wall_ms = wait_ms > 0 ? now_of(call) + wait_ms : 0;
    json_object_del(call->status, field);
    order_set_time(call->status, field,
                   wall_ms > call->session.retry_wall_ms ? wall_ms : call->session.retry_wall_ms);
}

static void record_success(struct call *call)
{
    if (json_object_del(call->status, "errors") == 0)
        json_object_del(call->status, "message");
    json_object_del(call->status, "revision");
    json_object_del(call->status, "earliestAttempt");
    set_attempt(call, "nextAttempt", call->wait_ms);
}

static void record_error(struct call *call, uint64_t revision, struct error *error)
{
    char text[FINGERPRINT_BYTES];
    uint64_t errors_count = count_up(call->status, "errors", call->before->status->errors);
    struct backoff backoff = schedule_after_error(errors_count);
    if (error->code == ERROR_DENIED || errors_count >= ERRORS_MAX) {
        uint64_t failures_count =
            count_up(call->status, "failures", call->before->status->failures);
        backoff = schedule_after_failure(failures_count);
        call->status = json_pack("{s:s, s:I, s:O*}", "state", ORDER_FAILED, "failures",
                                 (json_int_t)failures_count, "records",
                                 json_object_get(call->status, "records"));
        json_object_set_new(call->order, "status", call->status);
        json_object_del(call->order, "data");
    }
    json_object_set_new(call->status, "message", acme_message(error));
    json_object_set_new(call->status, "revision", json_string(acme_hex(revision, text)));
    set_attempt(call, "nextAttempt", backoff.wait_ms);
    set_attempt(call, "earliestAttempt", backoff.least_ms);
}

static int call_authority(struct call *call, struct acme_step *step, struct error *error)
{
    call->wait_ms = schedule_poll_ms((uint64_t)call->before->status->polls);
    int result = session_open(&call->session, call->before->status->account_url,
                              buf_text(&step->email), error);
    if (result == 0)
        result = call->before->status->url[0] == '\0' ? place(call, step->may_be_placed, error)
                                                      : advance(call, error);
    if (result == 0 && !call->is_issued &&
        count_up(call->status, "polls", call->before->status->polls) > POLLS_MAX)
        return error_set(error, ERROR_DENIED, "the CA did not complete the order in time");
    return result;
}

static void continue_order(struct acme_step *step, const struct acme_crypto *crypto,
                           const struct acme_transport *transport)
{
    struct error error = ERROR_INIT;
    KUBE_LOCAL_TREE(acme_order, before, step->object);
    KUBE_LOCAL_TREE(acme_provider, provider, step->provider);
    struct call call = {
        .session = {.crypto = crypto,
                    .transport = transport,
                    .server = buf_text(&step->server),
                    .key = buf_text(&step->account_key)},
        .order = step->object,
        .status = json_object_get(step->object, "status"),
        .before = before,
        .hosts = {before->spec->hosts.items, min_u64(before->spec->hosts.count, ACME_HOSTS_MAX)},
        .wait_ms = (uint64_t)provider->propagation_seconds * SECOND_MS};
    int result = step->kind == ACME_STEP_PUBLISH ? records_publish(step, transport, &error)
                                                 : call_authority(&call, step, &error);
    if (result == 0)
        record_success(&call);
    else
        record_error(&call, step->revision, &error);
    session_fini(&call.session);
}

void acme_call(struct acme_step *step, const struct acme_crypto *crypto,
               const struct acme_transport *transport)
{
    struct buf key = BUF_INIT;
    if (step->kind == ACME_STEP_KEY) {
        crypto->generate_key(&key);
        acme_set_data(step->object, "key", buf_text(&key));
        acme_wipe(&key);
    } else if (step->kind == ACME_STEP_WITHDRAW) {
        records_withdraw(step, transport);
    } else {
        continue_order(step, crypto, transport);
    }
}
