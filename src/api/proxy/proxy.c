/* Finds the pod that a proxy request is for. The request travels to that pod's node, which connects
 * to the pod by its UID. No address from a request or an object is ever used. */
#include "src/api/proxy/proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/validation/name.h"
#include "service/service.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/metrics/metrics.h"
#include "src/api/peers/peer_request.h"
#include "src/api/streams/streams.h"

/* ---- The URL */

/* The name in the URL: "NAME", "NAME:PORT" or "SCHEME:NAME:PORT". */
struct destination {
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *name, *port; /* Point into `text`. The port may be "". */
    bool tls;
};

static bool split(const char *id, struct destination *ret_destination)
{
    char *parts[3] = {ret_destination->text};
    size_t count = 1;
    if (strlen(id) >= sizeof(ret_destination->text))
        return false;
    memcpy(ret_destination->text, id, strlen(id) + 1);
    for (char *colon; (colon = strchr(parts[count - 1], ':')) != NULL; parts[count++] = colon + 1) {
        if (count == 3)
            return false;
        *colon = '\0';
    }
    const char *scheme = count == 3 ? parts[0] : "";
    ret_destination->name = parts[count == 3];
    ret_destination->port = count > 1 ? parts[count - 1] : "";
    ret_destination->tls = string_equal(scheme, "https");
    return ret_destination->tls || scheme[0] == '\0' || string_equal(scheme, "http");
}

/* Returns 0 unless `text` is a port number. */
static uint16_t port_number(const char *text)
{
    unsigned long number = strtoul(text, NULL, 10);
    return text[strspn(text, "0123456789")] == '\0' && number <= UINT16_MAX ? (uint16_t)number : 0;
}

/* Redirects ".../proxy" to ".../proxy/", so that a page's relative links stay below it. */
static bool redirects(struct api_request *request)
{
    if (request->tail[0] == '/' || peer_request_upgrades(request) ||
        (request->method != HTTP1_GET && request->method != HTTP1_HEAD))
        return false;
    buf_auto_t location = BUF_INIT;
    buf_printf(&location, "%s/%s", request->path, request->tail);
    respond_header(request, "Location", buf_text(&location));
    respond(request, 301, "text/plain", (struct bytes){.data = NULL});
    return true;
}

/* Sends an error response and returns false if the URL is invalid. */
static bool parse_destination(struct api_request *request, const struct resource_path *path,
                              struct destination *ret_destination)
{
    if (request->tail != NULL && split(path->name, ret_destination) &&
        ret_destination->name[0] != '\0' && model_may_be_name(path->kind, ret_destination->name))
        return true;
    respond_failure(request, 400, "BadRequest", NULL,
                    "invalid %s request \"%.100s\"; use NAME, NAME:PORT or https:NAME:PORT, "
                    "followed by /proxy/",
                    path->kind->singular, path->name);
    return false;
}

/* ---- Pods */

/* Returns the first TCP port that the containers declare, or 0. If `wanted` is not 0, no other port
 * is considered. */
static uint16_t declared_port(const json_t *spec, uint16_t wanted)
{
    JSON_ARRAY_FOREACH (container, json_object_get(spec, "containers")) {
        JSON_ARRAY_FOREACH (port, json_object_get(container, "ports")) {
            const char *protocol = field_text(port, "protocol");
            uint16_t number = (uint16_t)field_number(port, "containerPort", 0);
            if ((protocol[0] == '\0' || string_equal(protocol, "TCP")) &&
                (wanted == 0 || number == wanted))
                return number;
        }
    }
    return 0;
}

/* A pod on the host network shares its ports with the agent and every other program of the host.
 * Only a cluster administrator can create such a pod, so its declared ports can be trusted. */
static bool is_own_port(struct api *api, const json_t *spec, uint16_t port)
{
    struct core_member self;
    if (!field_true(spec, "hostNetwork"))
        return true;
    return declared_port(spec, port) != 0 && core_member(api->host.core, relay_self(api), &self) &&
           port != self.record->api_port && port != self.record->address.port;
}

static void serve_local(struct api_request *request, const struct wire_assignment *assignment,
                        uint16_t port, bool tls)
{
    json_auto_t *pod = pods_present(request->api, assignment);
    json_auto_t *spec = pods_spec(request->api, assignment);
    struct proxy_target target = {.pod_uid = assignment->pod_uid,
                                  .ip = field_text(pod, "status.podIP"),
                                  .port = port != 0 ? port : declared_port(spec, 0),
                                  .tls = tls};
    if (target.port == 0)
        target.port = tls ? 443 : 80;
    if (spec == NULL)
        respond_failure(request, 503, "ServiceUnavailable", NULL,
                        "the pod's spec is not available on its node; try again");
    else if (!is_own_port(request->api, spec, target.port))
        respond_failure(request, 403, "Forbidden", NULL,
                        "the pod uses the host network, and port %u is not one of its own",
                        target.port);
    else
        proxy_exchange(request, &target);
}

