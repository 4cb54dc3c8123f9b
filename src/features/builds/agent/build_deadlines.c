#include "src/features/builds/agent/build_deadlines.h"

#define HOUR_MS ((uint64_t)3600 * 1000)
/* A client connects as soon as it sees that its pod is running. */
#define CONNECT_MS_MAX 30000
/* Longer than a client waits for its pod to start. */
#define START_MS_MAX 600000

bool build_is_overdue(const char *namespace_name, uint64_t running_ms)
{
    return namespace_name != NULL && running_ms > BUILD_HOURS_MAX * HOUR_MS;
}

bool build_client_is_overdue(const struct runtime_status *pod, wall_ms_t now_wall_ms)
{
    const struct runtime_container_status *container = &pod->containers[0];
    if (container->state == RUNTIME_CONTAINER_RUNNING)
        return container->started_wall_ms + CONNECT_MS_MAX < now_wall_ms;
    if (container->state == RUNTIME_CONTAINER_TERMINATED)
        return container->last.finished_wall_ms + CONNECT_MS_MAX < now_wall_ms;
    return pod->started_wall_ms + START_MS_MAX < now_wall_ms;
}
