/* Connects the services with each other (docs/adr/0328). A service has a Service whose cluster IP
 * forwards all ports, and which lists its names in each network. Networks become NetworkPolicies.
 */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/decode/service.h"
#include "model/object/network_names.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

/* Followed by the ID of a network. Other projects find its members by this label. */
#define LABEL_NETWORK_PREFIX "network.compose.shoal.dev/"
#define LISTED_PORTS_MAX     20 /* Each counts against the namespace's budget, for each name. */

/* ---- Networks */

static const json_t *network_of(const struct conversion *conversion, const char *key)
{
    return json_object_get(json_object_get(conversion->project->model, "networks"), key);
}

/* Returns true if the file says that other projects may use the network. */
static bool is_shared(const struct conversion *conversion, const char *key)
{
    json_auto_t *usual = json_sprintf("%s_%s", conversion->project->name, key);
    const json_t *network = network_of(conversion, key);
    return has_key(network, "external") || !text_is(network, "name", json_text(usual));
}

/* Gets the network's name, or a substitute if that cannot be part of a label's key. */
static void network_id(const struct conversion *conversion, const char *key,
                       char ret_id[static NAME_BYTES_MAX])
{
    const char *name = field_text(network_of(conversion, key), "name");
    const size_t length = strlen(name);
    if (length < NAME_BYTES_MAX && strspn(name, MODEL_NETWORK_CHARS) == length &&
        isalnum((unsigned char)name[0]) && isalnum((unsigned char)name[length - 1]))
        snprintf(ret_id, NAME_BYTES_MAX, "%s", name);
    else
        convert_name(ret_id, "%s-%016" PRIx64, name, hash64(name, length, 0));
}

/* Returns new labels that select the members of a network. */
static json_t *member_labels(const struct conversion *conversion, const char *key)
{
    char id[NAME_BYTES_MAX];
    network_id(conversion, key, id);
    json_auto_t *label = json_sprintf(LABEL_NETWORK_PREFIX "%s", id);
    return json_pack("{s:s}", json_text(label), "true");
}

/* The project's own networks need no label, so a change of those replaces no pod. */
void networks_label(const struct service *service, json_t *labels)
{
    JSON_OBJECT_FOREACH (key, item, json_object_get(service->model, "networks"))
        if (is_shared(service->conversion, key))
            json_object_update_new(labels, member_labels(service->conversion, key));
}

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

struct names {
    struct conversion *conversion;
    json_t *services; /* Maps the names that have a Service to it. */
};

static void emit_service(const struct names *names, const char *name, const char *target,
                         const struct model_path *path)
{
    struct conversion *conversion = names->conversion;
    const json_t *model = json_object_get(conversion->services, target);
    char app[NAME_BYTES_MAX];
    json_t *spec = json_pack("{s:o}", "selector", convert_selector(conversion, target));
    json_auto_t *annotations = json_pack("{s:s}", MODEL_ANNOTATION_NETWORK_NAMES, "");
    convert_name(app, "%s", target);
    list_ports(model, spec);
    if (text_is(model, "deploy.endpoint_mode", "dnsrr")) {
        put(spec, "clusterIP", json_string("None"));
        /* As in Compose, the name resolves before the health check passes. */
        put(spec, "publishNotReadyAddresses", json_true());
    } else {
        put(annotations, MODEL_ANNOTATION_ALL_PORTS, json_string("true"));
    }
    json_object_set(names->services, name,
                    convert_emit(conversion,
                                 &(struct manifest){.kind = "Service",
                                                    .name = name,
                                                    .app = app,
                                                    .origin = target,
                                                    .annotations = annotations,
                                                    .body = json_pack("{s:o}", "spec", spec)},
                                 path));
}

/* Returns the annotations of the Service that lists a name of `target`, or NULL. If possible, that
 * is a Service with this name, by which pods that are not from Compose find it. */
static json_t *annotations_for(const struct names *names, const char *alias, const char *target,
                               const struct model_path *path)
{
    char name[NAME_BYTES_MAX];
    convert_name(name, "%s", alias);
    if (isalpha((unsigned char)name[0]) && !has_key(names->services, name))
        emit_service(names, name, target, path);
    const char *owner = convert_origin(names->conversion, "Service", name);
    const bool is_own = owner != NULL && string_equal(owner, target);
    if (!is_own)
        convert_name(name, "%s", target);
    json_t *annotations = field_at(json_object_get(names->services, name), "metadata.annotations");
    if (is_own && strchr(alias, '.') != NULL)
        put(annotations, MODEL_ANNOTATION_DOTTED_NAME, json_string("true"));
    return annotations;
}

static void list_name(json_t *annotations, struct model_network_name *entry, const char *name)
{
    buf_auto_t list = BUF_INIT;
    TEXT_COPY(entry->name, name);
    buf_append_text(&list, json_text(json_object_get(annotations, MODEL_ANNOTATION_NETWORK_NAMES)));
    model_network_names_add(&list, entry);
    put(annotations, MODEL_ANNOTATION_NETWORK_NAMES, json_string(buf_text(&list)));
}

