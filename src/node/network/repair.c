/* Watches for external changes to the pod network and repairs them. Two netlink sockets receive
 * link, address, route and nf_tables events. An event only schedules a check, because it may be
 * outdated or caused by this module. */
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/filter.h>
#include <linux/netconf.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <netlink/msg.h>
#include <netlink/route/link.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/network/podnet_internal.h"

/* Fits one nf_tables or link message with all its attributes. */
#define MESSAGE_BYTES_MAX 32768
/* Fits the events of a full node's pods starting at once. libnl's default fits those of three. */
#define RECEIVE_BUFFER_BYTES (4 << 20)

/* ---- Subscribing */

static int subscribe(struct nl_sock **ret_socket, int protocol, const int *groups,
                     size_t groups_count, struct error *error)
{
    struct nl_sock *socket = nl_socket_alloc();
    ASSERT(socket != NULL);
    int code = nl_connect(socket, protocol);
    for (size_t i = 0; i < groups_count && code == 0; i++)
        code = nl_socket_add_memberships(socket, groups[i], 0);
    if (code == 0)
        code = nl_socket_set_nonblocking(socket);
    if (code < 0) {
        nl_socket_free(socket);
        return podnet_nl_error(error, code, "cannot watch for network changes");
    }
    /* A failure only makes overflows more likely. */
    (void)setsockopt(nl_socket_get_fd(socket), SOL_SOCKET, SO_RCVBUFFORCE,
                     &(int){RECEIVE_BUFFER_BYTES}, sizeof(int));
    *ret_socket = socket;
    return 0;
}

/* Filters out the events caused by changes through `source`. There is one per set element, and one
 * per renewal of a floating address, so they would overflow the socket and hide external changes.
 */
static int filter_own_events(struct nl_sock *events, const struct nl_sock *source,
                             struct error *error)
{
    uint32_t own = nl_socket_get_local_port(source);
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_pid)),
        /* BPF loads words in network byte order. */
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ntohl(own), 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
        BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
    };
    const struct sock_fprog filter = {.len = ARRAY_LENGTH(code), .filter = code};
    if (setsockopt(nl_socket_get_fd(events), SOL_SOCKET, SO_ATTACH_FILTER, &filter,
                   sizeof(filter)) < 0)
        return error_set_errno(error, errno, "cannot watch for network changes");
    return 0;
}

static int add_to_set(const struct podnet *podnet, struct nl_sock *socket, struct error *error)
{
    struct epoll_event event = {.events = EPOLLIN};
    if (epoll_ctl(podnet->watch_fd, EPOLL_CTL_ADD, nl_socket_get_fd(socket), &event) < 0)
        return error_set_errno(error, errno, "cannot watch for network changes");
    return 0;
}

int podnet_open_watch(struct podnet *podnet, struct error *error)
{
    static const int network[] = {RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR,
                                  RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV4_NETCONF};
    static const int rules[] = {NFNLGRP_NFTABLES};
    podnet->watch_fd = epoll_create1(EPOLL_CLOEXEC);
    if (podnet->watch_fd < 0)
        return error_set_errno(error, errno,
                               "cannot create an epoll instance to watch for network changes");
    if (subscribe(&podnet->network_events, NETLINK_ROUTE, network, ARRAY_LENGTH(network), error) <
            0 ||
        filter_own_events(podnet->network_events, podnet->floating_socket, error) < 0 ||
        add_to_set(podnet, podnet->network_events, error) < 0)
        return -1;
    if (podnet->rules_socket == NULL)
        return 0;
    if (subscribe(&podnet->rules_events, NETLINK_NETFILTER, rules, 1, error) < 0 ||
        filter_own_events(podnet->rules_events, podnet->rules_socket, error) < 0)
        return -1;
    return add_to_set(podnet, podnet->rules_events, error);
}

void podnet_close_watch(struct podnet *podnet)
{
    nl_socket_free(podnet->network_events);
    nl_socket_free(podnet->rules_events);
    fd_close(podnet->watch_fd);
}

int podnet_watch_fd(const struct podnet *podnet)
{
    return podnet->watch_fd;
}

/* ---- Reading events */

/* Iterates over the pods and the probe endpoints. Returns NULL past the last one. */
static struct podnet_attached *attached_at(struct podnet *podnet, size_t index)
{
    if (index < podnet->attached_count)
        return &podnet->attached[index];
    index -= podnet->attached_count;
    return index < podnet->endpoints_count ? &podnet->endpoints[index] : NULL;
}

