/* RBAC (rbac.authorization.k8s.io): the permissions that bindings add to a user's own role. Roles
 * and bindings are consulted whenever the user's role is not enough, so changes apply immediately.
 * The ClusterRoles cluster-admin, admin, edit and view are built in and read-only. They correspond
 * to the roles in roles.h.
 *
 * A check costs O(the user's bindings, in the cluster scope and in one namespace, plus the rules of
 * their distinct roles). rbac_index.h limits both. */
#ifndef SHOAL_API_AUTH_RBAC_H
#define SHOAL_API_AUTH_RBAC_H

#include "src/api/auth/rbac_index.h"

/* The most work that one request may spend on a series of checks: about 50 ms. See
 * `rbac_index_charge`. */
#define RBAC_WORK_MAX (UINT64_C(4) << 20)

/* Returns true if a binding permits the action. */
bool rbac_permits(struct api *api, const struct access_user *user,
                  const struct access_attrs *attrs);
/* Returns true if the user may pass a permission on, in `namespace_name`, or cluster-wide if that
 * is "". Unlike in `access_may`, a RoleBinding is not limited to what a namespace administrator may
 * do, because the same limit applies to the recipient. */
bool rbac_may_grant(struct api *api, const struct access_user *user, const char *namespace_name,
                    const struct access_attrs *attrs);
/* Adds to the set `keys` those of the bindings that apply to the user in the cluster scope or in
 * the namespace, which may be "", and those of the roles from which their rules come. */
void rbac_add_sources(struct api *api, const struct access_user *user, const char *namespace_name,
                      json_t *keys);
/* Returns a new array of the user's own namespace and those in which a RoleBinding applies to the
 * user. */
json_t *rbac_namespaces(struct api *api, const struct access_user *user);

#endif
