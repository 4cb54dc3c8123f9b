/* Converts an HTTP/2 request into HTTP/1.1 for downstream.c, and controls the flow of its body. */
#include <stdio.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/ingress/http2/h2_internal.h"

/* The body waits in blocks of up to this size, so that a full window is never copied at once. With
 * its NUL, a full block has no unused capacity. */
#define BLOCK_BYTES_MAX (((size_t)16 << 10) - 1)

struct h2_block {
    TAILQ_ENTRY(h2_block) entry;
    struct buf data;
};

/* ---- Lifecycle */

/* Frees the request at once. nghttp2 closes its stream only when the client reads the reset. */
static void on_evicted(struct charge *charge)
{
    struct h2_request *request = (void *)((char *)charge - offsetof(struct h2_request, charge));
    struct h2 *h2 = request->h2;
    if (!request->gone) {
        (void)nghttp2_submit_rst_stream(h2->session, NGHTTP2_FLAG_NONE, request->id,
                                        NGHTTP2_ENHANCE_YOUR_CALM);
        (void)nghttp2_session_set_stream_user_data(h2->session, request->id, NULL);
    }
    request->gone = true;
    if (request->stream != NULL)
        stream_part_ended(request->stream); /* Releases the stream, which frees the request. */
    else
        h2_request_free(request);
    h2_flush(h2);
}

struct h2_request *h2_request_new(struct h2 *h2, int32_t id)
{
    struct h2_request *request = MEM_NEW(struct h2_request);
    stream_note_traffic(sizeof(*request));
    request->h2 = h2;
    request->id = id;
    struct charge *carrier = stream_charge(h2->stream);
    request->charge = (struct charge){.evict = on_evicted,
                                      .address = carrier->address,
                                      .carrier = carrier,
                                      .progress_ms = h2_now_ms(h2)};
    charge_open(&request->charge, budget_listener(h2->http->budget));
    /* Start the timeout now, because the rest of the head may arrive later. */
    request->progress_ms = h2_now_ms(h2);
    TAILQ_INIT(&request->waiting);
    upload_window_init(&request->window, h2_now_ms(h2));
    LIST_INSERT_HEAD(&h2->requests, request, entry);
    return request;
}

static struct h2_block *take_block(struct h2_request *request)
{
    struct h2_block *block = TAILQ_FIRST(&request->waiting);
    TAILQ_REMOVE(&request->waiting, block, entry);
    request->waiting_bytes -= block->data.size_bytes;
    return block;
}

static void block_free(struct h2_block *block)
{
    buf_fini(&block->data);
    mem_free(block);
}

void h2_request_free(struct h2_request *request)
{
    struct h2 *h2 = request->h2;
    struct buf *const all[] = {&request->method,  &request->target,  &request->host,
                               &request->cookies, &request->fields,  &request->response,
                               &request->out,     &request->trailers};
    for (size_t i = 0; i < ARRAY_LENGTH(all); i++)
        buf_fini(all[i]);
    while (!TAILQ_EMPTY(&request->waiting))
        block_free(take_block(request));
    upload_window_release(&request->window);
    account_release(request->window_account);
    charge_close(&request->charge);
    h2->heads_bytes -= request->head_bytes;
    LIST_REMOVE(request, entry);
    mem_free(request);
    if (LIST_EMPTY(&h2->requests))
        h2->idle_since_ms = h2_now_ms(h2);
}

size_t h2_request_bytes(const struct h2_request *request)
{
    const struct buf *const all[] = {&request->method,  &request->target,  &request->host,
                                     &request->cookies, &request->fields,  &request->response,
                                     &request->out,     &request->trailers};
    const struct h2_block *block;
    size_t size_bytes = sizeof(*request);
    for (size_t i = 0; i < ARRAY_LENGTH(all); i++)
        size_bytes += all[i]->capacity_bytes;
    TAILQ_FOREACH (block, &request->waiting, entry)
        size_bytes += sizeof(*block) + block->data.capacity_bytes;
    return size_bytes;
}

/* ---- The body */

/* Delivers body data, chunked unless the client sent Content-Length. */
static void deliver(struct h2_request *request, struct bytes data)
{
    char size[20];
    if (request->stream == NULL || data.size_bytes == 0)
        return;
    if (!request->chunked) {
        stream_part_received(request->stream, data);
        return;
    }
    buf_auto_t chunk = BUF_INIT;
    int size_bytes = snprintf(size, sizeof(size), "%zx\r\n", data.size_bytes);
    buf_append(&chunk, size, (size_t)size_bytes);
    buf_append_bytes(&chunk, data);
    buf_append_text(&chunk, "\r\n");
    stream_part_received(request->stream, bytes_of_buf(&chunk));
}

