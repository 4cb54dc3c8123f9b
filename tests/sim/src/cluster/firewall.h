/* Faults of one node's links, for each peer, protocol and direction. */
#ifndef SHOAL_SIM_CLUSTER_FIREWALL_H
#define SHOAL_SIM_CLUSTER_FIREWALL_H

#include "tests/sim/src/sim_internal.h"

/* The transport closes a connection that has been idle for this long. */
#define CONNECTION_IDLE_MS 10000

/* For TCP, the direction is that in which a connection is opened. */
enum { BLOCK_UDP_IN = 1, BLOCK_UDP_OUT = 2, BLOCK_TCP_IN = 4, BLOCK_TCP_OUT = 8, BLOCK_ALL = 15 };

struct sim_firewall {
    uint32_t node;
    struct firewall_link {
        unsigned blocked;
        uint64_t connected_until_ms;
    } *links; /* One for each node. */
};

bool firewall_passes_datagram(const struct sim *sim, uint32_t from, uint32_t to);
bool firewall_lets_connect(const struct sim *sim, uint32_t from, uint32_t to);
/* As in the transport, a message may use a connection that its receiver has opened. */
bool firewall_passes_stream(struct sim *sim, uint32_t from, uint32_t to);

#endif
