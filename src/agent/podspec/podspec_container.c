/* Translates a container, with its probes and mounts, into the runtime's description of it. */
#include <string.h>

#include "base/integer.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/pod/command_and_env.h"
#include "model/pod/huge_pages.h"
#include "model/pod/user.h"
#include "src/agent/podspec/grant.h"
#include "src/agent/podspec/podspec.h"

static const char *text_or(const char *text, const char *otherwise)
{
    return text[0] != '\0' ? text : otherwise;
}

/* ---- Probes and hooks */

/* Returns 0 for a name that none of the container's ports has. */
static uint16_t port_number(const struct kube_container *spec, struct kube_int_or_string port)
{
    if (port.text[0] == '\0')
        return port.number > 0 && port.number <= UINT16_MAX ? (uint16_t)port.number : 0;
    const struct kube_container_port *named = KUBE_FIND(spec->ports, name, port.text);
    return named != NULL ? (uint16_t)named->container_port : 0;
}

/* Builds the request target as the kubelet does: adds a leading "/", escapes invalid characters and
 * drops the fragment (RFC 9110 7.1). */
static const char *request_target(struct podspec *podspec, const char *path)
{
    const struct bytes text = {(const uint8_t *)path, strcspn(path, "#")};
    buf_auto_t target = BUF_INIT;
    buf_append_text(&target, path[0] != '/' ? "/" : "");
    for (size_t i = 0; i < text.size_bytes; i++)
        percent_escape_except(&target, (struct bytes){&text.data[i], 1},
                              percent_escaped_at(text, i) >= 0 ? "%" : "!$&'()*+,/:;=?@[]");
    return podspec_strdup(podspec, buf_text(&target));
}

/* Handles the actions that both probes and hooks have. */
static struct runtime_action build_action(struct podspec *podspec,
                                          const struct kube_container *spec,
                                          struct model_strings command,
                                          const struct kube_http_get_action *http)
{
    if (!http->is_set)
        return (struct runtime_action){.kind = command.count > 0 ? RUNTIME_ACTION_EXEC
                                                                 : RUNTIME_ACTION_NONE,
                                       .argv = command.items,
                                       .argv_count = command.count};
    struct runtime_http_header *headers =
        arena_alloc(&podspec->arena, http->http_headers.count + 1, sizeof(*headers));
    struct runtime_action action = {.kind = RUNTIME_ACTION_HTTP,
                                    .host = text_or(http->host, NULL),
                                    .port = port_number(spec, http->port),
                                    .path = request_target(podspec, http->path),
                                    .headers = headers,
                                    .tls = http->scheme == KUBE_SCHEME_HTTPS};
    KUBE_FOREACH (header, http->http_headers)
        headers[action.headers_count++] = (struct runtime_http_header){header->name, header->value};
    return action;
}

static struct runtime_action build_hook(struct podspec *podspec, const struct kube_container *spec,
                                        const struct kube_lifecycle_handler *hook)
{
    if (hook->sleep->is_set)
        return (struct runtime_action){.kind = RUNTIME_ACTION_SLEEP,
                                       .sleep_ms = podspec_ms(hook->sleep->seconds)};
    return build_action(podspec, spec, hook->exec->command, hook->http_get);
}

/* `command` is the probe's command with $(NAME) expanded. */
static struct runtime_probe build_probe(struct podspec *podspec, const struct kube_container *spec,
                                        const struct kube_probe *probe,
                                        struct model_strings command)
{
    if (!probe->is_set)
        return (struct runtime_probe){0};
    struct runtime_action action = build_action(podspec, spec, command, probe->http_get);
    if (probe->tcp_socket->is_set)
        action = (struct runtime_action){.kind = RUNTIME_ACTION_TCP,
                                         .host = text_or(probe->tcp_socket->host, NULL),
                                         .port = port_number(spec, probe->tcp_socket->port)};
    else if (probe->grpc->is_set)
        action = (struct runtime_action){.kind = RUNTIME_ACTION_GRPC,
                                         .port = (uint16_t)probe->grpc->port,
                                         .path = probe->grpc->service};
    return (struct runtime_probe){
        .action = action,
        .initial_delay_ms = podspec_ms(probe->initial_delay_seconds),
        .period_ms = podspec_ms(probe->period_seconds),
        .timeout_ms = podspec_ms(probe->timeout_seconds),
        .success_threshold = probe->success_threshold,
        .failure_threshold = probe->failure_threshold,
        .grace_ms = podspec_ms(probe->termination_grace_period_seconds),
    };
}

