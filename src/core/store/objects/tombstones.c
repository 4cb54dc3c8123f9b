/* Decides which tombstones are in the digest and which are dropped (proto/state.md 4).
 *
 * A tombstone is young at first, and is compared and exchanged like any other record. It then
 * becomes old, which the code calls `settled`: it leaves the digest, but still rejects the versions
 * that it has deleted. Finally it is dropped, and only its serial remains (expired_tombstones.c).
 * Nodes may drop a tombstone at different moments. If it were still in the digest, they would keep
 * sending it back to each other.
 *
 * The decisions depend only on the stored versions, not on this node's clock, so nodes with the
 * same records have the same digest. */
#include "src/core/store/objects/entries.h"

#include "base/assert.h"
#include "src/core/store/objects/expired_tombstones.h"

/* How long a burst of deletions may exceed `tombstones_max`. The garbage collector needs an owner's
 * tombstone until it has deleted the last dependent, and there can be 100,000 of them. */
#define TOMBSTONE_BURST_MS ((uint64_t)3600 * 1000)

static uint64_t item_of(const struct entry *entry)
{
    return store_digest_item(entry->key_hash, entry_high(entry->head),
                             entry->head->view.version.node);
}

void entry_count(struct store *store, const struct entry *entry)
{
    ASSERT(!entry->settled || entry->head->deleted); /* Every live object is in the digest. */
    if (entry->settled) {
        store->settled_count++;
        store->settled_hash += item_of(entry);
    } else {
        store_digest_add(store, entry->key_hash, entry_high(entry->head),
                         entry->head->view.version.node);
    }
}

void entry_uncount(struct store *store, const struct entry *entry)
{
    ASSERT(!entry->settled || store->settled_count > 0);
    if (entry->settled) {
        store->settled_count--;
        store->settled_hash -= item_of(entry);
    } else {
        store_digest_subtract(store, entry->key_hash, entry_high(entry->head),
                              entry->head->view.version.node);
    }
}

bool tombstone_is_among_settled(const struct store *store, const struct entry_probe *probe)
{
    uint32_t next = index_get(&store->tombstones, index_lower(&store->tombstones, probe));
    return next != INDEX_NONE && entry_at(store, next)->settled;
}

/* Returns true if the store's newest version is more than `age_ms` newer than `tombstone`. */
static bool tombstone_is_older(const struct store *store, const struct version *tombstone,
                               uint64_t age_ms)
{
    const struct entry *newest = entry_at(store, index_last(&store->entries_by_version));
    return hlc_wall_ms(tombstone->view.version.hlc) + age_ms <
           hlc_wall_ms(newest->head->view.version.hlc);
}

/* Returns true if the node need not keep a tombstone that has `newer_count` newer ones. */
static bool tombstone_is_surplus(const struct store *store, const struct version *tombstone,
                                 size_t newer_count)
{
    return newer_count >= store->config.tombstones_max &&
           tombstone_is_older(store, tombstone, TOMBSTONE_BURST_MS);
}

static const struct version *oldest_tombstone(const struct store *store)
{
    return entry_at(store, index_get(&store->tombstones, index_first()))->head;
}

bool tombstone_was_dropped(const struct store *store, const struct version *tombstone)
{
    if (store->settled_count < store->config.tombstones_max &&
        !tombstone_is_surplus(store, tombstone, store->tombstones.count))
        return false;
    return object_version_compare(tombstone, oldest_tombstone(store)) < 0 &&
           serials_find(store, tombstone) != INDEX_NONE;
}

static void set_settled(struct store *store, uint32_t id, bool settled)
{
    struct entry *entry = entry_at(store, id);
    ASSERT(entry->settled != settled); /* tombstones_settle() would never end. */
    entry_uncount(store, entry);
    entry->settled = settled;
    entry_count(store, entry);
}

/* Returns true if tombstone `id` counts as old. `newer_count` is the number of newer tombstones. */
static bool is_old(const struct store *store, uint32_t id, size_t newer_count)
{
    const struct version *tombstone = entry_at(store, id)->head;
    return newer_count >= store->config.deletions_max ||
           tombstone_is_older(store, tombstone, TOMBSTONE_YOUNG_MS) ||
           tombstone_is_surplus(store, tombstone, newer_count);
}

/* Moves the boundary between old and young tombstones by one entry, or returns false if it is
 * already correct. Age is measured from the store's newest version. A deletion can remove that
 * version, so the boundary can also move backward. */
static bool move_boundary(struct store *store)
{
    const struct entry_probe probe = {.first_young = true};
    struct index_at at = index_lower(&store->tombstones, &probe);
    uint32_t young = index_get(&store->tombstones, at), old = index_before(&store->tombstones, at);
    size_t young_count = store->tombstones.count - store->settled_count;
    if (young != INDEX_NONE && is_old(store, young, young_count - 1))
        set_settled(store, young, true);
    else if (old != INDEX_NONE && !is_old(store, old, young_count))
        set_settled(store, old, false);
    else
        return false;
    return true;
}

static void drop_oldest(struct store *store)
{
    uint32_t id = index_get(&store->tombstones, index_first());
    ASSERT(entry_at(store, id)->settled); /* Dropping a tombstone never changes the digest. */
    struct version *gone = entry_at(store, id)->head;
    struct version *primary = persist_primary(store, gone->view.key);
    serials_remember(store, gone);
    entry_detach(store, id);
    entry_drop(store, id);
    persist_end(store, gone->view.key, primary, NULL);
}

void tombstones_settle(struct store *store)
{
    while (move_boundary(store))
        continue;
    while (store->settled_count > store->config.tombstones_max ||
           (store->settled_count > 0 &&
            tombstone_is_surplus(store, oldest_tombstone(store), store->tombstones.count - 1)))
        drop_oldest(store);
}

void tombstones_validate(const struct store *store)
{
    size_t newer_count = store->tombstones.count;
    uint64_t hash = 0;
    INDEX_FOREACH (id, &store->tombstones) {
        const struct entry *entry = entry_at(store, id);
        newer_count--;
        ASSERT(entry->settled == is_old(store, id, newer_count));
        ASSERT(!tombstone_is_surplus(store, entry->head, newer_count));
        hash += entry->settled ? item_of(entry) : 0;
    }
    ASSERT(hash == store->settled_hash);
}
