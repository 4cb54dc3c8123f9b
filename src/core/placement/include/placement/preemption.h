/* Chooses the pods to preempt on a node so that a pod of higher priority fits. */
#ifndef SHOAL_PLACEMENT_PREEMPTION_H
#define SHOAL_PLACEMENT_PREEMPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "model/types.h"

#define PLACE_AMOUNTS_MAX 16

struct place_occupant {
    uint8_t pod_uid[16];
    uint64_t amounts[PLACE_AMOUNTS_MAX]; /* One amount per resource, in the caller's order. */
    int32_t priority;
    uint64_t created_wall_ms;
    uint64_t turn_wall_ms; /* Of a pod that yields, or 0. The earlier one is the cheaper victim. */
    uint64_t gpu_card, gpu_group; /* See `wire_assignment`. */
    bool conflicts;    /* The new pod cannot run beside this one, whatever their resources. */
    bool is_protected; /* Preempting it would violate a PodDisruptionBudget. */
    bool is_victim;    /* Output: the pod is a victim. */
};

/* The cost of a preemption. Fields are compared in order, and lower is better. */
struct place_cost {
    uint32_t protected_count;
    int32_t highest_priority; /* Highest priority of any preempted pod. */
    uint32_t downloads_count; /* The sources that the node lacks. The caller sets it. */
    uint64_t turn_wall_ms;    /* The latest among those of that priority. */
    uint32_t count;
};
bool place_cost_is_less(const struct place_cost *a, const struct place_cost *b);

/* Sorts the pods that are to be spared first. As in Kubernetes, these are the protected ones, then
 * those of higher priority, then older ones. */
void place_sort_occupants(struct place_occupant *occupants, size_t count);
/* Marks as few victims as necessary among the pods below `priority`. Returns false if the pod would
 * not fit even after preempting them all. Reorders `occupants`. O(n log n + n * amounts). */
bool place_choose_victims(const uint64_t *capacity, const uint64_t *requested, size_t amounts_count,
                          int32_t priority, struct place_occupant *occupants, size_t count,
                          struct place_cost *ret_cost);
/* The same, but counts a shared GPU once, and lets a pod that shares take the place of some pods on
 * a card of its group. The extended resources of `requests` are the amounts from `extended_at` on.
 */
bool place_choose_gpu_victims(const struct model_requests *requests, size_t extended_at,
                              const uint64_t *capacity, const uint64_t *requested,
                              size_t amounts_count, int32_t priority,
                              struct place_occupant *occupants, size_t count,
                              struct place_cost *ret_cost);

#endif
