/* The structure of the queue: a namespace has shapes, and a shape has entries in order. */
#ifndef SHOAL_PLACEMENT_QUEUE_INTERNAL_H
#define SHOAL_PLACEMENT_QUEUE_INTERNAL_H

#include <sys/queue.h>

#include "base/tree.h"
#include "placement/queue.h"

/* Each resource is a column. An extended resource gets one when a pod first needs it. Further ones
 * are left to the allocator, which declines the pods that lack them. */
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

/* Shapes that allow the same nodes share the list. */
struct node_set {
    RB_ENTRY(node_set) link;
    size_t users_count, count;
    const uint64_t *nodes;
    uint64_t storage[];
};

struct entry {
    RB_ENTRY(entry) in_shape, in_heads;
    LIST_ENTRY(entry) in_visited;
    struct place_account *account;
    struct shape *shape;
    uint32_t number, ordinal, count;
    int32_t priority;
    enum place_standing standing;
    uint64_t ticket; /* Orders the reservations that keep capacity idle; 0 for other entries. */
    bool is_queued, is_visited;
    struct entry_plan {
        struct place_outcome outcome;
        uint32_t horizon; /* One more than the number of allotments that precede it; 0 if all do. */
        uint32_t position;   /* In the order of the visits, from 1. */
        uint64_t nodes_hash; /* Of its places. */
        uint64_t shortfall;  /* What its reservation lacks; see `struct option`. */
        bool keeps_idle;     /* Its reservation denies a later pod a place. */
        bool yields;         /* A ticket would take the place of an earlier pod. */
        bool is_behind;      /* An earlier place or reservation competes with it. */
        bool delays_service;
    } plan, reported;
    uint64_t reported_epoch;
};

/* What a namespace uses of one limit of a quota. */
struct counter {
    struct place_quota_usage usage;
    struct place_quota_usage planned; /* Also by the pods that the plan has placed so far. */
    place_quota_sum_t
        awaited; /* What the charged pods that it has visited so far are waiting for. */
    RB_ENTRY(counter) link;
    const char *quota_name, *resource;
    size_t users_count; /* Charges and needs. */
    char text[];
};

struct charge {
    struct place_quota_usage usage;
    struct counter *counter;
};

/* The limits that concern a pod. The members of a need are as in `struct place_quota_limit`. */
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
    uint64_t group; /* As nodes publish it; see `published_hash`. */
    struct place_gpu_need need;
};

struct shape {
    RB_ENTRY(shape) link;
    struct amounts requests;
    struct needs needs;     /* Owned. */
    uint64_t files_hash;    /* As nodes publish it; see `published_hash`. */
    struct gpu_demand gpus; /* Its IDs follow the shape in the same allocation. */
    struct node_set *set;
    struct place_traits traits;
    uint32_t gang_count;
    uint32_t kinds; /* A bit for each column of an extended resource that it needs. */
    const struct counter *lacking; /* The limit that stopped its pods in the last plan; or NULL. */
    size_t users_count;
    RB_HEAD(shape_entries, entry) entries;
};

/* The reservation of a namespace, from the time that it first keeps capacity idle. */
struct reservation {
    const struct place_account *account; /* NULL if there is none. */
    uint32_t ordinal;
    uint64_t ticket;
    uint64_t shortfall; /* The least so far. */
    /* When it lapses, or without an account, when the namespace may reserve again. */
    boot_ms_t until_boot_ms;
    uint32_t lapses_count;
    int32_t priority;
    /* The ticket ranks the namespace ahead of the shares. Otherwise it only limits the time. */
    bool is_ahead;
    uint32_t kinds; /* The extended resources for which it does so; see `struct shape`. */
};

/* The sums may wrap around, which can only misjudge that namespace's share. */
struct usage {
    uint64_t of[COLUMNS_MAX];
};

