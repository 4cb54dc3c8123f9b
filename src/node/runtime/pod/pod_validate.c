/* Validates pod specs before the runtime acts on them. Manifests are checked earlier, with line
 * numbers. This last check ensures that no name or path can escape its directory. */
#include <limits.h>
#include <string.h>

#include "base/pod_rules.h"
#include "base/text.h"
#include "runtime/pod.h"
#include "src/node/runtime/policy/capabilities.h"
#include "src/node/runtime/volumes/driver.h"

static bool is_hex_id(const char *text)
{
    return text != NULL && strlen(text) == RUNTIME_POD_ID_CHARS &&
           strspn(text, "0123456789abcdef") == RUNTIME_POD_ID_CHARS;
}

static bool has_dot_dot(const char *path)
{
    for (const char *at = path; (at = strstr(at, "..")) != NULL; at += 2)
        if ((at == path || at[-1] == '/') && (at[2] == '/' || at[2] == 0))
            return true;
    return false;
}

static bool stays_below(const char *path)
{
    return path[0] != '/' && !has_dot_dot(path) && strlen(path) < PATH_MAX;
}

static int validate_action(const struct runtime_action *action, const char *what, bool is_probe,
                           struct error *error)
{
    switch (action->kind) {
    case RUNTIME_ACTION_NONE:
        return 0;
    case RUNTIME_ACTION_EXEC:
        if (action->argv_count == 0 || action->argv[0][0] == 0)
            return error_set(error, ERROR_INVALID, "%s: exec requires a command", what);
        return 0;
    case RUNTIME_ACTION_HTTP:
    case RUNTIME_ACTION_TCP:
        if (action->port == 0)
            return error_set(error, ERROR_INVALID, "%s: the container has no such port", what);
        if (action->path != NULL && !podrules_is_request_target(action->path))
            return error_set(error, ERROR_INVALID, "%s: path \"%s\" is not an absolute URL path",
                             what, action->path);
        if (action->headers_count > RUNTIME_HEADERS_MAX)
            return error_set(error, ERROR_LIMIT, "%s: at most %d headers are allowed", what,
                             RUNTIME_HEADERS_MAX);
        for (size_t i = 0; i < action->headers_count; i++)
            if (!podrules_is_header_name(action->headers[i].name) ||
                !podrules_is_header_value(action->headers[i].value))
                return error_set(error, ERROR_INVALID, "%s has a malformed header", what);
        return 0;
    case RUNTIME_ACTION_LISTEN:
        return action->path != NULL ? 0 : error_set(error, ERROR_INVALID, "%s has no ports", what);
    case RUNTIME_ACTION_GRPC:
        if (!is_probe || action->port == 0)
            return error_set(error, ERROR_INVALID,
                             "%s: grpc is only valid in probes and requires a port", what);
        if (action->path != NULL && strlen(action->path) > POD_GRPC_SERVICE_BYTES_MAX)
            return error_set(error, ERROR_LIMIT, "%s: the gRPC service name is too long", what);
        return 0;
    case RUNTIME_ACTION_SLEEP:
        if (is_probe)
            return error_set(error, ERROR_INVALID, "%s: sleep is not valid in probes", what);
        return 0;
    }
    return error_set(error, ERROR_INVALID, "%s: unknown handler type", what);
}

static int validate_actions(const struct runtime_container *container, struct error *error)
{
    if (validate_action(&container->startup_probe.action, "startupProbe", true, error) < 0 ||
        validate_action(&container->readiness_probe.action, "readinessProbe", true, error) < 0 ||
        validate_action(&container->liveness_probe.action, "livenessProbe", true, error) < 0 ||
        validate_action(&container->post_start, "postStart", false, error) < 0 ||
        validate_action(&container->pre_stop, "preStop", false, error) < 0)
        return -1;
    return 0;
}

static int validate_volumes(const struct runtime_pod *pod, struct error *error)
{
    if (pod->volumes_count > RUNTIME_VOLUMES_MAX)
        return error_set(error, ERROR_LIMIT, "a pod can have at most %d volumes",
                         RUNTIME_VOLUMES_MAX);
    for (size_t i = 0; i < pod->volumes_count; i++) {
        const struct runtime_volume *volume = &pod->volumes[i];
        if (!podrules_is_label(volume->name))
            return error_set(error, ERROR_INVALID,
                             "the name of the volume at index %zu is not a DNS label", i);
        for (size_t j = 0; j < i; j++)
            if (string_equal(pod->volumes[j].name, volume->name))
                return error_set(error, ERROR_INVALID, "two volumes are named %s", volume->name);
        const struct volume_driver *driver = volume_driver_of(volume);
        if (driver == NULL)
            return error_set(error, ERROR_INVALID, "volume %s is of an unknown type", volume->name);
        if (driver->validate != NULL && driver->validate(volume, error) < 0)
            return error_prefix(error, "volume %s", volume->name);
    }
    return 0;
}

