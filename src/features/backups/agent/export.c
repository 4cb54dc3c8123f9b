/* Writes the cluster's objects in the format that export.h describes. It reads them in slices, so
 * that a large cluster does not block the event loop. */
#include "src/features/backups/agent/export.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/vault.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/object/backup_entry.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/images/loaded_images.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/pvc.h"
#include "src/features/alerts/model/receiver.h"
#include "src/features/backups/core/backups.h"
#include "src/features/pipelines/model/pipeline.h"

/* Limits for one iteration of the event loop. */
#define SLICE_OBJECTS_MAX 64
#define SLICE_BYTES_MAX   ((size_t)128 << 10)

struct slice {
    struct agent *agent;
    struct object_export *export;
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    struct buf lines;
    size_t visited_count;
    bool has_more;
};

static void append_json(struct buf *lines, const json_t *json, size_t omitted_bytes)
{
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    buf_append(lines, text, size_bytes - omitted_bytes);
    explicit_bzero(text, size_bytes);
}

static bool retains(const struct agent *agent, const char *volume)
{
    return !model_pv_deletes_data(KUBE_OF(persistent_volume, pvc_find_volume(agent, volume)));
}

/* Returns the name of the existing volume that the PVC has reserved, or NULL. */
static const char *find_reserved(const struct agent *agent, const struct store_object *pvc,
                                 char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], own[MODEL_NAME_CHARS_MAX + 1];
    model_binding_volume_name(pvc->uid, own);
    const bool has_reserved =
        model_reservation_key(pvc->key, pvc->uid, key) &&
        model_binding_read_volume(KUBE_OF(volume_binding, core_get(agent->core, key)), ret_name);
    return has_reserved && !string_equal(ret_name, own) ? ret_name : NULL;
}

static json_t *describe_volume(const struct agent *agent, const struct store_object *object)
{
    struct bound_pvc bound;
    struct core_backup backup;
    char reserved[MODEL_NAME_CHARS_MAX + 1];
    if (!pvc_find(agent, object->key, &bound))
        return json_pack("{s:o, s:b, s:s*}", "subject",
                         json_sprintf("%016" PRIx64, core_backup_subject(object)), "unbound", 1,
                         "name", find_reserved(agent, object, reserved));
    json_t *json = json_pack("{s:s, s:s, s:b}", "name", bound.binding.volume, "node",
                             bound.binding.node_name, "remote", (int)bound.binding.anywhere);
    if (core_backup_of_volume(agent->core, object, &backup))
        json_object_update_new(json, json_pack("{s:o, s:b, s:b}", "subject",
                                               json_sprintf("%016" PRIx64, backup.subject),
                                               "excluded", (int)backup.is_excluded, "retain",
                                               (int)retains(agent, bound.binding.volume)));
    return json;
}

static json_t *open_secret(const struct slice *slice, const struct store_object *object,
                           json_t *line)
{
    struct error ignored = ERROR_INIT;
    json_t *secret = model_body_parse(object->body);
    if (vault_open(&slice->agent->api_host, object->key, secret, &ignored) < 0) {
        slice->export->sealed_count++;
        json_object_set_new(line, "sealed", json_true());
    }
    return secret;
}

static void add_object(struct slice *slice, const struct model_kind_info *kind,
                       const struct store_object *object)
{
    char uid[MODEL_UID_TEXT_BYTES];
    bool is_claim = model_backup_is_claim(kind);
    if (model_uid_is_generated(object->uid) && !is_claim)
        return;
    json_auto_t *line = json_pack("{s:s, s:s, s:I, s:I, s:o*}", "key", object->key, "uid",
                                  model_uid_format(object->uid, uid), "created",
                                  (json_int_t)object->created_wall_ms, "written",
                                  (json_int_t)(object->version.hlc >> 16), "volume",
                                  is_claim ? describe_volume(slice->agent, object) : NULL);
    json_auto_t *secret = kind->sealed ? open_secret(slice, object, line) : NULL;
    append_json(&slice->lines, line, strlen("}"));
    buf_append_text(&slice->lines, ",\"object\":");
    if (secret != NULL)
        append_json(&slice->lines, secret, 0);
    else
        buf_append(&slice->lines, object->body.data, object->body.size_bytes);
    buf_append_text(&slice->lines, "}\n");
    if (is_claim || kind->pod_keys != NULL)
        slice->export->has_applications = true;
}

/* Omits the files of pipeline steps, because their runs are not restored. */
static void add_image(struct slice *slice, const struct loaded_image *image)
{
    json_auto_t *line =
        json_pack("{s:s, s:s, s:s, s:I}", "image", image->name, "digest", image->digest,
                  "architecture", image->architecture, "node", (json_int_t)image->node);
    if (line != NULL && !string_has_prefix(image->name, MODEL_FILES_IMAGE)) {
        json_array_append(slice->export->images, line);
        append_json(&slice->lines, line, 0);
        buf_append_byte(&slice->lines, '\n');
    }
}

