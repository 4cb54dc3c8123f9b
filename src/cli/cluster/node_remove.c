/* shoal node remove: retires a node that has failed. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/confirm.h"

/* Deletes the Node. `options` is the DeleteOptions, and is consumed. */
static int delete_node(struct client *client, const char *name, bool keeps_volumes, json_t *options,
                       json_t **ret_status, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_node, NULL, name, &path);
    if (keeps_volumes)
        buf_append_text(&path, "?keepVolumes=true");
    return client_call_json(client, "DELETE", buf_text(&path), options, ret_status, error);
}

static int confirm_stranded(struct cli *cli, const struct cli_arguments *arguments,
                            const json_t *causes, struct error *error)
{
    JSON_ARRAY_FOREACH (cause, causes)
        fprintf(cli->io.err, "Warning: %s.\n", field_text(cause, "message"));
    fputs("Data on the node's disk stays there, and is lost with that disk.\n", cli->io.err);
    return cli_confirm(cli, arguments, error);
}

static int run_node_remove(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_t *plan = NULL, *status = NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one node");
    const char *name = cli_operand(arguments, 0);
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        delete_node(client, name, true, json_pack("{s:[s]}", "dryRun", "All"), &plan, &error) < 0)
        return cli_fail(cli, &error);
    const json_t *causes = field_at(plan, "details.causes");
    const bool strands = json_array_size(causes) > 0;
    const bool is_removed =
        (!strands || confirm_stranded(cli, arguments, causes, &error) == 0) &&
        delete_node(client, name, strands,
                    json_pack("{s:{s:s}}", "preconditions", "uid", field_text(plan, "details.uid")),
                    &status, &error) == 0;
    if (is_removed)
        fprintf(cli->io.out, "node/%s removed; it rejoins if its agent starts again\n",
                field_text(status, "details.name"));
    json_decref(status);
    json_decref(plan);
    return is_removed ? CLI_OK : cli_fail(cli, &error);
}

static const struct cli_option node_remove_options[] = {CLI_OPTION_YES, {.name = NULL}};

const struct cli_command command_node_remove = {
    .name = "node remove",
    .synopsis = "NAME|ID",
    .summary = "Remove a failed node from the cluster",
    .description =
        "The node is no longer listed, its pods and volume replicas are replaced, and it no\n"
        "longer counts toward any majority. A new node can join with the same name and address.\n"
        "Asks for confirmation if the node has the only copy of a volume, or may still write to\n"
        "the volume of a CSI driver. In that case, power the node off first.\n"
        "\n"
        "The node keeps the cluster key, and rejoins if its agent starts again. For a node that\n"
        "may be compromised, use `shoal node ban`. For a node that is running, use `shoal leave`.",
    .examples = "shoal node remove worker-7",
    .options = node_remove_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_node_remove,
};
