#include "src/api/watch/render.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "model/object/owner.h"
#include "seal/at_rest.h"
#include "shoal/quarantine.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/definitions.h"
#include "src/api/kinds/kinds.h"
#include "src/api/status/status.h"

/* Maximum time that a revision takes to propagate: one second, in HLC units. */
#define LATE (UINT64_C(1000) << 16)

uint64_t render_digest(struct bytes text)
{
    return hash64(text.data, text.size_bytes, 0);
}

static void set_revision(json_t *item, uint64_t revision)
{
    json_object_set_new(json_object_get(item, "metadata"), "resourceVersion",
                        revision_json(revision));
}

/* Gives `item` the labels in `attributes`, unless those are unknown. */
static void restore_labels(json_t *item, struct bytes attributes)
{
    json_t *metadata = json_object_get(item, "metadata");
    if (attributes.size_bytes == 0)
        return;
    json_auto_t *labels = model_attributes_labels(attributes);
    if (json_object_size(labels) > 0)
        json_object_set(metadata, "labels", labels);
    else
        json_object_del(metadata, "labels");
}

/* Returns `item` with metadata of its own, because a kind may share its objects. Takes ownership of
 * `item`. */
static json_t *unshare(json_t *item)
{
    json_t *copy = json_copy(item);
    if (copy != NULL)
        json_object_set_new(copy, "metadata", json_copy(json_object_get(item, "metadata")));
    json_decref(item);
    return copy;
}

json_t *render_unselected(struct api *api, const struct model_kind_info *kind,
                          const struct change *change)
{
    json_t *item = render_object(api, kind, change->older != NULL ? change->older : change);
    restore_labels(item, change->before);
    set_revision(item, change->revision);
    return item;
}

/* ---- Deleted objects */

/* Returns what can be shown of an object whose content is unknown. `uid` may be NULL. */
static json_t *identity_of(struct api *api, const struct resource_path *path, const char *uid)
{
    return json_pack("{s:s, s:s, s:{s:s, s:s*, s:o}}", "apiVersion", path->kind->api_version,
                     "kind", path->kind->name, "metadata", "name", path->name, "uid", uid,
                     "resourceVersion", revision_json(api_now(api).wall_ms << 16));
}

static json_t *last_object(struct api *api, const struct resource_path *path, struct bytes encoded)
{
    struct wire_object object;
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX], uid[MODEL_UID_TEXT_BYTES];
    if (encoded.size_bytes == 0 || wire_object_decode(encoded, &api->arena, &object) != WIRE_OK ||
        !model_key_of(&key, path->kind, path->namespace_name, path->name))
        return NULL;
    if (object.body.size_bytes == 0)
        return identity_of(api, path, model_uid_format(object.uid, uid));
    memo_auto_t memo = {.pool = NULL};
    struct store_object view = {.memo = &memo,
                                .key = model_key_format(&key, text),
                                .version = object.version,
                                .generation = object.generation,
                                .created_wall_ms = object.created_wall_ms,
                                .body = object.body};
    ARRAY_COPY(view.uid, object.uid);
    return path->kind->standalone ? pods_present_object(api, &view)
                                  : present_object(api, &view, path->kind);
}

/* Returns the final state from the `last` of `change_note`. Never returns NULL. */
static json_t *change_last_state(struct api *api, const struct resource_path *path,
                                 struct bytes encoded)
{
    struct wire_assignment assignment;
    json_t *json = NULL;
    wire_arena_reset(&api->arena);
    if (path->kind->standalone && encoded.size_bytes > 0 &&
        wire_assignment_decode(encoded, &api->arena, &assignment) == WIRE_OK)
        json = pods_present(api, &assignment);
    if (path->kind->unreplicated)
        json = model_body_parse(encoded);
    else if (json == NULL)
        json = last_object(api, path, encoded);
    if (json == NULL)
        json = identity_of(api, path, NULL);
    json_t *metadata = json_object_get(json, "metadata");
    if (path->namespace_name[0] != '\0')
        json_object_set_new(metadata, "namespace", json_string(path->namespace_name));
    return json;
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
    bool is_recent = own + LATE >= above, is_written = rendering->report->written;
    bool is_new = counts_pods ? is_written && is_recent : is_written || is_recent;
    if (known != NULL)
        is_new = own > known->revision && (is_recent || !counts_pods);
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
    seal_text(rendering->api->change_log_key, rendering->report->key, bytes_of_buf(text), &sealed);
    buf_fini(text);
    *text = sealed;
}

