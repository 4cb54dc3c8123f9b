/* Allocates and checks the cluster IP and node ports of a Service, on the node that receives the
 * write. After a partition, the values in use can differ from the stored ones (see the service
 * module). Clients see the values in use. If a client writes those back, the stored values stay
 * unchanged. */
#include <stdio.h>
#include <string.h>

#include "api/host/node.h"
#include "base/address.h"
#include "base/integer.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "service/limits.h"
#include "service/port_requests.h"
#include "service/service.h"
#include "shoal/kept_ports.h"
#include "src/api/floating/floating.h"
#include "src/api/kinds/kinds.h"
#include "src/api/kinds/service_ports.h"
#include "src/api/lookup/lookup.h"

#define NODE_PORT_TRIES_MAX 16

struct writing {
    struct api *api;
    const struct core *core;
    const struct services *services;
    const struct service *current; /* NULL if not in the table, as in safe mode. */
    const char *namespace_name, *name;
    json_t *spec;         /* The spec to be written. */
    const json_t *stored; /* The stored spec; NULL for a new Service. */
    bool floats;          /* The Service has a floating address. */
};

static enum model_protocol protocol_of(const json_t *port)
{
    const char *text = field_text(port, "protocol");
    for (int i = 0; model_protocol_names[i] != NULL; i++)
        if (string_equal(text, model_protocol_names[i]))
            return (enum model_protocol)i;
    return MODEL_PROTOCOL_TCP;
}

/* Returns the index of the same port in the stored Service, or -1. */
static int find_port(const struct writing *writing, const json_t *port)
{
    const json_t *ports = field_at(writing->stored, "ports");
    for (size_t i = 0; i < json_array_size(ports); i++) {
        const json_t *other = json_array_get(ports, i);
        if (json_equal(json_object_get(other, "port"), json_object_get(port, "port")) &&
            protocol_of(other) == protocol_of(port))
            return (int)i;
    }
    return -1;
}

/* Returns true if another port in this document uses the node port. */
static bool is_used_here(const struct writing *writing, const json_t *port, uint16_t number)
{
    JSON_ARRAY_FOREACH (other, json_object_get(writing->spec, "ports")) {
        if (other != port && protocol_of(other) == protocol_of(port) &&
            field_number(other, "nodePort", 0) == number)
            return true;
    }
    return false;
}

bool service_port_is_kept(struct api *api, const char *namespace_name, enum model_protocol protocol,
                          uint16_t port)
{
    const struct kept_port *kept = core_kept_port(api->host.core, (uint8_t)protocol, port);
    if (kept != NULL)
        return !string_equal(kept->namespace_name, namespace_name);
    return api_host_port_owner(&api->host, namespace_name, protocol, port) == API_PORT_FOREIGN;
}

bool service_may_return(struct api *api, const char *namespace_name, enum model_protocol protocol,
                        uint16_t port)
{
    return services_may_return(core_services(api->host.core), namespace_name,
                               core_kept_port(api->host.core, (uint8_t)protocol, port));
}

/* Allocates a node port that no other port in this document uses, and no namespace keeps. */
static void choose_node_port(const struct writing *writing, json_t *port, size_t index)
{
    const json_t *ports = json_object_get(writing->spec, "ports");
    uint16_t used[MODEL_SERVICE_PORTS_MAX];
    size_t used_count = 0;
    for (size_t i = 0; i < json_array_size(ports) && i < MODEL_SERVICE_PORTS_MAX; i++) {
        const json_t *other = json_array_get(ports, i);
        if (other != port && protocol_of(other) == protocol_of(port))
            used[used_count++] = (uint16_t)field_number(other, "nodePort", 0);
    }
    uint16_t number = 0;
    for (size_t i = 0; i < NODE_PORT_TRIES_MAX; i++) {
        number = services_choose_port(writing->services, protocol_of(port), writing->namespace_name,
                                      writing->name, index + i * MODEL_SERVICE_PORTS_MAX, used,
                                      used_count);
        if (!service_port_is_kept(writing->api, writing->namespace_name, protocol_of(port), number))
            break;
    }
    if (number != 0)
        json_object_set_new(port, "nodePort", json_integer(number));
}

/* Keeps the stored node port if the client omitted it or sent back the port currently in use.
 * Removes the port if the Service's type no longer has node ports. */
