/* Tracks field ownership in `metadata.managedFields`. */
#include "model/patch/managed_fields.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/patch/patch.h"
#include "model/schema/limits.h"
#include "src/model/encoding/json/json.h"
#include "src/model/patch/field_set.h"
#include "src/model/patch/fields.h"
#include "src/model/patch/managed_entries.h"
#include "src/model/patch/managed_versions.h"
#include "src/model/schema/tables.h"

#define BEFORE_FIRST_APPLY "before-first-apply"
#define MANAGER_KUBECTL    "kubectl"
#define LAST_APPLIED       "kubectl.kubernetes.io/last-applied-configuration"

static json_t *entries_of(const json_t *document)
{
    return field_at(document, "metadata.managedFields");
}

static bool is_shoal(const struct model_writer *writer)
{
    return string_equal(writer->manager, MODEL_MANAGER_SHOAL);
}

/* Replaces `*set` with its intersection with `other`. Takes ownership of `other`. */
static void intersect(json_t **set, json_t *other)
{
    json_t *common = fieldset_common(*set, other);
    json_decref(*set);
    json_decref(other);
    *set = common;
}

/* Like `managed_view`, also for a version that only a webhook can convert to. */
static json_t *view_of(const struct managed_type *type, const struct model_writer *writer,
                       json_t *document, const json_t *request, bool skips_template)
{
    document = managed_in_version(type, writer, document);
    json_t *view = managed_view(type, document, request, skips_template);
    json_decref(document);
    return view;
}

/* ---- Differences */

/* What a write does to the fields of one API version. */
struct difference {
    json_t *before; /* The view of the live object. */
    json_t *changed, *removed;
};

/* The differences in each version, computed on first use. */
struct differences {
    const struct model_managed_write *write;
    const struct model_writer *writer;
    struct difference versions[MANAGED_TYPES_MAX];
};

static struct difference *difference_in(struct differences *differences,
                                        const struct managed_type *type)
{
    const struct model_managed_write *write = differences->write;
    struct difference *difference = &differences->versions[managed_type_index(type)];
    if (difference->before != NULL)
        return difference;
    bool skips_template = managed_same_template(write->kind, write->live, write->after);
    json_auto_t *after =
        view_of(type, differences->writer, write->after, write->request, skips_template);
    difference->before = view_of(type, differences->writer, write->live, NULL, skips_template);
    difference->changed = fields_changed(difference->before, after, type->schema);
    difference->removed = fields_added(after, difference->before, type->schema);
    if (write->shown != NULL && json_object_size(difference->changed) > 0) {
        json_auto_t *shown = managed_view(type, write->shown, NULL, skips_template);
        intersect(&difference->changed, fields_changed(shown, after, type->schema));
    }
    return difference;
}

static void differences_fini(struct differences *differences)
{
    for (size_t i = 0; i < ARRAY_LENGTH(differences->versions); i++) {
        json_decref(differences->versions[i].before);
        json_decref(differences->versions[i].changed);
        json_decref(differences->versions[i].removed);
    }
}

/* ---- Apply: the merge */

/* Returns true if the entry belongs to the applies of `writer`. */
static bool is_own(const json_t *entry, const struct model_writer *writer)
{
    return entry_is(entry, OPERATION_APPLY, writer) ||
           (is_shoal(writer) && writer->subresource[0] == '\0' &&
            string_equal(field_text(entry, "manager"), BEFORE_FIRST_APPLY));
}

/* Returns true if the fields of `shoal apply` are not listed. */
static bool has_unlisted_fields(const json_t *entries, const struct managed_type *type)
{
    JSON_ARRAY_FOREACH (entry, entries)
        if (string_equal(field_text(entry, "operation"), OPERATION_APPLY))
            return false;
    return !managed_type_is_status(type);
}

/* Returns true if the writer's fields are the unlisted ones, and remain so. */
static bool stays_unlisted(const json_t *entries, const struct managed_type *type,
                           const struct model_writer *writer)
{
    return is_shoal(writer) && writer->subresource[0] == '\0' && has_unlisted_fields(entries, type);
}

