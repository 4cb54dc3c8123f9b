/* Carries out the steps that rotate the data key (shoal/data_key.h): generates a key and reseals
 * the Secrets. The client sends one request per step until the rotation is done. */
#include "model/object/reseal.h"
#include "api/host/keys.h"
#include "api/vault.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/encoding/json_parser.h"
#include "model/object/backup.h"
#include "shoal/alerts.h"
#include "shoal/data_key.h"
#include "src/api/admin/admin.h"
#include "src/api/request/pending.h"

/* Secrets resealed per rotation request, to keep each request short. */
#define OBJECTS_MAX 32

/* ---- Resealing objects */

/* A batch of resealed Secrets. They are collected first and written later, because each write calls
 * `core_step`. */
struct stale {
    struct api *api;
    uint64_t fingerprint; /* Fingerprint of the current key. */
    struct {
        char *key;
        struct buf sealed;
        uint64_t hlc;
    } items[OBJECTS_MAX];
    size_t count;
};

/* Returns false if the object can no longer be decrypted. */
static bool reseal_object(const struct api *api, const struct store_object *object,
                          struct buf *sealed)
{
    struct error error = ERROR_INIT;
    json_auto_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    bool opened = vault_open(&api->host, object->key, json, &error) == 0;
    const struct model_kind_info *kind = model_key_kind(object->key);
    struct model_reseal change = {object->version.hlc, object->version.node};
    /* A Secret that has no room for the mark must not block the rotation. */
    if (model_reseal_read(object->body, &change) ||
        (kind != NULL && kind->writable &&
         object->body.size_bytes + MODEL_RESEAL_BYTES_MAX <= WIRE_OBJECT_BODY_BYTES_MAX))
        model_reseal_mark(json, change);
    MEM_AUTO char *text = opened ? json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    return text != NULL &&
           vault_seal(&api->host, object->key, bytes_of_string(text), sealed, &error) == 0;
}

static void collect(struct stale *stale, const char *prefix)
{
    CORE_OBJECTS_FOREACH (object, stale->api->host.core, prefix) {
        struct buf sealed = BUF_INIT;
        if (stale->count == OBJECTS_MAX)
            return;
        if (vault_is_sealed_with(object->body, stale->fingerprint) ||
            !reseal_object(stale->api, object, &sealed) ||
            bytes_equal(bytes_of_buf(&sealed), object->body)) {
            buf_fini(&sealed);
            continue;
        }
        stale->items[stale->count].key = mem_strdup(object->key);
        stale->items[stale->count].hlc = object->version.hlc;
        stale->items[stale->count++].sealed = sealed;
    }
}

/* Reseals a batch of objects with the current key. Returns the number of objects in the batch. */
static size_t seal_some(struct api *api, uint64_t fingerprint)
{
    MEM_AUTO struct stale *stale = MEM_NEW(struct stale);
    stale->api = api;
    stale->fingerprint = fingerprint;
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        char prefix[MODEL_KEY_TEXT_BYTES_MAX];
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (kind->sealed)
            collect(stale, model_key_prefix(kind, NULL, prefix));
    }
    collect(stale, MODEL_BACKUP_SETTINGS_KEY);
    collect(stale, ALERTS_RECEIVER_PREFIX);
    size_t count = stale->count;
    for (size_t i = 0; i < count; i++) {
        struct buf *sealed = &stale->items[i].sealed;
        const struct core_request request = {.verb = CORE_REPLACE,
                                             .key = stale->items[i].key,
                                             .body = {sealed->data, sealed->size_bytes},
                                             .precondition_hlc = stale->items[i].hlc};
        /* A concurrent write used the new key, and the next step retries other failures. */
        api->host.submit(api->host.context, &request, pending_ignore_reply, NULL);
        buf_fini(sealed);
        mem_free(stale->items[i].key);
    }
    return count;
}

/* ---- Rotation steps */

enum reseal_step reseal_next(struct api *api, struct wire_ring_key *ret_key)
{
    const struct data_key_step step = core_data_key_step(api->host.core);
    if (step.action == DATA_KEY_INSTALL) {
        api->host.keys->generate(api->host.context, ret_key);
        ret_key->purpose = WIRE_KEY_PURPOSE_DATA;
        return RESEAL_INSTALL;
    }
    if (step.action == DATA_KEY_DEFER)
        return RESEAL_DONE;
    if (step.action == DATA_KEY_WAIT || seal_some(api, step.fingerprint) > 0)
        return RESEAL_WAIT;
    *ret_key =
        (struct wire_ring_key){.purpose = WIRE_KEY_PURPOSE_DATA, .fingerprint = step.removable};
    return step.removable != 0 ? RESEAL_REMOVE : RESEAL_DONE;
}
