/* The allocator records the resources and host ports that this node's pods have reserved. No pod
 * starts without a reservation, and the allocator uses only local state, so decisions that other
 * nodes make from stale gossip cannot overcommit the node. allocator.c states the invariants. */
#ifndef SHOAL_PLACEMENT_ALLOCATOR_H
#define SHOAL_PLACEMENT_ALLOCATOR_H

#include <stddef.h>
#include <stdint.h>

#include "base/tree.h"
#include "model/decode/workload.h"
#include "placement/gpus.h"
#include "placement/reason.h"
#include "wire/wire.h"

/* The number of kinds of extended resources that a node can track, and the size of the buffer for a
 * kind's name. */
#define PLACE_DEVICES_MAX     32
#define PLACE_DEVICE_NAME_MAX 318

struct place_entry;
RB_HEAD(place_entries, place_entry);

struct place_device {
    char name[PLACE_DEVICE_NAME_MAX];
    uint64_t capacity;
    uint64_t used;
};

struct place_allocator {
    struct wire_resources capacity; /* Without `devices` and `gpus`, which are below. */
    model_privileges_t forbidden;   /* Privileges that no pod on this node may have. */
    /* Why user namespaces (hostUsers: false) are unavailable; "" if they work. */
    char userns_problem[PLACE_REASON_BYTES];
    /* The totals of all reservations. */
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint32_t pods;
    struct place_device devices[PLACE_DEVICES_MAX];
    size_t devices_count;
    struct place_entries entries;
    struct place_gpus gpus; /* Owned. */
    /* The GPUs that the queue has set aside for waiting pods that can use only particular ones. A
     * pod that is admitted gets one of these only if no other suits it. The caller sets this before
     * an admission. */
    place_gpu_set_t spared_gpus;
    struct place_entry *gpu_holders; /* A list of the entries that request GPUs, oldest first. */
};

/* Returns the memory of one GPU on a node that reports only totals, assuming equal GPUs. */
static inline uint64_t place_card_mib(uint64_t memory_mib, uint64_t gpus_count)
{
    return gpus_count > 0 ? memory_mib / gpus_count : 0;
}

/* Returns a port of `wanted` that conflicts with one of `used`, or NULL. */
const struct model_host_port *place_conflicting_port(const struct model_host_port *wanted,
                                                     size_t wanted_count,
                                                     const struct model_host_port *used,
                                                     size_t used_count);

/* Initializes an allocator without reservations. It copies `capacity`. */
void place_allocator_init(struct place_allocator *allocator, const struct wire_resources *capacity);
/* Replaces the node's device capacity. Existing reservations stay, and device kinds that
 * disappeared remain with a capacity of 0. */
void place_allocator_set_devices(struct place_allocator *allocator,
                                 const struct wire_resources *capacity);
void place_allocator_fini(struct place_allocator *allocator);

/* Returns true if a pod of the workload would be admitted now. Otherwise sets `reason`. */
bool place_allocator_fits(const struct place_allocator *allocator,
                          const struct model_workload *workload, struct place_reason *reason);
/* Reserves the workload's requests for a pod, and returns true. If the pod does not fit, it
 * reserves nothing, writes why to `reason`, and returns false. With `force`, which is for pods that
 * already run or that preempt, it reserves them in any case. Returns true without a change if the
 * pod already has a reservation. It visits every pod of the node, to compare host ports. */
bool place_allocator_admit(struct place_allocator *allocator, const uint8_t pod_uid[static 16],
                           const struct model_workload *workload, bool force,
                           struct place_reason *reason);

enum place_resize {
    PLACE_RESIZED,
    PLACE_RESIZE_DEFERRED,   /* It would fit on an empty node, but not now. */
    PLACE_RESIZE_INFEASIBLE, /* It would not fit even on an empty node. */
};
/* Changes the CPU and memory of a reservation, which must exist. If either has to grow by more than
 * is free, changes nothing and sets `reason`. */
