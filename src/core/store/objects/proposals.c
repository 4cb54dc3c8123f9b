/* Compares a proposed version with the stored versions of its key (proto/commits.md 4). */
#include "store/proposals.h"

#include <string.h>

#include "src/core/store/objects/entries.h"
#include "store/precedence.h"

/* A creation without a parent may follow a tombstone that is this much older, because its writer
 * may have dropped that tombstone. No message stays in flight for this long. */
#define TOMBSTONE_IGNORED_MS 60000

void store_restamp(struct store *store, struct instant now, struct store_proposal *proposal)
{
    proposal->record.version.hlc = hlc_next(&store->hlc, hlc_time_ms(&store->hlc, now));
}

bool store_may_follow(const struct store *store, const char *key, const struct wire_object *record,
                      uint64_t base_precedence)
{
    const struct version *newest = persist_primary(store, key);
    if (newest == NULL)
        return true;
    if (store_has_tombstone(store, key, record->uid))
        return false;
    /* The origin may be ahead of this node, so a parent that is newer than the newest version is
     * fine. The exception is an older version with a higher precedence, which is going to replace
     * that parent. */
    if (record->has_parent) {
        int order = object_stamp_compare(newest->view.version, record->parent);
        return order == 0 || (order < 0 && newest->precedence <= base_precedence);
    }
    return newest->deleted && hlc_wall_ms(newest->view.version.hlc) + TOMBSTONE_IGNORED_MS <
                                  hlc_wall_ms(record->version.hlc);
}

bool store_may_overrule(const struct store *store, const char *key, const uint8_t uid[static 16],
                        uint64_t precedence)
{
    const struct version *newest = persist_primary(store, key);
    if (newest == NULL || store_has_tombstone(store, key, uid))
        return false;
    /* With equal precedence, the original versions decide. The proposal can outrank a later version
     * only if that is a reissue of something older. */
    if (newest->precedence == precedence)
        return precedence != 0 && newest->is_reissue;
    /* A version never overrules a later write of its own node (see `precedence_overrules`). */
    const bool is_own = !newest->is_reissue && newest->view.version.node == store->config.node &&
                        memcmp(newest->view.uid, uid, 16) == 0;
    return newest->precedence < precedence && !is_own;
}

/* Searches the key's live UIDs and its newest tombstone. Returns NULL if none has `wanted`. */
static const struct version *find_version(const struct store *store, const char *key,
                                          struct wire_version wanted)
{
    uint32_t ids[UIDS_MAX + 1];
    size_t count = entry_live(store, key, ids);
    ids[count] = entry_newest_tombstone(store, key);
    for (size_t i = 0; i <= count && ids[i] != INDEX_NONE; i++)
        for (const struct version *held = entry_at(store, ids[i])->head; held != NULL;
             held = held->next)
            if (object_stamp_compare(held->view.version, wanted) == 0)
                return held;
    return NULL;
}

/* Follows the parents from the key's newest version for as long as they are stored and larger than
 * `wanted`. Returns the last version, or NULL if no version reaches `wanted`. */
static const struct version *descend(const struct store *store, const char *key,
                                     struct wire_version wanted)
{
    const struct version *last = persist_primary(store, key), *parent;
    uint32_t tombstone = entry_newest_tombstone(store, key);
    /* The key's current version may belong to an older UID, which became current when the UID of
     * `wanted` was deleted. The descendants of `wanted` then end in the newest tombstone. */
    if (tombstone != INDEX_NONE && object_stamp_compare(last->view.version, wanted) < 0)
        last = entry_at(store, tombstone)->head;
    if (last == NULL || object_stamp_compare(last->view.version, wanted) < 0)
        return NULL;
    while (object_stamp_compare(object_version_parent(last), wanted) >= 0 &&
           (parent = find_version(store, key, object_version_parent(last))) != NULL)
        last = parent;
    return last;
}

static enum store_outcome outcome_after(const struct version *last, struct wire_version version)
{
    if (last == NULL)
        return STORE_OUTCOME_OPEN;
    int order = object_stamp_compare(object_version_parent(last), version);
    if (order == 0 || object_stamp_compare(last->view.version, version) == 0 ||
        object_stamp_compare(object_version_original(last), version) == 0)
        return STORE_OUTCOME_WON;
    return order < 0 ? STORE_OUTCOME_LOST : STORE_OUTCOME_UNKNOWN;
}

enum store_outcome store_outcome_of(const struct store *store, const char *key,
                                    struct wire_version version)
{
    enum store_outcome outcome = outcome_after(descend(store, key, version), version);
    return outcome == STORE_OUTCOME_UNKNOWN && find_version(store, key, version) != NULL
               ? STORE_OUTCOME_WON
               : outcome;
}

bool store_has_bypassed(const struct store *store, const char *key,
                        const struct wire_object *record, uint64_t base_precedence)
{
    /* A descendant would have inherited at least the record's precedence. */
    const struct version *last = descend(store, key, record->version);
    return last != NULL && !last->deleted && memcmp(last->view.uid, record->uid, 16) == 0 &&
           last->precedence <= base_precedence && base_precedence < record->precedence;
}

bool store_lost_to_collection(const struct store *store, const char *key,
                              const uint8_t uid[static 16], struct wire_version version)
{
    const struct version *tombstone = entry_tombstone(store, key, uid);
    return tombstone != NULL && tombstone->by_controller &&
           outcome_after(tombstone, version) == STORE_OUTCOME_LOST;
}

bool store_may_have_lost(const struct store *store, const char *key, const uint8_t uid[static 16],
                         struct wire_version version, uint64_t precedence)
{
    /* Check the UID's tombstone first. It wins even if its clock is earlier, and the key's newest
     * version does not show it if the name was used again. The tombstone of a duplicate names the
     * version as its parent, but was written only because that UID had lost the key to a concurrent
     * creation. */
    const struct version *tombstone = entry_tombstone(store, key, uid);
    if (outcome_after(tombstone, version) == STORE_OUTCOME_LOST ||
        (tombstone != NULL && tombstone->scope == WIRE_TOMBSTONE_SCOPE_DUPLICATE))
        return true;
    const struct version *last = descend(store, key, version);
    enum store_outcome outcome = outcome_after(last, version);
    return outcome == STORE_OUTCOME_LOST ||
           (outcome == STORE_OUTCOME_UNKNOWN &&
            !precedence_is_same_term(last->precedence, precedence));
}

bool store_newest_version(const struct store *store, const char *key,
                          struct wire_version *ret_version)
{
    const struct version *newest = persist_primary(store, key);
    if (newest != NULL)
        *ret_version = (struct wire_version){.hlc = newest->view.version.hlc,
                                             .node = newest->view.version.node};
    return newest != NULL;
}

bool store_has_changed_since(const struct store *store, const char *key, uint64_t hlc)
{
    const struct version *newest = persist_primary(store, key);
    return newest != NULL && newest->view.version.hlc != hlc && (hlc != 0 || !newest->deleted);
}

void store_put_newest_version(const struct store *store, const char *key, struct buf *out)
{
    uint32_t id = entry_first(store, key);
    if (id != INDEX_NONE)
        entry_put(store, id, out);
}

bool store_put_tombstone(const struct store *store, const char *key, const uint8_t uid[static 16],
                         struct buf *out)
{
    if (!store_has_tombstone(store, key, uid))
        return false;
    entry_put(store, entry_find(store, key, uid), out);
    return true;
}
