/* Translates the options of `docker run` to a container. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/user.h"
#include "model/units/timestamp.h"
#include "os/file.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/pods/forwarder.h"
#include "src/cli/run/run_internal.h"

#define ENV_FILE_BYTES_MAX ((size_t)1 << 20)
#define GPU_RESOURCE       "nvidia.com/gpu"

json_t *run_container(const struct run *run)
{
    return json_array_get(field_at(run->pod, "spec.containers"), 0);
}

void run_annotate(const struct run *run, const char *key, json_t *value)
{
    json_object_set_new(json_ensure(field_at(run->pod, "metadata"), "annotations", json_object),
                        key, value);
}

/* Returns a new string that a node does not expand, or NULL if `text` is not valid UTF-8. */
static json_t *unexpanded(const char *text)
{
    buf_auto_t escaped = BUF_INIT;
    for (; *text != '\0'; text++) {
        if (text[0] == '$' && (text[1] == '$' || text[1] == '('))
            buf_append_byte(&escaped, '$');
        buf_append(&escaped, text, 1);
    }
    return json_string(buf_text(&escaped));
}

json_t *run_pod_of_image(const struct run *run)
{
    const struct cli_arguments *arguments = run->arguments;
    const char *option = cli_value(arguments, "image"), *user = cli_value(arguments, "user");
    const char *entrypoint = cli_value(arguments, "entrypoint");
    const bool clears_entrypoint = entrypoint != NULL && entrypoint[0] == '\0';
    json_auto_t *words = json_array();
    size_t first = option != NULL ? 0 : 1;
    first +=
        first < cli_operands_count(arguments) && string_equal(cli_operand(arguments, first), "--");
    for (size_t i = first; i < cli_operands_count(arguments); i++)
        if (json_array_append_new(words, unexpanded(cli_operand(arguments, i))) < 0)
            return NULL;
    json_t *pod = json_pack(
        "{s:s, s:s, s:{s:{s:o*}}, s:{s:s, s:i, s:[{s:s, s:s, s:s*, s:O}]}}", "apiVersion", "v1",
        "kind", "Pod", "metadata", "annotations", MODEL_ANNOTATION_USER,
        user != NULL ? json_sprintf("main=%s", user) : NULL, "spec", "restartPolicy", "Never",
        "terminationGracePeriodSeconds", RUN_GRACE_S, "containers", "name", "main", "image",
        option != NULL ? option : cli_operand(arguments, 0), "workingDir",
        cli_value(arguments, "workdir"), clears_entrypoint ? "command" : "args", words);
    json_t *container = json_array_get(field_at(pod, "spec.containers"), 0);
    const char *pull = cli_value(arguments, "pull");
    if (entrypoint != NULL && !clears_entrypoint)
        json_append_to(container, "command", unexpanded(entrypoint));
    if (pull != NULL)
        json_object_set_new(container, "imagePullPolicy",
                            json_string(string_equal(pull, "always") ? "Always" : "IfNotPresent"));
    return pod;
}

/* ---- Variables */

void run_default_variable(const struct run *run, const char *name, const char *value)
{
    if (field_find(field_at(run_container(run), "env"), "name", name) == NULL)
        json_append_to(run_container(run), "env",
                       json_pack("{s:s, s:s}", "name", name, "value", value));
}

/* Takes NAME=VALUE, or a NAME from the environment. Whoever may view the Job sees its variables, so
 * it has only the values that were on the command line anyway. */
static int add_variable(struct run *run, const char *text, bool is_private, struct error *error)
{
    const size_t length = strcspn(text, "=");
    MEM_AUTO char *name = mem_strndup(text, length);
    if (length == 0 || strpbrk(name, " \t") != NULL)
        return error_set(error, ERROR_INVALID, "expected NAME=VALUE or NAME");
    const char *value = text[length] == '=' ? text + length + 1 : run->cli->io.environment(name);
    if (value == NULL)
        return 0;
    json_auto_t *item = json_pack("{s:s, s:o}", "name", name, "value", unexpanded(value));
    if (item == NULL)
        return error_set(error, ERROR_INVALID, "the variable is not valid UTF-8");
    json_object_del(run->secrets, name);
    if (is_private || text[length] != '=') {
        json_object_set_new(run->secrets, name, json_string(value));
        json_object_del(item, "value");
        json_object_set_new(item, "valueFrom",
                            json_pack("{s:{s:s, s:s}}", "secretKeyRef", "name",
                                      buf_text(&run->secret_name), "key", name));
    }
    json_t *old = field_find(field_at(run_container(run), "env"), "name", name);
    json_object_clear(old);
    if (json_object_update(old, item) < 0)
        json_append_to(run_container(run), "env", json_incref(item));
    return 0;
}

