#include "stream.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include <bsd/sys/queue.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/ioctl.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "tls_memory.h"

#define READ_BYTES       ((size_t)64 << 10)
#define SMALL_READ_BYTES ((size_t)8 << 10)
/* Unsent bytes at which a stream is full; small, because the kernel has its own buffer. */
#define FULL_BYTES ((size_t)4 << 10)
/* Limits what the kernel holds beyond the bytes in flight (TCP_NOTSENT_LOWAT). */
#define KERNEL_UNSENT_BYTES (256 << 10)
/* Maximum memory of a TLS session that counts toward BUDGET_STATE. The rest counts toward
 * BUDGET_BUFFERS. */
#define TLS_STATE_BYTES ((size_t)20 << 10)
/* A memory BIO never shrinks, so it is replaced after it has held more than this many bytes. */
#define BIO_KEPT_BYTES 2048
/* How long a finished stream waits for the peer to close. */
#define LINGER_MS 3000
/* How long a finished stream waits for a slow reader to drain its output. Such streams no longer
 * count as clients, so their number is limited. */
#define FLUSH_MS          60000
#define SENDING_COUNT_MAX 1024
#define KEEPALIVE_S       60
/* Keepalive probes repeat at this interval. The peer is considered dead after the stream's timeout
 * (tcp(7)). */
#define KEEPALIVE_INTERVAL_S 10
/* `stream_probe` gives up after this many probes or retransmissions. The latter start after 200 ms,
 * with exponential backoff. */
#define PROBES_MAX          3
#define RETRANSMISSIONS_MAX 4

struct stream {
    uv_tcp_t tcp;
    uv_timer_t linger;
    uv_shutdown_t shutdown;
    int handles_count; /* Open handles. The stream is freed when the last closes. */
    struct stream_events events;
    /* Set for a virtual stream, whose `tcp` is unused; NULL for a real connection. */
    const struct stream_part *part;
    void *part_user;
    struct stream_owner *owner; /* May be NULL. */
    SSL *ssl;                   /* May be NULL. */
    int64_t tls_bytes;          /* Memory that OpenSSL allocated for this stream. */
    int timeout_ms;
    size_t unsent_bytes, writes_count, read_bytes_max;
    /* Only for accepted streams: */
    bool accepted;
    LIST_ENTRY(stream) entry;
    uint64_t progress_ms, address_hash;
    struct budget_usage *usage;
    bool is_probed, was_full, paused, finishing, closed;
};

struct write {
    uv_write_t request;
    struct stream *stream;
    size_t size_bytes;
    uint8_t data[];
};

/* One buffer serves all reads, because data is consumed immediately. */
static char read_bytes[READ_BYTES];

static size_t sending_count; /* Streams with unsent bytes. */

static LIST_HEAD(, stream) accepted;
static size_t accepted_count;
static bool uses_small_reads;
static struct {
    size_t left_bytes;
    void (*due)(void *context); /* NULL if no callback is pending. */
    void *context;
} traffic;

size_t stream_sending_count(void)
{
    return sending_count;
}

static void on_closed(uv_handle_t *handle)
{
    struct stream *stream = handle->data;
    if (--stream->handles_count > 0)
        return;
    SSL_free(stream->ssl);
    mem_free(stream);
}

void stream_close(struct stream *stream)
{
    if (stream == NULL || stream->closed)
        return;
    stream->closed = true;
    if (stream->accepted) {
        LIST_REMOVE(stream, entry);
        accepted_count--;
    }
    if (stream->part == NULL && stream->owner != NULL)
        stream->owner->closed(stream->owner);
    stream->owner = NULL;
    uv_close((uv_handle_t *)&stream->linger, on_closed);
    if (stream->part != NULL)
        stream->part->close(stream->part_user);
    else
        uv_close((uv_handle_t *)&stream->tcp, on_closed);
}

/* ---- Output */

