/* The parts of a pod's status. `spec` is the spec of the version that the pod runs. */
#ifndef SHOAL_API_PODS_POD_STATUS_H
#define SHOAL_API_PODS_POD_STATUS_H

#include "src/api/kinds/kinds.h"

/* ---- pod_status.c */
/* Builds the status of a pod, which has no node if that of the assignment is 0. `node` may be NULL.
 */
json_t *pod_status(const struct wire_member *node, const struct wire_assignment *assignment,
                   const json_t *spec);
/* Adds a running pod's ephemeral containers to its spec. */
void ephemeral_show(const struct wire_assignment *assignment, json_t *spec);

/* ---- container_details.c */
/* Completes `json`, a container's status. `container` is its spec. That, `allocated` and `node` may
 * be NULL. */
void container_details_add(const struct wire_container_status *status,
                           const struct wire_container_size *allocated, const json_t *container,
                           const struct wire_member *node, json_t *json);

/* ---- pod_conditions.c */
bool pod_has_ended(const struct wire_assignment *assignment);
json_t *pod_observed_generation(const struct wire_assignment *assignment);
/* Returns true if the container is Ready or, for an init container, has succeeded. */
bool pod_container_is_done(const struct wire_container_status *status, const json_t *spec);
bool pod_is_initialized(const struct wire_assignment *assignment, const json_t *spec);
json_t *pod_conditions(const struct wire_assignment *assignment, const json_t *spec);

#endif
