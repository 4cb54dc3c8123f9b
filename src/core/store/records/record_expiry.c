/* Expires records locally, which never affects the digest (proto/state.md 5.4). A decline is
 * visible for `hold_ms` and then kept hidden for `STORE_TOMBSTONE_KEEP_MS`. Released assignments
 * and the last generations of forgotten nodes are kept for the same time. */
#include "src/core/store/records/records.h"

#include "base/assert.h"
#include "base/memory.h"

boot_ms_t store_deadline(const struct store *store)
{
    uint32_t id = index_get(&store->timers_by_due, index_first());
    if (id == INDEX_NONE)
        return BOOT_MS_NEVER;
    const struct timer *timer = slab_at(&store->timers, id);
    return timer->due_boot_ms;
}

/* Keeps the expired decline's version, so that a late copy is recognized as a duplicate. */
static void expire_decline(struct store *store, uint32_t id, boot_ms_t now_boot_ms)
{
    struct record *record = record_at(store, id);
    record_detach(store, id);
    record_free_blob(store, record);
    record->tombstone = true;
    record_attach(store, id);
    record_timer_set(store, &record->timer, id, SLAB_NONE, now_boot_ms + STORE_TOMBSTONE_KEEP_MS);
}

static void expire(struct store *store, const struct timer *due, boot_ms_t now_boot_ms)
{
    struct timer timer = *due;
    if (timer.record == SLAB_NONE) {
        struct node_extra *more = record_node_at(store, timer.node)->more;
        more->rejected_generation = 0;
        record_timer_clear(store, &more->timer);
        record_node_release(store, timer.node);
        return;
    }
    struct record *record = record_at(store, timer.record);
    ASSERT(!record_in_digest(record)); /* This node's clock never affects the digest. */
    if (record->kind == RECORD_DECLINE && !record->tombstone) {
        expire_decline(store, timer.record, now_boot_ms);
        return;
    }
    uint32_t node = record->node;
    record_detach(store, timer.record);
    record_drop(store, timer.record);
    record_node_release(store, node);
}

void store_tick(struct store *store, struct instant now)
{
    store_begin(store);
    while (store_deadline(store) <= now.boot_ms) {
        uint32_t id = index_get(&store->timers_by_due, index_first());
        if (id == INDEX_NONE)
            return; /* No timer is left. This happens if `now.boot_ms` is `BOOT_MS_NEVER`. */
        expire(store, slab_at(&store->timers, id), now.boot_ms);
    }
}

void store_set_node_stale(struct store *store, uint64_t node, uint64_t generation)
{
    store_begin(store);
    uint32_t number =
        generation > 0 ? record_node_get(store, node, false) : record_node_find(store, node);
    if (number == INDEX_NONE)
        return;
    node_extra(record_node_at(store, number))->stale_generation = generation;
    record_node_release(store, number);
}

uint64_t store_drop_node(struct store *store, uint64_t node)
{
    ASSERT(node != store->config.node);
    store_begin(store);
    uint32_t number = record_node_find(store, node);
    if (number == INDEX_NONE)
        return 0;
    struct node *known = record_node_at(store, number);
    struct node_extra *more = node_extra(known);
    uint64_t newest = more->rejected_generation;
    if (known->status != NULL && known->status->generation > newest)
        newest = known->status->generation;
    uint32_t *ids = NULL;
    size_t count = record_node_records(store, node, &ids);
    for (size_t i = 0; i < count; i++) {
        if (record_at(store, ids[i])->generation > newest)
            newest = record_at(store, ids[i])->generation;
        record_detach(store, ids[i]);
        record_drop(store, ids[i]);
    }
    mem_free(ids);
    record_node_set_status(store, number, NULL, (struct bytes){NULL, 0});
    more->complete = SLAB_NONE;
    more->stale_generation = 0;
    record_node_release(store, number);
    return newest;
}

void store_forget_node(struct store *store, struct instant now, uint64_t node)
{
    uint64_t newest = store_drop_node(store, node);
    if (newest == 0)
        return;
    uint32_t number = record_node_get(store, node, false);
    struct node_extra *more = node_extra(record_node_at(store, number));
    more->rejected_generation = newest;
    record_timer_set(store, &more->timer, SLAB_NONE, number, now.boot_ms + STORE_TOMBSTONE_KEEP_MS);
}
