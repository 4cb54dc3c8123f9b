/* Finds an IPv4 address at which other nodes can reach this host. */
#ifndef SHOAL_NETWORK_HOST_ADDRESS_H
#define SHOAL_NETWORK_HOST_ADDRESS_H

#include "base/address.h"
#include "base/error.h"

/* Gets the first address of `interface`, or if that is NULL, of any interface that is connected and
 * not for containers or virtual machines. Sets only the IP. Fails with ERROR_UNSUPPORTED if there
 * are only IPv6 addresses, and otherwise with ERROR_NOT_FOUND if there is none. */
int podnet_find_host_address(const char *interface, struct address *ret_address,
                             struct error *error);

#endif
