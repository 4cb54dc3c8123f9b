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

/* Number of leading base64 digits that encode only the key fingerprint, without ciphertext bits. */
#define WHOLE_DIGITS (DATA_KEY_FINGERPRINT_BYTES * 8 / 6)

static bool is_sealed_with(struct bytes body, uint64_t fingerprint)
{
    buf_auto_t digits = BUF_INIT;
    uint8_t bytes[DATA_KEY_FINGERPRINT_BYTES];
    store_be(bytes, fingerprint, sizeof(bytes));
    base64_encode((struct bytes){bytes, sizeof(bytes)}, &digits);
    const uint8_t *at = body.data, *end = body.data + body.size_bytes;
    while (at < end && (at = memchr(at, DATA_KEY_SEALED_MARK, (size_t)(end - at))) != NULL) {
        const bool starts_string = at > body.data && at[-1] == '"';
        at++;
        if (starts_string &&
            (end - at < WHOLE_DIGITS || memcmp(at, digits.data, WHOLE_DIGITS) != 0))
            return false;
    }
    return true;
}

/* Remembers the result, so that each step does not read all the Secrets of earlier steps. */
static bool is_resealed(const struct store_object *object, uint64_t fingerprint)
{
    static const char memo_key = 0;
    const uint64_t *known = memo_get(object->memo, &memo_key);
    if (known != NULL && *known == fingerprint)
        return true;
    if (!is_sealed_with(object->body, fingerprint))
        return false;
    if (known == NULL)
        memo_put(object->memo, &memo_key, mem_dup(&fingerprint, sizeof(fingerprint)),
                 sizeof(fingerprint), mem_free);
    return true;
}

static bool each_stale_under(const struct core *core, const char *prefix,
                             core_stale_secret_visit *visit, void *context)
{
    const struct wire_ring_key *keys[CORE_KEYS_MAX];
    if (ring_of_purpose(&core->keys.durable, WIRE_KEY_PURPOSE_DATA, keys, CORE_KEYS_MAX) == 0)
        return false;
    CORE_OBJECTS_FOREACH (object, core, prefix)
        if (!is_resealed(object, keys[0]->fingerprint) && !visit(context, object))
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

uint64_t stale_secrets_digest(const struct core *core)
{
    uint64_t digest = ring_others_digest(&core->keys.durable);
    core_each_stale_secret(core, hash_stale_secret, &digest);
    return digest | 1;
}

void stale_secrets_send(struct core *core, uint64_t node, uint64_t digest)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_stale_secrets(&payload, &(struct wire_stale_secrets){.digest = digest});
    send_to_node(core, node, bytes_of_buf(&payload));
}
