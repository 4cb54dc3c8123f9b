/* State and functions shared within the module. Callers must hold the lock to access `struct
 * podnet`. */
#ifndef SHOAL_NETWORK_PODNET_INTERNAL_H
#define SHOAL_NETWORK_PODNET_INTERNAL_H

#include <pthread.h>
#include <stdint.h>

#include <net/if.h>
#include <netlink/netlink.h>

#include "network/floating_addresses.h"
#include "network/path_finder.h"
#include "network/podnet.h"
#include "src/node/network/ip_pool.h"
#include "src/node/network/ports/port_table_ownership_expiry.h"

#define PODNET_ROUTE_TABLE 254 /* The kernel's main routing table. */
/* The rtm_protocol that marks our routes. It is not assigned in rt_protos. */
#define PODNET_ROUTE_ORIGIN 83
/* The metric of Shoal's routes. It is higher than what other programs use, so the host's own routes
 * are preferred and never replaced: the kernel replaces only a route with the same metric. */
#define PODNET_ROUTE_METRIC 830000
/* On the gateway IP, this port is reserved for the DNS server and never goes to a frontend. */
#define PODNET_DNS_PORT 53

struct podnet_attached {
    uint32_t ip; /* Host byte order. */
    char namespace_name[PODNET_NAMESPACE_BYTES];
    char link[IFNAMSIZ];
    bool dirty; /* podnet_repair() must check this interface. */
};

struct podnet_route {
    uint32_t network;
    uint8_t prefix_bits;
    int index;       /* Interface index. 0 creates an "unreachable" route. */
    uint32_t via;    /* Next hop, or 0 for a directly connected destination. */
    bool on_link;    /* Treat `via` as on-link, regardless of the interface's addresses. */
    uint32_t source; /* Source address, or 0 to let the kernel choose. */
    uint32_t mtu;    /* 0 for that of the interface. */
    uint8_t origin;  /* Route protocol, or 0 for the kernel's default protocol and metric. */
    uint8_t table;   /* 0 for PODNET_ROUTE_TABLE. */
};

struct podnet_peer {
    uint32_t node; /* Node IP. This and `network` are in host byte order. */
    uint16_t gossip_port;
    uint32_t network;
    uint8_t prefix_bits; /* 0 if the node has no subnet or another node has the same one. */
    bool may_tunnel, encrypts, is_public, behind_nat;
    uint32_t relay;                     /* The relay's `network`, or 0. */
    uint8_t key[PODNET_KEY_BYTES];      /* WireGuard public key; all zeros if none. */
    size_t rank;                        /* The lower rank wins if subnets overlap. */
    bool has_route;                     /* To `node`. */
    enum podnet_path paths[PATH_KINDS]; /* The paths that are open. */
    uint16_t mtu_max[PATH_KINDS];
    struct path_choice choice; /* Names an open path, if there is one. */
    bool has_choice, is_relayed;
    struct podnet_route route; /* The route to the node's pods, if a path is open. */
    bool dirty;                /* The routes must be created or restored. */
};

static inline bool podnet_peer_contains(const struct podnet_peer *peer, uint32_t ip)
{
    return peer->prefix_bits != 0 && (ip ^ peer->network) >> (32 - peer->prefix_bits) == 0;
}

static inline bool podnet_is_connected(const struct podnet_peer *peer)
{
    return peer->paths[PATH_DIRECT] != PODNET_PATH_NONE ||
           peer->paths[PATH_TUNNEL] != PODNET_PATH_NONE;
}

struct podnet_published {
    struct podnet_port port;
    uint32_t ip; /* The pod IP, in host byte order. */
    struct port_owner owner;
    const char *obstacle; /* Why the port is not forwarded, or NULL. */
};

/* A frontend that is installed in the kernel. Connections are spread evenly over `buckets`, each of
 * which holds a backend. */
