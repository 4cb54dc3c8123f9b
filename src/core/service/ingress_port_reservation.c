/* Reserves the Ingress host ports, so that Services newer than the oldest Ingress cannot use
 * them. */
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"
#include "store/quarantine.h"

static size_t read_all_ingresses(struct services *services, const struct store *store, size_t steps)
{
    struct ingress_table *table = &services->ingresses;
    wall_ms_t oldest_wall_ms = 0;
    uint64_t addresses_hash = 0;
    if (!ingress_table_refresh(table, store, &steps))
        return 0;
    ARRAY_COPY(table->ports, services->ingress_ports);
    gateways_attach(table, store);
    gateways_claim(table);
    ingress_table_settle(table);
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_record *record = table->records[i];
        if (ingress_record_needs_ports(record) &&
            (oldest_wall_ms == 0 || record->created_wall_ms < oldest_wall_ms))
            oldest_wall_ms = record->created_wall_ms;
        if (ingress_record_ip(record) != 0)
            addresses_hash = hash64_pair(hash64_string(record->key, addresses_hash),
                                         hash64_pair(record->created_wall_ms ^ table->class_wall_ms,
                                                     ingress_record_ip(record)));
    }
    services->addresses_stale |=
        oldest_wall_ms != services->ingress_wall_ms || addresses_hash != table->addresses_hash;
    table->addresses_hash = addresses_hash;
    services->ingress_wall_ms = oldest_wall_ms;
    return steps;
}

/* Returns the record's age if it is at least that of the oldest Ingress, or else 0. */
static wall_ms_t age_if_oldest(const struct services *services, const struct ingress_record *record)
{
    return record != NULL && ingress_record_needs_ports(record) &&
                   (services->ingress_wall_ms == 0 ||
                    record->created_wall_ms <= services->ingress_wall_ms)
               ? record->created_wall_ms
               : 0;
}

static void read_one_ingress(struct services *services, const struct store *store, size_t *steps)
{
    struct ingress_table *table = &services->ingresses;
    MEM_AUTO char *key = table->changed[--table->changed_count];
    store_enter(store, key);
    struct ingress_record *before = ingress_table_replace(table, store, key, steps);
    store_leave(store);
    struct ingress_record *after = ingress_table_find(table, key);
    if (before == after)
        return;
    if (age_if_oldest(services, before) != age_if_oldest(services, after) ||
        !ingress_table_settle_one(table, before, after))
        ingress_table_mark(table, NULL);
    if (before != NULL)
        ingress_record_free(before);
}

size_t services_read_ingresses(struct services *services, const struct store *store, size_t steps)
{
    struct ingress_table *table = &services->ingresses;
    while (steps > 0 && table->changed_count > 0)
        read_one_ingress(services, store, &steps);
    if (!table->is_settled)
        steps = read_all_ingresses(services, store, steps);
    services->references_stale = table->gateway_records_count > 0;
    services->ingresses_stale = !table->is_settled || table->changed_count > 0;
    return steps;
}

bool services_have_routes(const struct services *services)
{
    return services->ingress_wall_ms != 0;
}

bool services_is_ingress_port(const struct services *services, enum model_protocol protocol,
                              uint32_t port)
{
    return protocol == MODEL_PROTOCOL_TCP && port != 0 &&
           (port == services->ingress_ports[0] || port == services->ingress_ports[1]);
}

bool services_ingresses_use_port(const struct services *services, wall_ms_t wall_ms,
                                 enum model_protocol protocol, uint32_t port)
{
    return services_is_ingress_port(services, protocol, port) &&
           (services_have_routes(services) ? services->ingress_wall_ms : UINT64_MAX) <= wall_ms;
}

const uint16_t *services_ingress_ports(const struct services *services)
{
    return services->ingress_ports;
}

bool services_may_return(const struct services *services, const char *namespace_name,
                         const struct kept_port *kept)
{
    if (kept == NULL || !string_equal(kept->namespace_name, namespace_name))
        return false;
    const struct service *holder = services_at_port(services, kept->protocol, kept->number);
    if (holder == NULL)
        return services_is_ingress_port(services, kept->protocol, kept->number) &&
               kept->requested_wall_ms < services->ingress_wall_ms &&
               !services_routes_may_take_port(services, "");
    const struct port_request competitor =
        service_port_request(holder, kept->protocol, kept->number);
    return !string_equal(holder->namespace_name, namespace_name) && competitor.is_confined &&
           kept->requested_wall_ms < competitor.wall_ms &&
           competitor.wall_ms < kept->released_wall_ms;
}

/* ---- Messages */

static void put_taken(const struct services *services, enum model_protocol protocol, uint16_t port,
                      struct buf *text)
{
    const struct service *other = services_at_port(services, protocol, port);
    buf_printf(text, "%shost port %u is used by ", text->size_bytes > 0 ? ", " : "",
               (unsigned)port);
    if (other != NULL)
        buf_printf(text, "Service %s/%s", other->namespace_name, other->name);
    else if (services_agents_use_port(services, protocol, port))
        buf_append_text(text, "Shoal's agents");
    else
        buf_append_text(text, "the Ingresses");
}

void service_ports_taken(const struct services *services, const struct service *service,
                         struct buf *text)
{
    const struct model_service *spec = service->spec;
    for (size_t i = 0; i < spec->ports_count && service->port_taken; i++) {
        const struct model_service_port *port = &spec->ports[i];
        if (spec->type == KUBE_SERVICE_TYPE_LOAD_BALANCER && spec->floating_ip == 0 &&
            service->balancer_ports[i] == 0)
            put_taken(services, port->protocol, port->port, text);
        if (port->node_port != 0 && service->node_ports[i] == 0)
            put_taken(services, port->protocol, port->node_port, text);
    }
}

void services_ingress_ports_taken(const struct services *services, struct buf *text)
{
    for (size_t i = 0; i < 2; i++) {
        uint16_t port = services->ingress_ports[i];
        if (port != 0 && services_at_port(services, MODEL_PROTOCOL_TCP, port) != NULL)
            put_taken(services, MODEL_PROTOCOL_TCP, port, text);
    }
}
