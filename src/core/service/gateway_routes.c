/* Compiles Gateways and their routes into the routes and certificates that an Ingress has. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"

/* The hosts of routes in one certificate entry, which must fit in a frame of the proxy's table. */
#define SHARED_HOSTS_MAX 4096

struct compiler {
    const struct services *services;
    const struct ingress_record *record;
    struct arena *arena;
    struct model_ingress *ingress;
};

static const struct model_route_options no_options = {.label = "",
                                                      .conditions = {"", "", ""},
                                                      .location = {"", "", 0},
                                                      .edits = {"", ""},
                                                      .mirror = {"", "", "", false, 0}};

__attribute__((format(printf, 2, 3))) static const char *compiler_text(struct compiler *compiler,
                                                                       const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    return (const char *)arena_copy(compiler->arena, buf_text(&text), text.size_bytes).data;
}

/* A route and its options, before it has a host and a match. */
struct action {
    struct model_ingress_route route;
    struct model_route_options options;
};

static struct action action_of_status(const struct compiler *compiler, uint16_t status)
{
    struct action action = {{.service = "", .port = "", .replacement = ""}, no_options};
    action.options.service_namespace = compiler->record->namespace_name;
    action.options.status = status;
    return action;
}

static void add_compiled_route(struct compiler *compiler, const struct action *action)
{
    struct model_ingress *ingress = compiler->ingress;
    struct model_route_options *options = arena_alloc(compiler->arena, 1, sizeof(*options));
    *options = action->options;
    ingress->routes[ingress->routes_count] = action->route;
    ingress->routes[ingress->routes_count++].options = options;
}

/* ---- Routes */

/* gRPC clients take status 503 for UNAVAILABLE, which the specification asks for. */
static struct action action_of_error(const struct compiler *compiler)
{
    return action_of_status(
        compiler, compiler->record->gateway->report.spec.kind == MODEL_GRPC_ROUTE ? 503 : 500);
}

static struct action action_of_backend(struct compiler *compiler,
                                       const struct model_gateway_rule *rule,
                                       const struct model_gateway_backend *backend)
{
    const struct model_gateway_object *spec = &compiler->record->gateway->report.spec;
    struct action action = action_of_status(compiler, 0);
    struct model_route_options *options = &action.options;
    bool is_h2;
    if (gateways_check_backend(compiler->services, spec, &backend->ref, &is_h2).reason != NULL)
        return action_of_error(compiler);
    action.route.service = backend->ref.name;
    action.route.port = compiler_text(compiler, "%u", backend->ref.port);
    action.route.replacement = rule->replacement;
    action.route.replaces_all = rule->replaces_all;
    options->service_namespace = backend->ref.namespace_name;
    options->backend_h2 = is_h2;
    options->limit_ms = rule->limit_ms;
    options->edits = (struct model_route_edits){
        compiler_text(compiler, "%s%s", rule->edits.request, backend->edits.request),
        compiler_text(compiler, "%s%s", backend->edits.response, rule->edits.response)};
    if (rule->mirror.name != NULL &&
        gateways_check_backend(compiler->services, spec, &rule->mirror, &is_h2).reason == NULL)
        options->mirror = (struct model_route_mirror){
            rule->mirror.namespace_name, rule->mirror.name,
            compiler_text(compiler, "%u", rule->mirror.port), is_h2, rule->mirror_share};
    return action;
}

static struct action action_of_redirect(const struct compiler *compiler,
                                        const struct model_gateway_rule *rule)
{
    struct action action = action_of_status(compiler, rule->redirect_status);
    action.route.replacement = rule->replacement;
    action.route.replaces_all = rule->replaces_all;
    action.options.location = rule->location;
    action.options.edits.response = rule->edits.response;
    return action;
}