static bool lacks_port(const struct runtime_action *action)
{
    return (action->kind == RUNTIME_ACTION_HTTP || action->kind == RUNTIME_ACTION_TCP) &&
           action->port == 0;
}

static void build_actions(struct podspec *podspec, const struct kube_container *spec,
                          const struct model_process *process, struct runtime_container *container)
{
    container->startup_probe = build_probe(podspec, spec, spec->startup_probe, process->startup);
    container->readiness_probe =
        build_probe(podspec, spec, spec->readiness_probe, process->readiness);
    container->liveness_probe = build_probe(podspec, spec, spec->liveness_probe, process->liveness);
    container->post_start = build_hook(podspec, spec, spec->lifecycle->post_start);
    container->pre_stop = build_hook(podspec, spec, spec->lifecycle->pre_stop);
    /* The kubelet cannot run an action whose named port does not exist. That has no consequence for
     * these two. The runtime rejects the others. */
    if (lacks_port(&container->liveness_probe.action))
        container->liveness_probe = (struct runtime_probe){0};
    if (lacks_port(&container->pre_stop))
        container->pre_stop = (struct runtime_action){0};
}

/* ---- Mounts */

static bool stays_in_volume(const char *path)
{
    for (const char *part = path; *part != '\0'; part += strspn(part, "/")) {
        size_t length = strcspn(part, "/");
        if (length == 0 || (length == 2 && memcmp(part, "..", 2) == 0))
            return false;
        part += length;
    }
    return true;
}

static int build_mounts(struct podspec *podspec, const struct kube_container *spec,
                        const struct model_process *process, struct runtime_container *container,
                        struct error *error)
{
    static const enum runtime_recursion recursions[] = {
        [KUBE_RECURSION_IF_POSSIBLE] = RUNTIME_RECURSION_IF_POSSIBLE,
        [KUBE_RECURSION_ENABLED] = RUNTIME_RECURSION_REQUIRED,
    };
    struct runtime_mount *mounts =
        arena_alloc(&podspec->arena, spec->volume_mounts.count + 1, sizeof(*mounts));
    container->mounts = mounts;
    KUBE_FOREACH (mount, spec->volume_mounts) {
        const char *sub_path = process->sub_paths[container->mounts_count];
        const struct model_volume *volume = model_pod_volume(&podspec->spec, mount->name);
        const bool is_shared = mount->mount_propagation == KUBE_PROPAGATION_BIDIRECTIONAL;
        /* Validation cannot check a subPathExpr, because its variables are known only now. */
        if (!stays_in_volume(sub_path))
            return error_set(
                error, ERROR_INVALID,
                "container %s: the subPathExpr of the mount at %.100s must expand to a "
                "relative path without \"..\"",
                spec->name, mount->mount_path);
        mounts[container->mounts_count++] = (struct runtime_mount){
            .volume = volume->name,
            .target = mount->mount_path,
            .sub_path = text_or(sub_path, NULL),
            .propagation = !is_shared                               ? RUNTIME_PROPAGATION_NONE
                           : volume->kind == MODEL_VOLUME_HOST_PATH ? RUNTIME_PROPAGATION_NODE
                                                                    : RUNTIME_PROPAGATION_POD,
            .read_only = mount->read_only || volume->read_only,
            .recursion = recursions[mount->recursive_read_only],
        };
    }
    return 0;
}

/* ---- The process */

/* As in containerd, a privileged container gets only a profile that it names. */
static const char *app_armor_of(const struct kube_security_context *security)
{
    const struct kube_app_armor_profile *profile = security->app_armor_profile;
    if (!profile->is_set || profile->type == KUBE_PROFILE_TYPE_UNCONFINED)
        return NULL;
    return text_or(profile->localhost_profile,
                   security->privileged ? NULL : RUNTIME_APP_ARMOR_DEFAULT);
}

