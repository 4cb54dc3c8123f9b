/* Lists the host's sockets that accept IPv4 traffic from anyone. See sock_diag(7). */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <linux/inet_diag.h>
#include <linux/sock_diag.h>
#include <netlink/attr.h>
#include <netlink/msg.h>

#include "os/file.h"
#include "src/node/network/podnet_internal.h"

/* Returns false if the socket has only an IPv6 address. */
static bool read_listener(struct nlmsghdr *header, struct port_owner *listener)
{
    const struct inet_diag_msg *found = nlmsg_data(header);
    if (!nlmsg_valid_hdr(header, sizeof(*found)))
        return false;
    const uint32_t *ip = found->id.idiag_src;
    const struct nlattr *only = nlmsg_find_attr(header, sizeof(*found), INET_DIAG_SKV6ONLY);
    listener->port = ntohs(found->id.idiag_sport);
    listener->ip = ntohl(ip[found->idiag_family == AF_INET ? 0 : 3]);
    return found->idiag_family == AF_INET ||
           ((ip[0] | ip[1]) == 0 && (ip[2] == htonl(0xffff) || (ip[2] | ip[3]) == 0) &&
            (only == NULL || nla_get_u8(only) == 0));
}

static bool dump_listeners(void *context, uint8_t family, uint8_t protocol,
                           podnet_listener_visit *visit)
{
    const struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {{.nlmsg_len = sizeof(request),
                  .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
                 {.sdiag_family = family,
                  .sdiag_protocol = protocol,
                  .idiag_states = 1u << (protocol == IPPROTO_TCP ? TCP_LISTEN : TCP_CLOSE)}};
    struct nlmsghdr buffer[8192 / sizeof(struct nlmsghdr)];
    fd_auto_t fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (fd < 0 || send(fd, &request, sizeof(request), 0) < 0)
        return false;
    for (int size_bytes; (size_bytes = (int)recv(fd, buffer, sizeof(buffer), MSG_DONTWAIT)) > 0;)
        for (struct nlmsghdr *at = buffer; nlmsg_ok(at, size_bytes);
             at = nlmsg_next(at, &size_bytes)) {
            struct port_owner listener = {.kind = PORT_HOST, .protocol = protocol};
            if (at->nlmsg_type != SOCK_DIAG_BY_FAMILY)
                return at->nlmsg_type == NLMSG_DONE && *(const int *)nlmsg_data(at) == 0;
            if (read_listener(at, &listener))
                visit(context, &listener);
        }
    return false;
}

bool podnet_each_listener(void *context, podnet_listener_visit *visit)
{
    return dump_listeners(context, AF_INET, IPPROTO_TCP, visit) &&
           dump_listeners(context, AF_INET6, IPPROTO_TCP, visit) &&
           dump_listeners(context, AF_INET, IPPROTO_UDP, visit) &&
           dump_listeners(context, AF_INET6, IPPROTO_UDP, visit);
}