void h2_request_add_body(struct h2_request *request, struct bytes data)
{
    if (!request->paused && request->waiting_bytes == 0) {
        upload_window_note(&request->window, data.size_bytes, h2_now_ms(request->h2));
        deliver(request, data);
        return;
    }
    request->waiting_bytes += data.size_bytes;
    for (size_t at = 0, count; at < data.size_bytes; at += count) {
        struct h2_block *block = TAILQ_LAST(&request->waiting, h2_blocks);
        if (block == NULL || block->data.size_bytes == BLOCK_BYTES_MAX) {
            block = MEM_NEW(struct h2_block);
            TAILQ_INSERT_TAIL(&request->waiting, block, entry);
        }
        size_t free_bytes = BLOCK_BYTES_MAX - block->data.size_bytes;
        count = data.size_bytes - at < free_bytes ? data.size_bytes - at : free_bytes;
        buf_append(&block->data, data.data + at, count);
    }
}

static void reopen_window(struct h2_request *request)
{
    struct h2 *h2 = request->h2;
    struct upload_pool *pools[UPLOAD_LEVELS_COUNT] = {[UPLOAD_CONNECTION] = &h2->uploads,
                                                      [UPLOAD_TOTAL] = &h2->http->uploads};
    int32_t open_bytes = nghttp2_session_get_stream_local_window_size(h2->session, request->id);
    if (request->gone || open_bytes < 0)
        return;
    if (request->window_account == NULL) {
        request->window_account = request->charge.account;
        account_hold(request->window_account);
    }
    pools[UPLOAD_NAMESPACE] = &request->window_account->uploads;
    size_t size_bytes =
        upload_window_refill(&request->window, pools, (size_t)open_bytes + request->waiting_bytes);
    if (size_bytes > 0)
        (void)nghttp2_submit_window_update(h2->session, NGHTTP2_FLAG_NONE, request->id,
                                           (int32_t)size_bytes);
}

void h2_request_deliver(struct h2_request *request)
{
    while (!request->paused && request->waiting_bytes > 0) {
        struct h2_block *block = take_block(request);
        upload_window_note(&request->window, block->data.size_bytes, h2_now_ms(request->h2));
        deliver(request, bytes_of_buf(&block->data));
        block_free(block);
    }
    if (!request->body_is_complete) {
        reopen_window(request);
    } else if (request->waiting_bytes == 0) {
        upload_window_release(&request->window);
        if (!request->paused && request->chunked && request->stream != NULL) {
            request->chunked = false;
            stream_part_received(request->stream, H2_TEXT("0\r\n\r\n"));
        }
    }
}

static void on_pause(void *user)
{
    ((struct h2_request *)user)->paused = true;
}

/* Defers delivery of pending data, because the caller is not reentrant. */
static void on_resume(void *user)
{
    struct h2_request *request = user;
    request->paused = false;
    if (request->waiting_bytes > 0 || request->chunked)
        h2_schedule(request->h2);
}

static const struct stream_part part = {.write = h2_response_write,
                                        .is_full = h2_response_is_full,
                                        .pause = on_pause,
                                        .resume = on_resume,
                                        .finish = h2_response_finish,
                                        .close = h2_response_close};

/* ---- The head */

void h2_request_add_field(struct h2_request *request, struct bytes name, struct bytes value)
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

static void put_head(struct h2_request *request, bool has_body, struct buf *head)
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

void h2_request_begin(struct h2_request *request, bool has_body)
{
    struct h2 *h2 = request->h2;
    buf_auto_t head = BUF_INIT;
    request->body_is_complete = !has_body;
    request->stream = stream_new_part(h2->http->loop, &part, request);
    stream_set_owner(request->stream, stream_owner(h2->stream));
    struct downstream *client =
        downstream_begin(h2->http, request->stream, &request->charge, h2->secure, h2->address);
    client->connection = h2->stream;
    client->port = h2->port;
    put_head(request, has_body, &head);
    buf_fini(&request->target);
    buf_fini(&request->host);
    buf_fini(&request->cookies);
    buf_fini(&request->fields);
    stream_part_received(request->stream, bytes_of_buf(&head));
}
