/* Kubernetes' Deployment algorithm, as a pure function. Its original is in
 * pkg/controller/deployment: `scale` in sync.go, and `rolloutRolling` in rolling.go. Kubernetes
 * makes one change in each pass. This file computes where those passes would end. */
#include "src/core/controllers/rollouts/rolling_update.h"

#include "base/assert.h"
#include "base/minmax.h"

static uint32_t subtract_or_zero(uint32_t a, uint32_t b)
{
    return a > b ? a - b : 0;
}

static uint32_t total_replicas(const struct deployment *deployment)
{
    uint32_t total = 0;
    for (uint32_t i = 0; i < deployment->sets_count; i++)
        total += deployment->sets[i].replicas;
    return total;
}

/* Resizes a set, which loses its unavailable pods first. If the set may not grow, the current
 * template gets the additional replicas instead. */
static void resize_set(struct deployment *deployment, struct replica_set *set, uint32_t replicas)
{
    if (replicas > set->replicas && !set->may_grow) {
        deployment->sets[deployment->current].replicas += replicas - set->replicas;
        return;
    }
    set->replicas = replicas;
    set->available = (uint32_t)min_u64(set->available, replicas);
}

/* ---- Scaling */

/* Lists the sets that have replicas, largest first. Among equals, newer sets gain first and older
 * ones lose first. Returns their number. */
static uint32_t list_active_sets(struct deployment *deployment, bool grows,
                                 struct replica_set *ret_sets[static PLAN_TEMPLATES_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < deployment->sets_count; i++) {
        struct replica_set *set = &deployment->sets[i];
        if (set->replicas == 0)
            continue;
        uint32_t at = count++;
        for (; at > 0 && (ret_sets[at - 1]->replicas < set->replicas ||
                          (grows && ret_sets[at - 1]->replicas == set->replicas));
             at--)
            ret_sets[at] = ret_sets[at - 1];
        ret_sets[at] = set;
    }
    return count;
}

/* Divides a change of the replica count among the sets, in proportion to their sizes. */
static void scale_sets(struct deployment *deployment)
{
    const int64_t pods_max = deployment->replicas + deployment->max_surge;
    const int64_t previous_max = (int64_t)max_u64(deployment->previous_pods_max, 1);
    int64_t remaining = pods_max - total_replicas(deployment), changes[PLAN_TEMPLATES_MAX];
    const bool grows = remaining > 0;
    struct replica_set *sets[PLAN_TEMPLATES_MAX];
    const uint32_t count = list_active_sets(deployment, grows, sets);
    if (count <= 1) {
        resize_set(deployment, count == 1 ? sets[0] : &deployment->sets[deployment->stable],
                   deployment->replicas);
        return;
    }
    if (remaining == 0 || deployment->recreate)
        return;
    for (uint32_t i = 0; i < count; i++) {
        const int64_t size = sets[i]->replicas;
        /* The new size is size * pods_max / previous_max, rounded to the nearest integer. */
        int64_t change = (2 * size * pods_max + previous_max) / (2 * previous_max) - size;
        if (grows ? change > remaining : change < remaining)
            change = remaining;
        changes[i] = change;
        remaining -= change;
    }
    /* The largest set absorbs the rounding error, as far as it can. */
    for (uint32_t i = 0; i < count; i++) {
        const int64_t size = sets[i]->replicas + changes[i];
        const int64_t correction = remaining > -size ? remaining : -size;
        changes[i] += correction;
        remaining -= correction;
    }
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(sets[i]->replicas + changes[i] >= 0);
        resize_set(deployment, sets[i], (uint32_t)(sets[i]->replicas + changes[i]));
    }
}

/* ---- Rolling update */

/* Removes up to `count` old replicas, oldest set first. Returns how many remain to be removed. */
static uint32_t remove_old(struct deployment *deployment, uint32_t count, bool only_unavailable)
{
    for (uint32_t i = 0; i < deployment->sets_count; i++) {
        struct replica_set *set = &deployment->sets[i];
        if (i == deployment->current)
            continue;
        ASSERT(set->available <= set->replicas);
        const uint32_t removed =
            (uint32_t)min_u64(count, set->replicas - (only_unavailable ? set->available : 0));
        resize_set(deployment, set, set->replicas - removed);
        count -= removed;
    }
    return count;
}

/* The old sets keep just enough replicas to satisfy maxUnavailable together with the available new
 * pods. The new set gets all that maxSurge then allows. Recreate is the case in which maxSurge is 0
 * and every replica may be unavailable. */
static void roll_sets(struct deployment *deployment)
{
    struct replica_set *current = &deployment->sets[deployment->current];
    const uint32_t pods_max = deployment->replicas + deployment->max_surge;
    const uint32_t available_min =
        subtract_or_zero(deployment->replicas, deployment->max_unavailable);
    const uint32_t old_needed = subtract_or_zero(available_min, current->available);
    const uint32_t old_surplus =
        subtract_or_zero(total_replicas(deployment) - current->replicas, old_needed);

    const uint32_t available_surplus = remove_old(deployment, old_surplus, true);
    const uint32_t left = remove_old(deployment, available_surplus, false);
    const uint32_t old = total_replicas(deployment) - current->replicas;
    ASSERT(left == 0 && old <= old_needed);

    resize_set(deployment, current, (uint32_t)min_u64(deployment->replicas, pods_max - old));
    ASSERT(old + current->replicas >= deployment->replicas && old + current->replicas <= pods_max);
}

void deployment_sync(struct deployment *deployment)
{
    ASSERT(deployment->current < deployment->sets_count &&
           deployment->stable < deployment->sets_count);
    ASSERT(deployment->sets[deployment->current].may_grow);
    /* The current template has all the pods that are needed, so even a pause keeps no old ones. */
    const bool is_saturated =
        deployment->sets[deployment->current].available >= deployment->replicas;
    const bool was_scaled =
        deployment->replicas != deployment->previous_replicas && total_replicas(deployment) > 0;
    if (!is_saturated && (was_scaled || deployment->paused))
        scale_sets(deployment);
    if (is_saturated || !deployment->paused)
        roll_sets(deployment);
    for (uint32_t i = 0; i < deployment->sets_count; i++)
        ASSERT(deployment->sets[i].available <= deployment->sets[i].replicas);
}
