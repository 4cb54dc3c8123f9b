/* Keeps a voter that has lost objects from confirming that it has the newest version
 * (proto/state.md 11).
 *
 * A write is acknowledged once a quorum of the voters has it, and a later quorum finds it because
 * the two share a voter. If that voter's disk was damaged, the write could be overlooked. Such a
 * node first synchronizes like a new one (initial_sync.c), and fetches the objects of every live
 * voter. That is not enough, because they may all have missed the write. The node therefore
 * *abstains* from coordinated writes until it has the objects of so many other voters that every
 * quorum includes one of them. */
#include "src/core/step/replication/damaged_voter.h"

#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "shoal/durability.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"
#include "src/core/step/replication/replication.h"

/* An abstention is reported as a problem only after this long. If all voters are up, it ends within
 * a few seconds. */
#define ABSTENTION_REPORT_MS 10000
#define VOTES_LOST           "VotesLost"
#define ABSTAINS                                                                                   \
    "this node's state file was damaged, so it does not vote until most other voters have "        \
    "responded. "

bool core_awaits_lost_objects(const struct core *core)
{
    return core->damage.has_lost_objects && core->bootstrap.pending;
}

bool core_awaits_administrator(const struct core *core)
{
    return damage_waits_alone(core);
}

bool damage_has_lost_votes(const struct core *core, uint64_t node)
{
    if (registers_roster(core->registers)->voters_count <= 1)
        return false;
    if (node == core->node)
        return registers_has_lost_votes(core->registers);
    const struct wire_node_status *status = store_node_status(core->store, node);
    for (size_t i = 0; status != NULL && i < status->problems_count; i++)
        if (bytes_equal_string(status->problems[i].reason, VOTES_LOST))
            return true;
    return false;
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

/* Returns true if this node still has to compare its objects with those of this voter. During the
 * first synchronization, a voter that lacks the state itself is skipped. It may be unable to reply,
 * and two damaged voters would wait for each other. */
static bool is_unheard(const struct core *core, size_t voter_index)
{
    const uint64_t node = registers_roster(core->registers)->voters[voter_index];
    return node != core->node && !has_objects_of(core, voter_index) &&
           !(core->bootstrap.pending && peer_lacks_state(core, node));
}

/* Right after a start, no member is live, because none has responded yet. Until the wait for them
 * is over, every voter is therefore treated as if it were live. */
bool damage_has_heard_live_voters(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    for (size_t i = 0; core->damage.has_lost_objects && i < roster->voters_count; i++)
        if (is_unheard(core, i) &&
            (member_is_live(core->members, roster->voters[i]) || !swim_start_hold_over(core)))
            return false;
    return true;
}

uint64_t damage_next_peer(struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    if (!(damage_abstains(core) || core_awaits_lost_objects(core)) || roster->epoch == 0)
        return 0;
    const size_t first = prng_below(&core->prng, roster->voters_count);
    for (size_t i = 0; i < roster->voters_count; i++) {
        const size_t at = (first + i) % roster->voters_count;
        if (is_unheard(core, at) && member_is_live(core->members, roster->voters[at]))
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

/* Returns the advice for an abstaining node. `--accept-loss` is suggested only where it helps. It
 * cannot replace the lost votes of a node that is one of several voters. */
static const char *abstention_message(const struct core *core)
{
    if (registers_has_lost_votes(core->registers) &&
        registers_roster(core->registers)->voters_count > 1)
        return ABSTAINS "If they are gone or damaged too, follow `shoal status` on the least "
                        "damaged voter";
    return ABSTAINS "If there are too few, stop its agent, run `shoal admin state repair "
                    "--accept-loss`, and start it again";
}

static const char *abstention_reason(const struct core *core)
{
    if (core->bootstrap.pending || core->now.boot_ms < core->start_boot_ms + ABSTENTION_REPORT_MS)
        return NULL;
    if (registers_has_lost_votes(core->registers))
        return VOTES_LOST;
    return damage_abstains(core) ? "VoteSuspended" : NULL;
}

static void report_abstention(struct core *core)
{
    const char *reason = abstention_reason(core), *before = core->damage.reported;
    if (reason == before)
        return;
    core->damage.reported = reason;
    if (before != NULL)
        problems_set(core, before, PROBLEM_ERROR, NULL);
    if (reason != NULL)
        problems_set(core, reason, PROBLEM_ERROR, abstention_message(core));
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