static void build_security(struct podspec *podspec, const struct kube_security_context *security,
                           struct runtime_container *container)
{
    const struct kube_pod_security_context *pod = podspec->spec.fields.security_context;
    uint32_t *groups =
        arena_alloc(&podspec->arena, pod->supplemental_groups.count + 1, sizeof(*groups));
    KUBE_FOREACH (group, pod->supplemental_groups)
        groups[container->groups_count++] = (uint32_t)group;
    if (pod->has_fs_group)
        groups[container->groups_count++] = (uint32_t)pod->fs_group;
    container->groups = groups;
    container->has_strict_groups = pod->supplemental_groups_policy == KUBE_GROUPS_POLICY_STRICT;
    container->app_armor = app_armor_of(security);
    container->run_as_uid =
        security->has_run_as_user ? (int64_t)security->run_as_user : RUNTIME_ID_UNSET;
    container->run_as_gid =
        security->has_run_as_group ? (int64_t)security->run_as_group : RUNTIME_ID_UNSET;
    container->must_not_be_root = security->run_as_non_root;
    container->read_only_rootfs = security->read_only_root_filesystem;
    container->privileged = security->privileged;
    container->no_new_privs = !security->allow_privilege_escalation;
    if (security->seccomp_profile->type == KUBE_PROFILE_TYPE_UNCONFINED) {
        container->seccomp = RUNTIME_SECCOMP_UNCONFINED;
    } else if (security->seccomp_profile->localhost_profile[0] != '\0') {
        container->seccomp = RUNTIME_SECCOMP_LOCALHOST;
        container->seccomp_profile = security->seccomp_profile->localhost_profile;
    }
    container->caps_add = security->capabilities->add.items;
    container->caps_add_count = security->capabilities->add.count;
    container->caps_drop = security->capabilities->drop.items;
    container->caps_drop_count = security->capabilities->drop.count;
}

static struct model_strings texts_of(const struct image_strings *texts)
{
    return (struct model_strings){.items = (const char *const *)texts->items,
                                  .count = texts->count};
}

static int build_process(struct podspec *podspec, const struct kube_container *spec,
                         const struct image *image, struct runtime_container *container,
                         struct model_process *process, struct error *error)
{
    const struct model_process_image own = {.entrypoint = texts_of(&image->config.entrypoint),
                                            .command = texts_of(&image->config.command),
                                            .env = texts_of(&image->config.env)};
    struct model_process_fault fault;
    if (model_process_build(&podspec->spec, spec, &own, &podspec->facts, &podspec->arena, process,
                            &fault, error) < 0)
        return error_prefix(error, "container %s: %s", spec->name, fault.field);
    if (process->argv_count == 0)
        return error_set(
            error, ERROR_INVALID,
            "container %s: neither image %s nor the pod specifies a command; set command",
            spec->name, spec->image);
    struct runtime_env *env = arena_alloc(&podspec->arena, process->env_count + 1, sizeof(*env));
    for (size_t i = 0; i < process->env_count; i++)
        env[i] = (struct runtime_env){.name = process->env[i].key, .value = process->env[i].value};
    container->env = env;
    container->env_count = process->env_count;
    container->argv = process->argv;
    container->argv_count = process->argv_count;
    return 0;
}

/* Sets a device's variable, overriding any value from the image. */
static void set_variable(struct runtime_env *env, size_t *count, const struct runtime_env *variable)
{
    size_t at = 0;
    while (at < *count && !string_equal(env[at].name, variable->name))
        at++;
    env[at] = *variable;
    *count += at == *count;
}

static void build_devices(struct podspec *podspec, const struct podspec_grant *grant,
                          struct runtime_container *container)
{
    const struct device_edits *edits = &grant->edits;
    size_t count = container->env_count;
    struct runtime_env *env =
        arena_alloc(&podspec->arena, count + edits->variables_count + 1, sizeof(*env));
    uint32_t *groups = arena_alloc(
        &podspec->arena, container->groups_count + edits->groups_count + 1, sizeof(*groups));
    for (size_t i = 0; i < count; i++)
        env[i] = container->env[i];
    for (size_t i = 0; i < edits->variables_count; i++)
        set_variable(env, &count, &edits->variables[i]);
    memcpy(groups, container->groups, container->groups_count * sizeof(*groups));
    for (size_t i = 0; i < edits->groups_count; i++)
        groups[container->groups_count++] = edits->groups[i];
    container->env = env;
    container->env_count = count;
    container->groups = groups;
    container->devices = edits->nodes;
    container->devices_count = edits->nodes_count;
    container->files = edits->files;
    container->files_count = edits->files_count;
    container->hooks = edits->hooks;
    container->hooks_count = edits->hooks_count;
    container->allocated_devices = grant->held;
    container->allocated_devices_count = grant->held_count;
}

