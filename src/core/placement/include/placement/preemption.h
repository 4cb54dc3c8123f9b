/* Chooses the pods to preempt on a node so that a pod of higher priority fits. */
#ifndef SHOAL_PLACEMENT_PREEMPTION_H
#define SHOAL_PLACEMENT_PREEMPTION_H

#include <stddef.h>
#include <stdint.h>

#include "model/types.h"
#include "placement/gpus.h"
#include "wire/wire.h"

/* Resources are compared as arrays of amounts, in this order: CPU, memory, ephemeral storage, pods,
 * and from PLACE_EXTENDED_AT on, the extended resources that the new pod requests. */
#define PLACE_EXTENDED_AT 4
#define PLACE_AMOUNTS_MAX 16

/* What the new pod needs. */
struct place_need {
    const struct model_requests *requests;
    int32_t priority;
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    size_t count;
    size_t gpus_at, gpu_memory_at; /* Indexes in `amounts`; 0 if the pod requests none. */
};
/* The result borrows `requests`. Extended resources that do not fit in `amounts` are ignored. */
struct place_need place_need_of(const struct model_requests *requests, int32_t priority);
/* Converts the resources of a node or of another pod to an array that lines up with
 * `need->amounts`. `ret_amounts` must be zeroed. */
void place_amounts_of(const struct place_need *need, const struct wire_resources *resources,
                      uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);

/* A pod that holds resources on the node, and may become a victim. */
struct place_occupant {
    uint8_t pod_uid[16];
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    int32_t priority;
    uint64_t created_wall_ms;
    /* For a model (a workload that yields its GPUs; proto/queue.md 5), when its pod became idle, or
     * else when its turn began. It is 0 for other pods. At equal priority, the pod with the earlier
     * time is preempted first. */
    uint64_t turn_wall_ms;
    uint64_t gpu_card; /* See `wire_assignment`. */
    uint64_t card_mib; /* The memory of that card; 0 if the node does not list its GPUs. */
    bool is_in_group;  /* It has the namespace and the GPU group of the new pod. */
    bool conflicts;    /* The new pod cannot run beside this one, whatever their resources. */
    bool is_protected; /* Preempting it would violate a PodDisruptionBudget. */
    bool is_victim;    /* Output: the pod is a victim. */
};

/* Like `place_amounts_of` for a node's capacity, but counts only the GPUs that suit the new pod.
 * Preempting a pod from any other GPU would not help it. */
void place_capacity_of(const struct place_need *need, const struct wire_resources *capacity,
                       uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);
/* Reduces an occupant's GPUs in the same way, to those that suit the new pod. Call it after setting
 * the occupant's `amounts`. `held` are the GPUs that the occupant holds. If it has none yet, its
 * `requests` show which ones it may get. If those are NULL, all of its GPUs count. */
void place_occupant_limit_gpus(const struct place_need *need, const struct wire_resources *capacity,
                               place_gpu_set_t held, const struct model_requests *requests,
                               struct place_occupant *occupant);

/* The cost of a preemption. Fields are compared in order, and lower is better. */
struct place_cost {
    uint32_t protected_count;
    int32_t highest_priority; /* Highest priority of any preempted pod. */
    /* How much the node would have to download for the new pod: 1 for each source volume of which
     * it has a part, and 2 for each that it lacks entirely. The caller sets this. */
    uint32_t downloads_count;
    /* The `turn_wall_ms` of the most important victim that has `highest_priority`. */
    uint64_t turn_wall_ms;
    uint32_t count;
    /* The new pod will share a GPU that is in use. This field is not compared. */
    bool joins_card;
};
bool place_cost_is_less(const struct place_cost *a, const struct place_cost *b);

/* Sorts the most important pods first. As in Kubernetes, these are the protected ones, then those
 * of higher priority, then older ones. Between priority and age, the later `turn_wall_ms` comes
 * first. */
void place_sort_occupants(struct place_occupant *occupants, size_t count);
/* Sets `is_victim` in the pods of lower priority that must stop for the new pod to fit, and
 * computes the cost. A shared GPU counts once, and a pod that shares may replace only some of the
 * pods on a card of its group. Returns false if no choice of victims makes the pod fit. Reorders
 * `occupants`, and changes their amounts. O(n log n + n * amounts) per card. */
bool place_choose_victims(const struct place_need *need, const uint64_t *capacity,
                          struct place_occupant *occupants, size_t count,
                          struct place_cost *ret_cost);
/* Computes what the occupants leave of `capacity`. Call it before `place_choose_victims`, which
 * changes their amounts. O(n * (n + amounts)). */
void place_unused_amounts(const struct place_need *need, const uint64_t *capacity,
                          const struct place_occupant *occupants, size_t count,
                          uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);
/* Computes how much of the node's free capacity the new pod would take, in addition to what its
 * victims release. The caller checks that the queue has not promised that capacity to other pods.
 * `unused` is from `place_unused_amounts`, and the victims must have been chosen.
 *
 * For CPU, memory and storage, the result is what the pod needs beyond the victims' amounts. For
 * extended resources, the pod is assumed to take free ones first. It holds those while its victims
 * stop, and other preempting pods may be counting on the same victims. O(n + amounts). */
void place_taken_from_free(const struct place_need *need, const uint64_t *unused,
                           const struct place_occupant *occupants, size_t count,
                           const struct place_cost *cost,
                           uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);

#endif
