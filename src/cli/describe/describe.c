/* shoal describe: the command and its formatting helpers. */
#include "src/cli/describe/describe.h"

#include <stdarg.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/identity.h"
#include "model/pod/status.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/describe/events.h"
#include "src/cli/hooks.h"
#include "src/cli/output/table.h"

#define NAME_COLUMN 18

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all-namespaces", .letter = 'A', .help = "Include all namespaces"},
    {.name = NULL},
};

/* ---- Lines */

void describe_line(const struct describe *describe, const char *name, const char *text)
{
    if (text != NULL && text[0] != '\0')
        describe_format(describe, name, "%s", text);
}

void describe_image(const struct describe *describe, const char *name, const char *image)
{
    MEM_AUTO char *shown = mem_strdup(image);
    output_shorten_digests(shown);
    describe_line(describe, name, shown);
}

void describe_format(const struct describe *describe, const char *name, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    buf_auto_t plain = BUF_INIT;
    va_list arguments;
    size_t used = 2 * describe->depth + strlen(name) + 1;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    output_plain(&plain, buf_text(&text));
    fprintf(describe->cli->io.out, "%*s%s%s%*s %s\n", (int)(2 * describe->depth), "", name,
            name[0] != '\0' ? ":" : " ", (int)(used < NAME_COLUMN ? NAME_COLUMN - used : 0), "",
            buf_text(&plain));
}

void describe_heading(const struct describe *describe, const char *name)
{
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, name);
    fprintf(describe->cli->io.out, "%*s%s:\n", (int)(2 * describe->depth), "", buf_text(&plain));
}

void describe_pairs(const struct describe *describe, const char *name, json_t *pairs,
                    const char *without)
{
    bool first = true;
    JSON_OBJECT_FOREACH (key, value, pairs) {
        const char *text = json_string_value(value);
        if (without != NULL && string_has_prefix(key, without))
            continue;
        describe_format(describe, first ? name : "", "%s=%s", key, string_or_empty(text));
        first = false;
    }
    if (first)
        describe_line(describe, name, "<none>");
}

void describe_time(const struct describe *describe, const char *name, const char *time)
{
    char age[TIMESTAMP_TEXT_BYTES_MAX];
    if (time[0] != '\0')
        describe_format(describe, name, "%s (%s ago)", time,
                        timestamp_format_age(time, describe->cli->io.now_wall_ms(), age));
}

void describe_metadata(const struct describe *describe, const json_t *object)
{
    describe_line(describe, "Name", field_text(object, "metadata.name"));
    describe_line(describe, "Namespace", field_text(object, "metadata.namespace"));
    describe_time(describe, "Created", field_text(object, "metadata.creationTimestamp"));
    describe_pairs(describe, "Labels", field_at(object, "metadata.labels"), NULL);
    describe_pairs(describe, "Annotations", field_at(object, "metadata.annotations"), "kubectl.");
}

/* ---- Containers */

static void list_of_texts(const struct describe *describe, const char *name, const json_t *list)
{
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i));
        buf_printf(&text, "%s%s", i > 0 ? " " : "", string_or_empty(item));
    }
    describe_line(describe, name, buf_text(&text));
}

static void amounts(const struct describe *describe, const char *name, json_t *pairs)
{
    buf_auto_t text = BUF_INIT;
    JSON_OBJECT_FOREACH (key, value, pairs) {
        const char *amount = json_string_value(value);
        buf_printf(&text, "%s%s %s", text.size_bytes > 0 ? ", " : "", key,
                   amount != NULL ? amount : "?");
    }
    describe_line(describe, name, buf_text(&text));
}

/* Describes the source of a variable, such as "the pod's status.podIP" or "password of the Secret
 * db". */
static void origin(const json_t *from, struct buf *text)
{
    static const struct {
        const char *key, *kind;
    } objects[] = {{"configMapKeyRef", "ConfigMap"}, {"secretKeyRef", "Secret"}};
    const char *field = field_text(from, "fieldRef.fieldPath");
    const char *amount = field_text(from, "resourceFieldRef.resource");
    for (size_t i = 0; i < 2; i++) {
        const json_t *object = json_object_get(from, objects[i].key);
        if (object != NULL)
            buf_printf(text, "%s of the %s %s", field_text(object, "key"), objects[i].kind,
                       field_text(object, "name"));
    }
    if (field[0] != '\0')
        buf_printf(text, "the pod's %s", field);
    if (amount[0] != '\0')
        buf_printf(text, "the container's %s", amount);
}

