/* What the users of a namespace may not run (docs/adr/0053). */
#ifndef SHOAL_API_TENANTS_H
#define SHOAL_API_TENANTS_H

#include "api/api.h"

/* Returns true if the service account has permissions that its namespace's own users lack. */
bool api_protects_account(struct api *api, const char *namespace_name, const char *account);
/* Returns true if a namespace's own users may not create the pods of a canonical object, which run
 * as `account`. */
bool api_excludes_tenants(struct api *api, const char *namespace_name, const char *account,
                          struct bytes body);

#endif