static bool has_volume(const struct runtime_pod *pod, const char *name)
{
    for (size_t i = 0; i < pod->volumes_count; i++)
        if (string_equal(pod->volumes[i].name, name))
            return true;
    return false;
}

static int validate_mounts(const struct runtime_pod *pod, const struct runtime_container *container,
                           struct error *error)
{
    if (container->mounts_count > RUNTIME_MOUNTS_MAX)
        return error_set(error, ERROR_LIMIT, "a container can have at most %d mounts",
                         RUNTIME_MOUNTS_MAX);
    for (size_t i = 0; i < container->mounts_count; i++) {
        const struct runtime_mount *mount = &container->mounts[i];
        if (mount->volume == NULL || !has_volume(pod, mount->volume))
            return error_set(error, ERROR_INVALID,
                             "the mount at index %zu is invalid: the pod has no volume named %s", i,
                             mount->volume ? mount->volume : "(none)");
        if (mount->propagation != RUNTIME_PROPAGATION_NONE &&
            (!container->privileged || pod->users_base != 0))
            return error_set(error, ERROR_INVALID,
                             "mount of %s: Bidirectional propagation requires a privileged "
                             "container and hostUsers",
                             mount->volume);
        if (!podrules_is_mount_path(mount->target))
            return error_set(error, ERROR_INVALID, "mount of %s: invalid mount path \"%s\"",
                             mount->volume, string_or_empty(mount->target));
        if (mount->sub_path != NULL && !stays_below(mount->sub_path))
            return error_set(error, ERROR_INVALID,
                             "mount of %s: subPath must be relative, without \"..\"",
                             mount->volume);
    }
    return 0;
}

const char *runtime_hook_stage_name(enum runtime_hook_stage stage)
{
    static const char *const names[RUNTIME_HOOK_STAGES_COUNT] = {
        "prestart", "createRuntime", "createContainer", "startContainer", "poststart", "poststop"};
    return names[stage];
}

static bool is_below_dev(const char *path)
{
    return podrules_is_mount_path(path) && string_has_prefix(path, "/dev/") &&
           stays_below(path + 5);
}

static int validate_devices(const struct runtime_container *container, struct error *error)
{
    if (container->devices_count + container->host_devices_count > RUNTIME_DEVICES_MAX ||
        container->allocated_devices_count > RUNTIME_DEVICES_MAX ||
        container->files_count > RUNTIME_FILES_MAX || container->hooks_count > RUNTIME_HOOKS_MAX)
        return error_set(error, ERROR_LIMIT,
                         "a container can have at most %d devices, %d device mounts and %d hooks",
                         RUNTIME_DEVICES_MAX, RUNTIME_FILES_MAX, RUNTIME_HOOKS_MAX);
    for (size_t i = 0; i < container->hooks_count; i++)
        if (!podrules_is_path(container->hooks[i].path))
            return error_set(error, ERROR_INVALID, "the path of a hook is not absolute");
    for (size_t i = 0; i < container->devices_count; i++)
        if (!string_has_prefix(container->devices[i].path, "/dev/") ||
            !podrules_is_mount_path(container->devices[i].path))
            return error_set(error, ERROR_INVALID, "device \"%s\" is not under /dev",
                             container->devices[i].path);
    for (size_t i = 0; i < container->host_devices_count; i++)
        if (!is_below_dev(container->host_devices[i].source) ||
            !is_below_dev(container->host_devices[i].target))
            return error_set(error, ERROR_INVALID, "device \"%s\" is not under /dev",
                             container->host_devices[i].source);
    for (size_t i = 0; i < container->files_count; i++)
        if (!podrules_is_path(container->files[i].source) ||
            !podrules_is_mount_path(container->files[i].target))
            return error_set(error, ERROR_INVALID, "cannot mount %s at \"%s\": invalid path",
                             container->files[i].source, container->files[i].target);
    return 0;
}

static int validate_process(const struct runtime_container *container, struct error *error)
{
    if (container->argv_count == 0 || container->argv[0] == NULL)
        return error_set(error, ERROR_INVALID, "the container has no command to run");
    if (container->argv_count > RUNTIME_ARGUMENTS_MAX || container->env_count > RUNTIME_ENV_MAX)
        return error_set(error, ERROR_LIMIT,
                         "a container can have at most %d arguments and %d environment variables",
                         RUNTIME_ARGUMENTS_MAX, RUNTIME_ENV_MAX);
    for (size_t i = 0; i < container->env_count; i++)
        if (container->env[i].name == NULL || container->env[i].name[0] == 0 ||
            strchr(container->env[i].name, '=') != NULL || container->env[i].value == NULL)
            return error_set(error, ERROR_INVALID,
                             "environment variable %zu is invalid: the name is empty or contains "
                             "\"=\", or the value is missing",
                             i);
    if (container->cwd != NULL && (container->cwd[0] != '/' || strlen(container->cwd) >= PATH_MAX))
        return error_set(error, ERROR_INVALID, "working directory \"%s\" is not absolute",
                         container->cwd);
    if (container->groups_count > RUNTIME_GROUPS_MAX)
        return error_set(error, ERROR_LIMIT, "a container can have at most %d supplementary groups",
                         RUNTIME_GROUPS_MAX);
    if (container->run_as_uid < RUNTIME_ID_UNSET || container->run_as_uid >= UINT32_MAX ||
        container->run_as_gid < RUNTIME_ID_UNSET || container->run_as_gid >= UINT32_MAX)
        return error_set(error, ERROR_INVALID, "runAsUser or runAsGroup is out of range");
    if (container->stop_signal < 0 || container->stop_signal > 64)
        return error_set(error, ERROR_INVALID, "invalid stop signal %d", container->stop_signal);
    if (container->oom_score_adj < -1000 || container->oom_score_adj > 1000)
        return error_set(error, ERROR_INVALID, "oom_score_adj must be from -1000 to 1000");
    if (container->seccomp == RUNTIME_SECCOMP_LOCALHOST &&
        (container->seccomp_profile == NULL || !stays_below(container->seccomp_profile)))
        return error_set(error, ERROR_INVALID, "the seccomp profile must be a relative path");
    uint64_t mask;
    return caps_resolve(container, &mask, error);
}

