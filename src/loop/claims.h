/*
 * PersistentVolumeClaims of this node's pods: where their data is. The brain starts a pod only
 * where its claims are bound; what is left is to make the folder, and to give it up with the claim.
 */
#ifndef SHOAL_LOOP_CLAIMS_H
#define SHOAL_LOOP_CLAIMS_H

#include "agent_internal.h"
#include "podspec.h"
#include "spec/volume.h"

/* Fills podspec->claims. ERROR_UNAVAILABLE: a volume is being made; then pods that wait are tried
 * again. Others: the claim is gone, or its data is not here. */
int claims_read(struct agent *agent, struct podspec *podspec, struct error *error);
/* Where the data of a claim is that is bound to this node: its path; or, on an NFS server,
 * "server", "path" and "options". A new reference. NULL without an error: it is not made yet.
 * ERROR_DENIED: the volume was made for another claim with the same UID. */
json_t *claims_data(const struct agent *agent, const char *claim_key,
                    const struct spec_binding *binding, struct error *error);
/* From time to time: gives up the volumes whose claims are deleted, unless they are to be kept. */
void claims_review(struct agent *agent);

#endif
