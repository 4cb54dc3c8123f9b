/* Converts the HTTP/1.1 response that downstream.c writes into HTTP/2 frames. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "src/ingress/http2/h2_internal.h"

/* Response bytes that are buffered before the pod is paused. */
#define OUT_BYTES_MAX ((size_t)8 << 10)

static void release(struct h2_request *request)
{
    request->stream = NULL;
    request->progress_ms = h2_now_ms(request->h2);
    if (request->gone)
        h2_request_free(request);
}

/* Sends the response trailers, in which gRPC reports the status of a call. */
static void submit_trailers(struct h2_request *request)
{
    struct h2_fields fields = {.count = 0};
    h2_add_lines(&fields, bytes_of_buf(&request->trailers));
    (void)nghttp2_submit_trailer(request->h2->session, request->id, fields.all, fields.count);
}

static ssize_t read_out(nghttp2_session *session, int32_t id, uint8_t *data, size_t size_bytes,
                        uint32_t *ret_flags, nghttp2_data_source *source, void *user)
{
    struct h2_request *request = nghttp2_session_get_stream_user_data(session, id);
    if (request == NULL)
        return NGHTTP2_ERR_DEFERRED; /* It was evicted, and its reset is queued. */
    size_t count = request->out.size_bytes < size_bytes ? request->out.size_bytes : size_bytes;
    if (count == 0 && !request->ended)
        return NGHTTP2_ERR_DEFERRED;
    if (count > 0)
        memcpy(data, request->out.data, count);
    buf_consume(&request->out, count);
    if (request->out.size_bytes == 0)
        buf_fini(&request->out);
    request->progress_ms = h2_now_ms(request->h2);
    if (request->ended && request->out.size_bytes == 0) {
        *ret_flags |= NGHTTP2_DATA_FLAG_EOF;
        if (request->trailers.size_bytes > 0) {
            *ret_flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            submit_trailers(request);
        }
    }
    if (request->was_full && request->out.size_bytes < OUT_BYTES_MAX / 2) {
        request->was_full = false;
        if (request->stream != NULL)
            stream_part_drained(request->stream);
    }
    return (ssize_t)count;
}

/* Finds the framing of a response's body. The fields that the proxy has added can take a head
 * beyond the limits of the parser, so the parser gets only the lines that matter. The proxy writes
 * those itself, always in this spelling. Returns false if a route's edits have invalidated them. */
static bool read_framing(struct h2_request *request, struct bytes text, struct bytes status)
{
    static const char *const starts[] = {"\r\nContent-Length:", "\r\nTransfer-Encoding:"};
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    const uint8_t *end = text.data + text.size_bytes;
    buf_auto_t lines = BUF_INIT;
    buf_printf(&lines, "HTTP/1.1 %.*s", BYTES_ARGS(status));
    for (size_t i = 0; i < ARRAY_LENGTH(starts); i++) {
        const uint8_t *at = memmem(text.data, text.size_bytes, starts[i], strlen(starts[i]));
        const uint8_t *next = at != NULL ? memchr(at + 1, '\r', (size_t)(end - at - 1)) : NULL;
        if (next != NULL)
            buf_append(&lines, at, (size_t)(next - at));
    }
    buf_append_text(&lines, "\r\n\r\n");
    if (http1_read_response(bytes_of_buf(&lines), bytes_of_buf(&request->method), &head) !=
        HTTP1_COMPLETE)
        return false;
    http1_framing_init(&request->body, &head);
    return true;
}

/* Submits a complete head, which the proxy wrote. */
static void submit_head(struct h2_request *request, struct bytes text)
{
    nghttp2_session *session = request->h2->session;
    const nghttp2_data_provider provider = {.read_callback = read_out};
    const struct bytes status = {text.data + strlen("HTTP/1.1 "), 3};
    const uint8_t *lines = (const uint8_t *)memchr(text.data, '\n', text.size_bytes) + 1;
    struct h2_fields fields = {.count = 0};
    h2_add_field(&fields, H2_TEXT(":status"), status);
    if (status.data[0] == '1') { /* "100 Continue" precedes the final response (RFC 9113 8.1). */
        (void)nghttp2_submit_headers(session, NGHTTP2_FLAG_NONE, request->id, NULL, fields.all,
                                     fields.count, NULL);
        return;
    }
    request->responded = true;
    if (!read_framing(request, text, status)) {
        request->body.done = request->ended = true;
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, request->id,
                                        NGHTTP2_INTERNAL_ERROR);
        return;
    }
    h2_add_lines(&fields, (struct bytes){lines, text.size_bytes - (size_t)(lines - text.data)});
    request->ended = request->body.done;
    (void)nghttp2_submit_response(session, request->id, fields.all, fields.count,
                                  request->ended ? NULL : &provider);
}

/* Submits the complete heads in `response`. Returns true after the final one. */
static bool take_head(struct h2_request *request)
{
    struct buf *response = &request->response;
    const uint8_t *end;
    while (!request->responded && response->size_bytes > 0 &&
           (end = memmem(response->data, response->size_bytes, "\r\n\r\n", 4)) != NULL) {
        const size_t size_bytes = (size_t)(end - response->data) + 4;
        submit_head(request, (struct bytes){response->data, size_bytes});
        buf_consume(response, size_bytes);
    }
    return request->responded;
}

static void put_body(struct h2_request *request, struct bytes data)
{
    size_t size_bytes;
    (void)http1_framing_decode(&request->body, data, &request->out, &request->trailers,
                               &size_bytes);
    request->ended = request->ended || request->body.done;
    request->was_full = request->was_full || request->out.size_bytes > OUT_BYTES_MAX;
    (void)nghttp2_session_resume_data(request->h2->session, request->id);
}

void h2_response_write(void *user, struct bytes data)
{
    struct h2_request *request = user;
    if (request->gone)
        return;
    if (request->responded) {
        put_body(request, data);
    } else {
        buf_append_bytes(&request->response, data);
        if (!take_head(request)) {
            h2_flush(request->h2); /* Send any interim (1xx) response. */
            return;
        }
        if (request->response.size_bytes > 0)
            put_body(request, (struct bytes){request->response.data, request->response.size_bytes});
        buf_fini(&request->response);
    }
    h2_flush(request->h2);
}

bool h2_response_is_full(const void *user)
{
    return ((const struct h2_request *)user)->out.size_bytes > OUT_BYTES_MAX;
}

void h2_response_close(void *user)
{
    struct h2_request *request = user;
    struct h2 *h2 = request->h2;
    if (!request->gone && !request->ended)
        (void)nghttp2_submit_rst_stream(h2->session, NGHTTP2_FLAG_NONE, request->id,
                                        NGHTTP2_INTERNAL_ERROR);
    release(request);
    h2_flush(h2);
}

void h2_response_finish(void *user)
{
    struct h2_request *request = user;
    if (!request->gone && request->responded && request->body.body == HTTP1_BODY_TO_END) {
        request->ended = true;
        (void)nghttp2_session_resume_data(request->h2->session, request->id);
    }
    h2_response_close(user);
}
