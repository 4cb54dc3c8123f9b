/* Confines the builder to its pod. */
#ifndef SHOAL_BUILD_PROCESS_SANDBOX_H
#define SHOAL_BUILD_PROCESS_SANDBOX_H

#include <jansson.h>

#include "base/error.h"

/* Where the scratch directory appears in the sandbox. The image store is in its "images". */
#define SANDBOX_DATA_DIR "/data"

/* Forks, and returns only in the child or on failure. The child is the first process of a new PID
 * namespace, in the pod's network namespace and the container's cgroup. Its root directory holds
 * little but SANDBOX_DATA_DIR and the cgroups. The parent forwards SIGTERM, and exits like the
 * child once every process of the build is gone. `setup` is the agent's first message. */
int builder_sandbox_enter(const json_t *setup, struct error *error);

#endif