/* As in `docker run`, and unlike in Compose, quotes are part of a value. */
static int add_variables_of_file(struct run *run, const char *path, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    if (file_read(AT_FDCWD, path, 0, ENV_FILE_BYTES_MAX, &text, error) < 0)
        return -1;
    const char *at = buf_text(&text);
    at += string_has_prefix(at, "\xef\xbb\xbf") ? 3 : 0;
    for (size_t number = 1; *at != '\0'; number++) {
        at += strspn(at, " \t\r");
        const size_t length = strcspn(at, "\n");
        MEM_AUTO char *line = mem_strndup(at, length - (length > 0 && at[length - 1] == '\r'));
        if (length > 0 && line[0] != '#' && add_variable(run, line, true, error) < 0)
            return error_prefix(error, "%s:%zu", path, number);
        at += length + (at[length] == '\n');
    }
    return 0;
}

/* For a service, --env-file is for the interpolation of its project. */
static int add_variables(struct run *run, struct error *error)
{
    const struct cli_arguments *arguments = run->arguments;
    for (size_t i = 0; i < cli_values_count(arguments, "env-file") && !run->is_service; i++)
        if (add_variables_of_file(run, cli_value_at(arguments, "env-file", i), error) < 0)
            return -1;
    for (size_t i = 0; i < cli_values_count(arguments, "env"); i++)
        if (add_variable(run, cli_value_at(arguments, "env", i), false, error) < 0)
            return error_prefix(error, "--env");
    return 0;
}

json_t *run_secret(const struct run *run, bool with_values)
{
    if (json_object_size(run->secrets) == 0)
        return NULL;
    json_t *data = json_object();
    JSON_OBJECT_FOREACH (name, value, run->secrets)
        json_object_set_new(data, name, with_values ? json_incref(value) : json_string("(hidden)"));
    return json_pack("{s:s, s:s, s:{s:s}, s:o}", "apiVersion", "v1", "kind", "Secret", "metadata",
                     "name", buf_text(&run->secret_name), "stringData", data);
}

/* ---- Ports and times */

/* A user at a workstation expects the port there, as with Docker, and may not reach the node. */
static bool forwards_ports(const struct run *run)
{
    return !cli_target_is_local(run->cli) && !cli_flag(run->arguments, "detach", false) &&
           !cli_flag(run->arguments, "dry-run", false);
}

static int forward_port(struct run *run, const char *ip, uint16_t local, uint16_t remote,
                        struct error *error)
{
    FILE *out = run->cli->io.out;
    if (cli_connect(run->cli, run->arguments, &run->client, error) < 0)
        return -1;
    if (run->forwarder == NULL)
        run->forwarder = forwarder_new(run->cli, run->client, run->namespace_name);
    run->cli->io.out = run->cli->io.err; /* Only the command's output goes to stdout. */
    const int result =
        forwarder_listen(run->forwarder, ip != NULL ? ip : "127.0.0.1", local, remote, error);
    run->cli->io.out = out;
    return result;
}

static int add_port(struct run *run, const char *text, struct error *error)
{
    char *end = NULL;
    const size_t first = strcspn(text, ":");
    const bool has_address = text[first] == ':' && strchr(text + first + 1, ':') != NULL;
    const long host = strtol(has_address ? text + first + 1 : text, &end, 10);
    const long port = *end == ':' ? strtol(end + 1, &end, 10) : 0;
    if (host < 1 || host > UINT16_MAX || port < 1 || port > UINT16_MAX ||
        (*end != '\0' && !STRING_IS_ONE_OF(end, "/tcp", "/udp")))
        return error_set(error, ERROR_INVALID,
                         "--publish must be [IP:]HOST:PORT, such as 8080:80, not '%.60s'", text);
    MEM_AUTO char *ip = has_address ? mem_strndup(text, first) : NULL;
    if (forwards_ports(run) && !string_equal(end, "/udp"))
        return forward_port(run, ip, (uint16_t)host, (uint16_t)port, error);
    json_append_to(run_container(run), "ports",
                   json_pack("{s:s*, s:i, s:i, s:s}", "hostIP", ip, "hostPort", (int)host,
                             "containerPort", (int)port, "protocol",
                             string_equal(end, "/udp") ? "UDP" : "TCP"));
    return 0;
}

/* Applies --time and --toleration-seconds to the pod. The deadline is set on the pod rather than on
 * the Job, because a Job's deadline would include its time in the queue. */
static int add_times(const struct run *run, struct error *error)
{
    const char *limit = cli_value(run->arguments, "time");
    json_t *spec = field_at(run->pod, "spec");
    uint64_t limit_ms = 0;
    long wait_s = -1;
    if (limit != NULL && duration_parse(limit, &limit_ms, error) < 0)
        return error_prefix(error, "--time");
    if (arguments_number(run->arguments, "toleration-seconds", 0, INT32_MAX, &wait_s, error) < 0)
        return -1;
    if (limit != NULL)
        json_object_set_new(spec, "activeDeadlineSeconds",
                            json_integer((json_int_t)((limit_ms + 999) / 1000)));
    if (wait_s >= 0)
        json_object_set_new(spec, "tolerations",
                            json_pack("[{s:s, s:s, s:s, s:i}]", "key",
                                      "node.kubernetes.io/unreachable", "operator", "Exists",
                                      "effect", "NoExecute", "tolerationSeconds", (int)wait_s));
    return 0;
}

