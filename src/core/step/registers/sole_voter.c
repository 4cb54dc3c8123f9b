/* Keeps the only voter from voting after a start, until it knows that no peer has taken over.
 *
 * A cluster of two nodes has one voter. If that node fails, an administrator resets the voters on
 * the other one. The first node may later start again with its old roster, in which its own vote is
 * a majority. Both nodes could then grant the same lease. A node that starts as the only voter
 * therefore abstains until a peer has sent it the current roster, or an administrator confirms that
 * the peers are off. */
#include "src/core/step/registers/sole_voter.h"

#include "base/big_endian.h"
#include "base/bytes.h"
#include "shoal/majority.h"
#include "src/core/step/members/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/registers/roster_check.h"

/* The record has the state in one byte, then the peer and both clocks. */
#define SOLE_VOTER_KEY   EFFECT_META_PREFIX "sole-voter"
#define SOLE_VOTER_BYTES 25
#define ALONE_REFRESH_MS 5000
#define BRIEF_WAIT_MS    1000
/* A voter that was voting while its peers were down resumes without waiting if it restarts within
 * this time. Its pods would otherwise lose their leases in every restart of the agent. The value
 * covers ALONE_REFRESH_MS plus the longest restart that a pod with the shortest lease survives. */
#define ALONE_VALID_MS 20000

static void set_state(struct core *core, enum sole_voter_state state)
{
    if (core->sole_voter.state == SOLE_VOTER_WAITING)
        majority_voters_changed(core);
    core->sole_voter.state = state;
    registers_set_abstaining(core->registers, state == SOLE_VOTER_WAITING);
}

static void store_sole_voter(struct core *core, enum sole_voter_state state)
{
    struct sole_voter *voter = &core->sole_voter;
    uint8_t record[SOLE_VOTER_BYTES] = {(uint8_t)state};
    set_state(core, state);
    voter->stored_at = core->now;
    store_be(record + 1, voter->peer, 8);
    store_be(record + 9, core->now.boot_ms, 8);
    store_be(record + 17, core->now.wall_ms, 8);
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(SOLE_VOTER_KEY),
                    (struct bytes){record, state == SOLE_VOTER_NONE ? 0 : sizeof(record)});
}

void sole_voter_restore(struct core *core, struct bytes key, struct bytes payload)
{
    if (bytes_equal_string(key, SOLE_VOTER_KEY) && payload.size_bytes == SOLE_VOTER_BYTES &&
        payload.data[0] <= SOLE_VOTER_CONFIRMED)
        core->sole_voter =
            (struct sole_voter){.state = (enum sole_voter_state)payload.data[0],
                                .peer = load_be(payload.data + 1, 8),
                                .stored_at = {.boot_ms = load_be(payload.data + 9, 8),
                                              .wall_ms = load_be(payload.data + 17, 8)}};
}

static bool is_sole_voter(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    return roster->voters_count == 1 && roster->voters[0] == core->node;
}

/* Returns the number of permanent nodes that could take over, and the node if there is only one. */
static size_t count_possible_voters(const struct core *core, uint64_t *ret_only)
{
    size_t count = 0;
    MEMBERS_FOREACH (view, core->members)
        if (!view.self && view.status != MEMBER_LEFT && !removals_lists(core, view.node) &&
            !view.record->temporary && !member_is_superseded(core->members, view.node))
            *ret_only = count++ == 0 ? view.node : 0;
    return count;
}

static void query_possible_voter(struct core *core)
{
    struct member_view live[MEMBER_PICK_MAX];
    const bool has_live = member_pick(core->members, 1, 0, NULL, NULL, live) == 1;
    core->sole_voter.query_boot_ms =
        roster_ask_peer(core, has_live ? live[0].node : core->sole_voter.peer);
}

/* Returns true if the previous agent was voting alone until a moment ago. After a reboot, the boot
 * clock starts over, and the wall clock may resume from a saved time. Either could then hide a long
 * outage, so both must show that little time has passed. */
static bool was_just_voting(const struct core *core)
{
    const struct instant then = core->sole_voter.stored_at, now = core->now;
    return core->sole_voter.state == SOLE_VOTER_ALONE && now.boot_ms >= then.boot_ms &&
           now.boot_ms - then.boot_ms < ALONE_VALID_MS && now.wall_ms >= then.wall_ms &&
           now.wall_ms - then.wall_ms < ALONE_VALID_MS;
}

