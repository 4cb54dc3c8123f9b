#include "src/node/runtime/launch/launch_build.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/node/runtime/common/ip.h"
#include "src/node/runtime/lifecycle/shared_network.h"
#include "src/node/runtime/policy/resource_requests.h"
#include "src/node/runtime/volumes/driver.h"

#define HOSTNAME_CHARS_MAX 63

static const char *path_in_pod(const struct managed_pod *pod, struct arena *arena, const char *rest)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(pod, path, rest);
    return arena_text(arena, path);
}

/* Returns "<place>/<name>/<rest>" in the pod's directory. */
static const char *path_of(const struct managed_pod *pod, struct arena *arena, const char *place,
                           const char *name, const char *rest)
{
    char text[512];
    TEXT_FORMAT(text, "%s/%s%s%s", place, name, rest ? "/" : "", rest ? rest : "");
    return path_in_pod(pod, arena, text);
}

const char *launch_hostname(const struct managed_pod *pod, struct arena *arena)
{
    const char *name = pod->spec.hostname ? pod->spec.hostname : pod->spec.name;
    if (pod->spec.host_network)
        name = pod->runtime->node_name;
    size_t length = strnlen(name, HOSTNAME_CHARS_MAX);
    while (length > 1 && (name[length - 1] == '-' || name[length - 1] == '.'))
        length--;
    return arena_text_n(arena, name, length);
}

static const char *source_of(const struct managed_pod *pod, struct arena *arena,
                             const struct runtime_volume *volume)
{
    return volume->kind == RUNTIME_VOLUME_HOST_PATH
               ? volume->host_path
               : path_of(pod, arena, "volumes", volume->name, NULL);
}

/* Returns true if any container mounts `volume` with RUNTIME_PROPAGATION_POD. */
static bool is_shared(const struct runtime_pod *spec, const char *volume)
{
    for (size_t i = 0; i < spec->containers_count; i++)
        for (size_t j = 0; j < spec->containers[i].mounts_count; j++) {
            const struct runtime_mount *mount = &spec->containers[i].mounts[j];
            if (mount->propagation == RUNTIME_PROPAGATION_POD &&
                string_equal(mount->volume, volume))
                return true;
        }
    return false;
}

