/* Keeps writes within what every node can hold, and reports nodes that cannot hold what exists. */
#ifndef SHOAL_BRAIN_CAPACITY_H
#define SHOAL_BRAIN_CAPACITY_H

#include "member/member.h"
#include "shoal/brain.h"

struct capacity {
    size_t objects_max;     /* the smallest of all nodes; 0: not computed yet */
    uint64_t smallest_node; /* which has that limit */
    bool exceeded;          /* as last reported */
    bool mixed;             /* some node is outdated */
    bool oversized;         /* and cannot hold some object */
    boot_ms_t size_due_boot_ms;
    boot_ms_t upgraded_boot_ms; /* when `mixed` last became false; 0: never */
};

size_t capacity_own_objects_max(const struct brain_config *config);
/* After every step. O(1), or O(members) if they have changed. */
void capacity_tend(struct brain *brain);
/* Whether the member still belongs to the cluster, and its agent is older than schema 10. */
bool capacity_is_outdated(const struct brain *brain, const struct member_view *view);

#endif
