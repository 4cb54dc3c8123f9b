#include "h2_downstream.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "h2_fields.h"

/* Maximum concurrent requests per connection; a common limit that is enough for browsers. */
#define REQUESTS_MAX 128
/* Request body bytes that may be buffered for the pod. */
#define WINDOW_BYTES 65535
/* Response bytes that are buffered before the pod is paused. */
#define OUT_BYTES_MAX ((size_t)8 << 10)
/* Limit for the decoded heads of a connection's open requests: 8 KiB each. Further requests get
 * REFUSED_STREAM, which tells the client to retry them (CVE-2016-6581). */
#define HEADS_BYTES_MAX ((size_t)1 << 20)
/* What nghttp2 allocates for a session, with full HPACK tables, and for a stream. */
#define SESSION_BYTES ((size_t)48 << 10)
#define STREAM_BYTES  512
#define FRAME_BYTES   192 /* Allocated for each queued frame. */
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

struct request {
    LIST_ENTRY(request) entry;
    struct h2 *h2;
    int32_t id;
    struct stream *stream; /* NULL once downstream.c has released it. */
    bool gone;             /* nghttp2 has closed the stream. */
    uint64_t progress_ms;  /* When the client last read data. */

    /* From the client: */
    struct buf method, target, host, cookies, fields;
    size_t head_bytes;
    bool has_length, chunked, paused, body_is_complete;
    struct buf waiting; /* Body data not yet delivered. */

    /* To the client: */
    struct buf response;   /* The response head, until it is complete. */
    size_t response_bytes; /* Size of the head, which nghttp2 may have copied. */
    struct http1_framing body;
    bool responded, ended, was_full;
    struct buf out, trailers;
};
LIST_HEAD(request_list, request);

struct h2 {
    LIST_ENTRY(h2) entry;
    struct http *http;
    struct stream *stream;
    nghttp2_session *session;
    uv_timer_t later; /* Delivers pending data. */
    struct request_list requests;
    size_t heads_bytes, provoked_count;
    bool secure, receiving, sending;
    char address[46];
    uint64_t idle_since_ms;
};

static uint64_t now_ms(const struct h2 *h2)
{
    return uv_now(h2->http->loop);
}

static void on_later(uv_timer_t *timer);

/* ---- Request lifecycle */

static void request_free(struct request *request)
{
    struct h2 *h2 = request->h2;
    struct buf *const all[] = {&request->method,   &request->target, &request->host,
                               &request->cookies,  &request->fields, &request->waiting,
                               &request->response, &request->out,    &request->trailers};
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        buf_fini(all[i]);
    h2->heads_bytes -= request->head_bytes;
    LIST_REMOVE(request, entry);
    mem_free(request);
    if (LIST_EMPTY(&h2->requests))
        h2->idle_since_ms = now_ms(h2);
}

static size_t request_bytes(const struct request *request)
{
    const struct buf *const all[] = {&request->method,   &request->target, &request->host,
                                     &request->cookies,  &request->fields, &request->waiting,
                                     &request->response, &request->out,    &request->trailers};
    size_t size_bytes = sizeof(*request) + STREAM_BYTES + request->response_bytes;
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        size_bytes += all[i]->capacity_bytes;
    return size_bytes;
}

static void on_timer_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

/* Frees the session, but does not close its connection. */
static void h2_free(struct h2 *h2)
{
    h2->sending = true; /* Blocks further sends. */
    while (!LIST_EMPTY(&h2->requests)) {
        struct request *request = LIST_FIRST(&h2->requests);
        request->gone = true;
        if (request->stream != NULL)
            stream_part_ended(request->stream); /* Releases the stream, which frees the request. */
        else
            request_free(request);
    }
    nghttp2_session_del(h2->session);
    LIST_REMOVE(h2, entry);
    h2->http->clients_count--;
    uv_close((uv_handle_t *)&h2->later, on_timer_closed);
}

