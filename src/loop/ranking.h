/* Whose turn it is for something named by a digest: members by rendezvous hashing, the same on all
 * that know the same members. A change of members moves the turn only of what it concerns. */
#ifndef SHOAL_LOOP_RANKING_H
#define SHOAL_LOOP_RANKING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "shoal/brain.h"

#define RANKING_MAX 5

/* Invariant: at most count_max nodes, each once, the first has the highest score. */
struct ranking {
    const char *digest;
    size_t count_max;         /* at most RANKING_MAX */
    const char *architecture; /* only members with this processor; NULL or "": all */
    uint64_t nodes[RANKING_MAX];
    size_t count;
};

void ranking_add(struct ranking *ranking, uint64_t node);
/* Does the member have the processor? One that does not say which it has does. */
bool ranking_fits(const struct ranking *ranking, const struct wire_member *record);
/* This node and all living members, as far as they have the processor. Returns this node. O(n). */
uint64_t ranking_add_members(struct ranking *ranking, const struct brain *brain);
bool ranking_has(const struct ranking *ranking, uint64_t node);

#endif
