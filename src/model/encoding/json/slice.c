/* Finds values in canonical JSON without parsing it into a tree, for readers that need only a few
 * fields. */
#include "model/encoding/json_slice.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/json_skip.h"
#include "base/json_text.h"

/* Returns the value that starts at `begin` and ends at a comma or its parent's closing bracket. */
static struct bytes value_at(struct bytes text, size_t begin)
{
    ASSERT(begin <= text.size_bytes);
    return (struct bytes){text.data + begin, json_skip_value(text, begin) - begin};
}

struct bytes slice_first(struct bytes text)
{
    return value_at(text, 0);
}

static bool has_at(struct bytes text, size_t at, char c)
{
    return at < text.size_bytes && text.data[at] == (uint8_t)c;
}

/* Reads the next key, and moves to the start of its value. */
static bool next_key(struct slice_cursor *cursor)
{
    const struct bytes object = cursor->object;
    const size_t at = cursor->offset;
    if (!has_at(object, at, at == 0 ? '{' : ',') || !has_at(object, at + 1, '"'))
        return false;
    size_t colon = json_skip_string(object, at + 1);
    if (!has_at(object, colon, ':'))
        return false;
    cursor->key = (struct bytes){object.data + at + 2, colon - at - 3};
    cursor->offset = colon + 1;
    return true;
}

static void skip_value(struct slice_cursor *cursor)
{
    cursor->offset += value_at(cursor->object, cursor->offset).size_bytes;
}

bool slice_next_member(struct slice_cursor *cursor)
{
    if (!next_key(cursor))
        return false;
    skip_value(cursor);
    return true;
}

struct bytes slice_from_member(struct bytes object, const char *key)
{
    const size_t key_bytes = strlen(key);
    for (struct slice_cursor cursor = {.object = object}; next_key(&cursor); skip_value(&cursor))
        if (cursor.key.size_bytes == key_bytes && memcmp(cursor.key.data, key, key_bytes) == 0)
            return (struct bytes){object.data + cursor.offset, object.size_bytes - cursor.offset};
    return (struct bytes){.data = NULL};
}

struct bytes slice_member(struct bytes object, const char *key)
{
    struct bytes rest = slice_from_member(object, key);
    return rest.data != NULL ? value_at(rest, 0) : rest;
}

struct bytes slice_annotation(struct bytes canonical, const char *name)
{
    return slice_member(slice_from_member(slice_from_member(canonical, "metadata"), "annotations"),
                        name);
}

struct bytes slice_item(struct bytes list, size_t index)
{
    for (size_t at = 0; has_at(list, at, at == 0 ? '[' : ','); index--) {
        struct bytes value = value_at(list, at + 1);
        if (index == 0)
            return value;
        at += 1 + value.size_bytes;
    }
    return (struct bytes){.data = NULL};
}

static bool copy(const void *data, size_t size_bytes, char *text, size_t text_bytes)
{
    if (data == NULL || size_bytes >= text_bytes)
        return false;
    memcpy(text, data, size_bytes);
    text[size_bytes] = '\0';
    return true;
}

bool slice_text(struct bytes value, char *text, size_t text_bytes)
{
    ASSERT(text_bytes > 0);
    text[0] = '\0';
    if (value.size_bytes < 2 || value.data[0] != '"')
        return false;
    if (memchr(value.data, '\\', value.size_bytes) == NULL)
        return copy(value.data + 1, value.size_bytes - 2, text, text_bytes);
    json_auto_t *json = slice_parse(value);
    return json_is_string(json) &&
           copy(json_text(json), json_string_length(json), text, text_bytes);
}

bool slice_equal(struct bytes a, struct bytes b)
{
    return a.size_bytes > 0 && a.size_bytes == b.size_bytes &&
           memcmp(a.data, b.data, a.size_bytes) == 0;
}
