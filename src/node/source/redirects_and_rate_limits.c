/* The HTTP requests of a download: credentials, redirects, errors, rate limits and retries. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/clock.h"
#include "repository/s3.h"
#include "src/node/source/source_internal.h"

#define REDIRECTS_MAX 10
/* The pauses between attempts total 7.5 s, which bridges a restart of the server. */
#define ATTEMPTS_MAX   5
#define BACKOFF_MS_MIN 500
/* A transfer that is slower than 128 kbit/s times out. */
#define BYTES_PER_MS_MIN 16
#define ERROR_BYTES_MAX  ((size_t)16 << 10)
#define PAGE_BYTES_MAX   ((size_t)8 << 20)
/* For rate limits: the pause if the server names none, the longest one, and how many in a row. */
#define PAUSE_DEFAULT_S 5
#define PAUSE_S_MAX     3600
#define PAUSES_MAX      30

const char *source_header(const struct http_exchange *exchange, const char *name)
{
    const char *value = http_header(exchange, name, 0);
    return string_or_empty(value);
}

/* ---- Rate limits */

static int64_t parse_date_s(const char *text, int64_t otherwise_s)
{
    struct tm parts = {0};
    return strptime(text, "%a, %d %b %Y %T GMT", &parts) != NULL ? timegm(&parts) : otherwise_s;
}

/* Returns the pause that the response asks for, or 0. Reads Retry-After (RFC 9110 10.2.3), and the
 * Hub's `RateLimit: "NAME";r=REMAINING;t=SECONDS`, which also announces the last request. */
static uint64_t requested_pause_s(const struct http_exchange *exchange)
{
    const char *after = source_header(exchange, "retry-after");
    const char *limit = strstr(source_header(exchange, "ratelimit"), "r=0;");
    const char *reset = limit != NULL ? strstr(limit, "t=") : NULL;
    const int status = http_status(exchange);
    int64_t pause_s = PAUSE_DEFAULT_S;
    if (after[0] != '\0' && (status == 429 || status == 503))
        pause_s = after[0] <= '9' ? strtoll(after, NULL, 10)
                                  : parse_date_s(after, 0) -
                                        parse_date_s(source_header(exchange, "date"), time(NULL));
    else if (reset != NULL)
        pause_s = strtoll(reset + strlen("t="), NULL, 10);
    else if (status != 429)
        return 0;
    return pause_s < 1 ? 1 : min_u64((uint64_t)pause_s, PAUSE_S_MAX);
}

static void note_rate_limit(struct source_lane *lane, const struct http_exchange *exchange)
{
    const uint64_t pause_s = requested_pause_s(exchange), end_ms = monotonic_ms() + pause_s * 1000;
    uint_fast64_t known_ms = 0;
    lane->was_limited = pause_s > 0 && http_status(exchange) == 429;
    while (pause_s > 0 && known_ms < end_ms &&
           !atomic_compare_exchange_weak(&lane->source->resume_ms, &known_ms, end_ms))
        continue;
}

static void await_rate_limit(const struct source_lane *lane)
{
    uint64_t now_ms = 0, end_ms = 0;
    while ((now_ms = monotonic_ms()) < (end_ms = atomic_load(&lane->source->resume_ms))) {
        const uint64_t pause_ms = end_ms - now_ms;
        (void)channel_send(lane->fd, CHANNEL_PAUSE,
                           (struct bytes){(const uint8_t *)&pause_ms, sizeof(pause_ms)},
                           &ERROR_INIT);
        (void)poll(NULL, 0, (int)pause_ms);
    }
}

/* ---- Requests */

/* Hugging Face explains an error in a header, and S3 in the body. */
static int fail_with_response(const struct http_exchange *exchange, const struct buf *body,
                              struct error *error)
{
    char text[200];
    const int status = http_status(exchange);
    const char *header = http_header(exchange, "x-error-message", 0);
    TEXT_COPY(text, string_or_empty(header));
    if (header == NULL)
        s3_element_text(bytes_of_buf(body), "Message", text, sizeof(text));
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
    buf_auto_t body = BUF_INIT;
    /* The connection can be reused only after the body. */
    (void)http_read_all(exchange, ERROR_BYTES_MAX, &body, error);
    if (!is_redirect(http_status(exchange)) || location == NULL)
        return fail_with_response(exchange, &body, error);
    if (http_url_resolve(&base, location, url, error) < 0)
        return error_prefix(error, "invalid redirect");
    return base.tls && !url->tls
               ? error_set(error, ERROR_DENIED, "the server redirects from HTTPS to HTTP")
               : 0;
}

