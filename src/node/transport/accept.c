/* Accepts TCP connections, and keeps the port usable during a flood. A legitimate node sends an
 * authenticated hello in its first bytes, which allows three defenses:
 *
 * - The kernel delivers only connections that have sent data (TCP_DEFER_ACCEPT, tcp(7)).
 * - A source with too many unfinished hellos loses its own oldest connection.
 * - Accepts per event loop iteration are limited, so that pings are still served.
 *
 * Someone who has recorded a hello can send it again, and fails only at the proof. Such connections
 * are closed whenever another connection needs their place. */
#include <string.h>

#include <netinet/tcp.h>

#include "base/hash.h"
#include "os/sockaddr.h"
#include "src/node/transport/connection_internal.h"
#include "src/node/transport/net_internal.h"

/* Maximum connections accepted per event loop iteration, about 1 ms of work. libuv itself has no
 * limit. */
#define ACCEPTS_MAX 64
/* TCP_DEFER_ACCEPT: how long the kernel waits for a new connection's first bytes. */
#define DEFER_ACCEPT_S 1
/* Sources are counted by hash. A collision only makes both look larger. */
#define SOURCE_BUCKETS_COUNT 1024
/* A member connects to a joining node every few seconds, so a few places are enough. */
#define CALLERS_MAX 64

/* A source is an IPv4 address or an IPv6 /64, which is one customer's network (RFC 6177). */
static size_t source_bytes(const struct address *address)
{
    return address_is_ipv4(address) ? sizeof(address->ip) : 8;
}

static bool is_same_source(const struct address *a, const struct address *b)
{
    return memcmp(a->ip, b->ip, source_bytes(a)) == 0;
}

static bool is_unauthenticated(const struct connection *connection)
{
    return !connection->outgoing && connection->state == CONNECTION_HANDSHAKE;
}

static bool awaits_hello(const struct connection *connection)
{
    return is_unauthenticated(connection) &&
           connection->handshake->state == SEAL_HANDSHAKE_WAIT_HELLO;
}

bool accept_make_room(struct net *net)
{
    uint32_t counts[SOURCE_BUCKETS_COUNT] = {0}, largest_count = 0;
    struct connection *connection = NULL;
    struct connection *victim = NULL;
    /* From the newest to the oldest, so that the victim is the oldest of its source. */
    for (connection = TAILQ_LAST(&net->connections, connection_list); connection != NULL;
         connection = TAILQ_PREV(connection, connection_list, entry)) {
        if (!is_unauthenticated(connection))
            continue;
        const struct address *from = &connection->address;
        uint32_t *count = &counts[hash64(from->ip, source_bytes(from), 0) % SOURCE_BUCKETS_COUNT];
        if (++*count >= largest_count) {
            largest_count = *count;
            victim = connection;
        }
    }
    if (victim == NULL)
        return false;
    net->stats.streams_over_limit++;
    connection_end(victim, NULL, true);
    return true;
}

/* If a handshake limit is reached, closes a connection that has not sent its hello. Picks the
 * oldest from the same source, or else the oldest overall. O(connections). */
static void evict_handshake(struct net *net, const struct address *from)
{
    struct connection *connection = NULL;
    struct connection *oldest = NULL;
    struct connection *oldest_of_source = NULL;
    size_t count = 0;
    size_t count_of_source = 0;
    TAILQ_FOREACH (connection, &net->connections, entry) {
        if (!awaits_hello(connection))
            continue;
        oldest = oldest != NULL ? oldest : connection;
        count++;
        if (!is_same_source(&connection->address, from))
            continue;
        oldest_of_source = oldest_of_source != NULL ? oldest_of_source : connection;
        count_of_source++;
    }
    if (count_of_source >= NET_HANDSHAKES_PER_SOURCE_MAX)
        oldest = oldest_of_source;
    else if (count < NET_HANDSHAKES_MAX)
        return;
    net->stats.streams_over_limit++;
    connection_end(oldest, NULL, true);
}

static void accept_one(struct net *net)
{
    union sockaddr_any sockaddr;
    int size_bytes = sizeof(sockaddr);
    struct connection *connection = connection_new(net, false);
    bool accepted =
        uv_accept((uv_stream_t *)&net->listener, (uv_stream_t *)&connection->tcp) == 0 &&
        uv_tcp_getpeername(&connection->tcp, &sockaddr.sa, &size_bytes) == 0;
    if (accepted) {
        connection->address = sockaddr_to_address(&sockaddr.sa);
        evict_handshake(net, &connection->address);
    }
    if (net->connections_count > net->config.connections_max && !accept_make_room(net)) {
        net->stats.streams_over_limit++;
        accepted = false;
    }
    if (!accepted) {
        connection_end(connection, NULL, true);
        return;
    }
    connection_begin_handshake(connection);
    connection_read_early(connection);
}

/* Resets the accept budget and resumes accepting. libuv holds one pending connection and accepts no
 * more until uv_accept() is called. */
static void on_turn(uv_timer_t *timer)
{
    struct net *net = timer->data;
    bool waits = net->accepts_count > ACCEPTS_MAX;
    net->accepts_count = 0;
    if (waits)
        accept_one(net);
}

void accept_ready(struct net *net)
{
    if (net->accepts_count++ == 0)
        uv_timer_start(&net->turn, on_turn, 0, 0);
    if (net->accepts_count <= ACCEPTS_MAX)
        accept_one(net);
}

/* A joining node has only a token, so it must be the initiator of the handshake. If all members are
 * behind NAT, it can connect to none of them, but they keep connecting to their seeds. A joining
 * node at such an address ignores the member's hello, and sends a marker and its own hello
 * (proto/envelope.md 4.6). */
void accept_caller(struct net *net)
{
    union sockaddr_any sockaddr;
    int size_bytes = sizeof(sockaddr);
    struct connection *connection = connection_new(net, true);
    if (uv_accept((uv_stream_t *)&net->listener, (uv_stream_t *)&connection->tcp) != 0 ||
        uv_tcp_getpeername(&connection->tcp, &sockaddr.sa, &size_bytes) != 0 ||
        net->connections_count > CALLERS_MAX) {
        connection_end(connection, NULL, true);
        return;
    }
    const struct address address = sockaddr_to_address(&sockaddr.sa);
    connection->address = address;
    connection->peer.purpose = SEAL_PURPOSE_GOSSIP;
    connection->handler = &message_handler;
    connection->user_data = messages_new();
    connection->ignored_bytes = SEAL_HANDSHAKE_HELLO_BYTES;
    struct write *write = connection_write_new(1);
    write->data[0] = REVERSAL_MARKER;
    connection_submit(connection, write);
    connection_begin_handshake(connection);
    net->callbacks.on_caller(net->callbacks.context, &address);
}

void accept_tune(struct net *net)
{
    int fd = -1;
    int silence_s = DEFER_ACCEPT_S;
    if (uv_fileno((uv_handle_t *)&net->listener, &fd) == 0)
        (void)setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &silence_s, sizeof(silence_s));
}
