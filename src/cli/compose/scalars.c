#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "convert.h"
#include "model/units/quantity.h"
#include "model/validation/suggest.h"

#define MESSAGE_BYTES_MAX 1024

/* ---- Messages */

__attribute__((format(printf, 4, 0))) static void report(const struct conversion *conversion,
                                                         const struct model_path *path, bool note,
                                                         const char *format, va_list arguments)
{
    struct buf place = BUF_INIT;
    char message[MESSAGE_BYTES_MAX];
    (void)vsnprintf(message, sizeof(message), format, arguments);
    model_path_format(path, &place);
    conversion->io->report(
        conversion->io->context, note,
        model_documents_locate(conversion->documents, conversion->document, path), buf_text(&place),
        message);
    buf_fini(&place);
}

void convert_error(struct conversion *conversion, const struct model_path *path, const char *format,
                   ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(conversion, path, false, format, arguments);
    va_end(arguments);
    conversion->errors_count++;
}

void convert_note(struct conversion *conversion, const struct model_path *path, const char *format,
                  ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(conversion, path, true, format, arguments);
    va_end(arguments);
}

/* ---- Fields */

static const struct convert_field *find_field(struct service *service, const char *name,
                                              const struct model_path *path,
                                              const struct convert_field *fields)
{
    struct model_nearest nearest;
    model_nearest_init(&nearest, name);
    for (const struct convert_field *field = fields; field->name != NULL; field++) {
        if (strcmp(field->name, name) == 0)
            return field;
        model_nearest_offer(&nearest, field->name);
    }
    if (strncmp(name, "x-", 2) == 0)
        return NULL;
    if (nearest.best != NULL)
        convert_error(service->conversion, path, "unknown field; did you mean %s?", nearest.best);
    else
        convert_error(service->conversion, path, "unknown field");
    return NULL;
}

void convert_fields(struct service *service, json_t *object, const struct model_path *path,
                    const struct convert_field *fields)
{
    const char *name = NULL;
    json_t *value = NULL;
    if (!json_is_object(object)) {
        convert_error(service->conversion, path, "must be a map");
        return;
    }
    json_object_foreach(object, name, value)
    {
        const struct model_path *at = MODEL_PATH_KEY(path, name);
        const struct convert_field *field = find_field(service, name, at, fields);
        if (field == NULL || json_is_null(value))
            continue;
        if (field->is_list && !json_is_array(value))
            convert_error(service->conversion, at, "must be a list");
        else if (field->read != NULL)
            field->read(service, value, at);
        else if (field->note != NULL)
            convert_note(service->conversion, at, "ignored: %s", field->note);
    }
}

/* ---- Strings and numbers */

const char *convert_text(struct conversion *conversion, json_t *value,
                         const struct model_path *path)
{
    if (json_is_string(value))
        return json_string_value(value);
    const char *source = model_documents_source(conversion->documents, conversion->document, path);
    if (source == NULL || json_is_object(value) || json_is_array(value)) {
        convert_error(conversion, path, "must be a string");
        return NULL;
    }
    return source;
}

int64_t convert_number(struct conversion *conversion, json_t *value, const struct model_path *path,
                       int64_t otherwise)
{
    if (value == NULL)
        return otherwise;
    const char *text = convert_text(conversion, value, path);
    char *end = NULL;
    if (text == NULL)
        return otherwise;
    errno = 0;
    long long number = strtoll(text, &end, 10);
    if (text[0] == '\0' || *end != '\0' || errno != 0 || number < 0 || number > INT32_MAX) {
        convert_error(conversion, path, "'%.40s' is not a nonnegative integer", text);
        return otherwise;
    }
    return number;
}

bool convert_bool(struct conversion *conversion, json_t *value, const struct model_path *path)
{
    if (value == NULL || json_is_boolean(value))
        return json_is_true(value);
    const char *text = convert_text(conversion, value, path);
    if (text != NULL && strcmp(text, "true") != 0 && strcmp(text, "false") != 0)
        convert_error(conversion, path, "must be true or false, not '%.40s'", text);
    return text != NULL && strcmp(text, "true") == 0;
}

int64_t convert_seconds(struct conversion *conversion, json_t *value, const struct model_path *path)
{
    static const struct {
        const char *name;
        double seconds;
    } units[] = {{"us", 1e-6}, {"ms", 1e-3}, {"s", 1}, {"m", 60}, {"h", 3600}};
    const char *text = convert_text(conversion, value, path);
    double sum_seconds = 0;
    for (const char *at = text; at != NULL && *at != '\0';) {
        char *end = NULL;
        double number = isdigit((unsigned char)*at) ? strtod(at, &end) : -1;
        size_t length = end != NULL ? strspn(end, "hmsu") : 0;
        size_t unit = 0;
        while (unit < sizeof(units) / sizeof(units[0]) &&
               (strlen(units[unit].name) != length || strncmp(units[unit].name, end, length) != 0))
            unit++;
        if (number < 0 || unit == sizeof(units) / sizeof(units[0]) || number > INT32_MAX) {
            convert_error(conversion, path, "invalid duration '%.40s': use a form such as 1m30s",
                          text);
            return 0;
        }
        sum_seconds += number * units[unit].seconds;
        at = end + length;
    }
    int64_t whole = (int64_t)sum_seconds;
    return whole + ((double)whole < sum_seconds);
}

