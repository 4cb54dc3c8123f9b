/* shoal lease list: shows strong leases (proto/registers.md 5). */
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"

#define LEASES "/apis/coordination.k8s.io/v1"

static const struct cli_option list_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all-namespaces", .letter = 'A', .help = "Include all namespaces"},
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = NULL},
};

/* ---- Lease state */

static bool is_held(const json_t *lease)
{
    return field_text(lease, "spec.holderIdentity")[0] != '\0';
}

/* Returns the time until others may acquire the lease; negative once it has expired. */
static int64_t left_ms(const json_t *lease)
{
    int64_t duration_ms = field_number(lease, "shoal.durationMs", 0);
    return duration_ms + duration_ms / 100 + 2 - field_number(lease, "shoal.ageMs", 0);
}

static const char *state_of(const json_t *lease)
{
    return !is_held(lease) ? "released" : left_ms(lease) > 0 ? "held" : "expired";
}

static enum tone tone_of(const json_t *lease)
{
    return is_held(lease) && left_ms(lease) > 0 ? TONE_GOOD : TONE_NONE;
}

static const char *left_text(const json_t *lease, char text[static TIMESTAMP_TEXT_BYTES_MAX])
{
    int64_t ms = left_ms(lease);
    return is_held(lease) && ms > 0 ? duration_format((uint64_t)ms, text) : "-";
}

static const char *token_of(const json_t *lease)
{
    const json_t *annotations = field_at(lease, "metadata.annotations");
    const char *token = json_string_value(json_object_get(annotations, "shoal.dev/fencing-token"));
    return token == NULL ? "" : token;
}

/* ---- List */

static void add_row(const json_t *lease, bool namespaces, struct table *table)
{
    char left[TIMESTAMP_TEXT_BYTES_MAX];
    char duration[TIMESTAMP_TEXT_BYTES_MAX];
    if (namespaces)
        table_cell(table, TONE_NONE, "%s", field_text(lease, "metadata.namespace"));
    table_cell(table, TONE_NONE, "%s", field_text(lease, "metadata.name"));
    table_cell(table, tone_of(lease), "%s", state_of(lease));
    table_cell(table, TONE_NONE, "%s",
               is_held(lease) ? field_text(lease, "spec.holderIdentity") : "-");
    table_cell(table, TONE_NONE, "%s", left_text(lease, left));
    table_cell(table, TONE_NONE, "%s",
               duration_format((uint64_t)field_number(lease, "shoal.durationMs", 0), duration));
    table_cell(table, TONE_NONE, "%s", token_of(lease));
}

static void show_voters(struct cli *cli, const json_t *roster)
{
    buf_auto_t text = BUF_INIT;
    const json_t *voters = field_at(roster, "voters");
    size_t count = json_array_size(voters);
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++) {
        buf_append_text(&text, i > 0 ? ", " : "");
        output_plain(&text, json_text(json_array_get(voters, i)));
    }
    fprintf(cli->io.out,
            "\n"
            "Voters: %s (%zu of %zu must respond; epoch %lld%s)\n",
            buf_text(&text), count / 2 + 1, count, (long long)field_number(roster, "epoch", 0),
            json_array_size(field_at(roster, "next")) > 0 ? ", being changed" : "");
}

static void show_list(struct cli *cli, const json_t *list, bool namespaces)
{
    table_auto_t table = TABLE_INIT;
    const json_t *items = field_at(list, "items");
    if (namespaces)
        table_column(&table, "NAMESPACE");
    TABLE_COLUMNS(&table, "NAME", "STATE", "HOLDER", "LEFT", "DURATION", "TOKEN");
    JSON_ARRAY_FOREACH (item, items)
        add_row(item, namespaces, &table);
    if (table_is_empty(&table))
        fprintf(cli->io.out, "No leases%s.\n", namespaces ? "" : " in this namespace");
    else
        table_print(&table, cli, true);
    show_voters(cli, field_at(list, "roster"));
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    json_auto_t *list = NULL;
    const char *output = cli_value(arguments, "output");
    bool everywhere = cli_flag(arguments, "all-namespaces", false);
    buf_append_text(&path, LEASES);
    if (!everywhere)
        percent_append(&path, "/namespaces/", resource_namespace(arguments));
    buf_append_text(&path, "/leases");
    int result = cli_get(cli, arguments, buf_text(&path), &list, &error);
    if (result == 0 && output != NULL)
        result = output_document(cli, list, output[0] == 'y', &error);
    else if (result == 0)
        show_list(cli, list, everywhere);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_lease_list = {
    .name = "lease list",
    .synopsis = "",
    .summary = "List leases, their holders and the voters",
    .description =
        "A lease has at most one holder, even during a partition, because a majority of the "
        "voters\n"
        "must grant it. Listing also requires that majority. LEFT is the time until others may\n"
        "acquire the lease. The fencing token increases with every grant.",
    .examples = "shoal lease list\n"
                "shoal lease list -A -o json",
    .options = list_options,
    .remote = true,
    .run = run_list,
};
