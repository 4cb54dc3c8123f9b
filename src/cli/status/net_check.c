/* shoal net check: tests connectivity between nodes, pods and services. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"

struct summary {
    struct table table; /* One row per failure. */
    size_t nodes_count, probes_count, failed_count, plain_count;
    struct buf fixes; /* One line for each node and list of commands. */
};

static void add_failure(struct summary *summary, const char *node, const char *what, const char *to,
                        const char *error)
{
    table_cell(&summary->table, TONE_BOLD, "%s", node);
    table_cell(&summary->table, TONE_NONE, "%s", what);
    table_cell(&summary->table, TONE_NONE, "%s", to);
    table_cell(&summary->table, TONE_BAD, "%s", error);
    summary->failed_count++;
}

static void add_fix(struct summary *summary, const char *node, const char *commands)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "On %s, run: %s\n", node, commands);
    if (commands[0] != '\0' && strstr(buf_text(&summary->fixes), buf_text(&line)) == NULL)
        buf_append_text(&summary->fixes, buf_text(&line));
}

static void add_probes(struct summary *summary, const char *node, const json_t *probes)
{
    JSON_ARRAY_FOREACH (probe, probes) {
        const char *error = field_text(probe, "error");
        summary->probes_count++;
        summary->plain_count += field_true(probe, "plain");
        add_fix(summary, node, field_text(probe, "fix"));
        if (error[0] != '\0')
            add_failure(summary, node, field_text(probe, "what"), field_text(probe, "to"), error);
    }
}

/* Runs one node's probes. An unreachable node counts as a failure. */
static void check_node(struct client *client, const char *node, struct summary *summary)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    json_auto_t *response = NULL;
    percent_append(&path, "/shoal/v1/nodes/", node);
    buf_append_text(&path, "/net");
    summary->nodes_count++;
    if (client_get(client, buf_text(&path), &response, &error) < 0)
        add_failure(summary, node, "agent", node, error.message);
    else
        add_probes(summary, node, json_object_get(response, "probes"));
}

/* Runs the probes of all nodes. The caller releases the summary's table and fixes. */
static void check_nodes(struct client *client, const json_t *nodes, struct summary *ret_summary)
{
    *ret_summary = (struct summary){.fixes = BUF_INIT};
    ret_summary->table = TABLE_INIT;
    TABLE_COLUMNS(&ret_summary->table, "FROM", "WHAT", "TO", "ERROR");
    JSON_ARRAY_FOREACH (node, nodes) {
        if (string_equal(field_text(node, "status.shoal.state"), "alive"))
            check_node(client, field_text(node, "metadata.name"), ret_summary);
    }
}

static int run_net_check(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct summary summary;
    json_auto_t *nodes = NULL;
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        resource_list(client, model_kind_info(MODEL_KIND_NODE), NULL, &nodes, &error) < 0)
        return cli_fail(cli, &error);
    check_nodes(client, nodes, &summary);
    if (summary.failed_count > 0)
        table_print(&summary.table, cli, true);
    fprintf(cli->io.out, "%zu of %zu connections work, from %zu nodes\n",
            summary.probes_count - summary.failed_count, summary.probes_count, summary.nodes_count);
    if (summary.plain_count > 0)
        fprintf(cli->io.out,
                "%zu pod network paths use unencrypted VXLAN because a kernel lacks "
                "WireGuard: anyone between the nodes can read and forge their traffic\n",
                summary.plain_count);
    if (summary.fixes.size_bytes > 0)
        fprintf(cli->io.out,
                "\nA host firewall may be the cause. Also add rules to its saved "
                "configuration, or a reboot removes them.\n%s",
                buf_text(&summary.fixes));
    buf_fini(&summary.fixes);
    table_fini(&summary.table);
    return summary.failed_count > 0 ? CLI_FAILURE : CLI_OK;
}

const struct cli_command command_net_check = {
    .name = "net check",
    .synopsis = "",
    .summary = "Check connectivity between nodes, pods and services",
    .description =
        "Each live node connects to every other node, and to services by cluster IP and node "
        "port.\n"
        "From a pod's network namespace, it queries DNS, connects to the API, and sends a packet "
        "of\n"
        "full size to the pods of every node. It also checks outbound access from pods.\n"
        "Prints the commands that open a host firewall, and exits with 1 if any check fails.",
    .remote = true,
    .run = run_net_check,
};
