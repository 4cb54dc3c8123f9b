/* Prevents a pod from starting while another local pod uses data that they must not share. It
 * checks the runtime's pods, because they include terminating pods of deleted workloads and survive
 * an agent restart. */
#ifndef SHOAL_AGENT_VOLUMES_WRITE_CONFLICTS_H
#define SHOAL_AGENT_VOLUMES_WRITE_CONFLICTS_H

#include "src/agent/podspec/podspec.h"

struct agent;

/* The reason shown for a waiting pod. */
#define WRITERS_REASON "VolumeInUse"

/* Fails with ERROR_CONFLICT, naming the volume and the other pod, if the translated pod must wait:
 * - for any pod that uses one of its ReadWriteOncePod PVCs;
 * - for the terminating pod that it replaces, if both write to the same PVC, host path or remote
 *   directory;
 * - for a pod of a deleted workload, if both write to a PVC that is not ReadWriteMany.
 * O(pods of the node * their volumes * volumes of the pod). */
int writers_admit(struct agent *agent, const struct podspec *podspec, struct error *error);

#endif
