/* Rotates the data key together with the cluster key (proto/keys.md 8): installs a new key, reseals
 * the Secrets and removes the old key. The client sends one request per step until the rotation is
 * done. Each step is derived from the current state, so an interrupted rotation resumes where it
 * stopped. */
#include <stdlib.h>
#include <string.h>

#include "admin.h"
#include "api/host/keys.h"
#include "api/vault.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "model/encoding/json_parser.h"
#include "model/object/backup.h"
#include "request/pending.h"
#include "shoal/alerts.h"

/* Secrets resealed per rotation request, to keep each request short. */
#define OBJECTS_MAX 32

/* ---- Key state of the other nodes */

struct others {
    uint64_t digest; /* Digest of this node's keys; 0 until known. */
    bool settled;    /* All live nodes have the same keys. */
    bool complete;   /* No node is unreachable. */
};

static bool find_self(void *context, const struct core_member *member)
{
    struct others *others = context;
    if (member->self)
        others->digest = member->record->other_keys;
    return !member->self;
}

static bool compare(void *context, const struct core_member *member)
{
    struct others *others = context;
    if (member->banned || member->status == CORE_MEMBER_LEFT)
        return true;
    if (member->status != CORE_MEMBER_ALIVE && member->status != CORE_MEMBER_SUSPECT)
        others->complete = false;
    else if (member->record->other_keys != others->digest)
        others->settled = false;
    return true;
}

static struct others compare_keys(const struct core *core)
{
    struct others others = {.settled = true, .complete = true};
    core_each_member(core, find_self, &others);
    core_each_member(core, compare, &others);
    return others;
}

static bool note_primary(void *context, const struct core_key *key)
{
    *(wall_ms_t *)context = key->created_wall_ms;
    return false; /* Stop at the first key, which is the primary key. */
}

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
static bool reseal_object(const struct api *api, const struct core_object *object,
                          struct buf *sealed)
{
    struct error error = ERROR_INIT;
    json_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    bool opened = vault_open(&api->host, object->key, json, &error) == 0;
    char *text = opened ? json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    bool done = text != NULL &&
                vault_seal(&api->host, object->key, bytes_of_string(text), sealed, &error) == 0;
    free(text);
    json_decref(json);
    return done;
}

static bool collect(void *context, const struct core_object *object)
{
    struct stale *stale = context;
    struct buf sealed = BUF_INIT;
    if (vault_is_sealed_with(object->body, stale->fingerprint))
        return true;
    if (!reseal_object(stale->api, object, &sealed) ||
        bytes_equal(bytes_of_buf(&sealed), object->body)) {
        buf_fini(&sealed);
        return true;
    }
    stale->items[stale->count].key = mem_strdup(object->key);
    stale->items[stale->count].hlc = object->version.hlc;
    stale->items[stale->count++].sealed = sealed;
    return stale->count < OBJECTS_MAX;
}

/* Reseals a batch of objects with `key`. Returns the number of objects in the batch. */
static size_t seal_some(struct api *api, const struct wire_ring_key *key)
{
    struct stale *stale = MEM_NEW(struct stale);
    stale->api = api;
    stale->fingerprint = key->fingerprint;
    for (int i = 0; i < MODEL_KINDS_COUNT; i++) {
        char prefix[MODEL_KEY_TEXT_BYTES_MAX];
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (kind->sealed && stale->count < OBJECTS_MAX)
            core_each_object(api->host.core, model_key_prefix(kind, NULL, prefix), collect, stale);
    }
    if (stale->count < OBJECTS_MAX)
        core_each_object(api->host.core, MODEL_BACKUP_SETTINGS_KEY, collect, stale);
    if (stale->count < OBJECTS_MAX)
        core_each_object(api->host.core, ALERTS_RECEIVER_PREFIX, collect, stale);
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
    mem_free(stale);
    return count;
}

/* ---- Rotation steps */

enum reseal_step reseal_next(struct api *api, struct wire_ring_key *ret_key)
{
    struct core *core = api->host.core;
    const struct others others = compare_keys(core);
    struct wire_ring_key key;
    wall_ms_t rotated_wall_ms = 0;
    enum reseal_step step = RESEAL_DONE;
    core_each_key(core, note_primary, &rotated_wall_ms);
    if (!api->host.keys->find(api->host.context, WIRE_KEY_PURPOSE_DATA, 0, &key) ||
        key.created_wall_ms <= rotated_wall_ms) {
        api->host.keys->generate(api->host.context, ret_key);
        ret_key->purpose = WIRE_KEY_PURPOSE_DATA;
        step = RESEAL_INSTALL;
    } else if (!others.settled || seal_some(api, &key) > 0) {
        step = RESEAL_WAIT;
    } else if (others.complete &&
               api->host.keys->find_old(api->host.context, WIRE_KEY_PURPOSE_DATA, ret_key)) {
        /* Remove the old key only if all nodes are reachable, because an unreachable node may still
         * use it. */
        step = RESEAL_REMOVE;
    }
    explicit_bzero(&key, sizeof(key));
    return step;
}
