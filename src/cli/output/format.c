#include "src/cli/output/format.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"

#define JSONPATH "jsonpath="
#define COLUMNS  "custom-columns="

/* Parses one column such as "NAME:.metadata.name". A path may contain commas and colons inside
 * brackets. */
static int take_column(struct format *format, const char *text, size_t size_bytes,
                       struct error *error)
{
    MEM_AUTO char *column = mem_strndup(text, size_bytes);
    char *colon = strchr(column, ':');
    int result = 0;
    if (colon == NULL || colon == column)
        result = error_set(
            error, ERROR_INVALID,
            "a custom column must be TITLE:PATH, such as NAME:.metadata.name, not '%.100s'",
            column);
    else if (format->columns_count == TABLE_COLUMNS_MAX)
        result = error_set(error, ERROR_LIMIT, "too many custom columns: the limit is %d",
                           TABLE_COLUMNS_MAX);
    else {
        struct format_column *next = &format->columns[format->columns_count++];
        next->title = mem_strndup(column, (size_t)(colon - column));
        result = jsonpath_parse_path(colon + 1, &next->path, error);
    }
    return result;
}

static int take_columns(struct format *format, const char *text, struct error *error)
{
    unsigned depth = 0;
    const char *begin = text;
    for (const char *at = text;; at++) {
        depth += *at == '[';
        depth -= *at == ']' && depth > 0;
        if (*at != '\0' && (*at != ',' || depth > 0))
            continue;
        if (take_column(format, begin, (size_t)(at - begin), error) < 0)
            return -1;
        if (*at == '\0')
            return 0;
        begin = at + 1;
    }
}

int format_parse(const char *output, const char *sort_by, struct format *ret_format,
                 struct error *error)
{
    *ret_format = (struct format){.template = NULL};
    if (sort_by != NULL && jsonpath_parse_path(sort_by, &ret_format->sort, error) < 0)
        return -1;
    if (output != NULL && string_has_prefix(output, JSONPATH))
        return jsonpath_parse(output + strlen(JSONPATH), &ret_format->template, error);
    if (output != NULL && string_has_prefix(output, COLUMNS))
        return take_columns(ret_format, output + strlen(COLUMNS), error);
    return 0;
}

void format_fini(struct format *format)
{
    jsonpath_free(format->template);
    jsonpath_free(format->sort);
    for (size_t i = 0; i < format->columns_count; i++) {
        mem_free(format->columns[i].title);
        jsonpath_free(format->columns[i].path);
    }
    *format = (struct format){.template = NULL};
}

bool format_is_custom(const struct format *format)
{
    return format->template != NULL || format->columns_count > 0;
}

/* Prints the template verbatim, except that control characters are replaced on a terminal. */
static void print_template(const struct format *format, const struct cli *cli, json_t *json)
{
    buf_auto_t text = BUF_INIT;
    jsonpath_print(format->template, json, &text);
    for (size_t i = 0; i < text.size_bytes; i++)
        if (cli->io.color && text.data[i] < 0x20 && strchr("\n\t", text.data[i]) == NULL)
            text.data[i] = '?';
    fwrite(text.data != NULL ? text.data : (const uint8_t *)"", 1, text.size_bytes, cli->io.out);
}

static void add_row(const struct format *format, json_t *object, struct table *table)
{
    for (size_t column = 0; column < format->columns_count; column++) {
        buf_auto_t cell = BUF_INIT;
        json_auto_t *found = jsonpath_find(format->columns[column].path, object);
        for (size_t i = 0; i < json_array_size(found); i++) {
            if (i > 0)
                buf_append_byte(&cell, ',');
            jsonpath_print_value(json_array_get(found, i), &cell);
        }
        table_cell(table, TONE_NONE, "%s", json_array_size(found) > 0 ? buf_text(&cell) : "<none>");
    }
}

void format_print(const struct format *format, const struct cli *cli, json_t *json, bool headers)
{
    table_auto_t table = {.has_whole_digests = true};
    if (format->template != NULL) {
        print_template(format, cli, json);
        return;
    }
    table.headers_plain = true;
    for (size_t i = 0; i < format->columns_count; i++)
        table_column(&table, format->columns[i].title);
    json_t *items = json_object_get(json, "items");
    JSON_ARRAY_FOREACH (item, items)
        add_row(format, item, &table);
    if (items == NULL)
        add_row(format, json, &table);
    table_print(&table, cli, headers);
}

struct sorted {
    json_t *object, *key; /* `key` is NULL if the field is missing. */
    size_t position;      /* Original position, which keeps the sort stable. */
};

static int compare(const void *left, const void *right)
{
    const struct sorted *a = left;
    const struct sorted *b = right;
    int order = (a->key != NULL) - (b->key != NULL);
    if (order == 0 && json_is_string(a->key) && json_is_string(b->key))
        order = output_compare_names(json_text(a->key), json_text(b->key));
    else if (order == 0)
        order = (json_number_value(a->key) > json_number_value(b->key)) -
                (json_number_value(a->key) < json_number_value(b->key));
    return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

void format_sort(const struct format *format, json_t *objects)
{
    size_t count = json_array_size(objects);
    if (format->sort == NULL || count == 0)
        return;
    MEM_AUTO struct sorted *order = MEM_NEW_ARRAY(struct sorted, count);
    for (size_t i = 0; i < count; i++) {
        json_t *object = json_array_get(objects, i);
        json_auto_t *found = jsonpath_find(format->sort, object);
        order[i] = (struct sorted){.object = json_incref(object),
                                   .key = json_incref(json_array_get(found, 0)),
                                   .position = i};
    }
    ARRAY_SORT(order, count, compare);
    json_array_clear(objects);
    for (size_t i = 0; i < count; i++) {
        json_array_append_new(objects, order[i].object);
        json_decref(order[i].key);
    }
}
