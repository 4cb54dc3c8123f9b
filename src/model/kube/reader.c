/* Reads compact JSON straight into structs, without building a tree. Each `read_` function consumes
 * a value of its type, or returns false. */
#include "src/model/kube/reader.h"

#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_skip.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/units/timestamp.h"

struct reader {
    struct bytes text;
    size_t at;
    struct model_arena *arena;
};

union value {
    const char *text;
    bool flag;
    uint32_t narrow; /* Also holds an enum, and the bits of an int32_t. */
    int64_t wide;
    wall_ms_t wall_ms;
    struct kube_int_or_string either;
    struct bytes raw;
    struct kube_message *message;
};

static const uint8_t value_bytes[] = {
    [KUBE_CLASS_TEXT] = sizeof(char *),
    [KUBE_CLASS_BOOL] = sizeof(bool),
    [KUBE_CLASS_INT32] = sizeof(int32_t),
    [KUBE_CLASS_INT64] = sizeof(int64_t),
    [KUBE_CLASS_ENUM] = sizeof(enum kube_class),
    [KUBE_CLASS_TIME] = sizeof(wall_ms_t),
    [KUBE_CLASS_INT_OR_STRING] = sizeof(struct kube_int_or_string),
    [KUBE_CLASS_RAW] = sizeof(struct bytes),
    [KUBE_CLASS_MESSAGE] = sizeof(void *),
};
static_assert(sizeof(enum kube_class) == sizeof(uint32_t), "an enum is stored as `narrow`");
static_assert(alignof(union value) == sizeof(char *), "a map entry's value follows its key");

static int peek(const struct reader *reader)
{
    return reader->at < reader->text.size_bytes ? reader->text.data[reader->at] : -1;
}

static bool accept_char(struct reader *reader, char c)
{
    const bool found = peek(reader) == c;
    reader->at += found;
    return found;
}

static struct bytes advance_to(struct reader *reader, size_t end)
{
    const struct bytes passed = {reader->text.data + reader->at, end - reader->at};
    reader->at = end;
    return passed;
}

static struct bytes read_raw(struct reader *reader)
{
    return advance_to(reader, json_skip_value(reader->text, reader->at));
}

/* Returns the string with its quotes and escapes, or nothing. */
static struct bytes read_quoted(struct reader *reader)
{
    return advance_to(reader, peek(reader) == '"' ? json_skip_string(reader->text, reader->at)
                                                  : reader->at);
}

static bool read_text(struct reader *reader, const char **ret_text)
{
    const struct bytes quoted = read_quoted(reader);
    if (quoted.size_bytes < 2)
        return false;
    char *text = model_arena_alloc(reader->arena, quoted.size_bytes - 1, 1);
    *ret_text = text;
    return slice_text(quoted, text, quoted.size_bytes - 1);
}

static bool read_integer(struct reader *reader, int64_t min, int64_t max, int64_t *ret_number)
{
    const int sign = accept_char(reader, '-') ? -1 : 1;
    const struct bytes digits = read_raw(reader);
    int64_t number = 0;
    for (size_t i = 0; i < digits.size_bytes; i++) {
        const int digit = digits.data[i] - '0';
        if (digit < 0 || digit > 9 || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, sign * digit))
            return false;
    }
    *ret_number = number;
    return digits.size_bytes > 0 && number >= min && number <= max;
}

static bool read_enum(struct reader *reader, const char *const *names, uint32_t *ret_index)
{
    char name[64];
    if (!slice_text(read_quoted(reader), name, sizeof(name)))
        return false;
    for (*ret_index = 0; names[*ret_index] != NULL; ++*ret_index)
        if (string_equal(names[*ret_index], name))
            return true;
    return false;
}

static bool read_int_or_string(struct reader *reader, struct kube_int_or_string *ret_value)
{
    int64_t number = 0;
    ret_value->text = "";
    const bool is_valid = peek(reader) == '"' ? read_text(reader, &ret_value->text)
                                              : read_integer(reader, INT32_MIN, INT32_MAX, &number);
    ret_value->number = (int32_t)number;
    return is_valid;
}

/* A time that `wall_ms_t` cannot hold, such as Go's zero time, is valid and reads as 0. */
static bool read_time(struct reader *reader, wall_ms_t *ret_wall_ms)
{
    char text[64];
    const bool is_valid = slice_text(read_quoted(reader), text, sizeof(text));
    if (!timestamp_parse(text, ret_wall_ms))
        *ret_wall_ms = 0;
    return is_valid;
}

static bool read_message(struct reader *reader, const struct kube_layout *layout,
                         struct kube_message *message);

