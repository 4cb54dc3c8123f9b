/* Checks whether requests to an endpoint arrive at its service. The checks use only the API,
 * because a workstation need not have a route to the nodes' other ports. */
#include <stdlib.h>
#include <string.h>

#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/status/cause.h"
#include "base/status/subjects.h"
#include "base/text.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"
#include "model/object/local_ports.h"
#include "src/cli/project/report/up_reach.h"

#define PROBE_TIMEOUT_MS 3000

/* Appends the message of a condition of the node with this address, if that is about `subject`.
 * NULL stands for any subject. */
static bool node_reports(const struct reach_view *view, const char *address, const char *type,
                         const char *subject, struct buf *problem)
{
    JSON_ARRAY_FOREACH (node, view->nodes) {
        const json_t *condition = field_find(field_at(node, "status.conditions"), "type", type);
        const char *subjects = field_text(field_at(node, "status.shoal.subjects"), type);
        if (field_find(field_at(node, "status.addresses"), "address", address) != NULL &&
            string_equal(field_text(condition, "status"), "True") &&
            (subject == NULL || subjects_have(subjects, subject))) {
            buf_printf(problem, "node %s: %s", project_name(node),
                       field_text(condition, "message"));
            return true;
        }
    }
    return false;
}

/* Returns the first address of a Service or Ingress whose node does not report that it cannot serve
 * it. If there is none, returns NULL and sets `problem`. */
static const char *working_address(const struct reach_view *view, const json_t *object,
                                   const char *type, const char *subject, struct buf *problem)
{
    JSON_ARRAY_FOREACH (item, field_at(object, "status.loadBalancer.ingress")) {
        const char *address = field_text(item, "ip");
        buf_clear(problem);
        if (!node_reports(view, address, type, subject, problem))
            return address;
    }
    return NULL;
}

/* ---- Published ports */

/* Returns the Service that asks to publish the port, or NULL for a host port. */
static const json_t *find_publisher(const json_t *objects, const json_t *workload, uint16_t port)
{
    JSON_ARRAY_FOREACH (object, objects) {
        const json_t *ports = field_at(object, "spec.ports");
        if (!string_equal(field_text(object, "spec.type"), "LoadBalancer") ||
            !string_equal(project_label(object, "app"), project_name(workload)))
            continue;
        JSON_ARRAY_FOREACH (item, ports)
            if (field_number(item, "port", 0) == port)
                return object;
    }
    return NULL;
}

void reach_check_port(const struct reach_view *view, const json_t *workload,
                      const struct compose_endpoint *endpoint, struct reach *reach)
{
    const json_t *publisher = find_publisher(view->objects, workload, endpoint->port);
    buf_auto_t subject = BUF_INIT;
    if (publisher == NULL || endpoint->address != NULL)
        return;
    buf_printf(&subject, "%s/%s:%u", view->project->namespace_name, project_name(publisher),
               endpoint->port);
    /* The pod's own node is the best choice, because it preserves the client's address. */
    if (field_find(field_at(publisher, "status.loadBalancer.ingress"), "ip", reach->address) !=
            NULL &&
        !node_reports(view, reach->address, "ServicePortInUse", buf_text(&subject),
                      &reach->problem))
        return;
    const char *address =
        working_address(view, publisher, "ServicePortInUse", buf_text(&subject), &reach->problem);
    if (address != NULL) {
        reach->address = address;
        return;
    }
    if (reach->problem.size_bytes == 0)
        buf_printf(&reach->problem, "port %u is in use by another service, by routes or by Shoal",
                   endpoint->port);
    buf_append_text(&reach->problem, "; publish another port");
    reach->state = REACH_TAKEN;
}

/* ---- Ingresses */

static bool has_route(const json_t *ingress, const struct compose_endpoint *endpoint)
{
    const json_t *model =
        json_object_get(field_at(ingress, "metadata.annotations"), MODEL_ANNOTATION_SERVED_MODEL);
    if (model != NULL && endpoint->model != NULL &&
        !string_equal(json_text(model), endpoint->model))
        return false;
    JSON_ARRAY_FOREACH (rule, field_at(ingress, "spec.rules")) {
        if (string_equal(field_text(rule, "host"), endpoint->host) &&
            field_find(field_at(rule, "http.paths"), "path", endpoint->path) != NULL)
            return true;
    }
    return false;
}

/* Of the Ingresses of a namespace with the same route, the oldest receives the requests. */
static const json_t *find_receiver(const struct reach_view *view,
                                   const struct compose_endpoint *endpoint)
{
    const json_t *oldest = NULL;
    JSON_ARRAY_FOREACH (ingress, view->ingresses) {
        if (!has_route(ingress, endpoint) || field_at(ingress, "status.shoal.canary") != NULL)
            continue;
        int order = strcmp(field_text(ingress, "metadata.creationTimestamp"),
                           field_text(oldest, "metadata.creationTimestamp"));
        /* The timestamps have whole seconds. A tie counts against the project. */
        if (oldest == NULL || order < 0 ||
            (order == 0 && string_equal(project_label(oldest, COMPOSE_LABEL_PROJECT),
                                        view->project->compose->label)))
            oldest = ingress;
    }
    return oldest;
}

