/*
 * A small world for the controller: nodes that have a store and a controller each, a network that
 * delivers every record a millisecond later (unless a test holds it back), and a pretended runtime
 * whose pods become Ready after 100 ms, unless their image is one that never does.
 */
#ifndef SHOAL_TESTS_CONTROL_WORLD_H
#define SHOAL_TESTS_CONTROL_WORLD_H

#include <check.h>

#include "controllers/control.h"
#include "store/assignments.h"
#include "store/objects.h"

#define WORLD_NODES_MAX    8
#define WORLD_PODS_MAX     64
#define WORLD_BROKEN_MAX   100
#define WORLD_PASTS_MAX    64
#define WORLD_READY_MS     100
#define WORLD_GRACE_MS     10
#define WORLD_DISK_MS      2
#define WORLD_DISK_LATE_MS 1000
#define WORLD_LEASES_MAX   16

struct world_pod {
    bool there, ready, stopping, finished, rejected;
    uint8_t uid[16];
    int image; /* the number in "image": "i:NUMBER" of the body that it was started with */
    struct buf tag;
    uint64_t due_ms; /* Ready, or gone when stopping */
};

struct world_node {
    bool on;
    uint64_t behind_ms; /* its wall clock */
    uint64_t id, generation;
    struct wire_member record;
    struct store *store;
    struct control *control;
    struct effects effects;
    struct world_pod pods[WORLD_PODS_MAX];
    struct control_member members[WORLD_NODES_MAX];
    size_t members_count;
    struct buf pasts[WORLD_PASTS_MAX]; /* on its disk, by slot; empty: none */
    uint64_t written, persisted;       /* sequences */
    uint64_t disk_moved_ms, disk_due_ms;
};

struct world_packet {
    uint64_t due_ms;
    size_t to; /* index of the node */
    struct buf payload;
};

struct world_lease {
    char name[64], holder[64]; /* no holder: it is free */
    uint64_t until_ms;
};

struct world {
    struct world_node nodes[WORLD_NODES_MAX];
    size_t nodes_count;
    uint64_t now_ms;
    uint64_t grace_ms; /* from a stop until nothing of the pod is left */
    struct world_packet *packets;
    size_t packets_count, packets_capacity;
    bool broken[WORLD_BROKEN_MAX]; /* pods of i:NUMBER never become Ready */
    /* Pods of i:NUMBER cannot be started on these nodes: bit i is node i. */
    uint32_t rejected_at[WORLD_BROKEN_MAX];
    bool disk_stuck[WORLD_NODES_MAX];
    struct world_lease leases[WORLD_LEASES_MAX];
    bool no_majority;                      /* the voters for leases do not answer */
    bool repelled;                         /* world_repel */
    bool has_clients;                      /* all pods have */
    bool nobody_confirms;                  /* that a pod has left its endpoints */
    const char *pressure[WORLD_NODES_MAX]; /* why it takes no new pods; NULL: it does */
    bool lost_news[WORLD_NODES_MAX];       /* what is sent to it waits until this is false */
    /* What it says true of is lost for good; NULL: nothing is. */
    bool (*is_lost)(const struct world *world, size_t to, const struct wire_message *message);
    size_t judged;            /* for its use */
    const char *workload_key; /* of what was applied last: a Deployment or a DaemonSet */
    uint8_t workload_uid[16];
    uint32_t pods_started;
    uint32_t claims_erased; /* from a disk: the pod is released */
    /* What was seen at any moment since world_watch. */
    uint32_t ready_min, pods_max;
};

/* Node ids are 1 to `count`; each has 4 cpus. Freed with world_fini. */
void world_init(struct world *world, size_t count);
void world_fini(struct world *world);

struct world_spec {
    uint32_t replicas;
    int image;
    const char *cpu;      /* NULL: 100m */
    const char *strategy; /* JSON of spec.strategy; NULL: the default */
    bool paused;
    const char *devices;    /* a device name of which one is asked for; NULL: none */
    const char *annotation; /* JSON of one, "name":"value"; NULL: none */
    const char *pod; /* more members of its pods' spec, each followed by a comma; NULL: none */
};
/* Writes deployment "w" at node `at` (an index), which then offers its slots. */
void world_apply(struct world *world, size_t at, const struct world_spec *spec);
/* Writes deployment "w-NUMBER" (1 to 65535); its pods are told from others by their image. */
void world_apply_other(struct world *world, size_t at, uint32_t number,
                       const struct world_spec *spec);
/* Writes `count` others with `replicas` that fit nowhere, or other versions of them. */
void world_crowd(struct world *world, size_t at, uint32_t count, uint32_t replicas);
/* Of the others, 1 to `count`; NULL: not known at node `at`. */
const struct control_workload *world_crowd_workload(const struct world *world, size_t at,
                                                    uint32_t number);
void world_delete(struct world *world, size_t at);
/* The same for a Pod "p". */
void world_apply_pod(struct world *world, size_t at, int image);
void world_delete_pod(struct world *world, size_t at);
/* The same for a DaemonSet "d"; `pod_spec`: members of its pods' spec, each followed by a comma;
 * `strategy`: JSON of spec.updateStrategy, NULL: the default. */
void world_apply_daemonset(struct world *world, size_t at, int image, const char *pod_spec,
                           const char *strategy);
void world_delete_daemonset(struct world *world, size_t at);
/* Node i is called n<i>, in the zone z<i / per_zone>; 0: in none. */
void world_label(struct world *world, size_t per_zone);
/* The same for a StatefulSet "s"; `members`: of its spec, each followed by a comma. */
void world_apply_statefulset(struct world *world, size_t at, int image, uint32_t replicas,
                             const char *members);
/* The node says that it wants its pods to go, and everybody hears it. */
void world_repel(struct world *world, size_t index);
/* It takes no new pods, or takes them again. */
void world_cordon(struct world *world, size_t index, bool cordoned);
/* Lets `ms` pass. Every millisecond every invariant is checked. */
void world_run(struct world *world, uint64_t ms);
void world_watch(struct world *world);

/* Its processes are gone and everybody knows; it comes back with its disk, and its pods if `adopt`.
 */
void world_kill(struct world *world, size_t index);
void world_restart(struct world *world, size_t index, bool adopt,
                   const struct wire_resources *capacity);

struct world_count {
    uint32_t pods, ready;
};
/* Pods that run image `image` (-1: any), on the node `index` (SIZE_MAX: all). */
struct world_count world_count(const struct world *world, int image, size_t index);
/* Ready pods of the slot; its holder's index in *ret_index. */
const struct wire_assignment *world_claim_of_slot(const struct world *world, size_t at,
                                                  uint32_t ordinal, size_t *ret_index);
/* Like the runtime: the pod of this claim ended (for good, or it could not start). */
void world_pod_lost(struct world *world, size_t index, const uint8_t pod_uid[static 16]);
/* It was evicted: all its containers ended for good, and it is still there. */
void world_pod_failed(struct world *world, size_t index, const uint8_t pod_uid[static 16]);
struct wire_resources world_allocated(const struct world *world, size_t index);

/* voters.c: control asks for a lease. */
void voters_ask(struct world *world, struct control *control, boot_ms_t now_boot_ms,
                const struct control_lease_request *request);

#endif
