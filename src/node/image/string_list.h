/* String helpers: lists, warnings, and quoting of untrusted names. */
#ifndef SHOAL_IMAGE_STRING_LIST_H
#define SHOAL_IMAGE_STRING_LIST_H

#include <stddef.h>

#include "image/image.h"

#define WARNINGS_MAX     32
#define QUOTED_BYTES_MAX 160

/* Escapes control bytes, quotes and backslashes and truncates the result, so that a name from an
 * archive cannot manipulate the user's terminal. Returns `quoted`. */
const char *text_quote(const char *text, char quoted[static QUOTED_BYTES_MAX]);

/* Adds a warning, unless it is a duplicate or the list already has WARNINGS_MAX. */
void warning_add(struct image_strings *warnings, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Removes `text` from the list. Returns false if it was not there. */
bool image_strings_drop(struct image_strings *strings, const char *text);

#endif