/* Returns a new set of the fields that the document lists. It always has the metadata. */
static json_t *listed_fields(const struct managed_type *type, json_t *document)
{
    json_auto_t *stripped = managed_strip(type, document);
    return fields_listed(stripped, type->schema);
}

/* Returns a new reference to the document in the type's version. */
static json_t *converted(const struct managed_type *type, json_t *document)
{
    if (type->kind->legacy_version == NULL)
        return json_incref(document);
    json_t *copy = model_json_copy(document);
    managed_convert(type, copy);
    return copy;
}

/* Removes the fields in `applied` from `merged`, which it converts to the version of that set. */
static void prune_in(const struct managed_type *type, json_t *merged, json_t *applied, json_t *kept)
{
    managed_convert(type, merged);
    if (managed_type_is_status(type)) { /* The computed fields have no entry. */
        json_auto_t *computed = listed_fields(type, merged);
        fieldset_subtract(computed, applied);
        fieldset_add(kept, computed);
    }
    fields_prune(merged, applied, kept, type->schema);
}

/* Removes what the writer applied before, unless `kept` has it or another manager owns it. A client
 * can store many entries for one writer, so they are united first. */
static void prune(json_t *merged, const json_t *entries, json_t *kept,
                  const struct managed_type *type, const struct model_writer *writer)
{
    json_auto_t *applied = model_json_require(json_object());
    struct managed_type own = *type;
    JSON_ARRAY_FOREACH (entry, entries) {
        fieldset_add(is_own(entry, writer) ? applied : kept, entry_set(entry));
        if (is_own(entry, writer))
            own = entry_type(entry, type->kind);
    }
    if (json_object_size(applied) > 0)
        prune_in(&own, merged, applied, kept);
    managed_convert(type, merged);
    if (stays_unlisted(entries, type, writer)) {
        json_auto_t *all = listed_fields(type, merged);
        fields_prune(merged, all, kept, type->schema);
    }
}

static bool has_foreign_entries(const json_t *entries, const struct model_kind_info *kind)
{
    JSON_ARRAY_FOREACH (entry, entries)
        if (entry_type(entry, kind).foreign != NULL)
            return true;
    return false;
}

/* Like `prune`, after the merge. `listed` has the fields of the new configuration. */
static void prune_foreign(json_t **merged, const json_t *entries, json_t *listed,
                          const struct managed_type *type, const struct model_writer *writer)
{
    json_auto_t *kept =
        json_pack("[{s:s, s:O}]", "apiVersion", type->api_version, "fieldsV1", listed);
    json_auto_t *applied = json_array();
    JSON_ARRAY_FOREACH (entry, entries)
        json_array_append(is_own(entry, writer) ? applied : kept, entry);
    if (stays_unlisted(entries, type, writer))
        model_json_push(applied, json_pack("{s:s, s:o}", "apiVersion", type->api_version,
                                           "fieldsV1", listed_fields(type, *merged)));
    /* A client can store more entries for one writer, but only `shoal apply` has two. */
    for (size_t i = 0; i < json_array_size(applied) && i < 2; i++) {
        json_t *pruned =
            managed_prune_versions(type, writer, *merged, json_array_get(applied, i), kept);
        json_decref(*merged);
        *merged = pruned;
    }
}

/* Updates the annotation that client-side `kubectl apply` uses as its base. */
static void renew_last_applied(json_t *merged, json_t *config, const struct model_writer *writer)
{
    json_t *annotations = field_at(merged, "metadata.annotations");
    buf_auto_t text = BUF_INIT;
    if (!string_equal(writer->manager, MANAGER_KUBECTL) ||
        json_string_length(json_object_get(annotations, LAST_APPLIED)) == 0)
        return;
    json_t *copy = model_json_copy(config);
    json_object_del(field_at(copy, "metadata.annotations"), LAST_APPLIED);
    model_json_dump_into(copy, &text);
    buf_append_byte(&text, '\n');
    model_json_put(annotations, LAST_APPLIED, json_stringn(buf_text(&text), text.size_bytes));
}

