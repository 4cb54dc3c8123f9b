/* One HTTP exchange between a client and a pod on this node or an extension API server, which is
 * also called the pod here. It is not trusted, so its response is parsed and framed again, and the
 * client's connection closes after it. */
#include <string.h>

#include "api/host/exec.h"
#include "api/host/https.h"
#include "base/array.h"
#include "base/bytes.h"
#include "http1/forward.h"
#include "http1/framing.h"
#include "http1/request.h"
#include "src/api/peers/peer_request.h"
#include "src/api/proxy/html_links.h"
#include "src/api/proxy/proxy.h"
#include "src/api/request/upgrade.h"

/* Maximum client input before the pod's 101 response. */
#define EARLY_BYTES_MAX ((size_t)64 << 10)

/* ---- The request */

/* Returns true for a header that carries a credential or an identity, or that the proxy writes
 * itself. Accept-Encoding is withheld because links cannot be rewritten in a compressed page. */
static bool is_withheld(const struct http1_field *field)
{
    static const char *const prefixes[] = {"authorization", "impersonate-",    "shoal-",
                                           "host",          "accept-encoding", "x-forwarded-uri"};
    static const char token[] = UPGRADE_TOKEN_PROTOCOL;
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++) {
        size_t length = strlen(prefixes[i]);
        struct bytes name = field->name;
        if (prefixes[i][length - 1] == '-' && name.size_bytes > length)
            name.size_bytes = length;
        if (http1_equals_nocase(name, prefixes[i]))
            return true;
    }
    return field->value.size_bytes > 0 &&
           memmem(field->value.data, field->value.size_bytes, token, strlen(token)) != NULL;
}

void proxy_keep_fields(struct api_request *request, const struct http1_head *head)
{
    for (size_t i = 0; i < head->fields_count; i++) {
        const struct http1_field *field = &head->fields[i];
        if (is_withheld(field) || http1_is_hop_by_hop(head, field->name))
            continue;
        buf_append_bytes(&request->fields, field->name);
        buf_append_text(&request->fields, ": ");
        buf_append_bytes(&request->fields, field->value);
        buf_append_text(&request->fields, "\r\n");
    }
}

static void format_head(const struct api_request *request, const char *pod_host, struct buf *head)
{
    const char *slash = request->tail[0] == '/' ? "" : "/";
    http1_request_begin(head, http1_method_str(request->method),
                        request->host.size_bytes > 0 ? buf_text(&request->host) : pod_host, "%s%s",
                        slash, request->tail);
    buf_append_text(head, buf_text(&request->fields));
    buf_printf(head, "X-Forwarded-Uri: %s%s%.*s\r\n", request->path, slash,
               (int)strcspn(request->tail, "?"), request->tail);
    if (peer_request_upgrades(request))
        buf_printf(head, "Connection: Upgrade\r\nUpgrade: %s\r\n", buf_text(&request->upgrade));
    else
        buf_append_text(head, "Connection: close\r\n");
    const bool has_body = request->body.size_bytes > 0 ||
                          (request->method != HTTP1_GET && request->method != HTTP1_HEAD);
    http1_request_end(head, has_body ? HTTP1_BODY_SIZED : HTTP1_BODY_NONE,
                      request->body.size_bytes);
}

/* ---- State */

enum stage { STAGE_HEAD, STAGE_BODY, STAGE_TUNNEL };

struct exchange {
    struct api_request *request;
    void *dial;              /* NULL once the pod's side has ended. */
    struct api_host_dial io; /* Writes to, pauses and closes `dial`. */
    bool is_extension;
    enum stage stage;
    struct buf head;  /* The pod's output, until its head is complete. */
    struct buf early; /* The client's input, until the pod has switched protocols. */
    struct http1_framing body;
    bool rewrites;
    struct buf pod_host; /* "10.244.0.2:80" */
    struct links links;
};

static const struct api_host *host_of(const struct exchange *exchange)
{
    return &exchange->request->api->host;
}

static void exchange_fini(void *state)
{
    struct exchange *exchange = state;
    const struct api_host *host = host_of(exchange);
    if (exchange->dial != NULL)
        exchange->io.close(host->context, exchange->dial);
    buf_fini(&exchange->head);
    buf_fini(&exchange->early);
    buf_fini(&exchange->pod_host);
    links_fini(&exchange->links);
}

/* Ends the exchange. If the response has begun, the client sees that it is incomplete. */
static void fail(struct exchange *exchange, const char *message)
{
    exchange->request->keep_alive = false;
    if (exchange->stage != STAGE_HEAD)
        respond_raw_end(exchange->request);
    else
        respond_failure(exchange->request, 503, "ServiceUnavailable", NULL,
                        "error trying to reach service: %s", message);
}

