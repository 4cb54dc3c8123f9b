/* PodDisruptionBudgets: which pods they select, and what they come to now. */
#ifndef SHOAL_API_BUDGETS_H
#define SHOAL_API_BUDGETS_H

#include "api_internal.h"
#include "spec/budget.h"

/* The budget that is about a pod. */
struct covering {
    size_t count;       /* of such budgets; the rest is about the first, and empty without */
    bool is_incomplete; /* a budget of the namespace is quarantined, and may be about the pod */
    char name[SPEC_NAME_CHARS_MAX + 1];
    uint8_t uid[16];
    struct spec_budget budget;
    struct spec_budget_state state;
};

/* `pod`: as it is presented. O(budgets and pods of its namespace); `ret_covering` is to be freed
 * with budget_covering_fini. */
void budget_covering(struct api *api, const json_t *pod, struct covering *ret_covering);
void budget_covering_fini(struct covering *covering);

/* It is Ready, and nobody has ended it. */
bool budget_pod_is_healthy(const struct api *api, const json_t *pod);

/* Counts the pod as missing from now on, until it is gone or was not ended for a long time. False:
 * too many are noted. */
bool budget_note_evicted(struct api *api, const char *pod_uid);
bool budget_was_evicted(const struct api *api, const char *pod_uid);

#endif
