/* The canonical form of objects. Equivalent objects have identical bytes, so changes are detected
 * by comparing bytes. The form is compact JSON with sorted keys, Kubernetes defaults and normalized
 * quantities. It omits nulls, empty values, status and server-managed metadata (uid,
 * resourceVersion, generation, timestamps, managedFields). */
#ifndef SHOAL_MODEL_VALIDATION_CANONICAL_H
#define SHOAL_MODEL_VALIDATION_CANONICAL_H

#include <jansson.h>

#include "base/error.h"
#include "model/kind.h"

/* Converts `json` to NUL-terminated canonical JSON without modifying it. An invalid document fails
 * with ERROR_INVALID and its first issue; model/load.h reports all issues. Free the result with
 * `mem_free`. */
int model_canonicalize(json_t *json, char **ret_text, size_t *ret_size_bytes, struct error *error);

/* Serializes an object that a controller built from canonical parts. The object is not validated,
 * because kinds that users cannot write have no schema. Free the result with `mem_free`. */
char *model_dump_generated(const json_t *json, size_t *ret_size_bytes);

#endif
