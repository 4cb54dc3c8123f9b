/* DNS over TCP (RFC 7766). Each message is prefixed with its length. */
#ifndef SHOAL_EDGE_NAMES_TCP_H
#define SHOAL_EDGE_NAMES_TCP_H

#include <stdint.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/buf.h"

struct names_client;

/* The destination of a reply: a TCP connection or, if `client` is NULL, a UDP address. */
struct names_asker {
    struct names_client *client;
    int fd;
    struct sockaddr_storage address;
    socklen_t address_bytes;
};
typedef void names_query_fn(void *context, const struct names_asker *asker, struct bytes packet);

struct names_tcp;

struct names_tcp *names_tcp_new(uv_loop_t *loop, int fd, names_query_fn *on_query, void *context);
void names_tcp_stop(struct names_tcp *tcp);

/* Sends a reply. Does nothing if the client has disconnected. */
void names_tcp_reply(struct names_client *client, struct bytes packet);
/* These take and release a reference to the client. */
void names_tcp_remember(struct names_client *client);
void names_tcp_forget(struct names_client *client);

#endif