/* Serves the request from the pod `name`. A `port` of 0 selects the pod's default port. */
static void serve_pod(struct api_request *request, const char *namespace_name, const char *name,
                      uint16_t port, bool tls)
{
    const struct resource_path path = {&model_kind_pod, namespace_name, name, NULL};
    struct wire_assignment assignment;
    if (!pods_assignment(request->api, namespace_name, name, &assignment)) {
        pods_reject_unscheduled(request, &path, "it has no address");
        return;
    }
    if (redirects(request))
        return;
    if (!request->client.from_peer &&
        (request->method != HTTP1_GET || peer_request_upgrades(request)))
        access_log(request, http1_method_str(request->method), request->path);
    if (assignment.node == relay_self(request->api))
        serve_local(request, &assignment, port, tls);
    else
        relay(request, assignment.node, "the pod's node");
}

void proxy_pod_handle(struct api_request *request, const struct resource_path *path)
{
    struct destination destination;
    if (!parse_destination(request, path, &destination))
        return;
    uint16_t port = port_number(destination.port);
    if (port == 0 && destination.port[0] != '\0')
        respond_failure(request, 400, "BadRequest", NULL,
                        "the port of a pod must be a number from 1 to 65535, not \"%.40s\"",
                        destination.port);
    else
        serve_pod(request, path->namespace_name, destination.name, port, destination.tls);
}

/* ---- Services */

/* Returns the index of the TCP port with this name or number, or `ports_count`. */
static size_t find_port(const struct model_service *spec, const char *text)
{
    size_t index = 0;
    for (; index < spec->ports_count; index++) {
        const struct model_service_port *port = &spec->ports[index];
        if (port->protocol == MODEL_PROTOCOL_TCP &&
            (string_equal(port->name, text) || port->port == port_number(text)))
            break;
    }
    return index;
}

/* Chooses a ready pod at random. Addresses that users wrote have no node, and are never chosen. A
 * request from a peer is not forwarded again, so it needs a pod on this node. */
static const struct service_endpoint *choose_pod(struct api_request *request,
                                                 const struct service *service, size_t port)
{
    const struct api_host *host = &request->api->host;
    const struct service_endpoint *chosen = NULL;
    uint64_t self = relay_self(request->api), random = 0, count = 0;
    host->random(host->context, &random, sizeof(random));
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (endpoint->node != 0 && service_endpoint_is_used(endpoint) &&
            endpoint->ports[port] != 0 && (!request->client.from_peer || endpoint->node == self) &&
            hash64_pair(random, i) % ++count == 0)
            chosen = endpoint;
    }
    return chosen;
}

void proxy_service_handle(struct api_request *request, const struct resource_path *path)
{
    struct destination destination;
    if (!parse_destination(request, path, &destination))
        return;
    const struct service *service = services_find(core_services(request->api->host.core),
                                                  path->namespace_name, destination.name);
    if (service == NULL && !model_service_is_api(path->namespace_name, destination.name)) {
        respond_not_found(request, path->kind, destination.name);
        return;
    }
    size_t port = service != NULL ? find_port(service->spec, destination.port) : 0;
    bool has_port = service != NULL && port < service->spec->ports_count;
    const struct service_endpoint *endpoint = has_port ? choose_pod(request, service, port) : NULL;
    if (endpoint == NULL) {
        respond_failure(request, 503, "ServiceUnavailable", NULL,
                        "no endpoints available for service \"%s\": %s", path->name,
                        has_port || service == NULL
                            ? "the proxy needs a ready pod that the Service selects"
                            : "it has no such TCP port; use NAME:PORT");
        return;
    }
    char pod_name[MODEL_NAME_CHARS_MAX + 1];
    TEXT_COPY(pod_name, endpoint->pod_name);
    serve_pod(request, path->namespace_name, pod_name, endpoint->ports[port], destination.tls);
}

/* ---- Nodes */

static const struct {
    const char *path;
    void (*handle)(struct api_request *request);
} node_paths[] = {
    {"/metrics", metrics_agent_handle},
    {"/metrics/cadvisor", metrics_pods_handle},
};

/* Serves a node's metrics. Unlike a kubelet, a node offers nothing else here, so the permission
 * gives no access to pods. */
void proxy_node_handle(struct api_request *request, const struct resource_path *path)
{
    struct destination destination;
    uint64_t node = 0;
    if (!parse_destination(request, path, &destination))
        return;
    const char *tail = request->tail;
    size_t index = 0, count = ARRAY_LENGTH(node_paths);
    while (index < count &&
           !bytes_equal_string((struct bytes){(const uint8_t *)tail, strcspn(tail, "?")},
                               node_paths[index].path))
        index++;
    if (nodes_count_named(request->api, destination.name, false, &node) == 0)
        respond_not_found(request, path->kind, destination.name);
    else if (index == count)
        respond_failure(request, 404, "NotFound", NULL,
                        "the proxy of a node serves only /metrics and /metrics/cadvisor");
    else if (nodes_count_named(request->api, destination.name, true, &node) == 0)
        respond_failure(request, 503, "ServiceUnavailable", NULL, "node %s is not ready",
                        destination.name);
    else if (node == relay_self(request->api))
        node_paths[index].handle(request);
    else
        relay(request, node, "the node");
}
