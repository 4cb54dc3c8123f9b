/* Reports the objects whose computed fields depend on something that has changed. */
#ifndef SHOAL_API_SERVER_DEPENDENTS_H
#define SHOAL_API_SERVER_DEPENDENTS_H

#include "src/api/request/request.h"

/* `before` is the object's body before the change, and `body` the current one or, after a deletion,
 * the last. Either is empty if it is unknown. */
void dependents_of_object(struct api *api, const char *key, enum effect_change change,
                          struct bytes before, struct bytes body);
void dependents_of_assignment(struct api *api, const struct model_key *workload,
                              uint64_t template_hash);
void dependents_of_member(struct api *api, uint64_t node);
/* A node has reported its allocated resources or its problems. */
void dependents_of_node_status(struct api *api);
void dependents_of_floating(struct api *api, bool ingress_changed);
/* Covers the workloads that the core has reconciled since the last call. */
void dependents_of_reconciled(struct api *api);

#endif
