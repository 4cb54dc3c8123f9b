/* shoal build and shoal pull: get images without deploying them. */
#include <string.h>

#include "base/text.h"
#include "src/cli/images/images_build.h"
#include "src/cli/objects/convert.h"
#include "src/cli/project/clusters/wrong_cluster_guard.h"
#include "src/cli/project/namespace_choice.h"
#include "src/cli/project/up.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    CLI_OPTION_NAMESPACE,
    {.name = "no-deps", .help = "Leave out the dependencies of the named services (default: true)"},
    {.name = "directory", .help = "The operand is a directory, even without a slash or --tag"},
    {.name = "tag",
     .letter = 't',
     .value = "NAME",
     .help = "Name and tag of a directory's image",
     .repeatable = true},
    {.name = "file",
     .value = "FILE",
     .help = "Dockerfile for a directory, also as -f (default: DIRECTORY/Dockerfile)"},
    {.name = "target",
     .value = "STAGE",
     .help = "Stage of a directory to build (default: the last)"},
    {.name = "label",
     .value = "NAME=VALUE",
     .help = "Label to set on a directory's image",
     .repeatable = true},
    {.name = "secret",
     .value = "SECRET",
     .help = "Secret for a directory's build: id=ID,src=FILE or id=ID,env=VARIABLE",
     .repeatable = true},
    UP_OPTION_BUILD_ARG,
    {.name = "pull", .help = "Look for newer base images"},
    {.name = "no-cache", .help = "Run every step again"},
    {.name = "network",
     .value = "default|host",
     .help = "Network of the steps; host is for cluster administrators"},
    {.name = "cpus", .value = "NUMBER", .help = "CPU limit (default: 4, or the LimitRange's)"},
    {.name = "memory", .value = "SIZE", .help = "Memory limit (default: 4Gi, or the LimitRange's)"},
    {.name = "disk", .value = "SIZE", .help = "Disk limit (default: 64Gi, or the LimitRange's)"},
    {.name = "progress",
     .value = "HOW",
     .help = "plain, or quiet to print only the image ID (default: plain)"},
    {.name = "quiet-build", .letter = 'q', .help = "The same as --progress quiet"},
    {.name = NULL},
};

static const char *const directory_options[] = {"file", "target", "label", "secret", NULL};
static const char *const project_options[] = {"env-file", "profile", "project-directory",
                                              "project-name", NULL};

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

/* No service can have a slash in its name, or be called "." or "..". */
static bool names_directory(const struct cli_arguments *arguments)
{
    for (size_t i = 0; i < cli_operands_count(arguments); i++) {
        const char *operand = cli_operand(arguments, i);
        if (strchr(operand, '/') != NULL || STRING_IS_ONE_OF(operand, ".", ".."))
            return true;
    }
    return cli_flag(arguments, "directory", false) || cli_values_count(arguments, "tag") > 0;
}

static int run_build(struct cli *cli, const struct cli_arguments *arguments)
{
    const bool is_directory = names_directory(arguments);
    const char *progress = cli_value(arguments, "progress");
    if (progress != NULL && !STRING_IS_ONE_OF(progress, "plain", "quiet"))
        return cli_usage_error(cli, arguments, "--progress must be plain or quiet, not '%s'",
                               progress);
    for (auto name = is_directory ? project_options : directory_options; *name != NULL; name++)
        if (cli_values_count(arguments, *name) > 0)
            return cli_usage_error(
                cli, arguments,
                is_directory ? "--%s applies to a Compose project, not to a directory"
                             : "--%s applies to a directory, as in `shoal build .`; for a "
                               "service, use `build` in the Compose file",
                *name);
    if (!is_directory)
        return get_images(cli, arguments, up_build_selected);
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one build context directory, such as .");
    return images_build_directory(cli, arguments);
}

const struct cli_command command_build = {
    .name = "build",
    .synopsis = "[SERVICE... | [-t NAME] DIRECTORY]",
    .summary = "Build the images of a Compose project, or of a directory",
    .description =
        "Sends the files that the Dockerfile uses to the cluster, and runs the steps in a "
        "temporary\n"
        "pod, under the namespace's policies and quota. Steps whose inputs have not changed are\n"
        "reused, also by `shoal up`. Services keep their images until the next `shoal up`.\n"
        "\n"
        "The image of a directory belongs to the namespace, or to the whole cluster if an\n"
        "administrator names no namespace.",
    .examples = "shoal build              # all services of the project\n"
                "shoal build web\n"
                "shoal build -t shop:1 .\n"
                "shoal build -t shop:1 -f deploy/Dockerfile --build-arg VERSION=3 .",
    .options = options,
    .operands = CLI_OPERANDS_FILES,
    .remote = true,
    .resolve = imply_no_dependencies,
    .run = run_build,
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
