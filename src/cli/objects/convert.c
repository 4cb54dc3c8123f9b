/* shoal convert: prints the manifests of a Compose project. */
#include "objects/convert.h"

#include "arguments.h"
#include "model/encoding/yaml_writer.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    {.name = NULL},
};

static struct compose_strings values_of(const struct cli_arguments *arguments, const char *name,
                                        const char *storage[static ARGUMENTS_GIVEN_MAX])
{
    size_t count = cli_values_count(arguments, name);
    for (size_t i = 0; i < count; i++)
        storage[i] = cli_value_at(arguments, name, i);
    return (struct compose_strings){.items = storage, .count = count};
}

struct compose_project *convert_load_project(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *files[ARGUMENTS_GIVEN_MAX], *env_files[ARGUMENTS_GIVEN_MAX],
        *profiles[ARGUMENTS_GIVEN_MAX];
    return compose_project_load(&(struct compose_options){
        .files = values_of(arguments, "filename", files),
        .env_files = values_of(arguments, "env-file", env_files),
        .profiles = values_of(arguments, "profile", profiles),
        .project_name = cli_value(arguments, "project-name"),
        .project_directory = cli_value(arguments, "project-directory"),
        .environment = cli->io.environment,
        .in = cli->io.in,
        .err = cli->io.err,
    });
}

static int print(struct cli *cli, const json_t *objects, struct error *error)
{
    struct buf text = BUF_INIT;
    int result = 0;
    for (size_t i = 0; i < json_array_size(objects) && result == 0; i++)
        result = model_yaml_write(json_array_get(objects, i), &text, error);
    if (result == 0)
        (void)fwrite(text.data, 1, text.size_bytes, cli->io.out);
    buf_fini(&text);
    return result;
}

static int run_convert(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct compose_project *project = convert_load_project(cli, arguments);
    int code = project == NULL || compose_project_convert(project) < 0 ? CLI_FAILURE : CLI_OK;
    if (code == CLI_OK && print(cli, project->objects, &error) < 0)
        code = cli_fail(cli, &error);
    compose_project_free(project);
    return code;
}

const struct cli_command command_convert = {
    .name = "convert",
    .synopsis = "[-f FILE]",
    .summary = "Convert a Compose file to Kubernetes manifests",
    .description =
        "Each service becomes a Deployment (a DaemonSet if global, a Job if it runs to "
        "completion)\n"
        "and a Service of the same name. Published ports are opened on every node, named volumes\n"
        "become PersistentVolumeClaims, and small project files are embedded. Differences in "
        "behavior\n"
        "are printed as notes. Nothing is applied: save the manifests and maintain them from now "
        "on.",
    .examples = "shoal convert > app.yaml; shoal apply -f app.yaml\n"
                "docker compose config | shoal convert -f -   # with files that include others",
    .options = options,
    .run = run_convert,
};
