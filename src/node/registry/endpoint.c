#include "src/node/registry/endpoint.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"

#define REDIRECTS_MAX 5 /* Two are common: registry -> regional host -> object store. */
/* Maximum authorization attempts per request. A second one is needed if the token has just
 * expired. */
#define AUTHORIZATIONS_MAX 2
/* Longest Retry-After delay to wait for. If the registry asks for more, the request fails. */
#define RETRY_AFTER_S_MAX 30
/* The same for a pull, whose pod shows the reason only once it has failed. */
#define PULL_RETRY_AFTER_S_MAX 1
#define BUSY_TRIES_MAX         3
#define REASON_BYTES_MAX       ((size_t)64 << 10)

int endpoint_init(struct endpoint *endpoint, const struct http_url *url, const char *repository,
                  const struct http_tls_options *tls, struct credentials *credentials,
                  const atomic_bool *cancelled, struct error *error)
{
    *endpoint = (struct endpoint){.url = *url, .credentials = *credentials, .cancelled = cancelled};
    *credentials = (struct credentials){.user = NULL};
    (void)http_url_authority(url, endpoint->authority);
    if (http_tls_new(tls, &endpoint->tls, error) < 0) {
        credentials_fini(&endpoint->credentials);
        return error_prefix(error, "registries.yaml: configs.%s.tls", endpoint->authority);
    }
    endpoint->repository = mem_strdup(repository);
    ASSERT(pthread_mutex_init(&endpoint->lock, NULL) == 0);
    return 0;
}

void endpoint_fini(struct endpoint *endpoint)
{
    pthread_mutex_destroy(&endpoint->lock);
    mem_free(endpoint->authorization);
    credentials_fini(&endpoint->credentials);
    http_tls_free(endpoint->tls);
    mem_free(endpoint->repository);
}

/* ---- Error responses */

/* Reads the server's error message (OCI distribution spec 1.1, "Error Codes") as printable
 * ASCII. */
static void read_reason(struct http_exchange *exchange, char reason[static 256])
{
    buf_auto_t body = {.limit_bytes = REASON_BYTES_MAX};
    struct error ignored = ERROR_INIT;
    size_t size_bytes = 0;
    (void)http_read_all(exchange, REASON_BYTES_MAX, &body, &ignored);
    json_auto_t *root = json_parse_buf(&body);
    const json_t *first = json_array_get(json_object_get(root, "errors"), 0);
    const char *text = json_string_value(json_object_get(first, "message"));
    if (text == NULL)
        /* Docker Hub's token service puts its message here. */
        text = json_string_value(json_object_get(root, "details"));
    for (; text != NULL && text[size_bytes] != '\0' && size_bytes < 200; size_bytes++)
        reason[size_bytes] =
            text[size_bytes] >= ' ' && text[size_bytes] <= '~' ? text[size_bytes] : '?';
    reason[size_bytes] = '\0';
}

int endpoint_explain(struct http_exchange *exchange, const char *authority, struct error *error)
{
    static const struct {
        int status;
        enum error_code code;
        const char *text;
    } meanings[] = {
        {401, ERROR_DENIED, "rejected the credentials"},
        {403, ERROR_DENIED, "denied access"},
        {404, ERROR_NOT_FOUND, "does not have the image"},
        {429, ERROR_UNAVAILABLE, "is rate limiting requests"},
        {500, ERROR_UNAVAILABLE, "had an internal error"},
        {502, ERROR_UNAVAILABLE, "cannot reach its upstream server"},
        {503, ERROR_UNAVAILABLE, "is overloaded or under maintenance"},
    };
    char reason[256];
    int status = http_status(exchange);
    enum error_code code = status >= 500 ? ERROR_UNAVAILABLE : ERROR_CORRUPT;
    const char *text = "sent an unexpected response";
    for (size_t i = 0; i < ARRAY_LENGTH(meanings); i++)
        if (meanings[i].status == status) {
            code = meanings[i].code;
            text = meanings[i].text;
        }
    read_reason(exchange, reason);
    const enum cause cause = code == ERROR_NOT_FOUND ? CAUSE_IMAGE_NOT_FOUND
                             : code == ERROR_DENIED  ? CAUSE_IMAGE_ACCESS
                                                     : CAUSE_NONE;
    return error_set_cause(error, code, cause, "%s %s (HTTP status %d%s%s)", authority, text,
                           status, reason[0] != '\0' ? ": " : "", reason);
}

