/* Records the field managers of writes (model/patch/managed_fields.h), and reports their
 * conflicts. */
#include "src/api/write/field_managers.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "src/api/kinds/kinds.h"
#include "src/api/request/failures.h"
#include "src/api/write/write.h"

void author_init(struct api_request *request, const struct resource_path *path,
                 struct author *author)
{
    const char *manager = request_query(request, "fieldManager");
    size_t length = MODEL_MANAGER_CHARS_MAX;
    if (manager == NULL || manager[0] == '\0') {
        manager = buf_text(&request->user_agent);
        length = strcspn(manager, "/ ");
    }
    if (manager[0] == '\0') {
        manager = "unknown";
        length = strlen(manager);
    }
    TEXT_FORMAT(author->manager, "%.*s",
                (int)(length < MODEL_MANAGER_CHARS_MAX ? length : MODEL_MANAGER_CHARS_MAX),
                manager);
    /* The name may contain any bytes, and truncation may split a character, but JSON requires
     * UTF-8. */
    json_auto_t *valid = present_text(bytes_of_string(author->manager));
    TEXT_COPY(author->manager, json_text(valid));
    json_auto_t *time = present_time(api_now(request->api).wall_ms);
    const char *subresource = string_or_empty(path->subresource);
    const struct model_legacy_version *old_version = view_old_version(request, path->kind);
    /* Kubernetes records no time for the scale subresource. */
    TEXT_COPY(author->time, !string_equal(subresource, "scale") ? json_text(time) : "");
    author->writer = (struct model_writer){
        .manager = author->manager,
        .api_version = old_version != NULL ? old_version->api_version : path->kind->api_version,
        .subresource = subresource,
        .time = author->time,
        .converter = &author->converter.model};
    converter_init(request, path->kind, &author->converter);
}

bool managers_check_options(struct api_request *request, bool is_apply)
{
    const char *manager = request_query(request, "fieldManager");
    size_t length = 0;
    while (manager != NULL && (uint8_t)manager[length] >= ' ' && manager[length] != '\x7f')
        length++;
    if (request->method == HTTP1_DELETE)
        return true;
    if (manager != NULL && manager[length] != '\0')
        respond_bad_option(request, "fieldManager", "FieldValueInvalid",
                           "must consist of printable characters");
    else if (length > MODEL_MANAGER_CHARS_MAX)
        respond_bad_option(request, "fieldManager", "FieldValueTooLong",
                           "must be at most 128 bytes");
    else if (is_apply && length == 0)
        respond_bad_option(request, "fieldManager", "FieldValueRequired",
                           "is required for apply patch: add ?fieldManager=NAME");
    else if (!is_apply && request->method == HTTP1_PATCH && request_query(request, "force") != NULL)
        respond_bad_option(request, "force", "FieldValueForbidden",
                           "may be set only for an apply patch");
    else
        return true;
    return false;
}

/* ---- Conflicts */

struct conflicts {
    json_t *causes;
    const json_t *entry; /* The entry of the last conflict. */
    struct buf list;     /* The conflicts, grouped by manager. */
};

/* Uses the wording of Kubernetes, which tools parse to find the managers. */
static void add_conflict(void *context, const json_t *entry, const char *path)
{
    struct conflicts *conflicts = context;
    buf_auto_t manager = BUF_INIT;
    buf_printf(&manager, "\"%s\"", field_text(entry, "manager"));
    if (field_text(entry, "subresource")[0] != '\0')
        buf_printf(&manager, " with subresource \"%s\"", field_text(entry, "subresource"));
    if (string_equal(field_text(entry, "operation"), "Update"))
        buf_printf(&manager, " using %s", field_text(entry, "apiVersion"));
    json_array_append_new(conflicts->causes,
                          json_pack("{s:s, s:s+, s:s}", "reason", "FieldManagerConflict", "message",
                                    "conflict with ", buf_text(&manager), "field", path));
    if (entry != conflicts->entry)
        buf_printf(&conflicts->list, "%sconflicts with %s:", conflicts->entry != NULL ? "\n" : "",
                   buf_text(&manager));
    buf_printf(&conflicts->list, "\n- %s", path);
    conflicts->entry = entry;
}

static void respond_conflicts(struct api_request *request, struct conflicts *conflicts)
{
    size_t count = json_array_size(conflicts->causes);
    const json_t *first = json_array_get(conflicts->causes, 0);
    buf_auto_t message = BUF_INIT;
    if (count == 1)
        buf_printf(&message, "Apply failed with 1 conflict: %s: %s", field_text(first, "message"),
                   field_text(first, "field"));
    else
        buf_printf(&message, "Apply failed with %zu conflicts: %s", count,
                   buf_text(&conflicts->list));
    respond_failure(request, 409, "Conflict", json_incref(conflicts->causes), "%s",
                    buf_text(&message));
}

bool managers_compute(struct api_request *request, const struct resource_path *path,
                      const struct model_managed_write *write, json_t **ret_managed)
{
    struct author author;
    author_init(request, path, &author);
    if (write->config == NULL) {
        *ret_managed = model_update_managed(write, &author.writer);
        /* As in Kubernetes, an update does not fail for the sake of another version's managers. */
        return !author.converter.waits;
    }
    struct conflicts conflicts = {.causes = json_array()};
    bool is_forced = request_flag(request, "force");
    *ret_managed =
        model_apply_managed(write, &author.writer, is_forced ? NULL : add_conflict, &conflicts);
    const bool is_converted = converter_succeeded(&author.converter);
    bool resolved = is_converted && json_array_size(conflicts.causes) == 0;
    if (is_converted && !resolved)
        respond_conflicts(request, &conflicts);
    json_decref(conflicts.causes);
    buf_fini(&conflicts.list);
    return resolved;
}

