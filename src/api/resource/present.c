/* Presents stored objects to clients: the canonical body, server-set metadata and status. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/request.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/implied_defaults.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "model/validation/status.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/custom.h"
#include "src/api/custom/definitions.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/job_labels.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/status/status.h"

/* ---- Generic objects */

struct conflicts {
    struct api *api;
    json_t *items;
};

static bool add_conflict(void *context, const struct store_object *object, bool lost)
{
    struct conflicts *conflicts = context;
    char name[256];
    char version[24];
    if (!lost)
        return true;
    TEXT_FORMAT(version, "%" PRIu64, object->version.hlc);
    json_array_append_new(conflicts->items,
                          json_pack("{s:s, s:o, s:s}", "resourceVersion", version, "writtenAt",
                                    present_time(object->version.hlc >> 16), "writer",
                                    nodes_name(conflicts->api, object->version.node, name)));
    return true;
}

/* Returns the writes that lost to a concurrent write, so that their authors can find out. Nodes
 * have seen different ones, so they are not part of the object. */
static json_t *lost_writes(struct api *api, const char *key)
{
    struct conflicts conflicts = {.api = api, .items = json_array()};
    core_each_version(api->host.core, key, add_conflict, &conflicts);
    return conflicts.items;
}

/* `status` is the result of the kind's hook, or NULL if that has yet to be called. */
static void add_computed(struct api *api, const struct store_object *object,
                         const struct model_kind_info *info, json_t *json, json_t *status)
{
    const struct api_kind *kind = api_kind(info);
    core_enter(api->host.core, object->key);
    if (kind->enrich != NULL)
        kind->enrich(api, object, json);
    if (kind->initial_status != NULL && object->version.hlc == 0)
        json_object_set_new(json, "status", kind->initial_status(json));
    else if (kind->status != NULL)
        json_object_set_new(json, "status",
                            status != NULL ? json_incref(status) : kind->status(api, object));
    if (kind->complete != NULL)
        kind->complete(json);
    if (status_is_writable(info))
        model_status_normalize(info->api_version, info->name, json);
    present_implied(info, json);
    core_leave(api->host.core);
}

/* As in Kubernetes, most kinds have a generation only if a controller reports on their spec. */
static bool shows_generation(const struct model_kind_info *kind)
{
    static const bool others[MODEL_KINDS_COUNT] = {
        [MODEL_KIND_ENDPOINTSLICE] = true,       [MODEL_KIND_INGRESS] = true,
        [MODEL_KIND_INGRESSCLASS] = true,        [MODEL_KIND_NETWORKPOLICY] = true,
        [MODEL_KIND_PODDISRUPTIONBUDGET] = true, [MODEL_KIND_PODTEMPLATE] = true,
        [MODEL_KIND_PRIORITYCLASS] = true,
    };
    return kind->pod_keys != NULL || kind->is_custom || kind->defines_resource ||
           others[kind->kind] || STRING_IS_ONE_OF(kind->group, "shoal.dev", MODEL_ADMISSION_GROUP);
}

static uint64_t shown_generation(const struct store_object *object,
                                 const struct model_kind_info *kind)
{
    return kind->standalone ? model_pod_generation(object->body, object->generation)
                            : object->generation;
}

static void add_server_metadata(struct api *api, const struct store_object *object,
                                const struct model_kind_info *kind, json_t *metadata)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_object_set_new(metadata, "uid", json_string(model_uid_format(object->uid, uid)));
    json_object_set_new(metadata, "resourceVersion", revision_of_object(api, object));
    if (shows_generation(kind))
        json_object_set_new(metadata, "generation",
                            json_integer((json_int_t)shown_generation(object, kind)));
    if (json_object_get(metadata, "deletionTimestamp") != NULL && !kind->defines_namespace &&
        !kind->defines_resource)
        json_object_set_new(metadata, "deletionGracePeriodSeconds", json_integer(0));
    json_object_set_new(metadata, "creationTimestamp", present_time(object->created_wall_ms));
}

json_t *present_folded(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind)
{
    const bool folds =
        kind->pod_keys != NULL && !kind->standalone && !quarantine_shows_raw(api, object);
    json_auto_t *json = folds ? model_folded_parse(object->body) : NULL;
    return present_parsed(api, object, kind,
                          json_is_object(json) ? json_incref(json) : present_body(api, object));
}

json_t *present_object(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind)
{
    return present_parsed(api, object, kind, present_body(api, object));
}

