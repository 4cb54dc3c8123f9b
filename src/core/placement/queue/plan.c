/* Divides the free capacity among the pods that wait for a node. This comment also introduces the
 * queue as a whole. Section numbers refer to proto/queue.md.
 *
 * When pods wait for capacity, something must decide which of them gets the next free CPU or GPU.
 * If each pod simply retried, the first timer would win, waiting would cost traffic, and small pods
 * would starve large ones. Shoal has no scheduler process that could keep a queue. Every node
 * therefore keeps its own, fills it from replicated state, and computes from it a *plan*: which
 * pods can start now. The plan starts nothing itself. It wakes the workloads whose pods have a
 * place, and removes the nodes without room from their preference lists.
 *
 * THE ALGORITHM
 *
 * A plan walks through the queue in order (fair_share_order.c, 1), and does this for each pod
 * (`plan_step`):
 *
 * 1. If a ResourceQuota does not allow the pod, skip it (quotas.c).
 * 2. If the pod fits on one of its nodes, give it a *place* there, which later pods cannot use. A
 *    gang, which is a Job whose pods must run together, normally gets all of its places or none.
 * 3. Otherwise, if it would fit once the batch pods and models have ended, let it *reserve* its
 *    requests on the nodes that lack the least. Later pods cannot use those either, so the capacity
 *    accumulates until the pod fits (large_pod_reservations.c, 3).
 *
 * Places and reservations are both called *allotments*. Each plan computes them from scratch.
 *
 * INVARIANTS
 *
 * - A pod gets a place only in capacity that is free, and that no earlier pod has been allotted.
 * - A plan has at most PLACE_RESERVATIONS_MAX reservations.
 * - Apart from priority, nothing that a tenant can do at will moves its pods ahead of a namespace
 *   with a smaller share. Most special cases in fair_share_order.c and large_pod_reservations.c
 *   exist for this reason.
 * - The plan only predicts. Plans differ while gossip spreads, and because each node derives
 *   tickets from what it has seen itself. The node that has the capacity then goes by its own plan,
 *   and its allocator still checks every pod.
 *
 * RELATION TO PUBLISHED ALGORITHMS
 *
 * - Namespaces are ordered by Dominant Resource Fairness (Ghodsi et al., NSDI 2011): the one whose
 *   largest share of any resource is smallest goes next. Here priority, the replacement of lost
 *   pods and turns that have already begun come before the share. No pod is stopped to even out
 *   shares.
 * - Reservations serve the same purpose as in backfilling batch schedulers. Those know how long
 *   each job runs, and let short jobs use reserved capacity. Jobs declare no duration here, so
 *   reserved capacity stays idle, and a reservation lapses if it makes no progress.
 * - Pods that are alike have one *shape*, as in Borg's equivalence classes (Verma et al., EuroSys
 *   2015, section 3.4). Once one of them finds no place, the others are skipped, so a long backlog
 *   of equal Jobs costs no more than one. */
#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/placement/queue/queue_internal.h"

/* A pod without devices that has never waited, and fits on more nodes than this, competes with
 * nobody. The plan lets it start without setting capacity aside for it, which keeps plans cheap in
 * a large cluster that is not full. */
#define AMPLE_NODES 16
/* A plan must not stall the event loop, so it ends after this many comparisons, which take about a
 * millisecond. It does so only once it has placed a pod, because the start of that pod triggers
 * another plan, in which the rest of the queue moves up. */
#define COMPARISONS_MAX 65536
/* The fixed cost of visiting an entry, in comparisons. */
#define STEP_COMPARISONS 8
/* The shortfall of a pod that lacks all of one resource. */
#define SHORTFALL_UNIT 1024

/* The state of one pass over the queue. */
struct planner {
    struct place_queue *queue;
    boot_ms_t now_boot_ms;
    /* For each resource, the most that any one node has. A pod that needs more fits nowhere, which
     * is known without visiting the nodes. */
    struct amounts most_free, most_eventual;
    uint32_t *nodes; /* The indexes of the nodes that the current entry may use. */
    size_t nodes_count;
    size_t comparisons_count, reservations_count;
    uint32_t steps_count;
    bool has_placed;
};

