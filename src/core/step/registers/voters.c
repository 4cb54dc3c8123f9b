/* Describes the members to the register module, which chooses the voters from them, and finds out
 * whether the majority depends on a given voter. */
#include "src/core/step/registers/voters.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "placement/health.h"
#include "shoal/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/damaged_voter.h"
#include "src/core/step/replication/replication.h"

/* A voter is replaced after being down for this long, which outlasts a reboot. */
#define VOTER_ABSENT_MS 300000
/* After this time, a node counts as up to date even if constant writes keep its digest different.
 */
#define VOTER_CATCH_UP_MS 30000

/* Returns how unsuitable the member is as a voter. An unhealthy node is the last choice for a new
 * vote. A voter with a failed disk hands its vote over, unless it is the only voter, which could
 * not record the change. A stuck container runtime does not keep a voter from voting, so it counts
 * only as much as a cordon. */
static enum register_handicap handicap_of(const struct core *core, const struct member_view *view,
                                          bool votes)
{
    const enum node_fault fault = place_health_of(view->record).fault;
    if (!votes && fault != NODE_HEALTHY)
        return REGISTER_STOPPING;
    if (votes && view->self && core->shutdown.step == SHUTDOWN_MOVING_VOTE)
        return REGISTER_STOPPING;
    if (fault >= NODE_STATE_DISK_FAILED && registers_roster(core->registers)->voters_count > 1)
        return REGISTER_STOPPING;
    if (view->record->unschedulable || view->record->flapping || fault == NODE_RUNTIME_STUCK)
        return REGISTER_CORDONED;
    return peer_is_remote(core, view) ? REGISTER_REMOTE : REGISTER_FIT;
}

static struct register_member describe_member(const struct core *core,
                                              const struct member_view *view)
{
    const uint64_t for_ms = core->now.boot_ms - view->since_boot_ms;
    const struct bytes zone = view->record->zone;
    const bool live = is_live_status(view->status);
    const bool votes = register_roster_is_voter(registers_roster(core->registers), view->node);
    return (struct register_member){
        .node = view->node,
        .zone_hash = zone.size_bytes == 0 ? 0 : hash64(zone.data, zone.size_bytes, 0),
        .live = live,
        .stable = view->status == MEMBER_ALIVE && for_ms >= VOTER_STABLE_MS &&
                  (votes || peer_has_state(core, view->node)),
        .gone = view->status == MEMBER_LEFT || view->record->temporary ||
                (live && leaving_is_announced(view->record)) ||
                (!live && votes && swim_has_successor(core, view, VOTER_STABLE_MS)),
        .handicap =
            !live && for_ms >= VOTER_ABSENT_MS ? REGISTER_ABSENT : handicap_of(core, view, votes),
    };
}

/* Applies stricter conditions to the second node of a two-node cluster before it gets the only
 * vote.
 *
 * The current voter may have the only copy of an acknowledged write, so the other node must have
 * caught up first. Also, the change needs the votes of both nodes. If the other one cannot write to
 * its disk, no lease is renewed until the change is reverted. A node that reports resource pressure
 * therefore ranks no better than a cordoned voter. */
static void check_sole_successor(const struct core *core, const struct member_view *view,
                                 struct register_member *member)
{
    struct wire_node_status space;
    const struct wire_node_status *status =
        store_node_status_transient(core->store, view->node, &space);
    boot_ms_t equal_boot_ms = 0, differs_boot_ms = 0;
    digests_seen(core, view->node, &equal_boot_ms, &differs_boot_ms);
    if (equal_boot_ms < view->since_boot_ms &&
        core->now.boot_ms < view->since_boot_ms + VOTER_CATCH_UP_MS)
        member->stable = false;
    if (status != NULL && status->pressure.size_bytes > 0 && member->handicap < REGISTER_CORDONED)
        member->handicap = REGISTER_CORDONED;
}

static void describe_members(const struct core *core, struct register_member *ret_members)
{
    const struct register_roster *roster = registers_roster(core->registers);
    const bool is_pair = roster->voters_count == 1 &&
                         member_live_count(core->members) == 2 + core->live_temporary_count;
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view;
        member_at(core->members, i, &view);
        ret_members[i] = describe_member(core, &view);
        if (is_pair && view.node != roster->voters[0])
            check_sole_successor(core, &view, &ret_members[i]);
    }
}

