/* An encrypted byte stream with half-close and backpressure in both directions. It carries HTTP
 * between nodes, and from the CLI to a node.
 *
 * A tunnel starts with `net_tunnel_open`, or with `on_tunnel` and `net_tunnel_accept`. It ends with
 * either `net_tunnel_close` or the `on_closed` callback. After that, there are no more callbacks
 * and the pointer is invalid. */
#ifndef SHOAL_TRANSPORT_TUNNEL_H
#define SHOAL_TRANSPORT_TUNNEL_H

#include <stddef.h>
#include <stdint.h>

#include "transport/net.h"

/* Maximum size of the write queue; a write beyond it is rejected. Callers should stop earlier, when
 * `net_tunnel_is_writable` returns false. */
#define NET_TUNNEL_QUEUE_BYTES_MAX ((size_t)32 << 20) /* Fits a list of 12,000 pods (24 MB). */
/* A tunnel is writable below this queue size. */
#define NET_TUNNEL_WRITABLE_BYTES ((size_t)256 << 10)

/* Only `on_closed` is required. A callback may call `net_tunnel_close` on its own tunnel. */
struct net_tunnel_callbacks {
    void *context;
    /* Called once the peer is authenticated; data written before then is buffered. Not called for
     * incoming tunnels. */
    void (*on_open)(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer);
    void (*on_data)(void *context, struct net_tunnel *tunnel, struct bytes data);
    /* The peer has finished writing. This side can write until it is shut down or closed. */
    void (*on_eof)(void *context, struct net_tunnel *tunnel);
    /* The queue has drained below NET_TUNNEL_WRITABLE_BYTES. */
    void (*on_writable)(void *context, struct net_tunnel *tunnel);
    /* The tunnel has closed. `error` is NULL if both directions closed cleanly. */
    void (*on_closed)(void *context, struct net_tunnel *tunnel, const struct error *error);
};

/* Opens a tunnel to node `to_id` at `address`, or to any node there if `to_id` is 0. Fails with
 * ERROR_LIMIT at the connection limit. All other failures are reported through `on_closed`. */
int net_tunnel_open(struct net *net, uint64_t to_id, const struct address *address,
                    const struct net_tunnel_callbacks *callbacks, struct net_tunnel **ret_tunnel,
                    struct error *error);
/* Accepts a tunnel. Call this only from `on_tunnel`. */
void net_tunnel_accept(struct net_tunnel *tunnel, const struct net_tunnel_callbacks *callbacks);

/* Seals and queues a copy of `data`. Fails with ERROR_LIMIT, queuing nothing, if it would exceed
 * NET_TUNNEL_QUEUE_BYTES_MAX, and with ERROR_UNAVAILABLE after `net_tunnel_shutdown`. */
int net_tunnel_write(struct net_tunnel *tunnel, struct bytes data, struct error *error);
size_t net_tunnel_queued_bytes(const struct net_tunnel *tunnel);
bool net_tunnel_is_writable(const struct net_tunnel *tunnel);

/* Suspend and resume `on_data` and `on_eof`. An incoming tunnel still reports a reset. */
void net_tunnel_pause(struct net_tunnel *tunnel);
void net_tunnel_resume(struct net_tunnel *tunnel);

/* Half-closes the tunnel. The peer receives the queued data, followed by `on_eof`. */
void net_tunnel_shutdown(struct net_tunnel *tunnel);
/* Releases the tunnel immediately. Queued data is still sent in the background for a few
 * seconds, and the connection is then reset. */
void net_tunnel_close(struct net_tunnel *tunnel);
/* Closes the tunnel immediately and discards queued data. No callbacks follow. */
void net_tunnel_abort(struct net_tunnel *tunnel);
/* Aborts the tunnel later, from the event loop, and calls `on_closed`. Use this where it is not
 * safe to free the tunnel immediately. */
void net_tunnel_fail(struct net_tunnel *tunnel);

#endif
