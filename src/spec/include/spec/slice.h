/*
 * Finds single values in canonical JSON without building a tree. Controllers ask every object for
 * its owners, and to parse a whole pod template for that costs far more than the rest of their
 * work.
 *
 * A slice is the text of one value, borrowed from the document; an empty one is a value that is not
 * there. Text that is not compact JSON gives wrong or empty slices, but never one outside of it.
 * Each call is O(bytes up to the end of the value).
 */
#ifndef SHOAL_SPEC_SLICE_H
#define SHOAL_SPEC_SLICE_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"

/* Returns the member of an object. `key` has no character that JSON escapes. */
struct bytes slice_member(struct bytes object, const char *key);
/* Returns an annotation of a whole Kubernetes object. */
struct bytes slice_annotation(struct bytes canonical, const char *name);
/* Returns the item of a list. */
struct bytes slice_item(struct bytes list, size_t index);
/* Copies a string with a NUL. False, and `text` is "": it is no string, or does not fit. */
bool slice_text(struct bytes value, char *text, size_t text_bytes);
/* Returns true if both values are there and have the same text. */
bool slice_equal(struct bytes a, struct bytes b);
/* Returns the value as a tree, a new reference; NULL: it is not there. */
json_t *slice_parse(struct bytes value);

#endif
