/* Reads optional fields of a JSON document by dotted path. Missing fields read as empty values. */
#ifndef SHOAL_MODEL_ENCODING_JSON_FIELD_H
#define SHOAL_MODEL_ENCODING_JSON_FIELD_H

#include <jansson.h>
#include <stdint.h>

/* Returns the borrowed value at a path such as "status.shoal.state", or NULL. */
json_t *field_at(const json_t *json, const char *path);
const char *field_text(const json_t *json, const char *path); /* "" if not a string. */
int64_t field_number(const json_t *json, const char *path, int64_t otherwise);
bool field_true(const json_t *json, const char *path);
/* Returns the first object in `list` whose `key` is the string `value`, or NULL. */
json_t *field_find(const json_t *list, const char *key, const char *value);
/* Returns the labels by which a workload selects its pods, or NULL. */
json_t *field_selector(const json_t *workload);
/* Returns the status of a condition ("True", "False" or "Unknown"), or "" if it is missing. */
const char *field_condition(const json_t *object, const char *type);

/* Sets `key` to an RFC 3339 timestamp, unless `wall_ms` is 0. */
void field_set_time(json_t *object, const char *key, uint64_t wall_ms);

#endif
