/* Keeps the queue's copy of each node's capacity. A plan compares many pods with many nodes, so
 * named resources are converted once to arrays of integers, with one column for each resource. A
 * node is read again only after it was reported as changed, and the plan is discarded only if
 * something that it depends on differs. */
#include <string.h>

#include "base/bisect.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/huge_pages.h"
#include "src/core/placement/queue/queue_internal.h"

/* Larger amounts are clamped to this one, so that sums of allotments do not overflow. As a number
 * of bytes, it is 256 TiB. */
#define AMOUNT_MAX (UINT64_C(1) << 48)

size_t queue_column_of(const struct place_queue *queue, struct bytes name)
{
    size_t column = COLUMN_EXTENDED;
    while (column < queue->columns_count && !bytes_equal_string(name, queue->names[column]))
        column++;
    return column;
}

/* Gives an extended resource a column, unless it has one or all are taken. That changes the layout
 * of the rows, so all nodes must be read again. */
static void add_column(struct place_queue *queue, struct bytes name)
{
    if (queue->columns_count == COLUMNS_MAX || queue_column_of(queue, name) < queue->columns_count)
        return;
    char *text = mem_strndup((const char *)name.data, name.size_bytes);
    queue->is_device[queue->columns_count] = model_extended_unit_bytes(text) == 0;
    if (string_equal(text, MODEL_GPU))
        queue->gpus_column = queue->columns_count;
    if (string_equal(text, MODEL_GPU_MEMORY))
        queue->gpu_memory_column = queue->columns_count;
    queue->names[queue->columns_count++] = text;
    queue->knows_nodes = false;
}

void queue_add_columns(struct place_queue *queue, const struct model_requests *requests)
{
    for (size_t i = 0; i < requests->extended_count; i++)
        add_column(queue, bytes_of_string(requests->extended[i].name));
}

bool place_requests_devices(const struct model_requests *requests)
{
    for (size_t i = 0; i < requests->extended_count; i++)
        if (model_huge_page_bytes(requests->extended[i].name) == 0)
            return true;
    return false;
}

static int64_t bounded(uint64_t amount)
{
    return (int64_t)min_u64(amount, AMOUNT_MAX);
}

struct amounts queue_amounts(const struct place_queue *queue, const struct model_requests *requests)
{
    struct amounts amounts = {{1, bounded(requests->cpu_milli), bounded(requests->memory_bytes),
                               bounded(requests->ephemeral_bytes)}};
    for (size_t i = 0; i < requests->extended_count; i++) {
        const size_t column = queue_column_of(queue, bytes_of_string(requests->extended[i].name));
        if (column < queue->columns_count)
            amounts.of[column] = bounded(requests->extended[i].count);
    }
    return amounts;
}

static struct amounts amounts_of_resources(const struct place_queue *queue,
                                           const struct wire_resources *resources)
{
    struct amounts amounts = {{resources->pods, bounded(resources->cpu_milli),
                               bounded(resources->memory_bytes),
                               bounded(resources->ephemeral_bytes)}};
    for (size_t i = 0; i < resources->devices_count; i++) {
        const size_t column = queue_column_of(queue, resources->devices[i].name);
        if (column < queue->columns_count)
            amounts.of[column] = resources->devices[i].count;
    }
    return amounts;
}

struct amounts queue_admitted_amounts(struct place_queue *queue,
                                      const struct wire_resources *requests)
{
    for (size_t i = 0; i < requests->devices_count; i++)
        add_column(queue, requests->devices[i].name);
    return amounts_of_resources(queue, requests);
}

bool queue_fits(const struct place_queue *queue, const int64_t *row, const struct amounts *requests)
{
    for (size_t i = 0; i < queue->columns_count; i++)
        if (requests->of[i] > 0 && row[i] < requests->of[i])
            return false;
    return true;
}

