/* shoal alert add, list, test and remove: manage the webhooks that receive alerts. */
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/hooks.h"
#include "src/cli/output/table.h"

#define PATH "/shoal/v1/alerts"

/* Sends a request about the receiver that the first operand names. */
static int call(struct cli *cli, const struct cli_arguments *arguments,
                struct client_request request, const char *suffix, json_t **ret_response,
                struct error *error)
{
    struct client *client = NULL;
    buf_auto_t path = BUF_INIT;
    percent_append(&path, PATH "/", cli_operand(arguments, 0));
    buf_append_text(&path, suffix);
    request.path = buf_text(&path);
    if (cli_connect(cli, arguments, &client, error) < 0)
        return -1;
    return client_call(client, &request, ret_response, error);
}

static int run_add(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t text = BUF_INIT;
    if (cli_operands_count(arguments) != 2)
        return cli_usage_error(cli, arguments, "specify a name and a URL");
    json_auto_t *body = json_pack("{s:s, s:s*}", "url", cli_operand(arguments, 1), "format",
                                  cli_value(arguments, "format"));
    model_json_write(body, &text);
    const struct client_request request = {
        .method = "PUT", .content_type = "application/json", .body = bytes_of_buf(&text)};
    int result = call(cli, arguments, request, "", NULL, &error);
    buf_clear(&text);
    buf_printf(&text, "receiver %s added; check it with `shoal alert test %s`",
               cli_operand(arguments, 0), cli_operand(arguments, 0));
    if (result == 0)
        cli_print(cli, buf_text(&text));
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static void show(struct cli *cli, const json_t *list)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAME", "FORMAT", "SERVER", "FIRING", "PENDING", "LAST DELIVERY",
                  "ERROR");
    JSON_ARRAY_FOREACH (item, field_at(list, "items")) {
        const char *delivery = field_text(item, "lastDeliveryTime");
        char age[TIMESTAMP_TEXT_BYTES_MAX];
        table_cell(&table, TONE_BOLD, "%s", field_text(item, "name"));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "format"));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "origin"));
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(item, "firing", 0));
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(item, "pending", 0));
        if (delivery[0] == '\0')
            table_cell(&table, TONE_DIM, "never");
        else
            table_cell(&table, TONE_NONE, "%s ago",
                       timestamp_format_age(delivery, cli->io.now_wall_ms(), age));
        table_cell(&table, TONE_BAD, "%s", field_text(item, "error"));
    }
    table_print_or(&table, cli, cli->io.out, "No receivers: shoal alert add NAME URL");
}

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    return output_response(cli, arguments, PATH, show);
}

static int run_test(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t line = BUF_INIT;
    json_t *response = NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one receiver");
    if (call(cli, arguments, (struct client_request){.method = "POST"}, "/test", &response,
             &error) < 0)
        return cli_fail(cli, &error);
    buf_printf(&line, "the receiver accepted a test alert from node %s",
               field_text(response, "sender"));
    cli_print(cli, buf_text(&line));
    json_decref(response);
    return CLI_OK;
}

static int run_remove(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one receiver");
    if (call(cli, arguments, (struct client_request){.method = "DELETE"}, "", NULL, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "removed");
    return CLI_OK;
}

static const struct cli_option add_options[] = {
    {.name = "format",
     .value = "generic|slack|alertmanager",
     .help = "What the receiver expects (default: generic)"},
    {.name = NULL},
};

static const struct cli_command command_alert_add = {
    .name = "alert add",
    .synopsis = "NAME URL",
    .summary = "Send the cluster's problems to a webhook",
    .description =
        "Each problem that `shoal status` shows is sent once when it has lasted a while, and once\n"
        "when it has ended. The URL is stored encrypted and is never shown again. Adding a name\n"
        "again replaces its URL and format.",
    .examples = "shoal alert add chat \"$(cat slack-url)\" --format slack\n"
                "shoal alert add pager http://alertmanager.example.com:9093 --format alertmanager",
    .options = add_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_add,
};

static const struct cli_option list_options[] = {
    {.name = "output", .letter = 'o', .value = "json", .help = "Output format"},
    {.name = NULL},
};

static const struct cli_command command_alert_list = {
    .name = "alert list",
    .synopsis = "",
    .summary = "List the receivers of alerts, with their last delivery and error",
    .description = "FIRING counts the alerts that have not ended, and PENDING those whose start or "
                   "end\nhas not been delivered yet.",
    .options = list_options,
    .remote = true,
    .run = run_list,
};

static const struct cli_command command_alert_test = {
    .name = "alert test",
    .synopsis = "NAME",
    .summary = "Send a test alert to a receiver",
    .description = "The request comes from the node that currently sends the alerts.",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_test,
};

static const struct cli_command command_alert_remove = {
    .name = "alert remove",
    .synopsis = "NAME",
    .summary = "Stop sending alerts to a receiver",
    .description = "The receiver is not told when the alerts that are still firing end.",
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_remove,
};

static const struct cli_command *const commands[] = {
    &command_alert_add, &command_alert_list, &command_alert_test, &command_alert_remove, NULL};

const struct cli_hooks alerts_cli = {.heading = "Alerts", .commands = commands};
