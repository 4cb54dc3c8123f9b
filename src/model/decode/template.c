/* Derives the facts that placement needs from a pod template: effective requests, host ports,
 * tolerations and volumes. */
#include "src/model/decode/template.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/pod/config_refs.h"
#include "model/pod/finish_requests.h"
#include "model/pod/gpu_sharing.h"
#include "model/pod/volume_type.h"
#include "src/model/volumes/source.h"

struct model_pairs derive_labels(struct derivation *decoder, struct model_pairs labels)
{
    struct model_pair *items = MODEL_ARENA_ARRAY(&decoder->arena, struct model_pair, labels.count);
    for (size_t i = 0; i < labels.count; i++)
        items[i] = (struct model_pair){derive_text(decoder, labels.items[i].key),
                                       derive_text(decoder, labels.items[i].value)};
    return (struct model_pairs){items, labels.count};
}

struct model_int_or_percent derive_share(struct derivation *decoder, bool is_set,
                                         struct kube_int_or_string value)
{
    if (!is_set)
        return (struct model_int_or_percent){.amount = 0};
    const size_t digits = strspn(value.text, "0123456789");
    const bool percent = value.text[0] != '\0';
    int64_t amount = value.number;
    if (percent ? digits > 4 || !string_equal(value.text + digits, "%") ||
                      !model_number_parse(value.text, digits, &amount)
                : amount < 0)
        derive_fail(decoder, "a count or percentage");
    return (struct model_int_or_percent){(uint32_t)amount, percent};
}

/* ---- Effective requests */

static struct model_requests requests_in(struct derivation *decoder,
                                         const struct kube_resource_requirements *resources)
{
    struct model_requests requests = {.cpu_milli = model_request_of(resources, "cpu"),
                                      .memory_bytes = model_request_of(resources, "memory"),
                                      .ephemeral_bytes =
                                          model_request_of(resources, "ephemeral-storage")};
    struct model_resource *extended = NULL;
    if (resources->invalid_field != NULL || !model_amounts_are_valid(resources->requests) ||
        !model_amounts_are_valid(resources->limits))
        derive_fail(decoder, "resources");
    /* Validation ensures that device requests equal their limits. */
    KUBE_FOREACH (limit, resources->limits) {
        const uint64_t count = model_units_of(resources, limit.key);
        if (count == 0)
            continue;
        if (extended == NULL)
            requests.extended = extended =
                MODEL_ARENA_ARRAY(&decoder->arena, struct model_resource, resources->limits.count);
        extended[requests.extended_count++] =
            (struct model_resource){derive_text(decoder, limit.key), count};
    }
    return requests;
}

static uint64_t add_bounded(uint64_t a, uint64_t b)
{
    return a > INT64_MAX - b ? INT64_MAX : a + b;
}

/* Returns the sum if `sum` is true, and otherwise the maximum. */
static uint64_t combine(uint64_t total, uint64_t more, bool sum)
{
    return sum ? add_bounded(total, more) : total > more ? total : more;
}

/* Merges two sorted lists of devices into a new one. */
static void combine_extended(struct derivation *decoder, struct model_requests *total,
                             const struct model_requests *more, bool sum)
{
    if (more->extended_count == 0)
        return;
    struct model_resource *merged = MODEL_ARENA_ARRAY(&decoder->arena, struct model_resource,
                                                      total->extended_count + more->extended_count);
    size_t count = 0, i = 0, j = 0;
    while (i < total->extended_count || j < more->extended_count) {
        int order = i == total->extended_count ? 1
                    : j == more->extended_count
                        ? -1
                        : strcmp(total->extended[i].name, more->extended[j].name);
        if (order < 0) {
            merged[count++] = total->extended[i++];
        } else if (order > 0) {
            merged[count++] = more->extended[j++];
        } else {
            merged[count] = total->extended[i];
            merged[count++].count =
                combine(total->extended[i++].count, more->extended[j++].count, sum);
        }
    }
    total->extended = merged;
    total->extended_count = count;
}

static void combine_requests(struct derivation *decoder, struct model_requests *total,
                             const struct model_requests *more, bool sum)
{
    total->cpu_milli = combine(total->cpu_milli, more->cpu_milli, sum);
    total->memory_bytes = combine(total->memory_bytes, more->memory_bytes, sum);
    total->ephemeral_bytes = combine(total->ephemeral_bytes, more->ephemeral_bytes, sum);
    combine_extended(decoder, total, more, sum);
}

