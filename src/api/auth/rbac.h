/* RBAC (rbac.authorization.k8s.io): the permissions that bindings add to a user's own role. Roles
 * and bindings are consulted whenever the user's role is not enough, so changes apply immediately.
 * The ClusterRoles cluster-admin, admin, edit and view are built in and read-only. They correspond
 * to the roles in roles.h. */
#ifndef SHOAL_API_AUTH_RBAC_H
#define SHOAL_API_AUTH_RBAC_H

#include "read/read.h"

/* Returns true if a binding permits the action. O(bindings). */
bool rbac_permits(struct api *api, const struct access_user *user,
                  const struct access_attrs *attrs);
/* Searches for a binding outside `namespace_name` that names `account` directly and does not apply
 * to `user`. If one exists, appends its key to `key`, which must be empty, and returns true.
 * O(bindings). */
bool rbac_find_outside(struct api *api, const struct access_user *account,
                       const char *namespace_name, const struct access_user *user, struct buf *key);
/* Invalidates the cache for a changed object. Returns false if it is not an RBAC object. */
bool rbac_note(struct api *api, struct bytes key);

/* Hooks for `struct api_kind` that include the built-in ClusterRoles. */
bool clusterroles_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                       list_item add, void *context);
json_t *clusterroles_find(struct api *api, const char *namespace_name, const char *name);
bool clusterroles_is_builtin(const char *name);

#endif