struct tenant {
    RB_ENTRY(tenant) by_name, in_walk;
    LIST_ENTRY(tenant) in_waiting;
    const char *name;
    size_t accounts_count;
    struct usage usage;
    /* When it was last assigned a pod without extended resources, and one with them; or 0. */
    wall_ms_t served_wall_ms[2];
    RB_HEAD(counters, counter) counters;
    RB_HEAD(shapes, shape) shapes;
    RB_HEAD(heads, entry) heads; /* The first entry of each shape. */
    struct reservation reservation;
    struct {
        struct entry *entry;
        uint32_t placed_count;
        struct usage usage;
        uint64_t share;
        const struct place_account *spender; /* The ticket has given it a place; or NULL. */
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
    /* A competitor preceded its gang, which then may gain no precedence; see `note_beginning`. */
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

/* Capacity that the plan sets aside on one node. */
struct allotment {
    struct entry *entry;
    uint32_t node, count;
    uint32_t previous; /* The number of the node's previous allotment, from 1; or 0. */
    /* The GPUs that it sets aside, if its pods cannot use just any. Those that are in use do not
     * reduce the number of free ones. */
    place_gpu_set_t gpus;
    uint32_t used_gpus_count;
    bool is_reservation;
};

/* Each node has these amounts. The last two can be negative. */
enum row {
    ROW_FREE,
    ROW_EVENTUAL,   /* Free once the batch pods and models have ended. */
    ROW_UNPLANNED,  /* Free beside the pods that have a place. */
    ROW_UNALLOTTED, /* Also beside the reservations. */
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
    LIST_HEAD(, tenant) waiting; /* Those that have entries. */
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
    uint64_t epoch; /* Counts the changes of nodes. */

