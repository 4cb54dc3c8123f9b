/* Finds open connections, and deletes stale conntrack entries. A flow keeps the NAT of its first
 * packet, so a client that keeps sending would never reach a new pod on that port. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <netinet/in.h>

#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_conntrack_tcp.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/compare.h"
#include "base/memory.h"
#include "network/holding.h"
#include "os/file.h"
#include "src/node/network/podnet_internal.h"

/* CTA_FILTER_ORIG_FLAGS bits that filter a conntrack dump (the kernel's
 * net/netfilter/nf_internals.h, since Linux 5.8). */
#define FILTER_DESTINATION_IP   (1u << 1)
#define FILTER_PROTOCOL         (1u << 3)
#define FILTER_DESTINATION_PORT (1u << 5)

#define DUMP_BYTES_MAX  32768
#define UNANSWERED_MASK ((uint32_t)IPS_SEEN_REPLY | (uint32_t)IPS_DST_NAT)
#define ACTIVE_MASK     ((uint32_t)IPS_ASSURED | (uint32_t)IPS_DST_NAT)

/* A closed connection counts as active for this long, and a silent one for that long. */
#define CLOSED_S_MAX 15
#define SILENT_S_MAX 3600
/* A server that never closes its end must not keep its workload awake. */
#define HALF_CLOSED_S_MAX 60
/* While data is unacknowledged, the kernel lowers the timeout of a connection to this. */
#define UNACKNOWLEDGED_S 300
#define DESTINATIONS_MAX 65536

static struct nl_msg *new_message(int type, int flags)
{
    const struct nfgenmsg general = {.nfgen_family = AF_INET, .version = NFNETLINK_V0};
    struct nl_msg *message =
        nlmsg_alloc_simple(NFNL_SUBSYS_CTNETLINK << 8 | type, NLM_F_REQUEST | flags);
    ASSERT(message != NULL);
    ASSERT(nlmsg_append(message, (void *)(uintptr_t)&general, sizeof(general), NLMSG_ALIGNTO) == 0);
    return message;
}

/* Requests the UDP flows to `port`, or those to `ip` if `port` is 0. */
static int request_flows(struct nl_sock *socket, uint32_t ip, uint16_t port)
{
    struct nl_msg *message = new_message(IPCTNL_MSG_CT_GET, NLM_F_DUMP);
    struct nlattr *tuple = nla_nest_start(message, CTA_TUPLE_ORIG | NLA_F_NESTED);
    if (port == 0) {
        struct nlattr *address = nla_nest_start(message, CTA_TUPLE_IP | NLA_F_NESTED);
        ASSERT(nla_put_u32(message, CTA_IP_V4_DST, htonl(ip)) == 0);
        nla_nest_end(message, address);
    }
    struct nlattr *protocol = nla_nest_start(message, CTA_TUPLE_PROTO | NLA_F_NESTED);
    ASSERT(nla_put_u8(message, CTA_PROTO_NUM, IPPROTO_UDP) == 0 &&
           nla_put_u16(message, CTA_PROTO_DST_PORT, htons(port)) == 0);
    nla_nest_end(message, protocol);
    nla_nest_end(message, tuple);
    struct nlattr *filter = nla_nest_start(message, CTA_FILTER | NLA_F_NESTED);
    ASSERT(nla_put_u32(message, CTA_FILTER_ORIG_FLAGS,
                       FILTER_PROTOCOL |
                           (port != 0 ? FILTER_DESTINATION_PORT : FILTER_DESTINATION_IP)) == 0);
    nla_nest_end(message, filter);
    int code = nl_send_auto(socket, message);
    nlmsg_free(message);
    return code;
}

static struct nlattr *nested_in(struct nlattr *parent, int type)
{
    return parent != NULL ? nla_find(nla_data(parent), nla_len(parent), type) : NULL;
}

static uint32_t address_in(struct nlattr *tuple, int which)
{
    struct nlattr *address = nested_in(nested_in(tuple, CTA_TUPLE_IP), which);
    return address != NULL ? ntohl(nla_get_u32(address)) : 0;
}

static uint16_t port_in(struct nlattr *tuple, int which)
{
    struct nlattr *port = nested_in(nested_in(tuple, CTA_TUPLE_PROTO), which);
    return port != NULL ? ntohs(nla_get_u16(port)) : 0;
}

static bool is_local_address(uint32_t ip)
{
    const struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(ip)};
    fd_auto_t fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return fd >= 0 && bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0;
}

/* ---- Stale flows */

/* A conntrack entry. Without DNAT, the backend is the destination. */
struct flow {
    uint8_t protocol;
    uint32_t from, to;
    uint16_t port;
    struct podnet_backend backend;
    uint32_t status; /* IPS_* */
};

