/* Watch connections. A node keeps an idle connection open to a peer, and takes its closing as a
 * sign that the peer has failed. */
#include "src/node/transport/net_internal.h"

/* Keepalive interval. It is long, because datagrams detect failures and keepalives only clean up
 * connections to vanished hosts. */
#define KEEPALIVE_S 60

/* Closes the peer's earlier watch connection. A peer opens a new watch only after it has lost the
 * old one. */
static void drop_earlier(const struct connection *connection)
{
    struct connection *other, *next;
    for (other = TAILQ_FIRST(&connection->net->connections); other != NULL; other = next) {
        next = TAILQ_NEXT(other, entry);
        if (other != connection && !other->outgoing && other->handler == &watch_handler &&
            other->peer.id == connection->peer.id)
            connection_end(other, NULL, true);
    }
}

static void on_open(struct connection *connection)
{
    (void)uv_tcp_keepalive(&connection->tcp, 1, KEEPALIVE_S);
    if (!connection->outgoing)
        drop_earlier(connection);
}

static void on_chunk(struct connection *connection, enum seal_chunk chunk, struct bytes plain)
{
    connection_reject(connection, SEAL_BAD_FLAGS);
}

static void on_written(struct connection *connection)
{
    /* Only the handshake is ever written. */
}

static void on_end(struct connection *connection, const struct error *error, bool silent)
{
    struct net *net = connection->net;
    if (net->watch != connection)
        return;
    net->watch = NULL;
    if (!net->closing && net->callbacks.on_watch_lost != NULL)
        net->callbacks.on_watch_lost(net->callbacks.context, connection->expected_id);
}

const struct connection_handler watch_handler = {
    .on_open = on_open,
    .on_chunk = on_chunk,
    .on_written = on_written,
    .on_end = on_end, /* `on_timer` is not needed. */
};

static void leave(struct net *net)
{
    struct connection *watch = net->watch;
    net->watch = NULL;
    if (watch != NULL)
        connection_end(watch, NULL, true);
}

int net_watch(struct net *net, uint64_t id, const struct address *address, struct error *error)
{
    leave(net);
    if (id == 0)
        return 0;
    if (net_check_capacity(net, error) != 0)
        return -1;
    net->watch = connection_connect(net, id, address, SEAL_PURPOSE_WATCH, 0, NULL);
    return 0;
}
