#include "container.h"

#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory_auto.h"
#include "base/percent.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "pod/app_armor.h"
#include "validation/formats.h"
#include "value_sources.h"

static struct model_strings decode_strings(struct model_decoder *decoder, const json_t *object,
                                           const char *key)
{
    struct model_strings strings;
    strings.items = model_decode_strings(decoder, object, key, &strings.count);
    return strings;
}

/* --- environment --- */

static void decode_env_from(struct model_decoder *decoder, const json_t *json,
                            struct model_container *container)
{
    const json_t *list = model_decode_list(decoder, json, "envFrom");
    size_t count = json_array_size(list);
    struct model_env_from *from = MODEL_ARENA_ARRAY(&decoder->arena, struct model_env_from, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        const json_t *secret = model_decode_object(decoder, item, "secretRef");
        const json_t *object =
            secret != NULL ? secret : model_decode_object(decoder, item, "configMapRef");
        from[i] = (struct model_env_from){
            .prefix = model_decode_text(decoder, item, "prefix"),
            .object = model_decode_reference(decoder, secret != NULL ? "secrets" : "configmaps",
                                             model_decode_text(decoder, object, "name")),
            .optional = model_decode_boolean(decoder, object, "optional", false)};
    }
    container->env_from = from;
    container->env_from_count = count;
}

static void decode_env(struct model_decoder *decoder, const json_t *json,
                       struct model_container *container)
{
    const json_t *list = model_decode_list(decoder, json, "env");
    size_t count = json_array_size(list);
    struct model_env *env = MODEL_ARENA_ARRAY(&decoder->arena, struct model_env, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        env[i].name = model_decode_text(decoder, item, "name");
        const json_t *from = model_decode_object(decoder, item, "valueFrom");
        if (from != NULL)
            env[i].value = model_decode_value(decoder, from);
        else
            env[i].value.text = model_decode_text(decoder, item, "value");
    }
    container->env = env;
    container->env_count = count;
}

/* --- ports, mounts, resources --- */

static void decode_ports(struct model_decoder *decoder,
                         const struct model_container_context *context, const json_t *json,
                         struct model_container *container)
{
    const json_t *list = model_decode_list(decoder, json, "ports");
    size_t count = json_array_size(list);
    struct model_port *ports = MODEL_ARENA_ARRAY(&decoder->arena, struct model_port, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        ports[i] = (struct model_port){
            .name = model_decode_text(decoder, item, "name"),
            .container_port =
                (uint16_t)model_decode_integer(decoder, item, "containerPort", 0, 1, 65535),
            .host_port = (uint16_t)model_decode_host_port(decoder, item, context->host_network),
            .host_ip = model_decode_text(decoder, item, "hostIP"),
            .protocol = (enum model_protocol)model_decode_choice(
                decoder, item, "protocol", model_protocol_names, MODEL_PROTOCOL_TCP)};
    }
    container->ports = ports;
    container->ports_count = count;
}

/* Objects hold the path as the user wrote it, such as "/data/". The runtime needs one spelling. As
 * with the kubelet, a relative path starts at the root. */
static const char *decode_mount_path(struct model_decoder *decoder, const json_t *mount)
{
    MEM_AUTO char *clean = model_path_clean(model_decode_text(decoder, mount, "mountPath"));
    return model_arena_text(&decoder->arena, clean, strlen(clean));
}

/* Orders mounts by path, so that parents come before their children. */
static int compare_mounts(const void *a, const void *b)
{
    return strcmp(((const struct model_mount *)a)->path, ((const struct model_mount *)b)->path);
}

static void decode_mounts(struct model_decoder *decoder,
                          const struct model_container_context *context, const json_t *json,
                          struct model_container *container)
{
    static const char *const recursions[] = {"Disabled", "IfPossible", "Enabled", NULL};
    const json_t *list = model_decode_list(decoder, json, "volumeMounts");
    size_t count = json_array_size(list);
    struct model_mount *mounts = MODEL_ARENA_ARRAY(&decoder->arena, struct model_mount, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        const char *name = model_decode_text(decoder, item, "name");
        size_t volume = 0;
        while (volume < context->volumes_count && strcmp(context->volumes[volume].name, name) != 0)
            volume++;
        if (volume == context->volumes_count)
            model_decode_fail(decoder, "volumeMounts");
        mounts[i] = (struct model_mount){
            .volume = volume,
            .path = decode_mount_path(decoder, item),
            .sub_path = model_decode_text(decoder, item, "subPath"),
            .read_only = model_decode_boolean(decoder, item, "readOnly", false),
            .recursion = (enum model_recursion)model_decode_choice(
                decoder, item, "recursiveReadOnly", recursions, 0),
            .is_shared =
                strcmp(model_decode_text(decoder, item, "mountPropagation"), "Bidirectional") == 0};
        if (json_object_get(item, "subPathExpr") != NULL) {
            mounts[i].sub_path = model_decode_text(decoder, item, "subPathExpr");
            mounts[i].sub_path_expands = true;
        }
    }
    qsort(mounts, count, sizeof(mounts[0]), compare_mounts);
    container->mounts = mounts;
    container->mounts_count = count;
}

