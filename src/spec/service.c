#include "spec/service.h"
#include "spec/field.h"

#include <string.h>

#include "base/address.h"
#include "decode.h"
#include "json.h"
#include "spec/stored.h"

bool spec_service_is_api(const char *namespace_name, const char *name)
{
    return strcmp(namespace_name, SPEC_API_SERVICE_NAMESPACE) == 0 &&
           strcmp(name, SPEC_API_SERVICE_NAME) == 0;
}

static uint32_t decode_address(struct spec_decoder *decoder, const char *text)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    uint32_t ip = 0;
    if (text[0] == '\0' || strcmp(text, "None") == 0)
        return 0;
    if (address_parse(text, 0, &address, &ignored) < 0 || !address_is_ipv4(&address))
        spec_decode_fail(decoder, "clusterIP");
    for (size_t i = 12; i < sizeof(address.ip) && decoder->wrong[0] == '\0'; i++)
        ip = ip << 8 | address.ip[i];
    return ip;
}

static void decode_target(struct spec_decoder *decoder, const json_t *item,
                          struct spec_service_port *port)
{
    bool named = json_is_string(json_object_get(item, "targetPort"));
    port->target_name = named ? spec_decode_text(decoder, item, "targetPort") : "";
    if (!named)
        port->target_port =
            (uint16_t)spec_decode_integer(decoder, item, "targetPort", port->port, 1, 65535);
}

static void decode_ports(struct spec_decoder *decoder, const json_t *spec,
                         struct spec_service *service)
{
    const json_t *list = spec_decode_list(decoder, spec, "ports");
    size_t count = json_array_size(list);
    if (count == 0)
        return;
    if (count > SPEC_SERVICE_PORTS_MAX) {
        spec_decode_fail(decoder, "ports");
        return;
    }
    struct spec_service_port *ports =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_service_port, count);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        ports[i] = (struct spec_service_port){
            .name = spec_decode_text(decoder, item, "name"),
            .protocol = (enum spec_protocol)spec_decode_choice(
                decoder, item, "protocol", spec_protocol_names, SPEC_PROTOCOL_TCP),
            .port = (uint16_t)spec_decode_integer(decoder, item, "port", 0, 1, 65535),
            .node_port = (uint16_t)spec_decode_integer(decoder, item, "nodePort", 0, 1, 65535),
            .app_protocol = spec_decode_text(decoder, item, "appProtocol")};
        decode_target(decoder, item, &ports[i]);
    }
    service->ports = ports;
    service->ports_count = count;
}

int spec_service_decode(struct bytes canonical, struct spec_service *ret_service,
                        struct error *error)
{
    static const char *const types[] = {"ClusterIP", "NodePort", "LoadBalancer", "ExternalName",
                                        NULL};
    static const char *const affinities[] = {"None", "ClientIP", NULL};
    static const char *const policies[] = {"Cluster", "Local", NULL};
    struct spec_decoder decoder = {.wrong = ""};
    spec_json_prepare();
    json_t *root = spec_stored_parse(canonical.data, canonical.size_bytes);
    json_t *spec = spec_decode_object(&decoder, root, "spec");
    const json_t *meta = spec_decode_object(&decoder, root, "metadata");
    if (spec == NULL || meta == NULL)
        spec_decode_fail(&decoder, "spec");
    const char *cluster_ip = spec_decode_text(&decoder, spec, "clusterIP");
    struct spec_service service = {
        .namespace_name = spec_decode_text(&decoder, meta, "namespace"),
        .name = spec_decode_text(&decoder, meta, "name"),
        .type = (enum spec_service_type)spec_decode_choice(&decoder, spec, "type", types, 0),
        .headless = strcmp(cluster_ip, "None") == 0,
        .cluster_ip = decode_address(&decoder, cluster_ip),
        .external_name = spec_decode_text(&decoder, spec, "externalName"),
        .selector = spec_decode_pairs(&decoder, spec, "selector"),
        .client_affinity =
            spec_decode_choice(&decoder, spec, "sessionAffinity", affinities, 0) == 1,
        .publish_not_ready = spec_decode_boolean(&decoder, spec, "publishNotReadyAddresses", false),
        .external_local =
            spec_decode_choice(&decoder, spec, "externalTrafficPolicy", policies, 0) == 1,
        .internal_local =
            spec_decode_choice(&decoder, spec, "internalTrafficPolicy", policies, 0) == 1,
    };
    decode_ports(&decoder, spec, &service);
    json_decref(root);
    if (spec_decode_end(&decoder, error) != 0)
        return -1;
    service.memory = decoder.arena.chunks;
    *ret_service = service;
    return 0;
}

