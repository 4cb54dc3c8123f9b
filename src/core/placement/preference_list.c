/* Orders the nodes that may run a pod. This comment also introduces placement as a whole. Section
 * numbers refer to proto/placement.md.
 *
 * Shoal has no scheduler process. Every node sees that a replica of a workload (a slot) lacks a
 * pod, and every node could start it. If all of them did, the pod would run many times, and
 * electing one to decide would stop placement whenever the election cannot finish. Instead, each
 * node computes the same order of nodes for the slot, its preference list, from replicated state
 * alone. One node offers the pod to a node near the top of the list (3). If none does, the nodes
 * take it in the order of the list, each waiting 300 ms longer than the one before (4).
 *
 * This module has the pure functions behind that: which nodes may run a pod
 * (eligibility_selectors_taints.c, topology_spread_and_affinity.c), which waiting pod goes first
 * (queue/plan.c), in which order the nodes are tried (this file), whether the pod fits
 * (allocator.c), and which pods must stop for it (preemption.c). The controllers supply the inputs,
 * and act on the results.
 *
 * THE ALGORITHM
 *
 * The order is based on rendezvous hashing, also called highest random weight (Thaler and
 * Ravishankar 1998). The key is the slot, which is the workload's UID and the replica's ordinal.
 *
 * 1. Hash the key together with the node's ID, and read the result as a number u that is uniform in
 *    (0, 1] (`slot_hash`).
 * 2. Give the node the score weight / -log2(u), where the weight is its allocatable CPU
 *    (`place_score`). This is the logarithmic method of Schindelhauer and Schomaker (2005).
 * 3. Sort the nodes by descending score.
 *
 * The value -log2(u) / weight is exponentially distributed, with a rate proportional to the weight.
 * The smallest of several such values belongs to each node with a probability proportional to its
 * rate, so a node with twice the CPU comes first for twice as many slots.
 *
 * INVARIANTS
 *
 * - A score depends only on the slot, and on the ID and weight of that one node. Adding or removing
 *   a node therefore never changes the scores of the others.
 * - The order is total, because the node ID breaks the last tie. The same candidates give the same
 *   list, in whatever order they are passed and whichever algorithm sorts them.
 * - All arithmetic is on integers. Floating-point logarithms can differ in the last bit between
 *   libraries, and two nodes could then each believe that they come first. The hash, its seed and
 *   the rounding are part of the protocol (1).
 *
 * DEPARTURES FROM THE PAPERS
 *
 * - The score only breaks ties. A hash balances many keys on average, but may well put all three
 *   replicas of a workload on one node. `compare_candidates` therefore looks first at the pod's
 *   preferences, the spread of the replicas, cached data, and the packing of devices. Chances are
 *   proportional to weights only among nodes that are equal in all of these.
 * - The list proposes, and the node decides. In the papers, the first node must take the key. Here
 *   a node without room is left out of the list, and the chosen node checks the pod against its own
 *   reservations. If it declines, the next node is tried (2).
 * - Assignments are sticky. In the papers, a new node takes over the keys for which it comes first,
 *   and a lookup repeats the computation. Moving a pod means restarting it, so the list is used
 *   only to find a node for a new pod, and a replicated assignment records the result. Moving pods
 *   to a new node is a separate decision (12).
 * - The inputs come from gossip, so two nodes can compute different lists for a while, and both
 *   take the slot. That is repaired afterward: all nodes rank the two assignments alike, and the
 *   worse one stops (6). A pod that must never run twice also needs a lease (5.1).
 * - The score is rounded down to an integer, so equal scores are possible. They are rare with
 *   weights of thousands of millicores.
 *
 * A workload's coordinator is chosen by another rendezvous hash, which has no weights and is not in
 * this module. */
#include "placement/preference_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/hash.h"

/* Other parts of the protocol also hash UIDs and node IDs. A seed of its own keeps the hash of a
 * slot independent of those. All nodes must use the same value. */
#define SLOT_HASH_SEED 0x73686F616C636861u

