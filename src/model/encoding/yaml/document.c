/* Parses a YAML or JSON file into documents. */
#include "src/model/encoding/yaml/document.h"

#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/duplicate_fields.h"
#include "model/encoding/yaml_modern.h"
#include "src/model/encoding/json/json.h"
#include "src/model/encoding/yaml/parser.h"
#include "src/model/encoding/yaml/segments.h"

/* --- JSON escapes --- */

static int hex4(const char *text)
{
    int value = 0;
    for (int i = 0; i < 4; i++) {
        int digit = hex_digit_value(text[i]);
        if (digit < 0)
            return -1;
        value = value * 16 + digit;
    }
    return value;
}

/* Returns the size of the character at the start of `text` if JSON allows it unescaped in a string,
 * but YAML rejects it or treats it as a line break (YAML 1.1, 5.1 and 5.4). Otherwise returns 0. */
static size_t needs_escape(const char *text, size_t size_bytes, unsigned *ret_code_point)
{
    const uint8_t *at = (const uint8_t *)text;
    size_t count = at[0] == 0x7f ? 1 : at[0] == 0xc2 ? 2 : at[0] == 0xe2 || at[0] == 0xef ? 3 : 0;
    if (count == 0 || count > size_bytes)
        return 0;
    unsigned c = count == 1 ? at[0] : at[0] & 0x0fU;
    for (size_t i = 1; i < count; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        c = c << 6 | (at[i] & 0x3fU);
    }
    *ret_code_point = c;
    return c <= 0x9f || c == 0x2028 || c == 0x2029 || c >= 0xfffe ? count : 0;
}

/* Converts JSON to YAML by escaping the characters that `needs_escape` finds and rewriting
 * surrogate pairs of \u escapes (RFC 8259 7). Both occur only in strings. */
static void json_to_yaml(const char *text, size_t size_bytes, struct buf *replaced)
{
    for (size_t i = 0; i < size_bytes;) {
        unsigned code_point = 0;
        size_t count = needs_escape(text + i, size_bytes - i, &code_point);
        if (count > 0) {
            buf_printf(replaced, "\\u%04x", code_point);
            i += count;
            continue;
        }
        if (text[i] != '\\' || size_bytes - i < 2) {
            buf_append_byte(replaced, (uint8_t)text[i++]);
            continue;
        }
        int high = text[i + 1] == 'u' && size_bytes - i >= 12 ? hex4(text + i + 2) : -1;
        if (high >= 0xd800 && high < 0xdc00 && text[i + 6] == '\\' && text[i + 7] == 'u') {
            int low = hex4(text + i + 8);
            if (low >= 0xdc00 && low < 0xe000) {
                utf8_append(replaced,
                            0x10000 + ((unsigned)(high - 0xd800) << 10) + (unsigned)(low - 0xdc00));
                i += 12;
                continue;
            }
        }
        buf_append(replaced, text + i, 2);
        i += 2;
    }
}

static bool differs_from_yaml(const char *text, size_t size_bytes)
{
    unsigned code_point = 0;
    for (size_t i = 0; i + 2 < size_bytes; i++)
        if ((text[i] == '\\' && text[i + 1] == 'u' && (text[i + 2] == 'd' || text[i + 2] == 'D')) ||
            needs_escape(text + i, size_bytes - i, &code_point) > 0)
            return true;
    return false;
}

/* --- directives --- */

/* Maximum directives per file. libyaml checks %TAG directives in quadratic time. */
#define DIRECTIVES_MAX 100

static int check_directives(const char *text, size_t size_bytes,
                            struct model_position *ret_position, struct error *error)
{
    uint32_t line = 1, directives_count = 0;
    for (size_t i = 0; i < size_bytes; i++) {
        bool first = i == 0 || text[i - 1] == '\n' || text[i - 1] == '\r';
        if (first && text[i] == '%' && ++directives_count > DIRECTIVES_MAX) {
            *ret_position = (struct model_position){.line = line, .column = 1};
            return error_set(error, ERROR_LIMIT,
                             "more than %d directives (lines that start with %%) in one file",
                             DIRECTIVES_MAX);
        }
        line += text[i] == '\n';
    }
    return 0;
}

/* --- documents --- */

struct reading {
    struct model_documents documents;
    size_t capacity;
    const struct model_limits *limits;
    json_t *duplicates;      /* See `struct model_composer`. */
    const char *const *tags; /* Likewise. */
};

static int fail_too_many(const struct reading *reading, struct error *error)
{
    return error_set(error, ERROR_LIMIT, "more than %u documents in one file",
                     reading->limits->documents_max);
}

static int add(struct reading *reading, json_t *json, uint32_t root, size_t list_item,
               struct error *error)
{
    struct model_documents *documents = &reading->documents;
    if (documents->count == reading->limits->documents_max) {
        json_decref(json);
        return fail_too_many(reading, error);
    }
    MEM_GROW(documents->items, documents->count, reading->capacity);
    documents->items[documents->count++] =
        (struct model_document){.json = json, .root = root, .list_item = (uint32_t)list_item};
    return 0;
}

/* Returns the items of a List, PodList or similar kind, as written by `kubectl get -o yaml`, or
 * NULL. */
static json_t *list_items(const json_t *json)
{
    const char *kind = model_json_text(json, "kind");
    size_t count = kind != NULL ? strlen(kind) : 0;
    if (count < 4 || !string_equal(kind + count - 4, "List"))
        return NULL;
    json_t *items = json_object_get(json, "items");
    return json_is_array(items) ? items : NULL;
}

