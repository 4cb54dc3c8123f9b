#include "model/decode/workload.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admission/pod_security.h"
#include "admission/resource_amounts.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory_auto.h"
#include "decoder.h"
#include "encoding/json/json.h"
#include "model/object/finalizers.h"
#include "model/pod/admitted.h"
#include "model/pod/qos.h"
#include "model/pod/status.h"
#include "model/pod/volume_type.h"
#include "pod/pvc_templates.h"
#include "volumes/source.h"

#define TEMPLATE_HASH_SEED 0

uint64_t model_int_or_percent_resolve(struct model_int_or_percent share, uint32_t total, bool up)
{
    if (!share.percent)
        return share.amount;
    uint64_t hundredths = (uint64_t)share.amount * total;
    return (hundredths + (up ? 99 : 0)) / 100;
}

void model_strategy_resolve(const struct model_strategy *strategy, uint32_t replicas,
                            uint32_t *ret_surge, uint32_t *ret_unavailable)
{
    if (strategy->recreate) {
        *ret_surge = 0;
        *ret_unavailable = replicas;
        return;
    }
    uint64_t surge = model_int_or_percent_resolve(strategy->surge, replicas, true);
    uint64_t unavailable = model_int_or_percent_resolve(strategy->unavailable, replicas, false);
    if (surge == 0 && unavailable == 0)
        unavailable = 1;
    *ret_surge = (uint32_t)(surge > MODEL_REPLICAS_MAX ? MODEL_REPLICAS_MAX : surge);
    *ret_unavailable = (uint32_t)(unavailable > replicas ? replicas : unavailable);
}

struct model_int_or_percent model_decode_int_or_percent(struct model_decoder *decoder,
                                                        const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    if (!json_is_string(value))
        return (struct model_int_or_percent){
            .amount = (uint32_t)model_decode_integer(decoder, object, key, 0, 0, INT32_MAX)};
    const char *text = json_text(value);
    size_t digits = strspn(text, "0123456789");
    struct model_int_or_percent share = {.percent = true};
    if (digits == 0 || digits > 4 || strcmp(text + digits, "%") != 0)
        model_decode_fail(decoder, key);
    for (size_t i = 0; i < digits && i < 4; i++)
        share.amount = share.amount * 10 + (uint32_t)(text[i] - '0');
    return share;
}

struct model_strategy model_decode_strategy(struct model_decoder *decoder, const json_t *strategy)
{
    static const char *const types[] = {"RollingUpdate", "Recreate", "OnDelete", NULL};
    const json_t *rolling = model_decode_object(decoder, strategy, "rollingUpdate");
    int type = model_decode_choice(decoder, strategy, "type", types, 0);
    return (struct model_strategy){
        .recreate = type == 1,
        .on_delete = type == 2,
        .surge = model_decode_int_or_percent(decoder, rolling, "maxSurge"),
        .unavailable = model_decode_int_or_percent(decoder, rolling, "maxUnavailable")};
}

/* --- effective requests --- */

/* Returns a container's request, which defaults to its limit. */
static uint64_t effective(uint64_t request, uint64_t limit, const json_t *requests,
                          const char *name)
{
    return json_object_get(requests, name) != NULL ? request : limit;
}

static void container_requests(struct model_decoder *decoder, json_t *container,
                               struct model_requests *requests)
{
    json_t *resources = model_decode_object(decoder, container, "resources");
    json_t *wanted = model_decode_object(decoder, resources, "requests");
    json_t *limits = model_decode_object(decoder, resources, "limits");
    requests->cpu_milli = effective(model_decode_cpu(decoder, wanted, "cpu"),
                                    model_decode_cpu(decoder, limits, "cpu"), wanted, "cpu");
    requests->memory_bytes =
        effective(model_decode_whole(decoder, wanted, "memory"),
                  model_decode_whole(decoder, limits, "memory"), wanted, "memory");
    requests->ephemeral_bytes = effective(model_decode_whole(decoder, wanted, "ephemeral-storage"),
                                          model_decode_whole(decoder, limits, "ephemeral-storage"),
                                          wanted, "ephemeral-storage");
    /* Validation ensures that device requests equal their limits. */
    requests->extended = model_decode_extended(decoder, limits, &requests->extended_count);
}

static uint64_t add_bounded(uint64_t a, uint64_t b)
{
    return a > INT64_MAX - b ? INT64_MAX : a + b;
}

static uint64_t combine(uint64_t total, uint64_t more, bool sum)
{
    return sum ? add_bounded(total, more) : total > more ? total : more;
}