static void environment(const struct describe *describe, const json_t *container)
{
    const json_t *all = field_at(container, "envFrom"), *list = field_at(container, "env");
    size_t count = 0;
    JSON_ARRAY_FOREACH (item, all) {
        const char *secret = field_text(item, "secretRef.name");
        describe_format(describe, count++ == 0 ? "Environment" : "", "%s* of the %s %s",
                        field_text(item, "prefix"), secret[0] != '\0' ? "Secret" : "ConfigMap",
                        secret[0] != '\0' ? secret : field_text(item, "configMapRef.name"));
    }
    JSON_ARRAY_FOREACH (item, list) {
        buf_auto_t text = BUF_INIT;
        origin(field_at(item, "valueFrom"), &text);
        describe_format(describe, count++ == 0 ? "Environment" : "", "%s=%s%s",
                        field_text(item, "name"), field_text(item, "value"), buf_text(&text));
    }
}

static void mounts(const struct describe *describe, const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        describe_format(describe, i == 0 ? "Mounts" : "", "%s from %s%s",
                        field_text(item, "mountPath"), field_text(item, "name"),
                        field_true(item, "readOnly") ? " (read-only)" : "");
    }
}

void describe_container(const struct describe *describe, const json_t *container)
{
    buf_auto_t ports = BUF_INIT;
    const json_t *list = field_at(container, "ports");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *port = json_array_get(list, i);
        const char *protocol = field_text(port, "protocol");
        buf_printf(&ports, "%s%lld/%s", i > 0 ? ", " : "",
                   (long long)field_number(port, "containerPort", 0),
                   protocol[0] != '\0' ? protocol : "TCP");
    }
    describe_image(describe, "Image", field_text(container, "image"));
    describe_line(describe, "Pull policy", field_text(container, "imagePullPolicy"));
    describe_line(describe, "Ports", buf_text(&ports));
    list_of_texts(describe, "Command", field_at(container, "command"));
    list_of_texts(describe, "Arguments", field_at(container, "args"));
    amounts(describe, "Requests", field_at(container, "resources.requests"));
    amounts(describe, "Limits", field_at(container, "resources.limits"));
    environment(describe, container);
    mounts(describe, field_at(container, "volumeMounts"));
}

/* ---- Pod tables */

static bool is_wanted(const json_t *pod, const char *node, const char *owner_uid)
{
    return (node == NULL || string_equal(field_text(pod, "spec.nodeName"), node)) &&
           (owner_uid == NULL || model_pod_belongs_to(pod, owner_uid));
}

static void add_pod(const struct describe *describe, const json_t *pod, bool namespaces,
                    struct table *table)
{
    struct pod_state state;
    char age[TIMESTAMP_TEXT_BYTES_MAX];
    wall_ms_t now_wall_ms = describe->cli->io.now_wall_ms();
    const char *node = field_text(pod, "spec.nodeName");
    pod_state_of(pod, now_wall_ms, &state);
    if (namespaces)
        table_cell(table, TONE_NONE, "%s", field_text(pod, "metadata.namespace"));
    table_cell(table, TONE_NONE, "%s", field_text(pod, "metadata.name"));
    table_cell(table, TONE_NONE, "%s", node[0] != '\0' ? node : "<none>");
    table_cell(table, TONE_NONE, "%zu/%zu", state.ready_count, state.containers_count);
    table_cell(table, state.tone, "%s", state.status);
    table_cell(table, TONE_NONE, "%lld", (long long)state.restarts);
    table_cell(
        table, TONE_NONE, "%s",
        timestamp_format_age(field_text(pod, "metadata.creationTimestamp"), now_wall_ms, age));
    table_cell(table, TONE_NONE, "%s", state.healthy ? "" : pod_state_message(pod));
}

int describe_pods(const struct describe *describe, const char *namespace_name, const char *node,
                  const char *owner_uid, struct error *error)
{
    table_auto_t table = {.indent = "  "};
    json_auto_t *pods = NULL;
    if (resource_list(describe->client, model_kind_info(MODEL_KIND_POD), namespace_name, &pods,
                      error) < 0)
        return -1;
    if (namespace_name == NULL)
        table_column(&table, "NAMESPACE");
    TABLE_COLUMNS(&table, "NAME", "NODE", "READY", "STATUS", "RESTARTS", "AGE", "MESSAGE");
    JSON_ARRAY_FOREACH (pod, pods)
        if (is_wanted(pod, node, owner_uid))
            add_pod(describe, pod, namespace_name == NULL, &table);
    if (table_is_empty(&table)) {
        describe_line(describe, "Pods", "<none>");
    } else {
        describe_heading(describe, "Pods");
        table_print(&table, describe->cli, true);
    }
    return 0;
}

