/* Resolves conflicts over cluster IPs and host ports. The node that accepts a write chooses these,
 * so two Services can get the same value during a partition. The earlier request, by time
 * and UID, keeps it, and the later gets a free value (docs/adr/0035). Ingresses compete for ports
 * 80 and 443 with the age of the oldest Ingress. The API's address is always taken. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "src/core/service/services_internal.h"

enum request_kind { REQUEST_ADDRESS, REQUEST_PORT };

struct request {
    enum request_kind kind;
    enum model_protocol protocol; /* Only for a port. */
    uint32_t value;
    wall_ms_t wall_ms;
    const struct entry *entry;
    uint32_t *address; /* Where to store the granted value. */
    uint16_t *port;
    size_t index;  /* The port's index in its Service. */
    bool replaced; /* If the value is taken, assign a free one instead. */
    bool *taken;
};

static int compare(const void *a, const void *b)
{
    const struct request *x = a, *y = b;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    if (x->protocol != y->protocol)
        return x->protocol < y->protocol ? -1 : 1;
    if (x->value != y->value)
        return x->value < y->value ? -1 : 1;
    if (x->wall_ms != y->wall_ms)
        return x->wall_ms < y->wall_ms ? -1 : 1;
    int order = memcmp(x->entry->value.uid, y->entry->value.uid, sizeof(x->entry->value.uid));
    /* Last tie-breaker: a Service may request the same number as both nodePort and port. */
    return order != 0 ? order : x->port < y->port ? -1 : x->port > y->port;
}

static size_t count_requests(const struct services *services)
{
    size_t count = 0;
    for (size_t i = 0; i < services->entries_count; i++)
        count += 1 + 2 * services->entries[i]->spec.ports_count;
    return count;
}

/* A confined request for a port of the proxy comes after all Ingresses, even future ones. Only a
 * node whose proxy has other ports admits one. */
static wall_ms_t request_wall_ms(const struct services *services, const struct entry *entry,
                                 enum model_protocol protocol, uint16_t port)
{
    const struct port_request request = service_port_request(&entry->value, protocol, port);
    return request.is_confined && services_is_ingress_port(services, protocol, port)
               ? UINT64_MAX
               : request.wall_ms;
}

static size_t put_requests(const struct services *services, struct entry *entry,
                           struct request *requests)
{
    const struct model_service *spec = &entry->spec;
    size_t count = 0;
    if (spec->cluster_ip != 0)
        requests[count++] = (struct request){.kind = REQUEST_ADDRESS,
                                             .value = spec->cluster_ip,
                                             .wall_ms = entry->created_wall_ms,
                                             .entry = entry,
                                             .address = &entry->value.cluster_ip,
                                             .replaced = true,
                                             .taken = &entry->value.address_taken};
    /* A Service over its budget keeps its ports, because it would take them back later. */
    for (size_t i = 0; i < spec->ports_count; i++) {
        const struct model_service_port *port = &spec->ports[i];
        struct request request = {.kind = REQUEST_PORT,
                                  .protocol = port->protocol,
                                  .entry = entry,
                                  .index = i,
                                  .taken = &entry->value.port_taken};
        if (port->node_port != 0) {
            request.value = port->node_port;
            request.wall_ms = request_wall_ms(services, entry, port->protocol, port->node_port);
            request.port = &entry->ports[i];
            request.replaced = true;
            requests[count++] = request;
            request.replaced = false;
        }
        if (spec->type == KUBE_SERVICE_TYPE_LOAD_BALANCER && spec->floating_ip == 0) {
            request.value = port->port;
            request.wall_ms = request_wall_ms(services, entry, port->protocol, port->port);
            request.port = &entry->ports[spec->ports_count + i];
            requests[count++] = request;
        }
    }
    return count;
}

static bool is_same(const struct request *a, const struct request *b)
{
    return a->kind == b->kind && a->protocol == b->protocol && a->value == b->value;
}

struct granted {
    uint32_t address;
    bool address_taken, port_taken;
    uint64_t ports; /* A hash of the ports. */
};

static uint64_t sum_ports(const struct entry *entry)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < 2 * entry->spec.ports_count; i++)
        sum = sum * 65599 + entry->ports[i];
    return sum;
}

static struct granted granted_to(const struct entry *entry)
{
    return (struct granted){.address = entry->value.cluster_ip,
                            .address_taken = entry->value.address_taken,
                            .port_taken = entry->value.port_taken,
                            .ports = sum_ports(entry)};
}

static uint64_t held_key(const struct request *request, uint32_t value)
{
    return request->kind == REQUEST_ADDRESS ? value : services_port_key(request->protocol, value);
}

/* Returns false, and grants nothing, if the value is 0 or a Service has it. */
static bool grant(struct services *services, const struct request *request, uint32_t value)
{
    const struct held_value held = {held_key(request, value), &request->entry->value};
    size_t at;
    if (value == 0 || services_holder(services, held.key, &at) != NULL)
        return false;
    SORTED_INSERT(services->held, at, held);
    if (request->kind == REQUEST_ADDRESS)
        *request->address = value;
    else
        *request->port = (uint16_t)value;
    return true;
}

