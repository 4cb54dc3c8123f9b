/* Since when the Ingresses have ports of the machines: no Service that comes later takes them. */
#include "services_internal.h"
#include "spec/ingress.h"
#include "spec/kind.h"
#include "store/objects.h"

static bool is_served(const struct store *store, const char *class_name)
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    if (class_name[0] == '\0' || !spec_key_set(&key, SPEC_KIND_INGRESSCLASS, "", class_name))
        return true;
    const struct store_object *object = store_object(store, spec_key_format(&key, text));
    return object == NULL || spec_ingress_class_served(object->body);
}

struct search {
    const struct store *store;
    wall_ms_t oldest_wall_ms;
    const struct store_object *oldest; /* of all, served or not */
};

static bool find_oldest(void *context, const struct store_object *object)
{
    struct search *search = context;
    if (search->oldest == NULL || object->created_wall_ms < search->oldest->created_wall_ms)
        search->oldest = object;
    return true;
}

/* Decodes only what may be the oldest. */
static bool visit(void *context, const struct store_object *object)
{
    struct search *search = context;
    struct spec_ingress ingress;
    struct error ignored = ERROR_INIT;
    if ((search->oldest_wall_ms != 0 && object->created_wall_ms >= search->oldest_wall_ms) ||
        spec_ingress_decode(object->body, &ingress, &ignored) < 0)
        return true;
    if (is_served(search->store, ingress.class_name))
        search->oldest_wall_ms = object->created_wall_ms;
    spec_ingress_fini(&ingress);
    return true;
}

void services_read_ingresses(struct services *services, const struct store *store)
{
    struct search search = {.store = store};
    char prefix[SPEC_KEY_TEXT_BYTES_MAX];
    store_each_object(store, spec_key_prefix(&spec_kind_ingress, NULL, prefix), find_oldest,
                      &search);
    if (search.oldest != NULL) /* it is usually served, and then no other is decoded */
        (void)visit(&search, search.oldest);
    store_each_object(store, prefix, visit, &search);
    services->addresses_stale |= search.oldest_wall_ms != services->ingress_wall_ms;
    services->ingress_wall_ms = search.oldest_wall_ms;
    services->ingresses_stale = false;
}

bool services_ingresses_keep(const struct services *services, const struct entry *entry,
                             enum spec_protocol protocol, uint32_t port)
{
    return protocol == SPEC_PROTOCOL_TCP && services->ingress_wall_ms != 0 &&
           services->ingress_wall_ms <= entry->created_wall_ms && port != 0 &&
           (port == services->ingress_ports[0] || port == services->ingress_ports[1]);
}

const uint16_t *services_ingress_ports(const struct services *services)
{
    return services->ingress_ports;
}

/* ---- for people */

static void put_taken(const struct services *services, enum spec_protocol protocol, uint16_t port,
                      struct buf *text)
{
    const struct service *other = services_at_port(services, protocol, port);
    buf_printf(text, "%sport %u of the machines leads to ", text->size_bytes > 0 ? ", " : "",
               (unsigned)port);
    if (other != NULL)
        buf_printf(text, "Service %s/%s", other->namespace_name, other->name);
    else if (services_agents_keep(services, protocol, port))
        buf_append_text(text, "Shoal's agents");
    else
        buf_append_text(text, "the Ingresses");
}

void service_ports_taken(const struct services *services, const struct service *service,
                         struct buf *text)
{
    const struct spec_service *spec = service->spec;
    for (size_t i = 0; i < spec->ports_count && service->port_taken; i++) {
        const struct spec_service_port *port = &spec->ports[i];
        if (spec->type == SPEC_SERVICE_LOAD_BALANCER && service->balancer_ports[i] == 0)
            put_taken(services, port->protocol, port->port, text);
        if (port->node_port != 0 && service->node_ports[i] == 0)
            put_taken(services, port->protocol, port->node_port, text);
    }
}

void services_ingress_ports_taken(const struct services *services, struct buf *text)
{
    for (size_t i = 0; i < 2; i++) {
        uint16_t port = services->ingress_ports[i];
        if (port != 0 && services_at_port(services, SPEC_PROTOCOL_TCP, port) != NULL)
            put_taken(services, SPEC_PROTOCOL_TCP, port, text);
    }
}
