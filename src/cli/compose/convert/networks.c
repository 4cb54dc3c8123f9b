/* Connects the services with each other. Each name of a service is a Service whose cluster IP
 * forwards all ports. Networks become NetworkPolicies. */
#include <stdlib.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/naming.h"
#include "model/decode/service.h"
#include "src/cli/compose/convert/convert.h"

#define LISTED_PORTS_MAX 20 /* Each counts against the namespace's budget, for each name. */

/* ---- Names */

static void list_port(json_t *ports, long number, bool is_udp)
{
    json_auto_t *name = json_sprintf("%s-%ld", is_udp ? "udp" : "tcp", number);
    if (number > 0 && number <= UINT16_MAX && json_array_size(ports) < LISTED_PORTS_MAX &&
        field_find(ports, "name", json_text(name)) == NULL)
        push(ports, json_pack("{s:O, s:i, s:s}", "name", name, "port", (int)number, "protocol",
                              is_udp ? "UDP" : "TCP"));
}

/* Lists the declared ports, so that Ingresses and `port-forward` can refer to them. */
static void list_ports(const json_t *model, json_t *spec)
{
    json_auto_t *ports = json_array();
    JSON_ARRAY_FOREACH (item, json_object_get(model, "ports"))
        list_port(ports, (long)field_number(item, "target", 0), text_is(item, "protocol", "udp"));
    JSON_ARRAY_FOREACH (item, json_object_get(model, "expose"))
        list_port(ports, strtol(json_text(item), NULL, 10),
                  strstr(json_text(item), "/udp") != NULL);
    if (json_array_size(ports) > 0)
        put(spec, "ports", json_incref(ports));
}

/* The Service may also have been emitted for another spelling of its name. */
static void allow_dots(const struct conversion *conversion, const char *name)
{
    JSON_ARRAY_FOREACH (object, conversion->workloads) {
        if (text_is(object, "kind", "Service") && string_equal(compose_base_name(object), name))
            put(map_at(map_at(object, "metadata"), "annotations"), MODEL_ANNOTATION_DOTTED_NAME,
                json_string("true"));
    }
}

/* Gives the service `target` the name `alias`. A name that is `optional` yields to other services.
 */
static void add_name(struct conversion *conversion, const char *alias, const char *target,
                     bool is_optional, const struct model_path *path)
{
    const json_t *model = json_object_get(conversion->services, target);
    char name[NAME_BYTES_MAX], app[NAME_BYTES_MAX];
    if (alias[0] == '\0' || model == NULL || templates_are_in(alias))
        return;
    convert_name(name, "%s", alias);
    convert_name(app, "%s", target);
    const char *owner = convert_origin(conversion, "Service", name);
    if (is_optional && owner != NULL && !string_equal(owner, target)) {
        source_note(conversion->source, path, "the name %s leads to %s", name, owner);
        return;
    }
    /* The cluster's DNS server ignores case, and takes "_" for "-". */
    if (strlen(name) != strlen(alias))
        source_note(conversion->source, path, "other services must use the name %s", name);
    json_t *spec = json_pack("{s:o}", "selector", convert_selector(conversion, target));
    json_auto_t *annotations = json_object();
    list_ports(model, spec);
    if (text_is(model, "deploy.endpoint_mode", "dnsrr")) {
        put(spec, "clusterIP", json_string("None"));
        /* As in Compose, the name resolves before the health check passes. */
        put(spec, "publishNotReadyAddresses", json_true());
    } else {
        put(annotations, MODEL_ANNOTATION_ALL_PORTS, json_string("true"));
    }
    (void)convert_emit(conversion,
                       &(struct manifest){.kind = "Service",
                                          .name = name,
                                          .app = app,
                                          .origin = target,
                                          .annotations = annotations,
                                          .body = json_pack("{s:o}", "spec", spec)},
                       path);
    if (strchr(alias, '.') != NULL)
        allow_dots(conversion, name);
}

static void add_aliases(struct conversion *conversion, const char *name, const json_t *service,
                        const struct model_path *path)
{
    const char *key = NULL;
    json_t *item = NULL;
    size_t index = 0;
    json_object_foreach(json_object_get(service, "networks"), key, item)
    {
        const json_t *aliases = json_object_get(item, "aliases");
        for (size_t i = 0; i < json_array_size(aliases); i++)
            add_name(conversion, text_at(aliases, i), name, false,
                     MODEL_PATH_KEY(MODEL_PATH_KEY(path, "networks"), key));
    }
    json_array_foreach(json_object_get(service, "links"), index, item)
    {
        json_auto_t *parts = split_text(json_text(item), ":");
        add_name(conversion, text_at(parts, 1), text_at(parts, 0), false,
                 MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "links"), index));
    }
}

void networks_add_names(struct conversion *conversion)
{
    static const char *const optional[] = {"container_name", "hostname", NULL};
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        add_name(conversion, name, name, false, SERVICE_PATH(name));
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        add_aliases(conversion, name, service, SERVICE_PATH(name));
    for (const char *const *key = optional; *key != NULL; key++)
        JSON_OBJECT_FOREACH (name, service, conversion->services)
            add_name(conversion, field_text(service, *key), name, true,
                     MODEL_PATH_KEY(SERVICE_PATH(name), *key));
}

