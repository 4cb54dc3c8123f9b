/* Makes a service reachable from outside the cluster: on a port of every node or of its own, or
 * through an Ingress. Other pods need neither; see networks.c. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/pod/compose_network.h"
#include "src/cli/compose/convert/convert.h"

/* Each port is an item of a Service, and a set of rules on every node. */
#define PUBLISHED_PORTS_MAX 1000

static void add_endpoint(struct service *service, struct compose_endpoint endpoint)
{
    struct compose_service *result = service->result;
    result->endpoints =
        mem_realloc(result->endpoints, result->endpoints_count + 1, sizeof(endpoint));
    result->endpoints[result->endpoints_count++] = endpoint;
}

/* Takes ownership of `spec`, and adds the selector. */
static void emit_service(struct service *service, const char *name, json_t *spec,
                         json_t *annotations, const struct model_path *path)
{
    json_auto_t *origin = json_sprintf("the %s of %s", path->key, service->result->name);
    put(spec, "selector", convert_selector(service->conversion, service->name));
    (void)convert_emit(service->conversion,
                       &(struct manifest){.kind = "Service",
                                          .name = name,
                                          .app = service->name,
                                          .origin = json_text(origin),
                                          .annotations = annotations,
                                          .body = json_pack("{s:o}", "spec", spec)},
                       path);
}

/* ---- Published ports */

bool ports_is_public(const json_t *port)
{
    static const char *const every_address[] = {"", "0.0.0.0", "::", NULL};
    return strtol(field_text(port, "published"), NULL, 10) > 0 &&
           string_in_list(field_text(port, "host_ip"), every_address);
}

static bool is_on_loopback(const json_t *port)
{
    return strtol(field_text(port, "published"), NULL, 10) > 0 &&
           string_has_prefix(field_text(port, "host_ip"), "127.");
}

const char *ports_protocol(const json_t *port)
{
    return text_is(port, "protocol", "udp")   ? "UDP"
           : text_is(port, "protocol", "tcp") ? "TCP"
                                              : "SCTP";
}

/* The ports of a service, in the form of a Service's. */
struct published {
    json_t *everywhere;
    json_t *on_host; /* The host ports that are open on 127.0.0.1. */
};

static void publish(struct service *service, const json_t *port, const struct published *lists)
{
    /* Of a range, Docker picks any one port. */
    json_int_t published = strtol(field_text(port, "published"), NULL, 10);
    json_int_t target = field_number(port, "target", 0);
    json_t *name = json_sprintf("%s-%lld", field_text(port, "protocol"), (long long)published);
    json_auto_t *item = json_pack("{s:o, s:I, s:I, s:s, s:O*}", "name", name, "port", published,
                                  "targetPort", target, "protocol", ports_protocol(port),
                                  "appProtocol", json_object_get(port, "app_protocol"));
    /* A port may be listed for both 0.0.0.0 and ::. */
    if (json_equal(item, field_find(lists->everywhere, "name", json_text(name))))
        return;
    const char *address = is_on_loopback(port) ? field_text(port, "host_ip") : NULL;
    if (address != NULL || text_is(port, "mode", "host")) {
        push(list_at(service->container, "ports"),
             json_pack("{s:I, s:I, s:s*, s:s}", "containerPort", target, "hostPort", published,
                       "hostIP", address, "protocol", ports_protocol(port)));
        service->is_exclusive = true;
        if ((address == NULL || string_equal(address, "127.0.0.1")) &&
            field_find(lists->on_host, "name", json_text(name)) == NULL)
            push(lists->on_host, json_incref(item));
    } else {
        push(lists->everywhere, json_incref(item));
    }
    add_endpoint(service, (struct compose_endpoint){.address = address,
                                                    .port = (uint16_t)published,
                                                    .container_port = (uint16_t)target,
                                                    .udp = text_is(port, "protocol", "udp")});
}

/* Returns the new annotations of a Service with published ports, or NULL. A service on the host's
 * network expects those on 127.0.0.1, and may run on any node. */