/* Lists a name in the network `only`, or in all of the service's networks if that is NULL. */
static void list_in_networks(const struct conversion *conversion, json_t *annotations,
                             const json_t *service, const char *only, const char *name)
{
    JSON_OBJECT_FOREACH (key, item, json_object_get(service, "networks")) {
        struct model_network_name entry = {
            .kind = is_shared(conversion, key) ? MODEL_NETWORK_SHARED : MODEL_NETWORK_PRIVATE};
        network_id(conversion, key, entry.network);
        if (only == NULL || string_equal(key, only))
            list_name(annotations, &entry, name);
    }
}

static bool is_resolvable(const struct names *names, const char *name,
                          const struct model_path *path)
{
    const size_t length = strlen(name);
    if (length == 0 || templates_are_in(name))
        return false;
    if (length <= MODEL_NETWORK_CHARS_MAX && strspn(name, MODEL_NETWORK_CHARS) == length)
        return true;
    source_note(names->conversion->source, path,
                "the name '%.40s' does not resolve; use letters, digits, '.', '_' and '-'", name);
    return false;
}

static void add_name(const struct names *names, const char *alias, const char *target,
                     const char *network, const struct model_path *path)
{
    if (is_resolvable(names, alias, path))
        list_in_networks(names->conversion, annotations_for(names, alias, target, path),
                         json_object_get(names->conversion->services, target), network, alias);
}

/* Only the service that has the link sees its name. */
static void add_link(const struct names *names, const char *name, const char *link,
                     const struct model_path *path)
{
    json_auto_t *parts = split_text(link, ":"), *own = convert_selector(names->conversion, name);
    const char *target = text_at(parts, 0), *alias = text_at(parts, json_array_size(parts) - 1);
    struct model_network_name entry = {.kind = MODEL_NETWORK_LINK};
    TEXT_COPY(entry.network, field_text(own, "app"));
    if (has_key(names->conversion->services, target) && is_resolvable(names, alias, path))
        list_name(annotations_for(names, alias, target, path), &entry, alias);
}

static void add_aliases(const struct names *names, const char *name, const json_t *service,
                        const struct model_path *path)
{
    const json_t *links = json_object_get(service, "links");
    JSON_OBJECT_FOREACH (key, item, json_object_get(service, "networks"))
        JSON_ARRAY_FOREACH (alias, json_object_get(item, "aliases"))
            add_name(names, json_text(alias), name, key,
                     MODEL_PATH_KEY(MODEL_PATH_KEY(path, "networks"), key));
    for (size_t i = 0; i < json_array_size(links); i++)
        add_link(names, name, text_at(links, i),
                 MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "links"), i));
}

/* Docker's name for the only container of a service tells apart the copies of a project. */
static void add_container_name(const struct names *names, const char *name, const json_t *service)
{
    const struct model_path *path = MODEL_PATH_KEY(SERVICE_PATH(name), "container_name");
    json_auto_t *usual = json_sprintf("%s-%s-1", names->conversion->project->name, name);
    if (has_key(service, "container_name"))
        add_name(names, field_text(service, "container_name"), name, NULL, path);
    else if (replicas_of(service) == 1 && json_string_length(usual) < NAME_BYTES_MAX)
        list_in_networks(names->conversion, annotations_for(names, name, name, path), service, NULL,
                         json_text(usual));
}

void networks_add_names(struct conversion *conversion)
{
    json_auto_t *services = json_object();
    const struct names names = {conversion, services};
    JSON_OBJECT_FOREACH (name, service, conversion->services) {
        char own[NAME_BYTES_MAX];
        convert_name(own, "%s", name);
        emit_service(&names, own, name, SERVICE_PATH(name));
        add_name(&names, name, name, NULL, SERVICE_PATH(name));
    }
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        add_aliases(&names, name, service, SERVICE_PATH(name));
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        add_container_name(&names, name, service);
    JSON_OBJECT_FOREACH (name, service, conversion->services)
        add_name(&names, field_text(service, "hostname"), name, NULL,
                 MODEL_PATH_KEY(SERVICE_PATH(name), "hostname"));
}

/* ---- Policies */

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
        bool is_peer = false;
        json_auto_t *labels = convert_selector(conversion, name);
        JSON_OBJECT_FOREACH (key, item, json_object_get(other, "networks"))
            is_peer = is_peer || has_key(own, field_text(network_of(conversion, key), "name"));
        if (is_peer)
            json_array_append(apps, json_object_get(labels, "app"));
    }
    json_decref(own);
    json_t *peers = json_pack("[{s:{s:{s:s}, s:[{s:s, s:s, s:o}]}}]", "podSelector", "matchLabels",
                              COMPOSE_LABEL_PROJECT, conversion->project->label, "matchExpressions",
                              "key", "app", "operator", "In", "values", apps);
    /* Another project can join any network, by declaring it external. */
    JSON_OBJECT_FOREACH (key, item, json_object_get(service, "networks"))
        push(peers,
             json_pack("{s:{s:o}}", "podSelector", "matchLabels", member_labels(conversion, key)));
    return peers;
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
