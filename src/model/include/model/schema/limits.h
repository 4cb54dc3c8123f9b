/* Limits on a JSON document's depth and number of values (docs/adr/0059). They are checked first,
 * because they affect CPU time and stack usage more than the byte size does. */
#ifndef SHOAL_MODEL_SCHEMA_LIMITS_H
#define SHOAL_MODEL_SCHEMA_LIMITS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

/* Maximum nesting of maps and lists. Real fields reach a depth of about 15, or 20 in
 * managedFields. */
#define MODEL_DEPTH_MAX 64
/* Maximum JSON values in a user-written object. A large real workload has about 2,000. */
#define MODEL_OBJECT_VALUES_MAX 32768
/* Maximum total items in an object's lists that have a merge key (variables, ports, mounts and so
 * on). Each item has its own managedFields entry, so it costs several times as much as other
 * values. */
#define MODEL_NAMED_ITEMS_MAX 4096
/* Maximum JSON values in a request, including any managedFields and status that the client
 * sends. */
#define MODEL_REQUEST_VALUES_MAX 60000

/* Parses user-supplied JSON. Returns a new reference to a value of any type, or NULL with
 * ERROR_LIMIT (as soon as a limit is exceeded) or ERROR_INVALID. */
json_t *model_parse_bounded(struct bytes text, size_t values_max, struct error *error);

/* Adds the number of values in `json` to `*values_count`. `depth` is the number of maps and lists
 * that enclose `json`. Returns 0, or -1 with ERROR_LIMIT as soon as a limit is exceeded. */
int model_measure(const json_t *json, size_t depth, size_t values_max, size_t *values_count,
                  struct error *error);

#endif
