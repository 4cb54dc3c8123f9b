#include "decode_container.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/jsontext.h"
#include "decode_value.h"

#define ID_MAX 2147483647

static struct spec_texts decode_texts(struct spec_decoder *decoder, const json_t *object,
                                      const char *key)
{
    struct spec_texts texts;
    texts.items = spec_decode_texts(decoder, object, key, &texts.count);
    return texts;
}

/* --- environment --- */

static void decode_env_from(struct spec_decoder *decoder, const json_t *json,
                            struct spec_container *container)
{
    const json_t *list = spec_decode_list(decoder, json, "envFrom");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_env_from *from = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_env_from, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        const json_t *secret = spec_decode_object(decoder, item, "secretRef");
        const json_t *object =
            secret != NULL ? secret : spec_decode_object(decoder, item, "configMapRef");
        from[i] = (struct spec_env_from){
            .prefix = spec_decode_text(decoder, item, "prefix"),
            .object = spec_decode_reference(decoder, secret != NULL ? "secrets" : "configmaps",
                                            spec_decode_text(decoder, object, "name")),
            .optional = spec_decode_boolean(decoder, object, "optional", false)};
    }
    container->env_from = from;
    container->env_from_count = count;
}

static void decode_env(struct spec_decoder *decoder, const json_t *json,
                       struct spec_container *container)
{
    const json_t *list = spec_decode_list(decoder, json, "env");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_env *env = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_env, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        env[i].name = spec_decode_text(decoder, item, "name");
        const json_t *from = spec_decode_object(decoder, item, "valueFrom");
        if (from != NULL)
            env[i].value = spec_decode_value(decoder, from);
        else
            env[i].value.text = spec_decode_text(decoder, item, "value");
    }
    container->env = env;
    container->env_count = count;
}

/* --- ports, mounts, resources --- */

static void decode_ports(struct spec_decoder *decoder, const struct spec_container_context *context,
                         const json_t *json, struct spec_container *container)
{
    const json_t *list = spec_decode_list(decoder, json, "ports");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_port *ports = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_port, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        ports[i] = (struct spec_port){
            .name = spec_decode_text(decoder, item, "name"),
            .container_port =
                (uint16_t)spec_decode_integer(decoder, item, "containerPort", 0, 1, 65535),
            .host_port = (uint16_t)spec_decode_host_port(decoder, item, context->host_network),
            .host_ip = spec_decode_text(decoder, item, "hostIP"),
            .protocol = (enum spec_protocol)spec_decode_choice(
                decoder, item, "protocol", spec_protocol_names, SPEC_PROTOCOL_TCP)};
    }
    container->ports = ports;
    container->ports_count = count;
}

/* Paths are unique, and a parent path sorts before its children. */
static int compare_mounts(const void *a, const void *b)
{
    return strcmp(((const struct spec_mount *)a)->path, ((const struct spec_mount *)b)->path);
}

static void decode_mounts(struct spec_decoder *decoder,
                          const struct spec_container_context *context, const json_t *json,
                          struct spec_container *container)
{
    const json_t *list = spec_decode_list(decoder, json, "volumeMounts");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_mount *mounts = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_mount, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        const char *name = spec_decode_text(decoder, item, "name");
        size_t volume = 0;
        while (volume < context->volumes_count && strcmp(context->volumes[volume].name, name) != 0)
            volume++;
        if (volume == context->volumes_count)
            spec_decode_fail(decoder, "volumeMounts");
        mounts[i] = (struct spec_mount){
            .volume = volume,
            .path = spec_decode_text(decoder, item, "mountPath"),
            .sub_path = spec_decode_text(decoder, item, "subPath"),
            .read_only = spec_decode_boolean(decoder, item, "readOnly", false),
            .is_shared =
                strcmp(spec_decode_text(decoder, item, "mountPropagation"), "Bidirectional") == 0};
        if (json_object_get(item, "subPathExpr") != NULL) {
            mounts[i].sub_path = spec_decode_text(decoder, item, "subPathExpr");
            mounts[i].sub_path_expands = true;
        }
    }
    qsort(mounts, count, sizeof(mounts[0]), compare_mounts);
    container->mounts = mounts;
    container->mounts_count = count;
}

