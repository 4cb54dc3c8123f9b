/* Resolves conflicts over cluster IPs and host ports. The node that accepts a write chooses them,
 * so two Services can get the same one during a partition. The older Service, by creation time and
 * UID, keeps it, and the other gets a free one (docs/adr/0035). Ingresses compete for ports 80 and
 * 443 with the age of the oldest Ingress. The API's address is always taken. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "services_internal.h"

enum wish_kind { WISH_ADDRESS, WISH_PORT };

struct wish {
    enum wish_kind kind;
    enum spec_protocol protocol; /* Only for a port. */
    uint32_t what;
    const struct entry *entry;
    uint32_t *address; /* Where to store the granted value. */
    uint16_t *port;
    size_t index;  /* The port's index in its Service. */
    bool replaced; /* If the value is taken, assign a free one instead. */
    bool *taken;
};

static int compare(const void *a, const void *b)
{
    const struct wish *x = a, *y = b;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    if (x->protocol != y->protocol)
        return x->protocol < y->protocol ? -1 : 1;
    if (x->what != y->what)
        return x->what < y->what ? -1 : 1;
    if (x->entry->created_wall_ms != y->entry->created_wall_ms)
        return x->entry->created_wall_ms < y->entry->created_wall_ms ? -1 : 1;
    int order = memcmp(x->entry->value.uid, y->entry->value.uid, sizeof(x->entry->value.uid));
    /* A Service may request the same port twice, as nodePort and as port. */
    return order != 0 ? order : x->port < y->port ? -1 : x->port > y->port;
}

static size_t count_wishes(const struct services *services)
{
    size_t count = 0;
    for (size_t i = 0; i < services->entries_count; i++)
        count += 1 + 2 * services->entries[i]->spec.ports_count;
    return count;
}

static size_t put_wishes(struct entry *entry, struct wish *wishes)
{
    const struct spec_service *spec = &entry->spec;
    size_t count = 0;
    if (spec->cluster_ip != 0)
        wishes[count++] = (struct wish){.kind = WISH_ADDRESS,
                                        .what = spec->cluster_ip,
                                        .entry = entry,
                                        .address = &entry->value.cluster_ip,
                                        .replaced = true,
                                        .taken = &entry->value.address_taken};
    for (size_t i = 0; i < spec->ports_count && !entry->value.over_budget; i++) {
        const struct spec_service_port *port = &spec->ports[i];
        struct wish wish = {.kind = WISH_PORT,
                            .protocol = port->protocol,
                            .entry = entry,
                            .index = i,
                            .taken = &entry->value.port_taken};
        if (port->node_port != 0) {
            wish.what = port->node_port;
            wish.port = &entry->ports[i];
            wish.replaced = true;
            wishes[count++] = wish;
            wish.replaced = false;
        }
        if (spec->type == SPEC_SERVICE_LOAD_BALANCER) {
            wish.what = port->port;
            wish.port = &entry->ports[spec->ports_count + i];
            wishes[count++] = wish;
        }
    }
    return count;
}

static bool is_same(const struct wish *a, const struct wish *b)
{
    return a->kind == b->kind && a->protocol == b->protocol && a->what == b->what;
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

static void grant(const struct wish *wish, uint32_t what)
{
    if (wish->kind == WISH_ADDRESS)
        *wish->address = what;
    else
        *wish->port = (uint16_t)what;
}

/* Returns true if the API or an older Service has the requested value. `requests` is sorted with
 * the oldest first for each value. */
static bool is_taken(const struct wish *wishes, size_t index)
{
    const struct wish *wish = &wishes[index];
    return (wish->kind == WISH_ADDRESS && wish->what == SPEC_API_SERVICE_IP) ||
           (index > 0 && is_same(&wishes[index - 1], wish));
}

bool services_agents_keep(const struct services *services, enum spec_protocol protocol,
                          uint32_t port)
{
    const struct service_agent_ports *own = &services->agent_ports;
    if (port == 0)
        return false;
    if (protocol == SPEC_PROTOCOL_TCP)
        return port == own->members || port == own->api;
    return protocol == SPEC_PROTOCOL_UDP &&
           (port == own->members || port == own->tunnels[0] || port == own->tunnels[1]);
}

static bool is_reserved(const struct services *services, const struct wish *wish)
{
    return wish->kind == WISH_PORT &&
           (services_agents_keep(services, wish->protocol, wish->what) ||
            services_ingresses_keep(services, wish->entry, wish->protocol, wish->what));
}

static void grant_all(const struct services *services, const struct wish *wishes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool taken = is_taken(wishes, i) || is_reserved(services, &wishes[i]);
        *wishes[i].taken |= taken;
        if (!taken)
            grant(&wishes[i], wishes[i].what);
    }
    for (size_t i = 0; i < count; i++) {
        const struct wish *wish = &wishes[i];
        const char *namespace_name = wish->entry->namespace_name, *name = wish->entry->name;
        if (!is_taken(wishes, i) || !wish->replaced)
            continue;
        grant(wish, wish->kind == WISH_ADDRESS
                        ? services_choose_address(services, namespace_name, name)
                        : services_choose_port(services, wish->protocol, namespace_name, name,
                                               wish->index, NULL, 0));
    }
}

void services_settle_addresses(struct services *services)
{
    struct wish *wishes = MEM_NEW_ARRAY(struct wish, count_wishes(services) + 1);
    struct granted *before = MEM_NEW_ARRAY(struct granted, services->entries_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < services->entries_count; i++) {
        struct entry *entry = services->entries[i];
        before[i] = granted_to(entry);
        memset(entry->ports, 0, 2 * entry->spec.ports_count * sizeof(entry->ports[0]));
        entry->value.cluster_ip = 0;
        entry->value.address_taken = entry->value.port_taken = false;
        count += put_wishes(entry, wishes + count);
    }
    qsort(wishes, count, sizeof(wishes[0]), compare);
    grant_all(services, wishes, count);
    for (size_t i = 0; i < services->entries_count; i++) {
        const struct entry *entry = services->entries[i];
        struct granted now = granted_to(entry);
        if (now.address != before[i].address || now.address_taken != before[i].address_taken ||
            now.port_taken != before[i].port_taken || now.ports != before[i].ports)
            services_touch(services, services->entries[i]);
    }
    services->addresses_stale = false;
    mem_free(wishes);
    mem_free(before);
}
