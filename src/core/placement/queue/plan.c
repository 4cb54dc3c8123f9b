/* Divides the free capacity among the first pods of the queue. */
#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/placement/queue/queue_internal.h"

/* A pod that has never waited, and fits on more nodes than this, needs no place kept for it. That
 * makes the plan cheap in a large cluster that is not full. */
#define AMPLE_NODES 16
/* A plan that has placed a pod ends after this many comparisons, which take about a millisecond.
 * The start of that pod leads to the next plan. */
#define COMPARISONS_MAX 65536
/* The fixed cost of visiting an entry, in comparisons. */
#define STEP_COMPARISONS 8
/* The shortfall of a pod that lacks all of one resource. */
#define SHORTFALL_UNIT 1024

struct planner {
    struct place_queue *queue;
    boot_ms_t now_boot_ms;
    struct amounts most_free, most_eventual; /* For each resource, on any node. */
    uint32_t *nodes;                         /* Those that the current entry may use. */
    size_t nodes_count;
    size_t comparisons_count, reservations_count;
    uint32_t steps_count;
    bool has_placed;
};

/* One place on a node. The first of these fields that differs decides; less is better. */
struct option {
    uint64_t shortfall; /* What Jobs have yet to free for it, as fractions of the requests. */
    uint32_t order;     /* The node's free devices, or else the entry's earlier pods there. */
    uint64_t hash;
    uint32_t node;
};

static int compare_options(const void *left, const void *right)
{
    const struct option *a = left, *b = right;
    if (a->shortfall != b->shortfall)
        return compare_u64(a->shortfall, b->shortfall);
    return a->order != b->order ? compare_u64(a->order, b->order) : compare_u64(a->hash, b->hash);
}

static uint64_t seed_of(const struct entry *entry, uint32_t placed_count)
{
    return hash64(entry->account->uid, sizeof(entry->account->uid), entry->ordinal + placed_count);
}

/* Returns the node's row as a pod of the shape sees it. The result may point into `space`. */
static const int64_t *row_for(const struct place_queue *queue, const struct shape *shape,
                              uint32_t node, enum row row, struct pod_row *space)
{
    space->joins = false;
    if (gpu_demand_is_plain(&shape->gpus))
        return queue_row(queue, node, row);
    *space = queue_row_for(queue, node, &shape->gpus, queue_whole_row(queue, node, row));
    return space->amounts.of;
}

static struct option option_of(const struct place_queue *queue, const struct shape *shape,
                               uint32_t node, uint32_t earlier_count, uint64_t seed)
{
    const struct amounts *requests = &shape->requests;
    struct pod_row space;
    const int64_t *row = row_for(queue, shape, node, ROW_UNALLOTTED, &space);
    const uint32_t devices = space.joins ? 0 : queue_free_devices(queue, row, requests);
    struct option option = {.order = devices > 0 ? devices : earlier_count,
                            .hash = hash64_pair(seed, queue->nodes[node].id),
                            .node = node};
    for (size_t i = 0; i < queue->columns_count; i++) {
        const int64_t missing = requests->of[i] * (earlier_count + 1) - row[i];
        if (requests->of[i] > 0 && missing > 0)
            option.shortfall += 1 + (uint64_t)missing * SHORTFALL_UNIT / (uint64_t)requests->of[i];
    }
    return option;
}

static void select_nodes(struct planner *planner, const struct shape *shape)
{
    const struct place_queue *queue = planner->queue;
    const struct node_set *set = shape->set;
    planner->nodes_count = 0;
    for (uint32_t i = 0, at = 0; i < queue->nodes_count; i++) {
        const struct queue_node *node = &queue->nodes[i];
        while (at < set->count && set->nodes[at] < node->id)
            at++;
        if (at < set->count && set->nodes[at] == node->id &&
            (!node->has_pressure || shape->traits.has_volumes) &&
            !queue_node_is_fetching(node, shape))
            planner->nodes[planner->nodes_count++] = i;
    }
    planner->comparisons_count += queue->nodes_count;
}

static uint32_t places_on(const struct place_queue *queue, const struct entry *entry, uint32_t node,
                          enum row row)
{
    const struct shape *shape = entry->shape;
    struct pod_row space;
    uint32_t count =
        queue_places(queue, row_for(queue, shape, node, row, &space), &shape->requests);
    count = shape->traits.is_exclusive && count > 1 ? 1 : count;
    return row == ROW_EVENTUAL ? account_places_left(entry->account, queue->nodes[node].id, count)
                               : count;
}

