/* Lists the pods that have, or may start, processes on this node. */
#ifndef SHOAL_RUNTIME_ACTIVE_PODS_H
#define SHOAL_RUNTIME_ACTIVE_PODS_H

#include "runtime/runtime.h"

/* Calls `visit` for each active pod. A pod is active from runtime_start_pod() until its cgroup is
 * permanently empty and its hooks have ended, so terminating pods count. `visit` returns false to
 * stop and must not call the runtime. O(pods). */
void runtime_each_active_pod(struct runtime *runtime,
                             bool (*visit)(void *context, const struct runtime_pod *pod),
                             void *context);

#endif
