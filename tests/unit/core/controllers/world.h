/* A simulated cluster for controller tests. Each node has a store and a controller. The network
 * delivers every record after 1 ms, unless a test holds it back. Pods of the fake runtime become
 * Ready after 100 ms, unless their image is marked as broken. */
#ifndef SHOAL_TESTS_CONTROL_WORLD_H
#define SHOAL_TESTS_CONTROL_WORLD_H

#include <check.h>

#include "base/status/cause.h"
#include "controllers/control.h"
#include "store/assignments.h"
#include "store/objects.h"

#define WORLD_NODES_MAX     70
#define WORLD_PODS_MAX      64
#define WORLD_BROKEN_MAX    100
#define WORLD_HISTORIES_MAX 64
#define WORLD_READY_MS      100
#define WORLD_GRACE_MS      10
#define WORLD_DISK_MS       2
#define WORLD_DISK_LATE_MS  1000
#define WORLD_LEASES_MAX    16

struct world_pod {
    bool there, ready, stopping, finished, rejected;
    uint8_t uid[16];
    int image; /* N in the image name "i:N". */
    struct buf tag;
    uint64_t due_ms; /* When the pod becomes Ready or, if it is stopping, disappears. */
};

struct world_node {
    bool on;
    uint64_t behind_ms; /* How far the wall clock lags. */
    uint64_t id, generation;
    struct wire_member record;
    struct store *store;
    struct control *control;
    struct effects effects;
    struct world_pod pods[WORLD_PODS_MAX];
    struct control_member members[WORLD_NODES_MAX];
    size_t members_count;
    struct buf
        histories[WORLD_HISTORIES_MAX]; /* Persisted history per slot; empty if there is none. */
    uint64_t written, persisted;        /* Disk sequence numbers. */
    uint64_t disk_moved_ms, disk_due_ms;
};

struct world_packet {
    uint64_t due_ms;
    size_t to; /* Node index. */
    struct buf payload;
};

struct world_lease {
    char name[64], holder[64]; /* `holder` is empty if the lease is free. */
    uint64_t until_ms;
};

struct world {
    struct world_node nodes[WORLD_NODES_MAX];
    size_t nodes_count;
    uint64_t now_ms;
    uint64_t grace_ms; /* Time that a pod takes to terminate. */
    struct world_packet *packets;
    size_t packets_count, packets_capacity;
    bool broken[WORLD_BROKEN_MAX]; /* Pods of image i:N never become Ready. */
    /* Per image, a bit mask of the nodes on which its pods cannot start. */
    uint32_t rejected_at[WORLD_BROKEN_MAX];
    bool disk_stuck[WORLD_NODES_MAX];
    struct world_lease leases[WORLD_LEASES_MAX];
    uint32_t congestion;
    bool no_majority;                      /* The lease voters do not respond. */
    bool extends_leases;                   /* Grants have a ballot. */
    uint64_t extended_ms;                  /* When a node last asked for an extension. */
    bool has_no_execute_taints;            /* Set by world_taint_no_execute(). */
    bool has_clients;                      /* All pods have clients. */
    bool nobody_confirms;                  /* No node confirms that a pod has left its endpoints. */
    const char *pressure[WORLD_NODES_MAX]; /* Why the node rejects new pods, or NULL. */
    bool hold_updates[WORLD_NODES_MAX];    /* While true, messages to the node are held back. */
    bool has_backlog[WORLD_NODES_MAX];     /* See `struct control_view`. */
    /* Returns true if the message should be dropped. May be NULL. */
    bool (*is_lost)(const struct world *world, size_t to, const struct wire_message *message);
    size_t judged;            /* Scratch value for `is_lost`. */
    const char *workload_key; /* Key of the most recently applied workload. */
    uint8_t workload_uid[16];
    uint32_t pods_started;
    uint32_t assignments_erased; /* Assignments erased from a disk after release. */
    /* Extremes observed since world_watch(). */
    uint32_t ready_min, pods_max;
};

/* Creates nodes with IDs 1 to `count` and 4 CPUs each. Release with world_fini(). */
void world_init(struct world *world, size_t count);
void world_fini(struct world *world);

struct world_spec {
    uint32_t replicas;
    int image;
    const char *cpu;      /* NULL means 100m. */
    const char *strategy; /* JSON of spec.strategy; NULL for the default. */
    bool paused, has_host_port;
    const char *devices;    /* Name of a device to request one of; may be NULL. */
    const char *annotation; /* One annotation as "name":"value"; may be NULL. */
    const char *pod;        /* Additional pod spec fields, each followed by a comma; may be NULL. */
};
/* Writes the Deployment "w" at the node with index `at`, which then offers its slots. */
void world_apply(struct world *world, size_t at, const struct world_spec *spec);
/* Writes the Deployment "w-NUMBER" (1 to 65535). Tests identify its pods by their image. */
void world_apply_other(struct world *world, size_t at, uint32_t number,
                       const struct world_spec *spec);
