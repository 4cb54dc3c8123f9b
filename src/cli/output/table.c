#include "src/cli/output/table.h"

#include <ctype.h>
#include <stdarg.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/memory.h"

#define GAP 3 /* Spaces between columns, as in kubectl. */

void table_clear(struct table *table)
{
    for (size_t i = 0; i < table->count; i++)
        mem_free(table->cells[i].text);
    table->count = 0;
}

void table_fini(struct table *table)
{
    table_clear(table);
    for (size_t i = 0; i < table->columns_count; i++)
        mem_free(table->headers[i]);
    mem_free(table->cells);
    *table = TABLE_INIT;
}

void table_column(struct table *table, const char *header)
{
    ASSERT(table->columns_count < TABLE_COLUMNS_MAX && table->count == 0);
    table->widths[table->columns_count] = output_width(header);
    table->headers[table->columns_count++] = mem_strdup(header);
}

void table_columns(struct table *table, const char *const *headers)
{
    for (; *headers != NULL; headers++)
        table_column(table, *headers);
}

void table_cell(struct table *table, enum tone tone, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    struct buf plain = BUF_INIT;
    size_t size_bytes = 0;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    output_plain(&plain, buf_text(&text));
    char *shown = (char *)buf_take(&plain, &size_bytes);
    if (!table->has_whole_digests)
        output_shorten_digests(shown);
    MEM_GROW(table->cells, table->count, table->capacity);
    table->cells[table->count++] = (struct table_cell){.text = shown, .tone = tone};
}

bool table_is_empty(const struct table *table)
{
    return table->count == 0;
}

/* Prints a cell. The last column is not padded. */
static void put(const struct table *table, const struct cli *cli, size_t column, const char *text,
                enum tone tone)
{
    FILE *out = cli->io.out;
    bool last = column + 1 == table->columns_count;
    size_t fill = last ? 0 : table->widths[column] - output_width(text) + GAP;
    bool toned = tone != TONE_NONE && cli->io.color;
    if (column == 0 && table->indent != NULL)
        fputs(table->indent, out);
    fprintf(out, "%s%s%s%*s%s", toned ? output_tone(cli, tone) : "", text,
            toned ? output_tone(cli, TONE_NONE) : "", (int)fill, "", last ? "\n" : "");
}

static void put_header(const struct table *table, const struct cli *cli, size_t column)
{
    char text[128];
    size_t i = 0;
    for (; table->headers[column][i] != '\0' && i < sizeof(text) - 1; i++)
        text[i] = table->headers_plain ? table->headers[column][i]
                                       : (char)toupper((unsigned char)table->headers[column][i]);
    text[i] = '\0';
    put(table, cli, column, text, TONE_BOLD);
}

void table_print(struct table *table, const struct cli *cli, bool headers)
{
    ASSERT(table->columns_count > 0 && table->count % table->columns_count == 0);
    for (size_t i = 0; i < table->count; i++) {
        size_t *width = &table->widths[i % table->columns_count];
        size_t needed = output_width(table->cells[i].text);
        *width = needed > *width ? needed : *width;
    }
    for (size_t i = 0; headers && i < table->columns_count; i++)
        put_header(table, cli, i);
    for (size_t i = 0; i < table->count; i++)
        put(table, cli, i % table->columns_count, table->cells[i].text, table->cells[i].tone);
}

void table_print_or(struct table *table, const struct cli *cli, FILE *out, const char *instead)
{
    if (table_is_empty(table))
        fprintf(out, "%s\n", instead);
    else
        table_print(table, cli, true);
}
