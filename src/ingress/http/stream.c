#include "src/ingress/http/stream.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "ingress/limits_reached.h"
#include "src/ingress/heaps/tls_memory.h"
#include "src/ingress/http/stream_internal.h"

#define READ_BYTES       ((size_t)64 << 10)
#define SMALL_READ_BYTES ((size_t)8 << 10)
/* How long a finished stream waits for the peer to close. */
#define LINGER_MS 3000
/* How long a finished stream waits for a slow reader to drain its output. */
#define FLUSH_MS 60000

/* One buffer serves all reads, because data is consumed immediately. */
static char read_bytes[READ_BYTES];

static bool uses_small_reads;

static void on_closed(uv_handle_t *handle)
{
    struct stream *stream = handle->data;
    if (--stream->handles_count > 0)
        return;
    SSL_free(stream->ssl);
    buf_fini(&stream->postponed);
    mem_free(stream);
}

void stream_close(struct stream *stream)
{
    if (stream == NULL || stream->closed)
        return;
    stream_uncork(stream);
    stream->closed = true;
    read_scheduler_cancel(&stream->reader);
    stream_close_charge(stream);
    if (stream->part == NULL && stream->owner != NULL)
        stream->owner->closed(stream->owner);
    stream->owner = NULL;
    uv_close((uv_handle_t *)&stream->linger, on_closed);
    if (stream->part != NULL)
        stream->part->close(stream->part_user);
    else
        uv_close((uv_handle_t *)&stream->tcp, on_closed);
}

static void on_linger(uv_timer_t *timer)
{
    stream_close(timer->data);
}

/* ---- Input */

static uv_buf_t read_buffer(const struct stream *stream)
{
    size_t size_bytes = stream->read_bytes_max > 0 ? stream->read_bytes_max : READ_BYTES;
    if (uses_small_reads && size_bytes > SMALL_READ_BYTES)
        size_bytes = SMALL_READ_BYTES;
    return uv_buf_init(read_bytes, (unsigned)size_bytes);
}

static enum read_lane lane_of(const struct stream *stream)
{
    return stream->accepted ? READ_CLIENTS : READ_PODS;
}

static bool must_wait(const struct stream *stream)
{
    return stream->reader.read != NULL &&
           (stream->reader.group != NULL || !read_scheduler_admits(lane_of(stream)));
}

/* Without a buffer, libuv reads nothing and reports UV_ENOBUFS. */
static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    const struct stream *stream = handle->data;
    *ret_buffer = must_wait(stream) ? uv_buf_init(NULL, 0) : read_buffer(stream);
}

void stream_schedule(const struct stream *stream, struct reader *reader)
{
    struct reader_key key = {.is_preferred = stream->charge.is_preferred};
    ARRAY_COPY(key.ip, stream->charge.address.ip);
    if (stream->accepted)
        read_scheduler_wait(reader, READ_CLIENTS, key);
    else
        read_scheduler_wait_for_pod(reader, stream->pod_ip);
}

static void await_scheduler(struct stream *stream)
{
    uv_read_stop((uv_stream_t *)&stream->tcp);
    stream_schedule(stream, &stream->reader);
}

void stream_interrupt(struct stream *stream, struct bytes rest)
{
    ASSERT(stream->reader.read != NULL && !stream->closed && !stream->is_interrupted);
    stream->is_interrupted = true;
    buf_append_bytes(&stream->postponed, rest);
    await_scheduler(stream);
}

static void notify_end(struct stream *stream)
{
    if (stream->finishing)
        stream_close(stream);
    else if (stream->events.ended != NULL)
        stream->events.ended(stream->events.user);
}

static void notify_data(struct stream *stream, const void *data, size_t size_bytes)
{
    stream_note_traffic(size_bytes);
    if (stream->events.received != NULL)
        stream->events.received(stream->events.user, (struct bytes){data, size_bytes});
}

/* Advances the handshake with a pod. Returns true if it is complete, and the stream still open. */
static bool continue_handshake(struct stream *stream)
{
    const int64_t before_bytes = tls_memory_bytes();
    ERR_clear_error();
    const int reason = SSL_get_error(stream->ssl, SSL_do_handshake(stream->ssl));
    stream_flush_tls(stream);
    stream_charge_tls(stream, before_bytes);
    if (reason == SSL_ERROR_WANT_READ)
        return false;
    if (reason != SSL_ERROR_NONE) {
        notify_end(stream);
        return false;
    }
    stream->is_handshaking = false;
    stream->events.connected(stream->events.user);
    return !stream->closed;
}

