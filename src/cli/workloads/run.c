/* shoal run: runs one pod, prints its output and returns its exit code. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "cli/run.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/objects/convert.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/own_pod.h"
#include "src/cli/pods/session.h"
#include "src/cli/project/context.h"
#include "src/cli/project/one_off.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/run_job.h"

#define POLL_MS 100
#define GRACE_S 10 /* Time from SIGTERM to SIGKILL, as in `docker stop`. */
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
    {.name = "rm",
     .help = "Delete the pod after it exits (default: true, but a finished Job stays)"},
    {.name = "interactive", .letter = 'i', .help = "Pass stdin to the container"},
    {.name = "tty", .letter = 't', .help = "Allocate a TTY for the container"},
    {.name = "gpus", .value = "COUNT", .help = "GPUs for each pod"},
    {.name = "cpus", .value = "COUNT", .help = "CPUs for each pod"},
    {.name = "memory", .value = "SIZE", .help = "Memory for each pod, such as 16Gi"},
    {.name = "volume", .value = "PVC:PATH", .help = "Mount an existing PVC", .repeatable = true},
    {.name = "priority-class", .value = "NAME", .help = "PriorityClass of the pods"},
    {.name = "toleration-seconds",
     .value = "SECONDS",
     .help = "How long the pods wait for an unreachable node"},
    /* The options between this one and --service require it. */
    {.name = "image", .value = "IMAGE", .help = "Run a Job on a copy of the current directory"},
    {.name = "nodes", .value = "COUNT", .help = "Start one pod on each of this many nodes"},
    {.name = "no-upload", .help = "Do not send the current directory"},
    {.name = "dry-run", .help = "Print the Job and its PVCs instead of creating them"},
    /* The options after this one require it. */
    {.name = "service", .help = "Run a service of the Compose project instead of an image"},
    {.name = "entrypoint", .value = "COMMAND", .help = "Replace the service's entrypoint"},
    {.name = "user", .letter = 'u', .value = "USER", .help = "Replace the service's user"},
    {.name = "workdir", .letter = 'w', .value = "DIR", .help = "Replace the service's working_dir"},
    {.name = "no-tty",
     .letter = 'T',
     .help = "Allocate no TTY for the service, even on a terminal"},
    {.name = "no-deps", .help = "Do not start the service's dependencies"},
    UP_IMAGE_OPTIONS,
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time to wait for dependencies (default: 10m)"},
    CONVERT_PROJECT_OPTIONS_WITH(0),
    CLI_OPTION_YES,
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
    TEXT_FORMAT(name, "%.*s", (int)length, text);
    const char *value = text[length] == '=' ? text + length + 1 : cli->io.environment(name);
    json_t *item = value != NULL ? json_pack("{s:s, s:s}", "name", name, "value", value) : NULL;
    if (value != NULL && item == NULL)
        return error_set(error, ERROR_INVALID, "--env %s: the value is not valid UTF-8", name);
    json_t *old = field_find(env, "name", name);
    if (item == NULL || old == NULL)
        return item != NULL ? json_array_append_new(env, item) : 0;
    json_object_clear(old);
    return json_object_update_new(old, item);
}

static int add_port(json_t *ports, const char *text, struct error *error)
{
    char *end = NULL;
    long host = strtol(text, &end, 10);
    long port = *end == ':' ? strtol(end + 1, &end, 10) : 0;
    const char *protocol = string_equal(end, "/udp") ? "UDP" : "TCP";
    if (host < 1 || host > 65535 || port < 1 || port > 65535 ||
        (*end != '\0' && !string_equal(end, "/tcp") && !string_equal(end, "/udp")))
        return error_set(error, ERROR_INVALID,
                         "--publish must be HOST:PORT, such as 8080:80, not '%.60s'", text);
    return json_array_append_new(ports, json_pack("{s:I, s:I, s:s}", "hostPort", (json_int_t)host,
                                                  "containerPort", (json_int_t)port, "protocol",
                                                  protocol));
}

