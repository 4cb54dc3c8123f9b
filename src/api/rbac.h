/*
 * Roles and bindings (rbac.authorization.k8s.io): what they permit beyond a user's own role. They
 * are read from the store whenever a user asks who has not the right by itself, so a change counts
 * at once. The ClusterRoles cluster-admin, admin, edit and view are built in: they are the roles of
 * permits.h, and nobody changes them.
 */
#ifndef SHOAL_API_RBAC_H
#define SHOAL_API_RBAC_H

#include "api_internal.h"

/* Whether a binding permits it. O(bindings). */
bool rbac_permits(struct api *api, const struct access_user *user, const struct access_wish *wish);
/* Looks for a binding outside of `namespace_name` that names `account` directly and does not apply
 * to `user`. Returns true and appends its key to the empty `key` if there is one. O(bindings). */
bool rbac_find_outside(struct api *api, const struct access_user *account,
                       const char *namespace_name, const struct access_user *user, struct buf *key);
/* An object has changed; false: it says nothing about rights. */
bool rbac_note(struct api *api, struct bytes key);

/* For struct api_kind: ClusterRoles with those that are built in. */
bool clusterroles_each(struct api *api, const char *namespace_name, struct list_place *place,
                       list_item add, void *context);
json_t *clusterroles_find(struct api *api, const char *namespace_name, const char *name);
bool clusterroles_is_builtin(const char *name);

#endif
