/* Reads the annotations by which PVCs are kept together on one node (model/object/volume_group.h).
 * One lists the PVCs of a group, the *siblings*, and the other names a selected node. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_COLOCATION_H
#define SHOAL_CONTROLLERS_VOLUMES_COLOCATION_H

#include "controllers/control.h"
#include "model/object/volume_group.h"
#include "store/objects.h"

struct sibling {
    struct bytes name;
    const struct store_object *pvc; /* NULL if it does not exist. */
    /* Its annotation lists the same PVCs, so it belongs to the group too. */
    bool is_mutual;
};

/* The PVCs that one PVC lists as its group. Valid until an object is written. */
struct siblings {
    struct sibling items[MODEL_VOLUME_GROUP_NAMES_MAX];
    size_t count;
    size_t read_bytes; /* Size of the objects that were read. */
};

/* Gets the PVCs that `pvc` lists, in that order. They usually include `pvc`. */
void siblings_find(const struct control_view *view, const struct store_object *pvc,
                   struct siblings *ret_siblings);
/* Returns the live node that was selected for the PVC, or NULL. O(members) if it names one. */
const struct control_member *siblings_selected_node(const struct control_view *view,
                                                    const struct store_object *pvc);

#endif
