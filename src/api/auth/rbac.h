/* RBAC (rbac.authorization.k8s.io): the permissions that bindings add to a user's own role. Roles
 * and bindings are consulted whenever the user's role is not enough, so changes apply immediately.
 * The ClusterRoles cluster-admin, admin, edit and view are built in and read-only. They correspond
 * to the roles in roles.h. */
#ifndef SHOAL_API_AUTH_RBAC_H
#define SHOAL_API_AUTH_RBAC_H

#include "cluster_roles.h"

/* Returns true if a binding permits the action. O(bindings). */
bool rbac_permits(struct api *api, const struct access_user *user,
                  const struct access_attrs *attrs);
/* Searches for a binding outside `namespace_name` that names `account` directly and does not apply
 * to `user`. If one exists, appends its key to `key`, which must be empty, and returns true.
 * O(bindings). */
bool rbac_find_outside(struct api *api, const struct access_user *account,
                       const char *namespace_name, const struct access_user *user, struct buf *key);
/* Returns a new array of the user's own namespace and those in which a RoleBinding applies to the
 * user. O(bindings). */
json_t *rbac_namespaces(struct api *api, const struct access_user *user);
/* Invalidates the cache for a changed object. Returns false if it is not an RBAC object. */
bool rbac_note(struct api *api, struct bytes key);

/* Returns the cached JSON of a role or binding, which is valid until the object changes. */
json_t *rbac_parsed(struct api *api, const struct core_object *object);
/* Finds the role that a binding refers to. Returns false if it does not exist. */
bool rbac_find_role(struct api *api, const json_t *binding, struct role *ret_role);

/* The roles that are bound to a user, cluster-wide or in one namespace. Valid until any object
 * changes. */
struct grants {
    struct api *api;
    const struct access_user *user;
    struct grant *items;
    size_t count, capacity;
    size_t work_count; /* An upper bound of the string comparisons that the checks have made. */
};
void grants_init(struct grants *grants, struct api *api, const struct access_user *user,
                 const char *namespace_name);
/* Returns true if the user may pass a permission on, in the scope that `grants_init` was given.
 * Unlike in `access_may`, a RoleBinding is not limited to what a namespace administrator may do,
 * because the same limit applies to the recipient. */
bool grants_permit(struct grants *grants, const struct access_attrs *attrs);
void grants_fini(struct grants *grants);

#endif
