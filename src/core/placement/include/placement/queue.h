/* The queue of the pods that have no node (proto/queue.md, docs/adr/0263). Every node keeps one,
 * and fills it from replicated state. queue/plan.c explains the algorithm.
 *
 * Each workload has an *account*, which records the resources that its pods hold, and has an
 * *entry* for each group of missing pods that are alike. The *plan* visits the entries in order,
 * and gives each pod a *place* in the free capacity. A pod that finds none may *reserve* capacity
 * that running pods will free. Later pods can use only the rest. A reservation that keeps capacity
 * idle gets a *ticket*, which sets its deadline and can protect its position. Pods of one namespace
 * with the same requests and constraints have one *shape*, and once one of them finds no place, the
 * plan skips the others.
 *
 * A *gang* is a Job whose pods must all run at the same time. A *model* is a workload with devices
 * that can scale to zero, and that yields its devices to other pods in turn.
 *
 * To update a workload, call `place_account_reset`, then the functions that charge the account and
 * add entries, and finally `place_account_commit`. */
#ifndef SHOAL_PLACEMENT_QUEUE_H
#define SHOAL_PLACEMENT_QUEUE_H

#include "base/time.h"
#include "model/types.h"
#include "placement/gpus.h"
#include "placement/quota.h"
#include "wire/wire.h"

/* How many pods or gangs can reserve capacity in one plan. It limits how much of the cluster can be
 * kept idle. */
#define PLACE_RESERVATIONS_MAX 8
/* A reservation that keeps capacity idle lapses if it gets no closer to fitting for this long. Its
 * namespace must then wait just as long before it reserves again. The time doubles with each lapse,
 * up to about 21 hours, so that a reservation eventually outlasts long-running Jobs. */
#define PLACE_PATIENCE_MS            UINT64_C(300000)
#define PLACE_PATIENCE_DOUBLINGS_MAX 8

struct place_queue;
/* What one workload runs and waits for. */
struct place_account;

/* The class of a waiting pod. At equal priority, an earlier class goes first. */
enum place_standing {
    /* The cluster owes the pod a node, typically because it replaces a replica that was running. */
    PLACE_LOST,
    /* The rest of a gang that already has some of its pods, or a pod whose ticket is ahead.
     * Capacity is idle until these start. */
    PLACE_BEGUN,
    /* A tenant's pod that would be PLACE_LOST if the tenant could not create such pods at will. It
     * goes before the new pods of its own namespace, but counts as new against other namespaces. */
    PLACE_AWAITED,
    /* Any other pod. The namespace with the smallest dominant share goes first. */
    PLACE_NEW,
};

/* Missing pods of one workload that are alike. It is one entry of the queue. */
struct place_demand {
    const struct model_requests *requests;
    const uint64_t *nodes; /* The nodes that may run the pods if they have room; by ID. */
    size_t nodes_count;
    uint32_t ordinal, count; /* The first pod's slot, and the number of pods; at least 1. */
    int32_t priority;
    enum place_standing standing;
    struct place_traits {
        bool is_gang;      /* A reservation covers all pods, not just one. */
        bool is_atomic;    /* No pod of the gang has a place unless all have. */
        bool is_exclusive; /* A node can run only one pod of the gang. */
        bool has_volumes;  /* It has PVCs, so a node under pressure may accept it. */
        bool may_reserve, may_preempt;
        /* Models yield their devices to it. This is part of the shape, because only the first pod
         * of a shape preempts, and must not be one to which they do not yield. */
        bool takes_turns;
        bool is_charged; /* See `place_quota_places`. */
    } traits;
    /* Identifies the pods' images and sources, or is 0. A node that is downloading them for one pod
     * has no room for another. A downloading pod holds no devices, so a whole backlog of such pods
     * would otherwise be sent to that node. */
    uint64_t files_hash;
    /* The limits of the namespace's quotas. Their `usage` is ignored, because the queue adds up the
     * usage of all accounts itself. */
    const struct place_quota_limit *limits;
    size_t limits_count;
};

/* What the queue needs to know about a workload, apart from its missing pods. */
struct place_workload {
    const uint8_t *uid; /* 16 bytes. */
    const char *namespace_name;
    wall_ms_t created_wall_ms;
    /* The version clock of the workload's last write. It orders workloads that were created at the
     * same time. */
    uint64_t hlc;
    wall_ms_t written_wall_ms;  /* The time of that write. */
    wall_ms_t assigned_wall_ms; /* When its newest pod was assigned; 0 if it has none. */
    int32_t priority;
    bool is_batch; /* Its pods end by themselves. */
    /* It is a gang whose pods have all been placed, and have begun an attempt to run. */
    bool has_started;
    const struct model_requests
        *requests; /* The requests of each of the `running_count` pods, if there are any. */
    uint32_t running_count;
    /* All of its missing pods, including those that have no entry. A gang needs quota for this
     * many. */
    uint32_t missing_count;
    /* For a gang, the node of each pod that is assigned but has not started, in any order. */
    const uint64_t *kept_nodes;
    uint32_t kept_count;
    /* This is a temporary second account, for asking about a pod that has no entry, such as one
     * that was just offered to this node. It precedes the workload's main account. */
    bool is_offer;
};