/* Merges two sorted lists of devices into a new one. */
static void combine_extended(struct model_decoder *decoder, struct model_requests *total,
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

static void combine_requests(struct model_decoder *decoder, struct model_requests *total,
                             const struct model_requests *more, bool sum)
{
    total->cpu_milli = combine(total->cpu_milli, more->cpu_milli, sum);
    total->memory_bytes = combine(total->memory_bytes, more->memory_bytes, sum);
    total->ephemeral_bytes = combine(total->ephemeral_bytes, more->ephemeral_bytes, sum);
    combine_extended(decoder, total, more, sum);
}

/* Follows "Resource sharing within containers" in the Kubernetes documentation. Each init container
 * runs only with the earlier sidecars, so only the largest such total counts. Main containers run
 * with all sidecars. */
static struct model_requests pod_requests(struct model_decoder *decoder, const json_t *pod_spec)
{
    struct model_requests total = {.extended = NULL}, sidecars = total, largest = total;
    const json_t *init = model_decode_list(decoder, pod_spec, "initContainers");
    const json_t *main = model_decode_list(decoder, pod_spec, "containers");
    for (size_t i = 0; i < json_array_size(init); i++) {
        json_t *container = model_decode_item(decoder, init, i);
        struct model_requests one = {.extended = NULL};
        container_requests(decoder, container, &one);
        if (model_container_is_sidecar(container))
            combine_requests(decoder, &sidecars, &one, true);
        else
            combine_requests(decoder, &one, &sidecars, true);
        combine_requests(decoder, &largest, &one, false);
    }
    for (size_t i = 0; i < json_array_size(main); i++) {
        struct model_requests one = {.extended = NULL};
        container_requests(decoder, model_decode_item(decoder, main, i), &one);
        combine_requests(decoder, &total, &one, true);
    }
    combine_requests(decoder, &total, &sidecars, true);
    combine_requests(decoder, &total, &largest, false);
    const struct container_size own =
        model_pod_level_size(pod_spec); /* It covers the containers. */
    total.cpu_milli = combine(total.cpu_milli, own.cpu_request_milli, false);
    total.memory_bytes = combine(total.memory_bytes, own.memory_request_bytes, false);
    json_t *amounts = model_decode_object(decoder, pod_spec, "overhead");
    const struct model_requests overhead = {
        .cpu_milli = model_decode_cpu(decoder, amounts, "cpu"),
        .memory_bytes = model_decode_whole(decoder, amounts, "memory"),
        .ephemeral_bytes = model_decode_whole(decoder, amounts, "ephemeral-storage")};
    combine_requests(decoder, &total, &overhead, true);
    return total;
}

/* --- placement --- */

static void decode_host_ports(struct model_decoder *decoder, const json_t *pod_spec,
                              struct model_workload *workload)
{
    const json_t *containers = model_decode_list(decoder, pod_spec, "containers");
    size_t total = model_count_ports(containers);
    if (total == 0)
        return;
    struct model_host_port *ports =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_host_port, total);
    JSON_ARRAY_FOREACH (container, containers) {
        const json_t *list = model_decode_list(decoder, container, "ports");
        for (size_t j = 0; j < json_array_size(list); j++) {
            const json_t *port = model_decode_item(decoder, list, j);
            int64_t number = model_decode_host_port(decoder, port, workload->host_network);
            if (number == 0)
                continue;
            ports[workload->host_ports_count++] = (struct model_host_port){
                .port = (uint16_t)number,
                .protocol = (enum model_protocol)model_decode_choice(
                    decoder, port, "protocol", model_protocol_names, MODEL_PROTOCOL_TCP),
                .host_ip = model_decode_text(decoder, port, "hostIP")};
        }
    }
    workload->host_ports = ports;
}

static void decode_tolerations(struct model_arena *arena, const struct kube_pod_spec *spec,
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

static void decode_claims(struct model_decoder *decoder, const json_t *pod_spec,
                          const json_t *templates, struct model_workload *workload)
{
    const json_t *list = model_decode_list(decoder, pod_spec, "volumes");
    size_t count = json_array_size(templates);
    JSON_ARRAY_FOREACH (item, list)
        count += json_object_get(item, "persistentVolumeClaim") != NULL;
    if (count == 0)
        return;
    struct model_claim_use *claims =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_claim_use, count);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *volume = model_decode_item(decoder, list, i);
        const json_t *claim = model_decode_object(decoder, volume, "persistentVolumeClaim");
        if (claim != NULL &&
            !model_claim_templates_have(templates, model_decode_text(decoder, volume, "name")))
            claims[workload->claims_count++].name = model_decode_text(decoder, claim, "claimName");
    }
    for (size_t i = 0; i < json_array_size(templates); i++) {
        const json_t *template = model_decode_item(decoder, templates, i);
        claims[workload->claims_count++] = (struct model_claim_use){
            .name = model_decode_text(decoder, model_decode_object(decoder, template, "metadata"),
                                      "name"),
            .per_slot = true};
    }
    qsort(claims, workload->claims_count, sizeof(*claims), compare_claims);
    workload->claims = claims;
}

