/* Reads the values of a JSON text in place, without building a tree, and writes JSON strings. */
#include "src/node/repository/format/json_scan.h"

#include <jansson.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_skip.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "src/node/repository/format/rfc3339.h"

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\n' || byte == '\r' || byte == '\t';
}

static const uint8_t *skip_space(const uint8_t *at, const uint8_t *end)
{
    while (at < end && is_space(*at))
        at++;
    return at;
}

static struct bytes trim(const uint8_t *at, const uint8_t *end)
{
    at = skip_space(at, end);
    while (at < end && is_space(end[-1]))
        end--;
    return (struct bytes){at, (size_t)(end - at)};
}

static bool is_absent(struct bytes value)
{
    return value.size_bytes == 0 || bytes_equal_string(value, "null");
}

/* Returns what is between the two `delimiters`. */
static bool unwrap(struct bytes value, const char *delimiters, struct bytes *ret_inside)
{
    if (value.size_bytes < 2 || value.data[0] != delimiters[0] ||
        value.data[value.size_bytes - 1] != delimiters[1])
        return false;
    *ret_inside = (struct bytes){value.data + 1, value.size_bytes - 2};
    return true;
}

static struct json_cursor open_cursor(struct bytes value, const char *brackets)
{
    struct bytes inside;
    if (value.size_bytes == 0 ||
        !unwrap(trim(value.data, value.data + value.size_bytes), brackets, &inside))
        return (struct json_cursor){.is_malformed = true};
    const uint8_t *end = inside.data + inside.size_bytes;
    return (struct json_cursor){skip_space(inside.data, end), end, false};
}

/* Returns the unread text, including the closing bracket. A complete value ends before that
 * bracket, so a value that extends to the end of this text is truncated. */
static struct bytes rest_of(const struct json_cursor *cursor)
{
    return (struct bytes){cursor->at, (size_t)(cursor->end + 1 - cursor->at)};
}

struct json_cursor json_scan_array(struct bytes value)
{
    return is_absent(value) ? (struct json_cursor){.at = NULL} : open_cursor(value, "[]");
}

bool json_scan_next(struct json_cursor *cursor, struct bytes *ret_value)
{
    if (cursor->is_malformed || cursor->at == cursor->end)
        return false;
    const uint8_t *stop = cursor->at + json_skip_value(rest_of(cursor), 0);
    const bool has_comma = stop < cursor->end && *stop == ',';
    *ret_value = trim(cursor->at, stop);
    cursor->at = has_comma ? skip_space(stop + 1, cursor->end) : cursor->end;
    cursor->is_malformed =
        ret_value->size_bytes == 0 || (has_comma ? cursor->at == cursor->end : stop != cursor->end);
    return !cursor->is_malformed;
}

/* Consumes a key and its colon. */
static bool take_key(struct json_cursor *cursor, struct bytes *ret_key)
{
    const struct bytes quoted = {cursor->at, json_skip_string(rest_of(cursor), 0)};
    const uint8_t *colon = skip_space(quoted.data + quoted.size_bytes, cursor->end);
    if (colon >= cursor->end || *colon != ':')
        return false;
    cursor->at = colon + 1;
    return unwrap(quoted, "\"\"", ret_key);
}

bool json_scan_fields(struct bytes object, const char *const *names, struct bytes *ret_values)
{
    struct json_cursor cursor = open_cursor(object, "{}");
    struct bytes key, value;
    for (size_t i = 0; names[i] != NULL; i++)
        ret_values[i] = (struct bytes){.data = NULL};
    while (cursor.at != cursor.end) {
        if (!take_key(&cursor, &key) || !json_scan_next(&cursor, &value))
            return false;
        for (size_t i = 0; names[i] != NULL; i++)
            if (bytes_equal_string(key, names[i]))
                ret_values[i] = value;
    }
    return !cursor.is_malformed;
}

bool json_scan_number(struct bytes value, uint64_t *ret_number)
{
    uint64_t number = 0;
    for (size_t i = 0; i < value.size_bytes; i++) {
        uint64_t digit = (uint64_t)value.data[i] - '0';
        if (digit > 9 || number > (UINT64_MAX - digit) / 10)
            return false;
        number = number * 10 + digit;
    }
    *ret_number = number;
    return true;
}

bool json_scan_string(struct bytes value, struct buf *out)
{
    buf_clear(out);
    if (is_absent(value))
        return true;
    if (value.data[0] != '"')
        return false;
    json_auto_t *string =
        json_loadb((const char *)value.data, value.size_bytes, JSON_DECODE_ANY, NULL);
    bool is_valid = string != NULL;
    buf_append_text(out, json_text(string));
    return is_valid && !out->overflowed;
}

bool json_scan_base64(struct bytes value, struct buf *out)
{
    buf_auto_t text = BUF_INIT;
    bool is_valid = json_scan_string(value, &text) && base64_is_valid(buf_text(&text));
    buf_clear(out);
    if (is_valid)
        base64_decode(buf_text(&text), out);
    return is_valid && !out->overflowed;
}

bool json_scan_id(struct bytes value, struct id *ret_id)
{
    return unwrap(value, "\"\"", &value) && id_parse(value, ret_id);
}

bool json_scan_time(struct bytes value, struct timespec *ret_time)
{
    return unwrap(value, "\"\"", &value) && rfc3339_parse(value, ret_time);
}

void json_append_string(struct buf *out, const char *before, const char *text)
{
    MEM_AUTO char *valid = mem_strdup(text);
    utf8_repair(valid);
    buf_printf(out, "%s\"", before);
    for (const uint8_t *at = (const uint8_t *)valid; *at != '\0'; at++) {
        if (*at == '"' || *at == '\\')
            buf_append_byte(out, '\\');
        if (*at < ' ')
            buf_printf(out, "\\u%04x", *at);
        else
            buf_append_byte(out, *at);
    }
    buf_append_byte(out, '"');
}

void json_append_base64(struct buf *out, const char *before, struct bytes data)
{
    buf_printf(out, "%s\"", before);
    base64_encode(data, out);
    buf_append_byte(out, '"');
}
