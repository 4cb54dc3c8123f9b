/* shoal exec: runs a command in a running container. */
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/pods/session.h"
#include "src/cli/project/binds/local_files.h"
#include "src/cli/project/context.h"
#include "src/cli/run/bind_results.h"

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
    {.name = "fetch", .help = "Bring back what is written to the project's bind mounts meanwhile"},
    {.name = NULL},
};

/* Gets the service's pod, whose name has taken its place in the first operand. */
static int open_service_pod(struct project *project, const struct cli_arguments *arguments,
                            json_t **ret_pod, struct error *error)
{
    if (context_open(project, arguments, error) < 0)
        return -1;
    if (project->compose != NULL)
        (void)resource_get(project->client, &model_kind_pod, project->namespace_name,
                           cli_operand(arguments, 0), ret_pod, &ERROR_INIT);
    return project->compose != NULL && string_equal(project_label(*ret_pod, COMPOSE_LABEL_PROJECT),
                                                    project->compose->label)
               ? 0
               : error_set(error, ERROR_INVALID,
                           "--fetch needs a service of this directory's project");
}

static int run_and_fetch(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct project project = {.cli = cli, .namespace_name = resource_namespace(arguments)};
    json_auto_t *pod = NULL, *mounts = NULL;
    int result = open_service_pod(&project, arguments, &pod, &error);
    const char *service = field_text(json_array_get(field_at(pod, "spec.containers"), 0), "name");
    if (result == 0) {
        context_activate(&project, arguments, service);
        result = local_files_find(&project, service, &mounts, &error);
    }
    const struct bind_results binds = {cli,     arguments, project.client, project.namespace_name,
                                       service, mounts};
    const int code = result == 0 && bind_results_begin(&binds, &error) == 0
                         ? bind_results_end(&binds, session_command(cli, arguments, "exec"))
                     : error.code != ERROR_NONE ? cli_fail(cli, &error)
                                                : CLI_FAILURE;
    compose_project_free(project.compose);
    return code;
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    if (cli_operands_count(arguments) < 2)
        return cli_usage_error(cli, arguments,
                               "specify a pod and a command: shoal exec -it POD sh");
    return cli_flag(arguments, "fetch", false) ? run_and_fetch(cli, arguments)
                                               : session_command(cli, arguments, "exec");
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
                "shoal exec --fetch web npm install            # and get the new lock file\n"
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
