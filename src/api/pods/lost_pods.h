/* The pods of a lost node, which clients can read as terminating for a moment (docs/adr/0259). The
 * core has already freed their slots. Any other pod of the same name is hidden meanwhile. */
#ifndef SHOAL_API_PODS_LOST_PODS_H
#define SHOAL_API_PODS_LOST_PODS_H

#include "src/api/api_internal.h"

struct lost_pod {
    char *key;
    struct wire_slot slot;
    struct buf assignment; /* Encoded. Empty while the pod's deletion is being reported. */
    boot_ms_t due_boot_ms;
    boot_ms_t latest_boot_ms; /* It may stay until then, while no pod starts with its name. */
};

/* Processes a change of the pod `key`. Returns true if the change must not be reported. */
bool lost_pods_withhold(struct api *api, const char *key, enum effect_change change,
                        const struct wire_assignment *assignment);
/* These return NULL, or a pod that is valid until the next change or tick. O(log lost pods). */
const struct lost_pod *lost_pods_find(const struct api *api, const char *namespace_name,
                                      struct bytes name);
const struct lost_pod *lost_pods_find_key(const struct api *api, const char *key);
const struct lost_pod *lost_pods_after(const struct api *api, const char *key);

void lost_pods_tick(struct api *api);
boot_ms_t lost_pods_deadline(const struct api *api);
void lost_pods_free(struct api *api);

#endif
