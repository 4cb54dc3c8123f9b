#include "runtime/listening.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <strings.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>

#include "src/node/runtime/common/socket_dump.h"
#include "src/node/runtime/runtime_internal.h"

#define DESCRIBED_PORTS_MAX 3 /* The text must fit in a container's status message. */

static bool may_redirect(const struct runtime_container *container)
{
    for (size_t i = 0; i < container->caps_add_count; i++)
        if (strcasestr(container->caps_add[i], "NET_ADMIN") != NULL ||
            strcasecmp(container->caps_add[i], "ALL") == 0)
            return true;
    return container->privileged;
}

static bool is_bound_to_loopback(const struct inet_diag_msg *diag)
{
    struct in6_addr ip;
    memcpy(&ip, diag->id.idiag_src, sizeof(ip));
    if (diag->idiag_family == AF_INET)
        return ip.s6_addr[0] == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&ip) ||
           (IN6_IS_ADDR_V4MAPPED(&ip) && ip.s6_addr[12] == IN_LOOPBACKNET);
}

static void note_listener(void *context, struct nlmsghdr *header)
{
    struct listening_ports *ports = context;
    const struct inet_diag_msg *diag = NLMSG_DATA(header);
    const uint16_t port = ntohs(diag->id.idiag_sport);
    uint8_t *bits = is_bound_to_loopback(diag) ? ports->loopback : ports->exposed;
    bits[port / 8] |= (uint8_t)(1u << port % 8);
}

bool listening_ports_read(struct runtime *runtime, const char *pod_id,
                          struct listening_ports *ret_ports)
{
    const struct managed_pod *pod = runtime_find(runtime, pod_id);
    if (pod == NULL || pod->stage != POD_UP)
        return false;
    for (size_t i = 0; i < pod->spec.containers_count; i++)
        if (may_redirect(&pod->spec.containers[i]))
            return false;
    *ret_ports = (struct listening_ports){.is_host_network = pod->spec.host_network};
    return socket_dump(pod->pause_pid, pod_id, 1u << TCP_LISTEN, note_listener, ret_ports,
                       &ERROR_INIT) == 0;
}

bool listening_ports_has(const struct listening_ports *ports, uint16_t port)
{
    return (ports->exposed[port / 8] >> port % 8 & 1) != 0;
}

void listening_ports_describe(const struct listening_ports *ports, struct buf *text)
{
    size_t count = 0;
    if (ports->is_host_network) /* Most ports belong to other programs. */
        return;
    for (unsigned port = 1; port <= UINT16_MAX && count < DESCRIBED_PORTS_MAX; port++)
        if (((ports->exposed[port / 8] | ports->loopback[port / 8]) >> port % 8 & 1) != 0)
            buf_printf(text, "%s%u%s", count++ == 0 ? " (open: " : ", ", port,
                       listening_ports_has(ports, (uint16_t)port) ? "" : " on localhost only");
    buf_append_text(text, count > 0 ? ")" : "");
}
