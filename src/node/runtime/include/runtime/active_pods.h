/* Lists the pods that have, or may start, processes on this node. */
#ifndef SHOAL_RUNTIME_ACTIVE_PODS_H
#define SHOAL_RUNTIME_ACTIVE_PODS_H

#include "runtime/runtime.h"

/* A pod is active from runtime_start_pod() until its cgroup is permanently empty and its hooks have
 * ended, so terminating pods count. The body must not remove pods. O(pods). */
#define RUNTIME_ACTIVE_PODS_FOREACH(pod, runtime)                                                  \
    for (const struct runtime_pod *pod = NULL;                                                     \
         (pod = runtime_next_active_pod(runtime, pod)) != NULL;)
/* `after` is NULL or the previous result. */
const struct runtime_pod *runtime_next_active_pod(struct runtime *runtime,
                                                  const struct runtime_pod *after);

#endif
