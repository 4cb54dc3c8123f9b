/* Finds a pod's template, and applies the defaults that depend on other fields. */
#include "model/decode/pod.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/pod/downward_api.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "src/model/admission/resource_amounts.h"
#include "src/model/decode/value_sources.h"
#include "src/model/kube/reader.h"
#include "src/model/pod/app_armor.h"
#include "src/model/validation/formats.h"
#include "src/model/volumes/source.h"

/* The pod has its own copy of the template, so it may change the lists and their items. A missing
 * message is a shared constant. */
static void *owned(const void *part)
{
    return (void *)(uintptr_t)part;
}

/* ---- What the types cannot check. Each function returns true if the value is usable. */

bool model_amounts_are_valid(struct model_pairs amounts)
{
    KUBE_FOREACH (amount, amounts)
        if ((string_equal(amount.key, "cpu")
                 ? model_quantity_parse_milli
                 : model_quantity_parse_whole)(amount.value, &(uint64_t){0}) != MODEL_QUANTITY_OK)
            return false;
    return true;
}

bool model_dns_option_is_valid(const struct kube_pod_dns_config_option *option)
{
    return model_format_fits(MODEL_FORMAT_LABEL_VALUE, option->name) &&
           model_format_fits(MODEL_FORMAT_LABEL_VALUE, option->value);
}

static bool has_action(const struct kube_probe *probe)
{
    return !probe->is_set || probe->exec->command.count > 0 || probe->http_get->is_set ||
           probe->tcp_socket->is_set || probe->grpc->is_set;
}

static bool is_runnable(const struct kube_container *container)
{
    KUBE_FOREACH (variable, container->env) {
        buf_auto_t object = BUF_INIT;
        if (variable->value_from->is_set &&
            !model_value_is_valid(model_env_value(variable, &object)))
            return false;
    }
    return container->name[0] != '\0' && container->image[0] != '\0' &&
           model_amounts_are_valid(container->resources->limits) &&
           model_amounts_are_valid(container->resources->requests) &&
           has_action(container->startup_probe) && has_action(container->readiness_probe) &&
           has_action(container->liveness_probe);
}

/* ---- Containers */

static int compare_mounts(const void *a, const void *b)
{
    const struct kube_volume_mount *const *first = a, *const *second = b;
    return strcmp((*first)->mount_path, (*second)->mount_path);
}

/* Objects hold a path as the user wrote it, such as "/data/". The runtime needs one spelling. As
 * with the kubelet, a relative path starts at the root. */
static bool resolve_mounts(struct model_pod *pod, struct kube_volume_mount_list mounts)
{
    KUBE_FOREACH (item, mounts) {
        struct kube_volume_mount *mount = owned(item);
        const struct model_volume *volume = model_pod_volume(pod, mount->name);
        if (volume == NULL)
            return false;
        MEM_AUTO char *clean = model_path_clean(mount->mount_path);
        mount->mount_path = model_arena_text(&pod->arena, clean, strlen(clean));
        mount->name = volume->name;
    }
    if (mounts.count > 0)
        qsort(owned(mounts.items), mounts.count, sizeof(void *), compare_mounts);
    return true;
}

static void inherit_security(struct model_pod *pod, struct kube_container *container)
{
    const struct kube_pod_security_context *shared = pod->fields.security_context;
    struct kube_security_context *own = model_arena_alloc(&pod->arena, 1, sizeof(*own));
    *own = *container->security_context;
    if (!own->has_run_as_user)
        own->run_as_user = shared->run_as_user;
    if (!own->has_run_as_group)
        own->run_as_group = shared->run_as_group;
    if (!own->has_run_as_non_root)
        own->run_as_non_root = shared->run_as_non_root;
    own->has_run_as_user |= shared->has_run_as_user;
    own->has_run_as_group |= shared->has_run_as_group;
    if (!own->seccomp_profile->is_set)
        own->seccomp_profile = shared->seccomp_profile;
    if (!own->app_armor_profile->is_set)
        own->app_armor_profile = model_app_armor_inherited(pod, container->name);
    /* Unlike in Kubernetes, privilege escalation is off by default (docs/adr/0008). */
    if (!own->has_allow_privilege_escalation)
        own->allow_privilege_escalation = own->privileged;
    container->security_context = own;
}

static bool resolve_containers(struct model_pod *pod)
{
    const struct kube_pod_spec *spec = &pod->fields;
    struct kube_container **all = model_arena_alloc(
        &pod->arena, spec->init_containers.count + spec->containers.count, sizeof(void *));
    pod->all_containers.items = all;
    KUBE_FOREACH (container, spec->init_containers)
        all[pod->all_containers.count++] = owned(container);
    KUBE_FOREACH (container, spec->containers)
        all[pod->all_containers.count++] = owned(container);
    KUBE_FOREACH (container, pod->all_containers) {
        if (!is_runnable(container) || !resolve_mounts(pod, container->volume_mounts))
            return false;
        inherit_security(pod, container);
        KUBE_FOREACH (port, container->ports)
            if (spec->host_network && port->host_port == 0)
                ((struct kube_container_port *)owned(port))->host_port = port->container_port;
    }
    return spec->containers.count > 0;
}

