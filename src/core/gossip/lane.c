/* The queue for one class of updates. The least transmitted update goes first.
 *
 * One node may queue thousands of updates at once, and in arrival order another node's single
 * update would wait behind all of them. Among updates that have been sent equally often, the order
 * therefore follows fair queueing (after Goyal, Vin and Cheng, 1996). Each update gets a *tag*,
 * which is its size plus the tag of the previous update from the same origin, and lower tags go
 * first. An origin with nothing waiting starts from the lane's virtual time, the largest tag sent
 * so far. Its update thus goes near the front, but it gains no credit for having been idle. */
#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "src/core/gossip/queue.h"

#include <string.h>

/* Per-message overhead in fair queueing, so that tiny messages are not free. */
#define UPDATE_COST_BYTES 16u

static int origin_compare(const struct origin *a, const struct origin *b)
{
    return compare_u64(a->node, b->node);
}

static int update_compare_key(const struct update *a, const struct update *b)
{
    int order = compare_u64(a->key, b->key);
    return order != 0 ? order : compare_u64(a->variant, b->variant);
}

static int update_compare_order(const struct update *a, const struct update *b)
{
    int order = compare_u64(a->sent, b->sent);
    if (order == 0)
        order = compare_u64(a->tag, b->tag);
    return order != 0 ? order : compare_u64(a->sequence, b->sequence);
}

RB_GENERATE(gossip_origins, origin, entry, origin_compare)
RB_GENERATE(gossip_by_key, update, by_key, update_compare_key)
RB_GENERATE(gossip_by_order, update, by_order, update_compare_order)

struct gossip_by_order *update_order(struct lane *lane, const struct update *update)
{
    if (update->hinted)
        return &lane->hints;
    return update->size_bytes > GOSSIP_SMALL_BYTES_MAX ? &lane->large : &lane->small;
}

static struct origin *origin_find(struct lane *lane, uint64_t node)
{
    struct origin key = {.node = node};
    return RB_FIND(gossip_origins, &lane->origins, &key);
}

static struct origin *origin_enter(struct lane *lane, uint64_t node)
{
    struct origin *origin = origin_find(lane, node);
    if (origin == NULL) {
        origin = MEM_NEW(struct origin);
        origin->node = node;
        origin->tag = lane->virtual_tag;
        RB_INSERT(gossip_origins, &lane->origins, origin);
    }
    origin->updates_count++;
    return origin;
}

static void origin_leave(struct lane *lane, struct origin *origin)
{
    ASSERT(origin->updates_count > 0);
    if (--origin->updates_count > 0)
        return;
    RB_REMOVE(gossip_origins, &lane->origins, origin);
    mem_free(origin);
}

uint64_t lane_next_tag(struct lane *lane, uint64_t node, size_t size_bytes)
{
    const struct origin *origin = origin_find(lane, node);
    uint64_t start = lane->virtual_tag;
    if (origin != NULL && origin->tag > start)
        start = origin->tag;
    return start + size_bytes + UPDATE_COST_BYTES;
}

struct update *lane_add(struct lane *lane, uint64_t sequence, const struct gossip_entry *entry)
{
    struct update *update = mem_alloc(1, sizeof(*update) + entry->message.size_bytes);
    update->class = entry->class;
    update->key = entry->key;
    update->variant = entry->variant;
    update->may_hint = entry->may_hint;
    update->high = entry->high;
    update->low = entry->low;
    update->sequence = sequence;
    update->tag = lane_next_tag(lane, entry->origin, entry->message.size_bytes);
    update->origin = origin_enter(lane, entry->origin);
    update->origin->tag = update->tag;
    update->size_bytes = (uint32_t)entry->message.size_bytes;
    memcpy(update->message, entry->message.data, entry->message.size_bytes);
    ASSERT(RB_INSERT(gossip_by_key, &lane->by_key, update) == NULL);
    RB_INSERT(gossip_by_order, update_order(lane, update), update);
    lane->count++;
    lane->small_count += update->size_bytes <= GOSSIP_SMALL_BYTES_MAX;
    lane->bytes += entry->message.size_bytes;
    return update;
}

void lane_drop(struct lane *lane, struct update *update)
{
    RB_REMOVE(gossip_by_key, &lane->by_key, update);
    RB_REMOVE(gossip_by_order, update_order(lane, update), update);
    origin_leave(lane, update->origin);
    ASSERT(lane->count > 0 && lane->bytes >= update->size_bytes);
    lane->count--;
    lane->small_count -= update->size_bytes <= GOSSIP_SMALL_BYTES_MAX;
    lane->bytes -= update->size_bytes;
    mem_free(update);
}

void lane_sent(struct lane *lane, struct update *update)
{
    struct gossip_by_order *order = update_order(lane, update);
    RB_REMOVE(gossip_by_order, order, update);
    if (update->sent == 0 && update->tag > lane->virtual_tag)
        lane->virtual_tag = update->tag;
    update->sent++;
    RB_INSERT(gossip_by_order, order, update);
}

void lane_hint(struct lane *lane, struct update *update)
{
    RB_REMOVE(gossip_by_order, update_order(lane, update), update);
    update->hinted = true;
    RB_INSERT(gossip_by_order, update_order(lane, update), update);
}

static struct update *worse(struct update *a, struct update *b)
{
    if (a == NULL || b == NULL)
        return a != NULL ? a : b;
    return update_compare_order(a, b) > 0 ? a : b;
}

struct update *lane_worst(struct lane *lane)
{
    struct update *sent =
        worse(RB_MAX(gossip_by_order, &lane->small), RB_MAX(gossip_by_order, &lane->large));
    return worse(sent, RB_MAX(gossip_by_order, &lane->hints));
}

struct update *lane_first_of_key(struct lane *lane, uint64_t key)
{
    struct update least = {.key = key};
    struct update *found = RB_NFIND(gossip_by_key, &lane->by_key, &least);
    return found != NULL && found->key == key ? found : NULL;
}

void lane_clear(struct lane *lane)
{
    struct update *update;
    while ((update = RB_MIN(gossip_by_key, &lane->by_key)) != NULL)
        lane_drop(lane, update);
}

void lane_validate(struct lane *lane, enum gossip_class class)
{
    size_t count = 0, small_count = 0, bytes = 0, of_origins = 0;
    struct update *update;
    struct origin *origin;
    RB_FOREACH (update, gossip_by_key, &lane->by_key) {
        ASSERT(update->class == class && update->size_bytes > 0);
        ASSERT(!update->hinted ||
               (update->may_hint && update->size_bytes <= GOSSIP_SMALL_BYTES_MAX));
        ASSERT(RB_FIND(gossip_by_order, update_order(lane, update), update) == update);
        ASSERT(update->tag <= update->origin->tag);
        count++;
        small_count += update->size_bytes <= GOSSIP_SMALL_BYTES_MAX;
        bytes += update->size_bytes;
    }
    RB_FOREACH (origin, gossip_origins, &lane->origins) {
        ASSERT(origin->updates_count > 0);
        of_origins += origin->updates_count;
    }
    ASSERT(count == lane->count && of_origins == count && bytes == lane->bytes);
    ASSERT(small_count == lane->small_count);
}
