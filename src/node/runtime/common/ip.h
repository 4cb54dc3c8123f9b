/* Helpers for addresses that have no port. */
#ifndef SHOAL_RUNTIME_COMMON_IP_H
#define SHOAL_RUNTIME_COMMON_IP_H

#include <arpa/inet.h>

#include "base/address.h"

#define IP_TEXT_BYTES_MAX INET6_ADDRSTRLEN

/* Formats the IP, or "" if it is unset. Returns `text`. */
static inline const char *ip_format(const struct address *address,
                                    char text[static IP_TEXT_BYTES_MAX])
{
    bool ipv4 = address_is_ipv4(address);
    text[0] = 0;
    if (address_is_set(address))
        inet_ntop(ipv4 ? AF_INET : AF_INET6, ipv4 ? address->ip + 12 : address->ip, text,
                  IP_TEXT_BYTES_MAX);
    return text;
}

#endif