static void receive_tls(struct stream *stream, const char *data, size_t size_bytes)
{
    static uint8_t plain[16 << 10]; /* One TLS record (RFC 8446 5.1). */
    size_t plain_bytes = 0;
    int64_t before_bytes = tls_memory_bytes();
    (void)BIO_write(SSL_get_rbio(stream->ssl), data, (int)size_bytes);
    size_bytes = BIO_ctrl_pending(SSL_get_rbio(stream->ssl)); /* Also what an interruption left. */
    if (stream->is_handshaking) {
        stream_charge_tls(stream, before_bytes);
        if (!continue_handshake(stream))
            return;
        before_bytes = tls_memory_bytes();
    }
    ERR_clear_error();
    while (SSL_read_ex(stream->ssl, plain, sizeof(plain), &plain_bytes) == 1) {
        stream_charge_tls(stream, before_bytes);
        notify_data(stream, plain, plain_bytes);
        if (stream->closed || stream->is_interrupted)
            return;
        before_bytes = tls_memory_bytes();
    }
    int reason = SSL_get_error(stream->ssl, 0);
    stream_flush_tls(stream); /* Sends handshake messages or an alert. */
    if (size_bytes > BIO_KEPT_BYTES && BIO_ctrl_pending(SSL_get_rbio(stream->ssl)) == 0)
        SSL_set0_rbio(stream->ssl, stream_bio_new());
    stream_charge_tls(stream, before_bytes);
    if (reason == SSL_ERROR_WANT_READ || reason == SSL_ERROR_WANT_WRITE)
        return;
    stream->has_failed = reason != SSL_ERROR_ZERO_RETURN;
    notify_end(stream);
}

static void on_read(uv_stream_t *handle, ssize_t count, const uv_buf_t *buffer)
{
    struct stream *stream = handle->data;
    if (stream->closed || count == 0)
        return;
    if (count == UV_ENOBUFS) {
        await_scheduler(stream);
    } else if (count < 0) {
        uv_read_stop(handle);
        /* A server that closes without reading the whole request resets the connection, although
         * its response is complete. */
        stream->has_failed = count != UV_EOF && count != UV_ECONNRESET;
        notify_end(stream);
    } else if (stream->ssl != NULL) {
        receive_tls(stream, buffer->base, (size_t)count);
    } else {
        notify_data(stream, buffer->base, (size_t)count);
    }
    stream_end_read();
}

static void deliver_postponed(struct stream *stream)
{
    buf_auto_t postponed = stream->postponed;
    stream->postponed = BUF_INIT;
    stream->is_interrupted = false;
    if (!stream->is_handshaking)
        notify_data(stream, buf_text(&postponed), postponed.size_bytes);
    if (stream->ssl != NULL && !stream->closed && !stream->is_interrupted)
        receive_tls(stream, "", 0);
    stream_end_read();
}

/* Reads without libuv, so that the scheduler can measure the time that the input takes. Returns
 * true if the kernel may have more. */
static bool read_once(struct stream *stream)
{
    const uv_buf_t buffer = read_buffer(stream);
    int fd;
    if (stream->paused || uv_fileno((uv_handle_t *)&stream->tcp, &fd) < 0)
        return false;
    const ssize_t count = read(fd, buffer.base, buffer.len);
    if (count >= 0)
        on_read((uv_stream_t *)&stream->tcp, count > 0 ? count : UV_EOF, &buffer);
    else if (errno != EAGAIN && errno != EINTR)
        on_read((uv_stream_t *)&stream->tcp, uv_translate_sys_error(errno), &buffer);
    return count == (ssize_t)buffer.len;
}

/* libuv reports further input only after the time slice. A stream that waited for that would get
 * one read in each slice, and a flood from many connections would get the rest. */
static void on_scheduled(void *user)
{
    struct stream *stream = user;
    bool may_have_more = true;
    if (stream->has_failed) {
        notify_end(stream);
        return;
    }
    if (!stream->paused)
        (void)uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read);
    if (stream->is_interrupted)
        deliver_postponed(stream);
    else
        may_have_more = read_once(stream);
    if (may_have_more && !stream->closed && !stream->paused)
        await_scheduler(stream);
}

void stream_pause(struct stream *stream)
{
    if (!stream->closed && !stream->paused && stream->part == NULL)
        uv_read_stop((uv_stream_t *)&stream->tcp);
    else if (!stream->closed && !stream->paused && stream->part->pause != NULL)
        stream->part->pause(stream->part_user);
    stream->paused = true;
}

