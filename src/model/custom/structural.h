/* Structural schemas (KEP-2335): the subset of OpenAPI v3 that describes a custom resource. A
 * schema is its JSON. Every function tolerates any JSON, because a peer may store any body. */
#ifndef SHOAL_MODEL_CUSTOM_STRUCTURAL_H
#define SHOAL_MODEL_CUSTOM_STRUCTURAL_H

#include "base/json_text.h"
#include "model/cel.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"

#define X_EMBEDDED      "x-kubernetes-embedded-resource"
#define X_INT_OR_STRING "x-kubernetes-int-or-string"
#define X_LIST_KEYS     "x-kubernetes-list-map-keys"
#define X_LIST_TYPE     "x-kubernetes-list-type"
#define X_MAP_TYPE      "x-kubernetes-map-type"
#define X_PRESERVE      "x-kubernetes-preserve-unknown-fields"
#define X_VALIDATIONS   "x-kubernetes-validations"

/* The work that validating one document may take, in steps of a few nanoseconds. */
#define STRUCTURAL_STEPS_MAX 8000000

static inline bool schema_has(const json_t *schema, const char *flag)
{
    return json_is_true(json_object_get(schema, flag));
}

/* Returns "" if the keyword is missing. */
static inline const char *schema_text(const json_t *schema, const char *keyword)
{
    return json_text(json_object_get(schema, keyword));
}

static inline json_t *schema_property(const json_t *schema, const char *name)
{
    return json_object_get(json_object_get(schema, "properties"), name);
}

/* Returns the schema of an object's member, or NULL if it has none. */
static inline json_t *schema_member(const json_t *schema, const char *name)
{
    json_t *property = schema_property(schema, name);
    json_t *others = json_object_get(schema, "additionalProperties");
    return property != NULL ? property : json_is_object(others) ? others : NULL;
}

/* ---- keywords.c */
/* Checks the names and types of the keywords in a schema, and removes unknown and empty ones. */
void structural_decode(struct model_checker *checker, json_t *schema,
                       const struct model_path *path);

/* ---- structural.c */
/* The remaining budget for checking the schemas of one definition. */
struct structural_budget {
    int64_t steps_left;
    struct cel_budget rules;
};

/* Checks that a decoded schema is structural and that its patterns, defaults and rules are valid.
 */
void structural_check(struct model_checker *checker, json_t *schema, bool has_status,
                      const struct model_path *path, struct structural_budget *budget);

/* ---- coerce.c. Both functions change `value` in place. */
/* Removes the fields that the schema lacks, and reports them unless `checker` is NULL. A resource
 * also keeps apiVersion, kind and metadata. */
void structural_prune(struct model_checker *checker, const json_t *schema, bool is_resource,
                      json_t *value, const struct model_path *path);
/* Removes the nulls that the schema does not allow, and adds defaults. Returns false, with some
 * defaults missing, if they would add more than MODEL_OBJECT_VALUES_MAX values or 1 MiB. */
bool structural_default(const json_t *schema, json_t *value);

/* ---- validate.c */
/* Validates a pruned and defaulted value. `old` is its stored version, or NULL. As in Kubernetes
 * (KEP-4008), parts that have not changed are not validated again. */
void structural_validate(struct model_checker *checker, const json_t *schema, json_t *value,
                         const json_t *old, const struct model_path *path, int64_t *steps_left);
/* Returns a new index of the items in a list with this schema. `list` may be NULL. */
json_t *structural_index_items(const json_t *schema, const json_t *list, int64_t *steps_left);
/* Returns the item in the index that has the same keys as `item`, or NULL. */
const json_t *structural_find_item(const json_t *schema, const json_t *index, const json_t *item,
                                   int64_t *steps_left);

/* ---- string_formats.c */
/* Returns false if `format` is known and `text` violates it. */
bool structural_format_fits(const char *format, const char *text, int64_t *steps_left);

#endif
