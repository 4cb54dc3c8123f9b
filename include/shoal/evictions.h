/* Decides evictions under a PodDisruptionBudget. Each budget has one coordinator, so that
 * concurrent drains through different nodes cannot exceed it (docs/adr/0043). */
#ifndef SHOAL_EVICTIONS_H
#define SHOAL_EVICTIONS_H

#include "model/decode/disruption_budget.h"
#include "shoal/core.h"

/* The `grace_ms` of a deletion with a grace period of 0. Its reply waits until the pod is gone. */
#define CORE_GRACE_FORCED_MS 1

/* The eviction of a scheduled pod that exactly one budget selects. */
struct eviction {
    uint8_t pod_uid[16], budget_uid[16];
    bool is_ready;
    bool is_starting; /* The pod is not running yet, so no budget protects it. */
    const struct model_budget *budget;
    /* Pods for which `core_is_evicting` is true must not count as healthy. */
    struct model_budget_state state;
};

enum eviction_verdict {
    EVICTION_ALLOWED, /* Unless it is a dry run, report an EVENT_EVICTION and delete the pod. */
    EVICTION_NOT_COORDINATOR,
    EVICTION_WARMING_UP, /* This node has only just started. */
    EVICTION_OVER_BUDGET,
    EVICTION_TOO_MANY, /* Too many evictions are in progress. */
};

/* Returns the first live node in the budget's rendezvous order. O(members). */
uint64_t core_budget_coordinator(const struct core *core, const uint8_t budget_uid[static 16]);
enum eviction_verdict core_eviction_verdict(const struct core *core, boot_ms_t now_boot_ms,
                                            const struct eviction *eviction, bool dry_run);
/* Returns true if this node has recently allowed the pod's eviction, which the pod's assignment may
 * not show yet. O(evictions in progress). */
bool core_is_evicting(const struct core *core, boot_ms_t now_boot_ms,
                      const uint8_t pod_uid[static 16]);
/* Returns true if this node has recently allowed the eviction of a pod that was replacing this one
 * in its slot. This pod may then have stopped already. O(evictions in progress). */
bool core_is_evicting_replacement(const struct core *core, boot_ms_t now_boot_ms,
                                  const uint8_t pod_uid[static 16]);

#endif
