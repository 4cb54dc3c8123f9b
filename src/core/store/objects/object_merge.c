/* Merges object versions (proto/state.md 3). Each UID of a key is a last-writer-wins register: a
 * deletion wins, and otherwise the larger (hlc, node). Readers see the newest live version. A
 * tombstone with the scope `name` also removes the older versions of other UIDs. The result does
 * not depend on the order, repetition or grouping of merges. If a version loses to one whose
 * content ranks lower, this node writes it again. */
#include "src/core/store/objects/entries.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/core/store/objects/expired_tombstones.h"
#include "store/lineage.h"

/* How much a record can grow if it gets a parent, an original, a creator and another version. */
#define REISSUE_GROWTH_BYTES_MAX 96

struct merge {
    struct store *store;
    struct version *version;
    struct store_change *change;
    enum store_origin origin;
    bool kept;
};

static bool is_well_formed(const struct wire_object *object)
{
    if (wire_object_validate(object) != WIRE_OK || object->key.size_bytes == 0)
        return false;
    if (hlc_wall_ms(object->version.hlc) > HLC_WALL_MAX_MS ||
        object->created_wall_ms > hlc_wall_ms(object->version.hlc))
        return false;
    if (object->deleted && (object->body.size_bytes != 0 || object->schema != 0))
        return false;
    if (object->other_serials.size_bytes % SERIAL_BYTES != 0)
        return false;
    /* `original` names the ancestor whose content a reissue repeats, and determines its rank. If it
     * could be later than the parent, a version could outrank its own children, and each edit would
     * be undone by another reissue. */
    if (object->has_original && (object->deleted || !object->has_parent ||
                                 object_stamp_compare(object->original, object->parent) > 0))
        return false;
    return !object->has_parent || object_stamp_compare(object->parent, object->version) < 0;
}

/* Returns true if the writer of `newer` had not seen the content of `version`, so that the two are
 * concurrent. */
static bool unseen_by(const struct version *newer, const struct version *version)
{
    return object_stamp_compare(object_version_parent(newer), object_version_original(version)) < 0;
}

/* Returns true if the lost write is worth reporting. It is not if the winner has the same body, or
 * if a controller wrote it, because a controller repeats any write that it still needs. */
static bool is_loss(const struct version *winner, const struct version *loser)
{
    return !loser->by_controller &&
           (winner->deleted || !bytes_equal(winner->view.body, loser->view.body));
}

static enum store_verdict lost(struct merge *merge, const struct version *winner,
                               const struct version *loser)
{
    if (is_loss(winner, loser))
        merge->change->loser = &loser->view;
    return STORE_CONFLICT_LOST;
}

static void report(struct merge *merge, const struct version *winner, const struct version *loser)
{
    if (merge->change->loser == NULL && unseen_by(winner, loser))
        lost(merge, winner, loser);
}

static enum store_verdict refer_to(struct merge *merge, uint32_t id, enum store_verdict verdict)
{
    merge->change->record = RECORD_IS_ENTRY | id;
    merge->change->response = true;
    return verdict;
}

static enum store_verdict take(struct merge *merge, uint32_t id, enum store_verdict verdict)
{
    merge->kept = true;
    merge->change->record = RECORD_IS_ENTRY | id;
    return verdict;
}

/* Drops the versions of other UIDs that `tombstone` supersedes. */
static void prune(struct merge *merge, const struct version *tombstone)
{
    struct store *store = merge->store;
    uint32_t ids[UIDS_MAX];
    if (tombstone->scope != WIRE_TOMBSTONE_SCOPE_NAME)
        return;
    size_t count = entry_live(store, tombstone->view.key, ids);
    for (size_t i = 0; i < count; i++) {
        struct version *gone = entry_at(store, ids[i])->head;
        bool head_gone = object_version_compare(gone, tombstone) <= 0;
        while (gone != NULL && object_version_compare(gone, tombstone) > 0)
            gone = gone->next;
        if (!head_gone) {
            entry_truncate(store, ids[i], gone);
            continue;
        }
        report(merge, tombstone, gone);
        entry_detach(store, ids[i]);
        entry_drop(store, ids[i]);
    }
}