/* ---- The pod */

const struct model_volume *model_pod_volume(const struct model_pod *pod, const char *name)
{
    for (size_t i = 0; i < pod->volumes_count; i++)
        if (string_equal(pod->volumes[i].name, name))
            return &pod->volumes[i];
    return NULL;
}

static bool resolve_volumes(struct model_pod *pod, struct kube_persistent_volume_claim_list claims)
{
    struct model_volume *volumes =
        model_arena_alloc(&pod->arena, pod->fields.volumes.count + claims.count, sizeof(*volumes));
    pod->volumes = volumes;
    KUBE_FOREACH (source, pod->fields.volumes) {
        struct model_volume *volume = &volumes[pod->volumes_count++];
        if (!model_decode_volume(&pod->arena, source, volume))
            return false;
        if (volume->has_huge_pages)
            volume->page_bytes =
                model_huge_page_bytes_of_medium(&pod->fields, source->empty_dir->medium);
    }
    KUBE_FOREACH (claim, claims) {
        const char *name = claim->metadata->name;
        if (model_pod_volume(pod, name) == NULL) /* No PVC can have such a name. */
            volumes[pod->volumes_count++] =
                (struct model_volume){.name = name,
                                      .kind = MODEL_VOLUME_CLAIM,
                                      .claim = model_arena_join(&pod->arena, name, "-*")};
    }
    return true;
}

static void resolve_defaults(struct model_pod *pod, const char *service_name)
{
    struct kube_pod_spec *spec = &pod->fields;
    if (spec->service_account_name[0] == '\0')
        spec->service_account_name = "default";
    /* A StatefulSet's pods get DNS names under its Service. */
    if (spec->subdomain[0] == '\0')
        spec->subdomain = service_name;
    /* As in Kubernetes, ClusterFirst with hostNetwork uses the host's resolver. */
    if (spec->dns_policy == KUBE_DNS_POLICY_CLUSTER_FIRST_WITH_HOST_NET)
        spec->dns_policy = KUBE_DNS_POLICY_CLUSTER_FIRST;
    else if (spec->dns_policy == KUBE_DNS_POLICY_UNSET ||
             spec->dns_policy == KUBE_DNS_POLICY_CLUSTER_FIRST)
        spec->dns_policy =
            spec->host_network ? KUBE_DNS_POLICY_DEFAULT : KUBE_DNS_POLICY_CLUSTER_FIRST;
    if (spec->resources->is_set) {
        json_auto_t *tree = slice_parse(spec->json);
        pod->size = model_pod_level_size(tree);
    }
}

static int read_pod(struct bytes text, struct model_pod *pod, struct error *error)
{
    struct kube_pod_owner owner;
    struct kube_pod_template_spec template;
    kube_read(&kube_pod_owner_layout, text, &pod->arena, (struct kube_message *)&owner);
    const struct model_kind_info *kind = model_kind_find_api(owner.api_version, owner.kind);
    if (kind == NULL || kind->pod_keys == NULL)
        return error_set(error, ERROR_CORRUPT, "the stored object has no pod template");
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        text = slice_from_member(text, *key);
    kube_read(&kube_pod_template_spec_layout, text, &pod->arena, (struct kube_message *)&template);
    if (kube_check(&template, error) < 0)
        return -1;
    pod->namespace_name = owner.metadata->namespace_name;
    pod->labels = template.metadata->labels;
    pod->annotations = template.metadata->annotations;
    pod->fields = *template.spec;
    resolve_defaults(pod, owner.spec->service_name);
    const char *invalid = !resolve_volumes(pod, owner.spec->volume_claim_templates) ? "a volume"
                          : !resolve_containers(pod)                                ? "a container"
                          : (uint64_t)pod->fields.termination_grace_period_seconds > INT32_MAX
                              ? "terminationGracePeriodSeconds"
                              : NULL;
    return invalid == NULL ? 0
                           : error_set(error, ERROR_CORRUPT,
                                       "stored object is corrupt: %s is invalid", invalid);
}

int model_pod_decode(struct bytes canonical, struct model_pod *ret_pod, struct error *error)
{
    *ret_pod = (struct model_pod){0};
    if (canonical.size_bytes > 0)
        canonical.data = (uint8_t *)model_arena_text(&ret_pod->arena, (const char *)canonical.data,
                                                     canonical.size_bytes);
    if (read_pod(canonical, ret_pod, error) == 0)
        return 0;
    model_pod_fini(ret_pod);
    return -1;
}

void model_pod_fini(struct model_pod *pod)
{
    model_arena_free(pod->arena.chunks);
    *pod = (struct model_pod){0};
}
