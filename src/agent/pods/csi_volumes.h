/* Describes the CSI volumes of this node's pods to `node/csi`. */
#ifndef SHOAL_AGENT_PODS_CSI_VOLUMES_H
#define SHOAL_AGENT_PODS_CSI_VOLUMES_H

#include "src/agent/podspec/podspec.h"

struct agent;

/* Has the drivers mount the pod's volumes. Fails until all are mounted; waiting pods are retried
 * whenever that may have changed. Records an Event if something is wrong. */
int csi_volumes_publish(struct agent *agent, struct podspec *podspec,
                        const struct podspec_place *place, struct error *error);
/* The runtime's `confirm_volumes`. Fails while a volume is not mounted, and has its driver mount it
 * again. `user` is the agent. */
int csi_volumes_confirm(void *user, const struct runtime_pod *pod, struct error *error);
/* Publishes the volumes of running pods again if their drivers ask for that. */
void csi_volumes_republish(struct agent *agent);
/* Expands the mounted volume of a PVC if that is due. Fails if a Secret is missing. */
int csi_volumes_expand(struct agent *agent, const char *claim_key, struct error *error);
/* Has the drivers unmount the volumes of pods that will not run any more. */
void csi_volumes_release(struct agent *agent);

/* Returns true if the pod may be that of a driver, and the node has CSI volumes. */
bool csi_volumes_may_need(struct agent *agent, const char *pod_id);
/* Returns for how long a driver should outlive the request to stop it, so that it can unmount the
 * volumes of terminating pods. Returns 0 if there are none. */
uint64_t csi_volumes_unmount_ms(struct agent *agent);

#endif
