/* A fast parser for compact JSON. It falls back to jansson for any input that it does not
 * recognize. */
#include "model/encoding/json_parser.h"

#include <stdint.h>
#include <string.h>

#include "base/buf.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "json.h"
#include "model/encoding/json_slice.h"
#include "model/schema/limits.h"

/* Maximum digits of an integer, so that it always fits in json_int_t. */
#define DIGITS_MAX 18

struct parser {
    const char *at, *end;
    struct buf unescaped;
    bool is_outline;
    size_t nodes_left, keys_max; /* A key counts as a node, as in YAML. */
};

static bool take(struct parser *parser, char c)
{
    bool found = parser->at < parser->end && *parser->at == c;
    parser->at += found;
    return found;
}

static bool take_word(struct parser *parser, const char *word)
{
    size_t length = strlen(word);
    bool found =
        (size_t)(parser->end - parser->at) >= length && memcmp(parser->at, word, length) == 0;
    parser->at += found ? length : 0;
    return found;
}

/* Consumes characters up to the next quote, backslash or control character. */
static struct bytes take_plain(struct parser *parser, bool *is_ascii)
{
    const uint8_t *begin = (const uint8_t *)parser->at, *at = begin;
    const uint8_t *end = (const uint8_t *)parser->end;
    uint8_t bits = 0;
    while (at < end && *at != '"' && *at != '\\' && *at >= ' ')
        bits |= *at++;
    *is_ascii = *is_ascii && bits < 0x80;
    parser->at = (const char *)at;
    return (struct bytes){begin, (size_t)(at - begin)};
}

/* Consumes an escape after its backslash. Supports \u only for control characters, the only case in
 * which jansson writes it. */
