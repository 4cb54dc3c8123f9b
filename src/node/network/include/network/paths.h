/* The part of the pod network (podnet.h) that lets a node test its paths to other nodes.
 *
 * A probe endpoint is a network namespace without processes that is attached exactly like a pod.
 * The endpoints disappear with the agent. */
#ifndef SHOAL_NETWORK_PATHS_H
#define SHOAL_NETWORK_PATHS_H

#include "network/path_finder.h"
#include "network/podnet.h"

/* Creates the probe endpoints unless they exist, and returns the descriptors of their namespaces,
 * which `podnet` owns. Takes milliseconds. */
int podnet_add_endpoints(struct podnet *podnet, int ret_netns_fds[static PATH_KINDS],
                         struct error *error);
/* Returns a nonblocking IPv4 socket of `type` in a network namespace, or -1 with errno set. Its
 * datagrams are never fragmented, whatever ICMP errors have said. Takes no lock. */
int podnet_socket_in(int netns_fd, int type);

struct podnet_paths {
    /* `generation` is 0. For a new peer, `choice` is what a previous agent left in the kernel. */
    struct path_peer peer;
    enum podnet_path tunnel; /* What PATH_TUNNEL uses. */
    bool has_route;          /* The peer is another host, and this one has a route to it. */
    bool is_public;          /* As in `struct podnet_node`. */
    bool is_relayed;         /* `tunnel` is then the pods' path to the relay, for both kinds. */
};
/* Returns what the pods use to reach the peer. */
enum podnet_path podnet_chosen_path(const struct podnet_paths *paths);
/* Lists the peers that have a pod subnet, sorted by it. Free the result with mem_free(). */
struct podnet_paths *podnet_list_paths(struct podnet *podnet, size_t *ret_count);
/* Applies the `choice` of each of `peers`, which are sorted by `network`. Ignores unknown peers. */
int podnet_choose_paths(struct podnet *podnet, const struct path_peer *peers, size_t count,
                        struct error *error);

#endif
