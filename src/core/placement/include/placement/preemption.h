/* Chooses the pods to preempt on a node so that a pod of higher priority fits. */
#ifndef SHOAL_PLACEMENT_PREEMPTION_H
#define SHOAL_PLACEMENT_PREEMPTION_H

#include <stddef.h>
#include <stdint.h>

#include "model/types.h"
#include "placement/gpus.h"
#include "wire/wire.h"

/* Amounts are in this order: CPU, memory, ephemeral storage, pods, and the extended resources that
 * the new pod requests. */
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
struct place_need place_need_of(const struct model_requests *requests, int32_t priority);
/* Puts the resources of a node or of another pod in that order. `ret_amounts` must be zeroed. */
void place_amounts_of(const struct place_need *need, const struct wire_resources *resources,
                      uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);

struct place_occupant {
    uint8_t pod_uid[16];
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    int32_t priority;
    uint64_t created_wall_ms;
    uint64_t turn_wall_ms; /* Of a pod that yields, or 0. The earlier one is the cheaper victim. */
    uint64_t gpu_card;     /* See `wire_assignment`. */
    uint64_t card_mib;     /* The memory of that card; 0 if the node does not list its GPUs. */
    bool is_in_group;      /* It has the namespace and the GPU group of the new pod. */
    bool conflicts;        /* The new pod cannot run beside this one, whatever their resources. */
    bool is_protected;     /* Preempting it would violate a PodDisruptionBudget. */
    bool is_victim;        /* Output: the pod is a victim. */
};

/* For a pod that requests GPUs, a node is only as large as the GPUs that suit the pod. These two
 * functions leave out all others, so that their holders neither count as obstacles nor become
 * victims for them. The first one replaces `place_amounts_of`. */
void place_capacity_of(const struct place_need *need, const struct wire_resources *capacity,
                       uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);
/* The occupant has its amounts, and holds the GPUs `held`. If it still waits for its GPUs, its
 * `requests` decide, which may be NULL. */
void place_occupant_limit_gpus(const struct place_need *need, const struct wire_resources *capacity,
                               place_gpu_set_t held, const struct model_requests *requests,
                               struct place_occupant *occupant);

/* The cost of a preemption. Fields are compared in order, and lower is better. */
struct place_cost {
    uint32_t protected_count;
    int32_t highest_priority; /* Highest priority of any preempted pod. */
    uint32_t downloads_count; /* The sources that the node lacks. The caller sets it. */
    uint64_t turn_wall_ms;    /* The latest among those of that priority. */
    uint32_t count;
    bool joins_card; /* Not compared. The pod shares a GPU that is in use. */
};
bool place_cost_is_less(const struct place_cost *a, const struct place_cost *b);

/* Sorts the most important pods first. As in Kubernetes, these are the protected ones, then
 * those of higher priority, then older ones. */
void place_sort_occupants(struct place_occupant *occupants, size_t count);
/* Marks as few victims as necessary among the pods of lower priority. A shared GPU counts once, and
 * a pod that shares may take the place of some pods on a card of its group. Returns false if the
 * pod would not fit even without them all. Reorders `occupants`. O(n log n + n * amounts) per card.
 */
bool place_choose_victims(const struct place_need *need, const uint64_t *capacity,
                          struct place_occupant *occupants, size_t count,
                          struct place_cost *ret_cost);
/* Computes what the occupants leave of `capacity`. Call it before `place_choose_victims`, which
 * changes their amounts. O(n * (n + amounts)). */
void place_unused_amounts(const struct place_need *need, const uint64_t *capacity,
                          const struct place_occupant *occupants, size_t count,
                          uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);
/* Computes what the pod takes of those `unused` amounts. Of CPU, memory and storage, that is what
 * it needs beyond its victims. Their devices do not count, because the pod holds the unused ones
 * until they have stopped, and other pods may count on the same victims. O(n + amounts). */
void place_taken_from_free(const struct place_need *need, const uint64_t *unused,
                           const struct place_occupant *occupants, size_t count,
                           const struct place_cost *cost,
                           uint64_t ret_amounts[static PLACE_AMOUNTS_MAX]);

#endif