void stream_resume(struct stream *stream)
{
    bool was_paused = stream->paused;
    stream->paused = false;
    if (!stream->closed && was_paused && stream->part == NULL)
        (void)uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read);
    else if (!stream->closed && was_paused && stream->part->resume != NULL)
        stream->part->resume(stream->part_user);
}

static void set_reset_on_close(struct stream *stream, bool resets)
{
    const struct linger linger = {.l_onoff = resets};
    int fd;
    if (stream->resets != resets && uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
    stream->resets = resets;
}

void stream_reset_unless_finished(struct stream *stream)
{
    set_reset_on_close(stream, true);
}

/* Starts the linger timer once the kernel has all output. Closing with unread input would reset the
 * connection, and the peer could lose the response (RFC 9112 9.6). */
static void on_shut_down(uv_shutdown_t *request, int status)
{
    struct stream *stream = request->data;
    if (stream->closed)
        return;
    set_reset_on_close(stream, false);
    uv_timer_start(&stream->linger, on_linger, LINGER_MS, 0);
}

void stream_finish(struct stream *stream)
{
    if (stream->closed || stream->finishing)
        return;
    stream_uncork(stream);
    stream->finishing = true;
    stream->events = (struct stream_events){0};
    if (stream->part != NULL) {
        stream->closed = true;
        uv_close((uv_handle_t *)&stream->linger, on_closed);
        stream->part->finish(stream->part_user);
        return;
    }
    if (stream->ssl != NULL && SSL_is_init_finished(stream->ssl)) {
        (void)SSL_shutdown(stream->ssl);
        stream_flush_tls(stream);
    }
    stream_resume(stream);
    uv_timer_start(&stream->linger, on_linger, FLUSH_MS, 0);
    stream->shutdown.data = stream;
    if (uv_shutdown(&stream->shutdown, (uv_stream_t *)&stream->tcp, on_shut_down) < 0)
        stream_close(stream);
}

void stream_set_events(struct stream *stream, const struct stream_events *events)
{
    stream->events = *events;
}

/* ---- Opening */

static struct stream *stream_new(uv_loop_t *loop, const struct stream_events *events)
{
    struct stream *stream = MEM_NEW(struct stream);
    *stream = (struct stream){.handles_count = 2, .events = *events};
    ASSERT(uv_tcp_init(loop, &stream->tcp) == 0 && uv_timer_init(loop, &stream->linger) == 0);
    stream->tcp.data = stream->linger.data = stream;
    return stream;
}

static void attach_tls(struct stream *stream, SSL *ssl)
{
    SSL_set_bio(ssl, stream_bio_new(), stream_bio_new());
    stream->ssl = ssl;
    stream->has_tls = true;
    stream->tls_bytes = TLS_NEW_BYTES;
}

bool stream_has_failed(const struct stream *stream)
{
    return stream->has_failed;
}

bool stream_has_tls(const struct stream *stream)
{
    return stream->has_tls;
}

void stream_restart(struct stream *stream, SSL *ssl, struct bytes data)
{
    if (ssl != NULL) {
        SSL_set_accept_state(ssl);
        attach_tls(stream, ssl);
    }
    if (data.size_bytes == 0)
        return;
    if (ssl != NULL) {
        const int64_t before_bytes = tls_memory_bytes();
        (void)BIO_write(SSL_get_rbio(ssl), data.data, (int)data.size_bytes);
        stream_charge_tls(stream, before_bytes);
    }
    stream_interrupt(stream, ssl != NULL ? bytes_of_string("") : data);
}

struct stream *stream_accept(uv_loop_t *loop, int fd, struct account *account,
                             const struct stream_events *events)
{
    struct charge_address address;
    struct stream *stream = stream_new(loop, events);
    if (uv_tcp_open(&stream->tcp, fd) < 0) {
        close(fd);
        stream_close(stream);
        return NULL;
    }
    stream->reader = (struct reader){.read = on_scheduled, .user = stream};
    stream->accepted = true;
    stream_peer_ip(stream, address.ip);
    stream_open_charge(stream, account, address);
    stream_set_options(stream);
    ASSERT(uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read) == 0);
    return stream;
}

/* The request will try the next pod, which costs as much as input does. */
static void fail_to_connect(struct stream *stream)
{
    stream->has_failed = true;
    if (must_wait(stream))
        stream_schedule(stream, &stream->reader);
    else
        notify_end(stream);
}

static void on_connected(uv_connect_t *request, int status)
{
    struct stream *stream = request->data;
    mem_free(request);
    if (stream->closed)
        return;
    if (status < 0) {
        fail_to_connect(stream);
        return;
    }
    stream_set_options(stream);
    ASSERT(uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read) == 0);
    if (stream->is_handshaking)
        stream_interrupt(stream, bytes_of_string("")); /* Its key shares count as the pod's time. */
    else if (stream->events.connected != NULL)
        stream->events.connected(stream->events.user);
}

