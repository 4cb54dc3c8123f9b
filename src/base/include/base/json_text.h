/* Reads a JSON value as a string without ever returning NULL. For modules that use jansson. */
#ifndef SHOAL_BASE_JSON_TEXT_H
#define SHOAL_BASE_JSON_TEXT_H

#include <jansson.h>

/* Returns the string that `json` holds (borrowed), or "" if it is NULL or of another type. Use
 * json_string_value() only to tell these cases apart; scripts/check-calls enforces that. */
static inline const char *json_text(const json_t *json)
{
    const char *text = json_string_value(json);
    return text != NULL ? text : "";
}

#endif
