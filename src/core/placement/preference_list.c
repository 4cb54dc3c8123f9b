/* Orders the candidate nodes for a slot (`compare_candidates`). Weighted rendezvous hashing breaks
 * the ties that the pod's preferences and the spread of replicas leave. Scores use fixed-point
 * arithmetic, because every node must compute the same order. */
#include "placement/preference_list.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/hash.h"

/* Domain separation: keeps slot hashes distinct from other protocol hashes of the same bytes. */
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
        /* Shifts by one more bit if `top` is 0. A branch would be mispredicted half the time. */
        m = high + ((high + ((uint64_t)square >> 63)) & (top - 1));
    }
    uint64_t log2_fixed = ((uint64_t)exponent << 32) | fraction;
    uint64_t result = ((uint64_t)64 << 32) - log2_fixed;
    return result > 0 ? result : 1;
}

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
    return (size_t)((unsigned __int128)~slot_hash(workload_uid, ordinal, node) * nodes_count >> 64);
}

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
