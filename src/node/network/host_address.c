/* Finds the IPv4 address of the host, or of one of its interfaces. */
#include "network/host_address.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "os/sockaddr.h"

static bool is_external_interface(const struct ifaddrs *entry)
{
    static const char *const internal[] = {"shoal", "wgshoal", "docker", "virbr", "podman"};
    for (size_t i = 0; i < ARRAY_LENGTH(internal); i++)
        if (string_has_prefix(entry->ifa_name, internal[i]))
            return false;
    /* Docker names the bridge of a network after the first 12 digits of its ID. */
    if (string_has_prefix(entry->ifa_name, "br-") && strlen(entry->ifa_name) == 15)
        return false;
    return (entry->ifa_flags & (IFF_RUNNING | IFF_LOOPBACK)) == IFF_RUNNING;
}

/* Returns true for 169.254.0.0/16 and fe80::/10, which a host has without any configuration. */
static bool is_link_local(const struct address *address)
{
    const uint8_t *ip = address->ip;
    return address_is_ipv4(address) ? ip[12] == 169 && ip[13] == 254
                                    : ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80;
}

int podnet_find_host_address(const char *interface, struct address *ret_address,
                             struct error *error)
{
    struct ifaddrs *all;
    bool has_ipv4 = false, has_ipv6 = false;
    if (interface != NULL && if_nametoindex(interface) == 0)
        return error_set(error, ERROR_NOT_FOUND,
                         "this host has no interface %s; `ip -brief address` lists them",
                         interface);
    if (getifaddrs(&all) < 0)
        return error_set_errno(error, errno, "cannot list the host's addresses");
    for (const struct ifaddrs *at = all; at != NULL && !has_ipv4; at = at->ifa_next) {
        if (at->ifa_addr == NULL || !(interface != NULL ? string_equal(at->ifa_name, interface)
                                                        : is_external_interface(at)))
            continue;
        const struct address address = sockaddr_to_address(at->ifa_addr);
        if (!address_is_set(&address) || is_link_local(&address))
            continue;
        has_ipv4 = address_is_ipv4(&address);
        has_ipv6 |= !has_ipv4;
        if (has_ipv4)
            memcpy(ret_address->ip, address.ip, sizeof(address.ip));
    }
    freeifaddrs(all);
    if (has_ipv4)
        return 0;
    return error_set(error, has_ipv6 ? ERROR_UNSUPPORTED : ERROR_NOT_FOUND,
                     "%s has no IPv4 address%s", interface != NULL ? interface : "this host",
                     has_ipv6 ? ", and nodes cannot use IPv6 alone" : "");
}
