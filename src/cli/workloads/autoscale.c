/* shoal autoscale: creates a HorizontalPodAutoscaler. */
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/project/context.h"

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "min", .value = "COUNT", .help = "Minimum number of pods (default: 1)"},
    {.name = "max", .value = "COUNT", .help = "Maximum number of pods"},
    {.name = "cpu-percent",
     .value = "NUMBER",
     .help = "Target CPU usage as a percentage of the request (default: 80)"},
    {.name = "name",
     .value = "NAME",
     .help = "Name of the autoscaler (default: the workload's name)"},
    CLI_OPTION_YES,
    {.name = NULL},
};

struct settings {
    long min, max, percent;
};

static json_t *autoscaler(const struct resource *target, const char *name,
                          const struct settings *settings)
{
    return json_pack("{s:s, s:s, s:{s:s}, s:{s:{s:s, s:s, s:s}, s:I, s:I, s:[{s:s, s:{s:s, s:{s:s, "
                     "s:I}}}]}}",
                     "apiVersion", model_kind_horizontalpodautoscaler.api_version, "kind",
                     model_kind_horizontalpodautoscaler.name, "metadata", "name", name, "spec",
                     "scaleTargetRef", "apiVersion", target->kind->api_version, "kind",
                     target->kind->name, "name", target->name, "minReplicas",
                     (json_int_t)settings->min, "maxReplicas", (json_int_t)settings->max, "metrics",
                     "type", "Resource", "resource", "name", "cpu", "target", "type", "Utilization",
                     "averageUtilization", (json_int_t)settings->percent);
}

static int create(struct cli *cli, const struct cli_arguments *arguments,
                  const struct resource *target, const struct settings *settings,
                  struct error *error)
{
    const struct model_kind_info *kind = &model_kind_horizontalpodautoscaler;
    const char *given = cli_value(arguments, "name");
    const char *name = given != NULL ? given : target->name;
    struct client *client = NULL;
    buf_auto_t path = BUF_INIT, title = BUF_INIT;
    if (cli_connect(cli, arguments, &client, error) < 0)
        return -1;
    resource_path(kind, resource_namespace(arguments), NULL, &path);
    resource_title(kind, name, &title);
    if (client_call_json(client, "POST", buf_text(&path), autoscaler(target, name, settings), NULL,
                         error) < 0)
        return -1;
    fprintf(cli->io.out, "%s autoscaled\n", buf_text(&title));
    return 0;
}

static int run_autoscale(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct settings settings = {.min = 1, .max = 0, .percent = 80};
    int code = CLI_OK;
    if (resources_parse(arguments, &resources, &error) < 0 ||
        arguments_number(arguments, "min", 1, 100000, &settings.min, &error) < 0 ||
        arguments_number(arguments, "max", 1, 100000, &settings.max, &error) < 0 ||
        arguments_number(arguments, "cpu-percent", 1, 1000000, &settings.percent, &error) < 0)
        code = cli_usage_error(cli, arguments, "%s", error.message);
    else if (resources.count != 1 || resources.items[0].name == NULL ||
             !resources.items[0].kind->scalable)
        code = cli_usage_error(cli, arguments, "specify one workload, such as deployment NAME");
    else if (settings.max == 0)
        code = cli_usage_error(cli, arguments, "--max COUNT is required");
    else if (create(cli, arguments, &resources.items[0], &settings, &error) < 0)
        code = cli_fail(cli, &error);
    resources_fini(&resources);
    return code;
}

const struct cli_command command_autoscale = {
    .name = "autoscale",
    .synopsis = "KIND NAME --max COUNT",
    .summary = "Scale a workload automatically based on CPU usage",
    .description =
        "Creates a HorizontalPodAutoscaler. Deleting the autoscaler returns the workload to the\n"
        "replica count in its manifest.",
    .examples = "shoal autoscale deployment web --min 2 --max 10 --cpu-percent 60\n"
                "shoal get hpa",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .resolve = context_guard_objects,
    .run = run_autoscale,
};
