/* kubectl's JSONPath dialect: templates for `-o jsonpath=`, and single paths for `-o
 * custom-columns=` and `--sort-by` (https://kubernetes.io/docs/reference/kubectl/jsonpath/). */
#ifndef SHOAL_MODEL_ENCODING_JSONPATH_H
#define SHOAL_MODEL_ENCODING_JSONPATH_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

struct jsonpath;

/* Parses a template such as `{range .items[*]}{.metadata.name}{end}`. An error includes the
 * position of the problem. */
int jsonpath_parse(const char *text, struct jsonpath **ret_template, struct error *error);
/* Parses one path. Braces and the leading dot are optional: `{.metadata.name}`, `metadata.name`. */
int jsonpath_parse_path(const char *text, struct jsonpath **ret_path, struct error *error);
void jsonpath_free(struct jsonpath *jsonpath);

/* Evaluates the template and appends the result. Missing fields produce no output. */
void jsonpath_print(const struct jsonpath *jsonpath, json_t *document, struct buf *out);
/* Appends a value as a template would: strings without quotes, everything else as JSON. */
void jsonpath_print_value(const json_t *value, struct buf *out);
/* Returns a new array of the values that a single path matches. */
json_t *jsonpath_find(const struct jsonpath *path, json_t *document);
/* Like `jsonpath_find`, but omits matches once it has visited about `steps_max` values. */
json_t *jsonpath_find_within(const struct jsonpath *path, json_t *document, int64_t steps_max);

#endif
