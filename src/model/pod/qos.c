/* Computes a pod's QoS class and OOM score from its requests and limits, as Kubernetes does. */
#include "model/pod/qos.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/decode/pod.h"
#include "model/pod/huge_pages.h"
#include "model/pod/sizes.h"
#include "model/units/quantity.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/validation/formats.h"

#define SCORE_GUARANTEED  (-997)
#define SCORE_BEST_EFFORT 1000

static uint64_t amount_in(const struct model_pairs *amounts, const char *name)
{
    uint64_t amount = 0;
    (void)(string_equal(name, "cpu") ? model_quantity_parse_milli : model_quantity_parse_whole)(
        model_pairs_text(amounts, name), &amount);
    return amount;
}

uint64_t model_limit_of(const struct kube_resource_requirements *resources, const char *name)
{
    return amount_in(&resources->limits, name);
}

uint64_t model_request_of(const struct kube_resource_requirements *resources, const char *name)
{
    const bool is_set = model_pairs_get(&resources->requests, name) != NULL;
    return amount_in(is_set ? &resources->requests : &resources->limits, name);
}

struct container_size model_size_of(const struct kube_resource_requirements *resources)
{
    return (struct container_size){.cpu_request_milli = model_request_of(resources, "cpu"),
                                   .cpu_limit_milli = model_limit_of(resources, "cpu"),
                                   .memory_request_bytes = model_request_of(resources, "memory"),
                                   .memory_limit_bytes = model_limit_of(resources, "memory")};
}

uint64_t model_units_of(const struct kube_resource_requirements *resources, const char *name)
{
    const uint64_t unit_bytes = model_extended_unit_bytes(name),
                   limit = model_limit_of(resources, name);
    return unit_bytes != 0 ? limit / unit_bytes + (limit % unit_bytes != 0)
           : model_resource_kind(name) == MODEL_RESOURCE_COUNT ? limit
                                                               : 0;
}

uint64_t model_requests_count(const struct model_requests *requests, const char *name)
{
    for (size_t i = 0; i < requests->extended_count; i++)
        if (string_equal(requests->extended[i].name, name))
            return requests->extended[i].count;
    return 0;
}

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
    KUBE_FOREACH (container, pod->all_containers)
        classes = with_class_of(classes, model_size_of(container->resources));
    return qos_of_pod(pod->size, classes);
}

const char *model_qos_class(const json_t *spec)
{
    static const char *const lists[] = {"initContainers", "containers"};
    static const char *const names[] = {[MODEL_QOS_BEST_EFFORT] = "BestEffort",
                                        [MODEL_QOS_BURSTABLE] = "Burstable",
                                        [MODEL_QOS_GUARANTEED] = "Guaranteed"};
    unsigned classes = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        JSON_ARRAY_FOREACH (container, json_object_get(spec, lists[i]))
            classes = with_class_of(classes, model_container_size(container));
    return names[qos_of_pod(model_pod_level_size(spec), classes)];
}

static uint64_t add_request(uint64_t sum, const struct kube_container *container, bool is_cpu)
{
    const uint64_t amount = model_request_of(container->resources, is_cpu ? "cpu" : "memory");
    return amount > UINT64_MAX - sum ? UINT64_MAX : sum + amount;
}

static uint64_t containers_request(const struct model_pod *pod, bool is_cpu)
{
    uint64_t running = 0, largest = 0;
    KUBE_FOREACH (container, pod->fields.init_containers) {
        const uint64_t amount = add_request(running, container, is_cpu);
        largest = max_u64(amount, largest);
        if (container->restart_policy == KUBE_RESTART_POLICY_ALWAYS)
            running = amount;
    }
    KUBE_FOREACH (container, pod->fields.containers)
        running = add_request(running, container, is_cpu);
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

/* Returns the stricter of two limits, where 0 means unlimited. */
static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return a == 0 || b == 0 ? a + b : min_u64(a, b);
}

struct container_size model_effective_size(const struct model_pod *pod,
                                           const struct kube_container *container)
{
    struct container_size size = model_size_of(container->resources);
    size.cpu_limit_milli = lower_limit(size.cpu_limit_milli, pod->size.cpu_limit_milli);
    size.memory_limit_bytes = lower_limit(size.memory_limit_bytes, pod->size.memory_limit_bytes);
    return size;
}

int32_t model_oom_score_adj(const struct model_pod *pod, const struct kube_container *container,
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
    /* A pod-level request above the total of the containers is divided equally among them. */
    const uint64_t shared_bytes =
        (model_pod_memory_request_bytes(pod) - containers_request(pod, false)) /
        pod->all_containers.count;
    uint64_t share = add_request(shared_bytes, container, false) / thousandth_bytes;
    if (share >= (uint64_t)(SCORE_BEST_EFFORT - least))
        return least;
    return share == 0 ? SCORE_BEST_EFFORT - 1 : SCORE_BEST_EFFORT - (int32_t)share;
}
