/* Finds the objects that still need an old data key, and compares them with those of the peers
 * (proto/keys.md 8). New writes use the current key, so they do not disturb the comparison. */
#include <string.h>

#include "base/base64.h"
#include "base/big_endian.h"
#include "base/hash.h"
#include "base/memory.h"
#include "shoal/data_key.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"
#include "store/memory.h"

/* The base64 digits that cover the fingerprint. */
#define FINGERPRINT_DIGITS 12

/* Before a rotation re-encrypts Secrets, it waits this long at most for the peers' digests to match
 * this node's. Under constant writes they may never match, and by then a node that is behind has
 * reported that. The check before a key is removed has no such limit. */
#define COMPARISON_MS 30000

struct data_keys {
    const struct wire_ring_key *keys[CORE_KEYS_MAX]; /* The current key comes first. */
    size_t count;
    uint64_t digest;
};

static struct data_keys data_keys_of(const struct core *core)
{
    struct data_keys ring = {.digest = ring_others_digest(&core->keys.durable)};
    ring.count =
        ring_of_purpose(&core->keys.durable, WIRE_KEY_PURPOSE_DATA, ring.keys, CORE_KEYS_MAX);
    return ring;
}

static bool names_old_key(const struct data_keys *ring, const uint8_t *digits)
{
    char text[FINGERPRINT_DIGITS + 1] = "";
    buf_auto_t decoded = BUF_INIT;
    memcpy(text, digits, FINGERPRINT_DIGITS);
    base64_decode(text, &decoded);
    for (size_t i = 1; i < ring->count && decoded.size_bytes >= DATA_KEY_FINGERPRINT_BYTES; i++)
        if (load_be(decoded.data, DATA_KEY_FINGERPRINT_BYTES) == ring->keys[i]->fingerprint)
            return true;
    return false;
}

/* Returns true if the body has a value that is encrypted with an old key. Searching the bytes is
 * enough, because no other JSON string starts with the mark and a key's fingerprint. */
static bool needs_old_key(const struct data_keys *ring, struct bytes body)
{
    for (size_t i = 1; i + FINGERPRINT_DIGITS < body.size_bytes; i++)
        if (body.data[i] == DATA_KEY_SEALED_MARK && body.data[i - 1] == '"' &&
            names_old_key(ring, &body.data[i + 1]))
            return true;
    return false;
}

/* Returns true if the object needs an old key. A rotation re-encrypts Secrets over many steps, and
 * each step scans from the start. A negative result is therefore cached with the object, so that
 * the bodies that are done are not read again. */
static bool is_stale_secret(const struct core *core, const struct data_keys *ring,
                            const struct store_object *object)
{
    static const char memo_key = 0;
    const uint64_t *known = memo_get(object->memo, &memo_key);
    if (known != NULL && *known == ring->digest)
        return false;
    store_verify_body(core->store, object->body);
    if (needs_old_key(ring, object->body))
        return true;
    if (known == NULL)
        memo_put(object->memo, &memo_key, mem_dup(&ring->digest, sizeof(ring->digest)),
                 sizeof(ring->digest), mem_free);
    return false;
}

static bool each_stale_under(const struct core *core, const struct data_keys *ring,
                             const char *prefix, core_stale_secret_visit *visit, void *context)
{
    CORE_OBJECTS_FOREACH (object, core, prefix, .is_raw = true, .is_unverified = true)
        if (is_stale_secret(core, ring, object) && !visit(context, object))
            return false;
    return true;
}

/* Returns false if `visit` has stopped the iteration. */
static bool each_stale(const struct core *core, const struct data_keys *ring,
                       core_stale_secret_visit *visit, void *context)
{
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        char prefix[MODEL_KEY_TEXT_BYTES_MAX];
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (kind->sealed &&
            !each_stale_under(core, ring, model_key_prefix(kind, NULL, prefix), visit, context))
            return false;
    }
    HOOKS_FOREACH (table, features_core, sealed_prefix)
        if (!each_stale_under(core, ring, (*table)->sealed_prefix, visit, context))
            return false;
    return true;
}

void core_each_stale_secret(const struct core *core, core_stale_secret_visit *visit, void *context)
{
    const struct data_keys ring = data_keys_of(core);
    if (ring.count > 1)
        (void)each_stale(core, &ring, visit, context);
}

static bool hash_stale_secret(void *context, const struct store_object *object)
{
    uint64_t *digest = context;
    *digest += hash64_pair(object->version.hlc, object->version.node);
    return true;
}

/* Returns true if a write in progress may yet store a value that needs an old key. Values are
 * encrypted before a write reaches the core, so a pending commit may use a key that has since been
 * replaced. While the clock is unverified, all writes are held back, and any of them might. */
static bool may_store_stale_secret(const struct core *core, const struct data_keys *ring)
{
    for (size_t i = 0; i < core->commits->count; i++)
        if (needs_old_key(ring, core->commits->items[i]->request.body))
            return true;
    return core->clock.unverified;
}

