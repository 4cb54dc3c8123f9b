/* What the files of this module share. The functions expect the lock to be held, if it matters. */
#ifndef SHOAL_PODNET_INTERNAL_H
#define SHOAL_PODNET_INTERNAL_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include <net/if.h>
#include <netlink/netlink.h>

#include "podnet/podnet.h"
#include "pool.h"

#define PODNET_ROUTE_TABLE 254 /* main */
/* Our mark on routes (rtm_protocol; no other program's in rt_protos). */
#define PODNET_ROUTE_ORIGIN 83
/* The metric of our routes. The kernel replaces only a route of the same metric, and prefers the
 * lower one. This is above what others use, so the machine's own route to a subnet stays in use. */
#define PODNET_ROUTE_METRIC 830000
/* The host's end of a pod's interface is named by this and 13 hex digits of a hash of the pod's id.
 * Rules match the beginning. */
#define PODNET_LINK_PREFIX "sh"
/* At the gateway's address this port belongs to the name server of the pods, never to a frontend.
 */
#define PODNET_DNS_PORT 53

struct podnet_attached {
    uint32_t ip; /* host order */
    char link[IFNAMSIZ];
    bool doubted; /* to be looked at by podnet_repair */
};

struct podnet_peer {
    uint32_t machine; /* host order, as `network` */
    uint16_t gossip_port;
    uint32_t network;
    uint8_t prefix_bits; /* 0: no pods there, or its subnet is another node's */
    bool may_tunnel, encrypts;
    uint8_t key[PODNET_KEY_BYTES]; /* of WireGuard; all zero: none */
    size_t rank;                   /* of two that overlap, the smaller one counts */
    enum podnet_way way;
    bool doubted; /* its route has to be made (again) */
};

struct podnet_published {
    struct podnet_port port;
    uint32_t ip; /* of the pod, host order */
};

/* One address and port of podnet_set_frontends. Connections are spread over the buckets evenly. */
struct frontend {
    uint8_t owner[16];
    uint32_t ip;
    uint8_t protocol;
    uint16_t port;
    bool inside_only, sticky, masqueraded;
    uint32_t buckets_count;
    struct podnet_backend *buckets;
};
#define FRONTENDS_NAME_BYTES (IFNAMSIZ + 16)

/*
 * Invariant: `gateway_index` is the index of the gateway's device in the namespace of `socket`. An
 * address is taken in `pool` exactly while a pod with it is in `attached`, and every item of
 * `published` belongs to one of those.
 */
struct podnet {
    pthread_mutex_t lock;
    struct nl_sock *socket;       /* in the node's namespace */
    struct nl_sock *rules_socket; /* NULL: the kernel has no netfilter */
    struct nl_sock *flows_socket; /* NULL as well */
    int watch_fd;                 /* epoll: readable when one of the next two has news */
    struct nl_sock *network_news, *rules_news;
    char name[IFNAMSIZ];
    int gateway_index;
    uint32_t network; /* host order */
    uint8_t prefix_bits;
    uint32_t mtu;
    uint16_t agents_port;
    uint32_t virtual_network;
    uint8_t virtual_bits;       /* 0: none */
    struct frontend *frontends; /* by owner */
    size_t frontends_count, frontends_capacity;
    bool frontends_settled; /* their table holds what `frontends` says */
    bool frontends_doubted;
    bool fenced;      /* there is a table of fences, perhaps of an earlier agent */
    bool fences_lost; /* somebody has changed it, or it names other machines than there are */
    struct pool pool;
    struct podnet_attached *attached;
    size_t attached_count, attached_capacity;
    struct podnet_published *published;
    size_t published_count, published_capacity;
    struct podnet_peer *peers; /* other machines, by `network` and `rank` */
    size_t peers_count;
    int tunnel_index;    /* of the VXLAN device; 0: it was not needed yet */
    int wireguard_index; /* 0: the kernel has no WireGuard */
    uint8_t private_key[PODNET_KEY_BYTES], public_key[PODNET_KEY_BYTES];
    bool encrypts;
    bool settled;                     /* the table holds what `published` says */
    uint64_t tried_count, left_count; /* at the last look */
    bool blocked;                     /* packets tried to leave since, and none did */
    bool gateway_doubted, rules_doubted;
    char overlap[PODNET_OVERLAP_BYTES_MAX]; /* with a route of the machine; "": there is none */
    bool overlap_doubted;
    bool unsupported;                            /* the kernel has no nf_tables */
    bool forwarding_was_off, redirects_were_off; /* before there was an agent */
};