/* Returns false if the writer has not applied the object before, so that nothing can be pruned. */
static bool has_applied(const json_t *stored, const struct model_writer *writer)
{
    JSON_ARRAY_FOREACH (item, stored)
        if (is_own(item, writer))
            return true;
    return is_shoal(writer);
}

/* Copies all but the managers, which are computed after the merge. */
static json_t *copy_fields(json_t *live)
{
    json_auto_t *shallow = model_json_require(json_copy(live));
    json_object_set_new(shallow, "metadata", json_copy(json_object_get(live, "metadata")));
    json_object_del(json_object_get(shallow, "metadata"), "managedFields");
    return model_json_copy(shallow);
}

json_t *model_apply_merge(json_t *live, json_t *config, const struct model_kind_info *kind,
                          const struct model_writer *writer)
{
    const struct managed_type type = managed_type_of(kind, writer->api_version);
    model_json_prepare();
    if (live == NULL)
        return model_json_copy(config);
    const bool may_prune = has_applied(entries_of(live), writer);
    json_t *merged = copy_fields(live);
    json_auto_t *entries = entries_load(may_prune ? entries_of(live) : NULL, kind);
    config = converted(&type, config);
    json_auto_t *kept = listed_fields(&type, may_prune ? config : NULL);
    const bool is_foreign = has_foreign_entries(entries, kind);
    if (!is_foreign)
        prune(merged, entries, kept, &type, writer);
    model_patch_apply(merged, config, type.schema);
    if (is_foreign)
        prune_foreign(&merged, entries, kept, &type, writer);
    renew_last_applied(merged, config, writer);
    json_decref(config);
    return merged;
}

/* ---- Apply: the managers */

/* Lists the fields that no entry has under a manager of their own. */
static void list_unlisted(json_t *entries, json_t *live, const struct managed_type *type,
                          const struct model_writer *writer)
{
    const struct model_writer unknown = {
        .manager = BEFORE_FIRST_APPLY, .api_version = type->api_version, .subresource = ""};
    /* If there are entries, their managers may have written everything but the server's choices. */
    json_t *request = json_array_size(entries) > 0 ? json_null() : NULL;
    json_auto_t *empty = managed_view(type, NULL, NULL, false);
    json_auto_t *view = view_of(type, writer, live, request, false);
    json_auto_t *set = fields_changed(empty, view, type->schema), *owned = json_object();
    JSON_ARRAY_FOREACH (item, entries)
        fieldset_add(owned, entry_set(item));
    fieldset_subtract(set, owned);
    json_t *entry = entries_require(entries, OPERATION_UPDATE, &unknown);
    fieldset_add(entry_set(entry), set);
    entry_touch(entry, writer->time);
}

/* Returns a new set of the fields that still match kubectl's last-applied annotation, or NULL.
 * kubectl may change them regardless of their owner. */
static json_t *last_applied_fields(const json_t *live, json_t *view,
                                   const struct managed_type *type,
                                   const struct model_writer *writer)
{
    const char *text = model_json_text(field_at(live, "metadata.annotations"), LAST_APPLIED);
    struct model_object object;
    struct model_issues issues = {.items = NULL};
    json_t *set = NULL;
    if (text == NULL || !string_equal(writer->manager, MANAGER_KUBECTL))
        return NULL;
    json_t *config = model_json_parse(text, MODEL_OBJECT_VALUES_MAX);
    if (string_equal(field_text(config, "apiVersion"), type->api_version))
        set = listed_fields(type, config);
    /* Compare the normalized values. */
    if (set != NULL && model_load_json(config, NULL, &object, &issues) == 0) {
        json_decref(config);
        config = model_stored_parse(object.canonical, object.size_bytes);
        model_object_fini(&object);
    }
    if (set != NULL) {
        json_auto_t *applied = managed_view(type, config, NULL, false);
        json_auto_t *changed = fields_changed(view, applied, type->schema);
        fieldset_subtract(set, changed);
    }
    model_issues_fini(&issues);
    json_decref(config);
    return set;
}

