/* Merges node statuses (proto/state.md 5). The newest status wins.
 *
 * A restarted agent adopts its pods and publishes their assignments again. Until it is done, peers
 * must keep the assignments of its previous generation, or they would replace pods that are still
 * running. A status with `assignments_complete` says that it is done, and makes the assignments and
 * declines of earlier generations obsolete.
 *
 * If the node restarts once more, its newest status lacks that flag again. The last status that had
 * it is then kept and exchanged as a separate record, so that all nodes agree on which generations
 * are obsolete, whichever statuses they happened to see. */
#include "base/assert.h"
#include "src/core/store/records/incoming.h"

/* Breaks ties deterministically, so that peers converge even if a faulty node reuses a version. */
static int compare_to_newest(const struct incoming *incoming, const struct status *status)
{
    int order = incoming_compare(incoming, status->generation, status->seq);
    return order != 0 ? order : (int)incoming->complete - (int)status->complete;
}

/* Saves the node's current status, which is complete, as a separate record before it is
 * replaced. */
static void keep_as_complete(struct store *store, uint32_t number)
{
    struct node *node = record_node_at(store, number);
    const struct status *newest = node->status;
    ASSERT(newest->complete && (node->more == NULL || node->more->complete == SLAB_NONE));
    struct record_probe key = {.kind = RECORD_COMPLETE, .node = newest->node};
    uint32_t id = record_add(store, &key, number);
    struct record *record = record_at(store, id);
    record->generation = newest->generation;
    record->seq = newest->seq;
    record->complete = true;
    record_pack(store, record, intern_key(newest));
    record_attach(store, id);
    node->more->complete = id;
}

static void drop_complete(struct store *store, struct node *node)
{
    if (node->more == NULL || node->more->complete == SLAB_NONE)
        return;
    record_detach(store, node->more->complete);
    record_drop(store, node->more->complete);
    node->more->complete = SLAB_NONE;
}

static enum store_verdict keep_newest(struct incoming *incoming, struct bytes encoded)
{
    struct store *store = incoming->store;
    struct node *node = record_node_at(store, incoming->node);
    bool is_new = node->status == NULL;
    const struct status status = {
        .generation = incoming->generation, .seq = incoming->seq, .complete = incoming->complete};
    if (!is_new && node->status->complete && !incoming->complete)
        keep_as_complete(store, incoming->node);
    record_node_set_status(store, incoming->node, &status, encoded);
    if (incoming->complete)
        drop_complete(store, node);
    incoming->change->record = RECORD_IS_STATUS | incoming->node;
    incoming->change->visible = true;
    incoming->change->spread = true;
    if (incoming->origin == STORE_REMOTE)
        store->updates_count++;
    return is_new ? STORE_NEW : STORE_REPLACED;
}

/* Handles an outdated status. It is kept if it is the node's newest complete status, which
 * determines `node_floor`. */
static enum store_verdict keep_older(struct incoming *incoming, struct bytes encoded)
{
    struct node *node = record_node_at(incoming->store, incoming->node);
    uint32_t complete = node->more != NULL ? node->more->complete : SLAB_NONE;
    int order = complete == SLAB_NONE ? 1 : incoming_compare_to(incoming, complete);
    if (!incoming->complete || node->status->complete || order < 0)
        return incoming_respond_with(incoming, RECORD_IS_STATUS | incoming->node, STORE_STALE);
    if (order == 0)
        return STORE_DUPLICATE;
    incoming->key.kind = RECORD_COMPLETE;
    enum store_verdict verdict = incoming_keep(incoming, complete, encoded);
    node->more->complete = (uint32_t)incoming->change->record;
    return verdict;
}

static enum store_verdict merge(struct incoming *incoming, struct bytes encoded)
{
    struct store *store = incoming->store;
    const struct node *node = record_node_at(store, incoming->node);
    uint64_t floor = node_floor(store, node);
    if (incoming_is_forgotten(incoming))
        return STORE_DEAD;
    int order = node->status == NULL ? 1 : compare_to_newest(incoming, node->status);
    if (order == 0)
        return STORE_DUPLICATE;
    /* Accept a peer's copy of this node's status only if it is from an earlier run. */
    if (order > 0 && incoming->generation >= store->config.generation &&
        incoming_is_own_from_others(incoming))
        return incoming_foreign_own(incoming);
    enum store_verdict verdict =
        order > 0 ? keep_newest(incoming, encoded) : keep_older(incoming, encoded);
    /* Otherwise assignments that this node has dropped as obsolete could return. */
    ASSERT(node_floor(store, node) >= floor);
    bool kept = verdict == STORE_NEW || verdict == STORE_REPLACED;
    if (kept && incoming->complete && incoming->generation > floor)
        incoming_drop_older(incoming);
    return verdict;
}

enum store_verdict store_put_node_status(struct store *store, struct instant now,
                                         const struct wire_node_status *status,
                                         enum store_origin origin, struct store_change *ret_change)
{
    /* Statuses do not expire. */
    if (wire_node_status_validate(status) != WIRE_OK)
        return incoming_invalid(store, WIRE_MESSAGE_NODE_STATUS, ret_change);
    struct incoming incoming = {.store = store,
                                .origin = origin,
                                .change = ret_change,
                                .key = {.kind = RECORD_STATUS, .node = status->node},
                                .generation = status->generation,
                                .seq = status->seq,
                                .complete = status->assignments_complete,
                                .due_boot_ms = BOOT_MS_NEVER};
    struct buf encoded;
    buf_init(&encoded, 0);
    wire_node_status_encode(status, &encoded);
    *ret_change = (struct store_change){.node_status = status};
    enum store_verdict verdict = incoming_put(&incoming, WIRE_MESSAGE_NODE_STATUS, &encoded, merge);
    buf_fini(&encoded);
    return verdict;
}
