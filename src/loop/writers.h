/*
 * Keeps a pod from starting while another pod of this node has data that they must not share. The
 * runtime's pods are the source: they include terminating pods, whose workload may be deleted, and
 * they are found again when the agent restarts.
 */
#ifndef SHOAL_LOOP_WRITERS_H
#define SHOAL_LOOP_WRITERS_H

#include "agent_internal.h"
#include "podspec.h"

/* The reason that a waiting pod shows. */
#define WRITERS_REASON "VolumeInUse"

/* Fails with ERROR_CONFLICT, naming the volume and the other pod, if the translated pod must wait:
 *  - for any pod that uses one of its ReadWriteOncePod claims;
 *  - for the terminating pod that it replaces, if both write to the same claim, host path or NFS
 *    directory;
 *  - for a pod of a deleted workload, if both write to a claim that is not ReadWriteMany.
 * O(pods of the node * their volumes * volumes of the pod). */
int writers_admit(struct agent *agent, const struct podspec *podspec, struct error *error);

#endif