/* ---- Objects */

static bool record(struct api_request *request, const struct resource_path *path,
                   struct model_managed_write write, struct model_object *object)
{
    json_auto_t *managed = NULL;
    write.kind = path->kind;
    write.after = model_object_tree(object);
    bool resolved = managers_compute(request, path, &write, &managed);
    if (resolved)
        model_object_set_managed(object, managed);
    return resolved;
}

/* Returns true if clients read more than the stored fields and the status. */
static bool shows_computed_fields(const struct api_kind *kind)
{
    return kind->complete != NULL || (kind->enrich != NULL && !kind->enriches_only_implicit);
}

static bool managed_update(struct write *write, struct model_object *object)
{
    json_auto_t *live = json_incref(write_stored(write));
    if (!custom_live(write->request, &write->path, &live))
        return false;
    json_t *shown = live == NULL || shows_computed_fields(api_kind(write->path.kind))
                        ? write_shown(write)
                        : NULL;
    return record(
        write->request, &write->path,
        (struct model_managed_write){.live = live, .request = write->document, .shown = shown},
        object);
}

bool managed_record(struct write *write, struct model_object *object)
{
    struct author author;
    if (write->config == NULL)
        return managed_update(write, object);
    author_init(write->request, &write->path, &author);
    return model_apply_is_unlisted(write->live, &author.writer) ||
           record(write->request, &write->path,
                  (struct model_managed_write){.live = write->live, .config = write->config},
                  object);
}

/* ---- Bodies that are not stored */

/* Returns a kind that has no tables of its own, like any kind that cannot be written. */
static struct model_kind_info unstored_kind(const json_t *body)
{
    static const struct model_schema_field fields[] = {{.name = "spec"},
                                                       {.name = "target", .atomic = true}};
    static const struct model_schema_object schema = {"Request", fields, 2, NULL};
    return (struct model_kind_info){.kind = MODEL_KIND_NODE,
                                    .name = field_text(body, "kind"),
                                    .api_version = field_text(body, "apiVersion"),
                                    .schema = &schema};
}

json_t *managed_response(struct api_request *request, json_t *spec, json_t *response)
{
    const struct model_kind_info kind = unstored_kind(response);
    const struct resource_path path = {.kind = &kind, .subresource = request->url.subresource};
    json_t *after = json_pack("{s:O*, s:O*}", "spec", spec, "target",
                              json_object_get(response, "target")),
           *managed = NULL;
    (void)managers_compute(request, &path,
                           &(struct model_managed_write){.kind = &kind, .after = after}, &managed);
    json_object_set_new(json_object_get(response, "metadata"), "managedFields", managed);
    json_decref(after);
    return response;
}

static bool owns_replicas(const struct model_kind_info *kind, const json_t *entry)
{
    const struct model_custom_version *version =
        kind->custom != NULL ? model_definition_api_version(kind->custom->definition,
                                                            field_text(entry, "apiVersion"))
                             : NULL;
    const json_t *set = json_object_get(entry, "fieldsV1");
    buf_auto_t key = BUF_INIT;
    for (const char *at = model_replicas_path(version != NULL ? &version->info : kind);
         *at != '\0';) {
        const size_t length = strcspn(at, ".");
        buf_clear(&key);
        buf_printf(&key, "f:%.*s", (int)length, at);
        set = json_object_get(set, buf_text(&key));
        at += length + (at[length] == '.');
    }
    return set != NULL;
}

/* Returns the managers of a workload's replica count as those of its Scale. */
static json_t *scale_managers(const struct model_kind_info *kind, const json_t *workload)
{
    json_t *managers = json_array();
    JSON_ARRAY_FOREACH (item, field_at(workload, "metadata.managedFields")) {
        if (!owns_replicas(kind, item))
            continue;
        json_t *entry = json_copy(item);
        json_object_update_new(entry,
                               json_pack("{s:s, s:{s:{s:{}}}}", "apiVersion", "autoscaling/v1",
                                         "fieldsV1", "f:spec", "f:replicas"));
        json_array_append_new(managers, entry);
    }
    return managers;
}

void managed_scale(struct api_request *request, const json_t *workload, bool is_apply, json_t *old,
                   json_t *scale)
{
    const struct model_kind_info kind = unstored_kind(old);
    json_auto_t *managers = scale_managers(request->subject.kind, workload);
    struct author author;
    if (json_array_size(managers) > 0)
        json_object_set(json_object_get(old, "metadata"), "managedFields", managers);
    /* Unlike the entry in the workload, this one has a time. */
    author_init(request, &(struct resource_path){.kind = &kind}, &author);
    author.writer.subresource = "scale";
    json_auto_t *after = json_pack("{s:O*}", "spec", json_object_get(scale, "spec"));
    const struct model_managed_write write = {
        .kind = &kind, .live = old, .after = after, .config = is_apply ? after : NULL};
    /* The write of the workload reports conflicts. */
    json_object_set_new(json_object_get(scale, "metadata"), "managedFields",
                        is_apply ? model_apply_managed(&write, &author.writer, NULL, NULL)
                                 : model_update_managed(&write, &author.writer));
}
