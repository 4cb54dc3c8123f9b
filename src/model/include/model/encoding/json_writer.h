/* A fast JSON writer. jansson's writer checks every container for cycles and
 * decodes every character, which takes longer than building the document. */
#ifndef SHOAL_MODEL_ENCODING_JSON_WRITER_H
#define SHOAL_MODEL_ENCODING_JSON_WRITER_H

#include <jansson.h>

#include "base/buf.h"

/* Appends the same bytes as json_dumps() with JSON_COMPACT. NULL is written as null. */
void model_json_write(const json_t *json, struct buf *text);
/* The same with JSON_SORT_KEYS, which is the canonical form. */
void model_json_write_sorted(const json_t *json, struct buf *text);
/* Returns a value that these two functions write as `text`, which must be canonical JSON. It can
 * also be copied, and compared with another such value. Nothing else understands it. */
json_t *model_json_fold(struct bytes text);
/* Appends a quoted and escaped string. `value` must be valid UTF-8. */
void model_json_write_string(struct bytes value, struct buf *text);

#endif