/* Uses the lane's connection to the server, if that still works. Returns NULL after a failure. */
static struct http_exchange *exchange_with(struct source_lane *lane,
                                           const struct http_request *request, struct error *error)
{
    size_t i = 0;
    while (i < SOURCE_SERVERS_MAX && !http_url_same_origin(&lane->servers[i].url, request->url))
        i++;
    if (i == SOURCE_SERVERS_MAX)
        i = lane->servers_count++ % SOURCE_SERVERS_MAX;
    else if (http_again(lane->servers[i].exchange, request))
        return lane->servers[i].exchange;
    http_end(lane->servers[i].exchange);
    lane->servers[i].exchange = NULL;
    lane->servers[i].url = *request->url;
    (void)http_begin(request, &lane->servers[i].exchange, error);
    return lane->servers[i].exchange;
}

int source_get(struct source_lane *lane, const char *url, const char *range,
               struct http_exchange **ret_exchange, struct error *error)
{
    const struct source *source = lane->source;
    struct http_url at;
    bool is_trusted = true;
    if (http_url_parse(url, &at, error) < 0)
        return -1;
    lane->was_limited = false;
    await_rate_limit(lane);
    for (int i = 0; i <= REDIRECTS_MAX; i++) {
        buf_auto_t headers = BUF_INIT;
        /* Another server must neither get the credentials nor choose what they are used for. */
        is_trusted = is_trusted && http_url_same_origin(&at, &source->origin);
        if (is_trusted)
            source->authorize(source, &at, &headers);
        if (range != NULL)
            buf_printf(&headers, "Range: bytes=%s\r\n", range);
        const struct http_request request = {.url = &at,
                                             .headers = buf_text(&headers),
                                             .tls = source->tls,
                                             .keeps_alive = true,
                                             .scopes = source->options->scopes,
                                             .bytes_per_ms_min = BYTES_PER_MS_MIN};
        struct http_exchange *exchange = exchange_with(lane, &request, error);
        if (exchange == NULL)
            return -1;
        const int status = http_status(exchange);
        note_rate_limit(lane, exchange);
        if (status == 200 || (range != NULL && (status == 206 || status == 416))) {
            *ret_exchange = exchange;
            return 0;
        }
        if (is_trusted)
            TEXT_COPY(lane->region, source_header(exchange, "x-amz-bucket-region"));
        if (redirect(exchange, &at, error) < 0)
            return -1;
    }
    return error_set(error, ERROR_LIMIT, "more than %d redirects", REDIRECTS_MAX);
}

bool source_retries(const struct source_lane *lane, const struct error *error,
                    struct source_attempts *attempts)
{
    if (lane->was_limited)
        return ++attempts->limited_count < PAUSES_MAX;
    /* A timeout counts as several attempts, because it takes so long. */
    attempts->failed_count += error->code == ERROR_TIMEOUT ? ATTEMPTS_MAX / 2 + 1 : 1;
    if ((error->code != ERROR_UNAVAILABLE && error->code != ERROR_TIMEOUT) ||
        attempts->failed_count >= ATTEMPTS_MAX)
        return false;
    (void)poll(NULL, 0, BACKOFF_MS_MIN << (attempts->failed_count - 1));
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

int source_read_page(struct source *source, const char *url, struct buf *page, struct buf *next,
                     struct error *error)
{
    struct source_attempts attempts = {0};
    int result = 0;
    do {
        struct http_exchange *exchange = NULL;
        buf_clear(page);
        result = source_get(source->lanes, url, NULL, &exchange, error);
        if (result == 0)
            result = http_read_all(exchange, PAGE_BYTES_MAX, page, error);
        if (result == 0 && next != NULL)
            read_next_link(exchange, next);
    } while (result < 0 && source_retries(source->lanes, error, &attempts));
    return result;
}

int source_set_endpoint(struct source *source, const char *otherwise, struct error *error)
{
    const char *given = field_text(source->options->attributes, "endpoint");
    const char *endpoint = given[0] != '\0' ? given : otherwise;
    const size_t length = strlen(endpoint);
    buf_clear(&source->base);
    buf_append(&source->base, endpoint, length - (endpoint[length - 1] == '/'));
    return http_url_parse(endpoint, &source->origin, error) < 0
               ? error_prefix(error, "invalid endpoint")
               : 0;
}
