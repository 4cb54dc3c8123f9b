/* Reads the bindings of PVCs. */
#ifndef SHOAL_API_VOLUMES_BINDINGS_H
#define SHOAL_API_VOLUMES_BINDINGS_H

#include "api_internal.h"
#include "model/object/volume.h"

/* Reads this node's VolumeBinding of the PVC. Returns false if the PVC is not bound. */
bool binding_find(struct api *api, const struct store_object *pvc,
                  struct model_binding *ret_binding);

#endif
