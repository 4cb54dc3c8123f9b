#include "model/decode/gateway.h"

#include <stdio.h>
#include <string.h>

#include "base/ascii.h"
#include "base/json_foreach.h"
#include "encoding/json/json.h"
#include "gateway_rules.h"
#include "kinds/common.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/validation/name.h"
#include "validation/formats.h"

/* The maxItems of the specification. */
#define GATEWAY_LISTENERS_MAX 64
#define GATEWAY_PARENTS_MAX   32

/* ---- Kinds and names */

#define GATEWAY_KIND(kind_name, singular_name, suffix, is_namespaced)                              \
    {.kind = MODEL_KIND_CUSTOM,                                                                    \
     MODEL_GROUP_VERSION(MODEL_GATEWAY_GROUP, "v1"),                                               \
     .name = kind_name,                                                                            \
     .singular = singular_name,                                                                    \
     .plural = singular_name suffix,                                                               \
     .namespaced = is_namespaced,                                                                  \
     .is_custom = true,                                                                            \
     .key_type = MODEL_CUSTOM_PREFIX kind_name "." MODEL_GATEWAY_GROUP},                           \
        MODEL_CUSTOM_PREFIX kind_name "." MODEL_GATEWAY_GROUP "/"
const struct model_gateway_kind_info model_gateway_kinds[MODEL_GATEWAY_KINDS_COUNT] = {
    [MODEL_GRPC_ROUTE] = {GATEWAY_KIND("GRPCRoute", "grpcroute", "s", true), "grpcroute:", true},
    [MODEL_GATEWAY] = {GATEWAY_KIND("Gateway", "gateway", "s", true), "gateway:", false},
    [MODEL_GATEWAY_CLASS] = {GATEWAY_KIND("GatewayClass", "gatewayclass", "es", false), NULL,
                             false},
    [MODEL_HTTP_ROUTE] = {GATEWAY_KIND("HTTPRoute", "httproute", "s", true), "httproute:", true},
    [MODEL_REFERENCE_GRANT] = {GATEWAY_KIND("ReferenceGrant", "referencegrant", "s", true), NULL,
                               false},
};

enum model_gateway_kind model_gateway_kind_of(const char *key)
{
    int kind = 0;
    while (kind < MODEL_GATEWAY_KINDS_COUNT &&
           !string_has_prefix(key, model_gateway_kinds[kind].key_prefix))
        kind++;
    return (enum model_gateway_kind)kind;
}

bool model_gateway_key(enum model_gateway_kind kind, const char *namespace_name, const char *name,
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    return model_key_of_custom(&key, MODEL_GATEWAY_GROUP "/v1", model_gateway_kinds[kind].info.name,
                               namespace_name, name) &&
           model_key_format(&key, ret_key) != NULL;
}

bool model_ingress_name(const char *key, char ret_name[static MODEL_INGRESS_NAME_BYTES])
{
    static const char *const built_in[MODEL_KINDS_COUNT] = {[MODEL_KIND_INGRESS] = ""};
    const enum model_gateway_kind kind = model_gateway_kind_of(key);
    struct model_key parsed;
    if (!model_key_parse(key, &parsed) || parsed.namespace_name[0] == '\0')
        return false;
    const char *prefix = kind < MODEL_GATEWAY_KINDS_COUNT ? model_gateway_kinds[kind].name_prefix
                                                          : built_in[parsed.kind];
    if (prefix == NULL)
        return false;
    (void)snprintf(ret_name, MODEL_INGRESS_NAME_BYTES, "%.10s%s", prefix, parsed.name);
    return true;
}

bool model_ingress_key(const char *namespace_name, const char *name,
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    for (int kind = 0; kind < MODEL_GATEWAY_KINDS_COUNT; kind++) {
        const char *prefix = model_gateway_kinds[kind].name_prefix;
        if (prefix != NULL && string_has_prefix(name, prefix))
            return model_gateway_key((enum model_gateway_kind)kind, namespace_name,
                                     name + strlen(prefix), ret_key);
    }
    return model_may_be_name(&model_kind_ingress, name) &&
           model_key_set(&key, MODEL_KIND_INGRESS, namespace_name, name) &&
           model_key_format(&key, ret_key) != NULL;
}

