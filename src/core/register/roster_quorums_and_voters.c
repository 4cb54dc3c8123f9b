/* Counts quorums and chooses the voters. The choice keeps their number odd, and spreads them over
 * zones. */
#include "register/roster.h"

#include <string.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/minmax.h"

static bool ascends(const uint64_t *nodes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i] == 0 || (i > 0 && nodes[i] <= nodes[i - 1]))
            return false;
    return true;
}

static bool holds(const uint64_t *nodes, size_t count, uint64_t node)
{
    for (size_t i = 0; i < count; i++)
        if (nodes[i] == node)
            return true;
    return false;
}

bool register_roster_of_wire(const struct wire_roster *wire, struct register_roster *ret_roster)
{
    if (!ascends(wire->voters, wire->voters_count) || !ascends(wire->next, wire->next_count))
        return false;
    *ret_roster = (struct register_roster){.origin = wire->origin,
                                           .resets = wire->resets,
                                           .epoch = wire->epoch,
                                           .copied = wire->copied,
                                           .voters_count = wire->voters_count,
                                           .next_count = wire->next_count};
    for (size_t i = 0; i < wire->voters_count; i++)
        ret_roster->voters[i] = wire->voters[i];
    for (size_t i = 0; i < wire->next_count; i++)
        ret_roster->next[i] = wire->next[i];
    return true;
}

struct wire_roster register_roster_to_wire(const struct register_roster *roster)
{
    struct wire_roster wire = {.origin = roster->origin,
                               .resets = roster->resets,
                               .epoch = roster->epoch,
                               .copied = roster->copied,
                               .voters_count = roster->voters_count,
                               .next_count = roster->next_count};
    const uint64_t *voters = roster->voters;
    const uint64_t *next = roster->next;
    memcpy(&wire.voters, &voters, sizeof(voters)); /* Casts away const; encoders only read. */
    memcpy(&wire.next, &next, sizeof(next));
    return wire;
}

bool register_roster_is_voter(const struct register_roster *roster, uint64_t node)
{
    return holds(roster->voters, roster->voters_count, node);
}

bool register_roster_has(const struct register_roster *roster, uint64_t node)
{
    return register_roster_is_voter(roster, node) || holds(roster->next, roster->next_count, node);
}

static int compare_voters(const uint64_t *a, size_t a_count, const uint64_t *b, size_t b_count)
{
    for (size_t i = 0; i < a_count && i < b_count; i++)
        if (a[i] != b[i])
            return a[i] > b[i] ? 1 : -1;
    return (int)a_count - (int)b_count;
}

/* Orders two rosters of the same epoch. Paxos decides one roster per epoch, so they can differ only
 * if two nodes reset the voters concurrently. Any order will do, as long as all nodes use the same.
 * The roster in a query lists no voters, so it always loses, and the querying node gets the full
 * roster to compare. */
static bool wins_tie(const struct register_roster *a, const struct register_roster *b)
{
    const int order = compare_voters(a->voters, a->voters_count, b->voters, b->voters_count);
    return order != 0 ? order > 0
                      : compare_voters(a->next, a->next_count, b->next, b->next_count) > 0;
}

bool register_roster_supersedes(const struct register_roster *a, const struct register_roster *b)
{
    if (a->epoch == 0 || b->epoch == 0)
        return a->epoch != 0;
    if (a->origin == b->origin && a->resets == b->resets && a->epoch == b->epoch)
        return a->resets > 0 && wins_tie(a, b);
    if (a->origin == b->origin)
        return a->resets != b->resets ? a->resets > b->resets : a->epoch > b->epoch;
    /* When two separately founded clusters meet, the larger roster wins. */
    if (a->voters_count != b->voters_count)
        return a->voters_count > b->voters_count;
    if (a->epoch != b->epoch)
        return a->epoch > b->epoch;
    return a->origin < b->origin;
}

