/* Manages the network of this node's pods, in the agent's network namespace.
 *
 * Each pod has a veth pair and a /32 address from the node's pod subnet, with the gateway as its
 * only route. The node therefore routes all pod traffic, even between local pods. The gateway IP is
 * on a bridge without ports. An nftables table masquerades outgoing traffic, forwards host ports
 * and blocks outside access to other ports. If another program removes any of this,
 * podnet_reconcile() restores it.
 *
 * Calls block for well under a millisecond unless noted. They are thread-safe, but every thread
 * must be in the network namespace of podnet_open(). */
#ifndef SHOAL_NETWORK_PODNET_H
#define SHOAL_NETWORK_PODNET_H

#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/error.h"
#include "base/ranges.h"

#define PODNET_PREFIX_BITS_MIN   16
#define PODNET_PREFIX_BITS_MAX   30
#define PODNET_NAME_DEFAULT      "shoal0"
#define PODNET_NAME_BYTES_MAX    16
#define PODNET_OVERLAP_BYTES_MAX 161  /* Size of `overlap` in proto/gossip.toml, plus a NUL. */
#define PODNET_KEY_BYTES         32   /* A WireGuard (Curve25519) key. */
#define PODNET_GOSSIP_PORT       7600 /* The agent's default port, TCP and UDP. */
#define PODNET_TUNNEL_PORT       7601 /* VXLAN, over UDP. */
#define PODNET_WIREGUARD_PORT    7602 /* WireGuard, over UDP. */

/* Name prefix of the host end of a pod's veth, which nftables rules match. It is followed by 13 hex
 * digits of the pod ID's hash. */
#define PODNET_LINK_PREFIX "sh"
/* A bit of the conntrack mark, for the rules of a host firewall. It is set on connections that are
 * translated to a pod's address, on those to the DNS server, and on those that this node relays.
 * Kubernetes, Tailscale and wg-quick use other bits. */
#define PODNET_CONNECTION_MARK 0x1000

struct podnet;

struct podnet_config {
    /* Name of the gateway device and the nftables table, at most 15 bytes and unique per agent on a
     * host. NULL means PODNET_NAME_DEFAULT. */
    const char *name;
    struct address subnet; /* IPv4 network address. The gateway gets the first host address. */
    uint8_t prefix_bits;   /* From PODNET_PREFIX_BITS_MIN to PODNET_PREFIX_BITS_MAX. */
    uint32_t mtu;          /* 0 for the kernel's default. */
    /* The IPv4 range of Service IPs; may be unset. Only the addresses that have a frontend
     * (podnet_set_frontends()) are taken from the host's routes. */
    struct address virtual_network;
    uint8_t virtual_bits;
    /* This agent's gossip port, which pods must not reach; 0 if none. */
    uint16_t agents_port;
    /* Require WireGuard for pod traffic to other nodes, even on the same link. */
    bool encrypts;
    bool behind_nat; /* Other nodes cannot send first, so keep the tunnels to them open. */
};

/* Parses a subnet such as "10.42.7.0/24". Fails with ERROR_INVALID if it is not IPv4, has host bits
 * set or is out of range. */
int podnet_parse_cidr(const char *text, struct address *ret_subnet, uint8_t *ret_prefix_bits,
                      struct error *error);

/* Creates or adopts the gateway device and enables IPv4 forwarding. If that was off, the host
 * forwards only for pods, Services and its own bridges, such as Docker's. An existing device loses
 * any address from another subnet. A previous agent's table and routes stay unchanged until
 * podnet_sync(). */
int podnet_open(const struct podnet_config *config, struct podnet **ret_podnet,
                struct error *error);
/* Returns true if podnet_open() found the gateway device of a previous agent, unlike after a boot.
 */
bool podnet_was_adopted(const struct podnet *podnet);
/* Returns true if the host has a route, other than the default, to any part of the subnet. Takes
 * milliseconds with thousands of routes. */
bool podnet_is_routed(const struct address *subnet, uint8_t prefix_bits);
/* Like podnet_is_routed(), but ignores the routes that agents have added. */
bool podnet_is_host_network(const struct address *subnet, uint8_t prefix_bits);
/* Checks a user-specified subnet. Fails with ERROR_CONFLICT, naming the route, if the subnet
 * overlaps a directly connected network or contains a route's destination. A wider route through a
 * router, such as 10.0.0.0/8, is allowed. Takes as long as podnet_is_routed(). */
int podnet_check_subnet(const struct address *subnet, uint8_t prefix_bits, struct error *error);
/* Switches to another pod subnet. Fails with ERROR_CONFLICT if any pod is attached. */
int podnet_move(struct podnet *podnet, const struct address *subnet, uint8_t prefix_bits,
                struct error *error);
/* Frees `podnet`, which may be NULL, and leaves the kernel state in place. */
void podnet_close(struct podnet *podnet);
/* Removes the devices, tables and routes that were added. Used when a node leaves the cluster, and
 * by tests. */
int podnet_destroy(struct podnet *podnet, struct error *error);
/* Returns true if forwarding was off at first, but another program may now depend on it. Then
 * podnet_destroy() leaves it on and unrestricted, and the next podnet_open() finds a router. */
