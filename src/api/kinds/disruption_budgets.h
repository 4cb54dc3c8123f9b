/* Finds the PodDisruptionBudget of a pod and computes its current state. */
#ifndef SHOAL_API_KINDS_DISRUPTION_BUDGETS_H
#define SHOAL_API_KINDS_DISRUPTION_BUDGETS_H

#include "model/decode/disruption_budget.h"
#include "src/api/api_internal.h"

/* The budgets that select a pod. */
struct match {
    size_t count;       /* Number of matches. The fields below describe the first, if any. */
    bool is_incomplete; /* A quarantined budget in the namespace might select the pod. */
    char name[MODEL_NAME_CHARS_MAX + 1];
    uint8_t uid[16];
    struct model_budget budget;
    struct model_budget_state state;
    bool disrupts; /* The pod is healthy, or may be replacing a healthy pod. */
};

/* Finds the budgets that select `pod`, which is the Pod's JSON as clients see it. O(budgets and
 * pods in the namespace). */
void budget_find_match(struct api *api, const json_t *pod, struct match *ret_match);

#endif