static void decode_resources(struct spec_decoder *decoder, json_t *json,
                             struct spec_container_resources *resources)
{
    json_t *both = spec_decode_object(decoder, json, "resources");
    json_t *requests = spec_decode_object(decoder, both, "requests");
    json_t *limits = spec_decode_object(decoder, both, "limits");
    resources->cpu_limit_milli = spec_decode_cpu(decoder, limits, "cpu");
    resources->memory_limit_bytes = spec_decode_whole(decoder, limits, "memory");
    resources->ephemeral_limit_bytes = spec_decode_whole(decoder, limits, "ephemeral-storage");
    resources->cpu_request_milli = json_object_get(requests, "cpu") != NULL
                                       ? spec_decode_cpu(decoder, requests, "cpu")
                                       : resources->cpu_limit_milli;
    resources->memory_request_bytes = json_object_get(requests, "memory") != NULL
                                          ? spec_decode_whole(decoder, requests, "memory")
                                          : resources->memory_limit_bytes;
    resources->ephemeral_request_bytes =
        json_object_get(requests, "ephemeral-storage") != NULL
            ? spec_decode_whole(decoder, requests, "ephemeral-storage")
            : resources->ephemeral_limit_bytes;
    resources->extended = spec_decode_extended(decoder, limits, &resources->extended_count);
}

/* --- security --- */

/* Returns the container's securityContext if it sets `key`, or else the pod's. */
static const json_t *nearer(const json_t *own, const json_t *pod, const char *key)
{
    return json_object_get(own, key) != NULL ? own : pod;
}

static int64_t decode_id(struct spec_decoder *decoder, const json_t *own, const json_t *pod,
                         const char *key)
{
    return spec_decode_integer(decoder, nearer(own, pod, key), key, SPEC_ID_NONE, 0, ID_MAX);
}

static void decode_security(struct spec_decoder *decoder, const json_t *pod, const json_t *json,
                            struct spec_security *security)
{
    const json_t *own = spec_decode_object(decoder, json, "securityContext");
    const json_t *capabilities = spec_decode_object(decoder, own, "capabilities");
    const json_t *seccomp =
        spec_decode_object(decoder, nearer(own, pod, "seccompProfile"), "seccompProfile");
    bool privileged = spec_decode_boolean(decoder, own, "privileged", false);
    *security = (struct spec_security){
        .run_as_user = decode_id(decoder, own, pod, "runAsUser"),
        .run_as_group = decode_id(decoder, own, pod, "runAsGroup"),
        .run_as_non_root =
            spec_decode_boolean(decoder, nearer(own, pod, "runAsNonRoot"), "runAsNonRoot", false),
        .read_only_root = spec_decode_boolean(decoder, own, "readOnlyRootFilesystem", false),
        /* Unlike in Kubernetes, privilege escalation is off by default (docs/adr/0008). */
        .no_new_privileges =
            !spec_decode_boolean(decoder, own, "allowPrivilegeEscalation", privileged),
        .privileged = privileged,
        .seccomp_unconfined = strcmp(spec_decode_text(decoder, seccomp, "type"), "Unconfined") == 0,
        .seccomp_profile = spec_decode_text(decoder, seccomp, "localhostProfile"),
        .capabilities_add = decode_texts(decoder, capabilities, "add"),
        .capabilities_drop = decode_texts(decoder, capabilities, "drop")};
}

/* --- probes and hooks --- */

static uint16_t decode_probe_port(struct spec_decoder *decoder, const json_t *action,
                                  const struct spec_container *container)
{
    const json_t *port = json_object_get(action, "port");
    if (!json_is_string(port))
        return (uint16_t)spec_decode_integer(decoder, action, "port", 0, 1, 65535);
    for (size_t i = 0; i < container->ports_count; i++)
        if (strcmp(container->ports[i].name, json_text(port)) == 0)
            return container->ports[i].container_port;
    spec_decode_fail(decoder, "port");
    return 0;
}

