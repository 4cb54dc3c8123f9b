/* jansson with our rules: no seed from the system, running out of memory is not a result. */
#ifndef SHOAL_SPEC_JSON_H
#define SHOAL_SPEC_JSON_H

#include <jansson.h>

#include "base/buf.h"

/* Before the first object of any entry point. jansson would otherwise read a seed from the system,
 * and the core must not. The agent sets a random seed before that, so that users cannot choose keys
 * that collide. */
void spec_json_prepare(void);

/* `json` itself, asserted. */
json_t *spec_json_made(json_t *json);
/* Takes over `value`. */
void spec_json_put(json_t *object, const char *key, json_t *value);
void spec_json_push(json_t *array, json_t *value);

/* The member as text, or NULL when it is missing or no text. */
const char *spec_json_text(const json_t *object, const char *key);

/* "text", "a number", "a map", ... */
const char *spec_json_type_name(const json_t *json);

/* The text stands somewhere in the canonical JSON, as it is. `rare_at`: of a rare letter in it, by
 * which it is searched. Without parsing, for what nearly all objects do not have. */
bool spec_json_mentions(struct bytes canonical, const char *text, size_t rare_at);

/* Parses JSON that a user put into a string. Returns NULL if it is invalid or too large. */
json_t *spec_json_parse(const char *text, size_t values_max);
/* Sorted keys, no blanks; freed with mem_free. */
char *spec_json_dump(const json_t *json, size_t *ret_size_bytes);

#endif