/* Returns what happens to the requests of a rule: one action, or one for each backend. */
static struct action *compile_rule(struct compiler *compiler, size_t index, size_t *ret_count)
{
    const struct model_gateway_rule *rule = &compiler->record->gateway->report.spec.rules[index];
    struct action *actions =
        arena_alloc(compiler->arena, rule->backends_count + 1, sizeof(*actions));
    const bool is_valid = rule->unsupported == NULL && !rule->has_extension;
    uint32_t total = 0;
    size_t count = 0;
    for (size_t i = 0; i < rule->backends_count && is_valid && rule->redirect_status == 0; i++) {
        const struct model_gateway_backend *backend = &rule->backends[i];
        if (backend->weight == 0)
            continue;
        actions[count] = action_of_backend(compiler, rule, backend);
        actions[count].options.label = compiler_text(compiler, "#%zu.%zu", index, i);
        actions[count++].options.weight = backend->weight;
        total += backend->weight;
    }
    if (count == 0) {
        actions[count] = is_valid && rule->redirect_status != 0 ? action_of_redirect(compiler, rule)
                                                                : action_of_error(compiler);
        actions[count++].options.label = compiler_text(compiler, "#%zu", index);
    }
    actions[0].options.weight_total = total;
    *ret_count = count;
    return actions;
}

/* Returns false if the attachment is not served, or an earlier one has the same host and address.
 * Otherwise sets the protocols of all listeners that serve that host there. */
static bool merge_listeners(const struct gateway_record *route, size_t index,
                            struct model_route_options *ret_options)
{
    *ret_options =
        (struct model_route_options){.owner = route->attachments[index].owner,
                                     .ip = route->attachments[index].gateway->gateway->report.ip};
    for (size_t i = 0; i < route->attachments_count && route->attachments[index].is_served; i++) {
        const struct attachment *other = &route->attachments[i];
        if (!other->is_served || other->gateway->gateway->report.ip != ret_options->ip ||
            !string_equal(other->host, route->attachments[index].host))
            continue;
        if (i < index)
            return false;
        const bool is_https =
            other->gateway->gateway->report.spec.listeners[other->listener].is_https;
        ret_options->serves_https |= is_https;
        ret_options->serves_http |= !is_https;
    }
    return route->attachments[index].is_served;
}

static void compile_route(struct compiler *compiler)
{
    const struct gateway_record *route = compiler->record->gateway;
    struct model_route_options *hosts =
        arena_alloc(compiler->arena, route->attachments_count, sizeof(*hosts));
    for (size_t i = 0; i < route->attachments_count; i++)
        if (!merge_listeners(route, i, &hosts[i]))
            hosts[i].owner = NULL;
    for (size_t i = 0; i < route->report.spec.rules_count; i++) {
        const struct model_gateway_rule *rule = &route->report.spec.rules[i];
        size_t count;
        const struct action *actions = compile_rule(compiler, i, &count);
        for (size_t j = 0; j < route->attachments_count; j++)
            for (size_t k = 0; k < rule->matches_count * count && hosts[j].owner != NULL; k++) {
                const struct model_gateway_match *match = &rule->matches[k / count];
                struct action action = actions[k % count];
                action.route.host = route->attachments[j].host;
                action.route.path = match->path;
                action.route.exact = match->exact;
                action.options.conditions = match->conditions;
                action.options.owner = hosts[j].owner;
                action.options.ip = hosts[j].ip;
                action.options.serves_http = hosts[j].serves_http;
                action.options.serves_https = hosts[j].serves_https;
                add_compiled_route(compiler, &action);
            }
    }
}

/* ---- Gateways */

/* A listener with a host name gets a default route, so that no other namespace's wildcard or
 * default backend receives the requests that none of its routes matches. So does a Gateway's
 * own address, which tells the proxy that the address is not shared. */
static void add_default_route(struct compiler *compiler, const char *host, uint32_t ip,
                              bool serves_http, bool serves_https)
{
    struct action action = action_of_status(compiler, 404);
    action.route.host = host;
    action.route.path = "";
    action.options.owner = compiler->record->namespace_name;
    action.options.ip = ip;
    action.options.serves_http = serves_http;
    action.options.serves_https = serves_https;
    add_compiled_route(compiler, &action);
}

