#include "src/node/runtime/common/codec.h"

#include <string.h>

#include <msgpack/pack.h>

#include "base/assert.h"
#include "wire/scan.h"

#define FIELDS_MAX 64 /* The table generator enforces this limit. */

/* Access the member of C type `type` at `offset`. The generated tables check the types. */
#define GET(type, base, offset) (*(type const *)(const void *)((const char *)(base) + (offset)))
#define SET(type, base, offset) (*(type *)(void *)((char *)(base) + (offset)))

/* Returns false if a `when` or `unless` condition excludes the field. */
static bool applies(const struct codec_field *field, const void *owner)
{
    if (field->condition != CODEC_WHEN && field->condition != CODEC_UNLESS)
        return true;
    return (GET(uint32_t, owner, field->condition_offset) != 0) == (field->condition == CODEC_WHEN);
}

/* ---- Encoding */

static uint64_t load_number(const struct codec_field *field, const void *member)
{
    uint64_t number = field->size_bytes == 1   ? GET(uint8_t, member, 0)
                      : field->size_bytes == 2 ? GET(uint16_t, member, 0)
                      : field->size_bytes == 4 ? GET(uint32_t, member, 0)
                                               : GET(uint64_t, member, 0);
    return number + (field->plus_one ? 1 : 0);
}

static bool is_present(const struct codec_field *field, const void *owner)
{
    const char *member = (const char *)owner + field->offset;
    if (!applies(field, owner))
        return false;
    if (field->condition == CODEC_FLAG)
        return GET(bool, owner, field->condition_offset);
    if (field->max_items > 0 || field->kind == CODEC_BYTES)
        return GET(size_t, owner, field->count_offset) > 0;
    switch (field->kind) {
    case CODEC_TEXT:
        return GET(const char *, member, 0) != NULL;
    case CODEC_CHARS:
        return true;
    case CODEC_FIXED:
        for (size_t i = 0; i < field->size_bytes; i++)
            if (member[i] != 0)
                return true;
        return false;
    case CODEC_ENCODED:
        return GET(struct bytes, member, 0).size_bytes > 0;
    case CODEC_STRUCT:
        for (size_t i = 0; i < field->type->fields_count; i++)
            if (is_present(&field->type->fields[i], member))
                return true;
        return false;
    default:
        return load_number(field, member) != 0;
    }
}

static int append(void *out, const char *data, size_t size_bytes)
{
    buf_append(out, data, size_bytes);
    return 0;
}

/* Encodes `member`, which is the field of `owner` or one element of it. */
static void encode_value(msgpack_packer *packer, const struct codec_field *field, const void *owner,
                         const void *member)
{
    switch (field->kind) {
    case CODEC_UINT:
    case CODEC_BOOL:
        msgpack_pack_uint64(packer, load_number(field, member));
        return;
    case CODEC_INT:
        msgpack_pack_int32(packer, GET(int32_t, member, 0));
        return;
    case CODEC_TEXT:
    case CODEC_CHARS: {
        const char *text = field->kind == CODEC_TEXT ? GET(const char *, member, 0) : member;
        msgpack_pack_str_with_body(packer, text, strlen(text));
        return;
    }
    case CODEC_BYTES:
        msgpack_pack_bin_with_body(packer, GET(const uint8_t *, member, 0),
                                   GET(size_t, owner, field->count_offset));
        return;
    case CODEC_FIXED:
        msgpack_pack_bin_with_body(packer, member, field->size_bytes);
        return;
    case CODEC_ENCODED:
        buf_append(packer->data, GET(struct bytes, member, 0).data,
                   GET(struct bytes, member, 0).size_bytes);
        return;
    case CODEC_STRUCT:
        codec_encode(field->type, member, packer->data);
        return;
    }
}

void codec_encode(const struct codec_type *type, const void *value, struct buf *out)
{
    const struct codec_field *end = type->fields + type->fields_count;
    msgpack_packer packer;
    size_t present_count = 0;
    for (const struct codec_field *field = type->fields; field < end; field++)
        present_count += is_present(field, value);
    msgpack_packer_init(&packer, out, append);
    msgpack_pack_map(&packer, present_count);
    for (const struct codec_field *field = type->fields; field < end; field++) {
        if (!is_present(field, value))
            continue;
        msgpack_pack_uint16(&packer, field->key);
        if (field->max_items == 0) {
            encode_value(&packer, field, value, (const char *)value + field->offset);
            continue;
        }
        const char *items;
        size_t count = GET(size_t, value, field->count_offset);
        memcpy(&items, (const char *)value + field->offset, sizeof(items));
        msgpack_pack_array(&packer, count);
        for (size_t i = 0; i < count; i++)
            encode_value(&packer, field, value, items + i * field->size_bytes);
    }
}

/* ---- Decoding. codec_decode() checks all lengths first, so each `in` is one complete value. The
 * functions return false if it does not match the schema. */

static bool decode_struct(const struct codec_type *type, struct bytes in, struct arena *arena,
                          void *value);

static struct wire_head take_head(struct bytes *in)
{
    struct wire_head head;
    bool is_valid = wire_scan_head(in, &head);
    ASSERT(is_valid);
    return head;
}

static void store_number(const struct codec_field *field, void *member, uint64_t number)
{
    number -= field->plus_one ? 1 : 0;
    if (field->size_bytes == 1)
        SET(uint8_t, member, 0) = (uint8_t)number;
    else if (field->size_bytes == 2)
        SET(uint16_t, member, 0) = (uint16_t)number;
    else if (field->size_bytes == 4)
        SET(uint32_t, member, 0) = (uint32_t)number;
    else
        SET(uint64_t, member, 0) = number;
}

