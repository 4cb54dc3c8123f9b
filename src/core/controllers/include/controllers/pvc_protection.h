/* A deleted PersistentVolumeClaim stays while a pod uses it (docs/adr/0165). */
#ifndef SHOAL_CONTROLLERS_PVC_PROTECTION_H
#define SHOAL_CONTROLLERS_PVC_PROTECTION_H

#include "controllers/control.h"

/* Returns true if `key` names a PVC that an unfinished pod on a live node mounts, or may mount
 * because this node does not have its template. O(pods in its namespace). */
bool control_pvc_is_in_use(const struct control *control, const struct store *store,
                           const char *key);

#endif