/* Fills `error` for a libnl code. Returns -1. */
int podnet_nl_error(struct error *error, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
uint32_t podnet_ip_of(const struct address *address);
void podnet_address_of(uint32_t ip, struct address *ret_address);
/* "10.1.2.3" */
void podnet_format(uint32_t ip, char text[static 16]);
static inline uint32_t podnet_gateway_ip(const struct podnet *podnet)
{
    return podnet->network + POOL_GATEWAY;
}

/* ---- gateway.c */
int podnet_make_gateway(struct podnet *podnet, struct error *error);

/* ---- link.c: one message each; what is there already is no error */
#define PODNET_MAC_BYTES 6
struct nl_addr *podnet_nl_addr(uint32_t ip, int prefix_bits);
/* Locally administered, and always the same for an address: whoever has talked with the one that
 * had it before still sends to the right place. */
void podnet_mac_of(uint32_t ip, uint8_t mac[static PODNET_MAC_BYTES]);
int podnet_link_up(struct nl_sock *socket, const char *name, int *ret_index, struct error *error);
void podnet_await_carrier(struct nl_sock *socket, const char *name);
int podnet_add_address(struct nl_sock *socket, int index, uint32_t ip, struct error *error);
/* So that it need not be asked for: found ones are limited in number for the whole machine. */
int podnet_add_neighbour(struct nl_sock *socket, int index, uint32_t ip, struct error *error);
struct podnet_route {
    uint32_t network;
    uint8_t prefix_bits;
    int index;       /* 0: packets are refused with "unreachable" */
    uint32_t via;    /* 0: it is on the link */
    bool on_link;    /* `via` is reached by the interface, whatever its addresses say */
    uint32_t source; /* 0: the kernel chooses */
    uint8_t origin;  /* 0: the kernel's default, and no PODNET_ROUTE_METRIC */
};
int podnet_add_route(struct nl_sock *socket, const struct podnet_route *route, struct error *error);

/* ---- sysctl.c */
/* /proc/sys/net/FAMILY/conf/INTERFACE/NAME, in the namespace of the calling thread. */
int podnet_sysctl(const char *family, const char *interface, const char *name, const char *value,
                  struct error *error);
/* Remembers what it changes, also for later agents. */
int podnet_enable_forwarding(struct podnet *podnet, struct error *error);
/* As it was before the first agent. */
int podnet_restore_forwarding(const struct podnet *podnet, struct error *error);
/* What the node does with packets from a pod's interface. */
int podnet_restrict_link(const char *link, struct error *error);

/* ---- attach.c */
/* The host's end of a pod's interface: settings, up, route. Also makes again what is missing. */
int podnet_connect_link(struct podnet *podnet, const struct podnet_attached *pod,
                        struct error *error);

/* ---- conntrack.c */
/* UDP clients of this port of the machine begin anew: their next packet finds where it leads now.
 */
void podnet_forget_flows(struct podnet *podnet, uint16_t port);

/* Of a frontend: those whose backend is no longer one of its own. */
void podnet_forget_frontend_flows(struct podnet *podnet, const struct frontend *frontend);

/* ---- frontends.c */
void podnet_free_frontends(struct podnet *podnet);

/* ---- frontends_table.c */
struct nft;
void podnet_name_frontends(const struct podnet *podnet, char name[static FRONTENDS_NAME_BYTES]);
bool podnet_is_frontends_table(const struct podnet *podnet, const char *table);
/* Returns true if a frontend of the machine with this port counts at the machine's address `ip`. */
bool podnet_is_frontend_address(const struct podnet *podnet, uint32_t ip, uint16_t port);
/* Makes the whole table anew, at once. */
int podnet_write_frontends(struct podnet *podnet, struct error *error);
int podnet_remove_frontends(struct podnet *podnet, struct error *error);
/* Empties `nft`. */
int podnet_commit_frontends(struct podnet *podnet, struct nft *nft, struct error *error);
uint32_t podnet_buckets_for(size_t backends_count);
/* Adds an element, or deletes it. */
void podnet_put_bucket(struct nft *nft, const struct frontend *frontend, uint32_t index, bool add);
/* The same for one that is masqueraded. */
void podnet_put_masqueraded(struct nft *nft, const struct frontend *frontend, bool add);

/* ---- fences.c */
bool podnet_is_fences_table(const struct podnet *podnet, const char *table);
int podnet_remove_fences(struct podnet *podnet, struct error *error);
/* Nobody knows yet what may reach the new pod. Does nothing without fences. */
void podnet_keep_apart(struct podnet *podnet, uint32_t ip);

/* ---- watch.c */
int podnet_open_watch(struct podnet *podnet, struct error *error);
void podnet_close_watch(struct podnet *podnet);
int podnet_settle_all(struct podnet *podnet, struct error *error);
/* Makes again what is missing of all that is doubted. */
int podnet_repair(struct podnet *podnet, struct error *error);

/* ---- routes.c */
/* Removes the routes that this agent or an earlier one has made: all, or those that nobody wants.
 */
int podnet_forget_routes(struct podnet *podnet, bool all, struct error *error);

/* ---- overlaps.c */
/* Brings `overlap` up to date. Returns true if it has changed. Reads all routes of the machine. */
bool podnet_find_overlaps(struct podnet *podnet);

/* ---- nodes.c */
int podnet_repair_peers(struct podnet *podnet, struct error *error);

/* ---- tunnel.c */
void podnet_name_tunnel(const struct podnet *podnet, char name[static IFNAMSIZ]);
/* `index`: of the interface that leads to the peer's machine. */
int podnet_open_tunnel(struct podnet *podnet, const struct podnet_peer *peer, int index,
                       struct error *error);
int podnet_remove_tunnel(struct podnet *podnet, struct error *error);

/* 0: there is no such interface. */
unsigned podnet_mtu_of(struct podnet *podnet, int index);

/* ---- wireguard.c */
void podnet_name_wireguard(const struct podnet *podnet, char name[static IFNAMSIZ]);
/* Makes or adopts the device. */
int podnet_open_wireguard(struct podnet *podnet, struct error *error);
int podnet_remove_wireguard(struct podnet *podnet, struct error *error);
/* `index`: of the interface that leads to the peer's machine. */
int podnet_add_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer, int index,
                              struct error *error);