/* Returns true if the header has the field's type and is within its limits. */
static bool matches(const struct codec_field *field, struct wire_head head)
{
    switch (field->kind) {
    case CODEC_TEXT:
    case CODEC_CHARS:
        return head.kind == WIRE_HEAD_TEXT;
    case CODEC_BYTES:
        return head.kind == WIRE_HEAD_BYTES && head.value <= field->max;
    case CODEC_FIXED:
        return head.kind == WIRE_HEAD_BYTES && head.value == field->size_bytes;
    case CODEC_ENCODED:
    case CODEC_STRUCT:
        return true;
    default:
        return head.kind == WIRE_HEAD_NEGATIVE
                   ? (int64_t)head.value >= field->min
                   : head.kind == WIRE_HEAD_UNSIGNED && head.value <= field->max;
    }
}

static bool decode_value(const struct codec_field *field, struct bytes in, struct arena *arena,
                         void *owner, void *member)
{
    struct bytes body = in;
    struct wire_head head = take_head(&body);
    if (!matches(field, head))
        return false;
    switch (field->kind) {
    case CODEC_TEXT:
        if (memchr(body.data, 0, body.size_bytes) != NULL)
            return false;
        SET(const char *, member, 0) =
            (const char *)arena_copy(arena, body.data, body.size_bytes).data;
        return true;
    case CODEC_CHARS:
        memcpy(member, body.data,
               body.size_bytes < field->size_bytes ? body.size_bytes : field->size_bytes - 1);
        return true;
    case CODEC_BYTES:
        SET(const uint8_t *, member, 0) = arena_copy(arena, body.data, body.size_bytes).data;
        SET(size_t, owner, field->count_offset) = body.size_bytes;
        return true;
    case CODEC_FIXED:
        memcpy(member, body.data, body.size_bytes);
        return true;
    case CODEC_ENCODED:
        SET(struct bytes, member, 0) = in;
        return true;
    case CODEC_STRUCT:
        return decode_struct(field->type, in, arena, member);
    default:
        store_number(field, member, head.value);
        return true;
    }
}

/* Decodes a list. If the field is absent, `in` is empty, but the list pointer is still set. */
static bool decode_list(const struct codec_field *field, struct bytes in, struct arena *arena,
                        void *owner)
{
    struct wire_head head = {.kind = WIRE_HEAD_ARRAY};
    if (in.size_bytes > 0)
        head = take_head(&in);
    if (head.kind != WIRE_HEAD_ARRAY || head.value > field->max_items)
        return false;
    size_t count = (size_t)head.value;
    char *items = arena_alloc(arena, count + (field->kind == CODEC_TEXT), field->size_bytes);
    bool is_valid = count > 0 || !field->required;
    for (size_t i = 0; i < count; i++)
        is_valid &=
            decode_value(field, wire_scan_value(&in), arena, owner, items + i * field->size_bytes);
    memcpy((char *)owner + field->offset, &items, sizeof(items));
    SET(size_t, owner, field->count_offset) = count;
    return is_valid;
}

/* Decodes one field. `in` is empty if the field is absent. */
static bool decode_field(const struct codec_field *field, struct bytes in, struct arena *arena,
                         void *owner)
{
    void *member = (char *)owner + field->offset;
    if (field->max_items > 0)
        return decode_list(field, in, arena, owner);
    if (field->condition == CODEC_FLAG)
        SET(bool, owner, field->condition_offset) = in.size_bytes > 0;
    if (in.size_bytes > 0)
        return decode_value(field, in, arena, owner, member);
    if (field->plus_one && field->condition != CODEC_FLAG)
        store_number(field, member, 0);
    return !field->required;
}

/* Decodes a map. Finds all values first and then decodes them in schema order, because conditions
 * refer to earlier fields. */
static bool decode_struct(const struct codec_type *type, struct bytes in, struct arena *arena,
                          void *value)
{
    struct bytes found[FIELDS_MAX] = {{NULL, 0}};
    struct wire_head map = take_head(&in);
    ASSERT(type->fields_count <= FIELDS_MAX);
    if (map.kind != WIRE_HEAD_MAP)
        return false;
    for (uint64_t pair = 0; pair < map.value; pair++) {
        struct bytes encoded_key = wire_scan_value(&in);
        struct bytes encoded = wire_scan_value(&in);
        struct wire_head key = take_head(&encoded_key);
        for (size_t i = 0; key.kind == WIRE_HEAD_UNSIGNED && i < type->fields_count; i++)
            if (type->fields[i].key == key.value && found[i].size_bytes == 0)
                found[i] = encoded;
    }
    bool is_valid = true;
    for (size_t i = 0; i < type->fields_count; i++)
        if (applies(&type->fields[i], value))
            is_valid &= decode_field(&type->fields[i], found[i], arena, value);
    return is_valid;
}

enum codec_result codec_decode(const struct codec_type *type, struct bytes in, struct arena *arena,
                               void *ret_value)
{
    struct bytes rest = in;
    struct bytes map = wire_scan_value(&rest);
    memset(ret_value, 0, type->size_bytes);
    if (map.size_bytes == 0 || rest.size_bytes > 0 || take_head(&map).kind != WIRE_HEAD_MAP)
        return CODEC_MALFORMED;
    return decode_struct(type, in, arena, ret_value) ? CODEC_OK : CODEC_BAD_FIELD;
}
