#include "spec/endpoints.h"

#include <string.h>

#include "base/address.h"
#include "decode.h"
#include "json.h"
#include "spec/stored.h"

/* Endpoints with this label are ignored, as Kubernetes does not mirror them to EndpointSlices. */
#define LABEL_SKIP "endpointslice.kubernetes.io/skip-mirror"

static uint32_t decode_ip(struct spec_decoder *decoder, const char *text)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    uint32_t ip = 0;
    if (address_parse(text, 0, &address, &ignored) == 0 && address_is_ipv4(&address))
        for (size_t i = 12; i < sizeof(address.ip); i++)
            ip = ip << 8 | address.ip[i];
    if (ip == 0)
        spec_decode_fail(decoder, "address");
    return ip;
}

static void decode_ports(struct spec_decoder *decoder, const json_t *object,
                         struct spec_endpoint_group *group)
{
    const json_t *list = spec_decode_list(decoder, object, "ports");
    size_t count = json_array_size(list);
    struct spec_endpoint_port *ports =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_endpoint_port, count + 1);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        ports[i] = (struct spec_endpoint_port){
            .name = spec_decode_text(decoder, item, "name"),
            .protocol = (enum spec_protocol)spec_decode_choice(
                decoder, item, "protocol", spec_protocol_names, SPEC_PROTOCOL_TCP),
            .port = (uint16_t)spec_decode_integer(decoder, item, "port", 0, 1, 65535)};
    }
    group->ports = ports;
    group->ports_count = count;
}

/* ---- Endpoints */

static void decode_addresses(struct spec_decoder *decoder, const json_t *subset, const char *key,
                             struct spec_endpoint_group *group)
{
    const json_t *list = spec_decode_list(decoder, subset, key);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        bool ready = strcmp(key, "addresses") == 0;
        group->endpoints[group->endpoints_count++] =
            (struct spec_endpoint){.ip = decode_ip(decoder, spec_decode_text(decoder, item, "ip")),
                                   .hostname = spec_decode_text(decoder, item, "hostname"),
                                   .node_name = spec_decode_text(decoder, item, "nodeName"),
                                   .ready = ready,
                                   .serving = ready};
    }
}

static void decode_subsets(struct spec_decoder *decoder, const json_t *root,
                           struct spec_endpoints *endpoints)
{
    const json_t *list = spec_decode_list(decoder, root, "subsets");
    endpoints->groups =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_endpoint_group, json_array_size(list) + 1);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *subset = spec_decode_item(decoder, list, i);
        struct spec_endpoint_group *group = &endpoints->groups[endpoints->groups_count++];
        size_t count = json_array_size(json_object_get(subset, "addresses")) +
                       json_array_size(json_object_get(subset, "notReadyAddresses"));
        group->endpoints = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_endpoint, count + 1);
        decode_ports(decoder, subset, group);
        decode_addresses(decoder, subset, "addresses", group);
        decode_addresses(decoder, subset, "notReadyAddresses", group);
    }
}

/* ---- EndpointSlice */

static void decode_slice(struct spec_decoder *decoder, const json_t *root,
                         struct spec_endpoints *endpoints)
{
    const json_t *list = spec_decode_list(decoder, root, "endpoints");
    size_t count = json_array_size(list), addresses_count = 0;
    struct spec_endpoint_group *group =
        SPEC_ARENA_ARRAY(&decoder->arena, struct spec_endpoint_group, 1);
    group->endpoints = SPEC_ARENA_ARRAY(&decoder->arena, struct spec_endpoint, count + 1);
    group->endpoints_count = count;
    decode_ports(decoder, root, group);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = spec_decode_item(decoder, list, i);
        const json_t *conditions = spec_decode_object(decoder, item, "conditions");
        const char *const *addresses =
            spec_decode_texts(decoder, item, "addresses", &addresses_count);
        /* Defaults follow discovery/v1 EndpointConditions. */
        bool ready = spec_decode_boolean(decoder, conditions, "ready", true);
        group->endpoints[i] = (struct spec_endpoint){
            .ip = decode_ip(decoder, addresses_count > 0 ? addresses[0] : ""),
            .hostname = spec_decode_text(decoder, item, "hostname"),
            .node_name = spec_decode_text(decoder, item, "nodeName"),
            .ready = ready,
            .serving = spec_decode_boolean(decoder, conditions, "serving", ready),
            .terminating = spec_decode_boolean(decoder, conditions, "terminating", false)};
    }
    endpoints->groups = group;
    endpoints->groups_count = 1;
}

int spec_endpoints_decode(struct bytes canonical, struct spec_endpoints *ret_endpoints,
                          struct error *error)
{
    struct spec_decoder decoder = {.wrong = ""};
    spec_json_prepare();
    json_t *root = spec_stored_parse(canonical.data, canonical.size_bytes);
    const json_t *meta = spec_decode_object(&decoder, root, "metadata");
    const struct spec_pairs labels = spec_decode_pairs(&decoder, meta, "labels");
    struct spec_endpoints endpoints = {.namespace_name =
                                           spec_decode_text(&decoder, meta, "namespace")};
    if (meta == NULL)
        spec_decode_fail(&decoder, "metadata");
    if (strcmp(spec_decode_text(&decoder, root, "kind"), spec_kind_endpoints.name) == 0) {
        const char *skip = spec_pairs_get(&labels, LABEL_SKIP);
        endpoints.service = skip != NULL && strcmp(skip, "true") == 0
                                ? ""
                                : spec_decode_text(&decoder, meta, "name");
        decode_subsets(&decoder, root, &endpoints);
    } else {
        const char *service = spec_pairs_get(&labels, SPEC_LABEL_SERVICE_NAME);
        endpoints.service = service != NULL ? service : "";
        decode_slice(&decoder, root, &endpoints);
    }
    json_decref(root);
    if (spec_decode_end(&decoder, error) != 0)
        return -1;
    endpoints.memory = decoder.arena.chunks;
    *ret_endpoints = endpoints;
    return 0;
}

void spec_endpoints_fini(struct spec_endpoints *endpoints)
{
    spec_arena_free(endpoints->memory);
    *endpoints = (struct spec_endpoints){.memory = NULL};
}
