/* Free virtual addresses and ports: the same for a name each time, if nothing is in the way. */
#include <string.h>

#include "base/hash.h"
#include "services_internal.h"

/* Below, users pick addresses by hand, and Kubernetes has some that manifests count on, such as
 * 10.96.0.1 and 10.96.0.10. The last one would be a broadcast address elsewhere. */
#define ADDRESSES_KEPT  256u
#define ADDRESSES_COUNT ((UINT32_C(1) << (32 - SPEC_SERVICE_PREFIX_BITS)) - ADDRESSES_KEPT - 1)
#define PORTS_COUNT     (SPEC_NODE_PORT_MAX - SPEC_NODE_PORT_MIN + 1u)

_Static_assert(SPEC_API_SERVICE_IP < SPEC_SERVICE_NETWORK + ADDRESSES_KEPT,
               "the API's address is never chosen");

static uint64_t hash_of(const char *namespace_name, const char *name)
{
    return hash64(name, strlen(name), hash64(namespace_name, strlen(namespace_name), 0));
}

/* Somebody has it, or would have it but for an older Service. */
static bool is_address_wanted(const struct services *services, uint32_t ip)
{
    for (size_t i = 0; i < services->entries_count; i++)
        if (services->entries[i]->value.cluster_ip == ip ||
            services->entries[i]->spec.cluster_ip == ip)
            return true;
    return false;
}

static bool is_port_wanted(const struct services *services, enum spec_protocol protocol,
                           uint16_t port)
{
    for (size_t i = 0; i < services->entries_count; i++) {
        const struct spec_service *spec = &services->entries[i]->spec;
        for (size_t j = 0; j < spec->ports_count; j++)
            if (spec->ports[j].protocol == protocol && spec->ports[j].node_port == port)
                return true;
    }
    return services_at_port(services, protocol, port) != NULL;
}

uint32_t services_choose_address(const struct services *services, const char *namespace_name,
                                 const char *name)
{
    uint64_t hash = hash_of(namespace_name, name);
    for (uint32_t i = 0; i <= services->entries_count * 2 && i < ADDRESSES_COUNT; i++) {
        uint32_t ip =
            SPEC_SERVICE_NETWORK + ADDRESSES_KEPT + (uint32_t)((hash + i) % ADDRESSES_COUNT);
        if (!is_address_wanted(services, ip))
            return ip;
    }
    return 0;
}

uint16_t services_choose_port(const struct services *services, enum spec_protocol protocol,
                              const char *namespace_name, const char *name, size_t index)
{
    uint64_t hash = hash64_pair(hash_of(namespace_name, name), index);
    for (uint32_t i = 0; i < PORTS_COUNT; i++) {
        uint16_t port = (uint16_t)(SPEC_NODE_PORT_MIN + (hash + i) % PORTS_COUNT);
        if (!is_port_wanted(services, protocol, port))
            return port;
    }
    return 0;
}
