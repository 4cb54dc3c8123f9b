/* Reads from a connection: first the handshake, then chunks. */
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "src/node/transport/connection_internal.h"
#include "src/node/transport/net_internal.h"

/* How often a paused connection is checked for a reset. libuv does not watch its socket. */
#define PAUSE_CHECK_MS 1000

/* Sets TCP_USER_TIMEOUT (tcp(7)) on a gossip connection, where only a dead peer stops reading.
 * Tunnels must not use it, because their readers may pause for an hour, which would trigger the
 * timeout. */
static void set_user_timeout(struct connection *connection)
{
    int fd = -1;
    unsigned timeout_ms = connection->net->config.send_timeout_ms;
    if (uv_fileno((uv_handle_t *)&connection->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof(timeout_ms));
}

/* Completes the handshake and passes the connection to the handler for its purpose. */
static void opened(struct connection *connection)
{
    struct net *net = connection->net;
    connection->peer = *seal_handshake_peer(connection->handshake);
    seal_handshake_stream(connection->handshake, &connection->stream);
    connection_drop_handshake(connection);
    connection->state = CONNECTION_OPEN;
    if (connection->pending.code == ERROR_NONE)
        uv_timer_stop(&connection->timer);
    if (connection->paused)
        uv_read_stop((uv_stream_t *)&connection->tcp);
    if (net->callbacks.admits != NULL &&
        !net->callbacks.admits(net->callbacks.context, connection->peer.id)) {
        connection_reject(connection, SEAL_BANNED);
        return;
    }
    if (net->pairs != NULL && connection->peer.purpose == SEAL_PURPOSE_GOSSIP)
        seal_pairs_learn(net->pairs, connection->peer.public_key);
    if (connection->outgoing) {
        net->stats.streams_opened++;
    } else {
        connection_tune_socket(connection);
        /* A join token serves only to request the keys. */
        if (connection->peer.purpose != SEAL_PURPOSE_GOSSIP && connection->peer.by_token) {
            connection_reject(connection, SEAL_BAD_FLAGS);
            return;
        }
        net->stats.streams_accepted++;
        connection->handler = net_handler_of(connection->peer.purpose);
    }
    if (connection->peer.purpose == SEAL_PURPOSE_GOSSIP)
        set_user_timeout(connection);
    connection->handler->on_open(connection);
}

/* The queued messages are dropped, because the joining node could not have taken them. */
static void become_responder(struct connection *connection)
{
    connection->handler->on_end(connection, NULL, true);
    connection->handler = NULL;
    connection->outgoing = false;
    connection->peer = (struct seal_peer){.id = 0};
    connection_drop_handshake(connection);
    connection_begin_handshake(connection);
}

/* Consumes input that precedes a reversed handshake (see accept_caller), and returns its size. */
static size_t feed_reversal(struct connection *connection, struct bytes in)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    if (connection->ignored_bytes > 0) {
        const size_t used_bytes = min_u64(connection->ignored_bytes, in.size_bytes);
        connection->ignored_bytes -= used_bytes;
        return used_bytes;
    }
    if (!connection->outgoing || connection->handshake->in_bytes > 0 ||
        in.data[0] != REVERSAL_MARKER)
        return 0;
    if (connection->net->config.behind_nat && connection->expected_id == 0 &&
        connection->handler == &message_handler) {
        become_responder(connection);
    } else {
        error_set(&error, ERROR_UNAVAILABLE, "%s has not joined a cluster yet",
                  address_format(&connection->address, text));
        connection_end(connection, &error, false);
    }
    return 1;
}

/* Feeds the handshake, and returns the number of bytes consumed. */
static size_t feed_handshake(struct connection *connection, struct bytes in)
{
    uint8_t out[SEAL_HANDSHAKE_OUT_BYTES_MAX];
    size_t out_bytes = 0;
    size_t used_bytes = feed_reversal(connection, in);
    if (used_bytes > 0)
        return used_bytes;
    enum seal_verdict verdict =
        seal_handshake_feed(connection->handshake, in, &used_bytes, out, &out_bytes);
    if (out_bytes > 0) {
        struct write *write = connection_write_new(out_bytes);
        memcpy(write->data, out, out_bytes);
        connection_submit(connection, write);
    }
    if (verdict == SEAL_OK)
        opened(connection);
    else if (verdict != SEAL_MORE)
        connection_reject(connection, verdict);
    return used_bytes;
}

