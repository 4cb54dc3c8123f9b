/* Reads strings and adds containers without checks for NULL. For modules that use jansson. */
#ifndef SHOAL_BASE_JSON_TEXT_H
#define SHOAL_BASE_JSON_TEXT_H

#include <jansson.h>

/* Returns the string in `json` (borrowed), or "" if `json` is NULL or not a string. Use
 * json_string_value() only if "" must be distinguished from a missing string; scripts/checks/calls
 * enforces this. */
static inline const char *json_text(const json_t *json)
{
    const char *text = json_string_value(json);
    return text != NULL ? text : "";
}

/* Returns the member `key` (borrowed). A missing one is first added with `create`, which is
 * json_object or json_array. Returns NULL if `object` is not an object. */
static inline json_t *json_ensure(json_t *object, const char *key, json_t *(*create)(void))
{
    if (json_object_get(object, key) == NULL)
        json_object_set_new(object, key, create());
    return json_object_get(object, key);
}

/* Appends to the array `key`, which is added if it is missing. Takes ownership of `item`. */
static inline void json_append_to(json_t *object, const char *key, json_t *item)
{
    json_array_append_new(json_ensure(object, key, json_array), item);
}

#endif