/* Merges into a deleted UID, which only a newer deletion can change. */
static enum store_verdict merge_into_tombstone(struct merge *merge, uint32_t id)
{
    struct store *store = merge->store;
    struct version *tombstone = entry_at(store, id)->head;
    if (!merge->version->deleted) {
        report(merge, tombstone, merge->version);
        return refer_to(merge, id, STORE_DEAD);
    }
    int order = object_version_compare(merge->version, tombstone);
    if (order == 0)
        return STORE_DUPLICATE;
    if (order < 0)
        return refer_to(merge, id, STORE_STALE);
    entry_detach(store, id);
    entry_link(store, id, merge->version);
    entry_truncate(store, id, tombstone);
    entry_attach(store, id);
    prune(merge, merge->version);
    return take(merge, id, STORE_REPLACED);
}

static enum store_verdict merge_tombstone(struct merge *merge, uint32_t id)
{
    struct store *store = merge->store;
    enum store_verdict verdict = STORE_REPLACED;
    /* A peer may send a tombstone that this node has already dropped. Controllers derive UIDs from
     * names, so the same UID may belong to a later object by now, which the tombstone would delete.
     * Ignore it: the deleted serials still keep out the object that it was meant for. */
    if (merge->origin == STORE_REMOTE && tombstone_was_dropped(store, merge->version))
        return STORE_STALE;
    if (id == INDEX_NONE) {
        id = entry_add(store, merge->version);
        verdict = STORE_NEW;
    } else {
        struct version *head = entry_at(store, id)->head;
        report(merge, merge->version, head);
        entry_detach(store, id);
        entry_truncate(store, id, head);
        entry_link(store, id, merge->version);
        entry_attach(store, id);
    }
    prune(merge, merge->version);
    return take(merge, id, verdict);
}

void store_limit_history(struct store *store,
                         bool (*needs_body)(const struct store_object *version))
{
    store->needs_body = needs_body;
}

/* Returns true if the version after `newer` in the history may be a lost write, whose body a user
 * might want to recover. It is not if a stored version names it as its parent. If the versions in
 * between are missing, this node cannot tell. Keeping all such bodies everywhere would take too
 * much memory, so only the version's writer keeps it. */
static bool may_be_missed(const struct store *store, const struct version *head,
                          const struct version *newer)
{
    const struct version *version = newer->next;
    for (const struct version *child = head; child != version; child = child->next)
        if (object_stamp_compare(object_version_parent(child), version->view.version) == 0)
            return false;
    return (unseen_by(newer, version) || version->view.version.node == store->config.node) &&
           !bytes_equal(newer->view.body, version->view.body);
}

/* Trims the history to the newest versions, at most `history_max` of them and `HISTORY_BYTES_MAX`
 * in total. The status of an object has no history (proto/state.md 3.8). The history also ends at a
 * version that needs a newer schema than the head does. That version would keep an older agent from
 * reading the disk, even after the user has stopped using the new feature (3.13). */
static void trim(struct store *store, uint32_t id)
{
    struct version *head = entry_at(store, id)->head, *newer = head;
    const char *key = head->view.key;
    size_t left = string_has_prefix(key, "status/") ? 0 : store->config.history_max, bytes = 0;
    for (; left > 0 && newer->next != NULL && newer->next->schema <= head->schema; left--) {
        if (store->needs_body != NULL && newer->next->view.body.size_bytes > 0 &&
            !store->needs_body(&newer->next->view) && !may_be_missed(store, head, newer))
            entry_drop_body(store, &newer->next);
        bytes += newer->next->encoded_bytes;
        if (bytes > HISTORY_BYTES_MAX)
            break;
        newer = newer->next;
    }
    entry_truncate(store, id, newer->next);
}

/* Adds a UID to a key. After more than `UIDS_MAX` concurrent creations, the oldest is dropped. */
static enum store_verdict merge_new_uid(struct merge *merge)
{
    struct store *store = merge->store;
    struct version *version = merge->version;
    struct version *current = entry_current(store, version->view.key);
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, version->view.key, ids);
    if ((merge->origin != STORE_DISK &&
         store->entries_by_uid.count >= store_with_reserve(store->config.objects_max)) ||
        !store_bytes_fit(store, version->encoded_bytes))
        return STORE_LIMIT;
    if (count == UIDS_MAX) {
        uint32_t oldest = ids[count - 1];
        if (object_version_compare(version, entry_at(store, oldest)->head) < 0)
            return STORE_LIMIT;
        entry_detach(store, oldest);
        entry_drop(store, oldest);
    }
    uint32_t id = entry_add(store, version);
    if (current == NULL)
        return take(merge, id, STORE_NEW);
    if (object_version_compare(version, current) < 0)
        return take(merge, id, lost(merge, current, version));
    report(merge, version, current);
    return take(merge, id, STORE_REPLACED);
}

