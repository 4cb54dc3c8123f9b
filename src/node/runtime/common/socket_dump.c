#include "src/node/runtime/common/socket_dump.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

#include "os/file.h"
#include "src/node/runtime/common/netns.h"

#define DIAG_PART_BYTES 32768

struct dump_visitor {
    socket_dump_visit *visit;
    void *context;
    size_t count;
};

/* Each read makes the kernel queue the next part of the dump, so it never blocks. */
static int dump_sockets(struct dump_visitor *visitor, int fd, uint8_t family, uint32_t states,
                        struct error *error)
{
    alignas(struct nlmsghdr) uint8_t part[DIAG_PART_BYTES];
    const struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {{sizeof(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP, 0, 0},
                 {family, IPPROTO_TCP, 1 << (INET_DIAG_INFO - 1), .idiag_states = states}};
    ssize_t size_bytes = send(fd, &request, sizeof(request), 0);
    while (size_bytes > 0 && (size_bytes = recv(fd, part, sizeof(part), 0)) > 0) {
        size_t rest_bytes = (size_t)size_bytes;
        for (struct nlmsghdr *header = (struct nlmsghdr *)(void *)part;
             NLMSG_OK(header, rest_bytes); header = NLMSG_NEXT(header, rest_bytes)) {
            if (header->nlmsg_type == NLMSG_DONE && *(int *)NLMSG_DATA(header) == 0)
                return 0;
            if (header->nlmsg_type != SOCK_DIAG_BY_FAMILY)
                return error_set(error, ERROR_UNSUPPORTED, "the kernel lacks the module tcp_diag");
            if (++visitor->count > SOCKET_DUMP_COUNT_MAX)
                return error_set(error, ERROR_LIMIT, "the pod has too many sockets");
            visitor->visit(visitor->context, header);
        }
    }
    return error_set_errno(error, errno, "sock_diag");
}

int socket_dump(pid_t pause_pid, const char *pod_id, uint32_t states, socket_dump_visit *visit,
                void *context, struct error *error)
{
    struct dump_visitor visitor = {.visit = visit, .context = context};
    fd_auto_t netns_fd = netns_open(pause_pid, pod_id, error);
    fd_auto_t fd = netns_fd >= 0
                       ? netns_socket(netns_fd, AF_NETLINK, SOCK_DGRAM, NETLINK_SOCK_DIAG, error)
                       : -1;
    if (fd < 0 || dump_sockets(&visitor, fd, AF_INET, states, error) < 0)
        return -1;
    return dump_sockets(&visitor, fd, AF_INET6, states, error);
}
