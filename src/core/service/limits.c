#include "service/limits.h"

#include <string.h>

#include "base/minmax.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"

uint64_t services_node_ports_taken(bool is_balancer, int64_t port)
{
    return is_balancer && port >= MODEL_NODE_PORT_MIN && port <= MODEL_NODE_PORT_MAX ? 2 : 1;
}

uint64_t services_node_ports_of(const struct model_service *spec)
{
    bool is_balancer = spec->type == KUBE_SERVICE_TYPE_LOAD_BALANCER;
    uint64_t count = 0;
    if (!is_balancer && spec->type != KUBE_SERVICE_TYPE_NODE_PORT)
        return 0;
    for (size_t i = 0; i < spec->ports_count; i++)
        count += services_node_ports_taken(is_balancer, spec->ports[i].port);
    return count;
}

void services_measure_limits(const struct services *services, struct limits *limits)
{
    const struct ingress_usage ingresses = ingress_table_largest(&services->ingresses);
    uint64_t ports = 0, ports_all = 0, ports_largest = 0, demand = 0, demand_largest = 0;
    uint64_t addresses_count = 0;
    for (size_t i = 0; i < services->entries_count; i++) {
        const struct entry *entry = services->entries[i];
        uint64_t own_ports = services_node_ports_of(&entry->spec);
        if (i > 0 && !string_equal(entry->namespace_name, services->entries[i - 1]->namespace_name))
            ports = demand = 0;
        addresses_count += entry->value.cluster_ip != 0;
        ports += own_ports;
        ports_all += own_ports;
        demand += entry->demand;
        ports_largest = max_u64(ports_largest, ports);
        demand_largest = max_u64(demand_largest, demand);
    }
    limits->of[LIMIT_SERVICE_ADDRESSES] =
        (struct limit_usage){addresses_count, services->range.last - services->range.first};
    limits->of[LIMIT_NAMESPACE_NODE_PORTS] =
        limit_share(ports_largest, ports_all, SERVICES_NODE_PORTS_COUNT);
    limits->of[LIMIT_NAMESPACE_ENDPOINTS] =
        (struct limit_usage){demand_largest, SERVICES_NAMESPACE_BUDGET};
    limits->of[LIMIT_NAMESPACE_ROUTES] =
        (struct limit_usage){ingresses.routes_count, INGRESS_ROUTES_MAX};
    limits->of[LIMIT_NAMESPACE_CERTIFICATES] =
        (struct limit_usage){ingresses.certificates_count, INGRESS_CERTIFICATES_MAX};
    limits->of[LIMIT_NAMESPACE_INGRESS_BYTES] =
        (struct limit_usage){ingresses.size_bytes, INGRESS_BYTES_MAX};
}
