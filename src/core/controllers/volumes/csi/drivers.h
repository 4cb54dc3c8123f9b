/* What the objects of CSI drivers say about nodes and volumes (docs/adr/0234). */
#ifndef SHOAL_CONTROLLERS_VOLUMES_CSI_DRIVERS_H
#define SHOAL_CONTROLLERS_VOLUMES_CSI_DRIVERS_H

#include "controllers/control.h"
#include "model/kube/shoal.h"
#include "model/object/volume_attachment.h"
#include "placement/reason.h"
#include "store/objects.h"

/* What a PVC requires of a node. */
struct driver_need {
    char driver[MODEL_DRIVER_CHARS_MAX + 1];
    /* If not NULL, this class must have room for a new volume of `size_bytes`. */
    const struct store_object *class;
    uint64_t size_bytes;
};
/* Returns false, with a reason, if the node lacks the driver or the capacity. */
bool driver_allows(const struct store *store, const struct driver_need *need,
                   const struct wire_member *member, struct place_reason *reason);
/* Returns how many of the driver's volumes the node can use, or -1 if it lacks the driver. */
int64_t driver_volumes_max(const struct store *store, const char *driver,
                           const struct wire_member *member);
/* Gets the driver of an external PersistentVolume or a StorageClass. Returns false for others, and
 * for NULL. */
bool driver_of(const struct store_object *object,
               char ret_driver[static MODEL_DRIVER_CHARS_MAX + 1]);
bool driver_requires_attachment(const struct store *store, const char *driver);

/* Returns the external volume that the PVC is bound to or has reserved, or NULL. */
const struct store_object *driver_volume_of(const struct store *store,
                                            const struct store_object *pvc);
/* Returns the status that a sidecar has written for `object` (model/object/status_register.h), or
 * NULL. */
const struct store_object *driver_status_of(const struct store *store,
                                            const struct store_object *object);
/* Returns the contents of that status, which are unset if there is none or `object` is NULL. */
const struct kube_driver_status *driver_read_status(const struct store *store,
                                                    const struct store_object *object);
/* Returns the size to which a node has yet to expand the PVC's volume, or 0. */
uint64_t driver_pending_expansion(const struct store *store, const struct store_object *pvc);

#endif