static void complete_port(const struct writing *writing, json_t *port, size_t index, bool on_nodes)
{
    int stored_index = find_port(writing, port);
    json_t *stored = stored_index < 0
                         ? NULL
                         : json_object_get(json_array_get(field_at(writing->stored, "ports"),
                                                          (size_t)stored_index),
                                           "nodePort");
    int64_t given = field_number(port, "nodePort", 0);
    bool shown = stored_index >= 0 && writing->current != NULL &&
                 (size_t)stored_index < writing->current->spec->ports_count &&
                 given == writing->current->node_ports[stored_index];
    if (given != 0 && !shown)
        return;
    json_object_del(port, "nodePort");
    if (on_nodes && stored != NULL &&
        !is_used_here(writing, port, (uint16_t)json_integer_value(stored)))
        json_object_set(port, "nodePort", stored);
    else if (on_nodes)
        choose_node_port(writing, port, index);
}

/* Kubernetes checks the range of a node port only when it allocates the port, so a dry run succeeds
 * with any number. */
static void excuse_node_port(struct api_request *request, json_t *port)
{
    const char *dry_run = request_query(request, "dryRun");
    int64_t number = field_number(port, "nodePort", 0);
    if (dry_run == NULL || dry_run[0] == '\0' || number == 0 ||
        (number >= MODEL_NODE_PORT_MIN && number <= MODEL_NODE_PORT_MAX))
        return;
    json_object_del(port, "nodePort");
    respond_warning(request,
                    "a nodePort is outside the range 30000-32767; only a dry run accepts it");
}

/* Returns the address requested in clusterIP or clusterIPs, or "" if there is none. */
static const char *wanted_address(const json_t *spec)
{
    const char *single = field_text(spec, "clusterIP");
    const char *first = json_string_value(json_array_get(json_object_get(spec, "clusterIPs"), 0));
    return single[0] == '\0' && first != NULL ? first : single;
}

static bool is_node_address(const struct writing *writing, uint32_t ip)
{
    CORE_MEMBERS_FOREACH (member, writing->core)
        if (member->status != CORE_MEMBER_LEFT && load_be32(member->record->address.ip + 12) == ip)
            return true;
    return false;
}

/* Returns a free cluster IP that no node has, or 0. Each attempt starts at another place. */
static uint32_t choose_address(const struct writing *writing)
{
    enum { ATTEMPTS_MAX = 16 };
    char name[MODEL_NAME_CHARS_MAX + 16];
    uint32_t ip =
        services_choose_address(writing->services, writing->namespace_name, writing->name);
    for (int i = 0; i < ATTEMPTS_MAX && ip != 0; i++) {
        if (!is_node_address(writing, ip))
            return ip;
        TEXT_FORMAT(name, "%d/%s", i, writing->name);
        ip = services_choose_address(writing->services, writing->namespace_name, name);
    }
    return 0;
}

static void complete_address(const struct writing *writing, bool external, bool all_ports)
{
    const char *given = wanted_address(writing->spec);
    json_t *stored = field_at(writing->stored, "clusterIP");
    json_auto_t *shown = NULL;
    if (all_ports && string_equal(json_text(stored), "None"))
        stored = NULL;
    if (writing->current != NULL && writing->current->cluster_ip != 0)
        shown = present_ipv4(writing->current->cluster_ip);
    bool same = given[0] == '\0' || (shown != NULL && string_equal(given, json_text(shown)));
    if (!same)
        return;
    json_object_del(writing->spec, "clusterIP");
    json_object_del(writing->spec, "clusterIPs");
    uint32_t ip = 0;
    if (!external && stored == NULL)
        ip = choose_address(writing);
    if (!external && stored != NULL)
        json_object_set(writing->spec, "clusterIP", stored);
    else if (ip != 0)
        json_object_set_new(writing->spec, "clusterIP", present_ipv4(ip));
}

/* When the Service's type changes, removes the fields of the old type that the client sent back
 * unchanged. */
static void drop_leftovers(const struct writing *writing, bool external, bool on_nodes)
{
    static const char traffic[] = "externalTrafficPolicy", name[] = "externalName";
    if (!on_nodes && json_equal(json_object_get(writing->spec, traffic),
                                json_object_get(writing->stored, traffic)))
        json_object_del(writing->spec, traffic);
    if (!external &&
        json_equal(json_object_get(writing->spec, name), json_object_get(writing->stored, name)))
        json_object_del(writing->spec, name);
}

/* ---- Conflicts with other Services */

static bool is_another(const struct writing *writing, const struct service *other)
{
    return other != NULL && other != writing->current;
}

