/* Classifies addresses to prevent server-side request forgery. Services on loopback and link-local
 * addresses, such as cloud metadata services, trust any client. After name resolution, the agent
 * checks every address that a tenant or remote server chose. */
#ifndef SHOAL_BASE_ADDRESS_SCOPE_H
#define SHOAL_BASE_ADDRESS_SCOPE_H

#include "base/address.h"

enum address_scope {
    ADDRESS_SCOPE_GLOBAL = 0,     /* Any other host, including private networks. Always allowed. */
    ADDRESS_SCOPE_LOOPBACK = 1,   /* This node. */
    ADDRESS_SCOPE_LINK_LOCAL = 2, /* The local link and cloud metadata services. */
};
/* The scopes allowed for an address, depending on whether a tenant or an administrator chose it. */
#define ADDRESS_SCOPES_TENANT 0U
#define ADDRESS_SCOPES_ALL    3U

enum address_scope address_scope_of(const struct address *address);
/* Returns true if the address is global, or its scope is one of the bits in `scopes`. */
bool address_is_allowed(const struct address *address, unsigned int scopes);
/* Gets the Nth IPv4 network of a scope, in host byte order. Returns false after the last. */
bool address_scope_ipv4_network(enum address_scope scope, size_t index, uint32_t *ret_network,
                                uint8_t *ret_prefix_bits);
/* Returns true if the internet routes `ip`, which is as in `struct address`. That excludes the
 * ranges of RFC 1918, RFC 6598 (overlays such as Tailscale), RFC 3927 and loopback, and IPv6
 * outside 2000::/3 (RFC 4291 2.4). */
bool ip_is_public(const uint8_t ip[static 16]);

#endif
