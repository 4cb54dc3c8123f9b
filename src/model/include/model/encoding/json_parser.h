/* Creates JSON trees. jansson's parser is too slow (20 ns per string byte; docs/adr/0059, 0282). */
#ifndef SHOAL_MODEL_ENCODING_JSON_PARSER_H
#define SHOAL_MODEL_ENCODING_JSON_PARSER_H

#include <jansson.h>

#include "base/buf.h"

/* Returns a new reference or NULL, exactly as json_loadb() with JSON_REJECT_DUPLICATES would. It is
 * 2 to 20 times faster. */
json_t *model_stored_parse(const void *text, size_t size_bytes);

static inline json_t *model_body_parse(struct bytes body)
{
    return model_stored_parse(body.data, body.size_bytes);
}

/* Copies the maps and lists of `original`, which may be NULL. Strings and numbers are shared, so
 * replace them instead of changing them in place. Several times faster than json_deep_copy(). */
json_t *model_json_copy(const json_t *original);

/* Like `model_body_parse`, but may leave empty the lists that affect neither a pod's resource usage
 * nor its readiness, such as `args`, `env` and `volumes`. They make up most of a large pod, and
 * code that reads every pod of a namespace cannot afford them. */
json_t *model_outline_parse(struct bytes body);

/* Like `model_body_parse`, but may keep those lists as text (`model_json_fold`). For code that
 * changes other parts of a stored object, and writes the result as JSON. */
json_t *model_folded_parse(struct bytes body);

#endif
