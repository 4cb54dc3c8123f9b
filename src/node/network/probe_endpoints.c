/* Creates the probe endpoints (network/paths.h). They are not in `attached`, because they take no
 * address from the pool, and NetworkPolicies do not apply to them. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include <netinet/in.h>

#include "base/assert.h"
#include "network/paths.h"
#include "src/node/network/podnet_internal.h"

static int open_thread_netns(void)
{
    return open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
}

/* Aborts if the thread cannot return to its own namespace. Preserves errno. */
static void return_to_netns(int own_fd)
{
    const int errnum = errno;
    ASSERT(setns(own_fd, CLONE_NEWNET) == 0);
    close(own_fd);
    errno = errnum;
}

static int create_netns(struct error *error)
{
    const int own_fd = open_thread_netns();
    const int fd = own_fd >= 0 && unshare(CLONE_NEWNET) == 0 ? open_thread_netns() : -1;
    if (own_fd >= 0)
        return_to_netns(own_fd);
    return fd >= 0 ? fd : error_set_errno(error, errno, "cannot create a network namespace");
}

int podnet_socket_in(int netns_fd, int type)
{
    const int own_fd = open_thread_netns();
    if (own_fd < 0)
        return -1;
    const int fd = setns(netns_fd, CLONE_NEWNET) == 0
                       ? socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0)
                       : -1;
    return_to_netns(own_fd);
    if (fd >= 0 && type == SOCK_DGRAM)
        (void)setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &(int){IP_PMTUDISC_PROBE}, sizeof(int));
    return fd;
}

static void name_endpoint(const struct podnet *podnet, enum path_kind kind,
                          char name[static IFNAMSIZ])
{
    snprintf(name, IFNAMSIZ, PODNET_LINK_PREFIX "%c%.12s", kind == PATH_DIRECT ? 'd' : 't',
             podnet->name);
}

int podnet_wire_endpoint(struct podnet *podnet, enum path_kind kind, struct error *error)
{
    struct podnet_attached *endpoint = &podnet->endpoints[kind];
    *endpoint =
        (struct podnet_attached){.ip = path_probe_ip(podnet->network, podnet->prefix_bits, kind)};
    name_endpoint(podnet, kind, endpoint->link);
    if (podnet_wire(podnet, podnet->endpoint_fds[kind], endpoint, error) == 0)
        return 0;
    endpoint->dirty = true;
    return error_prefix(error, "probe endpoint");
}

int podnet_add_endpoints(struct podnet *podnet, int ret_netns_fds[static PATH_KINDS],
                         struct error *error)
{
    int result = 0;
    pthread_mutex_lock(&podnet->lock);
    while (podnet->endpoints_count < PATH_KINDS && result == 0) {
        const enum path_kind kind = (enum path_kind)podnet->endpoints_count;
        podnet->endpoint_fds[kind] = create_netns(error);
        result = podnet->endpoint_fds[kind] < 0 ? -1 : podnet_wire_endpoint(podnet, kind, error);
        podnet->endpoints_count += podnet->endpoint_fds[kind] >= 0;
    }
    for (size_t i = 0; i < PATH_KINDS && result == 0; i++)
        ret_netns_fds[i] = podnet->endpoint_fds[i];
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

int podnet_remove_endpoints(struct podnet *podnet, struct error *error)
{
    char name[IFNAMSIZ];
    for (enum path_kind kind = 0; kind < PATH_KINDS; kind++) {
        name_endpoint(podnet, kind, name);
        if (podnet_remove_link(podnet->socket, name, error) < 0)
            return -1;
    }
    return 0;
}
