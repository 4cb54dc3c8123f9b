/* shoal logs: prints and follows container logs. */
#include <string.h>

#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/log_merge.h"
#include "src/cli/pods/logs_selection.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/project/context.h"
#include "src/features/pipelines/model/pipeline.h"

#define LINES_MAX          1000000000L
#define TAIL_WITH_SELECTOR 10 /* kubectl's default with a selector. */
#define REQUESTS_MAX       50
#define POLL_MS            1000 /* Interval for discovering new pods. */

static const struct cli_option options[] = {
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Print logs of all pods that match this label selector"},
    CLI_OPTION_NAMESPACE,
    CLI_OPTION_CONTAINER,
    {.name = "all-containers", .help = "Include init and ephemeral containers"},
    {.name = "follow", .letter = 'f', .help = "Stream new output, including that of new pods"},
    {.name = "previous",
     .letter = 'p',
     .help = "Print the logs of the container's previous instance"},
    {.name = "tail",
     .value = "LINES",
     .help = "Number of recent lines per log (default: all, or 10 with -l alone)"},
    {.name = "since",
     .value = "DURATION",
     .help = "Only lines newer than this, such as 5m or 24h; includes replaced pods"},
    {.name = "since-time",
     .value = "TIME",
     .help = "Only lines after this time, such as 2026-01-31T12:00:00Z"},
    {.name = "timestamps", .letter = 't', .help = "Prefix each line with its timestamp"},
    {.name = "prefix",
     .help = "Prefix each line with its pod and container (default: if there are several)"},
    {.name = "max-log-requests",
     .value = "N",
     .help = "Maximum number of concurrent log streams (default: 50)"},
    {.name = NULL},
};

/* ---- The request */

/* A time range selects the logs of deleted pods and earlier restarts too. */
static bool wants_history(const struct cli_arguments *arguments)
{
    return (cli_value(arguments, "since") != NULL || cli_value(arguments, "since-time") != NULL) &&
           !cli_flag(arguments, "previous", false);
}

/* Builds the query sent for every container, such as "tailLines=5&previous=true&". */
static int build_query(const struct cli_arguments *arguments, long tail, struct buf *query,
                       struct error *error)
{
    uint64_t since_ms = 0;
    wall_ms_t ignored = 0;
    const char *since = cli_value(arguments, "since");
    const char *since_time = cli_value(arguments, "since-time");
    const char *lines = cli_value(arguments, "tail");
    const bool wants_all = lines != NULL && string_equal(lines, "all");
    if (wants_history(arguments) || wants_all)
        tail = -1;
    if (!wants_all && arguments_number(arguments, "tail", 0, LINES_MAX, &tail, error) < 0)
        return -1;
    if (since != NULL && duration_parse(since, &since_ms, error) < 0)
        return error_prefix(error, "--since");
    if (since_time != NULL && !timestamp_parse(since_time, &ignored))
        return error_set(
            error, ERROR_INVALID,
            "--since-time must be a UTC time such as 2026-01-31T12:00:00Z, not '%.60s'",
            since_time);
    if (since != NULL && since_time != NULL)
        return error_set(error, ERROR_INVALID, "--since and --since-time cannot be used together");
    if (tail >= 0)
        buf_printf(query, "tailLines=%ld&", tail);
    if (since_ms > 0) /* Round up to whole seconds. */
        buf_printf(query, "sinceSeconds=%llu&", (unsigned long long)((since_ms + 999) / 1000));
    if (since_time != NULL)
        buf_printf(query, "sinceTime=%s&", since_time);
    if (cli_flag(arguments, "previous", false))
        buf_append_text(query, "previous=true&");
    if (wants_history(arguments))
        buf_append_text(query, "restarts=true&");
    return 0;
}

static void build_path(const struct cli_arguments *arguments, const char *pod,
                       const char *container, const char *query, struct buf *path)
{
    resource_path(model_kind_info(MODEL_KIND_POD), resource_namespace(arguments), pod, path);
    buf_append_text(path, "/log?");
    resource_query(path, "container", container);
    buf_printf(path, "%sfollow=%s&timestamps=%s", query,
               cli_flag(arguments, "follow", false) ? "true" : "false",
               cli_flag(arguments, "timestamps", false) ? "true" : "false");
}

static int stream(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                  const char *path, struct error *error)
{
    const struct client_request request = {
        .method = "GET",
        .path = path,
        .on_body = output_body,
        .context = cli,
        .idle_timeout_ms = cli_flag(arguments, "follow", false) ? CLIENT_IDLE_TIMEOUT_NEVER : 0,
    };
    return client_call(client, &request, NULL, error);
}

static int show_one(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                    const char *pod, const char *container, const char *query, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    build_path(arguments, pod, container, query, &path);
    return stream(cli, client, arguments, buf_text(&path), error);
}

/* ---- Multiple containers */

/* Follows the logs, adding new pods as they appear, until no pod can write any more. */
static int follow(struct log_merge *merge, struct client *client, struct logs_selection *selection,
                  struct error *error)
{
    while (log_merge_is_live(merge) || !selection->is_finished) {
        if (log_merge_is_live(merge))
            log_merge_run(merge, POLL_MS);
        else
            client_sleep(client, POLL_MS);
        /* The workload may have no pods right now, or may have been deleted. */
        if (logs_select(client, selection, error) < 0 && error->code != ERROR_NOT_FOUND)
            return -1;
        for (size_t i = 0; i < selection->count; i++)
            log_merge_add(merge, &selection->items[i]);
    }
    return 0;
}

static bool has_several_containers(const struct logs_selection *selection)
{
    for (size_t i = 1; i < selection->count; i++)
        if (!string_equal(selection->items[i].pod, selection->items[0].pod) ||
            !string_equal(selection->items[i].container, selection->items[0].container))
            return true;
    return false;
}

