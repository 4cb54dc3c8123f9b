/* shoal volume failover: promotes a replica of a volume whose node is down. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_copy.h"
#include "model/units/timestamp.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/confirm.h"

#define POLL_MS 500
/* Enough for a lease to expire and for the replicas to be checked. */
#define TIMEOUT_MS 90000

struct failover {
    struct cli *cli;
    struct client *client;
    struct buf path;
    json_t *plan; /* Owned; see shoal/volume_replicas.h. */
    bool node_is_off;
};

static int read_plan(struct failover *failover, const char *node, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_append_text(&path, buf_text(&failover->path));
    percent_append(&path, "&node=", node);
    return client_get(failover->client, buf_text(&path), &failover->plan, error);
}

static void mention_backup(FILE *out, const json_t *claim)
{
    struct model_copy_choice choice = {.passes_over = false};
    struct model_copy backup = {.position = 0};
    (void)timestamp_parse(field_text(claim, "lastBackupTime"), &backup.position);
    (void)model_copy_choose(
        &choice, (struct model_copy){.position = (uint64_t)field_number(claim, "instantMs", 0),
                                     .is_usable = true});
    if (model_copy_choose(&choice, backup) == MODEL_COPY_NEWER)
        fprintf(out, "  Its backup of %s is newer; see `shoal volume restore`.\n",
                field_text(claim, "lastBackupTime"));
}

/* Prints what will be lost. Fails if the old node could still be writing. */
static int explain(const struct failover *failover, struct error *error)
{
    FILE *out = failover->cli->io.out;
    const char *unfenced = NULL;
    JSON_ARRAY_FOREACH (claim, field_at(failover->plan, "claims")) {
        int64_t instant_ms = field_number(claim, "instantMs", 0);
        int64_t age_ms = field_number(failover->plan, "nowMs", 0) - instant_ms;
        char time[TIMESTAMP_TEXT_BYTES_MAX], age[TIMESTAMP_TEXT_BYTES_MAX];
        fprintf(out,
                "persistentvolumeclaim/%s: %s is replaced by the replica on %s.\n"
                "  Writes since %s (%s ago) may be lost.\n",
                field_text(claim, "name"), field_text(claim, "from"),
                field_text(failover->plan, "nodeName"),
                timestamp_format((wall_ms_t)instant_ms, time),
                duration_format(age_ms > 0 ? (uint64_t)age_ms : 0, age));
        if (field_true(claim, "replaced"))
            fputs("  The data was restored or adopted after that. The failover undoes this.\n",
                  out);
        else if (field_true(claim, "uncertain"))
            fputs("  So may earlier ones: the replica may be from a former node of the volume.\n",
                  out);
        mention_backup(out, claim);
        if (!field_true(claim, "fenced"))
            unfenced = field_text(claim, "from");
    }
    if (field_at(failover->plan, "newer") != NULL)
        fprintf(out, "Warning: %s has a newer replica, which will be overwritten\n",
                field_text(failover->plan, "newer"));
    if (field_at(failover->plan, "unfit") != NULL)
        fprintf(out, "Warning: the pod cannot run on %s: %s\n",
                field_text(failover->plan, "nodeName"), field_text(failover->plan, "unfit"));
    if (unfenced == NULL || failover->node_is_off)
        return 0;
    return error_set(error, ERROR_CONFLICT,
                     "the pod may still be running on %s, because its volume has no lease. Make "
                     "sure that the node is powered off, then add --node-is-off",
                     unfenced);
}

static int carry_out(struct failover *failover, struct error *error)
{
    uint64_t until_ms = client_now_ms(failover->client) + TIMEOUT_MS;
    char waits_for[ERROR_MESSAGE_BYTES_MAX] = "";
    if (failover->node_is_off)
        buf_append_text(&failover->path, "&nodeIsOff=true");
    for (;;) {
        json_auto_t *progress = NULL;
        if (client_call_json(failover->client, "POST", buf_text(&failover->path),
                             json_incref(failover->plan), &progress, error) < 0)
            return -1;
        bool is_done = field_true(progress, "done");
        if (!is_done && !string_equal(field_text(progress, "waitsFor"), waits_for)) {
            TEXT_COPY(waits_for, field_text(progress, "waitsFor"));
            fprintf(failover->cli->io.err, "Waiting: %s\n", waits_for);
        }
        if (is_done)
            return 0;
        if (client_now_ms(failover->client) >= until_ms)
            return error_set(error, ERROR_TIMEOUT,
                             "the failover has not finished: %.150s. `shoal volume list` shows "
                             "which node has the PVC",
                             waits_for);
        client_sleep(failover->client, POLL_MS);
    }
}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "to", .value = "NODE", .help = "Promote this node's replica instead of the newest"},
    {.name = "node-is-off", .help = "Assert that the volume's node is powered off"},
    CLI_OPTION_YES,
    {.name = NULL},
};

static int run_failover(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct failover failover = {.cli = cli,
                                .node_is_off = cli_flag(arguments, "node-is-off", false)};
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one PVC");
    const char *claim = cli_operand(arguments, 0);
    if (string_has_prefix(claim, "pvc/"))
        claim += 4;
    percent_append(&failover.path,
                   "/shoal/v1/volumes/failover?namespace=", resource_namespace(arguments));
    percent_append(&failover.path, "&claim=", claim);
    bool is_done = cli_connect(cli, arguments, &failover.client, &error) == 0 &&
                   read_plan(&failover, cli_value(arguments, "to"), &error) == 0 &&
                   explain(&failover, &error) == 0 && cli_confirm(cli, arguments, &error) == 0 &&
                   carry_out(&failover, &error) == 0;
    if (is_done)
        fprintf(cli->io.out,
                "persistentvolumeclaim/%s failed over to %s; its old node keeps any lost writes in "
                "an orphaned volume\n",
                claim, field_text(failover.plan, "nodeName"));
    json_decref(failover.plan);
    buf_fini(&failover.path);
    return is_done ? CLI_OK : cli_fail(cli, &error);
}

const struct cli_command command_volume_failover = {
    .name = "volume failover",
    .synopsis = "PVC",
    .summary = "Promote a replica of a volume whose node is down",
    .description =
        "Shows how many writes may be lost, and asks for confirmation. PVCs that the same pod\n"
        "mounts fail over together. If the old node returns, it keeps any lost writes in an\n"
        "orphaned volume.\n"
        "\n"
        "Unless the volume is set to fail over automatically, nothing stops its pod on a node\n"
        "that is merely unreachable. Power that node off, and confirm it with --node-is-off.",
    .examples = "shoal volume failover data --node-is-off",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_failover,
};