static void on_written(uv_write_t *request, int status)
{
    struct write *write = request->data;
    struct stream *stream = write->stream;
    stream->unsent_bytes -= write->size_bytes;
    stream->writes_count--;
    sending_count -= stream->unsent_bytes == 0;
    mem_free(write);
    if (stream->closed)
        return;
    (void)status; /* A write error also shows up in the read callback. */
    if (stream->was_full && !stream_is_full(stream)) {
        stream->was_full = false;
        if (stream->events.drained != NULL)
            stream->events.drained(stream->events.user);
    }
}

/* Writes as much as the kernel accepts, which is usually everything, and queues the rest. */
static void send_raw(struct stream *stream, const uint8_t *data, size_t size_bytes)
{
    uv_buf_t buffer = uv_buf_init((char *)(uintptr_t)data, (unsigned)size_bytes);
    int sent =
        stream->unsent_bytes == 0 ? uv_try_write((uv_stream_t *)&stream->tcp, &buffer, 1) : 0;
    size_t sent_bytes = sent > 0 ? (size_t)sent : 0;
    if (sent_bytes == size_bytes)
        return;
    size_bytes -= sent_bytes;
    struct write *write = mem_alloc(1, sizeof(*write) + size_bytes);
    write->stream = stream;
    write->size_bytes = size_bytes;
    write->request.data = write;
    memcpy(write->data, data + sent_bytes, size_bytes);
    buffer = uv_buf_init((char *)write->data, (unsigned)size_bytes);
    if (uv_write(&write->request, (uv_stream_t *)&stream->tcp, &buffer, 1, on_written) < 0) {
        mem_free(write); /* A write error also shows up in the read callback. */
        return;
    }
    sending_count += stream->unsent_bytes == 0;
    stream->unsent_bytes += size_bytes;
    stream->writes_count++;
    stream_note_traffic(sizeof(*write) + size_bytes);
    stream->was_full = stream->was_full || stream_is_full(stream);
}

static BIO *bio_new(void)
{
    BIO *bio = BIO_new(BIO_s_mem());
    ASSERT(bio != NULL);
    return bio;
}

/* Adds the growth of OpenSSL's heap to the stream's usage. `before_bytes` is the heap's earlier
 * size. */
static void charge_tls(struct stream *stream, int64_t before_bytes)
{
    int64_t grown_bytes = tls_memory_bytes() - before_bytes;
    stream->tls_bytes += grown_bytes;
    if (grown_bytes > 0)
        stream_note_traffic((size_t)grown_bytes);
}

/* Sends the pending TLS output. */
static void flush_tls(struct stream *stream)
{
    BIO *out = SSL_get_wbio(stream->ssl);
    char *data;
    long size_bytes = BIO_get_mem_data(out, &data);
    if (size_bytes > 0)
        send_raw(stream, (const uint8_t *)data, (size_t)size_bytes);
    if (size_bytes > 0 && stream->owner != NULL)
        stream->owner->sent(stream->owner);
    (void)BIO_reset(out);
    if (size_bytes > BIO_KEPT_BYTES)
        SSL_set0_wbio(stream->ssl, bio_new());
}

void stream_write(struct stream *stream, struct bytes data)
{
    if (stream->closed || data.size_bytes == 0)
        return;
    if (stream->part != NULL) {
        stream->part->write(stream->part_user, data);
        return;
    }
    if (stream->ssl == NULL) {
        send_raw(stream, data.data, data.size_bytes);
        return;
    }
    size_t written_bytes;
    int64_t before_bytes = tls_memory_bytes();
    ERR_clear_error();
    (void)SSL_write_ex(stream->ssl, data.data, data.size_bytes, &written_bytes);
    flush_tls(stream);
    charge_tls(stream, before_bytes);
}

bool stream_is_full(const struct stream *stream)
{
    if (stream->part != NULL)
        return !stream->closed && stream->part->is_full(stream->part_user);
    return stream->unsent_bytes > FULL_BYTES;
}

static void on_linger(uv_timer_t *timer)
{
    stream_close(timer->data);
}

