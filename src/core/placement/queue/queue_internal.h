/* The data structures of the queue, which plan.c introduces. A namespace (`struct tenant`) has
 * shapes, and each shape has its entries in order. Each entry also belongs to the account of its
 * workload. */
#ifndef SHOAL_PLACEMENT_QUEUE_INTERNAL_H
#define SHOAL_PLACEMENT_QUEUE_INTERNAL_H

#include <sys/queue.h>

#include "base/tree.h"
#include "placement/queue.h"

/* Amounts are arrays with one column for each resource. An extended resource gets a column when a
 * pod first requests it. Once all columns are taken, the plan ignores further resources, and only
 * the node's allocator checks them. */
enum {
    COLUMN_PODS,
    COLUMN_CPU,
    COLUMN_MEMORY,
    COLUMN_EPHEMERAL,
    COLUMN_EXTENDED,
    COLUMNS_MAX = 16
};
struct amounts {
    int64_t of[COLUMNS_MAX];
};

/* The nodes that may run a shape's pods, sorted by ID. Shapes with equal lists share one set. */
struct node_set {
    RB_ENTRY(node_set) link;
    size_t users_count, count;
    const uint64_t *nodes;
    uint64_t storage[];
};

/* Waiting pods of one workload that have the same shape, priority and standing. */
struct entry {
    RB_ENTRY(entry) in_shape, in_heads;
    LIST_ENTRY(entry) in_visited;
    struct place_account *account;
    struct shape *shape;
    /* The entry's position in its account, from 1; the slot of its first pod; and its number of
     * pods. */
    uint32_t number, ordinal, count;
    int32_t priority;
    enum place_standing standing;
    uint64_t ticket; /* The namespace's ticket (`struct reservation`) if it is held here, or 0. */
    bool is_queued, is_visited;
    /* `plan` is the entry's result in the current plan, and `reported` is the result that its
     * workload last learned of. A difference between them wakes the workload. */
    struct entry_plan {
        struct place_outcome outcome;
        /* One more than the number of allotments that existed when the plan last visited the entry.
         * It is 0 if the plan has not reached the entry, so that all allotments precede it. */
        uint32_t horizon;
        /* The entry's position in the order in which the plan visited the entries, from 1. */
        uint32_t position;
        uint64_t nodes_hash; /* A hash of the nodes of its places, to notice when they move. */
        uint64_t shortfall;  /* What its reservation lacks; see `struct option`. */
        bool keeps_idle;     /* Its reservation denies a later pod a place. */
        /* A ticket would move the entry ahead of an earlier pod, and let it take that pod's place.
         * It therefore gets none yet. */
        bool yields;
        /* A competitor precedes it, so its ticket must not go ahead; see `follows_competitor`. */
        bool is_behind;
        /* Its reservation denies a place to a pod that is not a batch pod. */
        bool delays_service;
    } plan, reported;
    /* The queue's `epoch` when `reported` was set. */
    uint64_t reported_epoch;
};

/* What a namespace uses of one limit of a quota. */
struct counter {
    struct place_quota_usage usage;
    struct place_quota_usage planned; /* `usage`, plus the pods that the plan has placed so far. */
    /* The quota that charged pods are waiting for, among those that the plan has visited so far. */
    place_quota_sum_t awaited;
    RB_ENTRY(counter) link;
    const char *quota_name, *resource;
    size_t users_count; /* The number of charges and needs that refer to it. */
    char text[];
};

/* One account's contribution to a counter. */
struct charge {
    struct place_quota_usage usage;
    struct counter *counter;
};

/* The quota limits that another pod of a shape would count against. The members of a need are as in
 * `struct place_quota_limit`. */
struct needs {
    struct need {
        place_quota_sum_t own_outdated;
        struct counter *counter;
        uint64_t hard, wanted;
    } *items;
    size_t count;
};

/* What a pod needs of GPUs, apart from their number. */
struct gpu_demand {
    /* The GPU group within which the pod may share a GPU, or 0. It is hashed together with the
     * namespace (`published_hash`), so that it can be compared with the groups in a node's
     * status. */
    uint64_t group;
    struct place_gpu_need need;
};

/* Everything that decides whether a pod fits. If one pod of a shape finds no place in a plan, no
 * later one can. */
