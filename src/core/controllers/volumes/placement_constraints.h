/* Placement constraints from PersistentVolumeClaims. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_PLACEMENT_CONSTRAINTS_H
#define SHOAL_CONTROLLERS_VOLUMES_PLACEMENT_CONSTRAINTS_H

#include "base/buf.h"
#include "base/status/cause.h"
#include "controllers/control.h"
#include "model/decode/workload.h"
#include "model/object/volume.h"
#include "placement/reason.h"
#include "src/core/controllers/volumes/csi/drivers.h"
#include "store/objects.h"

/* Returns PVC number `index` of the slot's pod, or NULL if it does not exist. */
const struct store_object *volumes_pvc(const struct control_view *view,
                                       const struct model_workload *spec, size_t index,
                                       uint32_t ordinal);
/* Reads the PVC's binding. Returns false if it is not bound yet. */
bool volumes_binding(const struct control_view *view, const struct store_object *pvc,
                     struct model_binding *ret_binding);

#define VOLUME_TOPOLOGIES_MAX 32
#define VOLUME_DRIVERS_MAX    8

/* The placement constraints that follow from one pod's PVCs. */
struct volume_constraints {
    /* No node qualifies, for example because a PVC is missing or two are on different nodes. */
    bool nowhere;
    /* The node with the data of the bound PVCs, or else the one that the annotations of the unbound
     * ones choose (volumes/colocation.h), or else 0. */
    uint64_t node;
    const struct store_object *pvc; /* The PVC that `node` follows from. */
    bool fails_over;                /* Its failover is automatic. */
    uint64_t size_bytes;            /* Size of the largest unbound PVC. */
    /* An unbound PVC that must be bound before the pod's own, or NULL. */
    const struct store_object *leader;
    /* The PersistentVolumes and StorageClasses that allow only some nodes. */
    const struct store_object *topologies[VOLUME_TOPOLOGIES_MAX];
    size_t topologies_count;
    /* The CSI drivers that the node must have, and the store that has their objects. */
    struct driver_need drivers[VOLUME_DRIVERS_MAX];
    size_t drivers_count;
    const struct store *store;
    size_t read_bytes; /* Size of the objects that were decoded. */
    /* Explains the constraint, if `nowhere` or `node` is set. */
    struct place_reason reason;
};
/* Computes the constraints for a slot's pod. O(PVCs * log objects). */
void volume_constraints(const struct control_view *view, const struct model_workload *spec,
                        uint32_t ordinal, struct volume_constraints *ret_place);
/* Returns false, with a reason, if the pod cannot run on `member`. */
bool volumes_allow(const struct volume_constraints *place, const struct wire_member *member,
                   struct place_reason *reason);
/* Returns true if a live node that the PVC's class allows has a disk of this size. */
bool volumes_can_provision(const struct control_view *view, const struct store_object *pvc,
                           uint64_t size_bytes);
/* Returns true if a PVC pins the pod to one node or is not bound yet. */
bool volumes_pin_pod(const struct control_view *view, const struct model_workload *spec,
                     uint32_t ordinal);
/* Returns when the silence of the volume's node permits a failover, as `silence_deadline` does. */
boot_ms_t volumes_wait_end(const struct control_view *view, const struct model_binding *binding);
/* If the pod's PVCs rule out every node, appends why and returns the cause. Otherwise returns
 * CAUSE_NONE. */
enum cause volumes_why(const struct control_view *view, const struct model_workload *spec,
                       uint32_t ordinal, struct buf *why);

#endif
