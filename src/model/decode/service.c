#include "model/decode/service.h"

#include <string.h>

#include "base/address.h"
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"
#include "src/model/decode/derive.h"
#include "src/model/decode/template.h"
#include "src/model/encoding/json/json.h"

#define AFFINITY_S_DEFAULT 10800
#define SPACES             " \t\r\n"

bool model_service_is_api(const char *namespace_name, const char *name)
{
    return string_equal(namespace_name, MODEL_API_SERVICE_NAMESPACE) &&
           string_equal(name, MODEL_API_SERVICE_NAME);
}

static void decode_ports(struct derivation *decoder, struct kube_service_port_list list,
                         struct model_service *service)
{
    struct model_service_port *ports =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_service_port, list.count);
    service->ports = ports;
    KUBE_FOREACH (item, list) {
        const struct kube_int_or_string target = item->target_port;
        const bool has_target = target.number != 0 || target.text[0] != '\0';
        if (list.count > MODEL_SERVICE_PORTS_MAX || target.number < 0 || target.number > UINT16_MAX)
            derive_fail(decoder, "ports");
        ports[service->ports_count++] = (struct model_service_port){
            .name = derive_text(decoder, item->name),
            .protocol = derive_protocol(item->protocol),
            .port = (uint16_t)item->port,
            .node_port = (uint16_t)item->node_port,
            .target_port = has_target ? (uint16_t)target.number : (uint16_t)item->port,
            .target_name = derive_text(decoder, target.text),
            .app_protocol = derive_text(decoder, item->app_protocol)};
    }
}

static const char *service_annotation(const struct kube_service *service, const char *key)
{
    return model_pairs_text(&service->metadata->annotations, key);
}

static void append_trimmed(json_t *list, const char *text, size_t size_bytes)
{
    while (size_bytes > 0 && strchr(SPACES, text[size_bytes - 1]) != NULL)
        size_bytes--;
    const size_t skipped_bytes = size_bytes > 0 ? strspn(text, SPACES) : 0;
    json_array_append_new(list,
                          json_stringn_nocheck(text + skipped_bytes, size_bytes - skipped_bytes));
}

/* Splits a list at its commas, into at most `count_max` items. A blank list has none. */
static json_t *split_list(const char *text, size_t count_max)
{
    json_t *list = json_array();
    bool has_more = text[strspn(text, SPACES)] != '\0';
    while (has_more && json_array_size(list) < count_max) {
        const size_t size_bytes = strcspn(text, ",");
        append_trimmed(list, text, size_bytes);
        has_more = text[size_bytes] == ',';
        text += size_bytes + has_more;
    }
    return list;
}

#define ANNOTATION_AND_PATH(key) {key, "metadata.annotations[" key "]"}

struct model_address_request model_service_address_request(const struct kube_service *service)
{
    /* Enough for a dual-stack list, and to notice more. */
    enum { ADDRESSES_MAX = 3 };
    static const struct {
        const char *annotation, *path;
    } places[] = {ANNOTATION_AND_PATH("metallb.io/loadBalancerIPs"),
                  ANNOTATION_AND_PATH("metallb.universe.tf/loadBalancerIPs"),
                  ANNOTATION_AND_PATH("kube-vip.io/loadbalancerIPs"),
                  {NULL, "spec.loadBalancerIP"}};
    struct model_address_request request = {.field = NULL};
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++) {
        json_auto_t *items = split_list(places[i].annotation != NULL
                                            ? service_annotation(service, places[i].annotation)
                                            : service->spec->load_balancer_ip,
                                        ADDRESSES_MAX);
        const bool decides = request.field == NULL && json_array_size(items) > 0;
        if (decides)
            request.field = places[i].path;
        JSON_ARRAY_FOREACH (item, items) {
            const uint32_t ip = model_ipv4_parse(json_text(item));
            if (decides && request.ip == 0)
                request.ip = ip;
            request.has_others |= ip == 0 || ip != request.ip;
        }
    }
    return request;
}

