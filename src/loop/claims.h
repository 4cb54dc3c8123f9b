/*
 * PersistentVolumeClaims of this node's pods: where their data is. The brain starts a pod only
 * where its claims are bound; what is left is to create the directory.
 */
#ifndef SHOAL_LOOP_CLAIMS_H
#define SHOAL_LOOP_CLAIMS_H

#include "agent_internal.h"
#include "podspec.h"
#include "spec/volume.h"

/* Valid until the next step. */
struct bound_claim {
    struct brain_object claim;
    struct spec_binding binding;
    wall_ms_t bound_wall_ms;
    struct wire_version version; /* of the binding */
};

/* Both return false unless the PVC exists and is bound. */
bool claims_find(const struct agent *agent, const char *claim_key, struct bound_claim *ret_bound);
bool claims_of_binding(const struct agent *agent, const struct brain_object *binding,
                       struct bound_claim *ret_bound);
/* Returns true if the binding's node has or had this node's name. */
bool claims_names_this_host(const struct agent *agent, const struct spec_binding *binding);
/* Returns true if the PVC has had data on this node that the disk may have no record of: it was
 * moved here, or the node's state was restored onto an empty disk or from an older image of the
 * disk. Such a volume must not be created empty. */
bool claims_is_inherited(const struct agent *agent, const struct bound_claim *bound);

/* ERROR_DENIED: this node has a volume of that name for another PVC with the same UID. */
int claims_check_owner(const struct agent *agent, const char *claim_key,
                       const uint8_t claim_uid[static 16], const char *volume, struct error *error);

/* Fills podspec->claims. ERROR_UNAVAILABLE: a volume is being made; then pods that wait are tried
 * again. Others: the claim is gone, or its data is not here. */
int claims_read(struct agent *agent, struct podspec *podspec, struct error *error);
/* Where the data of a claim is that is bound to this node: its path; or, on an NFS server,
 * "server", "path" and "options". A new reference. NULL without an error: it is not made yet.
 * ERROR_DENIED: the volume was made for another claim with the same UID. */
json_t *claims_data(const struct agent *agent, const char *claim_key,
                    const struct spec_binding *binding, struct error *error);
/* The same for a PersistentVolume that a user has described. NULL without an error: there is no
 * such volume. ERROR_DENIED: this node forbids host paths. */
json_t *claims_described_data(const struct agent *agent, const char *name, struct error *error);

#endif
