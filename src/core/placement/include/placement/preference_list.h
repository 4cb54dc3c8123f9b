/* Weighted rendezvous hashing (Thaler, Ravishankar 1998; weights as in Schindelhauer, Schomaker
 * 2005). A slot's preference list is all nodes ordered by weight / -log2(u), where u in (0, 1) is
 * the hash of slot and node. A node's chance of coming first is proportional to its weight, and
 * removing a node moves only the slots in which it came first.
 *
 * The pod's preferences, the spread, cached data and the packing of devices outrank the score.
 * Nodes with fewer replicas of the workload come first, and among those, nodes in zones with fewer
 * replicas.
 */
#ifndef SHOAL_PLACEMENT_PREFERENCE_LIST_H
#define SHOAL_PLACEMENT_PREFERENCE_LIST_H

#include <stddef.h>
#include <stdint.h>

/* Weights are capped at this value, which keeps the score within 64 bits. */
#define PLACE_WEIGHT_MAX ((uint64_t)1 << 31)

struct place_candidate {
    uint64_t node;   /* Input: the node ID. */
    uint64_t weight; /* Input: greater than 0, such as allocatable CPU in millicores. */
    int64_t points;  /* Input: how well the node matches the pod's preferences. */
    /* Input: the workload's replicas on the node and in its zone. */
    uint32_t replicas, zone_replicas;
    uint32_t sources_count; /* Input: how many of the pod's source volumes the node has. */
    uint32_t places_count, free_devices, planned_count; /* Input: see `struct place_room`. */
    uint64_t score;                                     /* Output: the rendezvous score. */
};

/* Returns -log2((hash + 1) / 2^64) in 32.32 fixed point, at least 1. Exported for tests. */
uint64_t place_neg_log2(uint64_t hash);

/* Returns the rendezvous score. Among otherwise equal candidates, a higher score comes first. */
uint64_t place_score(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node,
                     uint64_t weight);

/* Sets `score` and sorts `candidates` into the slot's preference list: points descending, replicas
 * ascending, zone_replicas ascending, sources_count descending, free_devices ascending,
 * planned_count descending, score descending, then node ID. O(n log n). */
void place_sort_preference_list(const uint8_t workload_uid[static 16], uint32_t ordinal,
                                struct place_candidate *candidates, size_t candidates_count);

/* Returns the position that sorting would give `candidates[index]`, or `rank_max` if that is lower.
 * Most candidates are far down the list, which takes only a few scores to find out. */
size_t place_rank(const uint8_t workload_uid[static 16], uint32_t ordinal,
                  const struct place_candidate *candidates, size_t candidates_count, size_t index,
                  size_t rank_max);
/* Estimates the rank of `node` in O(1), assuming that all nodes are eligible and alike. */
size_t place_expected_rank(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node,
                           size_t nodes_count);

#endif
