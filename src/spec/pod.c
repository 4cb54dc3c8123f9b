#include "spec/pod.h"

#include "claim_template.h"
#include "decode.h"
#include "decode_container.h"
#include "decode_value.h"
#include "spec/field.h"

#define ID_MAX 2147483647

static void decode_volumes(struct spec_decoder *decoder, const json_t *spec, struct spec_pod *pod)
{
    static const char *const types[] = {
        "",           "DirectoryOrCreate", "Directory", "FileOrCreate", "File", "Socket",
        "CharDevice", "BlockDevice",       NULL};
    static const char *const media[] = {"", "Memory", NULL};
    const json_t *list = spec_decode_list(decoder, spec, "volumes");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_volume *volumes = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_volume, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        const json_t *host = spec_decode_object(decoder, item, "hostPath");
        const json_t *empty = spec_decode_object(decoder, item, "emptyDir");
        const json_t *claim = spec_decode_object(decoder, item, "persistentVolumeClaim");
        const json_t *nfs = spec_decode_object(decoder, item, "nfs");
        const json_t *image = spec_decode_object(decoder, item, "image");
        const json_t *ephemeral = spec_decode_object(decoder, item, "ephemeral");
        volumes[i] = (struct spec_volume){
            .name = spec_decode_text(decoder, item, "name"),
            .kind = host != NULL    ? SPEC_VOLUME_HOST_PATH
                    : claim != NULL ? SPEC_VOLUME_CLAIM
                    : nfs != NULL   ? SPEC_VOLUME_NFS
                    : image != NULL ? SPEC_VOLUME_IMAGE
                                    : SPEC_VOLUME_EMPTY_DIR,
            .claim = spec_decode_text(decoder, claim, "claimName"),
            .server = spec_decode_text(decoder, nfs, "server"),
            .path = spec_decode_text(decoder, nfs, "path"),
            .image = spec_decode_text(decoder, image, "reference"),
            .pull_policy = spec_decode_pull_policy(decoder, image, "pullPolicy"),
            .read_only = spec_decode_boolean(decoder, nfs != NULL ? nfs : claim, "readOnly", false),
            .memory = spec_decode_choice(decoder, empty, "medium", media, 0) == 1,
            .size_limit_bytes = spec_decode_whole(decoder, empty, "sizeLimit"),
            .host_path = spec_decode_text(decoder, host, "path"),
            .host_path_type =
                (enum spec_host_path_type)spec_decode_choice(decoder, host, "type", types, 0)};
        if (ephemeral != NULL)
            volumes[i].size_limit_bytes = spec_decode_whole(
                decoder, field_at(ephemeral, "volumeClaimTemplate.spec.resources.requests"),
                "storage");
        if (spec_decode_files(decoder, item, &volumes[i]))
            volumes[i].kind = SPEC_VOLUME_FILES;
        else if (host == NULL && empty == NULL && claim == NULL && nfs == NULL && image == NULL &&
                 ephemeral == NULL)
            spec_decode_fail(decoder, "volumes");
    }
    pod->volumes = volumes;
    pod->volumes_count = count;
}

static const struct spec_container *decode_containers(struct spec_decoder *decoder,
                                                      const json_t *spec, const char *key,
                                                      const struct spec_container_context *context,
                                                      size_t *ret_count)
{
    const json_t *list = spec_decode_list(decoder, spec, key);
    *ret_count = json_array_size(list);
    if (*ret_count == 0)
        return NULL;
    struct spec_container *containers =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_container, *ret_count);
    for (size_t i = 0; i < *ret_count; i++)
        spec_decode_container(decoder, context, spec_decode_item(decoder, list, i), &containers[i]);
    return containers;
}

static void decode_groups(struct spec_decoder *decoder, const json_t *security,
                          struct spec_pod *pod)
{
    const json_t *list = spec_decode_list(decoder, security, "supplementalGroups");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    int64_t *groups = SPEC_ARENA_ARRAY(&decoder->arena, int64_t, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(list, i);
        groups[i] = json_integer_value(item);
        if (!json_is_integer(item) || groups[i] < 0 || groups[i] > ID_MAX)
            spec_decode_fail(decoder, "supplementalGroups");
    }
    pod->supplemental_groups = groups;
    pod->supplemental_groups_count = count;
}

