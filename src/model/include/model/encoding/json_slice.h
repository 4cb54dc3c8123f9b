/* Finds values in canonical JSON without parsing it into a tree. Controllers read the owners of
 * every object, and parsing whole pod templates would dominate their cost.
 *
 * A slice is the borrowed JSON text of one value, and is empty if the value is missing. JSON that
 * is not compact gives wrong or empty slices, but never out-of-bounds ones. Each call is O(bytes up
 * to the end of the value). */
#ifndef SHOAL_MODEL_ENCODING_JSON_SLICE_H
#define SHOAL_MODEL_ENCODING_JSON_SLICE_H

#include <jansson.h>

#include "base/buf.h"

/* Returns the value with which `text` begins. */
struct bytes slice_first(struct bytes text);
/* Returns a member of an object. `key` must not need JSON escaping. */
struct bytes slice_member(struct bytes object, const char *key);
/* Returns the text from the start of a member's value to the end of `object`, without scanning the
 * value. Use the result only as the `object` of another call. */
struct bytes slice_from_member(struct bytes object, const char *key);

/* A position in an object. To start, set only `object`. */
struct slice_cursor {
    struct bytes object;
    struct bytes key; /* Of the current member, without quotes and still escaped. */
    size_t offset;    /* Of the byte after the current member. */
};
/* Moves to the next member. Returns false if there is none. */
bool slice_next_member(struct slice_cursor *cursor);

/* Returns the value of the annotation `name`. `canonical` is a whole Kubernetes object. */
struct bytes slice_annotation(struct bytes canonical, const char *name);
/* Returns item `index` of a list. */
struct bytes slice_item(struct bytes list, size_t index);
/* Copies a string value and adds a NUL. Returns false and sets `text` to "" if the value is not a
 * string or does not fit. */
bool slice_text(struct bytes value, char *text, size_t text_bytes);
/* Returns true if both values exist and have the same bytes. */
bool slice_equal(struct bytes a, struct bytes b);
/* Parses the value into a new reference. Returns NULL if it is missing. */
json_t *slice_parse(struct bytes value);

/* Parses a whole Kubernetes object, but folds (`model_json_fold`) its managedFields and its spec,
 * which make up nearly all of a large object. With `keeps_spec`, the spec is parsed, and the
 * managedFields become 0. */
json_t *slice_parse_hollow(struct bytes canonical, bool keeps_spec);

#endif