/* containerd mounts a copy of each VOLUME, which therefore stays writable on a read-only root. */
static int build_writable_dirs(const struct image *image, struct runtime_container *container,
                               struct error *error)
{
    const struct model_strings volumes = texts_of(&image->config.volumes);
    if (!container->read_only_rootfs)
        return 0;
    if (volumes.count > RUNTIME_WRITABLE_DIRS_MAX)
        return error_set(
            error, ERROR_LIMIT,
            "container %s: with readOnlyRootFilesystem, an image is limited to %d VOLUMEs",
            container->name, RUNTIME_WRITABLE_DIRS_MAX);
    container->writable_dirs = volumes.items;
    container->writable_dirs_count = volumes.count;
    return 0;
}

static int build_huge_pages(struct podspec *podspec, const struct kube_container *spec,
                            struct runtime_resources *resources, struct error *error)
{
    struct runtime_huge_pages *list =
        arena_alloc(&podspec->arena, spec->resources->limits.count + 1, sizeof(*list));
    resources->huge_pages = list;
    KUBE_FOREACH (limit, spec->resources->limits) {
        const uint64_t page_bytes = model_huge_page_bytes(limit.key);
        const uint64_t bytes = model_units_of(spec->resources, limit.key) * page_bytes;
        if (bytes != 0)
            list[resources->huge_pages_count++] = (struct runtime_huge_pages){page_bytes, bytes};
    }
    if (resources->huge_pages_count > RUNTIME_PAGE_SIZES_MAX)
        return error_set(error, ERROR_LIMIT, "container %s: no node has more than %d page sizes",
                         spec->name, RUNTIME_PAGE_SIZES_MAX);
    return 0;
}

static const char *user_of(const struct podspec *podspec, const struct kube_container *spec,
                           const struct image *image)
{
    const char *value = model_pairs_get(&podspec->spec.annotations, MODEL_ANNOTATION_USER);
    size_t length = strlen(spec->name);
    return value != NULL && string_has_prefix(value, spec->name) && value[length] == '='
               ? value + length + 1
               : image->config.user;
}

int podspec_build_container(struct podspec *podspec, const struct podspec_place *place,
                            size_t index, struct runtime_container *container, struct error *error)
{
    const struct kube_container *spec = podspec->spec.all_containers.items[index];
    const struct kube_pod_spec *pod = &podspec->spec.fields;
    const struct image *image = podspec->images[index];
    const struct container_size size = model_effective_size(&podspec->spec, spec);
    struct model_process process;
    *container = (struct runtime_container){
        .name = spec->name,
        .init_container = index < pod->init_containers.count,
        .sidecar = spec->restart_policy == KUBE_RESTART_POLICY_ALWAYS,
        .pids = pod->host_pid                  ? RUNTIME_PIDS_HOST
                : pod->share_process_namespace ? RUNTIME_PIDS_POD
                                               : RUNTIME_PIDS_CONTAINER,
        .input = spec->stdin_value,
        .input_once = spec->stdin_once,
        .terminal = spec->tty,
        .message_path = text_or(spec->termination_message_path, "/dev/termination-log"),
        .image = spec->image,
        .layers = (const char *const *)image->lowerdirs.items,
        .layers_count = image->lowerdirs.count,
        .cwd = text_or(spec->working_dir, text_or(image->config.working_dir, NULL)),
        .user = user_of(podspec, spec, image),
        .resources = {.cpu_request_milli = saturate_u32(size.cpu_request_milli),
                      .cpu_limit_milli = saturate_u32(size.cpu_limit_milli),
                      .memory_request_bytes = size.memory_request_bytes,
                      .memory_limit_bytes = size.memory_limit_bytes,
                      .disk_limit_bytes = model_limit_of(spec->resources, "ephemeral-storage"),
                      .disk_request_bytes = model_request_of(spec->resources, "ephemeral-storage")},
        .stop_signal =
            image_stop_signal(text_or(spec->lifecycle->stop_signal, image->config.stop_signal)),
        .oom_score_adj = model_oom_score_adj(&podspec->spec, spec, place->pods_memory_bytes),
    };
    if (build_process(podspec, spec, image, container, &process, error) < 0 ||
        build_mounts(podspec, spec, &process, container, error) < 0 ||
        build_huge_pages(podspec, spec, &container->resources, error) < 0)
        return -1;
    build_security(podspec, spec->security_context, container);
    if (podspec->grants[index] != NULL)
        build_devices(podspec, podspec->grants[index], container);
    for (size_t i = 0; i < podspec->images_count; i++)
        container->locks_memory = container->locks_memory || podspec->grants[i] != NULL;
    build_actions(podspec, spec, &process, container);
    return build_writable_dirs(image, container, error);
}
