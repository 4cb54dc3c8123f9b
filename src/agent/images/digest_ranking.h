/* Ranks nodes for a digest by rendezvous hashing. Nodes with the same membership view get the same
 * order, and a membership change affects only the digests of the nodes involved. */
#ifndef SHOAL_AGENT_IMAGES_DIGEST_RANKING_H
#define SHOAL_AGENT_IMAGES_DIGEST_RANKING_H

#include <stddef.h>
#include <stdint.h>

#include "shoal/core.h"

#define RANKING_MAX 5

/* Holds at most `count_max` distinct nodes, best first. */
struct ranking {
    const char *digest;
    size_t count_max;         /* At most RANKING_MAX. */
    const char *architecture; /* Required CPU architecture; NULL or "" for any. */
    bool prefers_permanent;
    uint64_t nodes[RANKING_MAX];
    size_t count;
};

void ranking_add(struct ranking *ranking, uint64_t node);
/* Returns true if the node has the required architecture or does not report one. */
bool ranking_fits(const struct ranking *ranking, const struct wire_member *record);
/* Adds this node and all live peers that have the required architecture. With `prefers_permanent`,
 * temporary nodes get only the places that are left. Returns this node's ID. O(n). */
uint64_t ranking_add_members(struct ranking *ranking, const struct core *core);
bool ranking_has(const struct ranking *ranking, uint64_t node);

#endif