/* Counts the places on the selected nodes, up to `count_max`. */
static uint32_t count_places(const struct planner *planner, const struct entry *entry, enum row row,
                             uint32_t count_max)
{
    uint64_t count = 0;
    for (size_t i = 0; i < planner->nodes_count && count < count_max; i++)
        count += places_on(planner->queue, entry, planner->nodes[i], row);
    return (uint32_t)min_u64(count, count_max);
}

static void allot_place(struct place_queue *queue, struct entry *entry, uint32_t node,
                        bool is_reservation)
{
    ASSERT(node < queue->nodes_count);
    uint32_t *last = &queue->nodes[node].last_allotment;
    if (*last == 0 || queue->allotments[*last - 1].entry != entry ||
        queue->allotments[*last - 1].is_reservation != is_reservation) {
        MEM_GROW(queue->allotments, queue->allotments_count, queue->allotments_capacity);
        queue->allotments[queue->allotments_count++] =
            (struct allotment){entry, node, .previous = *last, .is_reservation = is_reservation};
        *last = queue->allotments_count;
    }
    struct allotment *allotment = &queue->allotments[*last - 1];
    const struct allotment before = *allotment;
    allotment_add_gpus(queue, allotment);
    allotment->count++;
    for (size_t i = 0; i < queue->columns_count; i++) {
        const int64_t amount =
            allotment_amount(queue, allotment, i) - allotment_amount(queue, &before, i);
        queue_row(queue, node, ROW_UNALLOTTED)[i] -= amount;
        queue_row(queue, node, ROW_UNPLANNED)[i] -= is_reservation ? 0 : amount;
    }
    entry->plan.nodes_hash += is_reservation ? 0 : hash64_pair(queue->nodes[node].id, 1);
}

/* Allots the best `count` of the places in `row`, which must have that many. A reservation thus
 * takes the nodes that are closest to having room, and moves only to a closer one. */
static void allot_best(struct planner *planner, struct entry *entry, enum row row, uint32_t count)
{
    MEM_AUTO struct option *options = NULL;
    size_t options_count = 0, capacity = 0;
    const uint64_t seed = seed_of(entry, 0);
    for (size_t i = 0; i < planner->nodes_count; i++) {
        const uint32_t node = planner->nodes[i];
        const uint32_t places = places_on(planner->queue, entry, node, row);
        for (uint32_t j = 0; j < places && j < count; j++) {
            MEM_GROW(options, options_count, capacity);
            options[options_count++] = option_of(planner->queue, entry->shape, node, j, seed);
        }
    }
    ASSERT(count > 0 && options_count >= count);
    ARRAY_SORT(options, options_count, compare_options);
    planner->comparisons_count += options_count;
    for (uint32_t i = 0; i < count; i++) {
        allot_place(planner->queue, entry, options[i].node, row == ROW_EVENTUAL);
        entry->plan.shortfall += options[i].shortfall;
    }
}

/* ---- One step. These functions return how many pods they have placed. */

static uint32_t place_gang(struct planner *planner, struct entry *entry, uint32_t missing_count)
{
    const uint32_t count = count_places(planner, entry, ROW_UNALLOTTED, missing_count);
    if (count == 0 || missing_count < entry->count ||
        (count < missing_count && entry->shape->traits.is_atomic))
        return 0;
    allot_best(planner, entry, ROW_UNALLOTTED, count);
    return count;
}

static uint32_t place_pod(struct planner *planner, struct entry *entry, uint32_t placed_count)
{
    const uint64_t seed = seed_of(entry, placed_count);
    struct option best = {.node = 0};
    size_t found_count = 0;
    for (size_t i = 0; i < planner->nodes_count; i++) {
        const uint32_t node = planner->nodes[i];
        if (places_on(planner->queue, entry, node, ROW_UNALLOTTED) == 0)
            continue;
        const struct option option = option_of(planner->queue, entry->shape, node, 0, seed);
        if (found_count++ == 0 || compare_options(&option, &best) < 0)
            best = option;
        if (found_count > AMPLE_NODES && option.order == 0 && !entry->account->has_waited)
            return entry->count - placed_count;
    }
    if (found_count > 0)
        allot_place(planner->queue, entry, best.node, false);
    return found_count > 0;
}

/* Marks the reservations that deny `denied` a place on this node. It undoes them, newest first, and
 * marks each one that adds a place. */