struct flow_query {
    struct podnet *podnet;
    bool (*selects)(const struct flow_query *query, const struct flow *flow);
    const struct frontend *frontend; /* For `is_stale`. */
    const bool *is_udp_port;         /* For `is_missed`, by port: a frontend or pod has it. */
    const uint32_t *ips;             /* For `is_attempt`; sorted. */
    size_t ips_count;
};

static bool is_local_pod(const struct podnet *podnet, uint32_t ip)
{
    return (ip ^ podnet->network) >> (32 - podnet->prefix_bits) == 0;
}

/* Returns true for flows to a pod's host port, including flows that reached the host itself before
 * the port was published. Returns false for flows to external servers. */
static bool is_published(const struct flow_query *query, const struct flow *flow)
{
    return flow->to == flow->backend.ip ? is_local_address(flow->to)
                                        : is_local_pod(query->podnet, flow->backend.ip);
}

/* Returns true if the UDP flow is addressed to the frontend. */
static bool is_for(const struct podnet *podnet, const struct frontend *frontend,
                   const struct flow *flow)
{
    if (frontend->protocol != PODNET_ALL_PORTS &&
        (frontend->protocol != IPPROTO_UDP || frontend->port != flow->port))
        return false;
    /* On a floating address, it only refuses what the other frontends leave. */
    if (frontend->protocol == PODNET_ALL_PORTS && !podnet_is_in_service_range(podnet, frontend->ip))
        return false;
    return frontend->ip != 0 ? flow->to == frontend->ip
                             : podnet_is_frontend_address(podnet, flow->to, flow->port) &&
                                   is_local_address(flow->to);
}

static bool accepts_client(const struct podnet *podnet, const struct frontend *frontend,
                           uint32_t ip)
{
    for (size_t i = 0; i < frontend->sources_count; i++) {
        const struct podnet_source *source = &frontend->sources[i];
        if (source->prefix_bits == 0 ? is_local_pod(podnet, ip)
                                     : (ip ^ source->network) >> (32 - source->prefix_bits) == 0)
            return true;
    }
    return !frontend->restricted || (podnet_is_in_service_range(podnet, frontend->ip) &&
                                     (is_local_pod(podnet, ip) || is_local_address(ip)));
}

/* Returns true if the flow has no backend, its backend was removed or changed its port, or its
 * client is no longer accepted. */
static bool is_stale(const struct flow_query *query, const struct flow *flow)
{
    const struct frontend *frontend = query->frontend;
    if (!is_for(query->podnet, frontend, flow))
        return false;
    if (!accepts_client(query->podnet, frontend, flow->from))
        return true;
    for (uint32_t i = 0; i < frontend->buckets_count; i++)
        if (frontend->buckets[i].ip == flow->backend.ip &&
            (frontend->protocol == PODNET_ALL_PORTS ||
             frontend->buckets[i].port == flow->backend.port))
            return false;
    return true;
}

/* Returns true for a flow to a cluster IP that was neither translated nor answered. */
static bool is_unanswered(const struct flow_query *query, const struct flow *flow)
{
    return (flow->status & UNANSWERED_MASK) == 0 && podnet_is_cluster_ip(query->podnet, flow->to);
}

static bool is_attempt(const struct flow_query *query, const struct flow *flow)
{
    return (flow->status & UNANSWERED_MASK) == IPS_DST_NAT &&
           bsearch(&flow->backend.ip, query->ips, query->ips_count, sizeof(query->ips[0]),
                   compare_u32_items) != NULL;
}

/* Returns true for a UDP flow that was not translated, although a new one would be. */
static bool is_missed(const struct flow_query *query, const struct flow *flow)
{
    const struct podnet *podnet = query->podnet;
    bool has_port = false;
    if (flow->protocol != IPPROTO_UDP || (flow->status & IPS_DST_NAT) != 0)
        return false;
    /* Anyone can send to a node, so the flows to its other ports must cost little. */
    if (!podnet_is_in_service_range(podnet, flow->to) &&
        !(query->is_udp_port[flow->port] && is_local_address(flow->to)))
        return false;
    for (size_t i = 0; i < podnet->frontends_count && !has_port; i++)
        has_port = is_for(podnet, &podnet->frontends[i], flow);
    for (size_t i = 0; i < podnet->published_count && !has_port; i++)
        has_port = podnet->published[i].port.protocol == IPPROTO_UDP &&
                   podnet->published[i].port.host.port == flow->port;
    return has_port;
}

