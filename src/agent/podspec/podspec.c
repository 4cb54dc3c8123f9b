/* Translates the pod-wide parts of a spec for the runtime. Containers are in podspec_container.c,
 * and volumes in podspec_volumes.c. */
#include "src/agent/podspec/podspec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <netinet/in.h>

#include "base/assert.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/kind.h"
#include "model/pod/compose_network.h"
#include "model/pod/compose_settings.h"
#include "model/pod/finish_requests.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/podspec/resolv_conf.h"

/* Size limit of an expanded pod: the runtime's maximum, plus space for the pod's tables. */
#define EXPANDED_BYTES_MAX (4 * RUNTIME_POD_BYTES_MAX)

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

/* ---- Additions */

/* Returns a copy of an array, with `gap` zeroed items inserted at `index`. */
static void *with_gap(struct podspec *podspec, const void *items, size_t count, size_t item_bytes,
                      size_t index, size_t gap)
{
    char *copy = arena_alloc(&podspec->arena, count + gap + 1, item_bytes);
    if (count > 0) {
        memcpy(copy, items, index * item_bytes);
        memcpy(copy + (index + gap) * item_bytes, (const char *)items + index * item_bytes,
               (count - index) * item_bytes);
    }
    return copy;
}

void podspec_add_variables(struct podspec *podspec, const struct model_pair *variables,
                           size_t count)
{
    struct kube_env_var *added = arena_alloc(&podspec->arena, count + 1, sizeof(*added));
    for (size_t i = 0; i < count; i++) {
        added[i] = kube_env_var_unset;
        added[i].name = variables[i].key;
        added[i].value = variables[i].value;
    }
    KUBE_FOREACH (container, podspec->spec.all_containers) {
        struct kube_env_var_list *env = &container->env;
        const struct kube_env_var **items =
            with_gap(podspec, env->items, env->count, sizeof(void *), 0, count);
        for (size_t i = 0; i < count; i++)
            items[i] = &added[i];
        *env = (struct kube_env_var_list){items, env->count + count};
    }
}

static bool has_mount_at(struct kube_volume_mount_list mounts, const char *path, bool or_below)
{
    KUBE_FOREACH (mount, mounts)
        if (string_equal(mount->mount_path, path) ||
            (or_below && string_has_prefix(mount->mount_path, path) &&
             mount->mount_path[strlen(path)] == '/'))
            return true;
    return false;
}

void podspec_add_volume(struct podspec *podspec, const struct model_volume *volume,
                        const char *path, bool needs_subtree)
{
    struct model_pod *pod = &podspec->spec;
    struct model_volume *volumes = with_gap(podspec, pod->volumes, pod->volumes_count,
                                            sizeof(*volumes), pod->volumes_count, 1);
    volumes[pod->volumes_count++] = *volume;
    pod->volumes = volumes;
    struct kube_volume_mount *mount = arena_alloc(&podspec->arena, 1, sizeof(*mount));
    *mount = kube_volume_mount_unset;
    mount->name = volume->name;
    mount->mount_path = podspec_strdup(podspec, path);
    mount->read_only = volume->read_only;
    KUBE_FOREACH (container, pod->all_containers) {
        struct kube_volume_mount_list *mounts = &container->volume_mounts;
        if (has_mount_at(*mounts, path, needs_subtree))
            continue;
        const struct kube_volume_mount **items =
            with_gap(podspec, mounts->items, mounts->count, sizeof(void *), mounts->count, 1);
        items[mounts->count++] = mount;
        mounts->items = items;
    }
}

/* ---- The pod */

/* Returns the pod's DNS domain, such as "db.shop.svc.cluster.local" for the headless Service "db",
 * or NULL. */
static const char *domain_of(struct podspec *podspec)
{
    const struct model_pod *spec = &podspec->spec;
    char text[2 * MODEL_NAME_CHARS_MAX];
    if (spec->fields.subdomain[0] == '\0')
        return NULL;
    TEXT_FORMAT(text, "%s.%s.svc." CLUSTER_DOMAIN, spec->fields.subdomain, spec->namespace_name);
    return podspec_strdup(podspec, text);
}

/* Returns 0 if the pod does not ask to finish its requests. */
static uint32_t idle_connection_ms_of(const struct model_pod *spec)
{
    const char *finishes = model_pairs_get(&spec->annotations, MODEL_ANNOTATION_FINISH_REQUESTS);
    const char *text = model_pairs_get(&spec->annotations, MODEL_ANNOTATION_IDLE_CONNECTION);
    const unsigned long long seconds = text != NULL ? strtoull(text, NULL, 10) : 0;
    if (finishes == NULL || !string_equal(finishes, "true"))
        return 0;
    return podspec_ms(seconds > 0 && seconds <= MODEL_IDLE_CONNECTION_S_MAX
                          ? (uint32_t)seconds
                          : MODEL_IDLE_CONNECTION_S_DEFAULT);
}

/* Returns one line "IP<tab>name<tab>name" per alias, as the kubelet writes them, or NULL. */
static const char *host_aliases_of(struct podspec *podspec, const char *gateway_ip)
{
    const char *names = model_pairs_text(&podspec->spec.annotations, MODEL_ANNOTATION_HOST_GATEWAY);
    buf_auto_t lines = BUF_INIT;
    KUBE_FOREACH (alias, podspec->spec.fields.host_aliases) {
        buf_append_text(&lines, alias->ip);
        KUBE_FOREACH (name, alias->hostnames)
            buf_printf(&lines, "\t%s", name);
        buf_append_byte(&lines, '\n');
    }
    for (size_t length; (length = strcspn(names += strspn(names, ","), ",")) > 0; names += length)
        buf_printf(&lines, "%s\t%.*s\n", gateway_ip, (int)length, names);
    return lines.size_bytes > 0 ? podspec_strdup(podspec, buf_text(&lines)) : NULL;
}

