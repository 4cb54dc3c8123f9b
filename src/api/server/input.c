/* Parses the HTTP/1.1 requests of a connection. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/api/audit/record.h"
#include "src/api/auth/authorize.h"
#include "src/api/proxy/proxy.h"
#include "src/api/server/connection.h"
#include "src/api/server/route.h"

static_assert(API_HEADERS_BYTES_MAX == HTTP1_HEAD_BYTES_MAX, "the parser enforces the limit");

/* ---- Request headers */

/* How a repeated header is handled. */
enum repeat {
    REPEAT_REPLACES,
    REPEAT_LISTS,       /* The values form one list (RFC 9110 5.3). */
    REPEAT_INVALIDATES, /* The values are concatenated, which makes the header invalid. */
};

static const struct {
    const char *name;
    size_t offset; /* Offset of a `struct buf` in `struct api_request`. */
    enum repeat repeat;
} headers[] = {
    {"accept", offsetof(struct api_request, accept), REPEAT_LISTS},
    {"audit-id", offsetof(struct api_request, audit_id), REPEAT_REPLACES},
    {"authorization", offsetof(struct api_request, authorization), REPEAT_INVALIDATES},
    {"content-type", offsetof(struct api_request, content_type), REPEAT_REPLACES},
    {"if-none-match", offsetof(struct api_request, if_none_match), REPEAT_LISTS},
    {"impersonate-group", offsetof(struct api_request, as_group), REPEAT_INVALIDATES},
    {"impersonate-user", offsetof(struct api_request, as_user), REPEAT_INVALIDATES},
    {"sec-websocket-key", offsetof(struct api_request, websocket_key), REPEAT_INVALIDATES},
    {"sec-websocket-protocol", offsetof(struct api_request, subprotocols), REPEAT_LISTS},
    {"shoal-confirm", offsetof(struct api_request, confirm), REPEAT_REPLACES},
    {"shoal-groups", offsetof(struct api_request, peer_groups), REPEAT_INVALIDATES},
    {"shoal-creators", offsetof(struct api_request, creators), REPEAT_LISTS},
    {"shoal-unconfirmed", offsetof(struct api_request, unconfirmed), REPEAT_REPLACES},
    {"shoal-user", offsetof(struct api_request, on_behalf), REPEAT_INVALIDATES},
    {"upgrade", offsetof(struct api_request, upgrade), REPEAT_INVALIDATES},
    {"user-agent", offsetof(struct api_request, user_agent), REPEAT_REPLACES},
    {"x-forwarded-for", offsetof(struct api_request, forwarded_for), REPEAT_INVALIDATES},
    {"x-stream-protocol-version", offsetof(struct api_request, subprotocols), REPEAT_LISTS},
};

static void parse_header(struct api_request *request, const struct http1_field *field)
{
    for (size_t i = 0; i < ARRAY_LENGTH(headers); i++) {
        if (!http1_equals_nocase(field->name, headers[i].name))
            continue;
        struct buf *value = (struct buf *)(void *)((char *)request + headers[i].offset);
        if (headers[i].repeat == REPEAT_REPLACES)
            buf_clear(value);
        if (headers[i].repeat == REPEAT_LISTS && value->size_bytes > 0)
            buf_append_byte(value, ',');
        buf_append(value, field->value.data, field->value.size_bytes);
    }
}

static void parse_head(struct api_request *request, const struct http1_head *head)
{
    request->target = mem_strndup((const char *)head->target.data, head->target.size_bytes);
    request->keep_alive = !head->closes;
    buf_append(&request->host, head->host.data, head->host.size_bytes);
    request_parse_target(request, request->target);
    for (size_t i = 0; i < head->fields_count; i++)
        parse_header(request, &head->fields[i]);
    if (!request->client.from_peer) /* A client must not pose as another request. */
        buf_clear(&request->audit_id);
    if (request->tail != NULL)
        proxy_keep_fields(request, head);
}

/* ---- Requests */

static struct api_request *open_request(struct api_connection *connection)
{
    connection->request = request_new(connection->api, &connection->client);
    connection->request->connection = connection;
    connection->has_sent_head = false;
    return connection->request;
}

void input_reject(struct api_connection *connection, int status, const char *reason,
                  const char *message)
{
    struct api_request *request =
        connection->request != NULL ? connection->request : open_request(connection);
    request_drop_pending(request); /* Cancel any upload in progress. */
    request->keep_alive = false;
    respond_failure(request, status, reason, NULL, "%s", message);
}