static bool take_escape(struct parser *parser)
{
    static const char names[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    static const char digits[] = "0123456789ABCDEF";
    if (!take_word(parser, "u00")) {
        const char *name =
            parser->at < parser->end ? memchr(names, *parser->at++, strlen(names)) : NULL;
        if (name != NULL)
            buf_append_byte(&parser->unescaped, (uint8_t)meanings[name - names]);
        return name != NULL;
    }
    int high = take(parser, '0') ? 0 : take(parser, '1') ? 16 : -1;
    const char *low =
        parser->at < parser->end ? memchr(digits, *parser->at++, strlen(digits)) : NULL;
    if (high < 0 || low == NULL || high + (low - digits) == 0)
        return false;
    buf_append_byte(&parser->unescaped, (uint8_t)(high + (low - digits)));
    return true;
}

/* Parses a string after its opening quote. */
static json_t *take_string(struct parser *parser)
{
    bool is_ascii = true;
    struct bytes text = take_plain(parser, &is_ascii);
    if (!take(parser, '"')) {
        buf_clear(&parser->unescaped);
        buf_append(&parser->unescaped, text.data, text.size_bytes);
        do {
            if (!take(parser, '\\') || !take_escape(parser))
                return NULL;
            text = take_plain(parser, &is_ascii);
            buf_append(&parser->unescaped, text.data, text.size_bytes);
        } while (!take(parser, '"'));
        if (parser->unescaped.overflowed)
            return NULL;
        text = (struct bytes){parser->unescaped.data, parser->unescaped.size_bytes};
    }
    return is_ascii ? json_stringn_nocheck((const char *)text.data, text.size_bytes)
                    : json_stringn((const char *)text.data, text.size_bytes);
}

static json_t *take_integer(struct parser *parser)
{
    bool negative = take(parser, '-');
    const char *begin = parser->at;
    json_int_t number = 0;
    while (parser->at < parser->end && parser->at - begin < DIGITS_MAX && *parser->at >= '0' &&
           *parser->at <= '9')
        number = number * 10 + (*parser->at++ - '0');
    if (parser->at == begin || (*begin == '0' && parser->at - begin > 1))
        return NULL;
    return json_integer(negative ? -number : number);
}

static bool take_node(struct parser *parser)
{
    if (parser->nodes_left == 0)
        return false;
    parser->nodes_left--;
    return true;
}

static json_t *take_value(struct parser *parser, int depth);

static bool is_detail(struct bytes key)
{
    static const char *const details[] = {"args",
                                          "command",
                                          "env",
                                          "envFrom",
                                          "hostAliases",
                                          "httpHeaders",
                                          "managedFields",
                                          "preferredDuringSchedulingIgnoredDuringExecution",
                                          "requiredDuringSchedulingIgnoredDuringExecution",
                                          "tolerations",
                                          "topologySpreadConstraints",
                                          "volumeMounts",
                                          "volumes"};
    for (size_t i = 0; i < sizeof(details) / sizeof(details[0]); i++)
        if (bytes_equal_string(key, details[i]))
            return true;
    return false;
}

static json_t *take_member_value(struct parser *parser, struct bytes key, int depth)
{
    const struct bytes rest = {(const uint8_t *)parser->at, (size_t)(parser->end - parser->at)};
    if (!parser->is_outline || !bytes_have_prefix(rest, "[") || !is_detail(key))
        return take_value(parser, depth);
    parser->at += slice_first(rest).size_bytes;
    return json_array();
}

static bool take_member(struct parser *parser, json_t *object, int depth)
{
    bool is_ascii = true;
    if (!take(parser, '"') || json_object_size(object) == parser->keys_max || !take_node(parser))
        return false;
    const char *begin = parser->at;
    struct bytes key = take_plain(parser, &is_ascii);
    json_auto_t *escaped =
        NULL; /* Escaped keys are common in managedFields, so handle them here. */
    if (!is_ascii || !take(parser, '"')) {
        parser->at = begin;
        escaped = take_string(parser);
        if (escaped == NULL)
            return false;
        key = (struct bytes){(const uint8_t *)json_text(escaped), json_string_length(escaped)};
    }
    size_t count = json_object_size(object);
    bool taken = take(parser, ':') &&
                 json_object_setn_new_nocheck(object, (const char *)key.data, key.size_bytes,
                                              take_member_value(parser, key, depth)) == 0;
    return taken && json_object_size(object) > count;
}

/* Parses the items after an opening bracket. Takes ownership of `collection`. */
static json_t *take_items(struct parser *parser, json_t *collection, char closing, int depth)
{
    bool taken = depth <= MODEL_DEPTH_MAX;
    if (taken && take(parser, closing))
        return collection;
    do
        taken = taken && (closing == '}'
                              ? take_member(parser, collection, depth)
                              : json_array_append_new(collection, take_value(parser, depth)) == 0);
    while (taken && take(parser, ','));
    if (taken && take(parser, closing))
        return collection;
    json_decref(collection);
    return NULL;
}

static json_t *take_value(struct parser *parser, int depth)
{
    if (!take_node(parser))
        return NULL;
    if (take(parser, '"'))
        return take_string(parser);
    if (take(parser, '{'))
        return take_items(parser, json_object(), '}', depth + 1);
    if (take(parser, '['))
        return take_items(parser, json_array(), ']', depth + 1);
    if (take_word(parser, "true"))
        return json_true();
    if (take_word(parser, "false"))
        return json_false();
    return take_word(parser, "null") ? json_null() : take_integer(parser);
}

/* `parser` has only its options set. Returns NULL for input that it does not recognize. */
static json_t *take_document(struct parser parser, struct bytes text)
{
    if (!bytes_have_prefix(text, "{"))
        return NULL;
    model_json_prepare();
    parser.at = (const char *)text.data;
    parser.end = parser.at + text.size_bytes;
    parser.unescaped = BUF_INIT;
    json_t *json = take_value(&parser, 0);
    buf_fini(&parser.unescaped);
    (void)take(&parser, '\n'); /* Go's encoder appends one. */
    if (parser.at == parser.end)
        return json;
    json_decref(json);
    return NULL;
}

static json_t *parse(const void *text, size_t size_bytes, bool is_outline)
{
    const struct parser options = {
        .is_outline = is_outline, .nodes_left = SIZE_MAX, .keys_max = SIZE_MAX};
    if (size_bytes == 0)
        return NULL;
    model_json_prepare();
    json_t *json = take_document(options, (struct bytes){text, size_bytes});
    return json != NULL ? json : json_loadb(text, size_bytes, JSON_REJECT_DUPLICATES, NULL);
}

json_t *model_compact_parse(struct bytes text, size_t nodes_max, size_t keys_max)
{
    return take_document((struct parser){.nodes_left = nodes_max, .keys_max = keys_max}, text);
}

json_t *model_stored_parse(const void *text, size_t size_bytes)
{
    return parse(text, size_bytes, false);
}

json_t *model_outline_parse(struct bytes body)
{
    return parse(body.data, body.size_bytes, true);
}