/* Creates or updates `count` additional Deployments whose `replicas` pods fit on no node. */
void world_crowd(struct world *world, size_t at, uint32_t count, uint32_t replicas);
/* Returns one of those Deployments (1 to `count`), or NULL if node `at` does not have it. */
const struct control_workload *world_crowd_workload(const struct world *world, size_t at,
                                                    uint32_t number);
/* Offers a slot of the most recently applied workload to node `at`, and returns the work budget
 * that this uses. */
size_t world_offer(struct world *world, size_t at, uint32_t ordinal);
void world_delete(struct world *world, size_t at);
/* Writes any object. `number` is as for world_apply_other(). */
void world_apply_text(struct world *world, const char *key, uint32_t number, const char *manifest);
/* Writes the Pod "p". */
void world_apply_pod(struct world *world, size_t at, int image);
void world_delete_pod(struct world *world, size_t at);
/* Writes a ResourceQuota for this many pods. */
void world_apply_quota(struct world *world, size_t at, uint32_t pods);
/* Writes the DaemonSet "d". `pod_spec` holds pod spec fields, each followed by a comma. `strategy`
 * is the JSON of spec.updateStrategy, or NULL for the default. */
void world_apply_daemonset(struct world *world, size_t at, int image, const char *pod_spec,
                           const char *strategy);
void world_delete_daemonset(struct world *world, size_t at);
/* Names node i "n<i>" and puts it in the zone "z<i / per_zone>", or in no zone if `per_zone` is
 * 0. */
void world_label(struct world *world, size_t per_zone);
/* Writes the StatefulSet "s". `members` holds spec fields, each followed by a comma. */
void world_apply_statefulset(struct world *world, size_t at, int image, uint32_t replicas,
                             const char *members);
/* Writes the Job "g", a gang of `size` pods that request 2 CPUs each. `members` holds spec fields,
 * each followed by a comma. */
void world_apply_gang(struct world *world, size_t at, int image, uint32_t size,
                      const char *members);
/* Makes the node announce to all peers that its pods should move away. */
void world_taint_no_execute(struct world *world, size_t index);
/* Sets why the node rejects new pods, or NULL, and publishes that. */
void world_press(struct world *world, size_t index, const char *reason);
/* Cordons or uncordons the node. */
void world_cordon(struct world *world, size_t index, bool cordoned);
/* Advances the clock by `ms`, checking all invariants every millisecond. */
void world_run(struct world *world, uint64_t ms);
void world_watch(struct world *world);

/* Stops the node and notifies all peers. world_restart() restores its disk and, if `adopt` is set,
 * its pods. */
void world_kill(struct world *world, size_t index);
void world_restart(struct world *world, size_t index, bool adopt,
                   const struct wire_resources *capacity);

struct world_count {
    uint32_t pods, ready;
};
/* Counts the pods of `image` (-1 for any) on node `index` (SIZE_MAX for all). */
struct world_count world_count(const struct world *world, int image, size_t index);
/* Returns the slot's assignment as node `at` sees it, and stores the assigned node's index in
 * `*ret_index`. */
const struct wire_assignment *world_assignment_of_slot(const struct world *world, size_t at,
                                                       uint32_t ordinal, size_t *ret_index);
/* Reports, as the runtime would, that the pod terminated permanently or could not start. */
void world_pod_lost(struct world *world, size_t index, const uint8_t pod_uid[static 16]);
/* Reports that the pod was evicted. All its containers have terminated, but the pod still
 * exists. */
void world_pod_failed(struct world *world, size_t index, const uint8_t pod_uid[static 16]);
/* Has every node decline the first slot of the workload. */
void world_all_decline(struct world *world, enum cause cause, const char *reason, uint32_t hold_ms);
/* Reports that the pod waits, and is not in the runtime yet. */
void world_pod_waits(struct world *world, size_t index, const uint8_t pod_uid[static 16],
                     enum cause cause, const char *message);
/* Reports that the pod's container has exited now. */
void world_pod_exited(struct world *world, size_t index, const uint8_t pod_uid[static 16],
                      int exit_code);
/* Returns the view with which the controllers of node `at` would run now. */
struct control_view world_view(struct world *world, size_t at);
/* Returns the status of the most recently applied workload at node `at`, as a new reference. */
json_t *world_status(struct world *world, size_t at);
struct wire_resources world_allocated(const struct world *world, size_t index);

/* Handles a lease request from the controller. Defined in voters.c. */
void voters_ask(struct world *world, struct control *control, boot_ms_t now_boot_ms,
                const struct control_lease_request *request);

#endif