/* Returns one line "IP<tab>name<tab>name" per alias, as the kubelet writes them. */
static const char *decode_host_aliases(struct spec_decoder *decoder, const json_t *spec)
{
    struct buf lines = BUF_INIT;
    const json_t *list = spec_decode_list(decoder, spec, "hostAliases");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        size_t names_count = 0;
        const char *const *names = spec_decode_texts(decoder, item, "hostnames", &names_count);
        buf_append_text(&lines, spec_decode_text(decoder, item, "ip"));
        for (size_t j = 0; j < names_count; j++)
            buf_printf(&lines, "\t%s", names[j]);
        buf_append_byte(&lines, '\n');
    }
    const char *kept = spec_arena_text(&decoder->arena, buf_text(&lines), lines.size_bytes);
    buf_fini(&lines);
    return kept;
}

static void decode_dns(struct spec_decoder *decoder, const json_t *spec, struct spec_pod *pod)
{
    static const char *const names[] = {"ClusterFirst", "Default", "None",
                                        "ClusterFirstWithHostNet", NULL};
    const json_t *config = spec_decode_object(decoder, spec, "dnsConfig");
    const json_t *options = spec_decode_list(decoder, config, "options");
    struct buf text = BUF_INIT;
    int policy = spec_decode_choice(decoder, spec, "dnsPolicy", names, SPEC_DNS_CLUSTER);
    /* As in Kubernetes, ClusterFirst with hostNetwork uses the host's resolver. */
    if (policy == SPEC_DNS_CLUSTER && pod->host_network)
        policy = SPEC_DNS_MACHINE;
    pod->dns.policy = policy > SPEC_DNS_NONE ? SPEC_DNS_CLUSTER : (enum spec_dns_policy)policy;
    pod->dns.servers.items =
        spec_decode_texts(decoder, config, "nameservers", &pod->dns.servers.count);
    pod->dns.searches.items =
        spec_decode_texts(decoder, config, "searches", &pod->dns.searches.count);
    for (size_t i = 0; i < json_array_size(options); i++) {
        const json_t *option = spec_decode_item(decoder, options, i);
        const char *value = spec_decode_text(decoder, option, "value");
        buf_printf(&text, "%s%s%s%s", i > 0 ? " " : "", spec_decode_text(decoder, option, "name"),
                   value[0] != '\0' ? ":" : "", value);
    }
    pod->dns.options = spec_arena_text(&decoder->arena, buf_text(&text), text.size_bytes);
    buf_fini(&text);
}

static void decode_pull_secrets(struct spec_decoder *decoder, const json_t *spec,
                                struct spec_pod *pod)
{
    const json_t *list = spec_decode_list(decoder, spec, "imagePullSecrets");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    const char **names = SPEC_ARENA_ARRAY(&decoder->arena, const char *, count);
    for (size_t i = 0; i < count; i++)
        names[i] = spec_decode_text(decoder, spec_decode_item(decoder, list, i), "name");
    pod->pull_secrets = (struct spec_texts){.items = names, .count = count};
}

static void decode_sysctls(struct spec_decoder *decoder, const json_t *security,
                           struct spec_pod *pod)
{
    const json_t *list = spec_decode_list(decoder, security, "sysctls");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    struct spec_pair *sysctls = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_pair, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        sysctls[i] = (struct spec_pair){.key = spec_decode_text(decoder, item, "name"),
                                        .value = spec_decode_text(decoder, item, "value")};
    }
    pod->sysctls = sysctls;
    pod->sysctls_count = count;
}