/* The items of a PodList or similar kind take their type from the list. */
static void inherit_type(const json_t *list, json_t *item)
{
    const char *kind = model_json_text(list, "kind");
    json_t *version = json_object_get(list, "apiVersion");
    if (string_equal(kind, "List") || version == NULL || !json_is_object(item) ||
        json_object_get(item, "kind") != NULL || json_object_get(item, "apiVersion") != NULL)
        return;
    model_json_put(item, "apiVersion", json_incref(version));
    model_json_put(item, "kind", json_stringn(kind, strlen(kind) - strlen("List")));
}

/* Adds a document, or each item of a List. Takes ownership of `value.json`. */
static int add_flat(struct reading *reading, struct model_compose_value value,
                    struct model_position *position, struct error *error)
{
    struct model_positions *positions = reading->documents.positions;
    *position = positions->nodes[value.node].at;
    if (json_is_null(value.json))
        return 0;
    json_t *items = list_items(value.json);
    if (items == NULL)
        return add(reading, value.json, value.node, 0, error);
    const struct model_position_child *list =
        model_positions_child(positions, value.node, "items", 0);
    int result = 0;
    for (size_t i = 0; i < json_array_size(items) && result == 0; i++) {
        const struct model_position_child *item =
            model_positions_child(positions, list->node, NULL, i);
        *position = item->at;
        inherit_type(value.json, json_array_get(items, i));
        result = add(reading, json_incref(json_array_get(items, i)), item->node, i + 1, error);
    }
    json_decref(value.json);
    return result;
}

/* Parses the documents of one segment. */
static int read_segment(struct reading *reading, struct model_composer *composer,
                        const struct model_segment *segment, struct model_position *ret_position,
                        struct error *error)
{
    struct buf replaced;
    struct bytes text = segment->text;
    int result;
    buf_init(&replaced, text.size_bytes * strlen("\\u007f") + 1);
    if (segment->json && differs_from_yaml((const char *)text.data, text.size_bytes)) {
        json_to_yaml((const char *)text.data, text.size_bytes, &replaced);
        text = bytes_of_buf(&replaced);
    }
    model_composer_feed(composer, text, segment->at);
    do {
        struct model_compose_value value;
        result = model_composer_next(composer, &value);
        if (result < 0)
            *ret_position = composer->failed_at;
        else if (result > 0)
            result = add_flat(reading, value, ret_position, error) != 0 ? -1 : 1;
    } while (result > 0);
    buf_fini(&replaced);
    return result;
}

static int read_all(struct reading *reading, struct bytes text, struct model_position *ret_position,
                    struct error *error)
{
    struct model_composer composer;
    struct model_segments segments;
    struct model_segment segment;
    uint32_t segments_count = 0;
    int result = 0;
    model_composer_init(&composer, reading->limits, error);
    composer.duplicates = reading->duplicates;
    composer.tags = reading->tags;
    reading->documents.positions = composer.positions;
    model_segments_init(&segments, text);
    while (result == 0 && model_segments_next(&segments, &segment)) {
        /* Allow twice as many segments as documents, because empty ones may separate them. */
        if (++segments_count > 2 * reading->limits->documents_max + 1)
            result = fail_too_many(reading, error);
        else
            result = read_segment(reading, &composer, &segment, ret_position, error);
    }
    model_composer_fini(&composer);
    return result;
}

static int read_file(struct bytes text, struct reading reading,
                     struct model_documents *ret_documents, struct model_position *ret_position,
                     struct error *error)
{
    const struct model_limits *limits = reading.limits;
    model_json_prepare();
    *ret_position = (struct model_position){0, 0};
    if (text.size_bytes > limits->size_bytes_max)
        return error_set(error, ERROR_LIMIT, "input is too large: %zu bytes; the limit is %zu",
                         text.size_bytes, limits->size_bytes_max);
    if (check_directives((const char *)text.data, text.size_bytes, ret_position, error) != 0)
        return -1;
    int result = read_all(&reading, text, ret_position, error);
    if (result != 0)
        model_documents_fini(&reading.documents);
    else
        *ret_documents = reading.documents;
    return result;
}

int model_documents_read(const void *text, size_t size_bytes, const struct model_limits *limits,
                         struct model_documents *ret_documents, struct model_position *ret_position,
                         struct error *error)
{
    return read_file((struct bytes){text, size_bytes}, (struct reading){.limits = limits},
                     ret_documents, ret_position, error);
}

static int parse(struct bytes text, struct reading reading, struct model_documents *ret_documents,
                 struct error *error)
{
    struct model_position position;
    int result = read_file(text, reading, ret_documents, &position, error);
    if (result != 0 && position.line > 0)
        error_prefix(error, "%u:%u", position.line, position.column);
    return result;
}

int model_documents_parse_lenient(struct bytes text, const struct model_limits *limits,
                                  json_t *duplicates, struct model_documents *ret_documents,
                                  struct error *error)
{
    return parse(text, (struct reading){.limits = limits, .duplicates = duplicates}, ret_documents,
                 error);
}

int model_documents_parse_modern(struct bytes text, const struct model_limits *limits,
                                 const char *const *tags, struct model_documents *ret_documents,
                                 struct error *error)
{
    return parse(text, (struct reading){.limits = limits, .tags = tags}, ret_documents, error);
}

int model_documents_parse(const void *text, size_t size_bytes, const struct model_limits *limits,
                          struct model_documents *ret_documents, struct error *error)
{
    return model_documents_parse_lenient((struct bytes){text, size_bytes}, limits, NULL,
                                         ret_documents, error);
}

void model_documents_fini(struct model_documents *documents)
{
    for (size_t i = 0; i < documents->count; i++)
        json_decref(documents->items[i].json);
    mem_free(documents->items);
    model_positions_free(documents->positions);
    *documents = (struct model_documents){.items = NULL};
}