/* Adds the certificate of a listener, for its own host and for the hosts of its routes. */
static void add_listener_certificate(struct compiler *compiler, size_t index)
{
    const struct gateway_record *gateway = compiler->record->gateway;
    const struct model_gateway_listener *listener = &gateway->report.spec.listeners[index];
    struct model_ingress *ingress = compiler->ingress;
    size_t count = 0;
    for (const struct attachment *at = gateway->served; at != NULL; at = at->next)
        count += at->listener == index && at->host != listener->hostname;
    struct model_pair *shared = arena_alloc(compiler->arena, count + 1, sizeof(*shared));
    count = 0;
    for (const struct attachment *at = gateway->served; at != NULL; at = at->next)
        if (at->listener == index && at->host != listener->hostname)
            shared[count++] = (struct model_pair){at->host, at->owner};
    for (size_t first = 0; first < count || first == 0; first += SHARED_HOSTS_MAX)
        ingress->certificates[ingress->certificates_count++] = (struct model_ingress_certificate){
            .secret = listener->certificate.name,
            .secret_namespace = listener->certificate.namespace_name,
            .shared = shared + first,
            .shared_count = count - first < SHARED_HOSTS_MAX ? count - first : SHARED_HOSTS_MAX,
            .hosts = &listener->hostname,
            .hosts_count = listener->hostname[0] != '\0',
            .requires_tls = true};
}

static void compile_gateway(struct compiler *compiler)
{
    const struct gateway_record *gateway = compiler->record->gateway;
    const struct model_gateway_object *spec = &gateway->report.spec;
    size_t served_count = 0;
    for (const struct attachment *at = gateway->served; at != NULL; at = at->next)
        served_count++;
    compiler->ingress->certificates =
        arena_alloc(compiler->arena, spec->listeners_count + served_count / SHARED_HOSTS_MAX,
                    sizeof(struct model_ingress_certificate));
    if (gateway->report.ip != 0)
        add_default_route(compiler, "", gateway->report.ip, true, true);
    for (size_t i = 0; i < spec->listeners_count; i++) {
        if (!gateways_listener_is_open(compiler->record, i))
            continue;
        if (spec->listeners[i].hostname[0] != '\0')
            add_default_route(compiler, spec->listeners[i].hostname, gateway->report.ip,
                              !spec->listeners[i].is_https, spec->listeners[i].is_https);
        if (gateways_may_use_secret(compiler->services, spec, &spec->listeners[i]))
            add_listener_certificate(compiler, i);
    }
}

/* Keeps another namespace's wildcard from serving a host that the object has only reserved. The
 * object could otherwise take that traffic whenever it likes. */
static void close_enclaves(struct compiler *compiler)
{
    const struct ingress_record *record = compiler->record;
    for (size_t i = 0; i < record->hosts_count; i++)
        if (ingress_table_is_enclave(&compiler->services->ingresses, record, record->hosts[i].name))
            add_default_route(compiler, record->hosts[i].name, 0, true, true);
}

bool services_ingress_routes(const struct services *services, const char *key, struct bytes body,
                             struct arena *arena, struct model_ingress *ret_ingress)
{
    const struct ingress_record *record = ingress_table_find(&services->ingresses, key);
    struct compiler compiler = {services, record, arena, ret_ingress};
    struct error ignored = ERROR_INIT;
    char name[MODEL_INGRESS_NAME_BYTES];
    if (record == NULL || !model_ingress_name(key, name))
        return false;
    if (record->gateway == NULL)
        return record->is_admitted && model_ingress_decode(body, ret_ingress, &ignored) == 0;
    *ret_ingress =
        model_ingress_empty(record->namespace_name, compiler_text(&compiler, "%s", name));
    ret_ingress->routes = arena_alloc(
        arena, record->is_admitted * record->usage.routes_count + record->hosts_count + 1,
        sizeof(struct model_ingress_route));
    if (record->is_admitted && record->gateway->report.spec.kind == MODEL_GATEWAY)
        compile_gateway(&compiler);
    else if (record->is_admitted)
        compile_route(&compiler);
    close_enclaves(&compiler);
    return record->is_admitted || ret_ingress->routes_count > 0;
}
