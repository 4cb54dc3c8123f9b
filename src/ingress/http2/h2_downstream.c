/* HTTP/2 connections from clients: their sessions, limits and timeouts. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/ingress/http2/h2_internal.h"
#include "src/ingress/scheduler/read_scheduler.h"

/* Maximum concurrent requests per connection; a common limit that is enough for browsers. */
#define REQUESTS_MAX 128
/* Limit for the decoded heads of a connection's open requests: 8 KiB each. Further requests get
 * REFUSED_STREAM, which tells the client to retry them (CVE-2016-6581). */
#define HEADS_BYTES_MAX ((size_t)1 << 20)
/* Keep-alive timeout, as in downstream.c. */
#define IDLE_MS 75000
/* A finished response that the client does not read is dropped after this time. */
#define UNREAD_MS 30000
/* Burst and rate limits on stream resets by a client, against rapid reset attacks (CVE-2023-44487).
 * They also apply to resets that the client provokes from the server (CVE-2025-8671). */
#define RESETS_BURST      1000
#define RESETS_PER_SECOND 33
/* Maximum CONTINUATION frames per head (CVE-2024-28182). */
#define CONTINUATIONS_MAX 8

static void on_timer_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

/* Frees the session, but does not close its connection. */
static void h2_free(struct h2 *h2)
{
    h2->sending = true; /* Blocks further sends. */
    while (!LIST_EMPTY(&h2->requests)) {
        struct h2_request *request = LIST_FIRST(&h2->requests);
        request->gone = true;
        if (request->stream != NULL)
            stream_part_ended(request->stream); /* Releases the stream, which frees the request. */
        else
            h2_request_free(request);
    }
    nghttp2_session_del(h2->session);
    LIST_REMOVE(h2, entry);
    h2->http->clients_count--;
    uv_close((uv_handle_t *)&h2->later, on_timer_closed);
}

void h2_flush(struct h2 *h2)
{
    const uint8_t *data;
    ssize_t size_bytes;
    if (h2->receiving || h2->sending)
        return;
    h2->sending = true;
    while (!stream_is_full(h2->stream) &&
           (size_bytes = nghttp2_session_mem_send(h2->session, &data)) > 0)
        stream_write(h2->stream, (struct bytes){data, (size_t)size_bytes});
    h2->sending = false;
}

static void on_later(uv_timer_t *timer)
{
    struct h2 *h2 = timer->data;
    struct h2_request *request, *next;
    /* Requests may finish in the first loop, but are freed only in the second. */
    h2->receiving = true;
    LIST_FOREACH (request, &h2->requests, entry)
        if (!request->gone)
            h2_request_deliver(request);
    LIST_FOREACH_SAFE(request, &h2->requests, entry, next)
    {
        if (request->gone && request->stream != NULL)
            stream_part_ended(request->stream); /* Frees the request. */
    }
    h2->receiving = false;
    h2_flush(h2);
}

void h2_schedule(struct h2 *h2)
{
    uv_timer_start(&h2->later, on_later, 0, 0);
}

/* ---- nghttp2 callbacks; nghttp2 has already validated the fields (RFC 9113 8) */

/* Returns the result of a callback that may have taken long. One read can hold thousands of
 * requests or DATA frames. Routing a request can take milliseconds, and each frame is a write. */
static int pause_if_overdue(struct h2 *h2)
{
    h2->is_interrupted = read_scheduler_is_overdue();
    return h2->is_interrupted ? NGHTTP2_ERR_PAUSE : 0;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct h2 *h2 = user;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    (void)nghttp2_session_set_stream_user_data(session, frame->hd.stream_id,
                                               h2_request_new(h2, frame->hd.stream_id));
    return 0;
}