static int show_many(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                     struct logs_selection *selection, const char *query, struct error *error)
{
    bool follows = cli_flag(arguments, "follow", false);
    const struct log_merge_options wanted = {
        .namespace_name = resource_namespace(arguments),
        .query = query,
        .follow = follows,
        .timestamps = cli_flag(arguments, "timestamps", false),
        .prefix =
            cli_flag(arguments, "prefix",
                     has_several_containers(selection) || (follows && selection->pod == NULL)),
        .archives_max = (size_t)selection->count_max,
    };
    struct log_merge *merge = log_merge_new(cli, client, &wanted);
    int result = 0;
    for (size_t i = 0; i < selection->count; i++)
        log_merge_add(merge, &selection->items[i]);
    while (!follows && log_merge_is_live(merge))
        log_merge_run(merge, POLL_MS);
    if (follows)
        result = follow(merge, client, selection, error);
    if (result == 0 && selection->count > 0 && log_merge_has_failed(merge))
        result =
            error_set(error, ERROR_UNAVAILABLE, "cannot read the logs of any selected container");
    log_merge_free(merge);
    return result;
}

static int show(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                struct logs_selection *selection, const char *query, struct error *error)
{
    /* Only the history knows which pods came from the Jobs of a CronJob. */
    if (wants_history(arguments) || (selection->kind != NULL && selection->kind->has_indirect_pods))
        return logs_select_history(client, selection, query, cli->io.err, error) < 0
                   ? -1
                   : show_many(cli, client, arguments, selection, query, error);
    if (selection->pod != NULL && !selection->all_containers &&
        !cli_flag(arguments, "prefix", false))
        return show_one(cli, client, arguments, selection->pod, selection->container, query, error);
    if (logs_select(client, selection, error) < 0)
        return -1;
    if (selection->count == 1 && !cli_flag(arguments, "follow", false) &&
        !cli_flag(arguments, "prefix", false))
        return show_one(cli, client, arguments, selection->items[0].pod,
                        selection->items[0].container, query, error);
    return show_many(cli, client, arguments, selection, query, error);
}

/* A name without a kind stands for a workload if no pod has it. */
static int show_named(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                      struct logs_selection *selection, const char *query, struct error *error)
{
    if (show(cli, client, arguments, selection, query, error) == 0)
        return 0;
    if (error->code != ERROR_NOT_FOUND || selection->pod == NULL || selection->kind != NULL)
        return -1;
    json_auto_t *workload =
        pod_select_workload(client, selection->namespace_name, selection->pod, &selection->kind);
    if (workload == NULL) {
        context_explain_missing(cli, arguments, selection->pod, error);
        return -1;
    }
    selection->name = selection->pod;
    selection->pod = NULL;
    return show(cli, client, arguments, selection, query, error);
}

/* Prints the logs of `selection`, which has a source and `tail`, and frees it. */
static int logs_run(struct cli *cli, const struct cli_arguments *arguments,
                    struct logs_selection *selection)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    buf_auto_t query = BUF_INIT;
    int code = CLI_OK;
    selection->namespace_name = resource_namespace(arguments);
    selection->container = cli_value(arguments, "container");
    selection->all_containers = cli_flag(arguments, "all-containers", false);
    selection->count_max = REQUESTS_MAX;
    if (build_query(arguments, selection->tail, &query, &error) < 0 ||
        arguments_number(arguments, "max-log-requests", 1, REQUESTS_MAX * 20, &selection->count_max,
                         &error) < 0) /* Validate before sending any request. */
        code = cli_usage_error(cli, arguments, "%s", error.message);
    else if (cli_connect(cli, arguments, &client, &error) < 0 ||
             show_named(cli, client, arguments, selection, buf_text(&query), &error) < 0)
        code = cli_fail(cli, &error);
    logs_selection_fini(selection);
    return code;
}

static int run_logs(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct logs_selection selection = {.selector = cli_value(arguments, "selector")};
    selection.tail = selection.selector != NULL ? TAIL_WITH_SELECTOR : -1;
    size_t wanted = selection.selector != NULL ? 0 : 1;
    if (cli_operands_count(arguments) != wanted ||
        (wanted == 1 && cli_operand(arguments, 0)[0] == '\0'))
        return cli_usage_error(cli, arguments, "specify one pod, KIND/NAME, or -l LABELS");
    if (wanted == 1 && logs_selection_parse(&selection, cli_operand(arguments, 0), &error) < 0)
        return cli_fail(cli, &error);
    buf_auto_t steps = BUF_INIT;
    if (selection.kind == &model_kind_pipelinerun) {
        buf_printf(&steps, MODEL_LABEL_RUN "=%s", selection.name);
        selection = (struct logs_selection){.selector = buf_text(&steps), .tail = -1};
    }
    return logs_run(cli, arguments, &selection);
}

const struct cli_command command_logs = {
    .name = "logs",
    .synopsis = "[SERVICE...] | POD | KIND/NAME | -l LABELS",
    .summary = "Print the logs of a container",
    .description =
        "Any agent can fetch the logs of any pod from the pod's node. Logs of several pods are\n"
        "merged in timestamp order. With --since or --since-time, the output includes deleted\n"
        "pods and earlier restarts, as far as the nodes have retained their logs.",
    .examples =
        "shoal logs -f                           # all services of the directory's project\n"
        "shoal logs web-0\n"
        "shoal logs -f deployment/web            # all its pods, including new ones\n"
        "shoal logs deployment/web --since 24h   # including the pods that were replaced\n"
        "shoal logs -l app=shop --since 5m\n"
        "shoal logs web-0 --previous --tail 20   # output before the last restart",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .resolve = context_resolve_logs,
    .run = run_logs,
};
