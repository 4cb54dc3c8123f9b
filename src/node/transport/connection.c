/* The lifecycle of a connection: connecting, timeouts and closing. */
#include "src/node/transport/connection.h"

#include <inttypes.h>
#include <netinet/tcp.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/clock.h"
#include "os/sockaddr.h"
#include "seal/random.h"
#include "src/node/transport/connection_internal.h"
#include "src/node/transport/net_internal.h"

/* Keeps packets within 1,280 bytes, which nearly every path carries (RFC 8200 5). A path with a
 * small MTU may send no ICMP errors, and a node must join before it can probe the path. */
#define SEGMENT_BYTES_MAX 1240

/* ---- Closing */

void connection_release(struct connection *connection)
{
    struct net *net = connection->net;
    connection->handles_count--;
    if (connection->handles_count == 0) {
        buf_fini(&connection->in);
        buf_fini(&connection->unsealed);
        seal_stream_fini(&connection->stream);
        mem_free(connection);
    }
    net_handle_closed(net);
}

static void on_handle_closed(uv_handle_t *handle)
{
    connection_release(handle->data);
}

void connection_drop_handshake(struct connection *connection)
{
    if (connection->handshake == NULL)
        return;
    seal_handshake_fini(connection->handshake);
    mem_free(connection->handshake);
    connection->handshake = NULL;
}

void connection_end(struct connection *connection, const struct error *error, bool silent)
{
    struct net *net = connection->net;
    if (connection->state == CONNECTION_CLOSED)
        return;
    connection->state = CONNECTION_CLOSED;
    connection_drop_handshake(connection);
    TAILQ_REMOVE(&net->connections, connection, entry);
    net->connections_count--;
    if (error != NULL && connection->outgoing)
        net->stats.streams_failed++;
    uv_close((uv_handle_t *)&connection->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&connection->timer, on_handle_closed);
    if (connection->handler != NULL)
        connection->handler->on_end(connection, error, silent || net->closing);
}

void connection_fail_errno(struct connection *connection, int errnum, const char *what)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    error_set_errno(&error, errnum, "%s %s", what, address_format(&connection->address, text));
    connection_end(connection, &error, false);
}

static void on_fail_timer(uv_timer_t *timer)
{
    struct connection *connection = timer->data;
    struct error error = connection->pending;
    connection_end(connection, &error, false);
}

void connection_fail_soon(struct connection *connection, int errnum, const char *what)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    error_set_errno(&connection->pending, errnum, "%s %s", what,
                    address_format(&connection->address, text));
    uv_timer_start(&connection->timer, on_fail_timer, 0, 0);
}

static void report_handshake(const struct connection *connection, enum seal_verdict verdict)
{
    const struct net_callbacks *callbacks = &connection->net->callbacks;
    const struct seal_peer *peer = &connection->handshake->peer;
    if (verdict == SEAL_UNKNOWN_KEY && callbacks->on_unknown_key != NULL)
        callbacks->on_unknown_key(callbacks->context, &connection->address, 0, peer->key_id);
    else if (verdict == SEAL_BAD_VERSION && peer->version != 0 &&
             callbacks->on_incompatible_peer != NULL)
        callbacks->on_incompatible_peer(callbacks->context, &connection->address,
                                        peer->version < SEAL_HANDSHAKE_VERSION);
}

void connection_reject(struct connection *connection, enum seal_verdict verdict)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    connection->net->stats.streams_rejected[verdict]++;
    if (connection->handshake != NULL)
        report_handshake(connection, verdict);
    address_format(&connection->address, text);
    if (verdict == SEAL_WRONG_PEER)
        error_set(&error, ERROR_UNAVAILABLE, "%s is no longer node %016" PRIx64, text,
                  connection->expected_id);
    else if (verdict == SEAL_BAD_VERSION)
        error_set(&error, ERROR_DENIED,
                  "%s is not Shoal, or runs an incompatible version; check the address, and "
                  "install the same version on both sides",
                  text);
    else if (verdict == SEAL_OWN_PACKET)
        error_set(&error, ERROR_INVALID, "%s is this node's own address", text);
    else
        error_set(&error, ERROR_DENIED,
                  "%s is not in this cluster, or its data was modified in transit (%s)", text,
                  seal_verdict_name(verdict));
    connection_end(connection, &error, false);
}

/* ---- Timers */

