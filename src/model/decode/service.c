#include "model/decode/service.h"

#include <string.h>

#include "base/address.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "decoder.h"
#include "encoding/json/json.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/pod/compose_settings.h"
#include "model/pod/identity.h"

#define SPACES " \t\r\n"

bool model_service_is_api(const char *namespace_name, const char *name)
{
    return strcmp(namespace_name, MODEL_API_SERVICE_NAMESPACE) == 0 &&
           strcmp(name, MODEL_API_SERVICE_NAME) == 0;
}

static uint32_t decode_address(struct model_decoder *decoder, const char *text)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    uint32_t ip = 0;
    if (text[0] == '\0' || strcmp(text, "None") == 0)
        return 0;
    if (address_parse(text, 0, &address, &ignored) < 0 || !address_is_ipv4(&address))
        model_decode_fail(decoder, "clusterIP");
    for (size_t i = 12; i < sizeof(address.ip) && decoder->invalid_field[0] == '\0'; i++)
        ip = ip << 8 | address.ip[i];
    return ip;
}

static void decode_target(struct model_decoder *decoder, const json_t *item,
                          struct model_service_port *port)
{
    bool named = json_is_string(json_object_get(item, "targetPort"));
    port->target_name = named ? model_decode_text(decoder, item, "targetPort") : "";
    if (!named)
        port->target_port =
            (uint16_t)model_decode_integer(decoder, item, "targetPort", port->port, 1, 65535);
}

static void decode_ports(struct model_decoder *decoder, const json_t *spec,
                         struct model_service *service)
{
    const json_t *list = model_decode_list(decoder, spec, "ports");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    if (count > MODEL_SERVICE_PORTS_MAX) {
        model_decode_fail(decoder, "ports");
        return;
    }
    struct model_service_port *ports =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_service_port, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = model_decode_item(decoder, list, i);
        ports[i] = (struct model_service_port){
            .name = model_decode_text(decoder, item, "name"),
            .protocol = (enum model_protocol)model_decode_choice(
                decoder, item, "protocol", model_protocol_names, MODEL_PROTOCOL_TCP),
            .port = (uint16_t)model_decode_integer(decoder, item, "port", 0, 1, 65535),
            .node_port = (uint16_t)model_decode_integer(decoder, item, "nodePort", 0, 1, 65535),
            .app_protocol = model_decode_text(decoder, item, "appProtocol")};
        decode_target(decoder, item, &ports[i]);
    }
    service->ports = ports;
    service->ports_count = count;
}

/* Returns 0, which selects the default, for a value that is out of range. */
static uint32_t decode_affinity_timeout_s(const json_t *spec)
{
    const int64_t default_s = 10800;
    int64_t timeout_s = field_number(spec, "sessionAffinityConfig.clientIP.timeoutSeconds", 0);
    return timeout_s > 0 && timeout_s < default_s ? (uint32_t)timeout_s : 0;
}

