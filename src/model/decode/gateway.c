/* Decodes the objects of the Gateway API, whose schemas it does not trust. */
#include "model/decode/gateway.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/validation/name.h"
#include "src/model/decode/gateway_rules.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"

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
    snprintf(ret_name, MODEL_INGRESS_NAME_BYTES, "%.10s%s", prefix, parsed.name);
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
    return string_equal(ref->group, group) && string_equal(ref->kind, kind);
}

/* ---- Fields */

static void check_hostname(struct derivation *decoder, const char *hostname)
{
    const char *domain = string_has_prefix(hostname, "*.") ? hostname + 2 : hostname;
    if (strlen(hostname) > MODEL_NAME_CHARS_MAX ||
        !model_format_fits(MODEL_FORMAT_SUBDOMAIN, domain))
        derive_fail(decoder, "hostname");
}

static const struct model_gateway_ref *
decode_refs(struct derivation *decoder, const char *key, struct kube_gateway_ref_list list,
            size_t count_max, struct model_gateway_ref defaults, size_t *ret_count)
{
    *ret_count = model_gateway_count(decoder, key, list.count, count_max);
    struct model_gateway_ref *refs =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_ref, *ret_count);
    for (size_t i = 0; i < *ret_count; i++)
        refs[i] = model_gateway_ref(decoder, list.items[i], defaults);
    return refs;
}

/* ---- Gateways */