/* ---- Input */

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    const struct stream *stream = handle->data;
    size_t size_bytes = stream->read_bytes_max > 0 ? stream->read_bytes_max : READ_BYTES;
    (void)suggested_bytes;
    if (uses_small_reads && size_bytes > SMALL_READ_BYTES)
        size_bytes = SMALL_READ_BYTES;
    *ret_buffer = uv_buf_init(read_bytes, (unsigned)size_bytes);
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

static void receive_tls(struct stream *stream, const char *data, size_t size_bytes)
{
    static uint8_t plain[16 << 10]; /* One TLS record (RFC 8446 5.1). */
    size_t plain_bytes = 0;
    int64_t before_bytes = tls_memory_bytes();
    ERR_clear_error();
    (void)BIO_write(SSL_get_rbio(stream->ssl), data, (int)size_bytes);
    while (SSL_read_ex(stream->ssl, plain, sizeof(plain), &plain_bytes) == 1) {
        charge_tls(stream, before_bytes);
        notify_data(stream, plain, plain_bytes);
        if (stream->closed)
            return;
        before_bytes = tls_memory_bytes();
    }
    int reason = SSL_get_error(stream->ssl, 0);
    flush_tls(stream); /* Sends handshake messages or an alert. */
    if (size_bytes > BIO_KEPT_BYTES && BIO_ctrl_pending(SSL_get_rbio(stream->ssl)) == 0)
        SSL_set0_rbio(stream->ssl, bio_new());
    charge_tls(stream, before_bytes);
    if (reason != SSL_ERROR_WANT_READ && reason != SSL_ERROR_WANT_WRITE)
        notify_end(stream);
}

static void on_read(uv_stream_t *handle, ssize_t count, const uv_buf_t *buffer)
{
    struct stream *stream = handle->data;
    if (stream->closed || count == 0)
        return;
    if (count < 0) {
        (void)uv_read_stop(handle);
        notify_end(stream);
    } else if (stream->ssl != NULL) {
        receive_tls(stream, buffer->base, (size_t)count);
    } else {
        notify_data(stream, buffer->base, (size_t)count);
    }
    void (*due)(void *context) = traffic.due;
    if (due != NULL && traffic.left_bytes == 0) {
        traffic.due = NULL;
        due(traffic.context);
    }
}

void stream_pause(struct stream *stream)
{
    if (!stream->closed && !stream->paused && stream->part != NULL)
        stream->part->pause(stream->part_user);
    else if (!stream->closed && !stream->paused)
        (void)uv_read_stop((uv_stream_t *)&stream->tcp);
    stream->paused = true;
}

void stream_resume(struct stream *stream)
{
    bool was_paused = stream->paused;
    stream->paused = false;
    if (!stream->closed && was_paused && stream->part != NULL)
        stream->part->resume(stream->part_user);
    else if (!stream->closed && was_paused)
        (void)uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read);
}

/* Starts the linger timer once the kernel has all output. Closing with unread input would reset the
 * connection, and the peer could lose the response (RFC 9112 9.6). */
static void on_shut_down(uv_shutdown_t *request, int status)
{
    struct stream *stream = request->data;
    (void)status;
    if (!stream->closed)
        (void)uv_timer_start(&stream->linger, on_linger, LINGER_MS, 0);
}

void stream_finish(struct stream *stream)
{
    if (stream->closed || stream->finishing)
        return;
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
        flush_tls(stream);
    }
    stream_resume(stream);
    (void)uv_timer_start(&stream->linger, on_linger,
                         sending_count <= SENDING_COUNT_MAX ? FLUSH_MS : LINGER_MS, 0);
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

/* Disables Nagle's algorithm and enables detection of dead peers. */
static void set_options(struct stream *stream)
{
    static const int interval_s = KEEPALIVE_INTERVAL_S;
    static const int unsent_bytes = KERNEL_UNSENT_BYTES;
    int fd;
    (void)uv_tcp_nodelay(&stream->tcp, 1);
    (void)uv_tcp_keepalive(&stream->tcp, 1, KEEPALIVE_S);
    if (uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof(unsent_bytes));
    }
    stream_set_timeout(stream, STREAM_TIMEOUT_MS);
}