bool model_gateway_ref_is(const struct model_gateway_ref *ref, const char *group, const char *kind)
{
    return strcmp(ref->group, group) == 0 && strcmp(ref->kind, kind) == 0;
}

/* ---- Fields */

static void check_hostname(struct model_decoder *decoder, const char *hostname)
{
    const char *domain = string_has_prefix(hostname, "*.") ? hostname + 2 : hostname;
    if (strlen(hostname) > MODEL_NAME_CHARS_MAX ||
        !model_format_fits(MODEL_FORMAT_SUBDOMAIN, domain))
        model_decode_fail(decoder, "hostname");
}

static const struct model_gateway_ref *decode_refs(struct model_decoder *decoder,
                                                   const json_t *list,
                                                   struct model_gateway_ref defaults,
                                                   size_t *ret_count)
{
    *ret_count = json_array_size(list);
    struct model_gateway_ref *refs =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_ref, *ret_count);
    for (size_t i = 0; i < *ret_count; i++)
        refs[i] = model_gateway_ref(decoder, model_decode_item(decoder, list, i), defaults);
    return refs;
}

/* ---- Gateways */

static void decode_allowed_kinds(struct model_decoder *decoder, const json_t *allowed,
                                 struct model_gateway_listener *listener)
{
    size_t count;
    const struct model_gateway_ref *kinds =
        decode_refs(decoder, model_gateway_list(decoder, allowed, "kinds", MODEL_GATEWAY_ITEMS_MAX),
                    (struct model_gateway_ref){MODEL_GATEWAY_GROUP, "", "", "", "", 0}, &count);
    listener->takes[MODEL_HTTP_ROUTE] = listener->takes[MODEL_GRPC_ROUTE] = count == 0;
    for (size_t i = 0; i < count; i++) {
        const bool is_http = model_gateway_ref_is(&kinds[i], MODEL_GATEWAY_GROUP, "HTTPRoute");
        const bool is_grpc = model_gateway_ref_is(&kinds[i], MODEL_GATEWAY_GROUP, "GRPCRoute");
        listener->takes[MODEL_HTTP_ROUTE] |= is_http;
        listener->takes[MODEL_GRPC_ROUTE] |= is_grpc;
        listener->names_invalid_kind |= !is_http && !is_grpc;
    }
}

static void decode_allowed_namespaces(struct model_decoder *decoder, const json_t *allowed,
                                      struct model_gateway_listener *listener)
{
    static const char *const choices[] = {"Same", "Selector", "All", NULL};
    const json_t *namespaces = model_decode_object(decoder, allowed, "namespaces");
    const int from = model_decode_choice(decoder, namespaces, "from", choices, 0);
    listener->is_for_own_namespace = from == 0;
    if (from != 1)
        return;
    if (json_object_get(namespaces, "selector") == NULL)
        model_decode_fail(decoder, "selector");
    listener->selector = model_decode_selector(decoder, namespaces, "selector");
    listener->selector_size = listener->selector->match_labels.count;
    KUBE_FOREACH (requirement, listener->selector->match_expressions)
        listener->selector_size += 1 + requirement->values.count;
}

static void decode_listener_tls(struct model_decoder *decoder, const json_t *tls,
                                const char *namespace_name, struct model_gateway_listener *listener)
{
    const json_t *refs = model_decode_list(decoder, tls, "certificateRefs");
    listener->certificate =
        model_gateway_ref(decoder, json_array_get(refs, 0),
                          (struct model_gateway_ref){"", "Secret", namespace_name, "", "", 0});
    if (strcmp(model_gateway_text(decoder, tls, "mode", "Terminate"), "Terminate") != 0 ||
        json_array_size(refs) != 1 || json_object_size(json_object_get(tls, "options")) > 0 ||
        json_object_get(tls, "frontendValidation") != NULL)
        listener->problem = (struct model_gateway_problem){
            "UnsupportedValue",
            "tls must have exactly one item in certificateRefs, the mode Terminate and no options",
            NULL};
}