static void on_failed(uv_timer_t *timer)
{
    fail_to_connect(timer->data);
}

struct stream *stream_connect(uv_loop_t *loop, uint32_t ip, uint16_t port,
                              const struct stream_events *events)
{
    struct stream *stream = stream_new(loop, events);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)};
    uv_connect_t *request = MEM_NEW(uv_connect_t);
    request->data = stream;
    const int result =
        uv_tcp_connect(request, &stream->tcp, (struct sockaddr *)&address, on_connected);
    if (result == UV_EADDRNOTAVAIL)
        ingress_limit_note_reached(INGRESS_LIMIT_LOCAL_PORTS);
    if (result < 0) {
        mem_free(request);
        uv_timer_start(&stream->linger, on_failed, 0, 0);
    }
    return stream;
}

struct stream *stream_connect_pod(uv_loop_t *loop, struct stream_pod to,
                                  const struct stream_events *events)
{
    struct stream *stream = stream_connect(loop, to.ip, to.port, events);
    stream->reader = (struct reader){.read = on_scheduled, .user = stream};
    stream->pod_ip = to.ip;
    if (to.tls != NULL) {
        SSL *ssl = SSL_new(to.tls);
        ASSERT(ssl != NULL);
        SSL_set_connect_state(ssl);
        attach_tls(stream, ssl);
        stream->is_handshaking = true;
        stream_note_traffic(TLS_NEW_BYTES);
    }
    return stream;
}

struct stream *stream_open(uv_loop_t *loop, int fd, const struct stream_events *events)
{
    struct stream *stream = stream_new(loop, events);
    ASSERT(uv_tcp_open(&stream->tcp, fd) == 0);
    ASSERT(uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read) == 0);
    return stream;
}

void stream_set_owner(struct stream *stream, struct stream_owner *owner)
{
    stream->owner = owner;
}

struct stream_owner *stream_owner(const struct stream *stream)
{
    return stream->owner;
}

/* ---- Virtual streams */

struct stream *stream_new_part(uv_loop_t *loop, const struct stream_part *part, void *user)
{
    struct stream *stream = MEM_NEW(struct stream);
    *stream = (struct stream){.handles_count = 1, .part = part, .part_user = user};
    ASSERT(uv_timer_init(loop, &stream->linger) == 0);
    stream->linger.data = stream;
    return stream;
}

void stream_part_connected(struct stream *stream)
{
    if (!stream->closed && stream->events.connected != NULL)
        stream->events.connected(stream->events.user);
}

void stream_part_received(struct stream *stream, struct bytes data)
{
    if (!stream->closed)
        notify_data(stream, data.data, data.size_bytes);
}

void stream_part_drained(struct stream *stream)
{
    if (!stream->closed && stream->events.drained != NULL)
        stream->events.drained(stream->events.user);
}

void stream_part_ended(struct stream *stream)
{
    if (!stream->closed)
        notify_end(stream);
}

/* ---- The budget */

/* An idle connection is closed normally, so that the kernel still delivers its last response. */
static void on_evicted(struct charge *charge)
{
    struct stream *stream = (void *)((char *)charge - offsetof(struct stream, charge));
    if (charge_is_routed(charge) || stream_buffered_bytes(stream) > 0)
        stream_abort(stream);
    else
        notify_end(stream);
    ASSERT(stream->closed);
}

void stream_open_charge(struct stream *stream, struct account *account,
                        struct charge_address address)
{
    if (stream->part != NULL)
        return;
    stream->charge = (struct charge){
        .evict = on_evicted, .address = address, .progress_ms = uv_now(stream->linger.loop)};
    charge_open(&stream->charge, account);
    stream_track(stream);
}

void stream_limit_reads(struct stream *stream, size_t size_bytes)
{
    ASSERT(size_bytes <= READ_BYTES);
    stream->read_bytes_max = size_bytes;
}

void stream_set_small_reads(bool small_reads)
{
    uses_small_reads = small_reads;
}

/* Uses a TCP reset, which also frees the kernel's buffers. */
void stream_abort(struct stream *stream)
{
    if (stream->closed)
        return;
    set_reset_on_close(stream, true);
    notify_end(stream);
    /* Free the TLS session now to save memory. The stream itself stays allocated until the end of
     * this loop iteration. */
    if (stream->closed) {
        SSL_free(stream->ssl);
        stream->ssl = NULL;
    }
}
