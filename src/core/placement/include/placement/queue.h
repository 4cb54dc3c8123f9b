/* The queue of the pods that have no node (proto/queue.md, docs/adr/0263). Every node keeps
 * one, and fills it from replicated state.
 *
 * The *plan* visits the queue in order, and gives each pod a place in the capacity that is free. A
 * pod that finds none may *reserve* the capacity that Jobs and models will free. Later pods have
 * only the rest. Pods of one *shape* are examined once, so the cost of a plan does not depend on
 * how many of them wait (Borg's equivalence classes; Verma et al., EuroSys 2015, section 3.4). */
#ifndef SHOAL_PLACEMENT_QUEUE_H
#define SHOAL_PLACEMENT_QUEUE_H

#include "base/time.h"
#include "model/types.h"
#include "placement/gpus.h"
#include "placement/quota.h"
#include "wire/wire.h"

/* How many namespaces can reserve capacity at once. Each does so for one pod or gang. */
#define PLACE_RESERVATIONS_MAX 8
/* A reservation that gains nothing for this long lapses, and its namespace gets no other for just
 * as long. The time doubles with each lapse, so that it eventually outlasts the running Jobs. */
#define PLACE_PATIENCE_MS            UINT64_C(300000)
#define PLACE_PATIENCE_DOUBLINGS_MAX 8

struct place_queue;
/* What one workload runs and waits for. */
struct place_account;

/* The order at equal priority. */
enum place_standing {
    PLACE_LOST,    /* A replica of a service that has had a pod. */
    PLACE_BEGUN,   /* A gang that has some of its nodes, or a pod for which capacity stays idle. */
    PLACE_AWAITED, /* It precedes the rest of its namespace, but is new to other namespaces. */
    PLACE_NEW,     /* By the namespace's dominant share (Ghodsi et al., NSDI 2011). */
};

/* Missing pods of one workload that are alike. It is one entry of the queue. */
struct place_demand {
    const struct model_requests *requests;
    const uint64_t *nodes; /* Those that would run such a pod if they had room; ascending. */
    size_t nodes_count;
    uint32_t ordinal, count; /* The first pod's slot, and the number of pods; at least 1. */
    int32_t priority;
    enum place_standing standing;
    struct place_traits {
        bool is_gang;      /* A reservation covers all pods, not just one. */
        bool is_atomic;    /* No pod of the gang has a place unless all have. */
        bool is_exclusive; /* A node can run only one pod of the gang. */
        bool has_volumes;  /* A node under pressure may accept it. */
        bool may_reserve, may_preempt;
        bool takes_turns; /* Models yield to it, but not to a pod that only looks alike. */
        bool is_charged;  /* See `place_quota_places`. */
    } traits;
    uint64_t files_hash; /* A node that is fetching these files has no room for it; or 0. */
    /* The limits of its namespace's quotas. The queue ignores their `usage`, and adds up its own.
     */
    const struct place_quota_limit *limits;
    size_t limits_count;
};

struct place_workload {
    const uint8_t *uid; /* 16 bytes. */
    const char *namespace_name;
    wall_ms_t created_wall_ms;
    uint64_t hlc; /* Of its last write. Orders the workloads that were created together. */
    wall_ms_t written_wall_ms;  /* The time of that write. */
    wall_ms_t assigned_wall_ms; /* When its newest pod was assigned; 0 if it has none. */
    int32_t priority;
    bool is_batch;    /* Its pods end by themselves. */
    bool has_started; /* It is a gang whose ranks hold their resources for an attempt. */
    const struct model_requests
        *requests; /* Of each of the `running_count` pods, if there are any. */
    uint32_t running_count;
    uint32_t missing_count; /* A gang needs quota for this many pods, whatever its entries are. */
    /* The node of each pod of a gang that waits for the missing ones, in any order. */
    const uint64_t *kept_nodes;
    uint32_t kept_count;
    bool is_offer; /* A second account of the workload, whose pod precedes those of the first. */
};

struct place_queue *place_queue_new(void);
/* All accounts must have been closed. */
void place_queue_free(struct place_queue *queue);
bool place_queue_is_empty(const struct place_queue *queue);

/* Creates `*account` if it is NULL, records what the workload runs, and removes its entries. Add
 * the current ones afterward. Both functions copy their arguments. O(log entries). */
void place_account_reset(struct place_queue *queue, struct place_account **account,
                         const struct place_workload *workload);
/* Records a pod that `running_count` omits, because it may have other requests. */
void place_account_charge(struct place_account *account, const struct wire_resources *requests);
/* Records the `usage` of each limit as that of the workload's pods. O(count * log limits). */
void place_account_charge_quotas(struct place_account *account,
                                 const struct place_quota_limit *limits, size_t count);
/* Returns the number of the entry that has the pods, from 1. That is an earlier one if it is alike.
 * O(nodes + entries of the account). */