static void blame_on_node(const struct place_queue *queue, const struct entry *denied,
                          uint32_t node)
{
    struct pod_row left = queue_whole_row(queue, node, ROW_UNALLOTTED);
    for (uint32_t at = queue->nodes[node].last_allotment; at != 0;
         at = queue->allotments[at - 1].previous) {
        const struct allotment *allotment = &queue->allotments[at - 1];
        if (!allotment->is_reservation)
            continue;
        const uint32_t places_count = shape_places(queue, denied->shape, node, left);
        for (size_t i = 0; i < queue->columns_count; i++)
            left.amounts.of[i] += allotment_amount(queue, allotment, i);
        left.allotted_gpus &= ~allotment->gpus;
        if (shape_places(queue, denied->shape, node, left) > places_count) {
            allotment->entry->plan.keeps_idle = true;
            allotment->entry->plan.delays_service |= !denied->account->is_batch;
        }
    }
}

/* Marks the reservations without which the entry would have `count` more places. */
static void blame_reservations(const struct planner *planner, const struct entry *entry,
                               uint32_t count)
{
    const struct place_queue *queue = planner->queue;
    if (count_places(planner, entry, ROW_UNPLANNED, count) < count)
        return;
    for (size_t i = 0; i < planner->nodes_count; i++) {
        const uint32_t node = planner->nodes[i];
        if (places_on(queue, entry, node, ROW_UNPLANNED) !=
            places_on(queue, entry, node, ROW_UNALLOTTED))
            blame_on_node(queue, entry, node);
    }
}

static bool may_reserve(const struct planner *planner, const struct entry *entry)
{
    const struct tenant *tenant = entry->account->tenant;
    const struct reservation *reservation = &tenant->reservation;
    const bool is_paused =
        reservation->account == NULL && planner->now_boot_ms < reservation->until_boot_ms;
    return entry->shape->traits.may_reserve && !is_paused &&
           (!tenant->walk.has_reserved || entry->ticket != 0) &&
           planner->reservations_count < PLACE_RESERVATIONS_MAX &&
           queue_places(planner->queue, planner->most_eventual.of, &entry->shape->requests) > 0;
}

/* Returns true if another namespace has a place or a reservation at the same priority. Its node
 * and its devices do not matter, because precedence counts on all nodes, and for their CPUs too. */
static bool follows_competitor(const struct place_queue *queue, const struct entry *entry)
{
    for (uint32_t i = 0; i < queue->allotments_count; i++) {
        const struct entry *other = queue->allotments[i].entry;
        if (other->priority == entry->priority && other->account->tenant != entry->account->tenant)
            return true;
    }
    return false;
}

/* A gang can begin on a node that an earlier pod cannot use, which must not take its other pods
 * past that one. An atomic gang still goes ahead while it has its places, because its first pods
 * raise its share. The last plan before it has begun decides whether it was behind. */
static void note_beginning(const struct place_queue *queue, const struct entry *entry,
                           bool has_place)
{
    struct place_account *account = entry->account;
    if (entry->standing == PLACE_BEGUN) {
        account->keeps_position |= account->began_behind && !has_place;
        return;
    }
    account->began_behind = follows_competitor(queue, entry);
    account->keeps_position = account->began_behind && !entry->shape->traits.is_atomic;
}

static void reserve_places(struct planner *planner, struct entry *entry, uint32_t count)
{
    ASSERT(entry->shape->traits.may_reserve &&
           planner->reservations_count < PLACE_RESERVATIONS_MAX);
    const struct place_queue *queue = planner->queue;
    const uint32_t first = queue->allotments_count;
    if (count_places(planner, entry, ROW_EVENTUAL, count) < count)
        return;
    entry->plan.is_behind = entry->account->keeps_position || follows_competitor(queue, entry);
    allot_best(planner, entry, ROW_EVENTUAL, count);
    entry->plan.yields =
        planner->has_placed && count_places(planner, entry, ROW_FREE, count) == count;
    for (uint32_t i = first; i < queue->allotments_count; i++)
        entry->plan.yields |=
            queue_row(queue, queue->allotments[i].node, ROW_UNPLANNED)[COLUMN_PODS] <
            queue_row(queue, queue->allotments[i].node, ROW_FREE)[COLUMN_PODS];
    entry->account->tenant->walk.has_reserved = true;
    planner->reservations_count++;
}

/* Returns how many pods must fit the quota for the entry to get any place. The ranks of a gang can
 * be in several entries. */
