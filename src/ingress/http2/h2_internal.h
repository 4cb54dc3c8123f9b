/* State shared by the files that serve HTTP/2 clients. */
#ifndef SHOAL_INGRESS_HTTP2_H2_INTERNAL_H
#define SHOAL_INGRESS_HTTP2_H2_INTERNAL_H

#include "src/ingress/heaps/h2_heap.h"
#include "src/ingress/http2/h2_downstream.h"
#include "src/ingress/http2/h2_fields.h"

struct h2_request {
    LIST_ENTRY(h2_request) entry;
    struct h2 *h2;
    int32_t id;
    struct charge charge;  /* From the first byte of the head until the response has been read. */
    struct stream *stream; /* NULL once downstream.c has released it. */
    bool gone;             /* nghttp2 has closed the stream. */
    uint64_t progress_ms;  /* When the client last read data. */

    /* From the client: */
    struct buf method, target, host, cookies, fields;
    size_t head_bytes;
    bool has_length, chunked, paused, body_is_complete;
    TAILQ_HEAD(h2_blocks, h2_block) waiting; /* Body data not yet delivered. */
    size_t waiting_bytes;
    struct upload_window window;
    struct account *window_account; /* Has the pool of `window`. NULL before the body begins. */

    /* To the client: */
    struct buf response; /* The response head, until it is complete. */
    struct http1_framing body;
    bool responded, ended, was_full;
    struct buf out, trailers;
};
LIST_HEAD(request_list, h2_request);

struct h2 {
    LIST_ENTRY(h2) entry;
    struct http *http;
    struct stream *stream;
    nghttp2_session *session;
    uv_timer_t later; /* Delivers pending data. */
    struct request_list requests;
    size_t heads_bytes, provoked_count;
    struct h2_heap heap;
    struct upload_pool uploads;
    bool secure, receiving, sending;
    bool is_interrupted; /* nghttp2 has been told to stop in the middle of its input. */
    char address[46];
    uint16_t port;
    uint64_t idle_since_ms;
};

static inline uint64_t h2_now_ms(const struct h2 *h2)
{
    return uv_now(h2->http->loop);
}

/* h2_downstream.c */
/* Sends pending frames until the client's buffer is full. Does nothing inside an nghttp2 callback;
 * the caller flushes afterward. */
void h2_flush(struct h2 *h2);
/* Delivers pending data in a later loop iteration. */
void h2_schedule(struct h2 *h2);

/* h2_request.c */
struct h2_request *h2_request_new(struct h2 *h2, int32_t id);
void h2_request_free(struct h2_request *request);
size_t h2_request_bytes(const struct h2_request *request);
void h2_request_add_field(struct h2_request *request, struct bytes name, struct bytes value);
/* Passes the complete head to a new client of downstream.c. */
void h2_request_begin(struct h2_request *request, bool has_body);
void h2_request_add_body(struct h2_request *request, struct bytes data);
/* Delivers the body until the request is paused, and reopens the flow control window. */
void h2_request_deliver(struct h2_request *request);

/* h2_response.c: functions of the request's `struct stream_part`. */
void h2_response_write(void *user, struct bytes data);
bool h2_response_is_full(const void *user);
void h2_response_finish(void *user);
void h2_response_close(void *user);

#endif
