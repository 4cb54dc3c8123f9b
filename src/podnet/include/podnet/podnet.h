/*
 * The network of this node's pods, in the agent's network namespace.
 *
 * Each pod has a veth pair of its own and one address of the node's pod subnet (a /32, with the
 * gateway as its only route), so all that it sends is routed by the node, also to its neighbour.
 * The gateway's address is on a device without ports. One table of nf_tables translates what leaves
 * the machine, forwards published ports and keeps others away from what is not published. Whatever
 * of this somebody removes is made again: podnet_watch_fd, podnet_attend.
 *
 * Calls block for well under a millisecond unless said otherwise. They may come from several
 * threads (one lock inside), all of them in the network namespace of podnet_open.
 */
#ifndef SHOAL_PODNET_PODNET_H
#define SHOAL_PODNET_PODNET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/error.h"
#include "base/ranges.h"

#define PODNET_PREFIX_BITS_MIN   16
#define PODNET_PREFIX_BITS_MAX   30
#define PODNET_NAME_DEFAULT      "shoal0"
#define PODNET_NAME_BYTES_MAX    16
#define PODNET_OVERLAP_BYTES_MAX 161  /* what `overlap` of proto/gossip.toml holds, and a NUL */
#define PODNET_KEY_BYTES         32   /* of WireGuard: Curve25519 */
#define PODNET_GOSSIP_PORT       7600 /* the default of the agents: TCP and UDP */
#define PODNET_TUNNEL_PORT       7601 /* of VXLAN: UDP, beside that of the agents */
#define PODNET_WIREGUARD_PORT    7602 /* UDP */

struct podnet;

struct podnet_config {
    /* Of the gateway's device and of the table; NULL: PODNET_NAME_DEFAULT; at most 15 bytes. Every
     * agent of a machine needs its own. */
    const char *name;
    struct address subnet; /* IPv4 network address; the first host address is the gateway's */
    uint8_t prefix_bits;   /* PODNET_PREFIX_BITS_MIN.. _MAX */
    uint32_t mtu;          /* 0: the kernel's default */
    /* IPv4 network whose addresses stand for pods (podnet_set_frontends); not set: none. */
    struct address virtual_network;
    uint8_t virtual_bits;
    /* This agent's gossip port, which pods must not reach. 0: none. */
    uint16_t agents_port;
    /* What pods of other machines are sent goes by WireGuard also on one link, or not at all. */
    bool encrypts;
};

/* "10.42.7.0/24" -> subnet and prefix; ERROR_INVALID says what is wrong (host bits set, not IPv4,
 * range). */
int podnet_parse_cidr(const char *text, struct address *ret_subnet, uint8_t *ret_prefix_bits,
                      struct error *error);

/* Makes or adopts the gateway's device and switches IPv4 forwarding on. An existing device of that
 * name with another subnet loses the old address. The table and the routes of an earlier agent stay
 * as they are until podnet_settle. */
int podnet_open(const struct podnet_config *config, struct podnet **ret_podnet,
                struct error *error);
/* The machine has a route into the subnet, or to a part of it, beside its default route.
 * Milliseconds where there are thousands. */
bool podnet_is_routed(const struct address *subnet, uint8_t prefix_bits);
/* Checks a subnet that a user chose for pods. ERROR_CONFLICT, naming the route: it overlaps a
 * network that the machine is on, or a route leads to it or to a part of it. A wider route by a
 * router, such as 10.0.0.0/8, passes. Costs as much as podnet_is_routed. */
int podnet_check_subnet(const struct address *subnet, uint8_t prefix_bits, struct error *error);
/* From now on pods get addresses of another subnet. ERROR_CONFLICT: there are pods. */
int podnet_move(struct podnet *podnet, const struct address *subnet, uint8_t prefix_bits,
                struct error *error);
/* Leaves the network and pods as they are. NULL is fine. */
void podnet_close(struct podnet *podnet);
/* Removes device, table and routes that this podnet added; for tests and for leaving a node for
 * good. */
int podnet_destroy(struct podnet *podnet, struct error *error);

/* A port of the machine that leads to a pod. */
struct podnet_port {
    struct address host; /* IPv4 and port; ip not set or 0.0.0.0: every address of the machine */
    uint16_t pod_port;
    uint8_t protocol; /* IPPROTO_TCP, _UDP, _SCTP */
};

struct podnet_pod {
    const char *id;
    const struct podnet_port *ports;
    size_t ports_count;
};

/* Gives the pod's network namespace `lo` and `eth0` with an address of the subnet (`wanted` unset:
 * any free one), and publishes its ports. ERROR_LIMIT: the subnet is full; ERROR_EXISTS: `wanted`
 * is taken; ERROR_UNAVAILABLE: a program of the machine listens on one of the ports. */
int podnet_attach(struct podnet *podnet, int netns_fd, const struct podnet_pod *pod,
                  const struct address *wanted, struct address *ret_address, struct error *error);
/* A pod that an earlier agent attached has this address. Before podnet_settle and podnet_attach. */
void podnet_adopt(struct podnet *podnet, const struct podnet_pod *pod,
                  const struct address *address);
/* The pod's namespace, and its interface with it, is gone. */
void podnet_release(struct podnet *podnet, const struct address *address);
/* All pods of earlier agents are adopted, and the nodes are set: makes the whole network what it
 * has to be. Milliseconds. ERROR_UNSUPPORTED: the kernel has no nf_tables. Pods then reach each
 * other and the node only. */
int podnet_settle(struct podnet *podnet, struct error *error);

/* Readable when somebody, this module included, has changed the machine's network: then call
 * podnet_attend. Belongs to the podnet. */