/* Follows "Resource sharing within containers" in the Kubernetes documentation. Each init container
 * runs only with the earlier sidecars, so only the largest such total counts. Main containers run
 * with all sidecars. `total` has the pod-level requests, which cover the containers. */
static void add_pod_requests(struct derivation *decoder, const struct kube_pod_spec *spec,
                             struct model_requests *total)
{
    struct model_requests running = {.extended = NULL};
    KUBE_FOREACH (container, spec->init_containers) {
        struct model_requests one = requests_in(decoder, container->resources);
        combine_requests(decoder, &one, &running, true);
        combine_requests(decoder, total, &one, false);
        if (container->restart_policy == KUBE_RESTART_POLICY_ALWAYS)
            running = one;
    }
    KUBE_FOREACH (container, spec->containers) {
        const struct model_requests one = requests_in(decoder, container->resources);
        combine_requests(decoder, &running, &one, true);
    }
    combine_requests(decoder, total, &running, false);
    const struct model_requests overhead =
        requests_in(decoder, &(struct kube_resource_requirements){.requests = spec->overhead});
    combine_requests(decoder, total, &overhead, true);
}

/* ---- Placement */

/* With hostNetwork, every container port is a host port. */
static void derive_host_ports(struct derivation *decoder, const struct kube_pod_spec *spec,
                              struct model_workload *workload)
{
    size_t total = 0;
    KUBE_FOREACH (container, spec->containers)
        total += container->ports.count;
    struct model_host_port *ports =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_host_port, total);
    KUBE_FOREACH (container, spec->containers)
        KUBE_FOREACH (port, container->ports) {
            const uint32_t number =
                port->host_port == 0 && spec->host_network ? port->container_port : port->host_port;
            derive_fail(decoder, port->invalid_field);
            if (number != 0)
                ports[workload->host_ports_count++] =
                    (struct model_host_port){(uint16_t)number, derive_protocol(port->protocol),
                                             derive_text(decoder, port->host_ip)};
        }
    workload->host_ports = ports;
}

static void derive_tolerations(struct model_arena *arena, const struct kube_pod_spec *spec,
                               struct model_workload *workload)
{
    const struct kube_toleration **items =
        MODEL_ARENA_ARRAY(arena, const struct kube_toleration *, spec->tolerations.count);
    KUBE_FOREACH (toleration, spec->tolerations)
        items[workload->tolerations.count++] = KUBE_COPY(arena, toleration);
    workload->tolerations.items = items;
}

static int compare_claims(const void *a, const void *b)
{
    const struct model_claim_use *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order != 0 ? order : (int)x->per_slot - (int)y->per_slot;
}

