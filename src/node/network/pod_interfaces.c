/* Attaches pods to the network with a veth pair each. There is no bridge between pods. The node
 * routes all their traffic, so its rules see every packet regardless of `bridge-nf-call-iptables`,
 * and no pod can answer ARP for another's address. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <netlink/route/link.h>
#include <netlink/route/link/veth.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/network/podnet_internal.h"

#define POD_INTERFACE "eth0"

/* Moves the thread into the pod's namespace. Returns the argument for `leave_pod`, or -1. */
static int enter_pod(int netns_fd, struct error *error)
{
    int own_fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (own_fd >= 0 && setns(netns_fd, CLONE_NEWNET) == 0)
        return own_fd;
    error_set_errno(error, errno, "cannot enter the pod's network namespace");
    fd_close(own_fd);
    return -1;
}

/* Aborts if the thread cannot return to its own namespace. */
static void leave_pod(int own_fd)
{
    ASSERT(setns(own_fd, CLONE_NEWNET) == 0);
    close(own_fd);
}

/* Opens a netlink socket inside the pod's namespace. */
static struct nl_sock *open_inside(int netns_fd, struct error *error)
{
    struct nl_sock *socket = NULL;
    const int own_fd = enter_pod(netns_fd, error);
    if (own_fd < 0)
        return NULL;
    if (podnet_open_socket(NETLINK_ROUTE, &socket, error) < 0)
        error_prefix(error, "in the pod");
    leave_pod(own_fd);
    return socket;
}

static int add_docker_resolver(const struct podnet *podnet, int netns_fd, uint32_t ip,
                               struct error *error)
{
    const int own_fd = enter_pod(netns_fd, error);
    if (own_fd < 0)
        return -1;
    const int result =
        podnet_add_docker_resolver(POD_INTERFACE, podnet_gateway_ip(podnet), ip, error);
    leave_pod(own_fd);
    return result < 0 ? error_prefix(error, "cannot forward 127.0.0.11 to the DNS server") : 0;
}

/* ---- The veth pair */

/* Derives the veth name from the pod ID, so that a leftover from an earlier sandbox can be found. A
 * 52-bit hash suffices for one node. */
static void name_link(const char *pod_id, char name[static IFNAMSIZ])
{
    uint64_t hash = hash64(pod_id, strlen(pod_id), 0);
    snprintf(name, IFNAMSIZ, PODNET_LINK_PREFIX "%013llx", (unsigned long long)(hash >> 12));
}

static void size_link(const struct podnet *podnet, struct rtnl_link *link)
{
    /* By default the kernel creates a queue for each CPU, and then removes all but one. */
    rtnl_link_set_num_tx_queues(link, 1);
    rtnl_link_set_num_rx_queues(link, 1);
    if (podnet->mtu > 0)
        rtnl_link_set_mtu(link, podnet->mtu);
}

static void delete_pair(struct podnet *podnet, const char *name)
{
    struct rtnl_link *link = rtnl_link_alloc();
    ASSERT(link != NULL);
    rtnl_link_set_name(link, name);
    (void)rtnl_link_delete(podnet->socket, link);
    rtnl_link_put(link);
}

static int create_pair(struct podnet *podnet, int netns_fd, const struct podnet_attached *pod,
                       struct error *error)
{
    struct rtnl_link *link = rtnl_link_veth_alloc();
    ASSERT(link != NULL);
    struct rtnl_link *peer = rtnl_link_veth_get_peer(link);
    rtnl_link_set_name(link, pod->link);
    podnet_set_mac(link, podnet_gateway_ip(podnet));
    rtnl_link_set_name(peer, POD_INTERFACE);
    rtnl_link_set_ns_fd(peer, netns_fd);
    podnet_set_mac(peer, pod->ip);
    size_link(podnet, link);
    size_link(podnet, peer);
    int code = rtnl_link_add(podnet->socket, link, NLM_F_CREATE | NLM_F_EXCL);
    if (code == -NLE_EXIST) {
        /* A veth with this name remains from the pod's previous network namespace, which is still
         * being destroyed. Delete it. */
        delete_pair(podnet, pod->link);
        code = rtnl_link_add(podnet->socket, link, NLM_F_CREATE | NLM_F_EXCL);
    }
    rtnl_link_put(peer);
    rtnl_link_put(link);
    return code < 0 ? podnet_nl_error(error, code, "cannot create interface %s", pod->link) : 0;
}

