#include "src/cli/output/columns.h"

#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/jsonpath.h"
#include "model/table/column.h"
#include "src/cli/client/resource.h"

/* Copies the next key of a list such as "app,tier" and returns the rest, or NULL at the end. */
static const char *next_key(const char *keys, char key[static 320])
{
    size_t length = keys != NULL ? strcspn(keys, ",") : 0;
    if (keys == NULL || *keys == '\0')
        return NULL;
    snprintf(key, 320, "%.*s", (int)length, keys);
    return keys + length + (keys[length] == ',');
}

static void begin_labels(const struct columns *columns, struct table *table)
{
    char key[320];
    for (const char *keys = next_key(columns->label_columns, key); keys != NULL;
         keys = next_key(keys, key)) {
        const char *slash = strrchr(key, '/');
        table_column(table, slash != NULL ? slash + 1 : key);
    }
    if (columns->labels)
        table_column(table, "LABELS");
}

static void add_labels(const struct columns *columns, const json_t *object, struct table *table)
{
    json_t *labels = field_at(object, "metadata.labels");
    char key[320];
    for (const char *keys = next_key(columns->label_columns, key); keys != NULL;
         keys = next_key(keys, key)) {
        const char *value = json_string_value(json_object_get(labels, key));
        table_cell(table, TONE_NONE, "%s", string_or_empty(value));
    }
    if (!columns->labels)
        return;
    buf_auto_t all = BUF_INIT;
    JSON_OBJECT_FOREACH (name, value, labels)
        buf_printf(&all, "%s%s=%s", all.size_bytes > 0 ? "," : "", name, json_text(value));
    table_cell(table, TONE_NONE, "%s", all.size_bytes > 0 ? buf_text(&all) : "<none>");
}

static bool is_shown(const struct columns *columns, size_t index)
{
    return columns->wide ||
           field_number(json_array_get(columns->definitions, index), "priority", 0) == 0;
}

/* The first cell is the name. */
static void add_custom_cells(const struct columns *columns, const json_t *cells,
                             struct table *table)
{
    for (size_t i = 1; i < json_array_size(columns->definitions); i++) {
        buf_auto_t text = BUF_INIT;
        if (!json_is_null(json_array_get(cells, i)))
            jsonpath_print_value(json_array_get(cells, i), &text);
        if (is_shown(columns, i))
            table_cell(table, TONE_NONE, "%s", text.size_bytes > 0 ? buf_text(&text) : "<none>");
    }
}

void columns_begin(const struct columns *columns, struct table *table)
{
    const struct model_kind_info *kind = columns->kind;
    table->has_whole_digests = columns->wide;
    if (columns->namespaces && kind->namespaced)
        table_column(table, "NAMESPACE");
    if (!kind->unnamed)
        table_column(table, "NAME");
    for (size_t i = 1; i < json_array_size(columns->definitions); i++)
        if (is_shown(columns, i))
            table_column(table, field_text(json_array_get(columns->definitions, i), "name"));
    for (size_t i = 0; i < kind->columns_count && columns->definitions == NULL; i++)
        if (columns->wide || !kind->columns[i].wide)
            table_column(table, kind->columns[i].name);
    begin_labels(columns, table);
}

void columns_row(const struct columns *columns, const json_t *object, struct table *table)
{
    const struct model_kind_info *kind = columns->kind;
    buf_auto_t name = BUF_INIT;
    struct model_cell cell = {.text = BUF_INIT};
    if (columns->namespaces && kind->namespaced)
        table_cell(table, TONE_NONE, "%s", field_text(object, "metadata.namespace"));
    if (columns->kinds)
        resource_title(kind, field_text(object, "metadata.name"), &name);
    else
        buf_append_text(&name, field_text(object, "metadata.name"));
    if (!kind->unnamed)
        table_cell(table, TONE_NONE, "%s", buf_text(&name));
    for (size_t i = 0; i < kind->columns_count && columns->definitions == NULL; i++) {
        if (!columns->wide && kind->columns[i].wide)
            continue;
        model_column_fill(&kind->columns[i], object, columns->now_wall_ms, &cell);
        table_cell(table, cell.tone, "%s", buf_text(&cell.text));
    }
    buf_fini(&cell.text);
    add_custom_cells(columns, json_object_get(object, COLUMNS_CELLS), table);
    add_labels(columns, object, table);
}
