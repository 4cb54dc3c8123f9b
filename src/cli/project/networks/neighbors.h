/* Some objects of a service also describe its neighbors: a NetworkPolicy lists its peers, and only
 * one of the services that share an alias has the Service of that name. When a command deploys only
 * some services, these functions fit them in with the others as those were deployed, whatever the
 * file says about the others now. They send no requests. */
#ifndef SHOAL_CLI_PROJECT_NETWORKS_NEIGHBORS_H
#define SHOAL_CLI_PROJECT_NETWORKS_NEIGHBORS_H

#include <jansson.h>

struct neighbors {
    const json_t *manifests; /* Of the whole project. */
    const json_t *objects;   /* From project_list(). */
    json_t *selected;        /* Has the label `app` of each service to deploy as a key. */
};

/* Returns true if a service that is not selected is deployed, such as one of an inactive profile.
 */
bool neighbors_exist(const struct neighbors *neighbors);
/* Adds the missing peers to the manifests of all NetworkPolicies. Those of a revision may lack
 * some, because they come from different commands. */
void neighbors_admit_all(const struct neighbors *neighbors);
/* Changes the peers in the manifests of the selected services' NetworkPolicies. */
void neighbors_fit_selected(const struct neighbors *neighbors);
/* Returns a new array of manifests for the other services' NetworkPolicies that must change. Until
 * the selected services are ready, they only gain peers. */
json_t *neighbors_policies(const struct neighbors *neighbors, bool is_ready);
/* Returns a new array of the other services' Services that must list more names, because a selected
 * service takes over the Service that lists them now. Each has its new annotation. */
json_t *neighbors_moved_names(const struct neighbors *neighbors);
/* Returns true for a live NetworkPolicy or alias that a selected service no longer has. */
bool neighbors_is_left_over(const struct neighbors *neighbors, const json_t *object);

#endif
