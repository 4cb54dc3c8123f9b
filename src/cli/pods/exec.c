/* shoal exec: runs a command in a running container. */
#include "src/cli/pods/session.h"
#include "src/cli/project/context.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    CLI_OPTION_CONTAINER,
    {.name = "stdin", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Allocate a TTY for the command"},
    {.name = "no-tty", .letter = 'T', .help = "Allocate no TTY for a service, even on a terminal"},
    {.name = "user", .letter = 'u', .value = "USER[:GROUP]", .help = "User of the command"},
    {.name = "workdir", .letter = 'w', .value = "DIR", .help = "Working directory of the command"},
    {.name = "env",
     .letter = 'e',
     .value = "NAME[=VALUE]",
     .help = "Set a variable; without =VALUE, taken from the environment",
     .repeatable = true},
    {.name = NULL},
};

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    if (cli_operands_count(arguments) < 2)
        return cli_usage_error(cli, arguments,
                               "specify a pod and a command: shoal exec -it POD sh");
    return session_command(cli, arguments, "exec");
}

const struct cli_command command_exec = {
    .name = "exec",
    .synopsis = "SERVICE | POD | KIND/NAME [--] COMMAND [ARGUMENT...]",
    .summary = "Execute a command in a container",
    .description = "Exits with the command's exit code. Any agent can reach any pod. As in "
                   "Compose, the command\n"
                   "for a service gets stdin, and a TTY if it runs on a terminal. --user, "
                   "--workdir and --env also need\n"
                   "the permission to create pods.",
    .examples = "shoal exec web sh                             # in a project's directory\n"
                "shoal exec -it web-0 sh                       # a shell\n"
                "shoal exec deployment/web cat /etc/hosts\n"
                "tar -c site | shoal exec -i web-0 tar -x -C /srv",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .own_operands = 2,
    .remote = true,
    .resolve = context_resolve_exec,
    .run = run,
};
