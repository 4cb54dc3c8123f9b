/* Decides how many more pods a limit of a ResourceQuota allows (proto/queue.md 2). The plan and the
 * node that admits a pod both ask here, so the plan gives no place to a pod that its node would
 * turn down. All amounts are in thousandths. */
#ifndef SHOAL_PLACEMENT_QUOTA_H
#define SHOAL_PLACEMENT_QUOTA_H

#include <stdint.h>

/* A sum of amounts. Each can have 63 bits. */
typedef unsigned __int128 place_quota_sum_t;

/* What some pods use of one limit. */
struct place_quota_usage {
    place_quota_sum_t amount;
    /* When a workload is written, its replicas are charged at their current template. These parts
     * of the usage were not charged: the pods of Jobs, terminating pods, and the amount by which
     * old pods exceed that template. The last of these is also in `outdated`. */
    place_quota_sum_t uncharged, outdated;
    /* A pod whose template is gone has recorded only its requests. It is taken to have at least the
     * limits of the new pod, and is counted here instead of in `amount`. */
    place_quota_sum_t estimated, estimated_count;
};

/* One resource of one quota, from the point of view of a workload that needs another pod. */
struct place_quota_limit {
    const char *quota_name, *resource;
    uint64_t hard;
    uint64_t wanted; /* What each new pod would use; 0 if the limit does not concern it. */
    struct place_quota_usage usage;
    /* The workload's own part of `usage.outdated`. A rollout does not wait for its own old pods,
     * so that it can surge in a full quota. */
    place_quota_sum_t own_outdated;
};

void place_quota_usage_add(struct place_quota_usage *usage, const struct place_quota_usage *more);
/* Returns the whole usage, including the estimate. */
place_quota_sum_t place_quota_used(const struct place_quota_limit *limit);
/* Returns how many new pods fit, or UINT32_MAX if any number does. `is_charged` means that they
 * were charged when their workload was written. Such pods wait only for uncharged usage. */
uint32_t place_quota_places(const struct place_quota_limit *limit, bool is_charged);

#endif
