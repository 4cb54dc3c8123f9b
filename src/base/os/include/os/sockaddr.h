/* Converts between `struct address` and socket addresses, and creates sockets for them. */
#ifndef SHOAL_OS_SOCKADDR_H
#define SHOAL_OS_SOCKADDR_H

#include <netinet/in.h>
#include <sys/socket.h>

#include "base/address.h"

union sockaddr_any {
    struct sockaddr sa;
    struct sockaddr_in in;
    struct sockaddr_in6 in6;
    struct sockaddr_storage storage;
};

/* Converts an address for a socket of `family`, mapping IPv4 for AF_INET6 (RFC 4291 2.5.5.2).
 * Returns its size, or 0 if that family cannot reach the address. */
socklen_t sockaddr_from(const struct address *address, int family,
                        union sockaddr_any *ret_sockaddr);
/* Returns the native family of the address. */
int sockaddr_family(const struct address *address);
/* Returns all zeros if the family is neither IPv4 nor IPv6. */
struct address sockaddr_to_address(const struct sockaddr *sockaddr);

/* Creates a close-on-exec socket of `type`, and stores the address in the form that binds or
 * connects it. Pass sizeof(*ret_sockaddr) as its size. "::" means all addresses: the socket is
 * dual-stack, or IPv4 if the kernel lacks IPv6 (ipv6.disable=1). Returns -1 and sets errno on
 * failure. */
int sockaddr_socket(const struct address *address, int type, union sockaddr_any *ret_sockaddr);

#endif
