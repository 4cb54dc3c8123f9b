#include "src/model/patch/managed_versions.h"

#include "base/json_foreach.h"
#include "src/model/encoding/json/json.h"
#include "src/model/patch/field_set.h"
#include "src/model/patch/fields.h"
#include "src/model/patch/managed_entries.h"

size_t managed_type_index(const struct managed_type *type)
{
    return type->foreign != NULL ? 2 + (size_t)(type->foreign - type->foreign->definition->versions)
                                 : type->legacy != NULL;
}

static void convert(const struct managed_type *type, const struct model_writer *writer,
                    json_t **document)
{
    writer->converter->convert(writer->converter, type->api_version, document);
}

json_t *managed_in_version(const struct managed_type *type, const struct model_writer *writer,
                           json_t *document)
{
    json_incref(document);
    if (document != NULL && type->foreign != NULL)
        convert(type, writer, &document);
    return document;
}

static json_t *copy_in_version(const struct managed_type *type, const struct model_writer *writer,
                               json_t *document)
{
    json_t *copy = model_json_copy(document);
    convert(type, writer, &copy);
    return copy;
}

/* Returns a new set of what the entries in the type's version own. */
static json_t *owned_in(const struct managed_type *type, const json_t *entries)
{
    json_t *set = model_json_require(json_object());
    JSON_ARRAY_FOREACH (entry, entries)
        if (entry_type(entry, type->kind).foreign == type->foreign)
            fieldset_add(set, entry_set(entry));
    return set;
}

static json_t *fields_of(const struct managed_type *type, json_t *document)
{
    json_auto_t *stripped = managed_strip(type, document), *empty = managed_strip(type, NULL);
    return fields_added(empty, stripped, type->schema);
}

/* Replaces `*pruned` with a document in the type's version, to which the fields of `merged` that
 * the entries of that version own have been added again. */
static void restore_owned(const struct managed_type *type, const struct model_writer *writer,
                          json_t *merged, const json_t *entries, json_t **pruned)
{
    json_t *whole = copy_in_version(type, writer, merged), *kept = owned_in(type, entries);
    convert(type, writer, pruned);
    json_auto_t *dropped = fields_of(type, whole), *remaining = fields_of(type, *pruned);
    fieldset_add(kept, remaining);
    fieldset_subtract(dropped, kept);
    fields_prune(whole, dropped, kept, type->schema);
    json_decref(*pruned);
    *pruned = whole;
    json_decref(kept);
}

json_t *managed_prune_versions(const struct managed_type *type, const struct model_writer *writer,
                               json_t *merged, const json_t *applied, const json_t *kept)
{
    const struct managed_type own = entry_type(applied, type->kind);
    bool is_restored[MANAGED_TYPES_MAX] = {false};
    json_auto_t *whole = copy_in_version(&own, writer, merged), *owned = owned_in(&own, kept);
    json_t *pruned = model_json_copy(whole);
    fields_prune(pruned, entry_set(applied), owned, own.schema);
    const bool has_pruned = !json_equal(pruned, whole);
    if (!has_pruned) {
        json_decref(pruned);
        return json_incref(merged);
    }
    is_restored[managed_type_index(&own)] = true;
    JSON_ARRAY_FOREACH (item, kept) {
        const struct managed_type other = entry_type(item, type->kind);
        if (!is_restored[managed_type_index(&other)])
            restore_owned(&other, writer, merged, kept, &pruned);
        is_restored[managed_type_index(&other)] = true;
    }
    convert(type, writer, &pruned);
    return pruned;
}