/* ---- The command */

/* Kinds with a specialized description. The others use describe_plain(). */
static int (*const describers[MODEL_KINDS_COUNT])(const struct describe *describe,
                                                  const json_t *object, struct error *error) = {
    [MODEL_KIND_POD] = describe_pod,
    [MODEL_KIND_DEPLOYMENT] = describe_workload,
    [MODEL_KIND_STATEFULSET] = describe_workload,
    [MODEL_KIND_DAEMONSET] = describe_workload,
    [MODEL_KIND_JOB] = describe_workload,
    [MODEL_KIND_REPLICASET] = describe_workload,
    [MODEL_KIND_REPLICATIONCONTROLLER] = describe_workload,
    [MODEL_KIND_NODE] = describe_node,
    [MODEL_KIND_NAMESPACE] = describe_namespace,
    [MODEL_KIND_SECRET] = describe_secret,
    [MODEL_KIND_SERVICE] = describe_service,
    [MODEL_KIND_INGRESS] = describe_ingress,
};

static int describe_one(const struct describe *describe, const struct model_kind_info *kind,
                        const json_t *object, struct error *error)
{
    __auto_type describer =
        describers[kind->kind] != NULL ? describers[kind->kind] : describe_plain;
    HOOKS_FOREACH (table, features_cli, describe)
        if ((*table)->described == kind)
            describer = (*table)->describe;
    int result = describer(describe, object, error);
    return result < 0 ? result : events_describe(describe, kind, object, error);
}

static int describe_resource(const struct describe *describe, const struct resource *resource,
                             const char *namespace_name, size_t *shown_count, struct error *error)
{
    json_auto_t *objects = NULL;
    json_t *object = NULL;
    int result = 0;
    if (resource->name == NULL) {
        result = resource_list(describe->client, resource->kind, namespace_name, &objects, error);
    } else {
        result = resource_get(describe->client, resource->kind,
                              namespace_name != NULL ? namespace_name : MODEL_NAMESPACE_DEFAULT,
                              resource->name, &object, error);
        objects = json_array();
        if (result == 0)
            json_array_append_new(objects, object);
    }
    for (size_t i = 0; result == 0 && i < json_array_size(objects); i++) {
        if ((*shown_count)++ > 0)
            fputs("\n\n", describe->cli->io.out);
        result = describe_one(describe, resource->kind, json_array_get(objects, i), error);
    }
    return result;
}

static int run_describe(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    struct describe describe = {.cli = cli};
    size_t shown_count = 0;
    int code = CLI_OK;
    const char *namespace_name =
        cli_flag(arguments, "all-namespaces", false) ? NULL : resource_namespace(arguments);
    if (resources_resolve(cli, arguments, &resources, &error) < 0)
        code = error.code == ERROR_INVALID ? cli_usage_error(cli, arguments, "%s", error.message)
                                           : cli_fail(cli, &error);
    else if (cli_connect(cli, arguments, &describe.client, &error) < 0)
        code = cli_fail(cli, &error);
    for (size_t i = 0; code != CLI_USAGE && describe.client != NULL && i < resources.count; i++)
        if (describe_resource(&describe, &resources.items[i], namespace_name, &shown_count,
                              &error) < 0)
            code = cli_fail(cli, &error);
    if (code == CLI_OK && shown_count == 0)
        fprintf(cli->io.err, "No resources found.\n");
    resources_fini(&resources);
    return code;
}

const struct cli_command command_describe = {
    .name = "describe",
    .synopsis = "KIND [NAME...] | KIND/NAME...",
    .summary = "Show details of a resource",
    .description = "For pods, shows the node and each container's current and last state. For "
                   "deployments, shows\n"
                   "the pods and why any are missing. For nodes, shows allocated resources and the "
                   "pods that use\n"
                   "them. For services, shows the endpoints, or why there are none.",
    .examples = "shoal describe pod web-0\n"
                "shoal describe deployment web\n"
                "shoal describe node host1",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_describe,
};
