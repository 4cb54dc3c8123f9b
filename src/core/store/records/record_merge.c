/* Merges assignments and declines, and holds the logic that they share with node statuses
 * (proto/state.md 5). Each such record has a single writer, the node that it describes, so the
 * newest (generation, seq) wins. The rest of the merge of a status is in status_merge.c. */
#include "src/core/store/records/incoming.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"

int incoming_compare(const struct incoming *incoming, uint64_t generation, uint64_t seq)
{
    if (incoming->generation != generation)
        return incoming->generation < generation ? -1 : 1;
    return incoming->seq < seq ? -1 : incoming->seq > seq;
}

/* Breaks ties deterministically, so that peers converge even if a faulty node reuses a version. */
int incoming_compare_to(const struct incoming *incoming, uint32_t id)
{
    const struct record *record = record_at(incoming->store, id);
    int order = incoming_compare(incoming, record->generation, record->seq);
    if (order == 0 && incoming->key.kind == RECORD_ASSIGNMENT)
        order = (int)incoming->tombstone - (int)record->tombstone;
    if (order == 0 && incoming->key.kind != RECORD_ASSIGNMENT)
        order = (int)incoming->complete - (int)record->complete;
    return order;
}

enum store_verdict incoming_respond_with(struct incoming *incoming, uint64_t record,
                                         enum store_verdict verdict)
{
    incoming->change->record = record;
    incoming->change->response = true;
    return verdict;
}

/* Queues the disk write for one of this node's assignments. */
static void persist_assignment(struct store *store, const struct record *record, bool held)
{
    if (record->kind != RECORD_ASSIGNMENT ||
        node_id(record_node_at(store, record->node)) != store->config.node)
        return;
    struct bytes payload = {NULL, 0};
    if (held && !record->tombstone) {
        struct bytes encoded = record_unpack(store, record);
        payload = arena_copy(&store->scratch, encoded.data, encoded.size_bytes);
    }
    MEM_GROW(store->persists, store->persists_count, store->persists_capacity);
    store->persists[store->persists_count++] = (struct store_persist){
        .table = EFFECT_TABLE_ASSIGNMENT,
        .key = arena_copy(&store->scratch, record->pod_uid, sizeof(record->pod_uid)),
        .payload = payload};
}

void incoming_drop_older(struct incoming *incoming)
{
    struct store *store = incoming->store;
    uint32_t *ids = NULL;
    size_t count = record_node_records(store, incoming->key.node, &ids);
    for (size_t i = 0; i < count; i++) {
        const struct record *record = record_at(store, ids[i]);
        if ((record->kind != RECORD_ASSIGNMENT && record->kind != RECORD_DECLINE) ||
            record->generation >= incoming->generation)
            continue;
        incoming->change->visible |= record->kind == RECORD_ASSIGNMENT && !record->tombstone;
        persist_assignment(store, record, false);
        record_detach(store, ids[i]);
        record_drop(store, ids[i]);
    }
    mem_free(ids);
}

bool incoming_is_forgotten(const struct incoming *incoming)
{
    return incoming->origin == STORE_REMOTE &&
           incoming->generation <=
               node_rejected_generation(record_node_at(incoming->store, incoming->node));
}

bool incoming_is_own_from_others(const struct incoming *incoming)
{
    return incoming->origin == STORE_REMOTE && incoming->key.node == incoming->store->config.node;
}

enum store_verdict incoming_foreign_own(struct incoming *incoming)
{
    struct store *store = incoming->store;
    if (incoming->generation == store->config.generation && incoming->seq > store->seq)
        store->seq = incoming->seq;
    return STORE_FOREIGN_OWN;
}

/* Returns `STORE_DEAD` for a record from an earlier generation of its node, otherwise
 * `STORE_NEW`. */
static enum store_verdict check_generation(struct incoming *incoming)
{
    const struct node *node = record_node_at(incoming->store, incoming->node);
    if (incoming_is_forgotten(incoming))
        return STORE_DEAD;
    if (incoming->generation >= node_floor(incoming->store, node))
        return STORE_NEW;
    bool beside = node->more != NULL && node->more->complete != SLAB_NONE;
    return incoming_respond_with(
        incoming, beside ? RECORD_IS_T2 | node->more->complete : RECORD_IS_STATUS | incoming->node,
        STORE_DEAD);
}

static bool is_full(const struct store *store, enum record_kind kind)
{
    if (kind == RECORD_ASSIGNMENT)
        return store->assignments_count >= store_with_reserve(store->config.assignments_max);
    return kind == RECORD_DECLINE && store->declines_count >= store->config.declines_max;
}