struct shape {
    RB_ENTRY(shape) link;
    struct amounts requests;
    struct needs needs; /* Owned. */
    /* Identifies the images and sources that the pods need, or is 0. It is hashed together with the
     * namespace (`published_hash`), so that it can be compared with the downloads that a node's
     * status lists. */
    uint64_t files_hash;
    struct gpu_demand gpus; /* `need.ids` is stored right after the struct. */
    struct node_set *set;
    struct place_traits traits;
    uint32_t gang_count;
    uint32_t kinds; /* A bit for each column of an extended resource that it needs. */
    const struct counter *lacking; /* The limit that stopped its pods in the last plan; or NULL. */
    size_t users_count;
    RB_HEAD(shape_entries, entry) entries;
};

/* A namespace's ticket, and the history of its lapses; see large_pod_reservations.c. The reserved
 * capacity itself is in the allotments, which each plan computes anew. */
struct reservation {
    const struct place_account *account; /* The holder of the ticket, or NULL. */
    uint32_t ordinal;
    uint64_t ticket;
    uint64_t shortfall; /* The lowest shortfall that the reservation has had so far. */
    /* When the ticket lapses. If `account` is NULL, when the namespace may reserve again. */
    boot_ms_t until_boot_ms;
    uint32_t lapses_count;
    int32_t priority;
    /* The ticket puts the namespace ahead of the fair-share order. While this is false, the ticket
     * only sets a deadline for the reservation. */
    bool is_ahead;
    /* The extended resources for which the ticket is ahead, with one bit for each column. */
    uint32_t kinds;
};

/* Resources that pods hold, by column. Absurdly large requests can make a sum wrap around. That is
 * tolerated, because it only distorts the share of the namespace that has them. */
struct usage {
    uint64_t of[COLUMNS_MAX];
};

/* The queue's record of one namespace. Every namespace with an account has one, whether or not it
 * is marked as used by tenants. */
struct tenant {
    RB_ENTRY(tenant) by_name, in_walk;
    LIST_ENTRY(tenant) in_waiting;
    const char *name;
    size_t accounts_count;
    struct usage usage;
    /* When the namespace was last assigned a pod without extended resources ([0]) and one with them
     * ([1]), or 0; see `waiting_since`. */
    wall_ms_t served_wall_ms[2];
    RB_HEAD(counters, counter) counters;
    RB_HEAD(shapes, shape) shapes;
    RB_HEAD(heads, entry) heads; /* The first entry of each shape. */
    struct reservation reservation;
    /* The progress of the current walk through this namespace; see `queue_walk`. */
    struct {
        struct entry *entry;
        uint32_t placed_count;
        struct usage usage;
        uint64_t share;
        /* The account that has used the namespace's ticket in this walk, or NULL. */
        const struct place_account *spender;
        bool has_reserved;
    } walk;
    char text[];
};

struct place_account {
    struct place_queue *queue;
    struct tenant *tenant;
    uint8_t uid[16];
    wall_ms_t created_wall_ms, written_wall_ms, assigned_wall_ms;
    uint64_t hlc;
    bool is_batch, is_offer;
    bool has_waited; /* One of its entries has lacked a place. */
    /* For a gang: a competitor preceded it when it got its first pod, and having begun does not put
     * it ahead of other namespaces. See `note_beginning`. */
    bool began_behind, keeps_position;
    struct usage usage;
    struct charge *charges;
    uint32_t charges_count, charges_capacity;
    uint32_t missing_count;
    uint64_t *kept_nodes; /* Owned, and ascending; see `struct place_workload`. */
    uint32_t kept_count;
    struct entry **entries;
    uint32_t entries_count, entries_capacity;
};

/* Capacity that the plan sets aside on one node for `count` pods of an entry, either as places or
 * as a reservation. `node` is an index into the queue's `nodes`. */
struct allotment {
    struct entry *entry;
    uint32_t node, count;
    uint32_t previous; /* The number of the node's previous allotment, from 1; or 0. */
    /* The GPUs that it sets aside, if its pods can use only particular ones. */
    place_gpu_set_t gpus;
    /* How many of the GPUs that its pods request do not come from the free ones, as when they join
     * a shared GPU or reserve a busy one. These are not subtracted from the node's free GPUs. */
    uint32_t used_gpus_count;
    bool is_reservation;
};

/* The queue keeps four rows of amounts for each node. The first two come from the node's status,
 * and each plan computes the others. Amounts can be negative, for example where a pod reserves more
 * than is free. */
enum row {
    ROW_FREE,
    ROW_EVENTUAL,   /* Free once the batch pods and models have ended. */
    ROW_UNPLANNED,  /* ROW_FREE minus the places so far. */
    ROW_UNALLOTTED, /* ROW_FREE minus the places and the reservations so far. */
    ROWS_COUNT
};
struct queue_node {
    uint64_t id, holder_hash;
    struct wire_shared_gpu *shared_gpus; /* Owned. */
    size_t shared_gpus_count;
    struct place_gpus gpus; /* Owned. */
    place_gpu_set_t free_gpus, eventual_gpus;
    uint64_t *fetching; /* Owned. */
    uint32_t fetching_count, last_allotment;
    bool has_pressure, is_stale;
};

