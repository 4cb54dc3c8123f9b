/* shoal context: lists the clusters in the user's kubeconfig, and switches between them. */
#include <errno.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/cluster/kubeconfig.h"
#include "src/cli/output/table.h"

static const struct cli_option options[] = {
    {.name = "kubeconfig",
     .value = "FILE",
     .help = "Kubeconfig (default: $KUBECONFIG, or ~/.kube/config)"},
    {.name = NULL},
};

static int read_config(struct cli *cli, const struct cli_arguments *arguments, json_t **ret_config,
                       struct error *error)
{
    buf_auto_t paths = BUF_INIT;
    const char *file = cli_value(arguments, "kubeconfig");
    if (file != NULL && access(file, R_OK) < 0)
        return error_set_errno(error, errno, "cannot read %s", file);
    if (file == NULL && !cli_default_kubeconfig(cli, &paths))
        return error_set(error, ERROR_INVALID, "$HOME is not set; name the file with --kubeconfig");
    return kubeconfig_read_list(file != NULL ? file : buf_text(&paths), ret_config, error);
}

static void warn_if_overridden(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *reason = cli_context_override(cli);
    if (reason != NULL && cli_value(arguments, "kubeconfig") == NULL)
        output_warning(cli, cli_keep(cli,
                                     "commands ignore the current context, because %s; name "
                                     "a context with --context",
                                     reason));
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_auto_t *config = NULL;
    table_auto_t table = TABLE_INIT;
    if (cli_operands_count(arguments) > 0)
        return cli_usage_error(cli, arguments, "to switch clusters, run `shoal context use %.100s`",
                               cli_operand(arguments, cli_operands_count(arguments) - 1));
    if (read_config(cli, arguments, &config, &error) < 0)
        return cli_fail(cli, &error);
    const json_t *contexts = json_object_get(config, "contexts");
    TABLE_COLUMNS(&table, "CURRENT", "NAME", "SERVER", "NAMESPACE");
    JSON_ARRAY_FOREACH (entry, contexts) {
        const char *name = field_text(entry, "name");
        const bool is_current = string_equal(name, field_text(config, "current-context"));
        const json_t *cluster = field_find(json_object_get(config, "clusters"), "name",
                                           field_text(entry, "context.cluster"));
        /* If several files define a name, the first one wins. */
        if (field_find(contexts, "name", name) != entry ||
            (kubeconfig_is_node_context(entry) && !is_current))
            continue;
        table_cell(&table, TONE_NONE, "%s", is_current ? "*" : " ");
        table_cell(&table, is_current ? TONE_BOLD : TONE_NONE, "%s", name);
        table_cell(&table, TONE_NONE, "%s", field_text(cluster, "cluster.server"));
        table_cell(&table, TONE_NONE, "%s", field_text(entry, "context.namespace"));
    }
    table_print_or(&table, cli, cli->io.err,
                   "There are no contexts. To add a cluster, see `shoal help kubeconfig merge`.");
    warn_if_overridden(cli, arguments);
    return CLI_OK;
}

const struct cli_command command_context = {
    .name = "context",
    .synopsis = "",
    .summary = "List your clusters, and show which one is current",
    .description =
        "Lists the contexts of your kubeconfig, without those of single nodes (NAME/NODE).\n"
        "`shoal context use NAME` switches to another cluster.",
    .examples = "shoal context\n"
                "shoal context use staging",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .run = run_list,
};

static int run_use(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_auto_t *config = NULL;
    buf_auto_t path = BUF_INIT;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one context; `shoal context` lists them");
    const struct kubeconfig_change change = {.name = cli_operand(arguments, 0),
                                             .only_selects = true};
    if (read_config(cli, arguments, &config, &error) < 0)
        return cli_fail(cli, &error);
    if (field_find(json_object_get(config, "contexts"), "name", change.name) == NULL) {
        error_set(&error, ERROR_NOT_FOUND,
                  "context \"%.200s\" does not exist; `shoal context` lists them", change.name);
        return cli_fail(cli, &error);
    }
    /* The current context of the first file hides those of the others. */
    (void)kubeconfig_find_destination(cli, cli_value(arguments, "kubeconfig"), &path);
    if (kubeconfig_merge_file(buf_text(&path), &change, &error) < 0)
        return cli_fail(cli, &error);
    fprintf(cli->io.out, "The current context of %s is now \"%s\".\n", buf_text(&path),
            change.name);
    warn_if_overridden(cli, arguments);
    return CLI_OK;
}

const struct cli_command command_context_use = {
    .name = "context use",
    .synopsis = "NAME",
    .summary = "Switch to another cluster",
    .description =
        "Makes NAME the current context, in all terminals and for kubectl too. To choose a\n"
        "cluster for one command, use --context instead. Comments in the kubeconfig are not\n"
        "kept.",
    .examples = "shoal context use staging",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .run = run_use,
};
