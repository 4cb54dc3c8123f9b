/* shoal logs: prints and follows container logs. */
#include <string.h>

#include "client.h"
#include "log_merge.h"
#include "logs_choice.h"
#include "output.h"
#include "resource.h"
#include "spec/when.h"

#define LINES_MAX    1000000000L
#define TAIL_OF_MANY 10 /* kubectl's default with a selector. */
#define REQUESTS_MAX 50
#define LOOK_MS      1000 /* Interval for discovering new pods. */

static const struct cli_option options[] = {
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Print logs of all pods that match this label selector"},
    LOGS_OPTIONS,
    {.name = NULL},
};

/* ---- the request */

/* Builds the query sent for every container, such as "tailLines=5&previous=true&". */
static int make_query(const struct cli_arguments *arguments, long tail, struct buf *query,
                      struct error *error)
{
    uint64_t since_ms = 0;
    wall_ms_t ignored = 0;
    const char *since = cli_value(arguments, "since");
    const char *since_time = cli_value(arguments, "since-time");
    if (arguments_number(arguments, "tail", 0, LINES_MAX, &tail, error) < 0)
        return -1;
    if (since != NULL && when_parse_duration(since, &since_ms, error) < 0)
        return error_prefix(error, "--since");
    if (since_time != NULL && !when_parse(since_time, &ignored))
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
    return 0;
}

static void make_path(const struct cli_arguments *arguments, const char *pod, const char *container,
                      const char *query, struct buf *path)
{
    resource_path(spec_kind_info(SPEC_KIND_POD), resource_namespace(arguments), pod, path);
    buf_append_text(path, "/log?");
    if (container != NULL) {
        buf_append_text(path, "container=");
        resource_escape(path, container);
        buf_append_byte(path, '&');
    }
    buf_printf(path, "%sfollow=%s&timestamps=%s", query,
               cli_flag(arguments, "follow", false) ? "true" : "false",
               cli_flag(arguments, "timestamps", false) ? "true" : "false");
}

/* Prints log data unmodified. */
static bool on_text(void *context, struct bytes data)
{
    struct cli *cli = context;
    return fwrite(data.data, 1, data.size_bytes, cli->io.out) == data.size_bytes &&
           fflush(cli->io.out) == 0;
}

static int stream(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                  const char *path, struct error *error)
{
    struct client_response response;
    const struct client_request request = {
        .method = "GET",
        .path = path,
        .on_body = on_text,
        .context = cli,
        .silence_ms_max = cli_flag(arguments, "follow", false) ? CLIENT_SILENCE_NEVER : 0,
    };
    if (client_request(client, &request, &response, error) < 0)
        return -1;
    int result = client_response_check(&response, error);
    client_response_fini(&response);
    return result;
}

/* A bare name refers to a pod. If a deployment has that name instead, suggests it. */
static void explain_missing(struct client *client, const struct cli_arguments *arguments,
                            struct error *error)
{
    const char *name = cli_operand(arguments, 0);
    struct error ignored = ERROR_INIT;
    json_t *deployment = NULL;
    if (error->code == ERROR_NOT_FOUND && strchr(name, '/') == NULL &&
        resource_get(client, spec_kind_info(SPEC_KIND_DEPLOYMENT), resource_namespace(arguments),
                     name, &deployment, &ignored) == 0)
        (void)error_set(error, ERROR_NOT_FOUND,
                        "pod %.200s not found; did you mean: shoal logs deployment/%.200s", name,
                        name);
    json_decref(deployment);
}

static int show_one(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                    const char *pod, const char *container, const char *query, struct error *error)
{
    struct buf path = BUF_INIT;
    make_path(arguments, pod, container, query, &path);
    int result = stream(cli, client, arguments, buf_text(&path), error);
    buf_fini(&path);
    return result;
}

/* ---- multiple containers */

/* Follows the logs, adding new pods as they appear, until no pod can write any more. */
static int follow(struct log_merge *merge, struct client *client, struct logs_choice *choice,
                  struct error *error)
{
    while (log_merge_is_live(merge) || !choice->is_over) {
        if (log_merge_is_live(merge))
            log_merge_run(merge, LOOK_MS);
        else
            client_sleep(client, LOOK_MS);
        /* The workload may have no pods right now, or may have been deleted. */
        if (logs_choose(client, choice, error) < 0 && error->code != ERROR_NOT_FOUND)
            return -1;
        for (size_t i = 0; i < choice->count; i++)
            log_merge_add(merge, choice->items[i].pod, choice->items[i].container);
    }
    return 0;
}

