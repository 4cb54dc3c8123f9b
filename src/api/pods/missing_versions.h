/* Pods whose workload version is not stored, and that would show only what their assignments
 * record: no labels, and a minimal spec.
 *
 * An *early* pod's assignment has arrived before the version, because gossip does not order the
 * two. It is hidden for a few seconds, which clients cannot tell from an assignment on its way.
 *
 * Of a *deleted* workload or standalone Pod, the store keeps only a tombstone. Its last version is
 * remembered here while its pods stop. Both lists are bounded, and are lost in a restart. */
#ifndef SHOAL_API_PODS_MISSING_VERSIONS_H
#define SHOAL_API_PODS_MISSING_VERSIONS_H

#include "src/api/api_internal.h"

/* Processes a change of the pod `key`. Returns true if the change must not be reported. */
bool early_pods_withhold(struct api *api, const struct model_key *key, enum effect_change change,
                         const struct wire_assignment *assignment);
/* O(hidden pods). */
bool early_pods_contain(const struct api *api, const struct wire_assignment *assignment);
/* Reports the pods whose versions have arrived, or that have waited too long, as added. */
void early_pods_release(struct api *api);
/* Returns when early_pods_release() is due, or UINT64_MAX. */
boot_ms_t early_pods_deadline(const struct api *api);

/* Remembers the encoded workload, which has just been deleted, if it still has pods. */
void deleted_pods_add(struct api *api, const struct model_kind_info *kind, struct bytes encoded);
/* Returns the last version of the pod's deleted workload, without its key, or NULL if the pod runs
 * an earlier template. O(deleted workloads). */
const struct store_object *deleted_pods_find(const struct api *api,
                                             const struct wire_assignment *assignment);
/* Forgets the workloads whose pods have stopped. */
void deleted_pods_tick(struct api *api);

void missing_versions_free(struct api *api);

#endif