struct frontend {
    uint8_t owner[16];
    struct port_owner *port_owner; /* NULL unless it is on the node's own addresses. */
    uint32_t ip;
    uint8_t protocol;
    uint16_t port;
    bool inside_only, sticky, masqueraded, held, restricted;
    uint32_t sticky_timeout_s;
    uint32_t buckets_count;
    struct podnet_backend *buckets;
    struct podnet_source *sources;
    size_t sources_count;
};
/* A frontend as a key of an nftables set. Each part is in network byte order and padded. */
struct frontend_key {
    uint32_t ip;
    uint8_t protocol[4];
    uint16_t port[2];
};
#define FRONTENDS_NAME_BYTES (IFNAMSIZ + 16)

/* `gateway_index` is the gateway device's index in the network namespace of `socket`. An address is
 * allocated in `pool` if and only if its pod is in `attached`. Every entry of `published` belongs
 * to an attached pod. */
struct podnet {
    pthread_mutex_t lock;
    struct nl_sock *socket; /* rtnetlink, in the host's namespace. */
    /* rtnetlink for network/floating_addresses.h, which uses it without the lock. */
    struct nl_sock *floating_socket;
    struct nl_sock *rules_socket; /* NULL if the kernel lacks netfilter. */
    struct nl_sock *flows_socket; /* Conntrack; NULL if the kernel lacks netfilter. */
    int watch_fd;                 /* An epoll descriptor for the two event sockets below. */
    struct nl_sock *network_events, *rules_events;
    char name[IFNAMSIZ];
    int gateway_index;
    uint32_t network; /* Host byte order. */
    uint8_t prefix_bits;
    uint32_t mtu;
    uint16_t agents_port;
    uint32_t virtual_network;
    uint8_t virtual_bits;       /* 0 if there is no Service range. */
    struct frontend *frontends; /* Sorted by owner. */
    size_t frontends_count, frontends_capacity;
    bool frontends_synced; /* The Services table matches `frontends`. */
    uint16_t hold_queue;   /* 0 if there is none. */
    bool lacks_queues;     /* The kernel rejected the rule for `hold_queue`. */
    bool frontends_dirty, service_routes_dirty;
    bool has_policies;         /* A policy table exists, possibly from a previous agent. */
    bool has_written_policies; /* This agent wrote that table. */
    struct policy_layout *policy_layout; /* Its contents, or NULL if they are in doubt. */
    /* The NetworkPolicy table must be updated: another program changed it, or its node list is
     * outdated. */
    bool policies_lost;
    struct pool pool;
    struct podnet_attached *attached;
    size_t attached_count, attached_capacity;
    char (*metadata_namespaces)[PODNET_NAMESPACE_BYTES]; /* See network/metadata.h. */
    size_t metadata_namespaces_count, metadata_namespaces_capacity;
    struct podnet_attached endpoints[PATH_KINDS]; /* The probe endpoints. */
    int endpoint_fds[PATH_KINDS];                 /* Their network namespaces. */
    size_t endpoints_count;
    struct podnet_published *published;
    size_t published_count, published_capacity;
    struct port_table ports;
    struct port_table reviewed; /* A copy for the event loop. It needs only `reviewed_lock`. */
    pthread_mutex_t reviewed_lock;
    uint16_t proxy_ports[2];
    bool has_proxy_socket[2]; /* In the latest list of sockets. */
    /* It needs no lock. Until then, a socket on the port is the proxy's. */
    _Atomic uint64_t proxy_until_ms[2];
    bool lacks_listeners;      /* The kernel did not list the host's sockets. */
    struct podnet_peer *peers; /* Other nodes, sorted by `network` and `rank`. */
    size_t peers_count;
    int tunnel_index;    /* The VXLAN device; 0 until it is needed. */
    int wireguard_index; /* 0 if the kernel lacks WireGuard. */
    uint8_t private_key[PODNET_KEY_BYTES], public_key[PODNET_KEY_BYTES];
    bool encrypts, behind_nat;
    bool was_adopted;
    bool synced; /* The nftables table matches `published`. */
    /* Counter values at the last check: packets that pods sent, and packets that left the host. */
    uint64_t tried_count, left_count;
    bool blocked; /* Pods sent packets since the last check, but none left the host. */
    bool gateway_dirty, rules_dirty;
    char overlap[PODNET_OVERLAP_BYTES_MAX]; /* The conflicting host route; "" if none. */
    bool overlap_dirty;
    bool unsupported; /* The kernel lacks nf_tables. */
    /* The host's settings before any agent changed them. */
    bool forwarding_was_off, redirects_were_off, liberal_was_off;
    unsigned long old_close_wait_s; /* 0 if unknown. */
    bool bridges_dirty;             /* A bridge may have become an uplink, or stopped being one. */
};

