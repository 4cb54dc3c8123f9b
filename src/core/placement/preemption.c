#include "placement/preemption.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "placement/allocator.h"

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

/* Orders pods so that those to be spared come first. */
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
        qsort(occupants, count, sizeof(*occupants), compare_occupants);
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

/* One pod that stays is enough to keep a shared GPU, whose amount is at `gpus_at`. */
static void keep_card(struct place_occupant *occupants, size_t count, uint64_t card, size_t gpus_at)
{
    for (size_t i = 0; i < count && card != 0 && gpus_at < PLACE_AMOUNTS_MAX; i++)
        if (occupants[i].gpu_card == card)
            occupants[i].amounts[gpus_at] = 0;
}

static bool choose_victims(const uint64_t *capacity, const uint64_t *requested,
                           size_t amounts_count, size_t gpus_at, int32_t priority,
                           struct place_occupant *occupants, size_t count,
                           struct place_cost *ret_cost)
{
    uint64_t used[PLACE_AMOUNTS_MAX] = {0};
    *ret_cost = (struct place_cost){.highest_priority = INT32_MIN};
    ASSERT(amounts_count <= PLACE_AMOUNTS_MAX);
    for (size_t i = 0; i < count; i++) {
        occupants[i].is_victim = occupants[i].priority < priority;
        if (occupants[i].conflicts && !occupants[i].is_victim)
            return false;
        for (size_t j = 0; j < amounts_count && !occupants[i].is_victim; j++)
            used[j] += occupants[i].amounts[j];
        if (!occupants[i].is_victim)
            keep_card(occupants, count, occupants[i].gpu_card, gpus_at);
    }
    if (!take(capacity, requested, amounts_count, used))
        return false;
    place_sort_occupants(occupants, count);
    for (size_t i = 0; i < count; i++) {
        struct place_occupant *occupant = &occupants[i];
        if (!occupant->is_victim)
            continue;
        if (!occupant->conflicts)
            occupant->is_victim = !take(capacity, occupant->amounts, amounts_count, used);
        if (!occupant->is_victim) {
            keep_card(occupants, count, occupant->gpu_card, gpus_at);
            continue;
        }
        ret_cost->count++;
        ret_cost->protected_count += occupant->is_protected;
        if (occupant->priority > ret_cost->highest_priority) {
            ret_cost->highest_priority = occupant->priority;
            ret_cost->turn_wall_ms = occupant->turn_wall_ms;
        }
    }
    return true;
}

bool place_choose_victims(const uint64_t *capacity, const uint64_t *requested, size_t amounts_count,
                          int32_t priority, struct place_occupant *occupants, size_t count,
                          struct place_cost *ret_cost)
{
    return choose_victims(capacity, requested, amounts_count, PLACE_AMOUNTS_MAX, priority,
                          occupants, count, ret_cost);
}

/* ---- Shared GPUs */

struct gpu_search {
    uint64_t capacity[PLACE_AMOUNTS_MAX], requested[PLACE_AMOUNTS_MAX];
    size_t amounts_count;
    size_t gpus_at, memory_at; /* PLACE_AMOUNTS_MAX if the pod requests none. */
    int32_t priority;
    const struct place_occupant *occupants;
    size_t count;
};

static size_t amount_index(const struct model_requests *requests, size_t extended_at,
                           const char *name)
{
    for (size_t i = 0; i < requests->extended_count && extended_at + i < PLACE_AMOUNTS_MAX; i++)
        if (string_equal(requests->extended[i].name, name))
            return extended_at + i;
    return PLACE_AMOUNTS_MAX;
}

/* Chooses the victims for joining `card`, or for 0, for emptying any GPU. */
static bool try_card(struct gpu_search search, uint64_t card, struct place_occupant *ret_occupants,
                     struct place_cost *ret_cost)
{
    memcpy(ret_occupants, search.occupants, search.count * sizeof(ret_occupants[0]));
    for (size_t i = 0; i < search.count; i++) {
        if (card != 0)
            ret_occupants[i].amounts[search.gpus_at] = 0;
        if (search.memory_at < PLACE_AMOUNTS_MAX &&
            (card == 0 || ret_occupants[i].gpu_card != card))
            ret_occupants[i].amounts[search.memory_at] = 0;
    }
    if (search.memory_at < PLACE_AMOUNTS_MAX)
        search.capacity[search.memory_at] =
            place_card_mib(search.capacity[search.memory_at], search.capacity[search.gpus_at]);
    return choose_victims(search.capacity, search.requested, search.amounts_count, search.gpus_at,
                          search.priority, ret_occupants, search.count, ret_cost);
}

static bool is_first_on_card(const struct place_occupant *occupants, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (occupants[i].gpu_card == occupants[index].gpu_card)
            return false;
    return occupants[index].gpu_card != 0;
}

bool place_choose_gpu_victims(const struct model_requests *requests, size_t extended_at,
                              const uint64_t *capacity, const uint64_t *requested,
                              size_t amounts_count, int32_t priority,
                              struct place_occupant *occupants, size_t count,
                              struct place_cost *ret_cost)
{
    struct gpu_search search = {.amounts_count = amounts_count,
                                .gpus_at = amount_index(requests, extended_at, MODEL_GPU),
                                .memory_at = amount_index(requests, extended_at, MODEL_GPU_MEMORY),
                                .priority = priority,
                                .count = count};
    if (search.gpus_at == PLACE_AMOUNTS_MAX || count == 0)
        return place_choose_victims(capacity, requested, amounts_count, priority, occupants, count,
                                    ret_cost);
    if (requests->gpu_group == 0)
        return choose_victims(capacity, requested, amounts_count, search.gpus_at, priority,
                              occupants, count, ret_cost);
    MEM_AUTO struct place_occupant *original = mem_dup(occupants, count * sizeof(occupants[0]));
    MEM_AUTO struct place_occupant *trial = MEM_NEW_ARRAY(struct place_occupant, count);
    struct place_cost cost;
    search.occupants = original;
    memcpy(search.capacity, capacity, amounts_count * sizeof(capacity[0]));
    memcpy(search.requested, requested, amounts_count * sizeof(requested[0]));
    bool is_found = try_card(search, 0, occupants, ret_cost);
    for (size_t i = 0; i < count; i++) {
        if (original[i].gpu_group != requests->gpu_group || !is_first_on_card(original, i) ||
            !try_card(search, original[i].gpu_card, trial, &cost) ||
            (is_found && !place_cost_is_less(&cost, ret_cost)))
            continue;
        memcpy(occupants, trial, count * sizeof(trial[0]));
        *ret_cost = cost;
        is_found = true;
    }
    return is_found;
}
