/* Pods that run in the network namespace of another pod, their provider (`joined_network` in
 * runtime/pod.h). The provider owns the interface, the address and the host ports. */
#ifndef SHOAL_RUNTIME_LIFECYCLE_SHARED_NETWORK_H
#define SHOAL_RUNTIME_LIFECYCLE_SHARED_NETWORK_H

#include "src/node/runtime/runtime_internal.h"

/* Returns the provider that a new sandbox of the pod can join, or else NULL and an error. O(pods).
 */
const struct managed_pod *shared_network_find(const struct managed_pod *pod, struct error *error);
/* Returns true if the running pod has joined a network whose provider is gone. O(pods). */
bool shared_network_is_lost(const struct managed_pod *pod);
/* Checks the pods that may have joined this one, whose sandbox is being removed. O(pods). */
void shared_network_withdraw(const struct managed_pod *provider);
/* Takes the place of job_attach(). */
void job_join_network(struct managed_pod *pod);

#endif
