#include "src/model/encoding/yaml/segments.h"

#include <string.h>

#include "base/json_skip.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

void model_position_advance(struct model_position *position, uint8_t byte)
{
    if (byte == '\n')
        *position = (struct model_position){.line = position->line + 1, .column = 1};
    else if ((byte & 0xc0) != 0x80) /* Count UTF-8 characters, not continuation bytes. */
        position->column++;
}

static bool begins_with(struct bytes text, size_t at, const char *word)
{
    size_t count = strlen(word);
    return text.size_bytes - at >= count && memcmp(text.data + at, word, count) == 0;
}

/* Returns true if the line starts with the document marker "---" (YAML 1.2, 9.1.2). */
static bool is_marker(struct bytes text, size_t line)
{
    return begins_with(text, line, "---") &&
           (line + 3 == text.size_bytes || strchr(" \t\r\n", text.data[line + 3]) != NULL);
}

static size_t line_end(struct bytes text, size_t at)
{
    const uint8_t *end = memchr(text.data + at, '\n', text.size_bytes - at);
    return end != NULL ? (size_t)(end - text.data) + 1 : text.size_bytes;
}

/* Skips whitespace, comments and byte order marks. */
static size_t skip_whitespace(struct bytes text, size_t at)
{
    while (at < text.size_bytes) {
        if (begins_with(text, at, BYTE_ORDER_MARK))
            at += strlen(BYTE_ORDER_MARK);
        else if (text.data[at] == '#')
            at = line_end(text, at);
        else if (text.data[at] != '\0' && strchr(" \t\r\n", text.data[at]) != NULL)
            at++;
        else
            break;
    }
    return at;
}

/* Returns the offset after the JSON object that starts at `at`, or 0 if there is none. The search
 * stops at a document marker, so that unclosed objects cannot make it quadratic. */
static size_t object_end(struct bytes text, size_t at)
{
    size_t depth = 0;
    if (at == text.size_bytes || text.data[at] != '{')
        return 0;
    while (at < text.size_bytes) {
        uint8_t c = text.data[at];
        if (c == '"') {
            const size_t begin = at;
            at = json_skip_string(text, at);
            if (memchr(text.data + begin, '\n', at - begin) != NULL)
                return 0; /* Only YAML allows a line break in a string. */
            continue;
        }
        if (c == '\0' || strchr("{}[]:, \t\r\n0123456789+-.eEtrufalsn", c) == NULL)
            return 0;
        at++;
        depth += c == '{' || c == '[';
        if ((c == '}' || c == ']') && --depth == 0)
            break;
        if (c == '\n' && is_marker(text, at))
            return 0;
    }
    /* "{...}: x" is a YAML map whose key is a map. */
    size_t next = at;
    while (next < text.size_bytes && text.data[next] == ' ')
        next++;
    return depth == 0 && (next == text.size_bytes || text.data[next] != ':') ? at : 0;
}

/* Returns the end of the YAML that starts at `begin`: the next JSON document or byte order mark. */
static size_t yaml_end(struct bytes text, size_t begin)
{
    for (size_t at = begin; at < text.size_bytes; at = line_end(text, at)) {
        if (at > begin && begins_with(text, at, BYTE_ORDER_MARK))
            return at;
        if (!is_marker(text, at))
            continue;
        size_t document = skip_whitespace(text, at + 3);
        if (object_end(text, document) > 0)
            return document;
    }
    return text.size_bytes;
}

void model_segments_init(struct model_segments *segments, struct bytes text)
{
    *segments = (struct model_segments){.rest = text, .at = {.line = 1, .column = 1}};
}

static void advance(struct model_segments *segments, size_t count)
{
    for (size_t i = 0; i < count; i++)
        model_position_advance(&segments->at, segments->rest.data[i]);
    segments->rest.data += count;
    segments->rest.size_bytes -= count;
}

bool model_segments_next(struct model_segments *segments, struct model_segment *ret_segment)
{
    struct bytes text = segments->rest;
    size_t begin = skip_whitespace(text, 0);
    if (begin == text.size_bytes)
        return false;
    size_t end = object_end(text, begin);
    bool json = end > 0;
    while (!json && begin > 0 && (text.data[begin - 1] == ' ' || text.data[begin - 1] == '\t'))
        begin--; /* Keep the indentation of the first YAML line. */
    if (!json)
        end = yaml_end(text, begin);
    advance(segments, begin);
    *ret_segment =
        (struct model_segment){.text = {.data = text.data + begin, .size_bytes = end - begin},
                               .at = segments->at,
                               .json = json};
    advance(segments, end - begin);
    return true;
}
