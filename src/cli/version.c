/* shoal version: prints the client and agent versions. */
#include "base/json_text.h"
#include "src/cli/client/client.h"
#include "src/cli/output/output.h"

static const struct cli_option options[] = {
    {.name = "client", .help = "Print only the client version, without contacting an agent"},
    {.name = NULL},
};

static int run_version(struct cli *cli, const struct cli_arguments *arguments)
{
    struct client *client = NULL;
    struct error error = ERROR_INIT;
    json_auto_t *json = NULL;
    fprintf(cli->io.out, "shoal %s\n", cli->program->version);
    if (cli->program->print_build != NULL)
        cli->program->print_build(cli->io.out);
    if (cli_flag(arguments, "client", false))
        return CLI_OK;
    if (cli_connect(cli, arguments, &client, &error) < 0 ||
        client_get(client, "/version", &json, &error) < 0) {
        fprintf(cli->io.out, "agent: none (%s)\n", error.message);
        return CLI_OK;
    }
    buf_auto_t version = BUF_INIT;
    output_plain(&version, json_text(json_object_get(json, "shoalVersion")));
    fprintf(cli->io.out, "agent: shoal %s\n", buf_text(&version));
    return CLI_OK;
}

const struct cli_command command_version = {
    .name = "version",
    .synopsis = "",
    .summary = "Print the client and agent versions",
    .description =
        "Also prints the commit, the formats and the library versions of this binary. An\n"
        "unreachable agent is reported but is not an error.",
    .options = options,
    .remote = true,
    .run = run_version,
};
