#include "model/decode/pod.h"

#include <string.h>

#include "admission/resource_amounts.h"
#include "container.h"
#include "decoder.h"
#include "model/encoding/json_field.h"
#include "model/pod/huge_pages.h"
#include "pod/pvc_templates.h"
#include "validation/formats.h"
#include "volumes/source.h"

static void decode_volumes(struct model_decoder *decoder, const json_t *spec, struct model_pod *pod)
{
    const json_t *list = model_decode_list(decoder, spec, "volumes");
    size_t count = json_array_size(list);
    struct model_volume *volumes = MODEL_ARENA_ARRAY(&decoder->arena, struct model_volume, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        volumes[i] = model_decode_volume(decoder, item);
        if (volumes[i].has_huge_pages)
            volumes[i].page_bytes =
                model_huge_page_bytes_of_medium(spec, field_text(item, "emptyDir.medium"));
    }
    pod->volumes = volumes;
    pod->volumes_count = count;
}

static const struct model_container *
decode_containers(struct model_decoder *decoder, const json_t *spec, const char *key,
                  const struct model_container_context *context, size_t *ret_count)
{
    const json_t *list = model_decode_list(decoder, spec, key);
    *ret_count = json_array_size(list);
    struct model_container *containers =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_container, *ret_count);
    for (size_t i = 0; i < *ret_count; i++)
        model_decode_container(decoder, context, model_decode_item(decoder, list, i),
                               &containers[i]);
    return containers;
}

static void decode_groups(struct model_decoder *decoder, const json_t *security,
                          struct model_pod *pod)
{
    const json_t *list = model_decode_list(decoder, security, "supplementalGroups");
    size_t count = json_array_size(list);
    int64_t *groups = MODEL_ARENA_ARRAY(&decoder->arena, int64_t, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(list, i);
        groups[i] = json_integer_value(item);
        if (!json_is_integer(item) || groups[i] < 0 || groups[i] > MODEL_ID_MAX)
            model_decode_fail(decoder, "supplementalGroups");
    }
    pod->supplemental_groups = groups;
    pod->supplemental_groups_count = count;
    pod->has_strict_groups =
        strcmp(model_decode_text(decoder, security, "supplementalGroupsPolicy"), "Strict") == 0;
}

/* Returns one line "IP<tab>name<tab>name" per alias, as the kubelet writes them. */
static const char *decode_host_aliases(struct model_decoder *decoder, const json_t *spec)
{
    buf_auto_t lines = BUF_INIT;
    const json_t *list = model_decode_list(decoder, spec, "hostAliases");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        size_t names_count = 0;
        const char *const *names = model_decode_strings(decoder, item, "hostnames", &names_count);
        buf_append_text(&lines, model_decode_text(decoder, item, "ip"));
        for (size_t j = 0; j < names_count; j++)
            buf_printf(&lines, "\t%s", names[j]);
        buf_append_byte(&lines, '\n');
    }
    return model_arena_text(&decoder->arena, buf_text(&lines), lines.size_bytes);
}

static void decode_dns(struct model_decoder *decoder, const json_t *spec, struct model_pod *pod)
{
    static const char *const names[] = {"ClusterFirst", "Default", "None",
                                        "ClusterFirstWithHostNet", NULL};
    const json_t *config = model_decode_object(decoder, spec, "dnsConfig");
    const json_t *options = model_decode_list(decoder, config, "options");
    buf_auto_t text = BUF_INIT;
    int policy = model_decode_choice(decoder, spec, "dnsPolicy", names, MODEL_DNS_CLUSTER);
    /* As in Kubernetes, ClusterFirst with hostNetwork uses the host's resolver. */
    if (policy == MODEL_DNS_CLUSTER && pod->host_network)
        policy = MODEL_DNS_HOST;
    pod->dns.policy = policy > MODEL_DNS_NONE ? MODEL_DNS_CLUSTER : (enum model_dns_policy)policy;
    pod->dns.servers.items =
        model_decode_strings(decoder, config, "nameservers", &pod->dns.servers.count);
    pod->dns.searches.items =
        model_decode_strings(decoder, config, "searches", &pod->dns.searches.count);
    for (size_t i = 0; i < json_array_size(options); i++) {
        const json_t *option = model_decode_item(decoder, options, i);
        const char *name = model_decode_text(decoder, option, "name");
        const char *value = model_decode_text(decoder, option, "value");
        /* Keep a malformed option out of resolv.conf. The resolver would ignore it at best. */
        if (model_format_fits(MODEL_FORMAT_LABEL_VALUE, name) &&
            model_format_fits(MODEL_FORMAT_LABEL_VALUE, value))
            buf_printf(&text, "%s%s%s%s", text.size_bytes > 0 ? " " : "", name,
                       value[0] != '\0' ? ":" : "", value);
    }
    pod->dns.options = model_arena_text(&decoder->arena, buf_text(&text), text.size_bytes);
}

