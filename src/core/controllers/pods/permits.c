#include "permits.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "control_internal.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"

/* Maximum length of the name prefix, leaving room for a UID and a slot number. */
#define NAME_CHARS_MAX 200
#define NO_SLOT        UINT32_MAX

/* Builds the key: "NAME.UID" for the permit, "NAME.UID.SLOT" for a verdict. */
static bool key_of(const struct control_workload *workload, uint32_t ordinal,
                   struct model_key *ret_key)
{
    if (!model_key_parse(workload->key, ret_key))
        return false;
    ret_key->name[NAME_CHARS_MAX] = '\0';
    model_progress_key(ret_key, MODEL_KIND_JOBPROGRESS, workload->uid);
    size_t chars = strlen(ret_key->name);
    if (ordinal != NO_SLOT)
        (void)snprintf(ret_key->name + chars, sizeof(ret_key->name) - chars, ".%" PRIu32, ordinal);
    return true;
}

static void write_record(const struct reconcile_context *ctx,
                         const struct control_workload *workload, uint32_t ordinal, json_t *fields)
{
    const struct store_object *owner = store_object_by_uid(ctx->view->store, workload->uid);
    struct model_key key;
    if (owner != NULL && key_of(workload, ordinal, &key)) {
        json_t *document =
            json_pack("{s:s, s:s, s:{s:s, s:s}}", "apiVersion", "shoal.dev/v1", "kind",
                      "JobProgress", "metadata", "name", key.name, "namespace", key.namespace_name);
        (void)json_object_update(document, fields);
        object_create_owned(ctx, owner, document);
    }
    json_decref(fields);
}

json_t *verdict_read(const struct store *store, const struct control_workload *workload,
                     uint32_t ordinal)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    const struct store_object *object =
        key_of(workload, ordinal, &key) ? store_object(store, model_key_format(&key, text)) : NULL;
    return object != NULL ? model_body_parse(object->body) : NULL;
}

void verdict_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                   uint32_t ordinal, json_t *fields)
{
    write_record(ctx, workload, ordinal, fields);
}

/* ---- Permits */

static json_t *node_json(uint64_t node)
{
    char text[17];
    (void)snprintf(text, sizeof(text), "%016" PRIx64, node);
    return json_string(text);
}

static uint64_t node_in(const json_t *json, const char *name)
{
    uint64_t node = 0;
    (void)model_node_id_parse(field_text(json, name), SIZE_MAX, &node);
    return node;
}

/* The stored versions of a run-once permit, newest first. */
struct versions {
    struct permit_version {
        json_t *json;
        uint64_t writer;
    } * items;
    size_t count, capacity;
};

static bool note_version(void *context, const struct store_object *object)
{
    struct versions *versions = context;
    MEM_GROW(versions->items, versions->count, versions->capacity);
    versions->items[versions->count++] =
        (struct permit_version){model_body_parse(object->body), object->version.node};
    return true;
}

/* Returns true if the node that wrote `version` wrote another one after restarting. A write can
 * reach peers even though its writer lost it in a crash. */
static bool is_superseded(const struct versions *versions, const struct permit_version *version)
{
    for (size_t i = 0; i < versions->count; i++)
        if (versions->items[i].writer == version->writer &&
            field_number(versions->items[i].json, "incarnation", 0) >
                field_number(version->json, "incarnation", 0))
            return true;
    return false;
}

/* Chooses the version with the highest `step`. The newest version can be wrong, because a restarted
 * node may repeat an old handover. */
static struct permit choose_version(const struct versions *versions)
{
    struct permit permit = {.is_recorded = false};
    for (size_t i = 0; i < versions->count; i++) {
        const json_t *json = versions->items[i].json;
        int64_t step = field_number(json, "step", 0);
        if (step <= (int64_t)permit.step || is_superseded(versions, &versions->items[i]))
            continue;
        json_decref(permit.status);
        permit = (struct permit){.is_recorded = true,
                                 .is_stale = i > 0,
                                 .step = (uint64_t)step,
                                 .holder = node_in(json, "holder"),
                                 .next = node_in(json, "next"),
                                 .status = json_incref(json_object_get(json, "status"))};
        permit.is_used = model_uid_parse(field_text(json, "pod"), permit.pod_uid);
    }
    return permit;
}

struct creator_search {
    const uint8_t *uid;
    uint64_t node;
};

static bool note_writer(void *context, const struct store_object *object)
{
    struct creator_search *search = context;
    if (memcmp(object->uid, search->uid, sizeof(object->uid)) == 0)
        search->node = object->version.node;
    return true;
}

/* Returns the Pod's creator, taken to be the writer of the oldest known version. */
static uint64_t creator_of(const struct store *store, const struct control_workload *workload)
{
    const struct store_object *object = store_object_by_uid(store, workload->uid);
    struct creator_search search = {workload->uid, object != NULL ? object->version.node : 0};
    store_each_version(store, workload->key, note_writer, &search);
    return search.node;
}

struct permit permit_read(const struct store *store, const struct control_workload *workload)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct permit permit = {.is_recorded = false};
    if (!key_of(workload, NO_SLOT, &key))
        return permit;
    const struct store_object *object = store_object(store, model_key_format(&key, text));
    if (object != NULL) {
        struct versions versions = {.items = NULL};
        (void)note_version(&versions, object);
        store_each_version(store, text, note_version, &versions);
        permit = choose_version(&versions);
        for (size_t i = 0; i < versions.count; i++)
            json_decref(versions.items[i].json);
        mem_free(versions.items);
    } else if (store_raw_object(store, text) == NULL) {
        permit.is_deleted = store_last_deletion(store, text) != 0;
        permit.holder = creator_of(store, workload);
    }
    return permit;
}

bool permit_write(const struct reconcile_context *ctx, const struct control_workload *workload,
                  struct permit *permit)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_t *fields =
        json_pack("{s:I, s:o, s:s}", "step", (json_int_t)(permit->step + 1), "holder",
                  node_json(permit->holder), "result", field_text(permit->status, "phase"));
    (void)json_object_set_new(fields, "incarnation",
                              json_integer((json_int_t)ctx->control->config.generation));
    if (permit->next != 0)
        (void)json_object_set_new(fields, "next", node_json(permit->next));
    if (permit->is_used)
        (void)json_object_set_new(fields, "pod",
                                  json_string(model_uid_format(permit->pod_uid, uid)));
    if (permit->status != NULL)
        (void)json_object_set(fields, "status", permit->status);
    write_record(ctx, workload, NO_SLOT, fields);
    struct permit written = permit_read(ctx->view->store, workload);
    bool is_written = written.step == permit->step + 1;
    permit_fini(&written);
    permit->step += is_written;
    return is_written;
}

void permit_fini(struct permit *permit)
{
    json_decref(permit->status);
    permit->status = NULL;
}
