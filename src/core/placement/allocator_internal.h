/* State shared by allocator.c and shared_gpus.c. */
#ifndef SHOAL_PLACEMENT_ALLOCATOR_INTERNAL_H
#define SHOAL_PLACEMENT_ALLOCATOR_INTERNAL_H

#include "model/kind.h"
#include "placement/allocator.h"

struct place_entry {
    RB_ENTRY(place_entry) link;
    struct place_entry *next_sharing; /* In `place_allocator.sharing`, if it has a group. */
    uint8_t pod_uid[16];
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint64_t devices[PLACE_DEVICES_MAX];
    struct model_host_port *host_ports; /* Owned, including each `host_ip`. */
    size_t host_ports_count;
    /* A pod that shares a GPU has a group, which has a meaning only in its namespace. One pod of
     * each card counts it in `devices`. A pod without a card, which only `force` admits, counts a
     * GPU of its own. */
    uint64_t gpu_group, gpu_card, gpu_memory_mib;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    bool yields_ports;
    bool is_batch, yields;
    uint64_t fetching_hash; /* See `published_hash`; 0 unless the pod is nominated. */
};

static inline bool place_entry_is_ending(const struct place_entry *entry)
{
    return entry->is_batch || entry->yields;
}

/* Returns true if a card of the pod's group has room for it. */
bool shared_gpus_have_room(const struct place_allocator *allocator,
                           const struct model_workload *workload);
/* Puts an entry that has its group and memory on `card`, or for 0 on the best card there is. */
void shared_gpus_add(struct place_allocator *allocator, struct place_entry *entry, uint64_t card);
/* Takes the entry off its card, if any. It then counts a GPU of its own. */
void shared_gpus_remove(struct place_allocator *allocator, struct place_entry *entry);
/* Gives cards to the pods that have none, as far as there is room. */
void shared_gpus_settle(struct place_allocator *allocator);
/* Adds the shared cards to a status. Returns how many GPUs ending pods count although a pod on the
 * same card stays. */
uint64_t shared_gpus_report(const struct place_allocator *allocator,
                            struct wire_node_status *status);

#endif