static void decode_allowed_kinds(struct derivation *decoder,
                                 const struct kube_gateway_allowed_routes *allowed,
                                 struct model_gateway_listener *listener)
{
    size_t count;
    const struct model_gateway_ref *kinds =
        decode_refs(decoder, "kinds", allowed->kinds, MODEL_GATEWAY_ITEMS_MAX,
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

static void decode_allowed_namespaces(struct derivation *decoder,
                                      const struct kube_gateway_allowed_routes *allowed,
                                      struct model_gateway_listener *listener)
{
    const char *from = allowed->namespaces->from;
    const struct kube_label_selector *selector = allowed->namespaces->selector;
    listener->selector = &kube_label_selector_unset;
    listener->is_for_own_namespace = string_equal(from, "Same");
    if (listener->is_for_own_namespace || string_equal(from, "All"))
        return;
    if (!string_equal(from, "Selector"))
        derive_fail(decoder, "from");
    if (!selector->is_set)
        derive_fail(decoder, "selector");
    listener->selector = KUBE_COPY(&decoder->arena, selector);
    listener->selector_size = selector->match_labels.count;
    KUBE_FOREACH (requirement, selector->match_expressions) {
        listener->selector_size += 1 + requirement->values.count;
        if (requirement->operator > KUBE_OPERATOR_DOES_NOT_EXIST)
            derive_fail(decoder, "operator");
    }
}

static void decode_listener_tls(struct derivation *decoder, const struct kube_gateway_tls *tls,
                                const char *namespace_name, struct model_gateway_listener *listener)
{
    const struct kube_gateway_ref_list refs = tls->certificate_refs;
    listener->certificate =
        model_gateway_ref(decoder, refs.count > 0 ? refs.items[0] : &kube_gateway_ref_unset,
                          (struct model_gateway_ref){"", "Secret", namespace_name, "", "", 0});
    if (!string_equal(tls->mode, "Terminate") || refs.count != 1 || tls->options.count > 0 ||
        tls->frontend_validation.size_bytes > 0)
        listener->problem = (struct model_gateway_problem){
            "UnsupportedValue",
            "tls must have exactly one item in certificateRefs, the mode Terminate and no options",
            NULL};
}

static void decode_listener(struct derivation *decoder, const struct kube_gateway_listener *item,
                            const char *namespace_name, struct model_gateway_listener *listener)
{
    const char *protocol = model_gateway_text(decoder, "protocol", item->protocol);
    const struct kube_gateway_allowed_routes *allowed = item->allowed_routes;
    listener->name = model_gateway_text(decoder, "name", item->name);
    listener->hostname = model_gateway_text(decoder, "hostname", item->hostname);
    listener->port = (uint16_t)item->port;
    listener->is_https = string_equal(protocol, "HTTPS");
    if (listener->hostname[0] != '\0')
        check_hostname(decoder, listener->hostname);
    decode_allowed_namespaces(decoder, allowed, listener);
    if (listener->is_https)
        decode_listener_tls(decoder, item->tls, namespace_name, listener);
    if (listener->is_https || string_equal(protocol, "HTTP"))
        decode_allowed_kinds(decoder, allowed, listener);
    else
        listener->problem = (struct model_gateway_problem){
            "UnsupportedProtocol",
            "only HTTP and HTTPS are supported; use a LoadBalancer Service for this protocol",
            protocol};
}

static struct model_gateway_address decode_gateway_address(const struct kube_gateway_spec *spec,
                                                           const char *annotation)
{
    const struct kube_gateway_address *item =
        spec->addresses.count > 0 ? spec->addresses.items[0] : &kube_gateway_address_unset;
    const char *type = item->type, *value = item->value;
    const uint32_t ip = model_ipv4_parse(value);
    return (struct model_gateway_address){
        .is_supported = spec->addresses.count <= 1 && (ip != 0 || value[0] == '\0') &&
                        (type[0] == '\0' || string_equal(type, "IPAddress")),
        .is_wanted = item->is_set || annotation[0] != '\0',
        .requested_ip = ip,
        .assigned_ip = model_ipv4_parse(annotation)};
}

struct model_gateway_address model_gateway_address(const json_t *gateway)
{
    KUBE_LOCAL_TREE(gateway_spec, spec, json_object_get(gateway, "spec"));
    return decode_gateway_address(spec, model_service_floating_annotation(gateway));
}

static void decode_gateway(struct derivation *decoder, struct bytes text, const char *annotation,
                           struct model_gateway_object *gateway)
{
    KUBE_LOCAL(gateway_spec, spec, text);
    derive_fail(decoder, spec->is_set ? spec->invalid_field : "spec");
    const size_t count =
        model_gateway_count(decoder, "listeners", spec->listeners.count, GATEWAY_LISTENERS_MAX);
    struct model_gateway_listener *listeners =
        MODEL_ARENA_ARRAY(&decoder->arena, struct model_gateway_listener, count);
    gateway->class_name = model_gateway_text(decoder, "gatewayClassName", spec->gateway_class_name);
    gateway->address = decode_gateway_address(spec, annotation);
    gateway->listeners = listeners;
    gateway->listeners_count = count;
    for (size_t i = 0; i < gateway->listeners_count; i++)
        decode_listener(decoder, spec->listeners.items[i], gateway->namespace_name, &listeners[i]);
    if (spec->infrastructure->parameters_ref.size_bytes > 0)
        gateway->problem = (struct model_gateway_problem){
            "InvalidParameters", "Shoal has no parameters; remove this field",
            "spec.infrastructure.parametersRef"};
    else if (!gateway->address.is_supported)
        gateway->problem = (struct model_gateway_problem){
            "UnsupportedAddress", "a Gateway can have one IPv4 address, of the type IPAddress",
            "spec.addresses"};
    else if (spec->tls.count > 0)
        gateway->problem = (struct model_gateway_problem){
            "Invalid", "client certificates are not supported; remove this field", "spec.tls"};
}

/* ---- The other kinds */

static void decode_gateway_class(struct derivation *decoder, struct bytes text,
                                 struct model_gateway_object *class)
{
    KUBE_LOCAL(gateway_class_spec, spec, text);
    derive_fail(decoder, spec->is_set ? spec->invalid_field : "spec");
    class->is_for_shoal =
        string_equal(model_gateway_text(decoder, "controllerName", spec->controller_name),
                     MODEL_GATEWAY_CONTROLLER);
    if (spec->parameters_ref.size_bytes > 0)
        class->problem = (struct model_gateway_problem){
            "InvalidParameters", "Shoal has no parameters; remove this field from the GatewayClass",
            "spec.parametersRef"};
}

static void decode_gateway_route(struct derivation *decoder, struct bytes text,
                                 struct model_gateway_object *route)
{
    KUBE_LOCAL(gateway_route_spec, spec, text);
    derive_fail(decoder, spec->is_set ? spec->invalid_field : "spec");
    route->parents = decode_refs(decoder, "parentRefs", spec->parent_refs, GATEWAY_PARENTS_MAX,
                                 (struct model_gateway_ref){MODEL_GATEWAY_GROUP, "Gateway",
                                                            route->namespace_name, "", "", 0},
                                 &route->parents_count);
    route->hostnames_count =
        model_gateway_count(decoder, "hostnames", spec->hostnames.count, MODEL_GATEWAY_ITEMS_MAX);
    route->hostnames = derive_strings(
        decoder, (struct model_strings){spec->hostnames.items, route->hostnames_count});
    for (size_t i = 0; i < route->hostnames_count; i++)
        check_hostname(decoder, route->hostnames[i]);
    model_gateway_rules(decoder, spec, route);
}

static void decode_reference_grant(struct derivation *decoder, struct bytes text,
                                   struct model_gateway_object *grant)
{
    KUBE_LOCAL(gateway_grant_spec, spec, text);
    derive_fail(decoder, spec->is_set ? spec->invalid_field : "spec");
    const struct model_gateway_ref none = {"", "", "", "", "", 0};
    grant->from =
        decode_refs(decoder, "from", spec->from, MODEL_GATEWAY_ITEMS_MAX, none, &grant->from_count);
    grant->to =
        decode_refs(decoder, "to", spec->to, MODEL_GATEWAY_ITEMS_MAX, none, &grant->to_count);
}

void model_gateway_decode(enum model_gateway_kind kind, const char *namespace_name,
                          struct bytes canonical, struct model_gateway_object *ret_object)
{
    struct derivation decoder = {.invalid_field = NULL};
    struct model_gateway_object *object = ret_object;
    KUBE_LOCAL(gateway_object, root, canonical);
    KUBE_LOCAL(object_meta, meta, root->metadata);
    *object = (struct model_gateway_object){
        .kind = kind,
        .namespace_name = derive_text(&decoder, namespace_name),
        .catch_all_owner = derive_text(
            &decoder, model_pairs_get(&meta->annotations, MODEL_ANNOTATION_CATCH_ALL_OWNER)),
        .class_name = ""};
    if (kind == MODEL_GATEWAY)
        decode_gateway(&decoder, root->spec,
                       model_pairs_text(&meta->annotations, MODEL_ANNOTATION_FLOATING_ADDRESS),
                       object);
    else if (kind == MODEL_GATEWAY_CLASS)
        decode_gateway_class(&decoder, root->spec, object);
    else if (kind == MODEL_REFERENCE_GRANT)
        decode_reference_grant(&decoder, root->spec, object);
    else
        decode_gateway_route(&decoder, root->spec, object);
    if (decoder.invalid_field != NULL) {
        object->problem = (struct model_gateway_problem){
            model_gateway_kinds[kind].is_route ? "UnsupportedValue" : "Invalid",
            "this field is not valid; install the standard definitions of the Gateway API to "
            "have it checked",
            decoder.invalid_field};
        object->hostnames_count = object->rules_count = object->from_count = object->to_count = 0;
    }
    object->memory = decoder.arena.chunks;
}

void model_gateway_fini(struct model_gateway_object *object)
{
    model_arena_free(object->memory);
    object->memory = NULL;
}
