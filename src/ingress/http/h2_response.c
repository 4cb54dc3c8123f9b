/* Converts the HTTP/1.1 response that downstream.c writes into HTTP/2 frames. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "src/ingress/http/h2_internal.h"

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
    h2_add_lines(&fields, &request->trailers);
    (void)nghttp2_submit_trailer(request->h2->session, request->id, fields.all, fields.count);
}

static ssize_t read_out(nghttp2_session *session, int32_t id, uint8_t *data, size_t size_bytes,
                        uint32_t *ret_flags, nghttp2_data_source *source, void *user)
{
    struct h2_request *request = source->ptr;
    size_t count = request->out.size_bytes < size_bytes ? request->out.size_bytes : size_bytes;
    if (count == 0 && !request->ended)
        return NGHTTP2_ERR_DEFERRED;
    if (count > 0)
        memcpy(data, request->out.data, count);
    buf_consume(&request->out, count);
    if (request->out.size_bytes == 0)
        buf_fini(&request->out);
    request->response_bytes = 0;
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

static void submit(struct h2_request *request, const struct http1_head *head)
{
    struct h2_fields fields = {.count = 0};
    char status[4];
    nghttp2_data_provider provider = {.source.ptr = request, .read_callback = read_out};
    TEXT_FORMAT(status, "%03u", head->status % 1000);
    h2_add_field(&fields, H2_TEXT(":status"), (struct bytes){(const uint8_t *)status, 3});
    h2_add_head(&fields, head);
    http1_framing_init(&request->body, head);
    request->responded = true;
    request->response_bytes = head->size_bytes;
    request->ended = request->body.done;
    (void)nghttp2_submit_response(request->h2->session, request->id, fields.all, fields.count,
                                  request->ended ? NULL : &provider);
}

/* Tells a client that sent "Expect: 100-continue" to send its body (RFC 9113 8.1). */
static void submit_continue(struct h2_request *request)
{
    struct h2_fields fields = {.count = 0};
    h2_add_field(&fields, H2_TEXT(":status"), H2_TEXT("100"));
    (void)nghttp2_submit_headers(request->h2->session, NGHTTP2_FLAG_NONE, request->id, NULL,
                                 fields.all, fields.count, NULL);
}

/* Parses and submits the response head. Returns false if it is incomplete. */
static bool take_head(struct h2_request *request)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    struct buf *response = &request->response;
    struct bytes method = {request->method.data, request->method.size_bytes};
    do {
        if (http1_read_response(bytes_of_buf(response), method, &head) != HTTP1_COMPLETE)
            return false; /* Incomplete; the proxy's own output is never malformed. */
        if (head.status >= 200)
            submit(request, &head);
        else if (head.status == 100)
            submit_continue(request);
        buf_consume(response, head.size_bytes);
    } while (head.status < 200);
    return true;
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