/* A node on which a pod could get a place or a reservation. Options are compared by `shortfall`,
 * `order` and `hash`, in that order, and less is better. */
struct option {
    /* How much the node still has to free before the pod fits, or 0 if it fits now. It is the sum
     * over all resources of the missing fraction of the request, in SHORTFALL_UNITs. */
    uint64_t shortfall;
    /* The node's free devices of the kinds that the pod requests, so that devices are packed. If
     * there are none, the number of the entry's earlier pods on the node, so that pods are
     * spread. */
    uint32_t order;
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

/* Returns the seed of the hash that breaks ties between nodes. It depends only on the workload and
 * the pod's position in the entry, so all nodes break a tie in the same way. */
static uint64_t seed_of(const struct entry *entry, uint32_t placed_count)
{
    return hash64(entry->account->uid, sizeof(entry->account->uid), entry->ordinal + placed_count);
}

/* Returns a node's amounts, counting only the GPUs that a pod of the shape can use. The result may
 * point into `space`. */
static const int64_t *row_for(const struct place_queue *queue, const struct shape *shape,
                              uint32_t node, enum row row, struct pod_row *space)
{
    space->joins = false;
    if (gpu_demand_is_plain(&shape->gpus))
        return queue_row(queue, node, row);
    *space = queue_row_for(queue, node, &shape->gpus, queue_whole_row(queue, node, row));
    return space->amounts.of;
}

/* Rates a node for one more pod of the shape, after `earlier_count` pods of the same entry that are
 * about to be allotted there. */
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

/* Lists in `planner->nodes` the nodes that the shape allows. It leaves out those that are
 * downloading the shape's files for another pod and, unless the pod has volumes, those under
 * pressure. Both lists of nodes are sorted by ID, so one pass merges them. */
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

/* Returns how many of the entry's pods fit in one row of a node. */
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

/* Sets aside the requests of one pod on a node, as a place or as a reservation. It extends the
 * node's newest allotment if that belongs to the same entry and is of the same type. */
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
        /* A place is in capacity that is free and not allotted. That is not asserted for extended
         * resources, because a pod that joins a shared GPU needs no free one. */
        ASSERT(is_reservation || amount == 0 || i >= COLUMN_EXTENDED ||
               queue_row(queue, node, ROW_UNALLOTTED)[i] >= 0);
    }
    entry->plan.nodes_hash += is_reservation ? 0 : hash64_pair(queue->nodes[node].id, 1);
}

/* Allots the best `count` of the places in `row`, which must have that many. For ROW_EVENTUAL, they
 * are reservations. Options are sorted by shortfall first, so a reservation goes to the nodes that
 * are closest to having room. A later plan therefore moves it only to a node that is at least as
 * close. */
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

/* Gives a gang as many places as there are, or none if it is atomic and they are too few. If the
 * walk returns to an entry that got only some of its places, there are no more to find. */
static uint32_t place_gang(struct planner *planner, struct entry *entry, uint32_t missing_count)
{
    const uint32_t count = count_places(planner, entry, ROW_UNALLOTTED, missing_count);
    if (count == 0 || missing_count < entry->count ||
        (count < missing_count && entry->shape->traits.is_atomic))
        return 0;
    allot_best(planner, entry, ROW_UNALLOTTED, count);
    return count;
}

/* Gives the entry's next pod a place on the best node, and returns 1, or 0 if it fits nowhere. If
 * room is ample (AMPLE_NODES), it counts all remaining pods of the entry as placed, and allots
 * nothing. */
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

/* Finds the reservations on a node that keep the entry `denied` from getting a place there, and
 * marks them as keeping capacity idle. It takes the reservations out of a copy of the node's
 * amounts, newest first, and marks each one whose removal adds a place. */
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