struct place_queue {
    RB_HEAD(tenants, tenant) tenants;
    LIST_HEAD(, tenant) waiting; /* The namespaces that have entries in the queue. */
    RB_HEAD(node_sets, node_set) sets;
    char *names[COLUMNS_MAX];
    bool is_device[COLUMNS_MAX];
    size_t columns_count;
    size_t gpus_column, gpu_memory_column; /* 0 if there is none. */

    struct queue_node *nodes;
    size_t nodes_count;
    int64_t *rows;
    struct usage capacity;
    bool knows_nodes, has_stale_nodes;
    uint64_t epoch; /* Increases whenever a node or its possible victims have changed. */

    bool has_plan;
    boot_ms_t planned_boot_ms, deadline_boot_ms;
    uint64_t tickets_count;
    /* The entries that the current plan has visited, and those that an earlier plan visited and
     * whose workloads may still have to learn of the change. */
    LIST_HEAD(, entry) visited;
    struct allotment *allotments;
    uint32_t allotments_count, allotments_capacity;
};

/* ---- nodes.c */
static inline int64_t *queue_row(const struct place_queue *queue, size_t node, enum row row)
{
    return queue->rows + (node * ROWS_COUNT + row) * queue->columns_count;
}
/* Returns the column of an extended resource, or `columns_count` if it has none. */
size_t queue_column_of(const struct place_queue *queue, struct bytes name);
void queue_add_columns(struct place_queue *queue, const struct model_requests *requests);
struct amounts queue_amounts(const struct place_queue *queue,
                             const struct model_requests *requests);
/* Converts the requests of a pod that a node has admitted, and adds any columns that they need. */
struct amounts queue_admitted_amounts(struct place_queue *queue,
                                      const struct wire_resources *requests);
/* Return whether a pod with these requests fits in `row`, and how many do. */
bool queue_fits(const struct place_queue *queue, const int64_t *row,
                const struct amounts *requests);
uint32_t queue_places(const struct place_queue *queue, const int64_t *row,
                      const struct amounts *requests);
/* Corrects the number of places that a node will eventually have for a gang. The gang's own pods
 * there are batch pods, so ROW_EVENTUAL counts their resources as becoming free. But they cannot
 * end before the missing pods have started. Returns `places_count` minus those pods, and at least
 * 0. */
uint32_t account_places_left(const struct place_account *account, uint64_t node,
                             uint32_t places_count);
/* Returns how many devices `row` has of the kinds that the pod requests. */
uint32_t queue_free_devices(const struct place_queue *queue, const int64_t *row,
                            const struct amounts *requests);
bool queue_node_is_fetching(const struct queue_node *node, const struct shape *shape);
void queue_free_nodes(struct place_queue *queue);
/* Returns the node's index, or SIZE_MAX. */
size_t queue_find_node(const struct place_queue *queue, uint64_t id);
/* Reads the nodes that were reported as changed, or all nodes if the members or the columns have
 * changed. Discards the plan if a node differs from the queue's copy. */
void queue_read_nodes(struct place_queue *queue, const struct place_cluster *cluster);

/* ---- unequal_gpus.c */
/* A copy of one row of a node, which can be adjusted to the GPUs that a particular pod can use.
 * `allotted_gpus` are the GPUs that the allotments subtracted from the row have named. */
struct pod_row {
    struct amounts amounts;
    place_gpu_set_t allotted_gpus;
    bool is_eventual;
    bool joins; /* `amounts` count a shared GPU that the pod can join as a free one. */
};
struct gpu_demand gpu_demand_of(const char *namespace_name, const struct model_requests *requests);
/* Returns true if the pod neither shares a GPU nor selects particular ones, so that counting GPUs
 * is enough. */
static inline bool gpu_demand_is_plain(const struct gpu_demand *demand)
{
    return demand->group == 0 && demand->need.ids == NULL;
}
/* Returns the row with all of the node's GPUs. */
struct pod_row queue_whole_row(const struct place_queue *queue, size_t node, enum row row);
/* Returns `row` with only the GPUs that such a pod can use. A shared GPU that the pod can join
 * counts as one more. */
struct pod_row queue_row_for(const struct place_queue *queue, size_t node,
                             const struct gpu_demand *demand, struct pod_row row);
