/* Converts between `struct address` and socket addresses, and creates sockets for them. */
#include "os/sockaddr.h"

#include <errno.h>
#include <string.h>

#include "os/platform.h"

static const uint8_t ipv4_prefix[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

int sockaddr_family(const struct address *address)
{
    return address_is_ipv4(address) ? AF_INET : AF_INET6;
}

socklen_t sockaddr_from(const struct address *address, int family, union sockaddr_any *ret_sockaddr)
{
    memset(ret_sockaddr, 0, sizeof(*ret_sockaddr));
    if (family == AF_INET6) {
        ret_sockaddr->in6.sin6_family = AF_INET6;
        ret_sockaddr->in6.sin6_port = htons(address->port);
        memcpy(&ret_sockaddr->in6.sin6_addr, address->ip, 16);
        return sizeof(ret_sockaddr->in6);
    }
    if (!address_is_ipv4(address))
        return 0;
    ret_sockaddr->in.sin_family = AF_INET;
    ret_sockaddr->in.sin_port = htons(address->port);
    memcpy(&ret_sockaddr->in.sin_addr, address->ip + 12, 4);
    return sizeof(ret_sockaddr->in);
}

struct address sockaddr_to_address(const struct sockaddr *sockaddr)
{
    struct address address = {.port = 0};
    union sockaddr_any any;
    if (sockaddr->sa_family == AF_INET) {
        memcpy(&any.in, sockaddr, sizeof(any.in));
        memcpy(address.ip, ipv4_prefix, sizeof(ipv4_prefix));
        memcpy(address.ip + 12, &any.in.sin_addr, 4);
        address.port = ntohs(any.in.sin_port);
    } else if (sockaddr->sa_family == AF_INET6) {
        memcpy(&any.in6, sockaddr, sizeof(any.in6));
        memcpy(address.ip, &any.in6.sin6_addr, 16);
        address.port = ntohs(any.in6.sin6_port);
    }
    return address;
}

int sockaddr_socket(const struct address *address, int type, union sockaddr_any *ret_sockaddr)
{
    static const int off = 0;
    (void)sockaddr_from(address, sockaddr_family(address), ret_sockaddr);
    int fd = socket_open(ret_sockaddr->sa.sa_family, type);
    if (address_is_set(address))
        return fd;
    if (fd >= 0) /* Override net.ipv6.bindv6only. */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (fd >= 0 || errno != EAFNOSUPPORT)
        return fd;
    ret_sockaddr->in =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(address->port)};
    return socket_open(AF_INET, type);
}