uint64_t stale_secrets_digest(const struct core *core)
{
    const struct data_keys ring = data_keys_of(core);
    uint64_t digest = ring.digest;
    if (may_store_stale_secret(core, &ring))
        return 0;
    core_each_stale_secret(core, hash_stale_secret, &digest);
    /* Setting the lowest bit keeps the digest distinct from the 0 above. */
    return digest | 1;
}

static struct data_keys only_old_key(const struct wire_ring_key *key)
{
    return (struct data_keys){.keys = {NULL, key}, .count = 2, .digest = key->fingerprint};
}

/* Returns true if a write that is not stored yet may be sealed with this key. */
static bool may_arrive(const struct core *core, const struct wire_ring_key *key)
{
    const struct data_keys durable = data_keys_of(core), ring = only_old_key(key);
    return (durable.count > 0 && durable.keys[0]->fingerprint == key->fingerprint) ||
           may_store_stale_secret(core, &ring);
}

static bool stop_at_first(void *context, const struct store_object *object)
{
    return false;
}

static bool is_stored(const struct core *core, const struct wire_ring_key *key)
{
    const struct data_keys ring = only_old_key(key);
    return !each_stale(core, &ring, stop_at_first, NULL);
}

bool stale_secrets_may_differ(const struct core *core, const struct member_view *view)
{
    const boot_ms_t changed_boot_ms = core->commits->changed_boot_ms;
    boot_ms_t equal_boot_ms, differs_boot_ms;
    if (view->self || !is_live_status(view->status))
        return false;
    digests_seen(core, view->node, &equal_boot_ms, &differs_boot_ms);
    return peer_lacks_state(core, view->node) ||
           (equal_boot_ms < changed_boot_ms && core->now.boot_ms < changed_boot_ms + COMPARISON_MS);
}

/* Returns true if this node must keep a data key that a peer has removed, because a stored object
 * needs it. There is one exception. If this node has reported its present set of such objects to a
 * peer, the remover knew of them. They are then the ones that could not be decrypted anyway. */
static bool is_needed(const struct core *core, const struct wire_ring_key *key)
{
    const uint64_t confirmed = core->keys.confirmed_digest;
    return (confirmed == 0 || confirmed != stale_secrets_digest(core)) && is_stored(core, key);
}

/* Keeps the data keys that a peer's ring has removed but that this node still needs, by putting
 * them back into `merged`. A node that is up to date reinstalls such a key with a new timestamp,
 * which restores it on all nodes. A node that is catching up may yet receive re-encrypted versions,
 * so it only ignores the removal for now. Its peers keep sending it, because the rings differ. */
void stale_secrets_keep_keys(struct core *core, const struct member_view *sender,
                             struct ring *merged)
{
    const struct ring *ring = &core->keys.ring;
    const bool is_catching_up = core->lacks_state || core->transfer.source != 0 ||
                                !is_live_status(sender->status) ||
                                stale_secrets_may_differ(core, sender);
    for (size_t i = 0; i < ring->count; i++) {
        struct wire_ring_key key = ring->keys[i];
        const struct wire_ring_key *result = ring_find(merged, key.fingerprint);
        if (key.purpose != WIRE_KEY_PURPOSE_DATA || key.phase == WIRE_KEY_PHASE_REMOVED ||
            (result != NULL && result->phase != WIRE_KEY_PHASE_REMOVED))
            continue;
        const uint64_t changed = ring_next_clock(merged, core->now.wall_ms);
        const bool waits = may_arrive(core, &key);
        if (!waits && !is_needed(core, &key))
            continue;
        if (waits || is_catching_up || changed == 0) {
            core->keys.wants_digests = true;
        } else {
            key.phase = WIRE_KEY_PHASE_INSTALLED; /* Restored for decryption only. */
            key.changed = changed;
            effects_warn(core->effects, "this node has Secrets that need a removed data key, so "
                                        "the key is restored; run `shoal key retire`");
        }
        (void)ring_put(merged, &key);
    }
}

struct quarantine_check {
    const struct core *core;
    struct error *error;
    int result;
};

static bool check_not_quarantined(void *context, const struct store_object *object)
{
    struct quarantine_check *check = context;
    if (core_get(check->core, object->key) == NULL)
        check->result = error_set(check->error, ERROR_CONFLICT,
                                  "%s is quarantined; release or delete it first", object->key);
    return check->result == 0;
}

int stale_secrets_check_quarantine(const struct core *core, struct error *error)
{
    struct quarantine_check check = {core, error, 0};
    core_each_stale_secret(core, check_not_quarantined, &check);
    return check.result;
}

void stale_secrets_send(struct core *core, uint64_t node, uint64_t digest)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_stale_secrets(&payload, &(struct wire_stale_secrets){.digest = digest});
    send_to_node(core, node, bytes_of_buf(&payload));
}

void stale_secrets_take(struct core *core, uint64_t node, uint64_t digest)
{
    if (digest != 0)
        digests_note_stale_secrets(core, node, digest);
    else if ((core->keys.confirmed_digest = stale_secrets_digest(core)) != 0)
        stale_secrets_send(core, node, core->keys.confirmed_digest);
}
