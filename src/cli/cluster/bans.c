/* shoal node ban and unban: exclude a node from the cluster by its key. */
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"
#include "src/cli/volumes/volume.h"
#include "src/cli/volumes/volume_move.h"

static int change(struct cli *cli, const struct cli_arguments *arguments, const char *method,
                  const char *reason, struct error *error)
{
    struct client *client = NULL;
    buf_auto_t path = BUF_INIT;
    percent_append(&path, "/shoal/v1/nodes/", cli_operand(arguments, 0));
    buf_append_text(&path, "/ban");
    percent_append(&path, "?reason=", reason);
    const struct client_request request = {.method = method, .path = buf_text(&path)};
    if (cli_connect(cli, arguments, &client, error) < 0)
        return -1;
    return client_call(client, &request, NULL, error);
}

static void show_bans(struct cli *cli, const json_t *list)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAME", "ID", "SINCE", "BY", "REASON");
    JSON_ARRAY_FOREACH (ban, field_at(list, "items")) {
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        table_cell(&table, TONE_BOLD, "%s", field_text(ban, "name"));
        table_cell(&table, TONE_NONE, "%s", field_text(ban, "node"));
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(ban, "since"), cli->io.now_wall_ms(), age));
        table_cell(&table, TONE_NONE, "%s", field_text(ban, "by"));
        table_cell(&table, TONE_NONE, "%s", field_text(ban, "reason"));
    }
    table_print(&table, cli, true);
}

/* Warns about the volumes that become unavailable, because a ban does not wait for data to move. */
static void warn_of_volumes(struct cli *cli, struct client *client, const char *node)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *claims = NULL;
    (void)volume_claims_on(client, node, &claims, &ignored);
    JSON_ARRAY_FOREACH (claim, claims) {
        bool has_replica = volume_replica_node(claim) != NULL;
        fprintf(cli->io.err,
                "Warning: the only %scopy of persistentvolumeclaim %s/%s is on %s; its pods "
                "wait until that node is unbanned%s\n",
                has_replica ? "current " : "", field_text(claim, "metadata.namespace"),
                field_text(claim, "metadata.name"), node,
                has_replica ? ", or the volume fails over to its replica" : "");
    }
}

static int run_ban(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *list = NULL;
    if (cli_operands_count(arguments) > 1)
        return cli_usage_error(cli, arguments, "specify one node");
    if (cli_operands_count(arguments) == 1) {
        const char *reason = cli_value(arguments, "reason");
        if (change(cli, arguments, "PUT", string_or_empty(reason), &error) < 0)
            return cli_fail(cli, &error);
        cli_print(cli, "banned; the node still has the cluster key and can decrypt traffic: run "
                       "`shoal key rotate`");
        if (cli_connect(cli, arguments, &client, &error) == 0)
            warn_of_volumes(cli, client, cli_operand(arguments, 0));
        return CLI_OK;
    }
    if (cli_get(cli, arguments, "/shoal/v1/bans", &list, &error) < 0)
        return cli_fail(cli, &error);
    show_bans(cli, list);
    return CLI_OK;
}

static int run_unban(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one node");
    if (change(cli, arguments, "DELETE", NULL, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "unbanned; if the key was rotated in the meantime, the node needs a new token");
    return CLI_OK;
}

static const struct cli_option ban_options[] = {
    {.name = "reason", .value = "TEXT", .help = "Reason to record with the ban"},
    {.name = NULL},
};

const struct cli_command command_node_ban = {
    .name = "node ban",
    .synopsis = "[NAME|ID]",
    .summary = "Ban a node from the cluster, or list banned nodes",
    .description =
        "All nodes drop the banned node's messages and reject its connections. Its record and pod\n"
        "assignments are ignored, so other nodes take over its pods immediately. The ban is "
        "stored\n"
        "on every node and survives restarts. The node still has the cluster key, so rotate the "
        "key\n"
        "as well. For a node that has merely failed, use `shoal node remove`.",
    .examples = "shoal node ban worker-7 --reason 'found rooted' && shoal key rotate",
    .options = ban_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_ban,
};

const struct cli_command command_node_unban = {
    .name = "node unban",
    .synopsis = "NAME|ID",
    .summary = "Allow a banned node to rejoin",
    .description = "Other nodes reconnect to it automatically if it still has the cluster key.",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_unban,
};