struct place_queue *place_queue_new(void);
/* All accounts must have been closed. */
void place_queue_free(struct place_queue *queue);
/* Returns true if no pod is waiting. There can still be accounts. */
bool place_queue_is_empty(const struct place_queue *queue);

/* Begins an update of an account, and creates `*account` if it is NULL. Records what the workload
 * runs, and removes the account's entries and charges. It copies what it needs of `workload`.
 * O(log entries). */
void place_account_reset(struct place_queue *queue, struct place_account **account,
                         const struct place_workload *workload);
/* Adds a pod to the account's usage that `running_count` omits, because its requests may differ
 * from those of the current template. */
void place_account_charge(struct place_account *account, const struct wire_resources *requests);
/* Records what the workload's pods use of their namespace's quotas, which is the `usage` of each of
 * `limits`. O(count * log limits). */
void place_account_charge_quotas(struct place_account *account,
                                 const struct place_quota_limit *limits, size_t count);
/* Adds missing pods to the account, and returns the number of their entry, from 1. They are merged
 * into an existing entry that has the same shape, priority and standing. It copies what it needs of
 * `demand`. O(nodes + entries of the account). */
uint32_t place_account_add(struct place_account *account, const struct place_demand *demand);
/* Returns true if `place_account_outcome` has reported a pod without a place. That is forgotten
 * once an update leaves the account without entries. */
bool place_account_has_waited(const struct place_account *account);
/* Ends an update, and puts the entries in the queue. If the workload neither has nor lacks pods, it
 * frees the account and sets `*account` to NULL. */
void place_account_commit(struct place_account **account);
/* Removes the account from the queue, frees it, and sets `*account` to NULL. It may be NULL
 * already. */
void place_account_close(struct place_account **account);
/* Moves one pod of the entry from waiting to running, because this node has just assigned it. That
 * keeps plans correct until the next update of the account. */
void place_account_take(struct place_account *account, uint32_t entry_number);

/* ---- The plan */

/* One node as the queue sees it, from its member record and its status. */
struct place_node {
    uint64_t node;
    /* `ending` is the part of `allocated` that belongs to batch pods and models. */
    struct wire_resources capacity, allocated, ending;
    bool has_pressure;
    /* The workload for which the node says that it is reserved. The plan does not use this, but a
     * change wakes the workloads that may preempt. */
    struct bytes reserved_for;
    const uint64_t *fetching; /* This list and the next are from `place_allocator_report`. */
    size_t fetching_count;
    const struct wire_shared_gpu *shared_gpus;
    size_t shared_gpus_count;
};

/* The nodes, by ascending ID. A result of `read` need only last until the next call. */
struct place_cluster {
    size_t count;
    struct place_node (*read)(void *context, size_t index);
    void *context;
};

/* Makes the next plan read this node again, or all nodes if `node` is 0. */
void place_queue_node_changed(struct place_queue *queue, uint64_t node);
/* Notes that the possible victims on some node have changed, so that the next
 * `place_queue_each_changed` visits the workloads that may preempt. */
void place_queue_victims_changed(struct place_queue *queue);
/* Updates the plan if anything has changed. Returns the number of comparisons, which is
 * O(shapes * nodes). The functions below need a current plan. */
size_t place_queue_plan(struct place_queue *queue, const struct place_cluster *cluster,
                        boot_ms_t now_boot_ms);
/* Returns when a ticket lapses or a pause ends, so that the plan must be updated even if nothing
 * else has changed. Returns BOOT_MS_NEVER if there is no such time. */
boot_ms_t place_queue_deadline(const struct place_queue *queue);

struct place_outcome {
    uint32_t placed_count; /* How many of the entry's pods have a place. */
    /* The entry's next pod is the first of its shape that found no place, and it does not lack
     * quota. Only such a pod may preempt. */
    bool is_next;
};
/* Returns the entry's result in the current plan. The workload then knows it, so
 * `place_queue_each_changed` does not report it again. */
