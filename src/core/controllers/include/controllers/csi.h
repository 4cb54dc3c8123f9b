/* The volumes of CSI drivers (docs/adr/0234 and 0235). */
#ifndef SHOAL_CONTROLLERS_CSI_H
#define SHOAL_CONTROLLERS_CSI_H

#include "controllers/control.h"
#include "store/objects.h"

/* Implements `core_csi_volume`. `node_name` is this node's. */
json_t *control_csi_volume(const struct control *control, const struct store *store,
                           const char *claim_key, struct bytes node_name, struct error *error);
/* Implements `core_may_clone_locally`. */
bool control_may_clone_locally(const struct store *store, const char *claim_key,
                               const char *source_key);
/* Returns true for an external PersistentVolume whose PVC exists. Its deletion has to wait. */
bool control_pv_is_bound(const struct store *store, const struct store_object *object);
/* Returns true while a volume is pinned to this node, which outlasts its pods until it is unstaged.
 * If the agent stopped now, other nodes would wait for it. */
bool control_has_pin(const struct control *control);

#endif
