/* shoal api-resources: lists the supported resource types. */
#include "base/array.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/cli/cli_internal.h"
#include "src/cli/output/table.h"

static const struct cli_option options[] = {
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = NULL},
};

static int run_api_resources(struct cli *cli, const struct cli_arguments *arguments)
{
    static const char *const headers[] = {"Name", "Shortnames", "APIVersion", "Namespaced", "Kind"};
    table_auto_t table = TABLE_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(headers); i++)
        table_column(&table, headers[i]);
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        table_cell(&table, TONE_NONE, "%s", kind->plural);
        table_cell(&table, TONE_NONE, "%s", string_or_empty(kind->short_name));
        table_cell(&table, TONE_NONE, "%s", kind->api_version);
        table_cell(&table, TONE_NONE, "%s", kind->namespaced ? "true" : "false");
        table_cell(&table, TONE_NONE, "%s", kind->name);
    }
    table_print(&table, cli, !cli_flag(arguments, "no-headers", false));
    return CLI_OK;
}

const struct cli_command command_api_resources = {
    .name = "api-resources",
    .synopsis = "",
    .summary = "Print the supported API resources",
    .description = "Other commands accept these names and short names as KIND.",
    .options = options,
    .run = run_api_resources,
};
