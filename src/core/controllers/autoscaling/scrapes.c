/* Lists the metrics that this node should scrape from its pods (proto/placement.md 8.2). */
#include "base/memory.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/autoscaling/metric_evaluation.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

/* Any number of autoscalers can name one target, and each pod gets a copy of each identifier. */
#define METRICS_PER_WORKLOAD_MAX 8
#define IDENTIFIER_BYTES_MAX     1024

/* The metrics that have been listed for one workload. */
struct listed_metrics {
    const struct control_workload *workload;
    uint64_t hashes[METRICS_PER_WORKLOAD_MAX];
    size_t count;
};

struct search {
    const struct control *control;
    void (*visit)(void *context, const uint8_t pod_uid[static 16],
                  const struct kube_metric_identifier *identifier, uint64_t hash);
    void *context;
    struct listed_metrics *listed; /* Only of workloads that have pods on this node. */
    size_t count, capacity;
};

/* Returns false if the workload already has this metric, or too many. */
static bool add_metric(struct search *search, const struct control_workload *workload,
                       uint64_t hash)
{
    size_t at = 0;
    while (at < search->count && search->listed[at].workload != workload)
        at++;
    if (at == search->count) {
        MEM_GROW(search->listed, search->count, search->capacity);
        search->listed[search->count++] = (struct listed_metrics){.workload = workload};
    }
    struct listed_metrics *listed = &search->listed[at];
    for (size_t i = 0; i < listed->count; i++)
        if (listed->hashes[i] == hash)
            return false;
    if (listed->count == METRICS_PER_WORKLOAD_MAX)
        return false;
    listed->hashes[listed->count++] = hash;
    return true;
}

static void visit_pods(struct search *search, const struct scale_target *target,
                       const struct kube_metric_identifier *identifier)
{
    const uint64_t hash = metric_hash(identifier);
    for (size_t i = 0; i < target->workloads_count; i++) {
        const struct control_workload *workload =
            workload_find(search->control, target->workloads[i]->uid);
        const struct control_pod *pod = workload != NULL ? workload_pods_first(workload) : NULL;
        if (pod == NULL || !add_metric(search, workload, hash))
            continue;
        for (; pod != NULL; pod = workload_pods_after(workload, pod->uid))
            if (pod_is_active(pod))
                search->visit(search->context, pod->uid, identifier, hash);
    }
}

void control_each_scrape(const struct control *control, const struct store *store,
                         void (*visit)(void *context, const uint8_t pod_uid[static 16],
                                       const struct kube_metric_identifier *identifier,
                                       uint64_t hash),
                         void *context)
{
    struct scale_cache cache = {.node = control->config.node};
    struct search search = {control, visit, .context = context};
    STORE_OBJECTS_FOREACH (autoscaler, store,
                           MODEL_KEY_PREFIX(&model_kind_horizontalpodautoscaler, NULL)) {
        struct scale_target target = {.object = NULL};
        KUBE_FOREACH (metric, autoscaler_spec(autoscaler)->metrics) {
            const struct kube_metric_identifier *identifier = metric->pods->metric;
            if (identifier->is_set && identifier->json.size_bytes <= IDENTIFIER_BYTES_MAX &&
                (target.object != NULL ||
                 scale_target_init_cached(&target, &cache, store, autoscaler)))
                visit_pods(&search, &target, identifier);
        }
        scale_target_fini(&target);
    }
    mem_free(search.listed);
    scale_cache_fini(&cache);
}
