/* shoal admin set-aside list, restore and discard: manage objects deleted while a node was offline.
 */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"

#define PATH "/shoal/v1/set-aside"

static void show(struct cli *cli, const json_t *items)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "KEY", "RESTORABLE", "AGE");
    JSON_ARRAY_FOREACH (item, items) {
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        table_cell(&table, TONE_BOLD, "%s", field_text(item, "key"));
        table_cell(&table, TONE_NONE, "%s", field_true(item, "restorable") ? "yes" : "no");
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(item, "created"), cli->io.now_wall_ms(), age));
    }
    table_print_or(&table, cli, cli->io.out, "No objects are set aside on this node.");
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_auto_t *list = NULL;
    if (cli_get(cli, arguments, PATH, &list, &error) < 0)
        return cli_fail(cli, &error);
    show(cli, json_object_get(list, "items"));
    return CLI_OK;
}

/* Restores or discards the object `key`, or all objects if it is NULL. */
static int send_change(struct client *client, const char *method, const char *key,
                       struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_append_text(&path, PATH);
    percent_append(&path, "?key=", key);
    const struct client_request request = {.method = method, .path = buf_text(&path)};
    return client_call(client, &request, NULL, error);
}

static int change_each(struct cli *cli, const struct cli_arguments *arguments, const char *method,
                       const char *outcome)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify a KEY from `shoal admin set-aside list`");
    if (cli_connect(cli, arguments, &client, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < cli_operands_count(arguments); i++) {
        if (send_change(client, method, cli_operand(arguments, i), &error) < 0)
            return cli_fail(cli, &error);
        cli_print(cli, outcome);
    }
    return CLI_OK;
}

static int run_restore(struct cli *cli, const struct cli_arguments *arguments)
{
    return change_each(cli, arguments, "POST", "restored");
}

static int run_discard(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    if (!cli_flag(arguments, "all", false))
        return change_each(cli, arguments, "DELETE", "discarded");
    if (cli_operands_count(arguments) > 0)
        return cli_usage_error(cli, arguments, "specify either keys or --all");
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        send_change(client, "DELETE", NULL, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "discarded");
    return CLI_OK;
}

static const struct cli_option discard_options[] = {
    {.name = "all", .help = "Discard all objects that this node set aside"},
    {.name = NULL},
};

const struct cli_command command_set_aside_list = {
    .name = "admin set-aside list",
    .synopsis = "",
    .summary = "List objects that were deleted while this node was offline",
    .description =
        "A node that returns after a long absence may hold objects whose tombstones the\n"
        "cluster has already dropped. It removes them and keeps a copy of each. The copies\n"
        "have no effect, and exist only on that node.",
    .remote = true,
    .acts_on_one_node = true,
    .run = run_list,
};

const struct cli_command command_set_aside_restore = {
    .name = "admin set-aside restore",
    .synopsis = "KEY...",
    .summary = "Recreate objects that this node set aside",
    .description =
        "Each object gets a new UID. A restored PersistentVolumeClaim gets a new volume;\n"
        "`shoal volume list` shows the old one as orphaned.",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .acts_on_one_node = true,
    .run = run_restore,
};

const struct cli_command command_set_aside_discard = {
    .name = "admin set-aside discard",
    .synopsis = "KEY... | --all",
    .summary = "Delete the copies of objects that this node set aside",
    .description = "Volume data is not affected.",
    .options = discard_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .acts_on_one_node = true,
    .run = run_discard,
};
