/* Computes a pod's QoS class and OOM score from its requests and limits, as Kubernetes does. */
#include "model/pod/qos.h"

#include "admission/resource_amounts.h"
#include "base/json_foreach.h"
#include "base/minmax.h"
#include "model/decode/pod.h"
#include "model/pod/sizes.h"

#define SCORE_GUARANTEED  (-997)
#define SCORE_BEST_EFFORT 1000

static bool is_best_effort(struct container_size size)
{
    return container_size_equal(size, (struct container_size){0});
}

static bool is_guaranteed(struct container_size size)
{
    return size.cpu_limit_milli != 0 && size.memory_limit_bytes != 0 &&
           size.cpu_request_milli == size.cpu_limit_milli &&
           size.memory_request_bytes == size.memory_limit_bytes;
}

static enum model_qos qos_of_size(struct container_size size)
{
    return is_best_effort(size)  ? MODEL_QOS_BEST_EFFORT
           : is_guaranteed(size) ? MODEL_QOS_GUARANTEED
                                 : MODEL_QOS_BURSTABLE;
}

/* Adds a container to a set of classes, which has a bit for each. */
static unsigned with_class_of(unsigned classes, struct container_size size)
{
    return classes | 1u << qos_of_size(size);
}

/* Pod-level resources decide alone. Otherwise a pod is Burstable unless its containers agree. */
static enum model_qos qos_of_pod(struct container_size pod_level, unsigned classes)
{
    if (!is_best_effort(pod_level))
        return qos_of_size(pod_level);
    return classes == 1u << MODEL_QOS_GUARANTEED             ? MODEL_QOS_GUARANTEED
           : (classes & ~(1u << MODEL_QOS_BEST_EFFORT)) != 0 ? MODEL_QOS_BURSTABLE
                                                             : MODEL_QOS_BEST_EFFORT;
}

enum model_qos model_pod_qos(const struct model_pod *pod)
{
    unsigned classes = 0;
    for (size_t i = 0; i < pod->init_containers_count; i++)
        classes = with_class_of(classes, CONTAINER_SIZE_OF(pod->init_containers[i].resources));
    for (size_t i = 0; i < pod->containers_count; i++)
        classes = with_class_of(classes, CONTAINER_SIZE_OF(pod->containers[i].resources));
    return qos_of_pod(pod->size, classes);
}

const char *model_qos_class(const json_t *spec)
{
    static const char *const lists[] = {"initContainers", "containers"};
    static const char *const names[] = {[MODEL_QOS_BEST_EFFORT] = "BestEffort",
                                        [MODEL_QOS_BURSTABLE] = "Burstable",
                                        [MODEL_QOS_GUARANTEED] = "Guaranteed"};
    unsigned classes = 0;
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists[i]))
            classes = with_class_of(classes, model_container_size(container));
    return names[qos_of_pod(model_pod_level_size(spec), classes)];
}

static uint64_t add_request(uint64_t sum, const struct model_container *container, bool is_cpu)
{
    const struct model_container_resources *resources = &container->resources;
    const uint64_t amount = is_cpu ? resources->cpu_request_milli : resources->memory_request_bytes;
    return amount > UINT64_MAX - sum ? UINT64_MAX : sum + amount;
}

static uint64_t containers_request(const struct model_pod *pod, bool is_cpu)
{
    uint64_t running = 0, largest = 0;
    for (size_t i = 0; i < pod->init_containers_count; i++) {
        const uint64_t amount = add_request(running, &pod->init_containers[i], is_cpu);
        largest = max_u64(amount, largest);
        if (pod->init_containers[i].sidecar)
            running = amount;
    }
    for (size_t i = 0; i < pod->containers_count; i++)
        running = add_request(running, &pod->containers[i], is_cpu);
    return max_u64(running, largest);
}

uint64_t model_pod_cpu_request_milli(const struct model_pod *pod)
{
    return max_u64(containers_request(pod, true), pod->size.cpu_request_milli);
}

uint64_t model_pod_memory_request_bytes(const struct model_pod *pod)
{
    return max_u64(containers_request(pod, false), pod->size.memory_request_bytes);
}

static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return a == 0 || b == 0 ? a + b : min_u64(a, b);
}

struct container_size model_effective_size(const struct model_pod *pod,
                                           const struct model_container *container)
{
    struct container_size size = CONTAINER_SIZE_OF(container->resources);
    size.cpu_limit_milli = lower_limit(size.cpu_limit_milli, pod->size.cpu_limit_milli);
    size.memory_limit_bytes = lower_limit(size.memory_limit_bytes, pod->size.memory_limit_bytes);
    return size;
}

int32_t model_oom_score_adj(const struct model_pod *pod, const struct model_container *container,
                            uint64_t memory_bytes)
{
    enum model_qos qos = model_pod_qos(pod);
    if (qos == MODEL_QOS_GUARANTEED)
        return SCORE_GUARANTEED;
    if (qos == MODEL_QOS_BEST_EFFORT)
        return SCORE_BEST_EFFORT;
    /* Burstable pods score between Guaranteed and BestEffort. A larger memory request gives a lower
     * score. */
    const int32_t least = SCORE_BEST_EFFORT + SCORE_GUARANTEED;
    const uint64_t thousandth_bytes = memory_bytes / 1000 + 1;
    /* The containers divide what only the pod requests. */
    const uint64_t shared_bytes =
        (model_pod_memory_request_bytes(pod) - containers_request(pod, false)) /
        (pod->init_containers_count + pod->containers_count);
    uint64_t share = add_request(shared_bytes, container, false) / thousandth_bytes;
    if (share >= (uint64_t)(SCORE_BEST_EFFORT - least))
        return least;
    return share == 0 ? SCORE_BEST_EFFORT - 1 : SCORE_BEST_EFFORT - (int32_t)share;
}