/* Sends pending frames until the client's buffer is full. Does nothing inside an nghttp2 callback;
 * the caller flushes afterward. */
static void flush(struct h2 *h2)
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

/* ---- The virtual stream that downstream.c uses */

static void release(struct request *request)
{
    request->stream = NULL;
    request->progress_ms = now_ms(request->h2);
    if (request->gone)
        request_free(request);
}

/* Sends the response trailers, in which gRPC reports the status of a call. */
static void submit_trailers(struct request *request)
{
    struct h2_fields fields = {.count = 0};
    h2_add_lines(&fields, &request->trailers);
    (void)nghttp2_submit_trailer(request->h2->session, request->id, fields.all, fields.count);
}

static ssize_t read_out(nghttp2_session *session, int32_t id, uint8_t *data, size_t size_bytes,
                        uint32_t *ret_flags, nghttp2_data_source *source, void *user)
{
    struct request *request = source->ptr;
    size_t count = request->out.size_bytes < size_bytes ? request->out.size_bytes : size_bytes;
    (void)session;
    (void)id;
    (void)user;
    if (count == 0 && !request->ended)
        return NGHTTP2_ERR_DEFERRED;
    if (count > 0)
        memcpy(data, request->out.data, count);
    buf_consume(&request->out, count);
    if (request->out.size_bytes == 0)
        buf_fini(&request->out);
    request->response_bytes = 0;
    request->progress_ms = now_ms(request->h2);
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

static void submit(struct request *request, const struct http1_head *head)
{
    struct h2_fields fields = {.count = 0};
    char status[4];
    nghttp2_data_provider provider = {.source.ptr = request, .read_callback = read_out};
    (void)snprintf(status, sizeof(status), "%03u", head->status % 1000);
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
static void submit_continue(struct request *request)
{
    struct h2_fields fields = {.count = 0};
    h2_add_field(&fields, H2_TEXT(":status"), H2_TEXT("100"));
    (void)nghttp2_submit_headers(request->h2->session, NGHTTP2_FLAG_NONE, request->id, NULL,
                                 fields.all, fields.count, NULL);
}

/* Parses and submits the response head. Returns false if it is incomplete. */
static bool take_head(struct request *request)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    struct buf *response = &request->response;
    struct bytes method = {request->method.data, request->method.size_bytes};
    do {
        if (http1_read_response((struct bytes){response->data, response->size_bytes}, method,
                                &head) != HTTP1_COMPLETE)
            return false; /* Incomplete; the proxy's own output is never malformed. */
        if (head.status >= 200)
            submit(request, &head);
        else if (head.status == 100)
            submit_continue(request);
        buf_consume(response, head.size_bytes);
    } while (head.status < 200);
    return true;
}

static void put_body(struct request *request, struct bytes data)
{
    size_t size_bytes;
    (void)http1_framing_decode(&request->body, data, &request->out, &request->trailers,
                               &size_bytes);
    request->ended = request->ended || request->body.done;
    request->was_full = request->was_full || request->out.size_bytes > OUT_BYTES_MAX;
    (void)nghttp2_session_resume_data(request->h2->session, request->id);
}

static void on_write(void *user, struct bytes data)
{
    struct request *request = user;
    if (request->gone)
        return;
    if (request->responded) {
        put_body(request, data);
    } else {
        buf_append(&request->response, data.data, data.size_bytes);
        if (!take_head(request)) {
            flush(request->h2); /* Send any interim (1xx) response. */
            return;
        }
        if (request->response.size_bytes > 0)
            put_body(request, (struct bytes){request->response.data, request->response.size_bytes});
        buf_fini(&request->response);
    }
    flush(request->h2);
}

static bool is_full(const void *user)
{
    return ((const struct request *)user)->out.size_bytes > OUT_BYTES_MAX;
}

static void on_pause(void *user)
{
    ((struct request *)user)->paused = true;
}

/* Defers delivery of pending data, because the caller is not reentrant. */
static void on_resume(void *user)
{
    struct request *request = user;
    request->paused = false;
    if (request->waiting.size_bytes > 0)
        (void)uv_timer_start(&request->h2->later, on_later, 0, 0);
}

static void on_close(void *user)
{
    struct request *request = user;
    struct h2 *h2 = request->h2;
    if (!request->gone && !request->ended)
        (void)nghttp2_submit_rst_stream(h2->session, NGHTTP2_FLAG_NONE, request->id,
                                        NGHTTP2_INTERNAL_ERROR);
    release(request);
    flush(h2);
}

static void on_finish(void *user)
{
    struct request *request = user;
    if (!request->gone && request->responded && request->body.body == HTTP1_BODY_TO_END) {
        request->ended = true;
        (void)nghttp2_session_resume_data(request->h2->session, request->id);
    }
    on_close(user);
}

static const struct stream_part part = {.write = on_write,
                                        .is_full = is_full,
                                        .pause = on_pause,
                                        .resume = on_resume,
                                        .finish = on_finish,
                                        .close = on_close};

/* ---- From the client */

/* Delivers body data, chunked unless the client sent Content-Length. */
static void deliver(struct request *request, struct bytes data)
{
    char size[20];
    if (request->stream == NULL || data.size_bytes == 0)
        return;
    if (!request->chunked) {
        stream_part_received(request->stream, data);
        return;
    }
    struct buf chunk = BUF_INIT;
    int size_bytes = snprintf(size, sizeof(size), "%zx\r\n", data.size_bytes);
    buf_append(&chunk, size, (size_t)size_bytes);
    buf_append(&chunk, data.data, data.size_bytes);
    buf_append_text(&chunk, "\r\n");
    stream_part_received(request->stream, (struct bytes){chunk.data, chunk.size_bytes});
    buf_fini(&chunk);
}

/* Delivers the buffered body and reopens the flow control window by its size. */
static void deliver_waiting(struct request *request)
{
    struct buf waiting = request->waiting;
    request->waiting = BUF_INIT;
    if (waiting.size_bytes > 0 && !request->gone)
        (void)nghttp2_session_consume_stream(request->h2->session, request->id, waiting.size_bytes);
    deliver(request, (struct bytes){waiting.data, waiting.size_bytes});
    buf_fini(&waiting);
    if (request->body_is_complete && request->chunked && request->stream != NULL) {
        request->chunked = false;
        stream_part_received(request->stream, (struct bytes){(const uint8_t *)"0\r\n\r\n", 5});
    }
}

static void on_later(uv_timer_t *timer)
{
    struct h2 *h2 = timer->data;
    struct request *request, *next;
    /* Requests may finish in the first loop, but are freed only in the second. */
    h2->receiving = true;
    LIST_FOREACH (request, &h2->requests, entry)
        if (!request->paused && !request->gone)
            deliver_waiting(request);
    LIST_FOREACH_SAFE(request, &h2->requests, entry, next)
    {
        if (request->gone && request->stream != NULL)
            stream_part_ended(request->stream); /* Frees the request. */
    }
    h2->receiving = false;
    flush(h2);
}

static void put_head(struct request *request, bool has_body, struct buf *head)
{
    buf_append_bytes(head, (struct bytes){request->method.data, request->method.size_bytes});
    buf_append_text(head, " ");
    buf_append_bytes(head, (struct bytes){request->target.data, request->target.size_bytes});
    /* Each virtual connection carries a single request. */
    buf_append_text(head, " HTTP/1.1\r\nconnection: close\r\nhost: ");
    buf_append_bytes(head, (struct bytes){request->host.data, request->host.size_bytes});
    buf_append_text(head, "\r\n");
    buf_append_bytes(head, (struct bytes){request->fields.data, request->fields.size_bytes});
    if (request->cookies.size_bytes > 0) {
        buf_append_text(head, "cookie: ");
        buf_append_bytes(head, (struct bytes){request->cookies.data, request->cookies.size_bytes});
        buf_append_text(head, "\r\n");
    }
    request->chunked = has_body && !request->has_length;
    buf_append_text(head, request->chunked ? "transfer-encoding: chunked\r\n\r\n" : "\r\n");
}

static void begin(struct request *request, bool has_body)
{
    struct h2 *h2 = request->h2;
    struct buf head = BUF_INIT;
    request->body_is_complete = !has_body;
    request->stream = stream_new_part(h2->http->loop, &part, request);
    stream_set_owner(request->stream, stream_owner(h2->stream));
    struct downstream *client =
        downstream_begin(h2->http, request->stream, h2->secure, h2->address);
    if (client == NULL) {
        stream_close(request->stream);
        return;
    }
    client->connection = h2->stream;
    put_head(request, has_body, &head);
    buf_fini(&request->target);
    buf_fini(&request->host);
    buf_fini(&request->cookies);
    buf_fini(&request->fields);
    stream_part_received(request->stream, (struct bytes){head.data, head.size_bytes});
    buf_fini(&head);
}

/* ---- nghttp2 callbacks; nghttp2 has already validated the fields (RFC 9113 8) */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct h2 *h2 = user;
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    struct request *request = MEM_NEW(struct request);
    stream_note_traffic(sizeof(*request) + STREAM_BYTES);
    request->h2 = h2;
    request->id = frame->hd.stream_id;
    /* Start the timeout now, because the rest of the head may arrive later. */
    request->progress_ms = now_ms(h2);
    LIST_INSERT_HEAD(&h2->requests, request, entry);
    (void)nghttp2_session_set_stream_user_data(session, request->id, request);
    return 0;
}

