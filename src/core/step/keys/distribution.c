/* Replicates the cluster's key ring (proto/keys.md). A changed ring is used and advertised only
 * once it is on disk. It is sent only over streams, which authenticate the peer and provide forward
 * secrecy. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "shoal/data_key.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/keys/keys.h"

/* Intervals for contacting members whose keys differ (CHECK_MS) and unreachable members that may
 * lack the current key (CHECK_LOST_MS). */
#define CHECK_MS      500
#define CHECK_LOST_MS 5000
/* Minimum interval for sending the ring to members that still use an older key. */
#define RESPONSE_MS 100

static struct bytes ring_key_name(void)
{
    return (struct bytes){(const uint8_t *)"ring", 4};
}

static void encode(const struct ring *ring, struct buf *ret_encoded)
{
    struct wire_key_ring message = ring_message(ring);
    wire_key_ring_encode(&message, ret_encoded);
}

/* ---- The local ring */

/* Returns the fingerprints for the member record. The first is the sealing key. */
static size_t fingerprints(const struct ring *ring, uint64_t ret_keys[RING_LIVE_MAX])
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    size_t count = ring_live(ring, live);
    for (size_t i = 0; i < count; i++)
        ret_keys[i] = live[i]->fingerprint;
    return count;
}

struct summary {
    uint64_t keys[RING_LIVE_MAX];
    uint64_t keys_count;
    uint64_t other_keys;
};

static struct summary summary_of(const struct ring *ring)
{
    struct summary summary = {.other_keys = ring_others_digest(ring)};
    summary.keys_count = fingerprints(ring, summary.keys);
    return summary;
}

static void advertise(struct core *core)
{
    struct member_view self;
    uint64_t keys[RING_LIVE_MAX];
    if (!member_find(core->members, core->node, &self))
        return;
    struct wire_member record = *self.record;
    record.keys = keys;
    record.keys_count = fingerprints(&core->keys.durable, keys);
    record.other_keys = ring_others_digest(&core->keys.durable);
    member_update_self(core->members, core->now, &record, &core->member_output);
}

static int decode(struct bytes encoded, struct ring *ret_ring, struct error *error)
{
    struct wire_key_ring message;
    struct wire_arena arena;
    *ret_ring = (struct ring){.count = 0};
    wire_arena_init(&arena, encoded.size_bytes * WIRE_EXPANSION_MAX);
    enum wire_verdict verdict = wire_key_ring_decode(encoded, &arena, &message);
    bool usable = verdict == WIRE_OK && ring_join_message(ret_ring, &message) == RING_CHANGED;
    wire_arena_fini(&arena);
    if (usable)
        return 0;
    return error_set(error, ERROR_CORRUPT, "cannot decode the key ring: %s",
                     verdict != WIRE_OK ? wire_verdict_name(verdict) : "it holds no key");
}

static_assert(CORE_KEYS_MAX == RING_LIVE_MAX, "one limit");

int core_keys_decode(struct bytes encoded, struct wire_ring_key ret_keys[CORE_KEYS_MAX],
                     size_t *ret_count, struct error *error)
{
    struct ring ring;
    const struct wire_ring_key *live[RING_LIVE_MAX];
    if (decode(encoded, &ring, error) != 0)
        return -1;
    *ret_count = ring_live(&ring, live);
    for (size_t i = 0; i < *ret_count; i++)
        ret_keys[i] = *live[i];
    return 0;
}

size_t core_keys_of_purpose(struct bytes encoded, enum wire_key_purpose purpose,
                            struct wire_ring_key ret_keys[CORE_KEYS_MAX])
{
    struct ring ring;
    struct error error = ERROR_INIT;
    const struct wire_ring_key *keys[CORE_KEYS_MAX];
    if (decode(encoded, &ring, &error) != 0)
        return 0;
    size_t count = ring_of_purpose(&ring, purpose, keys, CORE_KEYS_MAX);
    for (size_t i = 0; i < count; i++)
        ret_keys[i] = *keys[i];
    return count;
}

