/* The pods' DNS server leaves port 53 to the host. The gateway's port 53 is translated instead. */
#ifndef SHOAL_NETWORK_DNS_PORT_H
#define SHOAL_NETWORK_DNS_PORT_H

#include "network/podnet.h"

/* A privileged port, so that the host's users cannot take it. */
#define PODNET_DNS_SERVER_PORT 553

/* Returns the port to which queries go. It is 53 under a shim that predates the translation. */
uint16_t podnet_dns_port(const struct podnet *podnet);
/* Call after the server has opened its sockets. Returns true if the port has changed. */
bool podnet_follow_dns_port(struct podnet *podnet);

#endif
