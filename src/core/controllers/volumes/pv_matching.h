/* Chooses a PersistentVolume for an unbound PVC. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_PV_MATCHING_H
#define SHOAL_CONTROLLERS_VOLUMES_PV_MATCHING_H

#include "controllers/control.h"
#include "model/kind.h"
#include "store/objects.h"

struct model_binding;

enum pv_choice_kind {
    PV_NEW,      /* Provision a new volume of `size_bytes`. */
    PV_FOUND,    /* Use the existing volume `object`. */
    PV_COPY,     /* Wait for the copy of the PVC `source`. */
    PV_EXTERNAL, /* Have the CSI driver of its class provision a volume of `size_bytes`. */
    PV_NONE,     /* Wait for a matching volume. */
};
struct pv_choice {
    size_t read_bytes; /* Size of the objects that were decoded for this choice. */
    enum pv_choice_kind kind;
    bool adopts;   /* For PV_NONE: the PVC waits to be given a volume. */
    bool is_named; /* For PV_FOUND: the PVC names the volume, or the volume names the PVC. */
    uint64_t size_bytes;
    const struct store_object *object;
    char source[MODEL_NAME_CHARS_MAX + 1];
};
/* Chooses the volume that is reserved for the PVC, or one that names it, or else the smallest free
 * matching volume on a live node. Chooses a new volume if the storage class has no user-defined
 * volumes. Chooses none if the reservation has lapsed. Every node makes the same choice. O(volumes
 * * bindings). */
void pv_choose(const struct control_view *view, const struct store_object *pvc,
               struct pv_choice *ret_choice);
/* Returns true for a StorageClass, and for a PersistentVolume that a user has written. */
bool pv_may_satisfy_claims(const struct store_object *object);
/* Returns the PersistentVolume with this name, or NULL. */
const struct store_object *pv_find(const struct store *store, const char *name);
/* Like `pv_find`, but the volume's claimRef must name the PVC. The name of a provisioned volume
 * does not prove whose it is, because another namespace can force a collision of UIDs. */
const struct store_object *pv_find_claimed(const struct store *store, const char *name,
                                           const char *pvc_key);
/* Returns the PVC's binding, or else its reservation, or else NULL. */
const struct store_object *pv_binding_or_reservation(const struct store *store,
                                                     const struct store_object *pvc);
/* Returns true if the PVC has only a reservation, and its volume is no longer meant for it. */
bool pv_reservation_has_lapsed(const struct store *store, const struct store_object *pvc);
/* Records in a new binding whether the PVC's pods may use the volume on several nodes. */
void pv_set_sharing(const struct store_object *pv, const struct store_object *pvc,
                    struct model_binding *binding);
/* Returns true if `object`, a PersistentVolume or a StorageClass, allows volumes on `member`. */
bool pv_is_on_node(const struct store_object *object, const struct wire_member *member);
/* Returns true if the node's labels meet one requirement of a topology. */
bool pv_node_meets(const struct wire_member *member, const char *key, enum kube_operator relation,
                   struct model_strings values);

#endif