static bool reject(struct api_request *request, const char *field, const char *value,
                   const char *owner_namespace, const char *owner_name)
{
    json_t *causes = json_pack("[{s:s, s:s, s:s}]", "reason", "FieldValueInvalid", "message",
                               "already used by another Service", "field", field);
    respond_failure(request, 422, "Invalid", causes,
                    "%s: %s is used by Service %s/%s; omit it to allocate a free one", field, value,
                    owner_namespace, owner_name);
    return false;
}

static bool reject_address(struct api_request *request, const char *value, const char *problem,
                           const char *detail)
{
    json_t *causes = json_pack("[{s:s, s:s, s:s}]", "reason", "FieldValueInvalid", "message",
                               problem, "field", "spec.clusterIPs");
    respond_failure(request, 422, "Invalid", causes,
                    "spec.clusterIP: %s %s%s; omit it to allocate a free one", value, problem,
                    detail);
    return false;
}

static bool check_address(struct api_request *request, const struct writing *writing)
{
    const char *text = wanted_address(writing->spec);
    struct address address;
    struct error ignored = ERROR_INIT;
    char range_text[MODEL_SERVICE_RANGE_TEXT_BYTES + 1] = " ";
    const struct number_range range = services_range(writing->services);
    (void)model_service_range_format(range, range_text + 1);
    if (text[0] == '\0' && !string_equal(field_text(writing->spec, "type"), "ExternalName")) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "the Service range%s has no free address; delete a Service", range_text);
        return false;
    }
    if (address_parse(text, 0, &address, &ignored) < 0 || !address_is_ipv4(&address))
        return true; /* Leave a missing or invalid address to validation. */
    /* The Service may keep its stored address, even if another Service now uses it. */
    if (string_equal(text, field_text(writing->stored, "clusterIP")))
        return true;
    const uint8_t *bytes = address.ip + 12;
    uint32_t ip = load_be32(bytes);
    if (!model_service_range_contains(range, ip))
        return !model_service_range_may_contain(ip) || /* Validation rejects it. */
               reject_address(request, text, "is not in the Service range", range_text);
    if (is_node_address(writing, ip))
        return reject_address(request, text, "is the address of a node", "");
    if (ip == model_api_service_ip(range))
        return reject(request, "spec.clusterIP", text, MODEL_API_SERVICE_NAMESPACE,
                      MODEL_API_SERVICE_NAME);
    if (ip == model_dns_service_ip(range))
        return reject(request, "spec.clusterIP", text, MODEL_DNS_SERVICE_NAMESPACE,
                      MODEL_DNS_SERVICE_NAME);
    const struct service *other = services_at(writing->services, ip);
    return !is_another(writing, other) ||
           reject(request, "spec.clusterIP", text, other->namespace_name, other->name);
}

static bool check_name(struct api_request *request, const struct writing *writing)
{
    bool creates = request->method == HTTP1_POST;
    bool is_dns = string_equal(writing->namespace_name, MODEL_DNS_SERVICE_NAMESPACE) &&
                  string_equal(writing->name, MODEL_DNS_SERVICE_NAME) && writing->stored == NULL;
    if (!is_dns && !model_service_is_api(writing->namespace_name, writing->name))
        return true;
    respond_failure(request, creates ? 409 : 403, creates ? "AlreadyExists" : "Forbidden", NULL,
                    "services \"%s\" %s: it is built in and points to the %s; choose another name",
                    writing->name, creates ? "already exists" : "is forbidden",
                    is_dns ? "DNS server" : "API");
    return false;
}

/* Returns true if the port keeps its stored nodePort, which is allowed even if another Service took
 * it. */
static bool keeps_node_port(const struct writing *writing, const json_t *port)
{
    int stored_index = find_port(writing, port);
    const json_t *ports = field_at(writing->stored, "ports");
    return stored_index >= 0 && field_number(json_array_get(ports, (size_t)stored_index),
                                             "nodePort", 0) == field_number(port, "nodePort", 0);
}