static bool read_value(struct reader *reader, const struct kube_field *field, union value *value)
{
    switch ((enum kube_class)field->class) {
    case KUBE_CLASS_TEXT:
        return read_text(reader, &value->text);
    case KUBE_CLASS_BOOL:
        value->flag = peek(reader) == 't';
        return bytes_equal_string(read_raw(reader), value->flag ? "true" : "false");
    case KUBE_CLASS_INT32:
        if (!read_integer(reader, field->min, field->max, &value->wide))
            return false;
        *value = (union value){.narrow = (uint32_t)value->wide};
        return true;
    case KUBE_CLASS_INT64:
        return read_integer(reader, field->min, field->max, &value->wide);
    case KUBE_CLASS_ENUM:
        return read_enum(reader, field->names, &value->narrow);
    case KUBE_CLASS_TIME:
        return read_time(reader, &value->wall_ms);
    case KUBE_CLASS_INT_OR_STRING:
        return read_int_or_string(reader, &value->either);
    case KUBE_CLASS_RAW:
        value->raw = read_raw(reader);
        return value->raw.size_bytes > 0;
    case KUBE_CLASS_MESSAGE:
        value->message = model_arena_alloc(reader->arena, 1, field->message->size_bytes);
        return read_message(reader, field->message, value->message);
    }
    return false;
}

static void note_invalid(struct kube_message *message, const struct kube_field *field,
                         const char *name)
{
    if (message->invalid_field == NULL && !field->is_lenient)
        message->invalid_field = name;
}

/* Reads one value of a field of `parent`. Writes to `place` only if that succeeds. */
static bool read_into(struct reader *reader, const struct kube_field *field,
                      struct kube_message *parent, void *place)
{
    union value value = {.raw = {NULL, 0}};
    if (!read_value(reader, field, &value))
        return false;
    if (field->class == KUBE_CLASS_MESSAGE)
        note_invalid(parent, field, value.message->invalid_field);
    memcpy(place, &value, value_bytes[field->class]);
    return true;
}

/* `ahead` is just after an opening bracket. */
static size_t count_items(struct reader ahead)
{
    size_t count = 0;
    while (read_raw(&ahead).size_bytes > 0) {
        count++;
        if (!accept_char(&ahead, ','))
            break;
    }
    return count;
}

static int compare_entries(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static bool read_items(struct reader *reader, const struct kube_field *field,
                       struct kube_message *parent, void *place)
{
    const bool is_map = field->shape == KUBE_SHAPE_MAP;
    const size_t key_bytes = is_map ? sizeof(char *) : 0, bytes = value_bytes[field->class];
    const size_t item_bytes = key_bytes + (bytes > key_bytes ? bytes : key_bytes);
    if (!accept_char(reader, is_map ? '{' : '['))
        return false;
    const size_t count = count_items(*reader);
    struct {
        char *items;
        size_t count;
    } list = {.items = model_arena_alloc(reader->arena, count, item_bytes)};
    for (size_t i = 0; i < count; i++) {
        char *item = list.items + list.count * item_bytes;
        if (i > 0 && !accept_char(reader, ','))
            return false;
        const size_t begin = reader->at;
        if ((!is_map || (read_text(reader, (void *)item) && accept_char(reader, ':'))) &&
            read_into(reader, field, parent, item + key_bytes)) {
            list.count++;
        } else { /* It must not hide the others, which may be finalizers or a volume's pin. */
            note_invalid(parent, field, field->name);
            reader->at = json_skip_value(reader->text, begin);
        }
    }
    if (is_map)
        qsort(list.items, list.count, item_bytes, compare_entries);
    memcpy(place, &list, sizeof(list));
    return accept_char(reader, is_map ? '}' : ']');
}

static void read_field(struct reader *reader, struct bytes quoted_name,
                       struct kube_message *message)
{
    const struct kube_field *field = message->layout->fields;
    const size_t begin = reader->at;
    while (field->name != NULL &&
           (field->name_bytes + 2U != quoted_name.size_bytes ||
            memcmp(field->name, quoted_name.data + 1, field->name_bytes) != 0))
        field++;
    char *place = (char *)message + field->offset;
    if (field->name == NULL || peek(reader) == 'n') {
        read_raw(reader);
    } else if (field->shape == KUBE_SHAPE_SINGLE ? !read_into(reader, field, message, place)
                                                 : !read_items(reader, field, message, place)) {
        note_invalid(message, field, field->name);
        reader->at = json_skip_value(reader->text, begin);
    } else if (field->flag_offset != 0) {
        ((bool *)message)[field->flag_offset] = true;
    }
}

static bool read_message(struct reader *reader, const struct kube_layout *layout,
                         struct kube_message *message)
{
    const size_t begin = reader->at;
    memcpy(message, layout->unset, layout->size_bytes);
    if (!accept_char(reader, '{'))
        return false;
    for (bool has_more = peek(reader) != '}'; has_more; has_more = accept_char(reader, ',')) {
        const struct bytes quoted_name = read_quoted(reader);
        if (!accept_char(reader, ':'))
            return false;
        read_field(reader, quoted_name, message);
    }
    message->is_set = accept_char(reader, '}');
    message->json = (struct bytes){reader->text.data + begin, reader->at - begin};
    return message->is_set;
}

void kube_read(const struct kube_layout *layout, struct bytes text, struct model_arena *arena,
               struct kube_message *ret_message)
{
    struct reader reader = {.text = text, .arena = arena};
    if (!read_message(&reader, layout, ret_message))
        memcpy(ret_message, layout->unset, layout->size_bytes);
}
