/* Chooses the pods to preempt on one node, as kube-scheduler does (proto/placement.md 10).
 *
 * The algorithm first assumes that every pod of lower priority is gone. If the new pod does not fit
 * even then, preemption on this node is useless. Otherwise it puts those pods back, the most
 * important first, and keeps each one that still fits. The rest are the victims. This is greedy: it
 * spares important pods, but does not always find the smallest number of victims.
 *
 * Every node runs this for the other nodes too, and only the node with the lowest cost acts. Pods
 * are therefore sorted in a total order, so that nodes with the same view reach the same result.
 *
 * Shared GPUs are an addition to the algorithm. Such a GPU becomes free only when all of its pods
 * are gone, and a pod that shares may need only some of its memory. `place_choose_victims` runs the
 * algorithm once for each way to get a GPU, and takes the cheapest result. */
#include "placement/preemption.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "placement/allocator.h"
#include "placement/eligibility.h"

struct place_need place_need_of(const struct model_requests *requests, int32_t priority)
{
    struct place_need need = {
        .requests = requests,
        .priority = priority,
        .amounts = {requests->cpu_milli, requests->memory_bytes, requests->ephemeral_bytes, 1},
        .count = PLACE_EXTENDED_AT};
    for (size_t i = 0; i < requests->extended_count && need.count < PLACE_AMOUNTS_MAX; i++) {
        if (string_equal(requests->extended[i].name, MODEL_GPU))
            need.gpus_at = need.count;
        if (string_equal(requests->extended[i].name, MODEL_GPU_MEMORY))
            need.gpu_memory_at = need.count;
        need.amounts[need.count++] = requests->extended[i].count;
    }
    return need;
}

void place_amounts_of(const struct place_need *need, const struct wire_resources *resources,
                      uint64_t ret_amounts[static PLACE_AMOUNTS_MAX])
{
    ret_amounts[0] = resources->cpu_milli;
    ret_amounts[1] = resources->memory_bytes;
    ret_amounts[2] = resources->ephemeral_bytes;
    ret_amounts[3] = resources->pods;
    for (size_t i = PLACE_EXTENDED_AT; i < need->count; i++)
        ret_amounts[i] =
            place_count_devices(resources, need->requests->extended[i - PLACE_EXTENDED_AT].name);
}

void place_capacity_of(const struct place_need *need, const struct wire_resources *capacity,
                       uint64_t ret_amounts[static PLACE_AMOUNTS_MAX])
{
    const struct place_gpus gpus = place_gpus_of(capacity);
    place_amounts_of(need, capacity, ret_amounts);
    if (need->gpus_at == 0 || gpus.count == 0)
        return;
    const place_gpu_set_t suitable = place_gpus_suitable(gpus, place_gpu_need_of(need->requests));
    ret_amounts[need->gpus_at] = place_gpus_count(suitable);
    if (need->gpu_memory_at != 0)
        ret_amounts[need->gpu_memory_at] = place_gpus_memory_mib(gpus, suitable);
}

void place_occupant_limit_gpus(const struct place_need *need, const struct wire_resources *capacity,
                               place_gpu_set_t held, const struct model_requests *requests,
                               struct place_occupant *occupant)
{
    const struct place_gpus gpus = place_gpus_of(capacity);
    if (need->gpus_at == 0 || gpus.count == 0)
        return;
    const place_gpu_set_t suitable = place_gpus_suitable(gpus, place_gpu_need_of(need->requests));
    uint64_t *count = &occupant->amounts[need->gpus_at];
    if (held != 0) {
        *count = place_gpus_count(held & suitable);
    } else if (requests != NULL) {
        /* The occupant has not been given its GPUs yet. It competes with the new pod only for
         * those that it cannot get among the GPUs that the new pod has no use for. If the node
         * lacks enough GPUs that suit it, it will get none. */
        const place_gpu_set_t own = place_gpus_suitable(gpus, place_gpu_need_of(requests));
        *count = place_gpus_count(own) < *count
                     ? 0
                     : *count - min_u64(*count, place_gpus_count(own & ~suitable));
    }
    occupant->card_mib = place_gpus_memory_mib(gpus, held);
    occupant->is_in_group &= *count > 0;
    if (*count == 0 && need->gpu_memory_at != 0)
        occupant->amounts[need->gpu_memory_at] = 0;
}