static void decode_spec(struct spec_decoder *decoder, const json_t *spec, struct spec_pod *pod)
{
    const json_t *security = spec_decode_object(decoder, spec, "securityContext");
    decode_volumes(decoder, spec, pod);
    decode_groups(decoder, security, pod);
    pod->fs_group = spec_decode_integer(decoder, security, "fsGroup", SPEC_ID_NONE, 0, ID_MAX);
    decode_pull_secrets(decoder, spec, pod);
    decode_sysctls(decoder, security, pod);
    pod->host_pid = spec_decode_boolean(decoder, spec, "hostPID", false);
    pod->host_ipc = spec_decode_boolean(decoder, spec, "hostIPC", false);
    pod->own_users = !spec_decode_boolean(decoder, spec, "hostUsers", true);
    pod->share_pids = spec_decode_boolean(decoder, spec, "shareProcessNamespace", false);
    pod->hosts = decode_host_aliases(decoder, spec);
    pod->host_network = spec_decode_boolean(decoder, spec, "hostNetwork", false);
    decode_dns(decoder, spec, pod);
    struct spec_container_context context = {.pod_security = security,
                                             .volumes = pod->volumes,
                                             .volumes_count = pod->volumes_count,
                                             .host_network = pod->host_network};
    pod->init_containers =
        decode_containers(decoder, spec, "initContainers", &context, &pod->init_containers_count);
    pod->containers =
        decode_containers(decoder, spec, "containers", &context, &pod->containers_count);
    if (pod->containers_count == 0)
        spec_decode_fail(decoder, "containers");
    pod->restart_policy = (enum spec_restart_policy)spec_decode_choice(
        decoder, spec, "restartPolicy", spec_restart_names, SPEC_RESTART_ALWAYS);
    pod->grace_seconds = (uint32_t)spec_decode_integer(
        decoder, spec, "terminationGracePeriodSeconds", 30, 0, INT32_MAX);
    pod->active_deadline_seconds =
        (uint32_t)spec_decode_integer(decoder, spec, "activeDeadlineSeconds", 0, 1, INT32_MAX);
    pod->hostname = spec_decode_text(decoder, spec, "hostname");
    pod->subdomain = spec_decode_text(decoder, spec, "subdomain");
    pod->service_account = spec_decode_text(decoder, spec, "serviceAccountName");
    if (pod->service_account[0] == '\0')
        pod->service_account = "default";
    pod->no_service_links = !spec_decode_boolean(decoder, spec, "enableServiceLinks", true);
    if (json_object_get(spec, "automountServiceAccountToken") != NULL)
        pod->token_mount = spec_decode_boolean(decoder, spec, "automountServiceAccountToken", true)
                               ? SPEC_MOUNT_ALWAYS
                               : SPEC_MOUNT_NEVER;
}

int spec_pod_decode(struct bytes canonical, struct spec_pod *ret_pod, struct error *error)
{
    struct spec_decoder decoder;
    json_t *root, *template;
    enum spec_kind kind;
    if (spec_decode_begin(canonical, &decoder, &root, &kind, &template, error) != 0)
        return -1;
    const json_t *meta = spec_decode_object(&decoder, template, "metadata");
    struct spec_pod pod = {
        .namespace_name =
            spec_decode_text(&decoder, spec_decode_object(&decoder, root, "metadata"), "namespace"),
        .labels = spec_decode_pairs(&decoder, meta, "labels"),
        .annotations = spec_decode_pairs(&decoder, meta, "annotations")};
    spec_claim_templates_complete(spec_claim_templates(root), json_object_get(template, "spec"));
    decode_spec(&decoder, json_object_get(template, "spec"), &pod);
    /* A StatefulSet's pods get DNS names under its Service. */
    if (pod.subdomain[0] == '\0')
        pod.subdomain = spec_decode_text(&decoder, json_object_get(root, "spec"), "serviceName");
    json_decref(root);
    if (spec_decode_end(&decoder, error) != 0)
        return -1;
    pod.memory = decoder.arena.chunks;
    *ret_pod = pod;
    return 0;
}

void spec_pod_fini(struct spec_pod *pod)
{
    spec_arena_free(pod->memory);
    *pod = (struct spec_pod){.memory = NULL};
}
