/* shoal attach: connects to the standard streams of a container's main process. */
#include "src/cli/pods/session.h"
#include "src/cli/project/context.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    CLI_OPTION_CONTAINER,
    {.name = "stdin", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Connect this terminal to the container's TTY"},
    {.name = NULL},
};

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one pod or KIND/NAME");
    return session_command(cli, arguments, "attach");
}

const struct cli_command command_attach = {
    .name = "attach",
    .synopsis = "SERVICE | POD | KIND/NAME",
    .summary = "Attach to a running container",
    .description =
        "Stays attached until the container exits. Detaching leaves the container running, but\n"
        "closes its stdin if it has stdinOnce. Input requires stdin: true in the manifest, and a\n"
        "terminal requires tty: true. To run another program in the container, use `shoal exec`.",
    .examples = "shoal attach -it console\n"
                "shoal attach deployment/web   # output only",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .resolve = context_resolve_pod,
    .run = run,
};
