/* The parsed form of a JSONPath template, built by jsonpath_parse.c and evaluated by jsonpath.c. */
#ifndef SHOAL_MODEL_ENCODING_JSONPATH_INTERNAL_H
#define SHOAL_MODEL_ENCODING_JSONPATH_INTERNAL_H

#include <stddef.h>
#include <stdint.h>

#include "model/encoding/jsonpath.h"

struct jsonpath_filter;

enum jsonpath_step_kind {
    STEP_FIELD,       /* A field: .name or ['name']. */
    STEP_ELEMENTS,    /* An index or slice: [2], [-1], [1:3] or [::2]. */
    STEP_ALL,         /* .*, [*] */
    STEP_DESCENDANTS, /* ".." selects the value and all its descendants. */
    STEP_FILTER,      /* A filter, such as [?(@.ready==true)]. */
};

struct jsonpath_step {
    enum jsonpath_step_kind kind;
    /* As in [0,2]: the next step has the same input, and the results are combined. */
    bool is_union;
    char *name;
    int64_t from, to, by; /* `to` is exclusive, or INT64_MAX for an open end. `by` is positive. */
    struct jsonpath_filter *filter;
};

struct jsonpath_path {
    bool from_root; /* "$": starts at the document root instead of the current `range` element. */
    struct jsonpath_step *steps;
    size_t steps_count, steps_capacity;
};

struct jsonpath_operand {
    json_t *literal; /* If NULL, the operand is `path`. */
    struct jsonpath_path path;
};

struct jsonpath_filter {
    struct jsonpath_operand left, right;
    char comparison[3]; /* Such as "==" or "<". If empty, the filter tests whether `left` exists. */
};

enum jsonpath_part_kind { PART_TEXT, PART_PATH, PART_RANGE, PART_END };

struct jsonpath_part {
    enum jsonpath_part_kind kind;
    struct buf text;
    struct jsonpath_path path;
    size_t end; /* For PART_RANGE, the index of the matching PART_END. */
};

struct jsonpath {
    struct jsonpath_part *parts;
    size_t parts_count, parts_capacity;
};

#endif
