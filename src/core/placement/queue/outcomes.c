/* Answers queries about the current plan: how many pods of a workload have a place, how much room a
 * node has for them, and which workloads must be woken because that has changed. */
#include "base/assert.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/core/placement/queue/queue_internal.h"

static void note_reported(struct entry *entry)
{
    entry->reported = entry->plan;
    entry->reported_epoch = entry->account->queue->epoch;
}

struct place_outcome place_account_outcome(struct place_account *account, uint32_t entry_number)
{
    ASSERT(account->queue->has_plan && entry_number >= 1 && entry_number <= account->entries_count);
    struct entry *entry = account->entries[entry_number - 1];
    account->has_waited |= entry->plan.outcome.placed_count < entry->count;
    note_reported(entry);
    return entry->plan.outcome;
}

void place_queue_each_changed(struct place_queue *queue,
                              void (*visit)(void *context, const uint8_t *uid, bool is_urgent),
                              void *context)
{
    ASSERT(queue->has_plan);
    for (struct entry *entry = LIST_FIRST(&queue->visited), *next; entry != NULL; entry = next) {
        const struct entry_plan *plan = &entry->plan, *old = &entry->reported;
        const bool preempts = entry->shape->traits.may_preempt && plan->outcome.is_next;
        /* A place that moves to another node is urgent too, even if the number of places is the
         * same. A node that had no room for the pod has set no timer for it. It can get the place
         * without freeing anything, when a reservation moves away, and nothing else would wake the
         * workload there. */
        const bool is_urgent = plan->outcome.placed_count != old->outcome.placed_count ||
                               plan->nodes_hash != old->nodes_hash ||
                               (preempts && !old->outcome.is_next);
        if (is_urgent ||
            ((preempts || entry->standing == PLACE_BEGUN) && entry->reported_epoch != queue->epoch))
            visit(context, entry->account->uid, is_urgent);
        note_reported(entry);
        next = LIST_NEXT(entry, in_visited);
        entry->is_visited = plan->horizon != 0;
        if (!entry->is_visited)
            LIST_REMOVE(entry, in_visited);
    }
}

/* Returns true if pods of the shape may run on the node, and it is not downloading their files for
 * another pod. */
static bool shape_allows(const struct place_queue *queue, const struct shape *shape, uint64_t node)
{
    const size_t index = queue_find_node(queue, node);
    size_t at;
    BISECT(at, shape->set->count, shape->set->nodes[at] < node);
    return at < shape->set->count && shape->set->nodes[at] == node && index != SIZE_MAX &&
           !queue_node_is_fetching(&queue->nodes[index], shape);
}

/* Returns true if a pod of the shape fits in the node's free capacity. It then lacks a place only
 * because of earlier pods, and preempts nothing there. */
static bool fits_without_victims(const struct place_queue *queue, const struct shape *shape,
                                 uint64_t node)
{
    const size_t index = queue_find_node(queue, node);
    const struct pod_row row =
        queue_row_for(queue, index, &shape->gpus, queue_whole_row(queue, index, ROW_FREE));
    return queue_fits(queue, row.amounts.of, &shape->requests);
}

bool place_account_has_earlier_preemptor(
    const struct place_account *account, uint32_t entry_number, uint64_t node,
    bool (*matches)(void *context, const uint8_t *uid, uint32_t ordinal), void *context)
{
    ASSERT(account->queue->has_plan && entry_number >= 1 && entry_number <= account->entries_count);
    const uint32_t position = account->entries[entry_number - 1]->plan.position;
    const struct entry *entry = NULL;
    LIST_FOREACH (entry, &account->queue->visited, in_visited)
        if (entry->plan.outcome.is_next && entry->shape->traits.may_preempt &&
            entry->account != account && (position == 0 || entry->plan.position < position) &&
            shape_allows(account->queue, entry->shape, node) &&
            !fits_without_victims(account->queue, entry->shape, node) &&
            matches(context, entry->account->uid, entry->ordinal))
            return true;
    return false;
}

/* Returns how many kinds of devices are free on a node, if the pod requests CPU or memory but no
 * device. Otherwise returns 0. Such a pod could take the CPU or memory that a later pod needs in
 * order to use those devices, so it should prefer nodes for which this is low. */
static uint32_t count_strandable_kinds(const struct place_queue *queue, const int64_t *row,
                                       const struct amounts *requests)
{
    uint32_t count = 0;
    for (size_t i = COLUMN_EXTENDED; i < queue->columns_count; i++) {
        if (queue->is_device[i] && requests->of[i] > 0)
            return 0;
        count += queue->is_device[i] && row[i] > 0;
    }
    return requests->of[COLUMN_CPU] > 0 || requests->of[COLUMN_MEMORY] > 0 ? count : 0;
}

/* Records in `room` which limit stops the entry. It prefers one that the entry exceeds all by
 * itself, because waiting cannot resolve that. */
static void note_lack_of_quota(const struct entry *entry, struct place_room *room)
{
    const struct counter *exceeded = entry_exceeded_limit(entry),
                         *limit = exceeded != NULL ? exceeded : entry->shape->lacking;
    room->lacks_quota = true;
    room->exceeds_quota = exceeded != NULL;
    room->quota_name = limit->quota_name;
    room->quota_resource = limit->resource;
}

