/* A UDP or TCP socket for one query to one upstream server. Each query has its own source port,
 * which makes responses harder to forge (RFC 5452 9.2). */
#ifndef SHOAL_INGRESS_DNS_SERVER_SOCKET_H
#define SHOAL_INGRESS_DNS_SERVER_SOCKET_H

#include <uv.h>

#include "dns/config.h"

struct server_socket;

/* Receives a message, which stays valid even if the socket is closed during the call. An empty
 * message means that the socket has failed. A TCP socket must be closed after the first call. */
typedef void server_socket_fn(void *user, struct bytes message);

/* Returns NULL if the server is unreachable. */
struct server_socket *server_socket_open(uv_loop_t *loop, const struct dns_server_address *server,
                                         bool is_tcp, server_socket_fn *received, void *user);
/* Returns false if the socket has failed. Call it only once for a TCP socket. */
bool server_socket_send(struct server_socket *socket, struct bytes message);
uint16_t server_socket_port(const struct server_socket *socket); /* The local port. */
void server_socket_close(struct server_socket *socket);          /* Accepts NULL. */

#endif