bool place_cost_is_less(const struct place_cost *a, const struct place_cost *b)
{
    if (a->protected_count != b->protected_count)
        return a->protected_count < b->protected_count;
    if (a->highest_priority != b->highest_priority)
        return a->highest_priority < b->highest_priority;
    if (a->downloads_count != b->downloads_count)
        return a->downloads_count < b->downloads_count;
    if (a->turn_wall_ms != b->turn_wall_ms)
        return a->turn_wall_ms < b->turn_wall_ms;
    return a->count < b->count;
}

/* Orders pods from the most important to the least. */
static int compare_occupants(const void *left, const void *right)
{
    const struct place_occupant *a = left, *b = right;
    if (a->is_protected != b->is_protected)
        return a->is_protected ? -1 : 1;
    if (a->priority != b->priority)
        return a->priority > b->priority ? -1 : 1;
    if (a->turn_wall_ms != b->turn_wall_ms)
        return a->turn_wall_ms > b->turn_wall_ms ? -1 : 1;
    if (a->created_wall_ms != b->created_wall_ms)
        return a->created_wall_ms < b->created_wall_ms ? -1 : 1;
    return memcmp(a->pod_uid, b->pod_uid, sizeof(a->pod_uid));
}

void place_sort_occupants(struct place_occupant *occupants, size_t count)
{
    if (count > 1)
        ARRAY_SORT(occupants, count, compare_occupants);
}

/* If `amounts` fit in the remaining capacity, adds them to `used` and returns true. */
static bool take(const uint64_t *capacity, const uint64_t *amounts, size_t count, uint64_t *used)
{
    for (size_t i = 0; i < count; i++)
        if (amounts[i] > 0 && (used[i] > capacity[i] || amounts[i] > capacity[i] - used[i]))
            return false;
    for (size_t i = 0; i < count; i++)
        used[i] += amounts[i];
    return true;
}

/* Call this after counting a pod that stays. If it is on a shared GPU, that GPU is now counted as
 * used, and the other pods on the card can stay without using another. Their amount of GPUs, at
 * index `gpus_at`, is therefore set to 0. */
static void keep_card(struct place_occupant *occupants, size_t count, uint64_t card, size_t gpus_at)
{
    for (size_t i = 0; i < count && card != 0 && gpus_at != 0; i++)
        if (occupants[i].gpu_card == card)
            occupants[i].amounts[gpus_at] = 0;
}

/* Runs the algorithm that the top of this file describes. Returns false if the new pod does not fit
 * without all pods of lower priority, or if it conflicts with a pod that it cannot preempt. */
static bool choose_victims(const struct place_need *need, const uint64_t *capacity,
                           struct place_occupant *occupants, size_t count,
                           struct place_cost *ret_cost)
{
    uint64_t used[PLACE_AMOUNTS_MAX] = {0};
    *ret_cost = (struct place_cost){.highest_priority = INT32_MIN};
    ASSERT(need->count <= PLACE_AMOUNTS_MAX);
    for (size_t i = 0; i < count; i++) {
        occupants[i].is_victim = occupants[i].priority < need->priority;
        if (occupants[i].conflicts && !occupants[i].is_victim)
            return false;
        for (size_t j = 0; j < need->count && !occupants[i].is_victim; j++)
            used[j] += occupants[i].amounts[j];
        if (!occupants[i].is_victim)
            keep_card(occupants, count, occupants[i].gpu_card, need->gpus_at);
    }
    if (!take(capacity, need->amounts, need->count, used))
        return false;
    place_sort_occupants(occupants, count);
    for (size_t i = 0; i < count; i++) {
        struct place_occupant *occupant = &occupants[i];
        if (!occupant->is_victim)
            continue;
        if (!occupant->conflicts)
            occupant->is_victim = !take(capacity, occupant->amounts, need->count, used);
        if (!occupant->is_victim) {
            keep_card(occupants, count, occupant->gpu_card, need->gpus_at);
            continue;
        }
        ASSERT(occupant->priority < need->priority);
        ret_cost->count++;
        ret_cost->protected_count += occupant->is_protected;
        if (occupant->priority > ret_cost->highest_priority) {
            ret_cost->highest_priority = occupant->priority;
            ret_cost->turn_wall_ms = occupant->turn_wall_ms;
        }
    }
    return true;
}

/* ---- Shared GPUs */