static const struct entry *entry_of(const struct place_seeker *seeker)
{
    return seeker->entry != 0 ? seeker->account->entries[seeker->entry - 1] : NULL;
}

/* Returns the number, from 1, of the first allotment that was made after the plan reached the
 * entry. If the entry is NULL or was not reached, all allotments precede it, and the result is
 * UINT32_MAX. */
static uint32_t horizon_of(const struct entry *entry)
{
    return entry != NULL && entry->plan.horizon != 0 ? entry->plan.horizon : UINT32_MAX;
}

struct place_room place_queue_room(const struct place_queue *queue,
                                   const struct place_seeker *seeker, uint64_t node)
{
    ASSERT(queue->has_plan);
    const size_t index = queue_find_node(queue, node);
    const struct entry *own = entry_of(seeker);
    const uint32_t horizon = horizon_of(own);
    const struct amounts requests =
        own != NULL ? own->shape->requests : queue_amounts(queue, seeker->requests);
    struct place_room room = {.ahead = NULL};
    const struct allotment *ahead = NULL;
    if (index == SIZE_MAX || (queue->nodes[index].has_pressure && !seeker->has_volumes))
        return room;
    room.is_fetching = own != NULL && queue_node_is_fetching(&queue->nodes[index], own->shape);
    if (own != NULL && own->shape->lacking != NULL && own->plan.outcome.placed_count == 0)
        note_lack_of_quota(own, &room);
    const struct gpu_demand gpus =
        own != NULL ? own->shape->gpus : gpu_demand_of(seeker->namespace_name, seeker->requests);
    struct pod_row left = queue_whole_row(queue, index, ROW_FREE);
    if (room.is_fetching || room.lacks_quota ||
        !queue_fits(queue, queue_row_for(queue, index, &gpus, left).amounts.of, &requests))
        return room;
    for (uint32_t at = queue->nodes[index].last_allotment; at != 0;
         at = queue->allotments[at - 1].previous) {
        const struct allotment *allotment = &queue->allotments[at - 1];
        room.planned_count +=
            allotment->entry == own && !allotment->is_reservation ? allotment->count : 0;
        if (allotment->entry == own || at >= horizon)
            continue;
        for (size_t i = 0; i < queue->columns_count; i++)
            left.amounts.of[i] -= allotment_amount(queue, allotment, i);
        left.allotted_gpus |= allotment->gpus;
        ahead = allotment;
    }
    left = queue_row_for(queue, index, &gpus, left);
    room.places_count = queue_places(queue, left.amounts.of, &requests);
    room.free_devices = queue_free_devices(queue, left.amounts.of, &requests);
    /* The loop has subtracted everything that precedes the entry's last pod. That can include a
     * reservation that came after an earlier pod of the entry had got its place here. That place is
     * still valid. */
    if (room.places_count < room.planned_count)
        room.places_count = room.planned_count;
    /* If the workload has never waited and takes no devices here, it does not matter which node the
     * plan picked. Dropping that preference lets the nodes' load decide. */
    if (own != NULL && !own->account->has_waited &&
        queue_free_devices(queue, queue_row(queue, index, ROW_FREE), &requests) == 0)
        room.planned_count = 0;
    if (own == NULL || !own->account->has_waited)
        room.free_devices += count_strandable_kinds(queue, left.amounts.of, &requests);
    /* Joining a shared GPU uses no free device, which is the best packing possible. */
    if (left.joins)
        room.free_devices = 0;
    if (room.places_count == 0 && ahead != NULL) {
        room.ahead = ahead->entry->account->uid;
        room.is_reserved = ahead->is_reservation;
    }
    return room;
}

bool place_queue_is_due(const struct place_queue *queue, const struct place_seeker *seeker,
                        uint64_t node, const struct model_requests *taken)
{
    ASSERT(queue->has_plan);
    const size_t index = queue_find_node(queue, node);
    const uint32_t horizon = horizon_of(entry_of(seeker));
    const struct amounts wanted = queue_amounts(queue, taken);
    struct amounts due = {.of = {0}};
    if (index == SIZE_MAX)
        return false;
    for (uint32_t at = queue->nodes[index].last_allotment; at != 0;
         at = queue->allotments[at - 1].previous) {
        const struct allotment *allotment = &queue->allotments[at - 1];
        if (at >= horizon ||
            string_equal(allotment->entry->account->tenant->name, seeker->namespace_name))
            continue;
        for (size_t i = 0; i < queue->columns_count; i++)
            due.of[i] += allotment_amount(queue, allotment, i);
    }
    for (size_t i = COLUMN_CPU; i < queue->columns_count; i++)
        if ((i < COLUMN_EXTENDED || queue->is_device[i]) && wanted.of[i] > 0 && due.of[i] > 0 &&
            queue_row(queue, index, ROW_FREE)[i] - due.of[i] < wanted.of[i])
            return true;
    return false;
}

const uint8_t *place_queue_reserved_for(const struct place_queue *queue, uint64_t node)
{
    ASSERT(queue->has_plan);
    for (uint32_t i = 0; i < queue->allotments_count; i++) {
        const struct allotment *allotment = &queue->allotments[i];
        if (queue->nodes[allotment->node].id == node && allotment->is_reservation &&
            allotment->entry->ticket != 0)
            return allotment->entry->account->uid;
    }
    return NULL;
}