static void take_field(struct request *request, struct bytes name, struct bytes value)
{
    if (http1_equals_nocase(name, ":method")) {
        buf_append_bytes(&request->method, value);
    } else if (http1_equals_nocase(name, ":path")) {
        buf_append_bytes(&request->target, value);
    } else if (http1_equals_nocase(name, ":authority") ||
               (http1_equals_nocase(name, "host") && request->host.size_bytes == 0)) {
        buf_append_bytes(&request->host, value);
        /* Join split cookie fields (RFC 9113 8.2.3). */
    } else if (http1_equals_nocase(name, "cookie")) {
        buf_append_text(&request->cookies, request->cookies.size_bytes > 0 ? "; " : "");
        buf_append_bytes(&request->cookies, value);
    } else if (name.data[0] != ':' && !http1_equals_nocase(name, "host")) {
        request->has_length |= http1_equals_nocase(name, "content-length");
        buf_append_bytes(&request->fields, name);
        buf_append_text(&request->fields, ": ");
        buf_append_bytes(&request->fields, value);
        buf_append_text(&request->fields, "\r\n");
    }
}

/* Collects a header field and counts its decoded size, because HPACK can expand a few bytes into a
 * large head. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *user)
{
    struct request *request = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    struct h2 *h2 = user;
    size_t field_bytes = name_bytes + value_bytes + 4;
    (void)flags;
    if (request == NULL || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0; /* Trailers are ignored. */
    stream_note_traffic(field_bytes);
    request->head_bytes += field_bytes;
    h2->heads_bytes += field_bytes;
    if (h2->heads_bytes > HEADS_BYTES_MAX)
        (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, request->id,
                                        NGHTTP2_REFUSED_STREAM);
    if (request->head_bytes > HTTP1_HEAD_BYTES_MAX || h2->heads_bytes > HEADS_BYTES_MAX)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    take_field(request, (struct bytes){name, name_bytes}, (struct bytes){value, value_bytes});
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct request *request = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    (void)user;
    if (request == NULL || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        begin(request, !ends);
    } else if (ends) {
        request->body_is_complete = true;
        if (!request->paused)
            deliver_waiting(request);
    }
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size_bytes, void *user)
{
    struct request *request = nghttp2_session_get_stream_user_data(session, id);
    (void)flags;
    (void)user;
    /* Reopen the connection's window now, so that a slow stream does not block the others. */
    (void)nghttp2_session_consume_connection(session, size_bytes);
    if (request == NULL)
        return 0;
    buf_append(&request->waiting, data, size_bytes);
    if (!request->paused)
        deliver_waiting(request);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *user)
{
    struct h2 *h2 = user;
    struct request *request = nghttp2_session_get_stream_user_data(session, id);
    if (request == NULL)
        return 0;
    request->gone = true;
    if (request->stream == NULL) {
        request_free(request);
    } else if (h2->receiving) { /* The client reset the stream. */
        stream_part_ended(request->stream);
    } else if (code != NGHTTP2_NO_ERROR) { /* nghttp2 reset the stream after a client error. */
        h2->provoked_count++;
        (void)uv_timer_start(&h2->later, on_later, 0, 0);
    }
    return 0; /* After a normal close, downstream.c releases the stream shortly. */
}

