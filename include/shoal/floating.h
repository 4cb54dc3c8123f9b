/* Chooses the node that holds each floating address (docs/adr/0086). The choice is a function of
 * the replicated state and of which nodes are alive, so nodes that agree on those agree on the
 * holder. Addresses are IPv4, in host byte order. */
#ifndef SHOAL_FLOATING_H
#define SHOAL_FLOATING_H

#include "service/floating.h"
#include "shoal/core.h"

/* What a node tells its peers in its node status; see EVENT_FLOATING. */
struct floating_report {
    /* The host's addresses whose subnets overlap a pool. Empty until it can serve. */
    struct wire_link links[WIRE_NODE_STATUS_LINKS_COUNT_MAX];
    size_t links_count;
    /* The addresses that this node should hold, but that another host uses. */
    struct wire_conflict conflicts[WIRE_NODE_STATUS_CONFLICTS_COUNT_MAX];
    size_t conflicts_count;
    bool draining; /* The node is about to leave the cluster. */
};

/* Returns true if this node is cordoned or leaving, so that clients should use other nodes. */
bool core_is_draining(const struct core *core);

enum floating_problem {
    FLOATING_OK,
    FLOATING_RESERVED,     /* The address belongs to a node, a router or the subnet itself. */
    FLOATING_NO_LINK,      /* No live node that can serve it has a link in its subnet. */
    FLOATING_NO_ENDPOINTS, /* The Service has no endpoint that such a node may use. */
    FLOATING_IN_USE,       /* Another host responds to the holder's ARP probes. */
};

struct floating_choice {
    /* The node that should hold the address. 0 unless `problem` is FLOATING_OK or
     * FLOATING_IN_USE. */
    uint64_t node;
    enum floating_problem problem;
    uint8_t mac[6]; /* The other host, for FLOATING_IN_USE. */
};

/* A snapshot of the nodes, for choosing the holders of many addresses. */
struct floating_nodes;
/* The result is allocated in `arena`, and valid until the next `core_step`. O(members). */
const struct floating_nodes *core_floating_nodes(const struct core *core, struct arena *arena);
/* Returns the first live node in the address's preference list that has a link in its subnet and
 * can serve it. Remote nodes come late, and draining ones last. O(nodes + endpoints). */
struct floating_choice floating_choose(const struct floating_nodes *nodes,
                                       const struct floating_address *address);
/* Returns the addresses of nodes, their routers, and the first and last address of their
 * subnets. */
struct number_set floating_reserved(const struct floating_nodes *nodes);
bool floating_is_reserved(const struct floating_nodes *nodes, uint32_t ip);
/* Returns true if the MAC address belongs to a live peer that chooses holders too. Such a peer
 * gives up an address as soon as another node announces it. Also valid after a `core_step`. */
bool floating_is_peer(const struct floating_nodes *nodes, const uint8_t mac[static 6]);
/* Appends what is wrong with the address and what to do, or nothing for FLOATING_OK. Returns the
 * reason for a condition, in CamelCase. */
const char *floating_explain(uint32_t ip, const struct floating_choice *choice, struct buf *text);

#endif