static uint32_t quota_pods_needed(const struct entry *entry)
{
    const struct place_account *account = entry->account;
    uint32_t count = entry->shape->traits.is_gang ? account->missing_count : 1;
    for (uint32_t i = 0; i < account->entries_count && count > 1; i++)
        count -= (uint32_t)min_u64(account->entries[i]->plan.outcome.placed_count, count - 1);
    return count > 0 ? count : 1;
}

static uint32_t plan_step(void *context, struct entry *entry, uint32_t placed_count)
{
    ASSERT(entry->is_queued && placed_count < entry->count);
    struct planner *planner = context;
    struct place_queue *queue = planner->queue;
    const struct place_traits *traits = &entry->shape->traits;
    const uint32_t missing_count = entry->count - placed_count;
    if (planner->has_placed && planner->comparisons_count > COMPARISONS_MAX)
        return WALK_END;
    planner->comparisons_count += STEP_COMPARISONS;
    if (!entry->is_visited)
        LIST_INSERT_HEAD(&queue->visited, entry, in_visited);
    entry->is_visited = true;
    entry->plan.horizon = queue->allotments_count + 1;
    entry->plan.position = ++planner->steps_count;
    const struct counter *tightest = NULL;
    const uint32_t allowed_count = shape_quota_places(entry->shape, &tightest);
    entry->shape->lacking = allowed_count < quota_pods_needed(entry) ? tightest : NULL;
    if (entry->shape->lacking != NULL) {
        shape_plan_quota(entry->shape, 0, missing_count);
        return 0;
    }
    const bool reserves = may_reserve(planner, entry);
    planner->nodes_count = 0;
    if (reserves || entry->shape->gpus.group != 0 ||
        queue_places(queue, planner->most_free.of, &entry->shape->requests) > 0)
        select_nodes(planner, entry->shape);
    const uint32_t count =
        traits->is_gang ? place_gang(planner, entry, missing_count)
                        : (uint32_t)min_u64(place_pod(planner, entry, placed_count), allowed_count);
    entry->plan.outcome = (struct place_outcome){placed_count + count, .is_next = count == 0};
    planner->has_placed |= count > 0;
    if (traits->is_gang)
        note_beginning(queue, entry, count > 0);
    shape_plan_quota(entry->shape, count, 0);
    if (count == 0)
        blame_reservations(planner, entry, traits->is_atomic ? missing_count : 1);
    if (count == 0 && reserves)
        reserve_places(planner, entry, traits->is_gang ? missing_count : 1);
    return count;
}

static size_t plan_once(struct place_queue *queue, boot_ms_t now_boot_ms)
{
    MEM_AUTO uint32_t *nodes = MEM_NEW_ARRAY(uint32_t, queue->nodes_count);
    struct planner planner = {queue, now_boot_ms, .nodes = nodes};
    struct entry *entry = NULL;
    struct tenant *tenant = NULL;
    LIST_FOREACH (tenant, &queue->waiting, in_waiting)
        tenant_begin_plan(tenant);
    LIST_FOREACH (entry, &queue->visited, in_visited)
        entry->plan = (struct entry_plan){.horizon = 0};
    queue->allotments_count = 0;
    for (size_t node = 0; node < queue->nodes_count; node++) {
        queue->nodes[node].last_allotment = 0;
        for (size_t i = 0; i < queue->columns_count; i++) {
            const int64_t unused = queue_row(queue, node, ROW_FREE)[i],
                          eventual = queue_row(queue, node, ROW_EVENTUAL)[i];
            queue_row(queue, node, ROW_UNPLANNED)[i] = unused;
            queue_row(queue, node, ROW_UNALLOTTED)[i] = unused;
            if (unused > planner.most_free.of[i])
                planner.most_free.of[i] = unused;
            if (eventual > planner.most_eventual.of[i])
                planner.most_eventual.of[i] = eventual;
        }
    }
    queue_walk(queue, plan_step, &planner);
    return planner.comparisons_count;
}

size_t place_queue_plan(struct place_queue *queue, const struct place_cluster *cluster,
                        boot_ms_t now_boot_ms)
{
    size_t count = 0, rounds = 0;
    queue_read_nodes(queue, cluster);
    if (queue->has_plan && now_boot_ms < queue->deadline_boot_ms)
        return 0;
    reservations_expire(queue, now_boot_ms);
    do
        count += plan_once(queue, now_boot_ms);
    while (reservations_update(queue, now_boot_ms) && ++rounds <= PLACE_RESERVATIONS_MAX);
    queue->has_plan = true;
    return count;
}

boot_ms_t place_queue_deadline(const struct place_queue *queue)
{
    return queue->deadline_boot_ms;
}
