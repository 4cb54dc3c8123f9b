#include "src/cli/status/queue.h"

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/output/table.h"

static void print_reservation(struct cli *cli, const json_t *reservation)
{
    buf_auto_t line = BUF_INIT;
    char left[TIMESTAMP_TEXT_BYTES_MAX];
    const char *separator = "Reserved: capacity on";
    wall_ms_t lapse_wall_ms = 0;
    JSON_ARRAY_FOREACH (node, field_at(reservation, "nodes")) {
        buf_printf(&line, "%s %s", separator, json_text(node));
        separator = ",";
    }
    if (field_at(reservation, "name") != NULL)
        buf_printf(&line, " for %s %s/%s", field_text(reservation, "kind"),
                   field_text(reservation, "namespace"), field_text(reservation, "name"));
    else
        buf_append_text(&line, " for a workload that you may not see");
    (void)timestamp_parse(field_text(reservation, "lapseTime"), &lapse_wall_ms);
    buf_printf(
        &line, " (position %lld); lapses in %s without progress",
        (long long)field_number(reservation, "position", 0),
        duration_format(lapse_wall_ms - min_u64(lapse_wall_ms, cli->io.now_wall_ms()), left));
    cli_print(cli, buf_text(&line));
}

void queue_show(struct cli *cli, const json_t *queue)
{
    const json_t *items = field_at(queue, "items");
    const long long count = field_number(queue, "count", 0);
    table_auto_t table = TABLE_INIT;
    if (count == 0)
        return;
    fprintf(cli->io.out, "\nQueue: %lld waiting", count);
    if ((size_t)count > json_array_size(items))
        fprintf(cli->io.out, ", first %zu shown", json_array_size(items));
    fputc('\n', cli->io.out);
    TABLE_COLUMNS(&table, "POSITION", "NAMESPACE", "KIND", "NAME", "PODS", "PRIORITY", "REASON");
    JSON_ARRAY_FOREACH (item, items) {
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(item, "position", 0));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "namespace"));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "kind"));
        table_cell(&table, TONE_BOLD, "%s", field_text(item, "name"));
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(item, "pods", 0));
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(item, "priority", 0));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "reason"));
    }
    table_print(&table, cli, true);
    JSON_ARRAY_FOREACH (reservation, field_at(queue, "reservations"))
        print_reservation(cli, reservation);
}

void queue_show_position(struct cli *cli, const json_t *queue)
{
    const json_t *first = json_array_get(field_at(queue, "items"), 0);
    if (first != NULL)
        fprintf(cli->io.out, "\nQueue: position %lld of %lld\n",
                (long long)field_number(first, "position", 0),
                (long long)field_number(queue, "total", 0));
    JSON_ARRAY_FOREACH (reservation, field_at(queue, "reservations"))
        print_reservation(cli, reservation);
}
