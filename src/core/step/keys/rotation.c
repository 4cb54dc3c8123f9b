/* The phases of a key rotation, and the checks for members that block a phase (proto/keys.md). */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "shoal/authority_keys.h"
#include "shoal/data_key.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"

/* The members that block the next phase of a key rotation. `names` lists up to three. */
struct obstacle {
    size_t count;
    char names[256];
};

static void obstruct(struct obstacle *obstacle, const struct wire_member *record)
{
    buf_auto_t text = BUF_INIT;
    if (obstacle->count < 3) {
        buf_printf(&text, "%s%s%.*s", obstacle->names, obstacle->count > 0 ? ", " : "",
                   record->name.size_bytes < 64 ? (int)record->name.size_bytes : 64,
                   (const char *)record->name.data);
        if (text.size_bytes < sizeof(obstacle->names))
            memcpy(obstacle->names, buf_text(&text), text.size_bytes + 1);
    }
    obstacle->count++;
}

static bool holds(const struct wire_member *record, uint64_t fingerprint)
{
    for (size_t i = 0; i < record->keys_count; i++)
        if (record->keys[i] == fingerprint)
            return true;
    return false;
}

/* Returns true if the member would have no key in common with this node. */
static bool would_be_locked_out(const struct ring *ring, const struct wire_member *record,
                                uint64_t removed)
{
    for (size_t i = 0; i < record->keys_count; i++) {
        const struct wire_ring_key *key = ring_find(ring, record->keys[i]);
        if (record->keys[i] != removed && key != NULL && key->phase != WIRE_KEY_PHASE_REMOVED)
            return false;
    }
    return true;
}

static int may_use(struct core *core, const struct wire_ring_key *key, struct error *error)
{
    struct obstacle obstacle = {.count = 0};
    MEMBERS_FOREACH (view, core->members)
        if (member_status_is_live(view.status) && !holds(view.record, key->fingerprint))
            obstruct(&obstacle, view.record);
    if (obstacle.count == 0)
        return 0;
    return error_set(error, ERROR_UNAVAILABLE,
                     "%zu live members have not confirmed key %u yet: %s%s", obstacle.count,
                     key->id, obstacle.names, obstacle.count > 3 ? ", ..." : "");
}

static int may_remove(struct core *core, const struct wire_ring_key *key, bool force,
                      struct error *error)
{
    struct obstacle sealing = {.count = 0}, away = {.count = 0};
    MEMBERS_FOREACH (view, core->members) {
        bool is_live = member_status_is_live(view.status);
        if (is_live && view.record->keys_count > 0 && view.record->keys[0] == key->fingerprint)
            obstruct(&sealing, view.record);
        else if (!is_live && member_is_counted(core, view.node, view.status) &&
                 would_be_locked_out(&core->keys.ring, view.record, key->fingerprint))
            obstruct(&away, view.record);
    }
    if (sealing.count > 0)
        return error_set(error, ERROR_UNAVAILABLE, "%zu live members still seal with key %u: %s%s",
                         sealing.count, key->id, sealing.names, sealing.count > 3 ? ", ..." : "");
    if (away.count > 0 && !force)
        return error_set(
            error, ERROR_CONFLICT,
            "%zu unreachable members know no other key and would be locked out: %s%s; wait for "
            "them, remove them, or run `shoal key revoke %u`, after which they need a new token",
            away.count, away.names, away.count > 3 ? ", ..." : "", key->id);
    return 0;
}

static int check_install(struct core *core, const struct wire_ring_key *key, struct error *error)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    size_t count = ring_live(&core->keys.ring, live);
    for (size_t i = 0; i < count; i++)
        if (live[i]->phase == WIRE_KEY_PHASE_INSTALLED)
            return error_set(error, ERROR_CONFLICT,
                             "key %u is already being installed; finish that rotation first",
                             live[i]->id);
    if (count == RING_LIVE_MAX)
        return error_set(
            error, ERROR_LIMIT,
            "the key ring already holds %d keys; remove one first with `shoal key revoke ID`",
            RING_LIVE_MAX);
    if (ring_find_live(&core->keys.ring, key->id) != NULL)
        return error_set(error, ERROR_EXISTS, "key ID %u is already in use", key->id);
    return 0;
}

/* ---- Keys with a purpose other than sealing packets */

