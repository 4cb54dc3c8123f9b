#include "requests.h"

uint64_t requests_disk_bytes(const struct runtime_pod *pod)
{
    uint64_t running_bytes = 0, largest_bytes = 0;
    /* Init containers come first, in the order in which they start. */
    for (size_t i = 0; i < pod->containers_count; i++) {
        const struct runtime_container *container = &pod->containers[i];
        const uint64_t own_bytes =
            container->ephemeral == NULL ? container->resources.disk_request_bytes : 0;
        const uint64_t bytes =
            own_bytes > UINT64_MAX - running_bytes ? UINT64_MAX : running_bytes + own_bytes;
        largest_bytes = bytes > largest_bytes ? bytes : largest_bytes;
        if (!container->init_container || container->sidecar)
            running_bytes = bytes;
    }
    return largest_bytes;
}