static void decode_floating_ip(struct derivation *decoder, const struct kube_service *root,
                               struct model_service *service)
{
    const char *key = service_annotation(root, "metallb.io/allow-shared-ip");
    if (key[0] == '\0')
        key = service_annotation(root, "metallb.universe.tf/allow-shared-ip");
    service->sharing_key = derive_text(decoder, key);
    if (service->type != KUBE_SERVICE_TYPE_LOAD_BALANCER)
        return;
    service->floating_ip =
        model_ipv4_parse(service_annotation(root, MODEL_ANNOTATION_FLOATING_ADDRESS));
    service->floating_is_requested = service->floating_ip == model_service_address_request(root).ip;
}

json_t *model_service_source_ranges(const struct kube_service *service)
{
    const struct model_strings field = service->spec->load_balancer_source_ranges;
    if (field.count == 0)
        return split_list(service_annotation(service, MODEL_ANNOTATION_SOURCE_RANGES),
                          MODEL_SOURCE_RANGES_MAX + 1);
    json_t *list = json_array();
    for (size_t i = 0; i < field.count && i <= MODEL_SOURCE_RANGES_MAX; i++)
        append_trimmed(list, field.items[i], strlen(field.items[i]));
    return list;
}

static bool has_source(const struct model_service *service, struct model_subnet subnet)
{
    for (size_t i = 0; i < service->sources_count; i++)
        if (service->sources[i].network == subnet.network &&
            service->sources[i].prefix_bits == subnet.prefix_bits)
            return true;
    return false;
}

static void decode_sources(struct derivation *decoder, const struct kube_service *root,
                           struct model_service *service)
{
    json_auto_t *ranges = model_service_source_ranges(root);
    if (service->type != KUBE_SERVICE_TYPE_LOAD_BALANCER || json_array_size(ranges) == 0)
        return;
    struct model_subnet *sources =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_subnet, json_array_size(ranges));
    service->sources = sources;
    JSON_ARRAY_FOREACH (range, ranges) {
        struct model_subnet subnet;
        if (model_subnet_parse(json_text(range), &subnet) && !has_source(service, subnet))
            sources[service->sources_count++] = subnet;
    }
    service->restricts_sources = !has_source(service, (struct model_subnet){0, 0});
    if (!service->restricts_sources)
        service->sources_count = 0;
}

bool model_service_wants_all_ports(const json_t *service)
{
    const char *value =
        model_json_text(field_at(service, "metadata.annotations"), MODEL_ANNOTATION_ALL_PORTS);
    return value != NULL && string_equal(value, "true");
}

static void decode_compose_settings(const struct kube_service *root, struct model_service *service)
{
    const bool is_of_project =
        model_pairs_get(&root->metadata->labels, MODEL_LABEL_COMPOSE_PROJECT) != NULL;
    service->all_ports =
        string_equal(service_annotation(root, MODEL_ANNOTATION_ALL_PORTS), "true") &&
        service->cluster_ip != 0 && service->selector.count > 0;
    service->has_tasks_name = is_of_project && (service->all_ports || service->headless);
    service->has_dotted_name =
        string_equal(service_annotation(root, MODEL_ANNOTATION_DOTTED_NAME), "true");
    service->wants_loopback = is_of_project && service->type == KUBE_SERVICE_TYPE_LOAD_BALANCER;
}