static void end_body(struct api_connection *connection)
{
    struct api_request *request = connection->request;
    if (request->state != REQUEST_RECEIVING)
        return;
    limits_enter(connection, PHASE_RESPONSE);
    request_start(request);
    if (request->pending.body_end != NULL)
        request->pending.body_end(request->pending.state);
}

/* Decides a request once its headers are read (docs/adr/0274). The body of a rejected or
 * unauthenticated request is never kept. Only an authenticated request gets "100 Continue", which
 * the API proxy relies on (docs/adr/0055). */
static void begin_body(struct api_connection *connection, bool expects_continue)
{
    struct api_request *request = connection->request;
    const bool was_authenticated = connection->is_authenticated;
    limits_enter(connection, PHASE_BODY);
    access_authenticate(request);
    route_resolve(request);
    audit_on_head(request);
    connection->is_authenticated = request->user.role != ACCESS_NOBODY;
    connection->tenant = access_tenant(request);
    const bool is_anonymous = request->client.needs_auth && !connection->is_authenticated;
    /* The API proxy must not keep a channel whose credentials were revoked. */
    if (is_anonymous && was_authenticated)
        request->keep_alive = false;
    if (expects_continue && !is_anonymous)
        output_send(connection, bytes_of_string("HTTP/1.1 100 Continue\r\n\r\n"));
    const char *excess = limits_admit(connection);
    if (excess != NULL) {
        respond_header(request, "Retry-After", "1");
        input_reject(connection, 429, "TooManyRequests", excess);
        return;
    }
    if (!route_authorize(request)) {
        connection->skips_body = !is_anonymous && !connection->body.done;
        return;
    }
    route_headers(request);
    if (connection->body.done || is_anonymous)
        end_body(connection);
}

/* Parses the request line and headers, if they are complete. */
static void read_head(struct api_connection *connection)
{
    struct buf *input = &connection->input;
    struct http1_head head;
    unsigned status = 400;
    if (connection->phase == PHASE_IDLE)
        limits_enter(connection, PHASE_HEAD);
    /* Skip a leading empty line (RFC 9112 2.2). */
    if (input->size_bytes >= 2 && memcmp(input->data, "\r\n", 2) == 0)
        buf_consume(input, 2);
    enum http1_verdict verdict = http1_read_request_as_server(bytes_of_buf(input), &head, &status);
    if (verdict == HTTP1_MORE)
        return;
    struct api_request *request = open_request(connection);
    if (verdict == HTTP1_REJECTED || head.target.data[0] != '/') {
        input_reject(connection, 400, "BadRequest",
                     status == 431 ? "the request headers are too large"
                                   : "the request is not well-formed HTTP/1.1");
    } else if (!http1_method_find(head.method, &request->method)) {
        input_reject(connection, 405, "MethodNotAllowed", "the request method is not supported");
    } else {
        parse_head(request, &head);
        http1_framing_init(&connection->body, &head);
        buf_consume(input, head.size_bytes);
        begin_body(connection, head.expects_continue);
    }
}

static void read_body(struct api_connection *connection)
{
    struct api_request *request = connection->request;
    struct buf *input = &connection->input;
    buf_auto_t piece = BUF_INIT; /* For a handler that streams the body. */
    size_t used_bytes = 0;
    if (!http1_framing_decode(&connection->body, bytes_of_buf(input),
                              request->pending.body != NULL ? &piece : &request->body, NULL,
                              &used_bytes)) {
        input_reject(connection, 400, "BadRequest", "the chunks of the request body are malformed");
        return;
    }
    buf_consume(input, used_bytes);
    request->too_large = request->body.overflowed;
    if (piece.size_bytes > 0)
        request->pending.body(request->pending.state, bytes_of_buf(&piece));
    if (connection->body.done)
        end_body(connection);
}

/* Discards the body of a request that has already been denied, and closes the connection after it.
 * If the connection closed at once, a client that is still sending would see a broken pipe instead
 * of the response. */
static void skip_body(struct api_connection *connection)
{
    size_t used_bytes = 0;
    if (!http1_framing_take(&connection->body, bytes_of_buf(&connection->input), &used_bytes) ||
        connection->body.done)
        output_close(connection);
    buf_clear(&connection->input);
}

void input_parse(struct api_connection *connection)
{
    const struct buf *input = &connection->input;
    if (connection->request == NULL && !connection->closing && input->size_bytes > 0) {
        if (connection->skips_body)
            skip_body(connection);
        else
            read_head(connection);
    }
    while (connection->request != NULL && connection->request->state == REQUEST_RECEIVING &&
           input->size_bytes > 0)
        read_body(connection);
}
