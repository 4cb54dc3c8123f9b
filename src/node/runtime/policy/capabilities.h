/* Computes a container's Linux capabilities. */
#ifndef SHOAL_RUNTIME_POLICY_CAPABILITIES_H
#define SHOAL_RUNTIME_POLICY_CAPABILITIES_H

#include <stdint.h>

#include "base/error.h"
#include "runtime/pod.h"

/* Returns a mask in which bit n is capability n. Starts from Docker's default set (docs.docker.com,
 * "Runtime privilege and Linux capabilities") and applies changes in containerd's order: add ALL,
 * drop ALL, other adds, other drops. Fails with ERROR_INVALID for an unknown name. */
int caps_resolve(const struct runtime_container *container, uint64_t *ret_mask,
                 struct error *error);

#endif
