/* shoal volume failover: promotes a replica of a volume. `shoal node remove` shares the steps. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/volume_copy.h"
#include "model/units/timestamp.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/resource.h"
#include "src/cli/confirm.h"
#include "src/cli/volumes/volume.h"

#define POLL_MS 500
/* Enough for the longest lease to expire and for the replicas to be checked. */
#define TIMEOUT_MS 700000

static void append_path(struct buf *path, const char *namespace_name, const char *claim)
{
    percent_append(path, "/shoal/v1/volumes/failover?namespace=", namespace_name);
    percent_append(path, "&claim=", claim);
}

int failover_read_plan(struct client *client, const char *namespace_name, const char *claim,
                       const char *node, json_t **ret_plan, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    append_path(&path, namespace_name, claim);
    percent_append(&path, "&node=", node);
    if (client_get(client, buf_text(&path), ret_plan, error) < 0)
        return -1;
    json_object_update_new(*ret_plan,
                           json_pack("{s:s, s:s}", "namespace", namespace_name, "claim", claim));
    return 0;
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

void failover_explain(struct cli *cli, const json_t *plan)
{
    FILE *out = cli->io.out;
    JSON_ARRAY_FOREACH (claim, field_at(plan, "claims")) {
        int64_t instant_ms = field_number(claim, "instantMs", 0);
        int64_t age_ms = field_number(plan, "nowMs", 0) - instant_ms;
        char time[TIMESTAMP_TEXT_BYTES_MAX], age[TIMESTAMP_TEXT_BYTES_MAX];
        fprintf(out,
                "persistentvolumeclaim/%s in %s: %s is replaced by the replica on %s.\n"
                "  Writes since %s (%s ago) may be lost.\n",
                field_text(claim, "name"), field_text(plan, "namespace"), field_text(claim, "from"),
                field_text(plan, "nodeName"), timestamp_format((wall_ms_t)instant_ms, time),
                duration_format(age_ms > 0 ? (uint64_t)age_ms : 0, age));
        if (field_true(claim, "replaced"))
            fputs("  The data was restored or adopted after that. The failover undoes this.\n",
                  out);
        else if (field_true(claim, "uncertain"))
            fputs("  So may earlier ones: the replica may be from a former node of the volume.\n",
                  out);
        mention_backup(out, claim);
    }
    if (field_at(plan, "newer") != NULL)
        fprintf(out, "Warning: %s has a newer replica, which will be overwritten\n",
                field_text(plan, "newer"));
    if (field_at(plan, "unfit") != NULL)
        fprintf(out, "Warning: the pod cannot run on %s: %s\n", field_text(plan, "nodeName"),
                field_text(plan, "unfit"));
}

/* Repeats the request, which lapses otherwise. Returns 1 while the failover is in progress. */
static int advance(struct cli *cli, struct client *client, json_t *plan, bool node_is_off,
                   struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *progress = NULL;
    append_path(&path, field_text(plan, "namespace"), field_text(plan, "claim"));
    buf_append_text(&path, node_is_off ? "&nodeIsOff=true" : "");
    if (client_call_json(client, "POST", buf_text(&path), json_incref(plan), &progress, error) < 0)
        return -1;
    if (field_true(progress, "done")) {
        fprintf(cli->io.out,
                "persistentvolumeclaim/%s failed over to %s; its old node keeps any lost writes in "
                "an orphaned volume\n",
                field_text(plan, "claim"), field_text(plan, "nodeName"));
        return 0;
    }
    if (!string_equal(field_text(progress, "waitsFor"), field_text(plan, "waitsFor")))
        fprintf(cli->io.err, "Waiting: %s\n", field_text(progress, "waitsFor"));
    json_object_set(plan, "waitsFor", field_at(progress, "waitsFor"));
    return 1;
}

bool failover_carry_out(struct cli *cli, struct client *client, json_t *plans, bool node_is_off)
{
    const uint64_t until_ms = client_now_ms(client) + TIMEOUT_MS;
    bool has_failed = false;
    while (json_array_size(plans) > 0) {
        for (size_t i = json_array_size(plans); i > 0; i--) {
            struct error error = ERROR_INIT;
            json_t *plan = json_array_get(plans, i - 1);
            int result = advance(cli, client, plan, node_is_off, &error);
            if (result > 0 && client_now_ms(client) >= until_ms)
                result = error_set(&error, ERROR_TIMEOUT, "%.150s", field_text(plan, "waitsFor"));
            if (result < 0) {
                error_prefix(&error, "the failover of persistentvolumeclaim/%s has not finished",
                             field_text(plan, "claim"));
                has_failed = cli_fail(cli, &error) != CLI_OK;
            }
            if (result <= 0)
                json_array_remove(plans, i - 1);
        }
        if (json_array_size(plans) > 0)
            client_sleep(client, POLL_MS);
    }
    return !has_failed;
}

/* ---- The command */

static int require_leases(const json_t *plan, struct error *error)
{
    JSON_ARRAY_FOREACH (claim, field_at(plan, "claims"))
        if (!field_true(claim, "fenced"))
            return error_set(error, ERROR_CONFLICT,
                             "the pod may still be running on %s, because its volume has no lease. "
                             "Power that node off, and run `shoal node remove %s`",
                             field_text(claim, "from"), field_text(claim, "from"));
    return 0;
}

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "to", .value = "NODE", .help = "Promote this node's replica instead of the newest"},
    CLI_OPTION_YES,
    {.name = NULL},
};

static int run_failover(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *plan = NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one PVC");
    const char *claim = cli_operand(arguments, 0);
    if (string_has_prefix(claim, "pvc/"))
        claim += 4;
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        failover_read_plan(client, resource_namespace(arguments), claim, cli_value(arguments, "to"),
                           &plan, &error) < 0 ||
        require_leases(plan, &error) < 0)
        return cli_fail(cli, &error);
    failover_explain(cli, plan);
    if (cli_confirm(cli, arguments, &error) < 0)
        return cli_fail(cli, &error);
    json_auto_t *plans = json_pack("[O]", plan);
    return failover_carry_out(cli, client, plans, false) ? CLI_OK : CLI_FAILURE;
}

const struct cli_command command_volume_failover = {
    .name = "volume failover",
    .synopsis = "PVC",
    .summary = "Promote a replica of a volume whose lease expires",
    .description =
        "Use it if the volume's disk has failed, or if an automatic failover is withheld. For a\n"
        "node that is gone, use `shoal node remove`.\n"
        "\n"
        "Shows how many writes may be lost, asks for confirmation, and waits for the lease to\n"
        "expire. PVCs that the same pod mounts fail over together. The old node keeps any lost\n"
        "writes in an orphaned volume.",
    .examples = "shoal volume failover data",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_failover,
};