static void on_setup_timeout(uv_timer_t *timer)
{
    struct connection *connection = timer->data;
    char text[ADDRESS_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    if (connection->state == CONNECTION_HANDSHAKE)
        connection->net->stats.streams_timed_out++;
    error_set(&error, ERROR_TIMEOUT, "%s did not %s in time",
              address_format(&connection->address, text),
              connection->state == CONNECTION_CONNECTING ? "respond" : "finish the handshake");
    connection_end(connection, &error, false);
}

static void on_user_timer(uv_timer_t *timer)
{
    struct connection *connection = timer->data;
    connection->handler->on_timer(connection);
}

void connection_set_timer(struct connection *connection, uint64_t timeout_ms)
{
    if (connection->state != CONNECTION_CLOSED && connection->pending.code == ERROR_NONE)
        uv_timer_start(&connection->timer, on_user_timer, timeout_ms, 0);
}

/* ---- Opening */

struct connection *connection_new(struct net *net, bool outgoing)
{
    struct connection *connection = MEM_NEW(struct connection);
    connection->net = net;
    connection->outgoing = outgoing;
    connection->handles_count = 2;
    connection->last_active_ms = uv_now(net->loop);
    /* connection_discard() adds a read to the one that a pause has left. */
    buf_init(&connection->in, SEAL_CHUNK_BYTES_MAX + 2 * BULK_READ_BYTES);
    int failed = uv_tcp_init(net->loop, &connection->tcp);
    ASSERT(failed == 0); /* Cannot fail without flags. */
    failed = uv_timer_init(net->loop, &connection->timer);
    ASSERT(failed == 0);
    connection->tcp.data = connection;
    connection->timer.data = connection;
    net->handles_count += 2;
    TAILQ_INSERT_TAIL(&net->connections, connection, entry);
    net->connections_count++;
    return connection;
}

/* Disables Nagle's algorithm, and enables keepalives to detect a dead peer on an idle
 * connection. */
void connection_tune_socket(struct connection *connection)
{
    int fd = -1;
    int interval_s = 5;
    (void)uv_tcp_nodelay(&connection->tcp, 1);
    (void)uv_tcp_keepalive(&connection->tcp, 1, 15);
    if (uv_fileno((uv_handle_t *)&connection->tcp, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
}

void connection_begin_handshake(struct connection *connection)
{
    struct net *net = connection->net;
    uint8_t seed[32];
    struct seal_handshake_config config = {.cluster = &net->cluster,
                                           .identity = &net->identity,
                                           .purpose = connection->peer.purpose,
                                           .expected_id = connection->expected_id,
                                           .key_id = connection->key_id,
                                           .now_wall_s =
                                               (uint64_t)clock_read(CLOCK_REALTIME).tv_sec};
    connection->state = CONNECTION_HANDSHAKE;
    connection->handshake = MEM_NEW(struct seal_handshake);
    uv_timer_start(&connection->timer, on_setup_timeout, net->config.handshake_timeout_ms, 0);
    seal_random_bytes(seed, sizeof(seed));
    if (connection->outgoing) {
        connection_tune_socket(connection);
        struct write *write = connection_write_new(SEAL_HANDSHAKE_HELLO_BYTES);
        seal_handshake_init_initiator(connection->handshake, &config, seed, write->data);
        connection_submit(connection, write);
    } else {
        seal_handshake_init_responder(connection->handshake, &config, seed);
    }
    if (connection->pending.code == ERROR_NONE)
        connection_start_reading(connection);
}

static void on_connected(uv_connect_t *request, int status)
{
    struct connection *connection = request->handle->data;
    if (connection->state == CONNECTION_CLOSED)
        return;
    if (status < 0)
        connection_fail_errno(connection, -status, "cannot connect to");
    else
        connection_begin_handshake(connection);
}

/* Opens the socket, so that its maximum segment size can be set before it connects. On failure,
 * uv_tcp_connect() tries again and reports the error. */
static void limit_segments(struct connection *connection)
{
    union sockaddr_any unused;
    const int fd = sockaddr_socket(&connection->address, SOCK_STREAM, &unused);
    if (fd < 0)
        return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &(int){SEGMENT_BYTES_MAX}, sizeof(int));
    if (uv_tcp_open(&connection->tcp, fd) < 0)
        close(fd);
}

struct connection *connection_connect(struct net *net, uint64_t to_id,
                                      const struct address *address, enum seal_purpose purpose,
                                      uint8_t key_id, void *user_data)
{
    struct connection *connection = connection_new(net, true);
    union sockaddr_any sockaddr;
    connection->expected_id = to_id;
    connection->key_id = key_id;
    connection->address = *address;
    connection->peer.purpose = purpose;
    connection->handler = net_handler_of(purpose);
    connection->user_data = user_data;
    (void)sockaddr_from(address, sockaddr_family(address), &sockaddr);
    uv_timer_start(&connection->timer, on_setup_timeout, net->config.connect_timeout_ms, 0);
    limit_segments(connection);
    int status = uv_tcp_connect(&connection->connect, &connection->tcp, &sockaddr.sa, on_connected);
    if (status < 0)
        connection_fail_soon(connection, -status, "cannot connect to");
    return connection;
}
