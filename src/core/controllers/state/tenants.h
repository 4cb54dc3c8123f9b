/* Which namespaces distrust each other (docs/adr/0272). */
#ifndef SHOAL_CONTROLLERS_STATE_TENANTS_H
#define SHOAL_CONTROLLERS_STATE_TENANTS_H

#include "src/core/controllers/control_internal.h"

/* Returns true if tenants write in the namespace of the object `key`. */
bool key_has_tenants(const struct store *store, const char *key);
/* Returns true for two objects of one namespace, or of namespaces without tenants. */
bool keys_share_tenant(const struct store *store, const char *a, const char *b);

#endif