uint32_t queue_places(const struct place_queue *queue, const int64_t *row,
                      const struct amounts *requests)
{
    uint64_t count = UINT32_MAX;
    if (!queue_fits(queue, row, requests))
        return 0;
    /* Divisions are slow, so a multiplication first shows whether the column lowers the count. */
    for (size_t i = 0; i < queue->columns_count; i++)
        if (requests->of[i] == 1)
            count = min_u64(count, (uint64_t)row[i]);
        else if (requests->of[i] > 0 && (__int128)count * requests->of[i] > row[i])
            count = (uint64_t)(row[i] / requests->of[i]);
    return (uint32_t)count;
}

uint32_t account_places_left(const struct place_account *account, uint64_t node,
                             uint32_t places_count)
{
    size_t at = 0;
    BISECT(at, account->kept_count, account->kept_nodes[at] < node);
    for (; at < account->kept_count && account->kept_nodes[at] == node && places_count > 0; at++)
        places_count--;
    return places_count;
}

uint32_t queue_free_devices(const struct place_queue *queue, const int64_t *row,
                            const struct amounts *requests)
{
    uint64_t count = 0;
    for (size_t i = COLUMN_EXTENDED; i < queue->columns_count; i++)
        if (queue->is_device[i] && requests->of[i] > 0 && row[i] > 0)
            count += (uint64_t)row[i];
    return saturate_u32(count);
}

bool queue_node_is_fetching(const struct queue_node *node, const struct shape *shape)
{
    for (uint32_t i = 0; i < node->fetching_count; i++)
        if (shape->files_hash != 0 && node->fetching[i] == shape->files_hash)
            return true;
    return false;
}

void queue_free_nodes(struct place_queue *queue)
{
    for (size_t i = 0; i < queue->nodes_count; i++) {
        mem_free(queue->nodes[i].fetching);
        mem_free(queue->nodes[i].shared_gpus);
        mem_free(queue->nodes[i].gpus.items);
    }
    mem_free(queue->nodes);
    mem_free(queue->rows);
}

size_t queue_find_node(const struct place_queue *queue, uint64_t id)
{
    size_t at;
    BISECT(at, queue->nodes_count, queue->nodes[at].id < id);
    return at < queue->nodes_count && queue->nodes[at].id == id ? at : SIZE_MAX;
}

void place_queue_node_changed(struct place_queue *queue, uint64_t node)
{
    const size_t at = queue_find_node(queue, node);
    if (node == 0)
        queue->knows_nodes = false;
    else if (at != SIZE_MAX)
        queue->nodes[at].is_stale = queue->has_stale_nodes = true;
}

void place_queue_victims_changed(struct place_queue *queue)
{
    queue->epoch++;
}

/* Copies the list of the files that the node is downloading. Like the next two functions, it
 * returns true if the queue's copy has changed. */
static bool take_fetching(struct queue_node *known, const struct place_node *node)
{
    const size_t size_bytes = node->fetching_count * sizeof(node->fetching[0]);
    if (known->fetching_count == node->fetching_count &&
        (size_bytes == 0 || memcmp(known->fetching, node->fetching, size_bytes) == 0))
        return false;
    mem_free(known->fetching);
    known->fetching = size_bytes > 0 ? mem_dup(node->fetching, size_bytes) : NULL;
    known->fetching_count = (uint32_t)node->fetching_count;
    return true;
}

static bool take_shared_gpus(struct queue_node *known, const struct place_node *node)
{
    const size_t count = node->shared_gpus_count;
    bool differs = known->shared_gpus_count != count;
    for (size_t i = 0; i < count && !differs; i++)
        differs = known->shared_gpus[i].group != node->shared_gpus[i].group ||
                  known->shared_gpus[i].held_gpus != node->shared_gpus[i].held_gpus ||
                  known->shared_gpus[i].free_mib != node->shared_gpus[i].free_mib;
    if (!differs)
        return false;
    mem_free(known->shared_gpus);
    known->shared_gpus =
        count > 0 ? mem_dup(node->shared_gpus, count * sizeof(node->shared_gpus[0])) : NULL;
    known->shared_gpus_count = count;
    return true;
}

