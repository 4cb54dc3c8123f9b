#include "src/node/runtime/policy/resource_requests.h"

/* Returns the most that the containers which run at the same time request together. */
static uint64_t peak_request(const struct runtime_pod *pod, uint64_t page_bytes,
                             uint64_t (*own)(const struct runtime_container *container,
                                             uint64_t page_bytes))
{
    uint64_t running_bytes = 0, largest_bytes = 0;
    /* Init containers come first, in the order in which they start. */
    for (size_t i = 0; i < pod->containers_count; i++) {
        const struct runtime_container *container = &pod->containers[i];
        const uint64_t own_bytes = container->ephemeral == NULL ? own(container, page_bytes) : 0;
        const uint64_t bytes =
            own_bytes > UINT64_MAX - running_bytes ? UINT64_MAX : running_bytes + own_bytes;
        largest_bytes = bytes > largest_bytes ? bytes : largest_bytes;
        if (!container->init_container || container->sidecar)
            running_bytes = bytes;
    }
    return largest_bytes;
}

static uint64_t own_disk_bytes(const struct runtime_container *container, uint64_t page_bytes)
{
    return container->resources.disk_request_bytes;
}

uint64_t requests_disk_bytes(const struct runtime_pod *pod)
{
    return peak_request(pod, 0, own_disk_bytes);
}

uint64_t requests_own_huge_bytes(const struct runtime_container *container, uint64_t page_bytes)
{
    for (size_t i = 0; i < container->resources.huge_pages_count; i++)
        if (container->resources.huge_pages[i].page_bytes == page_bytes)
            return container->resources.huge_pages[i].bytes;
    return 0;
}

uint64_t requests_huge_bytes(const struct runtime_pod *pod, uint64_t page_bytes)
{
    return peak_request(pod, page_bytes, requests_own_huge_bytes);
}