static void decode_pull_secrets(struct model_decoder *decoder, const json_t *spec,
                                struct model_pod *pod)
{
    const json_t *list = model_decode_list(decoder, spec, "imagePullSecrets");
    size_t count = json_array_size(list);
    const char **names = MODEL_ARENA_ARRAY(&decoder->arena, const char *, count);
    for (size_t i = 0; i < count; i++)
        names[i] = model_decode_text(decoder, model_decode_item(decoder, list, i), "name");
    pod->pull_secrets = (struct model_strings){.items = names, .count = count};
}

static void decode_spec(struct model_decoder *decoder, const json_t *template,
                        struct model_pod *pod)
{
    const json_t *spec = json_object_get(template, "spec");
    const json_t *security = model_decode_object(decoder, spec, "securityContext");
    decode_volumes(decoder, spec, pod);
    decode_groups(decoder, security, pod);
    pod->fs_group =
        model_decode_integer(decoder, security, "fsGroup", MODEL_ID_NONE, 0, MODEL_ID_MAX);
    decode_pull_secrets(decoder, spec, pod);
    pod->size = model_pod_level_size(spec);
    pod->sysctls = model_decode_named_values(decoder, security, "sysctls", &pod->sysctls_count);
    pod->host_pid = model_decode_boolean(decoder, spec, "hostPID", false);
    pod->host_ipc = model_decode_boolean(decoder, spec, "hostIPC", false);
    pod->user_namespace = !model_decode_boolean(decoder, spec, "hostUsers", true);
    pod->share_pids = model_decode_boolean(decoder, spec, "shareProcessNamespace", false);
    pod->hosts = decode_host_aliases(decoder, spec);
    pod->host_network = model_decode_boolean(decoder, spec, "hostNetwork", false);
    decode_dns(decoder, spec, pod);
    struct model_container_context context = {.pod = template,
                                              .pod_security = security,
                                              .volumes = pod->volumes,
                                              .volumes_count = pod->volumes_count,
                                              .host_network = pod->host_network};
    pod->init_containers =
        decode_containers(decoder, spec, "initContainers", &context, &pod->init_containers_count);
    pod->containers =
        decode_containers(decoder, spec, "containers", &context, &pod->containers_count);
    if (pod->containers_count == 0)
        model_decode_fail(decoder, "containers");
    pod->restart_policy = (enum model_restart_policy)model_decode_choice(
        decoder, spec, "restartPolicy", model_restart_names, MODEL_RESTART_ALWAYS);
    pod->grace_seconds = (uint32_t)model_decode_integer(
        decoder, spec, "terminationGracePeriodSeconds", 30, 0, INT32_MAX);
    pod->active_deadline_seconds =
        (uint32_t)model_decode_integer(decoder, spec, "activeDeadlineSeconds", 0, 1, INT32_MAX);
    pod->hostname = model_decode_text(decoder, spec, "hostname");
    pod->subdomain = model_decode_text(decoder, spec, "subdomain");
    pod->runtime_class = model_decode_text(decoder, spec, "runtimeClassName");
    pod->priority_class = model_decode_text(decoder, spec, "priorityClassName");
    pod->service_account = model_decode_text(decoder, spec, "serviceAccountName");
    if (pod->service_account[0] == '\0')
        pod->service_account = "default";
    pod->no_service_links = !model_decode_boolean(decoder, spec, "enableServiceLinks", true);
    if (json_object_get(spec, "automountServiceAccountToken") != NULL)
        pod->token_mount = model_decode_boolean(decoder, spec, "automountServiceAccountToken", true)
                               ? MODEL_MOUNT_ALWAYS
                               : MODEL_MOUNT_NEVER;
}

int model_pod_decode(struct bytes canonical, struct model_pod *ret_pod, struct error *error)
{
    struct model_decoder decoder;
    json_t *root, *template;
    enum model_kind kind;
    if (model_decode_begin(canonical, &decoder, &root, &kind, &template, error) != 0)
        return -1;
    const json_t *meta = model_decode_object(&decoder, template, "metadata");
    struct model_pod pod = {
        .namespace_name = model_decode_text(
            &decoder, model_decode_object(&decoder, root, "metadata"), "namespace"),
        .labels = model_decode_pairs(&decoder, meta, "labels"),
        .annotations = model_decode_pairs(&decoder, meta, "annotations")};
    model_claim_templates_complete(model_claim_templates(root), json_object_get(template, "spec"));
    decode_spec(&decoder, template, &pod);
    /* A StatefulSet's pods get DNS names under its Service. */
    if (pod.subdomain[0] == '\0')
        pod.subdomain = model_decode_text(&decoder, json_object_get(root, "spec"), "serviceName");
    json_decref(root);
    if (model_decode_end(&decoder, error) != 0)
        return -1;
    pod.memory = decoder.arena.chunks;
    *ret_pod = pod;
    return 0;
}

void model_pod_fini(struct model_pod *pod)
{
    model_arena_free(pod->memory);
    *pod = (struct model_pod){.memory = NULL};
}