/* Finds the live members whose other keys differ from those in `ring`. */
static struct obstacle find_unsettled(const struct core *core, const struct ring *ring)
{
    const uint64_t digest = ring_others_digest(ring);
    struct obstacle obstacle = {.count = 0};
    MEMBERS_FOREACH (view, core->members)
        if (member_status_is_live(view.status) && !core_is_banned(core, view.node) &&
            view.record->other_keys != digest)
            obstruct(&obstacle, view.record);
    return obstacle;
}

bool core_other_keys_are_settled(const struct core *core)
{
    return find_unsettled(core, &core->keys.ring).count == 0;
}

void core_authority_keys(const struct core *core, struct authority_keys *ret_keys)
{
    const struct wire_ring_key *keys[CORE_KEYS_MAX];
    ret_keys->count =
        ring_of_purpose(&core->keys.durable, WIRE_KEY_PURPOSE_AUTHORITY, keys, CORE_KEYS_MAX);
    ret_keys->issuer_index = 0;
    for (size_t i = 0; i < ret_keys->count; i++) {
        ret_keys->keys[i] = *keys[i];
        if (keys[i]->phase == WIRE_KEY_PHASE_USED)
            ret_keys->issuer_index = i;
    }
}

struct authority_step core_authority_step(const struct core *core)
{
    const struct wire_ring_key *live[RING_LIVE_MAX], *keys[CORE_KEYS_MAX], *newest = NULL;
    const size_t count =
        ring_of_purpose(&core->keys.ring, WIRE_KEY_PURPOSE_AUTHORITY, keys, CORE_KEYS_MAX);
    for (size_t i = 0; i < count; i++)
        if (newest == NULL || keys[i]->changed > newest->changed)
            newest = keys[i];
    if (newest == NULL || ring_live(&core->keys.ring, live) == 0 ||
        newest->changed < live[0]->changed)
        return (struct authority_step){.action = AUTHORITY_INSTALL};
    return (struct authority_step){
        newest->phase == WIRE_KEY_PHASE_USED ? AUTHORITY_DONE : AUTHORITY_USE, newest->fingerprint};
}

/* The steps of a rotation with an overlap. `ret_key` is the key that is installed, used or kept. */
static int step_of_authority(struct core *core, const struct core_request *request,
                             struct wire_ring_key *ret_key, struct error *error)
{
    const struct wire_ring_key *keys[CORE_KEYS_MAX];
    const size_t count =
        ring_of_purpose(&core->keys.ring, WIRE_KEY_PURPOSE_AUTHORITY, keys, CORE_KEYS_MAX);
    const struct authority_step next = core_authority_step(core);
    if (request->verb == CORE_KEY_INSTALL) {
        *ret_key = *request->ring_key;
        return count < CORE_KEYS_MAX
                   ? 0
                   : error_set(error, ERROR_LIMIT,
                               "the cluster already has %d CAs; run `shoal key retire` first",
                               CORE_KEYS_MAX);
    }
    /* Old CAs may normally be retired only after the last rotation has finished. If the ring is
     * full, that rotation could not add its CA and will never finish, so allow it then too. */
    const bool is_due =
        request->verb == CORE_KEY_USE
            ? next.fingerprint == request->ring_key->fingerprint && next.fingerprint != 0
            : next.action == AUTHORITY_DONE || count == CORE_KEYS_MAX;
    if (!is_due)
        return error_set(error, ERROR_CONFLICT,
                         "the last rotation was interrupted; run `shoal key rotate` again");
    const struct obstacle obstacle = find_unsettled(core, &core->keys.ring);
    if (obstacle.count > 0)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%zu live members have not confirmed the new CA yet: %s%s", obstacle.count,
                         obstacle.names, obstacle.count > 3 ? ", ..." : "");
    *ret_key = *keys[0];
    for (size_t i = 0; i < count && request->verb == CORE_KEY_USE; i++)
        if (keys[i]->fingerprint == next.fingerprint)
            *ret_key = *keys[i];
    ret_key->phase = WIRE_KEY_PHASE_USED;
    return 0;
}

