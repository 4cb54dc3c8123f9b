/* Builds the proxy's entries for one Ingress: its routes, access rules, certificates and ACME
 * challenges. Hosts that another namespace owns are left out. */
#include "src/agent/ingress_proxy/ingress_routes.h"

#include <stdio.h>
#include <string.h>

#include "api/ingress.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "ingress/feed.h"
#include "model/decode/workload.h"
#include "model/pod/huge_pages.h"
#include "routing/openai.h"
#include "routing/routes.h"
#include "service/ingress.h"
#include "shoal/autoscaling.h"
#include "src/agent/agent_internal.h"
#include "src/agent/hooks.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "tls/certificate.h"

/* An admitted Ingress and up to 32 KiB of certificates or users must fit in one frame. */
static_assert(INGRESS_BYTES_MAX + (64 << 10) <= INGRESS_FRAME_BYTES_MAX,
              "an Ingress must fit in a frame");

static_assert(MODEL_SERVED_MODEL_CHARS_MAX <= OPENAI_NAME_CHARS_MAX,
              "requests can name every model");

static const uint8_t redirects[] = {[MODEL_INGRESS_REDIRECT_TLS_HOSTS] = INGRESS_REDIRECT_TLS_HOSTS,
                                    [MODEL_INGRESS_REDIRECT_NONE] = INGRESS_REDIRECT_NONE,
                                    [MODEL_INGRESS_REDIRECT_ALL] = INGRESS_REDIRECT_ALL};

/* Appends the path in the normalized form that is used to match requests. */
static void put_path(const char *path, struct buf *value)
{
    buf_auto_t space = BUF_INIT;
    struct bytes normal = routes_normalize(bytes_of_string(path), &space);
    buf_append_bytes(value, normal);
    buf_append_byte(value, 0);
}

static void put_ranges(struct model_ingress_ranges ranges, struct buf *value)
{
    ingress_put_bytes(
        value, (struct bytes){(const uint8_t *)ranges.items, ranges.count * sizeof(struct cidr)});
}

/* A Service of another namespace is addressed by a key that it has only if it consents. */
static void put_forward_auth(const struct model_ingress *ingress, struct buf *value)
{
    const struct model_forward_auth *auth = &ingress->access.forward;
    char backend[INGRESS_PROXY_BACKEND_BYTES_MAX];
    ingress_put_string(value, auth->path);
    ingress_put_string(value, auth->host);
    if (auth->service[0] != '\0')
        buf_printf(
            value, "%s%s",
            ingress_proxy_backend_key(auth->namespace_name, auth->service, auth->port, backend),
            !string_equal(auth->namespace_name, ingress->namespace_name) ? INGRESS_PROXY_AUTH_SUFFIX
                                                                         : "");
    buf_append_byte(value, 0);
    ingress_put_string(value, auth->method);
    ingress_put_string(value, auth->response_fields);
    ingress_put_string(value, auth->signin);
}

/* Appends the access rules. They are part of the routes' entry, so that the proxy never has routes
 * without their rules. */
static void put_access(struct agent *agent, const struct model_ingress *ingress, struct buf *value)
{
    const struct model_ingress_access *access = &ingress->access;
    buf_auto_t users = BUF_INIT;
    struct error ignored = ERROR_INIT; /* The Ingress's status reports the error. */
    bool needs_password = access->secret[0] != '\0';
    bool lacks_users =
        needs_password && ingress_users_read(&agent->api_host, ingress, &users, &ignored) < 0;
    ingress_put_u8(value, access->is_closed || lacks_users);
    put_ranges(access->allowed, value);
    put_ranges(access->denied, value);
    ingress_put_u8(value, needs_password);
    ingress_put_bytes(value, bytes_of_buf(&users));
    buf_printf(value, "%d/", (int)access->secret_format);
    ingress_put_string(value, access->secret);
    ingress_put_string(value, access->realm);
    put_forward_auth(ingress, value);
    ingress_put_u8(value, access->satisfy_any);
    ingress_put_u32(value, access->requests_per_second);
    ingress_put_u32(value, access->requests_per_minute);
    ingress_put_u32(value, access->burst_multiplier);
    ingress_put_u32(value, access->connections);
    put_ranges(access->unlimited, value);
}

static void put_options(const struct model_route_options *options, struct buf *value)
{
    static_assert(MODEL_ROUTE_MIRROR_ALL == INGRESS_MIRROR_ALL, "the shares must have one unit");
    const struct model_route_mirror *mirror = &options->mirror;
    char backend[INGRESS_PROXY_BACKEND_BYTES_MAX];
    ingress_put_string(value, options->owner);
    ingress_put_string(value, options->label);
    ingress_put_u32(value, options->ip);
    ingress_put_u8(value, options->serves_http);
    ingress_put_u8(value, options->serves_https);
    ingress_put_string(value, options->conditions.method);
    ingress_put_string(value, options->conditions.headers);
    ingress_put_string(value, options->conditions.parameters);
    ingress_put_u32(value, options->weight);
    ingress_put_u32(value, options->weight_total);
    ingress_put_u8(value, options->backend_h2);
    ingress_put_u64(value, options->limit_ms);
    ingress_put_u16(value, options->status);
    ingress_put_string(value, options->location.scheme);
    ingress_put_string(value, options->location.host);
    ingress_put_u16(value, options->location.port);
    ingress_put_string(value, options->edits.request);
    ingress_put_string(value, options->edits.response);
    ingress_put_string(value, ingress_proxy_backend_key(mirror->namespace_name, mirror->service,
                                                        mirror->port, backend));
    ingress_put_u8(value, mirror->h2);
    ingress_put_u32(value, mirror->share);
}