bool model_claim_of_slot(const struct model_workload *workload, const struct model_claim_use *use,
                         uint32_t ordinal, struct model_key *ret_key)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    int length = use->per_slot
                     ? snprintf(name, sizeof(name), "%s-%s-%u", use->name, workload->name, ordinal)
                     : snprintf(name, sizeof(name), "%s", use->name);
    return length > 0 && (size_t)length < sizeof(name) &&
           model_key_set(ret_key, MODEL_KIND_PERSISTENTVOLUMECLAIM, workload->namespace_name, name);
}

static void decode_sources(struct model_decoder *decoder, const json_t *pod_spec,
                           struct model_workload *workload)
{
    const json_t *list = json_object_get(pod_spec, "volumes");
    const char **sources = NULL;
    JSON_ARRAY_FOREACH (volume, list) {
        const struct model_volume_type *type = model_volume_type_of(volume);
        if (type == NULL || type->kind != MODEL_VOLUME_SOURCE)
            continue;
        if (sources == NULL)
            sources = MODEL_ARENA_ARRAY(&decoder->arena, const char *, json_array_size(list));
        KUBE_LOCAL_TREE(volume, typed, volume);
        struct model_volume decoded;
        if (model_decode_volume(&decoder->arena, typed, &decoded))
            sources[workload->sources_count++] = decoded.source;
    }
    workload->sources = sources;
}

/* Returns true if the pod has a volume whose contents another node cannot provide. */
static bool has_data(const json_t *pod_spec)
{
    JSON_ARRAY_FOREACH (volume, json_object_get(pod_spec, "volumes")) {
        const struct model_volume_type *type = model_volume_type_of(volume);
        if (type == NULL || !type->is_reproducible)
            return true;
    }
    return false;
}

static void note_writable_mounts(const json_t *containers, json_t *names)
{
    JSON_ARRAY_FOREACH (container, containers)
        JSON_ARRAY_FOREACH (mount, json_object_get(container, "volumeMounts"))
            if (!json_is_true(json_object_get(mount, "readOnly")))
                (void)json_object_set(names, model_json_text(mount, "name"), json_true());
}

/* An inline CSI volume counts, because its driver may mount an existing share. */
static bool writes_lasting_volume(const json_t *pod_spec)
{
    json_auto_t *writable = json_object();
    note_writable_mounts(json_object_get(pod_spec, "initContainers"), writable);
    note_writable_mounts(json_object_get(pod_spec, "containers"), writable);
    JSON_ARRAY_FOREACH (volume, json_object_get(pod_spec, "volumes")) {
        const struct model_volume_type *type = model_volume_type_of(volume);
        if (type != NULL &&
            (type->kind == MODEL_VOLUME_HOST_PATH || type->kind == MODEL_VOLUME_REMOTE ||
             type->kind == MODEL_VOLUME_CSI) &&
            !json_is_true(json_object_get(json_object_get(volume, type->name), "readOnly")) &&
            json_object_get(writable, model_json_text(volume, "name")) != NULL)
            return true;
    }
    return false;
}

static bool is_annotated(const json_t *meta, const char *name, const char *value)
{
    const char *text = model_json_text(json_object_get(meta, "annotations"), name);
    return text != NULL && strcmp(text, value) == 0;
}

static void decode_pod(struct model_decoder *decoder, const json_t *template,
                       const json_t *claim_templates, struct model_workload *workload)
{
    const json_t *spec = json_object_get(template, "spec");
    workload->template_labels =
        model_decode_pairs(decoder, model_decode_object(decoder, template, "metadata"), "labels");
    workload->host_network = model_decode_boolean(decoder, spec, "hostNetwork", false);
    workload->user_namespace = !model_decode_boolean(decoder, spec, "hostUsers", true);
    workload->privileges = model_pod_privileges(template);
    workload->requests = pod_requests(decoder, spec);
    workload->best_effort = strcmp(model_qos_class(spec), "BestEffort") == 0;
    decode_host_ports(decoder, spec, workload);
    KUBE_LOCAL_TREE(pod_spec, typed, spec);
    if (typed->invalid_field != NULL)
        model_decode_fail(decoder, typed->invalid_field);
    decode_tolerations(&decoder->arena, typed, workload);
    workload->node_selector = model_decode_pairs(decoder, spec, "nodeSelector");
    model_decode_affinity(&decoder->arena, typed, workload);
    decode_claims(decoder, spec, claim_templates, workload);
    decode_sources(decoder, spec, workload);
    workload->has_data = has_data(spec) || json_array_size(claim_templates) > 0;
    workload->persists_data = workload->claims_count > 0 || writes_lasting_volume(spec);
    workload->node_name = model_decode_text(decoder, spec, "nodeName");
    workload->priority_class = model_decode_text(decoder, spec, "priorityClassName");
    workload->grace_seconds = (uint32_t)model_decode_integer(
        decoder, spec, "terminationGracePeriodSeconds", 30, 0, INT32_MAX);
    workload->restart_policy = (enum model_restart_policy)model_decode_choice(
        decoder, spec, "restartPolicy", model_restart_names, MODEL_RESTART_ALWAYS);
}

