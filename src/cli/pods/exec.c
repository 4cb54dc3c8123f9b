/* shoal exec: runs a command in a running container. */
#include "client/resource.h"
#include "pod_select.h"
#include "session.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    CLI_OPTION_CONTAINER,
    {.name = "stdin", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Allocate a TTY for the command"},
    {.name = NULL},
};

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct buf pod = BUF_INIT, path = BUF_INIT;
    bool input = cli_flag(arguments, "stdin", false);
    bool terminal = cli_flag(arguments, "tty", false);
    int code = SESSION_NOT_RUN;
    if (cli_operands_count(arguments) < 2)
        return cli_usage_error(cli, arguments,
                               "specify a pod and a command: shoal exec -it POD sh");
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = pod_select(cli, client, resource_namespace(arguments), cli_operand(arguments, 0),
                            &pod, &error);
    if (result == 0) {
        session_path(resource_namespace(arguments), buf_text(&pod), "exec", input, terminal,
                     cli_value(arguments, "container"), &path);
        for (size_t i = 1; i < cli_operands_count(arguments); i++) {
            buf_append_text(&path, "&command=");
            percent_escape(&path, cli_operand(arguments, i));
        }
        result = session_run(cli, client, buf_text(&path), input, terminal, &code, &error);
    }
    if (result < 0)
        code = cli_fail(cli, &error);
    buf_fini(&pod);
    buf_fini(&path);
    return code;
}

const struct cli_command command_exec = {
    .name = "exec",
    .synopsis = "POD | KIND/NAME [--] COMMAND [ARGUMENT...]",
    .summary = "Execute a command in a container",
    .description = "Exits with the command's exit code. Any agent can reach any pod.",
    .examples = "shoal exec -it web-0 sh                       # a shell\n"
                "shoal exec deployment/web cat /etc/hosts\n"
                "tar -c site | shoal exec -i web-0 tar -x -C /srv",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .own_operands = 2,
    .remote = true,
    .run = run,
};
