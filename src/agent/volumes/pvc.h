/* Locates the data of the PersistentVolumeClaims that this node's pods use. The core starts a pod
 * only where its PVCs are bound, so the agent only has to create the directory. */
#ifndef SHOAL_AGENT_VOLUMES_PVC_H
#define SHOAL_AGENT_VOLUMES_PVC_H

#include "model/object/volume.h"
#include "shoal/core.h"
#include "src/agent/podspec/podspec.h"

struct agent;

/* A bound PVC. Valid until the next `core_step`. */
struct bound_pvc {
    struct store_object claim;
    struct model_binding binding;
    wall_ms_t bound_wall_ms;
    struct wire_version version; /* Version of the binding. */
};

/* Both return false unless the PVC exists and is bound. */
bool pvc_find(const struct agent *agent, const char *claim_key, struct bound_pvc *ret_bound);
/* Returns the PersistentVolume with this name, or NULL. */
const struct store_object *pvc_find_volume(const struct agent *agent, const char *name);
bool pvc_of_binding(const struct agent *agent, const struct store_object *binding,
                    struct bound_pvc *ret_bound);
/* Returns a new manifest (volume/manifest.h) for a volume that is filled before the PVC is bound.
 */
json_t *pvc_first_manifest(const struct store_object *claim);
/* Returns true if the binding's node has or had this node's name. */
bool pvc_binding_names_this_node(const struct agent *agent, const struct bound_pvc *bound);
/* Returns true if the PVC may have had data that this disk has no record of: it was moved or failed
 * over here, or the node's state was restored onto an empty disk or from an older disk image. Such
 * a volume must not be created empty. */
bool pvc_is_inherited(const struct agent *agent, const struct bound_pvc *bound);

/* Record an Event about the PVC, if it exists. */
void pvc_event(struct agent *agent, const char *claim_key, bool is_warning, const char *reason,
               const char *message);
void pvc_warn(struct agent *agent, const char *claim_key, const char *reason, const char *message);

/* Fails with ERROR_DENIED if the volume belongs to another PVC with the same UID. */
int pvc_check_owner(const struct agent *agent, const char *claim_key,
                    const uint8_t claim_uid[static 16], const char *volume, struct error *error);

/* Fills in `claims`, `claim_epochs` and `external_claims`. Fails with ERROR_UNAVAILABLE while a
 * volume is being created; waiting pods are retried afterward. Other errors mean that the PVC is
 * gone or its data is not on this node. */
int pvc_read(struct agent *agent, struct podspec *podspec, struct error *error);
/* Returns a new reference to the location of a PVC bound to this node: a path, or the object of
 * `model_volume_describe_remote`. Returns NULL without an error if the volume does not
 * exist yet. Fails with ERROR_DENIED if the volume belongs to another PVC with the same UID. */
json_t *pvc_data(const struct agent *agent, const char *claim_key,
                 const struct model_binding *binding, struct error *error);
/* Returns the location of a user-defined PersistentVolume, or NULL without an error if there is
 * none. Fails with ERROR_DENIED if this node forbids host paths. */
json_t *pvc_static_volume_data(const struct agent *agent, const char *name, struct error *error);

#endif
