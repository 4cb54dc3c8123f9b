#include "tests/sim/src/cluster/firewall.h"

static struct firewall_link *link_between(const struct sim *sim, uint32_t from, uint32_t to)
{
    const struct sim_firewall *firewall = sim->firewall;
    if (firewall == NULL || (from == firewall->node) == (to == firewall->node))
        return NULL;
    return &firewall->links[from == firewall->node ? to : from];
}

bool firewall_passes_datagram(const struct sim *sim, uint32_t from, uint32_t to)
{
    const struct firewall_link *link = link_between(sim, from, to);
    return link == NULL ||
           (link->blocked & (to == sim->firewall->node ? BLOCK_UDP_IN : BLOCK_UDP_OUT)) == 0;
}

bool firewall_lets_connect(const struct sim *sim, uint32_t from, uint32_t to)
{
    const struct firewall_link *link = link_between(sim, from, to);
    return link == NULL ||
           (link->blocked & (to == sim->firewall->node ? BLOCK_TCP_IN : BLOCK_TCP_OUT)) == 0;
}

bool firewall_passes_stream(struct sim *sim, uint32_t from, uint32_t to)
{
    struct firewall_link *link = link_between(sim, from, to);
    if (link == NULL)
        return true;
    if (!firewall_lets_connect(sim, from, to) && sim->now_ms >= link->connected_until_ms)
        return false;
    link->connected_until_ms = sim->now_ms + CONNECTION_IDLE_MS;
    return true;
}