/* Derives a generateName from the image: "shoal.example/Web_1:2" gives "web-1-". */
static json_t *metadata_of(const char *image)
{
    char prefix[NAME_CHARS_MAX + 2];
    size_t length = 0;
    const char *slash = strrchr(image, '/');
    for (image = slash != NULL ? slash + 1 : image;
         *image != '\0' && *image != ':' && *image != '@' && length < NAME_CHARS_MAX; image++) {
        char c = (char)(*image >= 'A' && *image <= 'Z' ? *image + 'a' - 'A' : *image);
        bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
        if (plain || length > 0)
            prefix[length++] = (char)(plain ? c : '-');
    }
    snprintf(prefix + length, sizeof(prefix) - length, "-");
    return json_pack("{s:s}", "generateName", length > 0 ? prefix : "run-");
}

/* Returns a new manifest, or NULL if the command line is not valid UTF-8. */
static json_t *pod_of_image(const struct cli_arguments *arguments)
{
    json_auto_t *words = json_array();
    const char *option = cli_value(arguments, "image");
    const char *image = option != NULL ? option : cli_operand(arguments, 0);
    for (size_t i = option != NULL ? 0 : 1; i < cli_operands_count(arguments); i++)
        if (json_array_append_new(words, json_string(cli_operand(arguments, i))) < 0)
            return NULL;
    return json_pack("{s:s, s:s, s:o, s:{s:s, s:i, s:[{s:s, s:s, s:O}]}}", "apiVersion", "v1",
                     "kind", "Pod", "metadata", metadata_of(image), "spec", "restartPolicy",
                     "Never", "terminationGracePeriodSeconds", GRACE_S, "containers", "name",
                     "main", "image", image, "args", words);
}

static int add_resources(const struct cli_arguments *arguments, json_t *pod, struct error *error)
{
    json_auto_t *limits =
        json_pack("{s:{s:{s:s*, s:s*, s:s*}}}", "resources", "limits", "nvidia.com/gpu",
                  cli_value(arguments, "gpus"), "cpu", cli_value(arguments, "cpus"), "memory",
                  cli_value(arguments, "memory"));
    if (json_object_size(field_at(limits, "resources.limits")) > 0)
        json_object_update_recursive(json_array_get(field_at(pod, "spec.containers"), 0), limits);
    json_object_update_new(
        field_at(pod, "spec"),
        json_pack("{s:s*}", "priorityClassName", cli_value(arguments, "priority-class")));
    for (size_t i = 0; i < cli_values_count(arguments, "volume"); i++) {
        json_auto_t *value = json_string(cli_value_at(arguments, "volume", i));
        json_auto_t *name = json_sprintf("run-volume-%zu", i);
        const char *text = json_text(value);
        const size_t length = strcspn(text, ":/");
        if (!string_has_prefix(text + length, ":/") || strchr(text + length + 1, ':') != NULL)
            return error_set(error, ERROR_INVALID,
                             "--volume must be PVC:PATH, such as data:/data, not '%.100s'", text);
        run_mount(pod, json_text(name), text + length + 1, "persistentVolumeClaim",
                  json_pack("{s:s%}", "claimName", text, length));
    }
    return 0;
}

static int add_toleration(const char *text, json_t *pod, struct error *error)
{
    char *end = NULL;
    if (text == NULL)
        return 0;
    const json_int_t seconds = strtoll(text, &end, 10);
    if (end == text || *end != '\0' || seconds < 0)
        return error_set(error, ERROR_INVALID,
                         "--toleration-seconds must be a number of seconds, not '%.60s'", text);
    return json_object_set_new(field_at(pod, "spec"), "tolerations",
                               json_pack("[{s:s, s:s, s:s, s:I}]", "key",
                                         "node.kubernetes.io/unreachable", "operator", "Exists",
                                         "effect", "NoExecute", "tolerationSeconds", seconds));
}