static int compare_volume_names(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Returns true if a container mounts one of the sorted `volumes` read-write. */
static bool mounts_writable(struct kube_container_list containers, const char **volumes,
                            size_t count)
{
    KUBE_FOREACH (container, containers)
        KUBE_FOREACH (mount, container->volume_mounts)
            if (!mount->read_only && bsearch(&mount->name, volumes, count, sizeof(*volumes),
                                             compare_volume_names) != NULL)
                return true;
    return false;
}

/* An inline CSI volume counts, because its driver may mount an existing share. */
static bool keeps_writes(const struct kube_volume *source, enum model_volume_kind kind)
{
    return (kind == MODEL_VOLUME_HOST_PATH || kind == MODEL_VOLUME_REMOTE ||
            kind == MODEL_VOLUME_CSI) &&
           !source->nfs->read_only && !source->csi->read_only;
}

static void derive_volumes(struct derivation *decoder, const struct kube_pod_spec *spec,
                           struct model_strings slot_claims, struct model_workload *workload)
{
    struct model_claim_use *claims = MODEL_ARENA_ARRAY(&decoder->arena, struct model_claim_use,
                                                       spec->volumes.count + slot_claims.count);
    const char **sources = MODEL_ARENA_ARRAY(&decoder->arena, const char *, spec->volumes.count);
    struct model_arena scratch = {.chunks = NULL};
    const char **persistent = MODEL_ARENA_ARRAY(&scratch, const char *, spec->volumes.count);
    size_t count = 0;
    KUBE_FOREACH (source, spec->volumes) {
        struct model_volume volume = {.type = NULL};
        (void)model_decode_volume(&scratch, source,
                                  &volume); /* The pod's node reports a corrupt one. */
        workload->has_data |= volume.type == NULL || !volume.type->is_reproducible;
        if (keeps_writes(source, volume.kind))
            persistent[count++] = source->name;
        if (volume.kind == MODEL_VOLUME_SOURCE)
            sources[workload->sources_count++] = derive_text(decoder, volume.source);
        if (volume.kind == MODEL_VOLUME_CLAIM && !model_strings_contain(&slot_claims, source->name))
            claims[workload->claims_count++].name = derive_text(decoder, volume.claim);
    }
    KUBE_FOREACH (name, slot_claims)
        claims[workload->claims_count++] =
            (struct model_claim_use){derive_text(decoder, name), .per_slot = true};
    ARRAY_SORT(claims, workload->claims_count, compare_claims);
    workload->claims = claims;
    workload->sources = sources;
    workload->has_data |= slot_claims.count > 0;
    ARRAY_SORT(persistent, count, compare_volume_names);
    workload->persists_data = workload->claims_count > 0 ||
                              mounts_writable(spec->init_containers, persistent, count) ||
                              mounts_writable(spec->containers, persistent, count);
    model_arena_free(scratch.chunks);
}

/* Appends the ConfigMap or Secret that `value` requires, if any, to `names`, which is an array of
 * string pointers. */
static void note_config(struct derivation *decoder, struct model_value value, struct buf *names)
{
    if (value.object == NULL || value.optional ||
        string_has_prefix(value.object, MODEL_CONFIG_TOKENS) ||
        string_equal(value.object, MODEL_CONFIG_ROOT_CA))
        return;
    const char *name = derive_text(decoder, value.object);
    buf_append(names, &name, sizeof(name));
}

static void note_variables(struct derivation *decoder, struct kube_container_list containers,
                           struct buf *names)
{
    KUBE_FOREACH (container, containers) {
        KUBE_FOREACH (from, container->env_from) {
            buf_auto_t object = BUF_INIT;
            note_config(decoder, model_env_from_value(from, &object), names);
        }
        KUBE_FOREACH (variable, container->env) {
            buf_auto_t object = BUF_INIT;
            note_config(decoder, model_env_value(variable, &object), names);
        }
    }
}

static struct model_strings derive_configs(struct derivation *decoder,
                                           const struct kube_pod_spec *spec)
{
    struct model_arena scratch = {.chunks = NULL};
    buf_auto_t names = BUF_INIT;
    note_variables(decoder, spec->init_containers, &names);
    note_variables(decoder, spec->containers, &names);
    KUBE_FOREACH (source, spec->volumes) {
        struct model_volume volume = {.type = NULL};
        (void)model_decode_volume(&scratch, source, &volume);
        for (size_t i = 0; i < volume.items_count; i++)
            note_config(decoder, volume.items[i].value, &names);
    }
    model_arena_free(scratch.chunks);
    const size_t count = names.size_bytes / sizeof(const char *);
    const char **items = MODEL_ARENA_ARRAY(&decoder->arena, const char *, count);
    if (count > 0)
        memcpy(items, names.data, names.size_bytes);
    return (struct model_strings){items, count};
}

/* Placement does not depend on most fields of a container. Its node reports those that are corrupt.
 */
static bool is_left_to_node(const struct kube_pod_spec *spec, const char *invalid_field)
{
    bool found = invalid_field == spec->security_context->invalid_field;
    KUBE_FOREACH (container, spec->init_containers)
        found |= invalid_field == container->invalid_field;
    KUBE_FOREACH (container, spec->containers)
        found |= invalid_field == container->invalid_field;
    return found;
}

static uint64_t hash_name(uint64_t hash, const char *name)
{
    return name != NULL ? hash64_string(name, hash) : hash;
}

/* Hashes the inputs that decide which files a node must download for the pod. */
static uint64_t hash_files(const struct kube_pod_spec *spec, const struct model_workload *workload)
{
    uint64_t hash = hash_name(0, workload->namespace_name);
    KUBE_FOREACH (container, spec->init_containers)
        hash = hash_name(hash, container->image);
    KUBE_FOREACH (container, spec->containers)
        hash = hash_name(hash, container->image);
    KUBE_FOREACH (volume, spec->volumes)
        hash = hash_name(hash, volume->image->reference);
    KUBE_FOREACH (secret, spec->image_pull_secrets)
        hash = hash_name(hash, secret->name);
    for (size_t i = 0; i < workload->sources_count; i++)
        hash = hash_name(hash, workload->sources[i]);
    return hash;
}

static uint32_t annotated_ms(const struct kube_object_meta *meta, const char *name, uint32_t s_max)
{
    return 1000 *
           (uint32_t)min_u64(strtoull(model_pairs_text(&meta->annotations, name), NULL, 10), s_max);
}

/* Reads the annotations that decide how long a pod keeps a GPU that others wait for (proto/queue.md
 * 5). */
static struct model_turns derive_turns(const struct kube_object_meta *meta)
{
    return (struct model_turns){
        annotated_ms(meta, MODEL_ANNOTATION_TURN, MODEL_TURN_S_MAX),
        annotated_ms(meta, MODEL_ANNOTATION_IDLE, MODEL_TURN_S_MAX),
        annotated_ms(meta, MODEL_ANNOTATION_DRAIN, MODEL_DRAIN_S_MAX),
        annotated_ms(meta, MODEL_ANNOTATION_IDLE_CONNECTION, MODEL_IDLE_CONNECTION_S_MAX)};
}

/* Returns 0 if the pod does not share a GPU. Setting the lowest bit keeps a hash from being 0. */
static uint64_t gpu_group_of(const struct kube_object_meta *meta,
                             const struct model_workload *workload)
{
    const char *group = model_pairs_text(&meta->annotations, MODEL_ANNOTATION_GPU_GROUP);
    if (model_requests_count(&workload->requests, MODEL_GPU) != 1 ||
        (group[0] == '\0' && model_requests_count(&workload->requests, MODEL_GPU_MEMORY) == 0))
        return 0;
    return hash_name(hash_name(0, workload->namespace_name), group) | 1;
}

void derive_template(struct derivation *decoder, const struct kube_pod_template_spec *template,
                     const char *invalid_field, struct model_strings slot_claims,
                     struct model_workload *workload)
{
    const struct kube_pod_spec *spec = template->spec;
    if (!is_left_to_node(spec, invalid_field))
        derive_fail(decoder, invalid_field);
    if (!spec->is_set)
        derive_fail(decoder, "spec");
    if ((uint64_t)spec->termination_grace_period_seconds > INT32_MAX)
        derive_fail(decoder, "terminationGracePeriodSeconds");
    workload->template_labels = derive_labels(decoder, template->metadata->labels);
    workload->host_network = spec->host_network;
    workload->user_namespace = spec->has_host_users && !spec->host_users;
    workload->node_selector = derive_labels(decoder, spec->node_selector);
    workload->node_name = derive_text(decoder, spec->node_name);
    workload->priority_class = derive_text(decoder, spec->priority_class_name);
    workload->grace_seconds = (uint32_t)spec->termination_grace_period_seconds;
    workload->restart_policy =
        spec->restart_policy == KUBE_RESTART_POLICY_NEVER        ? MODEL_RESTART_NEVER
        : spec->restart_policy == KUBE_RESTART_POLICY_ON_FAILURE ? MODEL_RESTART_ON_FAILURE
                                                                 : MODEL_RESTART_ALWAYS;
    add_pod_requests(decoder, spec, &workload->requests);
    workload->requests.gpu_group = gpu_group_of(template->metadata, workload);
    const char *ids = model_pairs_text(&template->metadata->annotations, MODEL_ANNOTATION_GPU_IDS);
    if (ids[0] != '\0' && model_requests_count(&workload->requests, MODEL_GPU) > 0)
        workload->requests.gpu_ids = derive_text(decoder, ids);
    derive_host_ports(decoder, spec, workload);
    derive_tolerations(&decoder->arena, spec, workload);
    derive_affinity(&decoder->arena, spec, workload);
    derive_volumes(decoder, spec, slot_claims, workload);
    workload->files_hash = hash_files(spec, workload);
    if (workload->requests.extended_count > 0)
        workload->configs = derive_configs(decoder, spec);
    workload->turns = derive_turns(template->metadata);
}
