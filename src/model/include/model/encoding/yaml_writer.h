/* Writes JSON as block-style YAML for `-o yaml`, preserving key order and quoting ambiguous
 * strings. model/encoding/yaml_reader.h parses the output back to the same JSON. */
#ifndef SHOAL_MODEL_ENCODING_YAML_WRITER_H
#define SHOAL_MODEL_ENCODING_YAML_WRITER_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

/* Appends one document, preceded by a "---" line if `text` is not empty. Fails with ERROR_LIMIT if
 * the buffer is full. */
int model_yaml_write(json_t *json, struct buf *text, struct error *error);

#endif
