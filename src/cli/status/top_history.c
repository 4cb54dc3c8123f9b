#include "src/cli/status/top_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/cli/output/table.h"

#define BARS_MAX 40
/* Values below this are printed in the smaller unit. */
#define SMALL 10240

/* The order of the values in each sample. */
enum column { COLUMN_TIME, COLUMN_CPU, COLUMN_MEMORY, COLUMN_RECEIVED, COLUMN_SENT };

struct summary {
    uint64_t min, max, sum;
    size_t count;
};

static uint64_t value_at(const json_t *point, enum column column)
{
    json_int_t value = json_integer_value(json_array_get(point, column));
    return value > 0 ? (uint64_t)value : 0;
}

static void add(struct summary *summary, uint64_t value)
{
    summary->min = summary->count == 0 || value < summary->min ? value : summary->min;
    summary->max = value > summary->max ? value : summary->max;
    summary->sum += value;
    summary->count++;
}

static uint64_t mean(const struct summary *summary)
{
    return summary->count > 0 ? summary->sum / summary->count : 0;
}

static void put_amount(struct table *table, enum column column, uint64_t value)
{
    if (column == COLUMN_CPU)
        table_cell(table, TONE_NONE, "%" PRIu64 "m", value);
    else if (column == COLUMN_MEMORY && value < SMALL)
        table_cell(table, TONE_NONE, "%" PRIu64 "Ki", value);
    else if (column == COLUMN_MEMORY)
        table_cell(table, TONE_NONE, "%" PRIu64 "Mi", value >> 10);
    else if (value < SMALL)
        table_cell(table, TONE_NONE, "%" PRIu64 "/s", value);
    else
        table_cell(table, TONE_NONE, "%" PRIu64 "Ki/s", value >> 10);
}

/* Adds a sparkline. Each bar is an interval's highest value relative to the maximum, so that a
 * spike shows; intervals without samples are blank. */
static void put_bars(struct table *table, const json_t *points, enum column column, uint64_t max)
{
    static const char *const bars[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    struct summary parts[BARS_MAX] = {{.count = 0}};
    buf_auto_t text = BUF_INIT;
    size_t count = json_array_size(points);
    uint64_t first_s = value_at(json_array_get(points, 0), COLUMN_TIME);
    uint64_t length_s = value_at(json_array_get(points, count - 1), COLUMN_TIME) - first_s + 1;
    size_t parts_count = count < BARS_MAX ? count : BARS_MAX;
    for (size_t i = 0; i < count; i++) {
        const json_t *point = json_array_get(points, i);
        uint64_t at = (value_at(point, COLUMN_TIME) - first_s) * parts_count / length_s;
        if (at < parts_count) /* Out of range if the clock was set back. */
            add(&parts[at], value_at(point, column));
    }
    for (size_t i = 0; i < parts_count; i++)
        buf_append_text(&text,
                        parts[i].count == 0 ? " " : bars[max > 0 ? parts[i].max * 7 / max : 0]);
    table_cell(table, TONE_NONE, "%s", buf_text(&text));
}

/* The points of the week's history have no network usage. */
static bool is_coarse(const json_t *points)
{
    return json_array_size(json_array_get(points, 0)) <= COLUMN_RECEIVED;
}

static void put_history_row(struct table *table, const json_t *points, enum column column)
{
    static const char *const names[] = {
        [COLUMN_CPU] = "cpu",
        [COLUMN_MEMORY] = "memory",
        [COLUMN_RECEIVED] = "received",
        [COLUMN_SENT] = "sent",
    };
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    struct summary all = {.count = 0};
    uint64_t max_at_s = 0;
    JSON_ARRAY_FOREACH (point, points) {
        add(&all, value_at(point, column));
        if (value_at(point, column) == all.max)
            max_at_s = value_at(point, COLUMN_TIME);
    }
    table_cell(table, TONE_NONE, "%s", names[column]);
    put_amount(table, column, all.min);
    put_amount(table, column, mean(&all));
    put_amount(table, column, all.max);
    put_bars(table, points, column, all.max);
    if (is_coarse(points))
        table_cell(table, TONE_NONE, "%s", timestamp_format(max_at_s * 1000, time));
}

int top_history_print(struct cli *cli, const json_t *points, bool headers)
{
    size_t count = json_array_size(points);
    char duration[TIMESTAMP_TEXT_BYTES_MAX], last[TIMESTAMP_TEXT_BYTES_MAX + 8];
    table_auto_t table = TABLE_INIT;
    if (count == 0) {
        fprintf(cli->io.err, "No metrics yet. They are sampled every 15 seconds.\n");
        return CLI_OK;
    }
    uint64_t length_s = value_at(json_array_get(points, count - 1), COLUMN_TIME) -
                        value_at(json_array_get(points, 0), COLUMN_TIME);
    TEXT_FORMAT(last, "LAST %s", duration_format(length_s * 1000, duration));
    const char *const titles[] = {"RESOURCE", "MIN", "MEAN", "MAX", last};
    table.headers_plain = true;
    for (size_t i = 0; i < ARRAY_LENGTH(titles); i++)
        table_column(&table, titles[i]);
    if (is_coarse(points))
        table_column(&table, "MAX AT");
    for (enum column column = COLUMN_CPU;
         column <= (is_coarse(points) ? COLUMN_MEMORY : COLUMN_SENT); column++)
        put_history_row(&table, points, column);
    table_print(&table, cli, headers);
    return CLI_OK;
}