static void append_trimmed(json_t *list, const char *text, size_t size_bytes)
{
    while (size_bytes > 0 && strchr(SPACES, text[size_bytes - 1]) != NULL)
        size_bytes--;
    const size_t skipped_bytes = size_bytes > 0 ? strspn(text, SPACES) : 0;
    (void)json_array_append_new(
        list, json_stringn_nocheck(text + skipped_bytes, size_bytes - skipped_bytes));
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

static const char *service_annotation(const json_t *service, const char *key)
{
    return json_text(json_object_get(field_at(service, "metadata.annotations"), key));
}

#define ANNOTATION_AND_PATH(key) {key, "metadata.annotations[" key "]"}

struct model_address_request model_service_address_request(const json_t *service)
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
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        json_auto_t *items = split_list(places[i].annotation != NULL
                                            ? service_annotation(service, places[i].annotation)
                                            : field_text(service, places[i].path),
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

static void decode_floating_ip(struct model_decoder *decoder, const json_t *root,
                               struct model_service *service)
{
    const json_t *annotations = field_at(root, "metadata.annotations");
    service->sharing_key = model_decode_text(decoder, annotations, "metallb.io/allow-shared-ip");
    if (service->sharing_key[0] == '\0')
        service->sharing_key =
            model_decode_text(decoder, annotations, "metallb.universe.tf/allow-shared-ip");
    if (service->type != MODEL_SERVICE_LOAD_BALANCER)
        return;
    service->floating_ip = model_ipv4_parse(model_service_floating_annotation(root));
    service->floating_is_requested = service->floating_ip == model_service_address_request(root).ip;
}

json_t *model_service_source_ranges(const json_t *service)
{
    const json_t *field = field_at(service, "spec.loadBalancerSourceRanges");
    if (json_array_size(field) == 0)
        return split_list(service_annotation(service, MODEL_ANNOTATION_SOURCE_RANGES),
                          MODEL_SOURCE_RANGES_MAX + 1);
    json_t *list = json_array();
    for (size_t i = 0; i < json_array_size(field) && i <= MODEL_SOURCE_RANGES_MAX; i++) {
        const char *text = json_text(json_array_get(field, i));
        append_trimmed(list, text, strlen(text));
    }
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

static void decode_sources(struct model_decoder *decoder, const json_t *root,
                           struct model_service *service)
{
    json_auto_t *ranges = model_service_source_ranges(root);
    if (service->type != MODEL_SERVICE_LOAD_BALANCER || json_array_size(ranges) == 0)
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
    return value != NULL && strcmp(value, "true") == 0;
}

static void decode_compose_settings(const json_t *meta, struct model_service *service)
{
    const bool is_of_project =
        json_object_get(json_object_get(meta, "labels"), MODEL_LABEL_COMPOSE_PROJECT) != NULL;
    const json_t *dotted =
        json_object_get(json_object_get(meta, "annotations"), MODEL_ANNOTATION_DOTTED_NAME);
    service->has_tasks_name = is_of_project && (service->all_ports || service->headless);
    service->has_dotted_name = strcmp(json_text(dotted), "true") == 0;
    service->wants_loopback = is_of_project && service->type == MODEL_SERVICE_LOAD_BALANCER;
}

int model_service_decode(struct bytes canonical, struct model_service *ret_service,
                         struct error *error)
{
    static const char *const types[] = {"ClusterIP", "NodePort", "LoadBalancer", "ExternalName",
                                        NULL};
    static const char *const affinities[] = {"None", "ClientIP", NULL};
    static const char *const policies[] = {"Cluster", "Local", NULL};
    struct model_decoder decoder = {.invalid_field = ""};
    model_json_prepare();
    json_auto_t *root = model_body_parse(canonical);
    json_t *spec = model_decode_object(&decoder, root, "spec");
    const json_t *meta = model_decode_object(&decoder, root, "metadata");
    if (spec == NULL || meta == NULL)
        model_decode_fail(&decoder, "spec");
    const char *cluster_ip = model_decode_text(&decoder, spec, "clusterIP");
    struct model_service service = {
        .namespace_name = model_decode_text(&decoder, meta, "namespace"),
        .name = model_decode_text(&decoder, meta, "name"),
        .type = (enum model_service_type)model_decode_choice(&decoder, spec, "type", types, 0),
        .headless = strcmp(cluster_ip, "None") == 0,
        .cluster_ip = decode_address(&decoder, cluster_ip),
        .external_name = model_decode_text(&decoder, spec, "externalName"),
        .selector = model_decode_pairs(&decoder, spec, "selector"),
        .client_affinity =
            model_decode_choice(&decoder, spec, "sessionAffinity", affinities, 0) == 1,
        .affinity_timeout_s = decode_affinity_timeout_s(spec),
        .publish_not_ready =
            model_decode_boolean(&decoder, spec, "publishNotReadyAddresses", false),
        .external_local =
            model_decode_choice(&decoder, spec, "externalTrafficPolicy", policies, 0) == 1,
        .internal_local =
            model_decode_choice(&decoder, spec, "internalTrafficPolicy", policies, 0) == 1,
        .prefers_local = strcmp(field_text(spec, "trafficDistribution"), "PreferSameNode") == 0,
    };
    decode_ports(&decoder, spec, &service);
    decode_floating_ip(&decoder, root, &service);
    decode_sources(&decoder, root, &service);
    service.all_ports = model_service_wants_all_ports(root) && service.cluster_ip != 0 &&
                        service.selector.count > 0;
    decode_compose_settings(meta, &service);
    if (model_decode_end(&decoder, error) != 0)
        return -1;
    service.memory = decoder.arena.chunks;
    *ret_service = service;
    return 0;
}

void model_service_fini(struct model_service *service)
{
    model_arena_free(service->memory);
    *service = (struct model_service){.memory = NULL};
}

static void decode_named_ports(struct model_decoder *decoder, const json_t *spec,
                               struct model_pod_template *pod_template)
{
    const json_t *containers = model_decode_list(decoder, spec, "containers");
    size_t total = model_count_ports(containers);
    if (total == 0)
        return;
    pod_template->ports = MODEL_ARENA_ARRAY(&decoder->arena, struct model_pod_template_port, total);
    JSON_ARRAY_FOREACH (container, containers) {
        const json_t *list = model_decode_list(decoder, container, "ports");
        for (size_t j = 0; j < json_array_size(list); j++) {
            const json_t *item = model_decode_item(decoder, list, j);
            const char *name = model_decode_text(decoder, item, "name");
            if (name[0] == '\0')
                continue;
            pod_template->ports[pod_template->ports_count++] = (struct model_pod_template_port){
                .name = name,
                .protocol = (enum model_protocol)model_decode_choice(
                    decoder, item, "protocol", model_protocol_names, MODEL_PROTOCOL_TCP),
                .port =
                    (uint16_t)model_decode_integer(decoder, item, "containerPort", 0, 1, 65535)};
        }
    }
}

int model_pod_template_decode(struct bytes canonical, const struct model_pod_origin *origin,
                              struct model_pod_template *ret_template, struct error *error)
{
    struct model_decoder decoder;
    json_t *root, *template;
    enum model_kind kind;
    if (model_decode_begin(canonical, &decoder, &root, &kind, &template, error) != 0)
        return -1;
    const json_t *spec = json_object_get(template, "spec");
    json_t *labels = json_object_get(json_object_get(template, "metadata"), "labels");
    if (json_is_object(labels))
        model_pod_add_labels(model_kind_info(kind), root, origin, labels);
    struct model_pod_template pod_template = {
        .labels = model_decode_pairs(&decoder, model_decode_object(&decoder, template, "metadata"),
                                     "labels"),
        .name_label = model_kind_info(kind)->name_label,
        .index_label = model_kind_info(kind)->index_label,
        .hostname = model_decode_text(&decoder, spec, "hostname"),
        .host_prefix = "",
        .subdomain = model_decode_text(&decoder, spec, "subdomain"),
    };
    /* A StatefulSet's pods get DNS names under its Service. */
    if (pod_template.subdomain[0] == '\0')
        pod_template.subdomain =
            model_decode_text(&decoder, json_object_get(root, "spec"), "serviceName");
    const struct model_kind_info *info = model_kind_info(kind);
    if (info->has_indexed_hostnames != NULL && info->has_indexed_hostnames(root))
        pod_template.host_prefix =
            model_decode_text(&decoder, json_object_get(root, "metadata"), "name");
    decode_named_ports(&decoder, spec, &pod_template);
    json_decref(root);
    if (model_decode_end(&decoder, error) != 0)
        return -1;
    pod_template.memory = decoder.arena.chunks;
    *ret_template = pod_template;
    return 0;
}

void model_pod_template_fini(struct model_pod_template *pod_template)
{
    model_arena_free(pod_template->memory);
    *pod_template = (struct model_pod_template){.memory = NULL};
}