/* Returns true if the requested address or port belongs to the API's Service or an older Service.
 * An address outside the range, as in a backup of another cluster, counts as taken. `requests` is
 * sorted by value, then oldest first. */
static bool is_taken(const struct services *services, const struct request *requests, size_t index)
{
    const struct request *request = &requests[index];
    return (request->kind == REQUEST_ADDRESS &&
            (request->value == model_api_service_ip(services->range) ||
             !model_service_range_contains(services->range, request->value))) ||
           (index > 0 && is_same(&requests[index - 1], request));
}

bool services_agents_use_port(const struct services *services, enum model_protocol protocol,
                              uint32_t port)
{
    const struct service_agent_ports *own = &services->agent_ports;
    if (port == 0)
        return false;
    if (protocol == MODEL_PROTOCOL_TCP)
        return port == own->members || port == own->api;
    return protocol == MODEL_PROTOCOL_UDP &&
           (port == own->members || port == own->tunnels[0] || port == own->tunnels[1]);
}

static bool is_reserved(const struct services *services, const struct request *request)
{
    return request->kind == REQUEST_PORT &&
           (services_agents_use_port(services, request->protocol, request->value) ||
            services_ingresses_use_port(services, request->wall_ms, request->protocol,
                                        request->value));
}

static void grant_all(struct services *services, const struct request *requests, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool taken = is_taken(services, requests, i) || is_reserved(services, &requests[i]);
        *requests[i].taken |= taken;
        if (!taken)
            (void)grant(services, &requests[i], requests[i].value);
    }
    for (size_t i = 0; i < count; i++) {
        const struct request *request = &requests[i];
        const char *namespace_name = request->entry->namespace_name, *name = request->entry->name;
        if (!is_taken(services, requests, i) || !request->replaced)
            continue;
        (void)grant(services, request,
                    request->kind == REQUEST_ADDRESS
                        ? services_choose_address(services, namespace_name, name)
                        : services_choose_port(services, request->protocol, namespace_name, name,
                                               request->index, NULL, 0));
    }
}

void services_settle_addresses(struct services *services)
{
    MEM_AUTO struct request *requests = MEM_NEW_ARRAY(struct request, count_requests(services) + 1);
    MEM_AUTO struct granted *before = MEM_NEW_ARRAY(struct granted, services->entries_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < services->entries_count; i++) {
        struct entry *entry = services->entries[i];
        before[i] = granted_to(entry);
        memset(entry->ports, 0, 2 * entry->spec.ports_count * sizeof(entry->ports[0]));
        entry->value.cluster_ip = 0;
        entry->value.address_taken = entry->value.port_taken = false;
        count += put_requests(services, entry, requests + count);
    }
    ARRAY_SORT(requests, count, compare);
    services->held_count = 0;
    services->has_address_conflict = services->has_port_conflict = false;
    grant_all(services, requests, count);
    for (size_t i = 0; i < services->entries_count; i++) {
        const struct entry *entry = services->entries[i];
        struct granted now = granted_to(entry);
        services->has_address_conflict |= now.address_taken;
        services->has_port_conflict |= now.port_taken;
        if (now.address != before[i].address || now.address_taken != before[i].address_taken ||
            now.port_taken != before[i].port_taken || now.ports != before[i].ports)
            services_touch(services, services->entries[i]);
    }
    services_settle_floating(services);
    services->addresses_stale = false;
}

/* ---- One Service. Without a conflict, the order of the requests does not matter. */

static bool may_affect_others(const struct services *services, const struct request *request)
{
    return request->kind == REQUEST_ADDRESS ? services->has_address_conflict
                                            : services->has_port_conflict;
}

void services_release_addresses(struct services *services, struct entry *entry)
{
    MEM_AUTO struct request *requests =
        MEM_NEW_ARRAY(struct request, 1 + 2 * entry->spec.ports_count);
    const size_t count = put_requests(services, entry, requests);
    services->addresses_stale |= entry->spec.floating_ip != 0;
    for (size_t i = 0, at; i < count; i++) {
        const struct request *request = &requests[i];
        const uint32_t value =
            request->kind == REQUEST_ADDRESS ? *request->address : *request->port;
        if (services_holder(services, held_key(request, value), &at) != NULL)
            SORTED_REMOVE(services->held, at);
        services->addresses_stale |= may_affect_others(services, request);
    }
}

void services_request_addresses(struct services *services, struct entry *entry)
{
    MEM_AUTO struct request *requests =
        MEM_NEW_ARRAY(struct request, 1 + 2 * entry->spec.ports_count);
    const size_t count = put_requests(services, entry, requests);
    services->addresses_stale |= entry->spec.floating_ip != 0;
    for (size_t i = 0; i < count && !services->addresses_stale; i++)
        services->addresses_stale = may_affect_others(services, &requests[i]) ||
                                    is_taken(services, &requests[i], 0) ||
                                    is_reserved(services, &requests[i]) ||
                                    !grant(services, &requests[i], requests[i].value);
}
