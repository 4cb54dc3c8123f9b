/* Encrypted UDP and TCP transport between nodes, on one address and the caller's libuv loop.
 * Payloads are opaque. The module is single-threaded, and callbacks run from the event loop, never
 * from inside one of these functions. Input that fails verification is only counted in
 * `net_stats`. */
#ifndef SHOAL_TRANSPORT_NET_H
#define SHOAL_TRANSPORT_NET_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/error.h"
#include "seal/cluster.h"
#include "seal/datagram.h"
#include "seal/handshake.h"
#include "seal/identity.h"
#include "seal/verdict.h"

#define NET_PORT_DEFAULT       7600
#define NET_DATAGRAM_BYTES_MAX SEAL_DATAGRAM_PAYLOAD_BYTES_MAX /* 1,200 bytes of payload. */
#define NET_MESSAGE_BYTES_MAX  ((size_t)4 << 20)
/* Maximum total size of a connection's queued messages. */
#define NET_QUEUE_BYTES_MAX    ((size_t)16 << 20)
#define NET_QUEUE_MESSAGES_MAX 256
#define NET_CONNECTIONS_MAX    1024 /* Inbound and outbound, for all purposes. */
/* Limits for accepted connections that have not sent a valid hello yet. Beyond a limit, the oldest
 * one is closed. A source is an IPv4 address or an IPv6 /64. */
#define NET_HANDSHAKES_MAX            256
#define NET_HANDSHAKES_PER_SOURCE_MAX 16

struct net;
struct net_tunnel;

/* A zero field selects the default. `identity` and `cluster` are copied. */
struct net_config {
    struct address listen; /* "::" includes IPv4. Port 0 picks any; see `net_address`. */
    const struct seal_identity *identity;
    const struct seal_cluster *cluster;
    uint64_t generation;           /* Persist it before use; see `seal_random_boot_nonce`. */
    uint32_t connect_timeout_ms;   /* Default: 3000. */
    uint32_t handshake_timeout_ms; /* Default: 3000. */
    uint32_t idle_timeout_ms;      /* Closes an idle gossip connection. Default: 10000. */
    /* Closes a gossip connection whose peer stops reading. Default: 15000. */
    uint32_t send_timeout_ms;
    uint32_t connections_max; /* Default: NET_CONNECTIONS_MAX. */
    bool behind_nat; /* A joining node may reverse a connection that is not for a certain node. */
};

/* The sender of an authenticated datagram or message. */
struct net_origin {
    uint64_t id;
    struct address address; /* For an incoming stream the port is ephemeral, so reply by node ID. */
    struct address local;   /* This end of a stream; unset for a datagram. */
    uint8_t key_id;         /* The cluster key that the sender used. */
    bool to_anyone;         /* A datagram from a joining node that does not know our ID. */
    bool by_token;          /* A stream from a node that has a join token but no cluster key. */
};

/* Any callback may be NULL. Pointers are valid only during the call. Callbacks must not call
 * `net_close`. */
struct net_callbacks {
    void *context;
    /* Returns false to reject authenticated traffic from this node, which is counted as
     * SEAL_BANNED. */
    bool (*admits)(void *context, uint64_t id);
    /* Looks up the public key of a known node. Sending a datagram to an unknown node fails with
     * ENOKEY. A datagram from an unknown node is accepted only if it introduces its sender. */
    bool (*find_key)(void *context, uint64_t id, uint8_t ret_public_key[SEAL_PUBLIC_KEY_BYTES]);
    /* Receives an authenticated datagram that is not a replay. */
    void (*on_datagram)(void *context, const struct net_origin *from, struct bytes payload);
    /* Reports a datagram or handshake that uses a key that we do not have. The arguments are
     * unauthenticated. `sender_id` is 0 for a stream. */
    void (*on_unknown_key)(void *context, const struct address *from, uint64_t sender_id,
                           uint8_t key_id);
    /* Reports a node that has this cluster's key or a token, but an incompatible version. */
    void (*on_incompatible_peer)(void *context, const struct address *from, bool is_older);
    /* Reports an ICMP error that quotes one of our recent datagrams. ECONNREFUSED means that the
     * host is up but nothing is listening. Other values include EHOSTUNREACH, ENETUNREACH and
     * EACCES. */
    void (*on_unreachable)(void *context, const struct address *address, int errnum);
    void (*on_stream_message)(void *context, const struct net_origin *from, struct bytes message);
    /* Reports, once per connection, a failure that may have lost messages. Queued messages are
     * dropped, and written ones may or may not have arrived. `to_id` is 0 if unknown. */
    void (*on_stream_failed)(void *context, uint64_t to_id, const struct address *address,
                             const struct error *error);
    /* Reports that the `net_watch` connection has closed or could not be opened. */
    void (*on_watch_lost)(void *context, uint64_t id);
    /* Offers a tunnel that a peer opened. It is closed unless the callback calls
     * `net_tunnel_accept`. */
    void (*on_tunnel)(void *context, struct net_tunnel *tunnel, const struct seal_peer *peer,
                      const struct address *from);
    /* Reports a datagram with our own ID and a newer boot nonce, which means that another host has
     * our node key. */
    void (*on_duplicate_identity)(void *context, const struct address *from);
    /* Reports that anyone has connected to a joiner. Messages to that address, with a `to_id` of 0,
     * use the connection, and arrive if the caller is a member behind NAT. */
    void (*on_caller)(void *context, const struct address *from);
};

