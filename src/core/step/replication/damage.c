/* A node that has lost objects first joins like a new one (bootstrap.c). One peer is enough for
 * that, but may have missed a write that this voter had confirmed. The voter therefore abstains
 * until it has the objects of so many others that every quorum has included one of them. */
#include "src/core/step/replication/damage.h"

#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "shoal/durability.h"
#include "src/core/step/problems.h"
#include "src/core/step/replication/replication.h"

/* With all voters up, a node is back to normal within a few seconds. */
#define ABSTENTION_REPORT_MS 10000
#define ABSTAINS                                                                                   \
    "this node's state file was damaged, so it does not vote until most other voters have "        \
    "responded. "

bool core_awaits_lost_objects(const struct core *core)
{
    return core->damage.has_lost_objects && core->bootstrap.pending;
}

static bool has_objects_of(const struct core *core, size_t voter_index)
{
    return core->damage.epoch == registers_roster(core->registers)->epoch &&
           core->damage.equal_buckets[voter_index] == UINT64_MAX;
}

void damage_take_reply(struct core *core, uint64_t node, const struct wire_digest *digest)
{
    const struct register_roster *roster = registers_roster(core->registers);
    struct damage *damage = &core->damage;
    if (!damage->has_lost_objects || !digest->reply)
        return;
    if (damage->epoch != roster->epoch)
        memset(damage->equal_buckets, 0, sizeof(damage->equal_buckets));
    damage->epoch = roster->epoch;
    for (size_t i = 0; i < roster->voters_count; i++)
        if (roster->voters[i] == node)
            damage->equal_buckets[i] |= digests_equal_buckets(core, digest);
}

uint64_t damage_next_peer(struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    if (!damage_abstains(core) || core->bootstrap.pending || roster->epoch == 0)
        return 0;
    const size_t first = prng_below(&core->prng, roster->voters_count);
    for (size_t i = 0; i < roster->voters_count; i++) {
        const size_t at = (first + i) % roster->voters_count;
        if (roster->voters[at] != core->node && !has_objects_of(core, at) &&
            member_is_live(core->members, roster->voters[at]))
            return roster->voters[at];
    }
    return 0;
}

static bool has_objects_of_enough_voters(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    size_t count = 0;
    if (roster->next_count > 0 || registers_has_lost_votes(core->registers))
        return false;
    for (size_t i = 0; i < roster->voters_count; i++)
        count += has_objects_of(core, i);
    return count >= min_u64(roster->voters_count / 2 + 1, roster->voters_count - 1);
}

/* Accepting the loss does not replace the votes of one of several voters. */
static const char *abstention_message(const struct core *core)
{
    if (registers_has_lost_votes(core->registers) &&
        registers_roster(core->registers)->voters_count > 1)
        return ABSTAINS "If they are gone or damaged too, power off all voters but the least "
                        "damaged, and follow `shoal status` there";
    return ABSTAINS "If there are too few, stop its agent, run `shoal admin state repair "
                    "--accept-loss`, and start it again";
}

static void report_abstention(struct core *core)
{
    const bool abstains = damage_abstains(core) || registers_has_lost_votes(core->registers);
    const bool is_reported = abstains && !core->bootstrap.pending &&
                             core->now.boot_ms >= core->start_boot_ms + ABSTENTION_REPORT_MS;
    if (is_reported == core->damage.is_reported)
        return;
    core->damage.is_reported = is_reported;
    problems_set(core, "VoteSuspended", PROBLEM_ERROR,
                 is_reported ? abstention_message(core) : NULL);
}

void damage_settle(struct core *core)
{
    if (core->damage.has_lost_objects && !core->bootstrap.pending &&
        (!damage_abstains(core) || has_objects_of_enough_voters(core))) {
        core->damage.has_lost_objects = false;
        effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                        bytes_of_string(CORE_LOST_OBJECTS_KEY), (struct bytes){NULL, 0});
    }
    report_abstention(core);
}
