/* shoal admin quarantine list and release: manage objects that crashed an agent. */
#include "src/cli/status/quarantine.h"

#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"

#define PATH "/shoal/v1/quarantines"

int quarantine_read(struct client *client, json_t **ret_items, struct error *error)
{
    json_auto_t *list = NULL;
    if (client_get(client, PATH, &list, error) < 0)
        return -1;
    json_t *items = json_object_get(list, "items");
    *ret_items = json_is_array(items) ? json_incref(items) : json_array();
    return 0;
}

static void show(struct cli *cli, const json_t *items)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAMESPACE", "OBJECT", "STATE", "AGE", "NODE", "ID");
    JSON_ARRAY_FOREACH (item, items) {
        bool is_current = field_true(item, "current");
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        table_cell(&table, TONE_NONE, "%s", field_text(item, "object.namespace"));
        table_cell(&table, TONE_BOLD, "%s/%s", field_text(item, "object.resource"),
                   field_text(item, "object.name"));
        table_cell(&table, is_current ? TONE_BAD : TONE_DIM, "%s",
                   is_current                    ? "Quarantined"
                   : field_true(item, "request") ? "Request"
                                                 : "Superseded");
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(item, "since"), cli->io.now_wall_ms(), age));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "reportedBy"));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "id"));
    }
    table_print_or(&table, cli, cli->io.out, "No quarantined objects found.");
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *items = NULL;
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        quarantine_read(client, &items, &error) < 0)
        return cli_fail(cli, &error);
    show(cli, items);
    return CLI_OK;
}

static int release(struct client *client, const char *id, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    percent_append(&path, PATH "/", id);
    return client_delete(client, buf_text(&path), error);
}

static int run_release(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify an ID from `shoal admin quarantine list`");
    if (cli_connect(cli, arguments, &client, &error) < 0)
        return cli_fail(cli, &error);
    for (size_t i = 0; i < cli_operands_count(arguments); i++) {
        if (release(client, cli_operand(arguments, i), &error) < 0)
            return cli_fail(cli, &error);
        cli_print(cli, "released");
    }
    return CLI_OK;
}

const struct cli_command command_quarantine_list = {
    .name = "admin quarantine list",
    .synopsis = "",
    .summary = "List the objects that crashed an agent",
    .description =
        "A version of an object that crashes an agent twice is quarantined: all nodes skip it.\n"
        "Editing or deleting the object lifts the quarantine, and its record becomes Superseded.\n"
        "A write that crashed the node that received it is listed as Request.\n"
        "A namespace with five records accepts writes from cluster administrators only.",
    .remote = true,
    .run = run_list,
};

const struct cli_command command_quarantine_release = {
    .name = "admin quarantine release",
    .synopsis = "ID...",
    .summary = "Remove quarantine records, for example after an upgrade",
    .description =
        "If the version is still current, all nodes process it again, and may crash again.\n"
        "Releasing Superseded records unblocks their namespace.",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_release,
};
