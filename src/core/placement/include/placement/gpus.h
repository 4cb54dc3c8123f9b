/* Matches pods with the individual GPUs of a node (docs/adr/0321).
 *
 * A node lists its GPUs in its capacity if each unit of nvidia.com/gpu is one whole card. A node
 * with MIG or time slicing lists none, and neither does an agent of 0.4.0. Its GPUs are counted
 * like any other device, and each is taken to have an equal part of its GPU memory. */
#ifndef SHOAL_PLACEMENT_GPUS_H
#define SHOAL_PLACEMENT_GPUS_H

#include "model/types.h"
#include "placement/reason.h"
#include "wire/wire.h"

/* Some of a node's GPUs, with a bit for each `wire_gpu.number`. */
typedef uint32_t place_gpu_set_t;

static inline unsigned place_gpus_count(place_gpu_set_t set)
{
    return (unsigned)__builtin_popcount(set);
}

struct place_gpus {
    struct wire_gpu *items;
    size_t count;
};

/* What a pod requires of each of its GPUs. A zeroed value accepts any GPU that is healthy. */
struct place_gpu_need {
    uint64_t memory_mib;
    const char *ids; /* As in `model_requests`. */
};

static inline struct place_gpus place_gpus_of(const struct wire_resources *capacity)
{
    return (struct place_gpus){capacity->gpus, capacity->gpus_count};
}

/* Returns a deep copy. Free its `items` with `mem_free`. */
struct place_gpus place_gpus_copy(struct place_gpus gpus);
bool place_gpus_equal(struct place_gpus a, struct place_gpus b);

/* The result borrows from `requests`. */
struct place_gpu_need place_gpu_need_of(const struct model_requests *requests);
/* Returns the GPUs that are healthy and meet the need, whether or not they are free. */
place_gpu_set_t place_gpus_suitable(struct place_gpus gpus, struct place_gpu_need need);
place_gpu_set_t place_gpus_healthy(struct place_gpus gpus);
/* Returns the total memory of the GPUs in `set`. */
uint64_t place_gpus_memory_mib(struct place_gpus gpus, place_gpu_set_t set);

/* Chooses `count` GPUs from `candidates`, or all of them if there are fewer. It takes those in
 * `spared` only when no others are left. A pod that states its memory gets the smallest GPUs, which
 * leaves the large ones to pods that need them. Any other pod gets the largest, because its need is
 * unknown, and the smallest GPU may be one that is only meant for a display. */
place_gpu_set_t place_gpus_choose(struct place_gpus gpus, struct place_gpu_need need,
                                  place_gpu_set_t candidates, place_gpu_set_t spared,
                                  uint64_t count);

/* Returns true if the pod can use only particular GPUs, and too few of those are outside `held`. It
 * then writes why to `reason`, which may be NULL. Returns false for a pod
 * that can use any healthy GPU, so the caller must also check the plain number of free GPUs. */
bool place_gpus_are_short(struct place_gpus gpus, const struct model_requests *requests,
                          place_gpu_set_t held, struct place_reason *reason);

#endif