/* Sets `error` from a libnl code. Returns -1. */
int podnet_nl_error(struct error *error, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
uint32_t podnet_ip_of(const struct address *address);
void podnet_address_of(uint32_t ip, struct address *ret_address);
/* Formats an IP in dotted notation. */
void podnet_format(uint32_t ip, char text[static 16]);
static inline uint32_t podnet_gateway_ip(const struct podnet *podnet)
{
    return podnet->network + POOL_GATEWAY;
}

/* ---- floating_addresses.c */
int podnet_remove_floating(struct podnet *podnet, struct error *error);

/* ---- pod_gateway.c */
/* Creates the device unless it exists, brings it up, and sets `gateway_index`. */
int podnet_create_bridge(struct podnet *podnet, struct error *error);
int podnet_create_gateway(struct podnet *podnet, struct error *error);

/* ---- rtnetlink.c: each function sends one message and succeeds if the object already exists. */
int podnet_open_socket(int protocol, struct nl_sock **ret_socket, struct error *error);
struct nl_addr *podnet_nl_addr(uint32_t ip, int prefix_bits);
/* Derives a locally administered MAC address from the IP, so that cached entries stay valid when
 * the IP is reused. */
void podnet_mac_of(uint32_t ip, uint8_t mac[static PODNET_MAC_BYTES]);
struct rtnl_link;
void podnet_set_mac(struct rtnl_link *link, uint32_t ip);
/* Succeeds if the link does not exist. */
int podnet_remove_link(struct nl_sock *socket, const char *name, struct error *error);
int podnet_link_up(struct nl_sock *socket, const char *name, int *ret_index, struct error *error);
void podnet_await_carrier(struct nl_sock *socket, const char *name);
int podnet_add_address(struct nl_sock *socket, int index, uint32_t ip, struct error *error);
int podnet_add_subnet_address(struct nl_sock *socket, int index, uint32_t ip, int prefix_bits,
                              struct error *error);
/* Adds a neighbor entry. It is permanent, because the host limits the number of dynamic entries. */
int podnet_add_neighbor(struct nl_sock *socket, int index, uint32_t ip, struct error *error);
int podnet_add_route(struct nl_sock *socket, const struct podnet_route *route, struct error *error);

/* ---- sysctl.c */
/* Call once rules have loaded nf_conntrack. */
void podnet_configure_conntrack(struct podnet *podnet);
/* Writes /proc/sys/net/FAMILY/conf/INTERFACE/NAME in the calling thread's namespace. */
int podnet_sysctl(const char *family, const char *interface, const char *name, const char *value,
                  struct error *error);
/* Enables forwarding and saves the previous settings for later agents to restore. */
int podnet_enable_forwarding(struct podnet *podnet, struct error *error);
/* Restores the forwarding and conntrack settings that the host had before the first agent started.
 */
int podnet_restore_settings(const struct podnet *podnet, struct error *error);
/* Reads the host's original forwarding settings if a previous agent saved them, or else saves the
 * current ones. */
int podnet_note_settings(struct podnet *podnet, struct error *error);
/* Brings up the WireGuard device, and undoes the kernel's change to the host's sysctls. */
int podnet_wireguard_up(struct podnet *podnet, const char *name, struct error *error);
/* Applies the restrictive sysctls for a pod's host-side interface. */
int podnet_restrict_link(const char *link, struct error *error);

/* ---- forwarding_rules.c */
/* One bridge per VLAN at most. Any further ones would count as internal. */
#define PODNET_UPLINKS_MAX 4096
/* The bridges of other programs. */
struct podnet_bridges {
    int uplinks[PODNET_UPLINKS_MAX]; /* Indexes of those that other hosts can send to. */
    size_t uplinks_count;
    bool has_internal; /* One has only containers or virtual machines, like docker0. */
};
int podnet_read_bridges(const struct podnet *podnet, struct podnet_bridges *ret_bridges,
                        struct error *error);
/* Writes the table if `forwarding_was_off`, and otherwise removes it. */
int podnet_restrict_forwarding(struct podnet *podnet, struct error *error);
int podnet_remove_forwarding_rules(struct podnet *podnet, struct error *error);
bool podnet_is_forwarding_table(const struct podnet *podnet, const char *table);

/* ---- pod_interfaces.c */
/* Creates a veth pair into the namespace, replacing any of that name, and configures both ends. */
int podnet_wire(struct podnet *podnet, int netns_fd, const struct podnet_attached *pod,
                struct error *error);
/* Configures, brings up and routes the host end of a pod's veth. Idempotent. */
int podnet_connect_link(struct podnet *podnet, const struct podnet_attached *pod,
                        struct error *error);

/* ---- probe_endpoints.c */
/* Attaches an endpoint again, at its address in the current subnet. */
int podnet_wire_endpoint(struct podnet *podnet, enum path_kind kind, struct error *error);
int podnet_remove_endpoints(struct podnet *podnet, struct error *error);

/* ---- conntrack.c */
/* Deletes the UDP conntrack entries of a host port, so that clients reach its new target. */
void podnet_forget_flows(struct podnet *podnet, uint16_t port);

/* Deletes the UDP conntrack entries whose backend has left the frontend, or whose client it no
 * longer accepts. */
void podnet_forget_frontend_flows(struct podnet *podnet, const struct frontend *frontend);
/* Deletes the entries of the flows that these backends have never responded to. Sorts `ips`. */
void podnet_forget_attempts(struct podnet *podnet, uint32_t *ips, size_t count);

/* Deletes the entries of connections that were sent elsewhere, without a response, before their
 * destination became a cluster IP. The next retransmission then reaches the Service. */
void podnet_forget_unanswered_flows(struct podnet *podnet);

/* Deletes the entries of UDP flows that began while their destination was not translated, because
 * the host lacked the address or the rules. */
void podnet_forget_missed_flows(struct podnet *podnet);

/* ---- cluster_ip_routes.c */
bool podnet_is_in_service_range(const struct podnet *podnet, uint32_t ip);
bool podnet_has_frontend_at(const struct frontend *frontends, size_t count, uint32_t ip);
/* Returns true if `ip` is in the Service range and has a frontend. O(frontends). */
bool podnet_is_cluster_ip(const struct podnet *podnet, uint32_t ip);
/* Both are idempotent. */
int podnet_add_service_route(struct podnet *podnet, uint32_t ip, struct error *error);
int podnet_remove_service_route(struct podnet *podnet, uint32_t ip, struct error *error);
/* Makes the routes match `frontends`, including those of a previous agent. */
int podnet_write_service_routes(struct podnet *podnet, struct error *error);

/* ---- service_backends.c */
void podnet_free_frontends(struct podnet *podnet);

/* ---- frontend_writer.c */
/* Rewrites the whole table, without interrupting any frontend. */
int podnet_write_frontends(struct podnet *podnet, struct error *error);
int podnet_remove_frontends(struct podnet *podnet, struct error *error);

/* ---- service_rules.c */
struct nft;
void podnet_name_frontends(const struct podnet *podnet, char name[static FRONTENDS_NAME_BYTES]);
bool podnet_is_frontends_table(const struct podnet *podnet, const char *table);
/* Returns true if a node-wide frontend on `port` applies to host address `ip`. */
bool podnet_is_frontend_address(const struct podnet *podnet, uint32_t ip, uint16_t port);
/* `set` has the masqueraded frontends. */
void podnet_put_loopback_rules(const struct podnet *podnet, struct nft *nft, const char *set);
void podnet_redirect_dns(struct nft *nft, const char *chain, uint32_t gateway, uint16_t port);
/* Forwards port 53 of 127.0.0.11 to the gateway. The thread must be in the pod's namespace. */
int podnet_add_docker_resolver(const char *interface, uint32_t gateway, uint32_t ip,
                               struct error *error);
/* The ways to pass packets to the hold queue, in the order in which they are tried. */
enum queue_rule { QUEUE_RULE_NATIVE, QUEUE_RULE_XTABLES, QUEUE_RULE_NONE };
/* Replaces the table with one that has no frontends. */
void podnet_put_services_table(const struct podnet *podnet, struct nft *nft,
                               enum queue_rule queue_rule);
uint32_t podnet_buckets_for(size_t backends_count);
/* Adds or deletes one bucket's map element. */
void podnet_put_bucket(struct nft *nft, const struct frontend *frontend, uint32_t index, bool add);
/* Adds or deletes a frontend's element in the masquerade set. */
void podnet_put_masqueraded(struct nft *nft, const struct frontend *frontend, bool add);
/* Adds or deletes a frontend's element in the set of held ones. */
void podnet_put_held(struct nft *nft, const struct frontend *frontend, bool add);
struct frontend_key podnet_frontend_key(const struct frontend *frontend);

/* ---- affinity_and_source_ranges.c */
#define AFFINITY_GROUPS_COUNT 4
void podnet_put_affinity_maps(struct nft *nft);
/* Adds or deletes the affinity timeout of a frontend. */
void podnet_put_timeout(struct nft *nft, const struct frontend *frontend, bool add);
/* Ends a rule that has loaded a frontend's key into registers 0 to 2. If the frontend has a
 * timeout, the rule assigns the client to a group or renews the assignment. */
void podnet_assign_group(struct nft *nft);
/* Matches the clients in `group`, using registers 4 to 8. */
void podnet_match_group(struct nft *nft, uint32_t group);
void podnet_put_source_sets(struct nft *nft);
/* Adds a rule to the chain "virtual" or "node" that drops the clients that a frontend does not
 * accept. */
void podnet_check_source(const struct podnet *podnet, struct nft *nft, const char *chain);
/* Adds or deletes the elements of a restricted frontend. */
void podnet_put_sources(struct nft *nft, const struct frontend *frontend, bool add);

/* ---- policy_table.c */
/* Makes the next update replace the whole table. */
void podnet_forget_policies(struct podnet *podnet);
bool podnet_is_policy_table(const struct podnet *podnet, const char *table);
int podnet_remove_policies(struct podnet *podnet, struct error *error);
/* Blocks a new pod's traffic until its NetworkPolicies are known. Does nothing if there are no
 * policies. Fails while this agent's table is missing. */
int podnet_isolate_pod(struct podnet *podnet, uint32_t ip, struct error *error);

/* ---- repair.c */
int podnet_open_watch(struct podnet *podnet, struct error *error);
void podnet_close_watch(struct podnet *podnet);
int podnet_sync_all(struct podnet *podnet, struct error *error);
/* Restores whatever is missing from the parts that are marked dirty. */
int podnet_repair(struct podnet *podnet, struct error *error);

/* ---- stale_routes.c */
/* Removes routes that this or a previous agent added. Unless `all` is set, removes only stale
 * routes. */
int podnet_forget_routes(struct podnet *podnet, bool all, struct error *error);

/* ---- route_overlaps.c */
/* Updates `overlap` and returns true if it changed. Reads all host routes. */
bool podnet_find_overlaps(struct podnet *podnet);

/* ---- direct_or_tunnel_choice.c */
bool podnet_shares_wireguard(const struct podnet *podnet, const struct podnet_peer *peer);
bool podnet_must_encrypt(const struct podnet *podnet, const struct podnet_peer *peer);
int podnet_disconnect_peer(struct podnet *podnet, const struct podnet_peer *peer,
                           struct error *error);
int podnet_repair_peers(struct podnet *podnet, struct error *error);

/* ---- vxlan.c */
/* Outer IPv4, UDP and VXLAN headers, and the inner Ethernet header. */
#define VXLAN_HEADERS_BYTES 50
void podnet_name_tunnel(const struct podnet *podnet, char name[static IFNAMSIZ]);
/* `index` is the interface that leads to the peer. */
int podnet_open_tunnel(struct podnet *podnet, const struct podnet_peer *peer, int index,
                       struct error *error);
/* Turns segmentation offload (GSO) on or off, if the device exists. Ignores failures. */
void podnet_set_tunnel_offload(struct podnet *podnet, bool is_enabled);
int podnet_remove_tunnel(struct podnet *podnet, struct error *error);

/* Returns 0 if the interface does not exist. */
unsigned podnet_mtu_of(struct podnet *podnet, int index);

/* ---- wireguard.c */
/* WireGuard's overhead over IPv6, which is larger than over IPv4. */
#define WIREGUARD_HEADERS_BYTES 80
void podnet_name_wireguard(const struct podnet *podnet, char name[static IFNAMSIZ]);
/* Creates or adopts the device. */
int podnet_open_wireguard(struct podnet *podnet, struct error *error);
int podnet_remove_wireguard(struct podnet *podnet, struct error *error);
/* `index` is the interface that leads to the peer, or 0 if that is unknown. */
int podnet_add_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer, int index,
                              struct error *error);