uint32_t place_account_add(struct place_account *account, const struct place_demand *demand);
/* Returns true if a pod has found no place since the account last had no entries. */
bool place_account_has_waited(const struct place_account *account);
/* Ends an update. Frees the account, and sets it to NULL, if it neither has nor lacks pods. */
void place_account_commit(struct place_account **account);
/* Accepts a NULL account, and sets it to NULL. */
void place_account_close(struct place_account **account);
/* Counts one pod of the entry as running until the next update. */
void place_account_take(struct place_account *account, uint32_t entry_number);

/* ---- The plan */

struct place_node {
    uint64_t node;
    /* `ending` is the part of `allocated` that belongs to batch pods and models. */
    struct wire_resources capacity, allocated, ending;
    bool has_pressure;
    struct bytes reserved_for; /* From its status. A change only wakes workloads. */
    const uint64_t *fetching;  /* This list and the next are from `place_allocator_report`. */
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

/* Has the next plan read this node again, or all nodes for 0. */
void place_queue_node_changed(struct place_queue *queue, uint64_t node);
/* Has `place_queue_each_changed` visit the workloads that may preempt. */
void place_queue_victims_changed(struct place_queue *queue);
/* Updates the plan if anything has changed. Returns the number of comparisons, which is
 * O(shapes * nodes). The functions below need a current plan. */
size_t place_queue_plan(struct place_queue *queue, const struct place_cluster *cluster,
                        boot_ms_t now_boot_ms);
/* Returns when the passage of time changes the plan, or BOOT_MS_NEVER. */
boot_ms_t place_queue_deadline(const struct place_queue *queue);

struct place_outcome {
    uint32_t placed_count; /* How many of the entry's pods have a place. */
    bool is_next;          /* The following one has none, and is the first of its shape. */
};
/* Returns the entry's outcome, which then counts as reported. */
struct place_outcome place_account_outcome(struct place_account *account, uint32_t entry_number);
/* Visits the workloads whose outcomes have changed since they were reported. `is_urgent` is false
 * if a pod that may preempt, or a gang that has begun, merely has other nodes to compare. */
void place_queue_each_changed(struct place_queue *queue,
                              void (*visit)(void *context, const uint8_t *uid, bool is_urgent),
                              void *context);
/* Returns true if `matches` accepts an earlier entry that may preempt on the node, and is the next
 * of its shape. It must not use the queue. O(shapes * log nodes). */
bool place_account_has_earlier_preemptor(
    const struct place_account *account, uint32_t entry_number, uint64_t node,
    bool (*matches)(void *context, const uint8_t *uid, uint32_t ordinal), void *context);

/* A pod that looks for a node. Without an entry, it comes after the whole queue. */
struct place_seeker {
    const struct place_account *account;
    uint32_t entry; /* 0 for none. */
    const struct model_requests *requests;
    bool has_volumes;
    const char *namespace_name;
};
/* What a node has for such a pod once the earlier pods have their places. */
struct place_room {
    uint32_t places_count;
    uint32_t planned_count; /* The entry's own places in the plan, if it should prefer them. */
    uint32_t free_devices;  /* Of the kinds that the pod requests, or else the number of kinds. */
    const uint8_t *ahead;   /* If it has no place, a workload that takes the capacity; or NULL. */
    bool is_reserved;       /* That workload has only reserved it. */
    bool is_fetching, lacks_quota; /* The other reasons why it has no place; see `place_demand`. */
    bool exceeds_quota;            /* It would lack quota even as the only pod of its namespace. */
    const char *quota_name, *quota_resource; /* The limit, if it lacks quota. */
};
struct place_room place_queue_room(const struct place_queue *queue,
                                   const struct place_seeker *seeker, uint64_t node);
/* Returns true if taking this much of the node's free capacity would leave too little for the
 * places and reservations of earlier pods of other namespaces. Of the extended resources, only
 * devices count. */
bool place_queue_is_due(const struct place_queue *queue, const struct place_seeker *seeker,
                        uint64_t node, const struct model_requests *taken);
/* Returns the UID of the first workload that reserves the node and has a ticket, or NULL. */
const uint8_t *place_queue_reserved_for(const struct place_queue *queue, uint64_t node);
/* Returns the GPUs of the node that the plan sets aside for pods that cannot use just any, apart
 * from those of `except`, which may be NULL. */
place_gpu_set_t place_queue_allotted_gpus(const struct place_queue *queue,
                                          const struct place_account *except, uint64_t node);
/* Returns true if the pod requests a device. Huge pages are none. */
bool place_requests_devices(const struct model_requests *requests);

/* ---- What users see */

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
/* Returns true for batch pods and for those that take turns, if they will fit or are behind others
 * of their shape. */
bool place_account_awaits_turn(const struct place_account *account, uint32_t entry_number);

#endif
