/* PodDisruptionBudget (policy/v1): computes how many of the selected pods may be evicted at once,
 * as the Kubernetes disruption controller does. */
#ifndef SHOAL_MODEL_DECODE_DISRUPTION_BUDGET_H
#define SHOAL_MODEL_DECODE_DISRUPTION_BUDGET_H

#include <jansson.h>

#include "model/decode/workload.h"
#include "model/types.h"

struct model_budget {
    const struct kube_label_selector *selector; /* If it is unset, no pod matches. */
    bool lacks_share; /* It has neither field, and so allows no eviction, as in Kubernetes. */
    bool is_max_unavailable; /* True if `share` is maxUnavailable, false if minAvailable. */
    struct model_int_or_percent share;
    bool always_evict_unhealthy; /* unhealthyPodEvictionPolicy: AlwaysAllow */
};

/* The pods that a budget selects. */
struct model_budget_pods {
    uint32_t count;
    uint32_t wanted; /* Total desired replicas of the pods' workloads. */
    uint32_t healthy_count;
};

/* The counts reported in `status`. */
struct model_budget_state {
    uint32_t expected;
    uint32_t desired_healthy;
    uint32_t healthy;
    uint32_t allowed;
};

/* The result borrows its selector from `spec`. A corrupt budget selects no pods. */
struct model_budget model_budget_of(const struct kube_pod_disruption_budget_spec *spec);

/* Returns true if the budget selects `pod`, an API object in the same namespace. */
bool model_budget_selects(const struct model_budget *budget, const json_t *pod);
struct model_budget_state model_budget_count(const struct model_budget *budget,
                                             const struct model_budget_pods *pods);
/* Returns true if a pod may be evicted. An unhealthy pod may also be evicted if the budget is met
 * without it. */
bool model_budget_allows(const struct model_budget *budget, const struct model_budget_state *state,
                         bool pod_is_healthy);

#endif