/* Exchanges the packets of the peer's subnet with `relay` alone, until the peer is added again. */
int podnet_relay_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer,
                                const struct podnet_peer *relay, struct error *error);
void podnet_remove_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer);
/* Removes stale peers left by a previous agent. */
int podnet_forget_wireguard_peers(struct podnet *podnet, struct error *error);

/* ---- masquerade_and_dns_redirect.c */
/* Updates the sets after the peer list has changed. */
int podnet_write_peers(struct podnet *podnet, struct error *error);
/* Rewrites the whole table atomically. */
int podnet_write_rules(struct podnet *podnet, struct error *error);
int podnet_remove_rules(struct podnet *podnet, struct error *error);
/* podnet_commit() and podnet_commit_elements() commit and free `nft`. If the commit fails,
 * podnet_commit_elements() rewrites the whole table. */
struct nft;
int podnet_commit(struct podnet *podnet, struct nft *nft, struct error *error);
/* Adds a masquerade expression. Its port range excludes the cluster's own ports, because the
 * `guard` chain would drop replies to them. */
void podnet_masquerade(const struct podnet *podnet, struct nft *nft);
int podnet_commit_elements(struct podnet *podnet, struct nft *nft, struct error *error);

/* ---- host_and_metadata_guard.c */
/* Adds the chains that keep pods away from the ports of nodes. Needs the sets of
 * masquerade_and_dns_redirect.c. */
