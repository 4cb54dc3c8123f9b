/* What the users of a namespace may not run (docs/adr/0053). */
#ifndef SHOAL_API_TENANTS_H
#define SHOAL_API_TENANTS_H

#include "api/api.h"

/* Returns true if the pods of a canonical object have root access to a node, or if their `account`
 * has rights outside the namespace. */
bool api_excludes_tenants(struct api *api, const char *namespace_name, const char *account,
                          struct bytes body);
/* Returns true if a canonical Namespace says that it is trusted with the nodes. */
bool api_namespace_is_trusted(struct bytes body);
/* Returns true if it has host ports from an administrator, and has had no tenant and no token. */
bool api_namespace_has_approved_ports(struct bytes body);
/* Returns true if the namespace is trusted, or has been granted that host port. */
bool api_allows_host_port(struct api *api, const char *namespace_name, uint16_t port);

#endif
