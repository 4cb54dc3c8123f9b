/* Decides from where each node reads the data of a source volume, and when its copy expires
 * (proto/volumes.md 5).
 *
 * Many nodes can need the same large download at once, such as the weights of a model. If each
 * fetched it from the source, they would all compete for one uplink. Instead, each node publishes a
 * record with a position in a queue, and reads from the node before it while that one is still
 * receiving. Only the first node reads the source. Nodes that have not seen each other's records
 * can both download it, which wastes bandwidth but does no other harm. */
#include "placement/source_queue.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"

/* Returns true if `a` precedes `b` in the queue. Nodes that join at the same time can choose the
 * same position, so the node ID breaks ties. */
static bool is_ahead(const struct model_source_copy *a, const struct model_source_copy *b)
{
    return a->position != b->position ? a->position < b->position : a->node < b->node;
}

/* Chooses the complete copy to read from, among those with the same list of files as `first`. The
 * choice is a rendezvous hash of the ID of this node's attempt, so readers spread over the copies,
 * and a retry can get another one. */
static const struct model_source_copy *choose_complete(const struct model_source_copy *copies,
                                                       size_t count,
                                                       const struct model_source_copy *first,
                                                       const struct model_source_copy *own)
{
    const uint64_t seed = hash64_string(own->blob, 0);
    const struct model_source_copy *best = first;
    for (const struct model_source_copy *copy = copies; copy < copies + count; copy++)
        if (copy->state == MODEL_COPY_COMPLETE && copy->node != own->node &&
            string_equal(copy->listing, first->listing) &&
            hash64_pair(seed, copy->node) > hash64_pair(seed, best->node))
            best = copy;
    return best;
}

void place_source_plan(const struct model_source_copy *copies, size_t count,
                       const struct model_source_copy *own, struct model_source_plan *ret_plan)
{
    const struct model_source_copy *previous = NULL, *complete = NULL, *failed = NULL;
    *ret_plan = (struct model_source_plan){.position_max = own->position};
    for (size_t i = 0; i < count; i++) {
        const struct model_source_copy *copy = &copies[i];
        ret_plan->position_max = max_u64(ret_plan->position_max, copy->position);
        if (copy->node == own->node) {
            ret_plan->has_failed = copy->state == MODEL_COPY_FAILED;
        } else if (copy->state == MODEL_COPY_COMPLETE) {
            if (copy->listing[0] != '\0' && (complete == NULL || is_ahead(copy, complete)))
                complete = copy;
        } else if (copy->state == MODEL_COPY_FAILED) {
            failed = copy->position >= own->position ? copy : failed;
        } else if (is_ahead(copy, own)) {
            previous = previous == NULL || is_ahead(previous, copy) ? copy : previous;
        }
    }
    if (own->avoids_peers) {
        ret_plan->step = MODEL_SOURCE_DOWNLOAD;
        return;
    }
    const struct model_source_copy *upstream = previous;
    ret_plan->step = MODEL_SOURCE_FOLLOW;
    if (complete != NULL) {
        ret_plan->complete = *complete;
        upstream = previous != NULL ? previous : choose_complete(copies, count, complete, own);
    } else if (failed != NULL) {
        /* No node has the data, and a download failed while this node was in the queue. Fail with
         * it, or each waiting node would try the broken source in turn. */
        ret_plan->step = MODEL_SOURCE_FAIL;
        upstream = failed;
    }
    /* A node that followed itself would wait forever. */
    ASSERT(upstream == NULL || upstream->node != own->node);
    if (upstream != NULL)
        ret_plan->upstream = *upstream;
    else
        ret_plan->step = MODEL_SOURCE_DOWNLOAD;
}

size_t place_source_holders(const struct model_source_copy *copies, size_t count, uint64_t self,
                            uint64_t *ret_nodes, size_t nodes_max)
{
    for (size_t found = 0; found < nodes_max; found++) {
        const struct model_source_copy *best = NULL;
        for (size_t i = 0; i < count; i++) {
            bool is_new = copies[i].node != self && copies[i].listing[0] != '\0';
            for (size_t j = 0; j < found; j++)
                is_new = is_new && ret_nodes[j] != copies[i].node;
            if (is_new && (best == NULL || copies[i].used_wall_ms > best->used_wall_ms))
                best = &copies[i];
        }
        if (best == NULL)
            return found;
        ret_nodes[found] = best->node;
    }
    return nodes_max;
}

bool place_source_is_expired(const struct model_source_copy *copies, size_t count, size_t index,
                             wall_ms_t now_wall_ms)
{
    const struct model_source_copy *copy = &copies[index];
    const size_t namespace_chars = strcspn(copy->name, ".") + 1;
    const uint64_t ttl_ms =
        copy->state == MODEL_COPY_COMPLETE ? PLACE_COPY_UNUSED_MS : PLACE_COPY_FAILED_MS;
    size_t newer_count = 0;
    for (size_t i = 0; i < count; i++)
        newer_count += copies[i].state == copy->state &&
                       copies[i].used_wall_ms > copy->used_wall_ms &&
                       strncmp(copies[i].name, copy->name, namespace_chars) == 0;
    return newer_count >= PLACE_COPIES_MAX || copy->used_wall_ms + ttl_ms < now_wall_ms;
}