static bool take_gpus(struct queue_node *known, const struct place_node *node)
{
    const struct place_gpus gpus = place_gpus_of(&node->capacity);
    const place_gpu_set_t healthy = place_gpus_healthy(gpus),
                          unused = healthy & ~node->allocated.held_gpus,
                          eventual = unused | (healthy & node->ending.held_gpus);
    if (known->free_gpus == unused && known->eventual_gpus == eventual &&
        place_gpus_equal(known->gpus, gpus))
        return false;
    mem_free(known->gpus.items);
    known->gpus = place_gpus_copy(gpus);
    known->free_gpus = unused;
    known->eventual_gpus = eventual;
    return true;
}

/* Updates the queue's copy of the node at index `at`, and invalidates the plan if it differs. While
 * all nodes are being read (`knows_nodes` is false), it also adds up the cluster's capacity. */
static void take_node(struct place_queue *queue, size_t at, const struct place_node *node)
{
    const struct amounts capacity = amounts_of_resources(queue, &node->capacity),
                         allocated = amounts_of_resources(queue, &node->allocated),
                         ending = amounts_of_resources(queue, &node->ending);
    int64_t *unused = queue_row(queue, at, ROW_FREE),
            *eventual = queue_row(queue, at, ROW_EVENTUAL);
    bool differs = queue->nodes[at].has_pressure != node->has_pressure;
    differs |= take_fetching(&queue->nodes[at], node);
    differs |= take_shared_gpus(&queue->nodes[at], node);
    differs |= take_gpus(&queue->nodes[at], node);
    for (size_t i = 0; i < queue->columns_count; i++) {
        /* On a node that lists its GPUs, memory is checked for each GPU (unequal_gpus.c). The
         * column for the node's total is made unlimited, so that it never rejects a pod. */
        const bool is_per_gpu =
            node->capacity.gpus_count > 0 && i != 0 && i == queue->gpu_memory_column;
        const int64_t amount = is_per_gpu ? (int64_t)AMOUNT_MAX : capacity.of[i] - allocated.of[i];
        differs |= unused[i] != amount || eventual[i] != amount + ending.of[i];
        unused[i] = amount;
        eventual[i] = amount + ending.of[i];
        queue->capacity.of[i] += queue->knows_nodes ? 0 : (uint64_t)capacity.of[i];
    }
    queue->nodes[at].id = node->node;
    queue->nodes[at].has_pressure = node->has_pressure;
    queue->nodes[at].is_stale = false;
    const struct bytes holder = node->reserved_for;
    const uint64_t holder_hash =
        holder.size_bytes > 0 ? hash64(holder.data, holder.size_bytes, 0) : 0;
    queue->epoch += differs || holder_hash != queue->nodes[at].holder_hash;
    queue->nodes[at].holder_hash = holder_hash;
    queue->has_plan &= !differs;
}

void queue_read_nodes(struct place_queue *queue, const struct place_cluster *cluster)
{
    queue->knows_nodes &= cluster->count == queue->nodes_count;
    for (size_t i = 0; i < cluster->count && queue->knows_nodes && queue->has_stale_nodes; i++) {
        if (!queue->nodes[i].is_stale)
            continue;
        const struct place_node node = cluster->read(cluster->context, i);
        queue->knows_nodes = node.node == queue->nodes[i].id;
        take_node(queue, i, &node);
    }
    queue->has_stale_nodes = false;
    if (queue->knows_nodes)
        return;
    queue_free_nodes(queue);
    queue->nodes_count = cluster->count;
    queue->nodes = MEM_NEW_ARRAY(struct queue_node, cluster->count);
    queue->rows = MEM_NEW_ARRAY(int64_t, cluster->count * ROWS_COUNT * queue->columns_count);
    queue->capacity = (struct usage){.of = {0}};
    for (size_t i = 0; i < cluster->count; i++) {
        const struct place_node node = cluster->read(cluster->context, i);
        take_node(queue, i, &node);
    }
    queue->knows_nodes = true;
    queue->has_plan = false;
}