static void mark_link_dirty(struct podnet *podnet, const char *name)
{
    for (size_t i = 0; attached_at(podnet, i) != NULL; i++)
        attached_at(podnet, i)->dirty |= string_equal(attached_at(podnet, i)->link, name);
}

static void mark_all_dirty(struct podnet *podnet)
{
    podnet->gateway_dirty = podnet->overlap_dirty = true;
    for (size_t i = 0; attached_at(podnet, i) != NULL; i++)
        attached_at(podnet, i)->dirty = true;
}

static void read_link(struct podnet *podnet, struct nlmsghdr *header,
                      struct podnet_changes *ret_changes)
{
    const struct ifinfomsg *link = nlmsg_data(header);
    const struct nlattr *name = nlmsg_find_attr(header, sizeof(*link), IFLA_IFNAME);
    bool gone = header->nlmsg_type == RTM_DELLINK;
    /* A newly created link (ifi_change is all ones) does not count as down. */
    bool down = (link->ifi_flags & IFF_UP) == 0 && link->ifi_change != UINT32_MAX;
    bool enslaved = nlmsg_find_attr(header, sizeof(*link), IFLA_MASTER) != NULL;
    ret_changes->host_touched |= name == NULL || nla_len(name) != IFNAMSIZ ||
                                 !string_has_prefix(nla_data(name), PODNET_LINK_PREFIX);
    podnet->bridges_dirty |= enslaved || link->ifi_family == AF_BRIDGE;
    if (link->ifi_index == podnet->gateway_index && (gone || down))
        mark_all_dirty(podnet);
    /* The kernel sends no events for the routes that disappear with a link. */
    for (size_t i = 0; i < podnet->peers_count && (gone || down); i++)
        podnet->peers[i].dirty |=
            link->ifi_index == podnet->tunnel_index || link->ifi_index == podnet->wireguard_index;
    if (name != NULL && (gone || down || enslaved))
        mark_link_dirty(podnet, nla_data(name));
}

/* Marks a pod's interface for repair, for example after conf.all.disable_ipv6=0 has enabled IPv6 on
 * it again. */
static void mark_pod_dirty(struct podnet *podnet, unsigned index)
{
    char name[IFNAMSIZ];
    if (if_indextoname(index, name) != NULL)
        mark_link_dirty(podnet, name);
}

static void read_address(struct podnet *podnet, struct nlmsghdr *header,
                         struct podnet_changes *ret_changes)
{
    const struct ifaddrmsg *address = nlmsg_data(header);
    ret_changes->host_touched = true;
    if (header->nlmsg_type == RTM_NEWADDR && address->ifa_family == AF_INET6)
        mark_pod_dirty(podnet, address->ifa_index);
    if (podnet->wireguard_index != 0 && (int)address->ifa_index == podnet->wireguard_index)
        return; /* Ignore the WireGuard device, whose only address is the gateway IP. */
    if ((int)address->ifa_index != podnet->gateway_index)
        ret_changes->host_changed |= address->ifa_scope < RT_SCOPE_LINK;
    else if (header->nlmsg_type == RTM_DELADDR && address->ifa_family == AF_INET)
        mark_all_dirty(podnet);
}

static void read_route(struct podnet *podnet, struct nlmsghdr *header,
                       struct podnet_changes *ret_changes)
{
    const struct rtmsg *route = nlmsg_data(header);
    const struct nlattr *to = nlmsg_find_attr(header, sizeof(*route), RTA_DST);
    if (to == NULL || nla_len(to) != 4) {
        ret_changes->host_changed |= route->rtm_dst_len == 0;
        return;
    }
    uint32_t ip = ntohl(nla_get_u32(to));
    const bool is_from_host = route->rtm_protocol != PODNET_ROUTE_ORIGIN;
    podnet->overlap_dirty |= is_from_host;
    ret_changes->host_touched |= is_from_host;
    /* An overlay such as Tailscale adds the routes to the peers some time after its address. */
    ret_changes->host_changed |=
        is_from_host && header->nlmsg_type == RTM_NEWROUTE && route->rtm_type == RTN_UNICAST;
    if (header->nlmsg_type != RTM_DELROUTE || route->rtm_table != PODNET_ROUTE_TABLE)
        return;
    podnet->gateway_dirty |= ip == podnet->network && route->rtm_dst_len != 32;
    podnet->service_routes_dirty = podnet->service_routes_dirty || podnet_is_cluster_ip(podnet, ip);
    for (size_t i = 0; i < podnet->peers_count; i++)
        podnet->peers[i].dirty |= podnet_peer_contains(&podnet->peers[i], ip);
    for (size_t i = 0; attached_at(podnet, i) != NULL; i++)
        attached_at(podnet, i)->dirty |= attached_at(podnet, i)->ip == ip;
}