const struct register_member *voters_list_members(void *context, size_t *ret_count)
{
    struct core *core = context;
    const size_t count = member_count(core->members);
    if (count > core->voter_candidates_capacity) {
        core->voter_candidates_capacity = count * 2;
        core->voter_candidates =
            mem_realloc(core->voter_candidates, core->voter_candidates_capacity,
                        sizeof(*core->voter_candidates));
    }
    describe_members(core, core->voter_candidates);
    *ret_count = count;
    return core->voter_candidates;
}

/* Returns true if the live voters other than `node`, which may be 0, are a majority. */
static bool has_majority_without(const struct core *core, uint64_t node)
{
    const struct register_roster *roster = registers_roster(core->registers);
    size_t count = 0;
    for (size_t i = 0; i < roster->voters_count; i++)
        count += roster->voters[i] != node && member_is_live(core->members, roster->voters[i]);
    return 2 * count > roster->voters_count;
}

bool voters_depend_on(const struct core *core, uint64_t node)
{
    return member_live_count(core->members) > 1 && has_majority_without(core, 0) &&
           !has_majority_without(core, node);
}

/* Predicts whether the voter would hand over its vote if it were cordoned. A cordon may not have
 * arrived by gossip yet, and live nodes will soon be stable, so the plan assumes both. */
bool voters_can_replace(const struct core *core, uint64_t node)
{
    const struct register_roster *roster = registers_roster(core->registers);
    struct register_roster planned = {.voters_count = 0};
    const size_t count = member_count(core->members);
    MEM_AUTO struct register_member *members = MEM_NEW_ARRAY(struct register_member, count);
    describe_members(core, members);
    for (size_t i = 0; i < count; i++) {
        struct register_member *member = &members[i];
        member->stable = member->live;
        if (member->node == node && member->handicap < REGISTER_CORDONED)
            member->handicap = REGISTER_CORDONED;
    }
    planned.voters_count = register_roster_plan(roster, members, count, planned.voters);
    /* In a new cluster, the first node keeps its vote, but the others are about to get theirs. */
    return has_majority_without(core, 0) &&
           (roster->next_count > 0 || planned.voters_count > roster->voters_count ||
            !register_roster_is_voter(&planned, node));
}

size_t core_voters(const struct core *core, struct core_voter ret_voters[static CORE_VOTERS_MAX])
{
    static_assert(CORE_VOTERS_MAX == ROSTER_TARGETS_MAX, "every voter must fit");
    struct register_quorum quorum;
    register_quorum_of(registers_roster(core->registers), false, &quorum);
    for (size_t i = 0; i < quorum.targets_count; i++)
        ret_voters[i] =
            (struct core_voter){.node = quorum.targets[i],
                                .hands_over = voters_can_replace(core, quorum.targets[i]),
                                .is_essential = voters_depend_on(core, quorum.targets[i])};
    return quorum.targets_count;
}

void core_voter_notice(const struct core *core, struct buf *notice)
{
    const struct register_roster *roster = registers_roster(core->registers);
    const char *kind = core_has_temporary_nodes(core) ? "permanent " : "";
    struct member_view voter;
    if (roster->voters_count == 1 && core->permanent_count == 2 &&
        member_find(core->members, roster->voters[0], &voter))
        buf_printf(notice,
                   "%.*s is the only voter of two %snodes. If it fails, Deployments keep serving "
                   "and healing, but pods with leases (such as StatefulSets) stop and most writes "
                   "are rejected. A third %snode avoids that.",
                   BYTES_ARGS(voter.record->name), kind, kind);
}

bool voters_have_majority(const struct core *core, uint64_t settled_ms)
{
    const struct register_roster *roster = registers_roster(core->registers);
    size_t count = 0;
    for (size_t i = 0; i < roster->voters_count; i++) {
        struct member_view view;
        count +=
            member_find(core->members, roster->voters[i], &view) &&
            !damage_has_lost_votes(core, view.node) &&
            (view.self || view.status == MEMBER_SUSPECT ||
             (view.status == MEMBER_ALIVE && view.since_boot_ms + settled_ms <= core->now.boot_ms));
    }
    return count * 2 > roster->voters_count && core->sole_voter.state != SOLE_VOTER_WAITING;
}
