/* shoal node leave: removes a node from the cluster gracefully. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/cluster/drain.h"
#include "src/cli/volumes/volume_move.h"

/* Time allowed for leaving, besides moving pods. It covers 30 s for Ingress requests, 75 s for
 * another node to replace this one as a voter (proto/registers.md 4.7), 640 s for pods to stop, and
 * a margin of 20 s. */
#define STOP_MS 765000
/* The default and the maximum of --timeout. */
#define MOVE_MS     120000
#define MOVE_MS_MAX 3600000

static const struct cli_option options[] = {
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time for pods to start elsewhere before they are stopped (default: 2m)"},
    {.name = "move-volumes", .help = "Move the node's volumes to other nodes first"},
    {.name = "keep-volumes", .help = "Leave even if volumes remain on the node's disk"},
    {.name = "force",
     .help = "Ignore PodDisruptionBudgets, and leave even if no node can take over the vote"},
    {.name = NULL},
};

/* Fails before any pod is evicted if leaving would strand volumes on the node. */
static int check_volumes(const struct volume_mover *mover, bool moves, bool keeps,
                         struct error *error)
{
    struct error failure = ERROR_INIT;
    json_t *response = NULL;
    int result = client_get(mover->client, "/shoal/v1/leave", &response, &failure);
    if (result == 0 && moves) {
        result = volume_move_all(mover, field_text(response, "node"), &failure);
        if (result < 0 && keeps)
            cli_fail(mover->cli, &failure);
        json_decref(response);
        response = NULL;
        if (result == 0 || keeps)
            result = client_get(mover->client, "/shoal/v1/leave", &response, &failure);
    } else if (result < 0) {
        error_prefix(
            &failure,
            "cannot check for volumes on the node (use --keep-volumes to skip this check)");
    }
    if (result == 0 && field_text(response, "refusal")[0] != '\0')
        result = error_set(&failure, ERROR_CONFLICT, "%s", field_text(response, "refusal"));
    const json_t *volumes = field_at(response, "volumes");
    for (size_t i = 0; i < json_array_size(volumes) && keeps; i++)
        fprintf(mover->cli->io.err, "Warning: %s stays on this node's disk\n",
                json_text(json_array_get(volumes, i)));
    json_decref(response);
    if (result == 0 || keeps)
        return 0;
    *error = failure;
    return -1;
}

/* ---- Evicting pods that have a PodDisruptionBudget */

/* Returns the agent's own node, or NULL if no other node is ready to take its pods. */
static const json_t *find_self(const json_t *nodes)
{
    const json_t *self = NULL;
    size_t others_count = 0;
    JSON_ARRAY_FOREACH (node, nodes) {
        if (field_true(node, "status.shoal.self"))
            self = node;
        else
            others_count += string_equal(field_condition(node, "Ready"), "True");
    }
    return others_count > 0 ? self : NULL;
}

static int set_cordon(struct client *client, const char *name, bool cordon, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    const char *body =
        cordon ? "{\"spec\":{\"unschedulable\":true}}" : "{\"spec\":{\"unschedulable\":false}}";
    resource_path(&model_kind_node, NULL, name, &path);
    return client_patch(client, buf_text(&path), body, error);
}

/* Evicts the pods that have a PodDisruptionBudget. The node is cordoned meanwhile, so that
 * replacements start elsewhere, and then uncordoned in case it rejoins. */
static int evict_budgeted_pods(struct cli *cli, struct client *client, uint64_t move_ms,
                               struct error *error)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *nodes = NULL, *budgets = NULL;
    int result = resource_list(client, &model_kind_poddisruptionbudget, NULL, &budgets, error);
    if (result == 0 && json_array_size(budgets) > 0)
        result = resource_list(client, &model_kind_node, NULL, &nodes, error);
    const json_t *self = find_self(nodes);
    const char *name = field_text(self, "metadata.name");
    bool cordons = result == 0 && self != NULL && !field_true(self, "spec.unschedulable");
    if (cordons)
        result = set_cordon(client, name, true, error);
    if (result == 0 && self != NULL)
        result = drain_node(&(struct drain){.cli = cli,
                                            .client = client,
                                            .until_ms = client_now_ms(client) + move_ms,
                                            .grace_s = -1,
                                            .budgets = budgets},
                            name, error);
    if (cordons)
        (void)set_cordon(client, name, false, &ignored);
    return result;
}

static int run_leave(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    const char *timeout = cli_value(arguments, "timeout");
    uint64_t move_ms = MOVE_MS;
    if (timeout != NULL && duration_parse(timeout, &move_ms, &error) < 0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    if (move_ms > MOVE_MS_MAX)
        return cli_usage_error(cli, arguments, "--timeout must be at most 1h");
    buf_auto_t path = BUF_INIT;
    bool force = cli_flag(arguments, "force", false);
    bool keeps = cli_flag(arguments, "keep-volumes", false);
    buf_printf(&path, "/shoal/v1/leave?timeoutSeconds=%llu%s%s",
               (unsigned long long)(move_ms / 1000), force ? "&force=true" : "",
               keeps ? "&keepVolumes=true" : "");
    const struct client_request request = {.method = "POST",
                                           .path = buf_text(&path),
                                           .idle_timeout_ms = (uint32_t)(move_ms + STOP_MS)};
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = check_volumes(
            &(struct volume_mover){.cli = cli, .client = client, .timeout_ms = move_ms},
            cli_flag(arguments, "move-volumes", false), keeps, &error);
    if (result == 0 && !force)
        result = evict_budgeted_pods(cli, client, move_ms, &error);
    if (result == 0)
        result = client_call(client, &request, NULL, &error);
    if (result < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "the node has left the cluster, and its agent has exited");
    return CLI_OK;
}

const struct cli_command command_leave = {
    .name = "node leave",
    .synopsis = "",
    .summary = "Remove this node from the cluster without downtime",
    .description =
        "The node does not leave if it has the only copy of a volume; see --move-volumes and\n"
        "--keep-volumes. If it votes on leases, it first hands its vote to another node.\n"
        "Its ingress proxy stops listening and has up to 30 s to finish in-flight requests.\n"
        "Its pods stop only after their replacements have started, as in a rolling update.\n"
        "The node waits for their grace periods, which it shortens to at most ten minutes.\n"
        "The agent then notifies the other nodes, removes its interfaces, routes and rules, and\n"
        "exits. Restarting the agent rejoins the cluster. With --context, that agent's node "
        "leaves.\n"
        "Pods with a PodDisruptionBudget are evicted first. If the budget blocks an eviction\n"
        "until the timeout, the node stays; --force ignores budgets.",
    .examples = "shoal node leave --move-volumes\n"
                "shoal node leave --timeout 10m",
    .options = options,
    .remote = true,
    .acts_on_one_node = true,
    .run = run_leave,
};
