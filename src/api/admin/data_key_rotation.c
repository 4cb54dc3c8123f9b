/* Carries out the steps that rotate the data key (shoal/data_key.h): generates a key and reseals
 * the Secrets. The client sends one request per step until the rotation is done. */
#include "api/host/keys.h"
#include "api/vault.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "model/encoding/json_parser.h"
#include "model/object/reseal.h"
#include "shoal/data_key.h"
#include "src/api/admin/admin.h"
#include "src/api/request/pending.h"

/* Secrets resealed per rotation request, to keep each request short. */
#define OBJECTS_MAX        32
#define RESEALED_BYTES_MAX ((size_t)4 << 20)

/* ---- Resealing objects */

/* A batch of resealed Secrets. They are collected first and written later, because each write calls
 * `core_step`. */
struct stale {
    struct api *api;
    struct {
        char *key;
        struct buf sealed;
        uint64_t hlc;
    } items[OBJECTS_MAX];
    size_t count, size_bytes;
};

/* Encrypts an object's values again for a key rotation. A value that cannot be decrypted stays as
 * it is. The error is ignored, so that the object's other values still get the new key. */
static bool reseal_object(const struct api *api, const struct store_object *object,
                          struct buf *sealed)
{
    struct error error = ERROR_INIT;
    json_auto_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    (void)vault_open(&api->host, object->key, json, &error);
    const struct model_kind_info *kind = model_key_kind(object->key);
    struct model_reseal change = {object->version.hlc, object->version.node};
    /* A Secret that has no room for the mark must not block the rotation. */
    if (model_reseal_read(object->body, &change) ||
        (kind != NULL && kind->writable &&
         object->body.size_bytes + MODEL_RESEAL_BYTES_MAX <= WIRE_OBJECT_BODY_BYTES_MAX))
        model_reseal_mark(json, change);
    MEM_AUTO char *text = json_dump_text(json, JSON_COMPACT | JSON_SORT_KEYS);
    return text != NULL &&
           vault_seal(&api->host, object->key, bytes_of_string(text), sealed, &error) == 0;
}

static bool collect(void *context, const struct store_object *object)
{
    struct stale *stale = context;
    struct buf sealed = BUF_INIT;
    if (core_get(stale->api->host.core, object->key) == NULL ||
        !reseal_object(stale->api, object, &sealed) ||
        bytes_equal(bytes_of_buf(&sealed), object->body)) {
        buf_fini(&sealed);
        return true;
    }
    stale->items[stale->count].key = mem_strdup(object->key);
    stale->items[stale->count].hlc = object->version.hlc;
    stale->items[stale->count++].sealed = sealed;
    stale->size_bytes += sealed.size_bytes;
    return stale->count < OBJECTS_MAX && stale->size_bytes < RESEALED_BYTES_MAX;
}

static void on_resealed(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct api_request *request = request_resume(user);
    if (request != NULL)
        respond_json(request, 200,
                     json_pack("{s:b, s:b}", "renewed", 1, "progressed", code == ERROR_NONE));
}

/* Reseals a batch of objects with the current key, and returns their number. `caller` waits for the
 * last write, so that batches do not pile up in memory. */
static size_t seal_some(struct api_request *caller)
{
    struct api *api = caller->api;
    MEM_AUTO struct stale *stale = MEM_NEW(struct stale);
    stale->api = api;
    core_each_stale_secret(api->host.core, collect, stale);
    size_t count = stale->count;
    for (size_t i = 0; i < count; i++) {
        struct buf *sealed = &stale->items[i].sealed;
        const struct core_request request = {.verb = CORE_REPLACE,
                                             .key = stale->items[i].key,
                                             .body = {sealed->data, sealed->size_bytes},
                                             .precondition_hlc = stale->items[i].hlc,
                                             .is_reissue = true};
        /* A concurrent write used the new key, and the next step retries other failures. */
        if (i + 1 < count)
            api->host.submit(api->host.context, &request, pending_ignore_reply, NULL);
        else
            api->host.submit(api->host.context, &request, on_resealed, request_await(caller, true));
        buf_fini(sealed);
        mem_free(stale->items[i].key);
    }
    return count;
}

/* ---- Rotation steps */

enum reseal_step reseal_next(struct api_request *request, struct wire_ring_key *ret_key)
{
    struct api *api = request->api;
    const struct data_key_step step = core_data_key_step(api->host.core);
    if (step.action == DATA_KEY_INSTALL) {
        api->host.keys->generate(api->host.context, ret_key);
        ret_key->purpose = WIRE_KEY_PURPOSE_DATA;
        return RESEAL_INSTALL;
    }
    if (step.action == DATA_KEY_DEFER)
        return RESEAL_DONE;
    if (step.action == DATA_KEY_WAIT)
        return RESEAL_WAIT;
    if (seal_some(request) > 0)
        return RESEAL_WRITING;
    *ret_key =
        (struct wire_ring_key){.purpose = WIRE_KEY_PURPOSE_DATA, .fingerprint = step.removable};
    return step.removable != 0 ? RESEAL_REMOVE : RESEAL_DONE;
}
