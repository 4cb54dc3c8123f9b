#include "src/ingress/http2/h2_pod.h"

#include <stdio.h>
#include <string.h>

#include <bsd/sys/queue.h>
#include <nghttp2/nghttp2.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "http1/framing.h"
#include "http1/request.h"
#include "src/ingress/heaps/h2_heap.h"
#include "src/ingress/http2/h2_fields.h"
#include "src/ingress/http2/h2_pod_response.h"
#include "src/ingress/scheduler/read_scheduler.h"

/* Request body bytes that are buffered before the client is paused. */
#define OUT_BYTES_MAX ((size_t)16 << 10)
/* Maximum memory that canceled calls may hold while the pod is not reading. Beyond it, the
 * connection gets no new calls. It stays open for the remaining ones, which may be other clients'.
 */
#define CANCELED_BYTES_MAX ((size_t)1 << 20)
/* Further calls use a new connection, because each event examines all calls of its connection. */
#define CALLS_MAX 1024

struct call {
    LIST_ENTRY(call) entry;
    struct h2_pod *pod;
    int32_t id;            /* 0 until the request head is complete. */
    struct stream *stream; /* NULL once forward_to_pod.c has released it. */
    struct charge *charge; /* That of the request. It is valid while `stream` is set. */
    bool connect_notified; /* The stream was notified that it is connected. */
    bool gone;             /* nghttp2 has closed the stream. */
    bool paused;           /* forward_to_pod.c takes no output for now. */

    /* To the pod: */
    struct buf head;
    size_t head_bytes; /* Size of the copy of `head` that nghttp2 may hold. */
    struct http1_framing body;
    bool ended, was_full;
    struct buf out;

    /* From the pod: */
    struct h2_pod_response response;
    /* Output waiting for forward_to_pod.c. It stands for `unconsumed_bytes` of HTTP/2 data. */
    struct buf waiting;
    size_t unconsumed_bytes;
};
LIST_HEAD(call_list, call);

struct h2_pod {
    LIST_ENTRY(h2_pod) entry; /* In `open_pods` until the connection closes. */
    struct h2_pod **link;     /* NULL once the connection accepts no more requests. */
    struct stream *stream;
    nghttp2_session *session;
    struct h2_heap heap;
    uint32_t ip;
    struct reader later; /* Delivers the events of the calls. */
    uv_timer_t closer; /* Never runs. Closing it frees the connection after the current callback. */
    struct call_list calls;
    size_t requests_count; /* The calls that have a stream. Without any, `stream` has a charge. */
    struct account *idle_account;
    bool has_tls, connected, busy;
    bool is_interrupted; /* nghttp2 has been told to stop in the middle of its input. */
};

static LIST_HEAD(, h2_pod) open_pods;

static void on_ended(void *user);

static void schedule(struct h2_pod *pod)
{
    if (!uv_is_closing((uv_handle_t *)&pod->closer))
        read_scheduler_wait_for_pod(&pod->later, pod->ip);
}

static void flush(struct h2_pod *pod)
{
    const uint8_t *data;
    ssize_t size_bytes;
    if (pod->busy || !pod->connected)
        return;
    pod->busy = true;
    while (!stream_is_full(pod->stream) &&
           (size_bytes = nghttp2_session_mem_send(pod->session, &data)) > 0)
        stream_write(pod->stream, (struct bytes){data, (size_t)size_bytes});
    pod->busy = false;
}

/* ---- Lifecycle of calls and connections */

static void call_free(struct call *call)
{
    buf_fini(&call->head);
    buf_fini(&call->out);
    buf_fini(&call->response.fields);
    buf_fini(&call->waiting);
    LIST_REMOVE(call, entry);
    mem_free(call);
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct h2_pod *pod = handle->data;
    nghttp2_session_del(pod->session);
    mem_free(pod);
}

static void retire(struct h2_pod *pod)
{
    if (pod->link != NULL)
        *pod->link = NULL;
    pod->link = NULL;
}

static void disconnect(struct h2_pod *pod)
{
    retire(pod);
    if (pod->stream != NULL)
        LIST_REMOVE(pod, entry);
    stream_close(pod->stream);
    pod->stream = NULL;
}

static void close_pod(struct h2_pod *pod)
{
    disconnect(pod);
    read_scheduler_cancel(&pod->later);
    if (!uv_is_closing((uv_handle_t *)&pod->closer))
        uv_close((uv_handle_t *)&pod->closer, on_timer_closed);
}

/* Closes a retired connection after its last call. */
static void close_if_unused(struct h2_pod *pod)
{
    if (pod->link == NULL && LIST_EMPTY(&pod->calls) && !pod->busy)
        close_pod(pod);
}

