/* shoal pipeline run: creates a PipelineRun. */
#include "src/features/pipelines/cli/pipeline.h"

#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "src/cli/client/resource.h"
#include "src/cli/hooks.h"
#include "src/features/pipelines/model/pipeline.h"

#define POLL_MS 250

static const struct cli_option run_options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "set",
     .value = "PARAMETER=VALUE",
     .help = "Override a parameter's default",
     .repeatable = true},
    {.name = "name",
     .value = "NAME",
     .help = "Name of the run (default: the pipeline's name with a random suffix)"},
    {.name = "fresh", .help = "Run all steps instead of reusing earlier results"},
    {.name = "wait", .help = "Wait for the run to finish, print its steps, and fail if it failed"},
    {.name = NULL},
};

/* Builds the PipelineRun, or returns NULL on error. */
static json_t *run_of(const struct cli_arguments *arguments, struct error *error)
{
    const char *pipeline = cli_operand(arguments, 0), *name = cli_value(arguments, "name");
    json_t *parameters = json_array();
    for (size_t i = 0; i < cli_values_count(arguments, "set"); i++) {
        const char *text = cli_value_at(arguments, "set", i);
        const char *equals = strchr(text, '=');
        if (equals == NULL || equals == text) {
            error_set(error, ERROR_INVALID, "--set must be PARAMETER=VALUE, not '%.100s'", text);
            json_decref(parameters);
            return NULL;
        }
        MEM_AUTO char *parameter = mem_strndup(text, (size_t)(equals - text));
        json_array_append_new(parameters,
                              json_pack("{s:s, s:s}", "name", parameter, "value", equals + 1));
    }
    json_t *metadata = name != NULL ? json_pack("{s:s}", "name", name)
                                    : json_pack("{s:s+}", "generateName", pipeline, "-");
    json_t *spec = json_pack("{s:s, s:o}", "pipeline", pipeline, "parameters", parameters);
    if (cli_flag(arguments, "fresh", false))
        json_object_set_new(spec, "fresh", json_true());
    return json_pack("{s:s, s:s, s:o, s:o}", "apiVersion", model_kind_pipelinerun.api_version,
                     "kind", model_kind_pipelinerun.name, "metadata", metadata, "spec", spec);
}

static int start(const struct cli_arguments *arguments, struct client *client, json_t *run,
                 json_t **ret_run, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_pipelinerun, resource_namespace(arguments), NULL, &path);
    return client_call_json(client, "POST", buf_text(&path), run, ret_run, error);
}

/* Waits for the run to finish and replaces `*run` with its final state. */
static int await_completion(struct cli *cli, const struct cli_arguments *arguments,
                            struct client *client, json_t **run, struct error *error)
{
    MEM_AUTO char *name = mem_strdup(field_text(*run, "metadata.name"));
    int result = 0;
    while (result == 0 && field_at(*run, "status.completionTime") == NULL) {
        json_t *now = NULL;
        client_sleep(client, POLL_MS);
        result = resource_get(client, &model_kind_pipelinerun, resource_namespace(arguments), name,
                              &now, error);
        if (result == 0) {
            json_decref(*run);
            *run = now;
        }
    }
    if (result == 0)
        pipeline_print_steps(cli, *run, NULL);
    if (result == 0 && !string_equal(field_text(*run, "status.phase"), "Succeeded"))
        result = error_set(error, ERROR_INVALID, "%s", field_text(*run, "status.message"));
    return result;
}

static int run_run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    json_auto_t *run = NULL;
    if (cli_operands_count(arguments) != 1)
        return cli_usage_error(cli, arguments, "specify one pipeline");
    json_t *wanted = run_of(arguments, &error);
    if (wanted == NULL)
        return cli_usage_error(cli, arguments, "%s", error.message);
    if (cli_connect(cli, arguments, &client, &error) < 0) {
        json_decref(wanted);
        return cli_fail(cli, &error);
    }
    int result = start(arguments, client, wanted, &run, &error);
    if (result == 0) {
        fprintf(cli->io.out, "pipelinerun.shoal.dev/%s started\n",
                field_text(run, "metadata.name"));
        (void)fflush(cli->io.out);
    }
    if (result == 0 && cli_flag(arguments, "wait", false))
        result = await_completion(cli, arguments, client, &run, &error);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

static const struct cli_command command_pipeline_run = {
    .name = "pipeline run",
    .synopsis = "NAME [--set PARAMETER=VALUE]...",
    .summary = "Run a pipeline",
    .description = "Creates a PipelineRun, which records the steps, parameters and results.\n"
                   "Use `shoal describe pipelinerun NAME` to see its progress, and\n"
                   "`shoal logs pipelinerun/NAME` for the logs of its steps.",
    .examples = "shoal pipeline run churn\n"
                "shoal pipeline run churn --set epochs=20 --set rate=0.01 --wait",
    .options = run_options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_run,
};

static const struct cli_command *const commands[] = {&command_pipeline_run, NULL};

const struct cli_hooks pipelines_cli = {
    .heading = "Pipelines",
    .commands = commands,
    .described = &model_kind_pipelinerun,
    .describe = describe_pipelinerun,
};