static int step_of_other(struct core *core, const struct core_request *request,
                         struct wire_ring_key *ret_key, struct error *error)
{
    const struct wire_ring_key *used[CORE_KEYS_MAX];
    size_t count =
        ring_of_purpose(&core->keys.ring, request->ring_key->purpose, used, CORE_KEYS_MAX);
    *ret_key = *request->ring_key;
    if (ret_key->purpose == WIRE_KEY_PURPOSE_AUTHORITY) {
        const bool installs = request->verb == CORE_KEY_INSTALL;
        if (!installs || (!request->force && ret_key->phase == WIRE_KEY_PHASE_INSTALLED))
            return step_of_authority(core, request, ret_key, error);
        count = request->force ? 0 : count; /* A forced install replaces the old keys. */
    }
    if (request->verb == CORE_KEY_INSTALL) {
        ret_key->phase = WIRE_KEY_PHASE_USED;
        if (count > 0 && !request->force)
            return error_set(error, ERROR_EXISTS,
                             "the key ring already has a key with the same purpose");
        return count < CORE_KEYS_MAX
                   ? 0
                   : error_set(error, ERROR_LIMIT,
                               "the key ring already holds %d keys with the same purpose",
                               CORE_KEYS_MAX);
    }
    for (size_t i = 1; i < count; i++)
        if (used[i]->fingerprint == ret_key->fingerprint) {
            *ret_key = *used[i];
            ret_key->phase = WIRE_KEY_PHASE_REMOVED;
            memset(ret_key->secret, 0, sizeof(ret_key->secret));
            return 0;
        }
    if (count > 0 && used[0]->fingerprint == ret_key->fingerprint)
        return error_set(error, ERROR_CONFLICT,
                         "cannot remove the active key; install another key first");
    return error_set(error, ERROR_NOT_FOUND, "cannot remove the key: it is not in the key ring");
}

static int step_of(struct core *core, const struct core_request *request,
                   struct wire_ring_key *ret_key, struct error *error)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    struct ring *ring = &core->keys.ring;
    if (request->ring_key != NULL && request->ring_key->purpose != WIRE_KEY_PURPOSE_CLUSTER)
        return step_of_other(core, request, ret_key, error);
    if (request->verb == CORE_KEY_INSTALL) {
        *ret_key = *request->ring_key;
        ret_key->phase = WIRE_KEY_PHASE_INSTALLED;
        return check_install(core, ret_key, error);
    }
    const struct wire_ring_key *key = ring_find_live(ring, request->key_id);
    if (key == NULL)
        return error_set(error, ERROR_NOT_FOUND, "key %u not found; see `shoal key list`",
                         request->key_id);
    *ret_key = *key;
    if (request->verb == CORE_KEY_USE) {
        ret_key->phase = WIRE_KEY_PHASE_USED;
        return may_use(core, key, error);
    }
    (void)ring_live(ring, live);
    if (live[0] == key)
        return error_set(error, ERROR_CONFLICT,
                         "key %u is the active key; run `shoal key rotate` first", key->id);
    ret_key->phase = WIRE_KEY_PHASE_REMOVED;
    memset(ret_key->secret, 0, sizeof(ret_key->secret));
    return may_remove(core, key, request->force, error);
}

/* Builds a tombstone for each other key with the same purpose as `key`. Returns their number. */
static size_t retire_others(const struct ring *ring, const struct wire_ring_key *key,
                            struct wire_ring_key ret_keys[CORE_KEYS_MAX])
{
    const struct wire_ring_key *used[CORE_KEYS_MAX];
    const size_t used_count = ring_of_purpose(ring, key->purpose, used, CORE_KEYS_MAX);
    size_t count = 0;
    for (size_t i = 0; i < used_count; i++) {
        if (used[i]->fingerprint == key->fingerprint)
            continue;
        struct wire_ring_key *tombstone = &ret_keys[count++];
        *tombstone = *used[i];
        tombstone->phase = WIRE_KEY_PHASE_REMOVED;
        tombstone->changed = key->changed;
        memset(tombstone->secret, 0, sizeof(tombstone->secret));
    }
    return count;
}

void keys_request_digests(struct core *core)
{
    if (!core->keys.wants_digests || core->keys.pending_sequence != 0)
        return;
    core->keys.wants_digests = false;
    buf_auto_t digest = BUF_INIT;
    store_put_digest(core->store, true, &digest);
    MEMBERS_FOREACH (view, core->members)
        if (stale_secrets_may_differ(core, &view))
            send_to_node(core, view.node, bytes_of_buf(&digest));
}

/* Returns 0 if an old data key may be removed, which this node asks after it has re-encrypted all
 * the Secrets that it can. A peer may have a Secret that this node lacks, and that still needs the
 * key. Or it may lack a re-encrypted version, and the loss of this node would then leave no
 * readable copy. Every live peer must therefore report the same set of Secrets that need an old
 * key. Otherwise this function queries those peers, and fails so that the caller retries. */
