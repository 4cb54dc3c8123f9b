/* The transport of ACME: signed requests, nonces, problem documents and account registration. */
#include "src/features/certificates/core/acme_requests.h"

#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "src/features/certificates/core/acme_renewal_times.h"

#define PROBLEM_PREFIX "urn:ietf:params:acme:error:"
/* A CA may reject any nonce, and sends a new one with the error (RFC 8555 6.5). */
#define NONCE_ATTEMPTS_MAX 12
#define NONCE_BYTES_MAX    512
/* The wait after a rate limit error that has no Retry-After. */
#define RATE_LIMIT_MS HOUR_MS

static bool is_word(const char *text, size_t bytes_max)
{
    size_t length = 0;
    while (text[length] > ' ' && text[length] <= '~')
        length++;
    return text[length] == '\0' && length > 0 && length <= bytes_max;
}

bool acme_is_url(const char *text)
{
    return string_has_prefix(text, "https://") && is_word(text, ACME_URL_BYTES_MAX);
}

/* ---- Responses */

static const char *problem_type(const json_t *problem)
{
    const char *type = field_text(problem, "type");
    return string_has_prefix(type, PROBLEM_PREFIX) ? type + strlen(PROBLEM_PREFIX) : "";
}

int acme_problem(const json_t *problem, enum error_code code, struct error *error)
{
    const char *type = problem_type(problem), *detail = field_text(problem, "detail");
    return error_set(error, code, "%.400s%s%.40s%s", detail[0] != '\0' ? detail : "no reason given",
                     type[0] != '\0' ? " (" : "", type, type[0] != '\0' ? ")" : "");
}

static json_t *parse_body(const struct session *session)
{
    const struct buf *body = &session->response.body;
    return json_loadb(buf_text(body), body->size_bytes, 0, NULL);
}

/* Returns the response's JSON object, or NULL. */
static json_t *parse_object(const struct session *session, const char *url, struct error *error)
{
    json_t *object = parse_body(session);
    if (json_is_object(object))
        return object;
    json_decref(object);
    error_set(error, ERROR_CORRUPT, "the response of %.200s is not a JSON object", url);
    return NULL;
}

/* Fails unless the status is 2xx. ERROR_CONFLICT means that the nonce was rejected. */
static int check_status(struct session *session, struct error *error)
{
    int status = session->response.status;
    if (status / 100 == 2)
        return 0;
    json_auto_t *problem = parse_body(session);
    const char *type = problem_type(problem);
    bool is_limited = status == 429 || string_equal(type, "rateLimited");
    enum error_code code = ERROR_UNAVAILABLE;
    if (is_limited && session->response.retry_after.size_bytes == 0)
        session->retry_wall_ms =
            session->transport->now(session->transport->context) + RATE_LIMIT_MS;
    if (string_equal(type, "badNonce"))
        code = ERROR_CONFLICT;
    /* An order is "not ready" if a predecessor's request has just finalized it. */
    else if (status / 100 == 4 && status != 408 && !is_limited &&
             !string_equal(type, "orderNotReady"))
        code = ERROR_DENIED;
    (void)acme_problem(problem, code, error);
    return error_prefix(error, "the CA responded with status %d", status);
}

static void response_fini(struct acme_response *response)
{
    buf_fini(&response->body);
    buf_fini(&response->location);
    buf_fini(&response->replay_nonce);
    buf_fini(&response->retry_after);
    buf_fini(&response->links);
}

static int exchange(struct session *session, const char *url, const char *body, struct error *error)
{
    const struct acme_transport *transport = session->transport;
    struct acme_response *response = &session->response;
    if (!acme_is_url(url))
        return error_set(error, ERROR_CORRUPT, "the CA sent a missing or invalid URL");
    response_fini(response);
    if (transport->send(transport->context, url, body, response, error) < 0) {
        error->code = ERROR_UNAVAILABLE;
        return -1;
    }
    buf_clear(&session->nonce);
    if (is_word(buf_text(&response->replay_nonce), NONCE_BYTES_MAX))
        buf_append_text(&session->nonce, buf_text(&response->replay_nonce));
    wall_ms_t retry_wall_ms =
        schedule_retry_after(buf_text(&response->retry_after), transport->now(transport->context));
    if (retry_wall_ms > session->retry_wall_ms)
        session->retry_wall_ms = retry_wall_ms;
    return check_status(session, error);
}

/* ---- Requests */

static void append_encoded(const json_t *json, struct buf *out)
{
    buf_auto_t text = BUF_INIT;
    model_json_write(json, &text);
    base64url_encode(bytes_of_buf(&text), out);
}