static void fail_with(struct exchange *exchange, const struct error *error)
{
    if (exchange->stage == STAGE_HEAD)
        respond_cause(exchange->request, error->cause);
    fail(exchange, error->message);
}

static void finish(struct exchange *exchange)
{
    buf_auto_t rest = BUF_INIT;
    exchange->request->keep_alive = false;
    if (!exchange->request->response.is_chunked) {
        respond_raw_end(exchange->request);
        return;
    }
    links_end(&exchange->links, &rest);
    respond_chunk(exchange->request, bytes_of_buf(&rest));
    respond_end(exchange->request);
}

/* ---- Data from the client */

/* Input reaches the pod only after it has switched protocols, so that a client cannot send a second
 * request that was not authorized. */
static void on_input(void *state, struct bytes data)
{
    struct exchange *exchange = state;
    const struct api_host *host = host_of(exchange);
    if (exchange->stage == STAGE_HEAD) {
        buf_append_bytes(&exchange->early, data);
        if (exchange->early.overflowed)
            fail(exchange, "the client sent too much data before the response");
    } else if (exchange->stage == STAGE_TUNNEL) {
        exchange->io.write(host->context, exchange->dial, data);
        if (exchange->io.queued_bytes(host->context, exchange->dial) >= WRITE_AHEAD_BYTES)
            request_pause_input(exchange->request, true);
    }
}

static void on_sent(void *user)
{
    struct exchange *exchange = user;
    request_pause_input(exchange->request, false);
}

static void on_pause(void *state, bool paused)
{
    struct exchange *exchange = state;
    if (exchange->dial != NULL)
        exchange->io.pause(host_of(exchange)->context, exchange->dial, paused);
}

/* ---- The response */

static struct http1_field *find_field(struct http1_head *head, const char *name)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, name))
            return &head->fields[i];
    return NULL;
}

static bool is_plain_html(struct http1_head *head)
{
    const struct http1_field *type = find_field(head, "content-type");
    struct bytes media = {.data = type != NULL ? type->value.data : NULL};
    while (type != NULL && media.size_bytes < type->value.size_bytes &&
           strchr("; \t", media.data[media.size_bytes]) == NULL)
        media.size_bytes++;
    return http1_equals_nocase(media, "text/html") && head->status != 206 &&
           find_field(head, "content-encoding") == NULL;
}

static void send_head(struct exchange *exchange, struct http1_head *head)
{
    struct http1_field *location = find_field(head, "location");
    buf_auto_t url = BUF_INIT, text = BUF_INIT;
    http1_framing_init(&exchange->body, head);
    exchange->request->pending.times_out = false;
    exchange->rewrites =
        !exchange->is_extension && head->body != HTTP1_BODY_NONE && is_plain_html(head);
    exchange->stage = head->status == 101 ? STAGE_TUNNEL : STAGE_BODY;
    if (location != NULL && !exchange->is_extension) {
        links_rewrite_url(&exchange->links, location->value, &url);
        location->value = bytes_of_buf(&url);
    }
    if (exchange->stage == STAGE_BODY && (exchange->rewrites || head->body == HTTP1_BODY_TO_END))
        head->body = HTTP1_BODY_CHUNKED;
    head->upgrades = exchange->stage == STAGE_TUNNEL;
    exchange->request->response.is_chunked = !head->upgrades && head->body == HTTP1_BODY_CHUNKED;
    http1_forward_response(head, HTTP1_CLOSE, &text);
    respond_raw(exchange->request, bytes_of_buf(&text));
}

/* Sends what follows the head to the client.  */
static void send_body(struct exchange *exchange, struct bytes data)
{
    struct api_request *request = exchange->request;
    buf_auto_t plain = BUF_INIT, page = BUF_INIT;
    size_t used_bytes = 0;
    bool is_body = exchange->stage == STAGE_BODY;
    bool valid = !is_body || exchange->body.done || data.size_bytes == 0 ||
                 http1_framing_decode(&exchange->body, data, &plain, NULL, &used_bytes);
    if (is_body)
        data = bytes_of_buf(&plain);
    if (is_body && exchange->rewrites) {
        links_rewrite_page(&exchange->links, data, &page);
        data = bytes_of_buf(&page);
    }
    if (data.size_bytes > 0)
        (request->response.is_chunked ? respond_chunk : respond_raw)(request, data);
    if (!valid)
        fail(exchange, "the response body is malformed");
    else if (is_body && exchange->body.done)
        finish(exchange);
}

