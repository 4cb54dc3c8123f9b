#include "tests/sim/src/cluster/nat.h"

#include "tests/sim/src/cluster/firewall.h"

#define MAPPING_IDLE_MS 30000
#define ADDRESS_MS      97000
/* Spreads the routers' changes of address. */
#define ADDRESS_OFFSET_MS 23000

bool nat_hides(const struct sim *sim, uint32_t node)
{
    return node + sim->options.nat_count >= sim->options.nodes;
}

static uint64_t router_time_ms(const struct sim *sim, uint32_t node)
{
    return sim->now_ms + (uint64_t)node * ADDRESS_OFFSET_MS;
}

uint64_t nat_address_age_ms(const struct sim *sim, uint32_t node)
{
    return nat_hides(sim, node) ? router_time_ms(sim, node) % ADDRESS_MS : UINT64_MAX;
}

static uint8_t router_byte(const struct sim *sim, uint32_t node)
{
    return (uint8_t)(11 + router_time_ms(sim, node) / ADDRESS_MS % 100);
}

struct address nat_source(const struct sim *sim, uint32_t node, struct address address)
{
    if (nat_hides(sim, node))
        address.ip[12] = router_byte(sim, node);
    return address;
}

static struct nat_mapping *mapping_of(const struct sim *sim, uint32_t inner, uint32_t outer)
{
    return &sim->mappings[(size_t)(sim->options.nodes - 1 - inner) * sim->options.nodes + outer];
}

bool nat_passes_datagram(struct sim *sim, uint32_t from, uint32_t to, const struct address *address)
{
    if (nat_hides(sim, from) == nat_hides(sim, to))
        return !nat_hides(sim, to);
    if (nat_hides(sim, from)) {
        struct nat_mapping *mapping = mapping_of(sim, from, to);
        mapping->datagram_until_ms = sim->now_ms + MAPPING_IDLE_MS;
        mapping->datagram_address = router_byte(sim, from);
        return true;
    }
    const struct nat_mapping *mapping = mapping_of(sim, to, from);
    return sim->now_ms < mapping->datagram_until_ms && address->ip[12] == router_byte(sim, to) &&
           address->ip[12] == mapping->datagram_address;
}

bool nat_passes_stream(struct sim *sim, uint32_t from, uint32_t to)
{
    if (nat_hides(sim, from) == nat_hides(sim, to))
        return !nat_hides(sim, to);
    const uint32_t inner = nat_hides(sim, from) ? from : to;
    const uint64_t incarnations = sim->nodes[from].incarnation + sim->nodes[to].incarnation;
    struct nat_mapping *mapping = mapping_of(sim, inner, from + to - inner);
    if (inner == to &&
        (sim->now_ms >= mapping->stream_until_ms || mapping->incarnations != incarnations ||
         mapping->stream_address != router_byte(sim, inner)))
        return false;
    mapping->stream_until_ms = sim->now_ms + CONNECTION_IDLE_MS;
    mapping->stream_address = router_byte(sim, inner);
    mapping->incarnations = incarnations;
    return true;
}