/* Returns the stored version from before the reported changes, or NULL if that is unknown. */
static json_t *replaced_object(const struct rendering *rendering)
{
    const struct change_report *report = rendering->report;
    if (report->kind->standalone || report->kind->unreplicated)
        return NULL;
    const struct buf *encoded = report->replaced.size_bytes > 0 ? &report->replaced : &report->last;
    wire_arena_reset(&rendering->api->arena);
    json_auto_t *object = last_object(rendering->api, &rendering->path, bytes_of_buf(encoded));
    const bool has_content = field_at(object, "metadata.creationTimestamp") != NULL;
    return has_content ? json_incref(object) : NULL;
}

/* Writes the text of the object before its first change since a list that has further pages. */
static void write_previous(const struct rendering *rendering, struct buf *text)
{
    struct api *api = rendering->api;
    const struct change_report *report = rendering->report;
    const struct logged_object *known = known_of(rendering);
    const struct change *latest = known != NULL ? known->latest : NULL;
    const uint64_t position = changes_paged_position(api, report->kind->kind);
    if (position == 0 || (latest != NULL && latest->position > position))
        return;
    if (latest != NULL || (known != NULL && known->text.size_bytes > 0)) {
        buf_append_bytes(text, latest != NULL ? latest->text : known->text);
        return;
    }
    json_auto_t *previous = replaced_object(rendering);
    if (previous == NULL)
        return;
    buf_auto_t attributes = BUF_INIT;
    const struct object_state state = render_state(report->kind, previous, &attributes);
    change_log_remember(api->change_log, report->kind->kind, report->key, &state);
    model_json_write(previous, text);
    if (report->kind->sealed)
        seal(rendering, text);
}

static void append(const struct rendering *rendering, enum change_type type, json_t *item)
{
    const struct change_report *report = rendering->report;
    const struct logged_object *known = known_of(rendering);
    struct change_log *log = rendering->api->change_log;
    buf_auto_t attributes = BUF_INIT, text = BUF_INIT, previous = BUF_INIT;
    struct object_state state = render_state(report->kind, item, &attributes);
    model_json_write(item, &text);
    state.digest = render_digest(bytes_of_buf(&text));
    state.revision = revision_for(rendering, type, state.own_revision);
    bool differs = type != CHANGE_MODIFIED || known == NULL || known->digest != state.digest;
    if (differs && state.revision != state.own_revision) {
        set_revision(item, state.revision);
        buf_clear(&text);
        model_json_write(item, &text);
    }
    if (differs) {
        if (report->kind->sealed)
            seal(rendering, &text);
        state.text = bytes_of_buf(&text);
        if (type != CHANGE_ADDED)
            write_previous(rendering, &previous);
        state.previous_text = bytes_of_buf(&previous);
        state.is_generated = render_is_generated(rendering->api, report->kind, report->key);
        change_log_append(log, rendering->now, report->kind->kind, report->key, type, &state);
    }
}

struct namesake_search {
    const struct rendering *rendering;
    uint64_t uid_hash;
    json_t *pod;
};

static bool match_namesake(void *context, const struct wire_assignment *assignment)
{
    struct namesake_search *search = context;
    json_auto_t *pod = bytes_equal_string(assignment->pod_name, search->rendering->path.name)
                           ? pods_present(search->rendering->api, assignment)
                           : NULL;
    if (pod != NULL && render_uid_hash(pod) == search->uid_hash)
        search->pod = json_incref(pod);
    return search->pod == NULL;
}

/* Finds a pod that clients no longer see, although its assignment or its object is still stored.
 * A `uid_hash` of 0 matches any object. Returns a new reference, or NULL. */
static json_t *find_namesake(const struct rendering *rendering, uint64_t uid_hash)
{
    struct namesake_search search = {rendering, uid_hash, NULL};
    const struct core *core = rendering->api->host.core;
    const struct store_object *object = NULL;
    core_each_assignment_by_name(core, rendering->path.namespace_name, rendering->path.name,
                                 match_namesake, &search);
    if (search.pod != NULL || (object = core_get(core, rendering->report->key)) == NULL)
        return search.pod;
    json_auto_t *stored = pods_present_object(rendering->api, object);
    return uid_hash == 0 || render_uid_hash(stored) == uid_hash ? json_incref(stored) : NULL;
}