/* Returns true if the record is exempt from the store's limits. Statuses are, because `nodes_max`
 * bounds them. Local assignments are, because a running pod must always be published, except for a
 * new tombstone. */
static bool is_bounded_elsewhere(const struct incoming *incoming, bool is_new)
{
    if (incoming->key.kind == RECORD_ASSIGNMENT)
        return incoming->origin == STORE_LOCAL && (!is_new || !incoming->tombstone);
    return incoming->key.kind == RECORD_COMPLETE;
}

enum store_verdict incoming_keep(struct incoming *incoming, uint32_t id, struct bytes encoded)
{
    struct store *store = incoming->store;
    bool is_new = id == INDEX_NONE;
    /* The newest record wins, and only this node writes its own assignments and declines. */
    ASSERT(is_new || incoming_compare_to(incoming, id) > 0);
    ASSERT(!incoming_is_own_from_others(incoming) || incoming->key.kind == RECORD_COMPLETE);
    size_t old_bytes = is_new ? 0 : record_at(store, id)->blob_bytes;
    bool fits =
        encoded.size_bytes <= old_bytes || store_bytes_fit(store, encoded.size_bytes - old_bytes);
    if (!is_bounded_elsewhere(incoming, is_new) &&
        (!fits || (is_new && is_full(store, incoming->key.kind))))
        return STORE_LIMIT;
    bool was_shown = !is_new && !record_at(store, id)->tombstone, was_counted = false;
    if (is_new) {
        id = record_add(store, &incoming->key, incoming->node);
    } else {
        incoming->change->was_hidden = !was_shown || record_is_stale(store, record_at(store, id));
        was_counted = record_in_digest(record_at(store, id));
        record_detach(store, id);
        record_free_blob(store, record_at(store, id));
        record_at(store, id)->ordinal = incoming->key.ordinal;
        if (incoming->key.workload_uid != NULL)
            record_set_workload(store, record_at(store, id), incoming->key.workload_uid);
    }
    struct record *record = record_at(store, id);
    record->generation = incoming->generation;
    record->seq = incoming->seq;
    record->tombstone = incoming->tombstone;
    record->complete = incoming->complete;
    record->passive = incoming->passive;
    if (record->kind == RECORD_ASSIGNMENT && !record->tombstone)
        workload_set_hashes(store, record->workload, incoming->workload_hashes);
    record->awaited = record->awaited && !is_new;
    record->wait_ended = record->wait_ended && !is_new;
    if (is_new)
        record->presumption = STORE_PRESUMED_NOTHING;
    record_pack(store, record, encoded);
    record_attach(store, id);
    record_timer_clear(store, &record->timer);
    if (incoming->due_boot_ms != BOOT_MS_NEVER)
        record_timer_set(store, &record->timer, id, SLAB_NONE, incoming->due_boot_ms);
    persist_assignment(store, record, true);
    incoming->change->record = RECORD_IS_T2 | id;
    incoming->change->visible |= was_shown || !record->tombstone;
    /* Declines are broadcast even though they are not in the digest. */
    incoming->change->spread = true;
    if (incoming->origin == STORE_REMOTE && (was_counted || record_in_digest(record)))
        store->updates_count++;
    return is_new ? STORE_NEW : STORE_REPLACED;
}

static enum store_verdict merge_assignment(struct incoming *incoming, struct bytes encoded)
{
    enum store_verdict verdict_so_far = check_generation(incoming);
    if (verdict_so_far != STORE_NEW)
        return verdict_so_far;
    uint32_t id = record_find(incoming->store, &incoming->key);
    /* A peer has an assignment in this node's name that this node does not have, for example one
     * from before a crash. Accepting it would keep the slot occupied by a pod that does not run, so
     * the caller publishes its release instead (proto/state.md 5.5). */
    if (id == INDEX_NONE && incoming_is_own_from_others(incoming))
        return incoming->tombstone ? STORE_STALE : incoming_foreign_own(incoming);
    if (id == INDEX_NONE)
        return incoming_keep(incoming, id, encoded);
    int order = incoming_compare_to(incoming, id);
    if (order == 0)
        return STORE_DUPLICATE;
    if (order < 0)
        return incoming_respond_with(incoming, RECORD_IS_T2 | id, STORE_STALE);
    return incoming_is_own_from_others(incoming) ? incoming_foreign_own(incoming)
                                                 : incoming_keep(incoming, id, encoded);
}

/* Merges a decline. A peer that sends a stale one gets no response, because nodes republish their
 * declines for as long as they apply (proto/state.md 5.3). */
