/* Writes responses: complete, chunked or relayed from a peer. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "kinds/kinds.h"
#include "media_types.h"
#include "model/encoding/json_writer.h"
#include "model/encoding/protobuf.h"

/* Limits on added response headers, so that the API proxy and the CLI can parse the response. */
#define EXTRA_HEADERS_BYTES_MAX (HTTP1_HEAD_BYTES_MAX / 2)
#define EXTRA_HEADERS_MAX       80
/* Up to this size, copying a body is cheaper than a second write. */
#define SMALL_BODY_BYTES_MAX ((size_t)32 << 10)

static void put(struct api_connection *connection, const struct buf *data)
{
    connection_send(connection, (struct bytes){data->data, data->size_bytes});
}

static size_t lines_count(const struct buf *text)
{
    size_t count = 0;
    for (size_t i = 0; i < text->size_bytes; i++)
        count += text->data[i] == '\n';
    return count;
}

void respond_header(struct api_connection *connection, const char *name, const char *value)
{
    static const char omitted[] = "Warning: 299 - \"more warnings were omitted\"\r\n";
    struct buf *headers = &connection->warnings;
    if (headers->size_bytes + strlen(value) > EXTRA_HEADERS_BYTES_MAX ||
        lines_count(headers) >= EXTRA_HEADERS_MAX) {
        if (strstr(buf_text(headers), omitted) == NULL)
            buf_append_text(headers, omitted);
        return;
    }
    buf_printf(headers, "%s: ", name);
    for (const uint8_t *c = (const uint8_t *)value; *c != '\0'; c++)
        buf_append_byte(headers, *c < ' ' || *c == 0x7f ? (uint8_t)' ' : *c);
    buf_append_text(headers, "\r\n");
}

/* Sends the head and `body`. A small response takes one write, which wakes the client only once. */
static void put_response(struct api_connection *connection, int status, const char *content_type,
                         const char *length, struct bytes body)
{
    struct request *request = &connection->request;
    struct buf text = BUF_INIT;
    const bool is_small = body.size_bytes <= SMALL_BODY_BYTES_MAX;
    /* After an early response, the rest of the body must not be read as the next request. */
    request->keep_alive = request->keep_alive && connection->body.done;
    buf_printf(&text, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n%s%s%s\r\n", status,
               http1_reason((unsigned)status), content_type, length,
               buf_text(&connection->warnings), request->keep_alive ? "" : "Connection: close\r\n");
    buf_clear(&connection->warnings);
    if (is_small)
        buf_append(&text, body.data, body.size_bytes);
    put(connection, &text);
    if (!is_small)
        connection_send(connection, body);
    buf_fini(&text);
}

/* Completes the request, then starts the next one or closes the connection. */
static void finish(struct api_connection *connection)
{
    bool keep_alive = connection->request.keep_alive && connection->body.done;
    connection->pending = (struct pending){.state = NULL};
    request_clear(&connection->request);
    connection->busy = false;
    connection->chunked = false;
    limits_enter(connection, PHASE_IDLE);
    if (!keep_alive)
        connection_close(connection);
    else
        connection_feed(connection);
}

void respond(struct api_connection *connection, int status, const char *content_type,
             struct bytes body)
{
    char length[64];
    (void)snprintf(length, sizeof(length), "Content-Length: %zu\r\n", body.size_bytes);
    if (connection->request.method == HTTP1_HEAD)
        body.size_bytes = 0;
    put_response(connection, status, content_type, length, body);
    finish(connection);
}

void respond_json_as(struct api_connection *connection, int status, const char *content_type,
                     json_t *json)
{
    struct buf body = BUF_INIT;
    if (json != NULL) {
        model_json_write(json, &body);
        buf_append_byte(&body, '\n');
    }
    json_decref(json);
    respond(connection, status, content_type, (struct bytes){body.data, body.size_bytes});
    buf_fini(&body);
}

void respond_json(struct api_connection *connection, int status, json_t *json)
{
    struct buf body = BUF_INIT;
    if (!media_types_prefer_protobuf(&connection->request) || !model_protobuf_write(json, &body)) {
        respond_json_as(connection, status, "application/json", json);
        return;
    }
    json_decref(json);
    respond(connection, status, MEDIA_TYPE_PROTOBUF, (struct bytes){body.data, body.size_bytes});
    buf_fini(&body);
}

void respond_success(struct api_connection *connection)
{
    respond_json(connection, 200,
                 json_pack("{s:s, s:s, s:{}, s:s}", "kind", "Status", "apiVersion", "v1",
                           "metadata", "status", "Success"));
}

void respond_begin(struct api_connection *connection, int status, const char *content_type)
{
    connection->chunked = true;
    /* For the client, a response to HEAD ends with its head, while the handler continues. */
    if (connection->request.method == HTTP1_HEAD)
        connection->request.keep_alive = false;
    put_response(connection, status, content_type, "Transfer-Encoding: chunked\r\n",
                 (struct bytes){.data = NULL});
}

void respond_chunk(struct api_connection *connection, struct bytes data)
{
    ASSERT(connection->chunked);
    if (data.size_bytes == 0)
        return;
    struct buf chunk = BUF_INIT;
    buf_printf(&chunk, "%zx\r\n", data.size_bytes);
    buf_append(&chunk, data.data, data.size_bytes);
    buf_append_text(&chunk, "\r\n");
    put(connection, &chunk);
    buf_fini(&chunk);
}

void respond_line(struct api_connection *connection, json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    struct buf line = BUF_INIT;
    buf_printf(&line, "%s\n", text != NULL ? text : "{}");
    respond_chunk(connection, (struct bytes){line.data, line.size_bytes});
    buf_fini(&line);
    free(text);
    json_decref(json);
}

void respond_end(struct api_connection *connection)
{
    ASSERT(connection->chunked);
    connection_send(connection, (struct bytes){(const uint8_t *)"0\r\n\r\n", 5});
    finish(connection);
}

void respond_raw(struct api_connection *connection, struct bytes data)
{
    connection_send(connection, data);
}

void respond_raw_end(struct api_connection *connection)
{
    connection->request.keep_alive = false;
    finish(connection);
}