void h2_pod_free(struct h2_pod *pod)
{
    if (pod == NULL)
        return;
    retire(pod);
    close_if_unused(pod);
}

/* ---- The virtual stream that forward_to_pod.c uses */

static ssize_t read_out(nghttp2_session *session, int32_t id, uint8_t *data, size_t size_bytes,
                        uint32_t *ret_flags, nghttp2_data_source *source, void *user)
{
    struct call *call = source->ptr;
    size_t count = call->out.size_bytes < size_bytes ? call->out.size_bytes : size_bytes;
    if (count == 0 && !call->ended)
        return NGHTTP2_ERR_DEFERRED;
    if (count > 0)
        memcpy(data, call->out.data, count);
    buf_consume(&call->out, count);
    if (call->out.size_bytes == 0)
        buf_fini(&call->out);
    if (call->ended && call->out.size_bytes == 0)
        *ret_flags |= NGHTTP2_DATA_FLAG_EOF;
    if (call->was_full && call->out.size_bytes < OUT_BYTES_MAX / 2) {
        call->was_full = false;
        if (call->stream != NULL)
            stream_part_drained(call->stream);
    }
    return (ssize_t)count;
}

static void submit(struct call *call, const struct http1_head *head)
{
    struct h2_fields fields = {.count = 0};
    nghttp2_data_provider provider = {.source.ptr = call, .read_callback = read_out};
    h2_add_field(&fields, H2_TEXT(":method"), head->method);
    h2_add_field(&fields, H2_TEXT(":scheme"),
                 bytes_of_string(call->pod->has_tls ? "https" : "http"));
    h2_add_field(&fields, H2_TEXT(":authority"), head->host);
    h2_add_field(&fields, H2_TEXT(":path"), head->target);
    h2_add_field(&fields, H2_TEXT("te"), H2_TEXT("trailers")); /* Required by gRPC. */
    h2_add_head(&fields, head);
    http1_framing_init(&call->body, head);
    call->ended = call->body.done;
    call->head_bytes = head->size_bytes;
    call->id = nghttp2_submit_request(call->pod->session, NULL, fields.all, fields.count,
                                      call->ended ? NULL : &provider, call);
    if (call->id < 0) { /* This connection accepts no more requests. */
        call->id = 0;
        call->gone = true;
        retire(call->pod);
        schedule(call->pod);
    }
}

static void put_body(struct call *call, struct bytes data)
{
    size_t size_bytes;
    (void)http1_framing_decode(&call->body, data, &call->out, NULL, &size_bytes);
    call->ended = call->ended || call->body.done;
    call->was_full = call->was_full || call->out.size_bytes > OUT_BYTES_MAX;
    (void)nghttp2_session_resume_data(call->pod->session, call->id);
}

static void on_write(void *user, struct bytes data)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    struct call *call = user;
    unsigned status;
    if (call->gone)
        return;
    if (call->id != 0) {
        put_body(call, data);
    } else {
        buf_append_bytes(&call->head, data);
        const enum http1_verdict verdict = http1_read_request(
            (struct bytes){call->head.data, call->head.size_bytes}, &head, &status);
        if (verdict == HTTP1_REJECTED) { /* The route has rewritten the request. */
            call->gone = true;
            schedule(call->pod);
        }
        if (verdict != HTTP1_COMPLETE)
            return;
        submit(call, &head);
        size_t rest_bytes = call->head.size_bytes - head.size_bytes;
        if (rest_bytes > 0 && !call->gone)
            put_body(call, (struct bytes){call->head.data + head.size_bytes, rest_bytes});
        buf_fini(&call->head);
    }
    flush(call->pod);
}

static bool is_full(const void *user)
{
    return ((const struct call *)user)->out.size_bytes > OUT_BYTES_MAX;
}

static void on_pause(void *user)
{
    ((struct call *)user)->paused = true;
}

static void on_resume(void *user)
{
    struct call *call = user;
    call->paused = false;
    schedule(call->pod);
}

static void on_close(void *user)
{
    struct call *call = user;
    struct h2_pod *pod = call->pod;
    call->stream = NULL;
    /* The request may have timed out. Nothing else would end a handshake that the pod ignores. */
    if (!pod->connected)
        retire(pod);
    if (--pod->requests_count == 0 && pod->stream != NULL)
        stream_open_charge(pod->stream, pod->idle_account, (struct charge_address){{0}});
    if (call->id == 0 || call->gone)
        call_free(call);
    else /* The call is freed when nghttp2 closes the stream. */
        (void)nghttp2_submit_rst_stream(pod->session, NGHTTP2_FLAG_NONE, call->id, NGHTTP2_CANCEL);
    flush(pod);
    schedule(pod); /* The connection may have no calls left. */
}