/* Collects a header field and counts its decoded size, because HPACK can expand a few bytes into a
 * large head. Trailers are discarded, but count too, because nghttp2 validates each of them. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *user)
{
    struct h2_request *request = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct h2 *h2 = user;
    size_t field_bytes = name_bytes + value_bytes + 4;
    if (request == NULL)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    stream_note_traffic(field_bytes);
    request->head_bytes += field_bytes;
    h2->heads_bytes += field_bytes;
    if (h2->heads_bytes > HEADS_BYTES_MAX)
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, request->id,
                                        NGHTTP2_REFUSED_STREAM);
    if (request->head_bytes > HTTP1_HEAD_BYTES_MAX || h2->heads_bytes > HEADS_BYTES_MAX)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST)
        h2_request_add_field(request, (struct bytes){name, name_bytes},
                             (struct bytes){value, value_bytes});
    return pause_if_overdue(h2);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct h2_request *request = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (request == NULL || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        h2_request_begin(request, !ends);
    } else {
        request->body_is_complete = ends;
        h2_request_deliver(request);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size_bytes, void *user)
{
    struct h2_request *request = nghttp2_session_get_stream_user_data(session, id);
    /* Reopen the connection's window now, so that a slow stream does not block the others. */
    (void)nghttp2_session_consume_connection(session, size_bytes);
    if (request != NULL)
        h2_request_add_body(request, (struct bytes){data, size_bytes});
    return pause_if_overdue(user);
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *user)
{
    struct h2 *h2 = user;
    struct h2_request *request = nghttp2_session_get_stream_user_data(session, id);
    if (request == NULL)
        return 0;
    request->gone = true;
    if (request->stream == NULL) {
        h2_request_free(request);
    } else if (h2->receiving) { /* The client reset the stream. */
        stream_part_ended(request->stream);
    } else if (code != NGHTTP2_NO_ERROR) { /* nghttp2 reset the stream after a client error. */
        h2->provoked_count++;
        h2_schedule(h2);
    }
    return 0; /* After a normal close, downstream.c releases the stream shortly. */
}

/* nghttp2 drops a head that is too large to send, and would leave its stream open. */
static int on_frame_dropped(nghttp2_session *session, const nghttp2_frame *frame, int error,
                            void *user)
{
    if (error == NGHTTP2_ERR_FRAME_SIZE_ERROR)
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id,
                                        NGHTTP2_INTERNAL_ERROR);
    return 0;
}

/* ---- The connection */

/* Flushes output. Returns false if the connection has ended. */
static bool flush_or_close(struct h2 *h2)
{
    h2_flush(h2);
    if (nghttp2_session_want_read(h2->session) != 0 || nghttp2_session_want_write(h2->session) != 0)
        return true;
    struct stream *stream = h2->stream;
    h2_free(h2);
    stream_finish(stream);
    return false;
}

static void close_connection(struct h2 *h2)
{
    struct stream *stream = h2->stream;
    h2_free(h2);
    stream_close(stream);
}

static void on_received(void *user, struct bytes data)
{
    struct h2 *h2 = user;
    h2->receiving = true;
    h2->is_interrupted = false;
    ssize_t taken_bytes = nghttp2_session_mem_recv(h2->session, data.data, data.size_bytes);
    h2->receiving = false;
    if (taken_bytes < 0 || h2->provoked_count > RESETS_BURST) {
        close_connection(h2);
        return;
    }
    if (h2->is_interrupted)
        stream_interrupt(h2->stream, (struct bytes){data.data + taken_bytes,
                                                    data.size_bytes - (size_t)taken_bytes});
    (void)flush_or_close(h2);
}

static void on_drained(void *user)
{
    (void)flush_or_close(user);
}

static void on_ended(void *user)
{
    close_connection(user);
}

