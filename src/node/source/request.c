/* The HTTP requests of a download: credentials, redirects, errors and retries. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "model/encoding/json_field.h"
#include "repository/s3.h"
#include "source_internal.h"

#define REDIRECTS_MAX 10
/* The pauses between attempts total 7.5 s, which bridges a restart of the server. */
#define ATTEMPTS_MAX   5
#define BACKOFF_MS_MIN 500
/* A transfer that is slower than 128 kbit/s times out. */
#define BYTES_PER_MS_MIN 16
#define ERROR_BYTES_MAX  ((size_t)16 << 10)
#define PAGE_BYTES_MAX   ((size_t)8 << 20)

/* Hugging Face explains an error in a header, and S3 in the body. */
static int fail_with_response(struct http_exchange *exchange, struct error *error)
{
    char text[200];
    buf_auto_t body = BUF_INIT;
    const int status = http_status(exchange);
    const char *header = http_header(exchange, "x-error-message", 0);
    (void)snprintf(text, sizeof(text), "%s", header != NULL ? header : "");
    if (header == NULL && http_read_all(exchange, ERROR_BYTES_MAX, &body, error) == 0)
        s3_element_text(bytes_of_buf(&body), "Message", text, sizeof(text));
    const bool is_transient = status >= 500 || status == 408 || status == 429;
    return error_set(error, is_transient ? ERROR_UNAVAILABLE : ERROR_DENIED,
                     "the server responded with status %d%s%s%s", status,
                     text[0] != '\0' ? ": " : "", text,
                     status == 401 || status == 403 ? " (check nodePublishSecretRef)" : "");
}

static bool is_redirect(int status)
{
    return (status >= 301 && status <= 303) || status == 307 || status == 308;
}

/* Replaces `url` with the target of a redirect. Fails for any other response. */
static int redirect(struct http_exchange *exchange, struct http_url *url, struct error *error)
{
    const struct http_url base = *url;
    const char *location = http_header(exchange, "location", 0);
    if (!is_redirect(http_status(exchange)) || location == NULL)
        return fail_with_response(exchange, error);
    if (http_url_resolve(&base, location, url, error) < 0)
        return error_prefix(error, "invalid redirect");
    return base.tls && !url->tls
               ? error_set(error, ERROR_DENIED, "the server redirects from HTTPS to HTTP")
               : 0;
}

int source_get(const struct source *source, const char *url, uint64_t offset_bytes,
               struct http_exchange **ret_exchange, struct error *error)
{
    struct http_url at;
    bool is_trusted = true;
    if (http_url_parse(url, &at, error) < 0)
        return -1;
    for (int i = 0; i <= REDIRECTS_MAX; i++) {
        buf_auto_t headers = BUF_INIT;
        struct http_exchange *exchange = NULL;
        /* Another server must neither get the credentials nor choose what they are used for. */
        is_trusted = is_trusted && http_url_same_origin(&at, &source->origin);
        if (is_trusted)
            source->authorize(source, &at, &headers);
        if (offset_bytes > 0)
            buf_printf(&headers, "Range: bytes=%" PRIu64 "-\r\n", offset_bytes);
        const struct http_request request = {.url = &at,
                                             .headers = buf_text(&headers),
                                             .tls = source->tls,
                                             .scopes = source->options->scopes,
                                             .bytes_per_ms_min = BYTES_PER_MS_MIN};
        if (http_begin(&request, &exchange, error) < 0)
            return -1;
        if (http_status(exchange) == 200 || (offset_bytes > 0 && http_status(exchange) == 206)) {
            *ret_exchange = exchange;
            return 0;
        }
        int result = redirect(exchange, &at, error);
        http_end(exchange);
        if (result < 0)
            return -1;
    }
    return error_set(error, ERROR_LIMIT, "more than %d redirects", REDIRECTS_MAX);
}

bool source_retries(const struct error *error, unsigned int *failures_count)
{
    /* A timeout counts as several attempts, because it takes so long. */
    *failures_count += error->code == ERROR_TIMEOUT ? ATTEMPTS_MAX / 2 + 1 : 1;
    if ((error->code != ERROR_UNAVAILABLE && error->code != ERROR_TIMEOUT) ||
        *failures_count >= ATTEMPTS_MAX)
        return false;
    (void)poll(NULL, 0, BACKOFF_MS_MIN << (*failures_count - 1));
    return true;
}

/* Finds the target in `Link: <URL>; rel="next"` (RFC 8288). */
static void read_next_link(const struct http_exchange *exchange, struct buf *next)
{
    const char *link = http_header(exchange, "link", 0);
    const char *relation = link != NULL ? strstr(link, "rel=\"next\"") : NULL;
    const char *start = relation != NULL ? memrchr(link, '<', (size_t)(relation - link)) : NULL;
    buf_clear(next);
    if (start != NULL)
        buf_append(next, start + 1, strcspn(start + 1, ">"));
}

int source_read_page(const struct source *source, const char *url, struct buf *page,
                     struct buf *next, struct error *error)
{
    unsigned int failures_count = 0;
    int result = 0;
    do {
        struct http_exchange *exchange = NULL;
        buf_clear(page);
        result = source_get(source, url, 0, &exchange, error);
        if (result == 0)
            result = http_read_all(exchange, PAGE_BYTES_MAX, page, error);
        if (result == 0 && next != NULL)
            read_next_link(exchange, next);
        http_end(exchange);
    } while (result < 0 && source_retries(error, &failures_count));
    return result;
}

int source_set_endpoint(struct source *source, const char *otherwise, struct error *error)
{
    const char *given = field_text(source->options->attributes, "endpoint");
    const char *endpoint = given[0] != '\0' ? given : otherwise;
    const size_t length = strlen(endpoint);
    buf_append(&source->base, endpoint, length - (endpoint[length - 1] == '/'));
    return http_url_parse(endpoint, &source->origin, error) < 0
               ? error_prefix(error, "invalid endpoint")
               : 0;
}