static bool check_ports(struct api_request *request, const struct writing *writing)
{
    const json_t *ports = json_object_get(writing->spec, "ports");
    bool balancer =
        string_equal(field_text(writing->spec, "type"), "LoadBalancer") && !writing->floats;
    for (size_t i = 0; i < json_array_size(ports); i++) {
        const json_t *port = json_array_get(ports, i);
        int64_t numbers[] = {keeps_node_port(writing, port) ? 0 : field_number(port, "nodePort", 0),
                             balancer ? field_number(port, "port", 0) : 0};
        char field[64], value[24];
        for (size_t j = 0; j < 2; j++) {
            if (numbers[j] <= 0 || numbers[j] > UINT16_MAX)
                continue;
            const struct service *other =
                services_at_port(writing->services, protocol_of(port), (uint16_t)numbers[j]);
            TEXT_FORMAT(field, "spec.ports[%zu].nodePort", i);
            TEXT_FORMAT(value, "%lld", (long long)numbers[j]);
            if (!is_another(writing, other) ||
                service_may_return(writing->api, writing->namespace_name, protocol_of(port),
                                   (uint16_t)numbers[j]))
                continue;
            if (j == 0)
                return reject(request, field, value, other->namespace_name, other->name);
            buf_auto_t warning = BUF_INIT;
            buf_printf(&warning,
                       "port %s on the nodes is already used by Service %s/%s; use this Service's "
                       "node port instead",
                       value, other->namespace_name, other->name);
            respond_warning(request, buf_text(&warning));
        }
    }
    return true;
}

/* ---- Node port budget */

struct tally {
    const struct writing *writing;
    /* Node ports used by the Service being written, by other Services in its namespace, and by all
     * other Services. */
    int64_t current_count, own_count, all_count;
};

static bool tally_service(void *context, const struct service *service)
{
    struct tally *tally = context;
    int64_t count = (int64_t)services_node_ports_of(service->spec);
    if (service == tally->writing->current) {
        tally->current_count = count;
        return true;
    }
    tally->all_count += count;
    if (count > 0 && string_equal(service->namespace_name, tally->writing->namespace_name))
        tally->own_count += count;
    return true;
}

static bool check_budget(struct api_request *request, const struct writing *writing)
{
    const json_t *ports = json_object_get(writing->spec, "ports");
    bool balancer = string_equal(field_text(writing->spec, "type"), "LoadBalancer");
    struct tally tally = {.writing = writing};
    int64_t count = 0;
    JSON_ARRAY_FOREACH (port, ports)
        count += (int64_t)services_node_ports_taken(balancer, field_number(port, "port", 0));
    services_each(writing->services, NULL, tally_service, &tally);
    if (count <= tally.current_count ||
        tally.own_count + count <=
            LIMIT_SHARE_FACTOR * (SERVICES_NODE_PORTS_COUNT - tally.all_count - count))
        return true;
    respond_failure(request, 403, "Forbidden", NULL,
                    "namespace %s has used its share of the cluster's node ports; delete some of "
                    "its NodePort or LoadBalancer Services, or use an Ingress",
                    writing->namespace_name);
    return false;
}

/* ---- The write hook */

static json_t *stored_service(struct api *api, const struct resource_path *path, const char *name)
{
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_service, path->namespace_name, name);
    if (object == NULL)
        return NULL;
    return model_body_parse(object->body);
}

bool service_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    const char *name = field_text(json, "metadata.name");
    struct writing writing = {.api = request->api,
                              .core = request->api->host.core,
                              .services = core_services(request->api->host.core),
                              .namespace_name = path->namespace_name,
                              .name = name,
                              .spec = json_object_get(json, "spec")};
    if (!json_is_object(writing.spec) || name[0] == '\0')
        return true; /* Validation rejects the document later. */
    if (!check_name(request, &writing))
        return false;
    json_auto_t *stored = stored_service(request->api, path, name);
    writing.stored = json_object_get(stored, "spec");
    writing.current =
        stored != NULL ? services_find(writing.services, path->namespace_name, name) : NULL;
    const char *type = field_text(writing.spec, "type");
    bool external = string_equal(type, "ExternalName");
    bool on_nodes = STRING_IS_ONE_OF(type, "NodePort", "LoadBalancer");
    json_t *ports = json_object_get(writing.spec, "ports");
    /* Validation rejects the document later. */
    if (json_array_size(ports) > MODEL_SERVICE_PORTS_MAX)
        return true;
    if (stored != NULL)
        drop_leftovers(&writing, external, on_nodes);
    for (size_t i = 0; i < json_array_size(ports) && on_nodes; i++)
        excuse_node_port(request, json_array_get(ports, i));
    complete_address(&writing, external, model_service_wants_all_ports(json));
    for (size_t i = 0; i < json_array_size(ports); i++)
        if (json_is_object(json_array_get(ports, i)))
            complete_port(&writing, json_array_get(ports, i), i, on_nodes);
    bool free = floating_assign(request, path->namespace_name, json, stored);
    writing.floats = model_service_floating_annotation(json)[0] != '\0';
    free = free && check_address(request, &writing) && check_ports(request, &writing) &&
           (!on_nodes || check_budget(request, &writing));
    return free;
}
