/* Declarations shared by the files of this module. */
#ifndef SHOAL_TRANSPORT_NET_INTERNAL_H
#define SHOAL_TRANSPORT_NET_INTERNAL_H

#include <sys/queue.h>

#include "src/node/transport/connection.h"
#include "transport/net.h"
#include "transport/tunnel.h"

#define READ_BYTES (64 << 10)
/* The reads of a bulk transfer are larger, so that each is worth passing to a thread. */
#define BULK_READ_BYTES (512 << 10)
/* Limit for partially received messages across all connections. */
#define ASSEMBLING_BYTES_MAX ((size_t)64 << 20)
/* Precedes the hello of a reversed handshake. No version of the handshake has this number. */
#define REVERSAL_MARKER 0xff

struct udp;

TAILQ_HEAD(connection_list, connection);

/* Invariant: `handles_count` is the number of open libuv handles and batches of `net` and its
 * connections. Every connection is in `connections` until it starts to close. */
struct net {
    uv_loop_t *loop;
    struct net_config config; /* With defaults applied and pointers set to NULL. */
    struct net_callbacks callbacks;
    struct seal_identity identity;
    struct seal_cluster cluster;
    struct seal_sender sender;
    struct seal_pairs *pairs;
    struct seal_replay *replay;
    struct net_stats stats;
    struct address address;
    struct udp *udp; /* NULL for a joiner. */
    uv_tcp_t listener;
    bool closing;
    /* Timer that resets `accepts_count`. Because this handle always exists, net_close() always
     * completes from the event loop. */
    uv_timer_t turn;
    size_t accepts_count; /* Connections accepted in this loop iteration. */
    size_t handles_count;
    struct connection_list connections;
    size_t connections_count;
    struct connection *watch; /* The `net_watch` connection, or NULL. Also in `connections`. */
    size_t assembling_bytes;
    void (*on_closed)(void *context);
    void *on_closed_context;
    uint8_t read[BULK_READ_BYTES];             /* Read buffer shared by all connections. */
    uint8_t plain[SEAL_CHUNK_PLAIN_BYTES_MAX]; /* The decrypted chunk being delivered. */
};

/* udp.c */
int udp_open(struct net *net, struct address *listen, struct error *error);
void udp_close(struct net *net);
int udp_fd(const struct net *net);

/* accept.c. Call accept_tune() after listen(), and accept_ready() when a connection is pending. */
void accept_tune(struct net *net);
void accept_ready(struct net *net);
void accept_caller(struct net *net); /* Replaces accept_ready() for a joiner. */
/* Closes an accepted connection that has not finished its handshake: the oldest one of the source
 * that has the most. Returns false if there is none. O(connections). */
bool accept_make_room(struct net *net);

/* message.c. Returns the `user_data` of a new connection of `message_handler`. */
struct messages *messages_new(void);

/* net.c */
void net_handle_closed(struct net *net);
/* Fails with ERROR_LIMIT if the connection limit is reached, and `accept_make_room` cannot help. */
int net_check_capacity(struct net *net, struct error *error);

/* message.c, tunnel.c, watch_connections.c: the handler for each connection purpose. */
extern const struct connection_handler message_handler;
extern const struct connection_handler tunnel_handler;
extern const struct connection_handler watch_handler;
const struct connection_handler *net_handler_of(enum seal_purpose purpose);

#endif
