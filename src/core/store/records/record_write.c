/* Writes the records that this node publishes about itself: its assignments, its declines and its
 * status. Each gets the next (generation, seq), and is then merged like a record from a peer. */
#include "src/core/store/records/records.h"

#include "base/assert.h"

/* Returns a sequence number above all HLC values seen, so that assignments and objects share one
 * order. It does not advance the HLC, which dates new objects. That lets a node write assignments
 * even if its wall clock is ahead. */
static uint64_t next_seq(struct store *store, struct instant now)
{
    struct hlc clock = store->hlc;
    if (store->clock.unverified)
        now.wall_ms = 0;
    uint64_t next = hlc_next(&clock, hlc_time_ms(&clock, now));
    store->seq = next > store->seq ? next : store->seq + 1;
    return store->seq;
}

enum store_verdict store_write_assignment(struct store *store, struct instant now,
                                          struct wire_assignment *assignment,
                                          struct store_change *ret_change)
{
    assignment->node = store->config.node;
    assignment->node_generation = store->config.generation;
    assignment->seq = next_seq(store, now);
    return store_put_assignment(store, now, assignment, STORE_LOCAL, ret_change);
}

enum store_verdict store_write_decline(struct store *store, struct instant now,
                                       struct wire_decline *decline,
                                       struct store_change *ret_change)
{
    decline->node = store->config.node;
    decline->node_generation = store->config.generation;
    decline->seq = next_seq(store, now);
    return store_put_decline(store, now, decline, STORE_LOCAL, ret_change);
}

enum store_verdict store_write_node_status(struct store *store, struct instant now,
                                           struct wire_node_status *status,
                                           struct store_change *ret_change)
{
    status->node = store->config.node;
    status->generation = store->config.generation;
    status->seq = next_seq(store, now);
    return store_put_node_status(store, now, status, STORE_LOCAL, ret_change);
}

enum store_verdict store_release_foreign(struct store *store, struct instant now,
                                         const struct wire_assignment *assignment,
                                         struct wire_assignment *ret_released,
                                         struct store_change *ret_change)
{
    ASSERT(assignment->node == store->config.node);
    *ret_released = *assignment;
    ret_released->state = WIRE_ASSIGNMENT_STATE_RELEASED;
    ret_released->ready = false;
    ret_released->containers_count = 0;
    return store_write_assignment(store, now, ret_released, ret_change);
}