static void add_status(struct slice *slice, const struct store_object *status)
{
    char subject[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_status_subject(status->body, subject) ||
        !string_has_prefix(subject, MODEL_CUSTOM_PREFIX))
        return;
    json_auto_t *line = json_pack("{s:s, s:I}", "key", status->key, "written",
                                  (json_int_t)(status->version.hlc >> 16));
    append_json(&slice->lines, line, strlen("}"));
    buf_append_text(&slice->lines, ",\"object\":");
    buf_append(&slice->lines, status->body.data, status->body.size_bytes);
    buf_append_text(&slice->lines, "}\n");
}

/* Takes ownership of `line`, and of `value`. */
static void add_entry(struct slice *slice, json_t *line, const char *type, struct bytes name,
                      json_t *value)
{
    json_object_update_new(line,
                           json_pack("{s:s, s:s%, s:o}", "type", type, "name",
                                     (const char *)name.data, name.size_bytes, "value", value));
    append_json(&slice->lines, line, 0);
    buf_append_byte(&slice->lines, '\n');
    json_decref(line);
}

static void add_credential(struct slice *slice, const struct store_object *credential)
{
    add_entry(slice, json_object(), MODEL_ENTRY_CREDENTIAL,
              bytes_of_string(credential->key + strlen(ACCESS_PREFIX)),
              model_body_parse(credential->body));
}

static void add_receiver(struct slice *slice, const struct store_object *receiver)
{
    json_t *line = json_object();
    add_entry(slice, line, MODEL_ENTRY_RECEIVER,
              bytes_of_string(receiver->key + strlen(ALERTS_RECEIVER_PREFIX)),
              open_secret(slice, receiver, line));
}

static bool add_stored(struct slice *slice, const struct store_object *object)
{
    const struct model_kind_info *kind = model_key_kind(object->key);
    struct loaded_image image;
    if (kind != NULL && kind->writable)
        add_object(slice, kind, object);
    else if (model_status_is_key(object->key))
        add_status(slice, object);
    else if (string_has_prefix(object->key, ACCESS_PREFIX))
        add_credential(slice, object);
    else if (string_has_prefix(object->key, ALERTS_RECEIVER_PREFIX))
        add_receiver(slice, object);
    else if (string_has_prefix(object->key, PROVIDER_PREFIX))
        add_entry(slice, json_object(), MODEL_ENTRY_PROVIDER,
                  bytes_of_string(object->key + strlen(PROVIDER_PREFIX)),
                  model_body_parse(object->body));
    else if (string_has_prefix(object->key, MODEL_BACKUP_RESTORED_PREFIX))
        add_entry(slice, json_object(), MODEL_ENTRY_RECORD,
                  bytes_of_string(object->key + strlen(MODEL_BACKUP_RESTORED_PREFIX)),
                  json_object());
    else if (loaded_parse(object, &image))
        add_image(slice, &image);
    TEXT_COPY(slice->after, object->key);
    slice->has_more =
        ++slice->visited_count == SLICE_OBJECTS_MAX || slice->lines.size_bytes > SLICE_BYTES_MAX;
    return !slice->has_more;
}

static void read_slice(void *owner, void *argument)
{
    const struct agent *agent = owner;
    struct slice *slice = argument;
    char after[MODEL_KEY_TEXT_BYTES_MAX];
    memcpy(after, slice->after, sizeof(after));
    slice->has_more = false;
    slice->visited_count = 0;
    CORE_OBJECTS_FOREACH (object, agent->core, "", .after = after)
        if (!add_stored(slice, object))
            return;
    CORE_MEMBERS_FOREACH (member, agent->core)
        if (core_member_is_listed(agent->core, member) && member->status != CORE_MEMBER_LEFT)
            add_entry(slice, json_object(), MODEL_ENTRY_NODE, member->record->name,
                      labels_describe(member->record));
}

static void wipe(struct buf *buf)
{
    if (buf->data != NULL)
        explicit_bzero(buf->data, buf->size_bytes);
    buf_fini(buf);
}

int export_objects(struct agent *agent, const atomic_bool *cancelled,
                   struct object_export *ret_export, struct error *error)
{
    struct slice slice = {.agent = agent, .export = ret_export, .has_more = true};
    *ret_export = (struct object_export){.lines = spool_new(agent->options->data_dir),
                                         .images = json_array()};
    size_t size_bytes = 0;
    while (slice.has_more && size_bytes <= EXPORT_BYTES_MAX) {
        if (atomic_load(cancelled))
            return error_set(error, ERROR_UNAVAILABLE, "canceled");
        jobs_call(agent->jobs, read_slice, &slice);
        spool_add(ret_export->lines, bytes_of_buf(&slice.lines));
        size_bytes += slice.lines.size_bytes;
        wipe(&slice.lines);
    }
    return size_bytes > EXPORT_BYTES_MAX
               ? error_set(error, ERROR_LIMIT, "the objects take more than %zu MiB",
                           EXPORT_BYTES_MAX >> 20)
               : 0;
}

void export_fini(struct object_export *export)
{
    spool_free(export->lines);
    json_decref(export->images);
}