static void put_route(const struct services *services, const struct model_ingress *ingress,
                      const struct model_ingress_route *route, struct buf *value)
{
    const struct model_route_options *options = route->options;
    const char *owner = services_host_owner(services, route->host);
    char backend[INGRESS_PROXY_BACKEND_BYTES_MAX];
    /* The default route of a Gateway's own address claims no host. */
    const bool is_of_address = options != NULL && route->host[0] == '\0' && route->path[0] == '\0';
    if (!is_of_address &&
        (owner == NULL ||
         !string_equal(owner, options != NULL ? options->owner : ingress->namespace_name)))
        return;
    ingress_put_string(value, route->host);
    put_path(route->path, value);
    ingress_put_u8(value, route->exact);
    ingress_put_u8(value, redirects[ingress->redirect]);
    ingress_put_string(value, ingress_proxy_backend_key(options != NULL ? options->service_namespace
                                                                        : ingress->namespace_name,
                                                        route->service, route->port, backend));
    ingress_put_string(value, route->replacement);
    ingress_put_u8(value, route->replaces_all);
    ingress_put_u8(value, options != NULL);
    if (options != NULL)
        put_options(options, value);
}

/* Appends the Ingress's routes, skipping hosts that other namespaces own. */
static void put_routes(struct agent *agent, const struct services *services,
                       const struct model_ingress *ingress, wall_ms_t created_wall_ms,
                       struct buf *frames)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t value = BUF_INIT;
    ingress_put_u64(&value, created_wall_ms);
    ingress_put_u8(&value, ingress->backend_h2);
    ingress_put_u8(&value, ingress->backend_tls);
    ingress_put_u64(&value, ingress->body_bytes_max);
    ingress_put_u64(&value, ingress->idle_timeout_ms);
    ingress_put_string(&value, ingress->namespace_name);
    ingress_put_u32(&value, ingress->canary.weight_total);
    ingress_put_u32(&value, ingress->canary.weight);
    ingress_put_u8(&value, ingress->canary.mirrors);
    ingress_put_string(&value, ingress->canary.header);
    ingress_put_string(&value, ingress->canary.header_value);
    ingress_put_string(&value, ingress->canary.cookie);
    ingress_put_string(&value, ingress->served_model);
    ingress_put_string(&value, ingress->model_paths);
    ingress_put_string(&value, ingress->affinity.cookie);
    ingress_put_string(&value, ingress->affinity.path);
    ingress_put_string(&value, ingress->affinity.attributes);
    ingress_put_string(&value, ingress->cors.origins);
    ingress_put_string(&value, ingress->cors.edits);
    put_access(agent, ingress, &value);
    for (size_t i = 0; i < ingress->routes_count; i++)
        put_route(services, ingress, &ingress->routes[i], &value);
    int key_bytes = snprintf(key, sizeof(key), "%s/%s", ingress->namespace_name, ingress->name);
    ingress_put_frame(frames, INGRESS_ROUTES,
                      (struct bytes){(const uint8_t *)key, (size_t)key_bytes},
                      bytes_of_buf(&value));
}

static void put_host(const char *host, const char *owner, struct buf *value)
{
    ingress_put_string(value, host);
    ingress_put_string(value, owner);
}

/* Appends a certificate for the hosts of a TLS entry. If the entry lists no hosts, uses those in
 * the Ingress's rules. The hosts require TLS even if the certificate is missing, so they are never
 * served in plain text. */
static void put_certificate(const struct model_ingress *ingress, size_t index,
                            const struct ingress_certificate *pem, wall_ms_t created_wall_ms,
                            struct buf *frames)
{
    const struct model_ingress_certificate *certificate = &ingress->certificates[index];
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    buf_auto_t value = BUF_INIT;
    ingress_put_u64(&value, created_wall_ms);
    ingress_put_string(&value, ingress->namespace_name);
    ingress_put_string(&value, buf_text(&pem->chain));
    ingress_put_string(&value, buf_text(&pem->key));
    for (size_t i = 0; i < certificate->hosts_count; i++)
        put_host(certificate->hosts[i], ingress->namespace_name, &value);
    for (size_t i = 0; i < ingress->hosts_count && certificate->hosts_count == 0; i++)
        put_host(ingress->hosts[i].name, ingress->namespace_name, &value);
    for (size_t i = 0; i < certificate->shared_count; i++)
        put_host(certificate->shared[i].key, certificate->shared[i].value, &value);
    int key_bytes =
        snprintf(key, sizeof(key), "%s/%s %zu", ingress->namespace_name, ingress->name, index);
    ingress_put_frame(frames, INGRESS_CERTIFICATE,
                      (struct bytes){(const uint8_t *)key, (size_t)key_bytes},
                      bytes_of_buf(&value));
}

