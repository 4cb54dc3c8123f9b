/* Finds the services that must run on one node, because they share storage (docs/adr/0223). It
 * reads only the manifests, so it also works for a restored project. */
#ifndef SHOAL_COMPOSE_GROUPS_H
#define SHOAL_COMPOSE_GROUPS_H

#include "compose/project.h"

struct model_kind_info;

/* Returns true if a service can become an object of this kind. */
bool compose_is_workload(const struct model_kind_info *kind);
/* Returns the pod template of a workload, or NULL. */
json_t *compose_pod_template(const json_t *workload);
/* Returns the pod spec of a workload or a Pod, or NULL. */
json_t *compose_pod_spec(const json_t *workload);
/* Returns the path of a pod's hostPath volume, or NULL if it has another type or every node has
 * such a path. */
const char *compose_host_path(const json_t *volume);
/* Returns true if one of the absolute paths contains the other. */
bool compose_paths_overlap(const char *a, const char *b);

/* Returns a new array of groups. Each has three lists: "services" with indexes into the project's,
 * "claims" with the names of PVCs, and "paths" with the paths of a node. Services without storage
 * are left out. The keys of `shared_claims`, which may be NULL, are PVCs that join no services. */
json_t *compose_project_groups(const struct compose_project *project, const json_t *shared_claims);

#endif
