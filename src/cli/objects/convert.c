/* shoal convert: prints the manifests of a Compose project. */
#include "src/cli/objects/convert.h"

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/yaml_writer.h"
#include "src/cli/output/output.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    {.name = "model", .help = "Print the merged and interpolated project as JSON instead"},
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

struct compose_options convert_options(struct cli *cli, const struct cli_arguments *arguments,
                                       struct convert_storage *storage)
{
    return (struct compose_options){
        .files = values_of(arguments, "filename", storage->files),
        .env_files = values_of(arguments, "env-file", storage->env_files),
        .profiles = values_of(arguments, "profile", storage->profiles),
        .project_name = cli_value(arguments, "project-name"),
        .project_directory = cli_value(arguments, "project-directory"),
        .environment = cli->io.environment,
        .in = cli->io.in,
        .err = cli->io.err,
    };
}

struct compose_project *convert_load_project(struct cli *cli, const struct cli_arguments *arguments)
{
    struct convert_storage storage;
    const struct compose_options loading = convert_options(cli, arguments, &storage);
    return compose_project_load(&loading);
}

static int print(struct cli *cli, const json_t *objects, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    int result = 0;
    for (size_t i = 0; i < json_array_size(objects) && result == 0; i++)
        result = model_yaml_write(json_array_get(objects, i), &text, error);
    if (result == 0)
        fwrite(text.data, 1, text.size_bytes, cli->io.out);
    return result;
}

/* `shoal apply` builds nothing, so this prints the command that does. */
static void print_build_command(struct cli *cli, const struct compose_service *service)
{
    const struct compose_build *build = service->build;
    buf_auto_t command = BUF_INIT, plain = BUF_INIT;
    buf_printf(&command, "-t %s", json_text(json_array_get(build->tags, 0)));
    if (build->dockerfile != NULL)
        buf_printf(&command, " --file %s", build->dockerfile);
    if (build->target != NULL)
        buf_printf(&command, " --target %s", build->target);
    JSON_OBJECT_FOREACH (name, value, build->args)
        buf_printf(&command, " --build-arg %s=...", name);
    buf_printf(&command, " %s", build->context);
    output_plain(&plain, buf_text(&command));
    fprintf(cli->io.err,
            "note: services.%s.build: use `shoal up`, or first run: shoal image build %s\n",
            service->name, buf_text(&plain));
}

static int print_manifests(struct cli *cli, struct compose_project *project)
{
    struct error error = ERROR_INIT;
    if (compose_project_convert(project) < 0)
        return CLI_FAILURE;
    for (size_t i = 0; i < project->services_count; i++)
        if (project->services[i].build != NULL)
            print_build_command(cli, &project->services[i]);
    return print(cli, project->objects, &error) < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static int run_convert(struct cli *cli, const struct cli_arguments *arguments)
{
    struct compose_project *project = convert_load_project(cli, arguments);
    int code = CLI_OK;
    if (project == NULL)
        return CLI_FAILURE;
    if (cli_flag(arguments, "model", false))
        compose_project_print_model(project, cli->io.out);
    else
        code = print_manifests(cli, project);
    compose_project_print_notes(project, true);
    compose_project_free(project);
    return code;
}

const struct cli_command command_convert = {
    .name = "convert",
    .synopsis = "[-f FILE]",
    .summary = "Convert a Compose file to Kubernetes manifests",
    .description =
        "Prints the manifests of the project. Each service becomes a Deployment (a DaemonSet if\n"
        "global, a Job if it runs to completion) and a Service of the same name. Differences from\n"
        "Docker Compose are printed as notes. The output includes Secrets with the values of\n"
        "variables, so do not commit it.",
    .examples = "shoal convert > app.yaml; shoal apply -f app.yaml\n"
                "shoal convert --model   # like docker compose config --format json",
    .options = options,
    .run = run_convert,
};
