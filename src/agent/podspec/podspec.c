#include "podspec/podspec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <netinet/in.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/memory.h"
#include "ingress_proxy/service_entries.h"
#include "model/kind.h"
#include "model/pod/finish_requests.h"
#include "model/pod/huge_pages.h"
#include "model/pod/process.h"
#include "model/pod/user.h"
#include "podspec/grant.h"
#include "podspec/pod_table.h"
#include "podspec/resolv_conf.h"

/* Size limit of an expanded pod: the runtime's maximum, plus space for the pod's tables. */
#define EXPANDED_BYTES_MAX (4 * RUNTIME_POD_BYTES_MAX)

const char *podspec_strdup(struct podspec *podspec, const char *text)
{
    return (const char *)arena_copy(&podspec->arena, text, strlen(text)).data;
}

void podspec_format_uid(const uint8_t uid[static 16], char text[static 37])
{
    for (int i = 0; i < 16; i++) {
        bool dash = i == 4 || i == 6 || i == 8 || i == 10;
        text += snprintf(text, 4, "%s%02x", dash ? "-" : "", uid[i]);
    }
}

/* Fails if images, ConfigMaps and $(NAME) expansion have made the pod too large. Call it after
 * adding each container. */
static int check_size(const struct podspec *podspec, struct error *error)
{
    return podspec->arena.used_bytes > EXPANDED_BYTES_MAX
               ? error_set(error, ERROR_LIMIT,
                           "the pod is too large once its variables, arguments and volumes are "
                           "expanded; use fewer of them")
               : 0;
}

/* ---- A container */

static uint32_t ms_of(uint32_t seconds)
{
    return seconds > UINT32_MAX / 1000 ? UINT32_MAX : seconds * 1000;
}

/* `command` is the action's command with $(NAME) expanded. */
static void build_action(struct podspec *podspec, const struct model_action *spec,
                         const struct model_strings *command, struct runtime_action *action)
{
    static const enum runtime_action_kind kinds[] = {
        [MODEL_ACTION_NONE] = RUNTIME_ACTION_NONE, [MODEL_ACTION_EXEC] = RUNTIME_ACTION_EXEC,
        [MODEL_ACTION_HTTP] = RUNTIME_ACTION_HTTP, [MODEL_ACTION_TCP] = RUNTIME_ACTION_TCP,
        [MODEL_ACTION_GRPC] = RUNTIME_ACTION_GRPC, [MODEL_ACTION_SLEEP] = RUNTIME_ACTION_SLEEP,
    };
    if (spec->kind == MODEL_ACTION_NONE)
        return;
    struct runtime_http_header *headers =
        arena_alloc(&podspec->arena, spec->headers_count + 1, sizeof(*headers));
    for (size_t i = 0; i < spec->headers_count; i++)
        headers[i] = (struct runtime_http_header){.name = spec->headers[i].key,
                                                  .value = spec->headers[i].value};
    *action = (struct runtime_action){
        .kind = kinds[spec->kind],
        .argv = command->items,
        .argv_count = command->count,
        .host = spec->host != NULL && spec->host[0] != '\0' ? spec->host : NULL,
        .port = spec->port,
        .path = spec->kind == MODEL_ACTION_HTTP   ? spec->target
                : spec->kind == MODEL_ACTION_GRPC ? spec->service
                                                  : NULL,
        .headers = headers,
        .headers_count = spec->headers_count,
        .tls = spec->tls,
        .sleep_ms = ms_of(spec->sleep_seconds),
    };
}

static void build_probe(struct podspec *podspec, const struct model_probe *spec,
                        const struct model_strings *command, struct runtime_probe *probe)
{
    if (spec->action.kind == MODEL_ACTION_NONE)
        return;
    *probe = (struct runtime_probe){
        .initial_delay_ms = ms_of(spec->initial_delay_seconds),
        .period_ms = ms_of(spec->period_seconds),
        .timeout_ms = ms_of(spec->timeout_seconds),
        .success_threshold = spec->success_threshold,
        .failure_threshold = spec->failure_threshold,
        .grace_ms = spec->grace_seconds > 0 ? ms_of((uint32_t)spec->grace_seconds) : 0,
    };
    build_action(podspec, &spec->action, command, &probe->action);
}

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

/* Validation cannot check a subPathExpr, because its variables are known only now. */
static int check_sub_paths(const struct model_container *spec, const struct model_process *process,
                           struct error *error)
{
    for (size_t i = 0; i < spec->mounts_count; i++)
        if (!stays_in_volume(process->sub_paths[i]))
            return error_set(
                error, ERROR_INVALID,
                "container %s: the subPathExpr of the mount at %.100s must expand to a "
                "relative path without \"..\"",
                spec->name, spec->mounts[i].path);
    return 0;
}