/* Returns how many pods of the shape fit in `row`, which must not have been adjusted by
 * `queue_row_for` yet. */
uint32_t shape_places(const struct place_queue *queue, const struct shape *shape, size_t node,
                      struct pod_row row);
/* Returns what the allotment takes from the free amount of a column. */
int64_t allotment_amount(const struct place_queue *queue, const struct allotment *allotment,
                         size_t column);
/* Chooses the GPUs for one more pod of the allotment, if that pod can use only some of the
 * node's. */
void allotment_add_gpus(const struct place_queue *queue, struct allotment *allotment);

/* ---- quotas.c */
void account_clear_charges(struct place_account *account);
/* Charges the account for one more pod of the shape. */
void account_charge_pod(struct place_account *account, const struct shape *shape);
/* These two return the quota needs of a pod: the first builds them from the demand's limits, and
 * the second copies them. Each need holds a reference to its quota counter, which `needs_free`
 * drops. */
struct needs needs_of_demand(struct tenant *tenant, const struct place_demand *demand);
struct needs needs_copy(struct needs needs);
void needs_free(struct tenant *tenant, struct needs needs);
int needs_compare(struct needs left, struct needs right);
/* Forgets the pods that the last plan has counted toward the namespace's quotas. */
void tenant_begin_plan(struct tenant *tenant);
/* Returns how many pods of the shape the quotas allow at this point of the plan, and sets
 * `ret_tightest` to the limit that allows the fewest. If nothing limits them, these are UINT32_MAX
 * and NULL. */
uint32_t shape_quota_places(const struct shape *shape, const struct counter **ret_tightest);
/* Adds pods that the plan has placed to the planned usage of their quotas. `waiting_count` is the
 * number of pods that lack quota. If those are charged (`place_quota_places`), the quota that they
 * wait for is withheld from later Jobs of the namespace, which could otherwise starve them. */
void shape_plan_quota(const struct shape *shape, uint32_t placed_count, uint32_t waiting_count);
/* Returns a limit that the entry would exceed even in an empty namespace, or NULL. */
const struct counter *entry_exceeded_limit(const struct entry *entry);

/* ---- fair_share_order.c */
/* Orders accounts from the oldest workload to the newest. An offer's account precedes the main
 * account of the same workload. */
int compare_ages(const struct place_account *a, const struct place_account *b);
/* Returns true if the namespace's ticket is ahead of the fair-share order, and is so for all
 * extended resources that the entry requests. */
bool entry_is_of_ticket_kind(const struct entry *entry);
/* Returns the number of the ticket that puts the entry ahead of other namespaces, or 0. A ticket
 * does not reorder its own namespace, so the holder can only go first if the entries before it do
 * too. The ticket therefore also covers those of them that have the same priority. */
uint64_t entry_ticket(const struct entry *entry);
void usage_add(struct usage *usage, const struct amounts *requests, uint32_t count);
/* Inserts the entry into the order of the queue or removes it, and invalidates the plan. Does
 * nothing if the entry is already in that state. */
void entry_set_queued(struct entry *entry, bool is_queued);
/* A `queue_step` handles an entry of which the walk has already placed `placed_count` pods. It
 * returns how many more it has placed, 0 to skip the rest of the entry's shape, or WALK_END to stop
 * the walk. The walk returns to an entry until all of its pods are placed or it is skipped. */
#define WALK_END UINT32_MAX
typedef uint32_t (*queue_step)(void *context, struct entry *entry, uint32_t placed_count);
/* Calls `step` for the entries in the order of the queue. The pods that a step places count toward
 * their namespace's share for the rest of the walk. */
void queue_walk(struct place_queue *queue, queue_step step, void *context);

/* ---- large_pod_reservations.c */
/* Every update of an account replaces its entries. This gives the namespace's ticket to a new entry
 * if it stands for the pod or gang that holds the ticket, and returns true if so. */
bool reservation_adopt(struct entry *entry);
/* Call this when the account's workload has been assigned a pod. Ends the namespace's ticket if it
 * covered that pod. */
void reservation_spend(const struct place_account *account, int32_t priority);
/* Ends the tickets whose deadline has passed, and begins the pause of their namespaces. */
void reservations_expire(struct place_queue *queue, boot_ms_t now_boot_ms);
/* Issues, renews and releases tickets according to the plan that was just computed, and sets the
 * queue's next deadline. Returns true if a ticket was issued, went ahead or was released, in which
 * case the plan must be computed again. */
bool reservations_update(struct place_queue *queue, boot_ms_t now_boot_ms);

#endif
