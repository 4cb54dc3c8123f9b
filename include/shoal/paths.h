/* How this node reaches each peer (proto/gossip.md 2.4). A change of `path` or `relay` is
 * announced like a change of the member. */
#ifndef SHOAL_PATHS_H
#define SHOAL_PATHS_H

#include "shoal/core.h"

enum core_path {
    CORE_PATH_DATAGRAM, /* Direct. Also for this node and for an unknown one. */
    CORE_PATH_STREAM,   /* Direct, but only over TCP, which either side may have opened. */
    CORE_PATH_RELAY,    /* Nothing works directly, in at least one direction. */
    CORE_PATH_NONE,     /* The peer counts as alive, but no path has been found. */
};

/* A relay is kept while its peer is down, and across restarts of this node. */
struct core_link {
    enum core_path path;
    /* The node that carries streams, or 0. With CORE_PATH_RELAY it carries everything, and both
     * ends name the same one. With CORE_PATH_NONE it is the last relay, which pods still use. */
    uint64_t relay;
    /* Where packets go: the address in the peer's record or, behind NAT, that of its router. */
    struct address endpoint;
    boot_ms_t direct_boot_ms; /* The last response that needed no relay; 0 if there was none. */
    uint32_t loss_percent;    /* Of recent pings. */
};

/* O(log members + degraded links). */
struct core_link core_link(const struct core *core, uint64_t node);
/* Returns true if a peer names this node as a relay. O(members log members). */
bool core_is_relay(const struct core *core);

#endif