static enum store_verdict merge_head(struct merge *merge, uint32_t id)
{
    struct store *store = merge->store;
    struct version *version = merge->version;
    struct version *head = entry_at(store, id)->head;
    struct version *current = entry_current(store, version->view.key);
    if (!store_bytes_fit(store, version->encoded_bytes))
        return STORE_LIMIT;
    entry_detach(store, id);
    entry_link(store, id, version);
    entry_attach(store, id);
    trim(store, id);
    if (object_version_compare(version, current) < 0)
        return take(merge, id, lost(merge, current, version));
    report(merge, version, head);
    report(merge, version, current);
    return take(merge, id, STORE_REPLACED);
}

static enum store_verdict merge_history(struct merge *merge, uint32_t id,
                                        const struct version *newer)
{
    struct store *store = merge->store;
    struct version *version = merge->version;
    enum store_verdict verdict = STORE_STALE;
    if (unseen_by(newer, version) && precedence_compare(newer, version) > 0)
        verdict = lost(merge, newer, version);
    if (store_bytes_fit(store, version->encoded_bytes)) {
        entry_link(store, id, version);
        trim(store, id);
        merge->kept = true; /* The merge owns the version now, even if `trim` has retired it. */
    }
    return refer_to(merge, id, verdict);
}

static enum store_verdict merge_live(struct merge *merge, uint32_t id)
{
    struct store *store = merge->store;
    struct version *version = merge->version;
    uint32_t deletion = entry_superseding(store, version->view.key, &version->view.version);
    if (deletion != INDEX_NONE) {
        report(merge, entry_at(store, deletion)->head, version);
        return refer_to(merge, deletion, STORE_DEAD);
    }
    uint32_t range = merge->origin == STORE_REMOTE ? serials_find(store, version) : INDEX_NONE;
    if (range != INDEX_NONE) {
        merge->change->record = RECORD_IS_SERIALS | range;
        merge->change->response = true;
        return STORE_DEAD;
    }
    if (id == INDEX_NONE)
        return merge_new_uid(merge);
    const struct version *newer = NULL;
    for (const struct version *held = entry_at(store, id)->head; held != NULL; held = held->next) {
        int order = object_version_compare(version, held);
        if (order == 0)
            return STORE_DUPLICATE;
        if (order > 0)
            break;
        newer = held;
    }
    return newer == NULL ? merge_head(merge, id) : merge_history(merge, id, newer);
}

static enum store_verdict merge_version(struct merge *merge)
{
    const struct store_object *view = &merge->version->view;
    uint32_t id = entry_find(merge->store, view->key, view->uid);
    if (id != INDEX_NONE && entry_at(merge->store, id)->head->deleted)
        return merge_into_tombstone(merge, id);
    return merge->version->deleted ? merge_tombstone(merge, id) : merge_live(merge, id);
}

/* The merge has kept the version with the later clock, but the other one may rank higher, for
 * example because the majority wrote it. In that case, writes the loser's content again as a new
 * version, which then wins on every node (precedence.c). `before` was the current version. Returns
 * true if the change now refers to that write. */
static bool reissue_loser(struct merge *merge, const struct version *before)
{
    struct store *store = merge->store;
    const struct version *winner = entry_current(store, merge->version->view.key);
    const struct version *loser = winner == merge->version ? before : merge->version;
    if (winner == NULL || loser == NULL || !precedence_overrules(loser, winner) ||
        !store_bytes_fit(store, loser->encoded_bytes + REISSUE_GROWTH_BYTES_MAX))
        return false;
    uint32_t id = entry_find(store, loser->view.key, loser->view.uid);
    if (id == INDEX_NONE || entry_at(store, id)->head->deleted)
        return false;
    entry_detach(store, id);
    entry_link(store, id, precedence_reissue(store, loser));
    entry_attach(store, id);
    trim(store, id);
    merge->change->loser = NULL;
    report(merge, loser, winner);
    merge->change->record = RECORD_IS_ENTRY | id;
    merge->change->response = merge->change->spread = true;
    return true;
}

/* Advances the version clock, or returns false if `hlc` is too far ahead. Versions from disk are
 * always accepted. */