static int await_resealed(struct core *core, struct error *error)
{
    const uint64_t digest = stale_secrets_digest(core);
    struct obstacle obstacle = {.count = 0};
    if (digest == 0)
        return error_set(error, ERROR_UNAVAILABLE, "a write of a Secret is still in progress");
    if (stale_secrets_check_quarantine(core, error) != 0)
        return -1;
    MEMBERS_FOREACH (view, core->members) {
        if (view.self || !is_live_status(view.status) || core_is_banned(core, view.node) ||
            digests_stale_secrets(core, view.node) == digest)
            continue;
        obstruct(&obstacle, view.record);
        stale_secrets_send(core, view.node, 0);
    }
    if (obstacle.count == 0)
        return 0;
    return error_set(error, ERROR_UNAVAILABLE,
                     "%zu live members have not confirmed the re-encrypted Secrets yet: %s%s",
                     obstacle.count, obstacle.names, obstacle.count > 3 ? ", ..." : "");
}

int keys_change(struct core *core, const struct core_request *request, struct error *error)
{
    struct wire_ring_key changed[1 + CORE_KEYS_MAX], key;
    size_t count = 1;
    if (!core->keys.present)
        return error_set(error, ERROR_UNSUPPORTED,
                         "cannot change keys: this cluster has no key ring");
    if (step_of(core, request, &key, error) != 0)
        return -1;
    if (key.purpose == WIRE_KEY_PURPOSE_DATA && request->verb == CORE_KEY_REMOVE &&
        await_resealed(core, error) != 0)
        return -1;
    key.changed = ring_next_clock(&core->keys.ring, core->now.wall_ms);
    if (key.changed == 0)
        return error_set(error, ERROR_LIMIT,
                         "cannot change the key ring: a node has forged a key timestamp, and no "
                         "later timestamp is possible");
    changed[0] = key;
    const bool is_authority = key.purpose == WIRE_KEY_PURPOSE_AUTHORITY;
    if (is_authority && request->verb == CORE_KEY_REMOVE) /* The key that stays does not change. */
        count = retire_others(&core->keys.ring, &key, changed);
    else if (is_authority && request->verb == CORE_KEY_INSTALL && request->force)
        count += retire_others(&core->keys.ring, &key, changed + 1);
    enum ring_verdict verdict = ring_join(&core->keys.ring, changed, count);
    if (verdict == RING_REJECTED)
        return error_set(error, ERROR_LIMIT, "cannot add a key: the key ring is full");
    if (verdict == RING_CHANGED)
        keys_ring_changed(core);
    if (key.purpose == WIRE_KEY_PURPOSE_DATA && request->verb == CORE_KEY_INSTALL && request->force)
        core->keys.wants_digests = true;
    return 0;
}

struct data_key_step core_data_key_step(const struct core *core)
{
    const struct wire_ring_key *live[RING_LIVE_MAX], *keys[CORE_KEYS_MAX];
    const size_t count =
        ring_of_purpose(&core->keys.durable, WIRE_KEY_PURPOSE_DATA, keys, CORE_KEYS_MAX);
    struct member_view self;
    struct data_key_step step = {.action = DATA_KEY_RESEAL,
                                 .removable = count > 1 ? keys[count - 1]->fingerprint : 0};
    const bool is_due = count == 0 || ring_live(&core->keys.ring, live) == 0 ||
                        keys[0]->created_wall_ms <= live[0]->created_wall_ms;
    if (is_due && count < CORE_KEYS_MAX) /* A full ring has to lose its oldest key first. */
        return (struct data_key_step){DATA_KEY_INSTALL, step.removable};
    bool is_catching_up = core->lacks_state || core->transfer.source != 0;
    ASSERT(member_find(core->members, core->node, &self));
    MEMBERS_FOREACH (view, core->members) {
        if (!member_is_counted(core, view.node, view.status))
            continue;
        if (!member_status_is_live(view.status))
            step.action = DATA_KEY_DEFER;
        else if (view.record->other_keys != self.record->other_keys)
            return (struct data_key_step){DATA_KEY_WAIT, step.removable};
        else if (stale_secrets_may_differ(core, &view))
            is_catching_up = true;
    }
    /* While this node or a peer is catching up, this node may have an outdated version of a Secret.
     * Re-encrypting it would write that version again, and could undo an update. */
    if (is_catching_up && step.removable != 0 && step.action == DATA_KEY_RESEAL)
        step.action = DATA_KEY_WAIT;
    /* A new key is due, but the ring is full, and no key can be removed while a member is
     * unreachable. Attempt the installation anyway, so that the client gets an error. */
    if (is_due && step.action == DATA_KEY_DEFER)
        step.action = DATA_KEY_INSTALL;
    return step;
}
