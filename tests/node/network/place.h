/* Network namespaces as places where sockets are, for tests. Descriptors of namespaces; all fail
 * the test when they fail. */
#ifndef SHOAL_TESTS_PODNET_PLACE_H
#define SHOAL_TESTS_PODNET_PLACE_H

#include <stdint.h>
#include <sys/socket.h>

#include "network/podnet.h"

/* A fresh one; the caller stays where it is. */
int place_new(void);
void place_enter(int place);

#define PLACE_AGENTS_PORT 7600
#define PLACE_VIRTUALS    "10.96.0.0/16"
struct podnet *place_network(const char *cidr);
/* For a network whose pods stand for nodes: lets them use the ports of nodes. Call it in the
 * network's place, after the first pod is attached. */
void place_unguard(void);
void place_attach(struct podnet *podnet, int place, unsigned number,
                  const struct podnet_port *ports, size_t ports_count, struct address *ret_address);

/* `type`: SOCK_STREAM or SOCK_DGRAM. The descriptor belongs there wherever it is used. */
int place_listen(int place, const struct address *address, int type, uint16_t port);
/* A UDP socket that speaks with one address. */
int place_client(int place, const struct address *address, uint16_t port);
/* A connection that sends and receives. */
int place_stream(int place, const struct address *address, uint16_t port);
void place_accept(int listener, struct address *ret_peer);
/* From the caller's own place when `place` is -1. 0, or the errno with which it failed. */
int place_connect(int place, const struct address *address, uint16_t port);
/* There is no way, or nothing comes back within half a second. */
bool place_is_cut_off(int place, const struct address *address, uint16_t port);

#endif