void reach_check_ingress(const struct reach_view *view, const struct compose_endpoint *endpoint,
                         struct reach *reach)
{
    const json_t *ingress = find_receiver(view, endpoint);
    const char *problem = json_text(json_array_get(field_at(ingress, "status.shoal.problems"), 0));
    if (ingress == NULL)
        buf_append_text(&reach->problem, "its route does not exist; run the command again");
    else if (!string_equal(project_label(ingress, COMPOSE_LABEL_PROJECT),
                           view->project->compose->label))
        buf_printf(&reach->problem,
                   "the older Ingress %s has the same route; delete it, or choose another host",
                   project_name(ingress));
    else if (!field_true(ingress, "status.shoal.routed"))
        buf_append_text(&reach->problem, problem);
    else
        (void)working_address(view, ingress, "IngressUnavailable", NULL, &reach->problem);
    if (reach->problem.size_bytes > 0) {
        reach->state = REACH_TAKEN;
    } else if (!field_true(ingress, "status.shoal.certified")) {
        reach->state =
            field_true(ingress, "status.shoal.ordering") ? REACH_ORDERING : REACH_UNCERTIFIED;
        buf_printf(&reach->problem, "it has no certificate yet (%s)", problem);
    }
}

/* ---- Local clusters */

/* Returns the port of localhost that leads to Ingresses, or 0 if the cluster is not local. */
static long local_ingress_port(const json_t *nodes, bool is_https)
{
    const char *name =
        is_https ? MODEL_ANNOTATION_LOCAL_HTTPS_PORT : MODEL_ANNOTATION_LOCAL_HTTP_PORT;
    long port = 0;
    JSON_ARRAY_FOREACH (node, nodes)
        if (port == 0)
            port = strtol(project_annotation(node, name), NULL, 10);
    return port;
}

void reach_append_ingress_port(const json_t *nodes, bool is_https, struct buf *url)
{
    const long port = local_ingress_port(nodes, is_https);
    if (port > 0 && port <= UINT16_MAX && port != (is_https ? 443 : 80))
        buf_printf(url, ":%ld", port);
}

/* Returns a new object with what all nodes report in MODEL_LOCAL_PORTS_PATH_FORMAT. */
static json_t *read_local_ports(const json_t *nodes)
{
    json_t *ports = json_object();
    JSON_ARRAY_FOREACH (node, nodes) {
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, MODEL_LOCAL_PORTS_PATH_FORMAT, project_name(node));
        json_auto_t *own = json_load_file(buf_text(&path), 0, NULL);
        JSON_OBJECT_FOREACH (port, is_open, own)
            if (!json_is_true(json_object_get(ports, port)))
                json_object_set(ports, port, is_open);
    }
    return ports;
}

bool reach_is_on_localhost(const json_t *nodes, const struct compose_endpoint *endpoint,
                           struct buf *tips)
{
    char key[16];
    if (endpoint->host != NULL || local_ingress_port(nodes, false) == 0)
        return false;
    json_auto_t *ports = read_local_ports(nodes);
    TEXT_FORMAT(key, MODEL_LOCAL_PORT_KEY_FORMAT, endpoint->port, endpoint->udp ? "udp" : "tcp");
    const json_t *is_open = json_object_get(ports, key);
    if (!json_is_false(is_open))
        return is_open != NULL;
    const bool is_https = endpoint->port == local_ingress_port(nodes, true);
    if (endpoint->udp || (!is_https && endpoint->port != local_ingress_port(nodes, false))) {
        buf_printf(tips, "%s %u of localhost is in use by another program.\n",
                   endpoint->udp ? "UDP port" : "Port", endpoint->port);
        return false;
    }
    /* The forwarder prefers a published port to Ingresses, but cannot reach a node's 127.0.0.1. */
    buf_printf(
        tips,
        "Port %u of localhost %s Ingresses. To move those, run: sudo shoal local up --%s-port "
        "PORT\n",
        endpoint->port, endpoint->address == NULL ? "no longer leads to" : "belongs to",
        is_https ? "https" : "http");
    return endpoint->address == NULL;
}

/* ---- The container */

static bool discard_body(void *context, struct bytes data)
{
    return false;
}

/* Any status will do if it is the pod's. The agent's own failures are Status objects. */
static enum reach_probe judge_response(const struct client_response *response)
{
    json_auto_t *body = json_parse_buf(&response->body);
    if (!string_equal(field_text(body, "kind"), "Status"))
        return REACH_PROBE_RESPONDS;
    return response->cause == CAUSE_CONNECTION_REFUSED ? REACH_PROBE_REFUSED : REACH_PROBE_UNKNOWN;
}

/* OPTIONS has no side effects. */
enum reach_probe reach_probe_port(const struct project *project, const json_t *pod, uint16_t port)
{
    struct error error = ERROR_INIT;
    struct client_response response;
    buf_auto_t path = BUF_INIT;
    resource_path(model_kind_info(MODEL_KIND_POD), project->namespace_name, project_name(pod),
                  &path);
    buf_printf(&path, ":%u/proxy/", port);
    const struct client_request request = {.method = "OPTIONS",
                                           .path = buf_text(&path),
                                           .on_body = discard_body,
                                           .idle_timeout_ms = PROBE_TIMEOUT_MS,
                                           .is_proxied = true};
    if (client_request(project->client, &request, &response, &error) < 0)
        return REACH_PROBE_UNKNOWN;
    const enum reach_probe result = judge_response(&response);
    client_response_fini(&response);
    return result;
}