/* ---- Resources */

json_t *run_quantity_of_size(const char *text)
{
    static const char *const units[] = {"kK", "mM", "gG", "tT"};
    if (text == NULL)
        return NULL;
    const int length = (int)strspn(text, "0123456789.");
    const char *unit = text + length;
    for (size_t i = 0; i < ARRAY_LENGTH(units) && unit[0] != '\0'; i++)
        if (strchr(units[i], unit[0]) != NULL &&
            (unit[1] == '\0' || strcasecmp(unit + 1, "b") == 0 || strcasecmp(unit + 1, "ib") == 0))
            return json_sprintf("%.*s%ci", length, text, units[i][1]);
    return strcasecmp(unit, "b") == 0 ? json_stringn(text, (size_t)length) : json_string(text);
}

/* A pod runs on one node, so it gets as many GPUs as the largest one has. */
static int count_all_gpus(struct run *run, long *ret_count, struct error *error)
{
    json_auto_t *nodes = NULL;
    *ret_count = 0;
    if (cli_connect(run->cli, run->arguments, &run->client, error) < 0)
        return -1;
    if (resource_list(run->client, &model_kind_node, NULL, &nodes, error) < 0) {
        if (error->code != ERROR_DENIED)
            return -1;
        *error = ERROR_INIT;
        *ret_count = 1;
        output_warning(run->cli, "you may not list the nodes, so --gpus all requests one GPU");
    }
    JSON_ARRAY_FOREACH (node, nodes) {
        const json_t *cards =
            json_object_get(field_at(node, "metadata.labels"), GPU_RESOURCE ".count");
        const json_t *shares = json_object_get(field_at(node, "status.allocatable"), GPU_RESOURCE);
        const uint64_t count =
            min_u64(strtoul(json_text(shares), NULL, 10),
                    cards != NULL ? strtoul(json_text(cards), NULL, 10) : INT16_MAX);
        *ret_count = (long)max_u64((uint64_t)*ret_count, count);
    }
    return *ret_count > 0 ? 0
                          : error_set(error, ERROR_UNAVAILABLE,
                                      "--gpus all: no node has a GPU; see `shoal status`");
}

/* Takes "all", a count, or Docker's list of fields, such as "device=0,2". */
static int count_gpus(struct run *run, const char *text, long *ret_count, struct error *error)
{
    const char *devices = strstr(text, "device="), *count = strstr(text, "count=");
    const char *at = devices != NULL ? strchr(devices, '=') + 1
                     : count != NULL ? strchr(count, '=') + 1
                                     : text + strspn(text, "\"");
    char *end = NULL;
    if (string_has_prefix(at, "all"))
        return count_all_gpus(run, ret_count, error);
    *ret_count = strtol(at, &end, 10);
    if (devices != NULL) {
        for (*ret_count = 0; *at != '\0' && at[strcspn(at, ",=")] != '='; at += strspn(at, ",")) {
            at += strcspn(at, ",");
            ++*ret_count;
        }
        output_warning(run->cli, "Shoal chooses the GPUs, so only the number of devices counts");
    } else if (end == at || *ret_count < 0 || strchr(",\"", *end) == NULL) {
        return error_set(error, ERROR_INVALID, "--gpus must be a number or all, not '%.60s'", text);
    }
    return 0;
}

static int add_resources(struct run *run, struct error *error)
{
    const struct cli_arguments *arguments = run->arguments;
    const char *gpus = cli_value(arguments, "gpus");
    long count = 0;
    if (gpus != NULL && count_gpus(run, gpus, &count, error) < 0)
        return -1;
    json_auto_t *amount = count > 0 ? json_sprintf("%ld", count) : NULL;
    json_auto_t *limits = json_pack("{s:{s:{s:O*, s:s*, s:o*}}}", "resources", "limits",
                                    GPU_RESOURCE, amount, "cpu", cli_value(arguments, "cpus"),
                                    "memory", run_quantity_of_size(cli_value(arguments, "memory")));
    if (json_object_size(field_at(limits, "resources.limits")) > 0)
        json_object_update_recursive(run_container(run), limits);
    if (amount != NULL && !run->is_service)
        run_default_variable(run, "PET_NPROC_PER_NODE", json_text(amount));
    json_object_update_new(
        field_at(run->pod, "spec"),
        json_pack("{s:s*}", "priorityClassName", cli_value(arguments, "priority-class")));
    return 0;
}

int run_configure(struct run *run, struct error *error)
{
    for (size_t i = 0; i < cli_values_count(run->arguments, "publish"); i++)
        if (add_port(run, cli_value_at(run->arguments, "publish", i), error) < 0)
            return -1;
    if (add_variables(run, error) < 0 || add_times(run, error) < 0 || add_resources(run, error) < 0)
        return -1;
    return json_object_update_new(run_container(run),
                                  json_pack("{s:b, s:b, s:b}", "stdin", run->input, "stdinOnce",
                                            run->input, "tty", run->terminal));
}