enum place_resize place_allocator_resize(struct place_allocator *allocator,
                                         const uint8_t pod_uid[static 16], uint64_t cpu_milli,
                                         uint64_t memory_bytes, struct place_reason *reason);
/* Releases the pod's reservation, if it has one. */
void place_allocator_release(struct place_allocator *allocator, const uint8_t pod_uid[static 16]);
bool place_allocator_holds(const struct place_allocator *allocator,
                           const uint8_t pod_uid[static 16]);
/* Marks a pod as one that gives up its resources when others need them, as a model that can scale
 * to zero does. The node then reports it as `ending`, like a batch pod, so that waiting pods can
 * reserve its capacity. Returns true if the mark has changed. */
bool place_allocator_set_yielding(struct place_allocator *allocator,
                                  const uint8_t pod_uid[static 16], bool yields);
/* Shrinks a pod's reservation to a count of one pod, with no other resources, while the node
 * downloads its images and sources (proto/queue.md 4). Its devices would otherwise be idle for the
 * whole download. The node's status then lists the workload's files as `fetching`. */
void place_allocator_nominate(struct place_allocator *allocator, const uint8_t pod_uid[static 16],
                              const struct model_workload *workload);
/* Copies the GPUs, the shared card and the GPU group of a pod's reservation to its assignment. */
void place_allocator_save_card(const struct place_allocator *allocator,
                               struct wire_assignment *assignment);
/* Copies them back after a restart of the agent. Call it only for a pod that is still running,
 * after admitting it. The GPUs of any other pod may have failed or been renumbered since. */
void place_allocator_restore_card(struct place_allocator *allocator,
                                  const struct wire_assignment *assignment);
/* Records the GPUs that the runtime has actually given to a pod. If the allocator had chosen them
 * for pods that have not started, those pods lose them, and get others if possible. Does nothing if
 * `gpus` is 0. Returns true if `gpus` differs from the allocator's choice. */
bool place_allocator_confirm_gpus(struct place_allocator *allocator,
                                  const uint8_t pod_uid[static 16], place_gpu_set_t gpus);
/* Sets whether a pod lets pods of other namespaces take its host ports. That is for a pod that the
 * runtime refuses to start, possibly because the port belongs to another namespace, whose pod it
 * must then not block (docs/adr/0273). Returns true if the call has made any port available. */
bool place_allocator_yield_ports(struct place_allocator *allocator,
                                 const uint8_t pod_uid[static 16], bool yields);
/* Returns true if a pod that was admitted with `force` may start, because the pods in its way are
 * gone. The node's pods, CPU, memory and storage must be within the capacity, as must the devices
 * that this pod requests. The pod must also have been given its GPUs, and no other pod may have its
 * host ports. O(pods * ports). */
bool place_allocator_is_clear(const struct place_allocator *allocator,
                              const uint8_t pod_uid[static 16]);
/* Asserts that the totals are the sums of the reservations, and that no GPU was given out twice. */
void place_allocator_validate(const struct place_allocator *allocator);

/* Returns true if the workload's pods end by themselves, as those of a Job do. */
static inline bool place_is_batch(const struct model_workload *workload)
{
    return workload->restart_policy != MODEL_RESTART_ALWAYS;
}

/* Storage for the lists of a node status. */
struct place_report {
    struct wire_device_count allocated[PLACE_DEVICES_MAX], ending[PLACE_DEVICES_MAX];
    struct wire_shared_gpu shared_gpus[WIRE_NODE_STATUS_SHARED_GPUS_COUNT_MAX];
    uint64_t fetching[WIRE_NODE_STATUS_FETCHING_COUNT_MAX];
};
/* Sets `allocated`, `ending`, `fetching` and `shared_gpus` in a node status. They point into
 * `space` and the allocator. O(pods). */
void place_allocator_report(const struct place_allocator *allocator, struct place_report *space,
                            struct wire_node_status *status);

#endif
