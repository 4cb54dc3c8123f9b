#include "src/api/admission/port_conflicts.h"

#include <string.h>

#include "api/ingress.h"
#include "api/tenants.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/gateway.h"
#include "model/decode/workload.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/pod/compose_network.h"
#include "model/validation/canonical.h"
#include "service/gateway.h"
#include "service/ingress.h"
#include "service/port_requests.h"
#include "shoal/gateways.h"
#include "shoal/kept_ports.h"
#include "shoal/majority.h"
#include "shoal/quarantine.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/namespace_references.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/service_ports.h"
#include "src/api/lookup/lookup.h"

struct write_check {
    struct api *api;
    const struct access_user *user;
    bool is_by_owner;
    struct core *core;
    const char *key, *namespace_name, *name;
    struct bytes body;
    bool may_claim;    /* The write may add a host or a port. */
    struct buf reason; /* Empty if the write is allowed. */
};

static bool is_trusted_namespace(const struct core *core, const char *namespace_name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, "namespaces//%s", namespace_name);
    const struct store_object *object = core_get(core, key);
    return object != NULL && api_namespace_is_trusted(object->body);
}

static bool is_confined_writer(struct api *api, const struct access_user *user,
                               const char *namespace_name)
{
    /* No namespace has this name, so only a permission for all of them applies. */
    static const struct access_attrs everywhere = {.verb = "create",
                                                   .group = "",
                                                   .resource = "services",
                                                   .subresource = "",
                                                   .namespace_name = "*",
                                                   .name = ""};
    return !access_may(api, user, &everywhere) &&
           !is_trusted_namespace(api->host.core, namespace_name);
}

/* Returns true if the Service uses its own ports on the addresses of the nodes. */
static bool listens_on_nodes(const struct model_service *spec)
{
    return spec->type == KUBE_SERVICE_TYPE_LOAD_BALANCER && spec->floating_ip == 0;
}

static bool is_api_port(struct write_check *check, const struct model_host_port *port)
{
    struct core_member self;
    return port->protocol == MODEL_PROTOCOL_TCP &&
           core_member(check->core, relay_self(check->api), &self) &&
           port->port == self.record->api_port;
}

/* The Ingresses compete for their ports with the age of the oldest. Rejects a change that could
 * make an object count that is older than the port of another namespace's Service. */
static void check_proxy_ports(struct write_check *check)
{
    const struct services *services = core_services(check->core);
    const struct store_object *stored = core_get(check->core, check->key);
    if (check->is_by_owner || stored == NULL)
        return;
    for (size_t i = 0; i < 2 && check->reason.size_bytes == 0; i++) {
        const uint16_t port = services_ingress_ports(services)[i];
        const struct service *holder =
            port != 0 ? services_at_port(services, MODEL_PROTOCOL_TCP, port) : NULL;
        if (holder != NULL && !string_equal(holder->namespace_name, check->namespace_name) &&
            stored->created_wall_ms <=
                service_port_request(holder, MODEL_PROTOCOL_TCP, port).wall_ms)
            buf_printf(&check->reason,
                       "the new class could take port %u from a Service of another namespace; "
                       "create a new object instead",
                       port);
    }
}

/* An annotation can name the class of an Ingress. */
static bool changes_routes(const struct write_check *check)
{
    const struct store_object *stored = core_get(check->core, check->key);
    return stored == NULL ||
           !bytes_equal(slice_member(stored->body, "spec"), slice_member(check->body, "spec")) ||
           !bytes_equal(slice_member(slice_from_member(stored->body, "metadata"), "annotations"),
                        slice_member(slice_from_member(check->body, "metadata"), "annotations"));
}

static void check_ingress(struct write_check *check)
{
    struct model_ingress ingress;
    struct error error = ERROR_INIT;
    if (model_ingress_decode(check->body, &ingress, &error) < 0)
        return; /* The Ingress is not served, and its status explains why. */
    check->may_claim = changes_routes(check);
    if (ingress_is_served(check->core, ingress.class_name) &&
        services_ingress_allows(core_services(check->core), check->key, &ingress,
                                check->body.size_bytes, &check->reason))
        check_proxy_ports(check);
    model_ingress_fini(&ingress);
}

