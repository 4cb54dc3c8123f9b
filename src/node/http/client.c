/* Sends requests and reads their responses. */
#include "http/client.h"

#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/request.h"
#include "http1/response.h"
#include "os/clock.h"
#include "src/node/http/connection.h"

#define READ_BYTES ((size_t)64 << 10)

/* Invariant: `response.body` holds the body bytes that have been read but not yet returned. */
struct http_exchange {
    struct conn conn;
    struct http1_response response;
    bool ended; /* The connection has reached EOF. */
    uint8_t input[READ_BYTES];
};

static int send_request(struct http_exchange *exchange, const struct http_request *request,
                        struct error *error)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    const char *method = request->form != NULL ? "POST" : "GET";
    const bool is_forwarded = exchange->conn.is_forwarded;
    (void)http_url_authority(request->url, authority);
    http1_request_begin(&text, request->method != NULL ? request->method : method, authority,
                        "%s%s%s", is_forwarded ? "http://" : "", is_forwarded ? authority : "",
                        request->url->target);
    buf_printf(&text, "User-Agent: shoal/" SHOAL_VERSION "\r\nAccept-Encoding: identity\r\n%s%s%s",
               request->keeps_alive ? "" : "Connection: close\r\n",
               exchange->conn.proxy_authorization, string_or_empty(request->headers));
    if (request->form != NULL) {
        (void)http1_request_field(&text, "Content-Type",
                                  request->form_type != NULL ? request->form_type
                                                             : "application/x-www-form-urlencoded");
        http1_request_end(&text, HTTP1_BODY_SIZED, strlen(request->form));
        buf_append_text(&text, request->form);
    } else {
        http1_request_end(&text, request->body.size_bytes > 0 ? HTTP1_BODY_SIZED : HTTP1_BODY_NONE,
                          request->body.size_bytes);
    }
    int result = conn_write(&exchange->conn, text.data, text.size_bytes, error);
    return result < 0
               ? -1
               : conn_write(&exchange->conn, request->body.data, request->body.size_bytes, error);
}

/* Reads once from the connection and feeds the parser. */
static int step(struct http_exchange *exchange, struct error *error)
{
    ssize_t size = conn_read(&exchange->conn, exchange->input, sizeof(exchange->input), error);
    if (size < 0)
        return -1;
    if (size > 0)
        return http1_response_feed(&exchange->response,
                                   (struct bytes){exchange->input, (size_t)size}, error);
    exchange->ended = true;
    return http1_response_eof(&exchange->response, error);
}

static int read_head(struct http_exchange *exchange, struct error *error)
{
    while (!exchange->response.head_complete)
        if (step(exchange, error) < 0)
            return -1;
    return 0;
}

/* A server may reject a request and close the connection without reading the body. Its response
 * explains more than the failed write does (RFC 9112 9.5). */
static bool was_rejected_early(struct http_exchange *exchange, const struct error *write_error)
{
    struct error ignored = ERROR_INIT;
    return write_error->code == ERROR_UNAVAILABLE && read_head(exchange, &ignored) == 0 &&
           exchange->response.status >= 300;
}

int http_begin(const struct http_request *request, struct http_exchange **ret_exchange,
               struct error *error)
{
    struct conn conn;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    if (conn_open(request, &conn, error) < 0)
        return error_prefix(error, "%s", http_url_authority(request->url, authority));
    struct http_exchange *exchange = MEM_NEW(struct http_exchange);
    exchange->conn = conn;
    struct error write_error = ERROR_INIT;
    int result = send_request(exchange, request, &write_error);
    if (result == 0 || was_rejected_early(exchange, &write_error))
        result = read_head(exchange, error);
    else
        *error = write_error;
    if (result < 0) {
        http_end(exchange);
        return error_prefix(error, "%s", http_url_authority(request->url, authority));
    }
    *ret_exchange = exchange;
    return 0;
}

bool http_again(struct http_exchange *exchange, const struct http_request *request)
{
    struct error ignored = ERROR_INIT;
    if (exchange == NULL || !exchange->response.complete || !exchange->response.keep_alive ||
        exchange->response.failed)
        return false;
    http1_response_clear(&exchange->response);
    exchange->conn.wait_limits.cancelled = request->cancelled;
    exchange->conn.opened_ms = monotonic_ms();
    exchange->conn.transferred_bytes = 0;
    return send_request(exchange, request, &ignored) == 0 && read_head(exchange, &ignored) == 0;
}

int http_status(const struct http_exchange *exchange)
{
    return exchange->response.status;
}

void http_set_idle_timeout(struct http_exchange *exchange, uint32_t idle_timeout_ms)
{
    exchange->conn.wait_limits.idle_timeout_ms = idle_timeout_ms;
}

const char *http_header(const struct http_exchange *exchange, const char *name, size_t nth)
{
    return http1_response_header(&exchange->response, name, nth);
}

enum address_scope http_scope(const struct http_exchange *exchange)
{
    return exchange->conn.scope;
}

/* Reads until there is a piece of the body, or the body is complete. */
static int fill(struct http_exchange *exchange, struct error *error)
{
    while (exchange->response.body.size_bytes == 0 && !exchange->response.complete &&
           !exchange->ended)
        if (step(exchange, error) < 0)
            return -1;
    return 0;
}

int http_read(struct http_exchange *exchange, struct bytes *ret_piece, struct error *error)
{
    if (fill(exchange, error) < 0)
        return -1;
    *ret_piece = bytes_of_buf(&exchange->response.body);
    /* Mark the buffer as empty. The returned bytes stay valid until the next read. */
    exchange->response.body.size_bytes = 0;
    return 0;
}

int http_read_all(struct http_exchange *exchange, size_t size_bytes_max, struct buf *body,
                  struct error *error)
{
    struct bytes piece = {.data = NULL};
    do {
        if (http_read(exchange, &piece, error) < 0)
            return -1;
        if (piece.size_bytes > size_bytes_max - body->size_bytes)
            return error_set(error, ERROR_LIMIT, "the HTTP response is longer than %zu bytes",
                             size_bytes_max);
        buf_append_bytes(body, piece);
    } while (piece.size_bytes > 0);
    return 0;
}

void http_end(struct http_exchange *exchange)
{
    if (exchange == NULL)
        return;
    conn_close(&exchange->conn);
    http1_response_fini(&exchange->response);
    mem_free(exchange);
}
