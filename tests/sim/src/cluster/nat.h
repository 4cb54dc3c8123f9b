/* With `--nat`, each of the last nodes has a router of its own. The router admits only responses,
 * drops idle mappings, and changes its public address from time to time. */
#ifndef SHOAL_SIM_CLUSTER_NAT_H
#define SHOAL_SIM_CLUSTER_NAT_H

#include "tests/sim/src/sim_internal.h"

/* What a router remembers about one peer. */
struct nat_mapping {
    uint64_t datagram_until_ms, stream_until_ms;
    uint8_t datagram_address, stream_address; /* The first byte of the router's address. */
    uint64_t incarnations;                    /* A restart of either agent ends the connection. */
};

bool nat_hides(const struct sim *sim, uint32_t node);
/* Returns how long the node's router has had its address, or UINT64_MAX if it has no router. */
uint64_t nat_address_age_ms(const struct sim *sim, uint32_t node);
/* Translates the node's own address into the source that peers see in its packets. */
struct address nat_source(const struct sim *sim, uint32_t node, struct address address);
bool nat_passes_datagram(struct sim *sim, uint32_t from, uint32_t to,
                         const struct address *address);
/* As in the transport, a message may use a connection that its receiver has opened. */
bool nat_passes_stream(struct sim *sim, uint32_t from, uint32_t to);

#endif
