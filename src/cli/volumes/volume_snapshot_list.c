/* shoal volume snapshots: lists the retained snapshots of a PVC (src/agent/snapshots). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "model/units/timestamp.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"

static void put_bytes(struct table *table, const json_t *item, const char *field)
{
    char text[MODEL_AMOUNT_TEXT_BYTES_MAX];
    table_cell(table, TONE_NONE, "%s",
               model_amount_bytes((uint64_t)field_number(item, field, 0), text));
}

static void print_items(const struct cli *cli, const json_t *items, bool headers)
{
    static const char *const names[] = {"ID", "Taken", "Age", "Size", "Added", NULL};
    table_auto_t table = TABLE_INIT;
    table_columns(&table, names);
    JSON_ARRAY_FOREACH (item, items) {
        char time[TIMESTAMP_TEXT_BYTES_MAX], age[TIMESTAMP_TEXT_BYTES_MAX];
        (void)timestamp_format((uint64_t)field_number(item, "timeMs", 0), time);
        table_cell(&table, TONE_NONE, "%s", field_text(item, "id"));
        table_cell(&table, TONE_NONE, "%s", time);
        table_cell(&table, TONE_NONE, "%s", timestamp_format_age(time, cli->io.now_wall_ms(), age));
        put_bytes(&table, item, "sizeBytes");
        put_bytes(&table, item, "addedBytes");
    }
    table_print(&table, cli, headers);
}

static int fetch_list(struct client *client, const char *namespace_name, const char *name,
                      json_t **ret_list, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    percent_append(&path, "/shoal/v1/volumes/snapshots?namespace=", namespace_name);
    percent_append(&path, "&name=", string_has_prefix(name, "pvc/") ? name + 4 : name);
    return client_get(client, buf_text(&path), ret_list, error);
}

static int run_snapshots(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_t *list = NULL;
    const char *output = cli_value(arguments, "output");
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one PVC");
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        fetch_list(client, resource_namespace(arguments), cli_operand(arguments, 0), &list,
                   &error) < 0)
        return cli_fail(cli, &error);
    int result = 0;
    if (output != NULL)
        result = output_document(cli, list, string_equal(output, "yaml"), &error);
    else if (json_array_size(field_at(list, "items")) > 0)
        print_items(cli, field_at(list, "items"), !cli_flag(arguments, "no-headers", false));
    else
        fprintf(cli->io.err, "No snapshots found.\n");
    json_decref(list);
    return result == 0 ? CLI_OK : cli_fail(cli, &error);
}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = NULL},
};

const struct cli_command command_volume_snapshots = {
    .name = "volume snapshots",
    .synopsis = "PVC",
    .summary = "List the scheduled snapshots of a PVC",
    .description =
        "The annotation shoal.dev/snapshot-schedule turns these snapshots on. ADDED is the disk\n"
        "space that a snapshot added. To go back to one, use `shoal volume restore`.",
    .examples = "shoal volume snapshots data",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_snapshots,
};
