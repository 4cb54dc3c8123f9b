/* Reads a JSON value as a string without ever returning NULL. For modules that use jansson. */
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

#endif