    bool has_plan;
    boot_ms_t planned_boot_ms, deadline_boot_ms;
    uint64_t tickets_count;
    LIST_HEAD(, entry) visited; /* The entries whose outcome, or reported outcome, is not empty. */
    struct allotment *allotments;
    uint32_t allotments_count, allotments_capacity;
};

/* ---- nodes.c */
static inline int64_t *queue_row(const struct place_queue *queue, size_t node, enum row row)
{
    return queue->rows + (node * ROWS_COUNT + row) * queue->columns_count;
}
/* Returns `columns_count` if the resource has no column. */
size_t queue_column_of(const struct place_queue *queue, struct bytes name);
void queue_add_columns(struct place_queue *queue, const struct model_requests *requests);
struct amounts queue_amounts(const struct place_queue *queue,
                             const struct model_requests *requests);
/* Also adds the columns, because a node has these resources. */
struct amounts queue_admitted_amounts(struct place_queue *queue,
                                      const struct wire_resources *requests);
/* Return whether a pod with these requests fits in `row`, and how many do. */
bool queue_fits(const struct place_queue *queue, const int64_t *row,
                const struct amounts *requests);
uint32_t queue_places(const struct place_queue *queue, const int64_t *row,
                      const struct amounts *requests);
/* Returns how many of a node's `places_count` eventual places the account's own pods do not keep.
 * Those count as ending, but a gang's pods cannot end before the missing ones have started. */
uint32_t account_places_left(const struct place_account *account, uint64_t node,
                             uint32_t places_count);
uint32_t queue_free_devices(const struct place_queue *queue, const int64_t *row,
                            const struct amounts *requests);
bool queue_node_is_fetching(const struct queue_node *node, const struct shape *shape);
void queue_free_nodes(struct place_queue *queue);
/* Returns the node's index, or SIZE_MAX. */
size_t queue_find_node(const struct place_queue *queue, uint64_t id);
/* Reads the nodes that are stale, and discards the plan if one has changed. */
void queue_read_nodes(struct place_queue *queue, const struct place_cluster *cluster);

/* ---- gpus.c */
/* A row as one pod sees it, and the GPUs that are set aside in it. */
struct pod_row {
    struct amounts amounts;
    place_gpu_set_t allotted_gpus;
    bool is_eventual;
    bool joins; /* `amounts` count a shared GPU that the pod can join as a free one. */
};
struct gpu_demand gpu_demand_of(const char *namespace_name, const struct model_requests *requests);
static inline bool gpu_demand_is_plain(const struct gpu_demand *demand)
{
    return demand->group == 0 && demand->need.ids == NULL;
}
/* Returns the row with all of the node's GPUs. */
struct pod_row queue_whole_row(const struct place_queue *queue, size_t node, enum row row);
/* Returns `row` with only the GPUs that such a pod can use. */
struct pod_row queue_row_for(const struct place_queue *queue, size_t node,
                             const struct gpu_demand *demand, struct pod_row row);
/* Returns how many pods of the shape fit in a whole row. */
uint32_t shape_places(const struct place_queue *queue, const struct shape *shape, size_t node,
                      struct pod_row row);
/* Returns what the allotment takes from the free amount of a column. */
int64_t allotment_amount(const struct place_queue *queue, const struct allotment *allotment,
                         size_t column);
/* Chooses the GPUs for one more pod of the allotment, if it cannot use just any. */
void allotment_add_gpus(const struct place_queue *queue, struct allotment *allotment);

/* ---- quotas.c */
void account_clear_charges(struct place_account *account);
/* Charges the account for one more pod of the shape. */
void account_charge_pod(struct place_account *account, const struct shape *shape);
/* The results of these two hold their counters until `needs_free`. */
struct needs needs_of_demand(struct tenant *tenant, const struct place_demand *demand);
struct needs needs_copy(struct needs needs);
void needs_free(struct tenant *tenant, struct needs needs);
int needs_compare(struct needs left, struct needs right);
/* Forgets the pods that the last plan has counted toward the namespace's quotas. */
void tenant_begin_plan(struct tenant *tenant);
/* Returns how many pods of the shape the quotas allow at this point of the plan, and the limit that
 * allows the fewest. That is NULL if no limit concerns them. */
uint32_t shape_quota_places(const struct shape *shape, const struct counter **ret_tightest);
/* Counts pods that have a place, and pods that wait for quota. The latter hold no capacity. If they
 * are charged, they do keep later Jobs of their own namespace from taking that quota. */
void shape_plan_quota(const struct shape *shape, uint32_t placed_count, uint32_t waiting_count);
/* Returns a limit that the entry would exceed even in an empty namespace, or NULL. */
const struct counter *entry_exceeded_limit(const struct entry *entry);

/* ---- order.c */
int compare_ages(const struct place_account *a, const struct place_account *b);
/* Returns true if the namespace's ticket is ahead of the shares for such pods as the entry's. */
bool entry_is_of_ticket_kind(const struct entry *entry);
/* Returns the ticket that ranks the entry against other namespaces, or 0. A ticket does not reorder
 * its own namespace, so the entries ahead of its holder share it. */
uint64_t entry_ticket(const struct entry *entry);
void usage_add(struct usage *usage, const struct amounts *requests, uint32_t count);
/* Accepts an entry that is already in that state. */
void entry_set_queued(struct entry *entry, bool is_queued);
/* Handles the entry's next pods, after `placed_count` others. Returns how many it has placed, 0 to
 * skip the rest of the shape, or WALK_END. */
#define WALK_END UINT32_MAX
typedef uint32_t (*queue_step)(void *context, struct entry *entry, uint32_t placed_count);
/* Visits the queue in order. The pods that are placed count toward their namespace's share. */
void queue_walk(struct place_queue *queue, queue_step step, void *context);

/* ---- reservations.c */
/* Gives the entry the ticket of its namespace's reservation, if that is its own. */
bool reservation_adopt(struct entry *entry);
/* Ends the ticket of the namespace if it covers the account, which has just been given a pod. */
void reservation_spend(const struct place_account *account, int32_t priority);
/* Ends the reservations that have lapsed. */
void reservations_expire(struct place_queue *queue, boot_ms_t now_boot_ms);
/* Records the new plan's reservations and their progress. Returns true if the order has changed. */
bool reservations_update(struct place_queue *queue, boot_ms_t now_boot_ms);

#endif