static size_t buffered_bytes(const void *user)
{
    const struct call *call = user;
    return sizeof(*call) + call->head_bytes + call->head.capacity_bytes + call->out.capacity_bytes +
           call->response.fields.capacity_bytes + call->waiting.capacity_bytes;
}

/* If the connection has ended, `on_later` reports that after the pending output. */
static bool probe(void *user)
{
    const struct h2_pod *pod = ((struct call *)user)->pod;
    return pod->stream == NULL || stream_probe(pod->stream);
}

static size_t canceled_bytes(const struct h2_pod *pod)
{
    const struct call *call;
    size_t size_bytes = 0;
    LIST_FOREACH (call, &pod->calls, entry)
        size_bytes += call->stream == NULL ? buffered_bytes(call) : 0;
    return size_bytes;
}

static const struct stream_part part = {.write = on_write,
                                        .is_full = is_full,
                                        .pause = on_pause,
                                        .resume = on_resume,
                                        .finish = on_close,
                                        .close = on_close,
                                        .buffered_bytes = buffered_bytes,
                                        .probe = probe};

/* ---- From the pod */

/* Delivers pending output to forward_to_pod.c, which may free the call. */
static void deliver(struct call *call)
{
    struct buf waiting = call->waiting;
    if (call->stream == NULL || call->paused)
        return;
    call->waiting = BUF_INIT;
    if (call->unconsumed_bytes > 0 && !call->gone)
        (void)nghttp2_session_consume_stream(call->pod->session, call->id, call->unconsumed_bytes);
    call->unconsumed_bytes = 0;
    if (waiting.size_bytes > 0)
        stream_part_received(call->stream, bytes_of_buf(&waiting));
    buf_fini(&waiting);
}

/* Delivers a pending event to one call each time. Iterating is safe: only nghttp2 frees other open
 * calls, and it does not run while `busy` is set. */
static void on_later(void *user)
{
    struct h2_pod *pod = user;
    struct call *call, *next;
    LIST_FOREACH_SAFE(call, &pod->calls, entry, next)
    {
        if (call->stream != NULL && pod->connected && !call->connect_notified) {
            call->connect_notified = true;
            stream_part_connected(call->stream);
            /* The callback may have changed `calls`, so continue in another step. */
            schedule(pod);
            return;
        }
        if (call->stream != NULL && !call->paused && call->waiting.size_bytes > 0) {
            deliver(call);
            schedule(pod);
            return;
        }
        if (call->stream != NULL && call->gone && call->waiting.size_bytes == 0) {
            stream_part_ended(call->stream);
            schedule(pod);
            return;
        }
    }
    flush(pod);
    if (canceled_bytes(pod) <= CANCELED_BYTES_MAX)
        close_if_unused(pod);
    else if (pod->requests_count > 0)
        retire(pod);
    else
        on_ended(pod);
}

static struct call *call_of(nghttp2_session *session, int32_t id)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, id);
    return call != NULL && call->stream != NULL ? call : NULL;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct call *call = call_of(session, frame->hd.stream_id);
    if (call != NULL) {
        buf_clear(&call->response.fields);
        call->response.status[0] = '\0';
    }
    return 0;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *user)
{
    struct h2_pod *pod = user;
    struct call *call = call_of(session, frame->hd.stream_id);
    if (call != NULL &&
        call->response.fields.size_bytes + name_bytes + value_bytes > HTTP1_HEAD_BYTES_MAX)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (call != NULL)
        h2_pod_response_add_field(&call->response, (struct bytes){name, name_bytes},
                                  (struct bytes){value, value_bytes});
    /* HPACK can expand one read into hundreds of megabytes of fields. */
    stream_note_traffic(name_bytes + value_bytes);
    pod->is_interrupted = read_scheduler_is_overdue();
    return pod->is_interrupted ? NGHTTP2_ERR_PAUSE : 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *user)
{
    struct h2_pod *pod = user;
    struct call *call = call_of(session, frame->hd.stream_id);
    bool ends = (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    if (frame->hd.type == NGHTTP2_GOAWAY)
        retire(pod);
    if (call == NULL || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && call->response.status[0] != '\0')
        h2_pod_response_put_head(&call->response, ends, &call->waiting);
    else if (frame->hd.type == NGHTTP2_DATA)
        buf_clear(&call->response.fields);
    if (ends)
        h2_pod_response_put_end(&call->response, &call->waiting);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data,
                   size_t size_bytes, void *user)
{
    struct call *call = call_of(session, id);
    /* Reopen the connection's window now, so that a slow stream does not block the others. */
    (void)nghttp2_session_consume_connection(session, size_bytes);
    if (call == NULL || size_bytes == 0)
        return 0;
    if (call->response.chunked)
        http1_write_chunk(&call->waiting, (struct bytes){data, size_bytes});
    else
        buf_append(&call->waiting, data, size_bytes);
    call->unconsumed_bytes += size_bytes;
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t code, void *user)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, id);
    if (call == NULL)
        return 0;
    call->gone = true;
    if (call->stream == NULL)
        call_free(call);
    return 0;
}

