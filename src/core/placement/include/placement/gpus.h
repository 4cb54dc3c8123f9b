/* Matches pods with the individual GPUs of a node (docs/adr/0321).
 *
 * A node lists its GPUs in its capacity if each unit of nvidia.com/gpu is one whole card. A node
 * with MIG or time slicing lists none, and neither does an agent of 0.4.0. Its GPUs are counted
 * like any other device, and each is taken to have an equal part of its GPU memory. */
#ifndef SHOAL_PLACEMENT_GPUS_H
#define SHOAL_PLACEMENT_GPUS_H

#include "model/types.h"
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

/* Returns up to `count` of `candidates`, and takes those in `spared` last. A pod that states its
 * memory gets the smallest GPU, which leaves the large ones to pods that need them. Any other pod
 * gets the largest, because it might not fit on a card that was only meant for a display. */
place_gpu_set_t place_gpus_choose(struct place_gpus gpus, struct place_gpu_need need,
                                  place_gpu_set_t candidates, place_gpu_set_t spared,
                                  uint64_t count);

/* Returns true if the pod needs particular GPUs, and too few of them are outside `held`. Whether
 * the node has enough GPUs of any sort is left to the caller. `reason` is NULL, or
 * PLACE_REASON_BYTES long. */
bool place_gpus_are_short(struct place_gpus gpus, const struct model_requests *requests,
                          place_gpu_set_t held, char *reason);

#endif