struct conflicts {
    model_conflict each;
    void *context;
    const json_t *entry;
};

static void report_conflict(void *context, const char *path)
{
    const struct conflicts *conflicts = context;
    conflicts->each(conflicts->context, conflicts->entry, path);
}

/* Narrows `changed` to the fields that `config` asks for, because defaults never conflict. It also
 * gains the fields that `config` sets to a zero value, which is not stored. */
static void select_taken(struct difference *difference, const struct managed_type *type,
                         json_t *config)
{
    if (type->foreign != NULL) /* A webhook cannot convert a part of an object. */
        return;
    json_auto_t *asked = converted(type, config);
    fieldset_add(difference->changed, difference->removed);
    intersect(&difference->changed, fields_changed(difference->before, asked, type->schema));
}

/* Removes the fields that the apply changes from the other managers. Reports them as conflicts,
 * unless `conflicts` is NULL. */
static void take_fields(json_t *entries, struct differences *differences,
                        const struct model_writer *writer, struct conflicts *conflicts)
{
    const struct model_managed_write *write = differences->write;
    json_t *denied[MANAGED_TYPES_MAX] = {NULL};
    JSON_ARRAY_FOREACH (entry, entries) {
        const struct managed_type type = entry_type(entry, write->kind);
        size_t version = managed_type_index(&type);
        if (is_own(entry, writer))
            continue;
        struct difference *difference = difference_in(differences, &type);
        if (denied[version] == NULL) {
            json_auto_t *allowed =
                last_applied_fields(write->live, difference->before, &type, writer);
            select_taken(difference, &type, write->config);
            denied[version] = model_json_copy(difference->changed);
            fieldset_subtract(denied[version], allowed);
        }
        if (conflicts != NULL) {
            json_auto_t *common = fieldset_common(entry_set(entry), denied[version]);
            conflicts->entry = entry;
            fieldset_each(common, report_conflict, conflicts);
        }
        fieldset_subtract(entry_set(entry), difference->changed);
        fieldset_subtract(entry_set(entry), difference->removed);
    }
    for (size_t i = 0; i < MANAGED_TYPES_MAX; i++)
        json_decref(denied[i]);
}

/* Replaces the writer's fields with those of `config`, and returns its entry. */
static json_t *put_applied(json_t *entries, json_t *config, const struct managed_type *type,
                           const struct model_writer *writer)
{
    JSON_ARRAY_FOREACH (item, entries)
        if (is_own(item, writer))
            json_object_clear(entry_set(item));
    json_t *entry = entries_require(entries, OPERATION_APPLY, writer);
    config = converted(type, config);
    json_t *set = listed_fields(type, config);
    if (json_object_size(json_object_get(set, "f:metadata")) == 0)
        json_object_del(set, "f:metadata");
    model_json_put(entry, "fieldsV1", set);
    model_json_put(entry, "apiVersion", json_string(type->api_version));
    json_decref(config);
    return entry;
}

/* Returns true if the write changes a field. Most applies do not, so that case needs no views. */
static bool changes_fields(struct differences *differences, const struct managed_type *type)
{
    const struct model_managed_write *write = differences->write;
    if (write->live == NULL)
        return true;
    json_auto_t *before = managed_strip(type, write->live),
                *after = managed_strip(type, write->after);
    bool is_same = json_equal(before, after);
    if (is_same)
        return false;
    const struct difference *difference = difference_in(differences, type);
    return json_object_size(difference->changed) + json_object_size(difference->removed) > 0;
}

bool model_apply_is_unlisted(const json_t *live, const struct model_writer *writer)
{
    return is_shoal(writer) && writer->subresource[0] == '\0' && entries_of(live) == NULL;
}