void spec_service_fini(struct spec_service *service)
{
    spec_arena_free(service->memory);
    *service = (struct spec_service){.memory = NULL};
}

/* ---- pods */

static size_t ports_total(const json_t *containers)
{
    size_t total = 0;
    for (size_t i = 0; i < json_array_size(containers); i++)
        total += json_array_size(json_object_get(json_array_get(containers, i), "ports"));
    return total;
}

static void decode_named_ports(struct spec_decoder *decoder, const json_t *spec,
                               struct spec_pod_face *face)
{
    const json_t *containers = spec_decode_list(decoder, spec, "containers");
    size_t total = ports_total(containers);
    if (total == 0)
        return;
    face->ports = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_pod_face_port, total);
    for (size_t i = 0; i < json_array_size(containers); i++) {
        const json_t *list = spec_decode_list(decoder, json_array_get(containers, i), "ports");
        for (size_t j = 0; j < json_array_size(list); j++) {
            const json_t *item = spec_decode_item(decoder, list, j);
            const char *name = spec_decode_text(decoder, item, "name");
            if (name[0] == '\0')
                continue;
            face->ports[face->ports_count++] = (struct spec_pod_face_port){
                .name = name,
                .protocol = (enum spec_protocol)spec_decode_choice(
                    decoder, item, "protocol", spec_protocol_names, SPEC_PROTOCOL_TCP),
                .port = (uint16_t)spec_decode_integer(decoder, item, "containerPort", 0, 1, 65535)};
        }
    }
}

int spec_pod_face_decode(struct bytes canonical, struct spec_pod_face *ret_face,
                         struct error *error)
{
    struct spec_decoder decoder;
    json_t *root, *template;
    enum spec_kind kind;
    if (spec_decode_begin(canonical, &decoder, &root, &kind, &template, error) != 0)
        return -1;
    const json_t *spec = json_object_get(template, "spec");
    struct spec_pod_face face = {
        .labels = spec_decode_pairs(&decoder, spec_decode_object(&decoder, template, "metadata"),
                                    "labels"),
        .name_label = spec_kind_info(kind)->name_label,
        .index_label = spec_kind_info(kind)->index_label,
        .hostname = spec_decode_text(&decoder, spec, "hostname"),
        .host_prefix = "",
        .subdomain = spec_decode_text(&decoder, spec, "subdomain"),
    };
    /* A StatefulSet's pods get DNS names under its Service. */
    if (face.subdomain[0] == '\0')
        face.subdomain = spec_decode_text(&decoder, json_object_get(root, "spec"), "serviceName");
    const struct spec_kind_info *info = spec_kind_info(kind);
    if (info->numbers_hosts != NULL && info->numbers_hosts(root))
        face.host_prefix = spec_decode_text(&decoder, json_object_get(root, "metadata"), "name");
    decode_named_ports(&decoder, spec, &face);
    json_decref(root);
    if (spec_decode_end(&decoder, error) != 0)
        return -1;
    face.memory = decoder.arena.chunks;
    *ret_face = face;
    return 0;
}

void spec_pod_face_fini(struct spec_pod_face *face)
{
    spec_arena_free(face->memory);
    *face = (struct spec_pod_face){.memory = NULL};
}
