/* Builds trees from JSON (RFC 8259), for stored objects and for requests. Each `take_` function
 * consumes what it names, or returns false or NULL. */
#include "model/encoding/json_parser.h"

#include <stdint.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "model/encoding/duplicate_fields.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/schema/limits.h"
#include "src/model/encoding/json/json.h"
#include "src/model/encoding/yaml/scalar.h"

/* Maximum digits of an integer, so that it always fits in json_int_t. */
#define DIGITS_MAX          18
#define KEY_SHOWN_BYTES_MAX 320

/* Which parts of an object are not parsed. */
enum skipping { SKIP_NOTHING, DROP_DETAILS, FOLD_DETAILS, DROP_MANAGERS, FOLD_MANAGERS_AND_SPEC };

struct parser {
    size_t values_max, depth_max;
    size_t keys_max; /* If not 0, limits and numbers follow the rules of the YAML parser. */
    enum skipping skipping;
    bool allows_duplicates;
    json_t *duplicates; /* Optional. Receives their paths. */

    const char *at, *end;
    size_t values_count, depth;
    struct buf unescaped;
    struct error *error;
    bool is_over_limit;
};

static bool take(struct parser *parser, char c)
{
    bool found = parser->at < parser->end && *parser->at == c;
    parser->at += found;
    return found;
}

/* Skips white space, and returns the next character, or NUL at the end. */
static char peek(struct parser *parser)
{
    for (; parser->at < parser->end; parser->at++) {
        const char c = *parser->at;
        if (c > ' ' || (c != ' ' && c != '\n' && c != '\t' && c != '\r'))
            return c;
    }
    return '\0';
}

