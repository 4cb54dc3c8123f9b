/* The built-in ClusterRoles, and role aggregation. Aggregated rules are computed when they are
 * needed, so they never lag behind the roles that they come from. */
#ifndef SHOAL_API_KINDS_CLUSTER_ROLES_H
#define SHOAL_API_KINDS_CLUSTER_ROLES_H

#include "src/api/resource/resource.h"

/* The permissions of a Role or ClusterRole: those of `level`, plus `rules`. */
struct role {
    enum access_role level; /* ACCESS_NOBODY, except for the built-in view, edit and admin roles. */
    const json_t *rules;    /* Valid until a role changes. May be NULL. */
};

/* Returns false if there is no such ClusterRole. */
bool clusterroles_resolve(struct api *api, const char *name, struct role *ret_role);
/* For a ClusterRole that need not be stored, these return new references: to its effective rules
 * or NULL, and to an array of it and the roles that aggregate it. */
json_t *clusterroles_rules(struct api *api, json_t *role);
json_t *clusterroles_including(struct api *api, json_t *role);
/* Adds to the set `keys` those of the ClusterRole and of the roles that it aggregates, except for
 * built-in ones. */
void clusterroles_add_sources(struct api *api, const char *name, json_t *keys);
/* Discards the computed rules. Call it when the ClusterRole `key` changes. */
void clusterroles_forget(struct api *api, const char *key);

/* Gets the key of the role that a binding of `namespace_name` refers to. Returns false if the name
 * is invalid. */
bool rbac_role_key(const json_t *binding, const char *namespace_name,
                   char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Finds a ClusterRole or an implicit Role by its key. Returns false for any other key. */
bool roles_find_computed(struct api *api, const char *key, struct role *ret_role);

/* Hooks for `struct api_kind`. */
bool clusterroles_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                       list_item add, void *context);
json_t *clusterroles_find(struct api *api, const char *namespace_name, const char *name);
bool clusterroles_is_builtin(const char *name);
void clusterroles_enrich(struct api *api, const struct store_object *object, json_t *json);
void clusterroles_note_change(struct api *api, const char *key);

#endif
