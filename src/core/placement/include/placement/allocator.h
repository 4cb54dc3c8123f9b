/* The allocator records the resources and host ports that this node's pods have reserved. It is the
 * sole authority for admission: no pod starts without an entry, so the node is never overcommitted.
 * Invariant: for every resource, the sum of the entries is at most the capacity at the time of
 * admission. */
#ifndef SHOAL_PLACEMENT_ALLOCATOR_H
#define SHOAL_PLACEMENT_ALLOCATOR_H

#include <stddef.h>
#include <stdint.h>

#include "base/tree.h"
#include "model/decode/workload.h"
#include "placement/gpus.h"
#include "wire/wire.h"

#define PLACE_DEVICES_MAX     32
#define PLACE_DEVICE_NAME_MAX 318
#define PLACE_REASON_BYTES    161
/* The prefixes of the reasons for a host port that is in use, and for a conflict with another pod.
 * Reasons travel as text in declines. These prefixes and POD_TEXT_SHORTAGE show other nodes that
 * preemption could help. */
#define PLACE_HOST_PORT_PREFIX     "host port"
#define PLACE_ANTI_AFFINITY_PREFIX "podAntiAffinity"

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
    uint64_t cpu_milli, memory_bytes, ephemeral_bytes;
    uint32_t pods;
    struct place_device devices[PLACE_DEVICES_MAX];
    size_t devices_count;
    struct place_entries entries;
    struct place_gpus gpus; /* Owned. */
    /* Pods in the queue need these GPUs, so a pod that has a choice gets others. */
    place_gpu_set_t spared_gpus;
    struct place_entry *gpu_holders; /* A list of the entries that request GPUs, oldest first. */
};

/* Returns the memory of one GPU, from the capacity of a node that does not list them. */
static inline uint64_t place_card_mib(uint64_t memory_mib, uint64_t gpus_count)
{
    return gpus_count > 0 ? memory_mib / gpus_count : 0;
}

/* Returns a port of `wanted` that conflicts with one of `used`, or NULL. */
const struct model_host_port *place_conflicting_port(const struct model_host_port *wanted,
                                                     size_t wanted_count,
                                                     const struct model_host_port *used,
                                                     size_t used_count);

void place_allocator_init(struct place_allocator *allocator, const struct wire_resources *capacity);
/* Replaces the node's device capacity. Existing reservations stay, and device kinds that
 * disappeared remain with a capacity of 0. */
void place_allocator_set_devices(struct place_allocator *allocator,
                                 const struct wire_resources *capacity);
void place_allocator_fini(struct place_allocator *allocator);

/* Returns true if a pod of the workload would be admitted now. Otherwise sets `reason`. */
bool place_allocator_fits(const struct place_allocator *allocator,
                          const struct model_workload *workload,
                          char reason[static PLACE_REASON_BYTES]);
/* Reserves the workload's requests for a pod. If a resource is short, reserves nothing, returns
 * false, and writes the requested and free amounts to `reason`. With `force`, as for an adopted
 * pod, it always succeeds. Returns true without a change if the pod already has a reservation.
 * O(log n + devices + ports). */
bool place_allocator_admit(struct place_allocator *allocator, const uint8_t pod_uid[static 16],
                           const struct model_workload *workload, bool force,
                           char reason[static PLACE_REASON_BYTES]);

enum place_resize {
    PLACE_RESIZED,
    PLACE_RESIZE_DEFERRED,   /* Other pods have the resources. */
    PLACE_RESIZE_INFEASIBLE, /* The node does not have them. */
};
/* Changes the CPU and memory of a reservation, which must exist. If either has to grow by more than
 * is free, changes nothing and sets `reason`. */
enum place_resize place_allocator_resize(struct place_allocator *allocator,
                                         const uint8_t pod_uid[static 16], uint64_t cpu_milli,
                                         uint64_t memory_bytes,
                                         char reason[static PLACE_REASON_BYTES]);
/* Releases the pod's reservation, if it has one. */
void place_allocator_release(struct place_allocator *allocator, const uint8_t pod_uid[static 16]);
bool place_allocator_holds(const struct place_allocator *allocator,
                           const uint8_t pod_uid[static 16]);
/* Counts a pod as ending although it is no batch pod. Returns true if that is a change. */
bool place_allocator_set_yielding(struct place_allocator *allocator,
                                  const uint8_t pod_uid[static 16], bool yields);
/* Replaces a pod's reservation with one of no resources, and reports that it waits for the
 * workload's files. */
void place_allocator_nominate(struct place_allocator *allocator, const uint8_t pod_uid[static 16],
                              const struct model_workload *workload);
/* Copies a pod's GPUs to its assignment, or after a restart back to a pod that is still running. */
void place_allocator_save_card(const struct place_allocator *allocator,
                               struct wire_assignment *assignment);
void place_allocator_restore_card(struct place_allocator *allocator,
                                  const struct wire_assignment *assignment);
/* Records the GPUs that the runtime has given to a pod, unless `gpus` is 0. Pods that have not
 * started make way. Returns true if that may have changed which GPUs are held. */
bool place_allocator_confirm_gpus(struct place_allocator *allocator,
                                  const uint8_t pod_uid[static 16], place_gpu_set_t gpus);
/* While a pod yields, its host ports exclude only pods of its own namespace. Returns true if that
 * has freed any. */
bool place_allocator_yield_ports(struct place_allocator *allocator,
                                 const uint8_t pod_uid[static 16], bool yields);
/* Returns true if a pod that was admitted with `force` may start: all reservations fit, and no
 * other pod has its host ports. O(pods * ports). */
bool place_allocator_is_clear(const struct place_allocator *allocator,
                              const uint8_t pod_uid[static 16]);
void place_allocator_validate(const struct place_allocator *allocator);

/* Returns true if the workload's pods end by themselves, as those of a Job do. */
static inline bool place_is_batch(const struct model_workload *workload)
{
    return workload->restart_policy != MODEL_RESTART_ALWAYS;
}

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
