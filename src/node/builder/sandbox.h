/* Confines the builder to its pod. */
#ifndef SHOAL_NODE_BUILDER_SANDBOX_H
#define SHOAL_NODE_BUILDER_SANDBOX_H

#include <jansson.h>

#include "base/error.h"

/* Forks, and returns only in the child or on failure. The child is the first process of a new PID
 * namespace, in the pod's network namespace and the container's cgroup. Its root directory holds
 * little but SANDBOX_DATA_DIR. The parent forwards SIGTERM, and exits like the child once every
 * process of the build is gone. `setup` is the agent's first message.
 *
 * Unless it downloads a source, the child is the root of a new user namespace (docs/adr/0220). If
 * the host does not support that, it stays the host's root, and `ret_why_root` is the reason. */
int builder_sandbox_enter(const json_t *setup, struct error *ret_why_root, struct error *error);

#endif
