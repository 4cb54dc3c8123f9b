/* State shared by allocator.c, held_gpus.c and shared_gpus.c. */
#ifndef SHOAL_PLACEMENT_ALLOCATOR_INTERNAL_H
#define SHOAL_PLACEMENT_ALLOCATOR_INTERNAL_H

#include "base/text.h"
#include "model/kind.h"
#include "placement/allocator.h"

struct place_entry {
    RB_ENTRY(place_entry) link;
    struct place_entry *next_gpu_holder; /* In `place_allocator.gpu_holders`, if it has GPUs. */
    uint8_t pod_uid[16];
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint64_t devices[PLACE_DEVICES_MAX];
    struct model_host_port *host_ports; /* Owned, including each `host_ip`. */
    size_t host_ports_count;
    /* A pod that shares a GPU has a group, which has a meaning only in its namespace. One pod of
     * each card counts it in `devices`. A pod without a card, which only `force` admits, counts a
     * GPU of its own. */
    uint64_t gpu_group, gpu_card, gpu_memory_mib;
    uint64_t gpus_count;
    char *gpu_ids;        /* Owned; see `model_requests`. */
    place_gpu_set_t gpus; /* 0 while the pod waits for them. The pods of a card have the same. */
    bool has_started;     /* The runtime has reported `gpus`. */
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    bool yields_ports;
    bool is_batch, yields;
    uint64_t fetching_hash; /* See `published_hash`; 0 unless the pod is nominated. */
};

#define GPU_HOLDERS_FOREACH(entry, allocator)                                                      \
    for (struct place_entry *entry = (allocator)->gpu_holders; entry != NULL;                      \
         entry = entry->next_gpu_holder)

static inline bool place_entry_is_ending(const struct place_entry *entry)
{
    return entry->is_batch || entry->yields;
}

static inline struct place_gpu_need place_entry_gpu_need(const struct place_entry *entry)
{
    return (struct place_gpu_need){entry->gpu_memory_mib, entry->gpu_ids};
}

/* Returns PLACE_DEVICES_MAX if the node has never had the resource. */
static inline size_t place_allocator_device_index(const struct place_allocator *allocator,
                                                  const char *name)
{
    for (size_t i = 0; i < allocator->devices_count; i++)
        if (string_equal(allocator->devices[i].name, name))
            return i;
    return PLACE_DEVICES_MAX;
}

/* ---- held_gpus.c */

/* Both take an entry that requests GPUs. Call `held_gpus_settle` once a removed one is gone. */
void held_gpus_add(struct place_allocator *allocator, struct place_entry *entry);
void held_gpus_remove(struct place_allocator *allocator, struct place_entry *entry);
void held_gpus_confirm(struct place_allocator *allocator, struct place_entry *entry,
                       place_gpu_set_t gpus);
/* Gives GPUs and cards to the pods that have none, as far as there is room. */
void held_gpus_settle(struct place_allocator *allocator);
place_gpu_set_t held_gpus_all(const struct place_allocator *allocator);
/* Returns the GPUs that only ending pods hold. */
place_gpu_set_t held_gpus_ending(const struct place_allocator *allocator);
/* Returns the GPUs for which admitted pods wait that cannot use just any. */
place_gpu_set_t held_gpus_awaited(const struct place_allocator *allocator);
/* Returns true if the pod may join a card of its group. */
bool held_gpus_can_share(const struct place_allocator *allocator,
                         const struct model_workload *workload);
/* Returns true if the pod could not get the GPUs that it needs, even if their number sufficed. */
bool held_gpus_are_short(const struct place_allocator *allocator,
                         const struct model_requests *requests, char *reason);
/* Returns how many of the reserved GPUs have failed or disappeared. The capacity no longer has
 * them, so counting them as used would keep healthy GPUs idle. */
uint64_t held_gpus_lost_count(const struct place_allocator *allocator, bool only_ending);
void held_gpus_validate(const struct place_allocator *allocator);

/* ---- shared_gpus.c */

/* Returns a pod on the best card of the workload's group that has room for it, or NULL. */
const struct place_entry *shared_gpus_find_holder(const struct place_allocator *allocator,
                                                  const struct model_workload *workload);
/* These three take an entry that has a group and no card. They put it on `card`, on the best card
 * of its group if one has room, or on a new card. */
void shared_gpus_enter(struct place_allocator *allocator, struct place_entry *entry, uint64_t card);
bool shared_gpus_join(struct place_allocator *allocator, struct place_entry *entry);
void shared_gpus_open(struct place_allocator *allocator, struct place_entry *entry);
/* Takes the entry off its card, if any. It then counts a GPU of its own. */
void shared_gpus_leave(struct place_allocator *allocator, struct place_entry *entry);
/* Adds the shared cards to a status. Returns how many GPUs ending pods count although a pod on the
 * same card stays. */
uint64_t shared_gpus_report(const struct place_allocator *allocator,
                            struct wire_node_status *status);

#endif