/* Decrypts one frame and passes it to the handler. Returns the bytes consumed, or 0 if the frame is
 * incomplete or invalid. */
static size_t take_frame(struct connection *connection, struct bytes in)
{
    struct net *net = connection->net;
    struct bytes plain = {net->plain, 0};
    size_t used_bytes = 0;
    enum seal_chunk chunk = SEAL_CHUNK_PART;
    enum seal_verdict verdict = SEAL_OK;
    if (connection->opened_bytes > 0)
        used_bytes = connection_take_opened(connection, in.data, &chunk, &plain);
    else
        verdict = seal_stream_open(&connection->stream, in, net->plain, &plain.size_bytes, &chunk,
                                   &used_bytes);
    if (verdict == SEAL_MORE)
        return 0;
    if (verdict == SEAL_OK &&
        (connection->fin_received || (chunk == SEAL_CHUNK_FIN && plain.size_bytes > 0)))
        verdict = SEAL_BAD_FLAGS; /* A FIN chunk must be empty and come last. */
    if (verdict != SEAL_OK) {
        connection_reject(connection, verdict);
        return 0;
    }
    connection->fin_received = chunk == SEAL_CHUNK_FIN;
    connection->handler->on_chunk(connection, chunk, plain);
    return used_bytes;
}

static bool wants_more(const struct connection *connection)
{
    return connection->state == CONNECTION_HANDSHAKE ||
           (connection->state == CONNECTION_OPEN && !connection->paused);
}

/* Processes input until the connection pauses or closes. Returns the bytes consumed. */
static size_t process(struct connection *connection, struct bytes in)
{
    size_t done_bytes = 0;
    while (wants_more(connection) && done_bytes < in.size_bytes) {
        struct bytes rest = {in.data + done_bytes, in.size_bytes - done_bytes};
        size_t used_bytes = connection->state == CONNECTION_HANDSHAKE
                                ? feed_handshake(connection, rest)
                                : take_frame(connection, rest);
        if (used_bytes == 0)
            break;
        done_bytes += used_bytes;
    }
    return done_bytes;
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct connection *connection = handle->data;
    *ret_buffer =
        uv_buf_init((char *)connection->net->read,
                    connection_is_bulk(connection, BULK_READ_BYTES) ? BULK_READ_BYTES : READ_BYTES);
}

/* Lists the possible causes of a rejected handshake, because the peer gives no reason. */
static void explain_rejection(const struct connection *connection, const char *address,
                              struct error *ret_error)
{
    uint64_t expires_wall_s = connection->net->cluster.token_expires_wall_s;
    char text[32] = "";
    struct tm utc;
    time_t seconds = (time_t)expires_wall_s;
    if (expires_wall_s == 0) {
        error_set(
            ret_error, ERROR_DENIED,
            "%s closed the connection: it runs an incompatible version of Shoal, it belongs to "
            "another cluster, this node is banned, or the cluster key was rotated while this node "
            "was offline (rejoin with a new token)",
            address);
        return;
    }
    if (gmtime_r(&seconds, &utc) != NULL)
        strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &utc);
    error_set(ret_error, ERROR_DENIED,
              "%s rejected the token (valid until %s): it is for another cluster, has "
              "expired by that node's clock, or the cluster key was rotated; run `shoal "
              "token` on a cluster node to get a new one, and check that both run compatible "
              "versions of Shoal",
              address, text);
}

static void read_ended(struct connection *connection, int status)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    if (status != UV_EOF) {
        connection_fail_errno(connection, -status, "lost the connection to");
        return;
    }
    address_format(&connection->address, text);
    if (connection->state == CONNECTION_HANDSHAKE)
        explain_rejection(connection, text, &error);
    else
        error_set(&error, ERROR_UNAVAILABLE, "%s closed the connection unexpectedly", text);
    connection_end(connection, &error, false);
}

