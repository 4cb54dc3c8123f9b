/* shoal admin rollback check: lists the objects that an earlier release cannot read. */
#include <inttypes.h>
#include <string.h>

#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"
#include "src/cli/ssh/remote.h"

static void add_row(struct table *table, const json_t *item)
{
    /* A key has the form RESOURCE/NAMESPACE/NAME. This client may not know the resource. */
    const char *key = field_text(item, "key");
    const int resource_chars = (int)strcspn(key, "/");
    const char *namespace_name = key + resource_chars + (key[resource_chars] == '/');
    const int namespace_chars = (int)strcspn(namespace_name, "/");
    table_cell(table, TONE_NONE, "%.*s", namespace_chars, namespace_name);
    table_cell(table, TONE_BOLD, "%.*s%s", resource_chars, key, namespace_name + namespace_chars);
    table_cell(table, TONE_NONE, "%s", field_text(item, "feature"));
}

static int run_rollback_check(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    const char *schema = cli_value(arguments, "schema");
    buf_auto_t path = BUF_INIT;
    json_auto_t *report = NULL;
    table_auto_t table = TABLE_INIT;
    if (schema != NULL)
        percent_append(&path, "/shoal/v1/rollback?schema=", schema);
    else
        buf_printf(&path, "/shoal/v1/rollback?schema=%d", REMOTE_FIRST_SCHEMA);
    if (cli_get(cli, arguments, buf_text(&path), &report, &error) < 0)
        return cli_fail(cli, &error);
    TABLE_COLUMNS(&table, "NAMESPACE", "OBJECT", "USES");
    JSON_ARRAY_FOREACH (item, field_at(report, "items"))
        add_row(&table, item);
    table_print_or(&table, cli, cli->io.out, "No object prevents a rollback.");
    const int64_t count = field_number(report, "count", 0);
    if (count == 0)
        return CLI_OK;
    error_set(&error, ERROR_CONFLICT,
              "the earlier release cannot read %" PRId64 " %s; delete %s, or remove the feature",
              count, count == 1 ? "object" : "objects", count == 1 ? "it" : "them");
    return cli_fail(cli, &error);
}

static const struct cli_option rollback_check_options[] = {
    {.name = "schema",
     .value = "NUMBER",
     .help = "Schema that the earlier `shoal version` prints (default: that of 0.4.0)"},
    {.name = NULL},
};

const struct cli_command command_rollback_check = {
    .name = "admin rollback check",
    .synopsis = "",
    .summary = "List the objects that prevent a return to an earlier release",
    .description =
        "An agent does not start if an object on its disk uses a feature of a later release.\n"
        "That includes the earlier revisions of workloads. Exits with 1 if there is such an\n"
        "object. `shoal node upgrade --rollback` runs this check on every node.",
    .options = rollback_check_options,
    .remote = true,
    .run = run_rollback_check,
};