static void decode_resources(struct model_decoder *decoder, json_t *json,
                             struct model_container_resources *resources)
{
    json_t *both = model_decode_object(decoder, json, "resources");
    json_t *requests = model_decode_object(decoder, both, "requests");
    json_t *limits = model_decode_object(decoder, both, "limits");
    resources->cpu_limit_milli = model_decode_cpu(decoder, limits, "cpu");
    resources->memory_limit_bytes = model_decode_whole(decoder, limits, "memory");
    resources->ephemeral_limit_bytes = model_decode_whole(decoder, limits, "ephemeral-storage");
    resources->cpu_request_milli = json_object_get(requests, "cpu") != NULL
                                       ? model_decode_cpu(decoder, requests, "cpu")
                                       : resources->cpu_limit_milli;
    resources->memory_request_bytes = json_object_get(requests, "memory") != NULL
                                          ? model_decode_whole(decoder, requests, "memory")
                                          : resources->memory_limit_bytes;
    resources->ephemeral_request_bytes =
        json_object_get(requests, "ephemeral-storage") != NULL
            ? model_decode_whole(decoder, requests, "ephemeral-storage")
            : resources->ephemeral_limit_bytes;
    resources->extended = model_decode_extended(decoder, limits, &resources->extended_count);
}

static bool restarts_for(const json_t *container, const char *resource)
{
    const json_t *policy =
        field_find(json_object_get(container, "resizePolicy"), "resourceName", resource);
    return strcmp(field_text(policy, "restartPolicy"), "RestartContainer") == 0;
}

/* --- security --- */

/* Returns the container's securityContext if it sets `key`, or else the pod's. */
static const json_t *effective(const json_t *own, const json_t *pod, const char *key)
{
    return json_object_get(own, key) != NULL ? own : pod;
}

static int64_t decode_id(struct model_decoder *decoder, const json_t *own, const json_t *pod,
                         const char *key)
{
    return model_decode_integer(decoder, effective(own, pod, key), key, MODEL_ID_NONE, 0,
                                MODEL_ID_MAX);
}

static void decode_security(struct model_decoder *decoder, const json_t *pod, const json_t *json,
                            struct model_security *security)
{
    const json_t *own = model_decode_object(decoder, json, "securityContext");
    const json_t *capabilities = model_decode_object(decoder, own, "capabilities");
    const json_t *seccomp =
        model_decode_object(decoder, effective(own, pod, "seccompProfile"), "seccompProfile");
    bool privileged = model_decode_boolean(decoder, own, "privileged", false);
    *security = (struct model_security){
        .run_as_user = decode_id(decoder, own, pod, "runAsUser"),
        .run_as_group = decode_id(decoder, own, pod, "runAsGroup"),
        .run_as_non_root = model_decode_boolean(decoder, effective(own, pod, "runAsNonRoot"),
                                                "runAsNonRoot", false),
        .read_only_root = model_decode_boolean(decoder, own, "readOnlyRootFilesystem", false),
        /* Unlike in Kubernetes, privilege escalation is off by default (docs/adr/0008). */
        .no_new_privileges =
            !model_decode_boolean(decoder, own, "allowPrivilegeEscalation", privileged),
        .privileged = privileged,
        .seccomp_unconfined =
            strcmp(model_decode_text(decoder, seccomp, "type"), "Unconfined") == 0,
        .seccomp_profile = model_decode_text(decoder, seccomp, "localhostProfile"),
        .capabilities_add = decode_strings(decoder, capabilities, "add"),
        .capabilities_drop = decode_strings(decoder, capabilities, "drop")};
}