static void forget_flow(void *context, struct nlmsghdr *header)
{
    const struct flow_query *query = context;
    struct nlattr *original = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_TUPLE_ORIG);
    struct nlattr *reply = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_TUPLE_REPLY);
    struct nlattr *status = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_STATUS);
    struct nlattr *protocol = nested_in(nested_in(original, CTA_TUPLE_PROTO), CTA_PROTO_NUM);
    if (status == NULL || protocol == NULL)
        return;
    const struct flow flow = {
        .protocol = nla_get_u8(protocol),
        .from = address_in(original, CTA_IP_V4_SRC),
        .to = address_in(original, CTA_IP_V4_DST),
        .port = port_in(original, CTA_PROTO_DST_PORT),
        .backend = {address_in(reply, CTA_IP_V4_SRC), port_in(reply, CTA_PROTO_SRC_PORT)},
        .status = ntohl(nla_get_u32(status))};
    if (!query->selects(query, &flow))
        return;
    struct nl_msg *message = new_message(IPCTNL_MSG_CT_DELETE, 0);
    ASSERT(nla_put(message, CTA_TUPLE_ORIG | NLA_F_NESTED, nla_len(original), nla_data(original)) ==
           0);
    /* Unlike nl_send_auto(), this requests no acknowledgment. Those would overflow the socket. */
    (void)nl_send(query->podnet->flows_socket, message);
    nlmsg_free(message);
}

/* Processes one part of the dump and returns false at its end. Errors from deleting expired flows
 * are ignored. */
static bool read_flows(struct nl_sock *socket,
                       void (*visit)(void *context, struct nlmsghdr *header), void *context)
{
    alignas(struct nlmsghdr) uint8_t response[DUMP_BYTES_MAX];
    ssize_t size_bytes = recv(nl_socket_get_fd(socket), response, sizeof(response), MSG_DONTWAIT);
    if (size_bytes <= 0)
        return size_bytes < 0 && (errno == EINTR || errno == ENOBUFS);
    int rest_bytes = (int)size_bytes;
    for (struct nlmsghdr *header = (struct nlmsghdr *)(void *)response;
         nlmsg_ok(header, rest_bytes); header = nlmsg_next(header, &rest_bytes))
        if (NFNL_SUBSYS_ID(header->nlmsg_type) == NFNL_SUBSYS_CTNETLINK)
            visit(context, header);
    return true;
}

/* Requests the flows whose status has these `bits` within `mask`. Kernels before 5.15 ignore the
 * filter and send all flows. */
static int request_by_status(struct nl_sock *socket, uint32_t bits, uint32_t mask)
{
    struct nl_msg *message = new_message(IPCTNL_MSG_CT_GET, NLM_F_DUMP);
    ASSERT(nla_put_u32(message, CTA_STATUS, htonl(bits)) == 0 &&
           nla_put_u32(message, CTA_STATUS_MASK, htonl(mask)) == 0);
    int code = nl_send_auto(socket, message);
    nlmsg_free(message);
    return code;
}

/* Deletes the selected flows of the dump that was just requested. */
static void forget(struct flow_query query)
{
    /* No need to poll: each read makes the kernel queue the next part of the dump. */
    while (read_flows(query.podnet->flows_socket, forget_flow, &query)) {
    }
}

void podnet_forget_unanswered_flows(struct podnet *podnet)
{
    if (podnet->flows_socket != NULL &&
        request_by_status(podnet->flows_socket, 0, UNANSWERED_MASK) >= 0)
        forget((struct flow_query){.podnet = podnet, .selects = is_unanswered});
}

void podnet_forget_attempts(struct podnet *podnet, uint32_t *ips, size_t count)
{
    if (count == 0 || podnet->flows_socket == NULL ||
        request_by_status(podnet->flows_socket, IPS_DST_NAT, UNANSWERED_MASK) < 0)
        return;
    qsort(ips, count, sizeof(ips[0]), compare_u32_items);
    forget((struct flow_query){
        .podnet = podnet, .selects = is_attempt, .ips = ips, .ips_count = count});
}

void podnet_forget_missed_flows(struct podnet *podnet)
{
    if (podnet->flows_socket == NULL || request_by_status(podnet->flows_socket, 0, IPS_DST_NAT) < 0)
        return;
    bool *is_udp_port = MEM_NEW_ARRAY(bool, UINT16_MAX + 1);
    for (size_t i = 0; i < podnet->frontends_count; i++)
        is_udp_port[podnet->frontends[i].port] |= podnet->frontends[i].protocol == IPPROTO_UDP;
    for (size_t i = 0; i < podnet->published_count; i++)
        is_udp_port[podnet->published[i].port.host.port] |=
            podnet->published[i].port.protocol == IPPROTO_UDP;
    forget((struct flow_query){.podnet = podnet, .selects = is_missed, .is_udp_port = is_udp_port});
    mem_free(is_udp_port);
}

void podnet_forget_flows(struct podnet *podnet, uint16_t port)
{
    if (podnet->flows_socket != NULL && request_flows(podnet->flows_socket, 0, port) >= 0)
        forget((struct flow_query){.podnet = podnet, .selects = is_published});
}