int core_keys_rejoin(struct bytes ours, struct bytes theirs, struct buf *ret_ring,
                     struct error *error)
{
    struct ring old = {.count = 0}, ring;
    if (decode(theirs, &ring, error) != 0 ||
        (ours.size_bytes > 0 && decode(ours, &old, error) != 0))
        return -1;
    for (size_t i = 0; i < old.count; i++) {
        const struct wire_ring_key *key = &old.keys[i], *given = ring_find(&ring, key->fingerprint);
        if (key->purpose == WIRE_KEY_PURPOSE_DATA && key->phase != WIRE_KEY_PHASE_REMOVED &&
            (given == NULL || given->phase == WIRE_KEY_PHASE_REMOVED) && !ring_put(&ring, key))
            return error_set(error, ERROR_LIMIT,
                             "cannot keep this node's data keys: the key ring is full");
    }
    encode(&ring, ret_ring);
    return 0;
}

int keys_restore(struct core *core, struct bytes payload, struct error *error)
{
    struct ring ring;
    if (decode(payload, &ring, error) != 0)
        return -1;
    core->keys.ring = ring;
    core->keys.durable = ring;
    core->keys.present = true;
    advertise(core);
    return 0;
}

void keys_persisted(struct core *core)
{
    struct keys *keys = &core->keys;
    if (keys->pending_sequence == 0 || keys->pending_sequence > core->persisted_sequence)
        return;
    buf_auto_t encoded = BUF_INIT;
    keys->pending_sequence = 0;
    keys->durable = keys->ring;
    encode(&keys->durable, &encoded);
    effects_keys(core->effects, bytes_of_buf(&encoded));
    CORE_HOOKS_CALL(core, keys_changed, core->now.boot_ms);
    advertise(core);
    swim_flush(core);
}

/* ---- Sending the ring */

static void send_ring(struct core *core, uint64_t node, const struct address *address,
                      uint8_t key_id)
{
    buf_auto_t payload = BUF_INIT;
    struct wire_key_ring message = ring_message(&core->keys.ring);
    wire_put_key_ring(&payload, &message);
    effects_stream_under(core->effects, node, address, key_id, bytes_of_buf(&payload));
}

static void send_to_member(struct core *core, const struct member_view *view, uint8_t key_id)
{
    struct address address = {.port = view->record->address.port};
    ARRAY_COPY(address.ip, view->record->address.ip);
    send_ring(core, view->node, &address, key_id);
}

/* Gossips the ring to a few peers, which pass it on. Members that miss it are detected later by the
 * key fingerprints that they advertise. */
static void spread(struct core *core)
{
    struct member_view targets[MEMBER_PICK_MAX];
    size_t count = member_pick(core->members, GOSSIP_FANOUT, 0, NULL, NULL, targets);
    for (size_t i = 0; i < count; i++)
        send_to_member(core, &targets[i], 0);
    core->keys.check_boot_ms = core->now.boot_ms + CHECK_MS;
}

void keys_ring_changed(struct core *core)
{
    buf_auto_t encoded = BUF_INIT;
    encode(&core->keys.ring, &encoded);
    core->keys.pending_sequence = ++core->persist_sequence;
    effects_persist(core->effects, core->persist_sequence, EFFECT_TABLE_KEYS, ring_key_name(),
                    bytes_of_buf(&encoded));
    spread(core);
}

/* ---- Receiving rings */

bool keys_take(struct core *core, uint64_t node, const struct wire_key_ring *theirs)
{
    struct member_view view;
    struct keys *keys = &core->keys;
    if (!keys->present || !member_find(core->members, node, &view))
        return false;
    struct ring merged = keys->ring, received = {.count = 0};
    if (ring_join_message(&merged, theirs) == RING_REJECTED)
        return false;
    (void)ring_join_message(&received, theirs);
    struct summary ours_now = summary_of(&merged), theirs_now = summary_of(&received);
    stale_secrets_keep_keys(core, &view, &merged);
    const bool has_changed = !ring_equal(&merged, &keys->ring);
    keys->ring = merged;
    if (memcmp(&ours_now, &theirs_now, sizeof(ours_now)) != 0)
        send_to_member(core, &view, 0); /* The peer lacks some key. */
    if (has_changed)
        keys_ring_changed(core);
    return true;
}

bool keys_requested(struct core *core, uint64_t node, const struct address *address)
{
    if (!core->keys.present)
        return false;
    send_ring(core, node, address, 0);
    return true;
}

void keys_note_peer_key(struct core *core, uint64_t node, uint8_t key_id)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    struct keys *keys = &core->keys;
    struct member_view view;
    if (!keys->present || key_id == 0 || core->now.boot_ms < keys->response_boot_ms)
        return;
    size_t count = ring_live(&keys->durable, live);
    if (count < 2 || live[0]->id == key_id || !member_find(core->members, node, &view))
        return;
    if (view.record->keys_count > 0 && view.record->keys[0] == live[0]->fingerprint)
        return; /* The peer has switched to the new key since it sent the packet. */
    keys->response_boot_ms = core->now.boot_ms + RESPONSE_MS;
    send_to_member(core, &view, key_id);
}

