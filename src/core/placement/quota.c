/* The one rule that decides whether a ResourceQuota allows more pods (proto/queue.md 2). */
#include "placement/quota.h"

void place_quota_usage_add(struct place_quota_usage *usage, const struct place_quota_usage *more)
{
    usage->amount += more->amount;
    usage->uncharged += more->uncharged;
    usage->outdated += more->outdated;
    usage->estimated += more->estimated;
    usage->estimated_count += more->estimated_count;
}

place_quota_sum_t place_quota_used(const struct place_quota_limit *limit)
{
    const struct place_quota_usage *usage = &limit->usage;
    const place_quota_sum_t alike = usage->estimated_count * limit->wanted;
    return usage->amount + (alike > usage->estimated ? alike : usage->estimated);
}

uint32_t place_quota_places(const struct place_quota_limit *limit, bool is_charged)
{
    /* The API server has already checked that all charged replicas fit the quota together. While
     * the namespace has no uncharged usage, apart from this workload's own old pods, that check
     * still holds and a charged pod needs no other. */
    if (limit->wanted == 0 || (is_charged && limit->usage.uncharged <= limit->own_outdated))
        return UINT32_MAX;
    const place_quota_sum_t used = place_quota_used(limit);
    const uint64_t count = used < limit->hard ? (limit->hard - (uint64_t)used) / limit->wanted : 0;
    return count < UINT32_MAX ? (uint32_t)count : UINT32_MAX;
}