static json_t *localhost_annotations(const struct service *service)
{
    return network_modes_have_host(service->conversion)
               ? json_pack("{s:s}", MODEL_ANNOTATION_LOCALHOST, "true")
               : NULL;
}

static void publish_on_localhost(struct service *service, json_t *ports,
                                 const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    json_auto_t *annotations = localhost_annotations(service);
    convert_name(name, "%s-localhost", service->name);
    if (annotations != NULL)
        emit_service(service, name, json_pack("{s:s, s:O}", "type", "ClusterIP", "ports", ports),
                     annotations, path);
}

/* A node that forwards a connection must replace the client's address, so that replies return
 * through it. A node with a pod of its own therefore keeps the connection. */
static void publish_everywhere(struct service *service, json_t *ports,
                               const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    json_auto_t *annotations = localhost_annotations(service);
    convert_name(name, "%s-public", service->name);
    emit_service(service, name,
                 json_pack("{s:s, s:s, s:O}", "type", "LoadBalancer", "trafficDistribution",
                           "PreferSameNode", "ports", ports),
                 annotations, path);
    source_note_as(
        service->source, COMPOSE_NOTE_PORTS, path,
        "the service sees a client's address only on the node that runs it, and a node's "
        "address through the others; if it trusts private addresses, use `mode: host`");
}

void ports_publish(struct service *service, json_t *value, const struct model_path *path)
{
    if (network_modes_is_host(service->conversion, service->result->name)) {
        source_detail(service->source, path,
                      "ignored: the service listens on its node's addresses");
        return;
    }
    if (networks_are_internal(service->conversion, service->model)) {
        source_note(service->source, path, "ignored: the service has only internal networks");
        return;
    }
    if (json_array_size(value) > PUBLISHED_PORTS_MAX) {
        source_error(service->source, path,
                     "at most %d ports can be published; use `network_mode: host`",
                     PUBLISHED_PORTS_MAX);
        return;
    }
    json_auto_t *ports = json_array(), *on_host = json_array();
    json_t *port = NULL;
    size_t index = 0;
    json_array_foreach(value, index, port)
    {
        if (is_on_loopback(port) && !network_modes_have_host(service->conversion))
            source_note_as(service->source, COMPOSE_NOTE_PORTS, MODEL_PATH_INDEX(path, index),
                           "the port is open only on the node that runs the service; to serve HTTP "
                           "from every node, use `x-shoal.ingress`");
        if (ports_is_public(port) || is_on_loopback(port))
            publish(service, port, &(struct published){ports, on_host});
        else
            source_note(service->source, MODEL_PATH_INDEX(path, index),
                        "a port %s is not published; only pods can reach it. For local access, "
                        "run: shoal port-forward %s %lld",
                        has_key(port, "published") ? "for one address" : "without a fixed number",
                        service->result->name, (long long)field_number(port, "target", 0));
    }
    if (json_array_size(ports) > 0)
        publish_everywhere(service, ports, path);
    if (json_array_size(on_host) > 0)
        publish_on_localhost(service, on_host, path);
}

/* ---- Ingresses */

/* Returns the only port under `ports` and `expose`, or 0. */
static int64_t only_port(const json_t *model)
{
    const json_t *ports = json_object_get(model, "ports"),
                 *exposed = json_object_get(model, "expose");
    int64_t found = 0;
    for (size_t i = 0; i < json_array_size(ports) + json_array_size(exposed); i++) {
        int64_t port = i < json_array_size(ports)
                           ? field_number(json_array_get(ports, i), "target", 0)
                           : strtol(text_at(exposed, i - json_array_size(ports)), NULL, 10);
        if (found != 0 && port != found)
            return 0;
        found = port;
    }
    return found;
}

