/* Copies, formats and compares NUL-terminated strings. */
#ifndef SHOAL_BASE_TEXT_H
#define SHOAL_BASE_TEXT_H

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* The size of an array of char. Anything else, such as a pointer, does not compile. */
#define TEXT_CAPACITY(array) _Generic(&(array), char(*)[sizeof(array)]: sizeof(array))

/* These write as much as fits in `array`, and a NUL. Where truncation would be an error, check the
 * result of snprintf() instead. */
#define TEXT_FORMAT(array, ...)  ((void)snprintf(array, TEXT_CAPACITY(array), __VA_ARGS__))
#define TEXT_COPY(array, string) TEXT_FORMAT(array, "%s", string)

static inline bool string_equal(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static inline bool string_has_prefix(const char *string, const char *prefix)
{
    return strncmp(string, prefix, strlen(prefix)) == 0;
}

/* Returns true if the NULL-terminated `list` contains `string`. */
static inline bool string_in_list(const char *string, const char *const *list)
{
    for (; *list != NULL; list++)
        if (string_equal(string, *list))
            return true;
    return false;
}

#endif
