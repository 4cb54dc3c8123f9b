/* Computes what a pod as a whole has requested. */
#ifndef SHOAL_RUNTIME_POLICY_REQUESTS_H
#define SHOAL_RUNTIME_POLICY_REQUESTS_H

#include "runtime/pod.h"

/* Returns the ephemeral storage that the scheduler has reserved for the pod's containers: the most
 * that those which run at the same time request together. */
uint64_t requests_disk_bytes(const struct runtime_pod *pod);

#endif
