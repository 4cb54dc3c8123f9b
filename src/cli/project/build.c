/* shoal build and shoal pull: get the images of a project without deploying them. */
#include "src/cli/objects/convert.h"
#include "src/cli/project/clusters/clusters.h"
#include "src/cli/project/home.h"
#include "src/cli/project/up.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    UP_OPTION_BUILD_ARG,
    {.name = "pull", .help = "Look for newer base images"},
    {.name = "no-cache", .help = "Run every step again"},
    {.name = "quiet-build", .letter = 'q', .help = "Do not print the progress of builds"},
    {.name = "no-deps", .help = "Leave out the dependencies of the named services (default: true)"},
    {.name = NULL},
};

static int imply_no_dependencies(struct cli *cli, struct cli_arguments *arguments,
                                 struct error *error)
{
    arguments_imply(arguments, "no-deps", NULL);
    return 0;
}

static int get_images(struct cli *cli, const struct cli_arguments *arguments,
                      int (*get)(struct up *up, struct error *error))
{
    struct error error = ERROR_INIT;
    struct up up = {.arguments = arguments};
    int code = project_init(&up.project, cli, arguments);
    up.project.compose = convert_load_project(cli, arguments);
    if (up.project.compose == NULL || compose_project_convert(up.project.compose) < 0)
        code = CLI_FAILURE;
    else if (up_select(&up, cli_operands_count(arguments), &error) < 0 ||
             clusters_check(&up.project, arguments, &error) < 0 ||
             home_connect(&up.project, arguments, &error) < 0 || up_name_objects(&up, &error) < 0 ||
             get(&up, &error) < 0)
        code = cli_fail(cli, &error);
    up_fini(&up);
    return code;
}

static int run_project_build(struct cli *cli, const struct cli_arguments *arguments)
{
    return get_images(cli, arguments, up_build_selected);
}

const struct cli_command command_build = {
    .name = "build",
    .synopsis = "[SERVICE...]",
    .summary = "Build the images of a Compose project",
    .description = "The services keep their images until the next `shoal up`. With a tag, as in\n"
                   "`docker build -t NAME .`, this command stands for `shoal image build`.",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .resolve = imply_no_dependencies,
    .run = run_project_build,
};

static const struct cli_option pull_options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    {.name = "no-deps", .help = "Leave out the dependencies of the named services (default: true)"},
    {.name = NULL},
};

static int run_project_pull(struct cli *cli, const struct cli_arguments *arguments)
{
    return get_images(cli, arguments, up_pull_selected);
}

const struct cli_command command_pull = {
    .name = "pull",
    .synopsis = "[SERVICE...]",
    .summary = "Pull the images of a Compose project",
    .description =
        "The next `shoal up` replaces the services whose images have changed. To name services or\n"
        "options, write `shoal compose pull`. Otherwise they are those of `shoal image pull`, as "
        "in\n"
        "`docker pull IMAGE`.",
    .options = pull_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .resolve = imply_no_dependencies,
    .run = run_project_pull,
};
