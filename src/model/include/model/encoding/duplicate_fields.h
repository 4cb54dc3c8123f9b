/* Parsers for request bodies, in which a key may occur twice. As in Kubernetes, the last value
 * wins, and the request's fieldValidation decides whether that is an error. */
#ifndef SHOAL_MODEL_ENCODING_DUPLICATE_FIELDS_H
#define SHOAL_MODEL_ENCODING_DUPLICATE_FIELDS_H

#include "model/encoding/yaml_reader.h"

/* Maximum paths that are reported for one body. */
#define MODEL_DUPLICATES_MAX 20

/* Like `model_documents_parse`, but appends the paths of duplicate keys to the array
 * `duplicates`. */
int model_documents_parse_lenient(struct bytes text, const struct model_limits *limits,
                                  json_t *duplicates, struct model_documents *ret_documents,
                                  struct error *error);
/* Like `model_parse_bounded`, but appends the paths of duplicate keys to the array `duplicates`.
 * If `keys_max` is not 0, the result is that of the YAML parser: it limits the size of a map, a key
 * counts as a value, and 1.0 is an integer. */
json_t *model_parse_lenient(struct bytes text, size_t values_max, size_t keys_max,
                            json_t *duplicates, struct error *error);

#endif
