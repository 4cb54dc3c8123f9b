/* Decides how many more pods a limit of a ResourceQuota allows (proto/queue.md 2).
 *
 * Quota is enforced at two times. When a workload is written, the API server checks its replicas
 * against the quota, and they are then said to be charged. The future pods of a Job are not
 * charged, and are checked only when they are placed.
 *
 * The queue's plan and the node that admits a pod both use this one rule, so the plan gives no
 * place to a pod that its node would reject. All amounts are in thousandths of the resource's
 * unit. */
#ifndef SHOAL_PLACEMENT_QUOTA_H
#define SHOAL_PLACEMENT_QUOTA_H

#include <stdint.h>

/* A sum of amounts. One amount can need 63 bits, so a sum could overflow 64. */
typedef unsigned __int128 place_quota_sum_t;

/* What some pods use of one limit. */
struct place_quota_usage {
    place_quota_sum_t amount;
    /* `uncharged` is the part of `amount` that no write was checked for: the pods of Jobs,
     * terminating pods, and the amount by which the old pods of a rollout exceed the current
     * template. `outdated` is the last of these three alone. */
    place_quota_sum_t uncharged, outdated;
    /* The known usage and the number of the pods whose template is no longer stored. An assignment
     * records only a pod's requests, so such a pod may use more, for example of limits.cpu. These
     * pods are left out of `amount`, and `place_quota_used` assumes that on average each uses at
     * least as much as the new pod. */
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
/* Returns the usage of the limit, including an estimate for the pods whose template is gone. */
place_quota_sum_t place_quota_used(const struct place_quota_limit *limit);
/* Returns how many new pods the limit allows, or UINT32_MAX if it allows any number. `is_charged`
 * means that the pods were checked against the quota when their workload was written. Such pods are
 * limited only while the namespace has uncharged usage other than `own_outdated`. */
uint32_t place_quota_places(const struct place_quota_limit *limit, bool is_charged);

#endif