/* Returns true if this node may have peers that it no longer knows of, because its disk was
 * damaged. Having seeds is not enough by itself, because --join may still name nodes that have long
 * been removed. */
static bool may_have_lost_members(const struct core *core)
{
    return core->damage.has_lost_objects && !core->damage.had_no_peers &&
           core->config.seeds_count > 0;
}

/* A temporary node may have taken over too, but it may also be gone for good. The voter therefore
 * waits only for as long as it takes to reach the nodes that are up. */
static void begin_brief_wait(struct core *core)
{
    core->sole_voter.brief_until_boot_ms = core->now.boot_ms + BRIEF_WAIT_MS;
    set_state(core, SOLE_VOTER_WAITING);
}

void sole_voter_start(struct core *core)
{
    struct sole_voter *voter = &core->sole_voter;
    if (!is_sole_voter(core)) {
        if (voter->state != SOLE_VOTER_NONE)
            store_sole_voter(core, SOLE_VOTER_NONE);
        return;
    }
    if (voter->state == SOLE_VOTER_CONFIRMED || was_just_voting(core))
        return;
    swim_refresh_candidates(core);
    if (voter->state == SOLE_VOTER_WAITING || count_possible_voters(core, &voter->peer) > 0)
        store_sole_voter(core, SOLE_VOTER_WAITING);
    else if (may_have_lost_members(core))
        /* The node knows of no peer, and waits only because of the mark that the repair has left on
         * its disk. The wait is not stored, so that it ends when an administrator accepts the loss,
         * which removes that mark. */
        set_state(core, SOLE_VOTER_WAITING);
    else if (core_has_temporary_nodes(core))
        begin_brief_wait(core);
    else
        return;
    query_possible_voter(core);
}

void sole_voter_timer(struct core *core)
{
    struct sole_voter *voter = &core->sole_voter;
    const bool is_alone =
        member_live_count(core->members) == 1 + core->live_temporary_count && is_sole_voter(core);
    if (voter->state == SOLE_VOTER_WAITING && voter->brief_until_boot_ms != 0 &&
        core->now.boot_ms >= voter->brief_until_boot_ms) {
        set_state(core, SOLE_VOTER_NONE);
    } else if (voter->state == SOLE_VOTER_WAITING) {
        if (member_live_count(core->members) > 1 && core->now.boot_ms >= voter->query_boot_ms)
            query_possible_voter(core);
    } else if (!is_alone || count_possible_voters(core, &voter->peer) == 0) {
        if (voter->state != SOLE_VOTER_NONE)
            store_sole_voter(core, SOLE_VOTER_NONE);
    } else if (voter->state == SOLE_VOTER_NONE ||
               (voter->state == SOLE_VOTER_ALONE &&
                core->now.boot_ms >= voter->stored_at.boot_ms + ALONE_REFRESH_MS)) {
        store_sole_voter(core, SOLE_VOTER_ALONE);
    }
}

void sole_voter_peer_returned(struct core *core)
{
    if (core->sole_voter.state == SOLE_VOTER_WAITING)
        query_possible_voter(core);
}

/* Ends the wait if the sender would know of a takeover. If this node waits for a particular peer,
 * only that peer would. A node that has joined since the start may have its roster from this very
 * node. */
void sole_voter_heard(struct core *core, uint64_t node)
{
    const uint64_t peer = core->sole_voter.peer;
    struct member_view sender;
    const bool is_temporary = member_find(core->members, node, &sender) && sender.record->temporary;
    /* A temporary node may have been off during a takeover, so its roster proves nothing. */
    const bool may_know =
        peer == node || (!is_temporary && (peer == 0 || member_is_superseded(core->members, peer)));
    if (core->sole_voter.state == SOLE_VOTER_WAITING && (may_know || !is_sole_voter(core)))
        store_sole_voter(core, SOLE_VOTER_NONE);
}

void sole_voter_confirm(struct core *core)
{
    store_sole_voter(core, SOLE_VOTER_CONFIRMED);
}