void podnet_remove_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer);
/* Those that an earlier agent had and that are none now. */
int podnet_forget_wireguard_peers(struct podnet *podnet, struct error *error);

/* ---- rules.c */
/* The peers are others. */
int podnet_write_peers(struct podnet *podnet, struct error *error);
/* Makes the whole table anew, at once. */
int podnet_write_rules(struct podnet *podnet, struct error *error);
int podnet_remove_rules(struct podnet *podnet, struct error *error);
/* Both empty `nft`. The second is for changes of elements, and repairs the table if need be. */
struct nft;
int podnet_commit(struct podnet *podnet, struct nft *nft, struct error *error);
/* In a rule: the source becomes this machine's, with a port that is no door of the cluster's own,
 * to which `guard` would drop the answers. */
void podnet_masquerade(const struct podnet *podnet, struct nft *nft);
int podnet_commit_elements(struct podnet *podnet, struct nft *nft, struct error *error);

/* ---- guard.c */
/* Adds the chains that keep pods away from the ports of nodes. Needs the sets of rules.c. */
void podnet_put_guard(const struct podnet *podnet, struct nft *nft);
/* Fills the set "gossip" with the addresses and ports of the other agents. */
void podnet_put_gossip_peers(const struct podnet *podnet, struct nft *nft);

/* ---- ports.c */
/* Both: ERROR_UNAVAILABLE: a program of the machine listens there. */
int podnet_check_port(const struct podnet_port *port, struct error *error);
int podnet_check_ports(const struct podnet_pod *pod, struct error *error);
/* Returns true if a program listens at an address where a frontend of the machine would take the
 * port. */
bool podnet_is_port_held(const struct podnet *podnet, uint8_t protocol, uint16_t port);
/* Adds the ports of a pod. A port that another pod still has goes to the new one. */
int podnet_publish(struct podnet *podnet, const struct podnet_pod *pod, uint32_t ip,
                   struct error *error);
void podnet_unpublish(struct podnet *podnet, uint32_t ip);
/* The machine reaches one of the pod's ports at an address such as 127.0.0.1. */
bool podnet_publishes_loopback(const struct podnet *podnet, uint32_t ip);
void podnet_put_ports(const struct podnet *podnet, struct nft *nft);

#endif