/* ---- Requests and redirects */

/* Updates `url` for a redirect, or returns false if the response is not one. Sets `error` if the
 * redirect must not be followed. */
static bool next_address(const struct http_exchange *exchange, struct http_url *url,
                         struct error *error)
{
    int status = http_status(exchange);
    const char *location = http_header(exchange, "Location", 0);
    struct http_url next;
    if ((status != 301 && status != 302 && status != 303 && status != 307 && status != 308) ||
        location == NULL)
        return false;
    if (http_url_resolve(url, location, &next, error) == 0) {
        if (url->tls && !next.tls)
            error_set(error, ERROR_DENIED, "cannot follow a redirect to %s without TLS", next.host);
        *url = next;
    }
    return true;
}

/* Sends a request and follows redirects. Only the registry's own origin gets the Authorization
 * header: other hosts must not see it, and object stores reject requests with two credentials. */
static int request_over_redirects(struct endpoint *endpoint, const struct endpoint_request *first,
                                  const char *authorization, struct http_exchange **ret_exchange,
                                  bool *ret_cross_origin, struct error *error)
{
    struct http_url url = *first->url;
    const unsigned int origin_scopes =
        endpoint->listed ? ADDRESS_SCOPES_ALL : ADDRESS_SCOPES_TENANT;
    unsigned int scopes = origin_scopes;
    for (int redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
        struct http_exchange *exchange = NULL;
        buf_auto_t text = BUF_INIT;
        bool same_origin = http_url_same_origin(&url, &endpoint->url);
        buf_printf(&text, "%s%s", first->headers,
                   same_origin && authorization != NULL ? authorization : "");
        const struct http_request request = {.url = &url,
                                             .method = first->method,
                                             .body = first->body,
                                             .headers = buf_text(&text),
                                             .tls = endpoint->tls,
                                             .scopes = same_origin ? origin_scopes : scopes,
                                             .cancelled = endpoint->cancelled};
        int result = http_begin(&request, &exchange, error);
        if (result < 0 && same_origin && !endpoint->listed && error->code == ERROR_DENIED)
            return error_prefix(error, "%s is not listed in registries.yaml", endpoint->authority);
        if (result < 0)
            return -1;
        if (redirects == 0)
            scopes = http_scope(exchange);
        if (!next_address(exchange, &url, error)) {
            *ret_exchange = exchange;
            *ret_cross_origin = !same_origin;
            return 0;
        }
        http_end(exchange);
        if (error->code != ERROR_NONE)
            return error_prefix(error, "%s", endpoint->authority);
    }
    return error_set(error, ERROR_CORRUPT, "%s redirected more than %d times", endpoint->authority,
                     REDIRECTS_MAX);
}

/* ---- Authorization */

/* Returns a copy of the Authorization header that all threads share. Waits for a renewal in
 * progress. */
static char *current_authorization(struct endpoint *endpoint, unsigned int *ret_number)
{
    pthread_mutex_lock(&endpoint->lock);
    char *copy = endpoint->authorization != NULL ? mem_strdup(endpoint->authorization) : NULL;
    *ret_number = endpoint->authorizations_count;
    pthread_mutex_unlock(&endpoint->lock);
    return copy;
}

/* Renews the authorization unless another thread already has. `number` is the value that
 * `authorizations_count` had when the rejected request was sent. */