int podnet_connect_link(struct podnet *podnet, const struct podnet_attached *pod,
                        struct error *error)
{
    int index;
    /* Enable route_localnet for replies to ports published on 127.0.0.1. The nftables rules drop
     * packets that the pod itself sends to loopback. */
    const char *route_localnet = podnet_publishes_loopback(podnet, pod->ip) ? "1" : "0";
    if (podnet_restrict_link(pod->link, error) < 0 ||
        podnet_sysctl("ipv4", pod->link, "route_localnet", route_localnet, error) < 0 ||
        podnet_link_up(podnet->socket, pod->link, &index, error) < 0 ||
        podnet_add_neighbor(podnet->socket, index, pod->ip, error) < 0)
        return -1;
    const struct podnet_route route = {.network = pod->ip,
                                       .prefix_bits = 32,
                                       .index = index,
                                       .source = podnet_gateway_ip(podnet),
                                       .origin = PODNET_ROUTE_ORIGIN};
    return podnet_add_route(podnet->socket, &route, error);
}

static int configure_inside(const struct podnet *podnet, struct nl_sock *inside, uint32_t ip,
                            struct error *error)
{
    int index;
    uint32_t gateway = podnet_gateway_ip(podnet);
    if (podnet_link_up(inside, "lo", &index, error) < 0 ||
        podnet_link_up(inside, POD_INTERFACE, &index, error) < 0 ||
        podnet_add_address(inside, index, ip, error) < 0 ||
        podnet_add_neighbor(inside, index, gateway, error) < 0)
        return -1;
    const struct podnet_route to_gateway = {.network = gateway, .prefix_bits = 32, .index = index};
    const struct podnet_route to_all = {.index = index, .via = gateway};
    if (podnet_add_route(inside, &to_gateway, error) < 0)
        return -1;
    return podnet_add_route(inside, &to_all, error);
}

int podnet_wire(struct podnet *podnet, int netns_fd, const struct podnet_attached *pod,
                struct error *error)
{
    struct nl_sock *inside = open_inside(netns_fd, error);
    int result = inside == NULL || create_pair(podnet, netns_fd, pod, error) < 0 ||
                         podnet_connect_link(podnet, pod, error) < 0 ||
                         configure_inside(podnet, inside, pod->ip, error) < 0
                     ? -1
                     : 0;
    if (result == 0)
        podnet_await_carrier(podnet->socket, pod->link);
    nl_socket_free(inside);
    return result;
}

/* ---- Pods */

/* Allocates an address and returns its offset in the subnet, or 0 with `error` set. */
static uint32_t choose(struct podnet *podnet, const struct address *wanted, struct error *error)
{
    static const uint8_t none[sizeof(wanted->ip)] = {0};
    uint32_t offset;
    if (memcmp(wanted->ip, none, sizeof(none)) == 0) {
        offset = pool_take(&podnet->pool);
        if (offset == 0)
            error_set(error, ERROR_LIMIT, "all %u addresses of the pod subnet are in use",
                      podnet->pool.taken_count);
        return offset;
    }
    offset = podnet_ip_of(wanted) - podnet->network;
    if (address_is_ipv4(wanted) && pool_reserve(&podnet->pool, offset))
        return offset;
    error_set(error, ERROR_EXISTS, "the requested pod IP is in use or outside the pod subnet");
    return 0;
}