static int show_many(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                     struct logs_choice *choice, const char *query, struct error *error)
{
    bool follows = cli_flag(arguments, "follow", false);
    const struct log_merge_options wanted = {
        .namespace_name = resource_namespace(arguments),
        .query = query,
        .follow = follows,
        .timestamps = cli_flag(arguments, "timestamps", false),
        .prefix = cli_flag(arguments, "prefix", choice->count > 1 || follows),
    };
    struct log_merge *merge = log_merge_new(cli, client, &wanted);
    int result = 0;
    for (size_t i = 0; i < choice->count; i++)
        log_merge_add(merge, choice->items[i].pod, choice->items[i].container);
    while (!follows && log_merge_is_live(merge))
        log_merge_run(merge, LOOK_MS);
    if (follows)
        result = follow(merge, client, choice, error);
    if (result == 0 && choice->count > 0 && log_merge_has_failed(merge))
        result = error_set(error, ERROR_UNAVAILABLE, "none of the logs can be read");
    log_merge_free(merge);
    return result;
}

static int show(struct cli *cli, struct client *client, const struct cli_arguments *arguments,
                struct logs_choice *choice, const char *query, struct error *error)
{
    if (choice->pod != NULL && !choice->all_containers && !cli_flag(arguments, "prefix", false))
        return show_one(cli, client, arguments, choice->pod, choice->container, query, error);
    if (logs_choose(client, choice, error) < 0)
        return -1;
    if (choice->count == 1 && !cli_flag(arguments, "follow", false) &&
        !cli_flag(arguments, "prefix", false))
        return show_one(cli, client, arguments, choice->items[0].pod, choice->items[0].container,
                        query, error);
    return show_many(cli, client, arguments, choice, query, error);
}

int logs_run(struct cli *cli, const struct cli_arguments *arguments, struct logs_choice *choice)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    struct buf query = BUF_INIT;
    int code = CLI_OK;
    choice->namespace_name = resource_namespace(arguments);
    choice->container = cli_value(arguments, "container");
    choice->all_containers = cli_flag(arguments, "all-containers", false);
    choice->count_max = REQUESTS_MAX;
    if (make_query(arguments, choice->tail, &query, &error) < 0 ||
        arguments_number(arguments, "max-log-requests", 1, REQUESTS_MAX * 20, &choice->count_max,
                         &error) < 0) /* Validate before sending any request. */
        code = cli_misused(cli, arguments, "%s", error.message);
    else if (cli_connect(cli, arguments, &client, &error) < 0 ||
             show(cli, client, arguments, choice, buf_text(&query), &error) < 0) {
        if (client != NULL && choice->pod != NULL)
            explain_missing(client, arguments, &error);
        code = cli_fail(cli, &error);
    }
    logs_choice_fini(choice);
    buf_fini(&query);
    return code;
}

static int run_logs(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct logs_choice choice = {.selector = cli_value(arguments, "selector")};
    choice.tail = choice.selector != NULL ? TAIL_OF_MANY : -1;
    size_t wanted = choice.selector != NULL ? 0 : 1;
    if (cli_operands_count(arguments) != wanted ||
        (wanted == 1 && cli_operand(arguments, 0)[0] == '\0'))
        return cli_misused(cli, arguments, "specify one pod, KIND/NAME, or -l LABELS");
    if (wanted == 1 && logs_choice_parse(&choice, cli_operand(arguments, 0), &error) < 0)
        return cli_fail(cli, &error);
    return logs_run(cli, arguments, &choice);
}

const struct cli_command command_logs = {
    .name = "logs",
    .synopsis = "POD | KIND/NAME | -l LABELS",
    .summary = "Print the logs of a container",
    .description =
        "Any agent can fetch the logs of any pod from the pod's node. Logs of several pods are\n"
        "merged in timestamp order. Nodes keep the most recent logs of deleted pods.",
    .examples = "shoal logs web-0\n"
                "shoal logs -f deployment/web            # all its pods, including new ones\n"
                "shoal logs -l app=shop --since 5m\n"
                "shoal logs web-0 --previous --tail 20   # output before the last restart",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .run = run_logs,
};
