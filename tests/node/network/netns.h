/* Helpers that create sockets in network namespaces. A "place" is a namespace descriptor. Every
 * helper fails the test on error. */
#ifndef SHOAL_TESTS_PODNET_PLACE_H
#define SHOAL_TESTS_PODNET_PLACE_H

#include <stdint.h>
#include <sys/socket.h>

#include "network/podnet.h"

/* Creates a namespace without entering it. */
int place_new(void);
void place_enter(int place);

#define PLACE_AGENTS_PORT 7600
#define PLACE_VIRTUALS    "10.96.0.0/16"
struct podnet *place_network(const char *cidr);
/* Lets pods that act as nodes use the node ports. Call it in the network's namespace, after
 * attaching the first pod. */
void place_unguard(void);
void place_attach(struct podnet *podnet, int place, unsigned number,
                  const struct podnet_port *ports, size_t ports_count, struct address *ret_address);

/* `type` is SOCK_STREAM or SOCK_DGRAM. The socket stays in its namespace wherever it is used. */
int place_listen(int place, const struct address *address, int type, uint16_t port);
/* Returns a connected UDP socket. */
int place_client(int place, const struct address *address, uint16_t port);
/* Returns an established TCP connection. */
int place_stream(int place, const struct address *address, uint16_t port);
void place_accept(int listener, struct address *ret_peer);
/* Connects from `place`, or from the current namespace if it is -1. Returns 0 or an errno value. */
int place_connect(int place, const struct address *address, uint16_t port);
/* Returns true if there is no route, or no response within 500 ms. */
bool place_is_cut_off(int place, const struct address *address, uint16_t port);

#endif
