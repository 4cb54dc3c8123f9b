/* shoal key list: shows the cluster's key ring. Key material is never shown. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"

static void add_names(struct table *table, enum tone tone, const json_t *names)
{
    buf_auto_t text = BUF_INIT;
    size_t count = json_array_size(names);
    for (size_t i = 0; i < count && i < 5; i++)
        buf_printf(&text, "%s%s", i > 0 ? "," : "", json_text(json_array_get(names, i)));
    if (count > 5)
        buf_printf(&text, ",+%zu", count - 5);
    table_cell(table, tone, "%s", count > 0 ? buf_text(&text) : "-");
}

static void show_list(struct cli *cli, const json_t *ring)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "ID", "STATE", "AGE", "CONFIRMED", "SEALING", "MISSING");
    JSON_ARRAY_FOREACH (key, field_at(ring, "keys")) {
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        size_t confirmed = json_array_size(field_at(key, "confirmed"));
        size_t missing = json_array_size(field_at(key, "missing"));
        bool seals = string_equal(field_text(key, "state"), "sealing");
        table_cell(&table, TONE_BOLD, "%lld", (long long)field_number(key, "id", 0));
        table_cell(&table, seals ? TONE_GOOD : TONE_NONE, "%s", field_text(key, "state"));
        table_cell(&table, TONE_NONE, "%s",
                   timestamp_format_age(field_text(key, "created"), cli->io.now_wall_ms(), age));
        table_cell(&table, missing > 0 ? TONE_WARN : TONE_NONE, "%zu/%zu", confirmed,
                   confirmed + missing);
        table_cell(&table, TONE_NONE, "%zu", json_array_size(field_at(key, "sealing")));
        add_names(&table, TONE_WARN, field_at(key, "missing"));
    }
    table_print(&table, cli, true);
    if (field_number(ring, "authorities.count", 0) > 1)
        cli_print(cli, "\nAn old CA and signing key are still accepted; see `shoal key retire`.");
}

static const struct cli_option list_options[] = {
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = NULL},
};

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    return output_response(cli, arguments, "/shoal/v1/keys", show_list);
}

const struct cli_command command_key_list = {
    .name = "key list",
    .synopsis = "",
    .summary = "List cluster keys and the nodes that have confirmed them",
    .description = "A key is installed (distributed but not yet used), sealing (encrypts outgoing "
                   "messages) or\n"
                   "opening (only decrypts messages from nodes that still use it). A node confirms "
                   "a key once\n"
                   "it has the key on disk.",
    .options = list_options,
    .remote = true,
    .run = run_list,
};