void register_roster_validate(const struct register_roster *roster)
{
    ASSERT(roster->voters_count <= ROSTER_VOTERS_MAX && roster->next_count <= ROSTER_VOTERS_MAX);
    ASSERT((roster->epoch == 0) == (roster->voters_count == 0));
    ASSERT(roster->epoch == 0 || roster->origin != 0);
    ASSERT(ascends(roster->voters, roster->voters_count));
    ASSERT(ascends(roster->next, roster->next_count));
}

/* ---- Quorums */

void register_quorum_of(const struct register_roster *roster, bool of_old,
                        struct register_quorum *ret_quorum)
{
    struct register_quorum *quorum = ret_quorum;
    *quorum = (struct register_quorum){.voters_needed = roster->voters_count / 2 + 1};
    for (size_t i = 0; i < roster->voters_count; i++) {
        quorum->voters_mask |= 1U << quorum->targets_count;
        quorum->targets[quorum->targets_count++] = roster->voters[i];
    }
    if (of_old || roster->next_count == 0)
        return;
    quorum->next_needed = roster->next_count / 2 + 1;
    for (size_t i = 0; i < roster->next_count; i++) {
        uint32_t bit = register_quorum_bit(quorum, roster->next[i]);
        if (bit == 0) {
            bit = 1U << quorum->targets_count;
            quorum->targets[quorum->targets_count++] = roster->next[i];
        }
        quorum->next_mask |= bit;
    }
}

uint32_t register_quorum_bit(const struct register_quorum *quorum, uint64_t node)
{
    for (size_t i = 0; i < quorum->targets_count; i++)
        if (quorum->targets[i] == node)
            return 1U << i;
    return 0;
}

uint32_t register_quorum_count(uint32_t mask)
{
    uint32_t count = 0;
    for (; mask != 0; mask &= mask - 1)
        count++;
    return count;
}

bool register_quorum_is_met(const struct register_quorum *quorum, uint32_t responded)
{
    return register_quorum_count(responded & quorum->voters_mask) >= quorum->voters_needed &&
           register_quorum_count(responded & quorum->next_mask) >= quorum->next_needed;
}

bool register_quorum_is_lost(const struct register_quorum *quorum, uint32_t rejected)
{
    return !register_quorum_is_met(quorum, (quorum->voters_mask | quorum->next_mask) & ~rejected);
}

/* ---- Choosing voters */

struct roster_plan {
    uint64_t origin;
    const struct register_member *members;
    size_t members_count;
    struct register_member voters[ROSTER_VOTERS_MAX];
    size_t count;
};

static struct register_member find(const struct roster_plan *plan, uint64_t node)
{
    size_t at;
    BISECT(at, plan->members_count, plan->members[at].node < node);
    return at < plan->members_count && plan->members[at].node == node
               ? plan->members[at]
               : (struct register_member){.node = node, .handicap = REGISTER_ABSENT};
}

static size_t zone_votes(const struct roster_plan *plan, uint64_t zone_hash)
{
    size_t votes = 0;
    for (size_t i = 0; i < plan->count && zone_hash != 0; i++)
        votes += plan->voters[i].zone_hash == zone_hash;
    return votes;
}

static bool may_get_vote(const struct roster_plan *plan, const struct register_member *member)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->voters[i].node == member->node)
            return false;
    return member->stable && !member->gone;
}

static bool is_fitter(const struct roster_plan *plan, const struct register_member *a,
                      const struct register_member *b)
{
    if (a->stable != b->stable)
        return a->stable;
    if (a->handicap != b->handicap)
        return a->handicap < b->handicap;
    return hash64_pair(plan->origin, a->node) < hash64_pair(plan->origin, b->node);
}

/* Picks a member whose handicap is below `limit`, from the zone with the fewest voters. */
static const struct register_member *best_newcomer(const struct roster_plan *plan,
                                                   enum register_handicap limit)
{
    const struct register_member *best = NULL;
    size_t best_votes = 0;
    for (size_t i = 0; i < plan->members_count; i++) {
        const struct register_member *member = &plan->members[i];
        if (member->handicap >= limit || !may_get_vote(plan, member))
            continue;
        size_t votes = zone_votes(plan, member->zone_hash);
        if (best == NULL || votes < best_votes ||
            (votes == best_votes && is_fitter(plan, member, best))) {
            best = member;
            best_votes = votes;
        }
    }
    return best;
}