static void decode_listener(struct model_decoder *decoder, const json_t *item,
                            const char *namespace_name, struct model_gateway_listener *listener)
{
    const char *protocol = model_gateway_text(decoder, item, "protocol", "");
    const json_t *allowed = model_decode_object(decoder, item, "allowedRoutes");
    listener->name = model_gateway_text(decoder, item, "name", "");
    listener->hostname = model_gateway_text(decoder, item, "hostname", "");
    listener->port = (uint16_t)model_decode_integer(decoder, item, "port", 0, 1, UINT16_MAX);
    listener->is_https = strcmp(protocol, "HTTPS") == 0;
    if (listener->hostname[0] != '\0')
        check_hostname(decoder, listener->hostname);
    decode_allowed_namespaces(decoder, allowed, listener);
    if (listener->is_https)
        decode_listener_tls(decoder, model_decode_object(decoder, item, "tls"), namespace_name,
                            listener);
    if (listener->is_https || strcmp(protocol, "HTTP") == 0)
        decode_allowed_kinds(decoder, allowed, listener);
    else
        listener->problem = (struct model_gateway_problem){
            "UnsupportedProtocol",
            "only HTTP and HTTPS are supported; use a LoadBalancer Service for this protocol",
            protocol};
}

struct model_gateway_address model_gateway_address(const json_t *gateway)
{
    const json_t *list = field_at(gateway, "spec.addresses"), *item = json_array_get(list, 0);
    const char *type = field_text(item, "type"), *value = field_text(item, "value");
    const char *annotation = model_service_floating_annotation(gateway);
    const uint32_t ip = model_ipv4_parse(value);
    return (struct model_gateway_address){
        .is_supported = json_array_size(list) <= 1 && (ip != 0 || value[0] == '\0') &&
                        (type[0] == '\0' || strcmp(type, "IPAddress") == 0),
        .is_wanted = item != NULL || annotation[0] != '\0',
        .requested_ip = ip,
        .assigned_ip = model_ipv4_parse(annotation)};
}

static void decode_gateway(struct model_decoder *decoder, const json_t *spec,
                           struct model_gateway_object *gateway)
{
    const json_t *list = model_gateway_list(decoder, spec, "listeners", GATEWAY_LISTENERS_MAX);
    struct model_gateway_listener *listeners =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_listener, json_array_size(list));
    gateway->class_name = model_gateway_text(decoder, spec, "gatewayClassName", "");
    gateway->listeners = listeners;
    gateway->listeners_count = json_array_size(list);
    for (size_t i = 0; i < gateway->listeners_count; i++)
        decode_listener(decoder, model_decode_item(decoder, list, i), gateway->namespace_name,
                        &listeners[i]);
    if (json_object_get(json_object_get(spec, "infrastructure"), "parametersRef") != NULL)
        gateway->problem = (struct model_gateway_problem){
            "InvalidParameters", "Shoal has no parameters; remove this field",
            "spec.infrastructure.parametersRef"};
    else if (model_decode_list(decoder, spec, "addresses") != NULL &&
             !gateway->address.is_supported)
        gateway->problem = (struct model_gateway_problem){
            "UnsupportedAddress", "a Gateway can have one IPv4 address, of the type IPAddress",
            "spec.addresses"};
    else if (json_object_size(model_decode_object(decoder, spec, "tls")) > 0)
        gateway->problem = (struct model_gateway_problem){
            "Invalid", "client certificates are not supported; remove this field", "spec.tls"};
}

/* ---- The other kinds */

static void decode_gateway_class(struct model_decoder *decoder, const json_t *spec,
                                 struct model_gateway_object *class)
{
    class->is_for_shoal = strcmp(model_gateway_text(decoder, spec, "controllerName", ""),
                                 MODEL_GATEWAY_CONTROLLER) == 0;
    if (json_object_get(spec, "parametersRef") != NULL)
        class->problem = (struct model_gateway_problem){
            "InvalidParameters", "Shoal has no parameters; remove this field from the GatewayClass",
            "spec.parametersRef"};
}

