/* Keeps the services that mount paths of a node on that node (docs/adr/0223). The Namespace records
 * the node of each path. Like the data, it outlives `shoal down`. A `group` is an item from
 * compose_project_groups(). Functions return 0, or -1 and set `error`. */
#ifndef SHOAL_CLI_PROJECT_UP_HOST_PATHS_H
#define SHOAL_CLI_PROJECT_UP_HOST_PATHS_H

#include "model/object/first_name.h"
#include "src/cli/project/up.h"

#define UP_LABEL_HOSTNAME "kubernetes.io/hostname"

/* Returns the service for an item of a group's "services". */
struct up_service *up_group_service(const struct up *up, const json_t *index);
/* Returns the `matchExpressions` for the service's placement constraints, or NULL. */
const json_t *up_node_requirements(const struct up_service *service);

/* Sets `up->nodes`, which the following functions use. */
int up_hosts_list(struct up *up, const json_t *group, struct error *error);
/* Appends the node that has the group's paths, or that a placement constraint names. Appends
 * nothing if there is no such node yet. Sets `ret_is_relocated` if the user has confirmed that the
 * constraint leads away from the paths. */
int up_hosts_find(const struct up *up, const json_t *group, struct buf *node,
                  bool *ret_is_relocated, struct error *error);
/* Asks before the group's paths first go to a `node` that an editor of the namespace could have
 * chosen. `reason` is a clause that follows "because". */
int up_hosts_confirm(const struct up *up, const json_t *group, const char *node, const char *reason,
                     struct error *error);
/* Records that the group's paths are on `node`, and restricts the pods that mount them to it. */
int up_hosts_pin(const struct up *up, const json_t *group, const char *node, struct error *error);
/* Appends the node on which another project of the namespace has used one of the group's paths, if
 * any. That may be this project under an earlier name. */
void up_hosts_find_shared(const struct up *up, const json_t *group, struct buf *node);

/* Gets a new map from the paths that the project has used to the first names of their nodes, or
 * NULL if the user sees no record. */
int up_hosts_read_record(const struct project *project, json_t **ret_nodes, struct error *error);

#endif
