/* shoal dashboard: prints the dashboard's addresses and a login link. */
#include <stdio.h>

#include "model/encoding/json_field.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

#define NODES_SHOWN_MAX 5

static const struct cli_option options[] = {
    {.name = NULL},
};

/* Returns the API's floating address, or else the address of the node that responded. */
static const char *preferred_address(const json_t *servers)
{
    const char *floating = json_string_value(json_array_get(field_at(servers, "floating"), 0));
    const json_t *items = field_at(servers, "items");
    for (size_t i = 0; i < json_array_size(items) && floating == NULL; i++)
        if (field_true(json_array_get(items, i), "self"))
            return field_text(json_array_get(items, i), "address");
    return floating != NULL ? floating : field_text(json_array_get(items, 0), "address");
}

static void print_addresses(const struct cli *cli, const json_t *servers, const json_t *link)
{
    FILE *out = cli->io.out;
    const char *forwarded = cli_target_forwarded_address(cli);
    const json_t *items = field_at(servers, "items");
    fprintf(out,
            "To log in as %s, open this link within five minutes. It works once.\n\n"
            "  https://%s/dashboard/#login=%s\n\n"
            "Others log in on any node with a token from `shoal access create`:\n\n",
            field_text(link, "user"), forwarded != NULL ? forwarded : preferred_address(servers),
            field_text(link, "token"));
    for (size_t i = 0; i < json_array_size(items) && i < NODES_SHOWN_MAX; i++)
        fprintf(out, "  https://%s/dashboard/ (%s)\n",
                field_text(json_array_get(items, i), "address"),
                field_text(json_array_get(items, i), "name"));
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *servers = NULL, *link = NULL;
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = client_get(client, "/shoal/v1/servers", &servers, &error);
    if (result == 0 && json_array_size(field_at(servers, "items")) == 0)
        result = error_set(&error, ERROR_UNAVAILABLE,
                           "no node serves the dashboard: all run with --api-port none");
    if (result == 0)
        result =
            client_call_json(client, "POST", "/shoal/v1/session?link=true", NULL, &link, &error);
    if (result == 0)
        print_addresses(cli, servers, link);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_dashboard = {
    .name = "dashboard",
    .synopsis = "",
    .summary = "Print the address of the web dashboard and a login link",
    .description =
        "Every node serves the dashboard on its API port. The link starts a session with the\n"
        "permissions of the user who runs the command.",
    .examples = "shoal dashboard",
    .options = options,
    .remote = true,
    .run = run,
};
