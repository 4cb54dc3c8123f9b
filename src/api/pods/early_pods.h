/* Hides a pod whose assignment has arrived before the workload version that it runs. Gossip does
 * not order the two, and the pod would have no labels and no containers. Clients cannot tell a
 * hidden pod from one whose assignment is still on its way. After a few seconds, or beyond the size
 * limit, the pod is shown with what its assignment records. */
#ifndef SHOAL_API_PODS_EARLY_PODS_H
#define SHOAL_API_PODS_EARLY_PODS_H

#include "api_internal.h"

/* Processes a change of the pod `key`. Returns true if the change must not be reported. */
bool early_pods_withhold(struct api *api, const struct model_key *key, enum effect_change change,
                         const struct wire_assignment *assignment);
/* O(hidden pods). */
bool early_pods_contain(const struct api *api, const struct wire_assignment *assignment);
/* Reports the pods whose versions have arrived, or that have waited too long, as added. */
void early_pods_release(struct api *api);
/* Returns when early_pods_release() is due, or UINT64_MAX. */
boot_ms_t early_pods_deadline(const struct api *api);
void early_pods_free(struct api *api);

#endif