static json_t *present_with(struct api *api, const struct store_object *object,
                            const struct model_kind_info *kind, json_t *json, json_t *status)
{
    json_t *metadata = json_object_get(json, "metadata");
    if (metadata == NULL) {
        metadata = json_object();
        json_object_set_new(json, "metadata", metadata);
    }
    json_object_del(json, "shoal"); /* The mark of a mirror (model/pod/mirror.h). */
    if (kind->name[0] != '\0') {    /* A custom object may have no definition. */
        json_object_set_new(json, "apiVersion", json_string(kind->api_version));
        json_object_set_new(json, "kind", json_string(kind->name));
    }
    add_server_metadata(api, object, kind, metadata);
    if (quarantine_shows_raw(api, object))
        quarantine_mark(api, object, json);
    else
        add_computed(api, object, kind, json, status);
    status_overlay(api, kind, json);
    if (kind->is_custom && !quarantine_is_marked(json))
        custom_present(api, object, kind, json);
    return json;
}

json_t *present_parsed(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind, json_t *json)
{
    return present_with(api, object, kind, json, NULL);
}

static bool wants_diagnostics(const struct api_request *request)
{
    return strstr(buf_text(&request->accept), ";shoal=diagnostics") != NULL;
}

bool present_has_diagnostics(struct api_request *request, const struct model_kind_info *kind,
                             const char *key)
{
    if (!wants_diagnostics(request))
        return false;
    json_auto_t *lost = lost_writes(request->api, key);
    return json_array_size(lost) > 0 || api_kind(kind)->diagnose != NULL;
}

json_t *present_diagnostics(struct api_request *request, const struct model_kind_info *kind,
                            json_t *item)
{
    struct api *api = request->api;
    const struct store_object *object = NULL;
    if (!json_is_object(item) || !wants_diagnostics(request) ||
        (object = lookup_get(api->host.core, kind, field_text(item, "metadata.namespace"),
                             field_text(item, "metadata.name"))) == NULL ||
        quarantine_shows_raw(api, object))
        return item;
    json_auto_t *lost = lost_writes(api, object->key);
    if (json_array_size(lost) > 0 || api_kind(kind)->diagnose != NULL) {
        json_auto_t *shared = item;
        item = json_deep_copy(shared);
    }
    if (json_array_size(lost) > 0)
        json_object_set_new(item, "shoal", json_pack("{s:O}", "conflictsLost", lost));
    core_enter(api->host.core, object->key);
    if (api_kind(kind)->diagnose != NULL)
        api_kind(kind)->diagnose(api, object, item);
    core_leave(api->host.core);
    return item;
}

/* ---- Objects without computed fields: the stored bytes, with metadata spliced in */

static bool has_computed_fields(const struct store_object *object,
                                const struct model_kind_info *kind)
{
    const struct api_kind *hooks = api_kind(kind);
    bool enriched = hooks->enriches_only_implicit
                        ? string_equal(model_key_name(object->key), hooks->implicit->name)
                        : hooks->enrich != NULL;
    return kind->is_custom || enriched || hooks->status != NULL || hooks->complete != NULL ||
           model_has_implied(kind) || status_is_writable(kind);
}

static bool is_set_by_server(struct bytes field)
{
    static const char *const fields[] = {"uid", "resourceVersion", "generation",
                                         "creationTimestamp", "deletionTimestamp"};
    for (size_t i = 0; i < ARRAY_LENGTH(fields); i++)
        if (bytes_equal_string(field, fields[i]))
            return true;
    return false;
}

/* Returns the metadata of a body that has its kind and none of the fields that the server sets.
 * Returns nothing for any other body. */
static struct bytes usual_metadata(struct bytes body, const struct model_kind_info *kind)
{
    char api_version[64], name[64];
    struct slice_cursor cursor = {.object = slice_from_member(body, "metadata")};
    bool usual = slice_text(slice_member(body, "apiVersion"), api_version, sizeof(api_version)) &&
                 slice_text(slice_member(body, "kind"), name, sizeof(name)) &&
                 string_equal(api_version, kind->api_version) && string_equal(name, kind->name) &&
                 (kind->sealed || slice_member(body, "shoal").size_bytes == 0);
    while (usual && slice_next_member(&cursor))
        usual = !is_set_by_server(cursor.key);
    usual = usual && cursor.offset > 0 && cursor.offset < cursor.object.size_bytes &&
            cursor.object.data[cursor.offset] == '}';
    return usual ? (struct bytes){cursor.object.data, cursor.offset + 1}
                 : (struct bytes){.data = NULL};
}

/* Returns a tree with only what `render_state` reads. The selectable fields of these kinds are at
 * the top level. */