static void check_ingress_class(struct write_check *check)
{
    if (check->body.size_bytes == 0 || model_ingress_class_served(check->body))
        (void)services_may_serve_class(core_services(check->core), check->name, &check->reason);
}

static void check_gateway_object(struct write_check *check)
{
    const struct store_object *stored = core_get(check->core, check->key);
    const enum model_gateway_kind kind = model_gateway_kind_of(check->key);
    check->may_claim =
        (kind == MODEL_GATEWAY || model_gateway_kinds[kind].is_route) && changes_routes(check);
    (void)core_services(check->core);
    if (core_gateway_allows(check->core, check->key, check->body, &check->reason) &&
        stored != NULL &&
        !slice_equal(slice_member(slice_from_member(stored->body, "spec"), "gatewayClassName"),
                     slice_member(slice_from_member(check->body, "spec"), "gatewayClassName")))
        check_proxy_ports(check);
}

static void note_catch_all(const struct services *services, enum model_gateway_kind kind,
                           const char *namespace_name, json_t *json)
{
    size_t size_bytes;
    json_object_del(json_object_get(json_object_get(json, "metadata"), "annotations"),
                    MODEL_ANNOTATION_CATCH_ALL_OWNER);
    MEM_AUTO char *body = model_dump_generated(json, &size_bytes);
    const char *owner = services_catch_all_competitor(
        services, kind, namespace_name, (struct bytes){(const uint8_t *)body, size_bytes});
    if (owner != NULL)
        model_annotate(json, MODEL_ANNOTATION_CATCH_ALL_OWNER, json_string(owner));
}

void exposure_note_catch_all(struct api_request *request, const struct resource_path *path,
                             json_t *json)
{
    for (enum model_gateway_kind kind = 0; kind < MODEL_GATEWAY_KINDS_COUNT; kind++)
        if ((kind == MODEL_GATEWAY || model_gateway_kinds[kind].is_route) &&
            string_equal(path->kind->key_type, model_gateway_kinds[kind].info.key_type))
            note_catch_all(core_services(request->api->host.core), kind, path->namespace_name,
                           json);
}

static struct bytes body_before_write(struct api *api, const struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object stored = {.key = NULL};
    (void)core_raw_object(api->host.core, model_key_format(&object->key, key), &stored);
    return stored.body;
}

bool exposure_record_service(struct api_request *request, const struct model_object *object,
                             json_t *json)
{
    struct api *api = request->api;
    const char *namespace_name = object->key.namespace_name;
    const bool is_confined = is_confined_writer(api, &request->user, namespace_name);
    const struct port_request now = {api_now(api).wall_ms, !access_is_owner(&request->user),
                                     is_confined, .needs_grant = is_confined};
    const struct bytes after = model_object_body(object);
    struct model_service spec;
    if (model_service_decode(after, &spec, &ERROR_INIT) < 0)
        return false;
    json_t *record = service_record_requests(body_before_write(api, object), after, now);
    for (size_t i = 0; i < spec.ports_count; i++) {
        const struct model_service_port *port = &spec.ports[i];
        const uint16_t numbers[] = {port->node_port, listens_on_nodes(&spec) ? port->port : 0};
        for (size_t j = 0; j < 2; j++)
            if (numbers[j] != 0 &&
                service_may_return(api, namespace_name, port->protocol, numbers[j]))
                record = service_record_return(
                    core_kept_port(api->host.core, (uint8_t)port->protocol, numbers[j]), now,
                    record);
    }
    model_service_fini(&spec);
    return json_object_set_new(json, "shoal", record) == 0;
}

bool exposure_record_ingress(struct api_request *request, const struct model_object *object,
                             json_t *json)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const enum model_gateway_kind kind = model_gateway_kind_of(model_key_format(&object->key, key));
    const bool is_marked = (kind == MODEL_GATEWAY || kind == MODEL_GATEWAY_KINDS_COUNT) &&
                           ingress_record_request(body_before_write(request->api, object),
                                                  !access_is_owner(&request->user), json);
    return ingress_record_hosts(core_services(request->api->host.core), key,
                                model_object_body(object), api_now(request->api).wall_ms, json) ||
           is_marked;
}