/* ---- The connection */

/* Flushes output. Returns false if the connection has ended. */
static bool flush_or_close(struct h2 *h2)
{
    flush(h2);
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
    ssize_t taken_bytes = nghttp2_session_mem_recv(h2->session, data.data, data.size_bytes);
    h2->receiving = false;
    if (taken_bytes < 0 || h2->provoked_count > RESETS_BURST)
        close_connection(h2);
    else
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
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_stream_reset_rate_limit(option, RESETS_BURST, RESETS_PER_SECOND);
    nghttp2_option_set_max_continuations(option, CONTINUATIONS_MAX);
    ASSERT(nghttp2_session_server_new2(&session, callbacks, h2, option) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, REQUESTS_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HTTP1_HEAD_BYTES_MAX}};
    (void)nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings,
                                  sizeof(settings) / sizeof(settings[0]));
    return session;
}

void h2_open(struct downstream *client)
{
    struct h2 *h2 = MEM_NEW(struct h2);
    const struct stream_events events = {
        .user = h2, .received = on_received, .drained = on_drained, .ended = on_ended};
    struct buf input = client->input;
    h2->http = client->http;
    h2->stream = client->stream;
    h2->secure = client->secure;
    memcpy(h2->address, client->address, sizeof(h2->address));
    h2->idle_since_ms = now_ms(h2);
    h2->session = session_new(h2);
    stream_note_traffic(SESSION_BYTES);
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
    on_received(h2, (struct bytes){input.data, input.size_bytes});
    buf_fini(&input);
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
    struct request *request;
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
    const struct request *request;
    LIST_FOREACH (h2, &http->h2s, entry) {
        size_t *bytes = stream_usage(h2->stream)->bytes;
        bytes[BUDGET_STATE] += sizeof(*h2) + SESSION_BYTES;
        bytes[BUDGET_BUFFERS] += nghttp2_session_get_outbound_queue_size(h2->session) * FRAME_BYTES;
        LIST_FOREACH (request, &h2->requests, entry)
            bytes[BUDGET_BUFFERS] += request_bytes(request);
    }
}

void h2_close_idle(struct http *http)
{
    for (int i = 0; i < 2; i++) {
        struct h2 *h2, *oldest = NULL;
        LIST_FOREACH (h2, &http->h2s, entry)
            if (LIST_EMPTY(&h2->requests) &&
                (oldest == NULL || h2->idle_since_ms <= oldest->idle_since_ms))
                oldest = h2;
        if (oldest != NULL)
            on_ended(oldest);
    }
}

void h2_stop(struct http *http)
{
    struct h2 *h2, *next;
    LIST_FOREACH_SAFE(h2, &http->h2s, entry, next)
    stop(h2);
}