/* ---- Policies */

static const json_t *network_of(const struct conversion *conversion, const char *key)
{
    return json_object_get(json_object_get(conversion->project->model, "networks"), key);
}

bool networks_are_internal(const struct conversion *conversion, const json_t *service)
{
    JSON_OBJECT_FOREACH (key, item, json_object_get(service, "networks")) {
        if (!has_key(network_of(conversion, key), "internal"))
            return false;
    }
    return has_key(service, "networks") || text_is(service, "network_mode", "none");
}

/* Returns true if pods outside the project count as members of one of the service's networks. */
static bool is_open(const struct conversion *conversion, const json_t *service)
{
    JSON_OBJECT_FOREACH (key, item, json_object_get(service, "networks")) {
        const json_t *network = network_of(conversion, key);
        if (has_key(network, "external") ||
            (string_equal(key, "default") && !has_key(network, "internal")))
            return true;
    }
    return false;
}

/* Returns a new set with the names of the networks. Two keys can stand for one network. */
static json_t *network_names(const struct conversion *conversion, const json_t *service)
{
    json_t *names = json_object();
    JSON_OBJECT_FOREACH (key, item, json_object_get(service, "networks"))
        put(names, field_text(network_of(conversion, key), "name"), json_null());
    return names;
}

/* Returns a new list of NetworkPolicy peers for the services that share a network with this one. */
static json_t *peers_of(const struct conversion *conversion, const json_t *service)
{
    json_t *own = network_names(conversion, service), *apps = json_array();
    JSON_OBJECT_FOREACH (name, other, conversion->services) {
        bool is_shared = false;
        JSON_OBJECT_FOREACH (key, item, json_object_get(other, "networks"))
            is_shared = is_shared || has_key(own, field_text(network_of(conversion, key), "name"));
        if (is_shared)
            push(apps, json_string(naming_workload(conversion, name)));
    }
    json_decref(own);
    return json_pack("[{s:{s:{s:s}, s:[{s:s, s:s, s:o}]}}]", "podSelector", "matchLabels",
                     COMPOSE_LABEL_PROJECT, conversion->project->label, "matchExpressions", "key",
                     "app", "operator", "In", "values", apps);
}

static void add_ingress_rules(const struct conversion *conversion, const json_t *service,
                              json_t *spec)
{
    json_t *peers = peers_of(conversion, service), *ports = json_array();
    if (networks_are_internal(conversion, service))
        put(spec, "egress", json_pack("[{s:o}]", "to", json_copy(peers)));
    if (is_open(conversion, service))
        push(peers, json_pack("{s:{s:[{s:s, s:s, s:[s]}]}}", "podSelector", "matchExpressions",
                              "key", COMPOSE_LABEL_PROJECT, "operator", "NotIn", "values",
                              conversion->project->label));
    put(spec, "ingress", json_pack("[{s:o}]", "from", peers));
    JSON_ARRAY_FOREACH (port, json_object_get(service, "ports")) {
        if (ports_is_public(port) && !has_key(spec, "egress"))
            push(ports, json_pack("{s:O?, s:s}", "port", json_object_get(port, "target"),
                                  "protocol", ports_protocol(port)));
    }
    if (json_array_size(ports) > 0)
        push(list_at(spec, "ingress"), json_pack("{s:O}", "ports", ports));
    json_decref(ports);
}

static void add_policy(struct conversion *conversion, const char *name, const json_t *service)
{
    char app[NAME_BYTES_MAX];
    json_t *spec = json_pack("{s:{s:o}, s:[s, s*]}", "podSelector", "matchLabels",
                             convert_selector(conversion, name), "policyTypes", "Ingress",
                             networks_are_internal(conversion, service) ? "Egress" : NULL);
    if (has_key(service, "networks"))
        add_ingress_rules(conversion, service, spec);
    convert_name(app, "%s", name);
    (void)convert_emit(conversion,
                       &(struct manifest){.kind = "NetworkPolicy",
                                          .name = app,
                                          .app = app,
                                          .origin = name,
                                          .body = json_pack("{s:o}", "spec", spec)},
                       SERVICE_PATH(name));
}

void networks_add_policies(struct conversion *conversion)
{
    static const char *const drivers[] = {"", "bridge", "overlay", NULL};
    json_t *networks = json_object_get(conversion->project->model, "networks");
    JSON_OBJECT_FOREACH (name, item, networks) {
        if (!string_in_list(field_text(item, "driver"), drivers))
            source_note(conversion->source,
                        MODEL_PATH_KEY(SECTION_PATH("networks", name), "driver"),
                        "ignored: all pods are in the cluster's pod network");
        if (field_true(item, "enable_ipv6"))
            source_note_as(conversion->source, NO_ADDRESS,
                           MODEL_PATH_KEY(SECTION_PATH("networks", name), "enable_ipv6"),
                           "ignored: %s", NO_ADDRESS);
    }
    JSON_OBJECT_FOREACH (name, item, conversion->services) {
        /* One ordinary network separates nothing. */
        if (networks_are_internal(conversion, item) ||
            (has_key(item, "networks") && json_object_size(networks) > 1))
            add_policy(conversion, name, item);
    }
}