static void read_setting(struct podnet *podnet, struct nlmsghdr *header)
{
    const struct nlattr *index =
        nlmsg_find_attr(header, sizeof(struct netconfmsg), NETCONFA_IFINDEX);
    const struct nlattr *forwarding =
        nlmsg_find_attr(header, sizeof(struct netconfmsg), NETCONFA_FORWARDING);
    if (index != NULL && forwarding != NULL && nla_get_s32(index) == NETCONFA_IFINDEX_ALL &&
        nla_get_u32(forwarding) == 0)
        podnet->gateway_dirty = true;
}

static bool is_deletion(const struct nlmsghdr *header)
{
    const int type = NFNL_MSG_TYPE(header->nlmsg_type);
    return type == NFT_MSG_DELTABLE || type == NFT_MSG_DELCHAIN || type == NFT_MSG_DELRULE ||
           type == NFT_MSG_DELSET || type == NFT_MSG_DELSETELEM;
}

/* Handles an nf_tables event. Every such message has the table name as its first attribute. */
static void read_rules(struct podnet *podnet, struct nlmsghdr *header)
{
    const struct nlattr *table = nlmsg_find_attr(header, sizeof(struct nfgenmsg), NFTA_TABLE_NAME);
    /* An added rule or element can open the table, and no update would remove it. */
    if (table != NULL && podnet_is_policy_table(podnet, nla_data(table))) {
        podnet->policies_lost = true;
        podnet_forget_policies(podnet);
    }
    if (table == NULL || !is_deletion(header))
        return;
    podnet->rules_dirty |= string_equal(nla_data(table), podnet->name);
    podnet->frontends_dirty |= podnet_is_frontends_table(podnet, nla_data(table));
    podnet->gateway_dirty |= podnet_is_forwarding_table(podnet, nla_data(table));
}

static bool is_new_docker_chain(struct nlmsghdr *header)
{
    if (header->nlmsg_type != (NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_NEWCHAIN))
        return false;
    const struct nlattr *name = nlmsg_find_attr(header, sizeof(struct nfgenmsg), NFTA_CHAIN_NAME);
    return name != NULL && string_has_prefix(nla_data(name), "DOCKER");
}

static void read_message(struct podnet *podnet, struct nlmsghdr *header,
                         struct podnet_changes *ret_changes)
{
    switch (header->nlmsg_type) {
    case RTM_NEWLINK:
    case RTM_DELLINK:
        read_link(podnet, header, ret_changes);
        return;
    case RTM_NEWADDR:
    case RTM_DELADDR:
        read_address(podnet, header, ret_changes);
        return;
    case RTM_NEWROUTE:
    case RTM_DELROUTE:
        read_route(podnet, header, ret_changes);
        return;
    case RTM_NEWNETCONF:
        read_setting(podnet, header);
        return;
    }
    ret_changes->docker_started |= is_new_docker_chain(header);
    if (NFNL_SUBSYS_ID(header->nlmsg_type) == NFNL_SUBSYS_NFTABLES)
        read_rules(podnet, header);
}

/* Returns false if events were lost, because the socket's buffer overflowed. */
static bool read_all(struct podnet *podnet, struct nl_sock *socket,
                     struct podnet_changes *ret_changes)
{
    alignas(struct nlmsghdr) uint8_t buffer[MESSAGE_BYTES_MAX];
    bool is_complete = true;
    while (socket != NULL) {
        ssize_t size_bytes = recv(nl_socket_get_fd(socket), buffer, sizeof(buffer), MSG_DONTWAIT);
        if (size_bytes < 0 && errno == ENOBUFS) {
            is_complete = false;
            continue;
        }
        if (size_bytes <= 0)
            break;
        int rest_bytes = (int)size_bytes;
        for (struct nlmsghdr *header = (struct nlmsghdr *)(void *)buffer;
             nlmsg_ok(header, rest_bytes); header = nlmsg_next(header, &rest_bytes))
            read_message(podnet, header, ret_changes);
    }
    return is_complete;
}

/* ---- Repairing */

/* Reconfigures a pod's interface. A missing link means that the pod is exiting. */
static int repair_pod(struct podnet *podnet, struct podnet_attached *pod, struct error *error)
{
    struct rtnl_link *link;
    pod->dirty = false;
    if (rtnl_link_get_kernel(podnet->socket, 0, pod->link, &link) < 0)
        return 0;
    if (rtnl_link_get_master(link) != 0)
        (void)rtnl_link_release(podnet->socket, link);
    rtnl_link_put(link);
    return podnet_connect_link(podnet, pod, error);
}