static void build_pod(struct podspec *podspec, const struct podspec_place *place)
{
    const struct model_pod *pod = &podspec->spec;
    const struct kube_pod_spec *spec = &pod->fields;
    const struct kube_pod_security_context *security = spec->security_context;
    struct runtime_env *sysctls =
        arena_alloc(&podspec->arena, security->sysctls.count + 1, sizeof(*sysctls));
    podspec->pod = (struct runtime_pod){
        .id = podspec->id,
        .name = podspec->facts.pod_name,
        .namespace_name = pod->namespace_name,
        .uid = podspec->facts.pod_uid,
        .hostname = spec->hostname[0] != '\0' ? spec->hostname : NULL,
        .domain = domain_of(podspec),
        .tag = place->tag.data,
        .tag_bytes = place->tag.size_bytes,
        .host_network = spec->host_network,
        .host_ipc = spec->host_ipc,
        .offered_network = model_pairs_get(&pod->annotations, MODEL_ANNOTATION_OFFER_NETWORK),
        .joined_network = model_pairs_get(&pod->annotations, MODEL_ANNOTATION_JOIN_NETWORK),
        .has_docker_resolver = model_pairs_get(&pod->labels, MODEL_LABEL_COMPOSE_PROJECT) != NULL,
        .users_base = place->users_base,
        .sysctls = sysctls,
        .has_fs_group = security->has_fs_group,
        .fs_group = (uint32_t)security->fs_group,
        .resolv_conf = resolv_conf_build(pod, place->dns_ip, &podspec->arena),
        .extends_host_resolver = spec->dns_policy == KUBE_DNS_POLICY_DEFAULT,
        .hosts_extra = host_aliases_of(podspec, place->dns_ip),
        .restart_policy = spec->restart_policy == KUBE_RESTART_POLICY_NEVER ? RUNTIME_RESTART_NEVER
                          : spec->restart_policy == KUBE_RESTART_POLICY_ON_FAILURE
                              ? RUNTIME_RESTART_ON_FAILURE
                              : RUNTIME_RESTART_ALWAYS,
        .grace_ms = podspec_ms((uint64_t)spec->termination_grace_period_seconds),
        .idle_connection_ms = idle_connection_ms_of(pod),
        .resources = {.cpu_request_milli = saturate_u32(model_pod_cpu_request_milli(pod)),
                      .cpu_limit_milli = saturate_u32(pod->size.cpu_limit_milli),
                      .memory_limit_bytes = pod->size.memory_limit_bytes},
        .memory_request_bytes = model_pod_memory_request_bytes(pod),
        .active_ms_max = spec->active_deadline_seconds * 1000,
    };
    KUBE_FOREACH (sysctl, security->sysctls)
        sysctls[podspec->pod.sysctls_count++] = (struct runtime_env){sysctl->name, sysctl->value};
}

uint8_t podspec_ip_protocol(enum kube_protocol protocol)
{
    return protocol == KUBE_PROTOCOL_UDP    ? IPPROTO_UDP
           : protocol == KUBE_PROTOCOL_SCTP ? IPPROTO_SCTP
                                            : IPPROTO_TCP;
}

/* Lists the host ports to forward to the pod. A pod on the host network needs none, and they only
 * identify its connections. */
static int build_ports(struct podspec *podspec, struct error *error)
{
    const struct kube_pod_spec *spec = &podspec->spec.fields;
    size_t total = 0, count = 0;
    if (spec->host_network && podspec->pod.idle_connection_ms == 0)
        return 0;
    KUBE_FOREACH (container, spec->containers)
        total += container->ports.count;
    struct runtime_port *ports = arena_alloc(&podspec->arena, total + 1, sizeof(*ports));
    KUBE_FOREACH (container, spec->containers)
        KUBE_FOREACH (port, container->ports) {
            if (port->host_port == 0)
                continue;
            ports[count] = (struct runtime_port){.pod_port = (uint16_t)port->container_port,
                                                 .protocol = podspec_ip_protocol(port->protocol)};
            if (port->host_ip[0] != '\0' &&
                address_parse(port->host_ip, 0, &ports[count].host, error) < 0)
                return error_prefix(error, "hostIP");
            ports[count++].host.port = (uint16_t)port->host_port;
        }
    podspec->pod.ports = ports;
    podspec->pod.ports_count = count;
    return 0;
}

/* Checks that the pod fits the podspec's arrays. This is needed because the API's volume limit does
 * not count volumeClaimTemplates. */
static int check_counts(const struct model_pod *spec, struct error *error)
{
    if (spec->all_containers.count > POD_CONTAINERS_MAX || spec->volumes_count > POD_VOLUMES_MAX)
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
    ASSERT(count == podspec->spec.all_containers.count);
    podspec_set_facts(podspec, place);
    build_pod(podspec, place);
    if (podspec_build_volumes(podspec, place, error) < 0 || build_ports(podspec, error) < 0)
        return -1;
    struct runtime_container *containers = arena_alloc(&podspec->arena, count, sizeof(*containers));
    for (size_t i = 0; i < count; i++)
        if (podspec_build_container(podspec, place, i, &containers[i], error) < 0 ||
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
    json_decref(podspec->configs);
    json_decref(podspec->claims);
    json_decref(podspec->claim_epochs);
    json_decref(podspec->external_claims);
    json_decref(podspec->servers);
    arena_fini(&podspec->arena);
    mem_free(podspec);
}
