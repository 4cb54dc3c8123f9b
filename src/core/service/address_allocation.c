/* Chooses free cluster IPs and node ports. A name always gets the same value unless that is
 * taken. */
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/core/service/services_internal.h"

/* The lowest sixteenth of the range, up to this many addresses, is reserved for manual use and the
 * built-in Services (KEP-3070). */
#define ADDRESSES_KEPT_MAX 256u
#define PORTS_COUNT        (MODEL_NODE_PORT_MAX - MODEL_NODE_PORT_MIN + 1u)

static uint64_t hash_of(const char *namespace_name, const char *name)
{
    return hash64_string(name, hash64_string(namespace_name, 0));
}

/* A search for a free value in the pool [first, first + size). It begins at offset `start` and
 * wraps around. `wanted[i]` is true if the i-th of the `count` candidates is taken. */
struct search {
    uint32_t first, size, start, count;
    bool *wanted;
};

/* Starts a search in which at most `wanted_max` values will be marked. */
static struct search begin(uint32_t first, uint32_t size, uint64_t hash, size_t wanted_max)
{
    uint32_t count = wanted_max < size ? (uint32_t)wanted_max + 1 : size;
    return (struct search){first, size, (uint32_t)(hash % size), count, MEM_NEW_ARRAY(bool, count)};
}

/* Marks a value as unavailable: a Service holds it, or requested it but lost it to an older
 * Service. */
static void mark(struct search *search, uint32_t value)
{
    if (value - search->first >= search->size)
        return;
    uint32_t distance = (value - search->first + search->size - search->start) % search->size;
    if (distance < search->count)
        search->wanted[distance] = true;
}

/* Returns the first free value, or 0. */
static uint32_t finish(struct search *search)
{
    uint32_t i = 0;
    while (i < search->count && search->wanted[i])
        i++;
    mem_free(search->wanted);
    return i < search->count ? search->first + (search->start + i) % search->size : 0;
}

uint32_t services_choose_address(const struct services *services, const char *namespace_name,
                                 const char *name)
{
    const uint32_t size = services->range.last - services->range.first + 1;
    const uint32_t kept = size / 16 < ADDRESSES_KEPT_MAX ? size / 16 : ADDRESSES_KEPT_MAX;
    ASSERT(services->range.first + kept > model_dns_service_ip(services->range));
    /* The last address is skipped, because it looks like a broadcast address. */
    struct search search = begin(services->range.first + kept, size - kept - 1,
                                 hash_of(namespace_name, name), 2 * services->entries_count);
    for (size_t i = 0; i < services->entries_count; i++) {
        mark(&search, services->entries[i]->value.cluster_ip);
        mark(&search, services->entries[i]->spec.cluster_ip);
    }
    return finish(&search);
}

uint16_t services_choose_port(const struct services *services, enum model_protocol protocol,
                              const char *namespace_name, const char *name, size_t index,
                              const uint16_t *avoid, size_t avoid_count)
{
    struct search search = begin(MODEL_NODE_PORT_MIN, PORTS_COUNT,
                                 hash64_pair(hash_of(namespace_name, name), index), PORTS_COUNT);
    for (size_t i = 0; i < avoid_count; i++)
        mark(&search, avoid[i]);
    for (size_t i = 0; i < services->entries_count; i++) {
        const struct service *service = &services->entries[i]->value;
        for (size_t j = 0; j < service->spec->ports_count; j++) {
            if (service->spec->ports[j].protocol != protocol)
                continue;
            mark(&search, service->spec->ports[j].node_port);
            mark(&search, service->node_ports[j]);
            mark(&search, service->balancer_ports[j]);
        }
    }
    return (uint16_t)finish(&search);
}