static void decode_gateway_route(struct model_decoder *decoder, const json_t *spec,
                                 struct model_gateway_object *route)
{
    route->parents =
        decode_refs(decoder, model_gateway_list(decoder, spec, "parentRefs", GATEWAY_PARENTS_MAX),
                    (struct model_gateway_ref){MODEL_GATEWAY_GROUP, "Gateway",
                                               route->namespace_name, "", "", 0},
                    &route->parents_count);
    if (model_gateway_list(decoder, spec, "hostnames", MODEL_GATEWAY_ITEMS_MAX) != NULL)
        route->hostnames =
            model_decode_strings(decoder, spec, "hostnames", &route->hostnames_count);
    for (size_t i = 0; i < route->hostnames_count; i++)
        check_hostname(decoder, route->hostnames[i]);
    model_gateway_rules(decoder, spec, route);
}

static void decode_reference_grant(struct model_decoder *decoder, const json_t *spec,
                                   struct model_gateway_object *grant)
{
    const struct model_gateway_ref none = {"", "", "", "", "", 0};
    grant->from =
        decode_refs(decoder, model_gateway_list(decoder, spec, "from", MODEL_GATEWAY_ITEMS_MAX),
                    none, &grant->from_count);
    grant->to =
        decode_refs(decoder, model_gateway_list(decoder, spec, "to", MODEL_GATEWAY_ITEMS_MAX), none,
                    &grant->to_count);
}

void model_gateway_decode(enum model_gateway_kind kind, const char *namespace_name,
                          struct bytes canonical, struct model_gateway_object *ret_object)
{
    static void (*const decoders[MODEL_GATEWAY_KINDS_COUNT])(struct model_decoder *, const json_t *,
                                                             struct model_gateway_object *) = {
        [MODEL_GRPC_ROUTE] = decode_gateway_route,        [MODEL_GATEWAY] = decode_gateway,
        [MODEL_GATEWAY_CLASS] = decode_gateway_class,     [MODEL_HTTP_ROUTE] = decode_gateway_route,
        [MODEL_REFERENCE_GRANT] = decode_reference_grant,
    };
    struct model_decoder decoder = {.invalid_field = ""};
    struct model_gateway_object *object = ret_object;
    model_json_prepare();
    json_auto_t *spec = slice_parse(slice_member(canonical, "spec"));
    char owner[MODEL_NAME_CHARS_MAX + 1];
    (void)slice_text(slice_annotation(canonical, MODEL_ANNOTATION_CATCH_ALL_OWNER), owner,
                     sizeof(owner));
    *object = (struct model_gateway_object){
        .kind = kind,
        .namespace_name = model_arena_text(&decoder.arena, namespace_name, strlen(namespace_name)),
        .catch_all_owner = model_arena_text(&decoder.arena, owner, strlen(owner)),
        .class_name = ""};
    if (!json_is_object(spec))
        model_decode_fail(&decoder, "spec");
    if (kind == MODEL_GATEWAY) {
        json_auto_t *root = json_pack("{s:O*, s:o*}", "spec", spec, "metadata",
                                      slice_parse(slice_member(canonical, "metadata")));
        object->address = model_gateway_address(root);
    }
    decoders[kind](&decoder, spec, object);
    if (decoder.invalid_field[0] != '\0') {
        object->problem = (struct model_gateway_problem){
            model_gateway_kinds[kind].is_route ? "UnsupportedValue" : "Invalid",
            "this field is not valid; install the standard definitions of the Gateway API to "
            "have it checked",
            model_arena_text(&decoder.arena, decoder.invalid_field, strlen(decoder.invalid_field))};
        object->hostnames_count = object->rules_count = object->from_count = object->to_count = 0;
    }
    object->memory = decoder.arena.chunks;
}

void model_gateway_fini(struct model_gateway_object *object)
{
    model_arena_free(object->memory);
    object->memory = NULL;
}