static void decode_headers(struct spec_decoder *decoder, const json_t *http,
                           struct spec_action *action)
{
    const json_t *list = spec_decode_list(decoder, http, "httpHeaders");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_pair *headers = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_pair, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        headers[i].key = spec_decode_text(decoder, item, "name");
        headers[i].value = spec_decode_text(decoder, item, "value");
    }
    action->headers = headers;
    action->headers_count = count;
}

static bool is_escape(const char *text)
{
    static const char hex[] = "0123456789abcdefABCDEF";
    return text[0] == '%' && text[1] != '\0' && strchr(hex, text[1]) != NULL && text[2] != '\0' &&
           strchr(hex, text[2]) != NULL;
}

/* Builds the request target as the kubelet does: adds a leading "/", escapes invalid characters and
 * drops the fragment (RFC 9110 7.1). */
static const char *decode_target(struct spec_decoder *decoder, const char *path)
{
    char *target = SPEC_ARENA_ARRAY(&decoder->arena, char, 3 * strlen(path) + 2);
    char *end = target;
    if (path[0] != '/')
        *end++ = '/';
    for (; *path != '\0' && *path != '#'; path++) {
        unsigned char c = (unsigned char)*path;
        if (c > 0x20 && c < 0x7f && strchr("\"<>\\^`{|}", c) == NULL &&
            (c != '%' || is_escape(path)))
            *end++ = (char)c;
        else
            end += snprintf(end, sizeof("%00"), "%%%02X", c);
    }
    return target;
}

static void decode_exec(struct spec_decoder *decoder, const json_t *exec,
                        struct spec_action *action)
{
    action->kind = SPEC_ACTION_EXEC;
    action->command = decode_texts(decoder, exec, "command");
    if (action->command.count == 0)
        spec_decode_fail(decoder, "command");
}

static void decode_http(struct spec_decoder *decoder, const json_t *http,
                        struct spec_action *action)
{
    action->kind = SPEC_ACTION_HTTP;
    action->target = decode_target(decoder, spec_decode_text(decoder, http, "path"));
    action->tls = strcmp(spec_decode_text(decoder, http, "scheme"), "HTTPS") == 0;
    decode_headers(decoder, http, action);
}

/* Decodes the action of a probe or hook. */
static void decode_action(struct spec_decoder *decoder, const json_t *json,
                          const struct spec_container *container, struct spec_action *action)
{
    const json_t *exec = spec_decode_object(decoder, json, "exec");
    const json_t *http = spec_decode_object(decoder, json, "httpGet");
    const json_t *tcp = spec_decode_object(decoder, json, "tcpSocket");
    const json_t *grpc = spec_decode_object(decoder, json, "grpc");
    const json_t *sleep = spec_decode_object(decoder, json, "sleep");
    const json_t *connects = http != NULL ? http : tcp != NULL ? tcp : grpc;
    if (connects != NULL) {
        action->port = decode_probe_port(decoder, connects, container);
        action->host = spec_decode_text(decoder, connects, "host");
    }
    if (exec != NULL) {
        decode_exec(decoder, exec, action);
    } else if (http != NULL) {
        decode_http(decoder, http, action);
    } else if (tcp != NULL) {
        action->kind = SPEC_ACTION_TCP;
    } else if (grpc != NULL) {
        action->kind = SPEC_ACTION_GRPC;
        action->service = spec_decode_text(decoder, grpc, "service");
    } else if (sleep != NULL) {
        action->kind = SPEC_ACTION_SLEEP;
        action->sleep_seconds =
            (uint32_t)spec_decode_integer(decoder, sleep, "seconds", 0, 0, INT32_MAX);
    } else {
        spec_decode_fail(decoder, "a probe or hook");
    }
}

#define NO_ACTION                                                                                  \
    (struct spec_action)                                                                           \
    {                                                                                              \
        .host = "", .target = "", .service = ""                                                    \
    }