json_t *model_apply_managed(const struct model_managed_write *write,
                            const struct model_writer *writer, model_conflict conflict,
                            void *context)
{
    const struct managed_type type = managed_type_of(write->kind, writer->api_version);
    struct conflicts conflicts = {.each = conflict, .context = context};
    struct differences differences = {.write = write, .writer = writer};
    model_json_prepare();
    json_t *entries = entries_load(entries_of(write->live), write->kind);
    bool is_listed = !stays_unlisted(entries, &type, writer);
    bool changes = changes_fields(&differences, &type);
    if (write->live != NULL && is_listed && has_unlisted_fields(entries, &type)) {
        /* Use the version of the creator's entry, so that its fields are recognized. */
        const struct managed_type first = json_array_size(entries) > 0
                                              ? entry_type(json_array_get(entries, 0), write->kind)
                                              : type;
        list_unlisted(entries, write->live, &first, writer);
    }
    if (changes)
        take_fields(entries, &differences, writer, conflict != NULL ? &conflicts : NULL);
    if (is_listed)
        entry_touch(put_applied(entries, write->config, &type, writer),
                    changes ? writer->time : "");
    differences_fini(&differences);
    return entries_finish(entries);
}

/* ---- Other writes */

const char *model_replicas_path(const struct model_kind_info *kind)
{
    if (kind->custom == NULL)
        return "spec.replicas";
    const char *path = field_text(kind->custom->spec, "subresources.scale.specReplicasPath");
    return path + (path[0] == '.');
}

/* Returns true for [] and [{}], with which a client clears the managers. */
static bool is_reset(const json_t *given)
{
    const json_t *first = json_array_get(given, 0);
    return json_is_array(given) &&
           (first == NULL ||
            (json_array_size(given) == 1 && json_is_object(first) && json_object_size(first) == 0));
}

json_t *model_update_managed(const struct model_managed_write *write,
                             const struct model_writer *writer)
{
    const struct managed_type type = managed_type_of(write->kind, writer->api_version);
    struct differences differences = {.write = write, .writer = writer};
    const json_t *stored = entries_of(write->live);
    const json_t *given = writer->subresource[0] == '\0' ? entries_of(write->request) : NULL;
    model_json_prepare();
    if (write->live == NULL ? is_shoal(writer) : is_reset(given))
        return NULL;
    bool replaces = !json_equal(given, stored) && entries_are_valid(given);
    json_t *entries = entries_load(replaces ? given : stored, write->kind);
    JSON_ARRAY_FOREACH (entry, entries) {
        const struct managed_type own = entry_type(entry, write->kind);
        const struct difference *difference = difference_in(&differences, &own);
        fieldset_subtract(entry_set(entry), difference->changed);
        fieldset_subtract(entry_set(entry), difference->removed);
    }
    json_t *changed = difference_in(&differences, &type)->changed;
    /* A Scale omits a count of zero, so scaling to zero leaves the field without an owner. */
    bool disowns = string_equal(writer->subresource, "scale") &&
                   field_number(write->after, model_replicas_path(write->kind), 0) == 0;
    if (json_object_size(changed) > 0 && !disowns) {
        json_t *entry = entries_require(entries, OPERATION_UPDATE, writer);
        fieldset_add(entry_set(entry), changed);
        entry_touch(entry, writer->time);
    }
    differences_fini(&differences);
    return entries_finish(entries);
}

void model_object_set_managed(struct model_object *object, json_t *managed)
{
    static const char key[] = "\"name\":";
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    struct buf text = BUF_INIT;
    if (managed == NULL)
        return;
    /* Keys are sorted, and no field of the metadata lies between these two. */
    const struct bytes name = slice_member(slice_from_member(body, "metadata"), "name");
    ASSERT(name.size_bytes > 0);
    size_t head_bytes = (size_t)(name.data - body.data) - strlen(key);
    buf_append(&text, body.data, head_bytes);
    buf_append_text(&text, "\"managedFields\":");
    model_json_dump_into(json_incref(managed), &text);
    buf_append_byte(&text, ',');
    buf_append(&text, body.data + head_bytes, body.size_bytes - head_bytes);
    mem_free(object->canonical);
    object->canonical = (char *)buf_take(&text, &object->size_bytes);
}
