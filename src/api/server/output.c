/* Writes the response of a connection's request as HTTP/1.1. */
#include "base/bytes.h"
#include "src/api/server/connection.h"

/* Up to this size, copying a body is cheaper than a second write. */
#define SMALL_BODY_BYTES_MAX ((size_t)32 << 10)

/* Status 1000, normal closure (RFC 6455 7.4.1). */
static const uint8_t close_frame[] = {0x88, 2, 1000 >> 8, 1000 & 0xff};

void output_send(struct api_connection *connection, struct bytes data)
{
    if (data.size_bytes == 0)
        return;
    limits_count_output(connection, data.size_bytes);
    connection->transport.write(connection->transport.context, data);
}

void output_close(struct api_connection *connection)
{
    if (connection->closing)
        return;
    connection->closing = true;
    limits_enter(connection, PHASE_IDLE);
    connection->transport.close(connection->transport.context);
}

static void put_head(struct api_connection *connection, struct buf *text)
{
    struct api_request *request = connection->request;
    const struct api_response *response = &request->response;
    /* After an early response, the rest of the body must not be read as the next request. For the
     * client, a response to HEAD ends with its head, while the handler of a stream continues. */
    if (!connection->body.done || (response->is_chunked && request->method == HTTP1_HEAD))
        request->keep_alive = false;
    buf_printf(text, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n", response->status,
               http1_reason((unsigned)response->status), response->content_type);
    if (response->is_chunked)
        buf_append_text(text, "Transfer-Encoding: chunked\r\n");
    else if (response->status != 304)
        buf_printf(text, "Content-Length: %zu\r\n", response->body.size_bytes);
    if (request->audit_id.size_bytes > 0)
        buf_printf(text, "Audit-Id: %s\r\n", buf_text(&request->audit_id));
    buf_printf(text, "%s%s\r\n", buf_text(&response->headers),
               request->keep_alive ? "" : "Connection: close\r\n");
    connection->has_sent_head = true;
}

/* A small response takes one write, which wakes the client only once. */
void output_flush(struct api_connection *connection)
{
    struct api_request *request = connection->request;
    struct api_response *response = &request->response;
    struct buf *text = &response->raw, *body = &response->body;
    if (response->status != 0 && !connection->has_sent_head)
        put_head(connection, text);
    if (request->state == REQUEST_RESPONDED && request->websocket != NULL)
        buf_append(body, close_frame, sizeof(close_frame));
    else if (request->state == REQUEST_RESPONDED && response->is_chunked && !response->is_truncated)
        buf_append_text(body, "0\r\n\r\n");
    if (!response->is_chunked && request->method == HTTP1_HEAD)
        buf_clear(body);
    if (text->size_bytes > 0 && body->size_bytes <= SMALL_BODY_BYTES_MAX) {
        buf_append_bytes(text, bytes_of_buf(body));
        buf_clear(body);
    }
    output_send(connection, bytes_of_buf(text));
    output_send(connection, bytes_of_buf(body));
    buf_fini(text);
    buf_fini(body);
}