static void build_mounts(struct podspec *podspec, const struct model_container *spec,
                         const struct model_process *process, struct runtime_container *container)
{
    static const enum runtime_recursion recursions[] = {
        [MODEL_RECURSION_DISABLED] = RUNTIME_RECURSION_DEFAULT,
        [MODEL_RECURSION_IF_POSSIBLE] = RUNTIME_RECURSION_IF_POSSIBLE,
        [MODEL_RECURSION_ENABLED] = RUNTIME_RECURSION_REQUIRED,
    };
    struct runtime_mount *mounts =
        arena_alloc(&podspec->arena, spec->mounts_count + 1, sizeof(*mounts));
    for (size_t i = 0; i < spec->mounts_count; i++) {
        const char *sub_path = process->sub_paths[i];
        const struct model_volume *volume = &podspec->spec.volumes[spec->mounts[i].volume];
        mounts[i] = (struct runtime_mount){
            .volume = volume->name,
            .target = spec->mounts[i].path,
            .sub_path = sub_path[0] != '\0' ? sub_path : NULL,
            .propagation = !spec->mounts[i].is_shared               ? RUNTIME_PROPAGATION_NONE
                           : volume->kind == MODEL_VOLUME_HOST_PATH ? RUNTIME_PROPAGATION_NODE
                                                                    : RUNTIME_PROPAGATION_POD,
            .read_only = spec->mounts[i].read_only || volume->read_only,
            .recursion = recursions[spec->mounts[i].recursion],
        };
    }
    container->mounts = mounts;
    container->mounts_count = spec->mounts_count;
}

/* As in containerd, a privileged container gets only a profile that it names. */
static const char *app_armor_of(const struct model_security *security)
{
    if (security->has_app_armor && security->app_armor_profile[0] != '\0')
        return security->app_armor_profile;
    return security->has_app_armor && !security->privileged ? RUNTIME_APP_ARMOR_DEFAULT : NULL;
}

static void build_security(struct podspec *podspec, const struct model_container *spec,
                           struct runtime_container *container)
{
    const struct model_security *security = &spec->security;
    size_t groups_count = podspec->spec.supplemental_groups_count;
    uint32_t *groups = arena_alloc(&podspec->arena, groups_count + 1, sizeof(*groups));
    for (size_t i = 0; i < groups_count; i++)
        groups[i] = (uint32_t)podspec->spec.supplemental_groups[i];
    if (podspec->spec.fs_group != MODEL_ID_NONE)
        groups[groups_count++] = (uint32_t)podspec->spec.fs_group;
    container->groups = groups;
    container->groups_count = groups_count;
    container->has_strict_groups = podspec->spec.has_strict_groups;
    container->app_armor = app_armor_of(security);
    container->run_as_uid =
        security->run_as_user == MODEL_ID_NONE ? RUNTIME_ID_UNSET : security->run_as_user;
    container->run_as_gid =
        security->run_as_group == MODEL_ID_NONE ? RUNTIME_ID_UNSET : security->run_as_group;
    container->must_not_be_root = security->run_as_non_root;
    container->read_only_rootfs = security->read_only_root;
    container->privileged = security->privileged;
    container->no_new_privs = security->no_new_privileges;
    container->seccomp = security->seccomp_unconfined           ? RUNTIME_SECCOMP_UNCONFINED
                         : security->seccomp_profile[0] != '\0' ? RUNTIME_SECCOMP_LOCALHOST
                                                                : RUNTIME_SECCOMP_DEFAULT;
    container->seccomp_profile =
        container->seccomp == RUNTIME_SECCOMP_LOCALHOST ? security->seccomp_profile : NULL;
    container->caps_add = security->capabilities_add.items;
    container->caps_add_count = security->capabilities_add.count;
    container->caps_drop = security->capabilities_drop.items;
    container->caps_drop_count = security->capabilities_drop.count;
}

static uint32_t milli_of(uint64_t milli)
{
    return milli > UINT32_MAX ? UINT32_MAX : (uint32_t)milli;
}

static struct model_strings texts_of(const struct image_strings *texts)
{
    return (struct model_strings){.items = (const char *const *)texts->items,
                                  .count = texts->count};
}

