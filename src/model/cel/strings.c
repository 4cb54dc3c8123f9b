/* The string functions of CEL and of version 2 of cel-go's extension. Indexes count characters. */
#include <inttypes.h>

#include "base/array.h"
#include "src/model/cel/library.h"

#define NOT_FOUND SIZE_MAX

/* Returns the offset of the character that follows the one at `offset`. */
static size_t skip(struct bytes text, size_t offset)
{
    for (offset++; offset < text.size_bytes && cel_is_continuation(text.data[offset]);)
        offset++;
    return offset;
}

/* Returns the offset of a character or of the end, or NOT_FOUND. */
static size_t offset_of(struct bytes text, int64_t index)
{
    size_t offset = 0;
    for (; index > 0 && offset < text.size_bytes; index--)
        offset = skip(text, offset);
    return index == 0 ? offset : NOT_FOUND;
}

static bool occurs_at(struct cel_meter *meter, struct bytes text, struct bytes part, size_t offset)
{
    if (offset > text.size_bytes || part.size_bytes > text.size_bytes - offset)
        return false;
    return part.size_bytes == 0 ||
           (text.data[offset] == part.data[0] && cel_spend(meter, 1 + part.size_bytes / 256) &&
            memcmp(text.data + offset, part.data, part.size_bytes) == 0);
}

static size_t search(struct cel_meter *meter, struct bytes text, struct bytes part, size_t offset)
{
    for (; offset <= text.size_bytes && meter->halt == NULL; offset++)
        if (occurs_at(meter, text, part, offset))
            return offset;
    return NOT_FOUND;
}

static struct cel_value out_of_range(const struct cel_call *call, int64_t index)
{
    return cel_printf(call->meter, CEL_ERROR, "index out of range: %" PRId64, index);
}

static struct cel_value contains(const struct cel_call *call)
{
    return CEL_BOOL_OF(search(call->meter, call->arguments[0].text, call->arguments[1].text, 0) !=
                       NOT_FOUND);
}

/* The variant is true for a suffix. */
static struct cel_value has_affix(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text, part = call->arguments[1].text;
    return CEL_BOOL_OF(
        occurs_at(call->meter, text, part, call->variant ? text.size_bytes - part.size_bytes : 0));
}

static struct cel_value char_at(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text;
    const size_t start = offset_of(text, call->arguments[1].integer);
    if (start == NOT_FOUND)
        return out_of_range(call, call->arguments[1].integer);
    return CEL_STRING_OF(
        cel_slice(text, start, start < text.size_bytes ? skip(text, start) : start));
}

/* The variant is true for the last occurrence. */
static struct cel_value index_of(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text, part = call->arguments[1].text;
    size_t offset = call->variant ? text.size_bytes : 0;
    if (call->count > 2) {
        if (call->arguments[2].integer < 0)
            return out_of_range(call, call->arguments[2].integer);
        offset = offset_of(text, call->arguments[2].integer);
        if (offset >= text.size_bytes)
            return CEL_INT_OF(part.size_bytes == 0 ? call->arguments[2].integer : -1);
    }
    if (!call->variant)
        offset = search(call->meter, text, part, offset);
    while (offset != NOT_FOUND && !occurs_at(call->meter, text, part, offset))
        offset--;
    if (offset == NOT_FOUND)
        return CEL_INT_OF(-1);
    return CEL_INT_OF(cel_size(&CEL_STRING_OF(cel_slice(text, 0, offset))));
}

static struct cel_value substring(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text;
    const int64_t first = call->arguments[1].integer;
    const int64_t last = call->count > 2 ? call->arguments[2].integer : INT64_MAX;
    const size_t start = offset_of(text, first);
    const size_t end = call->count > 2 ? offset_of(text, last) : text.size_bytes;
    if (first > last)
        return cel_printf(call->meter, CEL_ERROR,
                          "invalid substring range. start: %" PRId64 ", end: %" PRId64, first,
                          last);
    if (start == NOT_FOUND || end == NOT_FOUND)
        return out_of_range(call, start == NOT_FOUND ? first : last);
    return CEL_STRING_OF(cel_slice(text, start, end));
}

/* The variant is the first letter of the case that changes. */
static struct cel_value change_case(const struct cel_call *call)
{
    struct buf text = CEL_BUF;
    buf_append_bytes(&text, call->arguments[0].text);
    for (size_t i = 0; i < text.size_bytes; i++)
        if (text.data[i] >= call->variant && text.data[i] < call->variant + 26)
            text.data[i] ^= 0x20;
    return cel_take_text(call->meter, CEL_STRING, &text);
}

/* Returns true if `character` has Unicode's property White_Space. */
static bool is_space(struct bytes character)
{
    const uint8_t *bytes = character.data;
    uint32_t code = bytes[0];
    if (character.size_bytes > 1)
        code &= 0x7fu >> character.size_bytes;
    for (size_t i = 1; i < character.size_bytes; i++)
        code = code << 6 | (bytes[i] & 0x3f);
    return (code >= '\t' && code <= '\r') || code == ' ' || code == 0x85 || code == 0xa0 ||
           code == 0x1680 || (code >= 0x2000 && code <= 0x200a) || code == 0x2028 ||
           code == 0x2029 || code == 0x202f || code == 0x205f || code == 0x3000;
}