/* ---- LoadBalancer Services */

static bool wants_port(const struct service *service, const struct model_service_port *port)
{
    if (service == NULL || !listens_on_nodes(service->spec))
        return false;
    for (size_t i = 0; i < service->spec->ports_count; i++)
        if (service->spec->ports[i].port == port->port &&
            service->spec->ports[i].protocol == port->protocol)
            return true;
    return false;
}

/* Rejects a tenant's request for a port that has an owner on all nodes. The request would only
 * wait, but would win as soon as that owner is deleted to be created again. */
static void check_port_is_free(struct write_check *check, enum model_protocol protocol,
                               uint16_t port)
{
    const struct services *services = core_services(check->core);
    const struct service *holder = services_at_port(services, protocol, port);
    if (holder != NULL && !string_equal(holder->namespace_name, check->namespace_name))
        buf_printf(&check->reason,
                   "port %u on the nodes is used by Service %s/%s; use another port", port,
                   holder->namespace_name, holder->name);
    else if (holder == NULL && services_is_ingress_port(services, protocol, port) &&
             services_have_routes(services))
        buf_printf(&check->reason,
                   "port %u on the nodes serves the Ingresses; use an Ingress or another port",
                   port);
    else if (service_port_is_kept(check->api, check->namespace_name, protocol, port) &&
             !is_trusted_namespace(check->core, check->namespace_name))
        buf_printf(&check->reason,
                   "port %u on the nodes had another owner in the last 15 minutes; wait, or use "
                   "another port",
                   port);
}

/* On a port of the proxy, a Service would get the requests for the hosts of all namespaces. On
 * that of a webhook, a tenant's Service would stop the calls to a node (api/servers.h). */
static void check_service_port(struct write_check *check, enum model_protocol protocol,
                               uint16_t port)
{
    check->may_claim = true;
    if (services_is_ingress_port(core_services(check->core), protocol, port) &&
        is_confined_writer(check->api, check->user, check->namespace_name))
        buf_printf(&check->reason,
                   "port %u on the nodes serves the Ingresses of all namespaces; use an Ingress or "
                   "another port, or have a cluster administrator create the Service",
                   port);
    else if (protocol == MODEL_PROTOCOL_TCP && references_use_port(check->api, port) &&
             is_confined_writer(check->api, check->user, check->namespace_name))
        buf_printf(&check->reason,
                   "port %u is that of a server that the cluster calls, such as a webhook; use "
                   "another port",
                   port);
    else if (!service_may_return(check->api, check->namespace_name, protocol, port))
        check_port_is_free(check, protocol, port);
}

static void check_node_ports(struct write_check *check, const struct model_service *spec)
{
    const struct service *stored =
        services_find(core_services(check->core), check->namespace_name, check->name);
    for (size_t i = 0; i < spec->ports_count && check->reason.size_bytes == 0; i++) {
        const struct model_service_port *port = &spec->ports[i];
        if (listens_on_nodes(spec) && !wants_port(stored, port))
            check_service_port(check, port->protocol, port->port);
        /* Allocation has dealt with a node port that is in use. */
        if (port->node_port != 0 && check->reason.size_bytes == 0 &&
            services_at_port(core_services(check->core), port->protocol, port->node_port) == NULL)
            check_service_port(check, port->protocol, port->node_port);
    }
}

/* ---- Host ports */

static bool has_host_port(const struct model_workload *workload, const struct model_host_port *port)
{
    for (size_t i = 0; i < workload->host_ports_count; i++)
        if (workload->host_ports[i].port == port->port &&
            workload->host_ports[i].protocol == port->protocol)
            return true;
    return false;
}

/* Rejects a host port that would take traffic from the ingress proxy or a Service. The whole node
 * port range is reserved, because node ports are allocated without regard to host ports. The API
 * does not listen on every address, so a pod could otherwise imitate its login page on another. */