/* Appends a JWS in the flattened JSON serialization (RFC 7515 7.2.2, RFC 8555 6.2). */
static int append_jws(const struct session *session, const char *url, const json_t *payload,
                      struct buf *jws, struct error *error)
{
    buf_auto_t header = BUF_INIT, content = BUF_INIT, input = BUF_INIT, signature = BUF_INIT;
    json_auto_t *fields = json_pack("{s:s, s:s, s:s}", "alg", "ES256", "nonce",
                                    buf_text(&session->nonce), "url", url);
    if (session->account_url.size_bytes > 0)
        json_object_set_new(fields, "kid", json_string(buf_text(&session->account_url)));
    else
        json_object_set_new(fields, "jwk", json_loads(buf_text(&session->jwk), 0, NULL));
    append_encoded(fields, &header);
    if (payload != NULL)
        append_encoded(payload, &content);
    buf_printf(&input, "%s.%s", buf_text(&header), buf_text(&content));
    int result = session->crypto->sign(session->key, bytes_of_buf(&input), &signature, error);
    buf_printf(jws, "{\"protected\":\"%s\",\"payload\":\"%s\",\"signature\":\"", buf_text(&header),
               buf_text(&content));
    base64url_encode(bytes_of_buf(&signature), jws);
    buf_append_text(jws, "\"}");
    return result;
}

static int send_once(struct session *session, const char *url, const json_t *payload,
                     struct error *error)
{
    buf_auto_t jws = BUF_INIT;
    if (session->nonce.size_bytes == 0 &&
        exchange(session, field_text(session->directory, "newNonce"), NULL, error) < 0)
        return -1;
    if (session->nonce.size_bytes == 0)
        return error_set(error, ERROR_CORRUPT, "the CA sent no nonce");
    int result = append_jws(session, url, payload, &jws, error);
    if (result == 0)
        result = exchange(session, url, buf_text(&jws), error);
    return result;
}

int session_send(struct session *session, const char *url, json_t *payload, struct error *error)
{
    int result = send_once(session, url, payload, error);
    for (int i = 1; i < NONCE_ATTEMPTS_MAX && result < 0 && error->code == ERROR_CONFLICT; i++)
        result = send_once(session, url, payload, error);
    json_decref(payload);
    return result;
}

json_t *session_post(struct session *session, const char *url, json_t *payload, struct error *error)
{
    return session_send(session, url, payload, error) == 0 ? parse_object(session, url, error)
                                                           : NULL;
}

/* ---- The account */

/* Asks for a new account. A CA that knows the key returns the existing one, and ignores the contact
 * in the request (RFC 8555 7.3.1). */
static int find_account(struct session *session, const char *email, struct error *error)
{
    json_auto_t *contact =
        email[0] != '\0' ? json_pack("[o]", json_sprintf("mailto:%s", email)) : NULL;
    json_auto_t *account = session_post(
        session, field_text(session->directory, "newAccount"),
        json_pack("{s:b, s:O*}", "termsOfServiceAgreed", 1, "contact", contact), error);
    const char *url = buf_text(&session->response.location);
    int result = account != NULL ? 0 : -1;
    if (result == 0 && !acme_is_url(url))
        result = error_set(error, ERROR_CORRUPT, "the CA sent no account URL");
    if (result == 0) {
        buf_append_text(&session->account_url, url);
        buf_append_text(&session->orders_url, field_text(account, "orders"));
    }
    if (result == 0 && session->response.status == 200 && contact != NULL &&
        !json_equal(contact, json_object_get(account, "contact")))
        result = session_send(session, buf_text(&session->account_url),
                              json_pack("{s:O}", "contact", contact), error);
    return result < 0 ? error_prefix(error, "cannot register the account") : 0;
}

int session_open(struct session *session, const char *account_url, const char *email,
                 struct error *error)
{
    if (session->crypto->describe_key(session->key, &session->jwk, &session->thumbprint, error) < 0)
        return error_prefix(error, "cannot use the account key");
    if (exchange(session, session->server, NULL, error) == 0)
        session->directory = parse_object(session, session->server, error);
    if (session->directory == NULL)
        return error_prefix(error, "cannot read the directory");
    buf_append_text(&session->account_url, account_url);
    return account_url[0] != '\0' ? 0 : find_account(session, email, error);
}

void session_fini(struct session *session)
{
    json_decref(session->directory);
    buf_fini(&session->jwk);
    buf_fini(&session->thumbprint);
    buf_fini(&session->nonce);
    buf_fini(&session->account_url);
    buf_fini(&session->orders_url);
    response_fini(&session->response);
}
