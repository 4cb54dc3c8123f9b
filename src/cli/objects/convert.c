/* shoal convert and config: print the manifests or the model of a Compose project. */
#include "src/cli/objects/convert.h"

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/yaml_writer.h"
#include "src/cli/output/output.h"

static const struct cli_option options[] = {
    CONVERT_PROJECT_OPTIONS,
    {.name = "model", .help = "Print the merged and interpolated project as JSON instead"},
    {.name = NULL},
};

static struct compose_strings values_of(const struct cli *cli,
                                        const struct cli_arguments *arguments, const char *name,
                                        const char *storage[static ARGUMENTS_GIVEN_MAX])
{
    const struct cli_arguments *lines[] = {cli->compose, arguments};
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(lines); i++) {
        if (lines[i] == NULL || !arguments_accepts(lines[i], name))
            continue;
        for (size_t k = 0; k < cli_values_count(lines[i], name) && count < ARGUMENTS_GIVEN_MAX; k++)
            storage[count++] = cli_value_at(lines[i], name, k);
    }
    return (struct compose_strings){.items = storage, .count = count};
}

static const char *last_value_of(const struct cli *cli, const struct cli_arguments *arguments,
                                 const char *name)
{
    const char *storage[ARGUMENTS_GIVEN_MAX];
    const struct compose_strings values = values_of(cli, arguments, name, storage);
    return values.count > 0 ? values.items[values.count - 1] : NULL;
}

struct compose_options convert_options(struct cli *cli, const struct cli_arguments *arguments,
                                       struct convert_storage *storage)
{
    return (struct compose_options){
        .files = values_of(cli, arguments, "filename", storage->files),
        .env_files = values_of(cli, arguments, "env-file", storage->env_files),
        .profiles = values_of(cli, arguments, "profile", storage->profiles),
        .named_services = {(const char *const *)arguments->operands, cli_operands_count(arguments)},
        .project_name = last_value_of(cli, arguments, "project-name"),
        .project_directory = last_value_of(cli, arguments, "project-directory"),
        .environment = cli->io.environment,
        .awaits_stored = true,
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

/* Without a cluster, no stored value can take the place of a missing one. */
static struct compose_project *load_offline(struct cli *cli, const struct cli_arguments *arguments)
{
    struct convert_storage storage;
    struct compose_options loading = convert_options(cli, arguments, &storage);
    loading.awaits_stored = false;
    return compose_project_load(&loading);
}

json_t *convert_all_profiles(struct cli *cli, const struct cli_arguments *arguments)
{
    static const char *const all[] = {"*"};
    struct convert_storage storage;
    struct compose_options loading = convert_options(cli, arguments, &storage);
    char *notes = NULL;
    size_t notes_bytes = 0;
    loading.profiles = (struct compose_strings){.items = all, .count = 1};
    loading.err = open_memstream(&notes, &notes_bytes);
    struct compose_project *whole = loading.err != NULL ? compose_project_load(&loading) : NULL;
    json_t *objects =
        whole != NULL && compose_project_convert(whole) == 0 ? json_incref(whole->objects) : NULL;
    compose_project_free(whole);
    if (loading.err != NULL)
        (void)fclose(loading.err);
    free(notes);
    return objects;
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
    fprintf(cli->io.err, "note: services.%s.build: use `shoal up`, or first run: shoal build %s\n",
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

static int print_model(struct cli *cli, const struct compose_project *project, bool is_yaml)
{
    struct error error = ERROR_INIT;
    json_auto_t *model = compose_project_public_model(project);
    if (is_yaml)
        return output_document(cli, model, true, &error) < 0 ? cli_fail(cli, &error) : CLI_OK;
    compose_project_print_model(project, cli->io.out);
    return CLI_OK;
}

static int run_convert(struct cli *cli, const struct cli_arguments *arguments)
{
    struct compose_project *project = load_offline(cli, arguments);
    int code = CLI_OK;
    if (project == NULL)
        return CLI_FAILURE;
    if (cli_flag(arguments, "model", false))
        code = print_model(cli, project, false);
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

static const struct cli_option config_options[] = {
    CONVERT_PROJECT_OPTIONS,
    {.name = "format", .value = "yaml|json", .help = "Output format (default: yaml)"},
    {.name = "services", .help = "Print only the names of the services"},
    {.name = "quiet", .letter = 'q', .help = "Only validate the project"},
    {.name = NULL},
};

static int run_config(struct cli *cli, const struct cli_arguments *arguments)
{
    const char *format = cli_value(arguments, "format");
    if (cli_operands_count(arguments) > 0)
        return cli_usage_error(cli, arguments,
                               "this prints a Compose project; to add a cluster to your "
                               "kubeconfig, use `shoal kubeconfig merge`");
    struct compose_project *project = load_offline(cli, arguments);
    int code = CLI_OK;
    if (project == NULL)
        return CLI_FAILURE;
    if (cli_flag(arguments, "services", false)) {
        JSON_OBJECT_FOREACH (name, service, json_object_get(project->model, "services"))
            cli_print(cli, name);
    } else if (!cli_flag(arguments, "quiet", false)) {
        code = print_model(cli, project, format == NULL || string_equal(format, "yaml"));
    }
    compose_project_print_notes(project, true);
    compose_project_free(project);
    return code;
}

const struct cli_command command_config = {
    .name = "config",
    .synopsis = "[-f FILE]",
    .summary = "Print a Compose project after merging and interpolation",
    .description = "The output includes the values of variables.",
    .examples = "shoal config\n"
                "shoal config --services",
    .options = config_options,
    .operands = CLI_OPERANDS_OTHER,
    .run = run_config,
};
