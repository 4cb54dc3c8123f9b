/* Presents stored objects to clients: the canonical body, server-set metadata and status. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "changes/changes.h"
#include "custom/custom.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "lookup/lookup.h"
#include "model/admission/request.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/implied.h"
#include "model/object/owner.h"
#include "model/pod/mirror.h"
#include "model/units/timestamp.h"
#include "model/validation/status.h"
#include "shoal/quarantine.h"
#include "status/status.h"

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
    (void)snprintf(version, sizeof(version), "%" PRIu64, object->version.hlc);
    (void)json_array_append_new(
        conflicts->items, json_pack("{s:s, s:o, s:s}", "resourceVersion", version, "writtenAt",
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

static void add_computed(struct api *api, const struct store_object *object,
                         const struct model_kind_info *info, json_t *json)
{
    const struct api_kind *kind = api_kind(info);
    core_enter(api->host.core, object->key);
    if (kind->enrich != NULL)
        kind->enrich(api, object, json);
    if (kind->initial_status != NULL && object->version.hlc == 0)
        (void)json_object_set_new(json, "status", kind->initial_status(json));
    else if (kind->status != NULL)
        (void)json_object_set_new(json, "status", kind->status(api, object));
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
           others[kind->kind] || strcmp(kind->group, "shoal.dev") == 0 ||
           strcmp(kind->group, MODEL_ADMISSION_GROUP) == 0;
}

static uint64_t shown_generation(const struct store_object *object,
                                 const struct model_kind_info *kind)
{
    return kind->standalone ? model_pod_generation(object->body, object->generation)
                            : object->generation;
}

json_t *present_object(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind)
{
    return present_parsed(api, object, kind, present_body(api, object));
}

json_t *present_parsed(struct api *api, const struct store_object *object,
                       const struct model_kind_info *kind, json_t *json)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_t *metadata = json_object_get(json, "metadata");
    if (metadata == NULL) {
        metadata = json_object();
        (void)json_object_set_new(json, "metadata", metadata);
    }
    (void)json_object_del(json, "shoal"); /* The mark of a mirror (model/pod/mirror.h). */
    if (kind->name[0] != '\0') {          /* A custom object may have no definition. */
        (void)json_object_set_new(json, "apiVersion", json_string(kind->api_version));
        (void)json_object_set_new(json, "kind", json_string(kind->name));
    }
    (void)json_object_set_new(metadata, "uid", json_string(model_uid_format(object->uid, uid)));
    (void)json_object_set_new(metadata, "resourceVersion", revision_of_object(api, object));
    if (shows_generation(kind))
        (void)json_object_set_new(metadata, "generation",
                                  json_integer((json_int_t)shown_generation(object, kind)));
    if (json_object_get(metadata, "deletionTimestamp") != NULL && !kind->defines_namespace &&
        !kind->defines_resource)
        (void)json_object_set_new(metadata, "deletionGracePeriodSeconds", json_integer(0));
    (void)json_object_set_new(metadata, "creationTimestamp", present_time(object->created_wall_ms));
    if (quarantine_shows_raw(api, object))
        quarantine_mark(api, object, json);
    else
        add_computed(api, object, kind, json);
    status_overlay(api, kind, json);
    if (kind->is_custom && !quarantine_is_marked(json))
        custom_present(api, object, kind, json);
    return json;
}

json_t *present_diagnostics(struct api_request *request, const struct model_kind_info *kind,
                            json_t *item)
{
    struct api *api = request->api;
    struct store_object object;
    if (!json_is_object(item) || strstr(buf_text(&request->accept), ";shoal=diagnostics") == NULL ||
        !lookup_object(api->host.core, kind, field_text(item, "metadata.namespace"),
                       field_text(item, "metadata.name"), &object) ||
        quarantine_shows_raw(api, &object))
        return item;
    json_auto_t *lost = lost_writes(api, object.key);
    if (json_array_size(lost) > 0 || api_kind(kind)->diagnose != NULL) {
        json_auto_t *shared = item;
        item = json_deep_copy(shared);
    }
    if (json_array_size(lost) > 0)
        (void)json_object_set_new(item, "shoal", json_pack("{s:O}", "conflictsLost", lost));
    core_enter(api->host.core, object.key);
    if (api_kind(kind)->diagnose != NULL)
        api_kind(kind)->diagnose(api, &object, item);
    core_leave(api->host.core);
    return item;
}

/* ---- Objects as text */

static bool has_computed_fields(const struct store_object *object,
                                const struct model_kind_info *kind)
{
    const struct api_kind *hooks = api_kind(kind);
    bool enriched = hooks->enriches_only_implicit
                        ? strcmp(strrchr(object->key, '/') + 1, hooks->implicit->name) == 0
                        : hooks->enrich != NULL;
    return kind->sealed || kind->is_custom || enriched || hooks->status != NULL ||
           hooks->complete != NULL || model_has_implied(kind) || status_is_writable(kind);
}

static bool is_set_by_server(struct bytes field)
{
    static const char *const fields[] = {"uid", "resourceVersion", "generation",
                                         "creationTimestamp", "deletionTimestamp"};
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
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
                 strcmp(api_version, kind->api_version) == 0 && strcmp(name, kind->name) == 0;
    while (usual && slice_next_member(&cursor))
        usual = !is_set_by_server(cursor.key);
    usual = usual && cursor.offset > 0 && cursor.offset < cursor.object.size_bytes &&
            cursor.object.data[cursor.offset] == '}';
    return usual ? (struct bytes){cursor.object.data, cursor.offset + 1}
                 : (struct bytes){.data = NULL};
}

struct bytes present_head(struct api *api, const struct store_object *object,
                          const struct model_kind_info *kind, struct buf *text)
{
    char uid[MODEL_UID_TEXT_BYTES], created[TIMESTAMP_TEXT_BYTES_MAX];
    struct bytes body = object->body, metadata = usual_metadata(body, kind);
    if (metadata.size_bytes == 0 || quarantine_shows_raw(api, object))
        return (struct bytes){.data = NULL};
    size_t head_bytes = (size_t)(metadata.data - body.data) + metadata.size_bytes - 1;
    buf_append(text, body.data, head_bytes);
    buf_printf(text, ",\"uid\":\"%s\",\"resourceVersion\":\"%" PRIu64 "\"",
               model_uid_format(object->uid, uid), core_revision(api->host.core, object));
    if (shows_generation(kind))
        buf_printf(text, ",\"generation\":%" PRIu64, shown_generation(object, kind));
    buf_printf(text, ",\"creationTimestamp\":\"%s\"",
               timestamp_format(object->created_wall_ms, created));
    return (struct bytes){body.data + head_bytes, body.size_bytes - head_bytes};
}

json_t *present_spliced(struct api *api, const struct store_object *object,
                        const struct model_kind_info *kind)
{
    struct buf text = BUF_INIT;
    if (has_computed_fields(object, kind))
        return NULL;
    struct bytes rest = present_head(api, object, kind, &text);
    if (rest.size_bytes == 0)
        return NULL;
    buf_append(&text, rest.data, rest.size_bytes);
    json_t *json = json_stringn_nocheck(buf_text(&text), text.size_bytes);
    buf_fini(&text);
    return json;
}
