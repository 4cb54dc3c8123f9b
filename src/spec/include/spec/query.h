/* Parses and evaluates label and field selectors from URLs and -l, such as "app=web,tier in (a,
 * b),!old" and "metadata.name=x,status.phase!=Running". */
#ifndef SHOAL_SPEC_QUERY_H
#define SHOAL_SPEC_QUERY_H

#include <jansson.h>
#include <stdbool.h>

#include "base/error.h"
#include "spec/kind.h"

#define SPEC_QUERY_TERMS_MAX 64

struct spec_query_term {
    char *key;    /* A label key or field path. */
    bool negated; /* For !=, notin and !. */
    bool exists;  /* Tests only whether the label exists. */
    char **values;
    size_t values_count;
};

/* All terms must match. A zeroed query matches everything. */
struct spec_query {
    struct spec_query_term labels[SPEC_QUERY_TERMS_MAX], fields[SPEC_QUERY_TERMS_MAX];
    size_t labels_count, fields_count;
};

/* Parses the selectors; either may be NULL or "". Returns 0, or -1 with ERROR_INVALID and nothing
 * to free. Selectable fields are metadata.name, metadata.namespace and those that the kind
 * lists. */
int spec_query_parse(const struct spec_kind_info *kind, const char *label_selector,
                     const char *field_selector, struct spec_query *ret_query, struct error *error);
void spec_query_fini(struct spec_query *query); /* Accepts a zeroed struct. */

/* Returns true if the API object matches. Missing fields compare as "". */
bool spec_query_matches(const struct spec_query *query, const json_t *object);

#endif
