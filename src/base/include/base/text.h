/* Copies, formats and compares NUL-terminated strings. */
#ifndef SHOAL_BASE_TEXT_H
#define SHOAL_BASE_TEXT_H

#include <stdio.h>
#include <string.h>

/* The size of an array of char. Anything else, such as a pointer, does not compile. */
#define TEXT_CAPACITY(array) _Generic(&(array), char (*)[sizeof(array)]: sizeof(array))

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

static inline bool string_has_suffix(const char *text, const char *suffix)
{
    const size_t text_bytes = strlen(text), suffix_bytes = strlen(suffix);
    return text_bytes >= suffix_bytes && string_equal(text + text_bytes - suffix_bytes, suffix);
}

/* Returns true if the NULL-terminated `list` contains `string`. */
static inline bool string_in_list(const char *string, const char *const *list)
{
    for (; *list != NULL; list++)
        if (string_equal(string, *list))
            return true;
    return false;
}

/* Is true if `string` equals one of the other arguments. */
#define STRING_IS_ONE_OF(string, ...)                                                              \
    string_in_list(string, (const char *const[]){__VA_ARGS__, NULL})

static inline const char *string_or_empty(const char *string)
{
    return string != NULL ? string : "";
}

/* Declares `char *token` for each part of `string` between any of the characters in `separators`.
 * Like strtok_r(3), it modifies `string` and skips empty parts. */
#define TOKENS_FOREACH(token, string, separators)                                                  \
    for (char *token##_rest = NULL, *token = strtok_r(string, separators, &token##_rest);          \
         token != NULL; token = strtok_r(NULL, separators, &token##_rest))

#endif
