/* A fast JSON parser for stored objects. jansson's parser is too slow (20 ns per string byte),
 * because an object is parsed about twenty times before its pod runs (docs/adr/0059). */
#ifndef SHOAL_MODEL_ENCODING_JSON_PARSER_H
#define SHOAL_MODEL_ENCODING_JSON_PARSER_H

#include <jansson.h>

#include "base/buf.h"

/* Returns a new reference or NULL, exactly as json_loadb() with JSON_REJECT_DUPLICATES would. It is
 * 2 to 20 times faster for compact JSON, the format of stored objects. */
json_t *model_stored_parse(const void *text, size_t size_bytes);

static inline json_t *model_body_parse(struct bytes body)
{
    return model_stored_parse(body.data, body.size_bytes);
}

/* Parses a request as most clients send it: one compact JSON object without duplicate keys. Returns
 * NULL for any other input, and if it has more than `nodes_max` values and keys, a map with more
 * than `keys_max` keys, or more than MODEL_DEPTH_MAX levels. A general parser then reads it. */
json_t *model_compact_parse(struct bytes text, size_t nodes_max, size_t keys_max);

/* Like `model_body_parse`, but may leave empty the lists that affect neither a pod's resource usage
 * nor its readiness, such as `args`, `env` and `volumes`. They make up most of a large pod, and
 * code that reads every pod of a namespace cannot afford them. */
json_t *model_outline_parse(struct bytes body);

#endif
