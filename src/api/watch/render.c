#include "render.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "custom/definitions.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "seal/at_rest.h"
#include "status/status.h"

/* Maximum time that a revision takes to propagate: one second, in HLC units. */
#define LATE (UINT64_C(1000) << 16)

static uint64_t uid_hash_of(const json_t *item)
{
    const char *uid = field_text(item, "metadata.uid");
    return uid[0] != '\0' ? hash64(uid, strlen(uid), 0) : 0;
}

static void set_revision(json_t *item, uint64_t revision)
{
    (void)json_object_set_new(json_object_get(item, "metadata"), "resourceVersion",
                              revision_json(revision));
}

/* Gives `item` the labels in `attributes`, unless those are unknown. */
static void restore_labels(json_t *item, struct bytes attributes)
{
    json_t *metadata = json_object_get(item, "metadata");
    if (attributes.size_bytes == 0)
        return;
    json_t *labels = model_attributes_labels(attributes);
    if (json_object_size(labels) > 0)
        (void)json_object_set(metadata, "labels", labels);
    else
        (void)json_object_del(metadata, "labels");
    json_decref(labels);
}

/* Returns `item` with metadata of its own, because a kind may share its objects. Takes ownership of
 * `item`. */
static json_t *unshare(json_t *item)
{
    json_t *copy = json_copy(item);
    if (copy != NULL)
        (void)json_object_set_new(copy, "metadata", json_copy(json_object_get(item, "metadata")));
    json_decref(item);
    return copy;
}

struct object_state render_state(const struct model_kind_info *kind, const json_t *item,
                                 struct buf *attributes)
{
    uint64_t revision = strtoull(field_text(item, "metadata.resourceVersion"), NULL, 10);
    model_attributes_write(kind, item, attributes);
    return (struct object_state){.revision = revision,
                                 .own_revision = revision,
                                 .uid_hash = uid_hash_of(item),
                                 .attributes = {attributes->data, attributes->size_bytes}};
}

json_t *render_object(struct api *api, const struct model_kind_info *kind,
                      const struct change *change)
{
    if (!kind->sealed)
        return model_body_parse(change->text);
    struct buf text = BUF_INIT;
    bool opened = seal_text_open(api->change_log_key, change->object->key, change->text, &text);
    ASSERT(opened);
    json_t *item = model_body_parse((struct bytes){text.data, text.size_bytes});
    buf_fini(&text);
    return item;
}

json_t *render_unselected(struct api *api, const struct model_kind_info *kind,
                          const struct change *change)
{
    json_t *item = render_object(api, kind, change->older != NULL ? change->older : change);
    restore_labels(item, change->before);
    set_revision(item, change->revision);
    return item;
}

/* ---- Appending to the log */

struct rendering {
    struct api *api;
    const struct change_report *report;
    struct resource_path path;
    struct instant now;
};

static struct logged_object *known_of(const struct rendering *rendering)
{
    return change_log_object(rendering->api->change_log, rendering->report->kind->kind,
                             rendering->report->key);
}

/* Returns the revision to show with a change. Clients ignore an event whose revision is unchanged
 * and resume from the last one they saw, so a change without a revision of its own gets a new one.
 * Examples are a deletion, and a pod whose node died. */
static uint64_t revision_for(const struct rendering *rendering, enum change_type type, uint64_t own)
{
    const struct logged_object *known = known_of(rendering);
    uint64_t above = (rendering->now.wall_ms - 1) << 16;
    const struct model_kind_info *kind = rendering->report->kind;
    /* A workload's revision stays the same if its pods' changes arrive out of order. */
    bool counts_pods = model_kind_is_workload(kind) && !kind->standalone;
    bool is_new = known != NULL
                      ? own > known->revision
                      : rendering->report->written || (!counts_pods && own + LATE >= above);
    if (type == CHANGE_ADDED || (type == CHANGE_MODIFIED && is_new))
        return own;
    if (known != NULL && known->revision > above)
        above = known->revision;
    return core_revision_raise(own, own > above ? own : above);
}

/* Encrypts a Secret, so that no plaintext stays in memory. Encrypting the text as a whole is
 * several times faster than `vault_seal`, which parses it and encrypts each value. */
static void seal(const struct rendering *rendering, struct buf *text)
{
    struct buf sealed = BUF_INIT;
    seal_text(rendering->api->change_log_key, rendering->report->key,
              (struct bytes){text->data, text->size_bytes}, &sealed);
    buf_fini(text);
    *text = sealed;
}