/* Returns the last state of a deleted object as a new reference. */
static json_t *last_state(const struct rendering *rendering)
{
    const struct change_report *report = rendering->report;
    const struct logged_object *known = known_of(rendering);
    const bool is_known = known != NULL && known->exists;
    if (is_known && known->latest != NULL && !report->assigned)
        return render_object(rendering->api, report->kind, known->latest);
    if (is_known && known->text.size_bytes > 0)
        return model_body_parse(known->text);
    json_t *last = change_last_state(rendering->api, &rendering->path,
                                     (struct bytes){report->last.data, report->last.size_bytes});
    /* Pods can share a name or become hidden, so the report may lack the one that clients know. */
    const uint64_t uid_hash = is_known ? known->uid_hash : 0;
    if (report->kind->standalone &&
        (render_uid_hash(last) == 0 || (is_known && render_uid_hash(last) != uid_hash))) {
        json_t *own = is_known && known->latest != NULL
                          ? render_object(rendering->api, report->kind, known->latest)
                          : find_namesake(rendering, uid_hash);
        json_decref(own != NULL ? last : NULL);
        last = own != NULL ? own : last;
    }
    last = unshare(last);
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
        json_auto_t *last = last_state(rendering);
        before = render_uid_hash(last);
    }
    return before != 0 && before != render_uid_hash(item);
}

static void append_last_state(const struct rendering *rendering, enum change_type type)
{
    json_t *last = last_state(rendering), *metadata = json_object_get(last, "metadata");
    /* Clients take a pod without this field for one that has only left their selector. */
    if (type == CHANGE_DELETED && rendering->report->kind->standalone &&
        json_object_get(metadata, "deletionTimestamp") == NULL)
        json_object_set_new(metadata, "deletionTimestamp", present_time(rendering->now.wall_ms));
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
    json_auto_t *written =
        unshare(status_as_written(rendering->api, rendering->report->kind, item));
    if (written != NULL)
        append(rendering, CHANGE_MODIFIED, written);
}

static json_t *find_current(const struct rendering *rendering)
{
    const struct model_kind_info *kind = rendering->report->kind;
    const struct store_object *stored = core_get(rendering->api->host.core, rendering->report->key);
    return stored != NULL && kind->pod_keys != NULL && !kind->standalone
               ? present_folded(rendering->api, stored, kind)
               : unshare(object_find(rendering->api, &rendering->path));
}

static void render_key(struct api *api, const struct change_report *report,
                       const struct model_key *key)
{
    const struct rendering rendering = {
        .api = api,
        .report = report,
        .path = {.kind = report->kind, .namespace_name = key->namespace_name, .name = key->name},
        .now = api_now(api)};
    const struct logged_object *known = known_of(&rendering);
    bool existed = known != NULL ? known->exists : report->existed;
    json_auto_t *item = find_current(&rendering);
    if (report->is_recheck && known == NULL && item == NULL)
        return; /* It is hidden, or its deletion has been reported. */
    if (report->kind->standalone && known == NULL && item == NULL && !report->vanished &&
        core_get(api->host.core, report->key) == NULL)
        return; /* The mirror of a hidden pod was deleted. */
    if (!existed && !report->existed && report->vanished && item == NULL) {
        append_last_state(&rendering, CHANGE_ADDED); /* It was created and deleted. */
        existed = true;
    }
    if (existed && (item == NULL || is_replaced(&rendering, item))) {
        append_last_state(&rendering, CHANGE_DELETED);
        existed = false;
    }
    if (item != NULL && existed)
        append_written_status(&rendering, item);
    if (item != NULL)
        append(&rendering, existed ? CHANGE_MODIFIED : CHANGE_ADDED, item);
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

bool render_is_generated(const struct api *api, const struct model_kind_info *kind, const char *key)
{
    struct store_object stored;
    /* The generated Endpoints of a Service can hide stored ones, so either may be shown. */
    return api_kind(kind)->follows_services ||
           (!kind->standalone && !kind->unreplicated && !kind->sealed &&
            !core_raw_object(api->host.core, key, &stored));
}
