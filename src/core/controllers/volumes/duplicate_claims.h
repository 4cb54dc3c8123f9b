/* Resolves a PersistentVolumeClaim that was created twice by nodes that were unaware of each other.
 * The store makes the later one current. If the earlier one has a volume, it is made current again,
 * so that the PVC keeps its UID, PersistentVolume and data (docs/adr/0062). */
#ifndef SHOAL_CONTROLLERS_VOLUMES_DUPLICATE_CLAIMS_H
#define SHOAL_CONTROLLERS_VOLUMES_DUPLICATE_CLAIMS_H

#include "controllers/control.h"
#include "model/object/volume.h"

enum pvc_state {
    PVC_LIVE,    /* Not deleted, though a duplicate may have replaced it. */
    PVC_DELETED, /* Deleted, being deleted, or created before a PVC of the same name was deleted. */
    PVC_UNKNOWN, /* Quarantined, or neither the PVC nor its deletion has arrived. */
};

/* Returns the state of the PVC with this key and UID. `created_wall_ms` is its creation time, or 0
 * if unknown. O(log n). */
enum pvc_state duplicates_pvc_state(const struct store *store, const char *key,
                                    const uint8_t uid[static 16], wall_ms_t created_wall_ms);
/* Finds a bound, undeleted PVC with the same name as `pvc`, and gets its binding. Returns false if
 * there is none, or if `pvc` itself is bound. */
bool duplicates_find_bound(const struct store *store, const struct store_object *pvc,
                           struct model_binding *ret_binding);
/* Prepares a write that makes the PVC of `binding` current in place of `pvc`. The write points into
 * the store. Returns false if `pvc` is being deleted, which must not be undone. */
bool duplicates_reinstate(const struct store *store, const struct store_object *pvc,
                          const struct model_binding *binding, struct control_write *ret_write);

#endif
