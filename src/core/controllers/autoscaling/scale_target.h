/* The object that an autoscaler scales, and the workloads whose pods it measures. */
#ifndef SHOAL_CONTROLLERS_AUTOSCALING_SCALE_TARGET_H
#define SHOAL_CONTROLLERS_AUTOSCALING_SCALE_TARGET_H

#include <jansson.h>

#include "model/kind.h"
#include "store/assignments.h"
#include "store/objects.h"

/* The pointers are valid until the store changes. */
struct scale_target {
    const struct store_object *object; /* A workload or a custom object. */
    bool is_custom;
    uint32_t custom_replicas; /* What the custom object asks for. */
    /* `object` itself, or the workloads with pods that match the selector in its Scale. */
    const struct store_object **workloads;
    size_t workloads_count, workloads_capacity;
};

/* Returns the built-in object that a reference in the autoscaler names, or NULL. */
const struct store_object *scale_reference_find(const struct store *store,
                                                const struct store_object *autoscaler,
                                                const json_t *reference,
                                                const char *api_version_default);
/* Returns the Ingress or Service whose requests the proxies count for a MetricSpec, or NULL. */
const struct store_object *autoscaler_counted(const struct store *store,
                                              const struct store_object *autoscaler,
                                              const json_t *metric);

/* `spec` is that of the autoscaler. Returns false, with nothing to free, if the target does not
 * exist or has no scale subresource. O(workloads in the namespace) for a custom object. */
bool scale_target_init(struct scale_target *target, const struct store *store,
                       const struct store_object *autoscaler, const json_t *spec);
/* What the targets of many autoscalers share, so that each does not parse its definition and all
 * workloads of its namespace again. Zero all members but `node`. It is valid until a workload or a
 * definition changes. */
struct scale_cache {
    uint64_t node; /* Unless it is 0, selectors match only the workloads with a pod on this node. */
    json_t *paths; /* The `scale` of each version and kind. */
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1]; /* Of `candidates`. */
    struct scale_candidate *candidates;
    size_t candidates_count, candidates_capacity;
};
void scale_cache_fini(struct scale_cache *cache);
/* Like `scale_target_init`. Visit the autoscalers in the order of their keys. */
bool scale_target_init_cached(struct scale_target *target, struct scale_cache *cache,
                              const struct store *store, const struct store_object *autoscaler,
                              const json_t *spec);
void scale_target_fini(struct scale_target *target);
bool scale_target_has_workload(const struct scale_target *target, const uint8_t uid[static 16]);
/* Visit the assignments of all its workloads. `visit` must return true. */
void scale_target_each_pod(const struct scale_target *target, const struct store *store,
                           store_assignment_visit visit, void *context);
void scale_target_each_brief(const struct scale_target *target, const struct store *store,
                             store_assignment_brief_visit visit, void *context);

#endif