static void append(const struct rendering *rendering, enum change_type type, json_t *item)
{
    const struct change_report *report = rendering->report;
    const struct logged_object *known = known_of(rendering);
    struct change_log *log = rendering->api->change_log;
    struct buf attributes = BUF_INIT, text = BUF_INIT;
    struct object_state state = render_state(report->kind, item, &attributes);
    model_json_write(item, &text);
    state.digest = hash64(text.data, text.size_bytes, 0);
    state.revision = revision_for(rendering, type, state.own_revision);
    bool differs = type != CHANGE_MODIFIED || known == NULL || known->digest != state.digest ||
                   report->delayed || report->selected;
    if (differs && state.revision != state.own_revision) {
        set_revision(item, state.revision);
        buf_clear(&text);
        model_json_write(item, &text);
    }
    if (differs) {
        if (report->kind->sealed)
            seal(rendering, &text);
        state.text = (struct bytes){text.data, text.size_bytes};
        change_log_append(log, rendering->now, report->kind->kind, report->key, type, &state);
    }
    buf_fini(&attributes);
    buf_fini(&text);
}

/* Returns the last state of a deleted object as a new reference. */
static json_t *last_state(const struct rendering *rendering)
{
    const struct change_report *report = rendering->report;
    const struct logged_object *known = known_of(rendering);
    if (known != NULL && known->exists && known->latest != NULL && !report->assigned)
        return render_object(rendering->api, report->kind, known->latest);
    json_t *last =
        unshare(change_last_state(rendering->api, &rendering->path,
                                  (struct bytes){report->last.data, report->last.size_bytes}));
    if (known != NULL) /* The template of a pod may have been deleted with its workload. */
        restore_labels(last, known->attributes);
    return last;
}

/* Returns true if `item` is another object than the one that clients knew by this name. */
static bool is_replaced(const struct rendering *rendering, const json_t *item)
{
    const struct logged_object *known = known_of(rendering);
    uint64_t before = known != NULL ? known->uid_hash : 0;
    if (known == NULL && rendering->report->vanished) {
        json_t *last = last_state(rendering);
        before = uid_hash_of(last);
        json_decref(last);
    }
    return before != 0 && before != uid_hash_of(item);
}

static void append_last_state(const struct rendering *rendering, enum change_type type)
{
    json_t *last = last_state(rendering);
    append(rendering, type, last);
    json_decref(last);
}

/* In Kubernetes, watches see a status as it was written, and then the controller's correction. */
static void append_written_status(const struct rendering *rendering, json_t *item)
{
    const struct logged_object *known = known_of(rendering);
    if (!rendering->report->written ||
        (known != NULL && status_revision_of(item) <= known->revision))
        return;
    json_t *written = unshare(status_as_written(rendering->api, rendering->report->kind, item));
    if (written != NULL)
        append(rendering, CHANGE_MODIFIED, written);
    json_decref(written);
}

static void render_key(struct api *api, const struct change_report *report,
                       const struct model_key *key)
{
    const struct rendering rendering = {
        .api = api,
        .report = report,
        .path = {.kind = report->kind, .namespace_name = key->namespace_name, .name = key->name},
        .now = api->host.now(api->host.context)};
    struct logged_object *known = known_of(&rendering);
    bool existed = known != NULL ? known->exists : report->existed;
    json_t *item = unshare(object_find(api, &rendering.path));
    if (known != NULL && report->selected)
        change_log_forget_attributes(api->change_log, known);
    if (!existed && !report->existed && report->vanished && item == NULL) {
        append_last_state(&rendering, CHANGE_ADDED); /* It was created and deleted. */
        existed = true;
    }
    if (existed && (item == NULL || is_replaced(&rendering, item))) {
        append_last_state(&rendering, CHANGE_DELETED);
        existed = false;
    }
    if (item != NULL && !existed && report->selected) {
        /* A selector may have matched the object before its current state. */
        append(&rendering, CHANGE_ADDED, item);
        if ((known = known_of(&rendering)) != NULL)
            change_log_forget_attributes(api->change_log, known);
        existed = true;
    }
    if (item != NULL && existed)
        append_written_status(&rendering, item);
    if (item != NULL)
        append(&rendering, existed ? CHANGE_MODIFIED : CHANGE_ADDED, item);
    json_decref(item);
}

void render_change(struct api *api, const struct change_report *report)
{
    struct change_report resolved = *report;
    struct model_kind_info undefined = model_kind_custom;
    struct model_key key;
    if (!model_key_parse(report->key, &key))
        return;
    if (report->kind->is_custom)
        resolved.kind = definitions_kind_of_type(api, key.type);
    if (resolved.kind == NULL) { /* Its definition has not arrived, or was just deleted. */
        undefined.key_type = key.type;
        undefined.namespaced = key.namespace_name[0] != '\0';
        resolved.kind = &undefined;
    }
    render_key(api, &resolved, &key);
}
