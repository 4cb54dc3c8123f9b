/* DNS over TCP (RFC 7766). Each message is prefixed with its length. */
#ifndef SHOAL_INGRESS_DNS_TCP_H
#define SHOAL_INGRESS_DNS_TCP_H

#include <stdint.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/buf.h"

struct dns_tcp_client;

/* The destination of a reply: a TCP connection or, if `client` is NULL, `address` over UDP. */
struct dns_requester {
    struct dns_tcp_client *client;
    int fd;
    struct sockaddr_storage address;
    socklen_t address_bytes;
};
typedef void dns_query_fn(void *context, const struct dns_requester *requester,
                          struct bytes packet);
/* Returns the `share_tenant` of a client. */
typedef uint64_t dns_tenant_fn(void *context, const struct dns_requester *requester);

/* Lets another protocol share the port. If `take` returns true for a message, the server closes
 * its descriptor of the connection. */
struct dns_tcp_handover {
    bool (*take)(void *context, int fd, struct bytes message);
    void *context;
};

struct dns_tcp;

struct dns_tcp *dns_tcp_new(uv_loop_t *loop, int fd, size_t clients_max, dns_query_fn *on_query,
                            dns_tenant_fn *tenant_of, void *context,
                            struct dns_tcp_handover handover);
void dns_tcp_stop(struct dns_tcp *tcp);

/* Sends a reply. Does nothing if the client has disconnected. */
void dns_tcp_reply(struct dns_tcp_client *client, struct bytes packet);
/* These take and release a reference to the client. */
void dns_tcp_retain(struct dns_tcp_client *client);
void dns_tcp_release(struct dns_tcp_client *client);

#endif
