/* Sorts the nodes that may run a slot (one replica of a workload) into its preference list, the
 * order in which they are tried. Nodes that have the same inputs compute the same list, without
 * exchanging a message.
 *
 * The pod's preferences, the spread of the replicas, cached data and the packing of devices decide
 * first. Weighted rendezvous hashing breaks the remaining ties. preference_list.c explains the
 * algorithm, and proto/placement.md 1 specifies it. */
#ifndef SHOAL_PLACEMENT_PREFERENCE_LIST_H
#define SHOAL_PLACEMENT_PREFERENCE_LIST_H

#include <stddef.h>
#include <stdint.h>

/* Weights are capped at this value, which keeps the score within 64 bits. */
#define PLACE_WEIGHT_MAX ((uint64_t)1 << 31)

/* A node that may run the slot. The caller sets all members except `score`. */
struct place_candidate {
    uint64_t node;   /* Not 0. */
    uint64_t weight; /* Greater than 0. The controllers use allocatable CPU in millicores. */
    int64_t points;  /* How well the node matches the pod's preferences. More is better. */
    /* The workload's replicas on the node and in its zone. Fewer is better, so that one failure
     * takes down as few replicas as possible. */
    uint32_t replicas, zone_replicas;
    /* How many of the pod's source volumes the node has, with complete copies counted twice. More
     * is better, because it saves downloads. */
    uint32_t sources_count;
    /* What the queue reports for the node; see `struct place_room`. Fewer free devices are better,
     * which keeps other nodes empty for large pods. More planned places are better, so that the pod
     * goes where the queue expects it. `places_count` does not affect the order. */
    uint32_t places_count, free_devices, planned_count;
    uint64_t score; /* Set by `place_sort_preference_list`. */
};

/* Returns -log2((hash + 1) / 2^64) in 32.32 fixed point, at least 1. Exported for tests. */
uint64_t place_neg_log2(uint64_t hash);

/* Returns the node's rendezvous score for the slot: weight / -log2(u), rounded down, where u in
 * (0, 1] is the hash of both. Among otherwise equal candidates, a higher score comes first. `node`
 * and `weight` must not be 0. */
uint64_t place_score(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node,
                     uint64_t weight);

/* Sets `score` and sorts `candidates` into the slot's preference list: points descending, replicas
 * ascending, zone_replicas ascending, sources_count descending, free_devices ascending,
 * planned_count descending, score descending, then node ID. O(n log n). */
void place_sort_preference_list(const uint8_t workload_uid[static 16], uint32_t ordinal,
                                struct place_candidate *candidates, size_t candidates_count);

/* Returns the position, from 0, that sorting would give `candidates[index]`, but at most
 * `rank_max`. It stops as soon as it has found `rank_max` better candidates, so a node that is far
 * down a long list learns that without computing every score. O(n) at worst. */
size_t place_rank(const uint8_t workload_uid[static 16], uint32_t ordinal,
                  const struct place_candidate *candidates, size_t candidates_count, size_t index,
                  size_t rank_max);
/* Estimates the position of `node` in the slot's list from its own hash, in O(1). It assumes that
 * all `nodes_count` nodes are candidates and differ only in their hashes. The estimate is good
 * enough to decide which workloads to examine first, but not where a pod runs. */
size_t place_expected_rank(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node,
                           size_t nodes_count);

#endif