json_t *convert_size(struct conversion *conversion, json_t *value, const struct model_path *path)
{
    static const char units[] = "bkmgt";
    const char *text = convert_text(conversion, value, path);
    char *end = NULL;
    char quantity[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (text == NULL)
        return NULL;
    double number = isdigit((unsigned char)text[0]) ? strtod(text, &end) : -1;
    const char *unit =
        end != NULL && *end != '\0' ? strchr(units, tolower((unsigned char)*end)) : units;
    size_t length = end != NULL ? strlen(end) : 0;
    bool fits =
        unit != NULL && (length <= 1 || (length == 2 && tolower((unsigned char)end[1]) == 'b'));
    for (; fits && unit > units; unit--)
        number *= 1024;
    if (number < 0 || !fits || number > 1e18) {
        convert_error(conversion, path, "invalid size '%.40s': use a form such as 512m", text);
        return NULL;
    }
    return json_string(model_quantity_format_whole((uint64_t)number, quantity));
}

/* ---- Lists and maps */

json_t *convert_list(struct conversion *conversion, json_t *value, const struct model_path *path)
{
    json_t *list = json_array();
    if (!json_is_array(value)) {
        const char *text = convert_text(conversion, value, path);
        if (text != NULL)
            (void)json_array_append_new(list, json_string(text));
        return list;
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        const char *text =
            convert_text(conversion, json_array_get(value, i), MODEL_PATH_INDEX(path, i));
        if (text != NULL)
            (void)json_array_append_new(list, json_string(text));
    }
    return list;
}

/* Appends the next word and returns the rest, or NULL if a quote is unterminated. */
static const char *read_word(const char *text, struct buf *word)
{
    char quote = '\0';
    for (; *text != '\0'; text++) {
        if (quote == '\0' && isspace((unsigned char)*text))
            break;
        if (*text == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*text == '"' || *text == '\'')) {
            quote = *text;
        } else if (*text == '\\' && text[1] != '\0' &&
                   (quote == '\0' || (quote == '"' && strchr("\\\"$`", text[1]) != NULL))) {
            text++;
            buf_append_byte(word, (uint8_t)*text);
        } else {
            buf_append_byte(word, (uint8_t)*text);
        }
    }
    return quote == '\0' ? text : NULL;
}

json_t *convert_words(struct conversion *conversion, json_t *value, const struct model_path *path)
{
    if (json_is_array(value))
        return convert_list(conversion, value, path);
    json_t *words = json_array();
    const char *text = convert_text(conversion, value, path);
    while (text != NULL && *(text += strspn(text, " \t\r\n")) != '\0') {
        struct buf word = BUF_INIT;
        text = read_word(text, &word);
        if (text == NULL)
            convert_error(conversion, path, "unterminated quote");
        else
            (void)json_array_append_new(words, json_string(buf_text(&word)));
        buf_fini(&word);
    }
    return words;
}

char *convert_split(const char *text, char separator, const char **ret_rest)
{
    const char *end = strchr(text, separator);
    if (end == NULL)
        return NULL;
    struct buf first = BUF_INIT;
    buf_append(&first, text, (size_t)(end - text));
    *ret_rest = end + 1;
    return (char *)buf_take(&first, &(size_t){0});
}

static void add_pair(json_t *map, const char *text, char separator)
{
    const char *rest = NULL;
    char *name = convert_split(text, separator, &rest);
    if (name != NULL)
        (void)json_object_set_new(map, name, json_string(rest));
    else
        (void)json_object_set_new(map, text, json_null());
    mem_free(name);
}

json_t *convert_map(struct conversion *conversion, json_t *value, const struct model_path *path,
                    char separator)
{
    json_t *map = json_object();
    const char *name = NULL;
    json_t *item = NULL;
    if (json_is_object(value)) {
        json_object_foreach(value, name, item)
        {
            const char *text = json_is_null(item)
                                   ? NULL
                                   : convert_text(conversion, item, MODEL_PATH_KEY(path, name));
            (void)json_object_set_new(map, name, text != NULL ? json_string(text) : json_null());
        }
        return map;
    }
    json_t *list = convert_list(conversion, value, path);
    for (size_t i = 0; i < json_array_size(list); i++)
        add_pair(map, json_text(json_array_get(list, i)), separator);
    json_decref(list);
    return map;
}

void convert_push(json_t *object, const char *key, json_t *value)
{
    json_t *list = json_object_get(object, key);
    if (list == NULL) {
        list = json_array();
        (void)json_object_set_new(object, key, list);
    }
    int appended = json_array_append_new(list, value);
    ASSERT(appended == 0);
}

void convert_name(const char *name, char ret_name[static NAME_BYTES_MAX])
{
    size_t length = 0;
    for (; *name != '\0' && length < NAME_BYTES_MAX - 1; name++) {
        char c = (char)tolower((unsigned char)*name);
        bool plain = isalnum((unsigned char)c) != 0;
        if (plain || length > 0) /* Drop leading dashes. */
            ret_name[length++] = plain ? c : '-';
    }
    while (length > 0 && ret_name[length - 1] == '-')
        length--;
    ret_name[length] = '\0';
}
