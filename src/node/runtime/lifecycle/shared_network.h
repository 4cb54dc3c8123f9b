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
/* Returns the address of any pod. That of a joining pod is unset while it has no provider, because
 * a pod of another namespace may get the address. O(pods) for such a pod. */
struct address shared_network_address(const struct managed_pod *pod);
/* Takes the address from the pods that have joined this one, whose sandbox is being removed, and
 * sets their timers so that they notice. O(pods). */
void shared_network_withdraw(const struct managed_pod *provider);

/* One pod's sandbox, for a worker job. A provider may be freed while the job runs. */
struct network_sandbox {
    char pod_id[RUNTIME_POD_ID_CHARS + 1];
    pid_t pause_pid;
    char etc_dir[RUNTIME_PATH_BYTES_MAX];
};

/* Fails unless the shim has put both in one network namespace. Removes the links that an earlier
 * sandbox had, so that writing the pod's /etc files cannot change the provider's. */
int shared_network_prepare(const struct network_sandbox *own,
                           const struct network_sandbox *provider, struct error *error);
/* Replaces the pod's hosts and resolv.conf with links to the provider's. */
int shared_network_link_files(const struct network_sandbox *own,
                              const struct network_sandbox *provider, struct error *error);

#endif
