/*
 * policy/v1 PodDisruptionBudget: how many of the pods that it selects may be ended at once by those
 * who can wait. Counts as Kubernetes' disruption controller does. Pure.
 */
#ifndef SHOAL_SPEC_BUDGET_H
#define SHOAL_SPEC_BUDGET_H

#include <jansson.h>

#include "spec/types.h"
#include "spec/workload.h"

struct spec_budget {
    bool selects; /* false: it has no selector, and is about no pod */
    struct spec_selector selector;
    bool counts_missing; /* `share` is maxUnavailable; false: minAvailable */
    struct spec_share share;
    bool frees_unhealthy; /* unhealthyPodEvictionPolicy: AlwaysAllow */
    void *memory;
};

/* The pods that a budget selects. */
struct spec_budget_pods {
    uint32_t count;
    uint32_t wanted; /* how many their workloads are to have */
    uint32_t healthy_count;
};

/* What `status` says. */
struct spec_budget_state {
    uint32_t expected;
    uint32_t desired_healthy;
    uint32_t healthy;
    uint32_t allowed;
};

/* `budget`: the object. False, and nothing to free: it is not as canonical ones are. */
bool spec_budget_decode(const json_t *budget, struct spec_budget *ret_budget);
void spec_budget_fini(struct spec_budget *budget);

/* `pod`: as the API presents it; of the budget's namespace. */
bool spec_budget_selects(const struct spec_budget *budget, const json_t *pod);
struct spec_budget_state spec_budget_count(const struct spec_budget *budget,
                                           const struct spec_budget_pods *pods);
/* Whether a pod may be evicted. One that is not healthy may also be if nothing is missing without
 * it. */
bool spec_budget_allows(const struct spec_budget *budget, const struct spec_budget_state *state,
                        bool pod_is_healthy);

#endif
