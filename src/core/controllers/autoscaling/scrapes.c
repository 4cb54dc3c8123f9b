/* Lists the metrics that this node should scrape from its pods (proto/placement.md 8.2). */
#include "autoscaler.h"
#include "metrics.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"

struct search {
    const struct control *control;
    const struct store *store;
    void (*visit)(void *context, const uint8_t pod_uid[static 16], const json_t *identifier,
                  uint64_t hash);
    void *context;
    struct scale_cache *cache;
};

static void visit_pods(const struct search *search, const struct scale_target *target,
                       const json_t *identifier)
{
    const uint64_t hash = metric_hash(identifier);
    for (size_t i = 0; i < target->workloads_count; i++) {
        const struct control_workload *workload =
            workload_find(search->control, target->workloads[i]->uid);
        const struct control_pod *pod = workload != NULL ? workload_pods_first(workload) : NULL;
        for (; pod != NULL; pod = workload_pods_after(workload, pod->uid))
            if (!pod->stopping && !pod->finished)
                search->visit(search->context, pod->uid, identifier, hash);
    }
}

static bool visit_autoscaler(void *context, const struct store_object *autoscaler)
{
    const struct search *search = context;
    json_t *spec = slice_parse(slice_member(autoscaler->body, "spec"));
    const json_t *metrics = json_object_get(spec, "metrics");
    struct scale_target target;
    if (field_find(metrics, "type", "Pods") != NULL &&
        scale_target_init_cached(&target, search->cache, search->store, autoscaler, spec)) {
        for (size_t i = 0; i < json_array_size(metrics); i++) {
            const json_t *identifier = field_at(json_array_get(metrics, i), "pods.metric");
            if (identifier != NULL)
                visit_pods(search, &target, identifier);
        }
        scale_target_fini(&target);
    }
    json_decref(spec);
    return true;
}

void control_each_scrape(const struct control *control, const struct store *store,
                         void (*visit)(void *context, const uint8_t pod_uid[static 16],
                                       const json_t *identifier, uint64_t hash),
                         void *context)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct scale_cache cache = {.node = control->config.node};
    store_each_object(store, model_key_prefix(&model_kind_horizontalpodautoscaler, NULL, prefix),
                      visit_autoscaler, &(struct search){control, store, visit, context, &cache});
    scale_cache_fini(&cache);
}
