/* Finds the objects that still need an old data key, and compares them with those of the peers
 * (proto/keys.md 8). New writes use the current key, so they do not disturb the comparison. */
#include <string.h>

#include "alerts/alerts.h"
#include "base/base64.h"
#include "base/big_endian.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/object/backup.h"
#include "shoal/data_key.h"
#include "src/core/step/keys/keys.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"

/* The base64 digits that cover the fingerprint. */
#define FINGERPRINT_DIGITS 12

struct data_keys {
    const struct wire_ring_key *keys[CORE_KEYS_MAX]; /* The first is the current one. */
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

/* It need not parse the body, because no other string starts with the mark and a fingerprint. */
static bool needs_old_key(const struct data_keys *ring, struct bytes body)
{
    for (size_t i = 1; i + FINGERPRINT_DIGITS < body.size_bytes; i++)
        if (body.data[i] == DATA_KEY_SEALED_MARK && body.data[i - 1] == '"' &&
            names_old_key(ring, &body.data[i + 1]))
            return true;
    return false;
}

/* Remembers the result, so that each step does not read all the Secrets of earlier steps. */
static bool is_stale_secret(const struct data_keys *ring, const struct store_object *object)
{
    static const char memo_key = 0;
    const uint64_t *known = memo_get(object->memo, &memo_key);
    if (known != NULL && *known == ring->digest)
        return false;
    if (needs_old_key(ring, object->body))
        return true;
    if (known == NULL)
        memo_put(object->memo, &memo_key, mem_dup(&ring->digest, sizeof(ring->digest)),
                 sizeof(ring->digest), mem_free);
    return false;
}

static bool each_stale_under(const struct core *core, const char *prefix,
                             core_stale_secret_visit *visit, void *context)
{
    const struct data_keys ring = data_keys_of(core);
    if (ring.count < 2)
        return false;
    CORE_OBJECTS_FOREACH (object, core, prefix, .is_raw = true)
        if (is_stale_secret(&ring, object) && !visit(context, object))
            return false;
    return true;
}

void core_each_stale_secret(const struct core *core, core_stale_secret_visit *visit, void *context)
{
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        char prefix[MODEL_KEY_TEXT_BYTES_MAX];
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (kind->sealed &&
            !each_stale_under(core, model_key_prefix(kind, NULL, prefix), visit, context))
            return;
    }
    if (each_stale_under(core, MODEL_BACKUP_SETTINGS_KEY, visit, context))
        (void)each_stale_under(core, ALERTS_RECEIVER_PREFIX, visit, context);
}

static bool hash_stale_secret(void *context, const struct store_object *object)
{
    uint64_t *digest = context;
    *digest += hash64_pair(object->version.hlc, object->version.node);
    return true;
}

/* A body is sealed before it is submitted. Until the clock is verified, all writes wait. */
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
    return digest | 1;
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
    else if ((digest = stale_secrets_digest(core)) != 0)
        stale_secrets_send(core, node, digest);
}
