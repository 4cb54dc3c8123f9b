/* Lists the pods that use a host path. */
#ifndef SHOAL_RUNTIME_MOUNT_USERS_H
#define SHOAL_RUNTIME_MOUNT_USERS_H

#include "runtime/runtime.h"

/* Visits the pods that use `host_path` as a volume, except finished and stopping ones. `visit` may
 * stop the pod. O(pods). */
void runtime_each_pod_using_path(struct runtime *runtime, const char *host_path,
                                 void (*visit)(void *context, const char *id, uint32_t grace_ms),
                                 void *context);

#endif