void podnet_forget_frontend_flows(struct podnet *podnet, const struct frontend *frontend)
{
    if (podnet->flows_socket != NULL &&
        request_flows(podnet->flows_socket, frontend->ip, frontend->port) >= 0)
        forget((struct flow_query){.podnet = podnet, .selects = is_stale, .frontend = frontend});
}

/* ---- Active connections */

struct active_flows {
    /* Each packet resets the timeout of its connection to one of these, which reveals its age. */
    uint64_t established_s, time_wait_s, close_wait_s;
    destination_filter *is_wanted;
    void *context;
    struct active_destination *items; /* Sorted. */
    size_t count, capacity;
};

static int read_timeout(const char *path, uint64_t *ret_s, struct error *error)
{
    char text[32];
    if (file_read_string(AT_FDCWD, path, text, sizeof(text)) <= 0)
        return error_set(error, ERROR_UNSUPPORTED, "cannot read %s", path);
    *ret_s = strtoull(text, NULL, 10);
    return 0;
}

static bool is_active_flow(const struct active_flows *flows, struct nlmsghdr *header)
{
    struct nlattr *status = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_STATUS);
    struct nlattr *timeout = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_TIMEOUT);
    struct nlattr *protocol = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_PROTOINFO);
    struct nlattr *state =
        nested_in(nested_in(protocol, CTA_PROTOINFO_TCP), CTA_PROTOINFO_TCP_STATE);
    if (status == NULL || timeout == NULL || state == NULL ||
        (ntohl(nla_get_u32(status)) & ACTIVE_MASK) != ACTIVE_MASK)
        return false;
    const uint64_t left_s = ntohl(nla_get_u32(timeout));
    if (nla_get_u8(state) == TCP_CONNTRACK_ESTABLISHED)
        return left_s <= UNACKNOWLEDGED_S || left_s + SILENT_S_MAX >= flows->established_s;
    if (nla_get_u8(state) == TCP_CONNTRACK_CLOSE_WAIT)
        return left_s + HALF_CLOSED_S_MAX >= flows->close_wait_s;
    /* Both ends have closed. If the pod is gone, the client repeats its FIN for over a minute. */
    if (nla_get_u8(state) == TCP_CONNTRACK_LAST_ACK)
        return false;
    return nla_get_u8(state) != TCP_CONNTRACK_TIME_WAIT ||
           left_s + CLOSED_S_MAX >= flows->time_wait_s;
}

static uint64_t destination_key(struct active_destination destination)
{
    return (uint64_t)destination.port << 32 | destination.ip;
}

static void note_active_flow(void *context, struct nlmsghdr *header)
{
    struct active_flows *flows = context;
    struct nlattr *original = nlmsg_find_attr(header, sizeof(struct nfgenmsg), CTA_TUPLE_ORIG);
    const struct active_destination to = {address_in(original, CTA_IP_V4_DST),
                                          port_in(original, CTA_PROTO_DST_PORT)};
    size_t at;
    BISECT(at, flows->count, destination_key(flows->items[at]) < destination_key(to));
    if ((at < flows->count && destination_key(flows->items[at]) == destination_key(to)) ||
        flows->count == DESTINATIONS_MAX || !flows->is_wanted(flows->context, to) ||
        !is_active_flow(flows, header))
        return;
    MEM_GROW(flows->items, flows->count, flows->capacity);
    memmove(&flows->items[at + 1], &flows->items[at], (flows->count++ - at) * sizeof(to));
    flows->items[at] = to;
}

int podnet_active_destinations(destination_filter *is_wanted, void *context,
                               struct active_destination **ret_items, size_t *ret_count,
                               struct error *error)
{
    struct active_flows flows = {.is_wanted = is_wanted, .context = context};
    if (read_timeout("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established",
                     &flows.established_s, error) < 0 ||
        read_timeout("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait",
                     &flows.close_wait_s, error) < 0 ||
        read_timeout("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_time_wait",
                     &flows.time_wait_s, error) < 0)
        return -1;
    /* A socket of its own, so that a long walk does not hold the lock of the pod network. */
    struct nl_sock *socket = nl_socket_alloc();
    ASSERT(socket != NULL);
    int code = nl_connect(socket, NETLINK_NETFILTER);
    if (code == 0)
        code = request_by_status(socket, ACTIVE_MASK, ACTIVE_MASK);
    while (code >= 0 && read_flows(socket, note_active_flow, &flows)) {
    }
    nl_socket_free(socket);
    *ret_items = flows.items;
    *ret_count = flows.count;
    if (flows.count == DESTINATIONS_MAX)
        return error_set(error, ERROR_LIMIT, "connections have too many destinations");
    return code < 0 ? podnet_nl_error(error, code, "connection tracking") : 0;
}
