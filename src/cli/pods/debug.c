/* shoal debug: adds an ephemeral debugging container to a running pod. */
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/pods/session.h"

#define POLL_MS 100

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "image", .value = "IMAGE", .help = "Image for the debug container"},
    {.name = "target",
     .value = "CONTAINER",
     .help = "Share the process namespace of this container"},
    {.name = "container",
     .letter = 'c',
     .value = "NAME",
     .help = "Name of the debug container (default: debugger-N)"},
    {.name = "stdin", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Allocate a TTY for the debug container"},
    {.name = NULL},
};

struct debugging {
    struct cli *cli;
    struct client *client;
    const struct cli_arguments *arguments;
    struct buf pod, name;
    bool input, terminal;
};

static int get_pod(const struct debugging *debugging, json_t **ret_pod, struct error *error)
{
    return resource_get(debugging->client, model_kind_info(MODEL_KIND_POD),
                        resource_namespace(debugging->arguments), buf_text(&debugging->pod),
                        ret_pod, error);
}

/* Uses --container, or else "debugger-N" with the next unused number. */
static int choose_name(struct debugging *debugging, struct error *error)
{
    const char *given = cli_value(debugging->arguments, "container");
    json_t *pod = NULL;
    if (given != NULL) {
        buf_append_text(&debugging->name, given);
        return 0;
    }
    if (get_pod(debugging, &pod, error) < 0)
        return -1;
    size_t number = json_array_size(field_at(pod, "spec.ephemeralContainers")) + 1;
    buf_printf(&debugging->name, "debugger-%zu", number);
    json_decref(pod);
    return 0;
}

static json_t *create_patch(const struct debugging *debugging)
{
    const struct cli_arguments *arguments = debugging->arguments;
    const char *target = cli_value(arguments, "target");
    /* stdinOnce lets the program see EOF when piped input ends. */
    json_t *container =
        json_pack("{s:s, s:s, s:b, s:b, s:b}", "name", buf_text(&debugging->name), "image",
                  cli_value(arguments, "image"), "stdin", (int)debugging->input, "stdinOnce",
                  (int)debugging->input, "tty", (int)debugging->terminal);
    json_auto_t *command = json_array();
    for (size_t i = 1; i < cli_operands_count(arguments); i++)
        json_array_append_new(command, json_string(cli_operand(arguments, i)));
    if (json_array_size(command) > 0)
        json_object_set(container, "command", command);
    if (target != NULL)
        json_object_set_new(container, "targetContainerName", json_string(target));
    return json_pack("{s:{s:[o]}}", "spec", "ephemeralContainers", container);
}

static int add(const struct debugging *debugging, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *patch = create_patch(debugging);
    if (patch == NULL)
        return error_set(error, ERROR_INVALID, "the command line is not valid UTF-8");
    resource_path(model_kind_info(MODEL_KIND_POD), resource_namespace(debugging->arguments),
                  buf_text(&debugging->pod), &path);
    buf_append_text(&path, "/ephemeralcontainers");
    const struct client_request request = {
        .method = "PATCH",
        .path = buf_text(&path),
        .content_type = "application/strategic-merge-patch+json",
        .json = patch,
        /* No timeout, because the image pull may be slow. */
        .idle_timeout_ms = CLIENT_IDLE_TIMEOUT_NEVER,
    };
    return client_call(debugging->client, &request, NULL, error);
}

/* Waits for the container to start. Returns 1 if it is running, or 0 if it has exited with
 * `*ret_code`. */
static int await_start(const struct debugging *debugging, int *ret_code, struct error *error)
{
    for (;;) {
        json_t *pod = NULL;
        if (get_pod(debugging, &pod, error) < 0)
            return -1;
        const json_t *status = field_find(field_at(pod, "status.ephemeralContainerStatuses"),
                                          "name", buf_text(&debugging->name));
        const json_t *ended = field_at(status, "state.terminated");
        bool runs = field_at(status, "state.running") != NULL;
        int result = ended == NULL ? 1 : 0;
        *ret_code = (int)field_number(ended, "exitCode", 0);
        if (ended != NULL && string_equal(field_text(ended, "reason"), "StartError"))
            result = error_set(error, ERROR_INVALID, "%s", field_text(ended, "message"));
        json_decref(pod);
        if (runs || ended != NULL)
            return result;
        client_sleep(debugging->client, POLL_MS);
    }
}

/* Prints the container's output from the beginning until it exits. */
static int follow_log(const struct debugging *debugging, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(model_kind_info(MODEL_KIND_POD), resource_namespace(debugging->arguments),
                  buf_text(&debugging->pod), &path);
    percent_append(&path, "/log?follow=true&container=", buf_text(&debugging->name));
    return client_follow(debugging->client, buf_text(&path), output_body, debugging->cli, error);
}

static int attach(const struct debugging *debugging, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    int ignored = 0;
    session_path(resource_namespace(debugging->arguments), buf_text(&debugging->pod), "attach",
                 debugging->input, debugging->terminal, buf_text(&debugging->name), &path);
    int result = session_run(debugging->cli, debugging->client, buf_text(&path), debugging->input,
                             debugging->terminal, &ignored, error);
    /* The container may have exited since the last check. */
    return result < 0 && error->code == ERROR_CONFLICT ? follow_log(debugging, error) : result;
}

static int interact(const struct debugging *debugging, int *ret_code, struct error *error)
{
    int state = await_start(debugging, ret_code, error);
    if (state < 0)
        return -1;
    bool interactive = state > 0 && (debugging->input || debugging->terminal);
    int result = interactive ? attach(debugging, error) : follow_log(debugging, error);
    while (result == 0 && state > 0) { /* Wait for the exit status, which may lag the output. */
        state = await_start(debugging, ret_code, error);
        if (state > 0)
            client_sleep(debugging->client, POLL_MS);
        result = state < 0 ? -1 : 0;
    }
    return result;
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct debugging debugging = {.cli = cli,
                                  .arguments = arguments,
                                  .input = cli_flag(arguments, "stdin", false),
                                  .terminal = cli_flag(arguments, "tty", false)};
    int code = CLI_OK;
    if (cli_operands_count(arguments) == 0 || cli_value(arguments, "image") == NULL)
        return cli_usage_error(cli, arguments,
                               "specify a pod and an image: shoal debug -it POD --image busybox");
    if (cli_connect(cli, arguments, &debugging.client, &error) < 0 ||
        pod_select(cli, debugging.client, resource_namespace(arguments), cli_operand(arguments, 0),
                   &debugging.pod, &error) < 0 ||
        choose_name(&debugging, &error) < 0 || add(&debugging, &error) < 0 ||
        interact(&debugging, &code, &error) < 0)
        code = cli_fail(cli, &error);
    buf_fini(&debugging.pod);
    buf_fini(&debugging.name);
    return code;
}

const struct cli_command command_debug = {
    .name = "debug",
    .synopsis = "POD | KIND/NAME [--] [COMMAND [ARGUMENT...]]",
    .summary = "Run a debugging container in a running pod",
    .description =
        "The container shares the pod's network. With --target it also sees that container's "
        "processes,\n"
        "and its files under /proc/1/root. The pod is not restarted. The limit is 8 per pod.",
    .examples = "shoal debug -it web-0 --image busybox --target main\n"
                "shoal debug web-0 --image busybox -- wget -qO- localhost:8080/health",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .own_operands = 2,
    .remote = true,
    .run = run,
};