static int build_process(struct podspec *podspec, const struct model_container *spec,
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
    while (at < *count && strcmp(env[at].name, variable->name) != 0)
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

static int build_huge_pages(struct podspec *podspec, const struct model_container *spec,
                            struct runtime_resources *resources, struct error *error)
{
    struct runtime_huge_pages *list =
        arena_alloc(&podspec->arena, spec->resources.extended_count + 1, sizeof(*list));
    resources->huge_pages = list;
    for (size_t i = 0; i < spec->resources.extended_count; i++) {
        const struct model_resource *resource = &spec->resources.extended[i];
        const uint64_t page_bytes = model_huge_page_bytes(resource->name);
        if (page_bytes != 0)
            list[resources->huge_pages_count++] =
                (struct runtime_huge_pages){page_bytes, resource->count * page_bytes};
    }
    if (resources->huge_pages_count > RUNTIME_PAGE_SIZES_MAX)
        return error_set(error, ERROR_LIMIT, "container %s: no node has more than %d page sizes",
                         spec->name, RUNTIME_PAGE_SIZES_MAX);
    return 0;
}

static const char *user_of(const struct podspec *podspec, const struct model_container *spec,
                           const struct image *image)
{
    const char *value = model_pairs_get(&podspec->spec.annotations, MODEL_ANNOTATION_USER);
    size_t length = strlen(spec->name);
    return value != NULL && string_has_prefix(value, spec->name) && value[length] == '='
               ? value + length + 1
               : image->config.user;
}

static int build_container(struct podspec *podspec, const struct podspec_place *place, size_t index,
                           struct runtime_container *container, struct error *error)
{
    const struct model_container *spec = podspec_container(podspec, index);
    const struct image *image = podspec->images[index];
    const struct container_size size = model_effective_size(&podspec->spec, spec);
    struct model_process process;
    *container = (struct runtime_container){
        .name = spec->name,
        .init_container = index < podspec->spec.init_containers_count,
        .sidecar = spec->sidecar,
        .pids = podspec->spec.host_pid     ? RUNTIME_PIDS_HOST
                : podspec->spec.share_pids ? RUNTIME_PIDS_POD
                                           : RUNTIME_PIDS_CONTAINER,
        .input = spec->input,
        .input_once = spec->input_once,
        .terminal = spec->terminal,
        .message_path = spec->message_path,
        .image = spec->image,
        .layers = (const char *const *)image->lowerdirs.items,
        .layers_count = image->lowerdirs.count,
        .cwd = spec->working_directory[0] != '\0'     ? spec->working_directory
               : image->config.working_dir[0] != '\0' ? image->config.working_dir
                                                      : NULL,
        .user = user_of(podspec, spec, image),
        .resources = {.cpu_request_milli = milli_of(size.cpu_request_milli),
                      .cpu_limit_milli = milli_of(size.cpu_limit_milli),
                      .memory_request_bytes = size.memory_request_bytes,
                      .memory_limit_bytes = size.memory_limit_bytes,
                      .disk_limit_bytes = spec->resources.ephemeral_limit_bytes,
                      .disk_request_bytes = spec->resources.ephemeral_request_bytes},
        .stop_signal = image_stop_signal(spec->stop_signal[0] != '\0' ? spec->stop_signal
                                                                      : image->config.stop_signal),
        .oom_score_adj = model_oom_score_adj(&podspec->spec, spec, place->pods_memory_bytes),
    };
    if (build_process(podspec, spec, image, container, &process, error) < 0 ||
        check_sub_paths(spec, &process, error) < 0 ||
        build_huge_pages(podspec, spec, &container->resources, error) < 0)
        return -1;
    build_security(podspec, spec, container);
    if (podspec->grants[index] != NULL)
        build_devices(podspec, podspec->grants[index], container);
    for (size_t i = 0; i < podspec->images_count; i++)
        container->locks_memory = container->locks_memory || podspec->grants[i] != NULL;
    build_mounts(podspec, spec, &process, container);
    build_probe(podspec, &spec->startup, &process.startup, &container->startup_probe);
    build_probe(podspec, &spec->readiness, &process.readiness, &container->readiness_probe);
    build_probe(podspec, &spec->liveness, &process.liveness, &container->liveness_probe);
    build_action(podspec, &spec->post_start, &process.post_start, &container->post_start);
    build_action(podspec, &spec->pre_stop, &process.pre_stop, &container->pre_stop);
    return build_writable_dirs(image, container, error);
}

/* ---- The pod */

/* Returns the pod's DNS domain, such as "db.shop.svc.cluster.local" for the headless Service "db",
 * or NULL. */
static const char *domain_of(struct podspec *podspec)
{
    const struct model_pod *spec = &podspec->spec;
    char text[2 * MODEL_NAME_CHARS_MAX];
    if (spec->subdomain[0] == '\0')
        return NULL;
    (void)snprintf(text, sizeof(text), "%s.%s.svc." CLUSTER_DOMAIN, spec->subdomain,
                   spec->namespace_name);
    return podspec_strdup(podspec, text);
}

/* Returns 0 if the pod does not ask to finish its requests. */
static uint32_t idle_connection_ms_of(const struct model_pod *spec)
{
    const char *finishes = model_pairs_get(&spec->annotations, MODEL_ANNOTATION_FINISH_REQUESTS);
    const char *text = model_pairs_get(&spec->annotations, MODEL_ANNOTATION_IDLE_CONNECTION);
    const unsigned long long seconds = text != NULL ? strtoull(text, NULL, 10) : 0;
    if (finishes == NULL || strcmp(finishes, "true") != 0)
        return 0;
    return ms_of(seconds > 0 && seconds <= MODEL_IDLE_CONNECTION_S_MAX
                     ? (uint32_t)seconds
                     : MODEL_IDLE_CONNECTION_S_DEFAULT);
}

static void build_pod(struct podspec *podspec, const struct podspec_place *place)
{
    static const enum runtime_restart_policy policies[] = {
        [MODEL_RESTART_ALWAYS] = RUNTIME_RESTART_ALWAYS,
        [MODEL_RESTART_ON_FAILURE] = RUNTIME_RESTART_ON_FAILURE,
        [MODEL_RESTART_NEVER] = RUNTIME_RESTART_NEVER,
    };
    const struct model_pod *spec = &podspec->spec;
    struct runtime_env *sysctls =
        arena_alloc(&podspec->arena, spec->sysctls_count + 1, sizeof(*sysctls));
    for (size_t i = 0; i < spec->sysctls_count; i++)
        sysctls[i] =
            (struct runtime_env){.name = spec->sysctls[i].key, .value = spec->sysctls[i].value};
    podspec->pod = (struct runtime_pod){
        .id = podspec->id,
        .name = podspec->facts.pod_name,
        .namespace_name = spec->namespace_name,
        .uid = podspec->facts.pod_uid,
        .hostname = spec->hostname[0] != '\0' ? spec->hostname : NULL,
        .domain = domain_of(podspec),
        .tag = place->tag.data,
        .tag_bytes = place->tag.size_bytes,
        .host_network = spec->host_network,
        .host_ipc = spec->host_ipc,
        .users_base = place->users_base,
        .sysctls = sysctls,
        .sysctls_count = spec->sysctls_count,
        .has_fs_group = spec->fs_group != MODEL_ID_NONE,
        .fs_group = spec->fs_group != MODEL_ID_NONE ? (uint32_t)spec->fs_group : 0,
        .resolv_conf =
            resolv_conf_build(&spec->dns, spec->namespace_name, place->dns_ip, &podspec->arena),
        .extends_host_resolver = spec->dns.policy == MODEL_DNS_HOST,
        .hosts_extra = spec->hosts[0] != '\0' ? spec->hosts : NULL,
        .restart_policy = policies[spec->restart_policy],
        .grace_ms = ms_of(spec->grace_seconds),
        .idle_connection_ms = idle_connection_ms_of(spec),
        .resources = {.cpu_request_milli = milli_of(model_pod_cpu_request_milli(spec)),
                      .cpu_limit_milli = milli_of(spec->size.cpu_limit_milli),
                      .memory_limit_bytes = spec->size.memory_limit_bytes},
        .memory_request_bytes = model_pod_memory_request_bytes(spec),
        .active_ms_max = (uint64_t)spec->active_deadline_seconds * 1000,
    };
}

/* Lists the host ports to forward to the pod. A pod on the host network needs none, and they only
 * identify its connections. */
static int build_ports(struct podspec *podspec, struct error *error)
{
    static const uint8_t protocols[] = {
        [MODEL_PROTOCOL_TCP] = IPPROTO_TCP,
        [MODEL_PROTOCOL_UDP] = IPPROTO_UDP,
        [MODEL_PROTOCOL_SCTP] = IPPROTO_SCTP,
    };
    const struct model_pod *spec = &podspec->spec;
    size_t total = 0;
    size_t count = 0;
    for (size_t i = 0; i < spec->containers_count; i++)
        total += spec->containers[i].ports_count;
    struct runtime_port *ports = arena_alloc(&podspec->arena, total + 1, sizeof(*ports));
    const bool needs_ports = !spec->host_network || podspec->pod.idle_connection_ms > 0;
    for (size_t i = 0; i < spec->containers_count && needs_ports; i++)
        for (size_t j = 0; j < spec->containers[i].ports_count; j++) {
            const struct model_port *port = &spec->containers[i].ports[j];
            if (port->host_port == 0)
                continue;
            ports[count] = (struct runtime_port){.pod_port = port->container_port,
                                                 .protocol = protocols[port->protocol]};
            if (port->host_ip[0] != '\0' &&
                address_parse(port->host_ip, 0, &ports[count].host, error) < 0)
                return error_prefix(error, "hostIP");
            ports[count++].host.port = port->host_port;
        }
    podspec->pod.ports = ports;
    podspec->pod.ports_count = count;
    return 0;
}

const struct model_container *podspec_container(const struct podspec *podspec, size_t index)
{
    const struct model_pod *spec = &podspec->spec;
    return index < spec->init_containers_count
               ? &spec->init_containers[index]
               : &spec->containers[index - spec->init_containers_count];
}

/* Checks that the pod fits the podspec's arrays. This is needed because the API's volume limit does
 * not count volumeClaimTemplates. */
static int check_counts(const struct model_pod *spec, struct error *error)
{
    if (spec->init_containers_count + spec->containers_count > POD_CONTAINERS_MAX ||
        spec->volumes_count > POD_VOLUMES_MAX)
        return error_set(error, ERROR_LIMIT, "a pod is limited to %d containers and %d volumes",
                         POD_CONTAINERS_MAX, POD_VOLUMES_MAX);
    return 0;
}

struct podspec *podspec_new(struct bytes canonical, struct error *error)
{
    struct podspec *podspec = MEM_NEW(struct podspec);
    /* No arena limit is needed, because `check_size` enforces one. */
    arena_init(&podspec->arena, SIZE_MAX);
    if (model_pod_decode(canonical, &podspec->spec, error) == 0 &&
        check_counts(&podspec->spec, error) == 0)
        return podspec;
    podspec_free(podspec);
    return NULL;
}

void podspec_set_facts(struct podspec *podspec, const struct podspec_place *place)
{
    const char *slash = strchr(place->key, '/');
    ASSERT(slash != NULL);
    pod_id_format(place->uid, podspec->id);
    podspec_format_uid(place->uid, podspec->uid);
    podspec->users_base = place->users_base;
    podspec->facts = (struct model_pod_facts){
        .pod_name = podspec_strdup(podspec, slash + 1),
        .pod_uid = podspec->object_uid[0] != '\0' ? podspec->object_uid : podspec->uid,
        .node_name = podspec_strdup(podspec, place->node_name),
        .host_ip = podspec_strdup(podspec, place->host_ip),
        .pod_ip = RUNTIME_ENV_POD_IP,
        .cpu_milli = place->cpu_milli,
        .memory_bytes = place->memory_bytes,
        .ephemeral_bytes = place->ephemeral_bytes,
        .configs = podspec->configs,
    };
}

int podspec_translate(struct podspec *podspec, const struct podspec_place *place,
                      struct error *error)
{
    size_t count = podspec->images_count;
    ASSERT(count == podspec->spec.init_containers_count + podspec->spec.containers_count);
    podspec_set_facts(podspec, place);
    build_pod(podspec, place);
    if (podspec_build_volumes(podspec, place, error) < 0 || build_ports(podspec, error) < 0)
        return -1;
    struct runtime_container *containers = arena_alloc(&podspec->arena, count, sizeof(*containers));
    for (size_t i = 0; i < count; i++)
        if (build_container(podspec, place, i, &containers[i], error) < 0 ||
            check_size(podspec, error) < 0)
            return -1;
    podspec->pod.containers = podspec->containers = containers;
    podspec->pod.containers_count = count;
    return 0;
}

void podspec_free(struct podspec *podspec)
{
    if (podspec == NULL)
        return;
    for (size_t i = 0; i < podspec->images_count; i++)
        image_free(podspec->images[i]);
    for (size_t i = 0; i < RUNTIME_VOLUMES_MAX; i++)
        image_free(podspec->volume_images[i]);
    model_pod_fini(&podspec->spec);
    model_pod_fini(&podspec->object);
    json_decref(podspec->configs);
    json_decref(podspec->claims);
    json_decref(podspec->external_claims);
    json_decref(podspec->servers);
    arena_fini(&podspec->arena);
    mem_free(podspec);
}
