/* shoal run: runs one pod, prints its output and returns its exit code. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "cli/run.h"
#include "client/client.h"
#include "client/resource.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "output/output.h"
#include "pods/own_pod.h"
#include "pods/session.h"

#define POLL_MS 100
/* Exit code for a container that could not be run, as in `docker run`. */
#define CODE_NOT_RUN     125
#define CODE_INTERRUPTED 130 /* 128 + SIGINT */
#define GRACE_S          10  /* Time from SIGTERM to SIGKILL, as in `docker stop`. */
#define NAME_CHARS_MAX                                                                             \
    50 /* Limit for the name derived from the image, before its random suffix.                     \
        */

static const struct cli_option options[] = {
    {.name = "namespace",
     .letter = 'n',
     .value = "NAME",
     .help = "Namespace to run the pod in (default: default)"},
    {.name = "name", .value = "NAME", .help = "Name of the pod (default: derived from the image)"},
    {.name = "env",
     .letter = 'e',
     .value = "NAME=VALUE",
     .help = "Set a variable; without =VALUE, taken from the environment",
     .repeatable = true},
    {.name = "publish",
     .letter = 'p',
     .value = "HOST:PORT",
     .help = "Publish a container port on the node that runs the pod",
     .repeatable = true},
    {.name = "detach", .letter = 'd', .help = "Print the pod's name and leave it running"},
    {.name = "rm", .help = "Delete the pod after it exits (default: true)"},
    {.name = "interactive", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Allocate a TTY for the container"},
    {.name = NULL},
};

struct running {
    struct own_pod pod;
    const struct cli_arguments *arguments;
    bool input, terminal; /* Whether to attach stdin and a TTY. */
};

/* ---- Creating the pod */

static int add_env(json_t *env, struct cli *cli, const char *text, struct error *error)
{
    size_t length = strcspn(text, "=");
    char name[256];
    if (length == 0 || length >= sizeof(name))
        return error_set(error, ERROR_INVALID, "--env must be NAME=VALUE, not '%.100s'", text);
    (void)snprintf(name, sizeof(name), "%.*s", (int)length, text);
    const char *value = text[length] == '=' ? text + length + 1 : cli->io.environment(name);
    json_t *item = value != NULL ? json_pack("{s:s, s:s}", "name", name, "value", value) : NULL;
    if (value != NULL && item == NULL)
        return error_set(error, ERROR_INVALID, "--env %s: the value is not valid UTF-8", name);
    return item != NULL ? json_array_append_new(env, item) : 0;
}

static int add_port(json_t *ports, const char *text, struct error *error)
{
    char *end = NULL;
    long host = strtol(text, &end, 10);
    long port = *end == ':' ? strtol(end + 1, &end, 10) : 0;
    const char *protocol = strcmp(end, "/udp") == 0 ? "UDP" : "TCP";
    if (host < 1 || host > 65535 || port < 1 || port > 65535 ||
        (*end != '\0' && strcmp(end, "/tcp") != 0 && strcmp(end, "/udp") != 0))
        return error_set(error, ERROR_INVALID,
                         "--publish must be HOST:PORT, such as 8080:80, not '%.60s'", text);
    return json_array_append_new(ports, json_pack("{s:I, s:I, s:s}", "hostPort", (json_int_t)host,
                                                  "containerPort", (json_int_t)port, "protocol",
                                                  protocol));
}

/* Uses --name, or derives a generateName from the image: "shoal.example/Web_1:2" gives "web-1-". */
static json_t *metadata_of(const struct cli_arguments *arguments)
{
    char prefix[NAME_CHARS_MAX + 2];
    size_t length = 0;
    const char *name = cli_value(arguments, "name");
    const char *image = cli_operand(arguments, 0);
    const char *slash = strrchr(image, '/');
    if (name != NULL)
        return json_pack("{s:s}", "name", name);
    for (image = slash != NULL ? slash + 1 : image;
         *image != '\0' && *image != ':' && *image != '@' && length < NAME_CHARS_MAX; image++) {
        char c = (char)(*image >= 'A' && *image <= 'Z' ? *image + 'a' - 'A' : *image);
        bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
        if (plain || length > 0)
            prefix[length++] = (char)(plain ? c : '-');
    }
    (void)snprintf(prefix + length, sizeof(prefix) - length, "-");
    return json_pack("{s:s}", "generateName", length > 0 ? prefix : "run-");
}

static int build_pod(const struct running *running, json_t **ret_pod, struct error *error)
{
    const struct cli_arguments *arguments = running->arguments;
    json_t *env = json_array();
    json_t *ports = json_array();
    json_t *words = json_array();
    int result = 0;
    for (size_t i = 0; result == 0 && i < cli_values_count(arguments, "env"); i++)
        result = add_env(env, running->pod.cli, cli_value_at(arguments, "env", i), error);
    for (size_t i = 0; result == 0 && i < cli_values_count(arguments, "publish"); i++)
        result = add_port(ports, cli_value_at(arguments, "publish", i), error);
    for (size_t i = 1; result == 0 && i < cli_operands_count(arguments); i++)
        if (json_array_append_new(words, json_string(cli_operand(arguments, i))) < 0)
            result = error_set(error, ERROR_INVALID, "argument %zu is not valid UTF-8", i);
    json_t *pod = json_pack(
        "{s:s, s:s, s:o, s:{s:s, s:i, s:[{s:s, s:s, s:o, s:o, s:o, s:b, s:b, s:b}]}}", "apiVersion",
        "v1", "kind", "Pod", "metadata", metadata_of(arguments), "spec", "restartPolicy", "Never",
        "terminationGracePeriodSeconds", GRACE_S, "containers", "name", "main", "image",
        cli_operand(arguments, 0), "args", words, "env", env, "ports", ports, "stdin",
        running->input, "stdinOnce", running->input, "tty", running->terminal);
    if (result == 0 && pod == NULL)
        result = error_set(error, ERROR_INVALID, "the command line is not valid UTF-8");
    if (result == 0)
        *ret_pod = pod;
    else
        json_decref(pod);
    return result;
}

/* ---- Following the pod */

static int show_output(struct running *running, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(model_kind_info(MODEL_KIND_POD), running->pod.namespace_name,
                  buf_text(&running->pod.name), &path);
    buf_append_text(&path, "/log?follow=true");
    return client_follow(running->pod.client, buf_text(&path), output_body, running->pod.cli,
                         error);
}

/* Attaches to the running container. */
static int interact(struct running *running, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    int ignored = 0; /* Unused: the exit code comes from the pod's status. */
    session_path(running->pod.namespace_name, buf_text(&running->pod.name), "attach",
                 running->input, running->terminal, NULL, &path);
    return session_run(running->pod.cli, running->pod.client, buf_text(&path), running->input,
                       running->terminal, &ignored, error);
}

static bool has_ended(const struct running *running)
{
    json_auto_t *pod = NULL;
    struct pod_state state = {.done = true};
    struct error ignored = ERROR_INIT;
    if (own_pod_get(&running->pod, &pod, &ignored) == 0)
        pod_state_of(pod, running->pod.cli->io.now_wall_ms(), &state);
    return state.done;
}

static int follow(struct running *running, struct error *error)
{
    if ((running->input || running->terminal) && !has_ended(running))
        return interact(running, error);
    return show_output(running, error);
}

/* Waits for the exit code, which may arrive slightly after the last output. */
static int await_exit(struct running *running, int *ret_code, struct error *error)
{
    for (;;) {
        json_t *pod = NULL;
        if (own_pod_get(&running->pod, &pod, error) < 0)
            return -1;
        const json_t *status = json_array_get(field_at(pod, "status.containerStatuses"), 0);
        const json_t *ended = field_at(status, "state.terminated");
        const char *reason = field_text(ended, "reason");
        const char *message = field_text(ended, "message");
        bool failed = strcmp(field_text(pod, "status.phase"), "Failed") == 0;
        const int code = (int)field_number(ended, "exitCode", CODE_NOT_RUN);
        /* The pod was evicted, or its node failed, so the code is not the command's result. */
        const bool is_interrupted = failed && (code == 0 || strcmp(reason, "NodeLost") == 0 ||
                                               strcmp(reason, "ContainerStatusUnknown") == 0);
        if (is_interrupted)
            message = field_text(pod, "status.message");
        if (ended != NULL || failed)
            *ret_code = is_interrupted ? CODE_NOT_RUN : code;
        if (failed && (ended == NULL || strcmp(reason, "Error") != 0))
            (void)fprintf(running->pod.cli->io.err, "shoal: %s\n",
                          message[0] != '\0'  ? message
                          : reason[0] != '\0' ? reason
                                              : pod_state_message(pod));
        json_decref(pod);
        if (ended != NULL || failed)
            return 0;
        client_sleep(running->pod.client, POLL_MS);
        if (client_is_interrupted(running->pod.client))
            return error_set(error, ERROR_DENIED, "interrupted");
    }
}

/* Follows the created pod to its end, and returns its exit code. */
static int finish_pod(struct running *running, bool deletes)
{
    struct error error = ERROR_INIT;
    int code = CODE_NOT_RUN;
    client_catch_signals(running->pod.client);
    if (own_pod_await_start(&running->pod, 0, &error) < 0 || follow(running, &error) < 0 ||
        await_exit(running, &code, &error) < 0) {
        if (client_is_interrupted(running->pod.client))
            code = CODE_INTERRUPTED;
        else
            (void)cli_fail(running->pod.cli, &error);
    }
    if (deletes && own_pod_delete(&running->pod, &error) < 0)
        (void)cli_fail(running->pod.cli, &error);
    return code;
}

static int run_pod(struct running *running)
{
    struct error error = ERROR_INIT;
    json_t *manifest = NULL;
    if (build_pod(running, &manifest, &error) < 0 ||
        own_pod_create(&running->pod, manifest, &error) < 0) {
        (void)cli_fail(running->pod.cli, &error);
        return CODE_NOT_RUN;
    }
    if (cli_flag(running->arguments, "detach", false)) {
        (void)fprintf(running->pod.cli->io.out, "%s\n", buf_text(&running->pod.name));
        return CLI_OK;
    }
    return finish_pod(running, cli_flag(running->arguments, "rm", true));
}

static long long count_of(const json_t *quantity)
{
    return strtoll(json_text(quantity), NULL, 10);
}

/* Fails if the pod would wait for the node's other pods, or forever. */
static int check_node_has(const json_t *node, json_t *limits, struct error *error)
{
    JSON_OBJECT_FOREACH (name, limit, limits) {
        const long long total =
            count_of(json_object_get(field_at(node, "status.allocatable"), name));
        const long long used =
            count_of(json_object_get(field_at(node, "status.shoal.allocated"), name));
        if (total - used < count_of(limit))
            return error_set(error, ERROR_UNAVAILABLE,
                             "this node offers %lld %s, and pods have requested %lld", total, name,
                             used);
    }
    return 0;
}

static int create_on_own_node(struct own_pod *pod, json_t *container, struct error *error)
{
    json_auto_t *nodes = NULL;
    if (resource_select(pod->client, &model_kind_node, NULL, "", &nodes, error) < 0)
        return -1;
    JSON_ARRAY_FOREACH (node, nodes) {
        if (!field_true(node, "status.shoal.self"))
            continue;
        if (check_node_has(node, field_at(container, "resources.limits"), error) < 0)
            return -1;
        return own_pod_create(
            pod,
            json_pack("{s:s, s:s, s:{s:s+}, s:{s:s, s:s, s:i, s:b, s:[{s:s}], s:[O]}}",
                      "apiVersion", "v1", "kind", "Pod", "metadata", "generateName",
                      field_text(container, "name"), "-", "spec", "nodeName",
                      field_text(node, "metadata.name"), "restartPolicy", "Never",
                      "terminationGracePeriodSeconds", 0, "automountServiceAccountToken", false,
                      "tolerations", "operator", "Exists", "containers", container),
            error);
    }
    return error_set(error, ERROR_NOT_FOUND, "the agent does not list its own node");
}

int cli_run_on_node(struct cli *cli, const struct cli_arguments *arguments, json_t *container)
{
    json_auto_t *owned = container;
    struct error error = ERROR_INIT;
    struct running running = {.pod = {.cli = cli, .namespace_name = "default"}};
    if (owned == NULL)
        return cli_usage_error(cli, arguments, "the command line is not valid UTF-8");
    if (!cli_target_is_local(cli))
        return cli_usage_error(cli, arguments, "this check needs the agent of this host");
    const int code = cli_connect(cli, arguments, &running.pod.client, &error) < 0 ||
                             create_on_own_node(&running.pod, owned, &error) < 0
                         ? cli_fail(cli, &error)
                         : finish_pod(&running, true);
    buf_fini(&running.pod.name);
    return code;
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct running running = {.pod = {.cli = cli, .namespace_name = resource_namespace(arguments)},
                              .arguments = arguments,
                              .input = cli_flag(arguments, "interactive", false),
                              .terminal = cli_flag(arguments, "tty", false)};
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify an image");
    if (cli_operands_count(arguments) > 1 && strncmp(cli_operand(arguments, 1), "--image", 7) == 0)
        return cli_usage_error(cli, arguments,
                               "the image is the first argument, not an option: shoal run --name "
                               "%.100s IMAGE [ARGUMENT...]",
                               cli_operand(arguments, 0));
    if (running.terminal && !cli_flag(arguments, "detach", false) && !isatty(fileno(cli->io.in)))
        return cli_usage_error(cli, arguments,
                               "-t requires stdin to be a terminal; use -i instead");
    if (cli_connect(cli, arguments, &running.pod.client, &error) < 0) {
        (void)cli_fail(cli, &error);
        return CODE_NOT_RUN;
    }
    int code = run_pod(&running);
    buf_fini(&running.pod.name);
    return code;
}

const struct cli_command command_run = {
    .name = "run",
    .synopsis = "IMAGE [ARGUMENT...]",
    .summary = "Run a container and print its output",
    .description =
        "Starts a pod on any node, prints its output, deletes it and exits with its exit code.\n"
        "Ctrl-C terminates the pod. Arguments replace the image's CMD. The exit code is 125 if\n"
        "the container could not be run.",
    .examples = "shoal run busybox echo hello\n"
                "shoal run -it busybox sh   # an interactive shell\n"
                "shoal run -e LEVEL=3 shop:1 python3 check.py\n"
                "shoal run -d --name web -p 8080:80 nginx:1.27",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .own_operands = 1,
    .remote = true,
    .run = run,
};
