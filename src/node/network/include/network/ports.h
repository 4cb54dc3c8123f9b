/* Keeps the table of this node's ports up to date (docs/adr/0273). podnet_attach() and
 * podnet_set_frontends() forward only the ports that the table gives them. */
#ifndef SHOAL_NETWORK_PORTS_H
#define SHOAL_NETWORK_PORTS_H

#include "base/buf.h"
#include "network/podnet.h"

#define PODNET_NAMESPACE_BYTES 64

/* The host ports that the workloads of one namespace declare, one bit for each number. */
struct podnet_declared {
    char namespace_name[PODNET_NAMESPACE_BYTES]; /* "" for none. */
    uint8_t ports[65536 / 8];
};

/* In the agent's run directory. It has a line "PROTOCOL IP PORT" for each port that the node
 * forwards to a pod or a Service. All are decimal numbers, and the IP is 0 for all addresses. */
#define PODNET_PUBLISHED_PORTS_FILE "published-ports"

struct podnet_ports_review {
    /* Input. Afterwards, it names the namespace whose ports the next review needs. */
    struct podnet_declared declared;
    bool has_lost_frontends; /* The caller must set all frontends again. */
    struct buf conflict;     /* Describes a port that a running pod has lost, if there is one. */
    struct buf saved;        /* The table, for podnet_load_ports(), if it has changed. */
    struct buf published;    /* The contents of PODNET_PUBLISHED_PORTS_FILE. */
};

/* Call before podnet_adopt(). `proxy_ports` are the TCP ports of the ingress proxy, or 0. */
void podnet_load_ports(struct podnet *podnet, const char *saved,
                       const uint16_t proxy_ports[static 2]);
/* Reads the host's sockets, and stops or resumes forwarding the host ports whose owner changed. */
void podnet_review_ports(struct podnet *podnet, struct podnet_ports_review *review);
/* Like podnet_attach()'s check of the owners, as of the last review. */
int podnet_check_owners(struct podnet *podnet, const struct podnet_pod *pod, struct error *error);

/* These never wait for the kernel. `index` refers to `proxy_ports`. */
enum podnet_proxy_state { PODNET_PROXY_FAILED, PODNET_PROXY_CLOSED, PODNET_PROXY_OPEN };
/* Tells the proxy's socket from one of the host. Call it before the proxy listens. */
void podnet_note_proxy(struct podnet *podnet, size_t index, enum podnet_proxy_state state);
/* Returns true if the host, a Service or a pod owned the port at the last review. */
bool podnet_is_proxy_port_taken(struct podnet *podnet, size_t index);
/* Returns true if a Service or Shoal itself owned the port at the last review. `ret_name` is then
 * the Service's namespace, or, for Shoal, a string that is not a valid namespace name. */
bool podnet_find_port_owner(struct podnet *podnet, uint8_t protocol, uint16_t port,
                            char ret_name[static PODNET_NAMESPACE_BYTES]);

#endif