/* Parses the head of the final response, and discards informational responses before it. */
static enum http1_verdict read_head(struct exchange *exchange, struct http1_head *ret_head)
{
    const struct api_request *request = exchange->request;
    struct buf *input = &exchange->head;
    for (;; buf_consume(input, ret_head->size_bytes)) {
        enum http1_verdict verdict =
            input->size_bytes == 0
                ? HTTP1_MORE
                : http1_read_response(bytes_of_buf(input),
                                      bytes_of_string(http1_method_str(request->method)), ret_head);
        if (verdict != HTTP1_COMPLETE || ret_head->status >= 200)
            return verdict;
        if (ret_head->status == 101)
            return peer_request_upgrades(request) && ret_head->upgrades ? verdict : HTTP1_REJECTED;
    }
}

static void on_data(void *user, struct bytes data)
{
    struct exchange *exchange = user;
    struct http1_head head;
    if (!request_is_running(exchange->request))
        return;
    if (exchange->stage != STAGE_HEAD) {
        send_body(exchange, data);
        return;
    }
    buf_append_bytes(&exchange->head, data);
    enum http1_verdict verdict = read_head(exchange, &head);
    if (verdict == HTTP1_REJECTED)
        fail(exchange, exchange->is_extension
                           ? "the response is not valid HTTP/1.1"
                           : "the response is not valid HTTP/1.1; for TLS, use https:NAME:PORT");
    if (verdict != HTTP1_COMPLETE)
        return;
    /* A client would send its credentials to the new location (CVE-2022-3172). */
    if (exchange->is_extension && head.status / 100 == 3 && find_field(&head, "location") != NULL) {
        exchange->request->keep_alive = false;
        respond_failure(exchange->request, 502, "InternalError", NULL,
                        "the backend attempted to redirect this request, which is not permitted");
        return;
    }
    send_head(exchange, &head);
    buf_auto_t input = exchange->head;
    exchange->head = BUF_INIT;
    if (exchange->early.size_bytes > 0)
        on_input(exchange, (struct bytes){exchange->early.data, exchange->early.size_bytes});
    send_body(exchange,
              (struct bytes){input.data + head.size_bytes, input.size_bytes - head.size_bytes});
}

static void on_ended(void *user, const struct error *error)
{
    struct exchange *exchange = user;
    exchange->dial = NULL;
    if (error == NULL && exchange->stage == STAGE_BODY && exchange->body.body == HTTP1_BODY_TO_END)
        finish(exchange);
    else if (error != NULL)
        fail_with(exchange, error);
    else
        fail(exchange, "the pod closed the connection");
}

/* ---- Starting */

static struct exchange *exchange_new(struct api_request *request,
                                     struct api_dial_callbacks *ret_callbacks)
{
    struct exchange *exchange = request_suspend(
        request, sizeof(*exchange),
        (struct pending){.release = exchange_fini, .pause = on_pause, .input = on_input});
    exchange->request = request;
    buf_init(&exchange->early, EARLY_BYTES_MAX);
    *ret_callbacks = (struct api_dial_callbacks){
        .user = exchange, .on_data = on_data, .on_sent = on_sent, .on_ended = on_ended};
    return exchange;
}

static void send_request(struct exchange *exchange, const struct buf *head)
{
    struct api_request *request = exchange->request;
    void *context = host_of(exchange)->context;
    request->pending.times_out = exchange->is_extension;
    exchange->io.write(context, exchange->dial, bytes_of_buf(head));
    exchange->io.write(context, exchange->dial, bytes_of_buf(&request->body));
}

void proxy_exchange(struct api_request *request, const struct proxy_target *target)
{
    const struct api_host *host = &request->api->host;
    struct api_dial_callbacks callbacks;
    struct exchange *exchange = exchange_new(request, &callbacks);
    struct error error = ERROR_INIT;
    buf_auto_t head = BUF_INIT;
    exchange->io = *host->dial;
    buf_printf(&exchange->pod_host, "%s:%u", target->ip, target->port);
    exchange->links = (struct links){.prefix = request->path,
                                     .client_host = buf_text(&request->host),
                                     .pod_host = buf_text(&exchange->pod_host)};
    if (host->dial->open_exposed(host->context, target->pod_uid, target->port, target->tls,
                                 &callbacks, &exchange->dial, &error) < 0) {
        fail_with(exchange, &error);
        return;
    }
    format_head(request, buf_text(&exchange->pod_host), &head);
    send_request(exchange, &head);
}

void proxy_exchange_extension(struct api_request *request, const struct api_https_target *target,
                              const struct buf *head)
{
    const struct api_host *host = &request->api->host;
    struct api_dial_callbacks callbacks;
    struct exchange *exchange = exchange_new(request, &callbacks);
    struct error error = ERROR_INIT;
    exchange->is_extension = true;
    exchange->io = (struct api_host_dial){.write = host->https->write,
                                          .queued_bytes = host->https->queued_bytes,
                                          .pause = host->https->pause,
                                          .close = host->https->close};
    if (host->https->open(host->context, target, &callbacks, &exchange->dial, &error) < 0)
        fail_with(exchange, &error);
    else
        send_request(exchange, head);
}