static json_t *selectable_part(const struct model_kind_info *kind, struct bytes body,
                               struct bytes metadata, json_t *added)
{
    json_t *tree = json_pack("{s:{s:o*, s:o*, s:o*}}", "metadata", "labels",
                             slice_parse(slice_member(metadata, "labels")), "name",
                             slice_parse(slice_member(metadata, "name")), "namespace",
                             slice_parse(slice_member(metadata, "namespace")));
    json_object_update(json_object_get(tree, "metadata"), added);
    for (const char *const *name = kind->selectable; name != NULL && *name != NULL; name++)
        json_object_set_new(tree, *name, slice_parse(slice_member(body, *name)));
    return tree;
}

/* A request may still hold the text when its memo is evicted. */
static void release_spliced(void *value)
{
    struct rendered *text = value;
    if (text->users_count > 1) {
        core_verify_body(text->core, text->body);
        text->body.data = text->body_copy = mem_dup(text->body.data, text->body.size_bytes);
    }
    rendered_release(text);
}

/* The result depends only on the version, and is kept in its memo. NULL for an unusual body. */
static struct rendered *spliced_text(struct api *api, const struct store_object *object,
                                     const struct model_kind_info *kind)
{
    static const char memo_key = 0;
    struct rendered *text = (void *)(uintptr_t)memo_get(object->memo, &memo_key);
    if (text != NULL)
        return rendered_hold(text);
    core_verify_body(api->host.core, object->body);
    const struct bytes metadata = usual_metadata(object->body, kind);
    if (metadata.size_bytes == 0)
        return NULL;
    buf_auto_t members = BUF_INIT;
    json_auto_t *added = json_object();
    add_server_metadata(api, object, kind, added);
    model_json_write(added, &members);
    members.data[0] = ',';
    json_auto_t *tree = selectable_part(kind, object->body, metadata, added);
    text =
        rendered_new(kind, object->key, tree, (struct bytes){members.data, members.size_bytes - 1});
    text->body = object->body;
    text->core = api->host.core;
    text->metadata_offset = (size_t)(metadata.data - object->body.data);
    text->brace_offset = text->metadata_offset + metadata.size_bytes - 1;
    /* Evicting a small text would save little, and could cost a copy of the large body. */
    const bool stays = rendered_own_bytes(text) < object->body.size_bytes / 32;
    memo_put(object->memo, &memo_key, text, stays ? 0 : rendered_own_bytes(text), release_spliced);
    return rendered_hold(text);
}

/* ---- Objects with computed fields */

/* The other `enrich` hooks read more than `put_inputs` records. */
static bool has_known_inputs(const struct model_kind_info *kind)
{
    const struct api_kind *hooks = api_kind(kind);
    return !kind->sealed &&
           (hooks->enrich == NULL || hooks->enrich == scaled_enrich || hooks->enrich == job_enrich);
}

/* Records all that `present_with` reads. */
static void put_inputs(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind, const json_t *status, struct buf *inputs)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct core *core = api->host.core;
    uint64_t stamps[4] = {rendered_stamp(api, object), core_revision(core, object)};
    if (model_status_key_of(object->key, object->uid, key))
        stamps[2] = rendered_stamp(api, core_get(core, key));
    stamps[3] = rendered_stamp(api, autoscaled_decision(api, object->key));
    RENDERED_INPUT(inputs, stamps);
    if (kind->custom != NULL) {
        const struct definition *definition = (const struct definition *)kind->custom->definition;
        RENDERED_INPUT(inputs, definition->hlc);
        RENDERED_INPUT(inputs, definition->spec_hash);
        RENDERED_INPUT(inputs, definition->is_retired);
        buf_append_text(inputs, kind->api_version);
    }
    if (status != NULL)
        model_json_write(status, inputs);
}

struct presented present_reusing(struct api *api, const struct store_object *object,
                                 const struct model_kind_info *kind)
{
    const struct api_kind *hooks = api_kind(kind);
    const bool is_raw = quarantine_shows_raw(api, object);
    struct rendered *text =
        is_raw || has_computed_fields(object, kind) ? NULL : spliced_text(api, object, kind);
    if (text != NULL)
        return (struct presented){.text = text};
    if (is_raw || !has_known_inputs(kind))
        return (struct presented){.tree = present_object(api, object, kind)};
    buf_auto_t inputs = BUF_INIT;
    core_enter(api->host.core, object->key);
    json_auto_t *status = hooks->status != NULL ? hooks->status(api, object) : NULL;
    core_leave(api->host.core);
    put_inputs(api, object, kind, status, &inputs);
    text = rendered_find(api, object->key, bytes_of_buf(&inputs));
    if (text != NULL)
        return (struct presented){.text = text};
    return rendered_add(api, kind, object->key, bytes_of_buf(&inputs), "",
                        present_with(api, object, kind, present_body(api, object), status));
}