/* ---- Finding members whose keys differ */

/* Returns true if the member's keys differ from `summary`. Ignores `other_keys` if the member has
 * not persisted any. */
static bool differs(const struct summary *summary, const struct wire_member *record)
{
    if (record->other_keys != 0 && record->other_keys != summary->other_keys)
        return true;
    return record->keys_count > 0 && (record->keys_count != summary->keys_count ||
                                      memcmp(record->keys, summary->keys,
                                             summary->keys_count * sizeof(summary->keys[0])) != 0);
}

static bool filter_differs(void *context, const struct member_view *view)
{
    return differs(context, view->record);
}

static bool any_differs(struct core *core, const struct summary *summary)
{
    MEMBERS_FOREACH (view, core->members)
        if (!view.self && member_status_is_live(view.status) && differs(summary, view.record))
            return true;
    return false;
}

/* Sends the key ring to a random unreachable member, sealed with an older key if there is one. This
 * reconnects the two sides of a partition after both have rotated the key. */
static bool contact_unreachable(struct core *core)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    size_t live_count = ring_live(&core->keys.durable, live);
    size_t lost_count = 0;
    struct member_view chosen = {.node = 0};
    for (size_t i = 0; live_count > 1 && i < member_count(core->members); i++) {
        struct member_view view;
        member_at(core->members, i, &view);
        if (view.self || (view.status != MEMBER_DEAD && view.status != MEMBER_UNKNOWN))
            continue;
        if (prng_below(&core->prng, ++lost_count) == 0)
            chosen = view;
    }
    if (lost_count == 0)
        return false;
    uint64_t older = 1 + prng_below(&core->prng, live_count - 1);
    send_to_member(core, &chosen, live[older]->id);
    return true;
}

void keys_members_changed(struct core *core)
{
    core->keys.confirmed_digest = 0;
    if (core->keys.present && core->keys.check_boot_ms == BOOT_MS_NEVER)
        core->keys.check_boot_ms = core->now.boot_ms + CHECK_MS;
}

void keys_tick(struct core *core)
{
    struct keys *keys = &core->keys;
    struct member_view target[MEMBER_PICK_MAX];
    if (!keys->present || core->now.boot_ms < keys->check_boot_ms)
        return;
    struct summary summary = summary_of(&keys->ring);
    bool found = any_differs(core, &summary);
    if (found && member_pick(core->members, 1, 0, filter_differs, &summary, target) == 1)
        send_to_member(core, &target[0], 0);
    keys->check_boot_ms = found ? core->now.boot_ms + CHECK_MS : BOOT_MS_NEVER;
    if (core->now.boot_ms < keys->lost_boot_ms) {
        if (!found)
            keys->check_boot_ms = keys->lost_boot_ms;
        return;
    }
    if (contact_unreachable(core)) {
        keys->lost_boot_ms = core->now.boot_ms + CHECK_LOST_MS;
        if (!found)
            keys->check_boot_ms = keys->lost_boot_ms;
    }
}

boot_ms_t keys_deadline(const struct core *core)
{
    return core->keys.present ? core->keys.check_boot_ms : BOOT_MS_NEVER;
}

void core_each_key(const struct core *core, core_key_visit visit, void *context)
{
    const struct wire_ring_key *live[RING_LIVE_MAX];
    size_t count = core->keys.present ? ring_live(&core->keys.ring, live) : 0;
    for (size_t i = 0; i < count; i++) {
        const struct core_key key = {.id = live[i]->id,
                                     .fingerprint = live[i]->fingerprint,
                                     .seals = i == 0,
                                     .used = live[i]->phase == WIRE_KEY_PHASE_USED,
                                     .created_wall_ms = live[i]->created_wall_ms};
        if (!visit(context, &key))
            return;
    }
}

bool core_key_was_removed(const struct core *core, uint8_t key_id)
{
    if (!core->keys.present || ring_find_live(&core->keys.ring, key_id) != NULL)
        return false;
    for (size_t i = 0; i < core->keys.ring.count; i++)
        if (core->keys.ring.keys[i].purpose == WIRE_KEY_PURPOSE_CLUSTER &&
            core->keys.ring.keys[i].id == key_id)
            return true;
    return false;
}