static void check_host_port(struct write_check *check, const struct model_host_port *port,
                            bool is_new)
{
    const struct services *services = core_services(check->core);
    if (services_is_ingress_port(services, port->protocol, port->port))
        buf_printf(&check->reason,
                   "hostPort %u is reserved for Ingresses, and only a cluster administrator can "
                   "use it; use an Ingress or another port",
                   port->port);
    else if (is_api_port(check, port))
        buf_printf(&check->reason,
                   "hostPort %u is reserved for the API, and only a cluster administrator can use "
                   "it; use another port",
                   port->port);
    else if (port->port >= MODEL_NODE_PORT_MIN && port->port <= MODEL_NODE_PORT_MAX)
        buf_printf(&check->reason,
                   "hostPort %u is reserved for node ports, and only a cluster administrator can "
                   "use it; use a NodePort Service or a port outside %d to %d",
                   port->port, MODEL_NODE_PORT_MIN, MODEL_NODE_PORT_MAX);
    else if (is_new) /* The nodes refuse the pods in any case. */
        check_port_is_free(check, port->protocol, port->port);
}

/* Spares most workloads the decoding. Canonical JSON has no escapes in these keys. */
static bool may_have_host_ports(struct bytes body)
{
    return memmem(body.data, body.size_bytes, "hostPort", strlen("hostPort")) != NULL ||
           memmem(body.data, body.size_bytes, "hostNetwork", strlen("hostNetwork")) != NULL;
}

/* Returns false if there is nothing more to check. Ports that cannot be read are not allowed. */
static bool decode_host_ports(struct bytes body, struct model_workload *ret_workload,
                              struct buf *reason)
{
    struct error error = ERROR_INIT;
    if (!may_have_host_ports(body))
        return false;
    if (model_workload_decode(body, ret_workload, &error) == 0)
        return true;
    buf_printf(reason, "its host ports cannot be checked: %s", error.message);
    return false;
}

static void check_host_ports(struct write_check *check)
{
    struct model_workload workload, stored = {.host_ports_count = 0};
    const struct store_object *object = core_get(check->core, check->key);
    struct error ignored = ERROR_INIT;
    if (check->is_by_owner || !decode_host_ports(check->body, &workload, &check->reason))
        return;
    bool is_stored = workload.host_ports_count > 0 && object != NULL &&
                     model_workload_decode(object->body, &stored, &ignored) == 0;
    for (size_t i = 0; i < workload.host_ports_count && check->reason.size_bytes == 0; i++)
        check_host_port(check, &workload.host_ports[i],
                        !has_host_port(&stored, &workload.host_ports[i]));
    if (is_stored)
        model_workload_fini(&stored);
    model_workload_fini(&workload);
}

/* ---- Services */

/* A Service that opens its own ports on 127.0.0.1 of every node stands for host ports, and needs
 * the same permission. A project's LoadBalancer works without that address, so it is accepted,
 * and the nodes check its grant. */
static void check_localhost_ports(struct write_check *check, const struct model_service *spec)
{
    KUBE_LOCAL(service, object, check->body);
    const char *value =
        model_pairs_text(&object->metadata->annotations, MODEL_ANNOTATION_LOCALHOST);
    if (spec->wants_loopback || !string_equal(value, "true"))
        return;
    check->may_claim = true;
    for (size_t i = 0; i < spec->ports_count && check->reason.size_bytes == 0; i++) {
        const struct model_host_port port = {.port = spec->ports[i].port,
                                             .protocol = spec->ports[i].protocol};
        check_host_port(check, &port, true);
        if (check->reason.size_bytes == 0 &&
            is_confined_writer(check->api, check->user, check->namespace_name) &&
            !api_allows_host_port(check->api, check->namespace_name, port.port))
            buf_printf(&check->reason,
                       "port %u on 127.0.0.1 of the nodes is a host port; have a cluster "
                       "administrator run `shoal access grant %s --host-port %u`",
                       port.port, check->namespace_name, port.port);
    }
}

static void check_service(struct write_check *check)
{
    struct model_service spec;
    if (check->is_by_owner || model_service_decode(check->body, &spec, &ERROR_INIT) < 0)
        return;
    check_node_ports(check, &spec);
    check_localhost_ports(check, &spec);
    model_service_fini(&spec);
}