static struct cel_value trim(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text;
    size_t start = 0, end = 0;
    (void)cel_spend(call->meter, text.size_bytes / 2);
    for (size_t at = 0; at < text.size_bytes; at = skip(text, at)) {
        if (is_space(cel_slice(text, at, skip(text, at))))
            continue;
        start = end == 0 ? at : start;
        end = skip(text, at);
    }
    return CEL_STRING_OF(cel_slice(text, start, end));
}

static struct cel_value replace(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text, old = call->arguments[1].text;
    int64_t left =
        call->count > 3 && call->arguments[3].integer >= 0 ? call->arguments[3].integer : INT64_MAX;
    struct buf out = CEL_BUF;
    size_t copied = 0;
    for (size_t from = 0; left > 0 && !out.overflowed; left--) {
        const size_t at = search(call->meter, text, old, from);
        if (at == NOT_FOUND || !cel_spend(call->meter, 2 + cel_weight(&call->arguments[2])))
            break;
        buf_append_bytes(&out, cel_slice(text, copied, at));
        buf_append_bytes(&out, call->arguments[2].text);
        copied = at + old.size_bytes;
        from = old.size_bytes > 0 ? copied : skip(text, at);
    }
    buf_append_bytes(&out, cel_slice(text, copied, text.size_bytes));
    return cel_take_text(call->meter, CEL_STRING, &out);
}

static struct cel_value split(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text, separator = call->arguments[1].text;
    const uint64_t count_max = call->count > 2 ? call->arguments[2].natural : UINT64_MAX;
    struct cel_builder parts = {.meter = call->meter};
    const bool is_by_character = separator.size_bytes == 0;
    for (size_t start = 0; start + is_by_character <= text.size_bytes && parts.count < count_max &&
                           cel_spend(call->meter, 2);) {
        size_t end =
            is_by_character ? skip(text, start) : search(call->meter, text, separator, start);
        if (end == NOT_FOUND || parts.count + 1 == count_max)
            end = text.size_bytes;
        cel_append(&parts, CEL_STRING_OF(cel_slice(text, start, end)));
        start = end + separator.size_bytes;
    }
    return cel_build(&parts, CEL_LIST);
}

static struct cel_value join(const struct cel_call *call)
{
    struct buf out = CEL_BUF;
    for (struct cel_cursor cursor = {.of = &call->arguments[0]};
         !out.overflowed && cel_next(call->meter, &cursor);) {
        if (cursor.value.kind != CEL_STRING) {
            buf_fini(&out);
            return cel_error("join: invalid input");
        }
        if (call->count > 1 && cursor.key.integer > 0)
            buf_append_bytes(&out, call->arguments[1].text);
        buf_append_bytes(&out, cursor.value.text);
    }
    return cel_take_text(call->meter, CEL_STRING, &out);
}

static const struct cel_overload overloads[] = {
    {"contains", ".string string -> bool", contains, CEL_COST_SCAN_PRODUCT},
    {"startsWith", ".string string -> bool", has_affix, CEL_COST_SCAN, false},
    {"endsWith", ".string string -> bool", has_affix, CEL_COST_SCAN, true},
    {"charAt", ".string int -> string", char_at},
    {"indexOf", ".string string -> int", index_of, CEL_COST_TRAVERSE, false},
    {"indexOf", ".string string int -> int", index_of, CEL_COST_TRAVERSE, false},
    {"lastIndexOf", ".string string -> int", index_of, CEL_COST_TRAVERSE, true},
    {"lastIndexOf", ".string string int -> int", index_of, CEL_COST_TRAVERSE, true},
    {"substring", ".string int -> string", substring, CEL_COST_SCAN},
    {"substring", ".string int int -> string", substring, CEL_COST_SCAN},
    {"lowerAscii", ".string -> string", change_case, CEL_COST_SCAN, 'A'},
    {"upperAscii", ".string -> string", change_case, CEL_COST_SCAN, 'a'},
    {"trim", ".string -> string", trim, CEL_COST_SCAN},
    {"replace", ".string string string -> string", replace, CEL_COST_SCAN_TWICE},
    {"replace", ".string string string int -> string", replace, CEL_COST_SCAN_TWICE},
    {"split", ".string string -> list(string)", split, CEL_COST_SCAN_TWICE},
    {"split", ".string string int -> list(string)", split, CEL_COST_SCAN_TWICE},
    {"join", ".list(string) -> string", join, CEL_COST_SCAN_RESULT},
    {"join", ".list(string) string -> string", join, CEL_COST_SCAN_RESULT},
};
const struct cel_library cel_strings = {overloads, ARRAY_LENGTH(overloads)};
