/* Implements `shoal access create` and `list`, which manage API credentials. */
#include "src/cli/cluster/access.h"

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/table.h"

static const struct cli_option create_options[] = {
    {.name = "role", .value = "admin|edit|view|none", .help = "Role to grant"},
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "Restrict the credential to this namespace (default: all)"},
    {.name = "ttl",
     .value = "DURATION",
     .help = "Lifetime of the token, such as 8h (default: 30d)"},
    {.name = NULL},
};

static int create(struct cli *cli, const struct cli_arguments *arguments, json_t **ret_response,
                  struct error *error)
{
    struct client *client = NULL;
    uint64_t ttl_ms = 0;
    const char *namespace_name = cli_value(arguments, "namespace");
    const char *ttl = cli_value(arguments, "ttl");
    if (ttl != NULL && duration_parse(ttl, &ttl_ms, error) < 0)
        return error_prefix(error, "--ttl");
    json_auto_t *body =
        json_pack("{s:s, s:s, s:s}", "name", cli_operand(arguments, 0), "role",
                  cli_value(arguments, "role"), "namespace", string_or_empty(namespace_name));
    if (ttl != NULL)
        json_object_set_new(body, "ttlSeconds", json_integer((json_int_t)(ttl_ms / 1000)));
    const struct client_request request = {
        .method = "POST", .path = ACCESS_PATH, .content_type = "application/json", .json = body};
    struct client_response response;
    if (cli_connect(cli, arguments, &client, error) < 0 ||
        client_fetch(client, &request, &response, error) < 0)
        return -1;
    *ret_response = json_loads(buf_text(&response.body), 0, NULL);
    for (size_t i = 0; i < response.warnings_count; i++)
        output_warning(cli, response.warnings[i]);
    client_response_fini(&response);
    return *ret_response != NULL ? 0 : error_set(error, ERROR_CORRUPT, "the response is not JSON");
}

static int run_create(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    json_t *reply = NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments,
                               "specify one credential name, such as `alice` or `ci`");
    if (cli_value(arguments, "role") == NULL)
        return cli_usage_error(cli, arguments, "--role is required: admin, edit, view or none");
    if (create(cli, arguments, &reply, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, field_text(reply, "token"));
    (void)fflush(cli->io.out);
    fprintf(cli->io.err,
            "This token is shown only once. To create a kubeconfig: shoal kubeconfig --access %s\n",
            cli_operand(arguments, 0));
    json_decref(reply);
    return CLI_OK;
}

const struct cli_command command_access_create = {
    .name = "access create",
    .synopsis = "NAME",
    .summary = "Create an API credential for a user",
    .description =
        "Prints an API token for kubectl's --token or a Bearer header. The token is valid on "
        "every\n"
        "node until it expires or is revoked. Nodes store only its hash. Whoever can write in a\n"
        "trusted namespace, or in all namespaces, can get root access to the nodes.\n\n"
        "The view role reads everything except Secrets, edit also writes, admin is unrestricted, "
        "and\n"
        "none has only what RoleBindings grant to NAME.",
    .examples = "shoal access create alice --role view --namespace shop --ttl 8h\n"
                "shoal kubeconfig --access alice > alice.conf",
    .options = create_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_create,
};

static void show_trusted(struct cli *cli, const json_t *items)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAMESPACE", "TRUSTED WITH THE NODES", "THROUGH");
    JSON_ARRAY_FOREACH (item, items) {
        const char *scope = field_text(item, "namespace");
        table_cell(&table, TONE_NONE, "%s", scope[0] != '\0' ? scope : "*");
        table_cell(&table, TONE_BOLD, "%s%s", field_text(item, "name"),
                   field_true(item, "suspended") ? " (suspended: can only view)" : "");
        table_cell(&table, TONE_NONE, "%s", field_text(item, "reason"));
    }
    fputc('\n', cli->io.out);
    table_print(&table, cli, true);
}

static void show_list(struct cli *cli, const json_t *list)
{
    table_auto_t table = TABLE_INIT;
    TABLE_COLUMNS(&table, "NAME", "ROLE", "NAMESPACE", "TOKENS", "EXPIRES", "BY");
    JSON_ARRAY_FOREACH (access, field_at(list, "items")) {
        const char *namespace_name = field_text(access, "namespace");
        bool expired = field_true(access, "expired");
        table_cell(&table, TONE_BOLD, "%s", field_text(access, "name"));
        table_cell(&table, TONE_NONE, "%s", field_text(access, "role"));
        table_cell(&table, TONE_NONE, "%s", namespace_name[0] != '\0' ? namespace_name : "*");
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(access, "tokens", 0));
        table_cell(&table, expired ? TONE_WARN : TONE_NONE, "%s%s", field_text(access, "expires"),
                   expired ? " (expired)" : "");
        table_cell(&table, TONE_NONE, "%s", field_text(access, "by"));
    }
    table_print_or(&table, cli, cli->io.out,
                   "No credentials found. Only root on the nodes has access.");
    if (json_array_size(field_at(list, "trusted")) > 0)
        show_trusted(cli, field_at(list, "trusted"));
}

static const struct cli_option list_options[] = {
    {.name = "output", .letter = 'o', .value = "json|yaml", .help = "Output format"},
    {.name = NULL},
};

static int run_list(struct cli *cli, const struct cli_arguments *arguments)
{
    return output_response(cli, arguments, ACCESS_PATH, show_list);
}

const struct cli_command command_access_list = {
    .name = "access list",
    .synopsis = "",
    .summary = "List API credentials, and who is trusted with the nodes",
    .description = "Tokens are not shown. The root user on a node does not need one.",
    .options = list_options,
    .remote = true,
    .run = run_list,
};
