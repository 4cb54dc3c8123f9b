/* State shared by allocator.c, gpu_choice.c and shared_gpus.c. */
#ifndef SHOAL_PLACEMENT_ALLOCATOR_INTERNAL_H
#define SHOAL_PLACEMENT_ALLOCATOR_INTERNAL_H

#include "base/text.h"
#include "model/kind.h"
#include "placement/allocator.h"
#include "placement/reason.h"

/* The reservation of one pod. */
struct place_entry {
    RB_ENTRY(place_entry) link;
    struct place_entry *next_gpu_holder; /* In `place_allocator.gpu_holders`, if it has GPUs. */
    uint8_t pod_uid[16];
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint64_t devices[PLACE_DEVICES_MAX];
    struct model_host_port *host_ports; /* Owned, including each `host_ip`. */
    size_t host_ports_count;
    /* `gpu_group` is not 0 if the pod may share a GPU with other pods of that group and namespace.
     * `gpu_card` identifies the pods that do share one (shared_gpus.c), and is 0 until the pod has
     * a card. A shared GPU must count once, so only one pod of each card has it in `devices`. A pod
     * that is still without a card, such as one that waits for its victims, counts a GPU of its
     * own. */
    uint64_t gpu_group, gpu_card, gpu_memory_mib;
    uint64_t gpus_count;
    char *gpu_ids; /* Owned; see `model_requests`. */
    /* The GPUs that the pod holds. All pods of a card hold the same one. It is 0 while the pod
     * waits for them, and on a node that does not list its GPUs. */
    place_gpu_set_t gpus;
    bool has_started; /* The runtime has reported `gpus`, so the allocator cannot change them. */
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    /* See `place_allocator_yield_ports`, `place_is_batch` and `place_allocator_set_yielding`. */
    bool yields_ports;
    bool is_batch, yields;
    /* The `published_hash` of the files that the pod waits for, or 0; see
     * `place_allocator_nominate`. */
    uint64_t fetching_hash;
};

#define GPU_HOLDERS_FOREACH(entry, allocator)                                                      \
    for (struct place_entry *entry = (allocator)->gpu_holders; entry != NULL;                      \
         entry = entry->next_gpu_holder)

/* Returns true if the pod is expected to free its resources without being deleted: it runs to
 * completion, or yields to other pods. Waiting pods can reserve such capacity. */
static inline bool place_entry_is_ending(const struct place_entry *entry)
{
    return entry->is_batch || entry->yields;
}

static inline struct place_gpu_need place_entry_gpu_need(const struct place_entry *entry)
{
    return (struct place_gpu_need){entry->gpu_memory_mib, entry->gpu_ids};
}

/* Returns the index of an extended resource in `devices`, or PLACE_DEVICES_MAX if it has none. */
static inline size_t place_allocator_device_index(const struct place_allocator *allocator,
                                                  const char *name)
{
    for (size_t i = 0; i < allocator->devices_count; i++)
        if (string_equal(allocator->devices[i].name, name))
            return i;
    return PLACE_DEVICES_MAX;
}

/* ---- gpu_choice.c */

/* These add an entry that requests GPUs to `gpu_holders`, and remove it. Adding also gives it GPUs
 * if possible. After a removal, the caller subtracts the entry from the totals, and then calls
 * `held_gpus_settle` to pass its GPUs on. */
void held_gpus_add(struct place_allocator *allocator, struct place_entry *entry);
void held_gpus_remove(struct place_allocator *allocator, struct place_entry *entry);
/* Records that the pod runs on `gpus`, and takes them from pods that have not started. */
void held_gpus_confirm(struct place_allocator *allocator, struct place_entry *entry,
                       place_gpu_set_t gpus);
/* Revises the choice of GPUs after any change. Pods that have not started lose the GPUs that they
 * can no longer use, and pods without GPUs or a card get them if enough are free. */
void held_gpus_settle(struct place_allocator *allocator);
place_gpu_set_t held_gpus_all(const struct place_allocator *allocator);
/* Returns the GPUs that will become free, because all pods that hold them are ending. */
place_gpu_set_t held_gpus_ending(const struct place_allocator *allocator);
/* Returns the GPUs that are kept for admitted pods that have none yet, and that can use only some
 * of the node's GPUs. It includes every GPU that would suit such a pod. */
place_gpu_set_t held_gpus_awaited(const struct place_allocator *allocator);
/* Returns true if a new pod of the workload may join a GPU that its group already uses. */
bool held_gpus_can_share(const struct place_allocator *allocator,
                         const struct model_workload *workload);
/* Returns true if too few of the GPUs that suit the pod are neither held nor awaited, and writes
 * why to `reason`. The caller still has to compare the plain number of GPUs with the capacity. */
bool held_gpus_are_short(const struct place_allocator *allocator,
                         const struct model_requests *requests, struct place_reason *reason);
/* Returns how many reserved GPUs have failed or disappeared, including those of waiting pods that
 * the remaining GPUs can never satisfy. The capacity no longer includes such GPUs, so counting them
 * as used would keep healthy ones idle. With `only_ending`, it counts only those of ending pods. */
uint64_t held_gpus_lost_count(const struct place_allocator *allocator, bool only_ending);
void held_gpus_validate(const struct place_allocator *allocator);

/* ---- shared_gpus.c */

/* Returns a pod on the best card of the workload's group that has room for it, or NULL. */
const struct place_entry *shared_gpus_find_holder(const struct place_allocator *allocator,
                                                  const struct model_workload *workload);
/* These three take an entry that has a group, but no card. The first puts it on `card`. The second
 * puts it on the fullest card of its group that has room, and returns false if there is none. The
 * third puts it on a new card. */
void shared_gpus_enter(struct place_allocator *allocator, struct place_entry *entry, uint64_t card);
bool shared_gpus_join(struct place_allocator *allocator, struct place_entry *entry);
void shared_gpus_open(struct place_allocator *allocator, struct place_entry *entry);
/* Takes the entry off its card, if any. It then counts a GPU of its own. */
void shared_gpus_leave(struct place_allocator *allocator, struct place_entry *entry);
/* Adds the shared cards to a status. Returns the number of cards whose GPU is counted by an ending
 * pod, although another pod on the card is not ending. Those GPUs will not become free, so the
 * caller subtracts them from the status's `ending`. */
uint64_t shared_gpus_report(const struct place_allocator *allocator,
                            struct wire_node_status *status);

#endif
