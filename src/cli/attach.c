/* shoal attach: what a container's own program reads and writes. */
#include "output.h"
#include "pod_choice.h"
#include "resource.h"
#include "session.h"

static const struct cli_option options[] = {
    {.name = "namespace", .letter = 'n', .value = "NAME", .help = "of the pod [default]"},
    {.name = "container", .letter = 'c', .value = "NAME", .help = "which one, if it has several"},
    {.name = "stdin", .letter = 'i', .help = "pass on what is typed or piped in"},
    {.name = "tty", .letter = 't', .help = "it has a terminal: make this one its own"},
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
    if (cli_operands_count(arguments) != 1)
        return cli_misused(cli, arguments, "name one pod, or KIND/NAME");
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = pod_choose(cli, client, resource_namespace(arguments), cli_operand(arguments, 0),
                            &pod, &error);
    if (result == 0) {
        session_path(resource_namespace(arguments), buf_text(&pod), "attach", input, terminal,
                     cli_value(arguments, "container"), &path);
        result = session_run(cli, client, buf_text(&path), input, terminal, &code, &error);
    }
    if (result < 0)
        code = cli_fail(cli, &error);
    buf_fini(&pod);
    buf_fini(&path);
    return code;
}

const struct cli_command command_attach = {
    .name = "attach",
    .synopsis = "POD | KIND/NAME",
    .summary = "see and type what a running container's own program writes and reads",
    .description =
        "Until the container ends. It goes on when you leave, unless it has stdinOnce and loses "
        "its\n"
        "input by that. It reads only what is typed if its manifest says stdin: true, and has a\n"
        "terminal with tty: true. For another program in it there is `shoal exec`.",
    .examples = "shoal attach -it console\n"
                "shoal attach deployment/web            # only look",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run,
};