/* Handles an entry that has found no place. If it would have the `count` places that it needs were
 * there no reservations, it marks the reservations that are in its way. Only such a reservation
 * costs anything, so only it gets a ticket and a deadline (large_pod_reservations.c). */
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

/* Returns true if the entry may reserve capacity in this plan. A namespace reserves for its first
 * pod or gang that needs it, and also for the holder of its ticket. It reserves nothing during the
 * pause that follows a lapse. */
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

/* Returns true if the plan has already given a place or a reservation to a competitor: a pod of
 * another namespace with the same priority. The callers use this to keep an entry from moving ahead
 * of such pods. It does not matter which node or devices the competitor wants, because an entry
 * that moves ahead does so on all nodes, and for CPU and memory too. */
static bool follows_competitor(const struct place_queue *queue, const struct entry *entry)
{
    for (uint32_t i = 0; i < queue->allotments_count; i++) {
        const struct entry *other = queue->allotments[i].entry;
        if (other->priority == entry->priority && other->account->tenant != entry->account->tenant)
            return true;
    }
    return false;
}

/* Records whether a gang may go ahead of other namespaces once it has some of its pods
 * (proto/queue.md 2).
 *
 * A gang that has begun normally goes first, because its pods hold resources and can do nothing
 * without the rest. But a gang can begin on a node that an earlier pod of another namespace cannot
 * use, and would then overtake that pod on all other nodes. A gang that had a competitor ahead of
 * it in the last plan before it began therefore keeps its position in the fair-share order.
 *
 * The exception is an atomic gang, which got all of its places at once. Its first pods raise its
 * namespace's share, which could cost it the places of the others. It goes ahead until a plan has
 * no place for it. */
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

/* Reserves capacity for `count` pods of the entry, provided that all of them would fit once the
 * batch pods and models have ended. */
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
    /* A ticket can move the entry ahead in the next plan, where it would take the places that
     * earlier pods have in this one. That is a risk if the entry would fit were it not for earlier
     * pods, or if one of them has a place on a node that it reserves. It then gets no ticket
     * yet. */
    entry->plan.yields =
        planner->has_placed && count_places(planner, entry, ROW_FREE, count) == count;
    for (uint32_t i = first; i < queue->allotments_count; i++)
        entry->plan.yields |=
            queue_row(queue, queue->allotments[i].node, ROW_UNPLANNED)[COLUMN_PODS] <
            queue_row(queue, queue->allotments[i].node, ROW_FREE)[COLUMN_PODS];
    entry->account->tenant->walk.has_reserved = true;
    planner->reservations_count++;
}

/* Returns how many pods the quotas must allow before the entry gets any place. That is 1, except
 * for a gang, which is useless unless all of its missing pods can start. Those can be in several
 * entries, and the ones that this plan has already placed are in the usage, so they are
 * subtracted. */
static uint32_t quota_pods_needed(const struct entry *entry)
{
    const struct place_account *account = entry->account;
    uint32_t count = entry->shape->traits.is_gang ? account->missing_count : 1;
    for (uint32_t i = 0; i < account->entries_count && count > 1; i++)
        count -= (uint32_t)min_u64(account->entries[i]->plan.outcome.placed_count, count - 1);
    return count > 0 ? count : 1;
}

/* Plans the entry's next pod, or its whole gang. It is the `queue_step` of a plan. */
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
    /* Skip the pass over the nodes if the pod cannot fit on any. A pod that shares a GPU may fit
     * even though no GPU is free. */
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

/* Discards the previous plan, and walks the queue once. Returns the number of comparisons. */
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
        /* Issuing or releasing a ticket changes the order of the queue, so the plan is then
         * computed again. The number of rounds is limited in case the tickets do not settle. */
        count += plan_once(queue, now_boot_ms);
    while (reservations_update(queue, now_boot_ms) && ++rounds <= PLACE_RESERVATIONS_MAX);
    queue->has_plan = true;
    return count;
}

boot_ms_t place_queue_deadline(const struct place_queue *queue)
{
    return queue->deadline_boot_ms;
}
