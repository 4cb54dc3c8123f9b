/* Computes what a pod as a whole has requested. */
#ifndef SHOAL_RUNTIME_POLICY_RESOURCE_REQUESTS_H
#define SHOAL_RUNTIME_POLICY_RESOURCE_REQUESTS_H

#include "runtime/pod.h"

/* Returns the ephemeral storage that the scheduler has reserved for the pod's containers: the most
 * that those which run at the same time request together. */
uint64_t requests_disk_bytes(const struct runtime_pod *pod);
/* Returns the bytes of huge pages of size `page_bytes` that the scheduler has reserved for the
 * pod's containers. */
uint64_t requests_huge_bytes(const struct runtime_pod *pod, uint64_t page_bytes);
uint64_t requests_own_huge_bytes(const struct runtime_container *container, uint64_t page_bytes);

#endif