static void (*const checks[MODEL_KINDS_COUNT])(struct write_check *check) = {
    [MODEL_KIND_INGRESS] = check_ingress,
    [MODEL_KIND_INGRESSCLASS] = check_ingress_class,
    [MODEL_KIND_SERVICE] = check_service,
};
static void (*const deletion_checks[MODEL_KINDS_COUNT])(struct write_check *check) = {
    [MODEL_KIND_INGRESSCLASS] = check_ingress_class,
};

bool exposure_allows_deletion(struct api_request *request, const struct resource_path *path)
{
    struct write_check check = {.core = request->api->host.core, .name = path->name};
    if (deletion_checks[path->kind->kind] != NULL)
        deletion_checks[path->kind->kind](&check);
    const bool allowed = check.reason.size_bytes == 0;
    if (!allowed)
        respond_failure(request, 403, "Forbidden", NULL, "the deletion is forbidden: %s",
                        buf_text(&check.reason));
    buf_fini(&check.reason);
    return allowed;
}

/* An outdated node does not know the owners that the checks protect (docs/adr/0300). */
static bool node_may_grant(struct api_request *request, const struct write_check *check)
{
    if (!check->may_claim || !is_confined_writer(check->api, check->user, check->namespace_name))
        return true;
    trust_require_majority(request);
    if (core_is_current(check->core))
        return true;
    if (core_require_majority(check->core, &ERROR_INIT) == 0)
        respond_header(request, "Retry-After", "1");
    respond_failure(request, 503, "ServiceUnavailable", NULL,
                    "this node is cut off or still catching up, so it cannot tell which hosts and "
                    "ports are free; try again, or use another node");
    return false;
}

bool exposure_allows(struct api_request *request, const char *key,
                     const struct model_object *object)
{
    const struct model_kind_info *info = model_kind_info(object->key.kind);
    struct write_check check = {.api = request->api,
                                .user = &request->user,
                                .is_by_owner = access_is_owner(&request->user),
                                .core = request->api->host.core,
                                .key = key,
                                .namespace_name = object->key.namespace_name,
                                .name = object->key.name,
                                .body = model_object_body(object)};
    const enum model_gateway_kind gateway_kind = model_gateway_kind_of(key);
    const bool is_gateway_api = gateway_kind < MODEL_GATEWAY_KINDS_COUNT;
    if (is_gateway_api)
        check_gateway_object(&check);
    else if (checks[info->kind] != NULL)
        checks[info->kind](&check);
    else if (info->pod_keys != NULL)
        check_host_ports(&check);
    bool allowed = check.reason.size_bytes == 0;
    if (!allowed)
        respond_failure(request, 403, "Forbidden", NULL, "%s \"%s\" is forbidden: %s",
                        is_gateway_api ? model_gateway_kinds[gateway_kind].info.plural
                                       : info->plural,
                        object->key.name, buf_text(&check.reason));
    buf_fini(&check.reason);
    return allowed && node_may_grant(request, &check);
}

bool exposure_is_gained(struct api *api, struct bytes before, struct bytes after,
                        struct buf *reason)
{
    struct model_workload was = {.host_ports_count = 0}, is = {.host_ports_count = 0};
    struct error ignored = ERROR_INIT;
    struct write_check check = {.api = api, .core = api->host.core};
    const bool has_before = decode_host_ports(after, &is, &check.reason) &&
                            is.host_ports_count > 0 &&
                            model_workload_decode(before, &was, &ignored) == 0;
    check.namespace_name = is.namespace_name;
    for (size_t i = 0; i < is.host_ports_count && check.reason.size_bytes == 0; i++)
        if (!has_host_port(&was, &is.host_ports[i]))
            check_host_port(&check, &is.host_ports[i], true);
    const bool is_gained = check.reason.size_bytes > 0;
    buf_append(reason, check.reason.data, check.reason.size_bytes);
    buf_fini(&check.reason);
    if (has_before)
        model_workload_fini(&was);
    model_workload_fini(&is);
    return is_gained;
}