/* Hashes a pod's spec. Labels and annotations are included only for a template, because a Pod's own
 * may change without a restart. */
static uint64_t template_hash(bool is_pod, const json_t *template)
{
    static const char *const meta_keys[] = {"labels", "annotations"};
    json_auto_t *content = model_json_require(json_object());
    for (size_t i = 0; i < 2 && !is_pod; i++) {
        json_t *value = json_object_get(json_object_get(template, "metadata"), meta_keys[i]);
        if (value != NULL)
            model_json_put(content, meta_keys[i], json_incref(value));
    }
    model_json_put(content, "spec", json_incref(json_object_get(template, "spec")));
    size_t size_bytes;
    MEM_AUTO char *text = model_json_dump(content, &size_bytes);
    return hash64(text, size_bytes, TEMPLATE_HASH_SEED);
}

int model_workload_decode(struct bytes canonical, struct model_workload *ret_workload,
                          struct error *error)
{
    struct model_decoder decoder;
    json_t *root, *template;
    enum model_kind kind;
    if (model_decode_begin(canonical, &decoder, &root, &kind, &template, error) != 0)
        return -1;
    const struct model_kind_info *info = model_kind_info(kind);
    const json_t *meta = model_decode_object(&decoder, root, "metadata");
    struct model_workload workload = {
        .kind = kind,
        .namespace_name = model_decode_text(&decoder, meta, "namespace"),
        .name = model_decode_text(&decoder, meta, "name"),
        .labels = model_decode_pairs(&decoder, meta, "labels"),
        .replicas = 1,
        .selector = &kube_label_selector_unset,
        .packs = is_annotated(meta, MODEL_ANNOTATION_PLACEMENT, "pack"),
        .no_rebalance = is_annotated(meta, MODEL_ANNOTATION_REBALANCE, "never"),
        .template_hash = template_hash(template == root, template),
    };
    const struct model_deletion deletion = model_deletion_of_metadata(meta);
    workload.is_mutated = model_admitted_is_mutated(root, &workload.template_hash);
    workload.has_manual_selector =
        json_is_true(json_object_get(json_object_get(root, "spec"), "manualSelector"));
    workload.terminating = deletion.marked && (deletion.foreground || info->standalone);
    json_t *per_index = model_claim_templates_of_job(root);
    decode_pod(&decoder, template, per_index != NULL ? per_index : model_claim_templates(root),
               &workload);
    json_decref(per_index);
    if (info->decode != NULL)
        info->decode(&decoder, json_object_get(root, "spec"), &workload);
    json_decref(root);
    if (model_decode_end(&decoder, error) != 0)
        return -1;
    workload.arena = decoder.arena;
    *ret_workload = workload;
    return 0;
}

static void free_shared_workload(void *workload)
{
    model_workload_fini(workload);
    mem_free(workload);
}

const struct model_workload *model_workload_shared(struct bytes canonical, struct memo *memo)
{
    static const char key;
    if (canonical.size_bytes == 0)
        return NULL;
    ASSERT(memo->source == NULL || memo->source == canonical.data);
    const struct model_workload *known = memo_get(memo, &key);
    if (known == NULL) {
        struct model_workload *workload = MEM_NEW(struct model_workload);
        (void)model_workload_decode(canonical, workload,
                                    &ERROR_INIT); /* A failure leaves it zeroed. */
        memo_put(memo, &key, workload, sizeof(*workload) + workload->arena.size_bytes,
                 free_shared_workload);
        known = workload;
    }
    return known->name != NULL ? known : NULL;
}

bool model_number_parse(const char *text, size_t size_bytes, int64_t *ret_number)
{
    bool negative = size_bytes > 0 && text[0] == '-';
    int64_t number = 0;
    if (size_bytes - negative == 0 || size_bytes - negative > 18)
        return false;
    for (size_t i = negative; i < size_bytes; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        number = number * 10 + (text[i] - '0');
    }
    *ret_number = negative ? -number : number;
    return true;
}

void model_workload_fini(struct model_workload *workload)
{
    model_arena_free(workload->arena.chunks);
    *workload = (struct model_workload){.name = NULL};
}

bool model_has_claim_templates(const struct model_workload *spec)
{
    for (size_t i = 0; i < spec->claims_count; i++)
        if (spec->claims[i].per_slot)
            return true;
    return false;
}
