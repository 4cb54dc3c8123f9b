/* The pods' DNS server leaves port 53 to the host. The gateway's port 53 is translated instead. */
#ifndef SHOAL_NETWORK_DNS_PORT_H
#define SHOAL_NETWORK_DNS_PORT_H

/* A privileged port, so that the host's users cannot take it. */
#define PODNET_DNS_SERVER_PORT 553

#endif