struct place_outcome place_account_outcome(struct place_account *account, uint32_t entry_number);
/* Visits the workloads that need to be reconciled because of the current plan. `is_urgent` is true
 * if a workload has gained or lost places, its places have moved, or it has become the next to
 * preempt. It is false if only the nodes have changed, which matters to a pod that looks for
 * victims and to a gang that has begun. */
void place_queue_each_changed(struct place_queue *queue,
                              void (*visit)(void *context, const uint8_t *uid, bool is_urgent),
                              void *context);
/* Returns true if a pod of another workload, earlier in the queue than this entry, may preempt on
 * `node` and is accepted by `matches`. Only pods with `is_next` count. `matches` must not use the
 * queue. O(shapes * log nodes). */
bool place_account_has_earlier_preemptor(
    const struct place_account *account, uint32_t entry_number, uint64_t node,
    bool (*matches)(void *context, const uint8_t *uid, uint32_t ordinal), void *context);

/* A pod for which the caller asks about room. If it has no entry, it counts as the last in the
 * queue, and `requests` describes it. */
struct place_seeker {
    const struct place_account *account;
    uint32_t entry; /* 0 for none. */
    const struct model_requests *requests;
    bool has_volumes;
    const char *namespace_name;
};
/* What a node has for such a pod once the earlier pods have their places. */
struct place_room {
    /* How many such pods fit. */
    uint32_t places_count;
    /* How many places the plan gave the entry on this node. It is 0 if the choice of the node
     * should be left to the load. */
    uint32_t planned_count;
    /* The free devices of the kinds that the pod requests. For a pod that requests no devices and
     * has not waited, it is the number of kinds with a free device, which its CPU and memory could
     * leave unusable. In both cases, a node with fewer is the better choice. */
    uint32_t free_devices;
    /* If the pod would fit were it not for earlier pods, the UID of the first workload that has a
     * place or a reservation on the node. Otherwise NULL. */
    const uint8_t *ahead;
    bool is_reserved; /* That workload has a reservation there, rather than a place. */
    /* Other reasons for having no place: the node is downloading the same files for another pod, or
     * a ResourceQuota does not allow the pod. */
    bool is_fetching, lacks_quota;
    bool exceeds_quota; /* It would lack quota even as the only pod of its namespace. */
    const char *quota_name, *quota_resource; /* The limit, if it lacks quota. */
};
/* Returns what `node` has for the pod in the current plan. An unknown node has no room. */
struct place_room place_queue_room(const struct place_queue *queue,
                                   const struct place_seeker *seeker, uint64_t node);
/* Returns true if part of `taken` is due to others: taking that much of the node's free capacity
 * would leave too little for the places and reservations of earlier pods of other namespaces. It
 * compares CPU, memory, storage and devices, but not pods, huge pages or GPU memory. */
bool place_queue_is_due(const struct place_queue *queue, const struct place_seeker *seeker,
                        uint64_t node, const struct model_requests *taken);
/* Returns the UID of the first workload that reserves the node and has a ticket, or NULL. */
const uint8_t *place_queue_reserved_for(const struct place_queue *queue, uint64_t node);
/* Returns the GPUs of the node that the plan sets aside for pods that can use only particular ones.
 * It leaves out the pods of the account `except`, which may be NULL. */
place_gpu_set_t place_queue_allotted_gpus(const struct place_queue *queue,
                                          const struct place_account *except, uint64_t node);
/* Returns true if the pod requests an extended resource other than huge pages. */
bool place_requests_devices(const struct model_requests *requests);

/* ---- What users see */

/* One entry of the queue. */
struct place_listing {
    const uint8_t *uid;
    uint32_t count;
    int32_t priority;
    enum place_standing standing;
    /* The nodes on which capacity stays idle for the entry, and when that lapses. */
    const uint64_t *reserved_nodes;
    size_t reserved_count;
    boot_ms_t lapse_boot_ms;
    const char *namespace_name;
    uint32_t ordinal; /* The first pod's slot. */
    bool has_ticket;
};
/* Visits the entries in the order in which they would start if there were room, until `visit`
 * returns false. It must not use the queue. O(entries * log entries). */
void place_queue_list(struct place_queue *queue,
                      bool (*visit)(void *context, const struct place_listing *listing),
                      void *context);
/* Returns true if the entry's next pod, or its whole gang, would fit once all batch pods and models
 * have ended. O(nodes * log nodes). */
bool place_account_will_fit(const struct place_account *account, uint32_t entry_number);
/* Returns true if the entry's pods are merely waiting for their turn, so that users need not be
 * warned about them. They must be batch pods or take turns with models, and must not exceed a whole
 * quota. They must also either be behind another entry of their shape, or fit once the batch pods
 * and models have ended. */
bool place_account_awaits_turn(const struct place_account *account, uint32_t entry_number);

#endif
