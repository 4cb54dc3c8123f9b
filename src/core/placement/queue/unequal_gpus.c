/* Adapts the plan to GPUs that are shared or unequal (docs/adr/0321).
 *
 * The plan counts GPUs like any other resource. For a pod that needs particular ones, the count is
 * limited to those, and its allotment names the GPUs that it takes. An allotment of any other pod
 * only reduces the count, because the allocator gives that pod the GPUs that nobody has named. */
#include <string.h>

#include "base/assert.h"
#include "src/core/placement/published_hash.h"
#include "src/core/placement/queue/queue_internal.h"

struct gpu_demand gpu_demand_of(const char *namespace_name, const struct model_requests *requests)
{
    return (struct gpu_demand){published_hash(namespace_name, requests->gpu_group),
                               place_gpu_need_of(requests)};
}

/* Returns the GPUs of a node that the allotments of accounts other than `except` have named. Only
 * the allotments that `row` subtracts count: none for the free and eventual rows, places for
 * ROW_UNPLANNED, and also reservations for ROW_UNALLOTTED. */
static place_gpu_set_t allotted_on(const struct place_queue *queue, size_t node, enum row row,
                                   const struct place_account *except)
{
    place_gpu_set_t allotted = 0;
    if (queue->nodes[node].gpus.count == 0 || row == ROW_FREE || row == ROW_EVENTUAL)
        return 0;
    for (uint32_t at = queue->nodes[node].last_allotment; at != 0;
         at = queue->allotments[at - 1].previous) {
        const struct allotment *allotment = &queue->allotments[at - 1];
        if (allotment->entry->account != except &&
            (row == ROW_UNALLOTTED || !allotment->is_reservation))
            allotted |= allotment->gpus;
    }
    return allotted;
}

struct pod_row queue_whole_row(const struct place_queue *queue, size_t node, enum row row)
{
    struct pod_row whole = {.allotted_gpus = allotted_on(queue, node, row, NULL),
                            .is_eventual = row == ROW_EVENTUAL};
    memcpy(whole.amounts.of, queue_row(queue, node, row),
           queue->columns_count * sizeof(whole.amounts.of[0]));
    return whole;
}

/* Returns a shared GPU that the pod can join, or NULL. On a node that lists its GPUs, it must be
 * one of `usable`. */
static const struct wire_shared_gpu *
find_shared(const struct queue_node *node, const struct gpu_demand *demand, place_gpu_set_t usable)
{
    for (size_t i = 0; i < node->shared_gpus_count && demand->group != 0; i++) {
        const struct wire_shared_gpu *shared = &node->shared_gpus[i];
        if (shared->group == demand->group && demand->need.memory_mib <= shared->free_mib &&
            (node->gpus.count == 0 || (shared->held_gpus & usable) != 0))
            return shared;
    }
    return NULL;
}

struct pod_row queue_row_for(const struct place_queue *queue, size_t node,
                             const struct gpu_demand *demand, struct pod_row row)
{
    const struct queue_node *known = &queue->nodes[node];
    if (queue->gpus_column == 0 || gpu_demand_is_plain(demand))
        return row;
    int64_t *count = &row.amounts.of[queue->gpus_column];
    const place_gpu_set_t suitable = place_gpus_suitable(known->gpus, demand->need),
                          usable = suitable & ~row.allotted_gpus;
    const int64_t usable_count =
        place_gpus_count(usable & (row.is_eventual ? known->eventual_gpus : known->free_gpus));
    if (suitable != place_gpus_healthy(known->gpus) && usable_count < *count)
        *count = usable_count;
    row.joins = find_shared(known, demand, usable) != NULL;
    *count += row.joins;
    return row;
}

uint32_t shape_places(const struct place_queue *queue, const struct shape *shape, size_t node,
                      struct pod_row row)
{
    return queue_places(queue, queue_row_for(queue, node, &shape->gpus, row).amounts.of,
                        &shape->requests);
}

int64_t allotment_amount(const struct place_queue *queue, const struct allotment *allotment,
                         size_t column)
{
    return allotment->entry->shape->requests.of[column] * allotment->count -
           (column == queue->gpus_column ? allotment->used_gpus_count : 0);
}

void allotment_add_gpus(const struct place_queue *queue, struct allotment *allotment)
{
    const struct shape *shape = allotment->entry->shape;
    const struct queue_node *node = &queue->nodes[allotment->node];
    if (queue->gpus_column == 0 || gpu_demand_is_plain(&shape->gpus))
        return;
    const place_gpu_set_t suitable = place_gpus_suitable(node->gpus, shape->gpus.need);
    if (suitable == place_gpus_healthy(node->gpus))
        return;
    const uint32_t count = (uint32_t)shape->requests.of[queue->gpus_column];
    const place_gpu_set_t usable =
        suitable & ~allotted_on(queue, allotment->node, ROW_UNALLOTTED, NULL);
    const struct wire_shared_gpu *shared = find_shared(node, &shape->gpus, usable);
    const place_gpu_set_t chosen =
        shared != NULL ? shared->held_gpus
                       : place_gpus_choose(node->gpus, shape->gpus.need,
                                           usable & node->eventual_gpus, ~node->free_gpus, count);
    allotment->gpus |= chosen;
    allotment->used_gpus_count += count - place_gpus_count(chosen & node->free_gpus & usable);
}

place_gpu_set_t place_queue_allotted_gpus(const struct place_queue *queue,
                                          const struct place_account *except, uint64_t node)
{
    ASSERT(queue->has_plan);
    const size_t index = queue_find_node(queue, node);
    return index != SIZE_MAX ? allotted_on(queue, index, ROW_UNALLOTTED, except) : 0;
}