int model_service_decode(struct bytes canonical, struct model_service *ret_service,
                         struct error *error)
{
    KUBE_LOCAL(service, root, canonical);
    const struct kube_service_spec *spec = root->spec;
    struct derivation decoder = {
        .invalid_field = spec->is_set && root->metadata->is_set ? root->invalid_field : "spec"};
    const uint32_t timeout_s = spec->session_affinity_config->client_ip->timeout_seconds;
    struct model_service service = {
        .namespace_name = derive_text(&decoder, root->metadata->namespace_name),
        .name = derive_text(&decoder, root->metadata->name),
        .type = spec->type,
        .headless = string_equal(spec->cluster_ip, "None"),
        .cluster_ip = model_ipv4_parse(spec->cluster_ip),
        .external_name = derive_text(&decoder, spec->external_name),
        .selector = derive_labels(&decoder, spec->selector),
        .client_affinity = spec->session_affinity == KUBE_SESSION_AFFINITY_CLIENT_IP,
        .affinity_timeout_s = timeout_s < AFFINITY_S_DEFAULT ? timeout_s : 0,
        .publish_not_ready = spec->publish_not_ready_addresses,
        .external_local = spec->external_traffic_policy == KUBE_TRAFFIC_POLICY_LOCAL,
        .internal_local = spec->internal_traffic_policy == KUBE_TRAFFIC_POLICY_LOCAL,
        .prefers_local = string_equal(spec->traffic_distribution, "PreferSameNode"),
    };
    if (spec->cluster_ip[0] != '\0' && !service.headless && service.cluster_ip == 0)
        derive_fail(&decoder, "clusterIP");
    decode_ports(&decoder, spec->ports, &service);
    decode_floating_ip(&decoder, root, &service);
    decode_sources(&decoder, root, &service);
    decode_compose_settings(root, &service);
    if (derive_end(&decoder, &service.memory, error) < 0)
        return -1;
    *ret_service = service;
    return 0;
}

void model_service_fini(struct model_service *service)
{
    model_arena_free(service->memory);
    *service = (struct model_service){.memory = NULL};
}

static void decode_named_ports(struct derivation *decoder, const struct kube_pod_spec *spec,
                               struct model_pod_template *pod_template)
{
    size_t total = 0;
    KUBE_FOREACH (container, spec->containers)
        total += container->ports.count;
    pod_template->ports = MODEL_ARENA_ARRAY(&decoder->arena, struct model_pod_template_port, total);
    KUBE_FOREACH (container, spec->containers)
        KUBE_FOREACH (port, container->ports)
            if (port->name[0] != '\0')
                pod_template->ports[pod_template->ports_count++] = (struct model_pod_template_port){
                    derive_text(decoder, port->name), derive_protocol(port->protocol),
                    (uint16_t)port->container_port};
}

int model_pod_template_decode(struct bytes canonical, const struct model_pod_origin *origin,
                              struct model_pod_template *ret_template, struct error *error)
{
    /* The labels are added to the document, by the same code as for the pods themselves. */
    model_json_prepare();
    json_auto_t *root = slice_parse_hollow(canonical, true);
    const struct model_kind_info *info =
        model_kind_find_api(field_text(root, "apiVersion"), field_text(root, "kind"));
    if (info == NULL || info->pod_keys == NULL)
        return error_set(error, ERROR_CORRUPT, "the stored object has no pod template");
    json_t *tree = root;
    for (const char *const *key = info->pod_keys; *key != NULL; key++)
        tree = json_object_get(tree, *key);
    json_t *labels = field_at(tree, "metadata.labels");
    if (json_is_object(labels))
        model_pod_add_labels(info, root, origin, labels);
    KUBE_LOCAL_TREE(pod_template_spec, template, tree);
    const struct kube_pod_spec *spec = template->spec;
    const bool is_indexed =
        info->has_indexed_hostnames != NULL && info->has_indexed_hostnames(root);
    struct derivation decoder = {.invalid_field =
                                     spec->is_set ? template->metadata->invalid_field : "spec"};
    struct model_pod_template pod_template = {
        .labels = derive_labels(&decoder, template->metadata->labels),
        .name_label = info->name_label,
        .index_label = info->index_label,
        .hostname = derive_text(&decoder, spec->hostname),
        .host_prefix = is_indexed ? derive_text(&decoder, field_text(root, "metadata.name")) : "",
        /* A StatefulSet's pods get DNS names under its Service. */
        .subdomain = derive_text(&decoder, spec->subdomain[0] != '\0'
                                               ? spec->subdomain
                                               : field_text(root, "spec.serviceName")),
    };
    decode_named_ports(&decoder, spec, &pod_template);
    if (derive_end(&decoder, &pod_template.memory, error) < 0)
        return -1;
    *ret_template = pod_template;
    return 0;
}

void model_pod_template_fini(struct model_pod_template *pod_template)
{
    model_arena_free(pod_template->memory);
    *pod_template = (struct model_pod_template){.memory = NULL};
}