static bool observe(struct store *store, struct instant now, uint64_t hlc, enum store_origin origin,
                    struct store_change *change)
{
    uint64_t ahead_ms = 0;
    /* A version from a clock that was days ahead may still be an acknowledged write, and rejecting
     * it would keep the replicas different until that time arrives. It is accepted if its time is
     * plausible at all. A wall time of 0 disables the check in hlc_observe(). */
    bool is_far = hlc_wall_ms(hlc) > now.wall_ms + HLC_AHEAD_MAX_MS;
    bool follows = is_far && hlc_is_plausible(hlc_wall_ms(hlc));
    if (origin == STORE_DISK)
        hlc_resume(&store->hlc, hlc, store->config.generation);
    else if (!hlc_observe(&store->hlc, hlc, follows ? 0 : now.wall_ms, &ahead_ms))
        return false;
    hlc_anchor(&store->hlc, now.boot_ms);
    change->ahead_ms = ahead_ms > HLC_AHEAD_REPORT_MS ? ahead_ms : 0;
    return true;
}

/* Asserts what readers rely on. `before` and `after` are the key's current versions, or NULL. */
static void assert_merged(const struct merge *merge, enum store_verdict verdict,
                          const struct version *before, const struct version *after)
{
    const struct version *version = merge->version;
    /* Merging is idempotent, and a version of a deleted object has no effect. */
    ASSERT((verdict != STORE_DUPLICATE && verdict != STORE_DEAD) || after == before);
    /* Only a tombstone removes an object, or takes its key back to an older version. */
    ASSERT(version->deleted || before == NULL ||
           (after != NULL && object_version_compare(after, before) >= 0));
    /* A tombstone wins against every live version of its UID. */
    ASSERT(!version->deleted || !merge->kept || after == NULL ||
           !ARRAY_EQUAL(after->view.uid, version->view.uid));
}

enum store_verdict store_put_object(struct store *store, struct instant now,
                                    const struct wire_object *object, enum store_origin origin,
                                    struct store_change *ret_change)
{
    /* Copy first, because `object` may point into the store. */
    const bool is_valid = is_well_formed(object) && object->schema <= store->config.schema;
    struct version *version = is_valid ? object_version_new(store, object) : NULL;
    store_begin(store);
    *ret_change = store_change_of(WIRE_MESSAGE_OBJECT);
    if (version == NULL)
        return store_count(store, ret_change, STORE_INVALID);
    if (!observe(store, now, version->view.version.hlc, origin, ret_change)) {
        object_version_retire(store, version);
        return store_count(store, ret_change, STORE_AHEAD);
    }
    const char *key = version->view.key;
    struct merge merge = {
        .store = store, .version = version, .change = ret_change, .origin = origin};
    struct version *before = entry_current(store, key);
    struct version *primary = persist_primary(store, key);
    enum store_verdict verdict = merge_version(&merge);
    bool is_candidate = verdict != STORE_DEAD && verdict != STORE_DUPLICATE && origin != STORE_DISK;
    bool reissued = is_candidate && reissue_loser(&merge, before);
    store->stats.conflicts_lost += ret_change->loser != NULL && origin != STORE_DISK;
    if (!merge.kept)
        object_version_retire(store, version);
    if (version->precedence > store->precedence_max)
        store->precedence_max = version->precedence;
    /* Persist first, because dropping a tombstone of this key must find the disk up to date. */
    persist_end(store, key, primary, version);
    tombstones_settle(store);
    if (merge.kept && version->deleted && version->retired)
        /* The new tombstone was dropped at once, as the oldest one above the limit. */
        ret_change->record = 0;
    else if (merge.kept && !ret_change->response)
        ret_change->spread = !entry_at(store, (uint32_t)ret_change->record)->settled;
    if (origin == STORE_REMOTE)
        serials_observe(store, version);
    struct version *after = entry_current(store, key);
    assert_merged(&merge, verdict, before, after);
    ret_change->key = key;
    ret_change->key_hash = object_key_hash(key, (reissued ? after : version)->view.uid);
    ret_change->before = before != NULL ? &before->view : NULL;
    ret_change->object = after != NULL ? &after->view : NULL;
    ret_change->visible = before != after;
    ret_change->persists = store->persists;
    ret_change->persists_count = store->persists_count;
    if (origin == STORE_REMOTE && ret_change->spread)
        store->updates_count++;
    return store_count(store, ret_change, reissued ? STORE_CONFLICT_LOST : verdict);
}

bool store_has_lost(const struct store *store, const struct store_object *object)
{
    uint32_t id = entry_find(store, object->key, object->uid);
    const struct version *newer = NULL;
    const struct version *version = id != INDEX_NONE ? entry_at(store, id)->head : NULL;
    while (version != NULL && &version->view != object) {
        newer = version;
        version = version->next;
    }
    if (version != NULL && newer == NULL)
        newer = entry_current(store, object->key);
    return version != NULL && newer != NULL && newer != version && unseen_by(newer, version) &&
           precedence_compare(newer, version) > 0 && is_loss(newer, version);
}
