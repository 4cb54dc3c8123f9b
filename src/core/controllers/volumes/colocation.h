/* Reads the annotations by which PVCs are kept together (model/object/volume_group.h). Both are
 * ignored until every node supports them, so that all nodes agree on where a pod may run. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_COLOCATION_H
#define SHOAL_CONTROLLERS_VOLUMES_COLOCATION_H

#include "controllers/control.h"
#include "model/object/volume_group.h"
#include "store/objects.h"

struct sibling {
    struct bytes name;
    const struct store_object *pvc; /* NULL if it does not exist. */
    bool is_mutual;                 /* It has the same list. */
};

/* Valid until an object is written. */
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
