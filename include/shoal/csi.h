/* The volumes of CSI drivers, as a node mounts them (docs/adr/0235). The core starts a pod only
 * once its volumes are attached. The agent reports what it has mounted with VOLUME_MOUNTS_LISTED.
 */
#ifndef SHOAL_CSI_H
#define SHOAL_CSI_H

#include "shoal/core.h"

/* Returns a new object that describes the external volume of a PVC:
 *
 *     name            of the PersistentVolume
 *     spec            its spec
 *     publishContext  from this node's VolumeAttachment, if it has one
 *     expandToBytes   only while the node has to expand the file system
 *
 * Fails with ERROR_UNAVAILABLE unless the volume is attached to this node. */
json_t *core_csi_volume(const struct core *core, const char *claim_key, struct error *error);
/* Returns false if only a CSI driver may copy the PVC `source_key` for the PVC `claim_key`. */
bool core_may_clone_locally(const struct core *core, const char *claim_key, const char *source_key);
/* Returns true if an unfinished pod on any node has the PVC `claim_key`. O(pods of its namespace).
 */
bool core_pvc_is_in_use(const struct core *core, const char *claim_key);

#endif