static void build_shared(const struct managed_pod *pod, struct arena *arena,
                         struct launch_pod *launch)
{
    const struct runtime_pod *spec = &pod->spec;
    const char **shared = ARENA_NEW_ARRAY(arena, const char *, spec->volumes_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (is_shared(spec, spec->volumes[i].name))
            shared[count++] = source_of(pod, arena, &spec->volumes[i]);
    launch->shared = shared;
    launch->shared_count = count;
}

void launch_build_pod(const struct managed_pod *pod, struct arena *arena,
                      struct launch_pod *ret_launch)
{
    const struct runtime_pod *spec = &pod->spec;
    struct runtime_volume *volumes =
        ARENA_NEW_ARRAY(arena, struct runtime_volume, spec->volumes_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (volume_driver_of(&spec->volumes[i])->mount != NULL)
            volumes[count++] = spec->volumes[i];
    for (size_t i = 0; i < count; i++)
        if (volumes[i].kind == RUNTIME_VOLUME_HUGE_PAGES)
            volumes[i].size_limit_bytes = requests_huge_bytes(spec, volumes[i].page_bytes);
    *ret_launch = (struct launch_pod){
        .pod = *spec,
        .pod_id = spec->id,
        .hostname = launch_hostname(pod, arena),
        .host_network = spec->host_network,
        .host_ipc = spec->host_ipc,
        .users_base = spec->users_base,
        .sysctls = spec->sysctls,
        .sysctls_count = spec->sysctls_count,
        .has_fs_group = spec->has_fs_group,
        .fs_group = spec->fs_group,
        .volumes = volumes,
        .volumes_count = count,
        .volumes_dir = path_in_pod(pod, arena, "volumes"),
        .shm_dir = path_in_pod(pod, arena, "shm"),
        .empty_dir = path_in_pod(pod, arena, "empty"),
    };
    const struct managed_pod *provider =
        spec->joined_network != NULL ? shared_network_find(pod, &ERROR_INIT) : NULL;
    ret_launch->network_pod_id = provider != NULL ? provider->spec.id : NULL;
    /* These can be larger than a message. */
    ret_launch->pod.containers_count = ret_launch->pod.volumes_count = ret_launch->pod.ports_count =
        0;
    ret_launch->pod.hosts_extra = NULL;
    build_shared(pod, arena, ret_launch);
    groups_paths(&pod->runtime->groups, arena, spec->id, NULL, &ret_launch->cgroups);
}

static bool is_target(const struct runtime_container *container, const char *path)
{
    for (size_t i = 0; i < container->mounts_count; i++)
        if (string_equal(container->mounts[i].target, path))
            return true;
    return false;
}

static const char *address_text(const struct managed_pod *pod, char text[static IP_TEXT_BYTES_MAX])
{
    struct address address =
        pod->spec.host_network ? pod->runtime->host_address : pod->worker_address;
    return ip_format(&address, text);
}

/* Substitutes `address` for the placeholder. Returns `text` itself if it is NULL or has no
 * placeholder. */
static const char *with_address(struct arena *arena, const char *text, const char *address)
{
    const char *at = text != NULL ? strstr(text, RUNTIME_ENV_POD_IP) : NULL;
    if (at == NULL)
        return text;
    buf_auto_t replaced = BUF_INIT;
    for (; at != NULL; at = strstr(text, RUNTIME_ENV_POD_IP)) {
        buf_append(&replaced, text, (size_t)(at - text));
        buf_append_text(&replaced, address);
        text = at + strlen(RUNTIME_ENV_POD_IP);
    }
    buf_append_text(&replaced, text);
    return arena_text(arena, buf_text(&replaced));
}

/* Sets the source and flags of `bind` from the volume called `name`. */
static void set_source(const struct managed_pod *pod, struct arena *arena, const char *name,
                       struct launch_bind *bind)
{
    /* The loop always replaces this default, because runtime_pod_validate() ensures that the volume
     * exists. */
    bind->source = "/";
    for (size_t i = 0; i < pod->spec.volumes_count; i++) {
        const struct runtime_volume *volume = &pod->spec.volumes[i];
        if (!string_equal(volume->name, name))
            continue;
        bind->source = source_of(pod, arena, volume);
        bind->recursive =
            volume->kind == RUNTIME_VOLUME_HOST_PATH || is_shared(&pod->spec, volume->name);
        bind->has_node_ids = volume->has_node_ids || volume_driver_of(volume)->has_node_ids;
        bind->allows_devices = volume->kind == RUNTIME_VOLUME_HOST_PATH && !volume->persistent &&
                               !volume->is_generated && !volume->is_external &&
                               pod->runtime->groups.no_device_filter.code == ERROR_NONE;
        bind->allows_mount_points = volume->is_generated;
    }
}

static size_t depth_of(const char *path)
{
    size_t depth = 0;
    for (path += strspn(path, "/"); *path != '\0'; path += strspn(path, "/")) {
        path += strcspn(path, "/");
        depth++;
    }
    return depth;
}

/* Puts parents before their children, and otherwise keeps the order, as containerd does. Comparing
 * depths also works for most paths that pass through a symbolic link, such as /var/run. */
static void sort_binds(struct launch_bind *binds, size_t count)
{
    size_t depths[LAUNCH_BINDS_MAX];
    for (size_t i = 0; i < count; i++) {
        struct launch_bind bind = binds[i];
        size_t depth = depth_of(bind.target), at = i;
        for (; at > 0 && depths[at - 1] > depth; at--) {
            binds[at] = binds[at - 1];
            depths[at] = depths[at - 1];
        }
        binds[at] = bind;
        depths[at] = depth;
    }
}

static void build_binds(const struct managed_pod *pod, const struct runtime_container *container,
                        struct arena *arena, struct launch_container *launch)
{
    static const struct {
        const char *source;
        const char *target;
        bool is_always_writable;
    } files[] = {
        {"etc/hostname", "/etc/hostname", false},
        {"etc/hosts", "/etc/hosts", true},
        {"etc/resolv.conf", "/etc/resolv.conf", false},
    };
    const size_t files_count = ARRAY_LENGTH(files);
    struct launch_bind *binds =
        ARENA_NEW_ARRAY(arena, struct launch_bind,
                        container->mounts_count + container->files_count + files_count + 2);
    size_t count = 0;
    char text[IP_TEXT_BYTES_MAX];
    const char *address = address_text(pod, text);
    if (!is_target(container, "/dev/shm"))
        binds[count++] = (struct launch_bind){
            .source = pod->spec.host_ipc ? "/dev/shm" : path_in_pod(pod, arena, "shm"),
            .target = "/dev/shm",
            .has_node_ids = true};
    for (size_t i = 0; i < container->mounts_count; i++) {
        const struct runtime_mount *mount = &container->mounts[i];
        struct launch_bind *bind = &binds[count++];
        *bind = (struct launch_bind){.sub_path = with_address(arena, mount->sub_path, address),
                                     .target = mount->target,
                                     .read_only = mount->read_only,
                                     .is_private = mount->recursion != RUNTIME_RECURSION_DEFAULT,
                                     .propagation = mount->propagation};
        set_source(pod, arena, mount->volume, bind);
        bind->allows_mount_points |= mount->gets_files;
    }
    for (size_t i = 0; i < container->files_count; i++)
        binds[count++] = (struct launch_bind){.source = container->files[i].source,
                                              .target = container->files[i].target,
                                              .read_only = !container->files[i].writable,
                                              .has_node_ids = true};
    sort_binds(binds, count);
    /* Mount the /etc files last. In many images /etc/resolv.conf is a link into /run, and /run may
     * be a volume. */
    for (size_t i = 0; i < files_count; i++)
        if (!is_target(container, files[i].target))
            binds[count++] = (struct launch_bind){
                .source = path_in_pod(pod, arena, files[i].source),
                .target = files[i].target,
                .read_only = container->read_only_rootfs && !files[i].is_always_writable};
    char message[RUNTIME_NAME_CHARS_MAX + sizeof(RUNTIME_MESSAGE_FILE)];
    TEXT_FORMAT(message, RUNTIME_MESSAGE_FILE, container->name);
    if (container->message_path != NULL && !is_target(container, container->message_path))
        binds[count++] = (struct launch_bind){.source = path_in_pod(pod, arena, message),
                                              .target = container->message_path};
    launch->binds = binds;
    launch->binds_count = count;
}

void launch_substitute_pod_ip(const struct managed_pod *pod, struct arena *arena,
                              struct runtime_container *container)
{
    struct runtime_env *env = ARENA_NEW_ARRAY(arena, struct runtime_env, container->env_count);
    const char **argv = ARENA_NEW_ARRAY(arena, const char *, container->argv_count);
    char text[IP_TEXT_BYTES_MAX];
    (void)address_text(pod, text);
    for (size_t i = 0; i < container->env_count; i++)
        env[i] = (struct runtime_env){.name = container->env[i].name,
                                      .value = with_address(arena, container->env[i].value, text)};
    for (size_t i = 0; i < container->argv_count; i++)
        argv[i] = with_address(arena, container->argv[i], text);
    container->env = env;
    container->argv = argv;
}

void launch_add_term(struct arena *arena, struct runtime_container *container)
{
    for (size_t i = 0; i < container->env_count; i++)
        if (string_equal(container->env[i].name, "TERM"))
            return;
    struct runtime_env *env = ARENA_NEW_ARRAY(arena, struct runtime_env, container->env_count + 1);
    if (container->env_count > 0)
        memcpy(env, container->env, container->env_count * sizeof(*env));
    env[container->env_count++] = (struct runtime_env){.name = "TERM", .value = "xterm"};
    container->env = env;
}

void launch_clear_seccomp(struct runtime_container *container)
{
    container->seccomp = RUNTIME_SECCOMP_DEFAULT;
    container->seccomp_profile = NULL;
}

int launch_check_size(const struct buf *launch, struct error *error)
{
    return launch->overflowed ? error_set(error, ERROR_LIMIT,
                                          "the container's arguments and environment are too long")
                              : 0;
}

void launch_build_container(const struct managed_pod *pod,
                            const struct runtime_container *container, uint32_t attempt,
                            const struct filter *filter, struct arena *arena,
                            struct launch_container *ret_launch)
{
    const struct runtime *runtime = pod->runtime;
    char leaf[RUNTIME_NAME_CHARS_MAX + 16];
    char log[64];
    struct launch_container launch = {
        .pod_id = pod->spec.id,
        .attempt = attempt,
        .users_base = pod->spec.users_base,
        .container = *container,
        .hostname = launch_hostname(pod, arena),
        .upper_dir = path_of(pod, arena, "c", container->name, "upper"),
        .work_dir = path_of(pod, arena, "c", container->name, "work"),
        .root_dir = path_of(pod, arena, "c", container->name, "root"),
        .cgroup_v2 = runtime->groups.unified_only,
        .caps_mask = filter->caps_mask,
        .bpf = filter->bpf,
        .bpf_bytes = filter->bpf_bytes,
        .bpf_last = filter->bpf_last,
        .log_bytes_max = runtime->log_file_bytes_max,
        .log_files_max = runtime->log_files_max,
        .log_bytes_per_s = runtime->log_bytes_per_s,
    };
    TEXT_FORMAT(log, "%u.log", attempt);
    launch.log_path = path_of(pod, arena, "logs", container->name, log);
    groups_leaf_name(leaf, sizeof(leaf), container->name, attempt);
    groups_paths(&runtime->groups, arena, pod->spec.id, leaf, &launch.cgroups);
    launch.cgroup_mounts_count = groups_mounts(&runtime->groups, arena, &launch.cgroup_mounts);
    build_binds(pod, container, arena, &launch);
    launch_substitute_pod_ip(pod, arena, &launch.container);
    launch_clear_seccomp(&launch.container);
    if (container->terminal)
        launch_add_term(arena, &launch.container);
    /* The agent runs probes and hooks, so the shim does not need them. */
    launch.container.startup_probe.action.kind = RUNTIME_ACTION_NONE;
    launch.container.readiness_probe.action.kind = RUNTIME_ACTION_NONE;
    launch.container.liveness_probe.action.kind = RUNTIME_ACTION_NONE;
    launch.container.post_start.kind = RUNTIME_ACTION_NONE;
    launch.container.pre_stop.kind = RUNTIME_ACTION_NONE;
    *ret_launch = launch;
}