/* Gets the peer's address in the format of `struct address`. */
static void peer_ip(const struct stream *stream, uint8_t ret_ip[static 16])
{
    struct sockaddr_storage address = {0};
    struct in6_addr ip = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
    int size_bytes = sizeof(address);
    (void)uv_tcp_getpeername(&stream->tcp, (struct sockaddr *)&address, &size_bytes);
    if (address.ss_family == AF_INET6)
        ip = ((struct sockaddr_in6 *)&address)->sin6_addr;
    else
        memcpy(ip.s6_addr + 12, &((struct sockaddr_in *)&address)->sin_addr, 4);
    memcpy(ret_ip, ip.s6_addr, sizeof(ip.s6_addr));
}

/* Only the /64 of an IPv6 address counts, because a client controls that prefix. */
void stream_set_client(struct stream *stream, const uint8_t ip[static 16])
{
    struct in6_addr v6;
    memcpy(&v6, ip, sizeof(v6));
    stream->address_hash = hash64(ip, IN6_IS_ADDR_V4MAPPED(&v6) ? 16 : 8, 0);
}

void stream_restart(struct stream *stream, SSL *ssl, struct bytes data)
{
    stream->ssl = ssl;
    if (ssl != NULL) {
        SSL_set_accept_state(ssl);
        SSL_set_bio(ssl, bio_new(), bio_new());
        stream->tls_bytes = TLS_STATE_BYTES / 2; /* About what SSL_new allocated. */
    }
    if (data.size_bytes > 0 && ssl != NULL)
        receive_tls(stream, (const char *)data.data, data.size_bytes);
    else if (data.size_bytes > 0)
        notify_data(stream, data.data, data.size_bytes);
}

struct stream *stream_accept(uv_stream_t *listener, const struct stream_events *events)
{
    struct stream *stream = stream_new(listener->loop, events);
    uint8_t ip[16];
    if (uv_accept(listener, (uv_stream_t *)&stream->tcp) < 0) {
        stream_close(stream);
        return NULL;
    }
    stream->accepted = true;
    peer_ip(stream, ip);
    stream_set_client(stream, ip);
    stream_note_progress(stream);
    LIST_INSERT_HEAD(&accepted, stream, entry);
    accepted_count++;
    set_options(stream);
    ASSERT(uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read) == 0);
    return stream;
}

static void on_connected(uv_connect_t *request, int status)
{
    struct stream *stream = request->data;
    mem_free(request);
    if (stream->closed)
        return;
    if (status < 0) {
        notify_end(stream);
        return;
    }
    set_options(stream);
    ASSERT(uv_read_start((uv_stream_t *)&stream->tcp, on_alloc, on_read) == 0);
    if (stream->events.connected != NULL)
        stream->events.connected(stream->events.user);
}

static void on_failed(uv_timer_t *timer)
{
    notify_end(timer->data);
}

struct stream *stream_connect(uv_loop_t *loop, uint32_t ip, uint16_t port,
                              const struct stream_events *events)
{
    struct stream *stream = stream_new(loop, events);
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)};
    uv_connect_t *request = MEM_NEW(uv_connect_t);
    request->data = stream;
    if (uv_tcp_connect(request, &stream->tcp, (struct sockaddr *)&address, on_connected) < 0) {
        mem_free(request);
        (void)uv_timer_start(&stream->linger, on_failed, 0, 0);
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

void stream_set_timeout(struct stream *stream, int timeout_ms)
{
    int fd;
    if (stream->part == NULL && timeout_ms != stream->timeout_ms &&
        uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
    stream->timeout_ms = timeout_ms;
}

bool stream_probe(struct stream *stream)
{
    static const int interval_s = 1;
    struct tcp_info info = {0};
    socklen_t size_bytes = sizeof(info);
    int fd, unread_bytes;
    if (stream->part != NULL)
        return stream->part->probe(stream->part_user);
    if (uv_fileno((uv_handle_t *)&stream->tcp, &fd) < 0)
        return false;
    /* A pod may have exited while its complete response still waits for a slow client. */
    if (ioctl(fd, FIONREAD, &unread_bytes) == 0 && unread_bytes > 0)
        return true;
    if (!stream->is_probed) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &interval_s, sizeof(interval_s));
    }
    stream->is_probed = true;
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size_bytes);
    return info.tcpi_probes < PROBES_MAX && info.tcpi_retransmits < RETRANSMISSIONS_MAX;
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

