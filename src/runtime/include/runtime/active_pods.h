/* The pods that have, or may get, processes on this node. */
#ifndef SHOAL_RUNTIME_ACTIVE_PODS_H
#define SHOAL_RUNTIME_ACTIVE_PODS_H

#include "runtime/runtime.h"

/* Visits each pod from runtime_start_pod until its cgroup is empty for good, so terminating pods
 * too. `visit` returns false to stop, and must not call the runtime. O(pods). */
void runtime_each_active_pod(struct runtime *runtime,
                             bool (*visit)(void *context, const struct runtime_pod *pod),
                             void *context);

#endif
