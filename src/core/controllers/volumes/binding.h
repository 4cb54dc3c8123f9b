/* Binds PersistentVolumeClaims to nodes and volumes. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_BINDING_H
#define SHOAL_CONTROLLERS_VOLUMES_BINDING_H

#include "controllers/control.h"
#include "model/decode/workload.h"
#include "model/object/volume.h"
#include "store/objects.h"

struct control_workload;
struct control_pod;
struct reconcile_context;

/* Binds and attaches the pod's PVCs. Returns true if all are usable on this node. Otherwise
 * schedules a retry, or stops and frees the pod if a PVC is bound to another node. */
bool volumes_prepare(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct control_pod *pod, const struct model_workload *spec);
/* Takes the register of an existing volume for a PVC without a pod. That is `wanted`, unless this
 * node has begun to take another one. Returns the volume once it belongs to the PVC. Otherwise
 * returns NULL, and sets when to call again. */
const struct store_object *volumes_take(const struct reconcile_context *ctx,
                                        const struct store_object *pvc,
                                        const struct store_object *wanted,
                                        boot_ms_t *ret_again_boot_ms);
void volumes_fini(struct control *control);
/* Writes the object `key`, which `pvc` owns. Takes ownership of `spec`. */
void volumes_write_owned(const struct reconcile_context *ctx, const struct store_object *pvc,
                         const char *key, json_t *spec);
void volumes_publish_binding(const struct reconcile_context *ctx, const struct store_object *pvc,
                             const struct model_binding *binding);

#endif