static void decode_app_armor(struct model_decoder *decoder, const json_t *pod, const json_t *json,
                             struct model_security *security)
{
    const struct model_app_armor profile = model_app_armor_of(pod, json);
    security->has_app_armor = profile.is_confined;
    security->app_armor_profile =
        model_arena_text(&decoder->arena, profile.name, strlen(profile.name));
}

/* --- probes and hooks --- */

/* Returns 0 for a name that none of the container's ports has. */
static uint16_t decode_probe_port(struct model_decoder *decoder, const json_t *action,
                                  const struct model_container *container)
{
    const json_t *port = json_object_get(action, "port");
    if (!json_is_string(port))
        return (uint16_t)model_decode_integer(decoder, action, "port", 0, 1, 65535);
    for (size_t i = 0; i < container->ports_count; i++)
        if (strcmp(container->ports[i].name, json_text(port)) == 0)
            return container->ports[i].container_port;
    return 0;
}

/* Builds the request target as the kubelet does: adds a leading "/", escapes invalid characters and
 * drops the fragment (RFC 9110 7.1). */
static const char *decode_target(struct model_decoder *decoder, const char *path)
{
    const struct bytes text = {(const uint8_t *)path, strcspn(path, "#")};
    buf_auto_t target = BUF_INIT;
    buf_append_text(&target, path[0] != '/' ? "/" : "");
    for (size_t i = 0; i < text.size_bytes; i++)
        percent_escape_except(&target, (struct bytes){&text.data[i], 1},
                              percent_escaped_at(text, i) >= 0 ? "%" : "!$&'()*+,/:;=?@[]");
    char *copy = MODEL_ARENA_ARRAY(&decoder->arena, char, target.size_bytes + 1);
    memcpy(copy, buf_text(&target), target.size_bytes + 1);
    return copy;
}

static void decode_exec(struct model_decoder *decoder, const json_t *exec,
                        struct model_action *action)
{
    action->kind = MODEL_ACTION_EXEC;
    action->command = decode_strings(decoder, exec, "command");
    if (action->command.count == 0)
        model_decode_fail(decoder, "command");
}

static void decode_http(struct model_decoder *decoder, const json_t *http,
                        struct model_action *action)
{
    action->kind = MODEL_ACTION_HTTP;
    action->target = decode_target(decoder, model_decode_text(decoder, http, "path"));
    action->tls = strcmp(model_decode_text(decoder, http, "scheme"), "HTTPS") == 0;
    action->headers =
        model_decode_named_values(decoder, http, "httpHeaders", &action->headers_count);
}

/* Decodes the action of a probe or hook. */
static void decode_action(struct model_decoder *decoder, const json_t *json,
                          const struct model_container *container, struct model_action *action)
{
    const json_t *exec = model_decode_object(decoder, json, "exec");
    const json_t *http = model_decode_object(decoder, json, "httpGet");
    const json_t *tcp = model_decode_object(decoder, json, "tcpSocket");
    const json_t *grpc = model_decode_object(decoder, json, "grpc");
    const json_t *sleep = model_decode_object(decoder, json, "sleep");
    const json_t *connects = http != NULL ? http : tcp != NULL ? tcp : grpc;
    if (connects != NULL) {
        action->port = decode_probe_port(decoder, connects, container);
        action->host = model_decode_text(decoder, connects, "host");
    }
    if (exec != NULL) {
        decode_exec(decoder, exec, action);
    } else if (http != NULL) {
        decode_http(decoder, http, action);
    } else if (tcp != NULL) {
        action->kind = MODEL_ACTION_TCP;
    } else if (grpc != NULL) {
        action->kind = MODEL_ACTION_GRPC;
        action->service = model_decode_text(decoder, grpc, "service");
    } else if (sleep != NULL) {
        action->kind = MODEL_ACTION_SLEEP;
        action->sleep_seconds =
            (uint32_t)model_decode_integer(decoder, sleep, "seconds", 0, 0, INT32_MAX);
    } else {
        model_decode_fail(decoder, "a probe or hook");
    }
}

#define NO_ACTION (struct model_action){.host = "", .target = "", .service = ""}

/* The kubelet cannot run an action whose named port does not exist. That has no consequence for a
 * liveness probe or a preStop hook. The runtime rejects the other such actions. */
