/* Helpers that create sockets in network namespaces. `netns` is a namespace descriptor. Every
 * helper fails the test on error. */
#ifndef SHOAL_TESTS_NETWORK_NETNS_H
#define SHOAL_TESTS_NETWORK_NETNS_H

#include <stdint.h>
#include <sys/socket.h>

#include "network/podnet.h"

/* Creates a namespace without entering it. */
int netns_new(void);
void netns_enter(int netns);

#define NETNS_AGENTS_PORT  7600
#define NETNS_SERVICE_CIDR "10.96.0.0/16"
struct podnet *netns_network(const char *cidr);
/* Lets pods that act as nodes use the node ports. Call it in the network's namespace, after
 * attaching the first pod. */
void netns_unguard(void);
void netns_attach(struct podnet *podnet, int netns, unsigned number,
                  const struct podnet_port *ports, size_t ports_count, struct address *ret_address);

/* `type` is SOCK_STREAM or SOCK_DGRAM. The socket stays in its namespace wherever it is used. */
int netns_listen(int netns, const struct address *address, int type, uint16_t port);
/* Returns a connected UDP socket. */
int netns_client(int netns, const struct address *address, uint16_t port);
/* Returns an established TCP connection. */
int netns_stream(int netns, const struct address *address, uint16_t port);
void netns_accept(int listener, struct address *ret_peer);
/* Connects from `netns`, or from the current namespace if it is -1. Returns 0 or an errno value. */
int netns_connect(int netns, const struct address *address, uint16_t port);
/* Returns true if there is no route, or no response within 500 ms. */
bool netns_is_unreachable(int netns, const struct address *address, uint16_t port);

#endif