static void put_certificates(struct agent *agent, const struct model_ingress *ingress,
                             wall_ms_t created_wall_ms, struct buf *frames)
{
    struct ingress_certificate pem = {0};
    for (size_t i = 0; i < ingress->certificates_count; i++) {
        struct error ignored = ERROR_INIT; /* The Ingress's status reports the error. */
        if (!ingress->certificates[i].requires_tls)
            continue;
        (void)ingress_certificate_read(&agent->api_host, ingress->certificates[i].secret_namespace,
                                       ingress->certificates[i].secret, &pem, &ignored);
        put_certificate(ingress, i, &pem, created_wall_ms, frames);
    }
    ingress_certificate_fini(&pem);
}

void table_entries_of_ingress(struct agent *agent, const char *key, struct buf *frames)
{
    struct model_ingress ingress;
    struct arena arena;
    const struct services *services = core_services(agent->core);
    arena_init(&arena, 0);
    const struct store_object *object = core_get(agent->core, key);
    if (object != NULL && services_ingress_routes(services, key, object->body, &arena, &ingress)) {
        (void)ingress_apply_canary_step(agent->core, object->uid, &ingress);
        put_routes(agent, services, &ingress, object->created_wall_ms, frames);
        put_certificates(agent, &ingress, object->created_wall_ms, frames);
        HOOKS_CALL(features_agent, put_ingress, agent, &ingress, frames);
        model_ingress_fini(&ingress);
    }
    arena_fini(&arena);
}

static void note_on_demand(void *context, const char *key, const char *target_key)
{
    static const char *const prefixes[MODEL_KINDS_COUNT] = {[MODEL_KIND_INGRESS] = "r",
                                                            [MODEL_KIND_SERVICE] = "b"};
    const char *prefix = prefixes[model_key_kind(key)->kind];
    buf_auto_t name = BUF_INIT;
    if (prefix == NULL)
        return;
    buf_printf(&name, "%s%s", prefix, strchr(key, '/'));
    /* A request that can wake several workloads does not fail because one of them does. */
    const json_t *known = json_object_get(context, buf_text(&name));
    const bool is_shared = known != NULL && !string_equal(json_text(known), target_key);
    json_object_set_new(context, buf_text(&name), json_string(is_shared ? "" : target_key));
}

static void note_waiting_service(void *context, const struct service *service,
                                 const uint8_t *counted_uid, const char *target_key)
{
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "b/%s/%s", service->namespace_name, service->name);
    if (counted_uid == NULL && json_object_get(context, buf_text(&name)) == NULL)
        json_object_set_new(context, buf_text(&name), json_string(target_key));
}

static bool has_devices(const struct model_workload *spec)
{
    for (size_t i = 0; spec != NULL && i < spec->requests.extended_count; i++)
        if (model_huge_page_bytes(spec->requests.extended[i].name) == 0)
            return true;
    return false;
}

/* Returns the keys of the models among the values of `woken`, as the keys of an object. */
static json_t *find_models(const struct core *core, json_t *woken)
{
    json_t *models = json_object();
    JSON_OBJECT_FOREACH (name, key, woken) {
        const struct model_workload *spec = MODEL_WORKLOAD_OF(core_get(core, json_text(key)));
        if (has_devices(spec))
            json_object_set_new(models, json_text(key), json_true());
    }
    return models;
}

void table_entries_on_demand(struct core *core, const char *namespace_name, struct buf *frames)
{
    json_auto_t *names = json_object();
    core_each_on_demand(core, namespace_name, note_on_demand, names);
    json_auto_t *models = find_models(core, names);
    core_each_on_demand_service(core, core_services(core), namespace_name, note_waiting_service,
                                names);
    JSON_OBJECT_FOREACH (name, target_key, names) {
        buf_auto_t value = BUF_INIT;
        wall_ms_t until_wall_ms = 0;
        const char *failure = core_model_backoff(core, json_text(target_key), &until_wall_ms);
        buf_append_byte(&value, json_object_get(models, json_text(target_key)) != NULL ? 'm' : '1');
        if (failure != NULL) {
            ingress_put_u64(&value, until_wall_ms);
            ingress_put_string(&value, failure);
        }
        ingress_put_frame(frames, INGRESS_ON_DEMAND, bytes_of_string(name), bytes_of_buf(&value));
    }
}

int ingress_proxy_check_certificate(void *context, const char *chain, const char *key,
                                    struct error *error)
{
    return tls_certificate_check(chain, key, agent_now().wall_ms / 1000, error);
}
