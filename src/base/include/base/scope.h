/*
 * Which addresses only the node itself may connect to. Services on its loopback and link-local
 * addresses, such as a cloud's metadata service, trust whoever reaches them. The agent checks an
 * address that a tenant or a remote server chose here, after name resolution. Pure.
 */
#ifndef SHOAL_BASE_SCOPE_H
#define SHOAL_BASE_SCOPE_H

#include "base/address.h"

enum address_scope {
    ADDRESS_SCOPE_GLOBAL = 0,     /* any other host, also in private networks: always allowed */
    ADDRESS_SCOPE_LOOPBACK = 1,   /* this node */
    ADDRESS_SCOPE_LINK_LOCAL = 2, /* this link, and the metadata services of clouds */
};
/* For addresses that a tenant chose, and for those that an administrator chose. */
#define ADDRESS_SCOPES_TENANT 0U
#define ADDRESS_SCOPES_ALL    3U

enum address_scope address_scope_of(const struct address *address);
/* Returns true if the address is global, or its scope is one of the bits in `scopes`. */
bool address_is_allowed(const struct address *address, unsigned int scopes);

#endif
