/* Relates documents to field sets (field_set.h). The schema decides which values have parts that
 * different managers can own. */
#ifndef SHOAL_MODEL_PATCH_FIELDS_H
#define SHOAL_MODEL_PATCH_FIELDS_H

#include <jansson.h>

#include "model/schema/schema.h"

/* How a value is owned and merged. */
enum fields_kind {
    FIELDS_WHOLE, /* A scalar or atomic value. */
    FIELDS_MAP,   /* A map or object, merged by key. */
    FIELDS_LIST,  /* A list whose items have merge keys, or a set of strings. */
};
/* `field` is NULL for a value that the schema does not describe. */
enum fields_kind fields_kind_of(const struct model_schema_field *field, const json_t *value);
/* Return the schema of a member of a FIELDS_MAP (or NULL), and of an item of a FIELDS_LIST. */
const struct model_schema_field *fields_member(const struct model_schema_field *field,
                                               const char *name);
struct model_schema_field fields_item(const struct model_schema_field *field);
struct model_schema_field fields_root(const struct model_schema_object *schema);

/* These three functions return a new, possibly empty set. `fields_listed` has what an applier of
 * `config` owns, `fields_changed` what `after` adds or modifies, and `fields_added` what only
 * `after` has. */
json_t *fields_listed(json_t *config, const struct model_schema_object *schema);
json_t *fields_changed(const json_t *before, json_t *after,
                       const struct model_schema_object *schema);
json_t *fields_added(const json_t *before, json_t *after, const struct model_schema_object *schema);

/* Deletes the fields in `dropped` from the document, except those in `kept`. An object goes with
 * all of its defaults if `kept` has nothing in it. A list item goes unless `kept` has the item
 * itself. */
void fields_prune(json_t *document, json_t *dropped, json_t *kept,
                  const struct model_schema_object *schema);

/* Where `set` lists the parts of an atomic value, as after a change of its schema, replaces them
 * with the value itself. */
void fields_collapse(json_t *set, const struct model_schema_object *schema);

#endif