static void on_read(uv_stream_t *stream, ssize_t size_bytes, const uv_buf_t *buffer)
{
    struct connection *connection = stream->data;
    if (size_bytes < 0) {
        read_ended(connection, (int)size_bytes);
        return;
    }
    if (size_bytes == 0 || connection->state == CONNECTION_CLOSED)
        return;
    struct bytes fresh = {(const uint8_t *)buffer->base, (size_t)size_bytes};
    connection->net->stats.stream_bytes_in += fresh.size_bytes;
    connection->last_active_ms = uv_now(connection->net->loop);
    connection->carried_bytes += fresh.size_bytes;
    if (connection_is_bulk(connection, connection->in.size_bytes + fresh.size_bytes)) {
        buf_append_bytes(&connection->in, fresh);
        connection_open_in_pool(connection);
        return;
    }
    if (connection->in.size_bytes == 0) {
        size_t done_bytes = process(connection, fresh);
        buf_append(&connection->in, fresh.data + done_bytes, fresh.size_bytes - done_bytes);
    } else {
        buf_append_bytes(&connection->in, fresh);
        size_t done_bytes =
            process(connection, (struct bytes){connection->in.data, connection->in.size_bytes});
        buf_consume(&connection->in, done_bytes);
    }
    ASSERT(!connection->in.overflowed);
    if (connection->in.size_bytes == 0)
        buf_fini(&connection->in);
}

void connection_start_reading(struct connection *connection)
{
    int status = uv_read_start((uv_stream_t *)&connection->tcp, on_alloc, on_read);
    if (status < 0 && status != UV_EALREADY)
        connection_fail_soon(connection, -status, "cannot read from");
}

void connection_read_early(struct connection *connection)
{
    int fd = -1;
    uv_buf_t buffer = uv_buf_init((char *)connection->net->read, READ_BYTES);
    if (uv_fileno((uv_handle_t *)&connection->tcp, &fd) != 0)
        return;
    ssize_t size_bytes = recv(fd, buffer.base, buffer.len, MSG_DONTWAIT);
    if (size_bytes >= 0) /* Ignore errors; libuv detects them on its next read. */
        on_read((uv_stream_t *)&connection->tcp, size_bytes > 0 ? size_bytes : UV_EOF, &buffer);
}

void connection_deliver(struct connection *connection)
{
    if (connection->is_opening)
        return;
    size_t done_bytes =
        process(connection, (struct bytes){connection->in.data, connection->in.size_bytes});
    buf_consume(&connection->in, done_bytes);
    if (connection->state == CONNECTION_OPEN && !connection->paused)
        connection_start_reading(connection);
}

/* A request whose client has gone must end, even if a pod never reads the rest of its input. The
 * rest of a response is still of use, so this ignores outgoing connections. */
static bool has_lost_client(struct connection *connection)
{
    struct pollfd hangup = {.events = 0};
    return !connection->outgoing && uv_fileno((uv_handle_t *)&connection->tcp, &hangup.fd) == 0 &&
           poll(&hangup, 1, 0) == 1 && (hangup.revents & POLLHUP) != 0;
}

/* Runs periodically during a pause, and once at its end. */
static void on_pause_timer(uv_timer_t *timer)
{
    struct connection *connection = timer->data;
    if (has_lost_client(connection))
        connection_fail_errno(connection, ECONNRESET, "lost the connection to");
    else if (!connection->paused)
        connection_deliver(connection);
}

void connection_pause(struct connection *connection)
{
    connection->paused = true;
    if (connection->state != CONNECTION_OPEN)
        return;
    uv_read_stop((uv_stream_t *)&connection->tcp);
    if (!connection->outgoing && connection->pending.code == ERROR_NONE)
        uv_timer_start(&connection->timer, on_pause_timer, PAUSE_CHECK_MS, PAUSE_CHECK_MS);
}

void connection_resume(struct connection *connection)
{
    if (!connection->paused)
        return;
    connection->paused = false;
    if (connection->state == CONNECTION_OPEN && connection->pending.code == ERROR_NONE)
        uv_timer_start(&connection->timer, on_pause_timer, 0, 0);
}

void connection_discard(struct connection *connection)
{
    if (connection->paused && connection->state == CONNECTION_OPEN && !connection->is_opening)
        connection_start_reading(connection);
    connection->paused = false;
}
