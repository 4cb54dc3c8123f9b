/*
 * Sets of fields of a document, in the form that Kubernetes gives them in metadata.managedFields
 * (FieldsV1): {"f:spec": {"f:replicas": {}, "f:ports": {"k:{\"port\":80}": {".": {}}}}}. "f:" is a
 * field or the key of a map, "k:" an item of a list that has merge keys, "v:" a text of a list
 * that is a set, "." the item itself, and {} a field that has one owner as a whole.
 */
#ifndef SHOAL_SPEC_FIELDSET_H
#define SHOAL_SPEC_FIELDSET_H

#include <jansson.h>

#include "base/buf.h"
#include "list_index.h"
#include "schema.h"

/* The fields of `after` that are not in `before` or have another value there; `before` NULL: all.
 * New reference, may be empty. */
json_t *fieldset_changed(const json_t *before, json_t *after,
                         const struct spec_schema_object *schema);

/* Returns whether `set`, which a client may have sent, has the form described above. The functions
 * below require it. */
bool fieldset_is_valid(json_t *set);

/* Both change `set` in place. */
void fieldset_add(json_t *set, json_t *other);
void fieldset_subtract(json_t *set, json_t *other);
/* New reference. */
json_t *fieldset_common(json_t *a, json_t *b);

/* Takes from `set` also what would break up a list's item of which `others` own a part: the item
 * itself and the fields that name it. */
void fieldset_spare_items(json_t *set, json_t *others);

/* Deletes the fields from the document, and what is empty then. */
void fieldset_remove(json_t *document, json_t *set, const struct spec_schema_object *schema);

/* Calls `each` with ".spec.template.spec.containers[name=\"web\"].image". */
void fieldset_each(json_t *set, void (*each)(void *context, const char *path), void *context);

/* The index of the item of `list` with the same keys as `item`; SIZE_MAX: none. Looks at `guess`
 * first. */
size_t fieldset_find_item(struct list_index *index, const json_t *list, const json_t *item,
                          size_t guess);

/* How clients own and merge a field. */
enum fieldset_kind {
    FIELDSET_WHOLE,  /* a scalar, or what belongs to one owner as a whole */
    FIELDSET_FIELDS, /* a map or an object: by key */
    FIELDSET_ITEMS,  /* a list: by the merge keys of its items */
    FIELDSET_TEXTS,  /* a list that is a set of texts */
};
enum fieldset_kind fieldset_kind_of(const struct spec_schema_field *field, const json_t *value);
/* What is known of a member of an object or map; NULL: nothing, it is a whole. */
const struct spec_schema_field *fieldset_member(const struct spec_schema_field *field,
                                                const char *name);

#endif