void podnet_put_guard(const struct podnet *podnet, struct nft *nft);
/* The set of the pods that may reach metadata services. */
bool podnet_allows_metadata(const struct podnet *podnet, const char *namespace_name);
int podnet_write_metadata_clients(struct podnet *podnet, struct error *error);
/* Fills the sets "gossip" and "gateways" with the addresses of the other agents. */
void podnet_put_gossip_peers(const struct podnet *podnet, struct nft *nft);

/* ---- host_listeners.c */
typedef void podnet_listener_visit(void *context, const struct port_owner *listener);
/* Returns false if the list is incomplete. */
bool podnet_each_listener(void *context, podnet_listener_visit *visit);

/* ---- host_ports.c */
/* Finds out which owners use their ports now. Returns true if a frontend has lost its port. */
bool podnet_update_ports(struct podnet *podnet);
/* Like port_table_take(). */
const char *podnet_take_port(struct podnet *podnet, const struct port_owner *wanted);
void podnet_name_owner(struct port_owner *owner, const char *namespace_name);
/* Fails with ERROR_UNAVAILABLE unless the pod can have all of its host ports. */
int podnet_check_ports(struct podnet *podnet, const struct podnet_pod *pod, struct error *error);
/* Publishes a pod's host ports. A port that is still published for another pod of the namespace
 * moves to this one. */
int podnet_publish(struct podnet *podnet, const struct podnet_pod *pod, uint32_t ip,
                   struct error *error);
void podnet_unpublish(struct podnet *podnet, uint32_t ip);
/* Returns true if one of the frontends leads from 127.0.0.1 to the pod. */
bool podnet_is_loopback_backend(const struct frontend *frontends, size_t count, uint32_t ip);
/* Returns true if a host port or a frontend leads from a loopback address to the pod. */
bool podnet_publishes_loopback(const struct podnet *podnet, uint32_t ip);
void podnet_put_ports(const struct podnet *podnet, struct nft *nft);

#endif