static void decode_hook(struct spec_decoder *decoder, const json_t *container_json, const char *key,
                        const struct spec_container *container, struct spec_action *action)
{
    const json_t *lifecycle = spec_decode_object(decoder, container_json, "lifecycle");
    const json_t *json = spec_decode_object(decoder, lifecycle, key);
    *action = NO_ACTION;
    if (json != NULL)
        decode_action(decoder, json, container, action);
}

static void decode_probe(struct spec_decoder *decoder, const json_t *container_json,
                         const char *key, const struct spec_container *container,
                         struct spec_probe *probe)
{
    const json_t *json = spec_decode_object(decoder, container_json, key);
    *probe = (struct spec_probe){.action = NO_ACTION, .grace_seconds = -1};
    if (json == NULL)
        return;
    decode_action(decoder, json, container, &probe->action);
    probe->initial_delay_seconds =
        (uint32_t)spec_decode_integer(decoder, json, "initialDelaySeconds", 0, 0, INT32_MAX);
    probe->period_seconds =
        (uint32_t)spec_decode_integer(decoder, json, "periodSeconds", 10, 1, INT32_MAX);
    probe->timeout_seconds =
        (uint32_t)spec_decode_integer(decoder, json, "timeoutSeconds", 1, 1, INT32_MAX);
    probe->success_threshold =
        (uint32_t)spec_decode_integer(decoder, json, "successThreshold", 1, 1, INT32_MAX);
    probe->failure_threshold =
        (uint32_t)spec_decode_integer(decoder, json, "failureThreshold", 3, 1, INT32_MAX);
    probe->grace_seconds =
        spec_decode_integer(decoder, json, "terminationGracePeriodSeconds", -1, 1, INT32_MAX);
}

enum spec_pull_policy spec_decode_pull_policy(struct spec_decoder *decoder, const json_t *json,
                                              const char *key)
{
    static const char *const policies[] = {"IfNotPresent", "Always", "Never", NULL};
    return (enum spec_pull_policy)spec_decode_choice(decoder, json, key, policies, 0);
}

void spec_decode_container(struct spec_decoder *decoder,
                           const struct spec_container_context *context, json_t *json,
                           struct spec_container *ret_container)
{
    struct spec_container container = {
        .name = spec_decode_text(decoder, json, "name"),
        .image = spec_decode_text(decoder, json, "image"),
        .pull_policy = spec_decode_pull_policy(decoder, json, "imagePullPolicy"),
        .stop_signal =
            spec_decode_text(decoder, spec_decode_object(decoder, json, "lifecycle"), "stopSignal"),
        .sidecar = strcmp(spec_decode_text(decoder, json, "restartPolicy"), "Always") == 0,
        .input = spec_decode_boolean(decoder, json, "stdin", false),
        .input_once = spec_decode_boolean(decoder, json, "stdinOnce", false),
        .terminal = spec_decode_boolean(decoder, json, "tty", false),
        .message_path = spec_decode_text(decoder, json, "terminationMessagePath"),
        .command = decode_texts(decoder, json, "command"),
        .args = decode_texts(decoder, json, "args"),
        .working_directory = spec_decode_text(decoder, json, "workingDir")};
    if (container.message_path[0] == '\0')
        container.message_path = "/dev/termination-log";
    decode_env_from(decoder, json, &container);
    decode_env(decoder, json, &container);
    decode_ports(decoder, context, json, &container);
    decode_mounts(decoder, context, json, &container);
    decode_resources(decoder, json, &container.resources);
    decode_security(decoder, context->pod_security, json, &container.security);
    decode_probe(decoder, json, "startupProbe", &container, &container.startup);
    decode_probe(decoder, json, "readinessProbe", &container, &container.readiness);
    decode_probe(decoder, json, "livenessProbe", &container, &container.liveness);
    decode_hook(decoder, json, "postStart", &container, &container.post_start);
    decode_hook(decoder, json, "preStop", &container, &container.pre_stop);
    if (container.name[0] == '\0' || container.image[0] == '\0')
        spec_decode_fail(decoder, "a container");
    *ret_container = container;
}