static nghttp2_session *session_new(struct h2 *h2)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    nghttp2_session *session;
    ASSERT(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, on_frame_dropped);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1); /* They serve only stream priorities. */
    nghttp2_option_set_stream_reset_rate_limit(option, RESETS_BURST, RESETS_PER_SECOND);
    nghttp2_option_set_max_continuations(option, CONTINUATIONS_MAX);
    /* Go's clients send values with spaces around them. The HTTP/1 parser removes those later. */
    nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(option, 1);
    nghttp2_mem heap = h2_heap_allocator(&h2->heap, stream_note_traffic);
    ASSERT(nghttp2_session_server_new3(&session, callbacks, h2, option, &heap) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, REQUESTS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, UPLOAD_WINDOW_BYTES_MIN},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP1_HEAD_BYTES_MAX}};
    (void)nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, ARRAY_LENGTH(settings));
    (void)nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0,
                                                H2_CONNECTION_WINDOW_BYTES);
    return session;
}

void h2_open(struct downstream *client)
{
    struct h2 *h2 = MEM_NEW(struct h2);
    const struct stream_events events = {
        .user = h2, .received = on_received, .drained = on_drained, .ended = on_ended};
    buf_auto_t input = client->input;
    h2->http = client->http;
    h2->stream = client->stream;
    h2->secure = client->secure;
    h2->port = client->port;
    ARRAY_COPY(h2->address, client->address);
    h2->idle_since_ms = h2_now_ms(h2);
    h2->session = session_new(h2);
    ASSERT(uv_timer_init(h2->http->loop, &h2->later) == 0);
    h2->later.data = h2;
    LIST_INIT(&h2->requests);
    LIST_INSERT_HEAD(&h2->http->h2s, h2, entry);
    h2->http->clients_count++;
    client->stream = NULL;
    client->input = BUF_INIT;
    downstream_free(client);
    stream_set_events(h2->stream, &events);
    stream_resume(h2->stream);
    on_received(h2, bytes_of_buf(&input));
}

static void stop(struct h2 *h2)
{
    (void)nghttp2_submit_goaway(h2->session, NGHTTP2_FLAG_NONE,
                                nghttp2_session_get_last_proc_stream_id(h2->session),
                                NGHTTP2_NO_ERROR, NULL, 0);
    (void)flush_or_close(h2);
}

static void check_time(struct h2 *h2, uint64_t time_ms)
{
    struct h2_request *request;
    h2->provoked_count -=
        h2->provoked_count < RESETS_PER_SECOND ? h2->provoked_count : RESETS_PER_SECOND;
    LIST_FOREACH (request, &h2->requests, entry)
        if (request->stream == NULL && !request->gone && time_ms > request->progress_ms + UNREAD_MS)
            (void)nghttp2_submit_rst_stream(h2->session, NGHTTP2_FLAG_NONE, request->id,
                                            NGHTTP2_CANCEL);
    if (LIST_EMPTY(&h2->requests) && time_ms > h2->idle_since_ms + IDLE_MS)
        stop(h2);
    else
        (void)flush_or_close(h2);
}

void h2_check_time(struct http *http)
{
    struct h2 *h2, *next;
    LIST_FOREACH_SAFE(h2, &http->h2s, entry, next)
    check_time(h2, uv_now(http->loop));
}

void h2_measure(struct http *http)
{
    const struct h2 *h2;
    struct h2_request *request;
    LIST_FOREACH (h2, &http->h2s, entry) {
        size_t *bytes = stream_charge(h2->stream)->bytes;
        bytes[BUDGET_STATE] += sizeof(*h2);
        h2_heap_measure(&h2->heap, bytes);
        LIST_FOREACH (request, &h2->requests, entry)
            request->charge.bytes[BUDGET_BUFFERS] += h2_request_bytes(request);
    }
}

void h2_stop(struct http *http)
{
    struct h2 *h2, *next;
    LIST_FOREACH_SAFE(h2, &http->h2s, entry, next)
    stop(h2);
}

bool h2_begins(const struct downstream *client)
{
    size_t size_bytes =
        client->input.size_bytes < H2_PREFACE_BYTES ? client->input.size_bytes : H2_PREFACE_BYTES;
    return client->request == 0 && size_bytes > 1 &&
           memcmp(client->input.data, H2_PREFACE, size_bytes) == 0;
}
