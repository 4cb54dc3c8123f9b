/* Fills in the response of a request: complete, chunked or raw. server/output.c sends it. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "http1/head.h"
#include "http1/request.h"
#include "model/encoding/json_writer.h"
#include "model/encoding/protobuf.h"
#include "src/api/request/media_types.h"
#include "websocket/websocket.h"

/* Limits on added response headers, so that the API proxy and the CLI can parse the response. */
#define EXTRA_HEADERS_BYTES_MAX (HTTP1_HEAD_BYTES_MAX / 2)
#define EXTRA_HEADERS_MAX       80

/* Returns false if the response is complete. A callback can still produce output in the time before
 * the server releases the handler's state. */
static bool is_open(const struct api_request *request)
{
    return request->state < REQUEST_RESPONDED;
}

static size_t lines_count(const struct buf *text)
{
    size_t count = 0;
    for (size_t i = 0; i < text->size_bytes; i++)
        count += text->data[i] == '\n';
    return count;
}

void respond_header(struct api_request *request, const char *name, const char *value)
{
    static const char omitted[] = "Warning: 299 - \"more warnings were omitted\"\r\n";
    struct buf *headers = &request->response.headers;
    if (!is_open(request))
        return;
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

/* Takes the contents of `body`. */
void respond_buf(struct api_request *request, int status, const char *content_type,
                 struct buf *body)
{
    struct api_response *response = &request->response;
    if (!is_open(request)) {
        buf_fini(body);
        return;
    }
    response->status = status;
    response->content_type = content_type;
    buf_fini(&response->body);
    response->body = *body;
    request_enter(request, REQUEST_RESPONDED);
}

void respond(struct api_request *request, int status, const char *content_type, struct bytes body)
{
    struct buf copy = BUF_INIT;
    buf_append_bytes(&copy, body);
    respond_buf(request, status, content_type, &copy);
}

void respond_json_as(struct api_request *request, int status, const char *content_type,
                     json_t *json)
{
    struct buf body = BUF_INIT;
    if (json != NULL) {
        model_json_write(json, &body);
        buf_append_byte(&body, '\n');
    }
    json_decref(json);
    respond_buf(request, status, content_type, &body);
}

void respond_json(struct api_request *request, int status, json_t *json)
{
    struct buf body = BUF_INIT;
    if (!media_types_prefer_protobuf(request) || !model_protobuf_write(json, &body)) {
        respond_json_as(request, status, "application/json", json);
        return;
    }
    json_decref(json);
    respond_buf(request, status, MEDIA_TYPE_PROTOBUF, &body);
}

void respond_success(struct api_request *request)
{
    respond_json(request, 200,
                 json_pack("{s:s, s:s, s:{}, s:s}", "kind", "Status", "apiVersion", "v1",
                           "metadata", "status", "Success"));
}

void respond_begin(struct api_request *request, int status, const char *content_type)
{
    if (!is_open(request))
        return;
    request->response.status = status;
    request->response.content_type = content_type;
    request->response.is_chunked = true;
    request_make_ready(request);
}

static void note_output(struct api_request *request)
{
    request_make_ready(request);
    if (request->pending.pause == NULL || !respond_is_full(request))
        return;
    request->pauses_source = true;
    request->pending.pause(request->pending.state, true);
}

static void write_message(struct api_response *response, struct bytes data)
{
    buf_auto_t text = BUF_INIT;
    if (response->messages == MESSAGES_BASE64) {
        base64_encode(data, &text);
        data = bytes_of_buf(&text);
    }
    websocket_write(&response->body,
                    response->messages == MESSAGES_BINARY ? WEBSOCKET_BINARY : WEBSOCKET_TEXT, data,
                    (struct bytes){.data = NULL}, NULL);
}

void respond_chunk(struct api_request *request, struct bytes data)
{
    if (!is_open(request) || data.size_bytes == 0)
        return;
    ASSERT(request->response.is_chunked);
    if (request->response.messages == MESSAGES_NONE)
        http1_write_chunk(&request->response.body, data);
    else
        write_message(&request->response, data);
    note_output(request);
}

void respond_line(struct api_request *request, json_t *json)
{
    char *text = json_dump_text(json, JSON_COMPACT);
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "%s\n", text != NULL ? text : "{}");
    respond_chunk(request, bytes_of_buf(&line));
    free(text);
    json_decref(json);
}

void respond_end(struct api_request *request)
{
    if (!is_open(request))
        return;
    ASSERT(request->response.is_chunked);
    request_enter(request, REQUEST_RESPONDED);
}

void respond_raw(struct api_request *request, struct bytes data)
{
    if (!is_open(request))
        return;
    buf_append_bytes(&request->response.raw, data);
    note_output(request);
}

void respond_raw_end(struct api_request *request)
{
    if (!is_open(request))
        return;
    request->keep_alive = false;
    request->response.is_truncated = true;
    request_enter(request, REQUEST_RESPONDED);
}

void respond_abort(struct api_request *request)
{
    request->response.is_aborted = true;
    if (is_open(request))
        request_enter(request, REQUEST_RESPONDED);
}

bool respond_is_full(const struct api_request *request)
{
    const struct api_response *response = &request->response;
    const struct api_client *client = &request->client;
    const size_t queued_bytes =
        client->queued_bytes != NULL ? client->queued_bytes(client->context) : 0;
    return !is_open(request) ||
           queued_bytes + response->raw.size_bytes + response->body.size_bytes >= WRITE_AHEAD_BYTES;
}