/* ---- Memory */

static size_t tls_state_bytes(const struct stream *stream)
{
    size_t size_bytes = stream->tls_bytes > 0 ? (size_t)stream->tls_bytes : 0;
    return size_bytes < TLS_STATE_BYTES ? size_bytes : TLS_STATE_BYTES;
}

size_t stream_buffered_bytes(const struct stream *stream)
{
    if (stream->part != NULL)
        return !stream->closed && stream->part->buffered_bytes != NULL
                   ? stream->part->buffered_bytes(stream->part_user)
                   : 0;
    size_t tls_bytes = stream->tls_bytes > 0 ? (size_t)stream->tls_bytes : 0;
    return stream->unsent_bytes + stream->writes_count * sizeof(struct write) + tls_bytes -
           tls_state_bytes(stream);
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

void stream_note_progress(struct stream *stream)
{
    if (stream != NULL)
        stream->progress_ms = uv_now(stream->linger.loop);
}

void stream_after_traffic(size_t size_bytes, void (*due)(void *context), void *context)
{
    traffic.left_bytes = size_bytes;
    traffic.due = due;
    traffic.context = context;
}

void stream_note_traffic(size_t size_bytes)
{
    traffic.left_bytes -= size_bytes < traffic.left_bytes ? size_bytes : traffic.left_bytes;
}

struct budget_usage *stream_measure_begin(size_t *ret_count)
{
    struct budget_usage *usages = MEM_NEW_ARRAY(struct budget_usage, accepted_count);
    struct stream *stream;
    size_t count = 0;
    LIST_FOREACH (stream, &accepted, entry) {
        stream->usage = &usages[count++];
        *stream->usage = (struct budget_usage){
            .bytes = {[BUDGET_BUFFERS] = stream_buffered_bytes(stream),
                      [BUDGET_STATE] = sizeof(*stream) + tls_state_bytes(stream)},
            .stalled_ms = uv_now(stream->linger.loop) - stream->progress_ms,
            .address_hash = stream->address_hash,
            .is_preferred = stream->owner != NULL && stream->owner->is_preferred,
            .connection = stream};
    }
    *ret_count = count;
    return usages;
}

struct budget_usage *stream_usage(const struct stream *stream)
{
    ASSERT(stream->accepted && !stream->closed);
    return stream->usage;
}

/* Uses a TCP reset, which also frees the kernel's buffers. */
void stream_abort(struct stream *stream)
{
    static const struct linger reset = {.l_onoff = 1};
    int fd;
    if (stream->closed)
        return;
    if (uv_fileno((uv_handle_t *)&stream->tcp, &fd) == 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
    notify_end(stream);
    /* Free the TLS session now to save memory. The stream itself stays allocated until the end of
     * this loop iteration. */
    if (stream->closed) {
        SSL_free(stream->ssl);
        stream->ssl = NULL;
    }
}

void stream_peer(const struct stream *stream, char text[static 46])
{
    struct in6_addr ip;
    peer_ip(stream, ip.s6_addr);
    if (IN6_IS_ADDR_V4MAPPED(&ip))
        (void)inet_ntop(AF_INET, &ip.s6_addr[12], text, 46);
    else
        (void)inet_ntop(AF_INET6, &ip, text, 46);
}
