/* A fast JSON parser for stored objects. An object is parsed about twenty times before its pod
 * runs, and jansson's parser takes 20 ns per string byte (docs/adr/0059). */
#ifndef SHOAL_MODEL_ENCODING_JSON_PARSER_H
#define SHOAL_MODEL_ENCODING_JSON_PARSER_H

#include <jansson.h>

#include "base/buf.h"

/* Returns the same as json_loadb() with JSON_REJECT_DUPLICATES for any input: a new reference, or
 * NULL. Compact JSON, which is how objects are stored, is parsed 2 to 20 times faster. */
json_t *model_stored_parse(const void *text, size_t size_bytes);

static inline json_t *model_body_parse(struct bytes body)
{
    return model_stored_parse(body.data, body.size_bytes);
}

#endif