/* Returns the Ingress's `tls` list, or NULL, and adds the annotations that order a certificate. */
static json_t *tls_of(const json_t *route, json_t *annotations)
{
    char secret[NAME_BYTES_MAX];
    /* No public CA certifies these names (RFC 6761), and browsers trust them without TLS. */
    const char *host = field_text(route, "host"), *dot = strrchr(host, '.');
    const bool is_local = string_equal(dot != NULL ? dot + 1 : host, "localhost");
    if (json_is_false(json_object_get(route, "tls")) ||
        (is_local && !has_key(route, "issuer") && !has_key(route, "tls_secret")))
        return NULL;
    /* Routes with one host share a certificate, even if they lead to different services. */
    convert_name(secret, "%s-tls", field_text(route, "host"));
    if (has_key(route, "issuer"))
        put(annotations, "cert-manager.io/cluster-issuer",
            json_string(field_text(route, "issuer")));
    else if (!has_key(route, "tls_secret"))
        put(annotations, "kubernetes.io/tls-acme", json_string("true"));
    return json_pack("[{s:[s], s:s}]", "hosts", field_text(route, "host"), "secretName",
                     has_key(route, "tls_secret") ? field_text(route, "tls_secret") : secret);
}

static void emit_ingress(struct service *service, const json_t *route, const char *backend,
                         int64_t port, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    const char *host = field_text(route, "host");
    const char *prefix = serving_route_path(route);
    const char *model = json_string_value(json_object_get(route, "model"));
    /* A canary has the URL and the certificate of the primary route. */
    const bool is_canary = has_key(route, "canary");
    json_t *annotations = json_object(), *tls = is_canary ? NULL : tls_of(route, annotations);
    json_auto_t *origin = json_sprintf("%s%s%s%s of %s", host, prefix, model != NULL ? " for " : "",
                                       string_or_empty(model), service->result->name);
    json_t *rule = json_pack("{s:s, s:{s:[{s:s, s:s, s:{s:{s:s, s:{s:I}}}}]}}", "host", host,
                             "http", "paths", "path", prefix, "pathType", "Prefix", "backend",
                             "service", "name", backend, "port", "number", (json_int_t)port);
    if (!is_canary)
        add_endpoint(service, (struct compose_endpoint){.host = host,
                                                        .path = prefix,
                                                        .model = model,
                                                        .port = tls != NULL ? 443 : 80,
                                                        .container_port = (uint16_t)port,
                                                        .https = tls != NULL});
    convert_name(name, "%s%s%s%s%s", is_canary ? "canary-" : "", host, prefix,
                 model != NULL && strlen(prefix) > 1 ? "/" : "", field_text(route, "model"));
    const struct manifest ingress = {
        .kind = "Ingress",
        .name = name,
        .app = service->name,
        .origin = json_text(origin),
        .annotations = annotations,
        .body = json_pack("{s:{s:o*, s:[o]}}", "spec", "tls", tls, "rules", rule)};
    serving_annotate_route(service, route, &ingress, path);
    (void)convert_emit(service->conversion, &ingress, path);
    json_decref(annotations);
}

void ports_ingress(struct service *service, json_t *value, const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    json_t *ports = json_array(), *route = NULL;
    int64_t usual_port = only_port(service->model);
    size_t index = 0;
    convert_name(name, "%s-ingress", service->name);
    json_array_foreach(value, index, route)
    {
        int64_t port = field_number(route, "port", usual_port);
        if (port <= 0 || port > UINT16_MAX) {
            source_error(service->source, MODEL_PATH_INDEX(path, index),
                         "must have a `port`: the one on which the container serves HTTP");
            continue;
        }
        json_auto_t *port_name = json_sprintf("http-%lld", (long long)port);
        if (field_find(ports, "name", json_text(port_name)) == NULL)
            push(ports, json_pack("{s:O, s:I}", "name", port_name, "port", (json_int_t)port));
        emit_ingress(service, route, naming_object(service->conversion, "Service", name), port,
                     MODEL_PATH_INDEX(path, index));
    }
    const json_t *limit = field_at(service->model, "x-shoal.concurrency");
    json_auto_t *annotations = json_object();
    if (limit != NULL)
        put(annotations, "shoal.dev/max-concurrent-requests",
            json_sprintf("%lld", (long long)json_integer_value(limit)));
    if (json_array_size(ports) > 0)
        emit_service(service, name, json_pack("{s:s, s:O}", "type", "ClusterIP", "ports", ports),
                     annotations, path);
    json_decref(ports);
}
