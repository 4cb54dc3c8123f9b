/* Roles and bindings, indexed by subject and namespace (docs/adr/0140). A search visits only the
 * bindings of one user in one namespace, and each of their roles once.
 *
 * Invariant: after a refresh, the index holds the stored objects of each kind and namespace, in the
 * order of their names, up to 125% of the limit. Admission keeps a namespace within 100%, so only
 * concurrent writes can leave an object out. Every search refreshes the index first. */
#ifndef SHOAL_API_AUTH_RBAC_INDEX_H
#define SHOAL_API_AUTH_RBAC_INDEX_H

#include "src/api/auth/rule_set.h"
#include "src/api/kinds/cluster_roles.h"

void rbac_index_open(struct api *api);
void rbac_index_close(struct api *api);
/* Notes that an object has changed. Returns false if it is not an RBAC object. */
bool rbac_index_note(struct api *api, struct bytes key);
/* Applies the noted changes. It parses only objects that have changed. */
void rbac_index_refresh(struct api *api);

/* The size of the objects of one RBAC kind in one namespace, or in the cluster scope. */
struct rbac_usage {
    size_t size_bytes;
    size_t items_count; /* Bindings, or rules. A role without rules counts as one. */
};
struct rbac_usage rbac_usage_max(const struct model_kind_info *kind);
/* Returns the usage of one canonical object. */
struct rbac_usage rbac_usage_of(struct bytes body);
/* Returns the usage of all objects, or only up to the first that the index leaves out. */
struct rbac_usage rbac_index_usage(struct api *api, const struct model_kind_info *kind,
                                   const char *namespace_name);

/* Service accounts are users, with their full names. */
struct rbac_subject {
    enum rbac_subject_kind {
        RBAC_USER,
        RBAC_GROUP,
        RBAC_OUTSIDE, /* A service account or its namespace, in a binding outside that. */
    } kind;
    const char *name;
};

/* A user's name and groups, or some of them. */
struct rbac_subjects {
    const struct rbac_subject *items;
    size_t count;
};

struct rbac_role {
    enum access_role level; /* As in `struct role`. */
    struct rule_set *rules;
    enum rules_power power;
};

/* Visits the roles that are bound to any of the subjects in a namespace, or cluster-wide if that is
 * "". Returns true as soon as `visit` does. */
bool rbac_index_any_role(struct api *api, struct rbac_subjects subjects, const char *namespace_name,
                         bool (*visit)(void *context, const struct rbac_role *role), void *context);
/* Adds to the set `keys` those of the same bindings, and of the roles that their rules come from.
 */
void rbac_index_add_sources(struct api *api, struct rbac_subjects subjects,
                            const char *namespace_name, json_t *keys);
/* Returns a ClusterRole, or NULL. It is valid until an object changes. */
const struct rbac_role *rbac_index_cluster_role(struct api *api, const char *name);
/* Returns the key of a binding that gives rights outside its namespace to a service account, or
 * NULL. `name` is that of the user, or of a namespace for any of its accounts. The bindings of
 * tenants do not count. The key is valid until an object changes. */
const char *rbac_index_find_outside(struct api *api, const char *name);
/* The same for a binding outside the namespace that names the group of all service accounts. */
const char *rbac_index_find_for_all_accounts(struct api *api, const char *namespace_name);
/* Appends the rules of the grants to a namespace's accounts, or to that group. */
void rbac_index_add_grants(struct api *api, const char *name, json_t *rules);
/* Visits the subjects to which a binding in the namespace, or in the cluster scope for "", gives
 * write access. */
void rbac_index_each_writer(struct api *api, const char *namespace_name,
                            void (*visit)(void *context, struct rbac_subject subject,
                                          const char *binding),
                            void *context);
/* Returns the first namespace after `after` in which a RoleBinding names any of the subjects, or
 * NULL. It is valid until an object changes. */
const char *rbac_index_next_namespace(struct api *api, struct rbac_subjects subjects,
                                      const char *after);

/* Adds to the work of all RBAC checks so far, and returns the total. The unit is that of `struct
 * rule_query`. */
uint64_t rbac_index_charge(struct api *api, uint64_t work_count);

#endif
