/* Field sets in the FieldsV1 format of metadata.managedFields: {"f:spec": {"f:replicas": {},
 * "f:ports": {"k:{\"port\":80}": {".": {}}}}}. "f:" is a field or map key, "k:" a list item
 * identified by its merge keys, "v:" a member of a set of strings, "." the item itself, and {} a
 * field that is owned as a whole. */
#ifndef SHOAL_MODEL_PATCH_FIELD_SET_H
#define SHOAL_MODEL_PATCH_FIELD_SET_H

#include <jansson.h>

#include "base/buf.h"
#include "list_index.h"
#include "schema/tables.h"

/* Returns a new, possibly empty set of the fields that `after` adds or changes. If `before` is
 * NULL, that is all fields. */
json_t *fieldset_changed(const json_t *before, json_t *after,
                         const struct model_schema_object *schema);

/* Returns whether `set`, which a client may have sent, has the form described above. The functions
 * below require it. */
bool fieldset_is_valid(json_t *set);

/* Add the fields of `other` to `set`, or remove them from it, in place. */
void fieldset_add(json_t *set, json_t *other);
void fieldset_subtract(json_t *set, json_t *other);
/* Returns the intersection as a new reference. */
json_t *fieldset_common(json_t *a, json_t *b);

/* Protects the list items in which `others` owns a field: removes their "." entries and merge keys
 * from `set`, so that they are not deleted. */
void fieldset_spare_items(json_t *set, json_t *others);

/* Deletes the fields in `set` from the document, along with any maps and lists that become
 * empty. */
void fieldset_remove(json_t *document, json_t *set, const struct model_schema_object *schema);

/* Calls `each` with the path of every field, such as ".spec.containers[name=\"web\"].image". */
void fieldset_each(json_t *set, void (*each)(void *context, const char *path), void *context);

/* Returns the index of the item in `list` with the same keys as `item`, or SIZE_MAX. Tries `guess`
 * first. */
size_t fieldset_find_item(struct list_index *index, const json_t *list, const json_t *item,
                          size_t guess);

/* How a field is owned and merged. */
enum fieldset_kind {
    FIELDSET_WHOLE,   /* A scalar or atomic value. */
    FIELDSET_FIELDS,  /* A map or object, merged by key. */
    FIELDSET_ITEMS,   /* A list, merged by merge keys. */
    FIELDSET_STRINGS, /* A set of strings. */
};
enum fieldset_kind fieldset_kind_of(const struct model_schema_field *field, const json_t *value);
/* Returns the schema of a member of an object, or NULL if the member is treated as atomic. */
const struct model_schema_field *fieldset_member(const struct model_schema_field *field,
                                                 const char *name);

#endif