/* Chooses the victims for one way in which a pod that shares can get a GPU. If `card` is 0, the pod
 * takes a GPU of its own, so the GPU memory of other pods does not matter. Otherwise it joins that
 * card, so it competes for no whole GPU, and only with the pods on that card for memory. The GPU
 * memory in `capacity` must be that of one GPU. Changes the occupants' amounts. */
static bool try_card(const struct place_need *need, const uint64_t *capacity, uint64_t card,
                     struct place_occupant *occupants, size_t count, struct place_cost *ret_cost)
{
    for (size_t i = 0; i < count; i++) {
        if (card != 0)
            occupants[i].amounts[need->gpus_at] = 0;
        if (need->gpu_memory_at != 0 && (card == 0 || occupants[i].gpu_card != card))
            occupants[i].amounts[need->gpu_memory_at] = 0;
    }
    return choose_victims(need, capacity, occupants, count, ret_cost);
}

/* Returns true if the occupant is on a shared GPU, and no earlier occupant is on the same one. */
static bool is_first_on_card(const struct place_occupant *occupants, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (occupants[i].gpu_card == occupants[index].gpu_card)
            return false;
    return occupants[index].gpu_card != 0;
}

static bool may_join_card(const struct place_occupant *occupants, size_t count, uint64_t card)
{
    for (size_t i = 0; i < count; i++)
        if (occupants[i].gpu_card == card && !occupants[i].is_in_group)
            return false;
    return true;
}

bool place_choose_victims(const struct place_need *need, const uint64_t *capacity,
                          struct place_occupant *occupants, size_t count,
                          struct place_cost *ret_cost)
{
    if (need->gpus_at == 0 || need->requests->gpu_group == 0 || count == 0)
        return choose_victims(need, capacity, occupants, count, ret_cost);
    const size_t size_bytes = count * sizeof(occupants[0]);
    MEM_AUTO struct place_occupant *original = mem_dup(occupants, size_bytes);
    MEM_AUTO uint64_t *one_card = mem_dup(capacity, need->count * sizeof(capacity[0]));
    if (need->gpu_memory_at != 0)
        one_card[need->gpu_memory_at] =
            place_card_mib(capacity[need->gpu_memory_at], capacity[need->gpus_at]);
    bool is_found = try_card(need, one_card, 0, occupants, count, ret_cost);
    for (size_t i = 0; i < count; i++) {
        if (!is_first_on_card(original, i) || !may_join_card(original, count, original[i].gpu_card))
            continue;
        if (need->gpu_memory_at != 0 && original[i].card_mib != 0)
            one_card[need->gpu_memory_at] = original[i].card_mib;
        MEM_AUTO struct place_occupant *trial = mem_dup(original, size_bytes);
        struct place_cost cost;
        if (!try_card(need, one_card, original[i].gpu_card, trial, count, &cost) ||
            (is_found && !place_cost_is_less(&cost, ret_cost)))
            continue;
        memcpy(occupants, trial, size_bytes);
        *ret_cost = cost;
        ret_cost->joins_card = true;
        is_found = true;
    }
    return is_found;
}

void place_unused_amounts(const struct place_need *need, const uint64_t *capacity,
                          const struct place_occupant *occupants, size_t count,
                          uint64_t ret_amounts[static PLACE_AMOUNTS_MAX])
{
    memcpy(ret_amounts, capacity, need->count * sizeof(capacity[0]));
    for (size_t i = 0; i < count; i++) {
        const bool holds_gpus = occupants[i].gpu_card == 0 || is_first_on_card(occupants, i);
        for (size_t j = 0; j < need->count; j++)
            if (holds_gpus || need->gpus_at == 0 || j != need->gpus_at)
                ret_amounts[j] -= min_u64(ret_amounts[j], occupants[i].amounts[j]);
    }
}

void place_taken_from_free(const struct place_need *need, const uint64_t *unused,
                           const struct place_occupant *occupants, size_t count,
                           const struct place_cost *cost,
                           uint64_t ret_amounts[static PLACE_AMOUNTS_MAX])
{
    memcpy(ret_amounts, need->amounts, sizeof(need->amounts));
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < PLACE_EXTENDED_AT && occupants[i].is_victim; j++)
            ret_amounts[j] -= min_u64(ret_amounts[j], occupants[i].amounts[j]);
    for (size_t j = PLACE_EXTENDED_AT; j < need->count; j++)
        ret_amounts[j] = min_u64(ret_amounts[j], unused[j]);
    if (cost->joins_card)
        ret_amounts[need->gpus_at] = 0;
}