static size_t odd_size(size_t members_count)
{
    return members_count >= 7 ? 7 : members_count >= 5 ? 5 : members_count >= 3 ? 3 : 1;
}

static void sort(uint64_t *nodes, size_t count)
{
    for (size_t i = 1; i < count; i++)
        for (size_t j = i; j > 0 && nodes[j] < nodes[j - 1]; j--) {
            uint64_t node = nodes[j];
            nodes[j] = nodes[j - 1];
            nodes[j - 1] = node;
        }
}

/* Returns the number of voters to aim for: the largest odd number that the voters and the eligible
 * members can fill. A voter that has long been down counts only toward the current size. It may
 * return, so the roster does not shrink for it. But the roster must not grow on its account, which
 * would enlarge the quorum without enough live voters to match. */
static size_t planned_size(const struct roster_plan *plan, size_t current_size)
{
    size_t count = plan->count, absent_count = 0;
    for (size_t i = 0; i < plan->members_count; i++)
        count += may_get_vote(plan, &plan->members[i]);
    for (size_t i = 0; i < plan->count; i++)
        absent_count += plan->voters[i].handicap == REGISTER_ABSENT;
    return odd_size((size_t)max_u64(min_u64(count, current_size), count - absent_count));
}

static void drop_weakest(struct roster_plan *plan)
{
    ASSERT(plan->count > 1); /* A roster keeps at least one voter. */
    size_t worst = 0;
    for (size_t i = 1; i < plan->count; i++)
        if (is_fitter(plan, &plan->voters[worst], &plan->voters[i]))
            worst = i;
    plan->voters[worst] = plan->voters[--plan->count];
}

/* Hands a voter's vote to a member with a lower handicap, if there is one. The vote does not return
 * when the handicap ends. Cordoning nodes one after another could thus gather a majority in one
 * zone, whose failure would then stop all leases. Unless the voter is absent, its vote therefore
 * never moves to a zone that has more of the other votes. */
static void replace_voter(struct roster_plan *plan, struct register_member *voter)
{
    const struct register_member old = *voter;
    voter->zone_hash = 0;
    const struct register_member *next = best_newcomer(plan, old.handicap);
    const bool moves =
        next != NULL && (old.handicap == REGISTER_ABSENT ||
                         zone_votes(plan, next->zone_hash) <= zone_votes(plan, old.zone_hash));
    *voter = moves ? *next : old;
}

size_t register_roster_plan(const struct register_roster *roster,
                            const struct register_member *members, size_t members_count,
                            uint64_t ret_voters[static ROSTER_VOTERS_MAX])
{
    struct roster_plan plan = {
        .origin = roster->origin, .members = members, .members_count = members_count};
    const struct register_member *newcomer;
    for (size_t i = 0; i < roster->voters_count; i++) {
        plan.voters[plan.count] = find(&plan, roster->voters[i]);
        plan.count += !plan.voters[plan.count].gone;
    }
    const size_t size = planned_size(&plan, roster->voters_count);
    while (plan.count < size && (newcomer = best_newcomer(&plan, REGISTER_ABSENT)) != NULL)
        plan.voters[plan.count++] = *newcomer;
    while (plan.count > size)
        drop_weakest(&plan);
    for (enum register_handicap worst = REGISTER_ABSENT; worst > REGISTER_FIT; worst--)
        for (size_t i = 0; i < plan.count; i++)
            if (plan.voters[i].handicap == worst)
                replace_voter(&plan, &plan.voters[i]);
    if (plan.count == 0) { /* No node is eligible, so keep the roster. */
        memcpy(ret_voters, roster->voters, sizeof(roster->voters));
        return roster->voters_count;
    }
    for (size_t i = 0; i < plan.count; i++)
        ret_voters[i] = plan.voters[i].node;
    sort(ret_voters, plan.count);
    return plan.count;
}