/* ---- The connection */

static void on_connected(void *user)
{
    struct h2_pod *pod = user;
    pod->connected = true;
    schedule(pod);
}

static void on_ended(void *user)
{
    struct h2_pod *pod = user;
    struct call *call, *next;
    pod->connected = false; /* Keeps nghttp2 from running again, because its calls are freed. */
    disconnect(pod);
    LIST_FOREACH_SAFE(call, &pod->calls, entry, next)
    {
        call->gone = true; /* `on_later` will tell the stream that the call has ended. */
        if (call->stream == NULL)
            call_free(call);
    }
    schedule(pod);
}

static void on_received(void *user, struct bytes data)
{
    struct h2_pod *pod = user;
    pod->busy = true;
    pod->is_interrupted = false;
    ssize_t taken_bytes = nghttp2_session_mem_recv(pod->session, data.data, data.size_bytes);
    pod->busy = false;
    if (taken_bytes < 0) {
        on_ended(pod);
        return;
    }
    if (pod->is_interrupted)
        stream_interrupt(pod->stream, (struct bytes){data.data + taken_bytes,
                                                     data.size_bytes - (size_t)taken_bytes});
    on_later(pod);
}

static void on_drained(void *user)
{
    flush(user);
}

static nghttp2_session *session_new(struct h2_pod *pod)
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
    nghttp2_mem heap = h2_heap_allocator(&pod->heap, stream_note_traffic);
    ASSERT(nghttp2_session_client_new3(&session, callbacks, pod, option, &heap) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(option);
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0}};
    (void)nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, settings, 1);
    (void)nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0,
                                                H2_CONNECTION_WINDOW_BYTES);
    return session;
}

static struct h2_pod *pod_new(struct h2_pod **link, uv_loop_t *loop, struct stream_pod to)
{
    struct h2_pod *pod = MEM_NEW(struct h2_pod);
    const struct stream_events events = {.user = pod,
                                         .connected = on_connected,
                                         .received = on_received,
                                         .drained = on_drained,
                                         .ended = on_ended};
    pod->link = link;
    *link = pod;
    pod->session = session_new(pod);
    LIST_INIT(&pod->calls);
    pod->ip = to.ip;
    pod->has_tls = to.tls != NULL;
    pod->later = (struct reader){.read = on_later, .user = pod};
    ASSERT(uv_timer_init(loop, &pod->closer) == 0);
    pod->closer.data = pod;
    pod->stream = stream_connect_pod(loop, to, &events);
    LIST_INSERT_HEAD(&open_pods, pod, entry);
    return pod;
}

struct stream *h2_pod_connect(struct h2_pod **link, uv_loop_t *loop, struct stream_pod to,
                              struct charge *charge, struct account *idle_account,
                              const struct stream_events *events)
{
    if (*link != NULL && (*link)->requests_count >= CALLS_MAX)
        retire(*link);
    struct h2_pod *pod = *link != NULL ? *link : pod_new(link, loop, to);
    struct call *call = MEM_NEW(struct call);
    stream_close_charge(pod->stream);
    pod->idle_account = idle_account;
    pod->requests_count++;
    call->pod = pod;
    call->charge = charge;
    call->stream = stream_new_part(loop, &part, call);
    stream_set_events(call->stream, events);
    LIST_INSERT_HEAD(&pod->calls, call, entry);
    if (pod->connected)
        schedule(pod);
    return call->stream;
}

static void measure_busy(const struct h2_pod *pod)
{
    const struct call *call;
    size_t bytes[BUDGET_KINDS_COUNT] = {[BUDGET_BUFFERS] = canceled_bytes(pod) +
                                                           stream_buffered_bytes(pod->stream),
                                        [BUDGET_STATE] = stream_tls_state_bytes(pod->stream)};
    h2_heap_measure(&pod->heap, bytes);
    LIST_FOREACH (call, &pod->calls, entry)
        for (size_t kind = 0; kind < BUDGET_KINDS_COUNT && call->stream != NULL; kind++)
            call->charge->bytes[kind] += bytes[kind] / pod->requests_count;
}

void h2_pod_measure(void)
{
    const struct h2_pod *pod;
    LIST_FOREACH (pod, &open_pods, entry) {
        if (pod->requests_count > 0) {
            measure_busy(pod);
            continue;
        }
        size_t *bytes = stream_charge(pod->stream)->bytes;
        bytes[BUDGET_BUFFERS] += canceled_bytes(pod);
        h2_heap_measure(&pod->heap, bytes);
    }
}
