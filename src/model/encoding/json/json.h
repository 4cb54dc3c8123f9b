/* Wrappers for jansson that use a fixed hash seed and treat allocation failure as fatal. */
#ifndef SHOAL_MODEL_ENCODING_JSON_H
#define SHOAL_MODEL_ENCODING_JSON_H

#include <jansson.h>

#include "base/buf.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"

/* Seeds jansson's hash tables. Every entry point calls this before creating an object, because
 * jansson would otherwise read system randomness, which the core must not do. The agent sets a
 * random seed earlier, so that users cannot choose colliding keys. */
void model_json_prepare(void);

/* Asserts that `json` is not NULL and returns it. */
json_t *model_json_require(json_t *json);
/* Takes ownership of `value`. */
void model_json_put(json_t *object, const char *key, json_t *value);
void model_json_push(json_t *array, json_t *value);
/* Returns the member `key` (borrowed). A missing one is first added with `create`, which is
 * json_object or json_array. */
json_t *model_json_ensure(json_t *object, const char *key, json_t *(*create)(void));

/* Returns the member as a string, or NULL if it is missing or not a string. */
const char *model_json_text(const json_t *object, const char *key);

/* Returns the type for messages, such as "a string" or "a map". */
const char *model_json_type_name(const json_t *json);

/* Parses JSON that a user put into a string. Returns NULL if it is invalid or too large. */
json_t *model_json_parse(const char *text, size_t values_max);
/* Serializes compact JSON with sorted keys. Free the result with `mem_free`. */
char *model_json_dump(const json_t *json, size_t *ret_size_bytes);

/* Appends `object` to `ret_body` as canonical JSON. Takes ownership of `object`. */
void model_json_dump_into(json_t *object, struct buf *ret_body);

#endif
