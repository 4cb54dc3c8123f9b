/* The object that an autoscaler scales, and the workloads whose pods it measures. */
#ifndef SHOAL_CONTROLLERS_AUTOSCALING_SCALE_TARGET_H
#define SHOAL_CONTROLLERS_AUTOSCALING_SCALE_TARGET_H

#include <jansson.h>

#include "model/kind.h"
#include "model/kube/shoal.h"
#include "store/loops.h"

/* The pointers are valid until the store changes. */
struct scale_target {
    const struct store_object *object; /* A workload or a custom object. */
    bool is_custom;
    uint32_t custom_replicas; /* What the custom object asks for. */
    /* `object` itself, or the workloads with pods that match the selector in its Scale. */
    const struct store_object **workloads;
    size_t workloads_count, workloads_capacity;
};

static inline const struct kube_horizontal_pod_autoscaler_spec *
autoscaler_spec(const struct store_object *autoscaler)
{
    return KUBE_OF(horizontal_pod_autoscaler, autoscaler)->spec;
}

/* Returns the built-in object that the autoscaler scales, or NULL. */
const struct store_object *autoscaler_scaled(const struct store *store,
                                             const struct store_object *autoscaler);
/* Returns a Pod, or the pod template of another workload. */
const struct kube_pod_outline *pod_outline_of(const struct store_object *workload);
/* Returns the Ingress or Service whose requests the proxies count for a MetricSpec, or NULL. */
const struct store_object *autoscaler_counted(const struct store *store,
                                              const struct store_object *autoscaler,
                                              const struct kube_metric_spec *metric);

/* Returns false, with nothing to free, if the target does not
 * exist or has no scale subresource. O(workloads in the namespace) for a custom object. */
bool scale_target_init(struct scale_target *target, const struct store *store,
                       const struct store_object *autoscaler);
/* What the targets of many autoscalers share, so that each does not read all workloads of its
 * namespace again. Zero all members but `node`. It is valid until a workload changes. */
struct scale_cache {
    uint64_t node; /* Unless it is 0, selectors match only the workloads with a pod on this node. */
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1]; /* The namespace of `candidates`. */
    struct scale_candidate *candidates;
    size_t candidates_count, candidates_capacity;
};
void scale_cache_fini(struct scale_cache *cache);
/* Like `scale_target_init`. Visit the autoscalers in the order of their keys. */
bool scale_target_init_cached(struct scale_target *target, struct scale_cache *cache,
                              const struct store *store, const struct store_object *autoscaler);
void scale_target_fini(struct scale_target *target);
bool scale_target_has_workload(const struct scale_target *target, const uint8_t uid[static 16]);

#endif
