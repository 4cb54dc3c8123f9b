/* Reads the bindings of PVCs. */
#ifndef SHOAL_API_VOLUMES_BINDINGS_H
#define SHOAL_API_VOLUMES_BINDINGS_H

#include "model/object/volume.h"
#include "src/api/api_internal.h"

/* Reads this node's VolumeBinding of the PVC. Returns false if the PVC is not bound. */
bool binding_find(struct api *api, const struct store_object *pvc,
                  struct model_binding *ret_binding);

#endif
