#include "placement/preemption.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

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

bool place_choose_victims(const uint64_t *capacity, const uint64_t *requested, size_t amounts_count,
                          int32_t priority, struct place_occupant *occupants, size_t count,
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
        if (!occupant->is_victim)
            continue;
        ret_cost->count++;
        ret_cost->protected_count += occupant->is_protected;
        if (occupant->priority > ret_cost->highest_priority) {
            ret_cost->highest_priority = occupant->priority;
            ret_cost->turn_wall_ms = occupant->turn_wall_ms;
        }
    }
    return true;
}