/* An endpoint does not exit, so one without a link is attached again. */
static int repair_endpoint(struct podnet *podnet, enum path_kind kind, struct error *error)
{
    struct podnet_attached *endpoint = &podnet->endpoints[kind];
    return if_nametoindex(endpoint->link) != 0 ? repair_pod(podnet, endpoint, error)
                                               : podnet_wire_endpoint(podnet, kind, error);
}

int podnet_repair(struct podnet *podnet, struct error *error)
{
    int result = 0;
    if (podnet->gateway_dirty)
        result = podnet_create_gateway(podnet, error);
    podnet->gateway_dirty = result < 0;
    if (podnet->bridges_dirty && podnet->forwarding_was_off && result == 0)
        result = podnet_restrict_forwarding(podnet, error);
    for (size_t i = 0; i < podnet->attached_count && result == 0; i++)
        if (podnet->attached[i].dirty)
            result = repair_pod(podnet, &podnet->attached[i], error);
    for (size_t i = 0; i < podnet->endpoints_count && result == 0; i++)
        if (podnet->endpoints[i].dirty)
            result = repair_endpoint(podnet, (enum path_kind)i, error);
    const bool rewrites = (podnet->rules_dirty && podnet->synced) ||
                          (podnet->frontends_dirty && podnet->frontends_synced);
    if (podnet->rules_dirty && podnet->synced && result == 0)
        result = podnet_write_rules(podnet, error);
    podnet->rules_dirty &= result < 0;
    if (podnet->frontends_dirty && podnet->frontends_synced && result == 0)
        result = podnet_write_frontends(podnet, error);
    podnet->frontends_dirty &= result < 0;
    if (podnet->service_routes_dirty && podnet->frontends_synced && result == 0)
        result = podnet_write_service_routes(podnet, error);
    if (rewrites)
        podnet_forget_missed_flows(podnet);
    return result == 0 ? podnet_repair_peers(podnet, error) : result;
}

int podnet_reconcile(struct podnet *podnet, struct podnet_changes *ret_changes, struct error *error)
{
    *ret_changes = (struct podnet_changes){.host_changed = false};
    pthread_mutex_lock(&podnet->lock);
    if (!read_all(podnet, podnet->network_events, ret_changes)) {
        mark_all_dirty(podnet);
        ret_changes->host_changed = true;
    }
    if (!read_all(podnet, podnet->rules_events, ret_changes)) {
        podnet->gateway_dirty = podnet->rules_dirty = podnet->frontends_dirty = true;
        podnet->policies_lost |= podnet->has_policies;
        podnet_forget_policies(podnet);
        ret_changes->docker_started = true;
    }
    ret_changes->repaired = podnet->gateway_dirty || podnet->rules_dirty ||
                            podnet->frontends_dirty ||
                            (podnet->service_routes_dirty && podnet->frontends_synced);
    ret_changes->host_touched |= ret_changes->host_changed;
    podnet->bridges_dirty |= ret_changes->host_changed;
    if (ret_changes->host_changed) /* Routes to peers may have changed. */
        for (size_t i = 0; i < podnet->peers_count; i++)
            podnet->peers[i].dirty = true;
    int result = podnet_repair(podnet, error);
    /* While the subnet overlaps a host route, check every time: the kernel sends no event when a
     * route is removed along with its interface. */
    if (result == 0 && (podnet->overlap_dirty || podnet->overlap[0] != '\0'))
        ret_changes->overlap_changed = podnet_find_overlaps(podnet);
    memcpy(ret_changes->overlap, podnet->overlap, sizeof(ret_changes->overlap));
    ret_changes->policies_lost = podnet->policies_lost;
    podnet->policies_lost = false;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

int podnet_sync_all(struct podnet *podnet, struct error *error)
{
    mark_all_dirty(podnet);
    if (podnet_repair(podnet, error) < 0)
        return -1;
    int result = podnet_write_rules(podnet, error);
    podnet->synced = result == 0;
    podnet_forget_missed_flows(podnet);
    podnet->unsupported = result < 0 && error->code == ERROR_UNSUPPORTED;
    return result;
}

int podnet_sync(struct podnet *podnet, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    int result = podnet_forget_routes(podnet, false, error);
    if (result == 0)
        result = podnet_forget_wireguard_peers(podnet, error);
    if (result == 0)
        result = podnet_sync_all(podnet, error);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}