struct net_stats {
    uint64_t datagrams_in, datagrams_out;           /* Only valid datagrams count as received. */
    uint64_t datagram_bytes_in, datagram_bytes_out; /* UDP payload, including rejected datagrams. */
    uint64_t datagrams_rejected[SEAL_VERDICTS_COUNT];
    uint64_t datagrams_send_failed;
    uint64_t unreachable; /* Errors reported to `on_unreachable`. */
    /* ICMP errors ignored because they match no datagram we sent. */
    uint64_t unreachable_unverified;
    uint64_t streams_opened, streams_accepted; /* Connections that completed the handshake. */
    uint64_t streams_failed; /* Outgoing streams that failed to connect or broke. */
    /* Handshakes and frames that failed verification. */
    uint64_t streams_rejected[SEAL_VERDICTS_COUNT];
    uint64_t streams_timed_out;  /* Handshakes that did not finish in time. */
    uint64_t streams_over_limit; /* Closed because of `connections_max` or NET_HANDSHAKES_MAX. */
    uint64_t stream_bytes_in, stream_bytes_out;
    uint64_t messages_in, messages_out;
    uint32_t connections_count, tunnels_count; /* Numbers of open connections and tunnels. */
    uint32_t senders_count;                    /* Senders for which a replay window is kept. */
};

/* Binds the UDP and TCP sockets. Fails with ERROR_EXISTS if the address is in use. */
int net_open(uv_loop_t *loop, const struct net_config *config,
             const struct net_callbacks *callbacks, struct net **ret_net, struct error *error);
/* Opens a transport for a joining node that has only a token. Only `net_send_stream_message`,
 * `net_listen_for_callers`, `net_close`, `on_stream_message`, `on_stream_failed` and `on_caller`
 * apply. */
int net_open_joiner(uv_loop_t *loop, const struct seal_cluster *cluster,
                    const struct seal_identity *identity, const struct net_callbacks *callbacks,
                    struct net **ret_net, struct error *error);
/* Lets members behind NAT connect to a joiner (proto/envelope.md 4.6). Call it at most once. Fails
 * with ERROR_EXISTS if the address is in use. `net_close` frees the port before it returns. */
int net_listen_for_callers(struct net *net, const struct address *listen, struct error *error);
/* Closes everything. The only further callback is the optional `on_closed`, after the memory is
 * freed. The event loop must keep running until then. */
void net_close(struct net *net, void (*on_closed)(void *context), void *context);

/* Makes the kernel drop packets from this IPv4 subnet, replacing any earlier filter. This keeps the
 * node's pods from reaching the transport. */
int net_block_subnet(struct net *net, const struct address *subnet, uint8_t prefix_bits,
                     struct error *error);

/* Returns the listen address, including the port that the kernel chose. */
struct address net_address(const struct net *net);
const struct net_stats *net_stats(struct net *net);
/* Installs a changed keyring for subsequent datagrams and handshakes. Connections that use a
 * removed key are closed, except tunnels, and are reopened on demand. The cluster ID must not
 * change. */
void net_set_cluster(struct net *net, const struct seal_cluster *cluster);

/* Seals and sends one datagram of at most NET_DATAGRAM_BYTES_MAX bytes (asserted) to node `to_id`
 * at `address`, or to any node there if `to_id` is 0. Returns 0, or the errno of an immediate
 * failure, such as EPERM from a firewall, ENETUNREACH or ENOBUFS. Never allocates or blocks. */
int net_send_datagram(struct net *net, uint64_t to_id, const struct address *address,
                      struct bytes payload);

/* Queues one message of at most NET_MESSAGE_BYTES_MAX bytes (asserted) on the gossip connection
 * with `to_id`, opening one to `address` if needed. If `to_id` is 0, any node at that address is
 * accepted. Fails with ERROR_LIMIT, without queuing, if the queue or connection limit is reached.
 * Later failures are reported through `on_stream_failed`. */
int net_send_stream_message(struct net *net, uint64_t to_id, const struct address *address,
                            struct bytes message, struct error *error);
/* Like `net_send_stream_message`, but a new connection uses key `key_id` if that key still exists.
 * This is for peers that may lack the primary key. 0 selects the primary key. */
int net_send_stream_message_under(struct net *net, uint64_t to_id, const struct address *address,
                                  uint8_t key_id, struct bytes message, struct error *error);
/* Keeps an idle connection open to node `id` and reports its loss through `on_watch_lost`. The
 * previous watch connection is closed first; an `id` of 0 only closes it. At the connection limit,
 * fails with ERROR_LIMIT and watches no node. */
int net_watch(struct net *net, uint64_t id, const struct address *address, struct error *error);
/* Fails all connections whose local address is `address`, which this host no longer has. Their
 * failure callbacks run. */
void net_leave_address(struct net *net, const struct address *address);
/* Closes the connections with a dead, banned or departed node, except tunnels. Neither
 * `on_stream_failed` nor `on_watch_lost` is called. */
void net_forget_peer(struct net *net, uint64_t id);

#endif