static void drop_if_portless(struct model_action *action)
{
    if ((action->kind == MODEL_ACTION_HTTP || action->kind == MODEL_ACTION_TCP) &&
        action->port == 0)
        *action = NO_ACTION;
}

static void decode_hook(struct model_decoder *decoder, const json_t *container_json,
                        const char *key, const struct model_container *container,
                        struct model_action *action)
{
    const json_t *lifecycle = model_decode_object(decoder, container_json, "lifecycle");
    const json_t *json = model_decode_object(decoder, lifecycle, key);
    *action = NO_ACTION;
    if (json != NULL)
        decode_action(decoder, json, container, action);
}

static void decode_probe(struct model_decoder *decoder, const json_t *container_json,
                         const char *key, const struct model_container *container,
                         struct model_probe *probe)
{
    const json_t *json = model_decode_object(decoder, container_json, key);
    *probe = (struct model_probe){.action = NO_ACTION, .grace_seconds = -1};
    if (json == NULL)
        return;
    decode_action(decoder, json, container, &probe->action);
    probe->initial_delay_seconds =
        (uint32_t)model_decode_integer(decoder, json, "initialDelaySeconds", 0, 0, INT32_MAX);
    probe->period_seconds =
        (uint32_t)model_decode_integer(decoder, json, "periodSeconds", 10, 1, INT32_MAX);
    probe->timeout_seconds =
        (uint32_t)model_decode_integer(decoder, json, "timeoutSeconds", 1, 1, INT32_MAX);
    probe->success_threshold =
        (uint32_t)model_decode_integer(decoder, json, "successThreshold", 1, 1, INT32_MAX);
    probe->failure_threshold =
        (uint32_t)model_decode_integer(decoder, json, "failureThreshold", 3, 1, INT32_MAX);
    probe->grace_seconds =
        model_decode_integer(decoder, json, "terminationGracePeriodSeconds", -1, 1, INT32_MAX);
}

enum model_pull_policy model_decode_pull_policy(struct model_decoder *decoder, const json_t *json,
                                                const char *key)
{
    static const char *const policies[] = {"IfNotPresent", "Always", "Never", NULL};
    return (enum model_pull_policy)model_decode_choice(decoder, json, key, policies, 0);
}

void model_decode_container(struct model_decoder *decoder,
                            const struct model_container_context *context, json_t *json,
                            struct model_container *ret_container)
{
    struct model_container container = {
        .name = model_decode_text(decoder, json, "name"),
        .image = model_decode_text(decoder, json, "image"),
        .pull_policy = model_decode_pull_policy(decoder, json, "imagePullPolicy"),
        .stop_signal = model_decode_text(decoder, model_decode_object(decoder, json, "lifecycle"),
                                         "stopSignal"),
        .sidecar = model_container_is_sidecar(json),
        .restarts_for_cpu = restarts_for(json, "cpu"),
        .restarts_for_memory = restarts_for(json, "memory"),
        .input = model_decode_boolean(decoder, json, "stdin", false),
        .input_once = model_decode_boolean(decoder, json, "stdinOnce", false),
        .terminal = model_decode_boolean(decoder, json, "tty", false),
        .message_path = model_decode_text(decoder, json, "terminationMessagePath"),
        .command = decode_strings(decoder, json, "command"),
        .args = decode_strings(decoder, json, "args"),
        .working_directory = model_decode_text(decoder, json, "workingDir")};
    if (container.message_path[0] == '\0')
        container.message_path = "/dev/termination-log";
    decode_env_from(decoder, json, &container);
    decode_env(decoder, json, &container);
    decode_ports(decoder, context, json, &container);
    decode_mounts(decoder, context, json, &container);
    decode_resources(decoder, json, &container.resources);
    decode_security(decoder, context->pod_security, json, &container.security);
    decode_app_armor(decoder, context->pod, json, &container.security);
    decode_probe(decoder, json, "startupProbe", &container, &container.startup);
    decode_probe(decoder, json, "readinessProbe", &container, &container.readiness);
    decode_probe(decoder, json, "livenessProbe", &container, &container.liveness);
    decode_hook(decoder, json, "postStart", &container, &container.post_start);
    decode_hook(decoder, json, "preStop", &container, &container.pre_stop);
    drop_if_portless(&container.liveness.action);
    drop_if_portless(&container.pre_stop);
    if (container.name[0] == '\0' || container.image[0] == '\0')
        model_decode_fail(decoder, "a container");
    *ret_container = container;
}
