/* Parses and evaluates label and field selectors from URLs and -l, such as "app=web,tier in (a,
 * b),!old" and "metadata.name=x,status.phase!=Running". */
#ifndef SHOAL_MODEL_OBJECT_SELECTORS_H
#define SHOAL_MODEL_OBJECT_SELECTORS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "model/kind.h"

#define MODEL_QUERY_TERMS_MAX 64

struct model_query_term {
    char *key;    /* A label key or field path. */
    bool negated; /* True for the operators "!=", "notin" and "!". */
    bool exists;  /* Tests only whether the label exists. */
    char **values;
    size_t values_count;
};

/* All terms must match. A zeroed query matches everything. */
struct model_query {
    struct model_query_term labels[MODEL_QUERY_TERMS_MAX], fields[MODEL_QUERY_TERMS_MAX];
    size_t labels_count, fields_count;
    bool is_custom; /* Fields have no aliases and no defaults. */
};

/* Parses the selectors; either may be NULL or "". Returns 0, or -1 with ERROR_INVALID and nothing
 * to free. Selectable fields are metadata.name, metadata.namespace and those that the kind
 * lists. */
int model_query_parse(const struct model_kind_info *kind, const char *label_selector,
                      const char *field_selector, struct model_query *ret_query,
                      struct error *error);
void model_query_fini(struct model_query *query); /* Accepts a zeroed struct. */

/* Returns true if the API object matches. Missing fields compare as "". */
bool model_query_matches(const struct model_query *query, const json_t *object);
/* Returns true if an update can change whether an object matches. Names never change. */
bool model_query_can_change(const struct model_query *query);

/* ---- Attributes: the labels and selectable fields of an object, in a compact form */

/* Appends the object's attributes, which are never empty. */
void model_attributes_write(const struct model_kind_info *kind, const json_t *object,
                            struct buf *attributes);
/* Returns the same as `model_query_matches` for the object. */
bool model_attributes_match(const struct model_query *query, const struct model_kind_info *kind,
                            struct bytes attributes);
/* Returns true if any version of the object could match. */
bool model_attributes_may_match(const struct model_query *query, const struct model_kind_info *kind,
                                struct bytes attributes);
json_t *model_attributes_labels(struct bytes attributes); /* Returns a new map. */

#endif
