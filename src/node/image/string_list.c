#include "src/node/image/string_list.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/compare.h"
#include "base/memory.h"
#include "base/text.h"

void image_strings_add(struct image_strings *strings, const char *text)
{
    ASSERT(text != NULL);
    strings->items = mem_realloc(strings->items, strings->count + 2, sizeof(*strings->items));
    strings->items[strings->count++] = mem_strdup(text);
    strings->items[strings->count] = NULL;
}

void image_strings_fini(struct image_strings *strings)
{
    for (size_t i = 0; i < strings->count; i++)
        mem_free(strings->items[i]);
    mem_free(strings->items);
    *strings = (struct image_strings){.items = NULL};
}

bool image_strings_contain(const struct image_strings *strings, const char *text)
{
    for (size_t i = 0; i < strings->count; i++)
        if (string_equal(strings->items[i], text))
            return true;
    return false;
}

void image_strings_sort(struct image_strings *strings)
{
    if (strings->count > 1)
        ARRAY_SORT(strings->items, strings->count, compare_string_items);
}

bool image_strings_drop(struct image_strings *strings, const char *text)
{
    for (size_t i = 0; i < strings->count; i++) {
        if (!string_equal(strings->items[i], text))
            continue;
        mem_free(strings->items[i]);
        memmove(&strings->items[i], &strings->items[i + 1],
                (strings->count - i) *
                    sizeof(*strings->items)); /* Moves the terminating NULL too. */
        strings->count--;
        return true;
    }
    return false;
}

const char *text_quote(const char *text, char quoted[static QUOTED_BYTES_MAX])
{
    size_t used_bytes = 0;
    const size_t free_bytes = QUOTED_BYTES_MAX - sizeof("\\xff...");
    for (; *text != '\0'; text++) {
        unsigned char byte = (unsigned char)*text;
        if (used_bytes >= free_bytes) {
            snprintf(quoted + used_bytes, QUOTED_BYTES_MAX - used_bytes, "...");
            return quoted;
        }
        if (byte < 0x20 || byte == 0x7f || (byte >= 0x80 && byte < 0xa0) || byte == '"' ||
            byte == '\\')
            used_bytes += (size_t)snprintf(quoted + used_bytes, QUOTED_BYTES_MAX - used_bytes,
                                           "\\x%02x", byte);
        else
            quoted[used_bytes++] = (char)byte;
    }
    quoted[used_bytes] = '\0';
    return quoted;
}

void warning_add(struct image_strings *warnings, const char *format, ...)
{
    if (warnings->count >= WARNINGS_MAX)
        return;
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (!image_strings_contain(warnings, text))
        image_strings_add(warnings, text);
}
