/* A fast writer for compact JSON, optionally with sorted keys. */
#include "model/encoding/json_writer.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/memory.h"

/* Collects small pieces, which is several times faster than appending each to the buffer. */
struct writer {
    struct buf *text;
    bool sorts_keys;
    size_t used_bytes;
    uint8_t block[2048];
};

static void flush(struct writer *writer)
{
    buf_append(writer->text, writer->block, writer->used_bytes);
    writer->used_bytes = 0;
}

static void put_byte(struct writer *writer, char byte)
{
    if (writer->used_bytes == sizeof(writer->block))
        flush(writer);
    writer->block[writer->used_bytes++] = (uint8_t)byte;
}

static void put(struct writer *writer, const void *data, size_t size_bytes)
{
    if (size_bytes > sizeof(writer->block) - writer->used_bytes) {
        flush(writer);
        buf_append(writer->text, data, size_bytes);
    } else if (size_bytes > 0) {
        memcpy(writer->block + writer->used_bytes, data, size_bytes);
        writer->used_bytes += size_bytes;
    }
}

static void put_escaped(struct writer *writer, uint8_t byte)
{
    static const char plain[] = "\"\\\b\f\n\r\t", letters[] = "\"\\bfnrt";
    static const char digits[] = "0123456789ABCDEF";
    const char *known = memchr(plain, byte, sizeof(plain) - 1);
    put_byte(writer, '\\');
    if (known != NULL) {
        put_byte(writer, letters[known - plain]);
        return;
    }
    put(writer, "u00", 3);
    put_byte(writer, digits[byte >> 4]);
    put_byte(writer, digits[byte & 15]);
}

static void put_string(struct writer *writer, const char *value, size_t size_bytes)
{
    size_t begin = 0;
    put_byte(writer, '"');
    for (size_t i = 0; i < size_bytes; i++) {
        uint8_t byte = (uint8_t)value[i];
        if (byte >= ' ' && byte != '"' && byte != '\\')
            continue;
        put(writer, value + begin, i - begin);
        put_escaped(writer, byte);
        begin = i + 1;
    }
    if (begin < size_bytes)
        put(writer, value + begin, size_bytes - begin);
    put_byte(writer, '"');
}

static void put_integer(struct writer *writer, json_int_t value)
{
    char digits[24];
    size_t at = sizeof(digits);
    uint64_t rest = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;
    do {
        digits[--at] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (value < 0)
        digits[--at] = '-';
    put(writer, digits + at, sizeof(digits) - at);
}

static void put_real(struct writer *writer, const json_t *json)
{
    char digits[64];
    size_t size_bytes = json_dumpb(json, digits, sizeof(digits), JSON_ENCODE_ANY);
    put(writer, digits, size_bytes <= sizeof(digits) ? size_bytes : 0);
}

static void put_value(struct writer *writer, json_t *json);

/* Compares the keys of two of jansson's iterators. */
static int compare_members(const void *a, const void *b)
{
    void *const *x = a, *const *y = b;
    const size_t x_bytes = json_object_iter_key_len(*x), y_bytes = json_object_iter_key_len(*y);
    int order = memcmp(json_object_iter_key(*x), json_object_iter_key(*y),
                       x_bytes < y_bytes ? x_bytes : y_bytes);
    return order != 0 ? order : (x_bytes > y_bytes) - (x_bytes < y_bytes);
}

static void put_member(struct writer *writer, void *member, bool is_first)
{
    if (!is_first)
        put_byte(writer, ',');
    put_string(writer, json_object_iter_key(member), json_object_iter_key_len(member));
    put_byte(writer, ':');
    put_value(writer, json_object_iter_value(member));
}

static void put_sorted_members(struct writer *writer, json_t *json)
{
    void *few[16];
    const size_t count = json_object_size(json);
    void **members = count <= ARRAY_LENGTH(few) ? few : MEM_NEW_ARRAY(void *, count);
    members[0] = json_object_iter(json);
    for (size_t i = 1; i < count; i++)
        members[i] = json_object_iter_next(json, members[i - 1]);
    qsort(members, count, sizeof(void *), compare_members);
    for (size_t i = 0; i < count; i++)
        put_member(writer, members[i], i == 0);
    if (members != few)
        mem_free(members);
}

static void put_object(struct writer *writer, json_t *json)
{
    put_byte(writer, '{');
    if (writer->sorts_keys && json_object_size(json) > 1)
        put_sorted_members(writer, json);
    else
        for (void *first = json_object_iter(json), *at = first; at != NULL;
             at = json_object_iter_next(json, at))
            put_member(writer, at, at == first);
    put_byte(writer, '}');
}

/* A folded value is a list of this null and the text. Only its address tells it from other nulls,
 * so no input can forge one. jansson neither copies nor frees it. */
static const json_t fold_mark = {JSON_NULL, (size_t)-1};

json_t *model_json_fold(struct bytes text)
{
    return json_pack("[o, o]", &fold_mark,
                     json_stringn_nocheck((const char *)text.data, text.size_bytes));
}

static void put_array(struct writer *writer, const json_t *json)
{
    if (json_array_get(json, 0) == &fold_mark) {
        const json_t *text = json_array_get(json, 1);
        put(writer, json_text(text), json_string_length(text));
        return;
    }
    put_byte(writer, '[');
    for (size_t i = 0, count = json_array_size(json); i < count; i++) {
        if (i > 0)
            put_byte(writer, ',');
        put_value(writer, json_array_get(json, i));
    }
    put_byte(writer, ']');
}

static void put_value(struct writer *writer, json_t *json)
{
    switch (json != NULL ? json_typeof(json) : JSON_NULL) {
    case JSON_OBJECT:
        put_object(writer, json);
        return;
    case JSON_ARRAY:
        put_array(writer, json);
        return;
    case JSON_STRING:
        put_string(writer, json_text(json), json_string_length(json));
        return;
    case JSON_INTEGER:
        put_integer(writer, json_integer_value(json));
        return;
    case JSON_REAL:
        put_real(writer, json);
        return;
    case JSON_TRUE:
        put(writer, "true", 4);
        return;
    case JSON_FALSE:
        put(writer, "false", 5);
        return;
    case JSON_NULL:
        put(writer, "null", 4);
        return;
    }
}

static void write_value(const json_t *json, bool sorts_keys, struct buf *text)
{
    struct writer writer;
    writer.text = text;
    writer.sorts_keys = sorts_keys;
    writer.used_bytes = 0;
    put_value(&writer, (json_t *)(uintptr_t)json); /* jansson's iterators are not const. */
    flush(&writer);
}

void model_json_write(const json_t *json, struct buf *text)
{
    write_value(json, false, text);
}

void model_json_write_sorted(const json_t *json, struct buf *text)
{
    write_value(json, true, text);
}

void model_json_write_string(struct bytes value, struct buf *text)
{
    struct writer writer;
    writer.text = text;
    writer.used_bytes = 0;
    put_string(&writer, (const char *)value.data, value.size_bytes);
    flush(&writer);
}
