/* Computes a pod's QoS class and OOM score from its requests and limits, as Kubernetes does. */
#include "spec/pod.h"

#define SCORE_GUARANTEED  (-997)
#define SCORE_BEST_EFFORT 1000

static bool asks_for_nothing(const struct spec_container_resources *resources)
{
    return resources->cpu_request_milli == 0 && resources->cpu_limit_milli == 0 &&
           resources->memory_request_bytes == 0 && resources->memory_limit_bytes == 0;
}

static bool has_what_it_asks_for(const struct spec_container_resources *resources)
{
    return resources->cpu_limit_milli != 0 && resources->memory_limit_bytes != 0 &&
           resources->cpu_request_milli == resources->cpu_limit_milli &&
           resources->memory_request_bytes == resources->memory_limit_bytes;
}

enum spec_qos spec_pod_qos(const struct spec_pod *pod)
{
    bool best_effort = true;
    bool guaranteed = true;
    size_t count = pod->init_containers_count + pod->containers_count;
    for (size_t i = 0; i < count; i++) {
        const struct spec_container *container =
            i < pod->init_containers_count ? &pod->init_containers[i]
                                           : &pod->containers[i - pod->init_containers_count];
        best_effort = best_effort && asks_for_nothing(&container->resources);
        guaranteed = guaranteed && has_what_it_asks_for(&container->resources);
    }
    if (best_effort)
        return SPEC_QOS_BEST_EFFORT;
    return guaranteed ? SPEC_QOS_GUARANTEED : SPEC_QOS_BURSTABLE;
}

int32_t spec_oom_score_adj(const struct spec_pod *pod, const struct spec_container *container,
                           uint64_t memory_bytes)
{
    enum spec_qos qos = spec_pod_qos(pod);
    if (qos == SPEC_QOS_GUARANTEED)
        return SCORE_GUARANTEED;
    if (qos == SPEC_QOS_BEST_EFFORT)
        return SCORE_BEST_EFFORT;
    /* The score falls as the memory request grows, but stays between those of the other two
     * classes. */
    const int32_t least = SCORE_BEST_EFFORT + SCORE_GUARANTEED;
    const uint64_t thousandth_bytes = memory_bytes / 1000 + 1;
    uint64_t share = container->resources.memory_request_bytes / thousandth_bytes;
    if (share >= (uint64_t)(SCORE_BEST_EFFORT - least))
        return least;
    return share == 0 ? SCORE_BEST_EFFORT - 1 : SCORE_BEST_EFFORT - (int32_t)share;
}
