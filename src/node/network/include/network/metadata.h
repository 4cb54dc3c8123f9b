/* Pods cannot open TCP connections to link-local addresses and to the metadata services of clouds
 * (base/address_scope.h), except for DNS. */
#ifndef SHOAL_NETWORK_METADATA_H
#define SHOAL_NETWORK_METADATA_H

#include "network/podnet.h"

/* Lifts or restores that restriction for the current and future pods of a namespace. Open
 * connections continue. */
int podnet_allow_metadata(struct podnet *podnet, const char *namespace_name, bool is_allowed,
                          struct error *error);

#endif