static int validate_container(const struct runtime_pod *pod, size_t index, struct error *error)
{
    const struct runtime_container *container = &pod->containers[index];
    if (!podrules_is_label(container->name))
        return error_set(error, ERROR_INVALID,
                         "the name of the container at index %zu is not a DNS label", index);
    for (size_t j = 0; j < index; j++)
        if (string_equal(pod->containers[j].name, container->name))
            return error_set(error, ERROR_INVALID, "two containers are named %s", container->name);
    if ((container->sidecar && !container->init_container && container->ephemeral == NULL) ||
        (container->message_path != NULL && !podrules_is_mount_path(container->message_path)))
        return error_set(error, ERROR_INVALID,
                         "container %s: a sidecar must be an init container, and "
                         "terminationMessagePath must be a valid absolute path",
                         container->name);
    if (volume_validate_layers(container->layers, container->layers_count, error) < 0 ||
        validate_process(container, error) < 0 || validate_mounts(pod, container, error) < 0 ||
        validate_devices(container, error) < 0 || validate_actions(container, error) < 0)
        return error_prefix(error, "container %s", container->name);
    return 0;
}

static int validate_shared_network(const struct runtime_pod *pod, struct error *error)
{
    if ((pod->offered_network != NULL || pod->joined_network != NULL) &&
        (pod->host_network || pod->users_base != 0))
        return error_set(
            error, ERROR_INVALID,
            "a shared network cannot be combined with hostNetwork or hostUsers: false");
    if (pod->joined_network != NULL && (pod->offered_network != NULL || pod->ports_count > 0))
        return error_set(error, ERROR_INVALID,
                         "a pod that joins a network can neither offer one nor have host ports");
    return 0;
}

int runtime_pod_validate(const struct runtime_pod *pod, struct error *error)
{
    if (!is_hex_id(pod->id))
        return error_set(error, ERROR_INVALID, "the pod ID is not %d hex digits",
                         RUNTIME_POD_ID_CHARS);
    if (pod->name == NULL || pod->name[0] == 0 || strlen(pod->name) > RUNTIME_NAME_CHARS_MAX ||
        strpbrk(pod->name, "/ \t\r\n") != NULL)
        return error_set(error, ERROR_INVALID, "pod %s: invalid name", pod->id);
    if (pod->hostname != NULL && strpbrk(pod->hostname, "/ \t\r\n") != NULL)
        return error_set(error, ERROR_INVALID, "pod %s: invalid hostname", pod->name);
    if (pod->tag_bytes > RUNTIME_TAG_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "pod %s has a metadata tag larger than %d bytes",
                         pod->name, RUNTIME_TAG_BYTES_MAX);
    if (pod->containers_count == 0 || pod->containers_count > RUNTIME_CONTAINERS_MAX)
        return error_set(error, ERROR_INVALID, "pod %s: must have 1 to %d containers", pod->name,
                         RUNTIME_CONTAINERS_MAX);
    if (pod->users_base != 0 &&
        (pod->host_network || pod->host_ipc || pod->containers[0].pids == RUNTIME_PIDS_HOST))
        return error_set(error, ERROR_INVALID,
                         "pod %s: hostUsers: false cannot be combined with host namespaces",
                         pod->name);
    if (validate_shared_network(pod, error) < 0)
        return error_prefix(error, "pod %s", pod->name);
    bool has_main = false;
    if (validate_volumes(pod, error) < 0)
        return error_prefix(error, "pod %s", pod->name);
    for (size_t i = 0; i < pod->containers_count; i++) {
        if (validate_container(pod, i, error) < 0)
            return error_prefix(error, "pod %s", pod->name);
        has_main = has_main || !pod->containers[i].init_container;
    }
    if (!has_main)
        return error_set(error, ERROR_INVALID, "pod %s: has only init containers", pod->name);
    return 0;
}