/* Applies the options that images and services have in common. */
static int complete_pod(const struct running *running, json_t *pod, struct error *error)
{
    const struct cli_arguments *arguments = running->arguments;
    const char *name = cli_value(arguments, "name");
    json_t *container = json_array_get(field_at(pod, "spec.containers"), 0);
    json_auto_t *env = json_array(), *ports = json_array();
    json_array_extend(env, json_object_get(container, "env"));
    for (size_t i = 0; i < cli_values_count(arguments, "env"); i++)
        if (add_env(env, running->pod.cli, cli_value_at(arguments, "env", i), error) < 0)
            return -1;
    for (size_t i = 0; i < cli_values_count(arguments, "publish"); i++)
        if (add_port(ports, cli_value_at(arguments, "publish", i), error) < 0)
            return -1;
    if (pod == NULL || (name != NULL && json_object_set_new(field_at(pod, "metadata"), "name",
                                                            json_string(name)) < 0))
        return error_set(error, ERROR_INVALID, "the command line is not valid UTF-8");
    if (name != NULL)
        json_object_del(field_at(pod, "metadata"), "generateName");
    if (add_resources(arguments, pod, error) < 0 ||
        add_toleration(cli_value(arguments, "toleration-seconds"), pod, error) < 0)
        return -1;
    return json_object_update_new(container,
                                  json_pack("{s:O, s:O, s:b, s:b, s:b}", "env", env, "ports", ports,
                                            "stdin", running->input, "stdinOnce", running->input,
                                            "tty", running->terminal));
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
    session_path(running->pod.namespace_name, buf_text(&running->pod.name), "attach",
                 running->input, running->terminal, NULL, &path);
    return session_attach(running->pod.cli, running->pod.client, buf_text(&path), running->input,
                          running->terminal, error);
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

/* A short command may exit before it is attached to, and leaves its output in the log. */
static int follow(struct running *running, struct error *error)
{
    if ((running->input || running->terminal) && !has_ended(running)) {
        if (interact(running, error) == 0)
            return 0;
        if (strstr(error->message, "is not running") == NULL)
            return -1;
        *error = ERROR_INIT;
    }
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
        bool failed = string_equal(field_text(pod, "status.phase"), "Failed");
        const int code = (int)field_number(ended, "exitCode", RUN_CODE_NOT_RUN);
        /* The pod was evicted, or its node failed, so the code is not the command's result. */
        const bool is_interrupted = failed && (code == 0 || string_equal(reason, "NodeLost") ||
                                               string_equal(reason, "ContainerStatusUnknown"));
        if (is_interrupted)
            message = field_text(pod, "status.message");
        if (ended != NULL || failed)
            *ret_code = is_interrupted ? RUN_CODE_NOT_RUN : code;
        if (failed && (ended == NULL || !string_equal(reason, "Error")))
            fprintf(running->pod.cli->io.err, "shoal: %s\n",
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

/* Follows the created pod to its end, and returns its exit code. A pod outlives the connection to
 * it, which the restart of an agent or a network outage can end. */
static int finish_pod(struct running *running, bool deletes)
{
    struct error error = ERROR_INIT;
    int code = RUN_CODE_NOT_RUN;
    client_catch_signals(running->pod.client);
    const bool has_started = own_pod_await_start(&running->pod, 0, &error) == 0;
    if (!has_started || follow(running, &error) < 0 || await_exit(running, &code, &error) < 0) {
        if (client_is_interrupted(running->pod.client))
            code = RUN_CODE_INTERRUPTED;
        else
            cli_fail(running->pod.cli, &error);
        if (has_started && (error.code == ERROR_UNAVAILABLE || error.code == ERROR_TIMEOUT ||
                            error.code == ERROR_IO)) {
            fprintf(running->pod.cli->io.err,
                    "The pod was not deleted, and may still run. To follow it, run: shoal logs -f "
                    "%s -n %s\n",
                    buf_text(&running->pod.name), running->pod.namespace_name);
            return code;
        }
    }
    if (deletes && own_pod_delete(&running->pod, &error) < 0)
        cli_fail(running->pod.cli, &error);
    return code;
}

static int run_pod(struct running *running)
{
    struct error error = ERROR_INIT;
    const struct cli_arguments *arguments = running->arguments;
    const bool is_service = cli_flag(arguments, "service", false);
    json_auto_t *manifest =
        is_service ? one_off_prepare(running->pod.cli, arguments) : pod_of_image(arguments);
    if (is_service && manifest == NULL)
        return RUN_CODE_NOT_RUN;
    if (cli_connect(running->pod.cli, arguments, &running->pod.client, &error) < 0 ||
        complete_pod(running, manifest, &error) < 0 ||
        own_pod_create(&running->pod, json_incref(manifest), &error) < 0) {
        cli_fail(running->pod.cli, &error);
        return RUN_CODE_NOT_RUN;
    }
    if (cli_flag(running->arguments, "detach", false)) {
        fprintf(running->pod.cli->io.out, "%s\n", buf_text(&running->pod.name));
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

/* Returns an option that was given without the option `mode` that it needs, or NULL. */
static const char *find_misplaced(const struct cli_arguments *arguments, const char *mode)
{
    const struct cli_option *option = options;
    while (!string_equal(option->name, mode))
        option++;
    while ((++option)->name != NULL && !string_equal(option->name, "service"))
        if (cli_values_count(arguments, option->name) > 0 && !string_equal(option->name, "yes"))
            return option->name;
    return NULL;
}

static int run_as_job(const struct running *running)
{
    struct error error = ERROR_INIT;
    const struct cli_arguments *arguments = running->arguments;
    json_auto_t *pod = pod_of_image(arguments);
    if (running->input || running->terminal || cli_flag(arguments, "service", false))
        return cli_usage_error(running->pod.cli, arguments,
                               "--image cannot be combined with -i, -t or --service");
    if (complete_pod(running, pod, &error) < 0)
        return cli_usage_error(running->pod.cli, arguments, "%s", error.message);
    return run_job(running->pod.cli, arguments, pod);
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    const bool is_service = cli_flag(arguments, "service", false);
    /* As in Compose, a service gets stdin, and a TTY if it runs on one. */
    const bool attaches = is_service && !cli_flag(arguments, "detach", false);
    const bool has_tty = attaches && !cli_flag(arguments, "no-tty", false) &&
                         isatty(fileno(cli->io.in)) && isatty(fileno(cli->io.out));
    struct running running = {.pod = {.cli = cli, .namespace_name = resource_namespace(arguments)},
                              .arguments = arguments,
                              .input = cli_flag(arguments, "interactive", attaches),
                              .terminal = cli_flag(arguments, "tty", has_tty)};
    if (!is_service && find_misplaced(arguments, "service") != NULL)
        return cli_usage_error(cli, arguments, "--%s requires --service",
                               find_misplaced(arguments, "service"));
    if (cli_value(arguments, "image") != NULL)
        return run_as_job(&running);
    if (find_misplaced(arguments, "image") != NULL)
        return cli_usage_error(cli, arguments, "--%s requires --image",
                               find_misplaced(arguments, "image"));
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments, "specify %s", is_service ? "a service" : "an image");
    if (cli_operands_count(arguments) > 1 &&
        string_has_prefix(cli_operand(arguments, 1), "--image"))
        return cli_usage_error(cli, arguments,
                               "the image is the first argument, not an option: shoal run --name "
                               "%.100s IMAGE [ARGUMENT...]",
                               cli_operand(arguments, 0));
    if (running.terminal && !cli_flag(arguments, "detach", false) && !isatty(fileno(cli->io.in)))
        return cli_usage_error(cli, arguments,
                               "-t requires stdin to be a terminal; use -i instead");
    int code = run_pod(&running);
    buf_fini(&running.pod.name);
    return code;
}

const struct cli_command command_run = {
    .name = "run",
    .synopsis = "IMAGE|--image IMAGE|--service SERVICE [ARGUMENT...]",
    .summary = "Run a container and print its output",
    .description =
        "Starts a pod on any node, prints its output, deletes it and exits with its exit code.\n"
        "Ctrl-C terminates the pod. Arguments replace the image's CMD. The exit code is 125 if\n"
        "the container could not be run, or if the connection is lost, which leaves the pod.\n"
        "With --image, sends the current directory to /workspace and queues a Job, which resumes\n"
        "if it is displaced. Only what it writes to /results is kept, in one PVC for each node.\n"
        "With --service, works like `docker compose run --rm`: starts the service's dependencies,\n"
        "and gives the pod its image, variables and volumes, but not its ports.",
    .examples = "shoal run busybox echo hello\n"
                "shoal run -it busybox sh   # an interactive shell\n"
                "shoal run -e LEVEL=3 shop:1 python3 check.py\n"
                "shoal run --gpus 2 --nodes 2 --image pytorch/pytorch -- torchrun train.py\n"
                "shoal run --service web ./manage.py migrate\n"
                "shoal run -d --name web -p 8080:80 nginx:1.27",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .own_operands = 1,
    .remote = true,
    .resolve = context_resolve_run,
    .run = run,
};
