/* shoal admin history: lists the stored versions of an object. */
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "output",
     .letter = 'o',
     .value = "json",
     .help = "Output format; JSON includes the full objects"},
    {.name = NULL},
};

static void show(struct cli *cli, const json_t *versions)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "VERSION", "WRITTEN", "AGE", "BY", "GENERATION", "OUTCOME");
    JSON_ARRAY_FOREACH (version, versions) {
        const char *outcome = field_text(version, "outcome");
        const char *written = field_text(version, "writtenAt");
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        table_cell(&table, TONE_NONE, "%s", field_text(version, "resourceVersion"));
        table_cell(&table, TONE_NONE, "%s", written);
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(written, cli->io.now_wall_ms(), age));
        table_cell(&table, TONE_NONE, "%s", field_text(version, "writer"));
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(version, "generation", 0));
        table_cell(&table, outcome[0] == 'C' && outcome[1] == 'o' ? TONE_WARN : TONE_NONE, "%s",
                   outcome);
    }
    table_print(&table, cli, true);
}

static int run_history(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    json_auto_t *history = NULL;
    buf_auto_t path = BUF_INIT;
    int result = resources_resolve(cli, arguments, &resources, &error);
    if (result == 0 && (resources.count != 1 || resources.items[0].name == NULL)) {
        resources_fini(&resources);
        return cli_usage_error(cli, arguments, "specify an object: shoal admin history KIND NAME");
    }
    if (result == 0) {
        resource_path(resources.items[0].kind, resource_namespace(arguments),
                      resources.items[0].name, &path);
        buf_append_text(&path, "/history");
        result = cli_get(cli, arguments, buf_text(&path), &history, &error);
    }
    if (result == 0 && cli_value(arguments, "output") != NULL)
        result = output_document(cli, history, false, &error);
    else if (result == 0)
        show(cli, field_at(history, "items"));
    resources_fini(&resources);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_history = {
    .name = "admin history",
    .synopsis = "KIND NAME | KIND/NAME",
    .summary = "Show the version history of a resource",
    .description =
        "Lists up to ten earlier versions that the agent remembers. Replaced means that the next\n"
        "writer had seen the version. ConflictLost means that a concurrent write on another node\n"
        "won; use -o json to recover the lost content. Only workloads and small ConfigMaps,\n"
        "Services, Ingresses and NetworkPolicies keep replaced versions.",
    .examples = "shoal admin history deployment web\n"
                "shoal admin history deploy/web -o json",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_history,
};