static int renew_authorization(struct endpoint *endpoint, const struct http_exchange *rejection,
                               unsigned int number, struct error *error)
{
    int result = 0;
    pthread_mutex_lock(&endpoint->lock);
    if (endpoint->authorizations_count == number) {
        char *authorization = NULL;
        result = token_authorize(endpoint, rejection, &authorization, error);
        if (result == 0) {
            mem_free(endpoint->authorization);
            endpoint->authorization = authorization;
            endpoint->authorizations_count++;
        }
    }
    pthread_mutex_unlock(&endpoint->lock);
    return result;
}

/* ---- Retries */

/* Waits for the Retry-After delay of a busy server. Returns false if there is none or it is too
 * long. */
static bool wait_for_server(const struct endpoint *endpoint, const struct http_exchange *exchange)
{
    const struct timespec piece = {.tv_nsec = HTTP_CANCEL_MS * 1000000L};
    const char *text = http_header(exchange, "Retry-After", 0);
    /* Only a delay in seconds is supported. An HTTP date parses as 0 and is ignored. */
    unsigned long pause_s = text != NULL ? strtoul(text, NULL, 10) : 0;
    int status = http_status(exchange);
    if ((status != 429 && status != 503) || pause_s == 0 ||
        pause_s > (endpoint->pushes ? RETRY_AFTER_S_MAX : PULL_RETRY_AFTER_S_MAX))
        return false;
    for (unsigned long waited_ms = 0; waited_ms < pause_s * 1000; waited_ms += HTTP_CANCEL_MS) {
        if (endpoint->cancelled != NULL && atomic_load(endpoint->cancelled))
            return false;
        nanosleep(&piece, NULL);
    }
    return true;
}

int endpoint_send(struct endpoint *endpoint, const struct endpoint_request *request,
                  struct http_exchange **ret_exchange, struct error *error)
{
    unsigned int authorizations = 0;
    unsigned int busy_tries = 0;
    while (true) {
        struct http_exchange *exchange = NULL;
        unsigned int number = 0;
        bool cross_origin = false;
        char *authorization = current_authorization(endpoint, &number);
        int result = request_over_redirects(endpoint, request, authorization, &exchange,
                                            &cross_origin, error);
        mem_free(authorization);
        if (result < 0)
            return -1;
        int status = http_status(exchange);
        if (request->ret_status != NULL)
            *request->ret_status = status;
        if (string_equal(request->method, "GET") ? status == 200 || status == 206
                                                 : status / 100 == 2) {
            *ret_exchange = exchange;
            return 0;
        }
        bool again = false;
        if (status == 401 && !cross_origin && authorizations++ < AUTHORIZATIONS_MAX) {
            result = renew_authorization(endpoint, exchange, number, error);
            again = result == 0;
        } else if (busy_tries++ < BUSY_TRIES_MAX && wait_for_server(endpoint, exchange)) {
            again = true;
        } else {
            result = endpoint_explain(exchange, endpoint->authority, error);
        }
        http_end(exchange);
        if (!again)
            return result;
    }
}

int endpoint_url(const struct endpoint *endpoint, const char *path, struct http_url *ret_url,
                 struct error *error)
{
    *ret_url = endpoint->url;
    size_t prefix_bytes = strlen(ret_url->target),
           room_bytes = sizeof(ret_url->target) - prefix_bytes;
    int size =
        snprintf(ret_url->target + prefix_bytes, room_bytes, "/%s/%s", endpoint->repository, path);
    if (size < 0 || (size_t)size >= room_bytes)
        return error_set(error, ERROR_LIMIT, "the image URL is too long");
    return 0;
}

int endpoint_get(struct endpoint *endpoint, const char *path, const char *headers,
                 struct http_exchange **ret_exchange, struct error *error)
{
    struct http_url url;
    const struct endpoint_request request = {.method = "GET", .url = &url, .headers = headers};
    if (endpoint_url(endpoint, path, &url, error) < 0)
        return -1;
    return endpoint_send(endpoint, &request, ret_exchange, error);
}