uint64_t place_neg_log2(uint64_t hash)
{
    if (hash == UINT64_MAX)
        return 1;
    uint64_t x = hash + 1;
    unsigned int exponent = 63u - (unsigned int)__builtin_clzll(x);
    /* Write x as 2^exponent * m, with 1 <= m < 2. m has 1 integer bit and 63 fraction bits. Each
     * squaring of m yields one bit of log2(m). */
    uint64_t m = x << (63u - exponent);
    uint64_t fraction = 0;
    for (int bit = 0; bit < 32; bit++) {
        unsigned __int128 square = (unsigned __int128)m * m;
        const uint64_t high = (uint64_t)(square >> 64), top = high >> 63;
        fraction = fraction << 1 | top;
        /* The square is between 1 and 4, and `top` is 1 if it is at least 2. It must then be
         * halved, and `high` already is that half in the format of m. Otherwise m is the square
         * itself: `high` shifted left, with the next bit of the square appended. The mask selects
         * between the two, because a branch would be mispredicted half the time. */
        m = high + ((high + ((uint64_t)square >> 63)) & (top - 1));
    }
    uint64_t log2_fixed = ((uint64_t)exponent << 32) | fraction;
    uint64_t result = ((uint64_t)64 << 32) - log2_fixed;
    return result > 0 ? result : 1;
}

/* Hashes a slot together with a node. The numbers are stored big-endian, so that the result is the
 * same on every architecture. */
static uint64_t slot_hash(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node)
{
    ASSERT(node != 0);
    uint8_t key[16 + 4 + 8];
    memcpy(key, workload_uid, 16);
    store_be(key + 16, ordinal, 4);
    store_be(key + 20, node, 8);
    return hash64(key, sizeof(key), SLOT_HASH_SEED);
}

uint64_t place_score(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node,
                     uint64_t weight)
{
    ASSERT(weight > 0);
    if (weight > PLACE_WEIGHT_MAX)
        weight = PLACE_WEIGHT_MAX;
    return (weight << 32) / place_neg_log2(slot_hash(workload_uid, ordinal, node));
}

size_t place_expected_rank(const uint8_t workload_uid[static 16], uint32_t ordinal, uint64_t node,
                           size_t nodes_count)
{
    /* With equal weights, the nodes ahead of this one are those with a higher hash. Hashes are
     * uniform, so that is expected to be the fraction 1 - u of all nodes. */
    return (size_t)((unsigned __int128)~slot_hash(workload_uid, ordinal, node) * nodes_count >> 64);
}

/* Orders two candidates, the better one first, by the eight criteria of proto/placement.md 1 in the
 * order in which it lists them. `struct place_candidate` gives the purpose of each. */
static int compare_candidates(const void *left, const void *right)
{
    const struct place_candidate *a = left;
    const struct place_candidate *b = right;
    if (a->points != b->points)
        return a->points > b->points ? -1 : 1;
    if (a->replicas != b->replicas)
        return a->replicas < b->replicas ? -1 : 1;
    if (a->zone_replicas != b->zone_replicas)
        return a->zone_replicas < b->zone_replicas ? -1 : 1;
    if (a->sources_count != b->sources_count)
        return a->sources_count > b->sources_count ? -1 : 1;
    if (a->free_devices != b->free_devices)
        return a->free_devices < b->free_devices ? -1 : 1;
    if (a->planned_count != b->planned_count)
        return a->planned_count > b->planned_count ? -1 : 1;
    if (a->score != b->score)
        return a->score > b->score ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

void place_sort_preference_list(const uint8_t workload_uid[static 16], uint32_t ordinal,
                                struct place_candidate *candidates, size_t candidates_count)
{
    for (size_t i = 0; i < candidates_count; i++)
        candidates[i].score =
            place_score(workload_uid, ordinal, candidates[i].node, candidates[i].weight);
    if (candidates_count > 1)
        ARRAY_SORT(candidates, candidates_count, compare_candidates);
}

size_t place_rank(const uint8_t workload_uid[static 16], uint32_t ordinal,
                  const struct place_candidate *candidates, size_t candidates_count, size_t index,
                  size_t rank_max)
{
    ASSERT(index < candidates_count);
    struct place_candidate own = candidates[index];
    size_t rank = 0;
    own.score = place_score(workload_uid, ordinal, own.node, own.weight);
    for (size_t i = 0; i < candidates_count && rank < rank_max; i++) {
        struct place_candidate other = candidates[i];
        other.score = place_score(workload_uid, ordinal, other.node, other.weight);
        rank += compare_candidates(&other, &own) < 0;
    }
    return rank;
}