static bool take_token(struct parser *parser, char c)
{
    const bool found = peek(parser) == c;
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

static bool exceed(struct parser *parser, const char *verb, size_t limit, const char *unit)
{
    parser->is_over_limit = true;
    error_set(parser->error, ERROR_LIMIT, "the document %s more than %zu %s", verb, limit, unit);
    return false;
}

/* ---- Scalars */

/* Consumes valid UTF-8 up to the next quote, backslash or control character. */
static struct bytes take_plain(struct parser *parser)
{
    const uint8_t *begin = (const uint8_t *)parser->at, *at = begin;
    const uint8_t *end = (const uint8_t *)parser->end;
    uint8_t bits = 0;
    while (at < end && *at != '"' && *at != '\\' && *at >= ' ')
        bits |= *at++;
    struct bytes text = {begin, (size_t)(at - begin)};
    if (bits >= 0x80)
        text.size_bytes = utf8_valid_bytes(text);
    parser->at += text.size_bytes;
    return text;
}

/* Returns the value of a \u escape, or 0, which no string may contain. */
static uint32_t take_code_unit(struct parser *parser)
{
    uint32_t unit = 0;
    if (!take_word(parser, "\\u") || parser->end - parser->at < 4)
        return 0;
    for (int i = 0; i < 4; i++) {
        const int digit = hex_digit_value(*parser->at++);
        if (digit < 0)
            return 0;
        unit = unit * 16 + (uint32_t)digit;
    }
    return unit;
}

static bool take_escape(struct parser *parser)
{
    static const char names[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    if (parser->end - parser->at < 2 || *parser->at != '\\')
        return false;
    const char *name = memchr(names, parser->at[1], strlen(names));
    if (name != NULL) {
        parser->at += 2;
        buf_append_byte(&parser->unescaped, (uint8_t)meanings[name - names]);
        return true;
    }
    uint32_t code_point = take_code_unit(parser);
    if (code_point >= 0xd800 && code_point < 0xe000) {
        const uint32_t low = take_code_unit(parser);
        if (code_point >= 0xdc00 || low < 0xdc00 || low >= 0xe000)
            return false;
        code_point = 0x10000 + ((code_point - 0xd800) << 10) + (low - 0xdc00);
    }
    utf8_append(&parser->unescaped, code_point);
    return code_point != 0;
}

/* Consumes a string after its opening quote. The result is valid until the next call. */
static bool take_text(struct parser *parser, struct bytes *ret_text)
{
    *ret_text = take_plain(parser);
    if (take(parser, '"'))
        return true;
    buf_clear(&parser->unescaped);
    buf_append_bytes(&parser->unescaped, *ret_text);
    do {
        if (!take_escape(parser))
            return false;
        buf_append_bytes(&parser->unescaped, take_plain(parser));
    } while (!take(parser, '"'));
    *ret_text = bytes_of_buf(&parser->unescaped);
    return !parser->unescaped.overflowed;
}

static size_t take_digits(struct parser *parser)
{
    const char *begin = parser->at;
    while (parser->at < parser->end && is_digit(*parser->at))
        parser->at++;
    return (size_t)(parser->at - begin);
}

static json_t *take_number(struct parser *parser)
{
    const char *begin = parser->at;
    const int sign = take(parser, '-') ? -1 : 1;
    const char *digits = parser->at;
    const size_t count = take_digits(parser);
    if (count == 0 || (count > 1 && *digits == '0') ||
        (take(parser, '.') && take_digits(parser) == 0))
        return NULL;
    if (take(parser, 'e') || take(parser, 'E')) {
        if (!take(parser, '+'))
            (void)take(parser, '-');
        if (take_digits(parser) == 0)
            return NULL;
    }
    if (count > DIGITS_MAX || parser->at != digits + count) {
        MEM_AUTO char *text = mem_strndup(begin, (size_t)(parser->at - begin));
        return parser->keys_max != 0 ? model_scalar_resolve(text, strlen(text))
                                     : json_loads(text, JSON_DECODE_ANY, NULL);
    }
    json_int_t number = 0;
    for (size_t i = 0; i < count; i++)
        number = number * 10 + (digits[i] - '0');
    return json_integer(sign * number);
}

/* ---- Lists and maps */

/* Where a value is. Unlike in a `struct model_path`, the key is not terminated. */
struct place {
    const struct place *parent; /* NULL in the outermost list or map. */
    struct bytes key;           /* Without data in a list. */
    size_t index;
};

static void format_place(const struct place *place, struct buf *text)
{
    if (place->parent != NULL)
        format_place(place->parent, text);
    if (place->key.data == NULL)
        buf_printf(text, "[%zu]", place->index);
    else
        buf_printf(text, "%s%.*s", place->parent != NULL ? "." : "",
                   (int)(place->key.size_bytes < KEY_SHOWN_BYTES_MAX ? place->key.size_bytes
                                                                     : KEY_SHOWN_BYTES_MAX),
                   (const char *)place->key.data);
}

static bool allow_duplicate(struct parser *parser, const struct place *place)
{
    buf_auto_t text = BUF_INIT;
    if (parser->duplicates != NULL && json_array_size(parser->duplicates) < MODEL_DUPLICATES_MAX) {
        format_place(place, &text);
        if (text.data != NULL)
            utf8_repair((char *)text.data);
        json_array_append_new(parser->duplicates, json_string(buf_text(&text)));
    }
    return parser->allows_duplicates;
}

static json_t *take_value(struct parser *parser, const struct place *place);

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
    for (size_t i = 0; i < ARRAY_LENGTH(details); i++)
        if (bytes_equal_string(key, details[i]))
            return true;
    return false;
}

/* Returns true if the API may add to the list when it shows it (model/object/implied_defaults.h).
 */
static bool may_be_completed(struct bytes key, struct bytes list)
{
    return bytes_equal_string(key, "managedFields") ||
           model_json_contains(list, "\"resourceFieldRef\":", 9) ||
           model_json_contains(list, "\"hostPath\":", 5);
}

static bool may_skip(struct parser *parser, const struct place *place)
{
    if (parser->skipping == DROP_DETAILS || parser->skipping == FOLD_DETAILS)
        return peek(parser) == '[' && is_detail(place->key);
    if (parser->depth == 1)
        return parser->skipping == FOLD_MANAGERS_AND_SPEC && bytes_equal_string(place->key, "spec");
    return parser->depth == 2 && bytes_equal_string(place->key, "managedFields") &&
           bytes_equal_string(place->parent->key, "metadata");
}

static json_t *take_member_value(struct parser *parser, const struct place *place)
{
    if (parser->skipping == SKIP_NOTHING || !may_skip(parser, place) || peek(parser) == '\0')
        return take_value(parser, place);
    const struct bytes rest = {(const uint8_t *)parser->at, (size_t)(parser->end - parser->at)};
    const struct bytes text = slice_first(rest);
    if (parser->skipping == FOLD_DETAILS && may_be_completed(place->key, text)) {
        parser->skipping = SKIP_NOTHING; /* Nested lists would be scanned again. */
        json_t *json = take_value(parser, place);
        parser->skipping = FOLD_DETAILS;
        return json;
    }
    parser->at += text.size_bytes;
    if (parser->skipping == DROP_MANAGERS)
        return json_integer(0);
    return parser->skipping == DROP_DETAILS ? json_array() : model_json_fold(text);
}

static bool take_member(struct parser *parser, json_t *object, struct place *place)
{
    const size_t count = json_object_size(object);
    struct bytes *key = &place->key;
    MEM_AUTO char *unescaped = NULL;
    if (!take_token(parser, '"') || !take_text(parser, key) || !take_token(parser, ':'))
        return false;
    if (parser->keys_max != 0 && count == parser->keys_max)
        return exceed(parser, "has", parser->keys_max, "keys in one map");
    parser->values_count += parser->keys_max != 0;
    if (key->data == parser->unescaped.data) {
        unescaped = mem_strdup(buf_text(&parser->unescaped));
        key->data = (const uint8_t *)unescaped;
    }
    return json_object_setn_new_nocheck(object, (const char *)key->data, key->size_bytes,
                                        take_member_value(parser, place)) == 0 &&
           (json_object_size(object) > count || allow_duplicate(parser, place));
}

/* Consumes the items after an opening bracket. */
static bool take_items(struct parser *parser, json_t *collection, const struct place *parent)
{
    const bool is_map = json_is_object(collection);
    if (++parser->depth > parser->depth_max)
        return exceed(parser, "is nested", parser->depth_max, "levels deep");
    bool has_more = peek(parser) != (is_map ? '}' : ']');
    for (struct place place = {.parent = parent}; has_more; place.index++) {
        if (is_map ? !take_member(parser, collection, &place)
                   : json_array_append_new(collection, take_value(parser, &place)) != 0)
            return false;
        has_more = take_token(parser, ',');
    }
    parser->depth--;
    return take_token(parser, is_map ? '}' : ']');
}

static json_t *take_value(struct parser *parser, const struct place *place)
{
    const char first = peek(parser);
    struct bytes text;
    if (++parser->values_count > parser->values_max &&
        !exceed(parser, "has", parser->values_max, "values"))
        return NULL;
    if (take(parser, '"'))
        return take_text(parser, &text)
                   ? json_stringn_nocheck((const char *)text.data, text.size_bytes)
                   : NULL;
    if (take(parser, '{') || take(parser, '[')) {
        json_t *collection = first == '{' ? json_object() : json_array();
        if (take_items(parser, collection, place))
            return collection;
        json_decref(collection);
        return NULL;
    }
    if (take_word(parser, "true"))
        return json_true();
    if (take_word(parser, "false"))
        return json_false();
    return take_word(parser, "null") ? json_null() : take_number(parser);
}

/* ---- Documents */

/* `parser` has only its options set. */
static json_t *parse(struct parser parser, struct bytes text, struct error *error)
{
    const char *begin = text.size_bytes > 0 ? (const char *)text.data : "";
    model_json_prepare();
    parser.at = begin;
    parser.end = begin + text.size_bytes;
    parser.error = error;
    json_t *json = take_value(&parser, NULL);
    buf_fini(&parser.unescaped);
    if (json != NULL && peek(&parser) == '\0' && parser.at == parser.end)
        return json;
    json_decref(json);
    if (!parser.is_over_limit)
        error_set(error, ERROR_INVALID, "invalid JSON: unexpected %s after %td bytes",
                  parser.at == parser.end ? "end" : "input", parser.at - begin);
    return NULL;
}

static json_t *parse_stored(struct bytes text, enum skipping skipping)
{
    struct error ignored = ERROR_INIT;
    const struct parser options = {
        .values_max = SIZE_MAX, .depth_max = JSON_PARSER_MAX_DEPTH, .skipping = skipping};
    return text.size_bytes > 0 ? parse(options, text, &ignored) : NULL;
}

json_t *slice_parse(struct bytes value)
{
    return parse_stored(value, SKIP_NOTHING);
}

json_t *model_stored_parse(const void *text, size_t size_bytes)
{
    json_auto_t *json = parse_stored((struct bytes){text, size_bytes}, SKIP_NOTHING);
    return json_is_object(json) || json_is_array(json) ? json_incref(json) : NULL;
}

json_t *model_outline_parse(struct bytes body)
{
    return parse_stored(body, DROP_DETAILS);
}

json_t *model_folded_parse(struct bytes body)
{
    return parse_stored(body, FOLD_DETAILS);
}

json_t *slice_parse_hollow(struct bytes canonical, bool keeps_spec)
{
    return parse_stored(canonical, keeps_spec ? DROP_MANAGERS : FOLD_MANAGERS_AND_SPEC);
}

json_t *model_parse_lenient(struct bytes text, size_t values_max, size_t keys_max,
                            json_t *duplicates, struct error *error)
{
    const struct parser options = {.values_max = values_max,
                                   .depth_max = MODEL_DEPTH_MAX,
                                   .keys_max = keys_max,
                                   .allows_duplicates = true,
                                   .duplicates = duplicates};
    return parse(options, text, error);
}

json_t *model_parse_bounded(struct bytes text, size_t values_max, struct error *error)
{
    return model_parse_lenient(text, values_max, 0, NULL, error);
}