static enum store_verdict merge_decline(struct incoming *incoming, struct bytes encoded)
{
    enum store_verdict verdict_so_far = check_generation(incoming);
    if (verdict_so_far != STORE_NEW)
        return verdict_so_far;
    uint32_t id = record_find(incoming->store, &incoming->key);
    if (incoming_is_own_from_others(incoming))
        return STORE_STALE;
    if (id == INDEX_NONE)
        return incoming_keep(incoming, id, encoded);
    int order = incoming_compare_to(incoming, id);
    return order == 0  ? STORE_DUPLICATE
           : order < 0 ? STORE_STALE
                       : incoming_keep(incoming, id, encoded);
}

enum store_verdict incoming_put(struct incoming *incoming, enum wire_message_type type,
                                const struct buf *encoded, incoming_merge merge)
{
    struct store *store = incoming->store;
    struct store_change *change = incoming->change;
    store_begin(store);
    change->type = type;
    change->key_hash = record_probe_hash(&incoming->key);
    incoming->node = record_node_get(store, incoming->key.node, incoming->origin == STORE_REMOTE);
    if (incoming->node == SLAB_NONE)
        return store_count(store, change, STORE_LIMIT);
    enum store_verdict verdict = merge(incoming, bytes_of_buf(encoded));
    record_node_release(store, incoming->node);
    change->persists = store->persists;
    change->persists_count = store->persists_count;
    return store_count(store, change, verdict);
}

enum store_verdict incoming_invalid(struct store *store, enum wire_message_type type,
                                    struct store_change *change)
{
    store_begin(store);
    *change = store_change_of(type);
    return store_count(store, change, STORE_INVALID);
}

enum store_verdict store_put_assignment(struct store *store, struct instant now,
                                        const struct wire_assignment *assignment,
                                        enum store_origin origin, struct store_change *ret_change)
{
    if (wire_assignment_validate(assignment) != WIRE_OK)
        return incoming_invalid(store, WIRE_MESSAGE_ASSIGNMENT, ret_change);
    bool released = assignment->state == WIRE_ASSIGNMENT_STATE_RELEASED;
    struct incoming incoming = {.store = store,
                                .origin = origin,
                                .change = ret_change,
                                .key = {.kind = RECORD_ASSIGNMENT,
                                        .node = assignment->node,
                                        .workload_uid = assignment->slot.workload_uid,
                                        .ordinal = assignment->slot.ordinal,
                                        .pod_uid = assignment->pod_uid},
                                .generation = assignment->node_generation,
                                .seq = assignment->seq,
                                .tombstone = released,
                                .complete = assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED ||
                                            assignment->state == WIRE_ASSIGNMENT_STATE_FAILED,
                                .due_boot_ms = released ? now.boot_ms + STORE_TOMBSTONE_KEEP_MS
                                                        : BOOT_MS_NEVER};
    incoming.passive = assignment->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED &&
                       !(assignment->attempt > 0 && assignment->has_requests) &&
                       bytes_have_prefix(assignment->workload_key, "jobs.batch/");
    workload_key_hash(assignment->workload_key, incoming.workload_hashes);
    struct buf encoded;
    buf_init(&encoded, 0);
    wire_assignment_encode(assignment, &encoded);
    *ret_change = (struct store_change){.assignment = assignment};
    enum store_verdict verdict =
        incoming_put(&incoming, WIRE_MESSAGE_ASSIGNMENT, &encoded, merge_assignment);
    buf_fini(&encoded);
    return verdict;
}

enum store_verdict store_put_decline(struct store *store, struct instant now,
                                     const struct wire_decline *decline, enum store_origin origin,
                                     struct store_change *ret_change)
{
    if (wire_decline_validate(decline) != WIRE_OK)
        return incoming_invalid(store, WIRE_MESSAGE_DECLINE, ret_change);
    struct incoming incoming = {.store = store,
                                .origin = origin,
                                .change = ret_change,
                                .key = {.kind = RECORD_DECLINE,
                                        .node = decline->node,
                                        .workload_uid = decline->slot.workload_uid,
                                        .ordinal = decline->slot.ordinal},
                                .generation = decline->node_generation,
                                .seq = decline->seq,
                                .due_boot_ms = now.boot_ms + decline->hold_ms};
    struct buf encoded;
    buf_init(&encoded, 0);
    wire_decline_encode(decline, &encoded);
    *ret_change = (struct store_change){.decline = decline};
    enum store_verdict verdict =
        incoming_put(&incoming, WIRE_MESSAGE_DECLINE, &encoded, merge_decline);
    buf_fini(&encoded);
    return verdict;
}