bool podnet_shares_forwarding(struct podnet *podnet);
/* Like podnet_destroy(), for whatever a stopped agent left under `name`. */
int podnet_purge(const char *name, struct error *error);

/* A host port that is forwarded to a pod. */
struct podnet_port {
    /* IPv4 address and port. An unset IP or 0.0.0.0 means all host addresses. */
    struct address host;
    uint16_t pod_port;
    uint8_t protocol; /* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP. */
};

struct podnet_pod {
    const char *id;
    const char *namespace_name;
    bool is_confined;         /* It takes no port from another owner, even an idle one. */
    bool has_docker_resolver; /* In the pod, 127.0.0.11 leads to the gateway's DNS server. */
    const struct podnet_port *ports;
    size_t ports_count;
};

/* Sets up `lo` and `eth0` in the pod's network namespace and publishes its host ports. Picks any
 * free IP if `wanted` is unset. Fails with ERROR_LIMIT (subnet full), ERROR_EXISTS (`wanted` is
 * taken) or ERROR_UNAVAILABLE (one of the ports has another owner). */
int podnet_attach(struct podnet *podnet, int netns_fd, const struct podnet_pod *pod,
                  const struct address *wanted, struct address *ret_address, struct error *error);
/* Registers a pod that a previous agent attached. Call before podnet_sync() and podnet_attach(). */
void podnet_adopt(struct podnet *podnet, const struct podnet_pod *pod,
                  const struct address *address);
/* Frees the IP and host ports of a pod whose namespace has been destroyed. */
void podnet_release(struct podnet *podnet, const struct address *address);
/* Deletes the interface of a pod whose namespace may outlive it. Waits for the kernel, which takes
 * tens of milliseconds. Call it before podnet_release(). */
void podnet_disconnect(struct podnet *podnet, const char *pod_id);
/* Applies the complete network state. Call after all pods are adopted and the nodes are set. Takes
 * milliseconds. Fails with ERROR_UNSUPPORTED if the kernel lacks nf_tables, in which case pods
 * reach only each other and the node. */
int podnet_sync(struct podnet *podnet, struct error *error);

/* Returns a descriptor, owned by `podnet`, that becomes readable when the host's network changes,
 * including changes that this module makes. Call podnet_reconcile() then. */
int podnet_watch_fd(const struct podnet *podnet);
struct podnet_changes {
    bool repaired;     /* Part of the pod network had to be restored. */
    bool host_changed; /* The host's addresses or default route changed, or it has a new route. */
    bool host_touched; /* Any link, address or route changed, other than those of pods and Services.
                        */
    bool policies_lost;  /* The caller must call podnet_set_policies() again. */
    bool docker_started; /* Docker may have created its iptables chains. */
    bool overlap_changed;
    /* Describes a host route that overlaps a cluster subnet; "" if there is none. */
    char overlap[PODNET_OVERLAP_BYTES_MAX];
};
/* Reads network change events and restores anything that was removed. Can take milliseconds, so do
 * not call it on an event loop thread. The next call retries after an error. */
int podnet_reconcile(struct podnet *podnet, struct podnet_changes *ret_changes,
                     struct error *error);

/* A peer node. It and its pods may reach every port of this node's pods. Hosts outside the cluster
 * can reach only published ports. */
struct podnet_node {
    struct address node;   /* IP and gossip port. Port 0 means the same as this agent's. */
    struct address subnet; /* The node's pod subnet; may be unset. */
    uint8_t prefix_bits;
    bool may_tunnel; /* Unencrypted VXLAN is allowed if direct routing does not work. */
    bool encrypts;   /* The node requires WireGuard for pod traffic. */
    bool is_public; /* Traffic to the node may cross the internet: use WireGuard if both have it. */
    bool behind_nat;               /* `node` is valid only at its own site. Requires `encrypts`. */
    uint8_t key[PODNET_KEY_BYTES]; /* The node's WireGuard public key; all zeros if it has none. */
    /* The `subnet` of the node that forwards the traffic; unset for a direct path. With WireGuard,
     * both ends must name the same relay. The caller ensures that both hops are safe enough. */
    struct address relay;
};
/* Replaces the list of nodes. If subnets overlap, the node listed first wins. Takes about 50 us per
 * new node. */
int podnet_set_nodes(struct podnet *podnet, const struct podnet_node *nodes, size_t nodes_count,
                     struct error *error);

bool podnet_has_wireguard(void);
/* Returns this node's WireGuard public key, or false if the kernel lacks WireGuard. */
bool podnet_key(struct podnet *podnet, uint8_t ret_key[static PODNET_KEY_BYTES]);

enum podnet_path {
    PODNET_PATH_NONE, /* No route exists, or the only route needs a tunnel that is not allowed. */
    PODNET_PATH_LINK,
    PODNET_PATH_WIREGUARD,
    PODNET_PATH_VXLAN,
};