int podnet_watch_fd(const struct podnet *podnet);
struct podnet_news {
    bool repaired;      /* something of the pod network had to be made again */
    bool machine_moved; /* the machine's addresses or its default route have changed */
    bool fences_lost;   /* podnet_set_fences has to be called again */
    bool overlap_changed;
    /* Which route of the machine overlaps a subnet of the cluster, in words; "": none. */
    char overlap[PODNET_OVERLAP_BYTES_MAX];
};
/* Reads what has happened and makes again what was removed. Milliseconds, if all pods are
 * concerned: not for a loop's thread. After an error it tries again at the next call. */
int podnet_attend(struct podnet *podnet, struct podnet_news *ret_news, struct error *error);

/* Another machine of the cluster. It and its pods may reach pods on every port; others reach what
 * is published. */
struct podnet_node {
    struct address machine; /* with its gossip port; 0: the same as this agent's */
    struct address subnet;  /* of its pods; not set: they have none */
    uint8_t prefix_bits;
    bool may_tunnel;               /* by plain VXLAN, if it is not on one link with this machine */
    bool encrypts;                 /* as in its podnet_config */
    uint8_t key[PODNET_KEY_BYTES]; /* what podnet_key gave there; all zero: nothing */
};
/* In place of those named before. Where subnets overlap, the node that is named first has it.
 * Blocks for some 50 us for each new one. */
int podnet_set_nodes(struct podnet *podnet, const struct podnet_node *nodes, size_t nodes_count,
                     struct error *error);

/* The public key of this machine's WireGuard, for the others. False: its kernel has none. */
bool podnet_key(struct podnet *podnet, uint8_t ret_key[static PODNET_KEY_BYTES]);

enum podnet_way {
    PODNET_WAY_NONE, /* no route, or only by a tunnel that is not allowed */
    PODNET_WAY_LINK,
    PODNET_WAY_WIREGUARD,
    PODNET_WAY_VXLAN,
};
/* How packets get to the pods of this machine; false: it is not known. */
bool podnet_way(struct podnet *podnet, const struct address *machine, enum podnet_way *ret_way);

/* Where connections to a frontend go. Host order. */
struct podnet_backend {
    uint32_t ip;
    uint16_t port;
};
/* An address and port that stands for several pods. */
struct podnet_frontend {
    /* Host order; 0: every address of this machine, except loopback, and the gateway for port 53.
     */
    uint32_t ip;
    uint8_t protocol;
    uint16_t port;
    bool inside_only; /* with `ip` 0: only this machine and its pods are led to the backends */
    bool sticky;      /* a client's address chooses the backend, until the backends change */
    /* Backends see this machine in place of their clients. Needed for those that are no pods: their
     * answers would take another way. */
    bool masqueraded;
    const struct podnet_backend *backends; /* none: connections are refused */
    size_t backends_count;
    bool refused; /* out: a program of the machine listens on this port */
};
/* Whose frontends are changed together, such as a Service. */
struct podnet_owner {
    uint8_t id[16];
    struct podnet_frontend *frontends; /* in place of those it had; at most one for a port */
    size_t frontends_count;
};
/* Changes all of them at once. No two owners have the same address and port afterwards. Connections
 * that exist go on; UDP clients whose backend is gone get another one. 0.2 ms for each changed
 * backend, whatever there is beside it. */
int podnet_set_frontends(struct podnet *podnet, const struct podnet_owner *owners,
                         size_t owners_count, struct error *error);
/* All owners are named anew from now on, as after podnet_open: until podnet_settle_frontends, what
 * stands in the kernel stays as it is. */
void podnet_begin_frontends(struct podnet *podnet);
/* They were all named. Later calls do nothing. ERROR_UNSUPPORTED: the kernel lacks a part of
 * nf_tables. */
int podnet_settle_frontends(struct podnet *podnet, struct error *error);

/* In place of the index of a set: no restriction. */
#define PODNET_ANY UINT32_MAX

/* Allows connections with some peers on some ports. Both are indexes of podnet_policies.sets. */
struct podnet_grant {
    uint32_t peers;
    uint32_t ports;   /* PODNET_ANY: all ports of all protocols */
    uint8_t protocol; /* IPPROTO_TCP, _UDP, _SCTP */
};
/* Pods of this node that open (`outbound`) or accept only the connections that a grant allows. */
struct podnet_fence {
    bool outbound;
    struct number_set pods; /* single addresses, host order */
    const struct podnet_grant *grants;
    size_t grants_count;
};
/* Fences that are installed together or not at all: those of one namespace. */
struct podnet_tenant {
    struct number_set pods;
    bool isolated; /* `pods` neither open nor accept connections; `fences` is ignored */
    const struct podnet_fence *fences;
    size_t fences_count;
    bool rejected; /* out: the kernel rejected the fences, so the tenant is isolated */
};
struct podnet_policies {
    struct podnet_tenant *tenants;
    size_t tenants_count;
    const struct number_set *sets; /* none is empty */
    size_t sets_count;
    struct number_set known; /* all other pods are cut off, including those attached later */
};
/* Replaces all fences atomically; NULL removes them. Existing connections continue. A pod always
 * reaches itself and its node, and the nodes of podnet_set_nodes always reach it. Takes
 * milliseconds, or a second for 500,000 ranges. After an error the previous fences still apply.
 * ERROR_UNSUPPORTED: the kernel lacks a part of nf_tables, and nothing is fenced. */
int podnet_set_fences(struct podnet *podnet, const struct podnet_policies *policies,
                      struct error *error);

/* Returns why pods do not reach other machines, in a few words; NULL: they do, or have not tried
 * since the last call. */
const char *podnet_trouble(struct podnet *podnet);

/* The gateway's address: the node as its pods see it. */
void podnet_gateway(const struct podnet *podnet, struct address *ret_address);

#endif
