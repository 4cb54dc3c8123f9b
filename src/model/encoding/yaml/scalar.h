/* Resolves YAML 1.1 scalars as the Kubernetes tools do. */
#ifndef SHOAL_MODEL_ENCODING_YAML_SCALAR_H
#define SHOAL_MODEL_ENCODING_YAML_SCALAR_H

#include <jansson.h>
#include <stddef.h>

/* Converts an unquoted, untagged scalar to null, a boolean (true/yes/on/y), an integer (base 2, 8,
 * 10 or 16), a float or a string. A float with an integral value becomes an integer. Returns NULL
 * for infinity and NaN, which JSON cannot represent. */
json_t *model_scalar_resolve(const char *text, size_t size_bytes);

/* Returns true if `text` would not be parsed as the same string without quotes. */
bool model_scalar_needs_quotes(const char *text, size_t size_bytes);

#endif