static struct podnet_attached *remember(struct podnet *podnet, const struct podnet_pod *given,
                                        uint32_t ip)
{
    MEM_GROW(podnet->attached, podnet->attached_count, podnet->attached_capacity);
    struct podnet_attached *pod = &podnet->attached[podnet->attached_count++];
    *pod = (struct podnet_attached){.ip = ip};
    TEXT_COPY(pod->namespace_name, string_or_empty(given->namespace_name));
    name_link(given->id, pod->link);
    return pod;
}

static void forget(struct podnet *podnet, uint32_t ip)
{
    for (size_t i = 0; i < podnet->attached_count; i++)
        if (podnet->attached[i].ip == ip) {
            const bool was_allowed =
                podnet_allows_metadata(podnet, podnet->attached[i].namespace_name);
            podnet_unpublish(podnet, ip);
            podnet->attached[i] = podnet->attached[--podnet->attached_count];
            if (was_allowed) /* The next pod must not inherit that. */
                (void)podnet_write_metadata_clients(podnet, &ERROR_INIT);
            pool_release(&podnet->pool, ip - podnet->network);
            return;
        }
}

static int attach(struct podnet *podnet, int netns_fd, const struct podnet_pod *pod, uint32_t ip,
                  struct error *error)
{
    const struct podnet_attached *attached = remember(podnet, pod, ip);
    if (podnet_isolate_pod(podnet, ip, error) == 0 && podnet_publish(podnet, pod, ip, error) == 0 &&
        (!podnet_allows_metadata(podnet, attached->namespace_name) ||
         podnet_write_metadata_clients(podnet, error) == 0) &&
        podnet_wire(podnet, netns_fd, attached, error) == 0 &&
        (!pod->has_docker_resolver || podnet->unsupported ||
         add_docker_resolver(podnet, netns_fd, ip, error) == 0))
        return 0;
    forget(podnet, ip);
    return -1;
}

int podnet_attach(struct podnet *podnet, int netns_fd, const struct podnet_pod *pod,
                  const struct address *wanted, struct address *ret_address, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    /* Install the rules first, because a connection's first packet determines its NAT. */
    if (!podnet->synced && !podnet->unsupported)
        (void)podnet_sync_all(podnet, error);
    uint32_t offset =
        podnet_check_ports(podnet, pod, error) == 0 ? choose(podnet, wanted, error) : 0;
    int result = offset != 0 ? attach(podnet, netns_fd, pod, podnet->network + offset, error) : -1;
    if (result < 0 && offset != 0 && podnet_create_gateway(podnet, error) == 0 &&
        /* Retry, because the gateway may have been deleted before its netlink event was read. */
        pool_reserve(&podnet->pool, offset))
        result = attach(podnet, netns_fd, pod, podnet->network + offset, error);
    if (result == 0)
        podnet_address_of(podnet->network + offset, ret_address);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

void podnet_adopt(struct podnet *podnet, const struct podnet_pod *pod,
                  const struct address *address)
{
    /* Ignore errors: the nftables table is rewritten after all pods are adopted. */
    struct error ignored = ERROR_INIT;
    pthread_mutex_lock(&podnet->lock);
    uint32_t ip = podnet_ip_of(address);
    if (address_is_ipv4(address) && pool_reserve(&podnet->pool, ip - podnet->network)) {
        (void)remember(podnet, pod, ip);
        (void)podnet_publish(podnet, pod, ip, &ignored);
    }
    pthread_mutex_unlock(&podnet->lock);
}

void podnet_disconnect(struct podnet *podnet, const char *pod_id)
{
    char name[IFNAMSIZ];
    name_link(pod_id, name);
    pthread_mutex_lock(&podnet->lock);
    delete_pair(podnet, name);
    pthread_mutex_unlock(&podnet->lock);
}

void podnet_release(struct podnet *podnet, const struct address *address)
{
    pthread_mutex_lock(&podnet->lock);
    if (address_is_ipv4(address))
        forget(podnet, podnet_ip_of(address));
    pthread_mutex_unlock(&podnet->lock);
}