/* A Service endpoint, in host byte order. */
struct podnet_backend {
    uint32_t ip;
    uint16_t port;
};
/* As the protocol of a frontend in the Service range: it takes whatever else this host and its pods
 * send to the address, and keeps the port. Its own port and those of its backends must be 0, and it
 * must not be sticky. On another address, it takes anyone's packets except ICMP. */
#define PODNET_ALL_PORTS 0
/* The clients in a subnet, in host byte order. With a `prefix_bits` of 0: this host's pods. */
struct podnet_source {
    uint32_t network;
    uint8_t prefix_bits;
};
/* A Service address and port that is load-balanced across backends. */
struct podnet_frontend {
    /* In host byte order. 0 means every host address except loopback. For port 53, the gateway IP
     * is excluded too. An address outside the Service range applies while the host has it.
     * 127.0.0.1 applies only to the host's own connections, and needs local pods or `masqueraded`.
     */
    uint32_t ip;
    uint8_t protocol;
    uint16_t port;
    bool inside_only; /* If `ip` is 0, accept connections only from this host and its pods. */
    /* Send each client IP to the same backend, as long as the backends do not change. */
    bool sticky;
    /* With `sticky`: if nonzero, a client that opens no connection for this long gets a random
     * backend again. Rounded up to two significant digits. */
    uint32_t sticky_timeout_s;
    /* Masquerade the client. Required for backends that are not pods, whose replies would take
     * another route. */
    bool masqueraded;
    const struct podnet_backend *backends; /* If empty, connections are refused. */
    size_t backends_count;
    /* Drop new connections unless they come from one of `sources`, which must be distinct. An
     * address in the Service range also accepts the host and its pods. Not for PODNET_ALL_PORTS. */
    bool restricted;
    const struct podnet_source *sources;
    size_t sources_count;
    bool held;            /* New connections wait in the hold queue (network/holding.h). */
    bool is_confined;     /* As in `struct podnet_pod`. */
    const char *rejected; /* Output: NULL, or who has the port, as in "Shoal uses". */
};
/* A group of frontends that are updated together, such as those of one Service. */
struct podnet_owner {
    uint8_t id[16];
    /* Replaces the owner's previous frontends. At most one frontend per port. */
    struct podnet_frontend *frontends;
    size_t frontends_count;
    const char *namespace_name;
};
/* Replaces the frontends of `owners`. Each frontend changes atomically, and so does a small
 * update. No two may end up with the same address and port. Existing connections continue,
 * and UDP clients of a removed backend get a new backend. If an ID occurs more than once, the last
 * entry counts. Takes 0.2 ms per changed backend, however many there are in total. */
int podnet_set_frontends(struct podnet *podnet, const struct podnet_owner *owners,
                         size_t owners_count, struct error *error);
/* Forgets all owners, as after podnet_open(). The kernel's rules stay unchanged until
 * podnet_sync_frontends(). */
void podnet_begin_frontends(struct podnet *podnet);
/* Installs the frontends. Call it after setting all owners; further calls do nothing. Fails with
 * ERROR_UNSUPPORTED if the kernel lacks a required nf_tables feature. */
int podnet_sync_frontends(struct podnet *podnet, struct error *error);

/* A set index that matches everything. */
#define PODNET_ANY UINT32_MAX

/* Allows connections with `peers` on `ports`. Both are indexes into `podnet_policies.sets`. */
struct podnet_grant {
    uint32_t peers;
    uint32_t ports;   /* PODNET_ANY allows all ports and protocols. */
    uint8_t protocol; /* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP. */
};
/* A policy rule. It blocks the outbound or inbound connections of local pods, except those that one
 * of its grants allows. */
struct podnet_policy_rule {
    bool outbound;
    struct number_set pods; /* Single addresses in host byte order. */
    const struct podnet_grant *grants;
    size_t grants_count;
};
/* The policy rules of one namespace, which are installed together or not at all. */
struct podnet_tenant {
    struct number_set pods;
    bool isolated; /* Block all connections of `pods` and ignore `rules`. */
    const struct podnet_policy_rule *rules;
    size_t rules_count;
    bool rejected; /* Output: the kernel rejected the rules, so the tenant is isolated. */
};
struct podnet_policies {
    struct podnet_tenant *tenants;
    size_t tenants_count;
    const struct number_set *sets; /* No set is empty. */
    size_t sets_count;
    struct number_set known; /* Pods not in this set are blocked, even if attached later. */
};
/* Replaces all policy rules atomically, or removes them if `policies` is NULL. Existing connections
 * continue. A pod can always reach itself and its node, and cluster nodes can always reach the pod.
 * Sends only changes; 500,000 ranges take a second. After an error the previous rules still
 * apply. Fails with ERROR_UNSUPPORTED, enforcing nothing, if the kernel lacks a required nf_tables
 * feature. */
int podnet_set_policies(struct podnet *podnet, const struct podnet_policies *policies,
                        struct error *error);

/* Returns a short reason why pods cannot reach other hosts. Returns NULL if they can, or if they
 * have not tried since the last call. */
const char *podnet_problem(struct podnet *podnet);

/* Returns the gateway IP, which is the node's address as seen from its pods. */
void podnet_gateway(const struct podnet *podnet, struct address *ret_address);

#endif
