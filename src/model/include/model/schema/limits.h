/*
 * Limits on the size of JSON documents (docs/adr/0059). Time and stack use grow with the number of
 * values and with their depth rather than with bytes, so both are limited before any other work.
 */
#ifndef SHOAL_MODEL_SCHEMA_LIMITS_H
#define SHOAL_MODEL_SCHEMA_LIMITS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

/* Nested maps and lists. The deepest field of any kind is at about 15, its managedFields at 20. */
#define MODEL_DEPTH_MAX 64
/* Values in one object as a user writes it. A large real workload has about 2,000. */
#define MODEL_OBJECT_VALUES_MAX 32768
/* Items of lists with a merge key (variables, ports, mounts and so on) in one object. Each has an
 * entry of its own in managedFields, which makes it several times as expensive as other values. */
#define MODEL_NAMED_ITEMS_MAX 4096
/* Values in one request: an object, and its managedFields and status if a client sends them back.
 */
#define MODEL_REQUEST_VALUES_MAX 60000

/* Parses user-supplied JSON. Returns a new reference to a value of any type, or NULL with
 * ERROR_LIMIT (checked before anything is allocated) or ERROR_INVALID. */
json_t *model_parse_bounded(struct bytes text, size_t values_max, struct error *error);

/* Adds the values in `json` to `*values_count`. `depth` is the number of maps and lists that
 * enclose it. Returns 0, or -1 with ERROR_LIMIT as soon as a limit is exceeded. */
int model_measure(const json_t *json, size_t depth, size_t values_max, size_t *values_count,
                  struct error *error);

#endif
